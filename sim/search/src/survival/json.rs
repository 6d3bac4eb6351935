//! The document of `sweep --max-faults --json`, and the keys that it shares with an audit. Their names are a public interface.

use std::collections::BTreeSet;

use account::Verdict;
use serde::Serialize;
use serde_json::{Map, Value, json};

use super::accepted::FindingId;
use super::against::Earlier;
use super::answers::Answer;
use super::edits::Edit;
use super::findings::{CounterExample, Finding};
use super::report::{CaseReport, SurvivalReport};
use crate::plans::{Impact, Question, Subject, remove};

/// The key under which a result has all that `--against` needs of it.
pub const BASELINE_KEY: &str = "baseline";

#[derive(Default, Serialize)]
struct FindingJson<'a> {
    case: usize,
    name: String,
    about: BTreeSet<String>,
    entry: Value,
    title: String,
    file: Option<String>,
    line: Option<usize>,
    details: Vec<String>,
    subjects: Vec<String>,
    changes: &'a [Edit],
    changed: Vec<&'a str>,
    remedy: Option<Value>,
    risk: Option<&'a str>,
    reproduce: Option<String>,
}

#[derive(Serialize)]
struct AnswerJson<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    scenario: Option<&'a str>,
    variant: Option<&'a str>,
    matrix: &'a Map<String, Value>,
    question: &'static str,
    name: Option<&'a str>,
    text: String,
    survives: Option<u32>,
    fails_with: Option<u32>,
    broken_plans: u64,
    undecided_plans: u64,
    counter_examples: Vec<Value>,
}

/// Adds the answers to `tail`, which has the totals of any sweep.
pub fn with_answers(report: &SurvivalReport, mut tail: Map<String, Value>) -> Map<String, Value> {
    let survival = &report.survival;
    tail.values_mut().for_each(clear_commands);

    let mut answers = Vec::new();
    for (case, own) in survival.cases.iter().enumerate() {
        answers.extend(own.answers.iter().map(|it| answer(report, case, it)));
    }
    let keys = [
        ("planned", json!(survival.is_complete().then_some(report.totals.runs))),
        ("answers", json!(answers)),
    ];
    tail.extend(keys.map(|(key, value)| (key.to_owned(), value)));
    tail.extend(shared_keys(report));
    tail
}

pub(super) fn shared_keys(report: &SurvivalReport) -> Map<String, Value> {
    let survival = &report.survival;
    let (mut findings, mut rows, mut baseline) = (Vec::new(), Vec::new(), Vec::new());
    for (case, own) in report.cases.iter().enumerate() {
        findings.extend(own.diagnosis.open_defects().map(|defect| FindingJson {
            title: defect.text.clone(),
            file: defect.file.clone(),
            line: defect.line,
            ..named(case, own, FindingId::of_caveat(defect))
        }));
        findings.extend(
            own.diagnosis.open().filter(|it| it.verdict() != Verdict::Pass).map(|it| finding(case, own, it)),
        );

        for row in report.table(case, true).iter().flat_map(|table| &table.rows) {
            let [loss, duplicates, other_harm, outage] = row.cells[..] else {
                unreachable!("the table has all columns")
            };
            for subject in &row.subjects {
                let (kind, name) = kind_and_name(subject);
                rows.push(json!({
                    "case": case, "kind": kind, "name": name,
                    "loss": loss, "duplicates": duplicates, "other_harm": other_harm, "outage": outage,
                }));
            }
        }

        let complete_faults = report.complete_faults().filter(|_| survival.has_subjects);
        let mut earlier =
            Earlier::of(report.sweep.cases[case].key(), &own.search, &survival.cases[case], complete_faults);
        earlier.scenario = own.search.source.without_secrets(&earlier.scenario);
        // As a text, since it is only for Highwater to read.
        baseline.push(json!(earlier).to_string());
    }

    let keys = [
        ("max_faults", json!(survival.max_faults)),
        ("complete_faults", json!(report.complete_faults())),
        ("plans", (0..=survival.max_faults).map(|faults| survival.plans_of(faults)).collect()),
        ("scope", json!([report.enumerated(), report.limits()].concat())),
        ("survival", rows.into()),
        ("findings", json!(findings)),
        (BASELINE_KEY, baseline.into()),
    ];
    Map::from_iter(keys.map(|(key, value)| (key.to_owned(), value)))
}

