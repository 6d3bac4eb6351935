//! Checks the sentences of films against their runs.
//!
//! A scenario runs twice. The first run is filmed. The second is halted at each stop of the film's story and
//! halfway between two, and every claim about every subject is compared with the state of the run.
//!
//! Every lab, anomaly and incident is checked. These variables select other runs:
//!
//! - `CLAIMS_FILES=A1,mirror`: only the files whose name contains one of these. An
//!   absolute path selects a file, or all files of a folder.
//! - `CLAIMS_SEEDS=1,2,3`: these seeds in place of 7.
//! - `CLAIMS_VARIANTS=1`: the variants of the files too.
//!
//! Other runs can fail for two reasons that lie in the test. It reads a coordinator's memory, while a group of the
//! consumer protocol changes its state only once its record is committed, so it can reject a true sentence while
//! `__consumer_offsets` waits for a replica. And in about one run of 300, a halt delays a polled expectation, so that
//! the halted run differs.

mod truth;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

use account::RunReport;
use rayon::prelude::*;
use scenario::Scenario;
use sim::build;
use sim::runner::script::NoScript;
use sim::runner::{self, ScenarioRunner, Setup};
use story::{Story, Subject};
use truth::{BEFORE, Snapshot, Truth};
use wire::{Codecs, Compression};
use world::{SimTime, World};

/// Labs with the subject at which they open, and words of the headline there.
const POINTS: [(&str, &str, &str); 21] = [
    ("acks-1-loses", "logs:purchases-0", "500 acknowledged messages are gone."),
    ("at-least-once", "group:billing", "50 messages were processed again."),
    ("at-most-once", "group:billing", "250 messages were never processed."),
    ("../chaos/chaos-small", "isr:purchases-", "The clock of shop is wrong."),
    ("compacted-topic", "isr:prices-0", "Compaction has removed 599 records."),
    ("consumer-group-of-two", "group:billing", "58 messages were processed again."),
    ("coordinator-fails-over", "group:billing", "The coordinator broker-2 is dead."),
    ("grow-partitions", "isr:purchases-", " moved from purchases-"),
    ("idempotent-producer", "isr:purchases-0", "were sent again. None is in the log twice."),
    ("keys-and-order", "isr:purchases-", "All messages of a key are in one partition."),
    ("min-isr", "isr:purchases-0", "are refused. The last error of shop is NOT_ENOUGH_REPLICAS."),
    ("mirror-loop", "isr:dc1/orders-0", "10 messages were sent, and the log has 680 records."),
    ("more-consumers-than-partitions", "group:billing", "chris has no partition."),
    ("new-group-starts-at-the-end", "group:billing", "100 messages were never processed. The group began"),
    ("password-changes", "isr:purchases-0", "shop has failed to log in."),
    ("preferred-leaders-return", "isr:purchases-2", "But broker-3 leads no partition of purchases."),
    ("quorum-grows", "quorum:controllers", "grown from 3 to 5 voters. 3 of 5 voters run"),
    ("retention-by-age", "group:billing", "451 messages were never processed. They were deleted"),
    ("single-broker", "isr:purchases-", "Nobody is in sync. Nobody leads."),
    ("transaction-torn", "transactions:invoices-0", "in the log, undecided. copier has been dead for"),
    ("zombie-leader", "isr:purchases-0", "broker-1 still acts as the leader."),
];

fn scenarios() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../scenarios")
}

struct Checked {
    story: Arc<Story>,
    /// One line for each claim that is false.
    errors: Vec<String>,
}

