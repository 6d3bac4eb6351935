//! `--allow-programs`: the permission to execute the commands that a scenario names.

use std::path::{Component, Path, PathBuf};
use std::sync::Arc;

use clap::Args;
use scenario::ScenarioFile;
use scenario::program::ProgramHost;
use serde_json::Value;

/// The option of all commands that can run programs.
#[derive(Args, Clone, Copy, Debug, Default)]
pub struct Permission {
    /// Execute the programs that the scenario names, with your rights and without a sandbox
    #[arg(long)]
    pub allow_programs: bool,
}

impl Permission {
    /// Lets the programs of a file run in its folder, if the flag was given.
    pub fn grant(self, file: ScenarioFile) -> ScenarioFile {
        let dir = file.dir();
        self.grant_in(file, &dir)
    }

    /// Like [`Permission::grant`], for a file whose folder is `dir`.
    pub fn grant_in(self, mut file: ScenarioFile, dir: &Path) -> ScenarioFile {
        file.program_host = self.allow_programs.then(|| host(dir));
        file
    }
}

/// Returns the permission to run programs in `dir`, with this executable as their supervisor.
pub fn host(dir: &Path) -> Arc<ProgramHost> {
    // This link keeps working if the executable is replaced during a sweep.
    let own = Path::new("/proc/self/exe");
    Arc::new(ProgramHost::new(own, dir))
}

/// Fails if a file has programs, for a command that cannot run them.
pub fn refuse(command: &str, file: &ScenarioFile) -> Result<(), String> {
    let scenario = file.variant(None).map_err(|error| error.to_string())?;
    scenario.check_programs_allowed().map_err(|refusal| {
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

/// Prepares a document for being saved as `path`: sets each program's `dir` so that it starts where it does under `host`.
/// Returns the host for the saved file.
pub fn relocate(document: &mut Value, host: &ProgramHost, path: &Path) -> Arc<ProgramHost> {
    let folder = path.parent().filter(|parent| !parent.as_os_str().is_empty());
    let new_host = self::host(folder.unwrap_or(Path::new(".")));
    let clients = document.get_mut("clients").and_then(Value::as_object_mut).into_iter().flatten();
    let kinds = clients.filter_map(|(_, client)| client.as_object_mut()).flatten();
    let with_dir = kinds.filter(|(kind, _)| matches!(kind.as_str(), "program" | "postgres"));
    for program in with_dir.filter_map(|(_, program)| program.as_object_mut()) {
        let dir = host.working_dir.join(program.get("dir").and_then(Value::as_str).unwrap_or("."));
        let dir = relative_path(&new_host.working_dir, &dir.canonicalize().unwrap_or(dir));
        if dir.as_os_str().is_empty() {
            program.shift_remove("dir");
        } else {
            program.insert("dir".to_owned(), dir.to_string_lossy().into());
        }
    }
    new_host
}

/// Returns the path that leads from one canonical directory to another.
fn relative_path(from: &Path, to: &Path) -> PathBuf {
    let common = from.components().zip(to.components()).take_while(|(a, b)| a == b).count();
    let up = from.components().skip(common).map(|_| Component::ParentDir);
    up.chain(to.components().skip(common)).collect()
}
