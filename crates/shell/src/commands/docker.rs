//! Emulates `docker` and `docker compose`, with the lab's nodes as containers.

use sim::world::ProcState;

use super::call::{Dispatch, Outcome, fail};
use crate::cluster::lab::Lab;
use crate::cluster::names;
use crate::cluster::step::SessionStep;
use crate::host::Host;
use crate::host::task::Body;
use crate::lang::state::{Io, Script, ShellEnv, State};
use crate::tutorial::unsupported;
use crate::words::kafka_tool;

/// Time after which `docker stop` sends SIGKILL, in nanoseconds.
const STOP_GRACE_PERIOD: u64 = 10_000_000_000;

/// Long options that take a value.
const VALUE_OPTIONS: [&str; 35] = [
    "--file",
    "--project-name",
    "--env-file",
    "--profile",
    "--timeout",
    "--time",
    "--signal",
    "--env",
    "--user",
    "--workdir",
    "--index",
    "--tail",
    "--since",
    "--until",
    "--network",
    "--net",
    "--scale",
    "--format",
    "--filter",
    "--name",
    "--volume",
    "--hostname",
    "--publish",
    "--link",
    "--add-host",
    "--restart",
    "--ip",
    "--platform",
    "--memory",
    "--cpus",
    "--entrypoint",
    "--mount",
    "--label",
    "--pull",
    "--context",
];

/// Returns the short options that take a value. They depend on the subcommand: `-t` is a timeout for `stop`
/// but a TTY for `exec`.
fn short_value_options(verb: &str) -> &'static str {
    match verb {
        "" => "fpHc",
        "exec" => "euw",
        "run" | "create" => "euwpvhmlc",
        "stop" | "restart" | "up" | "down" => "ts",
        "kill" => "s",
        "logs" => "n",
        "ps" => "fn",
        _ => "",
    }
}

/// A parsed docker command line.
struct DockerCommand<'a> {
    /// The subcommand, such as `stop` or `exec`.
    verb: &'a str,
    /// True for `docker compose`.
    compose: bool,
    /// The options before the first argument.
    options: Vec<&'a str>,
    rest: &'a [String],
}

fn parsed(words: &[String]) -> DockerCommand<'_> {
    let compose = words[0] == "docker-compose" || words.get(1).is_some_and(|word| word == "compose");
    let rest = &words[if words[0] == "docker-compose" || !compose { 1 } else { 2 }..];
    let (_, rest) = options("", rest);
    // `docker container stop` is `docker stop`.
    let rest = if rest.first().is_some_and(|word| word == "container") { &rest[1..] } else { rest };
    let Some((verb, rest)) = rest.split_first() else {
        return DockerCommand { verb: "", compose, options: Vec::new(), rest };
    };
    let (options, rest) = options(verb, rest);
    DockerCommand { verb, compose, options, rest }
}

fn options<'a>(verb: &str, words: &'a [String]) -> (Vec<&'a str>, &'a [String]) {
    let letters = short_value_options(verb);
    let has_value = |word: &str| match word.strip_prefix('-') {
        // In `-itp 9092:9092`, only the last letter can take a value.
        Some(short) if !short.starts_with('-') => short.ends_with(|c| letters.contains(c)),
        _ => VALUE_OPTIONS.contains(&word),
    };
    let mut index = 0;
    while let Some(word) = words.get(index).filter(|word| word.starts_with('-')) {
        index += if has_value(word) { 2 } else { 1 };
    }
    let (options, rest) = words.split_at(index.min(words.len()));
    (options.iter().map(String::as_str).collect(), rest)
}

