//! The terminal, the JSON, the film and its story name the same causes, and only faults that can be causes.

use std::path::Path;

use account::RunReport;
use history::film::format::Kind;
use scenario::Scenario;
use serde_json::{Value, json};
use sim::runner::{self, RunOptions};
use story::{Chain, Story, Subject};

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
    let (scenario, options) = (parse(document).unwrap(), RunOptions::of_seed(seed));
    let mut outcome = runner::run(&scenario, &RunOptions { film: true, ..options.clone() }).ok()?;
    search::investigate(&scenario, &options, &mut outcome, search::Effort::Budgeted).unwrap();
    let story =
        Story::of(outcome.film.as_ref()?, &runner::drawn(&scenario, &options).unwrap(), &outcome.report);
    Some((outcome.report, story))
}

/// Returns each chain with this title as `effect < cause < cause`.
fn chains(story: &Story, title: &str) -> Vec<String> {
    let words =
        |chain: Chain| chain.links.into_iter().map(|it| it.cause.text).collect::<Vec<_>>().join(" < ");
    story.told(Subject::Isr(0)).chains().into_iter().filter(|it| it.title == title).map(words).collect()
}

fn shop(topic: Value, config: Value, steps: Value) -> Value {
    json!({ "title": "Causes", "cluster": { "brokers": 4, "config": { "replica.lag.time.max.ms": 10000 } },
        "topics": [topic], "steps": steps,
        "clients": { "shop": { "producer": { "topic": "t", "rate": "10/s", "config": config } } } })
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn the_terminal_and_the_page_blame_the_slow_link_and_credit_the_heal() {
    let slow = "link broker-1 to broker-2: latency 20s";
    for harmless in [
        json!({ "link": { "from": "lab", "to": "broker-4", "latency": "1ms" } }),
        json!({ "link": { "from": "broker-1", "to": "broker-3", "latency": "1ms" } }),
        json!({ "cut": { "between": ["broker-2", "broker-3"] } }),
        json!({ "kill": "broker-4" }),
    ] {
        let steps = json!([{ "wait": "5s" }, { "link": { "from": "broker-1", "to": "broker-2", "latency": "20s" } },
            { "wait": "2s" }, harmless, { "wait": "20s" }, { "heal": "everything" }, { "wait": "40s" }]);
        let (report, story) =
            run(&shop(json!({ "name": "t", "assignment": [[1, 2, 3]] }), json!({}), steps), 1).unwrap();
        assert_eq!(report.outages[0].causes().last().unwrap().text, slow);
        assert_eq!(
            chains(&story, "Why did the ISR change?"),
            [&format!("ISR 1 3 < {slow}"), "ISR 1 2 3 < heal all network, disk and clock faults"]
        );
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn messages_are_refused_only_after_the_isr_has_shrunk() {
    let (report, story) = run(&lab("min-isr"), 6).unwrap();
    let told = chains(&story, "Why do messages fail?");
    assert!(told[0].starts_with("messages fail < min.insync.replicas=2 < ISR "), "{told:?}");
    assert_eq!(late_causes(&report, &story), [""; 0]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_partition_without_its_only_replica_does_not_blame_min_isr() {
    let topic = json!({ "name": "t", "assignment": [[1]], "config": { "min.insync.replicas": 2 } });
    let config = json!({ "delivery.timeout.ms": 3000, "request.timeout.ms": 2000 });
    let steps = json!([{ "wait": "2s" }, { "kill": "broker-1" }, { "wipe": "broker-1" }, { "wait": "20s" }]);
    let (_, story) = run(&shop(topic.clone(), config.clone(), steps), 1).unwrap();
    // The loss takes the place of the failures as the question.
    let told = chains(&story, "Why are acknowledged messages gone?");
    assert!(told[0].contains("wipe") && !told[0].contains("min.insync.replicas"), "{told:?}");

    let steps = json!([{ "wait": "2s" }, { "kill": "broker-1" }, { "wait": "20s" }]);
    let (_, story) = run(&shop(topic, config, steps), 1).unwrap();
    assert_eq!(
        chains(&story, "Why do messages fail?")[0],
        "messages fail < nobody leads < broker-1 fenced < no heartbeat < broker-1 killed"
    );
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_duplicate_is_not_blamed_on_a_later_kill() {
    let steps = json!([{ "wait": "2s" }, { "intercept": { "api": "Produce", "do": "drop_response" } },
        { "wait": "5s" }, { "kill": "broker-3" }, { "wait": "1s" }]);
    let config = json!({ "enable.idempotence": false, "request.timeout.ms": 1000 });
    let document = shop(json!({ "name": "t", "assignment": [[1, 2, 3]] }), config, steps);
    let (_, story) = run(&crate::harm::allowed(&document), 1).unwrap();
    let told = chains(&story, "Why this violation?");
    // The kill makes requests time out, and their retries reorder later messages.
    assert_eq!(told[0], "nonmonotonic-send on t-0 < kill broker-3");
    assert!(told[1].starts_with("duplicate on t-0 < intercept") && !told[1].contains("kill"), "{told:?}");
    assert!(chains(&story, "The last change").contains(&"broker-3 killed".to_owned()));
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_member_that_is_killed_before_its_assignment_is_out_because_of_that_kill() {
    let steps = json!([{ "wait": "2s" }, { "kill": "billing" }, { "start": "billing" }, { "wait": "30s" }]);
    let mut document = shop(json!({ "name": "t" }), json!({}), steps);
    document["clients"]["billing"] =
        json!({ "consumer": { "topics": ["t"], "group": "g", "config": { "session.timeout.ms": 6000 } } });
    let (_, story) = run(&document, 1).unwrap();
    let facts = &story.run.facts;
    let cause = &facts[facts.iter().find(|it| matches!(it.kind, Kind::Left { .. })).unwrap().cause.unwrap()];
    assert_eq!((&*cause.who, cause.text()), ("billing", "killed"));
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_silence_lasts_at_least_a_session() {
    let (_, story) = run(&lab("zombie-leader"), 16).unwrap();
    let links = story.told(Subject::Isr(0)).chains().into_iter().flat_map(|chain| chain.links);
    let silences: Vec<i64> = links.filter_map(|link| link.lasted).collect();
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

fn first_chain(story: &Story, title: &str) -> Chain {
    story.told(Subject::Isr(0)).chains().into_iter().find(|it| it.title == title).unwrap()
}

fn proved_links(chain: &Chain) -> Vec<&str> {
    chain.links.iter().filter(|it| it.cause.is_proved).map(|it| &*it.cause.text).collect()
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_power_loss_is_proved_on_the_page_and_no_broker_loses_power_because_of_another() {
    let (report, story) = run(&lab("power-loss"), 20).unwrap();
    let chain = first_chain(&story, "Why are acknowledged messages gone?");
    let finding = report.violations.iter().find(|it| it.name == "lost-write").unwrap();
    assert_eq!(chain.proof, Some(finding.proof.as_ref().unwrap().sentence()));
    assert_eq!(proved_links(&chain), ["broker-1 power lost", "broker-2 power lost", "broker-3 power lost"]);
    assert!(chain.links[1..].iter().all(|it| it.is_further), "{chain:?}");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn refused_messages_have_the_cause_of_their_error_and_the_proof_of_their_outage() {
    let (report, story) = run(&lab("min-isr"), 6).unwrap();
    let (outage, chain) = (&report.outages[0], first_chain(&story, "Why do messages fail?"));
    assert_eq!(outage.causes()[0].kind.name(), "below_min_isr");
    assert_eq!(chain.proof, Some(outage.proof.as_ref().unwrap().sentence()));
    assert_eq!(proved_links(&chain), ["broker-3 killed"]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_chain_follows_the_proof_of_the_report_and_not_its_own_rules() {
    let steps = json!([{ "wait": "2s" }, { "kill": "broker-4" }, { "kill": "broker-1" }, { "wipe": "broker-1" },
        { "wait": "1s" }, { "kill": "broker-3" }]);
    let scenario = parse(&shop(json!({ "name": "t", "assignment": [[1]] }), json!({}), steps)).unwrap();
    let outcome = runner::run(&scenario, &RunOptions { film: true, ..RunOptions::of_seed(1) }).unwrap();
    let told = |proved: Option<&str>| {
        let proof = proved.map(|text| {
            let fault = outcome.steps.steps.iter().map(|it| it.cause.clone()).find(|it| it.text == text);
            crate::proofs::proof_of(fault)
        });
        let mut report = outcome.report.clone();
        report.violations.iter_mut().for_each(|it| it.proof.clone_from(&proof));
        let story = Story::of(outcome.film.as_ref().unwrap(), &scenario, &report);
        let chain = first_chain(&story, "Why are acknowledged messages gone?");
        let links: Vec<_> =
            chain.links[1..].iter().map(|it| format!("{} ({})", it.cause.text, it.when())).collect();
        (chain.proof.is_some(), links.join(", "))
    };
    for (proved, has_proof, links) in [
        (None, false, "broker-1 wiped (2.000 s)"),
        (Some("wipe broker-1"), true, "broker-1 wiped (proved, 2.000 s)"),
        (Some("kill broker-4"), true, "broker-1 wiped (likely, 2.000 s), kill broker-4 (proved, 2.000 s)"),
        (Some("kill broker-3"), false, "broker-1 wiped (2.000 s)"),
        (Some("no fault"), true, ""),
    ] {
        assert_eq!(told(proved), (has_proof, links.to_owned()), "{proved:?}");
    }
}

/// Returns the effects that have a later cause.
fn late_causes(report: &RunReport, story: &Story) -> Vec<String> {
    let (facts, mut late) = (&story.run.facts, Vec::new());
    for phase in report.outages.iter().flat_map(|outage| &outage.phases) {
        let mut steps = phase.causes.iter().filter_map(|cause| cause.step.as_ref());
        late.extend(
            steps.any(|step| step.at_seconds > phase.to_seconds + 1e-6).then(|| format!("{phase:?}")),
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
    let chains = story.subjects().into_iter().flat_map(|subject| story.told(subject).chains());
    let is_late = |it: &Chain| it.links[0].at > it.from || !it.links.is_sorted_by(|a, b| a.at >= b.at);
    late.extend(chains.filter(is_late).map(|chain| format!("{chain:?}")));
    late
}

/// Returns the places in which the step with this index is given as a cause.
fn blame_on(index: usize, report: &RunReport, story: &Story) -> Vec<String> {
    let (label, facts) = (format!("step {index}"), &story.run.facts);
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
    let mut blame: Vec<String> =
        texts.iter().filter_map(|it| Some(pattern.find(it)?.as_str().to_owned())).collect();
    let is_step = |fact: usize| facts[fact].who == label;
    let is_own = |fact: usize| {
        is_step(fact)
            || matches!(facts[fact].kind, Kind::Process { .. }) && facts[fact].cause.is_some_and(is_step)
    };
    let effects = (0..facts.len()).filter(|it| !is_own(*it) && facts[*it].cause.is_some_and(is_own));
    blame.extend(effects.map(|it| format!("{:?}", facts[it])));
    blame.extend(
        story
            .run
            .losses
            .iter()
            .filter(|it| it.causes.iter().copied().any(is_own))
            .map(|it| format!("{it:?}")),
    );
    let chains = story.subjects().into_iter().flat_map(|subject| story.told(subject).chains());
    blame.extend(
        chains
            .filter(|it| it.links[1..].iter().filter_map(|link| link.fact).any(is_own))
            .map(|it| format!("{it:?}")),
    );
    blame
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
            assert_eq!(blame_on(index, &report, &story), [""; 0], "{}", draw.document["steps"][index]);
        }
    });
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn the_search_for_blame_finds_a_real_cause_in_every_output() {
    let steps = json!([{ "wait": "2s" }, { "kill": "broker-1" }, { "wait": "15s" }]);
    let (report, story) =
        run(&shop(json!({ "name": "t", "assignment": [[1, 2, 3]] }), json!({}), steps), 1).unwrap();
    let blame = blame_on(1, &report, &story);
    for output in ["\"step\"", "CausingStep", "Fact {", "Chain {"] {
        assert!(blame[1..].iter().any(|it| it.contains(output)), "{output}: {blame:#?}");
    }
}
