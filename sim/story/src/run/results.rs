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

/// A violation, with its time in the film.
#[derive(Clone, Debug, PartialEq)]
pub struct Finding {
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

impl Finding {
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
        let mirrors = figures["mirrors"].as_array().into_iter().flatten().map(mirror).collect();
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

    /// Returns the chain of causes of a finding that is a broken invariant, as in `run --json`.
    pub(crate) fn invariant_causes(&self, found: &Finding) -> Option<&Vec<Value>> {
        let all = self.figures["invariants"].as_array().filter(|_| found.is_invariant())?;
        all.iter().find(|invariant| invariant["name"] == found.subject)?["causes"].as_array()
    }

    /// Returns a setting that the scenario gives to a client.
    pub fn setting(&self, client: &str, setting: &str) -> Option<&str> {
        self.figures["options"][format!("{client}.{setting}")].as_str()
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
    let finding = |found: &Value| Finding {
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
    let mut findings: Vec<Finding> = document.violations.iter().map(finding).collect();
    // The fact of a violation has its exact time.
    for fact in &document.facts {
        if let Kind::Violation { violation } = fact.kind
            && let Some(finding) = findings.get_mut(violation)
        {
            finding.at = fact.at.min(document.end);
        }
    }
    for (index, at) in &document.appended {
        if let Some(finding) = findings.get_mut(*index) {
            finding.appended = Some(finding.at.min(*at));
        }
    }
    findings
}

/// Returns the first line of the reason why the run failed, unless it passed.
pub(super) fn failure(document: &Document, findings: &[Finding]) -> Option<String> {
    if document.verdict == "pass" {
        return None;
    }
    let step = document.steps.iter().find(|step| step["held"] == false);
    let step =
        step.map(|it| format!("step {} ({}): {}", it["index"], text(&it["verb"]), text(&it["detail"])));
    let violation = findings.iter().find(|found| found.guaranteed);
    let violation = violation.map(|found| format!("{} on {}", found.name, found.subject));
    let reason = document.why.clone().or(step).or(violation).unwrap_or_else(|| document.verdict.clone());
    Some(reason.lines().next().unwrap_or_default().to_owned())
}

fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}

fn number(value: &Value) -> i64 {
    value.as_i64().unwrap_or(0)
}