fn check(path: &Path, variant: Option<&str>, seed: u64) -> Checked {
    let options = Setup::of_seed(seed).filmed();
    let file = scenario::load(path).unwrap();
    let scenario = Arc::new(runner::drawn(&file.variant(variant).unwrap(), &options).unwrap());
    let outcome = runner::run(&scenario, &options).unwrap();
    let story = Arc::new(Story::of(
        outcome.film.as_ref().unwrap(),
        &scenario,
        &outcome.report,
        &reports::json::document(&outcome.report),
    ));
    let judge = Judge::new(story.clone(), scenario.clone(), outcome.report, outcome.origin);
    let instants =
        judge.times.iter().filter(|at| **at < story.run.end).map(|at| judge.instant(*at)).collect();
    let judge = Arc::new(Mutex::new(judge));
    let mut runner = ScenarioRunner::with_setup(scenario.clone(), &Setup::of_seed(seed)).unwrap();
    let halted = judge.clone();
    runner.halt_at(instants, move |runner, world| halted.lock().unwrap().look(runner, world));
    let world = build::world(&scenario, seed).unwrap();
    let (world, runner) = world::run_in(options.runtime, world, async move |stage| {
        _ = runner.run_to_end(stage, &mut NoScript).await;
        runner
    })
    .unwrap();
    let mut judge = judge.lock().unwrap();
    if world.digest().end == outcome.trail.end && judge.times == [story.run.end] {
        judge.look(&runner, &world);
    } else {
        judge.errors = vec!["the halted run differs from the filmed one".to_owned()];
    }
    let name = path.file_stem().unwrap().to_string_lossy();
    let name = format!("{name}{}, seed {seed}", variant.map(|it| format!(" ({it})")).unwrap_or_default());
    Checked { story, errors: judge.errors.iter().map(|error| format!("{name}: {error}")).collect() }
}

struct Judge {
    story: Arc<Story>,
    scenario: Arc<Scenario>,
    last: RunReport,
    origin: SimTime,
    /// The times that are still to come, the next one last, and the subjects that are checked at each.
    times: Vec<i64>,
    subjects: BTreeMap<i64, Vec<Subject>>,
    past: BTreeMap<i64, Snapshot>,
    errors: Vec<String>,
}

impl Judge {
    fn new(story: Arc<Story>, scenario: Arc<Scenario>, last: RunReport, origin: SimTime) -> Judge {
        let (mut times, mut subjects) = (BTreeSet::new(), BTreeMap::<i64, Vec<Subject>>::new());
        let mut errors = Vec::new();
        for subject in story.subjects() {
            let told = story.told(subject);
            let (stops, headlines) = (told.stops(), told.headlines());
            let gaps = stops.windows(2).filter(|pair| pair[1] - pair[0] > 4 * BEFORE);
            let checked: BTreeSet<i64> =
                gaps.map(|pair| pair[0].midpoint(pair[1])).chain(stops.iter().copied()).collect();
            // What is stored must be what is checked, also between the stops.
            for at in checked.iter().copied().chain((0..50).map(|part| story.run.end / 50 * part)) {
                if headlines.iter().rfind(|(from, _)| *from <= at).unwrap().1 != told.headline(at) {
                    errors.push(format!("{at} {}: another headline is stored", story.key(subject)));
                }
            }
            checked.into_iter().for_each(|at| subjects.entry(at).or_default().push(subject));
            times.extend(told.turns());
        }
        times.extend(subjects.keys().chain([&story.run.end]));
        let logs = story.run.partitions.iter().flat_map(|partition| partition.logs.values());
        times.extend(logs.flat_map(|log| &log.removals).map(|removal| (removal.at - BEFORE).max(0)));
        Judge {
            story,
            scenario,
            last,
            origin,
            times: times.into_iter().rev().collect(),
            subjects,
            past: BTreeMap::new(),
            errors,
        }
    }

    /// A time of the film is the whole microsecond.
    fn instant(&self, at: i64) -> SimTime {
        SimTime(self.origin.0 + at as u64 * 1_000 + 999)
    }

    fn look(&mut self, runner: &ScenarioRunner, world: &World) {
        let (at, run) = (self.times.pop().unwrap(), &self.story.run);
        assert!(at == run.end || world.now() == self.instant(at), "the run is halted at {at}");
        let now = runner.report(world, &Ok(()), "");
        let mut removals =
            run.partitions.iter().flat_map(|partition| partition.logs.values()).flat_map(|log| &log.removals);
        self.past.insert(at, Snapshot::of(world, &now, removals.any(|removal| removal.at - BEFORE == at)));
        let stops = self.subjects.get(&at).into_iter().flatten();
        let headlines = stops.flat_map(|it| {
            self.story.told(*it).headline(at).claims().map(|claim| (*it, claim.clone())).collect::<Vec<_>>()
        });
        let outcome = if at == run.end { self.story.outcome() } else { Vec::new() };
        for (subject, claim) in headlines.chain(outcome) {
            let (scenario, last, past) = (&*self.scenario, &self.last, &self.past);
            let truth = Truth { world, scenario, now: &now, last, past, run, subject, at };
            if truth.holds(&claim) != Some(true) {
                self.errors.push(format!("{at} {}: {}", self.story.key(subject), claim.text(run, at)));
            }
        }
    }
}

