//! What a verdict says about faults and other steps without an effect, and about clients that achieved nothing.

use std::path::Path;

use account::scope::Unapplied::{self, AlreadyDown, Failed, HitNothing, NeverFired, NotReached};
use account::{RunReport, Verdict};
use serde_json::{Value, json};
use sim::runner::{self, Setup};

fn run(steps: &Value) -> RunReport {
    let file = json!({
        "title": "Scope",
        "cluster": { "brokers": 2 },
        "topics": [{ "name": "orders", "assignment": [[1, 2]] }],
        "clients": {
            "shop": { "producer": { "topic": "orders", "rate": "20/s", "restart": "5s" } },
            "late": { "producer": { "topic": "orders", "start": "later" } },
        },
        "steps": steps,
    });
    let scenario =
        scenario::parse(Path::new("scope.json"), file.to_string()).and_then(|file| file.variant(None));
    runner::run(&scenario.unwrap_or_else(|error| panic!("{error}")), &Setup::of_seed(1)).unwrap().report
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn only_faults_that_take_effect_are_applied() {
    let wait = json!({ "wait": "1s" });
    let intercept = |api| json!({ "intercept": { "api": api, "do": "hold", "optional": true } });
    let slow = |after| json!({ "disk": { "node": "broker-2", "fault": "slow", "stall": "1ms..2ms", "after": after } });
    let kill = |name| json!({ "kill": name });
    let pause = json!([{ "pause": "broker-2" }, wait, { "resume": "broker-2" }]);
    let table: [(Value, u64, &[Unapplied]); 6] = [
        (json!([intercept("Produce"), intercept("EndTxn"), wait]), 1, &[NeverFired]),
        (json!([slow("100ms"), slow("1h"), wait, { "heal": "everything" }]), 1, &[NeverFired]),
        (json!([wait, kill("shop"), kill("shop")]), 1, &[AlreadyDown]),
        (json!([{ "wipe": "broker-2" }, kill("broker-1")]), 0, &[Failed, NotReached]),
        (json!([{ "repeat": { "times": 3, "steps": pause } }, wait]), 3, &[]),
        (json!([{ "roll": "brokers" }, { "stop": "shop" }]), 1, &[]),
    ];
    for (steps, applied, unapplied) in table {
        let scope = run(&steps).scope;
        let reasons: Vec<Unapplied> = scope.unapplied_faults.iter().map(|fault| fault.reason).collect();
        assert_eq!((scope.applied_faults, &reasons[..]), (applied, unapplied), "{steps}");
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn each_kind_of_fault_needs_something_to_hit() {
    let wait = json!({ "wait": "1s" });
    let cut = |host| json!({ "cut": { "between": [host, 1] } });
    let jam = |host| json!({ "cut": { "between": [host, 1], "jam": true } });
    let reset = |host| json!({ "reset": { "between": [host, 1] } });
    let link = |host, key: &str, value: Value| json!({ "link": { "from": host, "to": 1, key: value } });
    let names = json!({ "names": { "fault": "unknown", "at": "broker-2" } });
    let disk = |key: &str, value| json!({ "disk": { "node": 2, key: value } });
    let clock = |node, step| json!({ "clock": { "node": node, "step": step } });
    let on_2 = |verb: &str| json!({ verb: 2 });
    let snapshot = json!({ "snapshot": { "node": 2, "name": "old" } });
    let restore = json!({ "restore": { "node": 2, "snapshot": "old" } });

    // Each row has steps whose faults all hit something, and similar steps of which one fault does not.
    for (hitting, missing, reason) in [
        (json!([cut("shop"), wait]), json!([cut("shop")]), HitNothing),
        (json!([cut("shop"), cut("broker-2"), wait]), json!([cut("shop"), cut("shop"), wait]), HitNothing),
        (json!([jam("shop"), wait]), json!([jam("lab"), wait]), HitNothing),
        (json!([reset("shop")]), json!([reset("lab")]), HitNothing),
        (
            json!([link("shop", "latency", json!("5ms")), wait]),
            json!([link("lab", "latency", json!("5ms")), wait]),
            HitNothing,
        ),
        (
            json!([link("shop", "loss", json!(0.3)), wait]),
            json!([link("shop", "loss", json!(0.000001)), wait]),
            HitNothing,
        ),
        (
            json!([link("shop", "connect", json!("5ms")), reset("shop"), wait]),
            json!([link("shop", "connect", json!("5ms")), wait]),
            HitNothing,
        ),
        (
            json!([link("shop", "idle_timeout", json!("10ms")), wait]),
            json!([link("shop", "idle_timeout", json!("1m")), wait]),
            HitNothing,
        ),
        (json!([names, reset("broker-2"), wait, wait]), json!([names, wait]), HitNothing),
        (json!([on_2("pause"), wait, on_2("kill")]), json!([on_2("pause"), on_2("resume")]), HitNothing),
        (json!([clock(2, "1s"), wait]), json!([clock(2, "0s"), wait]), HitNothing),
        (
            json!([on_2("kill"), clock(2, "1s"), on_2("start"), wait]),
            json!([on_2("kill"), clock(2, "1s"), wait]),
            HitNothing,
        ),
        (json!([on_2("kill"), on_2("wipe")]), json!([on_2("kill"), on_2("wipe"), on_2("wipe")]), HitNothing),
        (
            json!([snapshot, wait, on_2("kill"), restore]),
            json!([on_2("kill"), snapshot, restore]),
            HitNothing,
        ),
        (
            json!([disk("fault", "full"), wait]),
            json!([on_2("kill"), disk("fault", "full"), wait]),
            NeverFired,
        ),
        (
            json!([disk("size", "1KiB"), wait, disk("size", "1GiB")]),
            json!([disk("size", "1GiB"), wait]),
            NeverFired,
        ),
    ] {
        for (steps, expected) in [(hitting, None), (missing, Some(reason))] {
            let repeat = json!({ "repeat": { "times": 1, "steps": steps } });
            let scope = run(&json!([wait, repeat, { "heal": "everything" }])).scope;
            let reasons = Vec::from_iter(scope.unapplied_faults.iter().map(|fault| fault.reason));
            assert_eq!(reasons, expected.as_slice(), "{steps}");
        }
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_repair_without_its_fault_gets_a_warning() {
    let cut = json!({ "cut": { "between": [1, 2] } });
    let slow = json!({ "link": { "from": 1, "to": 2, "latency": "5ms" } });
    let kill = json!({ "kill": 2 });
    let names = |fault| json!({ "names": { "fault": fault } });
    let disk = |node, fault| json!({ "disk": { "node": node, "fault": fault } });
    let clock = |node| json!({ "clock": { "node": node, "step": "1s" } });

    for (repair, its_fault, other_fault) in [
        (json!({ "heal": "all" }), &cut, &slow),
        (json!({ "heal": "everything" }), &slow, &kill),
        (json!({ "heal": { "between": [2, 1] } }), &cut, &json!({ "cut": { "between": [2, "lab"] } })),
        (json!({ "link": { "from": 1, "to": 2, "default": true } }), &slow, &cut),
        (names("none"), &names("unknown"), &slow),
        (disk(1, "none"), &disk(1, "full"), &disk(2, "full")),
        (json!({ "clock": { "node": 1, "default": true } }), &clock(1), &clock(2)),
        (json!({ "start": "brokers" }), &kill, &slow),
    ] {
        assert_eq!(run(&json!([its_fault, repair])).warnings, [""; 0]);
        assert!(run(&json!([other_fault, repair])).warnings.concat().contains("has no effect"), "{repair}");
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_background_command_is_checked_at_the_end() {
    let list = "kafka-topics --bootstrap-server broker-1:9092 --list";
    let consume = "kafka-console-consumer --bootstrap-server broker-1:9092 --topic orders --partition 0";
    for (command, key, value, problem) in [
        (list, "prints", json!(["orders"]), None),
        (list, "prints", json!(["nonsense"]), Some("is not in its standard output")),
        (list, "prints_error", json!(["orders"]), Some("is not in its standard error")),
        (list, "lacks", json!(["orders"]), Some("must not appear")),
        (list, "exit", json!(0), None),
        (list, "exit", json!(1), Some("it exited with 0")),
        (consume, "prints", json!(["shop-"]), None),
        (consume, "exit", json!(0), Some("it has no exit code")),
    ] {
        let report =
            run(&json!([{ "command": command, "background": "tool", key: value }, { "wait": "3s" }]));
        match problem {
            Some(problem) => assert!(report.reason.unwrap().contains(problem), "{key}: {value}"),
            None => assert_eq!(report.verdict, Verdict::Pass, "{:?}", report.reason),
        }
    }
}

#[test]
fn a_client_that_never_started_is_named() {
    let document = reports::json::document(&run(&json!([{ "wait": "1s" }])));
    assert_eq!(
        document["idle"],
        json!([{ "name": "late", "work": "write", "reason": "it was never started" }])
    );
}
