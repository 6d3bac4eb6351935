//! Checks the catalogue of anomalies. Each row of `scenarios/anomalies/README.md` has either a scenario that
//! shows the anomaly and a twin without it, or a reason why it has none. Twins differ only in what prevents
//! the anomaly. `.ci/run` sweeps both over many seeds to check their verdicts.

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};

use serde_json::Value;
use sim::runner::{self, Outcome, Setup};
use wire::sorted::{SortedMap, SortedSet};

/// Number of rows in the catalogue.
const ROWS: usize = 61;

/// JSON pointers at which a twin may differ, in addition to settings, mutants and controllers.
const ALLOWED_DIFFERENCES: [(&str, &str); 15] = [
    ("A08", "/steps/0/command"),
    ("A16", "/steps/6"),
    // The fix changes when the request leaves that must take the slow link.
    ("A18", "/steps/2/wait"),
    ("A21", "/steps/5/wait"),
    ("A21", "/steps/0/command"),
    ("A26", "/clients/billing/consumer/commit"),
    ("A54", "/clients/first/consumer/commit"),
    ("A41", "/topics/0/assignment"),
    ("A44", "/topics/0/assignment"),
    ("A47", "/steps/6/files"),
    ("A48", "/steps/1/files"),
    ("A50", "/clients/mm/mirror/properties/offset.lag.max"),
    ("A51", "/steps/1/files"),
    ("A37", "/steps/3/disk/node"),
    ("A56", "/steps/1"),
];

fn folder() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../scenarios/anomalies")
}

fn ids() -> impl Iterator<Item = String> {
    (1..=ROWS).map(|row| format!("A{row:02}"))
}

/// Returns the names of the folder's files, without `.json`.
fn files() -> SortedSet<String> {
    let files = std::fs::read_dir(folder()).unwrap().map(|file| file.unwrap().path());
    let files = files.filter(|path| path.extension().is_some_and(|e| e == "json"));
    files.map(|path| path.file_stem().unwrap().to_str().unwrap().to_owned()).collect()
}

/// Returns the rows of the tables in README.md, keyed by their first cell.
fn catalogue() -> SortedMap<String, Vec<String>> {
    let text = std::fs::read_to_string(folder().join("README.md")).unwrap();
    let cells = |line: &str| -> Vec<String> {
        line.trim().trim_matches('|').split(" | ").map(|cell| cell.trim().to_owned()).collect()
    };
    let rows = text.lines().filter(|line| line.starts_with("| A")).map(cells);
    rows.map(|cells| (cells[0].clone(), cells)).collect()
}

fn read(name: &str) -> Value {
    let path = folder().join(format!("{name}.json"));
    let text = std::fs::read_to_string(&path).unwrap_or_else(|e| panic!("{}: {e}", path.display()));
    serde_json::from_str(&text).unwrap_or_else(|e| panic!("{name}: {e}"))
}

#[test]
fn every_row_has_a_scenario_and_twin_or_a_reason() {
    let (files, catalogue) = (files(), catalogue());
    for id in ids() {
        let row = catalogue.get(&id).unwrap_or_else(|| panic!("README.md does not list {id}"));
        let shown = files.contains(&id);
        assert_eq!(shown, files.contains(&format!("{id}-repaired")), "{id}: one of two files is missing");
        // A row with a scenario has six cells; any other row has only a reason.
        assert_eq!(row.len(), if shown { 6 } else { 2 }, "{id} in README.md: {row:?}");
        if shown {
            let found = expected_violations(&read(&id));
            let expected = if found.is_empty() { "none".to_owned() } else { found.join(", ") };
            assert_eq!(row[4], expected, "{id}: the violations in README.md");
        }
    }
    let known: SortedSet<String> = ids().flat_map(|id| [id.clone(), format!("{id}-repaired")]).collect();
    assert_eq!(files.difference(&known).collect::<Vec<_>>(), Vec::<&String>::new());
}

/// Returns the violations that a scenario's `finally` expects.
fn expected_violations(document: &Value) -> Vec<String> {
    let names =
        document["finally"]["violations"].as_array().expect("`finally.violations` is a list of names");
    names.iter().map(|name| name.as_str().expect("a violation name is a string").to_owned()).collect()
}

/// Strips the parts in which twins naturally differ: texts, expectations, expected command output, and
/// `finally`.
fn strip_texts(mut document: Value) -> Value {
    fn strip_step_texts(steps: &mut Value) {
        for step in steps.as_array_mut().into_iter().flatten() {
            let step = step.as_object_mut().expect("a step is an object");
            if step.contains_key("expect") {
                step.clear();
                step.insert("expect".to_owned(), Value::Null);
            }
            for words in ["note", "section", "prints", "prints_error", "lacks", "exit"] {
                step.remove(words);
            }
            if let Some(repeat) = step.get_mut("repeat") {
                strip_step_texts(&mut repeat["steps"]);
            }
        }
    }
    for text in ["title", "about", "from", "finally"] {
        document.as_object_mut().expect("a scenario is an object").remove(text);
    }
    strip_step_texts(&mut document["steps"]);
    document
}

/// Collects the JSON pointers at which two values differ.
fn differences(at: &str, a: &Value, b: &Value, found: &mut Vec<String>) {
    match (a, b) {
        (Value::Object(a), Value::Object(b)) => {
            let keys: SortedSet<&String> = a.keys().chain(b.keys()).collect();
            for key in keys {
                let of = |map: &serde_json::Map<String, Value>| map.get(key).cloned().unwrap_or(Value::Null);
                differences(&format!("{at}/{key}"), &of(a), &of(b), found);
            }
        }
        (Value::Array(a), Value::Array(b)) if a.len() == b.len() => {
            for (i, (a, b)) in a.iter().zip(b).enumerate() {
                differences(&format!("{at}/{i}"), a, b, found);
            }
        }
        (a, b) if a != b => found.push(at.to_owned()),
        _ => {}
    }
}

