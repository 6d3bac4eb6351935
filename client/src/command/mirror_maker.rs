//! `connect-mirror-maker` (`MirrorMaker.main`): runs a [`Mirror`] until it is stopped, and prints its log.
//!
//! The exit code is:
//!
//! - 143 after SIGTERM or Ctrl+C, once the positions are stored;
//! - 1 if one of Connect's three topics is not compacted, or could not be created within 60 s;
//! - 2 if the properties are invalid, or a cluster that the mirror writes to did not answer in the first 60 s;
//! - 255 if the command line is wrong.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use wire::Codecs;
use wire::sans_io::{Instant, Now};

use super::arguments::{ParseError, usage_error};
use super::running::LongRunningTool;
use super::session::{Console, Exception, Terminal};
use super::{CommandSpec, FileFormat, TERMINATED, java};
use crate::Rng;
use crate::event::ClientEvent;
use crate::io::{Input, Output, Outputs};
use crate::mirror::{self, Level, Mirror, MirrorConfig, MirrorEvent, MirrorEventKind};
use crate::mutant::Mutants;
use crate::random::fork;

const USAGE: &str = "connect-mirror-maker [-h] [--clusters CLUSTER [CLUSTER ...]]
                            mm2.properties";

const HELP: &str = "MirrorMaker 2.0 driver

positional arguments:
  mm2.properties         MM2 configuration file.

optional arguments:
  -h, --help             show this help message and exit
  --clusters CLUSTER [CLUSTER ...]
                         Target cluster to use for this node.";

/// Java exits with -1 after a usage error, and also after `--help`.
const USAGE_EXIT: i32 = 255;
const STARTUP_EXIT: i32 = 2;

#[derive(Clone)]
pub(super) struct MirrorMaker {
    mirror: Mirror,
}

impl LongRunningTool for MirrorMaker {
    fn start(spec: &CommandSpec, terminal: &mut Terminal<'_>, rng: &mut Rng) -> Result<MirrorMaker, i32> {
        let (path, targets) = arguments(spec).map_err(|error| {
            match error {
                ParseError::Help(text) => terminal.print(text),
                ParseError::Error { text, .. } => terminal.print_both(String::new(), text),
            }
            USAGE_EXIT
        })?;
        match config(spec, path, &targets) {
            Ok(config) => Ok(MirrorMaker { mirror: Mirror::new(config, Mutants::NONE, fork(rng)) }),
            Err(exception) => {
                terminal.log_error("Stopping due to error", mirror::LOGGER, Some(&exception));
                Err(STARTUP_EXIT)
            }
        }
    }

    fn handle(&mut self, now: Now, input: &Input, codecs: &dyn Codecs, out: &mut Outputs) {
        // The log is made of events, even if the driver does not want them.
        let (first, are_wanted) = (out.items.len(), core::mem::replace(&mut out.events_wanted, true));
        self.mirror.run(now, input, codecs, out);
        out.events_wanted = are_wanted;
        let line = |output: &Output| match output {
            Output::Event(ClientEvent::Mirror(event)) => log_line(event, now),
            _ => None,
        };
        let log: String = out.items[first..].iter().filter_map(line).collect();
        if !are_wanted {
            out.items.retain(|output| !matches!(output, Output::Event(_)));
        }
        Terminal { now, out }.print_both(log, String::new());
    }

    fn deadline(&self) -> Option<Instant> {
        self.mirror.deadline()
    }

    fn exit_code(&self) -> Option<i32> {
        self.mirror.exit_code().map(|code| if code == 0 { TERMINATED } else { code })
    }

    fn finish(&mut self, now: Now, _: i32, out: &mut Outputs) {
        let time = java::log_time(now.wall_ms);
        Terminal { now, out }
            .println(format!("[{time}] INFO Kafka MirrorMaker stopped. ({})", mirror::LOGGER));
    }
}

/// Returns the path of the properties, and the aliases after `--clusters`.
fn arguments(spec: &CommandSpec) -> Result<(&str, Vec<String>), ParseError> {
    let error = |text: &str| usage_error("connect-mirror-maker", USAGE, text);
    let is_option = |word: &str, name: &str| word.len() > 2 && name.starts_with(word);
    let (mut path, mut targets) = (None, Vec::new());
    let mut words = spec.words.iter().skip(1).peekable();
    while let Some(word) = words.next() {
        if word == "-h" || is_option(word, "--help") {
            return Err(ParseError::Help(format!("usage: {USAGE}\n\n{HELP}\n")));
        } else if let Some(alias) = word.strip_prefix("--clusters=") {
            targets = alloc::vec![alias.into()];
        } else if is_option(word, "--clusters") {
            targets = core::iter::from_fn(|| words.next_if(|next| !next.starts_with('-'))).cloned().collect();
            if targets.is_empty() {
                return Err(error("argument --clusters: expected at least one argument"));
            }
        } else if word.starts_with('-') || path.replace(word).is_some() {
            return Err(error(&format!("unrecognized arguments: '{word}'")));
        }
    }
    let path = path.ok_or_else(|| error("too few arguments"))?;
    if !spec.has_file(path, FileFormat::Properties) {
        return Err(error(&format!("argument config: Insufficient permissions to read file: '{path}'")));
    }
    Ok((path, targets))
}

fn config(spec: &CommandSpec, path: &str, targets: &[String]) -> Result<MirrorConfig, Exception> {
    let parsed = MirrorConfig::parse_with_defaults(&spec.settings(Some(path))?, &spec.config);
    let class = "org.apache.kafka.common.config.ConfigException";
    let mut config = parsed.map_err(|error| Exception::new(class, format!("{path}: {error}")))?;
    if !targets.is_empty() {
        config.retain_targets(targets).map_err(|error| Exception::illegal_argument(error.to_string()))?;
    }
    Ok(config)
}

fn log_line(event: &MirrorEvent, now: Now) -> Option<String> {
    let (level, text, logger) = match &event.kind {
        MirrorEventKind::Log { level, logger, text } => (*level, text.clone(), *logger),
        MirrorEventKind::Client { cluster, event: ClientEvent::Warning { text, .. } } => {
            (Level::Warn, format!("[{cluster}] {text}"), "org.apache.kafka.clients.NetworkClient")
        }
        _ => return None,
    };
    let level = match level {
        Level::Info => "INFO",
        Level::Warn => "WARN",
        Level::Error => "ERROR",
    };
    Some(format!("[{}] {level} [{}] {text} ({logger})\n", java::log_time(now.wall_ms), event.flow))
}