/// A docker command.
pub fn docker(
    host: &mut Host,
    script: &mut Script,
    io: &Io,
    words: &[String],
    dispatch: Dispatch,
) -> Outcome {
    let line = parsed(words);
    match line.verb {
        "up" | "create" => up(host, io, &line),
        "scale" => {
            host.write(
                &io.err,
                "  = note: the size of the cluster is fixed by its compose file or scenario; see `status`\n",
            );
            up(host, io, &DockerCommand { verb: "up", rest: &[], ..line })
        }
        "down" | "rm" if line.compose => down(host, io),
        "exec" => exec(host, script, io, &line, dispatch),
        "run" => run_image(host, script, io, &line, dispatch),
        "ps" | "ls" | "list" | "images" | "top" | "stats" => {
            let text = containers(host, &line);
            host.write(&io.out, &text);
            Outcome::Ended(0)
        }
        "logs" => logs(host, io, &line),
        "stop" | "kill" | "start" | "restart" | "pause" | "unpause" => change(host, io, &line),
        // Removing a running container by force kills it.
        "rm" if line.options.iter().any(|o| *o == "--force" || (!o.starts_with("--") && o.contains('f'))) => {
            change(host, io, &DockerCommand { verb: "kill", ..line })
        }
        "inspect" | "port" | "attach" | "cp" | "diff" => {
            let text = "  = note: not supported; use `status` to see the nodes and `docker exec NODE ls` to see their disks\n";
            host.write(&io.err, text);
            Outcome::Ended(0)
        }
        "pull" | "build" | "network" | "volume" | "login" | "info" | "version" | "config" | "rm"
        | "image" | "system" => {
            host.write(&io.err, "  = note: nothing to do: the lab's nodes need no images\n");
            Outcome::Ended(0)
        }
        verb => {
            let tool = if line.compose { "docker compose" } else { "docker" };
            let known = "up, down, stop, start, kill, restart, pause, unpause, ps, logs, exec";
            let problem = if verb.is_empty() {
                "missing command".to_owned()
            } else {
                format!("unknown command: {tool} {verb}")
            };
            host.write(&io.err, &format!("{problem}\n  = help: the supported {tool} commands are {known}\n"));
            Outcome::Ended(1)
        }
    }
}

fn up(host: &mut Host, io: &Io, line: &DockerCommand<'_>) -> Outcome {
    let is_new = host.lab.is_none();
    let nodes = match host.lab() {
        Ok(_) => match targets(host, line) {
            Ok(nodes) => nodes,
            Err(reason) => return fail(host, io, &reason),
        },
        Err(reason) => return fail(host, io, &reason),
    };
    for node in nodes {
        let is_running = host.lab.as_ref().is_some_and(|lab| !is_down(lab, &node));
        let shown = host.lab.as_ref().map_or(node.clone(), |lab| lab.display_name(&node));
        let text = if is_new || !is_running { "Started" } else { "Running" };
        if !is_running && let Err(reason) = host.play_step(SessionStep::Start(node.clone())) {
            return fail(host, io, &reason);
        }
        host.write(&io.err, &format!(" Container {shown}  {text}\n"));
    }
    Outcome::Ended(0)
}

fn down(host: &mut Host, io: &Io) -> Outcome {
    let Some(lab) = host.lab.take() else { return Outcome::Ended(0) };
    for node in lab.nodes().iter().filter(|node| !lab.spare.contains(&node.name)) {
        host.write(&io.err, &format!(" Container {}  Removed\n", lab.display_name(&node.name)));
    }
    let ids: Vec<_> = host.tasks.iter().filter(|(_, task)| !matches!(task.body, Body::Script(_))).collect();
    let jobs: Vec<_> = ids.into_iter().map(|(_, task)| task.job).collect();
    host.tasks.retain(|_, task| !jobs.contains(&task.job));
    host.tabs.iter_mut().for_each(|tab| tab.foreground = None);
    Outcome::Ended(0)
}

/// Returns the nodes named on the command line. A compose command without names applies to all nodes in use.
fn targets(host: &Host, line: &DockerCommand<'_>) -> Result<Vec<String>, String> {
    let Some(lab) = &host.lab else {
        return Err(
            "no container is running\n  = help: start the cluster with docker compose up -d".to_owned()
        );
    };
    // Brokers come first: they need a controller for a controlled shutdown.
    let mut all: Vec<_> = lab.nodes().iter().filter(|node| !lab.spare.contains(&node.name)).collect();
    all.sort_by_key(|node| !node.broker);
    let names = all.iter().map(|node| node.name.clone());
    if line.rest.is_empty() && line.compose {
        return Ok(names.collect());
    }
    if line.rest.is_empty() {
        return Err(format!("\"docker {}\" requires at least 1 argument.", line.verb));
    }
    let find = |name: &String| {
        let by_id =
            || all.iter().find(|node| name.len() >= 3 && container_id(&node.name).starts_with(name.as_str()));
        let found = names::node(lab, name).or_else(|| by_id().map(|node| node.name.clone()));
        found.ok_or_else(|| {
            let error = if line.compose {
                "no such service"
            } else {
                "Error response from daemon: No such container"
            };
            if names::is_auxiliary(name) {
                return format!(
                    "{error}: {name}\n  = note: it is not part of this lab, which runs only Kafka"
                );
            }
            let known: Vec<String> = names.clone().map(|node| lab.display_name(&node)).collect();
            format!("{error}: {name}\n  = help: the containers are {}", known.join(", "))
        })
    };
    line.rest.iter().map(find).collect()
}

