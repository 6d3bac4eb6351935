//! Finds the anomalies of Jepsen's Kafka workload in an external history.

use std::io::IsTerminal;
use std::path::Path;

use clap::{Args, ValueEnum};

use super::CheckArgs;
use crate::cli::input::{self, Expected};
use crate::cli::{json, out};
use account::suite::Suite;
use account::{Check, Remark};
use jepsen::{Case, FoundAnomaly, History, Key, Options, SubVia, Verdict};
use scenario::nearest::nearest;
use user_files::InputKind;

/// Number of cases shown per anomaly without `--all`.
const SHOWN_CASES: usize = 3;
/// Maximum number of characters shown of an operation.
const MAX_OPERATION_CHARS: usize = 160;

/// The options that only a history takes.
#[derive(Args, Debug)]
#[group(skip)]
pub struct HistoryArgs {
    /// How partitions were assigned to consumers, as in Jepsen [default: taken from each consumer's operations]
    #[arg(long, value_enum)]
    pub sub_via: Option<Via>,
    /// Whether offsets imply write-write dependencies, as in Jepsen [default: check both without and with them]
    #[arg(long, value_name = "BOOL", value_parser = clap::builder::BoolishValueParser::new())]
    pub ww_deps: Option<bool>,
    /// Allow an anomaly in addition to those that Kafka always allows
    #[arg(long, value_name = "NAME,…", value_delimiter = ',')]
    pub allow: Vec<String>,
    /// Allow no anomalies, not even those that Kafka allows
    #[arg(long)]
    pub strict: bool,
    /// Show every case of each anomaly, including allowed ones
    #[arg(long)]
    pub all: bool,
}

impl HistoryArgs {
    pub(super) fn is_given(&self) -> bool {
        self.sub_via.is_some() || self.ww_deps.is_some() || !self.allow.is_empty() || self.strict || self.all
    }
}

/// A value of `--sub-via`.
#[derive(Clone, Copy, Debug, ValueEnum)]
pub enum Via {
    /// Consumers assign partitions to themselves
    Assign,
    /// A consumer group assigns the partitions
    Subscribe,
}

/// Checks a history, and returns the exit code.
pub(super) fn check(file: &Path, args: &CheckArgs) -> Result<u8, String> {
    let options = options(&args.history)?;
    let path = file.display().to_string();
    let (text, history) =
        load(file).map_err(|error| input::refusal(file, Expected::History).unwrap_or(error))?;
    let verdict = jepsen::check(&history, &options);
    let renderer = Renderer { path: &path, text: &text, history: &history, lines: LineIndex::new(&text) };
    if args.json {
        let document = json::to_line(&json::Check::new(renderer.path, renderer.history, &verdict, |at| {
            renderer.lines.number(at)
        }));
        out::json(&(document + "\n"));
    } else {
        out::plain(&renderer.render(&verdict, args.history.all));
    }

    match (verdict.is_valid(), verdict.unknown.first()) {
        (true, Some(first)) => Err(renderer.unknown(*first)),
        _ => args.ci.write(&[Suite::of_file(&path, renderer.check(&verdict))], args.json),
    }
}

fn options(args: &HistoryArgs) -> Result<Options, String> {
    for name in &args.allow {
        let known = || jepsen::NAMES.iter().map(|(name, _)| *name);
        if !known().any(|known| known == name) {
            let help = match nearest(name, known()) {
                Some(suggestion) => format!("did you mean {suggestion}?"),
                None => format!("one of {}", known().collect::<Vec<_>>().join(", ")),
            };
            return Err(format!("error: --allow {name}: there is no such anomaly\n  = help: {help}"));
        }
    }
    Ok(Options {
        sub_via: args.sub_via.map(|via| match via {
            Via::Assign => SubVia::Assign,
            Via::Subscribe => SubVia::Subscribe,
        }),
        ww_deps: args.ww_deps,
        allow: args.allow.iter().cloned().collect(),
        strict: args.strict,
    })
}

/// Returns the text of a history, and its operations.
fn load(file: &Path) -> Result<(String, History), String> {
    let path = file.display().to_string();
    let text = read(file)?;
    let history = History::parse(&text)
        .map_err(|problem| problem.render(&path, &text, std::io::stderr().is_terminal()))?;
    if history.ops.is_empty() {
        return Err(format!(
            "error: {path}: the file contains no client operations\n  = help: an operation looks like {{:process 0, :type :invoke, :f :poll, :value [[:poll]]}}"
        ));
    }
    Ok((text, history))
}

fn read(path: &Path) -> Result<String, String> {
    user_files::read(path, InputKind::History).map_err(|error| {
        let help = "a history is an EDN text file in UTF-8 or UTF-16";
        format!("error: {}\n  = help: {help}", error.in_file(path.display()))
    })
}

/// The byte offsets at which the lines of a text start.
struct LineIndex(Vec<usize>);

impl LineIndex {
    fn new(text: &str) -> LineIndex {
        let ends = text.bytes().enumerate().filter(|(_, byte)| *byte == b'\n');
        LineIndex(std::iter::once(0).chain(ends.map(|(at, _)| at + 1)).collect())
    }

    /// Returns the one-based line number of a byte offset.
    fn number(&self, at: usize) -> usize {
        self.0.partition_point(|start| *start <= at)
    }
}

