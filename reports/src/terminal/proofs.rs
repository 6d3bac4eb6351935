//! Renders the commands that repeat the experiments of proofs, and the reason why there are none.

use std::fmt::Write;

use account::{Finding, RunReport, Verdict, outage, plain};

use super::{BOLD, DIM, Page, wrapped};

/// Lists each experiment once, with what it has shown of each of these findings.
pub(super) fn experiments(page: &mut Page, report: &RunReport, findings: &[&Finding]) {
    let mut commands: Vec<(String, Vec<String>)> = Vec::new();
    for finding in findings {
        let Some(proof) = report.proof_of(finding) else { continue };
        let symptom = symptom(report, finding);
        for experiment in &proof.experiments {
            let command = proof.command(experiment).unwrap_or_else(|| experiment.arguments.trim().to_owned());
            let result = format!("{symptom}: {}", proof.result(experiment));
            match commands.iter_mut().find(|(known, _)| *known == command) {
                Some((_, results)) => results.push(result),
                None => commands.push((command, vec![result])),
            }
        }
    }
    if commands.is_empty() {
        return;
    }

    page.end_paragraph();
    wrapped(page, "", "", "Reruns with this seed", BOLD);
    for (command, results) in commands {
        let _ = writeln!(page, "  {}", plain::sanitize_line(&command));
        results.iter().for_each(|result| wrapped(page, "    ", "      ", result, DIM));
    }
}

/// Names what the experiments on a finding have looked for.
fn symptom(report: &RunReport, finding: &Finding) -> String {
    match (finding.outages.first(), finding.violations.first()) {
        (Some(index), _) => {
            let outage = &report.outages[*index];
            format!("the outage of {} from {:.1} s", outage::subject(outage), outage.from_seconds)
        }
        (_, Some(index)) => report.violations[*index].title(),
        _ if report.verdict == Verdict::Liveness => "the failure to recover".to_owned(),
        _ => "the expectation".to_owned(),
    }
}

pub(super) fn why_unproved(page: &mut Page, report: &RunReport) {
    if let Some(reason) = report.unproved {
        wrapped(page, "  ", "    ", &reason.sentence(), DIM);
    }
}
