//! A film agrees with the run's report, does not affect the run, and links each fact to its cause.

use std::path::Path;

use account::RunReport;
use history::film::document::FilmMetadata;
use serde_json::Value;
use sim::runner::{self, Setup};
use wire::sorted::SortedSet;

/// Runs a lab, and returns its report and its film with the delta-encoded columns decoded.
fn filmed(lab: &str, seed: u64) -> (RunReport, Value) {
    filmed_with(lab, seed, &[])
}

/// Like [`filmed`], with overrides.
pub(crate) fn filmed_with(lab: &str, seed: u64, set: &[String]) -> (RunReport, Value) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("../scenarios/labs/{lab}.json"));
    let file = scenario::load(&path).unwrap_or_else(|e| panic!("{e}"));
    let scenario = file.with_overrides(None, set).unwrap();
    let run = |film| {
        runner::run(&scenario, &if film { Setup::of_seed(seed).filmed() } else { Setup::of_seed(seed) })
            .unwrap()
    };
    let (outcome, plain) = (run(true), run(false));
    assert_eq!(outcome.trail, plain.trail, "recording a film does not affect the run");
    assert!(plain.film.is_none());
    let text = |outcome: &runner::Outcome| {
        let report = &outcome.report;
        let about = FilmMetadata {
            program: "test",
            scenario: &scenario,
            text: &file.text,
            set: &[],
            report,
            report_json: &reports::json::document(report),
        };
        story::film_to_json(outcome.film.as_ref().expect("a film was requested"), &about)
    };
    let told = text(&outcome);
    assert!(told == text(&run(true)), "the same run has the same film");
    let mut film: Value = serde_json::from_str(&told).unwrap();
    for (_, table) in film.as_object_mut().unwrap() {
        let Some(columns) =
            table.as_object_mut().filter(|t| !t.is_empty() && t.values().all(Value::is_array))
        else {
            continue;
        };
        for column in columns.values_mut().flat_map(|column| column.as_array_mut()) {
            column.iter_mut().fold(0, |sum, value| {
                let sum = sum + value.as_i64().expect("the value is a number");
                *value = sum.into();
                sum
            });
        }
    }
    (outcome.report, film)
}

/// Returns the given columns of a table, row by row.
pub(crate) fn rows<const N: usize>(film: &Value, table: &str, columns: [&str; N]) -> Vec<[i64; N]> {
    let column = |name: &str| film[table][name].as_array().unwrap_or_else(|| panic!("{table}.{name}"));
    let count = column(columns[0]).len();
    (0..count).map(|row| columns.map(|name| column(name)[row].as_i64().unwrap())).collect()
}

