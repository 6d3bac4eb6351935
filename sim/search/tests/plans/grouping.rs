//! Compares the findings of audits that simulate equal topics once with those of audits that simulate every topic.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

use scenario::origin::ScenarioOrigins;
use scenario::{Duration, ScenarioFile};
use search::plans::{Entrance, MomentKind, PlanSearch, SearchError, SearchOptions, Subject};
use search::survival::AcceptedEntries;
use search::survival::answers::{Survival, TriedPlan};
use search::survival::findings::{Diagnosis, Effort, Inquiry};
use serde_json::{Map, Value, json};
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

#[derive(Clone, Copy, PartialEq, Eq)]
enum Grouping {
    On,
    Off,
}

fn audit(file: &ScenarioFile, grouping: Grouping) -> Result<PlanSearch, SearchError> {
    let options = SearchOptions {
        max_outage: MAX_OUTAGE,
        repairs: vec![MomentKind::Settled],
        shortcuts: grouping == Grouping::On,
        ..SearchOptions::of(Entrance::Audit)
    };
    PlanSearch::new(&file.variant(None).unwrap(), &Default::default(), 0, SEED, &options)
}

/// Returns the assignments of the declared topics that are simulated.
fn sample(document: &Value) -> Result<Vec<Vec<Vec<i32>>>, SearchError> {
    let search = audit(&parse(document), Grouping::On)?;
    let declared =
        search.sample().topics.iter().filter(|topic| search.source.index_of(&topic.name).is_some());
    Ok(declared.map(|topic| topic.assignment.clone().unwrap()).collect())
}

fn findings(document: &Value, grouping: Grouping) -> BTreeSet<ComparedFinding> {
    let file = parse(document);
    let search = Arc::new(audit(&file, grouping).unwrap());
    let mut survival = Survival::new(1, [&*search]);
    for faults in 0..=1 {
        let level = search.level(faults, (1, 1), &|| false).unwrap();
        for batch in (0..level.batches()).map(|position| level.run(position, &|| false).unwrap()) {
            for (index, result) in (0..).zip(batch.results) {
                survival.add(TriedPlan::new(result, 0, (faults, batch.number, index)), &search);
            }
        }
    }

    let origins = ScenarioOrigins::new(&file);
    let inquiry = Inquiry {
        search_of: &|_| Ok(search.clone()),
        search: search.clone(),
        origins: &|item| origins.of(item),
        accepted: &AcceptedEntries::default(),
        earlier: None,
        effort: Effort::Fixes,
        jobs: 1,
    };
    let diagnosis = Diagnosis::new(&survival.cases[0], &inquiry).unwrap();
    let compared = diagnosis.findings.iter().map(|finding| ComparedFinding {
        title: finding.title.clone(),
        subjects: finding.subjects().into_iter().cloned().collect(),
        edits: finding.edits.iter().map(|it| (it.lines.clone(), it.key.clone(), it.new.clone())).collect(),
        remedy_helps: finding.after.as_ref().map(|left| left.damages.is_empty()),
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
        let simulated = sample(&document).unwrap().len();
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
        let file = parse(&with_topics(cluster("abc", None), count, definition.clone()));
        let search = audit(&file, Grouping::On).unwrap();
        (
            search.sample().document().unwrap(),
            Vec::from_iter(search.single_faults().iter().map(|it| it.name())),
        )
    });
    assert_eq!(few, many);
}

#[test]
fn an_unlucky_placement_is_simulated_unless_racks_prevent_it() {
    for (key, is_possible) in [("zone", true), ("rack", false)] {
        let definition = json!({ "partitions": 1, "replication_factor": 2 });
        let topics = sample(&with_topics(cluster("aabcde", Some(key)), 100, definition)).unwrap();

        let mut partitions = topics.iter().flatten();
        assert_eq!(partitions.any(|replicas| replicas.iter().all(|id| *id <= 2)), is_possible, "{key}");
    }
}

#[test]
fn only_unequal_topics_count_towards_the_limit() {
    let check = |document: &Value| sample(document).map(|topics| Vec::from_iter(topics.iter().map(Vec::len)));
    let mut document =
        with_topics(cluster("abc", None), 110, json!({ "partitions": 9000, "replication_factor": 3 }));
    assert_eq!(check(&document).unwrap(), [100]);

    (0..110_usize)
        .for_each(|index| document["topics"][index]["config"] = json!({ "retention.ms": 1000 + index }));
    let refusal = check(&document).err().unwrap().to_string();
    assert!(refusal.contains("11,000 partitions") && refusal.contains("help:"), "{refusal}");

    // No run lasts for a day.
    (0..110_usize)
        .for_each(|index| document["topics"][index]["config"]["retention.ms"] = json!(86_400_000 + index));
    assert_eq!(check(&document).unwrap(), [100]);
}

#[test]
fn a_large_topic_keeps_its_only_weak_partition() {
    let mut assignment = vec![[1, 3]; 500];
    assignment[400] = [1, 2];
    let topics =
        sample(&with_topics(cluster("aab", Some("rack")), 1, json!({ "assignment": assignment }))).unwrap();
    assert_eq!(topics[0][99..], [[1, 3], [1, 2]]);
}
