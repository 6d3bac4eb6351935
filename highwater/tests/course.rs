//! Tests of the course: each exercise's scenario solves the exercise, and fails without its decisive step.

use std::path::{Path, PathBuf};

use account::Verdict;
use sim::runner::{self, Setup};

fn exercises() -> Vec<PathBuf> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scenarios/course");
    let mut all: Vec<PathBuf> = std::fs::read_dir(folder)
        .expect("the course directory is readable")
        .map(|entry| entry.expect("the directory entry is readable").path())
        .collect();
    all.sort();
    all
}

fn verdict(path: &Path, text: String, seed: u64) -> (Verdict, Option<String>) {
    let file = scenario::parse(path, text).unwrap_or_else(|e| panic!("{e}"));
    let file = file.variant(None).expect("the base variant is valid");
    let report = runner::run(&file, &Setup::of_seed(seed)).expect("the scenario runs").report;
    (report.verdict, report.reason)
}

/// Checks that `highwater grade` accepts the exercise's own scenario and rejects it without the decisive
/// step.
fn assert_grading_agrees(name: &str, file: &scenario::ScenarioFile, without: String) {
    let exercise = file.variant(None).expect("the base variant is valid");
    let own = shell::grade(&exercise, &exercise, 1).expect("the session can be graded");
    assert!(own.is_solved(), "{name}: {own:#?}");
    let without = scenario::parse(Path::new("without.json"), without).unwrap_or_else(|e| panic!("{e}"));
    let without = without.variant(None).expect("the base variant is valid");
    let graded = shell::grade(&exercise, &without, 1).expect("the session can be graded");
    assert!(!graded.is_solved(), "{name} without its decisive step: {graded:#?}");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn exercises_fail_without_their_decisive_step() {
    for path in exercises() {
        let name = path.file_stem().expect("the path has a file name").to_string_lossy().into_owned();
        let file = scenario::load(&path).unwrap_or_else(|e| panic!("{e}"));
        let mut without = file.document(None, &[]).expect("the base variant has a document");
        let steps = without["steps"].as_array_mut().expect("`steps` is an array");
        let count = steps.len();
        steps.retain(|step| step["label"] != "the decisive step");
        assert_eq!(steps.len() + 1, count, "{name} has one decisive step");
        let (printed, _) = verdict(&path, without.to_string(), 1);
        assert_eq!(printed, Verdict::Expectation, "{name} without its decisive step");
        assert_grading_agrees(&name, &file, without.to_string());
    }
}

/// Returns the name of each exercise's scenario, with the commands that solve it in the shell.
fn typed_solutions() -> Vec<(String, String)> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/exercises");
    let paths = std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    let name = |path: &Path| path.file_stem().unwrap().to_string_lossy().into_owned();
    paths.map(|path| (name(&path), std::fs::read_to_string(&path).unwrap())).collect()
}

fn named(name: &str) -> scenario::ScenarioFile {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scenarios");
    let paths = ["course", "labs"].map(|part| folder.join(part).join(format!("{name}.json")));
    let path = paths.iter().find(|path| path.exists()).unwrap_or_else(|| panic!("no scenario {name}"));
    scenario::load(path).unwrap_or_else(|e| panic!("{e}"))
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn typed_commands_solve_their_exercises() {
    let all = typed_solutions();
    assert_eq!(all.len(), 13, "every exercise but the twelfth has commands to type");
    for (name, lines) in &all {
        let file = named(name);
        let exercise = file.variant(None).expect("the base variant is valid");
        let mut shell =
            shell::Shell::new(Some(file.document(None, &[]).expect("the base variant has a document")), 1);
        let reply = shell.line(lines.trim_end());
        assert!(
            name != "min-isr-equals-replicas" || reply.text.contains("NOT_ENOUGH_REPLICAS"),
            "{}",
            reply.text
        );
        let (_, text) = reply.files.into_iter().next().unwrap_or_else(|| panic!("{name}: {}", reply.text));
        let session =
            scenario::parse(Path::new("my.json"), text.clone()).unwrap_or_else(|e| panic!("{name}: {e}"));
        let session = session.variant(None).expect("the saved session is valid");
        let grade = shell::grade(&exercise, &session, 1).unwrap_or_else(|reason| panic!("{name}: {reason}"));
        assert!(grade.is_solved(), "{name}: {grade:#?}\n{}", reply.text);
        let (printed, reason) = verdict(Path::new("my.json"), text, 1);
        assert_eq!(printed, Verdict::Pass, "{name}, replayed: {reason:?}");
    }
}
