//! Finds where the timelines of two runs diverge, so that a difference can be followed up without another run.
//!
//! Much of a timeline is chance, such as which node is the active controller. So only its milestones are matched: steps,
//! fencing, changes of partitions, and outages. Kafka's nodes start at another pace, so matching begins at the first fault,
//! and the times of each run count from that fault. The result is for display, and decides nothing.

use std::collections::BTreeMap;

use account::{EntryKind, NodeChange, OutageReport, RunReport, TimelineEntry, VerbKind};
use serde::Serialize;

use super::Tolerances;

/// Two timelines from where they diverge. The names of the fields are those of the JSON.
#[derive(Clone, Debug, Serialize)]
pub struct Divergence {
    /// The seed of the core that stays like the release for the longest time.
    pub core_seed: u64,
    /// The time of the first milestone that differs. `None` if all match, and both timelines are then complete.
    pub from_seconds: Option<f64>,
    /// The last step before `from_seconds`.
    pub after: Option<TimelineLine>,
    pub core: Vec<TimelineLine>,
    pub release: Vec<TimelineLine>,
}

impl Divergence {
    /// Returns the first milestone that differs, and true if it is one of the core.
    pub fn first_difference(&self) -> Option<(&TimelineLine, bool)> {
        let is_first = |line: &&TimelineLine| line.differs && Some(line.at_seconds) == self.from_seconds;
        let of_core = self.core.iter().find(is_first).map(|line| (line, true));
        of_core.or_else(|| Some((self.release.iter().find(is_first)?, false)))
    }
}

#[derive(Clone, Debug, Serialize)]
pub struct TimelineLine {
    pub at_seconds: f64,
    pub actor: String,
    pub text: String,
    /// True for a milestone that the other run lacks, or has at another time.
    pub differs: bool,
    /// The part of a milestone that the other run must have too.
    #[serde(skip)]
    milestone: Option<String>,
    /// Set for a step other than `wait`.
    #[serde(skip)]
    verb: Option<VerbKind>,
    /// Set for the end of an outage.
    #[serde(skip)]
    outage_seconds: Option<f64>,
}

/// The entries of a run that are not routine, and its outages, in the order of time.
#[derive(Clone, Debug, Default)]
pub struct ComparedTimeline(Vec<TimelineLine>);

impl ComparedTimeline {
    pub fn of(report: &RunReport) -> ComparedTimeline {
        let mut lines = Vec::from_iter(report.timeline.iter().filter_map(TimelineLine::of_entry));
        lines.extend(report.outages.iter().map(TimelineLine::of_outage));
        lines.sort_by(|one, other| one.at_seconds.total_cmp(&other.at_seconds));
        ComparedTimeline(lines)
    }

    /// Compares this run of a release with the most similar of the core's `seeds`.
    pub fn divergence<'a>(
        &self,
        seeds: impl Iterator<Item = (u64, &'a ComparedTimeline)>,
        tolerances: &Tolerances,
    ) -> Divergence {
        let all = seeds.map(|(seed, core)| {
            let found = self.divergence_from(seed, core, tolerances);
            let seconds_since_fault = found.first_difference().map_or(f64::INFINITY, |(line, is_of_core)| {
                line.at_seconds - if is_of_core { core.origin() } else { self.origin() }
            });
            (seconds_since_fault, found)
        });
        let (_, found) =
            all.reduce(|best, next| if next.0 > best.0 { next } else { best }).expect("the core has run");
        found
    }

    fn divergence_from(
        &self,
        core_seed: u64,
        core: &ComparedTimeline,
        tolerances: &Tolerances,
    ) -> Divergence {
        let sides =
            [(core.marked(self, tolerances), core.origin()), (self.marked(core, tolerances), self.origin())];

        let differences = sides.iter().filter_map(|(lines, origin)| {
            let at_seconds = lines.iter().find(|line| line.differs)?.at_seconds;
            Some((at_seconds - origin, at_seconds))
        });
        let first = differences.min_by(|one, other| one.0.total_cmp(&other.0));

        let [(_, core), (earlier, release)] = sides.map(|(lines, origin)| -> (Vec<_>, Vec<_>) {
            lines.into_iter().partition(|line| first.is_some_and(|(from, _)| line.at_seconds - origin < from))
        });
        let after = earlier.into_iter().rfind(|line| line.verb.is_some());
        Divergence { core_seed, from_seconds: first.map(|(_, at_seconds)| at_seconds), after, core, release }
    }

