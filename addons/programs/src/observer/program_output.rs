//! Selects the lines of a program's output that best say what went wrong.
//!
//! Programs log to either stream, as text or JSON, and the end of their output is often a stack trace or an orderly
//! shutdown. The selection goes by the usual words. It is only quoted, and decides nothing.

use std::collections::VecDeque;
use std::fmt;

use serde_json::Value;
use world::SimEventKind;

use super::stack_traces::{Part, Trace, is_frame};

/// The number of last lines that are kept of each stream.
const TAIL_LINES: usize = 12;
/// The number of different errors that are kept from the beginning, and again from the end.
const ERRORS_AT_EACH_END: usize = 4;
const MAX_LINE_CHARS: usize = 400;
/// The part of a line that is searched for the words of an error.
const SEARCHED_WORDS: usize = 60;

/// The fields of a JSON log line that are quoted, in this order.
const JSON_FIELDS: &str = "level severity levelname log.level LogLevel @l s msg message Message event @m @mt err error \
                           error.message exception Exception exc_info stack_trace @x attr";

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Severity {
    Routine,
    Warning,
    Error,
}

/// What a line may say about the end of its process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LineKind {
    Exception,
    Error,
    Warning,
    /// A line on standard error without the level of a log, as programs print before they exit.
    Message,
    Routine,
}

/// A bounded part of a program's output.
#[derive(Clone, Debug, Default)]
pub struct Output {
    errors: Distinct,
    warnings: Distinct,
    incarnation: Incarnation,
}

/// The output since the last start.
#[derive(Clone, Debug, Default)]
struct Incarnation {
    stdout: Stream,
    stderr: Stream,
    errors: Distinct,
    /// The first error that calls itself fatal, of which later ones are consequences.
    fatal: Option<(String, String)>,
    last_exception: Option<(String, String)>,
}

#[derive(Clone, Debug, Default)]
struct Stream {
    tail: VecDeque<String>,
    trace: Trace,
}

/// The first and the last lines that differ in more than their numbers, each with its words.
#[derive(Clone, Debug, Default)]
struct Distinct(Vec<(String, String)>);

/// Lines of output, as sentences to append to a message. It is empty if the program has printed nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Quote(String);

impl fmt::Display for Quote {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl Quote {
    pub(crate) fn add(&mut self, heading: &str, lines: &[String]) {
        if lines.is_empty() {
            return;
        }
        self.0 += if self.0.is_empty() { ". " } else { "\n  " };
        self.0 += heading;
        self.0.extend(lines.iter().map(|line| format!("\n  | {line}")));
    }
}

impl Output {
    /// Records an event, if it is a printed line. Returns the line without styles, unless it is left out.
    pub(crate) fn record(&mut self, event: &SimEventKind) -> Option<(LineKind, &str)> {
        let Incarnation { stdout, stderr, errors, fatal, last_exception } = &mut self.incarnation;
        let (Stream { tail, trace }, line) = match event {
            SimEventKind::Stdout(line) => (stdout, line),
            SimEventKind::Stderr(line) => (stderr, line),
            _ => return None,
        };
        let line = Some(without_styles(line.trim_end())).filter(|line| !line.is_empty())?;
        let part = trace.read(&line);
        let severity = match part {
            Part::DistantFrame => return None,
            Part::Frame => Severity::Routine,
            Part::Exception => Severity::Error,
            // Every idempotent producer of librdkafka logs this on a new cluster.
            Part::None if line.ends_with("Coordinator load in progress: retrying") => Severity::Routine,
            Part::None => severity(&line),
        };
        match severity {
            Severity::Error => {
                let error = (wording(&line), line.clone());
                self.errors.add(&error);
                errors.add(&error);
                if part == Part::Exception {
                    *last_exception = Some(error);
                } else if fatal.is_none() && words(&line).any(|word| word.eq_ignore_ascii_case("fatal")) {
                    *fatal = Some(error);
                }
            }
            Severity::Warning => self.warnings.add(&(wording(&line), line.clone())),
            Severity::Routine => {}
        }
        let kind = match part {
            Part::Exception => LineKind::Exception,
            _ if severity == Severity::Error => LineKind::Error,
            _ if severity == Severity::Warning => LineKind::Warning,
            Part::None if matches!(event, SimEventKind::Stderr(_)) && is_message(&line) => LineKind::Message,
            _ => LineKind::Routine,
        };
        if tail.len() == TAIL_LINES {
            tail.pop_front();
        }
        tail.push_back(line);
        tail.back().map(|line| (kind, line.as_str()))
    }

