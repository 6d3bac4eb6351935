//! Dispatches a command by name: to a Kafka tool, docker, a built-in, or a hint for unsupported commands.
//!
//! To add a command, write a function in one of the submodules and give it a row in [`COMMANDS`].

mod builtins;
mod call;
mod control;
pub mod docker;
pub mod filters;
mod inspect;
pub mod jobs;
mod kcat;
mod servers;
pub mod tool;

use crate::files::absolute;
use crate::filter;
use crate::host::Host;
use crate::lang::state::{Io, Place, Script, Source};
use crate::tutorial::unsupported;
use crate::words::{kafka_tool, plain_name};
pub use call::Outcome;
use call::{Call, fail, inner};

type Command = fn(Call<'_>) -> Outcome;

/// Every command by its names, except Kafka's tools.
const COMMANDS: &[(&[&str], Command)] = &[
    (&["docker", "docker-compose", "podman"], |c| docker::docker(c.host, c.script, c.io, c.words, dispatch)),
    (&["kafka-server-start"], |c| servers::start_server(c.host, &c.script.place, c.io, c.words)),
    (&["kafka-server-stop"], |c| servers::stop_servers(c.host, &c.script.place, c.io)),
    (&["kafka-storage"], |c| servers::storage(c.host, c.io, c.words)),
    (&["jps", "ps"], processes),
    (&["kcat", "kafkacat"], kcat),
    (&builtins::NAMES, builtin),
    (&filter::NAMES, |c| filters::filter(c.host, c.script, c.io, &c.plain_words())),
    (&["sleep"], |c| if c.argument().is_empty() { external(c) } else { control::sleep(c) }),
    (&["wait"], wait),
    (&["xargs"], |c| control::xargs(c.host, c.script, c.io, c.words)),
    (&["timeout"], |c| control::timeout(c.host, c.script, c.io, c.words)),
    (&["watch"], |c| control::watch(c.host, c.script, c.io, c.words)),
    (&["ssh"], ssh),
    (&["source", "."], source),
    (&["bash", "sh", "eval"], |c| control::inner_shell(c.host, c.script, c.io, c.words)),
    (&["exit", "logout"], control::exit),
    (&["break", "continue"], control::leave_loop),
    (&["return", "local", "declare", "shift", "let"], |c| {
        control::in_function(c.host, c.script, c.io, c.words)
    }),
    (&["jobs"], jobs::list),
    (&["kill", "pkill", "killall"], |c| jobs::kill(c.host, c.io, c.words)),
    (&["status", "why", "rate"], |c| inspect::look(c.host, c.io, c.name, &c.words[1..])),
    (&["help"], |c| c.print(crate::HELP)),
    (&unsupported::EDITORS, |c| control::edit(c.host, c.script, c.io, c.argument())),
];

/// Commands that the interpreter or the session handles before the table is consulted.
const HANDLED_ELSEWHERE: [&str; 7] = ["read", "back", "history", "pace", "tab", "save", "fg"];

/// Wrapper commands that have no effect in this shell and are skipped.
const BEFORE: [&str; 7] = ["sudo", "nohup", "time", "winpty", "exec", "command", "env"];

/// Reserved words of the shell language.
const RESERVED: [&str; 12] =
    ["while", "until", "for", "if", "case", "function", "{", "!", "[[", "do", "then", "time"];

/// True if the shell recognizes `word` as a command, including unsupported commands for which it has a hint.
pub fn knows(host: &Host, place: &Place, word: &str) -> bool {
    let name = plain_name(word);
    word.contains(['=', '$', '(', '`', ';'])
        || [&RESERVED[..], &BEFORE, &HANDLED_ELSEWHERE].iter().any(|names| names.contains(&name))
        || kafka_tool(name).is_some()
        || find(name).is_some()
        || unsupported::instead(name).is_some()
        || place.functions.contains_key(name)
        || place.variables.contains_key(&builtins::alias(name))
        || host.files.text(&absolute(&place.cwd, word)).is_some()
}

/// Whether a name is that of a builtin or a filter.
pub fn is_utility(name: &str) -> bool {
    builtins::NAMES.contains(&name) || filter::NAMES.contains(&name)
}

/// Runs a simple command, or returns how the script must continue it.
pub fn dispatch(host: &mut Host, script: &mut Script, io: &Io, mut words: Vec<String>) -> Outcome {
    while words.len() > 1 && BEFORE.contains(&words[0].as_str()) {
        words.remove(0);
        while words.len() > 1 && (words[0].starts_with('-') || words[0].contains('=')) {
            words.remove(0);
        }
    }
    // `sudo -i`, `sudo su`
    if words[0].starts_with('-') || words[0] == "su" && words.iter().all(|word| word != "-c") {
        return control::another_shell(script, io);
    }
    let key = builtins::alias(&words[0]);
    if let Some(text) = script.place.variables.get(&key) {
        // An alias is not expanded recursively.
        let mut place = script.place.clone();
        place.variables.remove(&key);
        let rest: String = words[1..].iter().map(|word| format!(" {}", sim::text::word(word))).collect();
        return inner(&format!("{text}{rest}"), place)
            .map_or_else(|why| fail(host, io, &format!("bash: {why}")), Outcome::Runs);
    }
    if let Some(body) = script.place.functions.get(&words[0]) {
        return Outcome::Calls(body.clone(), Some(words.split_off(1)));
    }
    unsupported::of_today(&mut words);
    let name = plain_name(&words[0]).to_owned();
    if kafka_tool(&name).is_some() {
        words[0] = name;
        return tool::kafka(host, &script.place, io, words);
    }
    let command = find(&name).unwrap_or(external);
    command(Call { host, script, io, name: &name, words: &words })
}

fn find(name: &str) -> Option<Command> {
    COMMANDS.iter().find(|(names, _)| names.contains(&name)).map(|(_, command)| *command)
}

fn processes(call: Call<'_>) -> Outcome {
    let text = servers::processes(call.host, call.words);
    call.print(&text)
}

fn kcat(Call { host, script, io, name, words }: Call<'_>) -> Outcome {
    match kcat::of_today(words, matches!(io.input, Source::Pipe(_))) {
        Ok(today) => {
            let shown: Vec<_> = today.iter().map(|word| sim::text::word(word)).collect();
            host.write(&io.err, &format!("  = note: running {name} as {}\n", shown.join(" ")));
            tool::kafka(host, &script.place, io, today)
        }
        Err(why) => fail(host, io, &why),
    }
}

fn builtin(call: Call<'_>) -> Outcome {
    let words = call.plain_words();
    let done = builtins::builtin(call.host, &mut call.script.place, &words);
    call.host.write(&call.io.err, &done.err);
    let is_read = call.host.write(&call.io.out, &done.out);
    Outcome::Ended(if is_read { done.status } else { 141 })
}

/// Waits for a time, or without an argument for all background jobs.
fn wait(call: Call<'_>) -> Outcome {
    match call.argument() {
        "" => Outcome::Waits(call.host.jobs.iter().map(|job| job.task).collect()),
        _ => control::sleep(call),
    }
}

/// Opens a shell if only a host is named. Remote commands are not supported.
fn ssh(call: Call<'_>) -> Outcome {
    match call.words.iter().skip(1).filter(|word| !word.starts_with('-')).count() {
        1 => control::another_shell(call.script, call.io),
        _ => external(call),
    }
}

fn source(call: Call<'_>) -> Outcome {
    match control::script_at(call.host, call.script, call.argument()) {
        Some(text) => control::read_script(call.host, call.io, &text, None),
        None => external(call),
    }
}

/// Runs a script that is named by its path, such as `./create-topics.sh`, or reports an unknown command.
fn external(Call { host, script, io, name, words }: Call<'_>) -> Outcome {
    if words[0].contains('/') && control::script_at(host, script, &words[0]).is_some() {
        return control::inner_shell(host, script, io, &[&["bash".to_owned()], words].concat());
    }
    unknown(host, io, name, words)
}

fn unknown(host: &mut Host, io: &Io, name: &str, words: &[String]) -> Outcome {
    let word = &words[0];
    if let Some(text) = unsupported::at_address(name, words) {
        host.write(&io.err, &format!("  = note: {name}: {text}\n"));
        return Outcome::Ended(1);
    }
    if let Some((text, status)) = unsupported::instead(name) {
        host.write(&io.err, &format!("  = note: {name}: {text}\n"));
        return Outcome::Ended(status);
    }
    let near =
        unsupported::nearest(name).map_or(String::new(), |near| format!("\n  = help: did you mean {near}?"));
    host.write(&io.err, &format!("bash: {word}: command not found{near}\n"));
    Outcome::Ended(127)
}
