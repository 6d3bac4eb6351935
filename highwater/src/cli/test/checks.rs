//! The checks of a test, which give its verdict: those of a sweep, and that its faults have fired.

use account::suite::{CRASH_WARNING, RETRIABLE_CRASH_WARNING, Suite};
use account::{Check, Remark, Verdict};
use search::sweep::checks;
use search::sweep::explanation::Reruns;

use super::report::{failed_seeds, first_file};
use super::summary::{Summary, UNTESTED};

impl Summary<'_> {
    pub fn verdict(&self) -> Verdict {
        Verdict::of_checks(&self.suite_of_runs().checks)
    }

    /// Returns the checks, with the warnings and the summary that CI reports show beside them.
    pub fn suite(&self) -> Suite {
        let mut suite = self.suite_of_runs();
        suite.checks.extend(self.warning_checks());

        let mut lines: Vec<String> = suite.summary.take().into_iter().chain(self.lines()).collect();
        self.label_ledger(&mut lines);
        Suite { summary: Some(lines.join("\n")), ..suite }
    }

    fn suite_of_runs(&self) -> Suite {
        let results = self.results;
        let name = &self.setup.options.name;
        let file = first_file(self).unwrap_or_else(|| name.clone());
        let mut suite =
            checks::suites(self.plan, &results.totals, &self.info, &Reruns::new(), &file).remove(0);
        suite.name.clone_from(name);
        // The totals leave out the runs whose findings are accepted, which may be all.
        if results.accepted_runs > 0 && results.totals.runs == 0 && self.info.planned == 0 {
            suite.checks = vec![Check::held(name)];
        }

        // A test that has ended early may not have come to its faults.
        let has_passed = Verdict::of_checks(&suite.checks) == Verdict::Pass;
        let untested = |message: &str, detail: &str| Remark {
            message: message.to_owned(),
            ..self.remark("untested", 0, detail)
        };
        let mut gaps = Vec::new();
        if results.is_untested() {
            let verdict = if has_passed { Verdict::Expectation } else { Verdict::Undecided };
            gaps.push((verdict, untested("no fault fired", UNTESTED)));
        }
        gaps.extend(self.misses().map(|text| (Verdict::Undecided, untested("a fault missed", &text))));
        for (seed, reason) in &results.unfinished {
            gaps.push((Verdict::Undecided, self.remark("unfinished", *seed, reason)));
        }

        let promise = &mut suite.checks[0];
        promise.name.clone_from(&results.basis.promise);
        promise.verdict = Verdict::of(gaps.iter().map(|(verdict, _)| *verdict).chain([promise.verdict]));
        let remarks =
            Vec::from_iter(self.failure_remarks().into_iter().chain(gaps.into_iter().map(|it| it.1)));
        if !remarks.is_empty() {
            promise.remarks = remarks;
        }
        suite
    }

    fn failure_remarks(&self) -> Vec<Remark> {
        let first_seed = failed_seeds(self).first().copied();
        let mut remarks = Vec::new();
        for (group, saved) in self.failures() {
            let of_group = checks::remark(&group.first);
            remarks.extend(saved.iter().map(|saved| {
                let detail = if saved.seed == group.first.seed { &group.first.reason } else { &saved.reason };
                // The suite has one file, which is that of the first failure.
                let line = if Some(saved.seed) == first_seed { of_group.line } else { 1 };
                Remark { error: of_group.error, line, ..self.remark(&of_group.rule, saved.seed, detail) }
            }));
        }
        remarks
    }

    fn warning_checks(&self) -> Vec<Check> {
        let results = self.results;
        let warnings = results.warnings.iter().map(|it| self.remark(&it.name, it.seed, &it.text));
        let crashes = results.crashes.iter().map(|group| {
            let rule =
                if group.first.is_under_retriable_faults() { RETRIABLE_CRASH_WARNING } else { CRASH_WARNING };
            self.remark(rule, group.seed, results.text_of(group))
        });

        let name = &self.setup.options.name;
        let check = |(warning, number): (Remark, u64)| {
            Check::warned(format!("warning {number} about {name}: {}", warning.rule), warning)
        };
        let accepted = |((seed, text), number): ((u64, String), u64)| Check {
            remarks: vec![self.remark("accepted", seed, &text)],
            ..Check::excused(format!("accepted finding {number} about {name}"), "the finding is accepted")
        };
        let warnings = warnings.chain(crashes).zip(1..).map(check);
        warnings.chain(self.accepted_findings().into_iter().zip(1..).map(accepted)).collect()
    }

    fn remark(&self, rule: &str, seed: u64, detail: &str) -> Remark {
        Remark {
            detail: detail.to_owned(),
            reproduce: self.reproduce(seed).unwrap_or_default(),
            ..Remark::new(rule, format!("seed {seed}: {rule}"))
        }
    }
}
