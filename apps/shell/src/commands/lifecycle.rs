//! Starts, signals and removes nodes and clients, and ends what runs in a container together with it.

use scenario::Placement;
use world::{ProcId, ProcState};

use super::call::{Call, Outcome};
use crate::cluster::lab::Lab;
use crate::cluster::step::SessionStep;
use crate::failure::Failure;
use crate::host::Host;
use crate::host::plan::{Action, Plan, Signal};
use crate::host::task::Body;
use crate::lang::state::{Io, ShellEnv, State, TaskId};
use crate::options::Spec;

/// The time that a client gets to close before it is killed, in nanoseconds.
const GRACE_PERIOD: u64 = 10_000_000_000;

/// Interval at which a shutdown is checked, in nanoseconds.
const POLL_INTERVAL: u64 = 50_000_000;

/// The exit status of a process after SIGKILL.
pub const KILLED: i32 = 137;

/// Parses the name or Linux number of a signal.
pub fn parse_signal(word: &str) -> Result<Signal, Failure> {
    let name = word.to_uppercase();
    match name.strip_prefix("SIG").unwrap_or(&name) {
        "0" => Ok(Signal::Probe),
        "HUP" | "1" | "INT" | "2" | "TERM" | "15" => Ok(Signal::Terminate),
        "KILL" | "9" => Ok(Signal::Kill),
        "STOP" | "19" | "TSTP" | "20" => Ok(Signal::Stop),
        "CONT" | "18" => Ok(Signal::Continue),
        _ => Err(Failure::refused(format!(
            "signal {word} is not supported in this shell\n  = help: the signals are 0, HUP, INT, KILL, TERM, CONT, STOP and TSTP"
        ))),
    }
}

/// Executes a plan, as a task of its own if it has to wait.
pub fn run(host: &mut Host, io: &Io, mut plan: Plan) -> Outcome {
    match resume(host, io, &mut plan) {
        State::Ended(status) => Outcome::Ended(status),
        _ => Outcome::Runs(Body::Stopping(plan)),
    }
}

/// Executes the actions of a plan until one has to wait.
pub fn resume(host: &mut Host, io: &Io, plan: &mut Plan) -> State {
    while let Some(action) = plan.actions.pop_front() {
        if let (Action::AwaitExit(names, timeout), Some(lab)) = (&action, &host.lab) {
            let deadline = *plan.deadline.get_or_insert(lab.now().saturating_add(*timeout));
            if lab.now() < deadline && names.iter().any(|name| !lab.is_down(name)) {
                plan.actions.push_front(action);
                return State::Sleeping((lab.now() + POLL_INTERVAL).min(deadline));
            }
            plan.deadline = None;
        }
        if let Err(reason) = execute(host, io, action) {
            host.write(&io.err, &format!("{reason}\n"));
            return State::Ended(1);
        }
        end_orphans(host);
    }
    State::Ended(plan.status)
}

fn execute(host: &mut Host, io: &Io, action: Action) -> Result<(), String> {
    match action {
        Action::Print(text) => _ = host.write(&io.out, &text),
        Action::PrintError(text) => _ = host.write(&io.err, &text),
        Action::Fail(reason) => host.report(io, reason),
        Action::Note(text) => host.note_to(&io.err, &text),
        Action::AwaitExit(..) => {}
        Action::Step(step) => host.play_step(step)?,
        Action::Signal(name, signal) => send(host.lab()?, &name, signal)?,
        Action::Start(node, Some(settings)) if host.lab()?.is_down(&node) => {
            for note in host.lab()?.start_with(&node, &settings).map_err(|why| why.message)? {
                host.note_to(&io.err, &note);
            }
        }
        Action::Start(name, _) => host.lab()?.start_process(&name)?,
        Action::AwaitReady(node) => {
            let lab = host.lab()?;
            if !lab.await_ready(&node) {
                return Err(format!("{} has not become ready; see `status`", lab.display_name(&node)));
            }
        }
        Action::Remove(name) => {
            let lab = host.lab()?;
            // A new container is connected again.
            lab.set_connected(&name, true)?;
            lab.update_container(&name, |state| state.removed = true);
        }
        Action::Erase(node) => host.lab()?.erase(&node)?,
    }
    Ok(())
}