fn change(host: &mut Host, io: &Io, line: &DockerCommand<'_>) -> Outcome {
    // Naming a node starts the cluster. A bare `docker compose stop` does not, since there would be nothing
    // to stop.
    if let Some(Err(reason)) = line.rest.first().map(|_| host.lab().map(|_| ())) {
        return fail(host, io, &reason);
    }
    let nodes = match targets(host, line) {
        Ok(nodes) => nodes,
        Err(reason) => return fail(host, io, &reason),
    };
    let graceful = line
        .options
        .iter()
        .any(|o| ["TERM", "SIGTERM", "INT", "SIGINT", "15"].iter().any(|s| o.ends_with(s)));
    let mut stopping = Vec::new();
    for (index, node) in nodes.iter().enumerate() {
        let Some(lab) = &host.lab else { break };
        let (down, paused) = (is_down(lab, node), lab.node_state(node) == ProcState::Paused);
        let shown = line.rest.get(index).unwrap_or(node);
        let result = match line.verb {
            "kill" if down => Err(format!("Error response from daemon: container {shown} is not running")),
            "kill" if !graceful => host.play_step(SessionStep::Kill(node.clone())),
            "pause" if down => Err(format!("Error response from daemon: container {shown} is not running")),
            "pause" if paused => {
                Err(format!("Error response from daemon: Container {shown} is already paused"))
            }
            "pause" => host.play_step(SessionStep::Pause(node.clone())),
            "unpause" if !paused => {
                Err(format!("Error response from daemon: Container {shown} is not paused"))
            }
            "unpause" => host.play_step(SessionStep::Resume(node.clone())),
            "start" | "restart" if down => host.play_step(SessionStep::Start(node.clone())),
            "start" => Ok(()),
            _ if down => Ok(()),
            _ => {
                stopping.push(node.clone());
                host.play_step(SessionStep::Stop(node.clone(), false))
            }
        };
        if let Err(reason) = result {
            return fail(host, io, &reason);
        }
        match line.compose {
            true => {
                let shown = host.lab.as_ref().map_or(node.clone(), |lab| lab.display_name(node));
                host.write(&io.err, &format!(" Container {shown}  {}\n", past_tense(line.verb)))
            }
            false => host.write(&io.out, &format!("{shown}\n")),
        };
    }
    let is_broker =
        |lab: &Lab| nodes.iter().any(|node| lab.nodes().iter().any(|n| n.broker && n.name == *node));
    if line.verb == "kill" && !graceful && host.lab.as_ref().is_some_and(is_broker) {
        host.write(
            &io.err,
            "  = note: the controller fences the broker after 9 s without a heartbeat; try `wait 10s`\n",
        );
    }
    match stopping.is_empty() {
        true => Outcome::Ended(0),
        false => {
            Outcome::Runs(Body::Stopping(stopping, host.now() + STOP_GRACE_PERIOD, line.verb == "restart"))
        }
    }
}

fn exec(
    host: &mut Host,
    script: &mut Script,
    io: &Io,
    line: &DockerCommand<'_>,
    dispatch: Dispatch,
) -> Outcome {
    let Some((name, command)) = line.rest.split_first().filter(|(_, command)| !command.is_empty()) else {
        return fail(host, io, "\"docker exec\" requires at least 2 arguments: a container and a command");
    };
    if let Err(reason) = host.lab().map(|_| ()) {
        return fail(host, io, &reason);
    }
    if names::has_tools(name) && host.lab.as_ref().is_some_and(|lab| names::node(lab, name).is_none()) {
        return exec_in_auxiliary(host, script, io, name, command, dispatch);
    }
    let name = std::slice::from_ref(name);
    let node = match targets(
        host,
        &DockerCommand { verb: "exec", compose: line.compose, options: Vec::new(), rest: name },
    ) {
        Ok(mut nodes) => nodes.remove(0),
        Err(reason) => return fail(host, io, &reason),
    };
    match host.lab.as_ref().map(|lab| lab.node_state(&node)) {
        Some(ProcState::Down | ProcState::Halted) => {
            let error = format!("Error response from daemon: container {} is not running", name[0]);
            return fail(host, io, &format!("{error}\n  = help: docker start {node}"));
        }
        Some(ProcState::Paused) => {
            let error = format!("Error response from daemon: Container {} is paused", name[0]);
            return fail(host, io, &format!("{error}, unpause the container before exec"));
        }
        _ => {}
    }
    let env = ShellEnv { container: Some(node), ..script.env.clone() };
    let shell = command[0].rsplit('/').next().unwrap_or_default();
    if ["bash", "sh"].contains(&shell) && command.len() == 1 {
        script.env.enter(env.container);
        return Outcome::Ended(0);
    }
    let mut inside = Script { env, ..Script::default() };
    dispatch(host, &mut inside, io, command.to_vec())
}

