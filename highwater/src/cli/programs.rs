//! `--allow-programs`: the permission to execute the commands that a scenario names.

use std::path::Path;
use std::sync::Arc;

use clap::Args;
use scenario::ScenarioFile;
use scenario::program::OWN_VALUE;
use serde_json::Value;
use sim::runner::Addons;
use world::program::ProgramHost;

use super::test::variables;

/// This link keeps working if the executable is replaced during a sweep.
pub const OWN_EXECUTABLE: &str = "/proc/self/exe";

/// The option of all commands that can run programs.
#[derive(Args, Clone, Copy, Debug, Default)]
pub struct Permission {
    /// Execute the programs that the scenario names, with your rights and without a sandbox
    #[arg(long)]
    pub allow_programs: bool,
}

impl Permission {
    /// Returns the add-ons with which the programs of a file run in `dir`, if the flag was given.
    pub fn addons(self, file: &ScenarioFile, dir: &Path) -> Addons {
        programs::addons(self.allow_programs.then(|| {
            let mut host = host(dir);
            if file.text.contains(OWN_VALUE) {
                host.given = variables::for_scenario(file, dir);
            }
            Arc::new(host)
        }))
    }
}

/// Returns the permission to run programs in `dir`, with this executable as their supervisor.
pub fn host(dir: &Path) -> ProgramHost {
    programs::host(Path::new(OWN_EXECUTABLE), dir)
}

/// Fails if a file has programs, for a command that cannot run them.
pub fn refuse(command: &str, file: &ScenarioFile) -> Result<(), String> {
    let scenario = file.variant(None).map_err(|error| error.to_string())?;
    scenario.check_programs_allowed(None).map_err(|refusal| {
        let help =
            format!("`highwater {command}` cannot run programs; use `highwater run` with --allow-programs");
        format!("error: {refusal}\n  = help: {}", refusal.help(&help))
    })
}

/// Returns the flag that a scenario document needs, with a leading space, or an empty string.
pub fn flag_for(document: &Value) -> &'static str {
    let clients = document["clients"].as_object().into_iter().flat_map(|clients| clients.values());
    let mut kinds = clients.filter_map(Value::as_object).flat_map(|client| client.keys());
    if kinds.any(|kind| scenario::format::runs_executable(kind)) { " --allow-programs" } else { "" }
}
