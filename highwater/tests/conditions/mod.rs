//! Tests every row of the table of fields: each form of a value holds in one run and not in another, and nothing holds
//! for a name that does not exist. A new row fails here until `stories.rs` has its two runs.

mod forms;
mod stories;

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use account::{InvariantOutcome, RunReport};
use scenario::Scenario;
use scenario::condition::{FieldType, MEASURABLES, SubjectKind};
use serde_json::{Value, json};
use sim::runner::{self, Setup};

use forms::with_key;
use stories::{Story, contrast};

/// The conditions to check at the end of each story, and whether each must hold.
type Plan = BTreeMap<Story, Vec<(Value, bool)>>;

fn load(story: Story, conditions: &[&Value], invariants: &[Value]) -> Result<Scenario, scenario::LoadError> {
    let (mut document, variant) = story.document();
    let steps =
        conditions.iter().map(|condition| json!({ "expect": condition, "within": "0s", "optional": true }));
    document["steps"].as_array_mut().unwrap().extend(steps);
    document["invariants"] = json!(invariants);

    scenario::parse(Path::new("story.json"), document.to_string())?.variant(variant)
}

fn run(story: Story, conditions: &[&Value], invariants: &[Value]) -> RunReport {
    let scenario = load(story, conditions, invariants).unwrap_or_else(|error| panic!("{story:?}: {error}"));
    let host = programs::host(Path::new(env!("CARGO_BIN_EXE_highwater")), Path::new("."));
    runner::run(&scenario, &Setup::new(1, &programs::addons(Some(Arc::new(host))))).unwrap().report
}

fn runnable(plan: Plan) -> impl Iterator<Item = (Story, Vec<(Value, bool)>)> {
    let has_supervisor = cfg!(all(target_os = "linux", target_arch = "x86_64"));
    plan.into_iter()
        .filter(move |(story, _)| has_supervisor || !matches!(story, Story::OneStart | Story::TwoStarts))
}

fn check(plan: Plan) {
    let mut wrong = Vec::new();
    for (story, cases) in runnable(plan) {
        let report = run(story, &cases.iter().map(|(condition, _)| condition).collect::<Vec<_>>(), &[]);
        for ((condition, holds), step) in cases.iter().zip(&report.steps[report.steps.len() - cases.len()..])
        {
            assert_eq!(step.held, Some(true), "{story:?}: {:?}", report.reason);
            if step.gave_up == *holds {
                wrong.push(format!("{story:?}: {condition} should be {holds}; found {}", step.detail));
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

fn accepted_forms() -> Plan {
    let mut plan = Plan::new();
    for field in MEASURABLES {
        let contrast = contrast(field);
        let mut subjects = vec![contrast.subject.clone()];
        if field.subject == SubjectKind::Partition {
            subjects.push(json!({ "topic": "orders" }));
        }
        if field.value == FieldType::Event {
            subjects.extend([
                json!({}),
                json!({ "topic": "orders" }),
                json!({ "node": 3, "partition": "orders-0" }),
            ]);
        }

        for (form, holds_in) in forms::accepted(field.value, &contrast) {
            for (index, story) in contrast.stories.into_iter().enumerate() {
                let cases =
                    subjects.iter().map(|it| (with_key(it, field.key, form.clone()), index == holds_in));
                plan.entry(story).or_default().extend(cases);
            }
        }
    }
    plan
}

#[test]
fn every_field_has_two_stories_and_a_form_for_each() {
    for field in MEASURABLES {
        let forms = forms::accepted(field.value, &contrast(field));
        assert!((0..2).all(|story| forms.iter().any(|(_, holds_in)| *holds_in == story)), "{field}");
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn every_form_holds_in_one_run_and_fails_in_another() {
    check(accepted_forms());
}

/// What an expectation finds at one moment, an invariant must not overlook.
#[test]
#[ignore = "slow: cargo slow-tests"]
fn every_form_can_break_an_invariant() {
    for (story, cases) in runnable(accepted_forms()) {
        let is_lack_of_event =
            |(it, holds): &&(Value, bool)| !it["event"].is_null() && it["event"].is_string() != *holds;
        let invariant = |(index, (condition, holds)): (usize, &(Value, bool))| json!({ "name": index.to_string(), if *holds { "never" } else { "always" }: condition });
        let invariants: Vec<Value> =
            cases.iter().filter(|case| !is_lack_of_event(case)).enumerate().map(invariant).collect();

        let report = run(story, &[], &invariants);
        assert_eq!(report.digest, run(story, &[], &[]).digest, "{story:?}");
        assert_eq!(report.invariants.len(), invariants.len());
        for invariant in report.invariants {
            assert!(matches!(invariant.outcome, InvariantOutcome::Broken { .. }), "{story:?}: {invariant:?}");
        }
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn an_unknown_name_or_subject_is_refused_or_fails() {
    let mut plan = Plan::new();
    for field in MEASURABLES {
        let contrast = contrast(field);
        let story = contrast.stories[0];
        let accepted = forms::accepted(field.value, &contrast);

        let misspelled = forms::misspelled(field.value).into_iter();
        let mut conditions: Vec<Value> =
            misspelled.map(|form| with_key(&contrast.subject, field.key, form)).collect();
        conditions.push(with_key(&contrast.subject, &format!("{}x", field.key), accepted[0].0.clone()));
        conditions.retain(|condition| load(story, &[condition], &[]).is_ok());

        for subject in unknown_subjects(field.subject, field.value) {
            let all: Vec<Value> =
                accepted.iter().map(|(form, _)| with_key(&subject, field.key, form.clone())).collect();
            if load(story, &[&all[0]], &[]).is_ok() {
                conditions.extend(all);
            }
        }
        plan.entry(story).or_default().extend(conditions.into_iter().map(|condition| (condition, false)));
    }
    check(plan);
}

fn unknown_subjects(kind: SubjectKind, field: FieldType) -> Vec<Value> {
    match kind {
        SubjectKind::Partition => vec![json!({ "partition": "orders-7" }), json!({ "topic": "absent" })],
        SubjectKind::Client => vec![json!({ "client": "billing" })],
        SubjectKind::Group => vec![json!({ "group": "reader" })],
        SubjectKind::Quorum => vec![json!({ "quorum": "dc7" })],
        SubjectKind::Node if field == FieldType::Event => {
            vec![json!({ "node": 101 }), json!({ "node": "shop" }), json!({ "partition": "orders-7" })]
        }
        SubjectKind::Node => vec![json!({ "node": 77 })],
        SubjectKind::Intercept => vec![json!({ "intercept": "absent" })],
        SubjectKind::Mirror => {
            vec![json!({ "mirror": "dc2->dc1" }), json!({ "mirror": "dc1->dc2", "topic": "absent" })]
        }
        SubjectKind::Violation => Vec::new(),
    }
}

#[test]
fn a_client_has_only_the_fields_of_its_kind() {
    for (client, key) in
        [("reader", "lost"), ("shop", "received"), ("copy", "duplicated"), ("describe", "failed")]
    {
        let error = load(Story::Calm, &[&json!({ "client": client, key: 0 })], &[]).unwrap_err().to_string();
        assert!(error.contains(&format!("\"{key}\" is not measured for a")), "{error}");
    }
}