/// Handles `docker exec` in an auxiliary container, which the lab does not have. Shells and Kafka tools run
/// on the lab host instead.
fn exec_in_auxiliary(
    host: &mut Host,
    script: &mut Script,
    io: &Io,
    name: &str,
    command: &[String],
    dispatch: Dispatch,
) -> Outcome {
    let shell = command[0].rsplit('/').next().unwrap_or_default();
    let is_shell = ["bash", "sh"].contains(&shell);
    let mut translated = command.to_vec();
    unsupported::translate_legacy_command(&mut translated);
    let is_tool = kafka_tool(&translated[0]).is_some() || ["kcat", "kafkacat"].contains(&shell);
    let text = match is_shell || is_tool {
        true => format!("  = note: {name} is not part of this lab; running on the lab host instead\n"),
        false => format!(
            "Error response from daemon: No such container: {name}\n  = note: it is not part of this lab, which runs only Kafka\n"
        ),
    };
    host.write(&io.err, &text);
    if is_shell && command.len() == 1 {
        script.env.enter(None);
        return Outcome::Ended(0);
    }
    if !is_shell && !is_tool {
        return Outcome::Ended(1);
    }
    let env = ShellEnv { container: None, ..script.env.clone() };
    let mut inside = Script { env, ..Script::default() };
    dispatch(host, &mut inside, io, translated)
}

/// `docker run IMAGE`: a broker image starts the cluster, and a tool runs on the lab host.
fn run_image(
    host: &mut Host,
    script: &mut Script,
    io: &Io,
    line: &DockerCommand<'_>,
    dispatch: Dispatch,
) -> Outcome {
    let image = line.rest.first().map_or("", String::as_str);
    if image.contains("kcat") || image.contains("kafkacat") {
        let words = line.rest[1..].iter().skip_while(|word| ["kcat", "kafkacat"].contains(&word.as_str()));
        let words = std::iter::once("kcat".to_owned()).chain(words.cloned());
        return dispatch(host, script, io, words.collect());
    }
    let is_tool = |word: &String| kafka_tool(word).is_some();
    if let Some(index) = line.rest.iter().position(is_tool) {
        return dispatch(host, script, io, line.rest[index..].to_vec());
    }
    if !image.contains("kafka") {
        let what = if image.is_empty() { "missing image name" } else { "only Kafka runs in this lab" };
        return fail(host, io, &format!("  = note: {what}"));
    }
    let all = DockerCommand { verb: "up", compose: true, options: Vec::new(), rest: &[] };
    let outcome = up(host, io, &all);
    let name = line.options.iter().zip(line.options.iter().skip(1)).find(|(option, _)| **option == "--name");
    let name =
        name.map(|(_, name)| *name).or_else(|| line.options.iter().find_map(|o| o.strip_prefix("--name=")));
    if let (Some(name), Some(lab)) = (name, &mut host.lab)
        && names::node(lab, name).is_none()
    {
        // Container names are assigned to the brokers in order.
        let free =
            lab.brokers().into_iter().find(|node| !lab.container_names.values().any(|known| known == node));
        if let Some(node) = free.map(str::to_owned) {
            lab.container_names.insert(name.to_lowercase().replace('_', "-"), node);
        }
    }
    outcome
}

fn logs(host: &mut Host, io: &Io, line: &DockerCommand<'_>) -> Outcome {
    let nodes = match targets(host, line) {
        Ok(nodes) => nodes,
        Err(reason) => return fail(host, io, &reason),
    };
    let entries = host.lab.as_ref().map_or(&[][..], Lab::timeline);
    let node_entries = entries.iter().filter(|entry| nodes.contains(&entry.actor));
    // Lab sheets search for this line to check that a server is ready.
    let started = |node: &String| {
        let id = node.strip_prefix("broker-")?;
        let text =
            format!("[KafkaRaftServer nodeId={id}] Kafka Server started (kafka.server.KafkaRaftServer)");
        Some(format!("{node}  | {:8.3}s  {text}\n", 0.0))
    };
    let mut text: String = nodes.iter().filter_map(started).collect();
    let log_lines: String =
        node_entries.map(|e| format!("{}  | {:8.3}s  {}\n", e.actor, e.at_seconds, e.text)).collect();
    text.push_str(&log_lines);
    let tail = line.options.iter().zip(line.options.iter().skip(1));
    let tail =
        tail.filter(|(option, _)| ["--tail", "-n"].contains(*option)).find_map(|(_, n)| n.parse().ok());
    let skipped = text.lines().count().saturating_sub(tail.unwrap_or(usize::MAX));
    let text: String = text.split_inclusive('\n').skip(skipped).collect();
    host.write(&io.out, &text);
    Outcome::Ended(0)
}

