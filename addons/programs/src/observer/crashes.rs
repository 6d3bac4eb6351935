//! Tells the crashes of a program apart, by the exit code and by the error that it printed last.

use account::Crash;
use account::plain::counted;
use wire::sans_io::Nanos;
use wire::sorted::SortedSet;
use world::SimTime;

use super::program_output::{LineKind, Output, Quote, message, readable};

/// The number of different crashes that are kept of one program.
const MAX_DISTINCT: usize = 16;
/// The time that a program may take to shut down after it has printed an exception, and after any other error.
const AFTER_EXCEPTION: Nanos = Nanos::from_secs(10);
const AFTER_ERROR: Nanos = Nanos::from_secs(1);
/// A signal ends a process at once, so only a line just before it belongs to it.
const BEFORE_SIGNAL: Nanos = Nanos::from_millis(50);

/// Returns the name of the signal behind an exit code, if a process gets it for a fault of its own.
pub(super) fn fault_signal(exit_code: i32) -> Option<&'static str> {
    Some(match exit_code.checked_sub(128)? {
        4 => "SIGILL",
        5 => "SIGTRAP",
        6 => "SIGABRT",
        7 => "SIGBUS",
        8 => "SIGFPE",
        11 => "SIGSEGV",
        31 => "SIGSYS",
        _ => return None,
    })
}

/// The last lines of one incarnation that may say why it ends.
#[derive(Clone, Debug, Default)]
pub(super) struct LastErrors {
    exception: Option<(SimTime, String)>,
    other: Option<(SimTime, String)>,
    /// The type of the exception that `exception` wraps. Python prints it first, and Java last.
    root_cause: Option<String>,
    /// True while the exception that wraps `root_cause` is still to come.
    awaits_wrapper: bool,
}

impl LastErrors {
    pub(super) fn record(&mut self, at: SimTime, kind: LineKind, line: &str) {
        match (kind, &mut self.exception) {
            (_, Some((_, cause))) if line.starts_with("The above exception was the direct cause") => {
                let kind = cause.split_once(':').map_or(cause.as_str(), |(kind, _)| kind);
                self.root_cause.get_or_insert_with(|| kind.to_owned());
                self.awaits_wrapper = true;
            }
            (LineKind::Exception, _) => {
                if !std::mem::take(&mut self.awaits_wrapper) {
                    self.root_cause = None;
                }
                self.exception = Some((at, line.to_owned()));
            }
            // Rust prints the message of a panic below its place.
            (_, Some((_, panic))) if panic.starts_with("thread '") && panic.ends_with(':') => {
                *panic = format!("{panic} {line}.");
            }
            // An exception without a message says less than the error that is printed as its cause.
            (_, Some((_, name))) if !name.contains(' ') && line.trim_start().starts_with("Caused by: ") => {
                *name = format!("{name}: {}", line.trim_start());
            }
            (LineKind::Error | LineKind::Warning | LineKind::Message, _) => {
                self.other = Some((at, line.to_owned()));
            }
            (LineKind::Routine, _) => {}
        }
    }

    /// Returns the line that best explains an exit, or an empty string.
    fn cause(&self, at: SimTime, exit_code: i32) -> &str {
        // A process announces its abort, but a line before a bad memory access is there by chance.
        let is_unannounced = fault_signal(exit_code).is_some_and(|signal| signal != "SIGABRT");
        let other = if is_unannounced { &None } else { &self.other };
        let candidates = [(&self.exception, AFTER_EXCEPTION), (other, AFTER_ERROR)];
        let recent = candidates.into_iter().find_map(|(line, limit)| {
            let limit = if fault_signal(exit_code).is_some() { BEFORE_SIGNAL } else { limit };
            line.as_ref().filter(|(printed, _)| at.since(*printed) <= limit)
        });
        recent.map_or("", |(_, line)| line)
    }

    /// Returns the type of the exception that the line `error` wraps, or an empty string.
    fn root_cause_of(&self, error: &str) -> &str {
        let is_exception = self.exception.as_ref().is_some_and(|(_, line)| line == error);
        self.root_cause.as_deref().filter(|_| is_exception).unwrap_or("")
    }
}

/// The exit of a process that counts as a crash.
pub(super) struct Exit<'a> {
    pub process: &'a str,
    pub at: SimTime,
    pub code: i32,
    pub was_asked_to_stop: bool,
}

