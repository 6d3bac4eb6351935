//! The client kinds `program` and `function`: a user's own code, and the guarantee that it must give.

use wire::security::HIDDEN;
use wire::sorted::SortedMap;
use world::program::ProgramHost;

pub use super::delivery::{
    Counts, Delivery, Expected, ExpectedField, Guarantee, IdSource, IdSourceError, InputFilter, Route, Sink,
    Source, has_dead_letter_name,
};
pub use super::liveness::{Liveness, LivenessCheck, PROBE_VARIABLE, ProbeConfig};
pub use super::server::{Postgres, Redis, Server};
pub use crate::secrets::OWN_VALUE;
use crate::secrets::Secrets;
use crate::text::shell_quote;
use crate::{Client, ClientKind, DurationRange, Scenario};

#[derive(Clone, Debug, Default, PartialEq)]
pub struct Program {
    /// The executable and its arguments. No shell interprets them. It is empty for a function.
    pub command: Vec<String>,
    pub builtin: Option<super::builtin::Builtin>,
    /// The working directory, relative to the scenario's folder.
    pub dir: Option<String>,
    pub env: SortedMap<String, String>,
    pub delivery: Option<Delivery>,
    /// Whether a crash is a violation, and not only a warning.
    pub fails_on_crash: bool,
    /// Whether instances that fence each other are a violation, and not only a warning.
    pub fails_on_shared_id: bool,
    /// The names of the programs that are ready before this one starts.
    pub needs: Vec<String>,
    /// Further names of its host.
    pub aliases: Vec<String>,
    /// Further addresses of the cluster.
    pub broker_addresses: Vec<wire::sans_io::Endpoint>,
    /// The time for which a thread that could run is now and then held back.
    pub thread_delays: Option<DurationRange>,
    pub liveness: Option<Liveness>,
    /// The variables of the programs that need this one.
    pub exports: SortedMap<String, String>,
    /// For a server, `command` is only the name of its executable.
    pub server: Option<Server>,
    /// The producer or consumer whose work this program does, with another client library. No file can set it.
    pub stands_in_for: Option<ClientKind>,
}

impl ClientKind {
    /// Returns the kind that the file declares, even if a program stands in for the client.
    pub fn declared(&self) -> &ClientKind {
        match self {
            ClientKind::Program(program) => program.stands_in_for.as_ref().unwrap_or(self),
            _ => self,
        }
    }

    pub fn is_stand_in(&self) -> bool {
        matches!(self, ClientKind::Program(program) if program.stands_in_for.is_some())
    }
}

impl Program {
    pub fn is_function(&self) -> bool {
        self.command.is_empty()
    }

    /// Returns whether it is the user's executable, and not a function, a server or a part of Highwater.
    pub fn has_own_command(&self) -> bool {
        !self.is_function() && self.builtin.is_none() && self.server.is_none()
    }

    pub fn has_result_commands(&self) -> bool {
        self.delivery.as_ref().is_some_and(|delivery| delivery.commands().next().is_some())
    }

    /// Returns `env`, with the user's values in place of [`OWN_VALUE`].
    pub fn own_variables(&self, host: Option<&ProgramHost>) -> SortedMap<String, String> {
        let host = host.filter(|_| !self.is_function());
        let fill_in = |(name, value): (&String, &String)| {
            let own = host.and_then(|host| host.value_of(name));
            (name.clone(), own.map_or_else(|| value.clone(), |own| value.replace(OWN_VALUE, &own)))
        };
        self.env.iter().map(fill_in).collect()
    }

    /// Returns the command with its directory and the names of its variables, in a shell's syntax and without secrets.
    pub fn command_line(&self, secrets: &Secrets) -> String {
        if let Some(builtin) = &self.builtin {
            return builtin.describe().to_owned();
        }
        let dir = self.dir.iter().map(|dir| format!("cd {} &&", shell_quote(dir)));
        let env = self.env.keys().map(|name| format!("{}={HIDDEN}", shell_quote(name)));
        let words =
            secrets.hide_arguments(&self.command).into_iter().map(|word| shell_quote(&word).into_owned());
        // An SQL file can run commands too.
        let init = match &self.server {
            Some(Server::Postgres(postgres)) => &postgres.init[..],
            _ => &[],
        };
        let init = init.iter().map(|path| format!("& psql -f {}", shell_quote(path)));
        dir.chain(env).chain(words).chain(init).collect::<Vec<_>>().join(" ")
    }
}