fn containers(host: &Host, line: &DockerCommand<'_>) -> String {
    let mut text = format!("{:<14} {:<20} {:<14} {}\n", "CONTAINER ID", "IMAGE", "STATUS", "NAMES");
    let has = |letter: char, long: &str| {
        let is_short = |option: &str| option.starts_with('-') && !option.starts_with("--");
        line.options.iter().any(|option| *option == long || (is_short(option) && option.contains(letter)))
    };
    let (all, only_ids) = (has('a', "--all"), has('q', "--quiet"));
    if only_ids {
        text.clear();
    }
    let Some(lab) = &host.lab else { return text };
    for node in lab.nodes().iter().filter(|node| !lab.spare.contains(&node.name)) {
        let state = lab.node_state(&node.name);
        let status = match state {
            ProcState::Down | ProcState::Halted if !all => continue,
            ProcState::Down | ProcState::Halted => "Exited",
            ProcState::Paused => "Up (Paused)",
            _ => "Up",
        };
        let (id, name) = (container_id(&node.name), lab.display_name(&node.name));
        text.push_str(&match only_ids {
            true => format!("{id}\n"),
            false => format!("{id:<14} {:<20} {status:<14} {name}\n", "apache/kafka:4.3.1"),
        });
    }
    text
}

/// Polls nodes that are shutting down. Kills those that miss the deadline, and starts all of them again for
/// `restart`.
pub fn poll_shutdown(host: &mut Host, nodes: &[String], deadline: u64, restart: bool) -> State {
    let now = host.now();
    let Some(lab) = &host.lab else { return State::Ended(0) };
    let running: Vec<String> = nodes.iter().filter(|node| !is_down(lab, node)).cloned().collect();
    if !running.is_empty() && now < deadline {
        return State::Sleeping((now + 50_000_000).min(deadline));
    }
    let kills = running.into_iter().map(SessionStep::Kill);
    let starts = nodes.iter().filter(|_| restart).cloned().map(SessionStep::Start);
    for step in kills.chain(starts).collect::<Vec<_>>() {
        if let Err(reason) = host.play_step(step) {
            host.note(&reason);
        }
    }
    State::Ended(0)
}

/// Returns a stable container ID for a node.
fn container_id(node: &str) -> String {
    let hash = node.bytes().fold(0xcbf2_9ce4_8422_2325_u64, |container_id, b| {
        (container_id ^ u64::from(b)).wrapping_mul(0x100_0000_01b3)
    });
    format!("{hash:016x}")[..12].to_owned()
}

fn is_down(lab: &Lab, node: &str) -> bool {
    matches!(lab.node_state(node), ProcState::Down | ProcState::Halted)
}

fn past_tense(verb: &str) -> &str {
    match verb {
        "stop" => "Stopped",
        "kill" => "Killed",
        "start" | "restart" => "Started",
        "pause" => "Paused",
        _ => "Unpaused",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_end_at_the_container_name() {
        for (line, verb, rest) in [
            ("docker exec -i -t kafka bash", "exec", "kafka bash"),
            ("docker exec -it -u root kafka bash", "exec", "kafka bash"),
            ("docker logs -f --tail 5 kafka", "logs", "kafka"),
            ("docker rm -f kafka", "rm", "kafka"),
            ("docker stop -t 5 kafka", "stop", "kafka"),
            ("docker run -d --name a -p 9092:9092 -e A=b apache/kafka x", "run", "apache/kafka x"),
            ("docker run -p9092:9092 -itv a:b image", "run", "image"),
            ("docker compose -f a.yml -p lab up -d kafka", "up", "kafka"),
            ("docker-compose -f a.yml logs -f kafka", "logs", "kafka"),
        ] {
            let words: Vec<String> = line.split(' ').map(str::to_owned).collect();
            let parsed = parsed(&words);
            assert_eq!((parsed.verb, parsed.rest.join(" ").as_str()), (verb, rest), "{line}");
        }
    }
}
