//! Aggregates the runs of a sweep without keeping them, so memory does not grow with their number.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::LazyLock;

use account::coverage::Sketch;
use account::scope::{Counts, FaultStep};
use account::withheld::WithheldFaults;
use account::{INVARIANT, InvariantCounts, InvariantKind, OutcomeKind, Verdict};
use checkers::Checker;

use super::failures::{FailureGroup, FailureKind, Failures, SeedList};
use super::invariants::{InvariantTotals, RunKey};
use super::outages::OutageDistribution;
use super::plan::{Case, Plan};
use super::summary::RunSummary;

/// The number of different warnings that are counted: the first in alphabetical order, so that the order of runs does not
/// matter.
const MAX_WARNINGS: usize = 50;

/// The aggregate of a sweep's runs. The order in which they are added does not matter.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct SweepTotals {
    /// The number of runs.
    pub runs: u64,
    /// The number of runs for each case and verdict.
    pub verdicts: BTreeMap<(usize, Verdict), u64>,
    /// The sum over the runs that have counts, and the number of those.
    pub counts: Counts,
    pub counted_runs: u64,
    /// The findings by checker name.
    pub violations: BTreeMap<String, Tally>,
    /// Empty in the totals of several scenarios, whose invariants may have equal names.
    pub invariants: InvariantTotals,
    /// For the line, label and verb of each fault that the user has written, whether it took effect in any run. Like
    /// `invariants`, it is empty in the totals of several scenarios.
    pub(super) fault_steps: BTreeMap<(usize, String, String), bool>,
    /// The most built-in invariants that any run has checked.
    built_in_invariants: usize,
    /// True if other shards have further runs.
    pub(super) is_shard: bool,
    /// The number of runs that passed although acknowledged messages were lost.
    pub passed_with_loss: u64,
    /// The number of runs that passed although messages are in a log more than once.
    pub passed_with_duplicates: u64,
    /// The longest outages of each case's runs.
    pub outages: BTreeMap<usize, OutageDistribution>,
    /// All runs that did not pass, in groups.
    pub failures: Failures,
    /// For each case and checker, the runs with a forbidden violation of it that are in the group of an invariant.
    pub(super) behind_invariants: BTreeMap<(usize, String), SeedList>,
    /// The number of runs with the failure of a record, and the seed and case of the first.
    pub same_failure: Option<(u64, (u64, usize))>,
    /// The number of runs for each kind of fault and verdict.
    pub faults: BTreeMap<String, BTreeMap<Verdict, u64>>,
    pub withheld: WithheldFaults,
    /// The number of runs in which each kind of domain event occurred.
    pub events: BTreeMap<String, u64>,
    /// The number of runs with each warning, and the lowest seed of those.
    pub warnings: BTreeMap<String, (u64, u64)>,
    /// The releases of Apache Kafka to which any run has moved a node.
    pub later_kafka_versions: BTreeSet<String>,
    /// An estimate of the distinct cluster states.
    pub states: Sketch,
    /// Virtual time in milliseconds.
    pub virtual_ms: u64,
    /// Frames delivered.
    pub frames: u64,
    sum: [u64; 4],
    /// In a sweep of several scenarios, the totals of each by the index of its member.
    members: BTreeMap<usize, SweepTotals>,
}

/// The number of runs in which a checker fired.
#[derive(Clone, Debug, PartialEq)]
pub struct Tally {
    pub runs: u64,
    /// The number of these runs in which a guarantee was broken.
    pub broken_guarantees: u64,
    /// The seed and case of the first run.
    pub first: (u64, usize),
}

impl SweepTotals {
    /// Adds a run.
    pub fn add(&mut self, plan: &Plan, summary: &RunSummary) {
        self.add_run(plan, summary);
        self.is_shard = plan.shard.1 > 1;

        let of_scenario = match &plan.cases[summary.case].member {
            Some(member) => {
                let totals = self.members.entry(member.index).or_default();
                totals.add_run(plan, summary);
                totals
            }
            None => self,
        };
        of_scenario.invariants.add(summary);
        for FaultStep { step, verb, line, applied } in &summary.fault_steps {
            *of_scenario.fault_steps.entry((*line, step.clone(), verb.clone())).or_default() |= applied;
        }
    }

