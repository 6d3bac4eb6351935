//! `highwater ui`: serves the page on loopback, with this process as its simulator.

use std::io::IsTerminal;
use std::path::PathBuf;
use std::sync::Arc;

use clap::Args;
use control::Token;
use control::simulator::Respond;
use play::{Call, Platform, Simulator};
use scenario::ScenarioFile;

use super::{load, out, programs, record};

/// Options of `highwater ui`.
#[derive(Args, Debug)]
pub struct UiArgs {
    /// Scenario files or names of built-in scenarios; the page opens the first [default: all labs]
    #[arg(value_name = "SCENARIO")]
    pub scenarios: Vec<PathBuf>,
    /// The port on 127.0.0.1; 0 is any free one
    #[arg(long, default_value_t = 0)]
    pub port: u16,
}

/// Serves the page until a signal ends the process.
pub fn ui(args: &UiArgs) -> Result<u8, String> {
    serve(load_all("ui", &args.scenarios)?, args.port).map(|()| 0)
}

pub(super) fn serve(files: Vec<ScenarioFile>, port: u16) -> Result<(), String> {
    let simulator = Arc::new(Simulator::new(record::build(), Platform::Native, files));
    let calls = Call::ALL.map(|call| {
        let simulator = simulator.clone();
        (call.name(), Arc::new(move |body: &[u8]| simulator.respond(call, body)) as Respond)
    });
    let (signal, signalled) = std::sync::mpsc::channel();
    ctrlc::set_handler(move || _ = signal.send(()))
        .map_err(|error| format!("error: signals cannot be handled: {error}"))?;
    let token = Token::random();
    let server = control::bind(port)
        .and_then(|listener| control::simulator::serve(listener, token.clone(), calls.into()))
        .map_err(|error| {
            format!("error: --port {port}: {error}\n  = help: choose another port, or 0 for any free one")
        })?;

    let url = control::site::url(server.port(), &token);
    out::print(&format!("Open {url}\n"));
    if std::io::stdout().is_terminal() {
        os::user::open_private_url(&url);
    }
    out::eprintln("^C ends the server.");
    signalled.recv().ok();
    Ok(())
}

/// Loads the scenarios. The page and its links refer to them by name, so no two may have the same.
pub(super) fn load_all(command: &str, paths: &[PathBuf]) -> Result<Vec<ScenarioFile>, String> {
    let mut files: Vec<ScenarioFile> = Vec::new();
    for path in paths {
        let file = load(path)?;
        programs::refuse(command, &file)?;
        if files.iter().any(|other| other.name == file.name) {
            let (path, name) = (path.display(), &file.name);
            return Err(format!(
                "error: {path}: two scenarios are named {name}\n  = help: rename one, or leave it out"
            ));
        }
        files.push(file);
    }
    Ok(files)
}
