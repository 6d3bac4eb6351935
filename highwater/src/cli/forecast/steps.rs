//! The virtual time that steps take, and what their commands add to a cluster.

use scenario::{Duration, Repeat, Step, Target, Verb};

/// Returns the virtual seconds that steps take on average, without the waits for conditions and commands.
pub(super) fn expected_seconds(steps: &[Step]) -> f64 {
    let of_step = |step: &Step| match &step.verb {
        Verb::Wait(range) => range.low.as_secs_f64().midpoint(range.high.as_secs_f64()),
        Verb::Chaos(chaos) => chaos.span.as_secs_f64(),
        Verb::Expect(expect) => expect.holds_for.map_or(0.0, Duration::as_secs_f64),
        Verb::Repeat(repeat) => rounds(repeat) * expected_seconds(&repeat.steps),
        _ => 0.0,
    };
    steps.iter().map(of_step).sum()
}

pub(super) fn rounds(repeat: &Repeat) -> f64 {
    f64::from(repeat.times).max(repeat.each.len() as f64)
}

/// Returns the virtual seconds that pass with every seed before a step can change anything or fail the run.
pub(super) fn undisturbed_seconds(steps: &[Step]) -> f64 {
    let of_step = |step: &Step| match &step.verb {
        Verb::Wait(range) => Some(range.low.as_secs_f64()),
        Verb::Show(_) => Some(0.0),
        _ => None,
    };
    steps.iter().map_while(of_step).sum()
}

/// Returns the virtual seconds for which a client runs. The stops and starts within a `repeat` are taken to cancel out.
pub(super) fn running_seconds(steps: &[Step], client: &scenario::Client) -> f64 {
    let is_client = |target: &Target| matches!(target, Target::Name(name) if *name == client.name);
    let mut is_running = !client.starts_later;
    let mut total = 0.0;
    for step in steps {
        match &step.verb {
            Verb::Start(targets) if targets.iter().any(is_client) => is_running = true,
            Verb::Kill(_) if client.restart.is_some() => {}
            verb if verb.ended_targets().iter().any(is_client) => is_running = false,
            _ if is_running => total += expected_seconds(std::slice::from_ref(step)),
            _ => {}
        }
    }
    total
}

/// Returns the number after an option of the step's command, if that command is `tool`.
pub(super) fn option_of(step: &Step, tool: &str, option: &str) -> Option<f64> {
    let (name, arguments) = step.verb.as_command()?.words.split_first()?;
    if name != tool {
        return None;
    }

    let value =
        arguments.iter().flat_map(|word| word.split('=')).skip_while(|word| *word != option).nth(1)?;
    value.parse::<u32>().ok().map(f64::from)
}