/// Renders the result of checking a history.
struct Renderer<'a> {
    path: &'a str,
    text: &'a str,
    history: &'a History,
    lines: LineIndex,
}

impl Renderer<'_> {
    fn render(&self, verdict: &Verdict, all: bool) -> String {
        let mut text = format!("{}: {}\n", self.path, self.summary());
        let (allowed, disallowed): (Vec<&FoundAnomaly>, Vec<&FoundAnomaly>) =
            verdict.found.iter().partition(|f| f.allowed.is_some());
        let shown = if all { usize::MAX } else { SHOWN_CASES };
        for found in &disallowed {
            text.push_str(&self.found(found, shown));
        }
        if !allowed.is_empty() {
            text.push_str("\nFound and allowed:\n");
        }
        for found in allowed {
            let reason = found.allowed.unwrap_or_default();
            text.push_str(&format!("  {} ({}): {reason}\n", found.name, found.cases.len()));
            if all {
                found.cases.iter().for_each(|case| text.push_str(&self.case(case)));
            }
        }
        text.push_str(&match disallowed.as_slice() {
            [] => "\nNo disallowed anomalies were found.\n".to_owned(),
            disallowed => {
                let names: Vec<&str> = disallowed.iter().map(|found| found.name).collect();
                format!("\nNot allowed: {}\n", names.join(", "))
            }
        });
        text
    }

    /// Returns the check of the whole history, with a remark on each anomaly that is not allowed.
    fn check(&self, verdict: &Verdict) -> Check {
        let remark = |found: &FoundAnomaly| {
            let first = found.cases.iter().flat_map(|case| &case.ops).next();
            Remark {
                line: first.map_or(1, |at| self.lines.number(self.history.ops[*at].span.start)),
                detail: self.found(found, SHOWN_CASES).trim().to_owned(),
                ..Remark::new(found.name, format!("{} ({})", found.name, found.cases.len()))
            }
        };
        let remarks = verdict.found.iter().filter(|found| found.allowed.is_none()).map(remark).collect();
        let result = if verdict.is_valid() { account::Verdict::Pass } else { account::Verdict::Violation };
        Check::new("the history has only allowed anomalies", result, remarks)
    }

    fn summary(&self) -> String {
        let operations = self.history.ops.iter().filter(|op| op.kind == jepsen::Kind::Invoke).count();
        let mut processes: Vec<i64> = self.history.ops.iter().map(|op| op.process).collect();
        processes.sort_unstable();
        processes.dedup();
        let mut text = format!("{} of {}", count(operations, "operation"), count(processes.len(), "process"));
        if self.history.unclosed > 0 {
            text.push_str(&format!("; {} still open at the end, treated as :info", self.history.unclosed));
        }
        let names = self.key_names();
        if !names.is_empty() {
            text.push_str(&format!("\n{}", names.join("\n")));
        }
        text
    }

    /// Returns the comments at the top of the file that name the keys.
    fn key_names(&self) -> Vec<&str> {
        const MAX_KEY_NAMES: usize = 16;
        let comments = self.text.lines().map_while(|line| line.trim_start().strip_prefix(';'));
        comments.map(str::trim).filter(|line| line.starts_with("key ")).take(MAX_KEY_NAMES).collect()
    }

    fn found(&self, found: &FoundAnomaly, shown: usize) -> String {
        let description = jepsen::NAMES
            .iter()
            .find(|(name, _)| *name == found.name)
            .map_or("", |(_, description)| description);
        let mut text = format!("\n{} ({}): {description}\n", found.name, found.cases.len());
        found.cases.iter().take(shown).for_each(|case| text.push_str(&self.case(case)));
        if found.cases.len() > shown {
            text.push_str(&format!("  … and {} more; --all shows them\n", found.cases.len() - shown));
        }
        text
    }

    fn case(&self, case: &Case) -> String {
        let wrap = textwrap::Options::new(80).initial_indent("  ").subsequent_indent("  ");
        let mut text = textwrap::fill(&case.text, wrap) + "\n";
        for at in &case.ops {
            let op = &self.history.ops[*at];
            text.push_str(&format!("    line {}: {}\n", self.lines.number(op.span.start), self.source(*at)));
        }
        text
    }

    /// Returns an operation's source text on one line.
    fn source(&self, at: usize) -> String {
        let source = &self.text[self.history.ops[at].span.clone()];
        let mut line = String::new();
        for word in source.split_whitespace() {
            if !line.is_empty() {
                line.push(' ');
            }
            line.extend(word.chars().take(MAX_OPERATION_CHARS + 1));
            if line.chars().count() > MAX_OPERATION_CHARS {
                line = line.chars().take(MAX_OPERATION_CHARS).collect();
                line.push('…');
                break;
            }
        }
        line
    }

    fn unknown(&self, (at, key, value): (usize, Key, i64)) -> String {
        let key = &self.history.keys[key];
        let line = self.lines.number(self.history.ops[at].span.start);
        format!(
            "error: {}:{line}: the value {value} of key {key} is polled here, but no operation sends it: the history cannot be checked completely\n  = help: every polled value must be sent by a :send or :txn in the same history",
            self.path
        )
    }
}

fn count(number: usize, noun: &str) -> String {
    let plural = match noun {
        "process" => "processes",
        _ => "operations",
    };
    format!("{number} {}", if number == 1 { noun } else { plural })
}
