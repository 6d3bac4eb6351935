//! The terminal, the JSON and the film name the same causes, and only faults that can be causes.

use std::path::Path;

use account::RunReport;
use history::film::document::FilmMetadata;
use history::film::format::Kind;
use scenario::Scenario;
use serde_json::{Value, json};
use sim::runner::{self, Setup};
use story::Story;

use crate::draws::{Draw, for_all};

const SCENARIOS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../scenarios");

fn read(path: &Path) -> Value {
    serde_json::from_slice(&std::fs::read(path).unwrap()).unwrap()
}

fn lab(name: &str) -> Value {
    read(&Path::new(SCENARIOS).join(format!("labs/{name}.json")))
}

fn parse(document: &Value) -> Result<Scenario, String> {
    let file = scenario::parse(&Path::new(SCENARIOS).join("labs/test.json"), document.to_string());
    file.and_then(|file| file.variant(None)).map_err(|error| error.to_string())
}

/// Returns `None` if a node has stopped on an assertion, as one with a mutant may.
fn run(document: &Value, seed: u64) -> Option<(RunReport, Story)> {
    let (scenario, options) = (parse(document).unwrap(), Setup::of_seed(seed));
    let mut outcome = runner::run(&scenario, &options.clone().filmed()).ok()?;
    search::investigate(&scenario, &options, &mut outcome, search::Effort::Budgeted).unwrap();
    let story = Story::of(
        outcome.film.as_ref()?,
        &runner::drawn(&scenario, &options).unwrap(),
        &outcome.report,
        &reports::json::document(&outcome.report),
    );
    Some((outcome.report, story))
}

fn proved_steps(proof: &Option<account::Proof>) -> Vec<&str> {
    proof.iter().flat_map(|proof| &proof.faults).map(|step| step.text.as_str()).collect()
}

