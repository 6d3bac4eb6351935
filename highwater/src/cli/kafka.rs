//! Runs the `kafka-*` commands against a real cluster, either Highwater or Apache Kafka.

use std::ffi::OsString;
use std::io::{IsTerminal, Read};
use std::path::Path;

use server::client::{self, ClientDriver, ClientHandle, ClientOutput, Input};

use super::out;

/// The only tool that reads node files directly and needs no cluster.
const DUMP_LOG: &str = "kafka-dump-log";
/// The only tool that reads data from standard input. The others leave it to the calling script.
const READS_STDIN: &str = "kafka-console-producer";
/// The only tool that asks questions. As in Kafka, it takes answers only from a terminal.
const ASKS: &str = "kafka-acls";

/// Returns the process arguments. If the binary was invoked as a `kafka-*` command, for example through a
/// link, that name is inserted as the subcommand.
pub fn arguments() -> Vec<OsString> {
    let mut arguments: Vec<OsString> = std::env::args_os().collect();
    let invoked_as = arguments.first().and_then(|path| Path::new(path).file_stem()).map(OsString::from);
    if let Some(name) = invoked_as.filter(|name| name.to_str().is_some_and(is_command)) {
        arguments.insert(1, name);
    }
    arguments
}

fn is_command(name: &str) -> bool {
    client::names().any(|known| known == name)
}

/// Returns the command line if it is a `kafka-*` command that needs a cluster, or asks for the help of one.
pub fn cluster_command(arguments: &[OsString]) -> Option<Vec<String>> {
    if let [program, help, name] = arguments
        && help == "help"
    {
        return cluster_command(&[program.clone(), name.clone(), "--help".into()]);
    }
    let name = arguments.get(1)?.to_str()?;
    let words = || arguments[1..].iter().map(|word| word.to_string_lossy().into_owned()).collect();
    (is_command(name) && name != DUMP_LOG).then(words)
}

/// Runs a command to completion and returns its exit code.
#[expect(
    clippy::disallowed_methods,
    reason = "a real client is not simulated, and reading standard input blocks"
)]
pub fn run(words: Vec<String>) -> u8 {
    let runtime = match ClientDriver::new() {
        Ok(runtime) => runtime,
        Err(error) => return super::usage_error(&format!("error: cannot set up sockets: {error}")),
    };
    let handle = runtime.handle();
    let has_option =
        |name: &str| words.iter().any(|word| word.starts_with('-') && word.trim_start_matches('-') == name);
    let asks = words[0] == ASKS && has_option("remove") && !has_option("force");
    if words[0] == READS_STDIN || (asks && std::io::stdin().is_terminal()) {
        let handle = handle.clone();
        std::thread::spawn(move || read_stdin(&handle));
    } else if asks {
        handle.feed(Input::StdinClosed);
    }
    let stop = handle.clone();
    // Without a handler, ^C would kill the process immediately.
    let on_interrupt = move || {
        stop.send(Input::Stop);
    };
    ctrlc::set_handler(on_interrupt).ok();
    let terminal = std::io::stdout().is_terminal();
    let mut on_output = |output: ClientOutput| {
        match output {
            // Kafka's tools print record contents verbatim, and a terminal would interpret any escape
            // sequences.
            ClientOutput::Stdout(text) if terminal => out::plain(&text),
            ClientOutput::Stdout(text) => out::print(&text),
            ClientOutput::StdoutBytes(bytes) if terminal => out::plain(&String::from_utf8_lossy(&bytes)),
            ClientOutput::StdoutBytes(bytes) => out::bytes(&bytes),
            ClientOutput::Stderr(text) => out::eprint(&text),
            ClientOutput::Event(_) => {}
        }
        if out::closed() {
            handle.send(Input::Stop);
        }
    };
    match runtime.run(client::command(words), false, &mut on_output) {
        Ok(code) => code as u8,
        Err(error) => super::usage_error(&format!("error: {error}")),
    }
}

fn read_stdin(handle: &ClientHandle) {
    let mut buffer = [0; 16 << 10];
    let mut stdin = std::io::stdin().lock();
    while let Ok(read @ 1..) = stdin.read(&mut buffer) {
        if !handle.feed(Input::Stdin { bytes: buffer[..read].to_vec().into() }) {
            return;
        }
    }
    handle.feed(Input::StdinClosed);
}
