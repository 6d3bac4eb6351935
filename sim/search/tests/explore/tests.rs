//! Checks what the generator of `explore` draws, over many seeds.

use std::sync::LazyLock;

use scenario::{Client, ClientKind, Scenario, Topic, parse};
use search::explore::{GeneratedScenario, findings, generate, name, size, text_by_name};
use search::shrink::write;
use sim::runner::{self, Setup};
use wire::sorted::SortedSet;

/// The results of the seeds 1 to 300. They take long to generate, so the tests share them.
static GENERATED: LazyLock<Vec<GeneratedScenario>> = LazyLock::new(|| (1..=300).map(generate).collect());

/// Returns the scenarios of the seeds 1 to `last_seed`.
fn scenarios_up_to(last_seed: usize) -> Vec<Scenario> {
    GENERATED[..last_seed].iter().map(|generated| generated.scenario.clone()).collect()
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn generation_is_deterministic_and_yields_a_valid_file() {
    for seed in 1..20 {
        let generated = generate(seed);
        assert_eq!(generated.document, generate(seed).document);
        let text = write::text(&generated.document);
        let file = parse(format!("{}.json", name(seed)).as_ref(), text.clone()).unwrap();
        // Only a file that a user may have written gets warnings about its lines.
        let plain = |scenario| Scenario { is_generated: true, override_warnings: Vec::new(), ..scenario };
        assert_eq!(plain(file.variant(None).unwrap()), plain(generated.scenario));
    }
    assert_ne!(generate(1).document, generate(2).document);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn saved_file_reproduces_the_explored_run() {
    for seed in 1..6 {
        let run = findings::run(seed).unwrap();
        assert_eq!(text_by_name(&name(seed)).as_ref(), Some(&run.text));
        let file = parse(format!("{}.json", name(seed)).as_ref(), run.text).unwrap();
        let scenario = file.variant(None).unwrap();
        assert!(scenario.has_named_clusters() || scenario.steps.len() > generate(seed).scenario.steps.len());
        let again = runner::run(&scenario, &Setup::of_seed(seed)).unwrap().report;
        assert_eq!((again.digest, again.verdict), (run.summary.digest, run.summary.verdict), "seed {seed}");
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn scenarios_with_a_mirror_cover_its_modes() {
    let drawn = GENERATED[..199].iter().filter(|generated| generated.scenario.has_named_clusters());
    let texts: Vec<String> = drawn.map(|generated| generated.document.to_string()).collect();
    for word in ["exactly.once", "IdentityReplicationPolicy", "\"security\"", "power_off", "\"start\""] {
        let count = texts.iter().filter(|text| text.contains(word)).count();
        assert!((1..texts.len()).contains(&count), "{word} is in {count} of {} scenarios", texts.len());
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn producers_of_compacted_topics_use_keys() {
    let mut without = 0;
    for scenario in scenarios_up_to(299) {
        let compacted = |name: &str| {
            let mut topics = scenario.topics.iter().filter(|topic| topic.name == *name);
            topics.any(|t| t.config.get("cleanup.policy").is_some_and(|p| p.contains("compact")))
        };
        for client in &scenario.clients {
            let ClientKind::Producer { topic, keys: 0, .. } = &client.kind else { continue };
            assert!(!compacted(topic), "{}: {}", scenario.name, client.name);
            without += 1;
        }
    }
    assert!(without > 0, "producers of other topics may have no keys");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn most_transactional_clients_have_input() {
    let (mut copiers, mut fed, mut cycles) = (0, 0, 0);
    for scenario in scenarios_up_to(299) {
        let writes = |client: &Client, name: &str| match &client.kind {
            ClientKind::Producer { topic, .. } => **topic == *name,
            _ => false,
        };
        for client in &scenario.clients {
            let ClientKind::Transactional { from, to, .. } = &client.kind else { continue };
            copiers += 1;
            fed += usize::from(scenario.clients.iter().any(|other| writes(other, from)));
            cycles += usize::from(from == to);
        }
    }
    assert!(copiers > 50 && fed * 4 > copiers * 3 && cycles * 10 < copiers, "{copiers} {fed} {cycles}");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_fifth_of_the_scenarios_has_the_size_of_a_production_cluster() {
    let scenarios = scenarios_up_to(300);
    let is_large = |scenario: &&Scenario| {
        let replicas = |topic: &Topic| i64::from(topic.partitions) * i64::from(topic.replication_factor);
        scenario.topics.iter().map(replicas).sum::<i64>()
            > size::LARGE * scenario.cluster.brokers().len() as i64
    };
    let large: Vec<&Scenario> = scenarios.iter().filter(is_large).collect();
    let single = scenarios.iter().filter(|scenario| !scenario.has_named_clusters()).count();
    assert!(large.len() * 5 >= single, "{}", large.len());
    assert!(large.iter().any(|scenario| scenario.topics.len() > 24 && scenario.clients.len() > 24));
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn seeds_cover_the_scenario_format() {
    let (mut seen, mut settings) = (SortedSet::new(), SortedSet::new());
    for scenario in scenarios_up_to(299) {
        seen.insert(match scenario.cluster.brokers().len() {
            1 => "one broker",
            2..=5 => "a few brokers",
            _ => "many brokers",
        });
        seen.extend(scenario.steps.iter().map(|step| step.verb.word()));
        seen.extend(scenario.clients.iter().map(|client| match client.kind {
            ClientKind::Producer { .. } => "producer",
            ClientKind::Consumer { .. } => "consumer",
            ClientKind::Transactional { .. } => "transactional",
            ClientKind::Admin { .. } => "admin",
            ClientKind::Hostile { .. } => "hostile",
            ClientKind::Program(_) => "program",
            ClientKind::Mirror(_) => "mirror",
        }));
        settings.extend(scenario.cluster.config.into_keys());
        settings.extend(scenario.topics.into_iter().flat_map(|topic| topic.config.into_keys()));
        settings.extend(scenario.clients.into_iter().flat_map(|client| client.config.into_keys()));
    }
    for word in [
        "one broker",
        "a few brokers",
        "many brokers",
        "producer",
        "consumer",
        "transactional",
        "admin",
        "hostile",
        "mirror",
        "chaos",
        "command",
        "repeat",
        "kill",
        "stop",
        "pause",
        "power_off",
        "wipe",
        "cut",
        "reset",
        "link",
        "names",
        "clock",
    ] {
        assert!(seen.contains(word), "{word} is never generated: {seen:?}");
    }
    assert!(!seen.contains("program"), "a generated scenario runs no program");
    assert!(settings.len() > 150, "{}: {settings:?}", settings.len());
}
