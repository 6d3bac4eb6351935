//! The requests of the page, without a page.

use play::{Call, Platform, Simulator};
use serde_json::{Value, json};

fn simulator(platform: Platform) -> Simulator {
    Simulator::new("highwater".to_owned(), platform, Vec::new())
}

fn call(simulator: &Simulator, call: Call, body: &Value) -> Vec<Value> {
    let response = simulator.respond(call, body.to_string().as_bytes());
    response.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

struct Player {
    simulator: Simulator,
    inputs: usize,
    film: Value,
}

impl Player {
    fn start(platform: Platform, text: Option<Value>) -> Player {
        let simulator = simulator(platform);
        let start = json!({ "seed": "7", "text": text.map(|text| text.to_string()) });
        let mut response = call(&simulator, Call::Play, &json!({ "session": "a", "start": start }));
        assert_eq!(response.len(), 2, "{response:?}");
        Player { simulator, inputs: 0, film: response.remove(1) }
    }

    /// Returns the output.
    fn input(&mut self, input: Value) -> String {
        let request = json!({ "session": "a", "after": self.inputs, "inputs": [input] });
        let mut response = call(&self.simulator, Call::Play, &request);
        assert_eq!(response.len(), 2, "{response:?}");
        (self.inputs, self.film) = (self.inputs + 1, response.remove(1));
        response[0]["output"].as_str().unwrap().to_owned()
    }

    fn lines(&mut self, text: &str) -> String {
        self.input(json!({ "kind": "lines", "text": text }))
    }

    fn click(&mut self, kind: &str, target: &str) -> String {
        self.input(json!({ "kind": kind, "target": target }))
    }

    fn add_topic(&mut self) {
        let topic =
            json!({ "kind": "topic", "name": "orders", "partitions": 1, "replicas": 3, "min_isr": 2 });
        assert!(self.input(topic).contains("Created topic orders."));
    }

    /// Returns the sizes that the first partition's ISR has had in a film.
    fn isr_sizes(film: &Value) -> Vec<usize> {
        let facts = film["facts"].as_array().unwrap().iter();
        let states = facts.filter(|fact| fact["kind"] == "partition" && fact["partition"] == 0);
        let mut sizes: Vec<usize> = states.map(|fact| fact["isr"].as_array().unwrap().len()).collect();
        sizes.dedup();
        sizes
    }

    fn saved(&self) -> Value {
        let request = json!({ "session": "a", "after": self.inputs, "wants": "scenario" });
        call(&self.simulator, Call::Play, &request).remove(0)
    }

    /// Asserts that a run of the saved scenario passes, and does what the session did.
    fn assert_repeats(&self) {
        let saved = self.saved();
        let film = call(&self.simulator, Call::Run, &json!({ "text": saved["text"], "seed": 7 })).remove(0);
        assert_eq!((&film["verdict"], &film["digest"]), (&json!("pass"), &saved["digest"]), "{saved}");
        assert!(Player::isr_sizes(&film).starts_with(&Player::isr_sizes(&self.film)));
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn every_click_is_a_step_of_the_saved_scenario() {
    let mut player = Player::start(Platform::Native, None);
    player.add_topic();
    player.input(json!({ "kind": "consumer", "topic": "orders", "group": "my group" }));
    player.input(json!({ "kind": "producer", "topic": "orders", "rate": 1, "acks": "all" }));
    player.input(json!({ "kind": "cut", "target": "broker-1", "other": "broker-2" }));
    for (kind, target) in [
        ("heal", "broker-2"),
        ("isolate", "broker-3"),
        ("heal", "broker-3"),
        ("pause", "broker-2"),
        ("resume", "broker-2"),
        ("kill", "consumer-1"),
        ("stop", "producer-1"),
        ("power_loss", "broker-1"),
    ] {
        let output = player.click(kind, target);
        assert!(!output.contains("error"), "{output}");
    }
    player.input(json!({ "kind": "pass", "ms": 11_000 }));
    assert_eq!(Player::isr_sizes(&player.film), [3, 2]);
    player.click("start", "broker-1");
    player.input(json!({ "kind": "wait", "ms": 3_000 }));
    assert_eq!(Player::isr_sizes(&player.film), [3, 2, 3]);
    player.assert_repeats();
}

#[test]
fn back_takes_a_click_out_of_the_film_and_the_scenario() {
    let mut player = Player::start(Platform::Native, None);
    player.add_topic();
    let before = (player.film.clone(), player.saved());
    player.click("kill", "broker-1");
    player.input(json!({ "kind": "pass", "ms": 11_000 }));
    assert_eq!(Player::isr_sizes(&player.film), [3, 2]);
    assert!(player.input(json!({ "kind": "back" })).contains("before: kill broker-1"));
    assert_eq!((player.film.clone(), player.saved()), before);
}

#[test]
fn a_message_arrives_as_it_was_typed() {
    let mut player = Player::start(Platform::Native, None);
    player.add_topic();
    let records = [("a:b;c", "it's $HOME `x` %s \\n <b>"), ("", "-n: æ"), ("-", "")];
    for (key, value) in records {
        player.input(
            json!({ "kind": "message", "topic": "orders", "key": key, "value": value, "acks": "all" }),
        );
    }
    assert_eq!(
        player.film["watermarks"]["offset"].as_array().unwrap().iter().flat_map(Value::as_i64).sum::<i64>(),
        3
    );
    let read = "kafka-console-consumer --bootstrap-server localhost:9092 --topic orders --from-beginning \
                --max-messages 3 --formatter-property print.key=true";
    let output = player.lines(read);
    assert!(output.contains("a:b;c\tit's $HOME `x` %s \\n <b>\nnull\t-n: æ\n-\t\n"), "{output}");
}

#[test]
fn a_pasted_sheet_shows_its_commands_and_goes_on_after_exit() {
    let mut player = Player::start(Platform::Native, None);
    let output = player.lines(
        "## Create a topic\n```bash\ndocker compose up -d\nkafka-topics.sh --create --topic t \\\n  \
         --replication-factor 3 --bootstrap-server localhost:19092\nexit\ndocker stop broker-2\n```\n",
    );
    assert!(output.contains("Created topic t.") && output.contains("$ docker stop broker-2\n"), "{output}");
    assert_eq!(Player::isr_sizes(&player.film), [3, 2]);
    assert!(player.lines("exit").contains("stays open"));
    assert!(player.lines("grade exercise-4").contains("kill-broker-1: not solved yet"));
    player.assert_repeats();
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_session_continues_the_steps_of_a_lab_and_knows_what_is_lost() {
    let lab = json!({
        "title": "t",
        "cluster": { "brokers": 3 },
        "topics": [{ "name": "orders", "assignment": [[1, 2, 3]] }],
        "clients": { "shop": { "producer": { "topic": "orders", "rate": "2/s", "config": { "acks": "1" } } } },
        "steps": [{ "wait": "1s" }, { "cut": { "between": [["broker-1"], ["broker-2", "broker-3"]] } }, { "wait": "2s" }],
    });
    let mut player = Player::start(Platform::Native, Some(lab));
    assert_eq!(player.film["end"], 3_000_000);
    player.click("kill", "broker-1");
    assert_eq!(player.film["results"]["clients"]["shop"]["lost"], 0);
    player.input(json!({ "kind": "wait", "ms": 11_000 }));
    assert!(player.film["results"]["clients"]["shop"]["lost"].as_u64() >= Some(3));
    player.assert_repeats();
}

#[test]
fn a_click_without_effect_is_refused_and_is_no_step() {
    let mut player = Player::start(Platform::Native, None);
    let before = player.saved();
    for (kind, target, error) in [
        ("start", "broker-1", "changes nothing"),
        ("resume", "broker-1", "changes nothing"),
        ("kill", "broker-9", "there is no node or client broker-9"),
    ] {
        let output = player.click(kind, target);
        assert!(output.contains(error), "{output}");
    }
    assert_eq!(player.saved(), before);
}

#[test]
fn a_session_that_has_had_other_inputs_is_gone() {
    let player = Player::start(Platform::Native, None);
    for request in [json!({ "session": "b" }), json!({ "session": "a", "after": 1 })] {
        assert_eq!(call(&player.simulator, Call::Play, &request), [json!({ "gone": true })]);
    }
}

#[test]
fn a_browser_states_no_digest_for_a_codec_that_differs_there() {
    let mut player = Player::start(Platform::Browser, None);
    player.lines(
        "echo a | kafka-console-producer --bootstrap-server localhost:9092 --topic t --compression-codec lz4",
    );
    assert!(player.saved()["refused"]["text"].as_str().unwrap().starts_with("LZ4"));
}

#[test]
fn an_endless_command_and_a_long_run_can_be_stopped() {
    let simulator = simulator(Platform::Native);
    let long =
        json!({ "title": "t", "cluster": { "brokers": 1 }, "limit": "900h", "steps": [{ "wait": "800h" }] });
    let inputs = json!([{ "kind": "wait", "ms": u32::MAX }]);
    for (kind, request) in [
        (Call::Run, json!({ "page": "p", "text": long.to_string(), "seed": 1 })),
        (Call::Play, json!({ "page": "p", "session": "a", "start": { "seed": 1 }, "inputs": inputs })),
    ] {
        std::thread::scope(|scope| {
            let running = scope.spawn(|| call(&simulator, kind, &request));
            while !running.is_finished() {
                call(&simulator, Call::Stop, &json!({ "page": "p" }));
                std::thread::yield_now();
            }
            assert_eq!(running.join().unwrap(), [json!({ "stopped": true })]);
        });
    }
}

#[test]
fn bad_requests_are_refused() {
    let simulator = simulator(Platform::Native);
    let program = json!({ "title": "t", "cluster": { "brokers": 1 }, "steps": [],
        "clients": { "mine": { "program": { "command": ["true"] } } } });
    for (kind, request, error) in [
        (Call::Run, json!([]), "the request is invalid"),
        (Call::Run, json!({ "text": "{}", "seed": "-1" }), "expected a whole number"),
        (Call::Run, json!({ "text": "{\n \"titel\": 1 }", "seed": 1 }), "\"line\":2,\"column\":2"),
        (Call::Run, json!({ "text": program.to_string(), "seed": 1 }), "cannot run programs"),
        (
            Call::Play,
            json!({ "session": "a", "start": { "seed": 1, "text": program.to_string() } }),
            "cannot run programs",
        ),
        (Call::Play, json!({ "session": "a", "inputs": [{ "kind": "explode" }] }), "unknown variant"),
    ] {
        let response = call(&simulator, kind, &request).remove(0).to_string();
        assert!(response.starts_with("{\"refused\"") && response.contains(error), "{response}");
    }
}

#[test]
fn a_film_has_the_comparison_with_the_original_or_with_the_run_before() {
    let scenario = json!({
        "cluster": { "brokers": 2 },
        "topics": [{ "name": "orders", "assignment": [[1]] }],
        "invariants": [{ "name": "first", "always": { "partition": "orders-0", "leader": 1 } }],
        "steps": [{ "wait": "1s" }],
    });
    let run = |keys: Value| {
        let mut request = json!({ "text": scenario.to_string(), "seed": "1" });
        request.as_object_mut().unwrap().extend(keys.as_object().unwrap().clone());
        call(&simulator(Platform::Native), Call::Run, &request).remove(0)
    };
    let change = "/topics/0/assignment=[[2]]";
    let headline = "PASS becomes VIOLATION: \"first\" is broken";

    let what_if = run(json!({ "what_if": [change] }));
    assert_eq!(what_if["what_if"]["headline"], headline);
    assert_eq!(what_if["what_if"]["original_digest"], run(json!({}))["digest"]);
    assert!(what_if["reproduce"].as_str().unwrap().contains(" --what-if "));

    let edited = run(json!({ "set": [change], "before": { "text": scenario.to_string(), "seed": "2" } }));
    assert_eq!(edited["what_if"]["headline"], headline);

    assert!(run(json!({ "before": { "text": "{", "seed": "1" } }))["what_if"].is_null());
    assert!(run(json!({ "what_if": ["acks"] }))["refused"].is_object());
}
