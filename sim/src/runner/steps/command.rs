//! The verbs `command` and `type`: runs a `kafka-*` tool as a client process, and checks its output.

use std::sync::Arc;

use account::{CommandOutput, StepReport, Tone};
use bytes::Bytes;
use client::Process;
use client::command::{CommandProcess, CommandSpec};
use rand_core::SeedableRng;
use scenario::{Command, Duration, LAB, LOG_DIR, NodeDef, Pattern, Step, Target, TypedInput, node_config};
use wire::sorted::SortedMap;
use world::{ClientFactory, ProcId, ProcSpec};

use crate::runner::environment::{ClusterProbe, Environment, EnvironmentError, ProcessAction};
use crate::runner::target::process_named;
use crate::runner::{RunFailure, ScenarioRunner, TargetError};

/// The exit status of a command that is stopped at its timeout: 128 + SIGTERM.
const TERMINATED: i32 = 143;

/// The reason why a `command` step does not hold.
#[derive(Debug, PartialEq, thiserror::Error)]
enum CommandError {
    #[error(transparent)]
    Target(#[from] TargetError),
    #[error("{0} has no directory id")]
    NoDirectoryId(String),
    #[error("{tool} did not end within {timeout}")]
    Timeout { tool: String, timeout: Duration },
    #[error("{pattern} is not in its {stream}")]
    Missing { pattern: String, stream: &'static str },
    #[error("{pattern} is not in its {stream} in this order")]
    OutOfOrder { pattern: String, stream: &'static str },
    #[error("it printed {pattern}, which must not appear")]
    Forbidden { pattern: String },
    #[error("it exited with {found}, expected {expected}")]
    ExitCode { found: i32, expected: i32 },
    #[error(
        "it has no exit code, expected {expected}; wait until it ends, end it with \"stop\", or remove \"exit\""
    )]
    NoExitCode { expected: i32 },
    #[error(
        "the output of a background command is checked when a scenario ends, and this step is not part of one; use \"expect\" with \"printed\""
    )]
    NeverChecked,
}

/// A command that a step has started in the background.
#[derive(Clone)]
pub(crate) struct BackgroundCommand {
    /// The label of the step.
    step: String,
    proc: ProcId,
    command: Arc<Command>,
}

/// A tool that is about to start.
pub(crate) struct Launch<'a> {
    /// A number is appended if a process has this name already.
    pub name: &'a str,
    pub host: &'a str,
    pub spec: CommandSpec,
    pub create: fn(CommandSpec, client::Rng) -> CommandProcess,
}

impl ScenarioRunner {
    /// Runs a command and checks its output. A background command is only started, and checked when the run ends.
    pub(crate) async fn command<E: Environment>(
        &mut self,
        env: &mut E,
        step: &Step,
        command: &Command,
        report: &mut StepReport,
    ) -> Result<(), RunFailure> {
        if command.background.is_some() && command.has_checks() && self.step_count() == 0 {
            return Err(RunFailure::expectation(CommandError::NeverChecked));
        }

        self.log_step(env.now(), step, command.line.clone());
        let host = command.on.as_deref().and_then(|host| self.scenario.cluster_of_node(host));
        let cluster = self
            .scenario
            .cluster_of_command(&command.words)
            .or(step.placement.as_ref().map(|placement| placement.cluster));
        self.select(cluster.or(host.map(|cluster| cluster.id)).unwrap_or(self.selected()));
        // Commands are numbered in the order of the file, so those of chaos do not count.
        self.commands += u32::from(!self.in_chaos);
        let number = if self.in_chaos { 0 } else { self.commands };
        let requested = command.background.clone().unwrap_or_else(|| format!("command-{number}"));
        let name = unused_name(env.probe(), &requested);
        let proc = self.launch_command(env, command, &name).await?;
        self.replay.add_command(proc);
        if command.background.is_some() {
            if name != requested {
                // The requested name always refers to the latest process.
                self.aliases.insert(requested, vec![name]);
            }
            if !self.in_chaos && self.step_count() > 0 {
                let command = Arc::new(command.clone());
                self.background_commands.push(BackgroundCommand { step: self.label.clone(), proc, command });
            }
            return Ok(());
        }
        let ended = self.run_until(env, command.timeout.0, |_, probe| !probe.is_alive(proc))?;
        if !ended {
            env.control(proc, ProcessAction::Stop).await.map_err(RunFailure::expectation)?;
            env.deliver_events(self);
        }
        if command.words[0] == "kafka-features" {
            self.update_features(env);
        }
        let console = self.observer.consoles.remove(&proc).unwrap_or_default();
        let exit = env.probe().exit_code(proc).unwrap_or(TERMINATED);
        let output = CommandOutput { stdout: console.stdout, stderr: console.stderr, exit: Some(exit) };
        let result = check_output(command, &output, ended);
        let secrets = &self.scenario.secrets;
        let (stdout, stderr) =
            (secrets.hide(&output.stdout).into_owned(), secrets.hide(&output.stderr).into_owned());
        let output = CommandOutput { stdout, stderr, ..output };
        for line in output.stdout.lines().chain(output.stderr.lines()) {
            self.observer.add_entry(env.now(), "", line.to_owned(), Tone::Output);
        }
        report.output = Some(output);
        result.map_err(RunFailure::expectation)
    }

