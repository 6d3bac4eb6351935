//! Follows one invariant of a scenario file through a run. Times are in nanoseconds.
//!
//! A **breach** is a time in which one member, such as a partition, does not do as the invariant says. With a grace, a
//! time without a measurement is a breach too. Otherwise a group whose coordinator is gone would keep all its members.
//!
//! Each breach is decided. If one is open when the steps end, the run goes on in **overtime** until that breach or its
//! grace is over. Only the first breach that outlasts its grace is reported, but the extremes are those of the whole run.

use std::collections::BTreeMap;

use account::{Extreme, InvariantKind, InvariantOutcome, InvariantReport, Side, Watched};
use history::wait::Awaited;
use scenario::condition::{FigureUnit, Input, Test};
use scenario::events::EventSource;
use scenario::{Checker, ClusterId, Condition, Invariant, Subject};
use wire::TopicPartition;
use world::SimTime;

use crate::observer::Observer;
use crate::runner::ScenarioRunner;
use crate::runner::environment::ClusterProbe;
use crate::runner::environment::simulated::POLL_INTERVAL;
use crate::runner::steps::awaited::awaited_by;
use crate::runner::steps::evaluate::{Member, Purpose, Truth, View, Watch};

#[derive(Clone)]
pub(super) struct WatchedInvariant {
    stated: Invariant,
    pub cluster: ClusterId,
    watch: Watch,
    outcome: InvariantOutcome,
    attention: Attention,
    /// The start of each open breach.
    breaches: BTreeMap<Member, u64>,
    longest_breach: u64,
    /// The earliest end of a grace, among the members that are in breach now.
    deadline: Option<(u64, Member)>,
    /// The next end of a window that has to be measured, even if the world takes no step then.
    next_window: Option<u64>,
    /// The start of the current time without a measurement.
    gap_since: Option<u64>,
    unmeasured: u64,
    unmeasured_reason: Option<String>,
}

/// How closely an invariant is watched.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Attention {
    Full,
    /// The steps have ended, and no further breach begins.
    Overtime,
    /// It is broken, and its figures only grow, so the last look finds their extremes.
    LastLookOnly,
    Ended,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Look {
    Ordinary,
    /// The invariant is not watched afterwards.
    Last,
}

impl WatchedInvariant {
    pub fn new(stated: &Invariant, runner: &ScenarioRunner) -> WatchedInvariant {
        let (cluster, condition) = runner.localize(&stated.condition);
        WatchedInvariant {
            stated: stated.clone(),
            cluster,
            next_window: condition.depends_on(Input::Time).then_some(next_tick(runner.observer.origin.0)),
            watch: Watch::new(condition, Purpose::Invariant),
            outcome: InvariantOutcome::NeverMeasured { reason: String::new() },
            attention: Attention::Full,
            breaches: BTreeMap::new(),
            longest_breach: 0,
            deadline: None,
            gap_since: None,
            unmeasured: 0,
            unmeasured_reason: None,
        }
    }

    pub fn condition(&self) -> &Condition {
        &self.watch.condition
    }

    pub fn is_watched(&self) -> bool {
        self.attention != Attention::Ended
    }

    #[inline]
    fn is_followed(&self) -> bool {
        matches!(self.attention, Attention::Full | Attention::Overtime)
    }

    #[inline]
    fn is_broken(&self) -> bool {
        matches!(self.outcome, InvariantOutcome::Broken { .. })
    }

    fn only_grows(&self) -> bool {
        self.condition().checks.iter().all(|check| check.field.only_grows)
    }

    /// Returns the time after which all open breaches are decided, if the outcome depends on any.
    pub fn undecided_until(&self) -> Option<u64> {
        let since = self.breaches.values().max().filter(|_| self.is_followed() && !self.is_broken())?;
        Some(since.saturating_add(self.grace()))
    }

    /// Handles the end of the steps.
    pub fn end_steps(&mut self, runner: &mut ScenarioRunner, probe: &impl ClusterProbe) {
        if self.outlasts_steps() {
            return;
        }
        self.measure(runner, probe, Look::Last);
        match self.undecided_until() {
            Some(_) => self.attention = Attention::Overtime,
            None => self.conclude(runner, probe),
        }
    }

    /// Returns true if it is only about events and counts, to which the last phase can add. The events of groups are
    /// left out, since that phase makes all members leave.
    fn outlasts_steps(&self) -> bool {
        let is_of_group = |(atom, _): &(&Test, bool)| matches!(atom, Test::Event(kind, _) if kind.source == EventSource::GroupCoordinator);
        self.only_grows() && !self.condition().atoms().iter().any(is_of_group)
    }

