//! The checks of a search, which give its verdict: one for each case and question, and one for each thing that is accepted
//! or differs from the real cluster.
//!
//! CI servers follow a result by its name, so no name has a count or a time.

use account::plain::counted;
use account::suite::{AUDIT_FINDING, DIFFERENCE, Suite, UNREAD, UNUSED_ENTRY_WARNING};
use account::{Check, Remark, Verdict};
use scenario::Caveat;

use super::accepted::FindingId;
use super::findings::Finding;
use super::report::{CaseReport, SurvivalReport};
use super::standing::{JudgedCaveat, Standing};
use crate::plans::Question;
use crate::sweep::checks;
use crate::sweep::info::ALL_RUNS;

/// Returns a suite for each scenario, with the answers as its summary.
pub fn suites(report: &SurvivalReport) -> Vec<Suite> {
    let info = report.info();
    let mut suites =
        checks::suites_of_runs(report.sweep, &report.totals, &info, &report.cases[0].file, |_, indexes| {
            let unfinished = info.unfinished(report.totals.runs, &report.depth());
            indexes
                .flat_map(|case| of_case(report, case))
                .chain([unfinished.unwrap_or_else(|| Check::held(ALL_RUNS))])
                .collect()
        });

    let verdict = Verdict::of_suites(&suites);
    for (suite, indexes) in suites.iter_mut().zip(report.sweep.cases_by_scenario()) {
        let mut lines = vec![format!("{}: {}", verdict.word(), report.result(verdict))];
        for case in indexes {
            for answer in &report.survival.cases[case].answers {
                let sentence = report.sentence(case, answer);
                lines.push(report.label(case, &format!("{}: {sentence}", answer.question)));
            }
        }
        suite.summary = Some([lines, report.limits(), report.qualifications()].concat().join("\n"));
    }
    suites
}

fn of_case(report: &SurvivalReport, case: usize) -> Vec<Check> {
    let own = &report.cases[case];
    let mut questions =
        Vec::from_iter(report.survival.cases[case].answers.iter().map(|it| it.question.clone()));
    questions.extend((report.is_audit() || own.earlier.is_some()).then_some(Question::Outage));
    let mut all = Vec::from_iter(questions.iter().map(|question| of_question(report, case, question)));

    // Whatever has failed a run, or left it undecided, must not end green.
    let of_runs = Verdict::of(
        report.totals.verdicts.keys().filter(|(own, _)| *own == case).map(|(_, verdict)| *verdict),
    );
    let has_plans = report.survival.cases[case].total_plans() > 0;
    if has_plans && report.is_plain(case) && of_runs.severity() > Verdict::of_checks(&all).severity() {
        let remark = Remark::new(of_runs.name(), format!("a plan has ended with {}", of_runs.label()));
        let name = report.sweep.cases[case].check_name("the verdicts of all plans");
        all.push(Check::new(name, of_runs, vec![remark]));
    }

    if has_plans
        && !report.is_shard()
        && report.survival.is_complete()
        && report.survival.cases[case].most_faults() == 0
    {
        all.push(Check::undecided(
            report.sweep.cases[case].check_name("faults"),
            1,
            "the run ends before any fault",
        ));
    }

    let diagnosis = &own.diagnosis;
    for finding in diagnosis.findings.iter().filter(|finding| !finding.is_open()) {
        let remark = remark(report, case, finding);
        all.extend(own.judged("", remark, &finding.id, &finding.standing, finding.verdict()));
    }
    for JudgedCaveat { caveat, id, standing } in &diagnosis.defects {
        all.extend(own.judged("", of_caveat(caveat, AUDIT_FINDING), id, standing, Verdict::Expectation));
    }
    all.extend(diagnosis.differences.iter().filter_map(|it| own.check_of_difference(it)));
    for (line, text) in own.unused_entries(report.survival.is_complete()) {
        let note =
            Caveat { text, file: Some(own.accepted.file.clone()), line: Some(line), ..Caveat::default() };
        all.push(Check::warned(&note.text, of_caveat(&note, UNUSED_ENTRY_WARNING)));
    }
    all.extend(own.undecided_line().map(|text| Check::undecided("undecided", 1, text)));
    all
}