    /// Checks all that the commands in the background have printed, and their exit codes.
    pub(crate) fn check_background_commands(&mut self, probe: &impl ClusterProbe) -> Result<(), RunFailure> {
        // Their output may have been the consequence of an omitted fault.
        if self.replay.has_diverged {
            return Ok(());
        }

        for BackgroundCommand { step, proc, command } in &self.background_commands {
            let subject = format!("the background command of step {step} ({})", command.words[0]);
            let console = self.observer.consoles.get(proc);
            let (stdout, stderr) = console.map_or(("", ""), |console| (&console.stdout, &console.stderr));
            // To be ended by `stop` is no failure.
            let exit = probe
                .exit_code(*proc)
                .map(|code| if (code, command.exit) == (TERMINATED, Some(0)) { 0 } else { code });
            check_patterns(command, stdout, stderr)
                .and_then(|()| command.exit.map_or(Ok(()), |expected| check_exit(exit, expected)))
                .map_err(|error| RunFailure::in_verb(&subject, error))?;

            let has_failed = |code: &i32| ![0, TERMINATED].contains(code);
            if let Some(code) = exit.filter(has_failed).filter(|_| command.exit.is_none()) {
                let advice = "To fail the run for that, add \"exit\": 0";
                self.step_warnings.push(format!("{subject} exited with {code}. {advice}"));
            }
        }
        Ok(())
    }

    /// Writes to the standard input of a background command.
    pub(crate) fn type_into<E: Environment>(
        &mut self,
        env: &mut E,
        step: &Step,
        typed: &TypedInput,
    ) -> Result<(), RunFailure> {
        self.log_step(env.now(), step, format!("type into {}: {}", typed.into, typed.text.trim_end()));
        let names = self.resolve(env.probe(), &Target::Name(typed.into.clone()))?;
        let proc = process_named(env.probe(), names.first().unwrap_or(&typed.into))?;
        let text = Some(typed.text.as_str()).filter(|text| !text.is_empty());
        feed_stdin(env, proc, text, typed.end_of_input).map_err(RunFailure::expectation)
    }

    async fn launch_command<E: Environment>(
        &mut self,
        env: &mut E,
        command: &Command,
        name: &str,
    ) -> Result<ProcId, RunFailure> {
        let spec = self.command_spec(env.probe(), command).map_err(RunFailure::expectation)?;
        let host = command.on.as_deref().unwrap_or(LAB);
        let proc = self.launch(env, Launch { name, host, spec, create: CommandProcess::new }).await?;
        feed_stdin(env, proc, command.stdin.as_deref(), !command.stdin_open)
            .map_err(RunFailure::expectation)?;
        Ok(proc)
    }

    pub(crate) async fn launch<E: Environment>(
        &mut self,
        env: &mut E,
        Launch { name, host, spec, create }: Launch<'_>,
    ) -> Result<ProcId, RunFailure> {
        let (name, words) = (unused_name(env.probe(), name), spec.words.clone());
        let factory: ClientFactory = Arc::new(move |boot| {
            let mut spec = spec.clone();
            spec.resolve(boot.resolves);
            Ok(Process::Command(Box::new(create(spec, client::Rng::from_seed(boot.seed)))))
        });
        let proc = env.add_process(ProcSpec::client(&name, host, factory));
        self.observer.register_command(proc, &name, &words);
        env.control(proc, ProcessAction::Start).await.map_err(RunFailure::expectation)?;
        Ok(proc)
    }

