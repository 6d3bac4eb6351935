//! Handles the requests that the page sends to the simulator.

use std::fmt::Write;
use std::ops::Range;
use std::panic::catch_unwind;
use std::path::PathBuf;

use include_dir::{Dir, include_dir};
use serde_json::{Value, json};
use sim::film::document::FilmMetadata;
use sim::runner::{self, RunError, RunOptions};
use sim::scenario::{self, LoadError, Scenario};
use sim::text::shell_quote;

use crate::codec;

static LABS: Dir<'_> = include_dir!("$CARGO_MANIFEST_DIR/../../scenarios/labs");
static ANOMALIES: Dir<'_> = include_dir!("$CARGO_MANIFEST_DIR/../../scenarios/anomalies");

/// A request to run a scenario.
struct Request {
    /// The scenario's file name without `.json`.
    name: String,
    /// The source of the scenario file.
    text: String,
    variant: Option<String>,
    seed: u64,
    /// Overrides in the format of `--set`.
    set: Vec<String>,
    /// True if violations are to be explained, which takes additional runs.
    explain: bool,
}

/// The reason why a request produced no film.
pub enum RequestError {
    /// The scenario cannot be run. `rendered` is the full diagnostic as a terminal would show it.
    Scenario {
        text: String,
        help: Option<String>,
        /// The byte range of the error in the scenario's source.
        span: Option<Range<usize>>,
        rendered: String,
    },
    /// The simulator itself stopped on an assertion.
    Crash(String),
}

impl RequestError {
    fn plain(text: String) -> RequestError {
        RequestError::Scenario { rendered: format!("error: {text}"), text, help: None, span: None }
    }
}

impl From<LoadError> for RequestError {
    fn from(error: LoadError) -> RequestError {
        let rendered = error.to_string();
        match error {
            LoadError::Invalid { diagnostic, .. } => RequestError::Scenario {
                text: diagnostic.text,
                help: diagnostic.help,
                span: Some(diagnostic.span),
                rendered,
            },
            LoadError::Unreadable { path, why: message, help } => RequestError::Scenario {
                text: format!("{path}: {message}"),
                help: Some(help),
                span: None,
                rendered,
            },
        }
    }
}

impl From<RunError> for RequestError {
    fn from(error: RunError) -> RequestError {
        match error {
            RunError::Crash(crash) => RequestError::Crash(crash.to_string()),
            other => RequestError::plain(other.to_string()),
        }
    }
}

/// Returns the requested film, `{"refused": …}` or `{"crash": …}`.
pub fn run(bytes: &[u8]) -> String {
    let request = match parse(bytes) {
        Ok(request) => request,
        Err(message) => {
            return json!({ "refused": { "text": message, "shown": format!("error: {message}") } })
                .to_string();
        }
    };
    let result = catch_unwind(|| film(&request));
    let error = match result {
        Ok(Ok(film)) => return film,
        Ok(Err(error)) => error,
        Err(panic) => {
            let text = panic.downcast_ref::<String>().map(String::as_str);
            let text = text.or(panic.downcast_ref::<&str>().copied()).unwrap_or("no message");
            RequestError::Crash(format!("the simulator stopped on an assertion: {text}"))
        }
    };
    match error {
        RequestError::Crash(text) => json!({ "crash": text }).to_string(),
        RequestError::Scenario { text, help, span, rendered } => {
            let mut refused = json!({ "text": text, "help": help, "shown": rendered });
            if let Some((line, column)) = span.map(|span| line_and_column(&request.text, span.start)) {
                refused["line"] = line.into();
                refused["column"] = column.into();
            }
            json!({ "refused": refused }).to_string()
        }
    }
}

