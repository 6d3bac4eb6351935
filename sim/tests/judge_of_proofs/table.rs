//! The table of a draw: for each subset of its steps, the report of the file without them, and what it shows of a symptom.
//!
//! A row is run when it is first read. A run depends only on its file and seed, so the rows that nobody reads cannot
//! change a verdict.

use std::collections::{BTreeMap, BTreeSet};

use scenario::Scenario;
use serde_json::{Value, json};
use sim::runner::{self, Outcome, Setup};

use super::generator::{Draw, Purpose};

/// Indexes in the file's list of steps.
pub type Steps = BTreeSet<usize>;

/// The share of an outage around one half in which the judge does not say whether most of it is left.
const NEAR_HALF: std::ops::Range<f64> = 0.45..0.55;
/// The seconds by which a refusal may move and surely be the same one, and beyond which it surely is another.
const SAME_REFUSAL: f64 = 0.25;
const OTHER_REFUSAL: f64 = 5.0;
/// A refusal that is shorter than this many seconds is an event, whose length means nothing.
const SHORT_REFUSAL: f64 = 2.0;

/// What the judge cannot decide. Each occurrence is counted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Undecided {
    /// About half of an outage is left.
    NearHalf,
    /// Messages fail a few seconds before or after those of the outage, which may be the same refusal or another.
    MovedRefusal,
    /// An outage other than a stall or a refusal, which has no length or count to compare.
    OtherKindOfOutage,
    /// The finding is there with another exemption, and the run has it with several.
    OtherExemption,
    /// The finding is about the very next or previous message of a steady producer, which may be a matter of timing.
    AdjacentMessage,
    /// The subset ends at an unmet expectation, before it is known whether the cluster recovers.
    EndsElsewhere,
    /// The subset does not come to rest, so its last checks are never made.
    NeverFinishes,
    /// The report says that its experiments did not suffice.
    AdmittedGap,
    /// A repair is necessary only because a later fault needs something to break. Proofs do not look for those.
    RepairBeforeFault,
}

/// A finding, an outage or the verdict, as the JSON report has it.
#[derive(Clone, Copy)]
pub enum Symptom<'a> {
    Finding(&'a Value),
    Outage(&'a Value),
    Verdict,
}

/// What is left of a symptom in a subset.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Left {
    /// False if a finding or a failure is gone, or over half of an outage, or all of its errors.
    pub persists: bool,
    /// The occurrences of a finding, or the seconds of an outage in which its client waits.
    pub amount: f64,
    /// The occurrences of a finding of the same kind that is only about other messages.
    pub others: f64,
    pub has_errors: bool,
    /// The reason for the verdict.
    pub why: String,
}

pub struct Table {
    draw: Draw,
    rows: BTreeMap<Steps, Value>,
    /// The rows that were run again to end where the original ends.
    aligned_rows: BTreeMap<Steps, Value>,
}

pub fn load(document: &Value) -> Scenario {
    let file = scenario::parse("drawn.json".as_ref(), document.to_string());
    file.and_then(|file| file.variant(None)).unwrap_or_else(|error| panic!("{error}\n{document}"))
}

/// Returns the JSON report, in which each finding also has the `numbers` of its messages, if it is about messages. A draw
/// has one producer, which no fault hits, so a number is the same message in every subset.
pub fn report_of(outcome: &Outcome) -> Value {
    let mut report = reports::json::document(&outcome.report);
    for (index, finding) in outcome.findings.iter().enumerate() {
        let messages = finding.messages().unwrap_or_default();
        report["violations"][index]["numbers"] = messages.iter().map(|(message, _)| message.number).collect();
    }
    report
}

impl Table {
    /// Drops the steps of the draw that cannot be taken, such as a second kill of one node.
    pub fn new(mut draw: Draw) -> Table {
        let (report, deleted) = run_without(&draw, Steps::new());
        for index in deleted.into_iter().rev() {
            draw.steps.remove(index);
        }
        Table { draw, rows: BTreeMap::from([(Steps::new(), report)]), aligned_rows: BTreeMap::new() }
    }

    pub fn seed(&self) -> u64 {
        self.draw.seed
    }

    pub fn document(&self) -> Value {
        document_without(&self.draw, &Steps::new())
    }

    pub fn steps_for(&self, purpose: Purpose) -> Steps {
        (0..self.draw.steps.len()).filter(|index| self.draw.steps[*index].0 == purpose).collect()
    }

    /// Returns the time of a step in seconds.
    pub fn time_of(&self, step: usize) -> f64 {
        number(&self.rows[&Steps::new()]["steps"][step]["at_seconds"])
    }

    pub fn left(&mut self, symptom: Symptom<'_>, deleted: &Steps) -> Result<Left, Undecided> {
        if !self.rows.contains_key(deleted) {
            self.rows.insert(deleted.clone(), run_without(&self.draw, deleted.clone()).0);
        }
        let original = &self.rows[&Steps::new()];
        let row = &self.rows[deleted];
        match symptom {
            Symptom::Finding(finding) if has_reached_its_end(original) != has_reached_its_end(row) => {
                let run = || run_without(&aligned(&self.draw, original), deleted.clone()).0;
                left_of_finding(
                    finding,
                    original,
                    self.aligned_rows.entry(deleted.clone()).or_insert_with(run),
                )
            }
            Symptom::Finding(finding) => left_of_finding(finding, original, row),
            Symptom::Outage(outage) => left_of_outage(outage, row),
            Symptom::Verdict => left_of_verdict(original, row),
        }
    }
}

