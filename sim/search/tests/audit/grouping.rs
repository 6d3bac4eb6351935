//! Compares the findings of audits that simulate equal topics once with those of audits that simulate every topic.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

use scenario::origin::ScenarioOrigins;
use scenario::{Duration, ScenarioFile};
use search::audit::{
    AcceptedEntries, Audit, Diagnosis, Grouping, Probe, Results, Sample, SampleSize, Subject,
};
use serde_json::{Map, Value, json};
use sim::runner::RunOptions;
use xxhash_rust::xxh3::xxh3_64;

const SEED: u64 = 1;
/// Far more than a failover takes with these clusters' short sessions, so that no verdict depends on timing.
const MAX_OUTAGE: Duration = Duration(12_000_000_000);

/// All of a finding but the figures of its worst run.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct ComparedFinding {
    title: Option<String>,
    subjects: BTreeSet<Subject>,
    /// The line, the key and the new value of each change.
    edits: BTreeSet<(Vec<usize>, String, String)>,
    remedy_helps: Option<bool>,
}

fn parse(document: &Value) -> ScenarioFile {
    scenario::parse(Path::new("drawn.json"), format!("{document:#}")).unwrap()
}

fn audit(file: &ScenarioFile, grouping: Grouping) -> Arc<Audit> {
    let mut audit = Audit::new(file, None, &[], Probe::ALL.to_vec(), MAX_OUTAGE).unwrap();
    audit.grouping = grouping;
    Arc::new(audit)
}

fn sample(document: &Value) -> Sample {
    Sample::new(audit(&parse(document), Grouping::On), SEED)
}

fn run(audit: &Arc<Audit>) -> Results {
    let sample = Sample::new(audit.clone(), SEED);
    let mut results = Results::default();
    for index in sample.faults() {
        let fault = &audit.faults[index];
        let scenario = sample.file(fault).unwrap().variant(None).unwrap();
        let (measured, _) = sample.measure(fault, &scenario, &RunOptions::of_seed(SEED)).unwrap();
        assert!(audit.grouping == Grouping::On || measured.represented.values().all(Vec::is_empty));
        results.add(index, SEED, measured);
    }
    results
}

fn findings(document: &Value, grouping: Grouping) -> BTreeSet<ComparedFinding> {
    let file = parse(document);
    let audit = audit(&file, grouping);
    let origins = ScenarioOrigins::new(&file);

    let mut diagnosis =
        Diagnosis::new(&audit, run(&audit), &|item| origins.of(item), &AcceptedEntries::default());
    if let Some(trial) = diagnosis.trial(&audit).map(Arc::new) {
        diagnosis.add_trial(&trial, run(&trial));
    }

    let compared = diagnosis.findings.iter().map(|finding| ComparedFinding {
        title: finding.title.clone(),
        subjects: finding.subjects().cloned().collect(),
        edits: finding.edits.iter().map(|it| (it.lines.clone(), it.key.clone(), it.new.clone())).collect(),
        remedy_helps: finding.after.as_ref().map(|run| !run.impact.fails()),
    });
    compared.collect()
}

/// Draws clusters from a seed.
struct ClusterGenerator(u64);

impl ClusterGenerator {
    fn below(&mut self, bound: usize) -> usize {
        self.0 = xxh3_64(&self.0.to_le_bytes());
        (self.0 % bound as u64) as usize
    }

    fn pick<T: Clone>(&mut self, choices: &[T]) -> T {
        choices[self.below(choices.len())].clone()
    }

