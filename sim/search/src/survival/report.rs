//! The outcome of a search, and the sentences that all outputs share. No sentence claims more than was tried.

use std::fmt::Write;
use std::ops::Range;
use std::sync::Arc;

use account::Verdict;
use account::plain::{counted, thousands};
use scenario::fault::FaultKind;
use scenario::text::quote_argument;

use super::accepted::AcceptedEntries;
use super::against::Earlier;
use super::answers::{Answer, Example, Survival};
use super::findings::{Diagnosis, Finding};
use super::qualifications::PRESUMPTION;
use super::table::{Column, Table};
use crate::plans::{PlanSearch, Subject};
use crate::sweep::info::SweepInfo;
use crate::sweep::plan::Plan;
use crate::sweep::pool::StopReason;
use crate::sweep::totals::SweepTotals;
use crate::sweep::words;

/// The outcome of a search.
pub struct SurvivalReport<'a> {
    pub sweep: &'a Plan,
    pub totals: SweepTotals,
    pub survival: Survival,
    /// In the order of the sweep's cases.
    pub cases: Vec<CaseReport>,
    pub ended: StopReason,
    pub wall_seconds: f64,
}

/// What has been made of the answers for one case.
pub struct CaseReport {
    /// That of the first seed.
    pub search: Arc<PlanSearch>,
    /// The user's file that defines the cluster.
    pub file: String,
    pub diagnosis: Diagnosis,
    pub accepted: AcceptedEntries,
    pub earlier: Option<Earlier>,
    pub commands: AuditCommands,
}

/// The command line of an audit, without `--seeds` and the options for output.
#[derive(Clone, Default)]
pub struct AuditCommands {
    pub own: String,
    /// The same, with standard input in place of the files that a tool renders.
    pub for_rendered: String,
}

fn faults(count: u32) -> String {
    counted(count.into(), "fault")
}

impl CaseReport {
    /// Returns the command with which an audit replays a plan, if that has a name.
    pub fn replay_command(&self, example: &Example) -> Option<String> {
        let name = example.tried.entry.plan.replay_name().filter(|_| self.search.options.is_audit())?;
        let seed = example.tried.summary.seed;
        Some(format!("{} --seeds {seed}..{seed} --replay {}", self.commands.own, quote_argument(&name)))
    }

    /// Returns the block of a finding, and the file of its line.
    pub fn block(&self, finding: &Finding) -> (account::Finding, String) {
        let is_new = self.earlier.as_ref().is_some_and(|earlier| earlier.has(&finding.gravest().key.subject));
        let (block, file) = finding.block(&self.search.source, is_new);
        (block, file.unwrap_or_else(|| self.file.clone()))
    }

