//! Faults as timelines and the page write them: `kill broker-1`, `power off broker-2`, `cut shop off from all others`.

use scenario::NamedMessage;
use serde_json::json;

use super::call::{Call, Outcome};
use super::lifecycle;
use crate::cluster::lab::Lab;
use crate::cluster::step::SessionStep;
use crate::failure::Failure;
use crate::host::Host;
use crate::host::plan::{Plan, Signal};
use crate::lang::state::Sink;

const CUT_HELP: &str =
    "write `cut broker-1 off from broker-2` or `cut broker-1 off from all others`, and then `heal broker-1`";

/// A fault, a repair or a message, applied to a node, a client or a running tool.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Act {
    Kill,
    /// Begins a controlled shutdown.
    Stop,
    PowerOff,
    Pause,
    Resume,
    Start,
    /// Cuts it off from all other hosts.
    Isolate,
    /// Cuts it off from this other one.
    Cut(String),
    /// Cuts it off from all brokers and controllers, but not from clients.
    CutFromNodes,
    /// Lets its requests reach the brokers, but not their responses reach it.
    CutResponses,
    /// Makes its links to the brokers very slow.
    Slow,
    /// Ends its cuts and its slow links.
    Heal,
    /// Repairs its link to this other one.
    HealLink(String),
    /// Kills it if it runs, and empties its disk.
    Wipe,
    /// Holds its requests of this kind to other nodes.
    Hold(String),
    Release(String),
    /// Sets the `acks` of its next messages.
    Acks(String),
    /// Makes it send a message. It must be a producer that waits for `send` steps.
    Send(NamedMessage),
}

impl Act {
    /// Returns the act's entry in the history.
    pub fn describe(&self, target: &str) -> String {
        match self {
            Act::Kill => format!("kill {target}"),
            Act::Stop => format!("stop {target}"),
            Act::PowerOff => format!("power off {target}"),
            Act::Pause => format!("pause {target}"),
            Act::Resume => format!("resume {target}"),
            Act::Start => format!("start {target}"),
            Act::Isolate => format!("cut {target} off from all others"),
            Act::Cut(other) => format!("cut {target} off from {other}"),
            Act::CutFromNodes => format!("cut {target} off from the other nodes"),
            Act::Heal => format!("end the cuts of {target}"),
            Act::CutResponses => format!("cut the responses to {target}"),
            Act::Slow => format!("slow the links of {target}"),
            Act::HealLink(other) => format!("heal the link between {target} and {other}"),
            Act::Wipe => format!("wipe {target}"),
            Act::Hold(api) => format!("hold the {api} requests of {target}"),
            Act::Release(api) => format!("release the {api} requests of {target}"),
            Act::Acks(acks) => format!("{target} changes to acks={acks}"),
            Act::Send(message) => format!("{target} sends {}", message.name),
        }
    }
}

/// A command that names an act and its targets.
struct Phrase<'a> {
    /// `None` for `cut A`, which is what the shell sees of a timeline's `cut A | B`.
    act: Option<Act>,
    targets: Vec<&'a str>,
}

fn parse<'a>(words: &[&'a str]) -> Option<Phrase<'a>> {
    let (act, targets) = match words {
        ["kill", targets @ ..] => (Some(Act::Kill), targets),
        ["stop", targets @ ..] => (Some(Act::Stop), targets),
        ["power", "off", targets @ ..] | ["power-off" | "power_off", targets @ ..] => {
            (Some(Act::PowerOff), targets)
        }
        ["pause", targets @ ..] => (Some(Act::Pause), targets),
        ["resume", targets @ ..] => (Some(Act::Resume), targets),
        ["start", targets @ ..] => (Some(Act::Start), targets),
        ["cut", targets @ .., "off", "from", "all", "others"]
        | ["cut", targets @ .., "off", "from", "all"]
        | ["isolate", targets @ ..] => (Some(Act::Isolate), targets),
        ["cut", targets @ .., "off", "from", "the", "other", "nodes"] => (Some(Act::CutFromNodes), targets),
        ["cut", targets @ .., "off", "from", other] => (Some(Act::Cut((*other).to_owned())), targets),
        ["cut", "the", "responses", "to", targets @ ..] => (Some(Act::CutResponses), targets),
        ["slow", "the", "links", "of", targets @ ..] => (Some(Act::Slow), targets),
        ["wipe", targets @ ..] => (Some(Act::Wipe), targets),
        ["hold", "the", api, "requests", "of", targets @ ..] => (Some(Act::Hold((*api).to_owned())), targets),
        ["release", "the", api, "requests", "of", targets @ ..] => {
            (Some(Act::Release((*api).to_owned())), targets)
        }
        ["heal", "the", "link", "between", targets @ .., "and", other] => {
            (Some(Act::HealLink((*other).to_owned())), targets)
        }
        ["cut", targets @ ..] => (None, targets),
        ["heal", targets @ ..] | ["end", "the", "cuts", "of", targets @ ..] => (Some(Act::Heal), targets),
        _ => return None,
    };
    let targets: Vec<&str> =
        targets.iter().flat_map(|word| word.split(',')).filter(|name| !name.is_empty()).collect();
    // Options, PIDs, jobs and URLs belong to the usual `kill`, `cut` and `start`.
    let is_name = |word: &&str| word.starts_with(char::is_alphabetic) && !word.contains([':', '/']);
    (!targets.is_empty() && targets.iter().all(is_name)).then_some(Phrase { act, targets })
}

