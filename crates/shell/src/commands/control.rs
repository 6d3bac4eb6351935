//! Commands that control the shell itself: subshells, functions, loops, and wrappers such as `xargs` and `timeout`.

use std::sync::Arc;

use wire::sorted::SortedMap;

use super::call::{Call, Outcome, fail, subshell};
use crate::files::absolute;
use crate::filter::read_files;
use crate::host::Host;
use crate::host::task::Body;
use crate::lang::arithmetic;
use crate::lang::parse::{ParseError, parse};
use crate::lang::state::{Frame, Io, Script, ShellEnv, Source};
use crate::words::parse_duration;

/// `exit [STATUS]` and `logout`.
pub fn exit(call: Call<'_>) -> Outcome {
    let status = call.argument().parse();
    let Call { host, script, .. } = call;
    script.frames.clear();
    if !script.interactive || !script.env.leave() {
        script.status = status.unwrap_or(script.status);
        host.exited |= script.interactive;
    }
    Outcome::Ended(script.status)
}

/// `break` and `continue`.
pub fn leave_loop(Call { host, script, io, name, .. }: Call<'_>) -> Outcome {
    let is_loop = |frame: &Frame| matches!(frame, Frame::Loop { .. } | Frame::For(..));
    let Some(at) = script.frames.iter().rposition(is_loop) else {
        let error = "only meaningful in a `for', `while', or `until' loop";
        return fail(host, io, &format!("bash: {name}: {error}"));
    };
    script.frames.truncate(if name == "break" { at } else { at + 1 });
    Outcome::Ended(0)
}

/// `sleep TIME` and `wait TIME`.
pub fn sleep(call: Call<'_>) -> Outcome {
    let (name, time) = (call.name, call.argument());
    match parse_duration(time) {
        Some(span) => Outcome::Sleeps(span),
        None => {
            fail(call.host, call.io, &format!("{name}: {time}: expected a duration such as 10s, 500ms or 2m"))
        }
    }
}

/// Handles `su`, `sudo -i` and `ssh`: opens a nested shell on the same host.
pub fn nested_shell(script: &mut Script, io: &Io) -> Outcome {
    if script.interactive && io.input == Source::Terminal {
        script.env.enter(script.env.container.clone());
    }
    Outcome::Ended(0)
}

/// `xargs [-I{}] [-n 1] COMMAND`: lines become arguments.
pub fn xargs(host: &mut Host, script: &Script, io: &Io, words: &[String]) -> Outcome {
    let mut rest = &words[1..];
    let (mut placeholder, mut single) = (None, false);
    while let Some(option) = rest.first().and_then(|word| word.strip_prefix('-')) {
        rest = &rest[1..];
        let (letter, attached) = option.split_at(option.chars().next().map_or(0, char::len_utf8));
        if !["I", "n", "L", "P", "d"].contains(&letter) {
            continue;
        }
        let value = if attached.is_empty() { rest.first().cloned() } else { Some(attached.to_owned()) };
        rest = if attached.is_empty() { rest.get(1..).unwrap_or_default() } else { rest };
        match letter {
            "I" => placeholder = value.filter(|value| !value.is_empty()),
            _ => single |= matches!(letter, "n" | "L") && value.as_deref() == Some("1"),
        }
    }
    let quoted =
        |text: &str| if text.is_empty() { String::new() } else { sim::text::shell_quote(text).into_owned() };
    let quote_word = |word: &String| match &placeholder {
        Some(placeholder) if word.contains(placeholder.as_str()) => {
            word.split(placeholder.as_str()).map(quoted).collect::<Vec<_>>().join("\"$line\"")
        }
        _ => sim::text::shell_quote(word).into_owned(),
    };
    let command = match rest {
        [] => "echo".to_owned(),
        rest => rest.iter().map(quote_word).collect::<Vec<_>>().join(" "),
    };
    let text = match placeholder {
        Some(_) => format!("while read -r line; do {command}; done; true"),
        None if single => format!("for word in $(cat); do {command} \"$word\"; done"),
        None => format!("{command} $(cat)"),
    };
    subshell(&text, script.env.clone())
        .map_or_else(|reason| fail(host, io, &format!("xargs: {reason}")), Outcome::Runs)
}

/// `timeout 5 COMMAND`
pub fn timeout(host: &mut Host, script: &Script, io: &Io, words: &[String]) -> Outcome {
    let mut rest = &words[1..];
    while let Some(option) = rest.first().filter(|word| word.starts_with('-')) {
        let width = if ["-s", "-k"].contains(&option.as_str()) { 2 } else { 1 };
        rest = rest.get(width..).unwrap_or_default();
    }
    let Some((time, command)) = rest.split_first().filter(|(_, command)| !command.is_empty()) else {
        return fail(
            host,
            io,
            "timeout: expected a duration and a command: timeout 10 kafka-console-consumer …",
        );
    };
    let Some(time) = parse_duration(time) else {
        return fail(host, io, &format!("timeout: invalid time interval '{time}'"));
    };
    let text: Vec<_> = command.iter().map(|word| sim::text::shell_quote(word)).collect();
    match subshell(&text.join(" "), script.env.clone()) {
        Ok(body) => {
            let io = Io {
                input: if io.input == Source::Terminal { Source::Null } else { io.input },
                ..io.clone()
            };
            let task = host.spawn(None, body, io, false);
            Outcome::Runs(Body::Timeout(task, host.now() + time))
        }
        Err(reason) => fail(host, io, &format!("timeout: {reason}")),
    }
}

