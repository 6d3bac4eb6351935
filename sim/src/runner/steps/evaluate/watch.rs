//! Keeps the result of a condition up to date, and measures only what may have changed.

use broker_core::coordinator::GROUP_TOPIC;
use broker_core::event::Event;
use scenario::condition::{Figure, Input};
use scenario::{Condition, Subject};
use wire::TopicPartition;

use super::log_scan::LogScan;
use super::memo::FigureRange;
use super::{Evaluation, Evaluator, Member, Memo, Truth, View};
use crate::runner::ScenarioRunner;
use crate::runner::environment::simulated::POLL_INTERVAL;
use crate::runner::environment::{ClusterProbe, ConditionInputs, TimeDependence};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// A step waits for the condition. The moment at which that is seen decides the rest of the run, so whatever can
    /// change without an event is measured at each call.
    Wait,
    /// A step requires that the condition keeps holding.
    Hold,
    Invariant,
}

/// The result of a condition for each of its members. Call [`refresh`](Self::refresh) after each step of the world,
/// while the observer's `InputChanges` have a reader.
#[derive(Clone)]
pub(crate) struct Watch {
    /// Without the prefix of its cluster.
    pub condition: Condition,
    pub purpose: Purpose,
    inputs: Vec<Input>,
    /// True if a field can change without an event.
    is_polled: bool,
    reads_brokers: bool,
    reads_logs: bool,
    memo: Memo,
    members: Vec<(Member, Truth)>,
    /// The number of members with each [`Truth`].
    tally: [usize; 3],
    seen: Option<Versions>,
    moved_cursor: u64,
    /// The time from which it must be refreshed although no input has changed, in nanoseconds.
    expires_at: u64,
    last_scan: Option<ScanMoment>,
}

/// Counts of changes: of all inputs of a condition, and of those that outdate parts of its memo.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Versions {
    all: u64,
    cluster: u64,
    groups: u64,
}

/// The circumstances under which logs were last scanned. Times are in nanoseconds.
#[derive(Clone, Copy)]
struct ScanMoment {
    /// The number of partition changes and of findings.
    changes: (u64, usize),
    /// See [`Watch::signs_of_change`].
    signs: u64,
    at: u64,
    reusable_until: u64,
}

impl Watch {
    pub fn new(condition: Condition, purpose: Purpose) -> Watch {
        let mut inputs = vec![Input::Cluster];
        for input in condition.checks.iter().flat_map(|check| check.field.inputs) {
            if !inputs.contains(input) {
                inputs.push(*input);
            }
        }
        Watch {
            is_polled: inputs.contains(&Input::Time) || inputs.contains(&Input::Nodes),
            reads_brokers: [Input::Offsets, Input::Replication, Input::Groups]
                .iter()
                .any(|it| inputs.contains(it)),
            reads_logs: inputs.contains(&Input::WholeLogs),
            condition,
            purpose,
            inputs,
            memo: Memo::default(),
            members: Vec::new(),
            tally: [0; 3],
            seen: None,
            moved_cursor: 0,
            expires_at: 0,
            last_scan: None,
        }
    }

    pub fn members(&self) -> &[(Member, Truth)] {
        &self.members
    }

    pub fn holds(&self) -> bool {
        assert!(!self.members.is_empty(), "a watch is refreshed before it is read");
        self.tally[Truth::Holds as usize] == self.members.len()
    }

    pub fn range_of(&self, figure: &Figure) -> Option<&FigureRange> {
        self.memo.ranges.iter().find(|range| range.figure == *figure)
    }

    /// Returns true if [`refresh`](Self::refresh) could find something new.
    #[inline]
    pub fn is_stale(&self, runner: &ScenarioRunner, now: u64) -> bool {
        now >= self.expires_at || self.seen.is_none_or(|seen| seen.all != self.version(runner))
    }

    #[inline]
    fn version(&self, runner: &ScenarioRunner) -> u64 {
        self.inputs.iter().map(|input| runner.observer.changes.version(*input)).sum()
    }

