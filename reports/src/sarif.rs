//! SARIF 2.1.0 (OASIS), which code-scanning services read.

use std::collections::BTreeMap;

use std::path::{Component, Path, Prefix};

use account::plain::sanitize;
use account::suite::{
    AUDIT_FINDING, CRASH_WARNING, DIFFERENCE, RETRIABLE_CRASH_WARNING, SCENARIO_WARNING, SKIPPED, Suite,
    UNREACHED_INVARIANT, UNREAD, UNUSED_ENTRY_WARNING,
};
use account::{Check, Remark, Verdict};
use serde_json::{Value, json};

use crate::ci::{self, RemarkLevel};

/// Builds the document: one tool run, with a rule for each kind of failure and a result for each failure
/// and warning. GitHub takes only one run from an upload, so all suites share it.
pub fn document(suites: &[Suite], version: &str) -> Value {
    let (mut rules, mut results) = (BTreeMap::new(), Vec::new());
    let whole = Verdict::of_suites(suites);
    for suite in suites {
        for (check, level, remark) in ci::annotated(suite, whole) {
            let level = match level {
                RemarkLevel::Error => "error",
                RemarkLevel::Warning => "warning",
                // GitHub ignores SARIF's `suppressions`, and would open an alert (github/codeql-action#1230).
                RemarkLevel::Accepted => continue,
            };
            rules.insert(remark.rule.as_str(), rule(&remark.rule, check));
            results.push(result(suite, level, remark));
        }
    }
    let rules: Vec<Value> = rules.into_values().collect();
    let mut run = json!({
        "tool": { "driver": { "name": "highwater", "version": version, "rules": rules } },
        "results": results,
    });

    // As a result, the summary would open an alert for a run that has passed.
    let summary = |suite: &Suite| match suites.len() {
        1 => suite.summary.clone(),
        _ => Some(format!("{}: {}", suite.name, suite.summary.as_ref()?)),
    };
    let summaries: Vec<String> = suites.iter().filter_map(summary).collect();
    if !summaries.is_empty() {
        run["properties"] = json!({ "summary": sanitize(&summaries.join("\n")) });
    }
    json!({ "$schema": "https://json.schemastore.org/sarif-2.1.0.json", "version": "2.1.0", "runs": [run] })
}

const REPRODUCE: &str = "Run the command after \"Reproduce with\" to see the timeline of the run.";

/// Builds a rule. GitHub shows its description as the title of an alert, and its help below the message.
fn rule(id: &str, check: &Check) -> Value {
    let is_warning = check.verdict == Verdict::Pass;
    let (title, help) = match describe(id) {
        _ if [CRASH_WARNING, RETRIABLE_CRASH_WARNING].contains(&id) => (
            "A program has crashed, and recovered".to_owned(),
            "The run passed. With --fail-on-crash, a crash under retriable faults fails a test.",
        ),
        _ if id == UNREAD => (
            "Part of the audited cluster was not read".to_owned(),
            "The verdict does not cover it. Audit the rendered files or the running cluster.",
        ),
        _ if id == UNUSED_ENTRY_WARNING => (
            "An accepted finding or difference no longer occurs".to_owned(),
            "Remove its entry, so that it cannot return unnoticed.",
        ),
        _ if id == DIFFERENCE => (
            "The audited cluster differs from the real one".to_owned(),
            "Import the cluster and correct the scenario, or accept the difference.",
        ),
        _ if id == SCENARIO_WARNING => (
            "A line of a scenario is probably a mistake".to_owned(),
            "The scenario is valid, but may not test what it seems to. Correct or remove the line.",
        ),
        _ if id == SKIPPED => (
            "A sweep has skipped something in a folder".to_owned(),
            "The verdict does not cover it. If it should, name it in the command.",
        ),
        _ if is_warning => (
            format!("A program has the risky habit {id}"),
            "The run passed, but another fault can break the guarantee. The message says how.",
        ),
        Some((title, help)) => (title.to_owned(), help),
        None => (
            format!("The checker {id} found a violation"),
            "Run the command after \"Reproduce with\" for the explanation. docs/invariants.md lists the guarantees.",
        ),
    };
    let title = message(&title);
    json!({ "id": id, "shortDescription": title, "fullDescription": title, "help": message(help) })
}

