//! Compares a run with the one that a record file or a saved failure has stored: its digest, and its failure.

use account::replay::{ReplayReport, ReplayResult};
use account::{RunReport, Verdict};
use scenario::Scenario;
use scenario::text::quote_path;
use search::sweep::failure_id::FailureId;
use sim::runner::Outcome;

use super::input::{Input, Stored};
use super::out;
use super::record::{Record, RecordedKafka};

/// The number of seeds of the sweep that looks for a failure.
const SEARCHED_SEEDS: u64 = 1000;
/// The same for programs and for Apache Kafka, whose runs take seconds each.
const SEARCHED_SLOW_SEEDS: u64 = 100;

/// How closely a run follows the stored one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Repetition {
    /// No run is stored, or the options change its scenario.
    None,
    /// The scenario is the same, so the failure may be. Nothing is expected of the digest.
    Scenario,
    /// The scenario and the seed of a record that another build has written.
    OtherBuild,
    /// The digest must be that of the record.
    Exact,
}

impl Repetition {
    /// Says on standard error if another build has recorded the run. `overrides` are all that `scenario` has.
    pub fn of(input: &Input, scenario: &Scenario, overrides: &[String], seed: u64) -> Repetition {
        if !is_stored_scenario(input, scenario, overrides) {
            return Repetition::None;
        }

        match &input.stored {
            Stored::Record(record) if seed != record.seed => Repetition::Scenario,
            Stored::Record(record) => match compare_builds(record, input) {
                true => Repetition::Exact,
                false => Repetition::OtherBuild,
            },
            Stored::Failure(failure) if input.addons.distribution().is_some() == failure.was_on_kafka() => {
                Repetition::Scenario
            }
            Stored::Failure(_) | Stored::Session { .. } | Stored::Nothing => Repetition::None,
        }
    }

    pub fn is_of_recorded_run(self) -> bool {
        matches!(self, Repetition::OtherBuild | Repetition::Exact)
    }

    /// Adds the comparison to a report. `kafka` is the options that chose the nodes.
    pub fn judge(self, input: &Input, scenario: &Scenario, kafka: &str, outcome: &mut Outcome) {
        if self == Repetition::None || outcome.report.verdict == Verdict::Interrupted {
            return;
        }
        if let (Repetition::Exact, Some(record)) = (self, input.record()) {
            check_digest(record, scenario, outcome);
        }

        let Some(mut replay) = compare(input, outcome) else { return };
        if replay.result == ReplayResult::NotReproduced {
            let is_slow = scenario.programs().next().is_some() || input.addons.distribution().is_some();
            let seeds = if is_slow { SEARCHED_SLOW_SEEDS } else { SEARCHED_SEEDS };
            let file = quote_path(&input.argument);
            let permission = input.addons.allow_flag(scenario);
            // Only the sweep of a record would go on after another failure.
            let until = if input.record().is_some() { " --until-violation" } else { "" };
            replay.sweep =
                Some(format!("highwater sweep {file} --seeds 1..{seeds}{until}{permission}{kafka}"));
        }
        outcome.report.scope.replay = Some(Box::new(replay));
    }

    /// Leaves a replay undecided if it was another run than the recorded one, and has passed where that one failed. The
    /// failure may be gone, or the seed may have missed it.
    pub fn require_reproduction(self, report: &mut RunReport) {
        let is_missed =
            |replay: &ReplayReport| replay.result == ReplayResult::NotReproduced && !replay.same_digest;
        let has_missed = self.is_of_recorded_run() && report.scope.replay.as_deref().is_some_and(is_missed);

        if has_missed && report.verdict == Verdict::Pass {
            let reason =
                "this build makes another run of the seed, which may have missed the failure by chance";
            report.overrule(Verdict::Undecided, reason.to_owned());
        }
    }

