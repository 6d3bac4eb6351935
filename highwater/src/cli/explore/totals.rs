//! Counts the runs of an exploration, and puts the counts into words.

use std::fmt::Write;

use account::Verdict;
use account::plain::counted;
use reports::terminal::WIDTH;
use search::explore::findings::{self, Findings, Run};
use search::explore::size::LARGE;
use search::sweep::pool::StopReason;
use search::sweep::words;

use super::Explorer;

/// Running totals of an exploration.
#[derive(Default)]
pub(super) struct Totals {
    pub runs: u64,
    verdicts: wire::sorted::SortedMap<Verdict, u64>,
    /// Runs without a finding in which some client made no progress, which is not guaranteed.
    stalled: u64,
    virtual_seconds: f64,
    pub findings: Findings,
    /// Runs with more than [`LARGE`] replicas on some broker.
    large: u64,
    /// Runs in which any exemption was used.
    exempted: u64,
    /// Runs by the kind of exemption.
    exemptions: wire::sorted::SortedMap<String, u64>,
    long_outages: u64,
    kafka_errors: u64,
    /// For each seed with unexplained outages, their number and the first of them.
    unexplained: wire::sorted::SortedMap<u64, (usize, String)>,
}

impl Totals {
    pub fn add(&mut self, run: &Run) {
        self.runs += 1;
        let is_excused = run.cause.is_none();
        self.stalled += u64::from(is_excused && run.summary.verdict == Verdict::Expectation);
        let verdict = if is_excused { Verdict::Pass } else { run.summary.verdict };
        *self.verdicts.entry(verdict).or_default() += 1;
        self.virtual_seconds += run.summary.virtual_seconds;
        self.findings.add(run);
        self.long_outages += run.long_outages;
        self.kafka_errors =
            self.kafka_errors.saturating_add(run.summary.counts.map_or(0, |it| it.kafka_errors));
        if let Some(first) = run.unexplained_outages.first() {
            self.unexplained.insert(run.summary.seed, (run.unexplained_outages.len(), first.clone()));
        }
        self.large += u64::from(run.partitions_per_broker > LARGE as usize);
        self.exempted += u64::from(!run.exempt_findings.is_empty() || !run.waived_expectations.is_empty());
        let findings = run.exempt_findings.iter().map(|kind| format!("violation: {kind}"));
        let expectations = run.waived_expectations.iter().map(|kind| format!("expectation: {kind}"));
        for kind in findings.chain(expectations) {
            *self.exemptions.entry(kind).or_default() += 1;
        }
    }

    /// Returns the lines on large scenarios and on exemptions, the most frequent kind first.
    fn shares(&self) -> String {
        let share = |count: u64| {
            format!("{count} of {} ({:.1} %)", self.runs, 100.0 * count as f64 / self.runs.max(1) as f64)
        };
        let mut page = String::new();
        let _ = writeln!(page, "over {LARGE} partitions on a broker: {}", share(self.large));
        let _ = writeln!(page, "Kafka allows a violation or an unmet expectation: {}", share(self.exempted));
        let mut kinds: Vec<(&String, &u64)> = self.exemptions.iter().collect();
        kinds.sort_by_key(|(_, count)| std::cmp::Reverse(**count));
        for (kind, count) in kinds {
            let _ = writeln!(page, "{count:>7}  {kind}");
        }
        page
    }

    /// Counts the long outages, and names those whose causes do not end at a step or a setting.
    pub fn outages(&self) -> String {
        const MAX_SEEDS: usize = 50;
        let unexplained: usize = self.unexplained.values().map(|(count, _)| count).sum();
        let all = self.long_outages;
        let seconds = findings::LONG_OUTAGE_SECONDS;
        let mut page = format!("outages of over {seconds} s: {all}, with an unknown wait: {unexplained}\n");
        for (seed, (count, first)) in self.unexplained.iter().take(MAX_SEEDS) {
            let text = format!("seed {seed}, {count} with an unknown wait: {first}");
            let options = textwrap::Options::new(WIDTH).initial_indent("  ").subsequent_indent("    ");
            let _ = writeln!(page, "{}", textwrap::fill(&text, options));
        }
        page
    }

    pub fn statistics(&self, planned: u64, wall: f64) -> String {
        let mut page = self.shares();
        let verdicts: Vec<String> =
            self.verdicts.iter().map(|(v, count)| format!("{count} {}", v.name())).collect();
        let stalled = match self.stalled {
            0 => String::new(),
            count => format!("; in {count} of them some client made no progress"),
        };
        let _ = writeln!(page, "{}{stalled}", verdicts.join(", "));
        let seconds = self.virtual_seconds;
        let rate = seconds / wall.max(1e-9);
        let done =
            if self.runs < planned { format!("{} of {planned}", self.runs) } else { planned.to_string() };
        let noun = if planned == 1 { "scenario" } else { "scenarios" };
        let _ = writeln!(page, "{done} {noun}, {seconds:.0} virtual seconds in {wall:.1} s ({rate:.0}x)");
        page
    }

    pub fn count(&self, verdict: Verdict) -> u64 {
        self.verdicts.get(&verdict).copied().unwrap_or(0)
    }

    /// Returns what the verdict does not cover.
    pub fn scope(&self, explorer: &Explorer, ended: StopReason) -> Vec<String> {
        let mut lines = Vec::from_iter(explorer.addons.scope_note(&[]));
        if self.kafka_errors > 0 {
            lines.push(format!("Kafka logged {}", counted(self.kafka_errors, "error")));
        }
        if self.exempted > 0 {
            let scenarios = counted(self.exempted, "scenario");
            lines.push(format!("{scenarios} had a loss, anomaly or stall that Kafka allows"));
        }
        if ended == StopReason::OutOfTime {
            lines.push("stopped early: the time budget (--budget) ran out".to_owned());
        }
        lines
    }

    /// Returns the text beside the verdict.
    pub fn result(&self, planned: u64) -> String {
        let undecided = self.count(Verdict::Undecided);
        let failed = self.runs - self.count(Verdict::Pass) - undecided;
        let mut result = words::tally(&counted(self.runs, "scenario"), failed, undecided);
        if self.runs < planned {
            let _ = write!(result, ", {} not run", planned - self.runs);
        }
        result
    }
}
