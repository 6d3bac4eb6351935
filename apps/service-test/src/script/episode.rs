//! Writes the steps of an episode, in which the phases of its faults interleave.

use scenario::Duration;
use scenario::fault::GeneratedStep;

use super::writer::{FaultWriter, REQUEST_WAIT};
use crate::faults::ServiceFaultKind;
use crate::faults::episode::Episode;
use crate::faults::fault::ServiceFault;
use crate::setup::Setup;

/// The steps of an episode.
#[derive(Clone, Debug)]
pub struct Script {
    pub steps: Vec<GeneratedStep>,
    /// The number of steps that only wait until the program works.
    pub preamble: usize,
    /// For each fault, the position of its intercept. A fault without one always fires.
    pub triggers: Vec<Option<usize>>,
    /// The position of the step that looks for a commit past a held result.
    pub early_commit_probe: Option<usize>,
}

impl Episode {
    pub fn script(&self, setup: &Setup) -> Script {
        let mut writer = FaultWriter::of_episode(setup, self.stream);
        writer.meets_start = self.is_at_start;
        // A program without input may do all its work at once, so its fault must be ready when it starts.
        if setup.options.has_input() && !self.meets_start() {
            writer.await_reading();
            if self.shift_ms > 0 {
                writer.wait(Duration::from_millis(self.shift_ms));
            }
        }
        let preamble = writer.steps.len();
        let triggers = match &self.faults[..] {
            [cause, fault] if self.is_nested => write_nested(&mut writer, cause, fault),
            _ => self.write_in_turn(&mut writer),
        };

        let mut steps = writer.steps;
        steps[0].section = match self.kinds().all(ServiceFaultKind::is_named) {
            true => format!("{}: {}", self.describe(), self.details()).into(),
            false => self.describe().into(),
        };
        Script { steps, preamble, triggers, early_commit_probe: writer.early_commit_probe }
    }

    /// A fault of the search is armed as soon as the previous one has fired, so that it meets the retry, and whatever the
    /// named faults in between cause.
    fn write_in_turn(&self, writer: &mut FaultWriter<'_>) -> Vec<Option<usize>> {
        let mut triggers = vec![None; self.faults.len()];
        let mut aimed = self.faults.iter().enumerate().filter(|(_, fault)| !fault.kind.is_named());
        let mut arm_next = |writer: &mut FaultWriter<'_>, triggers: &mut [Option<usize>]| {
            if let Some((index, fault)) = aimed.next() {
                triggers[index] = writer.arm(fault, &intercept_name(index));
            }
        };
        let finish = |writer: &mut FaultWriter<'_>, index: usize| {
            writer.last(&self.faults[index], &intercept_name(index));
            writer.end(&self.faults[index], &intercept_name(index));
        };

        arm_next(writer, &mut triggers);
        let mut lasting = None;
        for (index, fault) in self.faults.iter().enumerate() {
            if fault.kind.is_named() {
                triggers[index] = writer.begin(fault, &intercept_name(index));
                finish(writer, index);
                continue;
            }

            if let Some(previous) = lasting.replace(index) {
                finish(writer, previous);
            }
            writer.strike(fault, &intercept_name(index));
            arm_next(writer, &mut triggers);
        }
        if let Some(last) = lasting {
            finish(writer, last);
        }
        triggers
    }
}

/// The fault is armed first, because its cause may lead to a single request. The cause lasts until the fault is over.
fn write_nested(
    writer: &mut FaultWriter<'_>,
    cause: &ServiceFault,
    fault: &ServiceFault,
) -> Vec<Option<usize>> {
    let outer = intercept_name(0);
    let inner = intercept_name(1);
    let trigger = writer.arm(fault, &inner);
    let trigger_of_cause = writer.begin(cause, &outer);

    // Both faults together keep to the limit of one.
    writer.longest_outage = (writer.longest_outage - fault.wait).max(REQUEST_WAIT);
    writer.strike(fault, &inner);
    writer.last(fault, &inner);
    writer.end(fault, &inner);
    writer.end(cause, &outer);
    vec![trigger_of_cause, trigger]
}

fn intercept_name(index: usize) -> String {
    format!("fault-{}", index + 1)
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use wire::{ApiKey, ErrorCode};
    use world::intercept::Api;

    use super::*;
    use crate::faults::fault::Extent;
    use crate::faults::outcome::Outcome;
    use crate::faults::point::Point;
    use crate::setup::tests::setup;

    fn aimed(api: Api, outcome: Outcome, extent: Extent) -> ServiceFault {
        let point = Point { api, from: "billing".to_owned(), to: None, topic: None };
        ServiceFault { skip: 1, extent, wait: 12.5, ..ServiceFault::at(point, outcome) }
    }

    #[test]
    fn every_outcome_gives_a_valid_scenario() {
        let setup = setup("--from a --to b --instances 2 --fail-on-crash").unwrap();
        for api in [Api::Kafka(ApiKey::Produce), Api::FileWrite] {
            let point = Point { api, from: "billing".to_owned(), to: None, topic: None };
            for outcome in point.outcomes([ErrorCode::REQUEST_TIMED_OUT].into_iter()) {
                let faults = vec![
                    setup.named_fault(ServiceFaultKind::Restart, 0),
                    aimed(api, outcome, Extent::Times(1)),
                ];
                let text = setup.document(&[Episode::new(faults, false, (1, 0))]).to_string();
                let file =
                    scenario::parse(Path::new("t.json"), text).unwrap_or_else(|e| panic!("{outcome:?}: {e}"));
                assert_eq!(file.variant(None).unwrap().warnings, Vec::<String>::new());
            }
        }
    }

    #[test]
    fn a_fault_is_armed_before_its_cause_and_lasts_through_the_next_named_one() {
        let setup = setup("--from a --to b").unwrap();
        let faults = vec![
            aimed(Api::Kafka(ApiKey::Produce), Outcome::LostResponse, Extent::Seconds(7)),
            setup.named_fault(ServiceFaultKind::Restart, 0),
            aimed(Api::Kafka(ApiKey::JoinGroup), Outcome::LostRequest, Extent::Times(1)),
        ];
        let script = Episode::new(faults, true, (1, 0)).script(&setup);
        let verb = |step: &GeneratedStep| step.to_json().as_object().unwrap().keys().next().unwrap().clone();
        let verbs = script.steps.iter().map(verb).collect::<Vec<_>>().join(" ");
        assert_eq!(verbs, "intercept expect intercept stop wait kill start wait release expect release");
        assert_eq!(script.triggers, [Some(0), None, Some(2)]);
    }
}
