//! The checks of an audit, which give its verdict.

use account::{Check, Remark, Verdict};
use reports::ci::{AUDIT_FINDING, DIFFERENCE, Suite, UNREAD, UNUSED_ENTRY_WARNING};
use scenario::Caveat;

use crate::audit::accepted::FindingId;
use crate::audit::findings::Finding;
use crate::audit::results::Subject;
use crate::audit::show::Summary;
use crate::audit::standing::{JudgedCaveat, Standing};
use crate::sweep::show::SweepInfo;

impl Summary<'_> {
    pub fn suite(&self, file: String, seconds: f64) -> Suite {
        let lines = [self.verdict_line(), self.limits()];
        let lines = lines.into_iter().chain(self.skipped_line()).chain(self.undecided_line());
        Suite {
            other_findings: Vec::new(),
            name: format!("audit of {}", self.audit.scenario.name),
            file,
            seconds,
            summary: Some(Vec::from_iter(lines).join("\n")),
            checks: self.checks(),
        }
    }

    /// Returns a check for each finding, for each difference, for what is undecided, and for each subject that passes.
    pub(super) fn checks(&self) -> Vec<Check> {
        let diagnosis = self.diagnosis;
        let mut checks = self.checks_of_findings();
        checks.extend(diagnosis.differences.iter().filter_map(|it| self.check_of_difference(it)));
        for (line, text) in self.unused_entries() {
            let note = Caveat {
                text,
                file: Some(self.accepted.file.clone()),
                line: Some(line),
                ..Caveat::default()
            };
            checks.push(Check::warned(&note.text, of_caveat(&note, UNUSED_ENTRY_WARNING)));
        }
        checks.extend(self.undecided_line().map(|text| Check::undecided("undecided", 1, text)));

        let runs = diagnosis.results.runs;
        let info = SweepInfo { planned: self.planned, ended: self.ended, search: false, wall_seconds: 0.0 };
        checks.extend(info.unfinished(runs, &format!("{runs} of {} runs were made", self.planned)));

        let passing = diagnosis.results.worst_runs().into_iter().filter(|run| !run.impact.fails());
        checks.extend(passing.map(|run| Check::held(run.subject.to_string())));
        checks
    }

    fn checks_of_findings(&self) -> Vec<Check> {
        let diagnosis = self.diagnosis;
        let verdict = diagnosis.verdict();
        let judged =
            |remark, id: &FindingId, standing: &Standing| self.judged("", remark, id, standing, verdict);

        let mut checks = Vec::new();
        for defect in &diagnosis.defects {
            checks.extend(judged(
                of_caveat(defect, AUDIT_FINDING),
                &FindingId::of_caveat(defect),
                &Standing::Open,
            ));
        }
        for finding in diagnosis.findings.iter().chain(&diagnosis.findings_set_aside) {
            checks.extend(judged(self.failure(finding), &finding.id, &finding.standing));
        }
        for JudgedCaveat { caveat, id, standing } in &diagnosis.defects_set_aside {
            checks.extend(judged(of_caveat(caveat, AUDIT_FINDING), id, standing));
        }

        // No entry accepts a broken guarantee or an assertion.
        if verdict.is_failure() && diagnosis.count() == 0 {
            let remark = Remark::new(verdict.name(), format!("a run has ended with {}", verdict.label()));
            checks.push(Check::new("the guarantees", verdict, vec![remark]));
        }
        checks
    }

    /// Until a difference is accepted, the runs say nothing sure about the real cluster.
    fn check_of_difference(&self, JudgedCaveat { caveat, id, standing }: &JudgedCaveat) -> Option<Check> {
        let (prefix, rule) =
            if caveat.is_unread { ("not read: ", UNREAD) } else { ("difference: ", DIFFERENCE) };
        let mut remark = of_caveat(caveat, rule);
        remark.detail.extend(
            caveat.render.iter().map(|it| format!("\nAudit the rendered files: {}", self.pipeline(it))),
        );
        self.judged(prefix, remark, id, standing, Verdict::Undecided)
    }

    /// Returns the check of a finding or a difference, unless it rests on a guess. Those share one check.
    fn judged(
        &self,
        prefix: &str,
        mut remark: Remark,
        id: &FindingId,
        standing: &Standing,
        if_open: Verdict,
    ) -> Option<Check> {
        // CI servers know a test by its name, so that has no counts or times, and stays when it is accepted.
        let about = Vec::from_iter(id.about.iter().map(String::as_str)).join(", ");
        let name = format!("{prefix}{} {about}", id.name).trim_end().to_owned();
        match standing {
            Standing::Open => {
                remark.detail +=
                    &format!("\nTo accept it, add to {}: {}", self.accepted.file, self.accepted.suggest(id));
                Some(Check::new(name, if_open, vec![remark]))
            }
            Standing::Accepted { reason } => {
                remark.detail = format!("Accepted: {reason}\n{}", remark.detail);
                Some(Check { remarks: vec![remark], ..Check::excused(name, reason) })
            }
            Standing::Undecided { .. } => None,
        }
    }

    fn failure(&self, finding: &Finding) -> Remark {
        let edit = finding.edits.first();
        Remark {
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

fn of_caveat(caveat: &Caveat, rule: &str) -> Remark {
    Remark {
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
