//! Validates the steps of a request, passes them to the runner, and collects their results.
//!
//! A whole list is validated before its first step runs, and continues if its caller disconnects. A name that a step
//! defines with `as` stays valid in later requests. A step that names several nodes acts on all of them or on none.
//!
//! A client is named by its `client.id`, even before it has connected. It is written `client:ID` if that id is also a
//! node's name, a name from `as`, or one of `brokers`, `controllers`, `lab` and `rest`. The `from` of an intercept is
//! always a plain `client.id`. `rest` includes clients that connect later.
//!
//! A group's `lag` covers the topics that its members read, or for which it has committed offsets. While it has no such
//! topic, every expectation on `lag` fails.

use std::pin::pin;
use std::task::{Context, Poll, Waker};

use account::{CommandOutput, StepReport};
use scenario::fragment::Scope;
use scenario::{Target, Verb};
use serde::{Deserialize, Serialize};
use sim::runner::environment::{ClusterProbe, ProcessAction};
use sim::runner::{PlannedStep, RunFailure};
use world::ProcState;

use super::engine::Engine;
use super::error::{StepError, StepErrorKind, parse_json};
use super::events::{Event, EventKind};
use super::refusals;
use crate::environment::Turn;

/// The number of last lines of a failed command's output that its error quotes.
const QUOTED_LINES: usize = 20;

/// The results of steps that have all succeeded.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct StepOutcome {
    /// Always true, so that every response has this key.
    pub ok: bool,
    /// In the order of execution. A `repeat` has none of its own, but one for each of its steps and rounds.
    pub steps: Vec<StepResult>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct StepResult {
    pub verb: String,
    /// What an expectation found, the processes on which the step acted, or the members that it removed.
    pub detail: String,
    /// The end of the step, since the start of the session.
    pub at_seconds: f64,
    /// The processes on which the step acted, with references and aliases resolved.
    pub nodes: Vec<String>,
    /// The standard output of a command that has ended.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub output: Option<String>,
    /// Its standard error.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error_output: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub exit_code: Option<i32>,
}

pub(super) fn run(engine: &Engine, json: &str) -> Result<StepOutcome, StepError> {
    let fragment = parse_json(json)?;
    // The lock is not held while a long list is parsed. Names are never undefined, so the scope stays valid.
    let mut scope = scope(engine);
    let steps = fragment.steps(&engine.real.scenario, scope.clone());
    let steps =
        steps.map_err(|mistake| StepError::diagnosed(StepErrorKind::Malformed, &fragment, mistake))?;
    let mut turn = Turn::take(&engine.real);
    refusals::check(&turn.env, &fragment, &steps, &mut scope.background)
        .map_err(|refusal| StepError::diagnosed(StepErrorKind::Unsupported, &fragment, refusal))?;
    let mut results = Vec::new();
    for planned in PlannedStep::expand(&steps) {
        let (offset, verb) = (planned.step.index, planned.step.verb.word());
        results.push(execute(&mut turn, planned).map_err(|error| {
            let outcome = if error.kind == StepErrorKind::Expectation { "did not hold" } else { "failed" };
            let text = format!("{outcome}: {error}");
            engine
                .events
                .publish(|| Some(Event::new(engine.now(), "step", EventKind::Failure, Some(verb), text)));
            error.at(fragment.place(offset))
        })?);
    }
    Ok(StepOutcome { ok: true, steps: results })
}

fn scope(engine: &Engine) -> Scope {
    let (clients, core) = (engine.cluster.tap().clients(), engine.real.lock_core());
    let runner = &core.runner;
    Scope {
        aliases: runner.alias_names().cloned().collect(),
        background: core.background.clone(),
        intercepts: runner
            .observer
            .intercepts
            .iter()
            .filter_map(|(name, _)| Some(name?.to_owned()))
            .collect(),
        client_ids: clients.into_iter().map(|(_, id)| id.to_string()).collect(),
    }
}

fn execute(turn: &mut Turn<'_>, planned: PlannedStep) -> Result<StepResult, StepError> {
    if turn.env.real.inbox.is_closed() {
        return Err(RunFailure::Interrupted.into());
    }
    turn.runner.prepare(&mut turn.env, &planned)?;
    let nodes = applicable_processes(turn, &planned.step.verb)?;
    let background = planned.step.verb.as_command().and_then(|command| command.background.clone());
    let Turn { runner, env } = turn;
    let Poll::Ready(result) =
        pin!(runner.perform(env, planned)).poll(&mut Context::from_waker(Waker::noop()))
    else {
        unreachable!("the environment blocks and never suspends")
    };
    let StepReport { verb, detail, at_seconds, output, .. } =
        runner.reports.pop().expect("every step has a report");
    match background.filter(|_| result.is_ok()) {
        Some(name) => {
            env.core_mut().background.insert(name);
            env.launched.clear();
        }
        None => env.remove_launched(runner),
    }
    result.map_err(|failure| StepError { help: output.as_ref().and_then(quote), ..failure.into() })?;
    let (exit_code, (output, error_output)) = (
        output.as_ref().and_then(|output| output.exit),
        output.map(|output| (output.stdout, output.stderr)).unzip(),
    );
    Ok(StepResult {
        verb: verb.word().to_owned(),
        detail,
        at_seconds,
        nodes,
        output,
        error_output,
        exit_code,
    })
}

/// Returns what a verb does to processes, and its targets.
pub(super) fn process_action(verb: &Verb) -> Option<(ProcessAction, &[Target])> {
    Some(match verb {
        Verb::Start(targets) => (ProcessAction::Start, targets),
        Verb::Kill(targets) => (ProcessAction::Kill, targets),
        Verb::Stop(targets, _) => (ProcessAction::Stop, targets),
        Verb::Pause(targets) => (ProcessAction::Pause, targets),
        Verb::Resume(targets) => (ProcessAction::Resume, targets),
        Verb::PowerOff(targets, unsynced) => (ProcessAction::PowerOff(*unsynced), targets),
        _ => return None,
    })
}

/// Returns the processes on which a step will act. Fails unless it can act on all of them, so that it is not applied in
/// part.
fn applicable_processes(Turn { runner, env }: &Turn<'_>, verb: &Verb) -> Result<Vec<String>, StepError> {
    let Some((action, targets)) = process_action(verb) else { return Ok(Vec::new()) };
    let fail = |reason: String| StepError::failed(format!("{}: {reason}", verb.word()));
    let mut names: Vec<String> = Vec::new();
    for target in targets {
        for name in runner.resolve(env, target).map_err(|error| fail(error.to_string()))? {
            let proc = env.process(&name).ok_or_else(|| fail(format!("there is no process {name}")))?;
            let (state, is_node) = (env.process_state(proc), env.core().processes.node_name(proc).is_some());
            action.check(&name, state).map_err(|error| fail(error.to_string()))?;
            if names.contains(&name) {
                return Err(fail(format!("{name} is selected twice")));
            }
            if is_node && state == ProcState::Stopping && action != ProcessAction::Stop {
                return Err(fail(format!("{name} is shutting down, which cannot be interrupted")));
            }
            if !is_node && matches!(action, ProcessAction::PowerOff(_)) {
                return Err(fail(format!("{name} is a command, expected a node")));
            }
            names.push(name);
        }
    }
    Ok(names)
}

fn quote(output: &CommandOutput) -> Option<String> {
    let lines: Vec<&str> = output.stdout.lines().chain(output.stderr.lines()).collect();
    let last = &lines[lines.len().saturating_sub(QUOTED_LINES)..];
    (!last.is_empty()).then(|| format!("its output ends with:\n{}", last.join("\n")))
}