    /// Measures what may have changed. `is_last` says that the result is final, so no scan of logs may be put off.
    /// Returns true if the members or their results have changed.
    pub fn refresh(&mut self, runner: &ScenarioRunner, probe: &impl ClusterProbe, is_last: bool) -> bool {
        let view = probe.view(runner);
        let now = view.now();
        // Real nodes and those of Apache Kafka do not report each change.
        let is_opaque = probe.world().is_none_or(|world| world.has_observed_nodes());
        self.expires_at = match self.purpose {
            _ if is_opaque => now,
            Purpose::Wait if self.is_polled || self.reads_brokers => now,
            _ if self.is_polled => (now / POLL_INTERVAL + 1) * POLL_INTERVAL,
            _ => u64::MAX,
        };

        let changes = &runner.observer.changes;
        let versions = Versions {
            all: self.version(runner),
            cluster: changes.version(Input::Cluster),
            groups: changes.version(Input::Groups),
        };
        let moving = self.moving_partitions(runner, probe);
        let is_known = |seen: &Versions| seen.cluster == versions.cluster && !is_opaque && moving.is_some();
        let seen = self.seen.replace(versions).filter(is_known);
        let moving = moving.unwrap_or_default();
        if seen.is_none_or(|seen| seen.groups != versions.groups)
            || moving.iter().any(|at| &*at.topic == GROUP_TOPIC)
        {
            self.memo.group = None;
            self.memo.lag = None;
        }

        let has_partitions = matches!(self.condition.subject, Subject::Partition(..) | Subject::Topic(_));
        let of_moved = seen.and_then(|_| self.follow_moves(&view, &moving, has_partitions));
        if of_moved.is_none() {
            changes.moved_since(&mut self.moved_cursor);
            self.memo.lag = None;
            self.memo.same_logs.clear();
        }
        if self.reads_logs {
            self.scan_if_due(runner, probe, is_last, is_opaque);
        }

        match of_moved {
            None => self.select_members(&view),
            Some(has_changed) if has_partitions => has_changed,
            Some(_) => self.measure_at(&view, now),
        }
    }

