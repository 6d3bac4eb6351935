//! Measures a consumer group.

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

        self.group()?;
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

    pub(super) fn group_figure(&mut self, figure: GroupFigure, bounds: Bounds) -> Option<f64> {
        let name = self.name();
        let processing = &self.runner.observer.clients.processing;
        let group = self.group()?;

        let count = match figure {
            GroupFigure::Members => Some(group.members.len() as u64),
            GroupFigure::Rebalances => Some(u64::try_from(group.generation).unwrap_or(0)),
            GroupFigure::Lag if group.committed.is_empty() && self.members_saved_by_shell().is_some() => {
                Some(0)
            }
            GroupFigure::Lag => {
                let is_invariant = self.is_invariant;
                let lag = self.lag()?;
                // One partition without a leader must not hide that the others are already too far behind.
                let known = lag.sum as f64;
                let is_beyond = bounds.high.map_or(bounds.accepts(known), |high| known > high);
                lag.total().or((is_invariant && is_beyond).then_some(lag.sum)).map(i64::unsigned_abs)
            }
            GroupFigure::Processed => {
                // For a group that has yet to start, 0 is the plain truth.
                self.check_own_members().or_else(|| self.is_declared().then_some(()))?;
                Some(processing.group(name).records)
            }
            GroupFigure::Reprocessed => {
                self.check_own_members()?;
                Some(processing.group(name).reprocessed)
            }
            GroupFigure::Missed => match &self.memo.scan {
                Some(scan) => scan.missed,
                None => self.view.account(name).missed(),
            },
        };

        let field = self.field;
        match count {
            Some(count) => self.counted(count as f64),
            None => self.missing(|| format!("{field}: unknown, because a partition has no running leader")),
        }
    }

    fn lag(&mut self) -> Option<&Lag> {
        let name = self.name();
        let view = self.view;
        if self.memo.lag.is_none() {
            self.memo.lag = Some(Lag::measure(view, name, self.group()?));
        }
        if self.memo.lag.as_ref()?.reads_nothing {
            return self.missing(|| {
                format!("group {name}: it has no lag, since it has neither partitions nor committed offsets")
            });
        }
        self.memo.lag.as_ref()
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
    /// The number of partitions without a running leader.
    unknown: usize,
    reads_nothing: bool,
}

#[derive(Clone, Debug)]
struct PartitionLag {
    leader: i32,
    committed: Option<i64>,
    lag: Option<i64>,
}

impl Lag {
    /// Measures the topics that the group's clients read, and those for which it has committed offsets. Of programs
    /// and commands, only their assignment tells what they read.
    pub fn measure(view: &(impl View + ?Sized), name: &str, group: &GroupSnapshot) -> Lag {
        let runner = view.runner();
        let mut topics = runner.scenario.topics_of_group(name);
        let is_foreign = view.has_outside_clients() || topics.is_empty() && group.committed.is_empty();
        let assigned = group.members.iter().flat_map(|(_, partitions)| partitions).filter(|_| is_foreign);
        for partition in assigned.chain(group.committed.keys()) {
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
                let mut partition = PartitionLag {
                    leader: state.leader,
                    committed: group.committed.get(&at).copied(),
                    lag: None,
                };
                partition.measure(view, &at);
                lag.sum += partition.lag.unwrap_or(0);
                lag.unknown += usize::from(partition.lag.is_none());
                partitions.insert(*index, partition);
            }
            lag.reads_nothing &= partitions.is_empty() && !runner.observer.checkers.was_deleted(&topic);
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

        self.sum += partition.lag.unwrap_or(0) - before.unwrap_or(0);
        self.unknown = self.unknown + usize::from(partition.lag.is_none()) - usize::from(before.is_none());
        assert!(self.sum >= 0, "no partition has a negative lag");
    }

    pub fn total(&self) -> Option<i64> {
        (self.unknown == 0).then_some(self.sum)
    }
}

impl PartitionLag {
    fn measure(&mut self, view: &(impl View + ?Sized), at: &TopicPartition) {
        let offsets = view.offsets(self.leader, &at.topic, at.partition);
        self.lag =
            offsets.map(|offsets| (offsets.high_watermark - self.committed.unwrap_or(offsets.start)).max(0));
    }
}
