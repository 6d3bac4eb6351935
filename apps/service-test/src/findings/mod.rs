//! The findings of a failed run, and the lists of known findings: a team's accepted ones, and the bugs of libraries.
//!
//! A finding is known by its checker, its mistake, its diagnoses and its faults. Seeds, times and the wording of the
//! report are no part of it, so an entry survives changes of the program and of Highwater.

mod diagnosis;
pub mod entry;
#[cfg(test)]
mod library_bug_tests;
mod pattern;

use std::sync::LazyLock;

use account::{Crash, Verdict};
use checkers::ProgramDiagnosis;
use scenario::Checker;
use scenario::secrets::Secrets;
use search::sweep::failure_id::FailureId;
use search::sweep::summary::failure_reason;

use crate::faults::fault::ServiceFault;
use crate::runs::Run;
use entry::Entry;

/// The findings of failures that no checker reports, such as a program that crashes in a loop.
const NOT_RECOVERED: &str = "not-recovered";
const CANNOT_RUN: &str = "cannot-run";
const UNCHECKED: &str = Checker::Unseen.name();

/// The `text` of an entry quotes only what the library prints, because any release may reword a report.
static LIBRARY_BUGS: LazyLock<Vec<Entry>> = LazyLock::new(|| {
    entry::parse(include_str!("library-bugs.json")).expect("the list of library bugs is valid")
});

/// One thing that has gone wrong in a run.
#[derive(Clone, Debug, Default)]
pub struct Finding {
    /// The name of a checker, or else of the verdict.
    pub name: String,
    pub mistake: Option<String>,
    pub diagnoses: Vec<ProgramDiagnosis>,
    /// The faults of the run that have fired.
    pub faults: Vec<ServiceFault>,
    pub libraries: Vec<String>,
    /// The report, and the errors that the program has printed.
    pub text: String,
    /// What `text` and `diagnoses` hide.
    pub secrets: Secrets,
}

impl Finding {
    /// Returns all that makes a run fail. The first is the one that its report explains.
    pub fn all_of(run: &Run) -> Vec<Finding> {
        if !run.has_failed() {
            return Vec::new();
        }
        let report = &run.result.report;
        let all = &report.violations;
        let errors = run.program().into_iter().flat_map(|program| &program.errors);
        let crashes = run.crashes().map(|crash| &crash.text);
        let printed = errors.chain(crashes).fold(failure_reason(report), |text, line| text + "\n" + line);

        // A violation that only follows from another is no finding of its own.
        let broken = all.iter().enumerate().filter(|(_, it)| it.guaranteed && it.primary(all) == *it);
        let mut findings: Vec<Finding> = broken
            .map(|(index, violation)| Finding {
                mistake: run.mistakes.get(index).cloned().flatten(),
                diagnoses: run.diagnoses.get(index).cloned().unwrap_or_default(),
                ..Finding::new(run, &violation.name, format!("{}\n{printed}", violation.explanation))
            })
            .collect();
        if findings.is_empty() || report.verdict == Verdict::Expectation {
            let name = match report.verdict {
                Verdict::Liveness => NOT_RECOVERED,
                Verdict::Undecided => UNCHECKED,
                _ => CANNOT_RUN,
            };
            findings.push(Finding::new(run, name, printed));
        }

        // A crash can lead to any finding, such as a lost result.
        for finding in &mut findings {
            finding.diagnoses.extend(run.crashes().map(|crash| ProgramDiagnosis::ExitCode(crash.exit_code)));
        }
        findings
    }

    fn of_crash(run: &Run, crash: &Crash) -> Finding {
        Finding {
            diagnoses: vec![ProgramDiagnosis::ExitCode(crash.exit_code)],
            ..Finding::new(run, Checker::Crash.name(), crash.text.clone())
        }
    }

    fn new(run: &Run, name: &str, text: String) -> Finding {
        Finding {
            name: name.to_owned(),
            mistake: None,
            diagnoses: Vec::new(),
            faults: run.fired_faults(),
            libraries: run.program().map(|program| program.libraries.clone()).unwrap_or_default(),
            text,
            secrets: run.secrets.clone(),
        }
    }
}