    /// Returns a command's arguments with their placeholders expanded, and the files that it can read.
    fn command_spec(
        &self,
        probe: &impl ClusterProbe,
        command: &Command,
    ) -> Result<CommandSpec, CommandError> {
        let given = command
            .files
            .iter()
            .map(|(path, text)| (path.clone(), Bytes::from(self.scenario.expand_bootstrap_properties(text))));
        let mut files: SortedMap<String, Bytes> = given.collect();
        match command.words[0].as_str() {
            "kafka-dump-log" => files.extend(self.node_files(probe, &command.words)),
            "kafka-metadata-quorum" => files.extend(self.controller_files(probe, &command.words)),
            _ => {}
        }
        let host = command.on.as_deref().unwrap_or(LAB);
        let expand =
            |word: &str| self.expand_placeholders(probe, word).map(|word| probe.command_argument(host, word));
        let words = self.scenario.expand_bootstrap_options(&command.words);
        let words = words.iter().map(|word| expand(word.as_str()));
        let config = self.scenario.cluster.login_settings(command.login.as_ref());
        Ok(CommandSpec { words: words.collect::<Result<_, _>>()?, files, config, ..CommandSpec::default() })
    }

    fn node_named(&self, name: &str) -> Option<&NodeDef> {
        self.scenario.all_nodes().find(|node| node.name == name)
    }

    fn config_of(&self, node: &NodeDef) -> SortedMap<String, String> {
        let cluster = self.scenario.cluster_of_node(&node.name).map_or(self.selected(), |cluster| cluster.id);
        node_config(self.scenario_of(cluster), node)
    }

    /// Reads the files that the arguments name as `broker-1:/var/lib/kafka/data/purchases-0/….log`.
    fn node_files(&self, probe: &impl ClusterProbe, words: &[String]) -> Vec<(String, Bytes)> {
        let read = |argument: &str| {
            let (node, path) = argument.split_once(':')?;
            let content = probe.read_file(&self.node_named(node)?.name, path.trim_start_matches('/'))?;
            Some((argument.to_owned(), Bytes::from(content)))
        };
        words.iter().flat_map(|word| word.split(',')).filter_map(read).collect()
    }

    /// Returns the configuration and the `meta.properties` of a controller that an argument names as
    /// `controller-104:server.properties`. Kafka's tool reads both on that controller's host.
    fn controller_files(&self, probe: &impl ClusterProbe, words: &[String]) -> Vec<(String, Bytes)> {
        let mut files = Vec::new();
        for word in words {
            let node = word.split_once(":server.properties").and_then(|(name, _)| self.node_named(name));
            let Some(node) = node else { continue };
            let config = self.config_of(node);
            let text: String = config.iter().map(|(key, value)| format!("{key}={value}\n")).collect();
            files.push((word.clone(), Bytes::from(text)));
            let path = meta_properties_path(&config);
            let content = probe.read_file(&node.name, path.trim_start_matches('/'));
            files.extend(content.map(|content| (path, Bytes::from(content))));
        }
        files
    }

    /// Replaces `{NODE.id}` by a node's id, and `{NODE.directory}` by the id of its metadata log directory. `NODE` is a
    /// name, an alias or `active-controller`. Other braces are kept.
    fn expand_placeholders(&self, probe: &impl ClusterProbe, word: &str) -> Result<String, CommandError> {
        let mut text = String::new();
        let mut rest = word;
        while let Some((before, (placeholder, after))) =
            rest.split_once('{').and_then(|(before, after)| Some((before, after.split_once('}')?)))
        {
            text.push_str(before);
            text.push_str(&match placeholder.rsplit_once('.') {
                Some((node, "id")) => self.placeholder_node(probe, node)?.id.to_string(),
                Some((node, "directory")) => self.directory_id(probe, self.placeholder_node(probe, node)?)?,
                _ => format!("{{{placeholder}}}"),
            });
            rest = after;
        }
        text.push_str(rest);
        Ok(text)
    }