fn of_question(report: &SurvivalReport, case: usize, question: &Question) -> Check {
    let name = report.sweep.cases[case].check_name(&question.to_string());
    let answers = &report.survival.cases[case];
    if answers.total_plans() == 0 {
        // Shards divide the plans, and a case with few of them does not reach each shard.
        return match report.is_shard() && report.survival.is_complete() {
            true => Check::excused(name, "other shards have its plans"),
            false => Check::unfinished(name, Verdict::Undecided, "no run was made"),
        };
    }

    // A finding that breaks several questions is reported once, under the first that fails for it.
    let own = &report.cases[case];
    let first_question = |finding: &Finding| {
        let worst = finding.all_harms().find(|harm| harm.verdict == finding.verdict());
        worst.expect("a finding has a harm").harm().question()
    };
    let failing = Vec::from_iter(
        own.diagnosis.open().filter(|it| it.verdict() != Verdict::Pass && first_question(it) == *question),
    );
    if !failing.is_empty() {
        let remark = |finding: &&Finding| own.with_entry(remark(report, case, finding), &finding.id);
        let verdict = Verdict::of(failing.iter().map(|it| it.verdict()));
        return Check::new(name, verdict, failing.iter().map(remark).collect());
    }

    let answer = answers.answers.iter().find(|answer| answer.question == *question);
    let breaks_it = |finding: &&Finding| finding.all_harms().any(|it| it.harm().question() == *question);
    match (answer, own.diagnosis.findings.iter().find(breaks_it)) {
        (Some(answer), _)
            if answer.fails_with.is_none() && answer.undecided_plans > 0 && report.is_plain(case) =>
        {
            let question = report.label(case, &question.to_string());
            let plans = counted(answer.undecided_plans, "plan");
            Check::undecided(name, 1, format!("{question}: undecided in {plans}"))
        }
        (_, Some(finding)) if finding.verdict() == Verdict::Pass => {
            Check::excused(name, format!("{}, which the scenario allows", finding.gravest().claim(false)))
        }
        (_, Some(_)) => Check::excused(name, "another test case has the finding that breaks this one too"),
        (Some(answer), None) if answer.fails_with.is_some() => {
            Check::excused(name, format!("{}, which has not got worse", report.sentence(case, answer)))
        }
        _ => Check::held(name),
    }
}

fn remark(report: &SurvivalReport, case: usize, finding: &Finding) -> Remark {
    let own = &report.cases[case];
    let (block, file) = own.block(finding);
    let (plan, reproduce) = own.plan_of(finding);
    let message = finding.name();
    let rule = if report.is_audit() { AUDIT_FINDING } else { &block.rule };
    Remark {
        error: matches!(finding.verdict(), Verdict::Crash | Verdict::Nondeterministic),
        file: Some(file),
        line: block.line.unwrap_or(1),
        detail: format!("{}plan: {plan}", checks::detail(&block, &message)),
        reproduce: reproduce.unwrap_or_default(),
        ..Remark::new(rule, report.sweep.cases[case].check_name(&message))
    }
}

impl CaseReport {
    fn with_entry(&self, mut remark: Remark, id: &FindingId) -> Remark {
        remark.detail +=
            &format!("\nTo accept it, add to {}: {}", self.accepted.file, self.accepted.suggest(id));
        remark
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
        let about = Vec::from_iter(id.about.iter().map(String::as_str)).join(", ");
        let name = format!("{prefix}{} {about}", id.name).trim_end().to_owned();
        match standing {
            Standing::Open => Some(Check::new(name, if_open, vec![self.with_entry(remark, id)])),
            Standing::Accepted { reason } => {
                remark.detail = format!("Accepted: {reason}\n{}", remark.detail);
                Some(Check { remarks: vec![remark], ..Check::excused(name, reason) })
            }
            Standing::Undecided { .. } => None,
        }
    }
}

fn of_caveat(caveat: &Caveat, rule: &str) -> Remark {
    Remark {
        // A file without a line may be the address of a running cluster, or several files.
        file: caveat.file.clone().filter(|_| caveat.line.is_some()),
        line: caveat.line.unwrap_or(1),
        detail: caveat.to_string(),
        ..Remark::new(rule, &caveat.text)
    }
}
