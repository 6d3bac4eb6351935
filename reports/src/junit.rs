//! JUnit XML, as read by Jenkins, GitLab and other CI systems.

use account::plain::{sanitize, sanitize_line};
use account::suite::Suite;
use account::{Check, Finding, Remark, Verdict};

use crate::ci::Level;

/// Serializes the suites as one JUnit XML document.
pub fn document(suites: &[Suite]) -> String {
    let whole = Verdict::of_suites(suites);
    let [tests, skipped, failures, errors] = counts(suites, whole);
    let elements: String = suites.iter().map(|it| suite(it, whole)).collect();
    format!(
        r#"<?xml version="1.0" encoding="UTF-8"?>
<testsuites name="highwater" tests="{tests}" skipped="{skipped}" failures="{failures}" errors="{errors}">
{elements}</testsuites>
"#
    )
}

/// Returns the numbers of all cases, and of those that were skipped, have failed, and had an error.
fn counts(suites: &[Suite], whole: Verdict) -> [usize; 4] {
    let cases = || suites.iter().flat_map(|suite| &suite.checks);
    let count = |tag| cases().filter(|check| child_tag(check, whole) == Some(tag)).count();
    [cases().count(), count("skipped"), count("failure"), count("error")]
}

fn suite(suite: &Suite, whole: Verdict) -> String {
    let [tests, skipped, failures, errors] = counts(std::slice::from_ref(suite), whole);
    let name = attribute(&suite.name);
    let time = time(suite.seconds);

    let block = |it: &Finding| format!("{}: {}\n{}", it.severity.label(), it.claim, it.details());
    let output = Vec::from_iter(suite.summary.iter().cloned().chain(suite.other_findings.iter().map(block)));
    let summary = (!output.is_empty())
        .then(|| format!("        <system-out>{}</system-out>\n", escape(&output.join("\n\n"))));
    let children: String =
        suite.checks.iter().map(|check| case(suite, check, whole)).chain(summary).collect();
    let content =
        if children.is_empty() { "/>".to_owned() } else { format!(">\n{children}    </testsuite>") };
    format!(
        r#"    <testsuite name={name} tests="{tests}" skipped="{skipped}" errors="{errors}" failures="{failures}" time={time}{content}
"#
    )
}

/// Returns the name of the element inside a `testcase`, if it has one.
fn child_tag(check: &Check, whole: Verdict) -> Option<&'static str> {
    match Level::of(check, whole) {
        Level::Passed => (!check.remarks.is_empty()).then_some("system-out"),
        Level::Skipped => Some("skipped"),
        Level::Failed if check.remarks.iter().any(|remark| remark.error) => Some("error"),
        Level::Failed => Some("failure"),
    }
}

fn case(suite: &Suite, check: &Check, whole: Verdict) -> String {
    let (name, class, time) = (attribute(&check.name), attribute(&suite.name), time(check.seconds));
    let start = format!("        <testcase name={name} classname={class} time={time}");
    let Some(tag) = child_tag(check, whole) else { return start + "/>\n" };

    let child = match Level::of(check, whole) {
        Level::Passed => format!("<{tag}>{}</{tag}>", escape(&check.remarks[0].text())),
        Level::Skipped => {
            let reason = check.excuse.as_ref().unwrap_or_else(|| &check.remarks[0].message);
            format!("<{tag} message={}/>", attribute(reason))
        }
        Level::Failed => {
            let Remark { message, rule, .. } = &check.remarks[0];
            let text =
                |it: &Remark| format!("{}:{}: {}\n{}", suite.file_of(it), it.line, it.message, it.text());
            let texts = Vec::from_iter(check.remarks.iter().map(text)).join("\n\n");
            format!(
                "<{tag} message={} type={}>{}</{tag}>",
                attribute(message),
                attribute(rule),
                escape(&texts)
            )
        }
    };
    format!("{start}>\n            {child}\n        </testcase>\n")
}

/// Returns the quoted value of a `time` attribute: 0 for anything that is not a duration.
fn time(seconds: f64) -> String {
    format!("\"{:.3}\"", std::time::Duration::try_from_secs_f64(seconds).unwrap_or_default().as_secs_f64())
}

/// Returns the quoted value of an attribute.
fn attribute(text: &str) -> String {
    format!("\"{}\"", escape(&sanitize_line(text)))
}

/// Escapes markup, and makes the characters that XML forbids visible.
pub fn escape(text: &str) -> String {
    let entities = [('&', "&amp;"), ('<', "&lt;"), ('>', "&gt;"), ('\'', "&apos;"), ('"', "&quot;")];
    let escaped =
        entities.iter().fold(sanitize(text).into_owned(), |text, (c, entity)| text.replace(*c, entity));
    // GitHub's runner would take this for a command, if the document is printed in a job.
    escaped.replace("##[", "##&#91;")
}

#[cfg(test)]
mod tests {
    #[test]
    fn control_characters_are_escaped() {
        let mut suite = crate::ci::example();
        suite.name = "a\tb".to_owned();
        let failures = &mut suite.checks[1].remarks;
        failures[0].message = "two\nlines".to_owned();
        failures[0].detail = "id\tname\n1\t\u{1b}[31mred\u{fffe} ]]>".to_owned();
        let text = super::document(&[suite]);
        for part in [r#"name="a b""#, r#"message="two␊lines""#, "id name\n1 ␛[31mred\u{fffd} ]]&gt;"] {
            assert!(text.contains(part), "{part} is not in\n{text}");
        }
    }

    #[test]
    fn a_suite_without_cases_is_an_empty_element() {
        let mut suite = crate::ci::example();
        (suite.name, suite.seconds) = ("'a\"".to_owned(), f64::NAN);
        suite.checks.clear();
        let expected = r#"<?xml version="1.0" encoding="UTF-8"?>
<testsuites name="highwater" tests="0" skipped="0" failures="0" errors="0">
    <testsuite name="&apos;a&quot;" tests="0" skipped="0" errors="0" failures="0" time="0.000"/>
</testsuites>
"#;
        assert_eq!(super::document(&[suite]), expected);
    }

    #[test]
    fn suite_serializes_to_junit_xml() {
        let text = super::document(&[crate::ci::example()]);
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