    /// Returns the description of a finding's plan, and the command that runs it.
    pub fn plan_of<'a>(&self, finding: &'a Finding) -> (&'a str, Option<String>) {
        let example = finding.examples.first().map_or(&finding.gravest().example, |it| &it.harm.example);
        match (self.replay_command(example), finding.examples.first()) {
            (None, Some(confirmed)) => (&confirmed.description, confirmed.reproduce.clone()),
            (command, _) => (&example.tried.entry.plan.description, command),
        }
    }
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

    pub fn is_audit(&self) -> bool {
        self.cases[0].search.options.is_audit()
    }

    /// Returns the number of faults up to which every plan of every shard was tried.
    pub(super) fn complete_faults(&self) -> Option<u32> {
        self.survival.complete_faults.filter(|_| !self.is_shard())
    }

    /// Returns how many faults a question survives. A number of faults that no plan has is not survived.
    pub(super) fn survives(&self, case: usize, answer: &Answer) -> Option<u32> {
        Some(answer.survives(self.complete_faults())?.min(self.survival.cases[case].most_faults()))
    }

    /// Returns the answers for each topic and group, unless these plans cannot give them.
    pub fn table(&self, case: usize, has_all_columns: bool) -> Option<Table<'_>> {
        let answers = &self.survival.cases[case];
        let is_shown = |column: &Column| {
            has_all_columns
                || *column != Column::OtherHarm
                || answers.harms.keys().any(|key| column.has(&key.damage.harm))
        };
        let columns = Vec::from_iter(Column::ALL.into_iter().filter(is_shown));
        let depth = self.complete_faults().map(|depth| depth.min(answers.most_faults()));
        (self.survival.has_subjects && !self.is_shard())
            .then(|| Table::of(answers, depth, self.cases[case].earlier.as_ref(), &columns))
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
        let text = match (self.survives(case, answer), answer.fails_with) {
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

    /// Returns the lines of all cases. One that all share appears once.
    pub fn of_cases(&self, lines_of: impl Fn(&CaseReport) -> Vec<String>) -> Vec<String> {
        let all = Vec::from_iter(self.cases.iter().map(lines_of));
        let mut lines = Vec::new();
        for (index, own) in all.iter().enumerate() {
            for line in own {
                if !all.iter().all(|other| other.contains(line)) {
                    lines.push(if line.starts_with(' ') { line.clone() } else { self.label(index, line) });
                } else if index == 0 {
                    lines.push(line.clone());
                }
            }
        }
        lines
    }

    /// Returns the sentences on what was enumerated.
    pub fn enumerated(&self) -> Vec<String> {
        self.of_cases(|case| if self.survival.has_subjects { case.search.scope() } else { Vec::new() })
    }

    /// Returns the sentences on what was reduced, not counted, and not tried.
    pub fn limits(&self) -> Vec<String> {
        if !self.survival.has_subjects {
            return vec![
                "An earlier release has run these plans. It did not answer for each topic and group."
                    .to_owned(),
            ];
        }
        self.of_cases(|CaseReport { search, .. }| {
            let uncounted = [
                (
                    &[FaultKind::Cut, FaultKind::NodeRequestDelay][..],
                    "a leader that loses only its followers stalls",
                ),
                (
                    &[FaultKind::PowerOff, FaultKind::Rack, FaultKind::Cut, FaultKind::Pause],
                    "clients wait for a silent host until their own timeouts",
                ),
                (&[FaultKind::ClientKill], "a group waits for a dead member"),
            ];
            let mut tried = search.single_faults();
            let has_groups = search.subjects().iter().any(|subject| matches!(subject, Subject::Group(_)));
            tried.retain(|aim| has_groups || aim.kind != FaultKind::ClientKill);
            let uncounted =
                uncounted.iter().filter(|(kinds, _)| tried.iter().any(|aim| kinds.contains(&aim.kind)));
            let uncounted = Vec::from_iter(uncounted.map(|(_, text)| *text));

            let deepest = self.survival.complete_faults.map_or(1, |it| it + 1).min(self.survival.max_faults);
            let mut lines = Vec::from_iter(search.reduced(deepest));
            if !uncounted.is_empty() {
                lines.push(format!("Not counted, as in any Kafka cluster: {}.", uncounted.join("; ")));
            }
            lines.push(format!("Not tried: {}.", search.not_tried(self.survival.max_faults).join("; ")));
            lines
        })
    }

    /// Says how deep a search that has ended early is complete.
    pub(super) fn depth(&self) -> String {
        let subject = if self.is_shard() { "this shard" } else { "the search" };
        match self.survival.complete_faults {
            Some(most @ 1..) => format!("{subject} is complete only up to {}", faults(most)),
            _ => format!("{subject} is not complete even for 1 fault"),
        }
    }

    /// Returns the number of plans and of messages.
    pub fn counts(&self) -> Vec<String> {
        let levels = (0..=self.survival.max_faults).map(|count| {
            let level = if count == 0 { "no fault".to_owned() } else { faults(count) };
            format!("{} with {level}", thousands(self.survival.plans_of(count)))
        });
        let mut lines = vec![format!("plans tried: {}", Vec::from_iter(levels).join(", "))];
        lines.extend(words::scope(self.sweep, &self.totals, &self.info()));
        lines
    }

    /// Returns the lines that say what a verdict does not cover. A command is indented, and must not be wrapped.
    pub fn qualifications(&self) -> Vec<String> {
        let mut lines = self.of_cases(|case| case.qualifications(self.survival.is_complete()));
        for (case, own) in self.survival.cases.iter().enumerate() {
            if self.complete_faults().is_some_and(|complete| own.most_faults() < complete) {
                let untried = faults(own.most_faults() + 1);
                let why = if own.most_faults() == 0 {
                    ", since the run ends before it"
                } else {
                    " with these --faults and --moments"
                };
                lines.push(self.label(case, &format!("there is no plan of {untried}{why}")));
            }
            let is_open = |answer: &&Answer| answer.undecided_plans > 0 && self.is_plain(case);
            for answer in own.answers.iter().filter(is_open) {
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

    /// Returns true if the verdict of a case is the worst of its runs: nothing is accepted, and nothing compared.
    pub(super) fn is_plain(&self, case: usize) -> bool {
        let own = &self.cases[case];
        !self.is_audit() && own.earlier.is_none() && own.diagnosis.findings.iter().all(Finding::is_open)
    }

    /// Returns the text beside the verdict, such as `1 finding in 4,212 plans of up to 2 faults, seed 1`.
    pub fn result(&self, verdict: Verdict) -> String {
        let count: usize = self.cases.iter().map(|case| case.diagnosis.count()).sum();
        let noun =
            if self.cases.iter().any(|case| case.earlier.is_some()) { "regression" } else { "finding" };
        let mut text = if count == 0 { format!("no {noun}") } else { counted(count as u64, noun) };
        let _ = write!(text, " in {}", counted(self.totals.runs, "plan"));
        if self.survival.is_complete() {
            let deepest =
                self.survival.cases.iter().map(|case| case.most_faults()).max().filter(|_| !self.is_shard());
            let _ = write!(text, " of up to {}", faults(deepest.unwrap_or(self.survival.max_faults)));
        }
        let failed = |cases: Range<usize>, _: &SweepTotals| {
            self.cases[cases].iter().any(|it| it.diagnosis.count() > 0)
        };
        text += &words::scenarios_and_unreached(self.sweep, &self.totals, &self.info(), failed);
        if !self.survival.is_complete() {
            let _ = write!(text, ", {}", self.depth());
        }

        let seeds = &self.sweep.seeds;
        let _ = match seeds.count() {
            1 => write!(text, ", seed {}", seeds.first()),
            _ => write!(text, ", seeds {seeds}"),
        };
        let mut clauses = self.of_cases(CaseReport::clauses);
        clauses
            .extend((self.is_audit() && verdict == Verdict::Pass).then(|| format!("presumes {PRESUMPTION}")));
        clauses
            .into_iter()
            .fold(text + &words::shard_and_skipped(self.sweep), |text, clause| text + "; " + &clause)
    }
}
