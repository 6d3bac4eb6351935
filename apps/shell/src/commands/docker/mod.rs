//! Emulates `docker` and `docker compose`, with the lab's nodes as containers.
//!
//! [`SUBCOMMANDS`] lists everything that is implemented, with its options. All else is refused.
//!
//! Some things differ from Docker. `compose up` always detaches, and `logs -f` does not wait for more. Many sheets
//! presume a running cluster, so a command such as `docker stop kafka2` starts one that has not started yet. Containers
//! see the files of the lab host, and only mounts and log directories are their own. A tool in a container that is no
//! node runs on the lab host.

mod control;
mod exec;
mod list;
mod load;
mod resources;
mod run;
mod template;
mod up;

use super::call::{Call, Dispatch, Outcome};
use crate::cluster::containers::{Container, Kind};
use crate::cluster::lab::Lab;
use crate::cluster::names;
use crate::failure::Failure;
use crate::host::Host;
use crate::lang::state::{Io, Script};
use crate::options::{Args, Spec};

type Handler = fn(&mut Docker<'_>, &Args<'_>) -> Result<Outcome, Failure>;

/// The spellings of a subcommand, its options, and its implementation.
const SUBCOMMANDS: &[(&[&str], &str, Handler)] = &[
    (&["ps", "ls", "list"], "-a|--all -q|--quiet -f|--filter= --format= --no-trunc", list::ps),
    (&["inspect"], "-f|--format=", list::inspect),
    (&["logs"], "-f|--follow -n|--tail= --since=", list::logs),
    (&["start"], "", control::start),
    (&["stop"], "-t|--time|--timeout=", control::stop),
    (&["restart"], "-t|--time|--timeout=", control::restart),
    (&["kill"], "-s|--signal=", control::kill),
    (&["pause"], "", control::pause),
    (&["unpause"], "", control::unpause),
    (&["rm", "remove"], "-f|--force -v|--volumes", control::remove),
    (&["exec"], "-i|--interactive -t|--tty -d|--detach -e|--env= -u|--user= -w|--workdir=", exec::exec),
    (&["cp"], "", exec::copy),
    (&["run"], run::OPTIONS, run::run),
    (&["network ls", "network list"], "", resources::list_networks),
    (&["network create"], "-d|--driver= --attachable", resources::manage_network),
    (&["network rm"], "", resources::manage_network),
    (&["network disconnect"], "-f|--force", resources::connect),
    (&["network connect"], "", resources::connect),
    (&["volume ls", "volume list"], "-q|--quiet", resources::list_volumes),
    (&["volume create"], "", resources::create_volume),
    (&["volume rm", "volume remove"], "-f|--force", resources::remove_volumes),
    (&["pull", "image pull"], "-q|--quiet", no_images),
    (&["version", "compose version"], "", version),
    (&["compose pull", "compose build"], "-q|--quiet --no-cache --pull", no_images),
    (&["compose up"], up::OPTIONS, up::up),
    (&["compose down"], "-v|--volumes --remove-orphans -t|--timeout= --rmi=", up::down),
    (&["compose ps"], "-a|--all -q|--quiet --services --status= --filter= --format=", list::ps),
    (&["compose logs"], "-f|--follow -n|--tail= --since= --no-color --no-log-prefix", list::logs),
    (&["compose start"], "", control::start),
    (&["compose stop"], "-t|--timeout=", control::stop),
    (&["compose restart"], "-t|--timeout=", control::restart),
    (&["compose kill"], "-s|--signal=", control::kill),
    (&["compose pause"], "", control::pause),
    (&["compose unpause"], "", control::unpause),
    (&["compose rm"], "-f|--force -s|--stop -v|--volumes", control::remove),
    (
        &["compose exec"],
        "-i|--interactive -t|--tty -T|--no-TTY -d|--detach -e|--env= -u|--user= -w|--workdir= --index=",
        exec::exec,
    ),
    (&["compose cp"], "", exec::copy),
    (&["compose run"], "--rm -i|--interactive -t|--tty -T|--no-TTY --no-deps -e|--env=", run::run_service),
];

/// Options that precede the subcommand of `docker compose`.
const COMPOSE_OPTIONS: &str = "-f|--file= -p|--project-name= --env-file= --profile= -v|--version";