    #[inline]
    pub fn is_stale(&self, runner: &ScenarioRunner, now: u64) -> bool {
        self.is_followed() && self.watch.is_stale(runner, now)
    }

    /// Returns true if a window or a grace has ended since the previous step of the world.
    #[inline]
    pub fn is_behind(&self, now: u64) -> bool {
        let has_expired = self.deadline.as_ref().is_some_and(|(at, _)| *at < now) && !self.is_broken();
        self.is_followed() && (has_expired || self.next_window.is_some_and(|at| at < now))
    }

    /// Judges the time since the previous step of the world, in which only the clock has changed.
    pub fn catch_up(&mut self, runner: &mut ScenarioRunner, probe: &impl ClusterProbe) {
        let now = probe.now().0;
        while let Some(at) = self.next_window.filter(|at| *at < now) {
            self.break_if_expired(runner, probe, at);
            if !self.is_followed() {
                return;
            }
            self.next_window = Some(next_tick(at));
            if self.watch.measure_at(&probe.view(runner), at) {
                self.judge(runner, probe, at);
            }
        }
        self.break_if_expired(runner, probe, now);
    }

    pub fn examine(&mut self, runner: &mut ScenarioRunner, probe: &impl ClusterProbe, look: Look) {
        self.measure(runner, probe, look);
        if look == Look::Last {
            self.conclude(runner, probe);
        }
    }

    fn measure(&mut self, runner: &mut ScenarioRunner, probe: &impl ClusterProbe, look: Look) {
        let now = probe.now().0;
        self.next_window = self.next_window.map(|_| next_tick(now));
        if self.watch.refresh(runner, probe, look == Look::Last) {
            self.judge(runner, probe, now);
        }
        self.break_if_expired(runner, probe, now);
    }

    /// Ends the watch after the last measurement.
    fn conclude(&mut self, runner: &mut ScenarioRunner, probe: &impl ClusterProbe) {
        if !self.is_watched() {
            return;
        }

        let now = probe.now().0;
        if matches!(self.outcome, InvariantOutcome::NeverMeasured { .. }) {
            let reason = self.why_unmeasured(&probe.view(runner), now);
            self.outcome = InvariantOutcome::NeverMeasured { reason };
        } else if let Some(since) = self.breaches.values().min().filter(|_| !self.is_broken()) {
            let since = runner.observer.seconds(SimTime(*since));
            let reason = format!("the run ended within the grace of a breach that began at {since:.1} s");
            self.outcome = InvariantOutcome::Undecided { reason };
        }
        self.end(now);
    }

    /// Returns the result of the condition that the invariant looks for: a breach, or what `sometimes` has to reach.
    fn sought(&self) -> Truth {
        if self.stated.kind == InvariantKind::Always { Truth::Fails } else { Truth::Holds }
    }

    fn has_member_with(&self, wanted: Truth) -> bool {
        self.watch.members().iter().any(|(_, truth)| *truth == wanted)
    }

    /// Takes in new results of the members.
    fn judge(&mut self, runner: &mut ScenarioRunner, probe: &impl ClusterProbe, now: u64) {
        let is_sometimes = self.stated.kind == InvariantKind::Sometimes;
        if matches!(self.outcome, InvariantOutcome::NeverMeasured { .. }) {
            if !self.has_member_with(Truth::Holds) && !self.has_member_with(Truth::Fails) {
                return;
            }
            self.outcome = if is_sometimes { InvariantOutcome::NotReached } else { InvariantOutcome::Held };
        }

        if !self.has_member_with(Truth::Unmeasured) {
            self.close_gap(now);
        } else if self.gap_since.is_none() {
            self.gap_since = Some(now);
            if self.unmeasured == 0 {
                self.unmeasured_reason = Some(self.why_unmeasured(&probe.view(runner), now));
            }
        }

        if is_sometimes {
            if self.has_member_with(Truth::Holds) {
                self.outcome =
                    InvariantOutcome::Reached { at_seconds: runner.observer.seconds(SimTime(now)) };
                self.end(now);
            }
            return;
        }

        let counts_gaps = self.grace() > 0 && !self.is_about_idle_client(runner);
        self.update_breaches(now, counts_gaps);
        if self.grace() == 0
            && let Some((_, member)) = self.deadline.clone().filter(|_| !self.is_broken())
        {
            self.report_broken(runner, probe, &member, now);
        }
        if self.attention == Attention::Overtime && self.breaches.is_empty() {
            self.end(now);
        }
    }