/// Sends a signal to the running processes of a node, client or tool. It does not wait for their exit.
pub fn send(lab: &mut Lab, name: &str, signal: Signal) -> Result<(), String> {
    let is_affected = |lab: &Lab, process: &str| match (signal, lab.node_state(process)) {
        (_, ProcState::Down | ProcState::Halted) | (Signal::Stop, ProcState::Paused) => false,
        (Signal::Continue, state) => state == ProcState::Paused,
        _ => true,
    };
    for process in lab.processes_where(name, is_affected) {
        lab.play(match signal {
            Signal::Probe => continue,
            Signal::Terminate => SessionStep::Stop(process, false),
            Signal::Kill => SessionStep::Kill(process),
            Signal::Stop => SessionStep::Pause(process),
            Signal::Continue => SessionStep::Resume(process),
        })?;
    }
    Ok(())
}

/// Adds the note that a killed broker is not noticed at once, if any of these is a broker.
pub fn note_fencing(plan: &mut Plan, lab: &Lab, names: &[String]) {
    if let Some(broker) = names.iter().find(|name| lab.brokers().contains(&name.as_str())) {
        let timeout = lab.session_timeout_ms(broker);
        let (seconds, wait) = (timeout as f64 / 1e3, timeout / 1_000 + 1);
        plan.note(&format!(
            "the controller fences the broker after {seconds} s without a heartbeat; try `wait {wait}s`"
        ));
    }
}

/// `move CLIENT CLUSTER [TOPIC…]`: restarts a client of the scenario against another cluster.
pub fn move_client(call: &mut Call<'_>) -> Result<Outcome, Failure> {
    let args = Spec::new("move", "").parse(&call.words[1..])?;
    let [name, cluster, topics @ ..] = &args.operands[..] else {
        return Err("move: expected a client and a cluster, as in: move billing dc2".into());
    };
    let lab = call.host.lab()?;
    let id = lab.named_cluster(cluster).ok_or_else(|| format!("move: there is no cluster {cluster}"))?.id;
    let topics = (!topics.is_empty()).then(|| topics.iter().map(|topic| (*topic).to_owned()).collect());
    let (placement, name) = (Placement { cluster: id, topics }, (*name).to_owned());
    let client = lab.view().and_then(|view| view.runner.scenario.clients.iter().find(|c| c.name == name));
    placement.check(&name, client).map_err(|error| format!("move: {error}"))?;
    let mut plan = Plan::default();
    plan.terminate(std::slice::from_ref(&name), GRACE_PERIOD);
    plan.push(Action::Signal(name.clone(), Signal::Kill));
    plan.push(Action::Step(SessionStep::Move(name, (*cluster).to_owned(), placement)));
    Ok(run(call.host, call.io, plan))
}

/// Returns the tools that run in a node's container.
pub fn tools_in(host: &Host, node: &str) -> Vec<ProcId> {
    let tools = host.tasks.values().filter_map(|task| match &task.body {
        Body::Tool(tool) if tool.on.as_deref() == Some(node) => tool.proc,
        _ => None,
    });
    tools.collect()
}

/// Kills the tools, scripts and shells in containers whose node has exited.
pub fn end_orphans(host: &mut Host) {
    let Some(lab) = &mut host.lab else { return };
    let is_orphan = |lab: &Lab, env: &ShellEnv| env.container.as_ref().is_some_and(|node| lab.is_down(node));
    let leave = |lab: &Lab, env: &mut ShellEnv| {
        while is_orphan(lab, env) {
            env.leave();
        }
    };
    // A shell that stops its own container first completes that command. A plan is not in the table while it runs.
    let is_plan = |id: &TaskId| host.tasks.get(id).is_none_or(|task| matches!(task.body, Body::Stopping(_)));
    let has_plan = |state: &State| matches!(state, State::Waiting(ids) if ids.iter().any(is_plan));
    let busy: Vec<TaskId> =
        host.tasks.values().filter(|task| has_plan(&task.state)).map(|task| task.job).collect();
    let mut errors = Vec::new();
    for task in host.tasks.values_mut().filter(|task| !matches!(task.state, State::Ended(_))) {
        match &mut task.body {
            Body::Tool(tool) if tool.on.as_ref().is_some_and(|node| lab.is_down(node)) => {
                if let Some(name) = tool.proc.map(|proc| lab.name(proc)) {
                    errors.extend(send(lab, &name, Signal::Kill).err());
                }
            }
            Body::Script(script) if is_orphan(lab, &script.env) && !busy.contains(&task.job) => {
                leave(lab, &mut script.env);
                script.frames.clear();
                script.status = KILLED;
                task.state = State::Ready;
            }
            _ => {}
        }
    }
    for tab in &mut host.tabs {
        leave(lab, &mut tab.env);
    }
    errors.iter().for_each(|error| host.note(error));
}