    fn invariants_of_each_scenario(&self) -> impl Iterator<Item = &InvariantTotals> {
        self.members.values().chain([self]).map(|totals| &totals.invariants)
    }

    pub fn has_own_invariants(&self) -> bool {
        self.invariants_of_each_scenario().any(|own| !own.tallies().is_empty())
    }

    /// Returns the number of `sometimes` invariants that no run of their scenario has reached.
    pub(super) fn unreached_invariants(&self) -> usize {
        self.invariants_of_each_scenario().flat_map(InvariantTotals::unreached).count()
    }

    /// Counts the invariants that were checked, and those that held in every run.
    pub(super) fn invariant_counts(&self) -> InvariantCounts {
        let fired = self.violations.keys().filter(|name| *name != INVARIANT).count();
        let all = self.invariants_of_each_scenario().flat_map(InvariantTotals::tallies);
        let own = Vec::from_iter(all.filter(|tally| tally.kind != InvariantKind::Sometimes));
        InvariantCounts {
            built_in: self.built_in_invariants,
            built_in_held: self.built_in_invariants.saturating_sub(fired),
            own: own.len(),
            own_held: own.iter().filter(|tally| tally.count(OutcomeKind::Held) == tally.runs()).count(),
        }
    }

    /// Returns the indexes of the cases of each scenario, and the totals of its runs.
    pub fn by_scenario<'a>(&'a self, plan: &Plan) -> Vec<(Range<usize>, &'a SweepTotals)> {
        static NO_RUNS: LazyLock<SweepTotals> = LazyLock::new(SweepTotals::default);
        let with_totals = |cases: Range<usize>| match &plan.cases[cases.start].member {
            Some(member) => (cases, self.members.get(&member.index).unwrap_or(&NO_RUNS)),
            None => (cases, self),
        };
        plan.cases_by_scenario().into_iter().map(with_totals).collect()
    }

    /// Returns the groups of failed runs. The runs of two scenarios are never in one group.
    pub fn failure_groups(&self, plan: &Plan) -> Vec<&FailureGroup> {
        self.by_scenario(plan).into_iter().flat_map(|(_, totals)| totals.failures.groups()).collect()
    }

    /// Returns the first run for each case and checker whose forbidden violation is in the group of an invariant.
    pub fn first_runs_behind_invariants(&self) -> Vec<RunKey> {
        self.behind_invariants.iter().filter_map(|((case, _), seeds)| Some((seeds.first()?, *case))).collect()
    }

    fn add_run(&mut self, plan: &Plan, summary: &RunSummary) {
        let at = (summary.seed, summary.case);
        self.runs += 1;
        *self.verdicts.entry((summary.case, summary.verdict)).or_default() += 1;
        if summary.same_failure == Some(true) {
            let (runs, first) = self.same_failure.unwrap_or((0, at));
            self.same_failure = Some((runs + 1, first.min(at)));
        }

        let mut names: BTreeMap<&str, bool> = BTreeMap::new();
        for found in &summary.violations {
            *names.entry(&found.name).or_default() |= found.promised;
        }
        let passed_with = |checker: Checker| {
            u64::from(summary.verdict == Verdict::Pass && names.contains_key(checker.name()))
        };
        self.passed_with_loss += match summary.counts {
            Some(counts) => u64::from(summary.verdict == Verdict::Pass && counts.lost > 0),
            None => passed_with(Checker::LostWrite),
        };
        self.passed_with_duplicates += passed_with(Checker::Duplicate);
        for (name, promised) in names {
            let tally = self.violations.entry(name.to_owned()).or_insert(Tally {
                runs: 0,
                broken_guarantees: 0,
                first: at,
            });
            tally.runs += 1;
            tally.broken_guarantees += u64::from(promised);
            tally.first = tally.first.min(at);
        }
        for name in &summary.events {
            match self.events.get_mut(name) {
                Some(runs) => *runs += 1,
                None => drop(self.events.insert(name.clone(), 1)),
            }
        }
        self.outages.entry(summary.case).or_default().add(summary.seed, summary.longest_outage);
        self.add_warnings(summary);
        self.later_kafka_versions.extend(summary.later_kafka_versions.iter().cloned());
        self.states.merge(&summary.states);
        self.withheld.merge(&summary.withheld);
        self.add_time(summary);
        if let Some(counts) = &summary.counts {
            self.counts.add(counts);
            self.counted_runs += 1;
        }
        self.frames += summary.frames;
        self.built_in_invariants = self.built_in_invariants.max(summary.built_in_invariants);
        self.add_to_digest(plan, summary);
        for fault in &summary.faults {
            *self.faults.entry(fault.clone()).or_default().entry(summary.verdict).or_default() += 1;
        }
        if summary.verdict != Verdict::Pass {
            self.failures.add(summary);
            self.add_behind_invariants(summary);
        }
    }

    fn add_behind_invariants(&mut self, summary: &RunSummary) {
        if summary.verdict != Verdict::Violation
            || !matches!(summary.failure, Some(FailureKind::Invariant { .. }))
        {
            return;
        }

        let forbidden = summary.violations.iter().filter(|found| found.forbidden && found.name != INVARIANT);
        for checker in BTreeSet::from_iter(forbidden.map(|found| found.name.clone())) {
            self.behind_invariants.entry((summary.case, checker)).or_default().add(summary.seed);
        }
    }

    /// Adds only the virtual time of a run, for one whose verdict does not count.
    pub fn add_time(&mut self, summary: &RunSummary) {
        self.virtual_ms += (summary.virtual_seconds * 1e3).round() as u64;
    }

    fn add_warnings(&mut self, summary: &RunSummary) {
        for text in &summary.warnings {
            let (runs, seed) = self.warnings.entry(text.clone()).or_insert((0, summary.seed));
            (*runs, *seed) = (*runs + 1, summary.seed.min(*seed));
            if self.warnings.len() > MAX_WARNINGS {
                self.warnings.pop_last();
            }
        }
    }

    fn add_to_digest(&mut self, plan: &Plan, summary: &RunSummary) {
        let case = &plan.cases[summary.case];
        let key = serde_json::json!([
            case.variant,
            case.matrix,
            summary.seed,
            summary.verdict.name(),
            summary.digest
        ]);
        let hash = blake3::hash(key.to_string().as_bytes());
        for (word, bytes) in self.sum.iter_mut().zip(hash.as_bytes().as_chunks::<8>().0) {
            *word = word.wrapping_add(u64::from_le_bytes(*bytes));
        }
    }

    /// Returns the digest of the sweep: the sum of the runs' hashes.
    pub fn digest(&self) -> String {
        let bytes: Vec<String> =
            self.sum.iter().flat_map(|word| word.to_le_bytes()).map(|b| format!("{b:02x}")).collect();
        format!("b3{}", bytes.concat())
    }

    /// Returns the worst verdict of any run.
    pub fn worst(&self) -> Verdict {
        Verdict::of(self.verdicts.keys().map(|(_, verdict)| *verdict))
    }

    /// Returns the verdicts of the runs of one case, each with its number of runs.
    pub(crate) fn of_case(&self, case: usize) -> impl Iterator<Item = (Verdict, u64)> {
        let own = self.verdicts.iter().filter(move |((index, _), _)| *index == case);
        own.map(|((_, verdict), runs)| (*verdict, *runs))
    }

    pub fn failed(&self) -> u64 {
        self.verdicts.iter().filter(|((_, verdict), _)| verdict.is_failure()).map(|(_, runs)| runs).sum()
    }

    /// Returns the number of runs with this verdict.
    pub fn count(&self, verdict: Verdict) -> u64 {
        self.verdicts.iter().filter(|((_, v), _)| *v == verdict).map(|(_, count)| count).sum()
    }

    /// Returns the events that a case lists in `sometimes` and that no run of its scenario reached.
    pub fn sometimes_missed(&self, plan: &Plan) -> Vec<String> {
        let scenarios = self.by_scenario(plan).into_iter();
        let missed = scenarios.flat_map(|(cases, totals)| totals.sometimes_missed_in(&plan.cases[cases]));
        BTreeSet::from_iter(missed).into_iter().collect()
    }

    /// Like [`SweepTotals::sometimes_missed`], for the totals and the cases of one scenario.
    pub(crate) fn sometimes_missed_in(&self, cases: &[Case]) -> Vec<String> {
        let mut missed: Vec<String> = cases.iter().flat_map(|c| c.scenario.sometimes.clone()).collect();
        missed.retain(|name| !self.events.contains_key(name));
        missed.sort_unstable();
        missed.dedup();
        missed
    }
}

