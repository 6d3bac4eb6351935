//! The sentences of a sweep of plans, and its summary for the terminal. No sentence claims more than was tried.

use std::fmt::Write;

use account::Verdict;
use account::plain::{counted, sanitize, thousands};
use reports::terminal::{Verbosity, WIDTH};

use super::answers::{Answer, CounterExample, MAX_FAILURE_KINDS, Survival};
use crate::plans::Question;
use crate::sweep::plan::Plan;
use crate::sweep::pool::StopReason;
use crate::sweep::show::{self, SweepInfo, wrapped};
use crate::sweep::totals::SweepTotals;

/// The column at which an answer begins, beside its question.
const ANSWER_COLUMN: usize = 35;

/// The outcome of a sweep of plans.
pub struct SurvivalReport<'a> {
    pub sweep: &'a Plan,
    pub totals: SweepTotals,
    pub survival: Survival,
    pub examples: Vec<CounterExample>,
    pub ended: StopReason,
    pub wall_seconds: f64,
}

fn faults(count: u32) -> String {
    counted(count.into(), "fault")
}

impl SurvivalReport<'_> {
    /// Returns what decides the verdict, as in any sweep. The plans that remain have not been counted, so `planned` only
    /// says whether there are any, and must not be printed.
    pub fn info(&self) -> SweepInfo {
        SweepInfo {
            planned: self.totals.runs + u64::from(!self.survival.is_complete()),
            ended: self.ended,
            // An answer holds only for all plans of so many faults, so a search of some of them has shown nothing.
            search: false,
            wall_seconds: self.wall_seconds,
        }
    }

    pub(super) fn is_shard(&self) -> bool {
        self.sweep.shard.1 > 1
    }

    /// Returns the number of faults up to which every plan of every shard was tried.
    pub(super) fn complete_faults(&self) -> Option<u32> {
        self.survival.complete_faults.filter(|_| !self.is_shard())
    }

    /// Returns how many faults a question survives. A number of faults that no plan has is not survived.
    pub(super) fn survives(&self, case: usize, answer: &Answer) -> Option<u32> {
        Some(answer.survives(self.complete_faults())?.min(self.survival.cases[case].most_faults()))
    }

    pub fn examples_of(&self, case: usize, question: &Question) -> Vec<&CounterExample> {
        let of_case = self.examples.iter().filter(|example| example.tried.summary.case == case);
        of_case.filter(|example| example.questions.contains(question)).collect()
    }

    /// Returns a text after the name of its case, if the sweep has several.
    pub fn label(&self, case: usize, text: &str) -> String {
        match self.sweep.cases.len() {
            1 => text.to_owned(),
            _ => format!("{}: {text}", self.sweep.cases[case].full_name()),
        }
    }

    /// Returns an answer such as `survives 1 fault, but not 2`.
    pub fn sentence(&self, case: usize, answer: &Answer) -> String {
        let tried = self.survival.cases[case].total_plans();
        let held = tried.saturating_sub(answer.undecided_plans);
        let text = match (self.survives(case, answer), answer.fails_with()) {
            (_, Some(0)) => return "fails without any fault".to_owned(),
            (_, Some(1)) => return "does not survive 1 fault".to_owned(),
            (Some(most), Some(fewest)) if most + 1 == fewest => {
                return format!("survives {}, but not {fewest}", faults(most));
            }
            (_, Some(fewest)) => format!("fails with {}, and perhaps with fewer", faults(fewest)),
            (Some(most @ 1..), None) => format!("survives all plans of up to {}", faults(most)),
            (_, None) if tried == 0 => "no plan was tried".to_owned(),
            (_, None) if self.is_shard() => format!("held in {} of this shard", counted(held, "plan")),
            (_, None) if self.survival.is_complete() => format!("held in {}", counted(held, "plan")),
            (_, None) => format!("held in {} so far", counted(held, "plan")),
        };
        match answer.undecided_plans {
            0 => text,
            plans => format!("{text}; undecided in {}", counted(plans, "plan")),
        }
    }

    /// Returns each question of a case with its answer, as one line.
    pub fn answer_lines(&self, case: usize) -> Vec<String> {
        let line = |answer: &Answer| {
            self.label(case, &format!("{}: {}", answer.question, self.sentence(case, answer)))
        };
        self.survival.cases[case].answers.iter().map(line).collect()
    }

    /// Returns the sentences on what was enumerated. One that all cases share appears once.
    pub fn enumerated(&self) -> Vec<String> {
        let cases = &self.survival.cases;
        let mut lines = Vec::new();
        for (index, case) in cases.iter().enumerate() {
            for line in &case.scope {
                if !cases.iter().all(|other| other.scope.contains(line)) {
                    lines.push(self.label(index, line));
                } else if index == 0 {
                    lines.push(line.clone());
                }
            }
        }
        lines
    }

    /// Says how deep a search that has ended early is complete.
    pub(super) fn depth(&self) -> String {
        let subject = if self.is_shard() { "this shard" } else { "the search" };
        match self.survival.complete_faults {
            Some(most @ 1..) => format!("{subject} is complete only up to {}", faults(most)),
            _ => format!("{subject} is not complete even for 1 fault"),
        }
    }

    /// Returns the lines that say what the verdict covers.
    pub fn scope(&self) -> Vec<String> {
        let levels = (0..=self.survival.max_faults).map(|count| {
            let level = if count == 0 { "no fault".to_owned() } else { faults(count) };
            format!("{} with {level}", thousands(self.survival.plans_of(count)))
        });
        let mut lines = vec![format!("plans tried: {}", Vec::from_iter(levels).join(", "))];
        lines.extend(show::scope(self.sweep, &self.totals, &self.info()));

        // A PASS does not cover these.
        for (case, own) in self.survival.cases.iter().enumerate() {
            if self.complete_faults().is_some_and(|complete| own.most_faults() < complete) {
                let untried = faults(own.most_faults() + 1);
                lines.push(self.label(
                    case,
                    &format!("there is no plan of {untried} with these --faults and --moments"),
                ));
            }
            for answer in own.answers.iter().filter(|answer| answer.undecided_plans > 0) {
                let plans = counted(answer.undecided_plans, "plan");
                lines.push(self.label(case, &format!("undecided in {plans}: {}", answer.question)));
            }
        }
        if self.is_shard() {
            lines.push(
                "a shard has only some of the plans; --merge says how many faults are survived".to_owned(),
            );
        }
        lines
    }

    /// Returns the text beside the verdict, such as `all 4,212 plans of up to 2 faults passed, seed 1`.
    pub fn result(&self) -> String {
        let mut plans = counted(self.totals.runs, "plan");
        if self.survival.is_complete() {
            let _ = write!(plans, " of up to {}", faults(self.survival.max_faults));
        }
        let mut text = show::tally(&plans, self.totals.failed(), self.totals.count(Verdict::Undecided));
        if self.totals.worst() == Verdict::Pass && self.survival.is_complete() && !self.is_shard() {
            text.insert_str(0, "all ");
        }
        text += &show::scenarios_and_unreached(self.sweep, &self.totals, &self.info());
        if !self.survival.is_complete() {
            let _ = write!(text, ", {}", self.depth());
        }

        let seeds = &self.sweep.seeds;
        let _ = match seeds.count() {
            1 => write!(text, ", seed {}", seeds.first()),
            _ => write!(text, ", seeds {seeds}"),
        };
        text + &show::shard_and_skipped(self.sweep)
    }

    /// Renders the summary for the terminal, with styles and sanitized. `pages` is the list of HTML pages, and `file` the
    /// path of the only scenario.
    pub fn page(&self, verbosity: Verbosity, pages: &str, file: &str, verdict: Verdict) -> String {
        let info = self.info();
        let mut above = String::new();
        if verbosity == Verbosity::Verbose {
            show::tables(&mut above, self.sweep, &self.totals);
            show::speed_and_digest(
                &mut above,
                &self.totals,
                &SweepInfo { planned: self.totals.runs, ..info },
            );
            above.push('\n');
        }

        let mut blocks = String::new();
        let mut below = String::new();
        if verbosity == Verbosity::Quiet {
            let failed = self.examples.iter().find(|example| example.tried.summary.verdict.is_failure());
            below.extend(failed.and_then(|example| example.reproduce.clone()).map(|command| command + "\n"));
        } else {
            self.enumerated().iter().for_each(|line| wrapped(&mut above, "", line));
            (0..self.sweep.cases.len()).for_each(|case| self.write_answers(&mut above, case));
            blocks.extend(self.examples.iter().map(|example| self.blocks(example, file)));
            let _ = writeln!(below, "{pages}");
        }

        if verbosity != Verbosity::Quiet || self.totals.has_own_invariants() {
            show::invariants(self.sweep, &self.totals, &info)
                .iter()
                .for_each(|line| wrapped(&mut below, "", line));
        }
        self.scope().iter().for_each(|line| wrapped(&mut below, "", line));
        let _ = writeln!(below, "{}  {}", verdict.word(), self.result());
        format!("{}{blocks}{}", sanitize(&above), sanitize(&below))
    }

    fn write_answers(&self, page: &mut String, case: usize) {
        let own = &self.survival.cases[case];
        page.push('\n');
        if self.sweep.cases.len() > 1 {
            wrapped(page, "", &self.label(case, &counted(own.total_plans(), "plan")));
        }

        for answer in &own.answers {
            write_row(page, &answer.question.to_string(), &self.sentence(case, answer));
            if self.examples_of(case, &answer.question).len() >= MAX_FAILURE_KINDS {
                wrapped(page, "    ", "plans may fail in further ways; --jsonl FILE writes them all");
            }
        }
    }

    /// Renders each finding of a counter-example, with its plan.
    fn blocks(&self, example: &CounterExample, file: &str) -> String {
        let case = example.tried.summary.case;
        let plan = self.label(case, &example.tried.entry.plan.description);
        let ending = show::block_ending("plan", &plan, example.reproduce.as_deref());
        let block = |finding| format!("\n{}{ending}", show::block(self.sweep, case, file, finding));
        example.findings().iter().map(block).collect()
    }
}

/// Writes an answer beside its question, or below a long one.
fn write_row(page: &mut String, question: &str, answer: &str) {
    const GAP: usize = 2;
    let mut beside = question;
    if question.chars().count() + GAP > ANSWER_COLUMN {
        wrapped(page, "", question);
        beside = "";
    }
    for row in textwrap::wrap(answer, WIDTH - ANSWER_COLUMN) {
        let _ = writeln!(page, "{beside:<ANSWER_COLUMN$}{row}");
        beside = "";
    }
}