fn shop(topic: Value, config: Value, steps: Value) -> Value {
    json!({ "title": "Causes", "cluster": { "brokers": 4, "config": { "replica.lag.time.max.ms": 10000 } },
        "topics": [topic], "steps": steps,
        "clients": { "shop": { "producer": { "topic": "t", "rate": "10/s", "config": config } } } })
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_slow_link_is_blamed_and_a_harmless_fault_beside_it_is_not() {
    let slow = "link broker-1 to broker-2: latency 20s";
    for harmless in [
        json!({ "link": { "from": "lab", "to": "broker-4", "latency": "1ms" } }),
        json!({ "link": { "from": "broker-1", "to": "broker-3", "latency": "1ms" } }),
        json!({ "cut": { "between": ["broker-2", "broker-3"] } }),
        json!({ "kill": "broker-4" }),
    ] {
        let steps = json!([{ "wait": "5s" }, { "link": { "from": "broker-1", "to": "broker-2", "latency": "20s" } },
            { "wait": "2s" }, harmless, { "wait": "20s" }, { "heal": "everything" }, { "wait": "40s" }]);
        let (report, _) =
            run(&shop(json!({ "name": "t", "assignment": [[1, 2, 3]] }), json!({}), steps), 1).unwrap();
        assert_eq!(proved_steps(&report.outages[0].proof), [slow]);
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn duplicates_that_either_of_two_faults_causes_name_both() {
    let steps = json!([{ "wait": "2s" }, { "intercept": { "api": "Produce", "do": "drop_response" } },
        { "wait": "5s" }, { "kill": "broker-3" }, { "wait": "1s" }]);
    let config = json!({ "enable.idempotence": false, "request.timeout.ms": 1000 });
    let document = shop(json!({ "name": "t", "assignment": [[1, 2, 3]] }), config, steps);
    let (report, _) = run(&crate::harm::allowed(&document), 1).unwrap();

    let steps = proved_steps(&report.violations.iter().find(|it| it.name == "duplicate").unwrap().proof);
    assert_eq!(steps, ["intercept Produce: drop the response and close the connection", "kill broker-3"]);
}

#[test]
fn the_explanation_of_a_loss_omits_a_cut_to_an_unrelated_broker() {
    let steps = json!([{ "cut": { "between": ["broker-1", "broker-4"] } }, { "wait": "1s" },
        { "cut": { "between": ["broker-1", "broker-2"] } }, { "wait": "300ms" }, { "kill": "broker-1" }, { "wait": "12s" }]);
    let document = shop(json!({ "name": "t", "assignment": [[1, 2]] }), json!({ "acks": 1 }), steps);
    let (report, _) = run(&document, 1).unwrap();

    let text = &report.violations.iter().find(|it| it.name == "lost-write").unwrap().explanation;
    assert!(
        text.contains("between broker-1 and broker-2 was cut") && text.contains("broker-1 was killed"),
        "{text}"
    );
    assert!(!text.contains("broker-4"), "{text}");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_silence_lasts_at_least_a_session() {
    let (_, story) = run(&lab("zombie-leader"), 16).unwrap();
    let silence = |fact: &history::film::format::Fact| match fact.kind {
        Kind::Fenced { silent_since, .. } => silent_since.map(|since| fact.at - since),
        _ => None,
    };
    let silences: Vec<i64> = story.run.facts.iter().filter_map(silence).collect();
    assert!(
        !silences.is_empty() && silences.iter().all(|it| (9_000_000..10_200_000).contains(it)),
        "{silences:?}"
    );
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn the_note_of_a_command_appears_with_its_result() {
    let (_, film) = crate::film::filmed_with("quorum-of-three", 18, &[]);
    let fact = |index: &Value| &film["facts"][index.as_u64().unwrap() as usize];
    let is_timeout = |note: &&Value| fact(&note["fact"])["text"].as_str().unwrap().contains("timed out");
    let note = film["story"]["notes"].as_array().unwrap().iter().find(is_timeout).unwrap();
    let started = fact(&fact(&note["fact"])["cause"])["at"].as_i64().unwrap();
    assert!(note["from"].as_i64().unwrap() >= started + 59_000_000, "{note}");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_lost_record_is_told_from_the_one_that_took_its_offset() {
    let (report, _) = run(&lab("acks-1-loses"), 11).unwrap();
    let text = &report.violations.iter().find(|it| it.name == "lost-write").unwrap().explanation;
    for words in
        ["; it was not committed.", "was cut, and at 10.000 s broker-1 was killed.", "a clean election"]
    {
        assert!(text.contains(words), "{words}: {text}");
    }
    // The second record at that offset is committed just after the finding.
    let text = &report.violations.iter().find(|it| it.name == "nonmonotonic-send").unwrap().explanation;
    assert!(
        text.contains("shop-1000 was appended") && text.contains("the high watermark passed it at"),
        "{text}"
    );
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn the_film_has_the_steps_that_a_loss_needs() {
    let scenario = parse(&lab("power-loss")).unwrap();
    let options = Setup::of_seed(20).filmed();
    let mut outcome = runner::run(&scenario, &options).unwrap();
    let losses = |outcome: &runner::Outcome| {
        let about = FilmMetadata {
            program: "",
            scenario: &scenario,
            text: "",
            set: &[],
            report: &outcome.report,
            report_json: &reports::json::document(&outcome.report),
        };
        outcome.film.as_ref().unwrap().document(&about).losses
    };
    assert!(losses(&outcome)[0].causes.is_empty());

    search::investigate(&scenario, &Setup::of_seed(20), &mut outcome, search::Effort::Budgeted).unwrap();
    let facts = &outcome.film.as_ref().unwrap().facts;
    let causes = losses(&outcome).remove(0).causes;
    assert!(!causes.is_empty());
    assert!(causes.iter().all(|it| matches!(&facts[*it].kind, Kind::Step { verb } if verb == "power_off")));
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn refused_messages_have_the_cause_of_their_error_and_the_proof_of_their_outage() {
    let (report, _) = run(&lab("min-isr"), 6).unwrap();
    let outage = &report.outages[0];

    assert_eq!(outage.causes()[0].kind.name(), "below_min_isr");
    assert!(outage.causes_with_step().last().unwrap().text.ends_with("broker-3"), "{outage:#?}");
}

/// Returns the effects that have a later cause.
fn late_causes(report: &RunReport, story: &Story) -> Vec<String> {
    let (facts, mut late) = (&story.run.facts, Vec::new());
    for outage in &report.outages {
        let mut steps = outage.proof.iter().flat_map(|proof| &proof.faults).flat_map(|cause| &cause.step);
        late.extend(
            steps.any(|step| step.at_seconds > outage.to_seconds + 1e-6).then(|| format!("{outage:?}")),
        );
    }
    for found in &report.violations {
        let rows = found.analysis.iter().flat_map(|analysis| &analysis.rows);
        late.extend(rows.filter(|row| row.at_seconds > found.at_seconds).map(|row| format!("{row:?}")));
    }
    late.extend(
        facts
            .iter()
            .filter(|it| it.cause.is_some_and(|cause| facts[cause].at > it.at))
            .map(|it| format!("{it:?}")),
    );
    late
}

/// Returns the places in which the step with this index is given as a cause.
fn blame_on(index: usize, report: &RunReport) -> Vec<String> {
    // The timeline and the list of steps show every step.
    let report = RunReport {
        timeline: Vec::new(),
        steps: Vec::new(),
        reason: None,
        warnings: Vec::new(),
        ..report.clone()
    };
    let pattern = regex::Regex::new(&format!(r#".{{0,200}}(step\s+|"step":){index}\b.{{0,80}}"#)).unwrap();
    let (terminal, json) = (reports::terminal::render(&report), reports::json::document(&report));
    let texts = [
        // The verdict lists the faults that had no effect as `pause in step 4`.
        regex::Regex::new(r"\sin\s+step\s").unwrap().replace_all(&terminal, " ").into_owned(),
        json!([json["outages"], json["violations"]]).to_string(),
        // A proof also lists the steps that it has tried in vain. The JSON has those that it blames.
        format!("{:?}", Vec::from_iter(report.outages.iter().map(|it| (&it.phases, &it.tried)))),
    ];
    texts.iter().filter_map(|it| Some(pattern.find(it)?.as_str().to_owned())).collect()
}

/// Draws steps that are too small or too short to harm, or are on a path that nothing uses.
fn harmless_steps(document: &Value, below: &mut impl FnMut(usize) -> usize) -> Vec<Value> {
    let (scenario, text) = (parse(document).unwrap(), document.to_string());
    let nodes: Vec<_> = scenario.all_nodes().collect();
    let clients = scenario.clients.iter().filter(|it| !it.starts_later).flat_map(|it| it.processes());
    let clients: Vec<String> = clients.collect();
    let node = nodes[below(nodes.len())];
    let (name, client) = (&node.name, clients.get(below(clients.len().max(1))));
    // A step replaces an earlier one of its kind on the same path, which would be a repair.
    let lacks =
        |keys: &[&str]| keys.iter().chain(&["chaos"]).all(|key| !text.contains(&format!("\"{key}\":")));
    let sides = json!({ "between": [name, "rest"] });
    let unused = client.filter(|_| !node.broker).map(|client| json!({ "between": [client, name] }));
    let choices = [
        Some(json!([{ "clock": { "node": name, "step": "1ms" } }])),
        // Between two sites, this latency would be a large gain.
        lacks(&["link", "links"])
            .then(|| json!([{ "link": { "from": name, "to": "rest", "latency": "1ms" } }])),
        lacks(&["disk"]).then(|| json!([{ "disk": { "node": name, "fault": "slow", "stall": "100us" } }])),
        lacks(&["cut"]).then(|| json!([{ "cut": sides }, { "heal": sides }])),
        lacks(&["pause"]).then(|| json!([{ "pause": name }, { "resume": name }])),
        unused.as_ref().map(|sides| json!([{ "cut": sides }])),
        unused.as_ref().map(|sides| json!([{ "reset": sides }])),
        client.map(|client| json!([{ "names": { "fault": "unknown", "of": client, "at": name } }])),
        client.map(
            |_| json!([{ "intercept": { "api": "Produce", "do": { "delay": "1ms" }, "optional": true } }]),
        ),
    ];
    let choices: Vec<Value> = choices.into_iter().flatten().collect();
    choices[below(choices.len())].as_array().unwrap().clone()
}

/// Inserts harmless steps at any place, and returns their indexes.
fn insert_harmless_steps(draw: &mut Draw) -> std::ops::Range<usize> {
    // Variants address steps by their indexes.
    for variant in draw.document.get_mut("variants").and_then(Value::as_object_mut).into_iter().flatten() {
        variant.1["set"] = json!({ "/title": "unused" });
    }
    let original = draw.document.clone();
    for _ in 0..100 {
        let added = harmless_steps(&original, &mut |count| draw.below(count));
        let mut steps = original["steps"].as_array().unwrap().clone();
        let at = draw.below(steps.len() + 1);
        // With the wait, the fault can come in the middle of what the step before it has begun.
        let wait = json!({ "wait": format!("{}ms", 1 + draw.below(2) * draw.below(12_000)) });
        steps.splice(at..at, [wait].into_iter().chain(added.clone()));
        draw.document["steps"] = steps.into();
        // No step may come between a wait and the expectation that measures a rate over it.
        if draw.scenario().is_ok() {
            return at + 1..at + 1 + added.len();
        }
    }
    panic!("no harmless step fits into the scenario");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_harmless_fault_is_never_a_cause_and_no_cause_follows_its_effect() {
    for_all(13, |draw| {
        let added = insert_harmless_steps(draw);
        let Some((report, story)) = run(&draw.document, draw.seed) else {
            return assert!(draw.document.to_string().contains("\"mutants\":"), "only a mutant may crash");
        };
        assert_eq!(late_causes(&report, &story), [""; 0]);
        for index in added {
            assert_eq!(blame_on(index, &report), [""; 0], "{}", draw.document["steps"][index]);
        }
    });
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn the_search_for_blame_finds_a_real_cause_in_every_output() {
    let steps = json!([{ "wait": "2s" }, { "kill": "broker-1" }, { "wait": "15s" }]);
    let (report, _) =
        run(&shop(json!({ "name": "t", "assignment": [[1, 2, 3]] }), json!({}), steps), 1).unwrap();

    let blame = blame_on(1, &report);
    assert_eq!(blame.len(), 3, "{blame:#?}");
}
