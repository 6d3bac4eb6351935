//! The findings of an audit as test cases, for JUnit, SARIF and GitHub.

use reports::Verdict;
use reports::ci::{
    AUDIT_FINDING, Case, DIFFERENCE_WARNING, Failure, Outcome, Suite, UNREAD_WARNING, UNUSED_ENTRY_WARNING,
};
use scenario::Caveat;

use crate::audit::accepted::FindingId;
use crate::audit::findings::Finding;
use crate::audit::results::Subject;
use crate::audit::show::Summary;
use crate::audit::standing::{JudgedCaveat, Standing};
use crate::audit::verdict::AuditVerdict;

impl Summary<'_> {
    /// Returns a case for each finding, for each difference, and for each subject that passes.
    pub fn suite(&self, file: String, seconds: f64) -> Suite {
        let (diagnosis, scenario) = (self.diagnosis, &self.audit.scenario);
        let mut cases = self.cases_of_findings();
        cases.extend(
            diagnosis.differences.iter().filter_map(|difference| self.case_of_difference(difference)),
        );
        for (line, text) in self.unused_entries() {
            let note = Caveat {
                text,
                file: Some(self.accepted.file.clone()),
                line: Some(line),
                ..Caveat::default()
            };
            cases.push(case(note.text.clone(), Outcome::Warned(of_caveat(&note, UNUSED_ENTRY_WARNING))));
        }
        cases.extend(self.undecided_line().map(|text| case("undecided".to_owned(), Outcome::Skipped(text))));

        // JUnit has no warnings, and a report without this case would be plainly green.
        if matches!(self.outcome(), AuditVerdict::Conditional | AuditVerdict::Incomplete) {
            cases.push(case("the real cluster".to_owned(), Outcome::Skipped(self.verdict())));
        }
        let passing = diagnosis.results.worst_runs().into_iter().filter(|run| !run.impact.fails());
        cases.extend(passing.map(|run| case(run.subject.to_string(), Outcome::Passed)));
        let lines: Vec<String> = [self.verdict(), self.limits()]
            .into_iter()
            .chain(self.skipped_line())
            .chain(self.undecided_line())
            .collect();
        Suite {
            name: format!("audit of {}", scenario.name),
            file,
            seconds,
            summary: Some(lines.join("\n")),
            cases,
        }
    }

    fn cases_of_findings(&self) -> Vec<Case> {
        let diagnosis = self.diagnosis;
        let judged = |failure: Failure, id: &FindingId, standing: &Standing| {
            self.judged_case("", failure, id, standing, |it| Outcome::Failed(vec![it]))
        };

        let mut cases = Vec::new();
        for defect in &diagnosis.defects {
            cases.extend(judged(
                of_caveat(defect, AUDIT_FINDING),
                &FindingId::of_caveat(defect),
                &Standing::Open,
            ));
        }
        for finding in diagnosis.findings.iter().chain(&diagnosis.findings_set_aside) {
            cases.extend(judged(self.failure(finding), &finding.id, &finding.standing));
        }
        for JudgedCaveat { caveat, id, standing } in &diagnosis.defects_set_aside {
            cases.extend(judged(of_caveat(caveat, AUDIT_FINDING), id, standing));
        }
        cases
    }

    fn case_of_difference(&self, JudgedCaveat { caveat, id, standing }: &JudgedCaveat) -> Option<Case> {
        let (prefix, rule) = if caveat.is_unread {
            ("not read: ", UNREAD_WARNING)
        } else {
            ("difference: ", DIFFERENCE_WARNING)
        };
        let mut warning = of_caveat(caveat, rule);
        warning.detail.extend(
            caveat.render.iter().map(|it| format!("\nAudit the rendered files: {}", self.pipeline(it))),
        );
        self.judged_case(prefix, warning, id, standing, Outcome::Warned)
    }

    /// Returns the case of a finding or a difference, unless it is undecided.
    fn judged_case(
        &self,
        prefix: &str,
        mut remark: Failure,
        id: &FindingId,
        standing: &Standing,
        if_open: fn(Failure) -> Outcome,
    ) -> Option<Case> {
        let name = format!("{prefix}{}", remark.message);
        match standing {
            Standing::Open => {
                remark.detail +=
                    &format!("\nTo accept it, add to {}: {}", self.accepted.file, self.accepted.suggest(id));
                Some(case(name, if_open(remark)))
            }
            Standing::Accepted { reason } => {
                remark.detail = format!("Accepted: {reason}\n{}", remark.detail);
                Some(case(format!("accepted: {name}"), Outcome::Accepted { remark, reason: reason.clone() }))
            }
            Standing::Undecided { .. } => None,
        }
    }

    fn failure(&self, finding: &Finding) -> Failure {
        let edit = finding.edits.first();
        Failure {
            rule: AUDIT_FINDING.to_owned(),
            error: finding.worst().subject == Subject::Cluster && self.diagnosis.verdict() == Verdict::Crash,
            file: edit.map(|edit| edit.file.clone()),
            line: edit.and_then(|edit| edit.lines.first().copied()).unwrap_or(1),
            message: self.title(finding),
            detail: self.details(finding, true).join("\n"),
            reproduce: self.replay(finding.worst()),
        }
    }
}

fn case(name: String, outcome: Outcome) -> Case {
    Case { name, seconds: 0.0, line: 1, outcome }
}

fn of_caveat(caveat: &Caveat, rule: &str) -> Failure {
    Failure {
        rule: rule.to_owned(),
        error: false,
        // A file without a line may be the address of a running cluster, or several files.
        file: caveat.file.clone().filter(|_| caveat.line.is_some()),
        line: caveat.line.unwrap_or(1),
        message: caveat.text.clone(),
        detail: caveat.to_string(),
        reproduce: String::new(),
    }
}
