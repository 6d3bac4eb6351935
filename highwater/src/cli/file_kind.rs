//! Recognises the kinds of files that Highwater reads and writes, so that a command which gets the wrong one can name the
//! right command.

use std::path::Path;

use scenario::text::{self, quote_path};
use scenario::tree;

use crate::source;

const GZIP: &[u8] = b"\x1f\x8b";
const PCAPNG: &[u8] = b"\x0a\x0d\x0d\x0a";
/// The number of hexadecimal digits with which each line of a record begins.
const CHECKSUM_DIGITS: usize = 8;
/// A file with one of these keys is meant to be a scenario, also if the key has capitals by mistake.
const SCENARIO_KEYS: [&str; 5] = ["cluster", "clusters", "steps", "clients", "topics"];

/// What a file is meant to be. It may be invalid as such.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileKind {
    Scenario,
    Record,
    Film,
    /// What `--jsonl` writes.
    SweepLines,
    /// What `--json` prints for a run or a sweep.
    JsonReport,
    History,
    /// JUnit, SARIF, a page, a picture or a capture.
    Output,
    /// Valid JSON that is none of these.
    OtherJson,
    Unknown,
}

impl FileKind {
    /// Returns the kind of a file or of a built-in name. A pipe is `Unknown`, since it can be read only once.
    pub fn of_path(path: &Path) -> FileKind {
        if !path.exists() && source::by_name(&path.to_string_lossy()).is_some() {
            return FileKind::Scenario;
        }
        let bytes = path.is_file().then(|| text::read_bytes(path).ok()).flatten();
        bytes.map_or(FileKind::Unknown, |bytes| FileKind::of(&bytes))
    }

    pub fn of(bytes: &[u8]) -> FileKind {
        // Highwater compresses nothing but films.
        if bytes.starts_with(GZIP) {
            return FileKind::Film;
        }
        if bytes.starts_with(PCAPNG) {
            return FileKind::Output;
        }

        let text =
            text::decode(bytes.to_vec()).unwrap_or_else(|_| String::from_utf8_lossy(bytes).into_owned());
        let text = text.trim_start();
        let first_line = text.lines().next().unwrap_or_default();
        let first_key = text.strip_prefix('{').and_then(|rest| rest.split('"').nth(1));
        match first_key {
            // Either mark is enough, since the other may be the damaged part.
            _ if text.lines().any(has_checksum) || first_line.contains("{\"highwater_record\"") => {
                FileKind::Record
            }
            Some("film") => FileKind::Film,
            Some("of" | "variant") if first_line.contains("\"verdict\"") => FileKind::SweepLines,
            _ if is_markup(text) => FileKind::Output,
            _ if text.starts_with(';') || text.trim_start_matches(['[', '\n']).starts_with("{:") => {
                FileKind::History
            }
            _ => FileKind::of_json(text),
        }
    }

    fn of_json(text: &str) -> FileKind {
        let is_scenario_key = |key: &str| SCENARIO_KEYS.iter().any(|known| known.eq_ignore_ascii_case(key));
        let Ok(root) = tree::parse(text) else {
            // A scenario with a syntax error still has its keys.
            let has_key = text.trim_start().starts_with(['{', '/']) && text.split('"').any(is_scenario_key);
            return if has_key { FileKind::Scenario } else { FileKind::Unknown };
        };

        let has = |key: &str| root.field(key).is_some();
        if has("scenario") && has("digest") {
            FileKind::JsonReport
        } else if root.entries().iter().any(|entry| is_scenario_key(&entry.key)) {
            FileKind::Scenario
        } else if has("runs") && has("version") {
            FileKind::Output
        } else {
            FileKind::OtherJson
        }
    }

    /// Returns the error for a file of this kind where `expected` is, or `None` if no other command takes such a file.
    pub fn refusal(self, path: &Path, expected: &str) -> Option<String> {
        let file = quote_path(path);
        let repeat = "to repeat a run, use the command in its key \"reproduce\"";
        let (kind, help) = match self {
            FileKind::Scenario => ("a scenario", format!("run it: highwater run {file} --seed N")),
            FileKind::Record => ("the record of a run", format!("repeat it: highwater replay {file}")),
            FileKind::Film => ("a film", format!("watch it: highwater page {file} --out run.html")),
            FileKind::SweepLines => {
                ("the lines of a sweep", format!("{repeat}; `highwater sweep --merge` sums them up"))
            }
            FileKind::JsonReport => ("a report in JSON", repeat.to_owned()),
            FileKind::History => ("a history of clients", format!("check it: highwater check {file}")),
            FileKind::Output => {
                let help =
                    "to repeat a run, use the command that its report names: highwater run SCENARIO --seed N";
                ("a report, page or capture for other programs", help.to_owned())
            }
            FileKind::OtherJson | FileKind::Unknown => return None,
        };
        Some(format!("error: {}: found {kind}, expected {expected}\n  = help: {help}", path.display()))
    }
}

/// True if the text begins like XML or HTML. The marker of a merge conflict, `<<<<<<<`, does not.
fn is_markup(text: &str) -> bool {
    let begins_tag = |next: char| next.is_ascii_alphabetic() || matches!(next, '?' | '!');
    text.strip_prefix('<').is_some_and(|rest| rest.starts_with(begins_tag))
}

fn has_checksum(line: &str) -> bool {
    line.split_once(' ').is_some_and(|(checksum, json)| {
        checksum.len() == CHECKSUM_DIGITS
            && checksum.bytes().all(|digit| digit.is_ascii_hexdigit())
            && json.starts_with(['{', '['])
    })
}
