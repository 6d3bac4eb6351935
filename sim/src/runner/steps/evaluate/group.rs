//! Measures a consumer group.
//!
//! Its state, members and offsets are those of its coordinator. Its lag and its counts of messages exist without one, and
//! without leaders: the ledger has the last committed offsets and high watermarks.

use std::borrow::Cow;

use scenario::condition::{Bounds, EventFilter, Figure, GroupFigure, Named, Test};
use scenario::nearest::suggestion;
use wire::TopicPartition;
use wire::sorted::SortedMap;

use super::{Evaluator, GroupSnapshot, View, join};
use crate::runner::finish::report::client_groups;

/// Kafka's name for the state of a group that does not exist.
const DEAD: &str = "Dead";

impl Evaluator<'_> {
    /// Returns the group as its coordinator has it.
    ///
    /// A coordinator describes any unknown name as an empty group. That is a measurement only if the name is right, or
    /// if the condition asks that the group is dead. An invariant does not begin before the group exists.
    fn group(&mut self) -> Option<&GroupSnapshot> {
        let name = self.name();
        let view = self.view;
        let exists = match self.memo.group.get_or_insert_with(|| view.coordinated_group(name)) {
            Ok(group) => group.state != DEAD || !group.committed.is_empty(),
            Err(unavailable) => {
                let unavailable = unavailable.clone();
                return self.missing(|| unavailable.to_string());
            }
        };

        let is_known = exists
            || self.runner.observer.changes.has_seen_group(name)
            || !self.is_invariant && (self.is_declared() || self.asks_for_dead_group());
        if !is_known {
            return self.unknown_group();
        }
        self.memo.group.as_ref()?.as_ref().ok()
    }

    /// Checks that the group exists, whether or not it has a coordinator now.
    fn check_exists(&mut self) -> Option<()> {
        let name = self.name();
        let view = self.view;
        let observer = &self.runner.observer;
        let has_coordinator = self.memo.group.get_or_insert_with(|| view.coordinated_group(name)).is_ok();

        // The ledger knows nothing of outside clients.
        let is_in_ledger = !has_coordinator
            && !view.has_outside_clients()
            && (observer.changes.has_seen_group(name) || observer.checkers.has_progress(name));
        if is_in_ledger { Some(()) } else { self.group().map(drop) }
    }

    fn is_declared(&self) -> bool {
        client_groups(&self.runner.scenario).any(|group| group == self.name())
    }

    fn asks_for_dead_group(&self) -> bool {
        self.condition.checks.iter().any(|check| check.test == Test::Name(Named::GroupState, DEAD))
            || self.members_saved_by_shell() == Some(0.0)
    }

    /// Saved shell sessions describe a command's group that has committed nothing as `"members": N, "lag": 0`.
    /// Returns that N, if this is such an expectation.
    fn members_saved_by_shell(&self) -> Option<f64> {
        let [members, lag] = &self.condition.checks[..] else { return None };
        let Test::Number(Figure::Group(GroupFigure::Members), count) = members.test else { return None };

        let has_form = count.low == count.high
            && lag.test == Test::Number(Figure::Group(GroupFigure::Lag), Bounds::exactly(0.0));
        let names_group = |words: &[String]| words.iter().any(|word| word.ends_with(self.name()));
        count.low.filter(|_| {
            has_form
                && !self.is_invariant
                && !self.is_declared()
                && self.runner.scenario.any_command(&names_group)
        })
    }

    fn unknown_group<T>(&mut self) -> Option<T> {
        let name = self.name();
        let scenario = &self.runner.scenario;
        self.missing(|| {
            let known: Vec<&str> = client_groups(scenario).map(String::as_str).collect();
            match suggestion(name, &known) {
                _ if known.contains(&name) => format!("group {name} has had no member yet"),
                Some(help) => format!("there is no group {name} ({help})"),
                None => format!("there is no group {name}"),
            }
        })
    }

    /// Only the scenario's own consumers show what they process.
    pub(super) fn check_own_members(&mut self) -> Option<()> {
        let name = self.name();
        if self.runner.observer.clients.has_started_member(name) {
            return Some(());
        }
        if self.is_declared() {
            return self.missing(|| format!("no member of group {name} has started"));
        }

        self.check_exists()?;
        let field = self.field;
        self.missing(|| {
            format!("{field}: unknown, because group {name} has no consumer of the scenario; check \"lag\" or \"committed\"")
        })
    }

    pub(super) fn has_group_state(&mut self, wanted: &str) -> Option<bool> {
        let is_describing = self.is_describing();
        let state = &self.group()?.state;
        let holds = state == wanted;
        if is_describing {
            let text = format!("state {state}");
            self.note(|| text);
        }
        Some(holds)
    }

    pub(super) fn group_figure(&mut self, figure: GroupFigure) -> Option<f64> {
        let name = self.name();
        let processing = &self.runner.observer.clients.processing;
        self.check_exists()?;

        let count = match figure {
            GroupFigure::Members => self.group()?.members.len() as u64,
            GroupFigure::Rebalances => u64::try_from(self.group()?.generation).unwrap_or(0),
            GroupFigure::Lag
                if self.members_saved_by_shell().is_some() && self.group()?.committed.is_empty() =>
            {
                0
            }
            GroupFigure::Lag => self.lag()?.unsigned_abs(),
            GroupFigure::Processed => {
                // For a group that has yet to start, 0 is the plain truth.
                self.check_own_members().or_else(|| self.is_declared().then_some(()))?;
                processing.group(name).records
            }
            GroupFigure::Reprocessed => {
                self.check_own_members()?;
                processing.group(name).reprocessed
            }
            GroupFigure::Missed => match &self.memo.scan {
                Some(scan) => scan.missed,
                None => self.view.account(name).missed(),
            },
        };
        self.counted(count as f64)
    }

    fn lag(&mut self) -> Option<i64> {
        let name = self.name();
        let view = self.view;
        let coordinated = self.memo.group.as_ref().and_then(|group| group.as_ref().ok());
        let lag = self.memo.lag.get_or_insert_with(|| Lag::measure(view, name, coordinated));

        if lag.reads_nothing {
            return self.missing(|| {
                format!("group {name}: it has no lag, since it has neither partitions nor committed offsets")
            });
        }
        if view.has_outside_clients() && !lag.has_all_leaders(view) {
            return self.missing(|| "lag: unknown, because a partition has no running leader".to_owned());
        }
        Some(lag.total())
    }

    pub(super) fn committed_offset(&mut self, partition: Option<&TopicPartition>) -> Option<f64> {
        let committed = &self.group()?.committed;
        let Some(partition) = partition else {
            let sum: i64 = committed.values().sum();
            return self.counted(sum as f64);
        };

        let offset = committed.get(partition).copied();
        let offset = offset.or_else(|| self.missing(|| format!("no committed offset for {partition}")))?;
        self.note(|| format!("committed {partition} {offset}"));
        Some(offset as f64)
    }

    pub(super) fn is_assigned(&mut self, wanted: &SortedMap<String, Vec<String>>) -> Option<bool> {
        let found = self.group()?.assigned();
        let describe = |(member, all): (&String, &Vec<String>)| format!("{member}: [{}]", join(all.iter()));
        self.note(|| format!("assigned {}", join(found.iter().map(describe))));

        let has_existed = |name: &&String| {
            let (topic, index) = name.rsplit_once('-').expect("the parser accepts only partitions");
            self.has_existed(&EventFilter { topic: topic.to_owned(), partition: index.parse().ok() })
        };
        if let Some(unknown) = wanted.values().flatten().find(|name| !has_existed(name)) {
            return self.missing(|| format!("there is no partition {unknown}"));
        }

        // A misspelled member has no partitions either.
        let runner = self.runner;
        let is_known = |member: &String| {
            let is_its_id = |it: &scenario::Client| {
                it.processes().contains(member) || it.config.get("client.id") == Some(member)
            };
            found.contains_key(member)
                || runner.observer.changes.has_seen_member(member)
                || runner.scenario.clients.iter().any(is_its_id)
        };
        if let Some(unknown) = wanted.keys().find(|member| !is_known(member)) {
            return self.missing(|| format!("no member has had the client.id {unknown}"));
        }
        Some(
            wanted
                .iter()
                .all(|(member, all)| found.get(member).map_or(&[][..], Vec::as_slice) == all.as_slice()),
        )
    }
}

