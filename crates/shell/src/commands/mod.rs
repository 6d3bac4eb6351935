//! Dispatches a command by name: to a Kafka tool, docker, a built-in, or a hint for unsupported commands.
//!
//! To add a command, write a function in one of the submodules and give it a row in [`COMMANDS`].

mod builtins;
mod call;
mod control;
pub mod disk;
mod docker;
pub mod filters;
mod grade;
mod inspect;
pub mod jobs;
mod kcat;
mod kill;
pub mod lifecycle;
mod processes;
mod servers;
pub mod tool;

use crate::files::absolute;
use crate::filter;
use crate::host::Host;
use crate::lang::state::{Io, Script, ShellEnv, Source};
use crate::tutorial::unsupported;
use crate::words::{command_name, kafka_tool};
pub use call::Outcome;
use call::{Call, fail, subshell};

type Command = fn(Call<'_>) -> Outcome;

/// Maps command names to their handlers. Kafka's tools are not listed.
const COMMANDS: &[(&[&str], Command)] = &[
    (&["docker", "docker-compose", "podman", "podman-compose"], |c| {
        c.attempt(|c| docker::docker(c, dispatch))
    }),
    (&["kafka-server-start"], |c| c.attempt(servers::start)),
    (&["kafka-server-stop"], |c| c.attempt(servers::stop)),
    (&["kafka-storage"], |c| c.attempt(servers::storage)),
    (&["ps"], |c| c.attempt(processes::ps)),
    (&["jps"], |c| c.attempt(processes::jps)),
    (&["pgrep"], |c| c.attempt(processes::pgrep)),
    (&["kill"], |c| c.attempt(kill::kill)),
    (&["pkill"], |c| c.attempt(kill::pkill)),
    (&["killall"], |c| c.attempt(kill::killall)),
    (&["jobs"], |c| c.attempt(jobs::list)),
    (&["move"], |c| c.attempt(lifecycle::move_client)),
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
        control::function_builtin(c.host, c.script, c.io, c.words)
    }),
    (&["status", "why", "rate"], |c| inspect::run(c.host, c.io, c.name, &c.words[1..])),
    (&["grade", "highwater"], |c| c.attempt(grade::grade)),
    (&["help"], |c| c.print(crate::HELP)),
    (&unsupported::EDITORS, |c| control::edit(c.host, c.script, c.io, c.argument())),
];

/// Commands that the interpreter or the session handles before the table is consulted.
const HANDLED_ELSEWHERE: [&str; 7] = ["read", "back", "history", "pace", "tab", "save", "fg"];

/// Wrapper commands that have no effect in this shell and are skipped.
const WRAPPERS: [&str; 7] = ["sudo", "nohup", "time", "winpty", "exec", "command", "env"];

/// Reserved words of the shell language.
const RESERVED: [&str; 12] =
    ["while", "until", "for", "if", "case", "function", "{", "!", "[[", "do", "then", "time"];

/// True if the shell recognizes `word` as a command, including unsupported commands for which it has a hint.
pub fn is_known_command(host: &Host, env: &ShellEnv, word: &str) -> bool {
    let name = command_name(word);
    word.contains(['=', '$', '(', '`', ';'])
        || [&RESERVED[..], &WRAPPERS, &HANDLED_ELSEWHERE].iter().any(|names| names.contains(&name))
        || kafka_tool(name).is_some()
        || find(name).is_some()
        || unsupported::hint(name).is_some()
        || env.functions.contains_key(name)
        || env.variables.contains_key(&builtins::alias_key(name))
        || host.files.text(&absolute(&env.cwd, word)).is_some()
}

/// True if the name belongs to a built-in or a filter.
pub fn is_utility(name: &str) -> bool {
    builtins::NAMES.contains(&name) || filter::NAMES.contains(&name)
}