    fn grace(&self) -> u64 {
        self.stated.grace.map_or(0, |grace| grace.0)
    }

    /// Returns true if a time without a measurement only means that the client has nothing to send. Its latency includes
    /// the messages that wait, but not those that fail.
    fn is_about_idle_client(&self, runner: &ScenarioRunner) -> bool {
        let scenario::Subject::Client(name) = &self.condition().subject else { return false };
        runner
            .observer
            .stats(name)
            .is_none_or(|stats| stats.failed + stats.indefinite == stats.failed_before_last_ack)
    }

    fn update_breaches(&mut self, now: u64, counts_gaps: bool) {
        let sought = self.sought();
        let grace = self.grace();
        let mut ended = std::mem::take(&mut self.breaches);
        // A breach counts up to the last moment at which it was seen.
        if let Some((_, member)) = self.deadline.take() {
            self.longest_breach = self.longest_breach.max(now - ended[&member]);
        }

        for (member, truth) in self.watch.members() {
            let is_in_breach = *truth == sought || *truth == Truth::Unmeasured && counts_gaps;
            let since = ended.remove(member).or((self.attention != Attention::Overtime).then_some(now));
            let Some(since) = since.filter(|_| is_in_breach) else { continue };

            self.breaches.insert(member.clone(), since);
            let deadline = since.saturating_add(grace);
            if self.deadline.as_ref().is_none_or(|(earliest, _)| deadline < *earliest) {
                self.deadline = Some((deadline, member.clone()));
            }
        }
    }

    fn break_if_expired(&mut self, runner: &mut ScenarioRunner, probe: &impl ClusterProbe, now: u64) {
        let expired = self.deadline.as_ref().filter(|(at, _)| *at < now && !self.is_broken());
        if let Some((at, member)) = expired.cloned() {
            self.report_broken(runner, probe, &member, at);
        }
    }

    #[cold]
    fn report_broken(
        &mut self,
        runner: &mut ScenarioRunner,
        probe: &impl ClusterProbe,
        member: &Member,
        at: u64,
    ) {
        assert!(self.is_watched() && !self.is_broken(), "an invariant breaks once");
        let since = self.breaches[member];

        let (truth, mut found) = self.describe(&probe.view(runner), member, at);
        if truth == Truth::Unmeasured {
            found = format!("nothing to measure ({found})");
        } else if truth != self.sought() {
            // The grace has ended between two steps of the world, and the second has changed the node.
            found = format!("{found} only at {:.3} s", runner.observer.seconds(probe.now()));
        }
        let awaited = self.awaited(&probe.view(runner), member);
        let causes = runner.causes_of(probe, &awaited);

        let since_seconds = runner.observer.seconds(SimTime(since));
        let text = match self.stated.grace {
            Some(grace) => format!(
                "Found {found}. It has been broken since {since_seconds:.3} s, for longer than its grace of {grace}."
            ),
            None => format!("Found {found}."),
        };
        let partition = match member {
            Member::Partition((topic, index)) => Some(TopicPartition::new(topic.as_str(), *index)),
            _ => None,
        };
        runner.observer.report_broken_invariant(SimTime(at), &self.stated.name, partition, text);

        let at_seconds = runner.observer.seconds(SimTime(at));
        self.outcome = InvariantOutcome::Broken { at_seconds, since_seconds, found, causes };
        if self.attention == Attention::Overtime {
            self.end(at);
        } else if self.only_grows() && self.grace() == 0 {
            self.close_gap(at);
            self.attention = Attention::LastLookOnly;
        }
    }

    /// Returns the states for lack of which a member is in breach.
    fn awaited(&self, view: &dyn View, member: &Member) -> Vec<Awaited> {
        let mut wanted = self.condition().clone();
        if let Member::Partition((topic, index)) = member {
            wanted.subject = Subject::Partition(topic.clone(), *index);
        }
        if self.stated.kind == InvariantKind::Never {
            wanted.checks.iter_mut().for_each(|check| *check = check.negated());
        }

        let mut awaited = awaited_by(&wanted, view);
        // Any one replica could mend an ISR that is too small, but it took all of them to break it.
        if let [Awaited::InSync(at, ids)] = &mut awaited[..]
            && wanted.atoms().iter().all(|(atom, _)| matches!(atom, Test::Number(..)))
            && let Some(state) = view.partition(&at.topic, at.partition)
        {
            *ids = state.replicas.into_iter().filter(|id| !state.isr.contains(id)).collect();
        }
        awaited
    }