/// The lag of a group by partition, so that one high watermark that moves costs one measurement.
#[derive(Clone, Debug, Default)]
pub(super) struct Lag {
    /// By topic and index.
    partitions: SortedMap<String, SortedMap<i32, PartitionLag>>,
    sum: i64,
    reads_nothing: bool,
}

#[derive(Clone, Debug)]
struct PartitionLag {
    leader: i32,
    committed: Option<i64>,
    lag: i64,
}

impl Lag {
    /// Measures the topics that the group's clients read, and those for which it has committed offsets. Of programs
    /// and commands, only their assignment tells what they read, or else their positions.
    pub fn measure(view: &(impl View + ?Sized), name: &str, coordinated: Option<&GroupSnapshot>) -> Lag {
        let runner = view.runner();
        let checkers = &runner.observer.checkers;
        let committed = match coordinated {
            Some(group) => Cow::Borrowed(&group.committed),
            None => Cow::Owned(checkers.committed_offsets(name)),
        };

        let mut topics = runner.scenario.topics_of_group(name);
        let is_foreign = view.has_outside_clients() || topics.is_empty() && committed.is_empty();
        let assigned: Vec<TopicPartition> = match coordinated {
            _ if !is_foreign => Vec::new(),
            Some(group) => group.members.iter().flat_map(|(_, partitions)| partitions).cloned().collect(),
            None => checkers.ledger.partitions_of(name).map(|(at, _)| checkers.partition_of(at)).collect(),
        };
        for partition in assigned.iter().chain(committed.keys()) {
            if !topics.contains(&*partition.topic) {
                topics.insert(partition.topic.to_string());
            }
        }

        let mut lag = Lag { reads_nothing: true, ..Lag::default() };
        for topic in topics {
            let states =
                runner.observer.cluster.partitions.range((topic.clone(), 0)..=(topic.clone(), i32::MAX));
            let mut at = TopicPartition::new(topic.as_str(), 0);
            let mut partitions = SortedMap::new();
            for ((_, index), state) in states {
                at.partition = *index;
                let mut partition =
                    PartitionLag { leader: state.leader, committed: committed.get(&at).copied(), lag: 0 };
                partition.measure(view, &at);
                lag.sum += partition.lag;
                partitions.insert(*index, partition);
            }
            lag.reads_nothing &= partitions.is_empty() && !checkers.was_deleted(&topic);
            lag.partitions.insert(topic, partitions);
        }
        lag
    }

    /// Measures one partition again. Its leader and its committed offset must not have changed.
    pub fn update(&mut self, view: &dyn View, at: &TopicPartition) {
        let Some(partition) = self.partitions.get_mut(&*at.topic).and_then(|all| all.get_mut(&at.partition))
        else {
            return;
        };
        let before = partition.lag;
        partition.measure(view, at);

        self.sum += partition.lag - before;
        assert!(self.sum >= 0, "no partition has a negative lag");
    }

    pub fn total(&self) -> i64 {
        self.sum
    }

    fn has_all_leaders(&self, view: &dyn View) -> bool {
        self.partitions.iter().all(|(topic, partitions)| {
            partitions.iter().all(|(index, it)| view.offsets(it.leader, topic, *index).is_some())
        })
    }
}

impl PartitionLag {
    fn measure(&mut self, view: &(impl View + ?Sized), at: &TopicPartition) {
        let readable = match view.offsets(self.leader, &at.topic, at.partition) {
            Some(offsets) => offsets.start..offsets.high_watermark,
            None => view.runner().observer.checkers.last_readable_offsets(at),
        };
        self.lag = (readable.end - self.committed.unwrap_or(readable.start)).max(0);
    }
}