    /// Says on standard error whether the digest was the recorded one, unless the verdict says so.
    pub fn print_digest_note(self, input: &Input, outcome: &Outcome, is_quiet: bool) {
        let is_comparable = self.is_of_recorded_run() && outcome.report.verdict != Verdict::Interrupted;
        let Some(record) = input.record().filter(|_| is_comparable) else { return };

        let differs = outcome.trail != record.trail;
        if !differs && !is_quiet {
            out::eprintln("the digest matches the record");
        } else if differs && self == Repetition::OtherBuild {
            let digest = &record.trail.end;
            out::eprintln(&format!(
                "The other build recorded the digest {digest}.\nThe verdict above applies to this run."
            ));
        }
    }
}

/// Returns true if the options have changed nothing. `overrides` are all that `scenario` has.
pub fn is_stored_scenario(input: &Input, scenario: &Scenario, overrides: &[String]) -> bool {
    let variant = input.variant(None);
    if input.seed().is_none() || scenario.variant.as_deref() != variant {
        return false;
    }

    // Equal JSON values may have their clients in another order, which makes another run.
    let text = |overrides: &[String]| input.file.document(variant, overrides).ok().map(|it| it.to_string());
    let stored = input.overrides(&[]);
    overrides == stored || text(overrides) == text(&stored)
}

fn check_digest(record: &Record, scenario: &Scenario, outcome: &mut Outcome) {
    if outcome.trail == record.trail {
        return;
    }

    let location = match outcome.trail.divergence(&record.trail) {
        Some(divergence) => format!("The two runs are {divergence}."),
        None => String::new(),
    };
    let hint = match scenario.programs().next() {
        Some(_) => " A seed repeats only with the same program, libraries and kind of machine.",
        None => "",
    };
    let reason = format!("The recorded digest is {}. {location}{hint}", record.trail.end);
    outcome.report.overrule(Verdict::Nondeterministic, reason);
}

/// Returns `None` if the input does not say how its run has ended.
fn compare(input: &Input, outcome: &Outcome) -> Option<ReplayReport> {
    let report = &outcome.report;
    let found = match input.saved_failure() {
        Some(_) => FailureId::all_except_missed_fault(outcome),
        None => FailureId::all_of(outcome),
    };
    let (recorded_verdict, same_digest) = match &input.stored {
        Stored::Record(record) => (record.verdict.clone(), record.trail == outcome.trail),
        Stored::Failure(failure) => (None, failure.digest == report.digest),
        Stored::Nothing | Stored::Session { .. } => return None,
    };

    let failure = input.failure();
    let result = match &failure {
        Some(failure) if failure.is_among(&found) => ReplayResult::SameFailure,
        Some(_) => ReplayResult::NotReproduced,
        None if recorded_verdict.as_deref() != Some(Verdict::Pass.name()) => return None,
        None if report.verdict == Verdict::Pass => ReplayResult::PassedAgain,
        None => ReplayResult::NewFailure,
    };
    let recorded_failure = failure.as_ref().map(ToString::to_string);
    Some(ReplayReport { result, recorded_verdict, recorded_failure, same_digest, sweep: None })
}

/// Returns whether an input runs with the build and the releases of its record, and says on standard error if not.
pub fn compare_builds(record: &Record, input: &Input) -> bool {
    let recorded_with = describe_build(&record.build, record.kafka.as_ref());
    let build = describe_build(
        &super::record::build(),
        input.addons.observed_nodes().and_then(RecordedKafka::of).as_ref(),
    );
    let same_build = build == recorded_with;
    if !same_build {
        out::eprintln(&format!(
            "Another build wrote this record. Running its scenario and seed with this build.\n  record: {recorded_with}\n  now:    {build}"
        ));
    }
    same_build
}

fn describe_build(build: &str, kafka: Option<&RecordedKafka>) -> String {
    let Some(kafka) = kafka else { return build.to_owned() };
    let releases = [(&kafka.version, &kafka.fingerprint)].into_iter().chain(&kafka.later);
    let releases = releases.map(|(version, fingerprint)| format!("{version} (jars and JDK {fingerprint})"));
    let level =
        kafka.log_level.as_ref().map(|level| format!(" at the log level {level}")).unwrap_or_default();
    format!("{build} with Apache Kafka {}{level}", Vec::from_iter(releases).join(" and "))
}
