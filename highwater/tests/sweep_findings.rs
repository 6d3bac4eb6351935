//! Tests that a sweep explains each kind of failure once, and that its CI results have stable names.

use serde_json::json;

use crate::project::{Project, expects_leader, loses_ten_messages};
use crate::sweep_of_plans::orders;

const PLANS: &str = "sweep orders.json --max-faults 1 --faults cut --moments at_once --repairs settled";

/// Returns the name of each case in `j.xml`, and the element in it.
fn cases(project: &Project) -> Vec<(String, &'static str)> {
    let case = |text: &str| {
        let name = text.split('"').next().unwrap().replace("&quot;", "");
        let child = ["failure", "skipped"].into_iter().find(|tag| text.contains(&format!("<{tag} ")));
        (name, child.unwrap_or_default())
    };
    project.read("j.xml").split("<testcase name=\"").skip(1).map(case).collect()
}

#[track_caller]
fn assert_cases(project: &Project, expected: &[(&str, &'static str)]) {
    assert_eq!(
        cases(project),
        Vec::from_iter(expected.iter().map(|(name, child)| ((*name).to_owned(), *child)))
    );
}

#[test]
fn each_output_has_the_finding_of_the_first_seed_once() {
    let project = Project::with(&[("a.json", loses_ten_messages())]);
    let run = project.highwater("run a.json --seed 1 --fail-on-loss --json").json();
    let finding = &run["findings"][0];

    project.write("summary.md", "earlier\n");
    let line = "sweep a.json --seeds 1..3 --fail-on-loss --junit j.xml --sarif s.sarif --github";
    let output = project.command(line.split(' ')).env("GITHUB_STEP_SUMMARY", "summary.md").output().unwrap();
    let stdout = String::from_utf8(output.stdout).unwrap();
    let (terminal, annotations) = stdout.split_once("::error ").unwrap();
    assert!(annotations.starts_with(&format!("file=a.json,line={},", finding["line"])), "{annotations}");
    assert!(project.read("summary.md").starts_with("earlier\n\n## Highwater: FAIL"));

    let terminal = Vec::from_iter(terminal.split_whitespace()).join(" ");
    let files = ["j.xml", "s.sarif", "summary.md"].map(|name| project.read(name).replace("&apos;", "'"));
    for text in files.into_iter().chain([terminal, annotations.to_owned()]) {
        for part in [&finding["claim"], &finding["cause"], &finding["fix"]["text"], &json!("way: seeds 1..3")]
        {
            assert_eq!(text.matches(part.as_str().unwrap()).count(), 1, "{part} in\n{text}");
        }
    }
}

#[test]
fn each_variant_has_a_case_for_each_invariant_with_any_seeds() {
    let copies = |name: &str, count: u32| json!({ "name": name, "always": { "topic": "orders", "isr_size": { "at_least": count } } });
    let scenario = json!({
        "cluster": { "brokers": 3 },
        "topics": [{ "name": "orders", "replication_factor": 3 }],
        "invariants": [copies("one", 1), copies("two", 2), copies("three", 3)],
        "steps": [{ "stop": "broker-3" }, { "stop": "broker-2" }, { "wait": "2s" }],
        "variants": { "calm": { "set": { "/steps": [{ "wait": "1s" }] } } },
    });
    let project = Project::with(&[("a.json", scenario)]);

    for seeds in ["1..1", "2..3"] {
        project.highwater(&format!("sweep a.json --seeds {seeds} -q --junit j.xml")).assert(3, &[]);
        assert_cases(
            &project,
            &[
                ("checkers and expectations", "skipped"),
                ("invariant one", ""),
                ("invariant two", "failure"),
                ("invariant three", "failure"),
                ("calm: checkers and expectations", ""),
                ("calm: invariant one", ""),
                ("calm: invariant two", ""),
                ("calm: invariant three", ""),
                ("all runs were made", ""),
            ],
        );
    }
}

#[test]
fn a_broken_invariant_does_not_hide_a_forbidden_loss() {
    let mut scenario = loses_ten_messages();
    scenario["invariants"] =
        json!([{ "name": "two", "always": { "topic": "orders", "isr_size": { "at_least": 2 } } }]);
    let project = Project::with(&[("a.json", scenario)]);

    project.highwater("sweep a.json --seeds 1..2 --fail-on-loss -q --junit j.xml").assert(3, &[]);
    assert_cases(
        &project,
        &[("checkers and expectations", "failure"), ("invariant two", "failure"), ("all runs were made", "")],
    );
    assert!(project.read("j.xml").contains("lost-write"));
}

#[test]
fn a_summary_that_cannot_be_written_does_not_change_the_verdict() {
    let project = Project::with(&[("a.json", expects_leader(1))]);
    let mut command = project.command("sweep a.json --seeds 1..1 --github".split(' '));
    let output = command.env("GITHUB_STEP_SUMMARY", "missing/summary.md").output().unwrap();
    crate::project::Printed::from(output).assert(0, &["warning: the job's summary"]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn each_question_is_a_case_and_the_overview_begins_with_the_answers() {
    let project = Project::with(&[("orders.json", orders())]);
    for (option, code, label, loss) in
        [("", 0, "allowed: ", "skipped"), (" --fail-on-loss", 3, "error: ", "failure")]
    {
        let printed = project.highwater(&format!("{PLANS}{option} --junit j.xml --html out"));
        printed.assert(code, &[label, "--> orders.json:", "acks=all for shop", "plan: cut "]);

        let cases = cases(&project);
        assert_eq!(cases[0], ("no acknowledged message is lost".to_owned(), loss));
        assert_eq!(cases[1], ("no message is written twice".to_owned(), ""));

        let overview = project.read("out/index.html");
        let (answers, findings) = overview.split_once("<article").unwrap();
        assert!(answers.contains("href=\"#finding-1\"") && answers.contains("nothing lost"), "{answers}");
        assert!(findings.contains("cause: ") && findings.contains("fix: acks=all"), "{findings}");
    }
}
