//! Groups the findings that describe one event. A single loss fires several checkers, often on several partitions.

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

/// Findings of one checker with one cause.
pub struct Related<'a> {
    /// One for each subject; never empty.
    pub findings: Vec<&'a ViolationReport>,
    /// Those, and the findings of the other checkers that report the same event.
    pub members: Vec<&'a ViolationReport>,
}

impl ViolationReport {
    pub fn is_loss(&self) -> bool {
        LOSSES.contains(&self.name.as_str())
    }

    /// Returns the finding among `all` that names the same event most directly, which may be this one. A broken guarantee
    /// is never represented by an exempt finding.
    pub fn primary<'a>(&'a self, all: &'a [ViolationReport]) -> &'a ViolationReport {
        if !self.is_loss() && !EFFECTS_OF_LOSS.contains(&self.name.as_str()) {
            return self;
        }
        let is_same_event = |other: &ViolationReport| {
            (&other.subject, other.guaranteed, &other.reason)
                == (&self.subject, self.guaranteed, &self.reason)
        };
        let named = |name: &&str| all.iter().find(|other| other.name == *name && is_same_event(other));
        LOSSES.iter().find_map(named).unwrap_or(self)
    }
}

/// Groups the findings of a run. Broken guarantees come first.
pub fn grouped(report: &RunReport) -> Vec<Related<'_>> {
    let mut groups: Vec<Related<'_>> = Vec::new();
    for finding in &report.violations {
        let primary = finding.primary(&report.violations);
        // Two programs can make different mistakes with the same effect, and each invariant has its own condition.
        let stands_alone = report.programs.contains_key(&primary.subject) || primary.invariant().is_some();
        let known =
            groups.iter().position(|group| !stands_alone && has_same_cause(group.findings[0], primary));
        let index = known.unwrap_or_else(|| {
            groups.push(Related { findings: Vec::new(), members: Vec::new() });
            groups.len() - 1
        });
        let group = &mut groups[index];
        if !group.findings.iter().any(|known| std::ptr::eq(*known, primary)) {
            group.findings.push(primary);
        }
        group.members.push(finding);
    }
    groups.sort_by_key(|group| !group.findings[0].guaranteed);
    groups
}

fn has_same_cause<'a>(one: &'a ViolationReport, other: &'a ViolationReport) -> bool {
    // The group gets the proof of its first finding, which must hold for all.
    let faults = |finding: &'a ViolationReport| finding.proof.as_ref().map(|proof| &proof.faults);
    (&one.name, one.guaranteed, &one.reason) == (&other.name, other.guaranteed, &other.reason)
        && faults(one) == faults(other)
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
