//! The output of `highwater test` while it runs: its progress, its lines of JSON, and its failures' files.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use indicatif::ProgressBar;
use search::sweep::plan::Plan;
use search::sweep::summary::RunSummary;
use serde_json::{Map, Value};

use super::args::TestArgs;
use crate::cli::out;
use crate::cli::sweep::{MERGE_KEY, RunWriter, progress_bar};
use crate::cli::ticker::Ticker;
use crate::write::{Kind, Output, Readers, Unwritable};
use service_test::results::record::RunRecord;
use service_test::results::saved::SavedRun;
use service_test::results::shared_state;
use service_test::test::{Listener, Test};

/// A test that is shorter than this names shared state only beside its verdict.
const STATE_CHECK_INTERVAL: Duration = Duration::from_secs(5);

pub struct Progress<'a> {
    args: &'a TestArgs,
    bar: ProgressBar,
    tickers: Vec<Ticker>,
    /// Opened with the first result, so that a program that cannot start leaves no incomplete JSON.
    lines: Option<RunWriter>,
    /// The files of each seed whose scenario was written.
    pub files: BTreeMap<u64, SavedFiles>,
    /// The reasons why the others were not.
    pub errors: Vec<String>,
}

/// Where a run was saved.
pub struct SavedFiles {
    pub scenario: PathBuf,
    /// `None` if its programs printed nothing.
    pub log: Option<PathBuf>,
}

impl<'a> Progress<'a> {
    pub fn new(args: &'a TestArgs, test: &Test) -> Progress<'a> {
        let is_hidden = args.reports.json || args.reports.verbosity.quiet || !args.merge.is_empty();
        let bar = progress_bar(is_hidden, 0);
        if test.is_open_ended() {
            let style = indicatif::ProgressStyle::with_template("{spinner} {pos} seeds in {elapsed}");
            bar.set_style(style.expect("the progress template is valid"));
        }
        bar.tick();

        let is_printed = bar.is_hidden() && !args.reports.verbosity.quiet && args.merge.is_empty();
        let mut tickers = Vec::from_iter(is_printed.then(|| print_progress(bar.clone(), test)));
        tickers.extend((!args.reports.verbosity.quiet).then(|| warn_of_shared_state(bar.clone(), test)));
        Progress { args, bar, tickers, lines: None, files: BTreeMap::new(), errors: Vec::new() }
    }

    pub fn finish(&mut self) {
        self.tickers.clear();
        self.bar.finish_and_clear();
    }

    /// Keeps the lines of a test that has ended with an error. That error is the one to report.
    pub fn keep_lines(&mut self) {
        let _ = self.lines.as_mut().map(RunWriter::finish);
    }

    /// Returns the writer of the lines, which is opened now unless a run has needed it.
    pub fn take_lines(&mut self, test: &Test) -> Result<RunWriter, String> {
        if let Some(lines) = self.lines.take() {
            return Ok(lines);
        }

        // The lines of a shard have the scenarios of its failures.
        let readers = if self.args.shard.given.is_some() { Readers::Owner } else { Readers::Usual };
        RunWriter::open(
            self.args.jsonl.as_deref(),
            readers,
            self.args.reports.json,
            &test.plan,
            test.announced_runs(),
        )
    }
}

impl Listener for Progress<'_> {
    fn on_progress(&mut self, done: u64, total: u64) {
        self.bar.set_length(total);
        self.bar.set_position(done);
    }

    /// A failure's scenario goes to the current directory, where its program starts.
    fn on_run(&mut self, test: &Test, line: &RunSummary, record: &RunRecord) -> Result<(), String> {
        let mut reproduce = None;
        match record.saved.as_ref().map(|saved| save(saved, &test.setup.options.file_name(line.seed))) {
            Some(Ok(files)) => {
                let own_plan = Plan { scenario: files.scenario.display().to_string(), ..test.plan.clone() };
                reproduce = Some(own_plan.reproduce(line.seed, 0));
                self.files.insert(line.seed, files);
            }
            Some(Err(error)) => self.errors.push(error.to_string()),
            None => {}
        }

        let mut more = Map::new();
        more.insert("reproduce".to_owned(), reproduce.into());
        let aimed: Vec<Value> =
            record.faults.iter().filter_map(|it| it.combination.clone()).map(Value::from).collect();
        more.extend((!aimed.is_empty()).then(|| ("aimed".to_owned(), aimed.into())));
        more.extend(record.accepted.as_ref().map(|_| ("accepted".to_owned(), true.into())));
        more.extend(self.args.shard.given.map(|_| (MERGE_KEY.to_owned(), reports::json::to_value(record))));
        let lines = self.take_lines(test)?;
        self.lines.insert(lines).write(&test.plan, line, more)
    }

    fn on_bug(&mut self, test: &Test, seed: u64, error: &str, scenario: &str) -> String {
        let saved = Output::scenario(test.setup.options.file_name(seed), scenario).write_numbered(scenario);
        let file = saved.map_or(String::new(), |path| format!("; {} has the scenario", path.display()));
        format!("error: seed {seed}: {error}\n  = help: this is a bug in Highwater{file}")
    }

    fn is_closed(&self) -> bool {
        out::closed()
    }
}

fn print_progress(bar: ProgressBar, test: &Test) -> Ticker {
    let unit = if test.is_gate { "planned runs" } else { "seeds" };
    let is_open_ended = test.is_open_ended();
    Ticker::start(bar, move |done, total| match total {
        0 => "still running without faults".to_owned(),
        _ if is_open_ended => format!("{done} {unit} done"),
        _ => format!("{done} of {total} {unit} done"),
    })
}

/// Warns while the test runs, since shared state may be the reason why it does not end.
fn warn_of_shared_state(bar: ProgressBar, test: &Test) -> Ticker {
    let host = test.executor.host().clone();
    let mut has_warned = false;
    Ticker::every(STATE_CHECK_INTERVAL, move || {
        if !has_warned && let Some(note) = shared_state::note(&host) {
            has_warned = true;
            bar.suspend(|| out::eprintln(&format!("warning: {note}")));
        }
    })
}

/// Writes the scenario of a run under the name of `path`, and the output of its programs beside it.
fn save(saved: &SavedRun, path: &Path) -> Result<SavedFiles, Unwritable> {
    let scenario = Output::scenario(path, &saved.scenario).write_numbered(&saved.scenario)?;
    if saved.output.is_empty() {
        return Ok(SavedFiles { scenario, log: None });
    }

    let log = Output::new(scenario.with_extension("log"), Kind::Log).write_numbered(&saved.output)?;
    Ok(SavedFiles { scenario, log: Some(log) })
}