/// The refusal to run a scenario whose programs need something that only the caller can give.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProgramsNotAllowed {
    /// There is no [`ProgramHost`]. Each program has an indented line with its name and its command.
    #[error("the scenario runs programs on this machine, with your rights and without a sandbox:\n{}", .0.join("\n"))]
    Commands(Vec<String>),
    #[error("the client {0:?} is a Rust function, which was not supplied")]
    MissingFunction(String),
    /// The names of the variables that have [`OWN_VALUE`], and for which the user has given none.
    #[error("the scenario stores no value for {}, and your environment has none", .0.join(", "))]
    MissingVariables(Vec<String>),
}

impl ProgramsNotAllowed {
    /// Returns the remedy. That for commands depends on the caller.
    pub fn help(&self, for_commands: &str) -> String {
        match self {
            ProgramsNotAllowed::Commands(_) => for_commands.to_owned(),
            ProgramsNotAllowed::MissingFunction(name) => {
                format!("run the scenario from a Rust test that calls `Scenario::function({name:?}, …)`")
            }
            ProgramsNotAllowed::MissingVariables(names) => {
                let assignments: Vec<String> = names.iter().map(|name| format!("{name}=…")).collect();
                format!(
                    "put {} before the command, with what `highwater test` got as --env",
                    assignments.join(" ")
                )
            }
        }
    }
}

impl Scenario {
    /// Returns the clients that are programs or functions, in file order.
    pub fn programs(&self) -> impl Iterator<Item = (&Client, &Program)> {
        self.clients.iter().filter_map(|client| Some((client, client.program()?)))
    }

    fn executables(&self) -> impl Iterator<Item = (&Client, &Program)> {
        self.programs().filter(|(_, program)| !program.is_function() || program.has_result_commands())
    }

    /// Returns the variables that have [`OWN_VALUE`], each with the user's value if there is one.
    pub(crate) fn supplied_variables(
        &self,
        value_of: impl Fn(&str) -> Option<String>,
    ) -> SortedMap<String, Option<String>> {
        let variables = self
            .programs()
            .filter(|(_, program)| !program.is_function())
            .flat_map(|(_, program)| &program.env);
        let names = variables.filter(|(_, value)| value.contains(OWN_VALUE)).map(|(name, _)| name);
        names.map(|name| (name.clone(), value_of(name))).collect()
    }

    /// Fails if the scenario has programs that the user has not allowed to run, functions without code, or variables
    /// without a value. `host` is the permission.
    pub fn check_programs_allowed(&self, host: Option<&ProgramHost>) -> Result<(), ProgramsNotAllowed> {
        let mut functions = self.programs().filter(|(_, program)| program.is_function());
        if let Some((client, _)) = functions.find(|(client, _)| !self.functions.contains_key(&client.name)) {
            return Err(ProgramsNotAllowed::MissingFunction(client.name.clone()));
        }
        let line = |(client, program): (&Client, &Program)| {
            let mut line = format!("    {}: {}", client.name, program.command_line(&self.secrets));
            let results = program.delivery.iter().flat_map(Delivery::commands).map(|(_, command)| command);
            for command in results.chain(program.liveness.as_ref().and_then(Liveness::command)) {
                let words = self.secrets.hide_arguments(command);
                let words: Vec<_> = words.iter().map(|word| shell_quote(word)).collect();
                line = format!("{line}; {}", words.join(" "));
            }
            account::plain::sanitize_line(&line).into_owned()
        };
        let commands: Vec<String> = self.executables().map(line).collect();
        if !commands.is_empty() && host.is_none() {
            return Err(ProgramsNotAllowed::Commands(commands));
        }

        let missing = self
            .supplied_variables(|name| host?.value_of(name))
            .into_iter()
            .filter(|(_, value)| value.is_none());
        let missing: Vec<String> =
            missing.map(|(name, _)| account::plain::sanitize_line(&name).into_owned()).collect();
        if missing.is_empty() { Ok(()) } else { Err(ProgramsNotAllowed::MissingVariables(missing)) }
    }

    /// Returns the flag that a command line needs to run this scenario, with a leading space, or an empty string.
    /// `is_allowed` says whether the present command may run programs.
    pub fn allow_flag(&self, is_allowed: bool) -> &'static str {
        // A swarm can draw a program that the scenario itself lacks.
        let may_draw_one = self.swarm.is_some() && is_allowed;
        if may_draw_one || self.executables().next().is_some() { " --allow-programs" } else { "" }
    }
}