/// One docker command.
struct Docker<'a> {
    host: &'a mut Host,
    script: &'a mut Script,
    io: &'a Io,
    dispatch: Dispatch,
    /// The subcommand as it is spelled in [`SUBCOMMANDS`].
    subcommand: &'a str,
    /// The options of `docker compose`; `None` for plain `docker`.
    compose: Option<&'a Args<'a>>,
}

pub fn docker(call: &mut Call<'_>, dispatch: Dispatch) -> Result<Outcome, Failure> {
    if call.script.env.container.is_some() {
        call.note("a container has no docker; running this on the lab host, as in another terminal");
    }
    let is_compose = call.name.ends_with("-compose") || call.argument() == "compose";
    let words = &call.words[if call.argument() == "compose" { 2 } else { 1 }..];
    let spec = if is_compose {
        Spec::new("docker compose", COMPOSE_OPTIONS)
    } else {
        Spec::new("docker", "-v|--version")
    };
    let global = spec.options_first().parse(words)?;
    let (subcommand, rest) = match (is_compose, &global.operands[..]) {
        _ if global.has("--version") => ("version".to_owned(), &[][..]),
        (true, [verb, rest @ ..]) => (format!("compose {verb}"), rest),
        (false, [group @ ("network" | "volume" | "image"), verb, rest @ ..]) => {
            (format!("{group} {verb}"), rest)
        }
        (false, ["container", verb, rest @ ..] | [verb, rest @ ..]) => ((*verb).to_owned(), rest),
        (_, []) => return Err(format!("docker: missing command\n  = help: {}", supported(is_compose)).into()),
    };
    let name = format!("docker {subcommand}");
    let Some((_, options, handler)) =
        SUBCOMMANDS.iter().find(|(names, ..)| names.contains(&subcommand.as_str()))
    else {
        return Err(Failure::refused(format!(
            "{name} is not supported in this shell\n  = help: {}",
            supported(is_compose)
        )));
    };
    let spec = Spec::new(&name, options);
    let runs_command = subcommand.ends_with("exec") || subcommand.ends_with("run");
    let args = if runs_command { spec.options_first() } else { spec }.parse(rest)?;
    let compose = is_compose.then_some(&global);
    let mut docker = Docker {
        host: call.host,
        script: call.script,
        io: call.io,
        dispatch,
        subcommand: &subcommand,
        compose,
    };
    // Images are often pulled before the first `up` has made a project that of the lab.
    let is_preparation =
        ["compose pull", "compose build"].contains(&docker.subcommand) && docker.host.lab.is_none();
    if is_compose && !is_preparation && !["compose up", "compose version"].contains(&docker.subcommand) {
        load::check_project(&docker)?;
    }
    handler(&mut docker, &args)
}

fn supported(is_compose: bool) -> String {
    let names = SUBCOMMANDS.iter().map(|(names, ..)| names[0]);
    let names = names.filter(|name| name.starts_with("compose ") == is_compose);
    let names: Vec<&str> = names.map(|name| name.trim_start_matches("compose ")).collect();
    format!("the supported commands are {}", names.join(", "))
}

fn no_images(docker: &mut Docker<'_>, _: &Args<'_>) -> Result<Outcome, Failure> {
    docker.note("nothing to do: the lab's nodes need no images");
    Ok(Outcome::Ended(0))
}

fn version(docker: &mut Docker<'_>, _: &Args<'_>) -> Result<Outcome, Failure> {
    Ok(docker.print("Docker and Docker Compose, emulated by Highwater's shell\n"))
}