    fn document(&mut self) -> Value {
        let zones = self.pick(&["ab", "abc", "aab", "aabc", "aabb", "aabbc", "aabbcc"]);
        let mut document = cluster(zones, self.pick(&[None, Some("rack"), Some("rack"), Some("zone")]));
        document["cluster"]["controllers"] =
            self.pick(&[json!("combined"), json!("combined"), json!(3), json!(1)]);
        document["cluster"]["config"]["min.insync.replicas"] = json!(self.pick(&[1, 1, 2]));

        let topics: Vec<Value> =
            (0..1 + self.below(3)).flat_map(|class| self.topics(class, zones.len())).collect();
        for group in 0..self.pick(&[0, 0, 4]) {
            let consumer = json!({ "group": format!("g{group}"), "topics": [self.pick(&topics)["name"]] });
            document["clients"][format!("c{group}")] = json!({ "consumer": consumer });
        }
        document["topics"] = topics.into();
        document
    }

    /// Draws topics with equal definitions, apart from their assignments.
    fn topics(&mut self, class: usize, brokers: usize) -> Vec<Value> {
        let (partitions, count) = self.pick(&[(1, 8), (2, 6), (3, 5), (8, 4), (24, 2)]);
        let replicas = self.pick(&[1, 2, 2, 3, 3]).min(brokers);
        let is_assigned = self.pick(&[true, false]);
        let config = self.pick(&[
            json!({}),
            json!({ "min.insync.replicas": 2 }),
            json!({ "min.insync.replicas": replicas }),
            json!({ "min.insync.replicas": 1, "unclean.leader.election.enable": true }),
        ]);

        let topic = |index: usize| {
            let mut topic = json!({ "name": format!("t{class}-{index}"), "config": config });
            if is_assigned {
                topic["assignment"] = (0..partitions).map(|_| self.replicas(replicas, brokers)).collect();
            } else {
                topic["partitions"] = json!(partitions);
                topic["replication_factor"] = json!(replicas);
            }
            topic
        };
        (0..count).map(topic).collect()
    }

    fn replicas(&mut self, count: usize, brokers: usize) -> Vec<usize> {
        let mut free = Vec::from_iter(1..=brokers);
        (0..count).map(|taken| free.remove(self.below(brokers - taken))).collect()
    }
}

/// Returns a scenario with a broker for each letter of `zones`, which `key` makes its rack or its zone.
fn cluster(zones: &str, key: Option<&str>) -> Value {
    let broker = |zone: char| Value::from_iter(key.map(|key| (key, zone.to_string())));
    let brokers: Map<String, Value> =
        (1..).zip(zones.chars()).map(|(id, zone)| (format!("{id}"), broker(zone))).collect();
    let config = json!({
        "broker.session.timeout.ms": 2000,
        "broker.heartbeat.interval.ms": 500,
        "offsets.topic.num.partitions": zones.len(),
        "transaction.state.log.num.partitions": zones.len(),
    });
    json!({ "cluster": { "brokers": brokers, "controllers": 3, "config": config }, "steps": [] })
}

fn with_topics(mut document: Value, count: usize, definition: Value) -> Value {
    let named = |index: usize| {
        let mut topic = definition.clone();
        topic["name"] = json!(format!("t{index}"));
        topic
    };
    document["topics"] = (0..count).map(named).collect();
    document
}