    /// Returns the partitions whose offsets a busy broker has changed, but not reported yet, if the watch is a wait.
    /// Returns `None` if such a broker has changed more than offsets.
    fn moving_partitions<'a>(
        &self,
        runner: &ScenarioRunner,
        probe: &'a impl ClusterProbe,
    ) -> Option<Vec<&'a TopicPartition>> {
        let mut moving = Vec::new();
        let Some(world) = probe.world().filter(|_| self.purpose == Purpose::Wait && self.reads_brokers)
        else {
            return Some(moving);
        };

        for event in runner.observer.cluster.nodes.values().flat_map(|node| world.unreported_events(*node)) {
            match event {
                Event::RecordsAppended { partition, .. } | Event::HighWatermarkAdvanced { partition, .. } => {
                    moving.push(partition)
                }
                Event::LogFlushed { .. }
                | Event::MetadataAppended { .. }
                | Event::MetadataCommitted { .. } => {}
                _ => return None,
            }
        }
        Some(moving)
    }

    /// Measures all members with windows that end at `now`. Returns true if a result has changed.
    pub fn measure_at(&mut self, view: &dyn View, now: u64) -> bool {
        let mut has_changed = false;
        for index in 0..self.members.len() {
            has_changed |= self.measure_member(view, index, now);
        }
        has_changed
    }

    fn measure_member(&mut self, view: &dyn View, index: usize, now: u64) -> bool {
        let mut evaluator = Evaluator::new(&self.condition, view, &mut self.memo);
        evaluator.is_invariant = self.purpose == Purpose::Invariant;
        evaluator.now = now;

        let (member, known) = &mut self.members[index];
        let truth = evaluator.truth(member);
        self.tally[*known as usize] -= 1;
        self.tally[truth as usize] += 1;
        std::mem::replace(known, truth) != truth
    }

    fn select_members(&mut self, view: &dyn View) -> bool {
        let members = self.evaluator(view).members();
        let is_other = !members.iter().eq(self.members.iter().map(|(member, _)| member));
        if is_other {
            self.tally = [0; 3];
            self.tally[Truth::Unmeasured as usize] = members.len();
            self.members = members.into_iter().map(|member| (member, Truth::Unmeasured)).collect();
        }
        self.measure_at(view, view.now()) || is_other
    }

    /// Measures the partitions whose offsets have moved. Returns whether the result of a member has changed, or `None`
    /// if too many have moved.
    fn follow_moves(
        &mut self,
        view: &dyn View,
        moving: &[&TopicPartition],
        has_partitions: bool,
    ) -> Option<bool> {
        let moved = view.runner().observer.changes.moved_since(&mut self.moved_cursor);
        if !has_partitions && self.memo.lag.is_none() {
            return Some(false);
        }

        let mut has_changed = false;
        let mut previous = None;
        // The replicas of a partition move one after another.
        for at in moved?.chain(moving.iter().copied()).filter(|at| previous.replace(*at) != Some(*at)) {
            if let Some(lag) = &mut self.memo.lag {
                lag.update(view, at);
                continue;
            }
            let position = self.members.binary_search_by(|(member, _)| match member {
                Member::Partition((topic, index)) => (*index, topic.as_str()).cmp(&(at.partition, &at.topic)),
                _ => std::cmp::Ordering::Less,
            });
            if let Ok(index) = position {
                has_changed |= self.measure_member(view, index, view.now());
            }
        }
        Some(has_changed)
    }

    /// Reads the logs again, unless that cannot change the result or was done a moment ago.
    ///
    /// A wait reads them at intervals, and whenever a partition changes. Otherwise they are read only after a sign of
    /// a change, and at the end.
    fn scan_if_due(
        &mut self,
        runner: &ScenarioRunner,
        probe: &impl ClusterProbe,
        is_last: bool,
        is_opaque: bool,
    ) {
        let view = probe.view(runner);
        let now = view.now();
        if runner.observer.checkers.ledger.is_closed {
            self.memo.scan = None;
            return;
        }
        if self.purpose == Purpose::Wait && !self.do_other_fields_hold(&view) {
            self.last_scan = None;
            self.memo.scan = Some(LogScan::default());
            return;
        }

        let changes = runner.observer.change_counts();
        let signs = self.signs_of_change(runner);
        let is_periodic = self.purpose == Purpose::Wait || is_opaque;
        let is_due = self.last_scan.is_none_or(|scan| {
            let is_urgent = scan.changes.1 != changes.1 || is_periodic && scan.changes != changes;
            let is_outdated = is_periodic || scan.signs != signs;
            is_urgent || is_outdated && now >= scan.reusable_until || is_last && now > scan.at
        });
        if is_due {
            // The ledger follows a group as it reads, so its account needs no copy of the run.
            let is_followed = matches!(self.condition.subject, Subject::Group(_)) && !is_periodic && !is_last;
            self.memo.scan = Some(match is_followed {
                true => LogScan::of(&self.condition, &view),
                false => LogScan::take(&self.condition, runner, probe),
            });
            self.last_scan =
                Some(ScanMoment { changes, signs, at: now, reusable_until: now + LogScan::interval(&view) });
        }

        if let Some(scan) = self.last_scan.filter(|scan| is_periodic || scan.signs != signs) {
            self.expires_at = self.expires_at.min(scan.reusable_until);
        }
    }

    fn do_other_fields_hold(&mut self, view: &dyn View) -> bool {
        let mut evaluator = self.evaluator(view);
        let mut others =
            evaluator.condition.checks.iter().filter(|check| !check.field.inputs.contains(&Input::WholeLogs));
        others.all(|check| evaluator.test(&check.test, &Member::Whole) == Truth::Holds)
    }

    /// Returns a number that grows whenever a scan could have another result. A loss needs a new leader or a
    /// finding, and a duplicate needs a batch that is sent again.
    fn signs_of_change(&self, runner: &ScenarioRunner) -> u64 {
        if matches!(self.condition.subject, Subject::Group(_) | Subject::Mirror(_)) {
            return self.version(runner);
        }
        let fields = self.condition.checks.iter().map(|check| check.field);
        let inputs =
            fields.filter(|field| field.inputs.contains(&Input::WholeLogs)).flat_map(|field| field.inputs);
        inputs.map(|input| runner.observer.changes.version(*input)).sum()
    }

    /// Describes the actual values for an expectation.
    pub fn describe(&mut self, view: &dyn View) -> Evaluation {
        if self.reads_logs && self.last_scan.is_none() && self.memo.scan.is_some() {
            // Another field has decided, and the logs were not read.
            let mut others = self.condition.clone();
            others.checks.retain(|check| !check.field.inputs.contains(&Input::WholeLogs));
            return super::evaluate(&others, view);
        }
        super::describe(self.evaluator(view))
    }

    /// Describes the actual values of one member, with windows that end at `now`.
    pub fn describe_member(&mut self, view: &dyn View, member: &Member, now: u64) -> (Truth, String) {
        let mut evaluator = self.evaluator(view);
        evaluator.now = now;
        evaluator.describe(member)
    }

    fn evaluator<'a>(&'a mut self, view: &'a dyn View) -> Evaluator<'a> {
        let mut evaluator = Evaluator::new(&self.condition, view, &mut self.memo);
        evaluator.is_invariant = self.purpose == Purpose::Invariant;
        evaluator
    }
}

/// Returns what an environment must keep up to date for a condition.
pub(crate) fn inputs_of(condition: &Condition) -> ConditionInputs {
    let subject = &condition.subject;
    let time = if condition.depends_on(Input::Time) {
        TimeDependence::Window
    } else if condition.depends_on(Input::Processing) {
        TimeDependence::Processing
    } else {
        TimeDependence::None
    };
    let reads_logs = condition.depends_on(Input::WholeLogs);

    ConditionInputs {
        time,
        metadata: reads_logs || !matches!(subject, Subject::Client(_) | Subject::Intercept(_)),
        offsets: reads_logs || condition.depends_on(Input::Offsets),
        groups: if let Subject::Group(group) = subject { vec![group.clone()] } else { Vec::new() },
        quorum: matches!(subject, Subject::Quorum),
    }
}
