//! SARIF 2.1.0 (OASIS), which code-scanning services read.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::ci::{Failure, Outcome, Suite};
use crate::plain::sanitize;

/// Builds the document: one tool run, with a rule for each kind of failure and a result for each failure
/// and warning.
pub fn document(suite: &Suite, version: &str) -> Value {
    let (mut rules, mut results) = (BTreeMap::new(), Vec::new());
    for case in &suite.cases {
        let (level, remarks) = case.outcome.remarks();
        for remark in remarks {
            let text = match case.outcome {
                Outcome::Warned(_) => format!("A program has the risky habit {}", remark.rule),
                _ => describe(&remark.rule),
            };
            rules.insert(
                remark.rule.as_str(),
                json!({ "id": remark.rule, "shortDescription": { "text": text } }),
            );
            results.push(result(suite, level, remark));
        }
    }
    let rules: Vec<Value> = rules.into_values().collect();
    json!({
        "$schema": "https://json.schemastore.org/sarif-2.1.0.json",
        "version": "2.1.0",
        "runs": [{
            "tool": { "driver": { "name": "highwater", "version": version, "rules": rules } },
            "results": results,
        }],
    })
}

fn describe(rule: &str) -> String {
    match rule {
        "expectation" => "An expectation of the scenario did not hold".to_owned(),
        "liveness" => "The cluster did not converge".to_owned(),
        "nondeterministic" => "Two runs with the same seed diverged".to_owned(),
        "crash" => "A node stopped on an assertion".to_owned(),
        "violation" => "The checkers' findings differ from what the scenario expects".to_owned(),
        "unfinished" => "A sweep ended before all of its runs were complete".to_owned(),
        "sweep" => "Some runs of a sweep did not pass".to_owned(),
        checker => format!("The checker {checker} found a violation"),
    }
}

fn result(suite: &Suite, level: &str, failure: &Failure) -> Value {
    json!({
        "ruleId": failure.rule,
        "level": level,
        "message": { "text": sanitize(&format!("{}\n{}", failure.message, failure.text())) },
        "locations": [{
            "physicalLocation": {
                "artifactLocation": { "uri": uri(&suite.file) },
                "region": { "startLine": failure.line },
            },
        }],
    })
}

/// Percent-encodes a path as a relative reference (RFC 3986).
fn uri(path: &str) -> String {
    let plain = |b: u8| b.is_ascii_alphanumeric() || b"/-._~".contains(&b);
    path.bytes().map(|b| if plain(b) { char::from(b).to_string() } else { format!("%{b:02X}") }).collect()
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_warning_about_a_program_is_no_failure() {
        let warning =
            crate::ProgramWarning { name: "weak-acks", text: "billing writes with acks=1.".to_owned() };
        let suite = super::Suite {
            cases: vec![crate::ci::warning_case("billing", &warning, "")],
            ..crate::ci::example()
        };
        assert_eq!(super::document(&suite, "0.1.0")["runs"][0]["results"][0]["level"], "warning");
        assert!(crate::github::annotations(&suite).starts_with("::warning "));
        let junit = crate::junit::document(&suite);
        assert!(
            junit.contains("<system-out>billing writes with acks=1.") && !junit.contains("<failure"),
            "{junit}"
        );
    }

    #[test]
    fn document_has_rules_and_results() {
        let document = super::document(&crate::ci::example(), "0.1.0");
        let run = &document["runs"][0];
        assert_eq!(run["tool"]["driver"]["rules"].as_array().unwrap().len(), 1);
        assert_eq!(run["results"].as_array().unwrap().len(), 2);
        assert_eq!(run["results"][0]["ruleId"], "lost-write");
        let location = &run["results"][0]["locations"][0]["physicalLocation"];
        assert_eq!(location["artifactLocation"]["uri"], "scenarios/a.json");
        assert_eq!(location["region"]["startLine"], 12);
        assert_eq!(super::uri("a b/ä.json"), "a%20b/%C3%A4.json");
    }
}