fn assert_true(errors: &[String]) {
    assert!(errors.is_empty(), "these claims are false:\n{}", errors.join("\n"));
}

fn lab(name: &str) -> Arc<Story> {
    let Checked { story, errors } = check(&scenarios().join(format!("labs/{name}.json")), None, 7);
    assert_true(&errors);
    story
}

fn headline(story: &Story, key: &str, seconds: f64) -> String {
    let subject = story.subjects().into_iter().find(|subject| story.key(*subject) == key).unwrap();
    let at = (seconds * 1e6) as i64;
    story.told(subject).headline(at).texts(&story.run, at).join(" ").trim().to_owned()
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn labs_open_at_their_point_and_say_only_what_is_true() {
    let errors = POINTS.par_iter().flat_map(|(name, key, words)| {
        let checked = check(&scenarios().join(format!("labs/{name}.json")), None, 7);
        let (subject, at) = checked.story.opening().unwrap();
        let (opens, text) = (
            checked.story.key(subject),
            checked.story.told(subject).headline(at).texts(&checked.story.run, at),
        );
        let text = text.iter().filter(|part| !part.is_empty()).cloned().collect::<Vec<_>>().join(" ");
        let mut errors = checked.errors;
        if !opens.starts_with(key) || !text.contains(words) {
            errors.push(format!("{name} opens at {opens} with: {text}"));
        }
        errors
    });
    assert_true(&errors.collect::<Vec<_>>());
}

/// Returns the files that a value of `CLAIMS_FILES` selects.
fn selected(wanted: &str) -> Vec<PathBuf> {
    let files_in = |folder: &Path| {
        let paths = std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
        paths.filter(|path| path.extension().is_some_and(|it| it == "json")).collect::<Vec<_>>()
    };
    let built_in =
        ["labs", "anomalies", "incidents"].map(|folder| files_in(&scenarios().join(folder))).concat();
    let select = |part: &str| {
        let is_wanted = |path: &&PathBuf| path.file_name().unwrap().to_string_lossy().contains(part);
        let files = match Path::new(part) {
            path if path.is_absolute() && path.is_dir() => files_in(path),
            path if path.is_absolute() => vec![path.to_owned()],
            _ => built_in.iter().filter(is_wanted).cloned().collect(),
        };
        assert!(!files.is_empty(), "{part} selects no file");
        files
    };
    wanted.split(',').flat_map(select).collect::<BTreeSet<_>>().into_iter().collect()
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn every_claim_of_every_lab_and_anomaly_is_true() {
    let variable = |name| std::env::var_os(name).map(|value| value.to_string_lossy().into_owned());
    let seeds = variable("CLAIMS_SEEDS").unwrap_or_else(|| "7".to_owned());
    let mut runs = Vec::new();
    for path in selected(&variable("CLAIMS_FILES").unwrap_or_default()) {
        let variants = variable("CLAIMS_VARIANTS").map(|_| scenario::load(&path).unwrap().variants);
        for variant in [None].into_iter().chain(variants.into_iter().flatten().map(Some)) {
            runs.extend(
                seeds.split(',').map(|seed| (path.clone(), variant.clone(), seed.parse::<u64>().unwrap())),
            );
        }
    }
    let errors = runs.par_iter().with_max_len(1).flat_map(|(path, variant, seed)| {
        let errors = check(path, variant.as_deref(), *seed).errors;
        println!("{} {variant:?}, seed {seed}: {errors:#?}", path.display());
        errors
    });
    assert_true(&errors.collect::<Vec<_>>());
}

/// Chaos beyond the guarantees: with seed 3 the coordinators lose their groups, with seed 5 the leader of a partition with
/// transactions changes, and with seed 9 a broker runs on an empty disk before it has its replicas.
#[test]
#[ignore = "slow: cargo slow-tests"]
fn claims_are_true_during_chaos() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/claims/groups-in-chaos.json");
    assert_true(&[3, 5, 9].par_iter().flat_map(|seed| check(&path, None, *seed).errors).collect::<Vec<_>>());
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_headline_counts_the_records_that_a_cut_keeps_from_the_followers() {
    let story = lab("acks-1-loses");
    assert_eq!(
        headline(&story, "isr:purchases-0", 9.99),
        "Brokers 1, 2 and 3 are in sync. But 499 records are not on all of them. broker-1 is cut off from broker-2 and broker-3. The high \
         watermark is 500."
    );
    assert!(story.told(Subject::Isr(0)).stops().contains(&5_000_000));
}

fn old_film() -> String {
    let bytes = include_bytes!("old-consumer-group-of-two.film.json.gz");
    String::from_utf8(codecs::StdCodecs.decompress(Compression::Gzip, bytes, 1 << 24).unwrap()).unwrap()
}

#[test]
fn a_film_of_an_earlier_build_gets_its_story() {
    assert_eq!(
        headline(&Story::read(&old_film()).unwrap(), "group:billing", 22.0),
        "Nobody reads partitions 0 and 1. billing.1 is out: session expired. The group rebalances (PreparingRebalance)."
    );
    let film = story::add_to(old_film()).unwrap();
    let json: serde_json::Value = serde_json::from_str(&film).unwrap();
    assert_eq!(json["story"]["outcome"][0], "58 messages were processed again.");
    assert_eq!(story::add_to(film.clone()).unwrap(), film);
}

#[test]
fn any_api_key_and_any_committed_offset_can_be_read() {
    let mut film: serde_json::Value = serde_json::from_str(&old_film()).unwrap();
    // Only with racks are the frames read.
    film["nodes"][0]["rack"] = "a".into();
    film["frames"]["api"][0] = i16::MIN.into();
    film["commits"]["offset"][0] = i64::MAX.into();
    assert!(story::add_to(film.to_string()).unwrap().contains("58 messages were processed again."));
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_film_with_a_damaged_report_is_refused() {
    use serde_json::{Value, json};
    let mut film: Value = serde_json::from_str(&old_film()).unwrap();
    film["steps"] = json!([{ "index": 0, "verb": "wait", "held": null, "detail": "" }]);
    film["violations"] =
        json!([{ "name": "a", "promised": false, "at_seconds": 1, "subject": "b", "explanation": "c" }]);
    film["findings"] = json!([{
        "severity": "allowed", "rule": "a", "claim": "b", "what": "", "subjects": [], "violations": [0], "outages": [],
    }]);
    film["results"]["mirrors"] = json!([]);
    for (pointer, value, part) in [
        ("/results/clients", json!({ "shop": {} }), "`results.clients`"),
        ("/results/groups/billing/reprocessed", json!("58"), "`results.groups`"),
        ("/results/options", json!({ "shop.acks": 1 }), "`results.options`"),
        ("/results/mirrors", json!([{ "source": "a" }]), "`results.mirrors`"),
        ("/steps/0/held", json!("no"), "`steps`"),
        ("/violations/0/at_seconds", Value::Null, "`violations`"),
        ("/findings/0/violations/0", json!(1), "`findings`"),
    ] {
        let mut damaged = film.clone();
        *damaged.pointer_mut(pointer).unwrap() = value;
        let error = story::add_to(damaged.to_string()).unwrap_err().to_string();
        assert!(error.contains("the film is damaged") && error.contains(part), "{pointer}: {error}");
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_damaged_film_is_refused_or_told_but_never_panics() {
    use rand_core::{Rng, SeedableRng};
    let film = old_film();
    assert!(story::add_to(film[..film.len() / 2].to_owned()).unwrap_err().to_string().contains("damaged"));
    assert!(
        story::add_to(film.replacen("\"film\":1", "\"film\":2", 1))
            .unwrap_err()
            .to_string()
            .contains("format 2")
    );
    let mut rng = rand_chacha::ChaCha8Rng::seed_from_u64(7);
    let before_frames = &film.as_bytes()[..film.find("\"frames\":{").unwrap()];
    let digits: Vec<usize> =
        (0..before_frames.len()).filter(|index| before_frames[*index].is_ascii_digit()).collect();
    let mut refused = 0;
    for round in 0..40 {
        // Half of the rounds change the facts, which come first.
        let range = if round % 2 == 0 { digits.len() } else { digits.len() / 20 };
        let (mut damaged, index) = (film.clone(), digits[rng.next_u32() as usize % range]);
        damaged.replace_range(index..=index, ["9", "-7", "99999999999999999"][round % 3]);
        refused += usize::from(story::add_to(damaged).is_err());
    }
    assert!((1..40).contains(&refused), "{refused}");
}
