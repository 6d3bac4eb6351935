//! Solves the built-in Checks with a form, with each value of their choices.

use std::path::Path;

use attack::{Acks, Attacker, Design};
use scenario::chapter::FormTask;
use serde_json::{Value, json};

fn tasks(chapter: &str) -> Vec<FormTask> {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("../../scenarios/lessons/{chapter}.json"));
    let file = scenario::load(&path).unwrap();
    file.with_each_choice().map(|own| own.unwrap().chapter().form.clone().unwrap()).collect()
}

fn reached(attacker: &Attacker, task: &FormTask, answer: &Value) -> Vec<bool> {
    attacker.mark_to_end(task, answer).unwrap().problems.iter().map(Option::is_none).collect()
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn each_range_of_seeds_has_one_that_loses_and_one_that_does_not() {
    let attacker = Attacker::default();
    for task in tasks("lesson-22-seeds") {
        let FormTask::FindSeed(given) = &task else { panic!("{task:?}") };
        let first = *given.seeds.start();
        let all = Vec::from_iter(given.seeds.clone());

        assert_eq!(reached(&attacker, &task, &json!({ "seeds": all })), [false, true, true], "from {first}");
        let twice = reached(&attacker, &task, &json!({ "seeds": [first, first] }));
        assert!(twice[0] && twice[1] != twice[2], "{twice:?}");

        let foreign = attacker.mark_to_end(&task, &json!({ "seeds": [first + 100] }));
        assert!(foreign.unwrap_err().to_string().contains("expected one from"));
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn only_an_invariant_that_tells_the_bug_from_its_repair_is_a_solution() {
    let attacker = Attacker::default();
    for (index, task) in tasks("lesson-23-invariants").iter().enumerate() {
        let FormTask::WriteInvariant { faulty, .. } = task else { panic!("{task:?}") };
        let client = &faulty.start.scenario.clients[0].name;
        let answer = |invariant: Value| json!({ "invariant": invariant.to_string() });
        let none = |count: &str| answer(json!({ "always": { "client": client, count: 0 } }));

        assert_eq!(reached(&attacker, task, &none("duplicated")), [true, true], "{client}");
        if index > 0 {
            continue;
        }
        assert_eq!(reached(&attacker, task, &none("lost")), [false, true]);
        assert_eq!(reached(&attacker, task, &none("acked")), [true, false]);

        for text in [
            "",
            "[]",
            "7",
            "{",
            r#"{"always": 1}"#,
            r#"{"sometimes": {}}"#,
            &"[".repeat(1_999),
            &" ".repeat(2_001),
        ] {
            let result = attacker.mark_to_end(task, &json!({ "invariant": text }));
            assert!(matches!(result, Err(attack::AttackError::Invalid(_))), "{text}: {result:?}");
        }
    }
}

/// A cut can leave the leader alone in the ISR, so a lost disk is survived only with a minimum of two. To go on writing,
/// that many replicas must be left.
#[test]
#[ignore = "slow: cargo slow-tests"]
fn each_design_task_has_two_designs_and_one_requirement_without() {
    let design = |brokers, racks, min_isr| Design {
        brokers,
        racks,
        replicas: brokers,
        min_isr,
        acks: Acks::All,
        unclean: false,
    };
    let solutions = [
        json!([design(2, 1, 1), design(3, 3, 2), "none"]),
        json!([design(3, 1, 1), design(4, 1, 2), "none"]),
    ];

    let attacker = Attacker::default();
    let tasks = tasks("lesson-24-design");
    assert_eq!(tasks.len(), solutions.len());
    for (index, task) in tasks.iter().enumerate() {
        assert_eq!(reached(&attacker, task, &json!({ "designs": solutions[index] })), [true; 3]);
        assert_eq!(
            reached(&attacker, task, &json!({ "designs": solutions[1 - index] })),
            [false, false, true]
        );
    }
}