    fn describe(&mut self, view: &dyn View, member: &Member, now: u64) -> (Truth, String) {
        let (truth, text) = self.watch.describe_member(view, member, now);
        match member {
            Member::Partition((topic, index)) => (truth, format!("{topic}-{index}: {text}")),
            _ => (truth, text),
        }
    }

    fn why_unmeasured(&mut self, view: &dyn View, now: u64) -> String {
        let unmeasured = self.watch.members().iter().find(|(_, truth)| *truth == Truth::Unmeasured);
        let (member, _) = unmeasured.expect("the caller has seen a member without a measurement").clone();
        self.describe(view, &member, now).1
    }

    fn close_gap(&mut self, now: u64) {
        self.unmeasured += self.gap_since.take().map_or(0, |since| now.saturating_sub(since));
    }

    fn end(&mut self, now: u64) {
        if let Some((_, member)) = self.deadline.take() {
            self.longest_breach = self.longest_breach.max(now - self.breaches[&member]);
        }
        self.close_gap(now);
        self.attention = Attention::Ended;
    }

    pub fn report(&self, observer: &Observer) -> InvariantReport {
        let seconds = |nanos: u64| nanos as f64 / 1e9;
        InvariantReport {
            name: self.stated.name.clone(),
            kind: self.stated.kind,
            condition: self.stated.condition.to_string(),
            line: self.stated.line,
            watched: watched(&self.stated.condition),
            outcome: self.outcome.clone(),
            must_break: false,
            closest: self.closest(observer),
            grace_seconds: self.stated.grace.map(|grace| seconds(grace.0)),
            longest_breach_seconds: seconds(self.longest_breach),
            unmeasured_seconds: seconds(self.unmeasured),
            unmeasured_reason: self.unmeasured_reason.clone().filter(|_| self.unmeasured > 0),
        }
    }

    /// Returns, for each bound, the measurement that came closest to crossing it.
    fn closest(&self, observer: &Observer) -> Vec<Extreme> {
        let mut extremes = Vec::new();
        for check in &self.condition().checks {
            for (atom, is_negated) in check.test.atoms() {
                let Test::Number(figure, bounds) = atom else { continue };
                let Some(range) = self.watch.range_of(figure) else { continue };

                // Values inside the bounds approach the lower one from above, and values outside from below.
                let stays_inside = is_negated != (self.stated.kind == InvariantKind::Always);
                let mut sides = [(Side::Lowest, range.lowest), (Side::Highest, range.highest)];
                if !stays_inside {
                    sides.reverse();
                }
                let can_cross = [bounds.low.is_some_and(|low| low > 0.0), bounds.high.is_some()];

                let label = check.field.to_string()
                    + &figure.qualifier().map_or(String::new(), |it| format!(" {it}"));
                let unit = match figure.unit() {
                    FigureUnit::Count => "",
                    FigureUnit::PerSecond => "/s",
                    FigureUnit::Milliseconds => " ms",
                };
                for ((side, (value, at)), can_cross) in sides.into_iter().zip(can_cross) {
                    let at_seconds = observer.seconds(SimTime(at));
                    let extreme =
                        Extreme { label: label.clone(), side, value, unit: unit.to_owned(), at_seconds };
                    if can_cross && !extremes.contains(&extreme) {
                        extremes.push(extreme);
                    }
                }
            }
        }
        extremes
    }
}

/// Returns the kind of event that can break a condition, if all its fields agree in that.
fn watched(condition: &Condition) -> Option<Watched> {
    let subject = match &condition.subject {
        Subject::Client(name) => name.clone(),
        Subject::Group(name) => format!("group {name}"),
        _ => return None,
    };
    let harm = |checker: Checker| Some(Watched::Harm { checker: checker.name(), subject: subject.clone() });
    let mut kinds = condition.checks.iter().map(|check| match check.field.key {
        "lost" => harm(Checker::LostWrite),
        "duplicated" => harm(Checker::Duplicate),
        "missed" => harm(Checker::Missed),
        "longest_outage" | "latency" | "lag" | "acked_rate" | "received_rate" | "failed" | "indefinite" => {
            Some(Watched::Service(subject.clone()))
        }
        _ => None,
    });

    let first = kinds.next()?;
    first.filter(|first| kinds.all(|other| other.as_ref() == Some(first)))
}

fn next_tick(after: u64) -> u64 {
    (after / POLL_INTERVAL + 1) * POLL_INTERVAL
}