/// The different crashes of the instances of one program, in the order of their first occurrence.
#[derive(Clone, Debug, Default)]
pub(super) struct Crashes(Vec<Distinct>);

/// All fields but `count` describe the first occurrence.
#[derive(Clone, Debug)]
struct Distinct {
    signature: String,
    count: u32,
    process: String,
    at: SimTime,
    exit_code: i32,
    was_asked_to_stop: bool,
    error: String,
    quote: Quote,
}

impl Crashes {
    pub(super) fn add(&mut self, exit: &Exit<'_>, errors: &LastErrors, output: &Output) {
        let error = errors.cause(exit.at, exit.code);
        let signature = signature(exit.code, &format!("{} {}", message(error), errors.root_cause_of(error)));
        if let Some(known) = self.0.iter_mut().find(|known| known.signature == signature) {
            known.count += 1;
        } else if self.0.len() < MAX_DISTINCT {
            self.0.push(Distinct {
                signature,
                count: 1,
                process: exit.process.to_owned(),
                at: exit.at,
                exit_code: exit.code,
                was_asked_to_stop: exit.was_asked_to_stop,
                error: readable(error),
                quote: output.quote_incarnation(),
            });
        }
    }

    /// Returns each crash, and the first sentence of its text. `seconds` gives the times of the report.
    pub(super) fn reports(&self, program: &str, seconds: &dyn Fn(SimTime) -> f64) -> Vec<(Crash, String)> {
        let report = |crash: &Distinct| {
            let first_at_seconds = seconds(crash.at).max(0.0);
            let headline = crash.headline(program, first_at_seconds);
            let report = Crash {
                exit_code: crash.exit_code,
                // .NET aborts where other runtimes exit with an error.
                has_fault_signal: fault_signal(crash.exit_code).is_some()
                    && !crash.error.starts_with("Unhandled exception"),
                error: crash.error.clone(),
                signature: crash.signature.clone(),
                count: crash.count,
                first_at_seconds,
                text: format!("{headline}{}", crash.quote),
            };
            (report, headline)
        };
        self.0.iter().map(report).collect()
    }
}

impl Distinct {
    fn headline(&self, program: &str, seconds: f64) -> String {
        let Distinct { process, exit_code, error, .. } = self;
        let mut text = match self.count {
            1 => format!("{process} crashed once, at {seconds:.3} s"),
            count => {
                let instance = if process == program { String::new() } else { format!(" as {process}") };
                format!(
                    "{program} crashed {}, first{instance} at {seconds:.3} s",
                    counted(u64::from(count), "time")
                )
            }
        };
        text += if self.was_asked_to_stop { ", after SIGTERM" } else { "" };
        text += &format!(", with exit code {exit_code}");
        text.extend(fault_signal(*exit_code).map(|signal| format!(" ({signal})")));
        text.extend((!error.is_empty()).then(|| format!(" and the error \"{error}\"")));
        text
    }
}

/// Returns the exit code and the words of an error, except those with digits. Hyphens keep a UUID together.
fn signature(exit_code: i32, error: &str) -> String {
    let words = error.split(|c: char| !c.is_alphanumeric() && !"_-".contains(c));
    let words = words.filter(|word| word.contains(char::is_alphabetic) && !word.contains(char::is_numeric));
    // An error may repeat itself for each partition.
    let mut seen = SortedSet::new();
    words
        .filter(|word| seen.insert(*word))
        .fold(exit_code.to_string(), |signature, word| signature + " " + word)
}

#[cfg(test)]
mod tests {
    use world::SimEventKind;

    use super::*;

    /// Returns the crashes of incarnations that print these lines to standard error, and exit with these codes.
    /// The line `...` lets two seconds pass.
    fn crashes(incarnations: &[(&str, i32)]) -> Vec<Crash> {
        let (mut crashes, mut output, mut at) = (Crashes::default(), Output::default(), SimTime::ZERO);
        for (text, code) in incarnations {
            let mut errors = LastErrors::default();
            output.restart();
            for line in text.lines() {
                if line == "..." {
                    at = at + Nanos::from_secs(2);
                } else if let Some((kind, line)) = output.record(&SimEventKind::Stderr(line.to_owned())) {
                    errors.record(at, kind, line);
                }
            }
            let exit = Exit { process: "app", at, code: *code, was_asked_to_stop: false };
            crashes.add(&exit, &errors, &output);
        }
        crashes.reports("app", &|at| at.0 as f64 / 1e9).into_iter().map(|(crash, _)| crash).collect()
    }

