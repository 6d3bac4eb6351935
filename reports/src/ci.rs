//! How a CI system is to show each check of a [`Suite`]. [`crate::junit`], [`crate::github`] and [`crate::sarif`]
//! serialize them.

use account::suite::Suite;
use account::{Check, Remark, UNFINISHED, Verdict};

/// How a CI system shows a check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Level {
    /// Green. Its remarks are warnings, or notes if it has an excuse.
    Passed,
    /// Neither green nor red.
    Skipped,
    Failed,
}

impl Level {
    /// `whole` is the verdict of the command. What a failure has left undecided would only bury that failure, so it is
    /// red only if nothing else is.
    pub(crate) fn of(check: &Check, whole: Verdict) -> Level {
        let is_error = check.remarks.iter().any(|remark| remark.error);
        match check.verdict {
            Verdict::Pass if check.excuse.is_some() && check.remarks.is_empty() => Level::Skipped,
            Verdict::Pass => Level::Passed,
            Verdict::Undecided if whole != Verdict::Undecided && !is_error => Level::Skipped,
            _ => Level::Failed,
        }
    }
}

/// How SARIF and GitHub show a remark.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RemarkLevel {
    Error,
    Warning,
    /// A finding that the user has accepted.
    Accepted,
}

/// Returns the remarks that SARIF and GitHub show at their lines, each with its check.
pub(crate) fn annotated(suite: &Suite, whole: Verdict) -> Vec<(&Check, RemarkLevel, &Remark)> {
    let mut all: Vec<(&Check, RemarkLevel, &Remark)> = Vec::new();
    for check in &suite.checks {
        for remark in &check.remarks {
            let level = match Level::of(check, whole) {
                Level::Failed => RemarkLevel::Error,
                Level::Passed if check.excuse.is_some() => RemarkLevel::Accepted,
                // These follow from the failure. Other gaps, such as an unread file, are news beside it.
                Level::Skipped if remark.rule == UNFINISHED => continue,
                Level::Passed | Level::Skipped => RemarkLevel::Warning,
            };
            // A loss and the invariant that it breaks fail two checks with one finding.
            if all.iter().all(|(.., known)| *known != remark) {
                all.push((check, level, remark));
            }
        }
    }
    all
}

#[cfg(test)]
pub(crate) fn example() -> Suite {
    let failure = Remark {
        line: 12,
        detail: "shop-7 <&> was acknowledged.\nNobody found it: 100 %.".to_owned(),
        reproduce: "highwater run a.json --seed 7".to_owned(),
        ..Remark::new("lost-write", "lost-write on purchases-0")
    };
    let checks = vec![
        Check { seconds: 0.25, ..Check::held("step 1: expect") },
        Check::new("checkers", Verdict::Violation, vec![failure.clone(), Remark { error: true, ..failure }]),
        Check::unfinished("step 2: expect", Verdict::Undecided, "an earlier step failed"),
    ];
    Suite {
        name: "a".to_owned(),
        file: "scenarios/a.json".to_owned(),
        seconds: 0.5,
        summary: None,
        checks,
        other_findings: Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use account::suite::AUDIT_FINDING;

    use super::*;

    #[test]
    fn an_undecided_check_is_red_in_each_format_unless_another_has_failed() {
        let gap = Check::undecided("step 2: cut", 4, "it took effect in no run");
        let alone = [Suite { checks: vec![Check::held("runs"), gap], ..example() }];
        let beside_failure = [alone[0].clone(), example()];

        assert_eq!(Verdict::of_suites(&alone), Verdict::Undecided);
        assert!(crate::junit::document(&alone).contains(r#"<failure message="it took effect in no run""#));
        assert!(crate::github::annotations(&alone).starts_with("::error file=scenarios/a.json,line=4,"));
        assert_eq!(crate::sarif::document(&alone, "0.1.0")["runs"][0]["results"][0]["level"], "error");

        assert_eq!(Verdict::of_suites(&beside_failure), Verdict::Violation);
        assert!(
            crate::junit::document(&beside_failure)
                .contains(r#"<skipped message="it took effect in no run""#)
        );
        assert!(crate::github::annotations(&beside_failure).contains("\n::warning "));
    }

    #[test]
    fn an_accepted_finding_is_a_notice_and_opens_no_alert() {
        let remark = Remark::new(AUDIT_FINDING, "clicks has one replica");
        let accepted = Check { remarks: vec![remark], ..Check::excused("one-replica", "a cache") };
        let suites = [Suite { checks: vec![accepted], ..example() }];

        assert!(crate::github::annotations(&suites).starts_with("::notice file=scenarios/a.json,"));
        assert_eq!(crate::sarif::document(&suites, "0.1.0")["runs"][0]["results"], serde_json::json!([]));
    }

    #[test]
    fn each_format_has_the_summary_although_nothing_failed() {
        let summary = "2 acknowledged, 2 lost; <a> read nothing";
        let suite = Suite { summary: Some(summary.to_owned()), checks: Vec::new(), ..example() };
        let element =
            "<system-out>2 acknowledged, 2 lost; &lt;a&gt; read nothing</system-out>\n    </testsuite>";
        assert!(crate::junit::document(std::slice::from_ref(&suite)).contains(element));
        assert_eq!(
            crate::github::annotations(std::slice::from_ref(&suite)),
            format!("::notice title=a::{summary}\n")
        );
        let run = &crate::sarif::document(&[suite], "0.1.0")["runs"][0];
        assert_eq!(run["properties"]["summary"], summary);
        assert_eq!(run["results"], serde_json::json!([]));
    }
}