    /// Returns the index of the step that injects the first fault.
    fn first_fault(&self) -> Option<usize> {
        self.0.iter().position(|line| line.verb.is_some_and(VerbKind::is_fault))
    }

    /// Returns the time of the first fault, or zero without one.
    fn origin(&self) -> f64 {
        self.first_fault().map_or(0.0, |index| self.0[index].at_seconds)
    }

    /// Returns the lines, with a mark on each milestone since the first fault that has no match of its own in `other`.
    fn marked(&self, other: &ComparedTimeline, tolerances: &Tolerances) -> Vec<TimelineLine> {
        let shift_seconds = self.origin() - other.origin();
        let mut unmatched = BTreeMap::<&str, Vec<f64>>::new();
        for line in &other.0[other.first_fault().unwrap_or(0)..] {
            if let Some(milestone) = &line.milestone {
                unmatched.entry(milestone).or_default().push(line.at_seconds + shift_seconds);
            }
        }

        let mut lines = self.0.clone();
        for line in &mut lines[self.first_fault().unwrap_or(0)..] {
            let Some(milestone) = &line.milestone else { continue };
            let is_near = |at: &f64| (at - line.at_seconds).abs() <= tolerances.fencing_seconds;
            let matched = unmatched.get_mut(milestone.as_str()).and_then(|times| {
                let index = times.iter().position(is_near)?;
                Some(times.remove(index))
            });

            // In the other run, so short a wait may have been just too short for an outage.
            let is_negligible = line.outage_seconds.is_some_and(|it| it <= tolerances.client_seconds);
            line.differs = matched.is_none() && !is_negligible;
        }
        lines
    }
}

impl TimelineLine {
    fn of_entry(entry: &TimelineEntry) -> Option<TimelineLine> {
        let TimelineEntry { at_seconds, actor, text, kind, tone: _ } = entry;
        // Kafka's frames and files do not always show the reason with which these texts end.
        let before = |reason: &str| text.split(reason).next().map(str::to_owned);

        let milestone = match kind {
            EntryKind::Routine | EntryKind::Layout | EntryKind::ClientWarning => return None,
            EntryKind::FailedStep => Some(format!("{actor} fails")),
            EntryKind::Step(VerbKind::Expect) => Some(actor.clone()),
            EntryKind::Step(_) => Some(format!("{actor}: {text}")),
            EntryKind::Node(NodeChange::Fenced | NodeChange::Unfenced) => before(":"),
            EntryKind::Partition { changes_leader_or_isr: true, .. } => before(" ("),
            EntryKind::Node(_) | EntryKind::Partition { .. } | EntryKind::Cluster | EntryKind::Other => None,
        };
        Some(TimelineLine {
            at_seconds: *at_seconds,
            actor: actor.clone(),
            text: text.clone(),
            differs: false,
            milestone,
            verb: match kind {
                EntryKind::Step(verb) if *verb != VerbKind::Wait => Some(*verb),
                _ => None,
            },
            outage_seconds: None,
        })
    }

