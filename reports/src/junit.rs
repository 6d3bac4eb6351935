//! JUnit XML, as read by Jenkins, GitLab and other CI systems.

use std::time::Duration;

use quick_junit::{NonSuccessKind, Report, TestCase, TestCaseStatus, TestSuite};

use crate::ci::{Case, Outcome, Suite};
use crate::plain::{sanitize, sanitize_line};

/// Serializes the suite as a JUnit XML document.
pub fn document(suite: &Suite) -> String {
    let mut report = Report::new("highwater");
    let mut tests = TestSuite::new(sanitize_line(&suite.name));
    tests.set_time(duration(suite.seconds));
    tests.add_test_cases(suite.cases.iter().map(|c| case(suite, c)));
    report.add_test_suite(tests);
    report.to_string().expect("a report with escaped text always serializes")
}

fn duration(seconds: f64) -> Duration {
    Duration::try_from_secs_f64(seconds).unwrap_or_default()
}

fn case(suite: &Suite, case: &Case) -> TestCase {
    let status = match &case.outcome {
        Outcome::Passed | Outcome::Warned(_) => TestCaseStatus::success(),
        Outcome::Skipped(reason) => {
            let mut status = TestCaseStatus::skipped();
            status.set_message(sanitize_line(reason));
            status
        }
        Outcome::Failed(failures) => {
            let error = failures.iter().any(|f| f.error);
            let kind = if error { NonSuccessKind::Error } else { NonSuccessKind::Failure };
            let mut status = TestCaseStatus::non_success(kind);
            if let Some(first) = failures.first() {
                status.set_type(sanitize_line(&first.rule)).set_message(sanitize_line(&first.message));
            }
            let texts: Vec<String> = failures
                .iter()
                .map(|f| format!("{}:{}: {}\n{}", suite.file, f.line, f.message, f.text()))
                .collect();
            // Characters that XML forbids would be dropped, so they are made visible instead.
            status.set_description(sanitize(&texts.join("\n\n")));
            status
        }
    };
    let mut test = TestCase::new(sanitize_line(&case.name), status);
    test.set_classname(sanitize_line(&suite.name)).set_time(duration(case.seconds));
    if let Outcome::Warned(warning) = &case.outcome {
        test.set_system_out(sanitize(&warning.text()).as_ref());
    }
    test
}

#[cfg(test)]
mod tests {
    use crate::ci::Outcome;

    #[test]
    fn control_characters_are_escaped() {
        let mut suite = crate::ci::example();
        suite.name = "a\tb".to_owned();
        let Outcome::Failed(failures) = &mut suite.cases[1].outcome else { panic!() };
        failures[0].message = "two\nlines".to_owned();
        failures[0].detail = "id\tname\n1\t\u{1b}[31mred\u{fffe} ]]>".to_owned();
        let text = super::document(&suite);
        for part in [r#"name="a b""#, r#"message="two␊lines""#, "id name\n1 ␛[31mred\u{fffd} ]]&gt;"] {
            assert!(text.contains(part), "{part} is not in\n{text}");
        }
    }

    #[test]
    fn suite_serializes_to_junit_xml() {
        let text = super::document(&crate::ci::example());
        for part in [
            r#"<testsuite name="a" tests="3" skipped="1" errors="1" failures="0""#,
            r#"<testcase name="step 1: expect" classname="a" time="0.250"/>"#,
            r#"<error message="lost-write on purchases-0" type="lost-write">scenarios/a.json:12: lost-write on purchases-0"#,
            "shop-7 &lt;&amp;&gt; was acknowledged.",
            "Reproduce with: highwater run a.json --seed 7",
            r#"<skipped message="an earlier step failed"/>"#,
        ] {
            assert!(text.contains(part), "{part} is not in\n{text}");
        }
    }
}
