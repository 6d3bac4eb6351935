//! Runs random plans on a whole production cluster, and requires that the search with its shortcuts knows all their harm.

use std::collections::BTreeMap;
use std::path::Path;

use search::plans::{Entrance, PlanResult, PlanSearch, SearchOptions, Subject};
use search::survival::table::Column;
use xxhash_rust::xxh3::xxh3_64;

const PRODUCTION: &str = include_str!("../../../../examples/production.json");
const SEED: u64 = 1;
/// Every sixth plan has one fault, and the others two.
const PLANS_PER_SINGLE_FAULT: usize = 6;

/// For each subject and column of the table, the fewest faults that do such harm, and their plan.
type Harms = BTreeMap<(Subject, Option<usize>), (u32, String)>;

fn search(changes: &[&str], shortcuts: bool) -> PlanSearch {
    let file = scenario::parse(Path::new("production.json"), PRODUCTION.to_owned()).unwrap();
    let scenario =
        file.with_overrides(None, &Vec::from_iter(changes.iter().map(ToString::to_string))).unwrap();
    PlanSearch::new(
        &scenario,
        &Default::default(),
        0,
        SEED,
        &SearchOptions { shortcuts, ..SearchOptions::of(Entrance::Sweep) },
    )
    .unwrap()
}

fn add(harms: &mut Harms, result: &PlanResult, search: &PlanSearch) {
    for (simulated, impact) in &result.impacts {
        for subject in [simulated].into_iter().chain(search.represented_by(simulated)) {
            for damage in &impact.damages {
                let column = Column::ALL.iter().position(|column| column.has(&damage.harm));
                let found = (result.plan.faults, result.plan.description.clone());
                let known = harms.entry((subject.clone(), column)).or_insert_with(|| found.clone());
                *known = found.min(known.clone());
            }
        }
    }
}

/// `SAMPLED_PLANS=300` runs a larger sample. The usual one has only single faults.
fn assert_nothing_is_hidden(changes: &[&str]) {
    let size: Option<usize> =
        std::env::var_os("SAMPLED_PLANS").map(|text| text.to_str().unwrap().parse().unwrap());
    let whole = search(changes, false);
    let mut state = xxh3_64(changes.concat().as_bytes());
    let mut draw = |bound: usize| {
        state = xxh3_64(&state.to_le_bytes());
        (state % bound as u64) as usize
    };

    let mut hidden = Harms::new();
    for number in 0..size.unwrap_or(4) {
        let faults = if size.is_none() || number % PLANS_PER_SINGLE_FAULT == 0 { 1 } else { 2 };
        let result =
            std::iter::repeat_with(|| whole.run_random(faults, &mut draw).unwrap()).flatten().next().unwrap();
        add(&mut hidden, &result, &whole);
    }
    println!("{changes:?}: the sample has {} harms", hidden.len());

    // The search goes on only for as long as it has something to find.
    let reduced = search(changes, true);
    let mut found = Harms::new();
    for faults in 0..=2 {
        let mut level = None;
        for position in 0.. {
            hidden.retain(|key, (needed, _)| found.get(key).is_none_or(|(fewest, _)| fewest > needed));
            if hidden.values().all(|(needed, _)| *needed < faults) {
                break;
            }
            let level = level.get_or_insert_with(|| reduced.level(faults, (1, 1), &|| false).unwrap());
            if position == level.batches() {
                break;
            }
            level
                .run(position, &|| false)
                .unwrap()
                .results
                .iter()
                .for_each(|it| add(&mut found, it, &reduced));
        }
    }
    assert!(hidden.is_empty(), "only the whole file has these harms: {hidden:#?}");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn shortcuts_hide_nothing_of_the_sound_cluster() {
    assert_nothing_is_hidden(&[]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn shortcuts_hide_nothing_of_a_weak_topic() {
    assert_nothing_is_hidden(&["/topics/1/config/min.insync.replicas=1", "/topics/4/replication_factor=2"]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn shortcuts_hide_nothing_of_weak_clients() {
    assert_nothing_is_hidden(&[
        "/clients/pay/producer/config/acks=1",
        "/clients/billing/consumer/commit=before",
    ]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn shortcuts_hide_nothing_of_a_weak_placement() {
    assert_nothing_is_hidden(&["/cluster/controllers/102/rack=a", "offsets.topic.replication.factor=2"]);
}