fn parse(bytes: &[u8]) -> Result<Request, String> {
    let request: Value =
        serde_json::from_slice(bytes).map_err(|e| format!("the request is not JSON: {e}"))?;
    let text = |name: &str| request[name].as_str().map(str::to_owned);
    let seed = match &request["seed"] {
        Value::String(seed) => seed.trim().parse().ok(),
        seed => seed.as_u64(),
    };
    let set = request["set"].as_array().into_iter().flatten();
    Ok(Request {
        name: text("name").unwrap_or_else(|| "scenario".to_owned()),
        text: text("text").ok_or("the request has no scenario text")?,
        variant: text("variant"),
        seed: seed.ok_or_else(|| format!("the seed is {}, expected a whole number", request["seed"]))?,
        set: set.filter_map(|change| change.as_str().map(str::to_owned)).collect(),
        explain: request["explain"].as_bool().unwrap_or(true),
    })
}

fn film(request: &Request) -> Result<String, RequestError> {
    let file = scenario::parse(&PathBuf::from(format!("{}.json", request.name)), request.text.clone())?;
    let scenario = file.with_overrides(request.variant.as_deref(), &request.set)?;
    let options =
        RunOptions { film: true, reproduce: reproduce(request), ..RunOptions::of_seed(request.seed) };
    let drawn = runner::drawn(&scenario, &options)?;
    if let Err(refusal) = drawn.check_programs_allowed() {
        let remedy =
            refusal.help("A browser cannot run programs: use `highwater run` with --allow-programs.");
        return Err(RequestError::plain(format!("{refusal}\n{remedy}")));
    }
    codec::check(&drawn, &request.text, &file.path)?;
    let mut outcome = runner::run(&drawn, &options)?;
    if request.explain {
        let (findings, report) = (&outcome.findings, &mut outcome.report);
        sim::explain::explain(&drawn, &options, findings, report, false)?;
    }
    let film = outcome.film.take().expect("the options request a film");
    Ok(film.to_json(&about(request, &drawn, &outcome.report)))
}

fn about<'a>(
    request: &'a Request,
    scenario: &'a Scenario,
    report: &'a reports::RunReport,
) -> FilmMetadata<'a> {
    let program = concat!("highwater ", env!("CARGO_PKG_VERSION"), " (build ", env!("HIGHWATER_BUILD"), ")");
    FilmMetadata { program, scenario, text: &request.text, set: &request.set, report }
}

/// Returns the command that repeats the run natively. An edited scenario must be saved to a file first.
fn reproduce(request: &Request) -> String {
    let file = format!("{}.json", request.name);
    let known = [&LABS, &ANOMALIES].into_iter().filter_map(|dir| dir.get_file(&file)?.contents_utf8());
    let scenario = if known.into_iter().any(|text| text == request.text) { &request.name } else { &file };
    let mut line = format!("highwater run {} --seed {}", shell_quote(scenario), request.seed);
    if let Some(variant) = &request.variant {
        let _ = write!(line, " --variant {}", shell_quote(variant));
    }
    for change in &request.set {
        let _ = write!(line, " --set {}", shell_quote(change));
    }
    line
}

/// Returns the one-based line and column of a byte offset. Columns count characters.
fn line_and_column(text: &str, at: usize) -> (usize, usize) {
    let before = text.get(..at).unwrap_or(text);
    let line = before.rsplit('\n').next().unwrap_or_default();
    (before.matches('\n').count() + 1, line.chars().count() + 1)
}

/// Returns the embedded scenarios as JSON.
pub fn scenarios() -> String {
    let entries = |folder: &'static str, dir: &'static Dir<'static>| {
        let files = dir.files().filter(|file| file.path().extension().is_some_and(|e| e == "json"));
        files.map(move |file| {
            let name = file.path().file_stem().unwrap_or_default().to_string_lossy();
            json!({ "folder": folder, "name": name, "text": file.contents_utf8() })
        })
    };
    let all: Vec<Value> = entries("labs", &LABS).chain(entries("anomalies", &ANOMALIES)).collect();
    Value::from(all).to_string()
}