    /// Forgets the last lines, but not the errors, when the program starts again.
    pub(crate) fn restart(&mut self) {
        self.incarnation = Incarnation::default();
    }

    fn problems(&self) -> &[(String, String)] {
        if self.errors.0.is_empty() { &self.warnings.0 } else { &self.errors.0 }
    }

    /// Returns the errors, or if there are none the warnings.
    pub(crate) fn errors(&self) -> Vec<String> {
        self.problems().iter().map(|(_, line)| readable(line)).collect()
    }

    /// Returns the end of the more telling stream, and the errors that are not in it.
    pub(crate) fn quote(&self) -> Quote {
        self.quote_with(self.problems())
    }

    /// Like [`Output::quote`], without the errors of earlier incarnations.
    pub(crate) fn quote_incarnation(&self) -> Quote {
        self.quote_with(&self.incarnation.errors.0)
    }

    fn quote_with(&self, problems: &[(String, String)]) -> Quote {
        let Incarnation { stdout, stderr, fatal, last_exception, .. } = &self.incarnation;
        let (stdout, stderr) = (&stdout.tail, &stderr.tail);
        let has_error = |tail: &VecDeque<String>| tail.iter().any(|line| severity(line) == Severity::Error);
        let (heading, tail) = match stderr.is_empty() || has_error(stdout) && !has_error(stderr) {
            true => ("Its standard output ends with:", stdout),
            false => ("Its standard error ends with:", stderr),
        };
        let mut tail: Vec<(String, &String)> = tail.iter().map(|line| (wording(line), line)).collect();
        // A loop would fill the quote with one line.
        tail.reverse();
        tail.dedup_by(|earlier, later| earlier.0 == later.0);
        tail.reverse();
        // The errors between the first and the last ones are gone, but these two must not be.
        let is_gone = |(words, _): &&(String, String)| problems.iter().all(|(kept, _)| kept != words);
        let (first, last) = problems.split_at(problems.len().min(ERRORS_AT_EACH_END));
        let all =
            first.iter().chain([fatal, last_exception].into_iter().flatten().filter(is_gone)).chain(last);
        let others = all.filter(|(words, _)| tail.iter().all(|(shown, _)| shown != words));
        let mut quote = Quote::default();
        quote.add("It logged:", &others.map(|(_, line)| readable(line)).collect::<Vec<_>>());
        quote.add(heading, &tail.iter().map(|(_, line)| readable(line)).collect::<Vec<_>>());
        quote
    }
}

impl Distinct {
    fn add(&mut self, line: &(String, String)) {
        if self.0.iter().any(|(known, _)| *known == line.0) {
            return;
        }
        if self.0.len() == 2 * ERRORS_AT_EACH_END {
            self.0.remove(ERRORS_AT_EACH_END);
        }
        self.0.push(line.clone());
    }
}

fn words(line: &str) -> impl Iterator<Item = &str> {
    line.split(|c: char| !c.is_alphanumeric() && c != '_')
        .filter(|word| !word.is_empty())
        .take(SEARCHED_WORDS)
}

/// Returns a line without its times, offsets and ids.
fn wording(line: &str) -> String {
    words(line).filter(|word| !word.contains(|c: char| c.is_ascii_digit())).collect()
}

/// Returns false for a line that continues another, or has the level of a log. librdkafka's begin with `%` and a digit.
fn is_message(line: &str) -> bool {
    let is_level =
        |word: &str| ["info", "debug", "trace"].iter().any(|level| word.eq_ignore_ascii_case(level));
    !line.starts_with([' ', '\t', '%', '{'])
        && line.contains(char::is_alphabetic)
        && !words(line).any(is_level)
}

fn severity(line: &str) -> Severity {
    // Frames, and the settings that Kafka's Java clients list, name exceptions without being one.
    if line.starts_with('\t') || is_frame(line) {
        return Severity::Routine;
    }
    // The levels of pino and of MongoDB.
    if ["\"level\":50", "\"level\":60", "\"s\":\"E\"", "\"s\":\"F\""].iter().any(|level| line.contains(level))
    {
        return Severity::Error;
    }
    let mut found = Severity::Routine;
    for word in words(line) {
        let is_one_of = |known: &[&str]| known.iter().any(|known| word.eq_ignore_ascii_case(known));
        if found == Severity::Routine && (is_one_of(&["info", "debug", "trace"]) || word == "LOG") {
            break;
        } else if word.ends_with("Exception") || word.ends_with("Error") {
            return Severity::Error;
        } else if is_one_of(&["error", "err", "fatal", "severe", "critical", "panic", "panicked", "fail"]) {
            // A warning may mention an error from which a client recovers.
            return if line.contains("WARN") { Severity::Warning } else { Severity::Error };
        } else if is_one_of(&["warn", "warning", "failed", "cannot", "could", "unable", "invalid", "refused"])
        {
            found = Severity::Warning;
        }
    }
    found
}

/// Removes the escape sequences for colours.
pub(super) fn without_styles(line: &str) -> String {
    let mut parts = line.split("\u{1b}[");
    let mut plain = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        match part.trim_start_matches(|c: char| c.is_ascii_digit() || c == ';').strip_prefix('m') {
            Some(text) => plain += text,
            None => plain.extend(["\u{1b}[", part]),
        }
    }
    plain
}