    const TRACEBACK: &str =
        "Traceback (most recent call last):\n  File \"a.py\", line 1\n    raise AError(x)\n";

    #[test]
    fn the_error_is_the_most_telling_line_and_is_quoted() {
        let goroutines =
            "goroutine 1 [running]:\npanic({0x1})\n\t/a.go:1\nmain.(*T).run(0x2)\n\t/b.go:2\n".repeat(9);
        let noise: String = ('a'..='z').map(|letter| format!("%4|1.2|TERMINATE| {letter}\n")).collect();
        let cases = [
            (format!("{TRACEBACK}a.NoBrokers: none\n{noise}..."), 1, "a.NoBrokers: none"),
            (format!("{TRACEBACK}Full\nException ignored in: x\n{TRACEBACK}OSError: closed"), 1, "Full"),
            (format!("panic: index 3\n{goroutines}"), 2, "panic: index 3"),
            (
                "Exception in thread \"main\" a.B\n\tat c\nCaused by: d.E: f\n\tat g".to_owned(),
                1,
                "Caused by: d.E: f",
            ),
            ("AError\n  Caused by: BError: gone\n    at f (a.js:1)".to_owned(), 1, "BError: gone"),
            ("KafkaJSError: gone\n    at f (a.js:1)\n}\nNode.js v20.1.0".to_owned(), 1, "KafkaJSError: gone"),
            ("thread 'main' panicked at a.rs:1:\nno price\nnote: run".to_owned(), 101, "no price"),
            (
                "ERROR refused\n...\ncontext deadline exceeded\nINFO bye".to_owned(),
                1,
                "context deadline exceeded",
            ),
            ("a.c:7: f: Assertion `p' failed.".to_owned(), 134, "Assertion `p' failed."),
            ("OSError: handled\n...".to_owned(), 139, ""),
            ("%3|1.2|FAIL| Failed to resolve".to_owned(), 139, ""),
        ];
        for (text, code, error) in cases {
            let crash = &crashes(&[(&text, code)])[0];
            assert!(crash.error.contains(error) && crash.error.is_empty() == error.is_empty(), "{crash:?}");
            assert!(crash.text.split_once('\n').unwrap().1.contains(error), "{crash:?}");
        }
    }

    #[test]
    fn the_first_fatal_error_stays_in_the_quote() {
        let errors = |letters: &str| String::from_iter(letters.chars().map(|it| format!("ERROR {it}\n")));
        let text = errors("abcde") + "%0|1.2|FATAL| desynchronized\n" + &errors("fghijklmnopqrstuvwxyz");
        assert!(crashes(&[(&text, 1)])[0].text.contains("desynchronized"));
    }

    #[test]
    fn crashes_differ_in_the_exception_that_they_wrap() {
        let link = "The above exception was the direct cause of the following exception:";
        let wrapped = |cause: &str| format!("{TRACEBACK}{cause}\n{link}\n{TRACEBACK}a.SendError: failed");
        let texts = ["KeyError: a", "OSError: b", "KeyError: c"].map(wrapped);
        let found = crashes(&texts.each_ref().map(|text| (text.as_str(), 1)));
        assert_eq!(Vec::from_iter(found.iter().map(|crash| crash.count)), [2, 1]);
    }

    #[test]
    fn crashes_differ_in_code_or_error_but_not_in_numbers() {
        let found = crashes(&[
            ("KeyError: member app-3f2a-abcd at 0x7f", 1),
            ("ZeroDivisionError: by zero", 1),
            ("KeyError: member app-77b1-ffee at 0x80", 1),
            ("", 139),
        ]);
        let summary = Vec::from_iter(found.iter().map(|crash| (&*crash.signature, crash.count)));
        assert_eq!(summary, [("1 KeyError member at", 2), ("1 ZeroDivisionError by zero", 1), ("139", 1)]);
        assert!(!found[1].text.contains("KeyError"), "{}", found[1].text);
        assert_eq!(found[2].text, "app crashed once, at 0.000 s, with exit code 139 (SIGSEGV)");
    }
}