/// Returns the identity of a finding, by which a later run is compared with it.
pub fn failure_id(name: &str, mistake: Option<String>) -> FailureId {
    match name {
        NOT_RECOVERED => FailureId::of_verdict(Verdict::Liveness),
        CANNOT_RUN => FailureId::of_verdict(Verdict::Expectation),
        UNCHECKED => FailureId::of_verdict(Verdict::Undecided),
        checker => FailureId::Violation { checker: checker.to_owned(), exemption: None, mistake },
    }
}

/// Returns the positions of the entries that accept a failed run, or `None` if one of its findings is new.
pub fn accepting(entries: &[Entry], run: &Run) -> Option<Vec<usize>> {
    let findings = Finding::all_of(run);
    // Without a reference there is nothing to test, and a saved failure that does not fire has found nothing.
    if findings.is_empty() || run.setup.reference.is_some() || run.is_rejected {
        return None;
    }
    findings.iter().map(|finding| entries.iter().position(|entry| entry.matches(finding))).collect()
}

/// Returns the entries that would accept a failed run, as the lines of a file. Each needs a reason.
pub fn entries_for(run: &Run) -> Vec<String> {
    // An entry without faults would accept its finding after any fault.
    let findings = Finding::all_of(run).into_iter().filter(|it| !it.faults.is_empty() && !run.is_rejected);
    crate::options::without_repeats(findings.map(|finding| entry::suggest(&finding)))
}

/// Returns the description of a library's bug that has the symptoms of this run's failure, or of one of its crashes.
pub fn library_bug(run: &Run) -> Option<&'static str> {
    let crashes = run.crashes().map(|crash| Finding::of_crash(run, crash));
    let mut findings = Finding::all_of(run).into_iter().chain(crashes);
    let bug = findings.find_map(|finding| {
        // An entry without a library is for one that does not name itself.
        let has_library = |bug: &&Entry| bug.library.is_empty() == finding.libraries.is_empty();
        LIBRARY_BUGS.iter().filter(has_library).find(|bug| bug.matches(&finding))
    })?;
    Some(&bug.reason)
}

#[cfg(test)]
mod tests {
    use wire::{ApiKey, ErrorCode};
    use world::intercept::Api;

    use super::*;
    use crate::faults::ServiceFaultKind;
    use crate::faults::outcome::Outcome;
    use crate::faults::point::Point;

    #[test]
    fn librdkafka_is_blamed_for_a_refetch_only_after_unstable_offsets_and_a_rebalance() {
        let is_blamed = |faults: &[&ServiceFault]| {
            let finding = Finding {
                name: "duplicate-result".to_owned(),
                diagnoses: vec![ProgramDiagnosis::RefetchedAfterCommit],
                faults: faults.iter().copied().cloned().collect(),
                libraries: vec!["confluent-kafka-python 2.16.2-rdkafka-2.16.0".to_owned()],
                ..Finding::default()
            };
            LIBRARY_BUGS.iter().any(|bug| !bug.library.is_empty() && bug.matches(&finding))
        };

        let api = Api::Kafka(ApiKey::OffsetFetch);
        let point = Point { api, from: "billing".to_owned(), to: None, topic: None };
        let unstable = ServiceFault::at(point, Outcome::Error(ErrorCode::UNSTABLE_OFFSET_COMMIT));
        let setup = crate::setup::tests::setup("--from a --to b").unwrap();
        let rebalance = setup.named_fault(ServiceFaultKind::Rebalance, 0);

        assert!(is_blamed(&[&unstable, &rebalance]));
        assert!(!is_blamed(&[&unstable]));
        assert!(!is_blamed(&[&rebalance]));
    }

    #[test]
    fn each_bug_of_a_library_is_narrow_enough_not_to_name_a_program_s_own_mistake() {
        assert!(LIBRARY_BUGS.len() > 10);
        for bug in LIBRARY_BUGS.iter() {
            assert!(
                bug.text.is_some()
                    || !bug.diagnosis.is_empty()
                    || !bug.library.is_empty() && !bug.faults.is_empty(),
                "{}",
                bug.reason
            );
        }
    }
}