/// Returns the draw with a last step that holds or fails in any subset, as its expectation did in the original. Only a
/// run that passes its steps goes on to the final checks, which may find more.
fn aligned(draw: &Draw, original: &Value) -> Draw {
    let mut draw = draw.clone();
    let (_, last) = draw.steps.last_mut().unwrap();
    assert!(last.get("expect").is_some(), "only an expectation ends a run early");
    let sent = if has_reached_its_end(original) { json!({ "at_least": 0 }) } else { json!(0) };
    *last = json!({ "expect": { "client": "shop", "sent": sent }, "within": "1ms" });
    draw
}

fn document_without(draw: &Draw, deleted: &Steps) -> Value {
    let kept = draw.steps.iter().enumerate().filter(|(index, _)| !deleted.contains(index));
    let mut document = draw.base.clone();
    document["steps"] = json!(kept.map(|(_, (_, step))| step).collect::<Vec<_>>());
    document
}

/// Returns the report, and all deleted steps. Like a user, it also deletes a step that has become impossible, such as
/// the start of a node that nothing has killed.
fn run_without(draw: &Draw, mut deleted: Steps) -> (Value, Steps) {
    loop {
        let scenario = load(&document_without(draw, &deleted));
        let outcome = runner::run(&scenario, &Setup::of_seed(draw.seed)).unwrap();
        let report = report_of(&outcome);

        let kept: Vec<usize> = (0..draw.steps.len()).filter(|index| !deleted.contains(index)).collect();
        let failed = list(&report["steps"]).iter().position(|step| step["held"] == false);
        match failed.map(|position| kept[position]).filter(|index| draw.steps[*index].0 != Purpose::Frame) {
            Some(impossible) => deleted.insert(impossible),
            None => return (report, deleted),
        };
    }
}

pub fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

pub fn number(value: &Value) -> f64 {
    value.as_f64().unwrap_or_else(|| panic!("{value} is no number"))
}

fn has_reached_its_end(report: &Value) -> bool {
    list(&report["steps"]).iter().all(|step| step["held"] == true)
}

fn left_of_finding(finding: &Value, original: &Value, row: &Value) -> Result<Left, Undecided> {
    let is_alike = |it: &&Value| it["name"] == finding["name"] && it["subject"] == finding["subject"];
    let mut found: Vec<&Value> = list(&row["violations"]).iter().filter(is_alike).collect();
    if list(&original["violations"]).iter().filter(is_alike).count() > 1 {
        let is_known = |it: &&Value| {
            list(&original["violations"]).iter().filter(is_alike).any(|known| known["reason"] == it["reason"])
        };
        if !found.iter().all(is_known) {
            return Err(Undecided::OtherExemption);
        }
        found.retain(|it| it["reason"] == finding["reason"]);
    }

    if found.is_empty() && row["verdict"] == "liveness" && original["verdict"] != "liveness" {
        return Err(Undecided::NeverFinishes);
    }

    let amount = found.iter().map(|it| number(&it["count"])).sum();
    let own = list(&finding["numbers"]);
    let others = found.iter().flat_map(|it| list(&it["numbers"]));
    let gaps = others.flat_map(|other| own.iter().map(move |it| (number(it) - number(other)).abs() as u64));
    match gaps.min() {
        None | Some(0) => Ok(Left { persists: !found.is_empty(), amount, ..Left::default() }),
        Some(1) => Err(Undecided::AdjacentMessage),
        Some(_) => Ok(Left { others: amount, ..Left::default() }),
    }
}

fn left_of_outage(outage: &Value, row: &Value) -> Result<Left, Undecided> {
    let is_wait = |it: &Value| it["kind"] == "stalled" || it["kind"] == "refused";
    if !is_wait(outage) {
        return Err(Undecided::OtherKindOfOutage);
    }
    let from = number(&outage["from_seconds"]);
    let to = number(&outage["to_seconds"]);
    // It is negative for an outage at another time.
    let overlap = |it: &Value| number(&it["to_seconds"]).min(to) - number(&it["from_seconds"]).max(from);
    let of_client =
        || list(&row["outages"]).iter().filter(|it| it["client"] == outage["client"] && is_wait(it));
    let amount: f64 = of_client().map(|it| overlap(it).max(0.0)).sum();

    let is_refusal = outage["kind"] == "refused";
    let refusals = of_client().filter(|it| it["kind"] == "refused");
    let nearest_refusal = refusals.map(overlap).fold(f64::NEG_INFINITY, f64::max);
    let has_errors = nearest_refusal >= -SAME_REFUSAL;
    let is_short = is_refusal && to - from < SHORT_REFUSAL;
    if is_short && !has_errors && nearest_refusal >= -OTHER_REFUSAL {
        return Err(Undecided::MovedRefusal);
    }

    let share = amount / (to - from);
    let persists = match (is_refusal && !has_errors, is_short) {
        (true, _) => false,
        (false, true) => true,
        (false, false) if NEAR_HALF.contains(&share) => return Err(Undecided::NearHalf),
        (false, false) => share > 0.5,
    };
    Ok(Left { persists, amount, has_errors, ..Left::default() })
}

fn left_of_verdict(original: &Value, row: &Value) -> Result<Left, Undecided> {
    let why = row["why"].as_str().unwrap_or_default().to_owned();
    let persists = match (original["verdict"].as_str(), row["verdict"].as_str()) {
        (Some("liveness"), Some("expectation")) if !has_reached_its_end(row) => {
            return Err(Undecided::EndsElsewhere);
        }
        (Some("liveness"), verdict) => verdict == Some("liveness"),
        (_, Some("liveness")) if has_reached_its_end(original) => return Err(Undecided::NeverFinishes),
        // A draw has one expectation. A client without progress has the same verdict, and other words.
        (_, verdict) => verdict == Some("expectation") && why.contains("expected "),
    };
    Ok(Left { persists, amount: f64::from(u8::from(persists)), why, ..Left::default() })
}