#[test]
fn twins_differ_only_in_what_prevents_the_anomaly() {
    for id in files().iter().filter(|name| !name.ends_with("-repaired")) {
        let allowed: Vec<&str> =
            ALLOWED_DIFFERENCES.iter().filter(|(of, _)| of == id).map(|(_, pointer)| *pointer).collect();
        let (mut shows, twin) = (strip_texts(read(id)), strip_texts(read(&format!("{id}-repaired"))));
        // A step that the twin does not have.
        for pointer in &allowed {
            let step = pointer.strip_prefix("/steps/").and_then(|step| step.parse::<usize>().ok());
            if let Some(step) = step.filter(|_| {
                twin["steps"].as_array().unwrap().len() < shows["steps"].as_array().unwrap().len()
            }) {
                shows["steps"].as_array_mut().unwrap().remove(step);
            }
        }
        let mut found = Vec::new();
        differences("", &shows, &twin, &mut found);
        found.retain(|at| {
            let setting = at.contains("/config/") || at.ends_with("/config");
            let version = at.starts_with("/cluster/mutants") || at == "/cluster/controllers";
            !(setting || version || allowed.iter().any(|pointer| at.starts_with(pointer)))
        });
        assert_eq!(found, Vec::<String>::new(), "{id} and its twin differ in more than the fix");
    }
}

/// Findings that twins still have. Some anomalies need a data loss that also occurs in the twin, since
/// preventing the anomaly does not prevent the loss. The twin of A04 correctly goes back to where the logs
/// diverge.
const STILL_LOST: [(&str, &[&str]); 2] = [
    ("A02", &["inconsistent-offsets", "lost-write"]),
    ("A04", &["ConsistentRead", "inconsistent-offsets", "lost-write", "nonmonotonic-poll"]),
];

#[test]
fn twin_expects_no_violation_except_the_underlying_loss() {
    for id in files().iter().filter(|name| !name.ends_with("-repaired")) {
        let lost = STILL_LOST.iter().find(|(of, _)| of == id).map_or(&[][..], |(_, found)| *found);
        assert_eq!(
            expected_violations(&read(&format!("{id}-repaired"))),
            lost,
            "{id}-repaired expects the wrong violations"
        );
    }
}

/// This file waits for its unclean election, and has further steps. With that election turned off, the trial never reaches
/// them, so it verifies nothing and no remedy may be shown.
const WITHOUT_REMEDY: &str = "A04";
/// No tried change prevents the violations of these files. Leaving out a command would, but that is no remedy.
const CAUSED_BY_COMMAND: [&str; 6] = ["A11", "A16", "A21", "A51", "A54", "A58"];

/// Runs a file with one seed, and lists what is missing from the explanations of its violations.
fn explanation_gaps(name: &str) -> Vec<String> {
    let document = scenario::load(&folder().join(format!("{name}.json"))).unwrap_or_else(|e| panic!("{e}"));
    let scenario = document.variant(None).unwrap_or_else(|e| panic!("{e}"));
    let options = Setup::of_seed(7);
    let mut outcome = runner::run(&scenario, &options).unwrap();
    search::investigate(&scenario, &options, &mut outcome, search::Effort::Budgeted).unwrap();
    let Outcome { report, .. } = outcome;
    let mut missing = Vec::new();
    // A group misses messages by its position, and not by an event in the life of one record.
    for violation in report.violations.iter().filter(|it| it.name != "missed") {
        let what = format!("{name}: {} on {}", violation.name, violation.subject);
        let explanation = violation.analysis.as_ref().unwrap_or_else(|| panic!("{what} is not explained"));
        // The checker's own row is always present.
        if explanation.rows.len() < 2 || violation.explanation.matches(". ").count() < 1 {
            missing.push(format!("{what} has no story: {}", violation.explanation));
        }
        let remedy = explanation.remedy.as_ref().map(|remedy| remedy.helps);
        let expected = (name != WITHOUT_REMEDY && !CAUSED_BY_COMMAND.contains(&name)).then_some(Some(true));
        if remedy != expected {
            missing.push(format!("{what} has the remedy {:?}", explanation.remedy));
        }
    }
    missing
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn every_violation_has_an_explanation_and_a_verified_remedy() {
    let shown = files().into_iter().filter(|name| !name.ends_with("-repaired"));
    let found: Vec<_> = shown.filter(|name| !expected_violations(&read(name)).is_empty()).collect();
    assert!(!found.is_empty(), "no anomaly expects a violation");
    let next = AtomicUsize::new(0);
    let work = || {
        let mut missing = Vec::new();
        while let Some(name) = found.get(next.fetch_add(1, Ordering::SeqCst)) {
            missing.extend(explanation_gaps(name));
        }
        missing
    };
    let missing: Vec<String> = std::thread::scope(|scope| {
        let workers = [scope.spawn(work), scope.spawn(work)];
        workers.into_iter().flat_map(|worker| worker.join().unwrap()).collect()
    });
    assert!(missing.is_empty(), "{}", missing.join("\n"));
}

#[test]
fn a_twin_is_a_file_and_no_variant() {
    for name in files() {
        assert_eq!(read(&name).get("variants"), None, "{name}");
    }
}