/// Returns the title and the help of a rule, or `None` for the name of a checker.
fn describe(rule: &str) -> Option<(&'static str, &'static str)> {
    let mut verdicts = Verdict::ALL.into_iter().chain([Verdict::Interrupted]);
    let Some(verdict) = verdicts.find(|verdict| verdict.name() == rule) else {
        return match rule {
            "invalid" => {
                Some(("The scenario cannot be run", "Correct the file or the option that the message names."))
            }
            "unfinished" => Some((
                "The command ended before all of its runs were complete",
                "Raise --budget, choose fewer seeds, or merge the files of all shards.",
            )),
            AUDIT_FINDING => Some((
                "The cluster is broken, or does not survive a fault",
                "Make the change that the message names, and audit the cluster again.",
            )),
            account::INVARIANT => Some(("An invariant of the scenario is broken", REPRODUCE)),
            UNREACHED_INVARIANT => Some((
                "No run of a sweep has reached a \"sometimes\" invariant",
                "Use more seeds, or change the scenario so that the condition can occur.",
            )),
            "untested" => Some(("No fault of a test has fired", "Choose other --faults, or more --seeds.")),
            "sweep" => {
                Some(("Some runs of a sweep did not pass", "--jsonl lists every run with its verdict."))
            }
            _ => None,
        };
    };
    Some(match verdict {
        Verdict::Pass => ("The run passed", "Nothing needs to be done."),
        Verdict::Expectation => ("An expectation of the scenario did not hold", REPRODUCE),
        Verdict::Violation => ("The violations differ from what the scenario expects", REPRODUCE),
        Verdict::Liveness => ("The cluster did not recover", REPRODUCE),
        Verdict::Nondeterministic => {
            ("Two runs with the same seed diverged", "Compare the files that --trace writes for two runs.")
        }
        Verdict::Crash => {
            ("A node stopped on an assertion", "This is a bug in Highwater. Report it with the seed.")
        }
        Verdict::Undecided => ("Something was not checked", "The message says what is missing."),
        Verdict::Interrupted => ("The run was interrupted", "Run it again, and let it finish."),
    })
}

/// Builds a plain text message in which nothing is markup, because it may quote a user's file or a program's output.
fn message(text: &str) -> Value {
    // Single braces are placeholders (section 3.11.5).
    let mut text = sanitize(text).replace('{', "{{").replace('}', "}}");

    // `[text](target)` is a link (section 3.11.6). Other brackets and backslashes are literal, and a viewer may show
    // their escapes. So a message that cannot have a link keeps them, and its command can be copied.
    if text.contains("](") {
        text = text.replace('\\', r"\\").replace('[', r"\[").replace(']', r"\]");
    }
    json!({ "text": text })
}

fn result(suite: &Suite, level: &str, remark: &Remark) -> Value {
    json!({
        "ruleId": remark.rule,
        "level": level,
        "message": message(&format!("{}\n{}", remark.message, remark.text())),
        "locations": [{
            "physicalLocation": {
                "artifactLocation": { "uri": uri(suite.file_of(remark)) },
                "region": { "startLine": remark.line.max(1) },
            },
        }],
    })
}