/// Returns true if the words are a fault, and not a sentence of a lab sheet such as "start the consumer".
pub fn is_fault(host: &Host, words: &[&str]) -> bool {
    let is_process = |name: &&str| {
        let has_number = name.ends_with(|c: char| c.is_ascii_digit());
        let is_declared =
            host.setup.document["clients"].get(name).is_some() || ["brokers", "controllers"].contains(name);
        has_number || is_declared || host.lab.as_ref().is_some_and(|lab| processes(lab, name).is_ok())
    };
    parse(words).is_some_and(|phrase| phrase.targets.iter().all(is_process))
}

/// Runs a command for which [`is_fault`] holds. If it fails for one target, it changes nothing.
pub fn run(call: &mut Call<'_>) -> Result<Outcome, Failure> {
    let words: Vec<&str> = call.words.iter().map(String::as_str).collect();
    let Phrase { act, targets } = parse(&words).expect("the dispatcher has recognised the command");
    let is_piped = matches!(call.io.out, Sink::Pipe(_));
    let Some(act) = act.filter(|act| !(*act == Act::Heal && is_piped)) else {
        return Err(Failure::refused(format!(
            "{}: the other side is missing; in a shell, | is a pipe\n  = help: {CUT_HELP}",
            call.name
        )));
    };
    let mut lab = call.host.lab()?.clone();
    let names = targets.iter().map(|name| processes(&lab, name)).collect::<Result<Vec<_>, _>>()?.concat();
    let acts = match &act {
        Act::Cut(other) => processes(&lab, other)?.into_iter().map(Act::Cut).collect(),
        _ => vec![act.clone()],
    };
    let steps = lab.step_count();
    for name in &names {
        if lab.container_of(name).is_some_and(|container| container.state.removed) {
            return Err(format!("the container of {name} was removed\n  = help: docker compose up -d").into());
        }
        acts.iter().try_for_each(|act| perform(&mut lab, act, name))?;
    }
    let mut plan = Plan::default();
    if lab.step_count() == steps {
        plan.fail(&format!("{}: this changes nothing now; see `status`", words.join(" ")));
    } else if matches!(act, Act::Kill | Act::PowerOff) {
        lifecycle::note_fencing(&mut plan, &lab, &names);
    } else if matches!(act, Act::Start | Act::Stop) {
        plan.note("this takes a moment; try `wait 10s`, and then `status`");
    }
    call.host.lab = Some(lab);
    lifecycle::end_orphans(call.host);
    Ok(lifecycle::run(call.host, call.io, plan))
}

/// Returns the processes of a node, a client, a tool, a container, a cluster, `brokers` or `controllers`.
pub fn processes(lab: &Lab, name: &str) -> Result<Vec<String>, String> {
    let container = lab.find_container(name).map(|container| container.process.as_str());
    if let Some(process) = [name].into_iter().chain(container).find(|name| lab.proc(name).is_some()) {
        return Ok(vec![process.to_owned()]);
    }
    let nodes = lab.nodes().into_iter().filter(|node| match name {
        "brokers" => node.broker,
        "controllers" => node.controller,
        _ => lab.cluster_of(&node.name).is_some_and(|cluster| cluster.name == name),
    });
    let instances = lab.clients().into_iter().filter(|(client, _)| client == name).flat_map(|(_, all)| all);
    let found: Vec<String> = nodes.map(|node| node.name.clone()).chain(instances).collect();
    if found.is_empty() {
        return Err(format!("there is no node or client {name}\n  = help: `status` lists the nodes"));
    }
    Ok(found)
}

/// Returns what to do instead of a command that begins like a line of a timeline, but cannot be run.
pub fn help(first_word: &str) -> Option<String> {
    let verb = match first_word {
        "stop" | "pause" | "resume" | "isolate" | "heal" => {
            return Some(format!("name nodes or clients: {first_word} broker-1"));
        }
        "power" | "power-off" | "power_off" => return Some("name a node: power off broker-1".to_owned()),
        "wipe" => return Some("name a node: wipe broker-1".to_owned()),
        "restart" => return Some("docker restart broker-1".to_owned()),
        "jam" => "cut",
        "slow" => "link",
        "keep" => "snapshot",
        // In a lab sheet these begin sentences far more often than steps.
        "send" | "show" => return None,
        "change" => "clock",
        "remove" => "remove_member",
        word => scenario::VERBS.iter().map(|verb| verb.word()).find(|verb| *verb == word)?,
    };
    Some(format!(
        "a scenario can do this: `save lab.json`, add a step \"{verb}\" to that file (docs/reference/format.md), and `highwater run` it"
    ))
}

