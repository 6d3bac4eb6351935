//! Holds the marks of designs against Kafka's rules. With `ALL_DESIGNS=1`, the form has four brokers in place of three.

use std::path::Path;

use attack::{Acks, Attacker, BreachKind, Design, DesignAnswer, DesignResult, Poll};
use scenario::chapter::{FormTask, Requirement};
use serde_json::{Value, json};

fn task(requirement: &Value) -> (FormTask, Requirement) {
    let check = json!({ "show": "Design it.", "design": [requirement] });
    let file = json!({ "cluster": { "brokers": 1 }, "steps": [], "chapter": { "check": check } });
    let task =
        scenario::parse(Path::new("mine.json"), file.to_string()).unwrap().chapter().form.clone().unwrap();

    let FormTask::Design(requirements) = &task else { panic!("{task:?}") };
    let requirement = requirements[0].clone();
    (task, requirement)
}

fn attack(attacker: &Attacker, requirement: &Requirement, answer: DesignAnswer) -> DesignResult {
    loop {
        if let Poll::Ready(result) = attacker.attack(requirement, &answer, &|| false).unwrap() {
            return result;
        }
    }
}

/// Returns the harm that the fewest faults do, and their number, if two crashes or power losses must lose nothing, and
/// one crash must not stop writes. Spare brokers, racks and unclean elections make no difference.
fn by_kafkas_rules(design: Design) -> Vec<(BreachKind, u32)> {
    let mut harms = Vec::new();
    // The leader acknowledges what only its own page cache has.
    if design.acks != Acks::All || design.replicas == 1 {
        harms.push((BreachKind::Loss, 1));
    }
    // Below the minimum, `acks=all` is refused, and with any `acks` the high watermark stands still.
    if design.min_isr == design.replicas {
        harms.push((BreachKind::Stop, 1));
    }
    // A third replica is never hit, so it stays in the ISR, and has every message.
    if harms.is_empty() && design.replicas == 2 {
        harms.push((BreachKind::Loss, 2));
    }
    harms
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn every_design_gets_the_mark_that_kafkas_rules_give_it() {
    const FEWEST_BROKERS: u32 = 3;
    let max_brokers = if std::env::var_os("ALL_DESIGNS").is_some() { 4 } else { 3 };
    let (task, requirement) = task(&json!({
        "no_loss": { "faults": ["kill", "power_off"], "max_faults": 2 },
        "no_outage": { "faults": ["kill"], "max_faults": 1, "max_outage": "30s" },
        "max_brokers": max_brokers,
    }));

    let attacker = Attacker::default();
    for design in Design::all(max_brokers) {
        let harms = by_kafkas_rules(design);
        match attack(&attacker, &requirement, DesignAnswer::Design(design)) {
            DesignResult::Holds { has_cheaper, .. } => {
                assert_eq!(harms, [], "{design:?}");
                assert_eq!(has_cheaper, design.brokers > FEWEST_BROKERS, "{design:?}");
            }
            DesignResult::Fails { breach } => {
                assert!(harms.contains(&(breach.kind, breach.faults)), "{design:?}: {breach:?}");

                let playback = breach.play("test").unwrap();
                assert!(playback.stops.len() > 2, "{design:?}: the stops have changed the run");
                let is_lost = playback.report.clients["shop"].lost > 0;
                assert!(is_lost || breach.kind != BreachKind::Loss, "{design:?}");
            }
            other => panic!("{design:?}: {other:?}"),
        }

        let mark = attacker.mark_to_end(&task, &json!({ "designs": [design] })).unwrap();
        assert_eq!(
            mark.problem().is_none(),
            harms.is_empty() && design.brokers == FEWEST_BROKERS,
            "{design:?}"
        );
    }
    assert!(matches!(attack(&attacker, &requirement, DesignAnswer::None), DesignResult::SomeExists));
}

/// The controller takes nine seconds to miss a leader's heartbeats, however many replicas there are.
#[test]
#[ignore = "slow: cargo slow-tests"]
fn no_design_fails_over_sooner_than_a_session_expires() {
    let (_, requirement) = task(&json!({
        "no_loss": { "faults": ["kill"], "max_faults": 1 },
        "no_outage": { "faults": ["kill"], "max_faults": 1, "max_outage": "5s" },
        "max_brokers": 2,
    }));
    let attacker = Attacker::default();
    let design = Design { brokers: 2, racks: 1, replicas: 2, min_isr: 1, acks: Acks::All, unclean: false };

    let DesignResult::Fails { breach } = attack(&attacker, &requirement, DesignAnswer::Design(design)) else {
        panic!()
    };
    assert!(
        matches!(breach.kind, BreachKind::Outage { seconds } if (5.0..12.0).contains(&seconds)),
        "{breach:?}"
    );
    assert!(attack(&attacker, &requirement, DesignAnswer::None).is_solved());
}

#[test]
fn an_answer_that_the_form_does_not_offer_is_refused_without_a_search() {
    let (task, requirement) = task(&json!({
        "no_loss": { "faults": ["kill"], "max_faults": 1 },
        "no_outage": { "faults": ["kill"], "max_faults": 1, "max_outage": "30s" },
    }));
    let design = Design { brokers: 2, racks: 1, replicas: 2, min_isr: 1, acks: Acks::All, unclean: false };
    let attacker = Attacker::default();

    for (answer, expected) in [
        (
            json!({ "designs": [Design { brokers: 400, ..design }] }),
            "found 400 in \"brokers\", expected 1 to 4",
        ),
        (json!({ "designs": [Design { racks: 0, ..design }] }), "found 0 in \"racks\", expected 1 to 2"),
        (json!({ "designs": [Design { replicas: 3, ..design }] }), "in \"replicas\""),
        (json!({ "designs": [Design { min_isr: 3, ..design }] }), "in \"min_isr\""),
        (json!({ "designs": [] }), "found 0 answers, expected 1"),
        (json!({ "designs": ["nothing"] }), "the answer is damaged"),
        (json!({ "seeds": [1] }), "another kind of task"),
    ] {
        let error = attacker.mark_to_end(&task, &answer).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }

    let stopped = attacker.attack(&requirement, &DesignAnswer::Design(design), &|| true);
    assert!(matches!(stopped, Err(attack::AttackError::Stopped)), "{stopped:?}");
}