impl Docker<'_> {
    fn note(&mut self, text: &str) {
        self.host.note_to(&self.io.err, text);
    }

    fn print(&mut self, text: &str) -> Outcome {
        self.host.write(&self.io.out, text);
        Outcome::Ended(0)
    }

    /// Returns the containers that a name denotes, whether they exist at the moment or not. Naming one starts
    /// the cluster, as any command that needs it does.
    fn named(&mut self, name: &str) -> Result<Vec<Container>, String> {
        let is_compose = self.compose.is_some();
        find(self.host.lab()?, name, is_compose)
    }

    /// Like [`Docker::named`], for a command that fails unless the container exists.
    fn existing(&mut self, name: &str) -> Result<Vec<Container>, String> {
        if let Some(lab) = self.unstarted_lab(name)? {
            check_exists(&lab, &find(&lab, name, self.compose.is_some())?[0])?;
        }
        self.named(name)
    }

    /// Returns a cluster without containers in which to look a name up, if that name must not start the cluster.
    ///
    /// Many sheets presume a running cluster, so `docker stop kafka2` starts one first. But that is wrong after
    /// `docker compose down`, and for a name that is not part of the cluster.
    fn unstarted_lab(&self, name: &str) -> Result<Option<Lab>, String> {
        if self.host.lab.is_some() {
            return Ok(None);
        }

        let mut lab = Lab::start(&self.host.setup, false)?;
        let found = find(&lab, name, self.compose.is_some())?;
        if !self.host.is_taken_down && found.iter().any(|container| container.kind != Kind::Absent) {
            return Ok(None);
        }

        for container in &mut lab.containers {
            container.state.removed = true;
        }
        Ok(Some(lab))
    }
}

/// Returns the containers that a name denotes, which are at least one.
fn find(lab: &Lab, name: &str, is_compose: bool) -> Result<Vec<Container>, String> {
    let found: Vec<Container> = match (lab.has_container_names(), lab.named_cluster(name)) {
        (true, _) if is_compose => {
            lab.containers.iter().filter(|c| c.service.name == name).cloned().collect()
        }
        (false, Some(cluster)) => {
            cluster.nodes.iter().filter_map(|n| lab.container_of(&n.name)).cloned().collect()
        }
        _ => lab.find_container(name).cloned().into_iter().collect(),
    };
    if found.is_empty() { Err(unknown(lab, name, is_compose)) } else { Ok(found) }
}

fn unknown(lab: &Lab, name: &str, is_compose: bool) -> String {
    let error = if is_compose { "no such service" } else { "Error response from daemon: No such container" };
    if names::is_auxiliary(name) && lab.project().services.is_empty() {
        return format!("{error}: {name}\n  = note: it is not part of this lab, which runs only Kafka");
    }
    let listed = lab.containers.iter().filter(|c| !matches!(c.kind, Kind::Absent | Kind::AddedController));
    let listed = listed.filter(|container| is_compose || lab.exists(container));
    let mut known: Vec<&str> =
        listed.map(|c| if is_compose { &c.service.name } else { &c.name }.as_str()).collect();
    known.dedup();
    match known.is_empty() {
        true => format!("{error}: {name}\n  = help: start the cluster with docker compose up -d"),
        false => format!(
            "{error}: {name}\n  = help: the {} are {}",
            if is_compose { "services" } else { "containers" },
            known.join(", ")
        ),
    }
}

fn absent(container: &Container) -> String {
    format!("{} is not part of this lab, which runs only Kafka", container.service.name)
}

fn check_exists(lab: &Lab, container: &Container) -> Result<(), String> {
    match container.kind {
        Kind::Absent => Err(format!("  = note: {}", absent(container))),
        _ if lab.exists(container) => Ok(()),
        _ => Err(format!(
            "Error response from daemon: No such container: {}\n  = help: docker compose up -d {}",
            container.name, container.service.name
        )),
    }
}

fn check_running(lab: &Lab, container: &Container) -> Result<(), String> {
    check_exists(lab, container)?;
    let name = &container.name;
    match lab.is_down(&container.process) {
        true => Err(format!(
            "Error response from daemon: container {name} is not running\n  = help: docker start {name}"
        )),
        false => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use crate::Shell;

    #[test]
    fn every_subcommand_refuses_an_unknown_option() {
        let mut shell = Shell::new(None, 7);
        for name in super::SUBCOMMANDS.iter().flat_map(|(names, ..)| *names) {
            let text = shell.line(&format!("docker {name} --colour broker-1")).text;
            assert!(text.starts_with(&format!("docker {name}: option --colour is not supported")), "{text}");
            assert_eq!(shell.status(), 1);
        }
        assert_eq!(shell.prompt(), "$ ");
    }
}
