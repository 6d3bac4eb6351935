//! The parts of the run's report that a film includes. `Document::parse` has checked the types of their values.

use history::film::format::{Document, Kind, Micros};
use scenario::Checker;
use serde_json::{Map, Value};

/// The figures of the report.
#[derive(Debug)]
pub struct Results {
    figures: Value,
    pub mirrors: Vec<Mirror>,
}

#[derive(Clone, Debug)]
pub struct Mirror {
    pub source: String,
    pub target: String,
    pub topic: String,
    pub remote_topic: String,
    pub copied: i64,
    pub duplicated: i64,
    pub aborted: i64,
    pub shifted: i64,
    pub failover: Option<Failover>,
}

#[derive(Clone, Debug)]
pub struct Failover {
    pub missing: i64,
    /// Each group that has moved, with the records that it has read again and those that it has skipped.
    pub groups: Vec<(String, i64, i64)>,
}

/// A finding of the report. The page shows its words, so the story needs only what places it.
#[derive(Clone, Debug)]
pub struct Finding {
    pub is_error: bool,
    pub rule: String,
    pub claim: String,
    pub what: String,
    pub subjects: Vec<String>,
    /// Indexes into the run's violations, the most direct first.
    pub violations: Vec<usize>,
    /// Indexes into the run's outages, the worst first.
    pub outages: Vec<usize>,
}

impl Finding {
    /// Returns true if no checker has found it and no client has waited, as with an unmet expectation.
    pub(crate) fn is_problem(&self) -> bool {
        self.violations.is_empty() && self.outages.is_empty()
    }
}

/// A violation, with its time in the film.
#[derive(Clone, Debug, PartialEq)]
pub struct Violation {
    pub at: Micros,
    /// The time at which its record was written, if that is the harm.
    pub appended: Option<Micros>,
    pub count: i64,
    pub guaranteed: bool,
    pub name: String,
    pub subject: String,
    pub cluster: String,
    pub explanation: String,
    /// As in `run --json`. A film of an earlier build has none.
    pub proof: Value,
}

impl Violation {
    /// Returns the time of the harm, which may be before a checker saw it.
    pub(crate) fn moment(&self) -> Micros {
        self.appended.unwrap_or(self.at)
    }

    pub fn checker(&self) -> Option<Checker> {
        checker_named(&self.name)
    }

    /// Returns true for one of the scenario's own invariants, whose name is the subject.
    pub(crate) fn is_invariant(&self) -> bool {
        self.checker() == Some(Checker::Invariant)
    }

    pub(crate) fn is_of_quorum(&self) -> bool {
        use Checker::*;
        matches!(
            self.checker(),
            Some(
                ElectionSafety
                    | OneVotePerEpoch
                    | OwnEpochFirst
                    | PreVoteBeforeVote
                    | MetadataLogMatching
                    | FlushedBeforeCounted
                    | CommittedMetadataNeverLost
            )
        )
    }

    pub(crate) fn is_of_group(&self) -> bool {
        matches!(self.checker(), Some(Checker::SingleOwnerPerGeneration | Checker::CommittedOffsetMonotonic))
    }
}

/// Returns `None` for a checker that a later build has added.
pub(crate) fn checker_named(name: &str) -> Option<Checker> {
    Checker::ALL.iter().copied().find(|checker| checker.name() == name)
}

impl Results {
    pub(super) fn read(figures: Map<String, Value>) -> Results {
        let figures = Value::Object(figures);
        let mirrors = items(&figures["mirrors"]).map(mirror).collect();
        Results { figures, mirrors }
    }

    pub fn duplicated(&self, client: &str) -> Option<i64> {
        self.figures["clients"][client]["duplicated"].as_i64()
    }

    pub fn reprocessed(&self, group: &str) -> Option<i64> {
        self.figures["groups"][group]["reprocessed"].as_i64()
    }

    pub fn missed(&self, group: &str) -> Option<i64> {
        self.figures["groups"][group]["missed"].as_i64()
    }
}

fn mirror(mirror: &Value) -> Mirror {
    let group = |(name, it): (&String, &Value)| (name.clone(), number(&it["reread"]), number(&it["skipped"]));
    let failover = Some(&mirror["failover"]).filter(|it| it.is_object()).map(|failover| Failover {
        missing: number(&failover["missing"]),
        groups: failover["groups"].as_object().into_iter().flatten().map(group).collect(),
    });
    Mirror {
        source: text(&mirror["source"]),
        target: text(&mirror["target"]),
        topic: text(&mirror["topic"]),
        remote_topic: text(&mirror["remote_topic"]),
        copied: number(&mirror["copied"]),
        duplicated: number(&mirror["duplicated"]),
        aborted: number(&mirror["aborted"]),
        shifted: number(&mirror["shifted"]),
        failover,
    }
}

pub(super) fn findings(document: &Document) -> Vec<Finding> {
    let indexes = |all: &Value| items(all).map(|index| number(index) as usize).collect();
    let finding = |found: &Value| Finding {
        is_error: found["severity"] == account::Severity::Error.label(),
        rule: text(&found["rule"]),
        claim: text(&found["claim"]),
        what: text(&found["what"]),
        subjects: items(&found["subjects"]).map(text).collect(),
        violations: indexes(&found["violations"]),
        outages: indexes(&found["outages"]),
    };
    document.findings.iter().map(finding).collect()
}

pub(super) fn violations(document: &Document) -> Vec<Violation> {
    let violation = |found: &Value| Violation {
        at: ((found["at_seconds"].as_f64().unwrap_or(0.0) * 1e6).round() as Micros).clamp(0, document.end),
        appended: None,
        count: number(&found["count"]),
        guaranteed: found["promised"] == true,
        name: text(&found["name"]),
        subject: text(&found["subject"]),
        cluster: text(&found["cluster"]),
        explanation: text(&found["explanation"]),
        proof: found["proof"].clone(),
    };
    let mut violations: Vec<Violation> = document.violations.iter().map(violation).collect();
    // The fact of a violation has its exact time.
    for fact in &document.facts {
        if let Kind::Violation { violation } = fact.kind
            && let Some(violation) = violations.get_mut(violation)
        {
            violation.at = fact.at.min(document.end);
        }
    }
    for (index, at) in &document.appended {
        if let Some(violation) = violations.get_mut(*index) {
            violation.appended = Some(violation.at.min(*at));
        }
    }
    violations
}

/// Returns the first line of the reason why the run failed, unless it passed.
pub(super) fn failure(document: &Document, violations: &[Violation]) -> Option<String> {
    if document.verdict == "pass" {
        return None;
    }
    let step = document.steps.iter().find(|step| step["held"] == false);
    let step =
        step.map(|it| format!("step {} ({}): {}", it["index"], text(&it["verb"]), text(&it["detail"])));
    let violation = violations.iter().find(|found| found.guaranteed);
    let violation = violation.map(|found| format!("{} on {}", found.name, found.subject));
    let reason = document.why.clone().or(step).or(violation).unwrap_or_else(|| document.verdict.clone());
    Some(reason.lines().next().unwrap_or_default().to_owned())
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}

fn number(value: &Value) -> i64 {
    value.as_i64().unwrap_or(0)
}
