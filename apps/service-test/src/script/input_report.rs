//! Completes a run's report with what only the test knows about its input and its instances.

use std::collections::BTreeSet;

use account::plain::counted;
use account::{ProgramReport, ProgramWarning, RunReport, StepReport};

use crate::faults::ServiceFaultKind;
use crate::faults::episode::Episode;
use crate::setup::Setup;

impl Setup {
    pub fn complete_report(&self, episodes: &[Episode], report: &mut RunReport) {
        let has = |kind: ServiceFaultKind| episodes.iter().any(|episode| episode.has(kind));
        let name = &self.options.name;

        // The only required step of this fault is the one that ends the run when the program exits.
        let has_exited = has(ServiceFaultKind::Tombstone) && report.steps.iter().any(StepReport::fails_run);
        let Some(program) = report.programs.get_mut(name) else { return };
        if let Some(crash) = program.crashes.last().filter(|_| has_exited) {
            report.reason = Some(crash.text.clone());
        }

        // The transactions are the test's own, and none of them aborts.
        if has(ServiceFaultKind::OffsetGaps) && !has(ServiceFaultKind::AbortedInput) {
            program.warnings.retain(|warning| warning.name != "read-uncommitted");
        }
        if has(ServiceFaultKind::SecondInstance) {
            let warning = self.same_work(program);
            program.warnings.extend(warning);
        }
    }

    /// Returns a warning if both instances have made results for the same inputs, which at-least-once allows. A handover
    /// repeats inputs too, but only in the partitions that move.
    fn same_work(&self, program: &ProgramReport) -> Option<ProgramWarning> {
        let delivery = program.delivery.as_ref().filter(|delivery| delivery.duplicates > 0)?;
        let read_by_both = delivery.outcomes.inputs.iter().filter(|input| input.readers > 1);
        let partitions: BTreeSet<_> = read_by_both.map(|input| (&input.producer, input.partition)).collect();

        let of_each_topic = self.setting.partitions.unwrap_or(self.options.partitions) as usize;
        let is_everywhere = of_each_topic > 1 && partitions.len() == of_each_topic * self.options.from.len();
        (is_everywhere && !self.has_share_group()).then(|| ProgramWarning {
            name: "same-work",
            text: format!(
                "Two instances of {} each read every partition, and repeated {}. To divide the work, they must \
                 subscribe with the same group.id.",
                self.options.name,
                counted(delivery.duplicates, "result")
            ),
        })
    }
}
