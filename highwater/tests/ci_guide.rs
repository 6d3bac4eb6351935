//! Runs the two jobs of the CI guide as they are printed: harmless changes must pass, and regressions must fail.
//!
//! Without `FULL_SWEEPS`, the jobs judge a few of the changes, with few plans of one fault and few seeds.

use account::Verdict;
use serde_json::Value;

use crate::project::{Printed, Project};
use crate::sweeps;

const GUIDE: &str = include_str!("../../docs/ci.md");
const SCENARIO: &str = "scenarios/production.json";
const JOB_FENCE: &str = "sh checked-by=highwater/tests/ci_guide.rs";

/// Options that leave few plans, which must still find every third regression.
const FEW_PLANS: &str = "--faults rack --moments settled --repairs settled";

/// A text of the guide's scenario, and its replacement. Neither has a line break.
type Edit = (&'static str, &'static str);

struct Regression {
    edit: Edit,
    /// The fewest faults that show it.
    faults: u32,
    /// The changed setting, as a finding quotes it.
    setting: &'static str,
}

/// Without `FULL_SWEEPS`, every third one is tried.
const REGRESSIONS: [Regression; 9] = [
    Regression {
        edit: (
            r#"{ "name": "audit""#,
            r#"{ "name": "refunds", "replication_factor": 1 }, { "name": "audit""#,
        ),
        faults: 1,
        setting: "replication_factor: 1",
    },
    Regression {
        edit: (r#""topic": "payments""#, r#""topic": "payments", "config": { "acks": 1 }"#),
        faults: 1,
        setting: "acks: 1",
    },
    Regression {
        edit: (r#""topic": "payments""#, r#""topic": "payments", "config": { "enable.idempotence": false }"#),
        faults: 1,
        setting: "enable.idempotence: false",
    },
    Regression {
        edit: (r#""102": { "rack": "b" }"#, r#""102": { "rack": "a" }"#),
        faults: 1,
        setting: "rack: a",
    },
    Regression {
        edit: (
            r#""payments", "partitions": 3, "replication_factor": 3"#,
            r#""payments", "assignment": [[1, 2, 3], [3, 4, 5], [5, 6, 1]]"#,
        ),
        faults: 1,
        setting: "assignment: [[1,2,3],[3,4,5],[5,6,1]]",
    },
    Regression {
        edit: (r#""name": "payments""#, r#""name": "payments", "config": { "min.insync.replicas": 1 }"#),
        faults: 2,
        setting: "min.insync.replicas: 1",
    },
    Regression {
        edit: (r#""min.insync.replicas""#, r#""offsets.topic.replication.factor": 1, "min.insync.replicas""#),
        faults: 1,
        setting: "offsets.topic.replication.factor: 1",
    },
    Regression {
        edit: (r#""commit": "after""#, r#""commit": "before""#),
        faults: 1,
        setting: "commit: before",
    },
    Regression {
        edit: (r#"{ "isolation.level": "read_committed""#, r#"{ "isolation.level": "read_uncommitted""#),
        faults: 1,
        setting: "isolation.level: read_uncommitted",
    },
];

const HARMLESS_CHANGES: [&[Edit]; 5] = [
    &[(r#""partitions": 6"#, r#""partitions": 9"#)],
    &[(r#""name": "orders""#, r#""name": "orders", "config": { "retention.ms": 259200000 }"#)],
    &[(
        r#""topic": "orders""#,
        r#""topic": "orders", "config": { "linger.ms": 20, "compression.type": "lz4" }"#,
    )],
    &[(r#""instances": 2"#, r#""instances": 3"#)],
    &[
        (
            r#"{ "name": "audit""#,
            r#"{ "name": "mail", "partitions": 3, "replication_factor": 3 }, { "name": "audit""#,
        ),
        (r#""auditor":"#, r#""mailer": { "producer": { "topic": "mail", "rate": "1/s" } }, "auditor":"#),
    ],
];

/// Returns the first block below `heading` that has these words after its fence.
fn block(heading: &str, fence: &str) -> &'static str {
    let (_, section) = GUIDE.split_once(&format!("## {heading}")).expect("the guide has the heading");
    let (_, rest) = section.split_once(&format!("```{fence}\n")).expect("the section has the block");
    rest.split_once("```").expect("the block ends").0
}

fn sound_scenario() -> &'static str {
    block("Describe your cluster", &format!("json file={SCENARIO}"))
}

fn edited(text: &str, edits: &[Edit]) -> String {
    let mut text = text.to_owned();
    for (old, new) in edits {
        assert_eq!(text.matches(old).count(), 1, "{old} must occur once in {text}");
        text = text.replace(old, new);
    }
    text
}

/// Returns a pull request with these edits, and the base version where the job's `git show` puts it.
fn project_with(edits: &[Edit]) -> Project {
    let project = Project::with(&[]);
    project.write("base.json", sound_scenario());
    project.write(SCENARIO, &edited(sound_scenario(), edits));
    project
}

fn run_job(project: &Project, script: &str) -> Printed {
    let (_, command) = script.split_once("highwater ").expect("the job calls Highwater");
    project.run(command.split_whitespace().filter(|word| *word != "\\").map(|word| word.trim_matches('"')))
}

/// Runs the job for pull requests, with plans of up to `faults` faults.
fn run_pull_request_job(project: &Project, faults: u32) -> Printed {
    let (before, after) = block("Judge each pull request", JOB_FENCE)
        .split_once("--max-faults 2")
        .expect("the job tries two faults");
    let fewer_plans = sweeps::size(FEW_PLANS, "");
    run_job(project, &format!("{before} --max-faults {faults} {after} {fewer_plans} --json"))
}

fn run_nightly_job(project: &Project) -> Printed {
    let script = block("Add chaos at night", JOB_FENCE)
        .replace("${today}999", sweeps::size("${today}009", "${today}999"));
    run_job(project, &format!("{} --fail-fast", script.replace("${today}", "20270101")))
}

fn exit_code(verdict: Verdict) -> i32 {
    verdict.exit_code().into()
}

#[test]
fn the_guide_has_the_production_example() {
    let parse = |text: &str| serde_json::from_str::<Value>(text).unwrap();
    assert_eq!(parse(sound_scenario()), parse(include_str!("../../examples/production.json")));
}

#[test]
fn each_change_fits_the_scenario() {
    let regressions = REGRESSIONS.iter().map(|regression| vec![regression.edit]);
    for edits in regressions.chain(HARMLESS_CHANGES.iter().map(|edits| edits.to_vec())) {
        project_with(&edits).run(["check", SCENARIO]).assert(0, &[]);
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn harmless_changes_pass_the_job_for_pull_requests() {
    let faults: u32 = sweeps::size(1, 2);
    for edits in sweeps::one_in(HARMLESS_CHANGES.len(), HARMLESS_CHANGES) {
        let printed = run_pull_request_job(&project_with(edits), faults);
        assert_eq!(printed.code, 0, "{edits:?}: {printed:#?}");
        assert_eq!(printed.json()["complete_faults"], faults, "{edits:?}");
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn each_regression_fails_the_job_for_pull_requests_and_is_named() {
    let failures = [exit_code(Verdict::Expectation), exit_code(Verdict::Violation)];
    for Regression { edit, faults, setting } in sweeps::one_in(3, REGRESSIONS) {
        let project = project_with(&[edit]);
        let printed = run_pull_request_job(&project, faults);
        assert!(failures.contains(&printed.code), "{setting}: {printed:#?}");

        let document = printed.json();
        let findings = &document["findings"];
        let quotes_setting =
            |finding: &&Value| finding["details"].as_array().unwrap().iter().any(|detail| detail == setting);
        let Some(finding) = findings.as_array().unwrap().iter().find(quotes_setting) else {
            panic!("no finding quotes {setting}: {findings:#}")
        };
        let changed_line = 1 + project.read(SCENARIO).lines().position(|line| line.contains(edit.1)).unwrap();
        assert_eq!(finding["line"], changed_line, "{finding:#}");

        // The job's artifact must be enough to repeat the failure.
        let command = finding["reproduce"].as_str().unwrap();
        assert!(command.starts_with("highwater run highwater-results"), "{command}");
        let repeated = project.highwater(&format!("{command} -q"));
        assert!(failures.contains(&repeated.code), "{setting}: {repeated:#?}");
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn the_sound_cluster_passes_the_nightly_job() {
    run_nightly_job(&project_with(&[])).assert(0, &["all present", "keep.brokers prevented"]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_topic_with_one_replica_fails_the_nightly_job() {
    let one_replica =
        (r#""partitions": 6, "replication_factor": 3"#, r#""partitions": 6, "replication_factor": 1"#);
    run_nightly_job(&project_with(&[one_replica])).assert(exit_code(Verdict::Violation), &["lost-write"]);
}