fn facts<'a>(film: &'a Value, kind: &'a str) -> impl DoubleEndedIterator<Item = &'a Value> {
    film["facts"].as_array().unwrap().iter().filter(move |fact| fact["kind"] == kind)
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn final_state_of_a_film_matches_the_report() {
    let (report, film) = filmed("kill-broker-1", 7);
    let process = |id: i32| {
        let names = film["processes"].as_array().unwrap();
        names.iter().position(|name| *name == format!("broker-{id}").as_str()).unwrap() as i64
    };
    let appends = rows(&film, "appends", ["process", "partition", "last"]);
    let watermarks = rows(&film, "watermarks", ["process", "partition", "offset"]);
    for (index, partition) in film["partitions"].as_array().unwrap().iter().enumerate() {
        let name = format!("{}-{}", partition["topic"].as_str().unwrap(), partition["partition"]);
        let expected = report.partitions.iter().find(|p| p.partition == name).unwrap();
        let last = facts(&film, "partition").rfind(|fact| fact["partition"] == index).unwrap();
        assert_eq!(last["leader"].as_i64(), expected.leader.map(i64::from));
        assert_eq!(last["epoch"], expected.leader_epoch);
        let isr: Vec<i64> = last["isr"].as_array().unwrap().iter().filter_map(Value::as_i64).collect();
        let mut all = expected.isr.clone();
        all.sort_unstable();
        assert_eq!(isr.len(), all.len());
        let leader = (process(expected.leader.unwrap()), index as i64);
        let of = |rows: &[[i64; 3]]| rows.iter().rfind(|row| (row[0], row[1]) == leader).map(|row| row[2]);
        assert_eq!(of(&appends).map(|last| last + 1), expected.log_end);
        assert_eq!(of(&watermarks), expected.high_watermark);
    }
    let fates = rows(&film, "messages", ["fate", "made", "answered"]);
    assert_eq!(fates.len() as u64, report.clients["shop"].sent);
    assert!(fates.iter().all(|[fate, made, answered]| *fate == 1 && made <= answered));
}

#[test]
fn a_film_has_all_findings_and_outages_of_the_report() {
    let (report, film) = filmed("kill-broker-1", 7);
    let length = |list: &Value| list.as_array().unwrap().len();

    assert!(report.outages.len() > report.findings().len(), "some outages share their cause");
    assert_eq!(length(&film["outages"]), report.outages.len());
    assert_eq!(film["findings"], serde_json::to_value(report.findings()).unwrap());
    assert_eq!(length(&film["story"]["places"]), length(&film["findings"]));
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn an_outage_ends_with_an_acknowledgement_and_the_replicas_have_their_states() {
    let (report, film) = filmed("kill-broker-1", 7);
    let fact = facts(&film, "acknowledged").next().expect("the film has an acknowledgement");
    let outage = report.outages.iter().find(|outage| outage.group.is_none()).expect("the producer waits");
    assert_eq!(fact["count"].as_u64(), Some(outage.messages), "{fact}");

    let states = film["replica_states"][0]["1"].as_array().unwrap();
    let words = |state: &Value| format!("{}, {}", state[1].as_str().unwrap(), state[2].as_str().unwrap());
    assert_eq!(
        Vec::from_iter(states.iter().map(words)),
        ["running, leader", "dead, leader", "dead, out", "running, out", "running, in sync"]
    );
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn lost_messages_are_those_that_were_truncated() {
    let (report, film) = filmed("unclean-election", 7);
    let messages = rows(&film, "messages", ["offset", "fate"]);
    let lost: Vec<i64> = messages.iter().filter(|[_, fate]| *fate == 4).map(|[offset, _]| *offset).collect();
    assert!(!lost.is_empty());
    assert_eq!(lost.len() as u64, report.clients["shop"].lost);
    let cut = facts(&film, "truncated").next().unwrap();
    let range = cut["from"].as_i64().unwrap()..cut["to"].as_i64().unwrap();
    assert!(lost.iter().all(|offset| (range.end..range.start).contains(offset)), "{lost:?}");
    assert_eq!(film["losses"][0]["unclean"], true);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn each_frame_has_a_direction_and_an_earlier_cause() {
    for lab in ["consumer-group-of-two", "transaction-torn", "quorum-of-three"] {
        let (report, film) = filmed(lab, 3);
        let frames = rows(&film, "frames", ["taken", "from", "to", "api", "cause", "answer"]);
        let taken = frames.iter().filter(|[taken, ..]| *taken >= 0).count() as u64;
        assert!(taken <= report.frames && taken * 10 > report.frames * 8, "{taken} of {}", report.frames);
        for (at, [_, from, _, _, cause, _]) in frames.iter().enumerate() {
            assert!((0..=at as i64).contains(cause));
            // A frame's cause was received by that frame's sender.
            assert!(*cause == 0 || frames[at - *cause as usize][2] == *from);
        }
        // Only frames that were under way when the film started are unknown, and the responses to earlier requests: at
        // most one per direction.
        let was_under_way = |frame: &&[i64; 6]| frame[0] == 0 && frame[4] == 0;
        let unknown: Vec<_> = frames.iter().skip_while(was_under_way).filter(|frame| frame[3] < 0).collect();
        let directions: SortedSet<_> = unknown.iter().map(|frame| (frame[1], frame[2])).collect();
        assert!(
            unknown.iter().all(|frame| frame[5] == 1) && directions.len() == unknown.len(),
            "{lab}: {unknown:?}"
        );
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_copy_has_the_key_of_its_original() {
    let (_, film) = filmed("keys-and-order", 7);
    let messages = rows(&film, "messages", ["number", "key"]);
    assert!(messages.len() == 60 && messages.iter().all(|[number, key]| *key == number % 6), "{messages:?}");

    let (_, film) = filmed_with("transaction-torn", 7, &["/clients/shop/producer/keys=3".to_owned()]);
    let names = film["processes"].as_array().unwrap();
    let copier = names.iter().position(|name| name == "copier").unwrap() as i64;
    let copies =
        rows(&film, "messages", ["process", "number", "key"]).into_iter().filter(|row| row[0] == copier);
    // The copier reads one partition in order from its start, and copies the first fifty records in one
    // transaction.
    let keys: Vec<i64> = copies.take(50).map(|[.., key]| key).collect();
    assert_eq!(keys, (0..50).map(|number| number % 3).collect::<Vec<_>>());
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn initial_settings_and_their_changes_are_recorded() {
    let (_, film) = filmed("min-isr", 7);
    let settings: Vec<_> =
        facts(&film, "setting").map(|f| (&f["resource"], &f["name"], &f["value"])).collect();
    assert!(
        settings.contains(&(&"topic purchases".into(), &"min.insync.replicas".into(), &"2".into())),
        "{settings:?}"
    );
    assert!(facts(&film, "topic").any(|fact| fact["topic"] == "purchases" && fact["exists"] == true));
}