    /// An outage has its line at its end, since both runs usually begin it with the same fault.
    fn of_outage(outage: &OutageReport) -> TimelineLine {
        let actor = outage.group.as_ref().map_or(outage.client.clone(), |group| format!("group {group}"));
        let end = if outage.ended { "ends" } else { "has not ended" };
        TimelineLine {
            at_seconds: outage.to_seconds,
            text: format!("its outage ({}) {end} after {:.1} s", outage.kind.name(), outage.seconds()),
            differs: false,
            milestone: Some(format!("an outage of {actor}")),
            actor,
            verb: None,
            outage_seconds: Some(outage.seconds()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FENCED: EntryKind = EntryKind::Node(NodeChange::Fenced);
    const KILL: EntryKind = EntryKind::Step(VerbKind::Kill);
    const TOLERANCES: &Tolerances =
        &Tolerances { fencing_seconds: 2.0, client_seconds: 3.0, group_seconds: 6.0, messages: 0.0 };

    /// A run that kills a broker at 2 s, and then has these entries.
    fn run(entries: &[(f64, EntryKind, &str)]) -> ComparedTimeline {
        timeline(&[&[(2.0, KILL, "kill broker-1")], entries].concat())
    }

    fn timeline(entries: &[(f64, EntryKind, &str)]) -> ComparedTimeline {
        let line = |&(at_seconds, kind, text): &(f64, EntryKind, &str)| {
            let tone = account::Tone::Plain;
            TimelineLine::of_entry(&TimelineEntry {
                at_seconds,
                actor: "".into(),
                text: text.into(),
                tone,
                kind,
            })
        };
        ComparedTimeline(entries.iter().filter_map(line).collect())
    }

    fn marks(lines: &[TimelineLine]) -> Vec<(f64, bool)> {
        lines.iter().map(|line| (line.at_seconds, line.differs)).collect()
    }

    #[test]
    fn the_seed_that_diverges_last_is_shown_from_that_time() {
        let release = run(&[(11.0, FENCED, "broker-1 fenced"), (30.0, FENCED, "broker-2 fenced")]);
        let seeds = [
            run(&[(5.0, FENCED, "broker-1 fenced")]),
            run(&[
                (12.0, FENCED, "broker-1 fenced"),
                (20.0, FENCED, "broker-2 fenced"),
                (21.0, EntryKind::Other, ""),
            ]),
        ];

        let found = release.divergence((7..).zip(&seeds), TOLERANCES);
        assert_eq!((found.core_seed, found.from_seconds), (8, Some(20.0)));
        assert_eq!(found.after.unwrap().text, "kill broker-1");
        assert_eq!(marks(&found.core), [(20.0, true), (21.0, false)]);
        assert_eq!(marks(&found.release), [(30.0, true)]);
    }

    #[test]
    fn reasons_and_the_order_of_close_milestones_are_no_divergence() {
        let release =
            run(&[(11.0, FENCED, "broker-1 fenced: one reason"), (11.1, FENCED, "broker-2 fenced")]);
        let core = run(&[(10.0, FENCED, "broker-2 fenced"), (10.1, FENCED, "broker-1 fenced: another")]);

        let found = release.divergence_from(1, &core, TOLERANCES);
        assert_eq!((found.from_seconds, found.core.len()), (None, 3));
    }

    #[test]
    fn the_first_difference_is_after_the_first_fault_and_counts_from_it() {
        let release = timeline(&[
            (1.0, FENCED, "broker-3 fenced"),
            (7.0, KILL, "kill broker-1"),
            (16.0, FENCED, "broker-1 fenced"),
            (25.0, FENCED, "broker-2 fenced"),
        ]);
        let core = run(&[(11.0, FENCED, "broker-1 fenced"), (23.0, FENCED, "broker-3 fenced")]);

        let found = release.divergence_from(1, &core, TOLERANCES);
        let (line, is_of_core) = found.first_difference().unwrap();
        assert_eq!((line.at_seconds, line.text.as_str(), is_of_core), (25.0, "broker-2 fenced", false));
        assert_eq!(marks(&found.core), [(23.0, true)]);
    }

    #[test]
    fn only_an_outage_above_the_tolerance_needs_a_match() {
        for (seconds, expected) in [(1.0, None), (4.0, Some(7.0))] {
            let mut release = run(&[(7.0, FENCED, "an outage of shop")]);
            release.0[1].outage_seconds = Some(seconds);
            assert_eq!(release.divergence_from(1, &run(&[]), TOLERANCES).from_seconds, expected);
        }
    }

    #[test]
    fn a_repeated_milestone_needs_a_second_match() {
        let release = run(&[(11.0, FENCED, "broker-1 fenced"), (12.0, FENCED, "broker-1 fenced")]);
        let core = run(&[(11.0, FENCED, "broker-1 fenced")]);
        assert_eq!(release.divergence_from(1, &core, TOLERANCES).from_seconds, Some(12.0));
    }
}