/// Returns a `file:` URI for an absolute path, and otherwise a relative reference (RFC 3986).
fn uri(path: &str) -> String {
    // Code scanning compares the reference with the repository's paths, which have no `.` and no empty segment.
    let segments: Vec<&str> =
        path.split(std::path::is_separator).filter(|segment| !matches!(*segment, "" | ".")).collect();
    let plain = |b: u8| b.is_ascii_alphanumeric() || b"/-._~".contains(&b);
    let encode = |b: u8| if plain(b) { char::from(b).to_string() } else { format!("%{b:02X}") };
    let encoded: String = segments.join("/").bytes().map(encode).collect();

    match Path::new(path).components().next() {
        Some(Component::RootDir) => format!("file:///{encoded}"),
        Some(Component::Prefix(prefix)) if matches!(prefix.kind(), Prefix::UNC(..)) => {
            format!("file://{encoded}")
        }
        // A drive keeps its colon.
        Some(Component::Prefix(_)) => format!("file:///{}", encoded.replacen("%3A", ":", 1)),
        _ => encoded,
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_warning_about_a_program_is_no_failure() {
        let warning =
            account::ProgramWarning { name: "weak-acks", text: "billing writes with acks=1.".to_owned() };
        let suite = super::Suite {
            checks: vec![account::warning_check("billing", &warning, "")],
            ..crate::ci::example()
        };
        assert_eq!(
            super::document(std::slice::from_ref(&suite), "0.1.0")["runs"][0]["results"][0]["level"],
            "warning"
        );
        assert!(crate::github::annotations(std::slice::from_ref(&suite)).starts_with("::warning "));
        let junit = crate::junit::document(&[suite]);
        assert!(
            junit.contains("<system-out>billing writes with acks=1.") && !junit.contains("<failure"),
            "{junit}"
        );
    }

    #[test]
    fn document_has_rules_and_results() {
        let document = super::document(&[crate::ci::example()], "0.1.0");
        let run = &document["runs"][0];
        assert_eq!(run["tool"]["driver"]["rules"].as_array().unwrap().len(), 1);
        assert_eq!(run["results"].as_array().unwrap().len(), 2);
        assert_eq!(run["results"][0]["ruleId"], "lost-write");
        let location = &run["results"][0]["locations"][0]["physicalLocation"];
        assert_eq!(location["artifactLocation"]["uri"], "scenarios/a.json");
        assert_eq!(location["region"]["startLine"], 12);
    }

    #[test]
    fn paths_become_uris() {
        for (path, uri) in [
            ("a b/ä.json", "a%20b/%C3%A4.json"),
            ("[a](b)#c?%41.json", "%5Ba%5D%28b%29%23c%3F%2541.json"),
            ("./a//b.json", "a/b.json"),
            ("../c:d.json", "../c%3Ad.json"),
            ("/home/a b/c.json", "file:///home/a%20b/c.json"),
            // On Windows, this is a share of another machine.
            ("//host/c.json", if cfg!(windows) { "file://host/c.json" } else { "file:///host/c.json" }),
        ] {
            assert_eq!(super::uri(path), uri);
        }
    }

    #[test]
    fn a_refusal_names_no_checker_and_has_no_placeholder() {
        let suite = super::Suite::of_invalid_scenario("a.json", "error: expected {0} or {", None);
        let run = &super::document(&[suite], "0.1.0")["runs"][0];
        let rule = &run["tool"]["driver"]["rules"][0];
        assert_eq!(rule["shortDescription"]["text"], "The scenario cannot be run");
        assert_eq!(rule["help"]["text"], "Correct the file or the option that the message names.");
        assert_eq!(run["results"][0]["message"]["text"], "expected {{0}} or {{\nerror: expected {{0}} or {{");
    }

    #[test]
    fn no_text_becomes_a_link() {
        for (text, escaped) in [
            ("see [this](https://example.com)", r"see \[this\](https://example.com)"),
            ("[a[0]\nb](1) {0}", "\\[a\\[0\\]\nb\\](1) {{0}}"),
            // The user's backslashes must not cancel the escapes.
            (r"\[a\](1)", r"\\\[a\\\](1)"),
            (r"run a\b.json --set '/x=[1]'", r"run a\b.json --set '/x=[1]'"),
        ] {
            assert_eq!(super::message(text), serde_json::json!({ "text": escaped }));
        }
    }

    #[test]
    fn only_a_checker_is_described_as_one() {
        let verdicts = account::Verdict::ALL.map(account::Verdict::name);
        for rule in verdicts.into_iter().chain(["interrupted", "invalid", "unfinished", "sweep"]) {
            assert!(super::describe(rule).is_some(), "{rule}");
        }
        assert_eq!(super::describe("lost-write"), None);
    }
}