/// Applies an act to one process, or to the nodes of `rack:NAME`.
pub fn perform_on(lab: &mut Lab, act: &Act, target: &str) -> Result<(), String> {
    let Some(rack) = target.strip_prefix("rack:") else { return perform(lab, act, target) };
    let names = |is_inside: bool| -> Vec<String> {
        let nodes = lab.nodes().into_iter().filter(|node| (node.rack.as_deref() == Some(rack)) == is_inside);
        nodes.map(|node| node.name.clone()).collect()
    };
    let inside = names(true);
    let outside = names(false);

    match act {
        _ if inside.is_empty() => Err(format!("there is no rack {rack}")),
        // The nodes of the rack still reach each other.
        Act::Isolate => lab.play_written(json!({ "cut": { "between": [inside, "rest"] } })),
        Act::CutFromNodes => lab.play_written(json!({ "cut": { "between": [inside, outside] } })),
        _ => inside.iter().try_for_each(|node| perform(lab, act, node)),
    }
}

/// Applies an act to one process.
fn perform(lab: &mut Lab, act: &Act, target: &str) -> Result<(), String> {
    let is_node = lab.cluster_of(target).is_some();
    let is_client = |name: &str| lab.clients().iter().any(|(_, all)| all.iter().any(|known| known == name));
    let other = if let Act::Cut(other) | Act::HealLink(other) = act { Some(other.as_str()) } else { None };
    for name in other.into_iter().chain([target]) {
        let is_tool = lab.cluster_of(name).is_none() && !is_client(name);
        if lab.proc(name).is_none() {
            return Err(format!("there is no node or client {name}"));
        } else if is_tool && !matches!(act, Act::Kill | Act::Stop | Act::Pause | Act::Resume) {
            return Err(format!("{name} is a command: it can only be killed, stopped, paused and resumed"));
        }
    }
    match act {
        Act::Kill => lifecycle::send(lab, target, Signal::Kill),
        Act::Stop => lifecycle::send(lab, target, Signal::Terminate),
        Act::Pause | Act::Resume => {
            let pauses = *act == Act::Pause;
            lab.update_container(target, |state| state.frozen = pauses);
            lifecycle::send(lab, target, if pauses { Signal::Stop } else { Signal::Continue })
        }
        Act::PowerOff if !is_node => Err(format!("{target} is a client: only a node can lose power")),
        // The picture shows what is not on disk, so exactly that is lost.
        Act::PowerOff if lab.is_filmed() => {
            lab.play_written(json!({ "power_off": target, "unsynced": "lost" }))
        }
        Act::PowerOff => lab.play(SessionStep::PowerOff(target.to_owned())).map(drop),
        Act::Start => lab.start_process(target),
        Act::Isolate => lab.set_connected(target, false),
        Act::Cut(other) if other == target => Err(format!("{target} cannot be cut off from itself")),
        Act::Cut(other) => lab.play(SessionStep::Cut(target.to_owned(), vec![other.clone()])).map(drop),
        Act::CutFromNodes => {
            let nodes = lab.nodes().into_iter().map(|node| node.name.clone());
            let others: Vec<String> = nodes.filter(|node| node != target).collect();
            if others.is_empty() {
                Ok(())
            } else {
                lab.play(SessionStep::Cut(target.to_owned(), others)).map(drop)
            }
        }
        Act::CutResponses => {
            let peers = lab.peers(target);
            lab.play_written(json!({ "cut": { "between": [[target], peers], "direction": "back" } }))
        }
        Act::Slow => lab.slow_links(target),
        Act::Heal => lab.heal_links(target),
        Act::HealLink(other) => lab.heal_link(target, other),
        Act::Wipe | Act::Hold(_) | Act::Release(_) if !is_node => {
            Err(format!("{target} is a client: name a broker or a controller"))
        }
        Act::Wipe => lifecycle::send(lab, target, Signal::Kill).and_then(|()| lab.erase(target)),
        Act::Hold(api) => lab.hold(target, api),
        Act::Release(api) => lab.release(target, api),
        Act::Acks(acks) => lab.play_written(json!({ "send": [], "from": target, "acks": acks })),
        Act::Send(message) => lab.play_written(send_step(target, message)),
    }
}

fn send_step(from: &str, message: &NamedMessage) -> serde_json::Value {
    let mut step = json!({ "send": *message.name, "from": from });
    if let Some(key) = message.key.as_deref() {
        step["key"] = key.into();
    }
    if let Some(partition) = message.partition {
        step["partition"] = partition.into();
    }
    if let Some(acks) = message.acks {
        step["acks"] = acks.name().into();
    }
    step
}
