//! The `kafka-*` commands against a real cluster, Highwater's or Apache Kafka's.

use std::ffi::OsString;
use std::io::{IsTerminal, Read};
use std::path::Path;

use server::client::{self, Input, Outside, Stage, Told};

use super::out;

/// Reads the files of nodes and needs no cluster.
const DUMP_LOG: &str = "kafka-dump-log";
/// The one tool that reads its standard input. The others leave it to the script that they are called from.
const READS_STDIN: &str = "kafka-console-producer";

/// The arguments of this process. Called by the name of a `kafka-*` command, as through a link, it is that command.
pub fn arguments() -> Vec<OsString> {
    let mut arguments: Vec<OsString> = std::env::args_os().collect();
    let called = arguments.first().and_then(|path| Path::new(path).file_stem()).map(OsString::from);
    if let Some(name) = called.filter(|name| name.to_str().is_some_and(is_command)) {
        arguments.insert(1, name);
    }
    arguments
}

fn is_command(name: &str) -> bool {
    client::names().any(|known| known == name)
}

/// The words of a command that needs a cluster, if that is what was asked for.
pub fn asked_for(arguments: &[OsString]) -> Option<Vec<String>> {
    let name = arguments.get(1)?.to_str()?;
    let words = || arguments[1..].iter().map(|word| word.to_string_lossy().into_owned()).collect();
    (is_command(name) && name != DUMP_LOG).then(words)
}

/// Runs a command to its end.
#[expect(
    clippy::disallowed_methods,
    reason = "a real client is no simulated run; reading standard input waits"
)]
pub fn run(words: Vec<String>) -> u8 {
    let stage = match Stage::new() {
        Ok(stage) => stage,
        Err(error) => return super::refuse(&format!("error: no sockets can be had: {error}")),
    };
    let outside = stage.outside();
    if words[0] == READS_STDIN {
        let outside = outside.clone();
        std::thread::spawn(move || read_stdin(&outside));
    }
    let stop = outside.clone();
    // Without it, ^C ends the process at once.
    let heard = move || {
        stop.tell(Input::Stop);
    };
    ctrlc::set_handler(heard).ok();
    let terminal = std::io::stdout().is_terminal();
    let mut tell = |told: Told| {
        match told {
            // Kafka's tools print what records hold as it is. A terminal would obey it.
            Told::Stdout(text) if terminal => out::plain(&text),
            Told::Stdout(text) => out::print(&text),
            Told::Stderr(text) => out::complain(&text),
            Told::Event(_) => {}
        }
        if out::closed() {
            outside.tell(Input::Stop);
        }
    };
    match stage.run(client::command(words), false, &mut tell) {
        Ok(code) => code as u8,
        Err(error) => super::refuse(&format!("error: {error}")),
    }
}

fn read_stdin(outside: &Outside) {
    let mut buffer = [0; 16 << 10];
    let mut stdin = std::io::stdin().lock();
    while let Ok(read @ 1..) = stdin.read(&mut buffer) {
        if !outside.feed(Input::Stdin { bytes: buffer[..read].to_vec().into() }) {
            return;
        }
    }
    outside.feed(Input::StdinClosed);
}
