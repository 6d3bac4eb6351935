//! Groups the violations that describe one event. A single loss fires several checkers, often on several partitions.

use std::collections::{BTreeMap, BTreeSet};

use crate::{RunReport, ViolationReport};

/// The checkers that report a loss, the most direct first.
const LOSSES: [&str; 3] = ["lost-write", "NoCommittedRecordLost", "LeaderCompleteness"];
/// The checkers that also fire when a log loses its end and the offsets are used again.
const EFFECTS_OF_LOSS: [&str; 7] = [
    "inconsistent-offsets",
    "nonmonotonic-send",
    "nonmonotonic-poll",
    "poll-skip",
    "ConsistentRead",
    "StrongIsr",
    "LeaderCandidateCompleteness",
];

/// The violations of one event.
pub struct Related<'a> {
    /// The most direct one for each subject; never empty.
    pub primaries: Vec<&'a ViolationReport>,
    /// Those, and the violations of the other checkers that report the same event.
    pub members: Vec<&'a ViolationReport>,
}

impl ViolationReport {
    pub fn is_loss(&self) -> bool {
        LOSSES.contains(&self.name.as_str())
    }

    /// Returns the violation among `all` that names the same event most directly, which may be this one. A broken guarantee
    /// is never represented by an exempt violation.
    pub fn primary<'a>(&'a self, all: &'a [ViolationReport]) -> &'a ViolationReport {
        self.primary_among(all.iter())
    }

    fn primary_among<'a>(
        &'a self,
        all: impl Iterator<Item = &'a ViolationReport> + Clone,
    ) -> &'a ViolationReport {
        if !self.is_loss() && !EFFECTS_OF_LOSS.contains(&self.name.as_str()) {
            return self;
        }
        let is_same_event = |other: &ViolationReport| {
            (&other.subject, other.guaranteed, &other.reason)
                == (&self.subject, self.guaranteed, &self.reason)
        };
        let named = |name: &&str| all.clone().find(|other| other.name == *name && is_same_event(other));
        LOSSES.iter().find_map(named).unwrap_or(self)
    }
}

/// Groups the violations of a run. Broken guarantees come first.
pub fn grouped(report: &RunReport) -> Vec<Related<'_>> {
    let mut by_subject: BTreeMap<&str, Vec<&ViolationReport>> = BTreeMap::new();
    for violation in &report.violations {
        by_subject.entry(&violation.subject).or_default().push(violation);
    }
    let forbidden =
        BTreeSet::from_iter(report.unsettled.problems.iter().filter_map(|problem| problem.kind.violation()));
    let is_forbidden =
        |it: &ViolationReport| report.violations.element_offset(it).is_some_and(|at| forbidden.contains(&at));

    let mut groups: Vec<Related<'_>> = Vec::new();
    for violation in &report.violations {
        let primary = violation.primary_among(by_subject[&*violation.subject].iter().copied());

        // Two programs can make different mistakes with the same effect, and each invariant has its own condition.
        let stands_alone = report.programs.contains_key(&primary.subject) || primary.invariant().is_some();
        let is_own = |group: &Related<'_>| {
            let first = group.primaries[0];
            !stands_alone && has_same_cause(first, primary) && is_forbidden(first) == is_forbidden(primary)
        };
        let index = groups.iter().position(is_own).unwrap_or_else(|| {
            groups.push(Related { primaries: Vec::new(), members: Vec::new() });
            groups.len() - 1
        });

        let group = &mut groups[index];
        if !group.primaries.iter().any(|known| std::ptr::eq(*known, primary)) {
            group.primaries.push(primary);
        }
        group.members.push(violation);
    }
    groups.sort_by_key(|group| !group.primaries[0].guaranteed);
    groups
}

fn has_same_cause<'a>(one: &'a ViolationReport, other: &'a ViolationReport) -> bool {
    // The group gets the proof of its first violation, which must hold for all.
    let key = |it: &'a ViolationReport| {
        (&it.name, it.guaranteed, it.is_expected, &it.reason, it.proof.as_ref().map(|proof| &proof.faults))
    };
    key(one) == key(other)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_loss_represents_only_its_own_effects() {
        let all = [
            ("inconsistent-offsets", "t-0", false),
            ("lost-write", "t-0", false),
            ("duplicate", "t-0", false),
            ("nonmonotonic-send", "t-1", false),
            ("ConsistentRead", "t-0", true),
        ]
        .map(|(name, subject, guaranteed)| ViolationReport {
            name: name.into(),
            subject: subject.into(),
            guaranteed,
            ..Default::default()
        });
        let names = all.each_ref().map(|finding| finding.primary(&all).name.as_str());
        assert_eq!(names, ["lost-write", "lost-write", "duplicate", "nonmonotonic-send", "ConsistentRead"]);
    }
}
