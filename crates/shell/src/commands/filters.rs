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
    let text = match read_files(&host.files, &script.env.cwd, &paths) {
        Ok(text) => text,
        Err(reason) => match settings_in_container(host, script, &paths) {
            Some(text) => text,
            None => return fail(host, io, &format!("{}: {reason}", words[0])),
        },
    };
    let (out, status) = filter.process(&text, true);
    if !in_place {
        host.write(&io.out, &out);
    } else if let Err(reason) = host.files.write(&absolute(&script.env.cwd, &paths[0]), &out, false) {
        return fail(host, io, &format!("sed: {}: {reason}", paths[0]));
    }
    Outcome::Ended(status.unwrap_or(0))
}

/// Inside a node's container, any path that ends in `server.properties` reads as the node's startup
/// configuration.
fn settings_in_container(host: &Host, script: &Script, paths: &[String]) -> Option<String> {
    let node = script.env.container.as_ref()?;
    let is_config =
        paths.iter().any(|path| path.ends_with("server.properties") || path.ends_with("kafka.properties"));
    host.lab.as_ref()?.properties_text(node).filter(|_| is_config)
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
