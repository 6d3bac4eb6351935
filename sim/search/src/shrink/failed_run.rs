//! The way from a failed run to the text of its small scenario, for the command line and for the library API.

use std::path::{Component, Path, PathBuf};
use std::sync::Arc;

use account::{RunReport, Verdict};
use serde_json::{Value, json};
use sim::runner::steps::chaos;
use world::program::ProgramHost;

use super::goal::Goal;
use super::reduce::{self, Limits, Progress, Shrunk, Target};

/// The run to shrink. The errors of its methods are messages for the user.
pub struct FailedRun<'a> {
    /// The name of the scenario.
    pub name: &'a str,
    /// The scenario, with its variant and its overrides applied.
    pub document: &'a Value,
    pub target: Target,
    /// The command that repeats the run.
    pub reproduce: &'a str,
}

/// A shrunk scenario that is ready to be saved.
pub struct ShrunkFile {
    pub text: String,
    pub report: RunReport,
    /// The failure in words, with the figures of `report`.
    pub shows: String,
}

impl FailedRun<'_> {
    /// Finds a small scenario that shows the named violation, or else the failure that decided the verdict.
    pub fn minimize(
        &self,
        violation: Option<&str>,
        limits: Limits,
        on_progress: &mut dyn FnMut(&Progress),
    ) -> Result<(Goal, Shrunk), String> {
        let (document, report, goal) = with_fixed_steps(self, violation)?;
        let Some(shrunk) = reduce::shrink(&document, report, &self.target, &goal, limits, on_progress) else {
            return Err(format!(
                "error: the run no longer shows {goal} once its steps have fixed times\n  = help: reproduce the original run: {}",
                self.reproduce
            ));
        };
        Ok((goal, shrunk))
    }

    /// Prepares a shrunk scenario for being saved as `path`, and runs it once more as it would run from there.
    pub fn file_for(&self, path: &Path, mut document: Value, goal: &Goal) -> Result<ShrunkFile, String> {
        let mut target = self.target.clone();
        if let Some(host) = &mut target.addons.host {
            *host = relocate(&mut document, host, path);
        }

        let verified =
            reduce::attempt(&document, &target, None).ok().filter(|run| goal.is_reproduced_by(run));
        let Some(run) = verified else {
            let reason = match target.functions.is_empty() && target.addons.invariants.is_empty() {
                true => "this is a bug in Highwater",
                false => "check that your code keeps no state between runs",
            };
            return Err(format!("error: the shrunk scenario does not show {goal}: {reason}"));
        };

        let shows = goal.describe(&run);
        let text = super::write::text(&with_origin(document, self, &shows));
        Ok(ShrunkFile { text, report: run.report, shows })
    }
}

/// Returns the run to shrink, with chaos replaced by the steps that it executed and swarm by the values that
/// it chose.
fn with_fixed_steps(origin: &FailedRun, violation: Option<&str>) -> Result<(Value, RunReport, Goal), String> {
    let help = format!("  = help: {}", origin.reproduce);
    let run = |document: &Value| {
        reduce::attempt(document, &origin.target, None)
            .map_err(|error| format!("{error}\n  = note: the scenario cannot be run\n{help}"))
    };
    let attempt = run(origin.document)?;
    let report = &attempt.report;
    let goal = Goal::from_run(&attempt, violation).ok_or_else(|| match violation {
        Some(name) => {
            let found: Vec<&str> =
                report.violations.iter().map(|v| v.invariant().unwrap_or(&v.name)).collect();
            let found = if found.is_empty() { "nothing".to_owned() } else { found.join(", ") };
            format!("error: the run does not show {name}; its checkers found {found}\n{help}")
        }
        None => {
            let error =
                format!("error: the run ends with {}: there is nothing to shrink", report.verdict.name());
            match report.counts().lost {
                0 => format!("{error}\n{help}"),
                _ => format!(
                    "{error}\n  = help: to shrink its loss of acknowledged messages, add --fail-on-loss"
                ),
            }
        }
    })?;
    // The values that a swarm chose must not change when other parts are removed.
    let document = chaos::fixed(&chaos::with_drawn_options(origin.document, report), &report.schedule)
        .map_err(|error| {
            format!("error: the chaos faults cannot be converted to fixed steps: {error}\n{help}")
        })?;
    if document == *origin.document {
        return Ok((document, attempt.report, goal));
    }
    let attempt = run(&document)?;
    if goal.is_reproduced_by(&attempt) {
        return Ok((document, attempt.report, goal));
    }
    without_cover(origin, document, &goal).ok_or_else(|| {
        format!("error: the run no longer shows {goal} once the chaos faults are fixed steps\n{help}")
    })
}

