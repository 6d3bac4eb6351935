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
use super::table::Survived;
use crate::plans::{Impact, Question, Subject};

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
    changes: Vec<EditJson<'a>>,
    changed: Vec<&'a str>,
    remedy: Option<RemedyJson<'a>>,
    risk: Option<&'a str>,
    reproduce: Option<String>,
}

#[derive(Serialize)]
struct EditJson<'a> {
    file: &'a str,
    lines: &'a [usize],
    key: &'a str,
    old: Option<&'a str>,
    new: &'a str,
}

#[derive(Serialize)]
pub(super) struct RemedyJson<'a> {
    pub change: String,
    pub passed: bool,
    impact: ImpactJson<'a>,
}

#[derive(Serialize)]
pub(super) struct ImpactJson<'a> {
    lost: u64,
    rejected: u64,
    down_seconds: f64,
    last_error: &'a Option<String>,
    failure: &'a Option<String>,
    unavailable: &'a Option<String>,
    cause: &'a Option<String>,
}

#[derive(Serialize)]
struct SurvivalJson<'a> {
    case: usize,
    kind: &'static str,
    name: Option<&'a str>,
    loss: Option<Survived>,
    duplicates: Option<Survived>,
    other_harm: Option<Survived>,
    outage: Option<Survived>,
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
    counter_examples: Vec<CounterExampleJson<'a>>,
}

#[derive(Serialize)]
struct CounterExampleJson<'a> {
    seed: u64,
    plan: u64,
    faults: u32,
    description: &'a str,
    verdict: &'static str,
    why: &'a str,
    file: Option<&'a str>,
    reproduce: Option<&'a str>,
    page: Option<&'a str>,
}

/// Returns the totals that any sweep has, followed by the answers.
pub fn tail(report: &SurvivalReport) -> Map<String, Value> {
    let survival = &report.survival;
    let mut tail = crate::sweep::json::tail(report.sweep, &report.totals, &report.info());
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
            let subjects = row.subjects.iter().map(|subject| kind_and_name(subject));
            rows.extend(subjects.map(|(kind, name)| {
                json!(SurvivalJson { case, kind, name, loss, duplicates, other_harm, outage })
            }));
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
    let edit = |Edit { file, lines, key, old, new }: &'a Edit| EditJson {
        file,
        lines,
        key,
        old: old.as_deref(),
        new,
    };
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
        changes: finding.edits.iter().map(edit).collect(),
        changed: finding.changed.iter().map(|(text, _)| text.as_str()).collect(),
        remedy: remedy(finding),
        risk: finding.risk.as_deref(),
        reproduce,
        ..named(case, own, finding.id.clone())
    }
}

pub(super) fn remedy(finding: &Finding) -> Option<RemedyJson<'_>> {
    Some(RemedyJson {
        change: finding.remedy.clone()?,
        passed: finding.is_fixed(),
        impact: impact(finding.after.as_ref()?),
    })
}

pub(super) fn impact(impact: &Impact) -> ImpactJson<'_> {
    let Impact { damages: _, lost, rejected, down_seconds, last_error, failure, unavailable, cause } = impact;
    ImpactJson {
        lost: *lost,
        rejected: *rejected,
        down_seconds: *down_seconds,
        last_error,
        failure,
        unavailable,
        cause,
    }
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
        counter_examples: report.cases[index]
            .diagnosis
            .examples_of(&answer.question)
            .into_iter()
            .map(counter_example)
            .collect(),
    }
}

fn counter_example(example: &CounterExample) -> CounterExampleJson<'_> {
    let tried = &example.harm.example.tried;
    CounterExampleJson {
        seed: tried.summary.seed,
        plan: tried.entry.number,
        faults: tried.entry.plan.faults,
        description: &example.description,
        verdict: tried.summary.verdict.name(),
        why: &tried.summary.reason,
        file: example.file.as_deref(),
        reproduce: example.reproduce.as_deref(),
        page: example.page.as_deref(),
    }
}
