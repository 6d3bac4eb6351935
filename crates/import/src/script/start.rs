//! The start of the server, and the variables that it gets at that moment.

use std::collections::BTreeMap;

use super::scopes::Export;
use super::tools::Arguments;
use super::{CONDITIONAL, Reader, branches, tool_name};
use crate::model::Setting;
use crate::variables::Variables;

/// Maximum number of assignments that become settings. Kafka has fewer.
const MAX_ASSIGNMENTS: usize = 500;
/// Comparing so many variables costs as much as a command.
const VARIABLES_PER_COMMAND: usize = 32;

/// Ends of the paths of the images' scripts that turn variables into settings.
const IMAGE_SCRIPTS: [&str; 7] = [
    "docker/run",
    "docker/configure",
    "docker/launch",
    "kafka/run.sh",
    "kafka/setup.sh",
    "start-kafka.sh",
    "docker-entrypoint.sh",
];

/// Commands that start no server, beside tests and Kafka's tools.
const UTILITIES: &str = ": . source set shift trap true wait sleep echo printf cat tee tail head sed awk cut tr \
                         read cd mkdir rm cp mv ln touch chmod chown hostname date curl envsubst cub dub";

/// The confidence that a command starts the server. Only the commands with the highest are used.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Certainty {
    UnknownProgram,
    /// An unknown program that takes the place of its shell.
    Exec,
    KnownScript,
}

/// The commands that may start the server.
pub struct Start {
    certainty: Certainty,
    /// The variables of an image that they get. One is unknown unless they all get the same value.
    variables: BTreeMap<String, String>,
}

pub fn is_image_variable(name: &str) -> bool {
    name.starts_with("KAFKA_") || name == "CLUSTER_ID"
}

/// Returns true if a word can name a program that starts a server.
pub fn may_start_server(program: &str) -> bool {
    let name = tool_name(program);
    let is_tool = ["kafka-", "zookeeper-", "wait-for"].iter().any(|prefix| name.starts_with(prefix));
    let is_utility = is_tool || branches::is_test(name) || UTILITIES.split_whitespace().any(|it| it == name);
    // Brackets and redirection operators, as in `exec > log`, are not programs.
    program.contains('$') || !is_utility && name.contains(char::is_alphabetic)
}

impl Reader<'_> {
    pub(super) fn is_image_script(&self, path: &str) -> bool {
        // Bitnami's have names that anyone might choose.
        let is_bitnami = ["/entrypoint.sh", "/run.sh"].contains(&path) && (self.read_mounted)(path).is_none();
        is_bitnami || IMAGE_SCRIPTS.iter().any(|script| path.ends_with(script))
    }

    /// Evaluates `kafka-server-start` with these arguments.
    pub(super) fn start_server(&mut self, words: &[String]) {
        if self.result.starts_server {
            let reason = "the script starts it in several ways, and the last one was taken";
            self.inventory.remarks.difference(&self.passage.start, "kafka-server-start", reason);
            self.result.overrides.clear();
        }
        for (name, value) in Arguments::parse(words).all("override").filter_map(|text| text.split_once('=')) {
            let setting = Setting::new(name, value, &self.passage.skip_to(name).start);
            self.result.overrides.push(setting.written_as(format!("--override {name}")));
        }
        self.result.config_file = words.iter().find(|word| !word.starts_with('-')).cloned();
        self.result.starts_server = true;
    }

    /// Records the variables that the current command gets.
    pub(super) fn note_start(&mut self, certainty: Certainty) {
        self.charge(self.exported.len() / VARIABLES_PER_COMMAND);
        let now = self.image_variables();
        match &mut self.start {
            Some(start) if start.certainty > certainty => {}
            Some(start) if start.certainty == certainty => {
                let names = now.keys().chain(start.variables.keys());
                let differing: Vec<String> =
                    names.filter(|name| now.get(*name) != start.variables.get(*name)).cloned().collect();
                start.variables.extend(differing.into_iter().map(|name| (name, CONDITIONAL.to_owned())));
            }
            _ => self.start = Some(Start { certainty, variables: now }),
        }
    }

    /// Returns the variables of an image that are exported and have a value.
    fn image_variables(&self) -> BTreeMap<String, String> {
        let with_value = |(name, export): (&String, &Export)| {
            let value =
                self.variables.0.get(name).filter(|value| is_image_variable(name) && !value.is_empty())?;
            let value = if *export == Export::Certain { value } else { CONDITIONAL };
            Some((name.clone(), value.to_owned()))
        };
        self.exported.iter().filter_map(with_value).collect()
    }

    /// Returns the server's variables that differ from the container's `given` ones. An unset one is empty.
    pub(super) fn assignments(&mut self, given: &Variables) -> Vec<Setting> {
        let mut last = self.start.take().map_or_else(|| self.image_variables(), |start| start.variables);
        for name in given.0.keys().filter(|name| is_image_variable(name)) {
            last.entry(name.clone()).or_default();
        }
        let changed = last.iter().filter(|(name, value)| given.0.get(*name) != Some(value));
        let setting =
            |(name, value): (&String, &String)| Setting::new(name, value, &self.passage.skip_to(name).start);
        changed.take(MAX_ASSIGNMENTS).map(setting).collect()
    }
}