fn named<'a>(case: usize, own: &CaseReport, id: FindingId) -> FindingJson<'a> {
    FindingJson { case, entry: entry(own, &id), name: id.name, about: id.about, ..FindingJson::default() }
}

pub(super) fn entry(own: &CaseReport, id: &FindingId) -> Value {
    serde_json::from_str(&own.accepted.suggest(id)).expect("a suggested entry is JSON")
}

fn finding<'a>(case: usize, own: &CaseReport, finding: &'a Finding) -> FindingJson<'a> {
    let (block, file) = own.block(finding);
    let (plan, reproduce) = own.plan_of(finding);
    let details = [block.claim.clone(), block.details(), format!("plan: {plan}")];
    let has_line = !finding.edits.is_empty() || !finding.changed.is_empty();
    FindingJson {
        title: finding.name(),
        file: has_line.then_some(file),
        line: block.line.filter(|_| has_line),
        details: details.iter().flat_map(|text| text.lines()).map(str::to_owned).collect(),
        subjects: finding.subjects().iter().map(ToString::to_string).collect(),
        changes: &finding.edits,
        changed: finding.changed.iter().map(|(text, _)| text.as_str()).collect(),
        remedy: remedy(finding),
        risk: finding.risk.as_deref(),
        reproduce,
        ..named(case, own, finding.id.clone())
    }
}

pub(super) fn remedy(finding: &Finding) -> Option<Value> {
    let (change, after) = finding.remedy.as_ref().zip(finding.after.as_ref())?;
    Some(json!({ "change": change, "passed": finding.is_fixed(), "impact": impact(after) }))
}

/// Returns the impact as the line of a plan has it, without the damages.
pub(super) fn impact(impact: &Impact) -> Value {
    let mut object = json!(impact);
    remove(&mut object, "damages");
    object
}

pub(super) fn kind_and_name(subject: &Subject) -> (&'static str, Option<&str>) {
    match subject {
        Subject::Cluster => ("cluster", None),
        Subject::Topic(name) => ("topic", Some(name)),
        Subject::Group(name) => ("group", Some(name)),
        Subject::Transactions => ("transactions", None),
    }
}

/// The totals name a first run by its seed. The command for that seed would run the scenario without any plan.
fn clear_commands(value: &mut Value) {
    if let Some(command) = value.pointer_mut("/first/reproduce") {
        *command = Value::Null;
    }
    match value {
        Value::Array(items) => items.iter_mut().for_each(clear_commands),
        Value::Object(fields) => fields.values_mut().for_each(clear_commands),
        _ => {}
    }
}

fn answer<'a>(report: &'a SurvivalReport, index: usize, answer: &'a Answer) -> AnswerJson<'a> {
    let case = &report.sweep.cases[index];
    let (question, name) = match &answer.question {
        Question::Loss => ("loss", None),
        Question::Duplicates => ("duplicates", None),
        Question::Invariant(name) => ("invariant", Some(name.as_str())),
        Question::Checks | Question::Outage => ("checks", None),
    };
    let examples = report.cases[index].diagnosis.examples_of(&answer.question);
    AnswerJson {
        scenario: case.member_name(),
        variant: case.variant.as_deref(),
        matrix: &case.matrix,
        question,
        name,
        text: format!("{}: {}", answer.question, report.sentence(index, answer)),
        survives: report.survives(index, answer),
        fails_with: answer.fails_with,
        broken_plans: answer.broken_plans,
        undecided_plans: answer.undecided_plans,
        counter_examples: examples.into_iter().map(counter_example).collect(),
    }
}

fn counter_example(example: &CounterExample) -> Value {
    let tried = &example.harm.example.tried;
    json!({
        "seed": tried.summary.seed,
        "plan": tried.entry.number,
        "faults": tried.entry.plan.faults,
        "description": example.description,
        "verdict": tried.summary.verdict.name(),
        "why": tried.summary.reason,
        "file": example.file,
        "reproduce": example.reproduce,
        "page": example.page,
    })
}