/// Returns a line as it is quoted: short, and without passwords or control characters.
pub(crate) fn readable(line: &str) -> String {
    let mut chars: Vec<char> = message(line).replace('\t', "  ").chars().collect();
    if chars.len() > MAX_LINE_CHARS {
        // Nested exceptions have their cause at the end.
        chars.splice(MAX_LINE_CHARS / 2..chars.len() - MAX_LINE_CHARS / 2, ['…']);
    }
    account::plain::sanitize_line(&String::from_iter(chars)).into_owned()
}

/// Returns what a line says, in full length and without passwords.
pub(super) fn message(line: &str) -> String {
    let line = scenario::secrets::hide(line.trim_end());
    json_message(&line).unwrap_or_else(|| line.into_owned())
}

/// Returns the level, message and error of a line of a JSON log.
fn json_message(line: &str) -> Option<String> {
    let entry: Value = serde_json::from_str(line).ok()?;
    let text = |value: &Value| match value.get("message").unwrap_or(value) {
        Value::String(text) => {
            text.lines().filter(|line| !line.starts_with([' ', '\t'])).collect::<Vec<_>>().join(" ")
        }
        other => other.to_string(),
    };
    let parts: Vec<String> = JSON_FIELDS.split(' ').filter_map(|field| entry.get(field)).map(text).collect();
    // With only a level and a message, the details are in fields of unknown names.
    (parts.len() > 2 || parts.len() == 2 && line.len() > MAX_LINE_CHARS).then(|| parts.join(": "))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn output(stdout: &str, stderr: &str) -> Output {
        let mut output = Output::default();
        stderr.lines().for_each(|line| _ = output.record(&SimEventKind::Stderr(line.to_owned())));
        stdout.lines().for_each(|line| _ = output.record(&SimEventKind::Stdout(line.to_owned())));
        output
    }

    #[test]
    fn a_repeated_java_exception_is_quoted_once_with_its_cause() {
        let frames = "\tat a.b.DefaultError.handle(C.java:1)\n".repeat(50);
        let trace =
            |n| format!("0:{n} ERROR offset {n}\n{frames}Caused by: a.KeyException: no long\n{frames}");
        let log = (0..30).map(trace).collect::<String>() + &"INFO closing without error\n".repeat(20);
        let output = output(&log, "Picked up options");
        assert_eq!(output.errors(), ["0:0 ERROR offset 0", "Caused by: a.KeyException: no long"]);
        assert!(output.quote().to_string().contains("no long"));
    }

    #[test]
    fn json_and_colours_become_plain_text() {
        let log = "{\"level\":50,\"pid\":1,\"err\":{\"message\":\"no table\"},\"msg\":\"save\"}\n\
                   \u{1b}[31mERROR\u{1b}[0m pg://app:tiger@db";
        assert_eq!(output(log, "").errors(), ["50: save: no table", "ERROR pg://app:[hidden]@db"]);
    }

    #[test]
    fn any_output_gives_a_bounded_quote_without_control_characters() {
        let pieces = ["\u{1b}[", "3", "m", "é", " error ", "\tat ", "{\"msg\":", "\"", "}", "\0", "x"];
        let mut rng = world::rng::derive(1, "output");
        let mut line = |length: usize| -> String {
            (0..length).map(|_| pieces[rng.below(pieces.len() as u64) as usize]).collect()
        };
        let mut output = Output::default();
        for length in (0..400).step_by(7) {
            output.record(&SimEventKind::Stdout(line(length)));
            let quote = output.quote().to_string();
            assert!(quote.chars().count() < 24 * MAX_LINE_CHARS && !quote.contains(['\0', '\u{1b}']));
        }
    }
}
