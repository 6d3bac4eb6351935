//! Builds the advice that follows the explanation of a failed run of `highwater test`.

use account::{PlaceRole, Verdict};
use search::sweep::summary::failure_reason;

use crate::faults::ServiceFaultKind;
use crate::options::part::Sink;
use crate::runs::Run;
use crate::setup::Setup;

pub const MAX_QUOTED_LINES: usize = 5;
/// The usual time limit. A run reaches it only if its program keeps making progress, since a stall ends it earlier.
const SLOW_RUN_SECONDS: f64 = 3600.0;

/// Returns what may help with a failed run: the errors that programs printed without faults, and options to try.
pub fn advice(run: &Run) -> Vec<String> {
    let (report, mut advice) = (&run.result.report, Vec::new());
    if report.verdict == Verdict::Pass {
        return advice;
    }
    let reason = failure_reason(report);
    for (name, program) in report.programs.iter().filter(|_| run.setup.reference.is_some()) {
        // The reason may have a line in a shortened form.
        let is_new = |line: &&String| !reason.contains(&line.trim().chars().take(100).collect::<String>());
        let errors = program.errors.iter().filter(is_new);
        let quoted: String = errors.take(MAX_QUOTED_LINES).map(|line| format!("\n  | {line}")).collect();
        advice.extend((!quoted.is_empty()).then(|| format!("{name} printed:{quoted}")));
    }
    // The reason has the remedy, and any other advice would blame the options.
    if run.setup.reference.is_some() && run.program().is_some_and(|program| program.needs_missing_feature) {
        return advice;
    }

    advice.extend(run.help.clone());
    advice.extend(crate::reference::advice_on_field(run));
    advice.extend(advice_on_design(run).map(str::to_owned));
    advice.extend(run.setup.options.dependencies.advice(&run.episodes));
    let mut warnings = run.program().into_iter().flat_map(|program| &program.warnings);
    if !run.setup.options.warms_up && warnings.any(|warning| warning.name == "starts-at-latest") {
        advice.push(
            "To accept that it skips the input before its first commit, and test the rest, add --warm-up."
                .to_owned(),
        );
    }
    if run.episodes.is_empty() && run.setup.setting.rate.is_some() {
        let text = "It fails at this rate even without faults. To keep that of the first seeds, add --rate";
        advice.push(format!("{text} {}.", run.setup.usual_rate()));
    }
    advice.extend(advice_on_speed(run));
    if run.is_minimal && run.setup.setting.spreads_results {
        let text = "If it needs as many partitions for results as for inputs, add --partitions";
        advice.push(format!("{text} {}.", run.setup.options.partitions));
    }
    let inputs = &run.outcomes().inputs;
    let reads_nothing =
        run.setup.options.consumes() && !inputs.is_empty() && !inputs.iter().any(|input| input.is_fetched);
    let has_connected = run.own_calls().any(|calls| calls.api.kafka().is_some()) || run.setup.options.is_live;
    if run.setup.reference.is_some() && reads_nothing && has_connected {
        let text = "--from must name a topic that it reads. If it waits for further topics, create them with --topic.";
        advice.push(text.to_owned());
    }
    if run.setup.reference.is_some() && may_have_results_elsewhere(run) {
        advice.push(
            "--to and --results say where the results are, --value what an input looks like, and --result-id how a \
             result names it. --same-state tests results that name no input."
                .to_owned(),
        );
    }
    advice
}

/// Returns advice if a run has failed only in a circumstance that the service may never meet, or cannot survive.
fn advice_on_design(run: &Run) -> Option<&'static str> {
    match Vec::from_iter(run.kinds())[..] {
        [ServiceFaultKind::SecondInstance] => Some(
            "If two instances never run at once, not even during a deployment, add --skip second-instance.",
        ),
        [ServiceFaultKind::OffsetGaps] if run.setup.options.same_state => {
            Some("If the state holds offsets, leave them out of it, or add --skip offset-gaps.")
        }
        [ServiceFaultKind::KillAtWrite] if run.setup.options.to.contains(&Sink::Stdout) => Some(
            "No program can print a result and commit its offset in one step. To allow that, add --skip kill-at-write.",
        ),
        _ => None,
    }
}

fn advice_on_speed(run: &Run) -> Option<String> {
    let report = &run.result.report;
    (report.verdict == Verdict::Liveness && report.virtual_seconds >= SLOW_RUN_SECONDS).then(|| {
        format!(
            "{} may be too slow for {} inputs a second. Look for a wait at each input, such as a producer's batch \
             timeout. If its speed is as intended, pass a --rate that it can handle.",
            run.setup.options.name,
            run.setup.input_rate()
        )
    })
}

/// Returns true if a program has fetched input, and nothing shows what became of it.
fn may_have_results_elsewhere(run: &Run) -> bool {
    let outcomes = run.outcomes();
    let is_outcome = |place: &String| {
        matches!(outcomes.places.get(place), Some(PlaceRole::Results | PlaceRole::DeadLetters))
    };
    !run.setup.options.same_state
        && outcomes.inputs.iter().any(|input| input.is_fetched)
        && !outcomes.inputs.iter().flat_map(|input| input.results.keys()).any(is_outcome)
}

/// Says how the scenario of `--print` differs from the one that a test would run.
pub fn print_note(setup: &Setup) -> &'static str {
    if setup.options.same_state {
        "note: this scenario accepts any state. A test adds the number of inputs and the state of a run without faults."
    } else {
        "note: this scenario requires one result for each input. A test adds the fan-out and the fields that a run \
         without faults shows."
    }
}
