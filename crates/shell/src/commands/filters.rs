//! Connects the filters of [`crate::filter`] to files and pipes.

use super::call::{Outcome, fail};
use crate::files::{HOME, absolute};
use crate::filter::{Filter, read_files};
use crate::host::Host;
use crate::host::task::Body;
use crate::lang::state::{Io, Script, Source, State};

/// Runs a filter over the files that it names, or starts it on standard input.
pub fn filter(host: &mut Host, script: &Script, io: &Io, words: &[String]) -> Outcome {
    let in_place = words[0] == "sed" && words.iter().any(|word| word.starts_with("-i"));
    let (mut filter, paths) = match Filter::new(words) {
        Ok(read) => read,
        Err(reason) => return fail(host, io, &reason),
    };
    if paths.is_empty() {
        return match io.input {
            Source::Null => Outcome::Ended(0),
            _ => Outcome::Runs(Body::Filter(filter)),
        };
    }
    let read = |path: &String| match super::disk::read(host, &script.env, &absolute(&script.env.cwd, path)) {
        Some(result) => result.map_err(|reason| format!("{path}: {reason}")),
        None => read_files(&host.files, &script.env.cwd, std::slice::from_ref(path)),
    };
    let text = match paths.iter().map(read).collect::<Result<String, _>>() {
        Ok(text) => text,
        Err(reason) => return fail(host, io, &format!("{}: {reason}", words[0])),
    };
    let (out, status) = filter.process(&text, true);
    if !in_place {
        host.write(&io.out, &out);
    } else if let Err(reason) = host.files.write(&absolute(&script.env.cwd, &paths[0]), &out, false) {
        return fail(host, io, &format!("sed: {}: {reason}", paths[0]));
    }
    Outcome::Ended(status.unwrap_or(0))
}

/// Feeds the available standard input to a filter.
pub fn run_filter(host: &mut Host, filter: &mut Filter, io: &Io) -> State {
    let (text, ended) = match io.input {
        Source::Pipe(pipe) => match host.pipes.get_mut(&pipe) {
            Some(pipe) => (std::mem::take(&mut pipe.text), pipe.closed),
            None => (String::new(), true),
        },
        Source::Terminal => (String::new(), false),
        Source::Null => (String::new(), true),
    };
    feed(host, filter, io, &text, ended)
}

/// Feeds `text` to a filter and writes its output.
pub fn feed(host: &mut Host, filter: &mut Filter, io: &Io, text: &str, ended: bool) -> State {
    let (out, mut status) = filter.process(text, ended);
    for path in filter.tee_paths() {
        if let Err(reason) = host.files.write(&absolute(HOME, path), &out, true) {
            host.write(&io.err, &format!("tee: {path}: {reason}\n"));
        }
    }
    if !host.write(&io.out, &out) {
        status = Some(141);
    }
    status.map_or(State::Running, State::Ended)
}