/// Runs a simple command, or returns how the script must continue it.
pub fn dispatch(host: &mut Host, script: &mut Script, io: &Io, mut words: Vec<String>) -> Outcome {
    while words.len() > 1 && WRAPPERS.contains(&words[0].as_str()) {
        words.remove(0);
        while words.len() > 1 && (words[0].starts_with('-') || words[0].contains('=')) {
            words.remove(0);
        }
    }
    // `sudo -i`, `sudo su`
    if words[0].starts_with('-') || words[0] == "su" && words.iter().all(|word| word != "-c") {
        return control::nested_shell(script, io);
    }
    let key = builtins::alias_key(&words[0]);
    if let Some(text) = script.env.variables.get(&key) {
        // An alias is not expanded recursively.
        let mut env = script.env.clone();
        env.variables.remove(&key);
        let rest: String =
            words[1..].iter().map(|word| format!(" {}", sim::text::shell_quote(word))).collect();
        return subshell(&format!("{text}{rest}"), env)
            .map_or_else(|why| fail(host, io, &format!("bash: {why}")), Outcome::Runs);
    }
    if let Some(body) = script.env.functions.get(&words[0]) {
        return Outcome::Calls(body.clone(), Some(words.split_off(1)));
    }
    unsupported::translate_legacy_command(&mut words);
    let name = command_name(&words[0]).to_owned();
    if kafka_tool(&name).is_some() {
        words[0] = name;
        return tool::kafka(host, &script.env, io, words);
    }
    let command = find(&name).unwrap_or(external);
    let mut call = Call { host, script, io, name: &name, words: &words };
    match disk::intercept(&mut call) {
        Some(result) => call.attempt(|_| result),
        None => command(call),
    }
}

fn find(name: &str) -> Option<Command> {
    COMMANDS.iter().find(|(names, _)| names.contains(&name)).map(|(_, command)| *command)
}

fn kcat(Call { host, script, io, name, words }: Call<'_>) -> Outcome {
    match kcat::translate(words, matches!(io.input, Source::Pipe(_))) {
        Ok(translated) => {
            let shown: Vec<_> = translated.iter().map(|word| sim::text::shell_quote(word)).collect();
            host.write(&io.err, &format!("  = note: running {name} as {}\n", shown.join(" ")));
            tool::kafka(host, &script.env, io, translated)
        }
        Err(why) => fail(host, io, &why),
    }
}

fn builtin(call: Call<'_>) -> Outcome {
    let words = call.plain_words();
    let output = builtins::builtin(call.host, &mut call.script.env, &words);
    call.host.write(&call.io.err, &output.err);
    let has_reader = call.host.write(&call.io.out, &output.out);
    Outcome::Ended(if has_reader { output.status } else { 141 })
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
        1 => control::nested_shell(call.script, call.io),
        _ => external(call),
    }
}

fn source(call: Call<'_>) -> Outcome {
    match control::script_text(call.host, call.script, call.argument()) {
        Some(text) => control::source_script(call.host, call.io, &text, None),
        None => external(call),
    }
}

/// Runs a script that is named by its path, such as `./create-topics.sh`, or reports an unknown command.
fn external(Call { host, script, io, name, words }: Call<'_>) -> Outcome {
    if words[0].contains('/') && control::script_text(host, script, &words[0]).is_some() {
        return control::inner_shell(host, script, io, &[&["bash".to_owned()], words].concat());
    }
    unknown(host, io, name, words)
}

fn unknown(host: &mut Host, io: &Io, name: &str, words: &[String]) -> Outcome {
    let word = &words[0];
    if let Some(text) = unsupported::http_hint(name, words) {
        host.write(&io.err, &format!("  = note: {name}: {text}\n"));
        return Outcome::Ended(1);
    }
    if let Some((text, status)) = unsupported::hint(name) {
        host.write(&io.err, &format!("  = note: {name}: {text}\n"));
        return Outcome::Ended(status);
    }
    let suggestion =
        unsupported::nearest(name).map_or(String::new(), |near| format!("\n  = help: did you mean {near}?"));
    host.write(&io.err, &format!("bash: {word}: command not found{suggestion}\n"));
    Outcome::Ended(127)
}