    fn placeholder_node(&self, probe: &impl ClusterProbe, name: &str) -> Result<&NodeDef, TargetError> {
        let target = match name {
            "active-controller" => Target::ActiveController,
            name => Target::Name(name.to_owned()),
        };
        let node = self.resolve(probe, &target)?.first().and_then(|name| self.node_named(name));
        node.ok_or_else(|| TargetError::NotANode(name.to_owned()))
    }

    fn directory_id(&self, probe: &impl ClusterProbe, node: &NodeDef) -> Result<String, CommandError> {
        let path = meta_properties_path(&self.config_of(node));
        let content = probe.read_file(&node.name, path.trim_start_matches('/')).unwrap_or_default();
        let text = String::from_utf8_lossy(&content);
        let id = text.lines().find_map(|line| line.strip_prefix("directory.id="));
        id.map(str::to_owned).ok_or_else(|| CommandError::NoDirectoryId(node.name.clone()))
    }
}

/// Returns `name`, or `name.2`, `name.3` and so on if a process already has it.
fn unused_name(probe: &impl ClusterProbe, name: &str) -> String {
    let numbered = (2..).map(|number: u32| format!("{name}.{number}"));
    let mut candidates = std::iter::once(name.to_owned()).chain(numbered);
    candidates.find(|name| probe.process(name).is_none()).expect("the number of processes is finite")
}

fn feed_stdin<E: Environment>(
    env: &mut E,
    proc: ProcId,
    text: Option<&str>,
    close: bool,
) -> Result<(), EnvironmentError> {
    if let Some(text) = text {
        env.write_stdin(proc, Bytes::from(text.to_owned()))?;
    }
    if close {
        env.close_stdin(proc)?;
    }
    Ok(())
}

/// Returns the path of the `meta.properties` in a node's metadata log directory.
fn meta_properties_path(config: &SortedMap<String, String>) -> String {
    let log_dirs = config.get("log.dirs").or_else(|| config.get("log.dir"));
    let first = log_dirs.and_then(|dirs| dirs.split(',').next()).unwrap_or(LOG_DIR);
    format!("{}/meta.properties", config.get("metadata.log.dir").map_or(first, String::as_str))
}

fn check_output(command: &Command, output: &CommandOutput, ended: bool) -> Result<(), CommandError> {
    if !ended {
        return Err(CommandError::Timeout { tool: command.words[0].clone(), timeout: command.timeout });
    }
    check_patterns(command, &output.stdout, &output.stderr)?;
    check_exit(output.exit, command.exit.unwrap_or(0))
}

fn check_patterns(command: &Command, stdout: &str, stderr: &str) -> Result<(), CommandError> {
    find_in_order(&command.prints, stdout, "standard output")?;
    find_in_order(&command.prints_error, stderr, "standard error")?;
    for pattern in &command.lacks {
        if pattern.find(stdout, 0).is_some() || pattern.find(stderr, 0).is_some() {
            return Err(CommandError::Forbidden { pattern: pattern.to_string() });
        }
    }
    Ok(())
}

fn check_exit(exit: Option<i32>, expected: i32) -> Result<(), CommandError> {
    match exit {
        Some(found) if found == expected => Ok(()),
        Some(found) => Err(CommandError::ExitCode { found, expected }),
        None => Err(CommandError::NoExitCode { expected }),
    }
}

fn find_in_order(patterns: &[Pattern], text: &str, stream: &'static str) -> Result<(), CommandError> {
    let mut from = 0;
    for pattern in patterns {
        from = pattern.find(text, from).ok_or_else(|| match pattern.find(text, 0) {
            Some(_) => CommandError::OutOfOrder { pattern: pattern.to_string(), stream },
            None => CommandError::Missing { pattern: pattern.to_string(), stream },
        })?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_match_in_order() {
        let find = |patterns: &[&str]| {
            let patterns: Vec<Pattern> =
                patterns.iter().map(|text| Pattern::Text((*text).to_owned())).collect();
            find_in_order(&patterns, "xaxbx", "standard output").map_err(|error| error.to_string()).err()
        };
        assert_eq!(find(&["a", "b"]), None);
        assert_eq!(find(&["b", "a"]).unwrap(), "\"a\" is not in its standard output in this order");
        assert_eq!(find(&["c"]).unwrap(), "\"c\" is not in its standard output");
        assert!(find(&["a", "a"]).is_some());
    }
}