/// `AUDIT_DRAWS=0..50` chooses other clusters.
#[test]
#[ignore = "slow: cargo slow-tests"]
fn drawn_clusters_have_the_same_findings_without_grouping() {
    let range = std::env::var_os("AUDIT_DRAWS").map_or("1..3".to_owned(), |text| text.into_string().unwrap());
    let (first, end) = range.split_once("..").expect("AUDIT_DRAWS is a range such as 0..50");

    let mut left_out = 0;
    let mut different = Vec::new();
    for draw in first.parse::<u64>().unwrap()..end.parse().unwrap() {
        let document = ClusterGenerator(draw).document();
        let topics = document["topics"].as_array().unwrap().len();
        let simulated = sample(&document).size().topics;
        left_out += topics - simulated;

        let grouped = findings(&document, Grouping::On);
        let full = findings(&document, Grouping::Off);
        println!("draw {draw}: {simulated} of {topics} topics, {} findings", full.len());
        if grouped != full {
            println!("{document}\nonly with grouping: {:?}", Vec::from_iter(grouped.difference(&full)));
            println!("only without: {:?}", Vec::from_iter(full.difference(&grouped)));
            different.push(draw);
        }
    }
    assert!(different.is_empty(), "these draws differ: {different:?}");
    assert!(left_out > 0, "no topics were equal");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn the_comparison_notices_a_key_that_ignores_assignments() {
    // Such a key would take every topic to be like the first.
    let like_the_first = with_topics(cluster("aabc", Some("rack")), 4, json!({ "assignment": [[1, 3]] }));
    let mut real = like_the_first.clone();
    real["topics"][2]["assignment"] = json!([[1, 2]]);
    real["topics"][3]["assignment"] = json!([[1, 2]]);

    let full = findings(&real, Grouping::Off);
    assert_ne!(findings(&like_the_first, Grouping::On), full);
    assert_eq!(findings(&real, Grouping::On), full);

    let finding = full.first().unwrap();
    assert_eq!(finding.subjects, ["t2", "t3"].map(|name| Subject::Topic(name.to_owned())).into());
    assert_eq!(finding.edits.first().unwrap().0.len(), 2, "each topic has its line");
}

#[test]
fn the_runs_of_2000_equal_topics_are_those_of_20() {
    let definition = json!({ "partitions": 12, "replication_factor": 2, "config": { "unclean.leader.election.enable": true } });
    let [few, many] = [20, 2000].map(|count| {
        let sample = sample(&with_topics(cluster("abc", None), count, definition.clone()));
        assert_eq!(sample.size().topics, 1);
        Vec::from_iter(
            sample.faults().iter().map(|index| sample.file(&sample.audit.faults[*index]).unwrap().text),
        )
    });
    assert_eq!(few, many);
}

#[test]
fn an_unlucky_placement_is_simulated_unless_racks_prevent_it() {
    for (key, is_possible) in [("zone", true), ("rack", false)] {
        let definition = json!({ "partitions": 1, "replication_factor": 2 });
        let sample = sample(&with_topics(cluster("aabcde", Some(key)), 100, definition));
        let topics = sample.file(&sample.audit.faults[0]).unwrap().variant(None).unwrap().topics;

        let mut partitions = topics.iter().flat_map(|topic| topic.assignment.iter().flatten());
        assert_eq!(partitions.any(|replicas| replicas.iter().all(|id| *id <= 2)), is_possible, "{key}");
    }
}

#[test]
fn only_unequal_topics_count_towards_the_limit() {
    let check = |document: &Value| Sample::checked(audit(&parse(document), Grouping::On), SEED);
    let mut document =
        with_topics(cluster("abc", None), 110, json!({ "partitions": 9000, "replication_factor": 3 }));
    assert_eq!(check(&document).unwrap().size(), SampleSize { topics: 1, partitions: 100 });

    (0..110_usize)
        .for_each(|index| document["topics"][index]["config"] = json!({ "retention.ms": 1000 + index }));
    let refusal = check(&document).err().unwrap().to_string();
    assert!(refusal.contains("11,000 partitions") && refusal.contains("help:"), "{refusal}");

    // No run lasts for a day.
    (0..110_usize)
        .for_each(|index| document["topics"][index]["config"]["retention.ms"] = json!(86_400_000 + index));
    assert_eq!(check(&document).unwrap().size().topics, 1);
}

#[test]
fn a_large_topic_keeps_its_only_weak_partition() {
    let mut assignment = vec![[1, 3]; 500];
    assignment[400] = [1, 2];
    let sample = sample(&with_topics(cluster("aab", Some("rack")), 1, json!({ "assignment": assignment })));

    let topics = sample.file(&sample.audit.faults[0]).unwrap().variant(None).unwrap().topics;
    assert_eq!(topics[0].assignment.as_ref().unwrap()[99..], [[1, 3], [1, 2]]);
}