/// Fallback for fixed steps that do not reproduce the goal. Chaos marks a step as `covered` if it chose the
/// target so that the data loss exempts nothing, and this is evaluated again when the step runs. If the
/// result differs, power losses are replaced by kills. If that fails too, the violation is still found but
/// exempt, so `finally` is changed to allow no violations.
fn without_cover(origin: &FailedRun, document: Value, goal: &Goal) -> Option<(Value, RunReport, Goal)> {
    let shows = |document: &Value, goal: &Goal| {
        let attempt = reduce::attempt(document, &origin.target, None).ok()?;
        goal.is_reproduced_by(&attempt).then_some(attempt.report)
    };
    let mut killed = document.clone();
    for step in killed["steps"].as_array_mut()?.iter_mut().filter_map(Value::as_object_mut) {
        if let Some(target) = step.shift_remove("power_off") {
            step.shift_remove("unsynced");
            step.shift_remove("covered");
            step.insert("kill".to_owned(), target);
        }
    }
    if let Some(report) = shows(&killed, goal) {
        return Some((killed, report, goal.clone()));
    }
    let mut strict = document;
    strict["finally"]["violations"] = json!([]);
    let (name, _) = goal.violation.clone()?;
    let violation = Some((name, false));
    let goal = Goal {
        verdict: Verdict::Violation,
        violation,
        invariant: None,
        exemption: None,
        lacks_finding: false,
        assertion: None,
        cause: None,
    };
    let report = shows(&strict, &goal)?;
    Some((strict, report, goal))
}

/// Adds the scenario's origin to its `about` text.
fn with_origin(document: Value, origin: &FailedRun, shows: &str) -> Value {
    let mut with_origin = serde_json::Map::new();
    let release = origin.target.addons.distribution();
    let nodes = release.map_or(String::new(), |release| format!(" on Apache Kafka {}", release.version()));
    let about =
        format!("Shrunk from {} with seed {}{nodes}. Shows {shows}.", origin.name, origin.target.seed);
    for (key, value) in document.as_object().into_iter().flatten() {
        match key.as_str() {
            "$schema" | "about" | "from" => {}
            "title" => {
                with_origin.insert("title".to_owned(), value.clone());
                with_origin.insert("about".to_owned(), about.clone().into());
            }
            _ => drop(with_origin.insert(key.clone(), value.clone())),
        }
    }
    Value::Object(with_origin)
}

/// Prepares a document for being saved as `path`: sets each program's `dir` so that it starts where it does under `host`.
/// Returns the host for the saved file.
pub fn relocate(document: &mut Value, host: &ProgramHost, path: &Path) -> Arc<ProgramHost> {
    let folder = path.parent().filter(|parent| !parent.as_os_str().is_empty());
    let mut new_host = ProgramHost::new(host.launcher.clone(), folder.unwrap_or(Path::new(".")));
    new_host.given.clone_from(&host.given);

    let clients = document.get_mut("clients").and_then(Value::as_object_mut).into_iter().flatten();
    let kinds = clients.filter_map(|(_, client)| client.as_object_mut()).flatten();
    let with_dir = kinds.filter(|(kind, _)| matches!(kind.as_str(), "program" | "postgres"));
    for program in with_dir.filter_map(|(_, program)| program.as_object_mut()) {
        let dir = host.working_dir.join(program.get("dir").and_then(Value::as_str).unwrap_or("."));
        let dir = relative_path(&new_host.working_dir, &dir.canonicalize().unwrap_or(dir));
        if dir.as_os_str().is_empty() {
            program.shift_remove("dir");
        } else {
            program.insert("dir".to_owned(), dir.to_string_lossy().into());
        }
    }
    Arc::new(new_host)
}

/// Returns the path that leads from one canonical directory to another.
fn relative_path(from: &Path, to: &Path) -> PathBuf {
    let common = from.components().zip(to.components()).take_while(|(a, b)| a == b).count();
    let up = from.components().skip(common).map(|_| Component::ParentDir);
    up.chain(to.components().skip(common)).collect()
}