#[cfg(test)]
mod tests {
    use super::super::plan::{cases, variants};
    use super::super::summary::FindingSummary;
    use super::*;

    fn plan() -> Plan {
        let text = r#"{ "title": "t", "cluster": { "brokers": 1 }, "steps": [], "variants": { "a": {} },
            "sometimes": ["LogTruncated", "BecameLeader"] }"#;
        let file = scenario::parse("t.json".as_ref(), text.to_owned()).unwrap();
        let apply = |variant: Option<&str>, set: &[String]| file.with_overrides(variant, set);
        Plan {
            scenario: "t".into(),
            seeds: "1..50".parse().unwrap(),
            cases: cases(&Default::default(), &variants(&file, None), &[], &[], "", apply).unwrap(),
            shard: (1, 1),
            fingerprint: "a".into(),
            skipped: Vec::new(),
        }
    }

    fn summary(plan: &Plan, number: u64) -> RunSummary {
        let (seed, case) = plan.seed_and_case(number);
        let mut summary = RunSummary::failed(case, seed, Verdict::Pass, String::new());
        summary.digest = format!("b3{seed}");
        summary.virtual_seconds = 1.25;
        summary.longest_outage = (seed % 5 > 0).then_some((seed % 7) as f64 * 1.5);
        summary.events.insert("BecameLeader".to_owned());
        summary.states.add(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15));
        if seed % 4 == 0 {
            summary.warnings.insert("billing may not repeat".to_owned());
            summary.later_kafka_versions.insert("4.3.1".to_owned());
            summary.withheld.add(account::withheld::KeepRule::MinIsr, "kill", 2);
        }
        if seed % 3 == 0 {
            summary.verdict = Verdict::Violation;
            let found = |promised| FindingSummary {
                name: "lost-write".into(),
                promised,
                forbidden: promised,
                subject: "t-0".into(),
                at_seconds: 1.5,
                count: 2,
            };
            summary.violations = vec![found(false), found(true)];
        }
        summary
    }

    #[test]
    fn totals_ignore_order_and_sharding_and_summaries_round_trip() {
        let plan = plan();
        let (mut combined, mut parts) = (SweepTotals::default(), SweepTotals::default());
        (0..plan.len()).for_each(|n| combined.add(&plan, &summary(&plan, n)));
        for index in (1..=3).rev() {
            let part = Plan { shard: (index, 3), ..plan.clone() };
            for n in (0..part.len()).rev() {
                let text = summary(&part, n).to_json(&part).to_string();
                parts.add(&plan, &RunSummary::parse(&text, &plan).unwrap());
            }
        }
        assert_eq!(combined, parts);
        assert_eq!(combined.digest(), parts.digest());
        assert_eq!(combined.runs, 100);
        assert_eq!(combined.warnings["billing may not repeat"], (24, 4));
        assert_eq!(Vec::from_iter(&combined.later_kafka_versions), ["4.3.1"]);
        assert_eq!(combined.withheld.lines(), ["keep.min_isr prevented 48 faults: 48 kill"]);
        assert_eq!(combined.failure_groups(&plan)[0].runs(), 32);
        assert_eq!(
            combined.violations["lost-write"],
            Tally { runs: 32, broken_guarantees: 32, first: (3, 0) }
        );
        assert_eq!(combined.worst(), Verdict::Violation);
        assert_eq!(combined.sometimes_missed(&plan), ["LogTruncated"]);
    }

    #[test]
    fn sweep_digest_depends_on_every_run_digest() {
        let plan = plan();
        let mut digests = Vec::new();
        for digest in ["b3x", "b3y"] {
            let mut totals = SweepTotals::default();
            totals.add(&plan, &RunSummary { digest: digest.into(), ..summary(&plan, 0) });
            digests.push(totals.digest());
        }
        assert_ne!(digests[0], digests[1]);
        assert_eq!(digests[0].len(), 66);
    }
}
