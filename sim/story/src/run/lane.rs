//! The lane of a program: its steps for the first message of a violation, and the one that is the mistake.

use history::film::format::{Action, Mistake, Trace, TraceStep};
use scenario::Checker;

use super::{Run, Violation};
use crate::spans::Micros;

#[derive(Clone, Debug)]
pub struct Lane {
    /// The name of the program. That of its second violation ends in `/2`.
    pub name: String,
    pub violation: Violation,
    pub mistake: Mistake,
    pub message: Option<String>,
    /// The partition that has lost the result, or else that of the input.
    pub partition: usize,
    /// The partition and the offset of the input.
    pub input: Option<(usize, i64)>,
    /// Whether the input lacks a result, and has others.
    pub is_partial: bool,
    /// Empty if the program never got near the message.
    pub steps: Vec<TraceStep>,
    /// An index into `steps`.
    pub decisive: Option<usize>,
    /// The time from which the cluster shows the mistake. A commit takes effect a little after its request.
    pub opening: Micros,
}

impl Lane {
    /// Returns the time of the mistake.
    pub fn moment(&self) -> Micros {
        self.decisive.map_or(self.violation.at, |index| self.steps[index].at)
    }

    /// Returns true if the message is a record or a request that the program was given, and not one of its own.
    pub fn is_of_input(&self) -> bool {
        self.input.is_some() || self.steps.iter().any(|step| step.action == Action::Requested)
    }

    /// Returns true if a step of the same kind precedes this one.
    pub fn is_repetition(&self, index: usize) -> bool {
        let kind = |step: &TraceStep| std::mem::discriminant(&step.action);
        self.steps[..index].iter().any(|step| kind(step) == kind(&self.steps[index]))
    }

    fn find_decisive(&self) -> Option<usize> {
        use Action::*;
        let offset = self.input.map(|(_, offset)| offset);
        let shows_mistake = |index: &usize| match (self.mistake, &self.steps[*index].action) {
            (Mistake::StartedAtLatest, Skipped { .. })
            | (Mistake::WeakAcks | Mistake::Cluster, Lost)
            | (Mistake::SequenceReused, Sent { .. })
            | (Mistake::ReadUncommitted, Fetched)
            | (Mistake::ExitWithoutFlush | Mistake::CrashLoop | Mistake::Exited, Exited { .. }) => true,
            (Mistake::CommitOneShort | Mistake::CommitWentBack, Committed { offset: to }) => {
                Some(*to) <= offset
            }
            (Mistake::OffsetsOutsideTransaction, Committed { .. } | CommitFailed { .. }) => true,
            (Mistake::NotIdempotent | Mistake::AssumedAbort, Fetched) => self.is_repetition(*index),
            (Mistake::FormerOwner, Sent { .. } | Printed) => {
                let owner = self.steps[..*index].iter().rfind(|step| step.action == Assigned);
                owner.is_some_and(|owner| owner.process != self.steps[*index].process)
            }
            _ => false,
        };
        let shows_harm = |index: &usize| {
            matches!(
                (self.violation.checker(), &self.steps[*index].action),
                (
                    Some(Checker::MissingResult),
                    Committed { .. } | ShareAcknowledged { .. } | Stated | Answered { .. }
                ) | (Some(Checker::DuplicateResult | Checker::ReorderedResult), Sent { .. } | Printed)
                    | (Some(Checker::NoProgress), Fetched | Refused { .. })
            )
        };
        let all = || 0..self.steps.len();
        all().find(shows_mistake).or_else(|| all().rfind(shows_harm)).or(all().next_back())
    }
}

impl Run {
    /// `commits` has the time, the partition and the offset of each commit that has taken effect.
    pub(super) fn read_lane(&mut self, trace: Trace, commits: &[[i64; 3]]) {
        let Trace { violation, mistake, message, mut partition, offset, partial, mut steps } = trace;
        let violation = self.violations[violation].clone();
        let input = offset.map(|offset| (partition, offset));
        steps.iter_mut().for_each(|step| step.at = step.at.min(self.end));
        if let Some((of, loss)) = steps.iter().find_map(|step| self.loss_after(step, &violation.cluster)) {
            steps.insert(steps.partition_point(|step| step.at <= loss.at), loss);
            partition = of;
        }
        let name = match self.lanes.iter().filter(|lane| lane.violation.subject == violation.subject).count()
        {
            0 => violation.subject.clone(),
            earlier => format!("{}/{}", violation.subject, earlier + 1),
        };
        let mut lane = Lane {
            name,
            violation,
            mistake,
            message,
            partition,
            input,
            is_partial: partial,
            steps,
            decisive: None,
            opening: 0,
        };
        lane.decisive = lane.find_decisive();
        let is_its_effect = |[at, of, offset]: &&[i64; 3]| {
            *at >= lane.moment()
                && *of == partition as i64
                && lane
                    .decisive
                    .is_some_and(|index| lane.steps[index].action == Action::Committed { offset: *offset })
        };
        lane.opening = commits.iter().find(is_its_effect).map_or(lane.moment(), |[at, ..]| self.end.min(*at));
        self.lanes.push(lane);
    }

    /// Returns the partition that has lost an acknowledged result, and the step in which it did.
    fn loss_after(&self, step: &TraceStep, cluster: &str) -> Option<(usize, TraceStep)> {
        let Action::Acknowledged { topic, partition, offset, lost: true } = &step.action else { return None };
        let separator = if cluster.is_empty() { "" } else { "/" };
        let partition = self.partition_named(&format!("{cluster}{separator}{topic}-{partition}"))?;
        let at = self.loss_time(partition, Some(*offset), step.at);
        Some((partition.index, TraceStep { at, process: partition.name.clone(), action: Action::Lost }))
    }
}