/// Runs `return`, `local`, `declare`, `shift` or `let`.
pub fn function_builtin(host: &mut Host, script: &mut Script, io: &Io, words: &[String]) -> Outcome {
    let call = script.frames.iter().rposition(|frame| matches!(frame, Frame::Call(..)));
    match (words[0].as_str(), call) {
        ("let", _) => {
            let variables = &script.env.variables;
            let variable = |name: &str| variables.get(name).cloned().unwrap_or_default();
            let mut assigned = SortedMap::new();
            let value = arithmetic::evaluate(&words[1..].join(","), &variable, &mut assigned);
            script.env.variables.extend(assigned);
            Outcome::Ended(i32::from(value == 0))
        }
        ("shift", _) => {
            let count = words.get(1).and_then(|count| count.parse().ok()).unwrap_or(1);
            let remaining = &mut script.env.arguments;
            let enough = count <= remaining.len();
            remaining.drain(..if enough { count } else { 0 });
            Outcome::Ended(i32::from(!enough))
        }
        ("return", Some(index)) => {
            script.frames.truncate(index + 1);
            Outcome::Ended(words.get(1).and_then(|status| status.parse().ok()).unwrap_or(script.status))
        }
        ("local", None) => fail(host, io, "bash: local: can only be used in a function"),
        ("return", None) => {
            fail(host, io, "bash: return: can only `return' from a function or sourced script")
        }
        (_, index) => {
            for word in words[1..].iter().filter(|word| !word.starts_with('-')) {
                let (name, value) = word.split_once('=').unwrap_or((word, ""));
                let before = script.env.variables.insert(name.to_owned(), value.to_owned());
                if let Some(Frame::Call(_, locals)) = index.and_then(|index| script.frames.get_mut(index))
                    && locals.iter().all(|(known, _)| known != name)
                {
                    locals.push((name.to_owned(), before));
                }
            }
            Outcome::Ended(0)
        }
    }
}

/// `watch [-n SECONDS] COMMAND`, implemented as a loop.
pub fn watch(host: &mut Host, script: &Script, io: &Io, words: &[String]) -> Outcome {
    let mut rest = &words[1..];
    let mut interval = "2".to_owned();
    while let Some(option) = rest.first().filter(|word| word.starts_with('-')) {
        if option == "-n" {
            interval = rest.get(1).cloned().unwrap_or(interval);
            rest = &rest[1..];
        }
        rest = rest.get(1..).unwrap_or_default();
    }
    let command = match rest {
        [] => return fail(host, io, "watch: expected a command"),
        [one] => one.clone(),
        several => {
            several.iter().map(|word| sim::text::shell_quote(word).into_owned()).collect::<Vec<_>>().join(" ")
        }
    };
    let text = format!("while true; do {command}\nsleep {}; done", sim::text::shell_quote(&interval));
    subshell(&text, script.env.clone())
        .map_or_else(|reason| fail(host, io, &format!("watch: {reason}")), Outcome::Runs)
}

/// Returns the contents of a script on the lab host.
pub fn script_text(host: &Host, script: &Script, path: &str) -> Option<String> {
    let at = absolute(&script.env.cwd, path);
    host.files.text(&at).filter(|_| !path.is_empty()).map(ToString::to_string)
}

pub fn source_script(host: &mut Host, io: &Io, text: &str, arguments: Option<Vec<String>>) -> Outcome {
    match parse(text) {
        Ok(list) => Outcome::Calls(Arc::new(list), arguments),
        Err(ParseError::Syntax(reason)) => fail(host, io, &format!("bash: {reason}")),
        Err(ParseError::Incomplete) => fail(host, io, "bash: syntax error: unexpected end of file"),
    }
}

pub fn inner_shell(host: &mut Host, script: &mut Script, io: &Io, words: &[String]) -> Outcome {
    let (text, arguments) = match &words[1..] {
        rest if words[0] == "eval" => return source_script(host, io, &rest.join(" "), None),
        [option, text, rest @ ..] if option.starts_with('-') && option.ends_with('c') => {
            (text.clone(), rest.get(1..).unwrap_or_default())
        }
        [path, rest @ ..] => match read_files(&host.files, &script.env.cwd, std::slice::from_ref(path)) {
            Ok(text) => (text, rest),
            Err(reason) => return fail(host, io, &format!("bash: {reason}")),
        },
        [] => match io.input {
            Source::Pipe(pipe) => {
                (host.pipes.get_mut(&pipe).map(|p| std::mem::take(&mut p.text)).unwrap_or_default(), &[][..])
            }
            _ if script.interactive => {
                script.env.enter(script.env.container.clone());
                return Outcome::Ended(0);
            }
            _ => return Outcome::Ended(0),
        },
    };
    let mut env = ShellEnv { arguments: arguments.to_vec(), ..script.env.clone() };
    if let Some(path) = words.get(1).filter(|path| !path.starts_with('-')) {
        env.variables.insert("0".to_owned(), path.clone());
    }
    subshell(&text, env).map_or_else(|reason| fail(host, io, &format!("bash: {reason}")), Outcome::Runs)
}

pub fn edit(host: &mut Host, script: &Script, io: &Io, path: &str) -> Outcome {
    let file = absolute(&script.env.cwd, path);
    if path.is_empty() {
        return fail(host, io, "edit: expected a file name");
    }
    host.draft_config = Some(file.clone());
    host.edit_request = Some(file);
    Outcome::Ended(0)
}
