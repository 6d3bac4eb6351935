//! The news of a finished run, read stop by stop. `page/test/narration.test.ts` tests that of sessions.

use play::{Call, Platform, Simulator};
use serde_json::{Value, json};
use story::{Change, News, Story, WaitReason};

/// Returns the news of each stop of a run on three brokers, and then that of the rest of the run.
fn news_of(producer: &Value, steps: &Value) -> Vec<News> {
    let scenario = json!({
        "cluster": { "brokers": 3, "controllers": 1 },
        "topics": [{ "name": "orders", "assignment": [[1, 2, 3]] }],
        "clients": { "shop": { "producer": producer } },
        "steps": steps,
    });
    let request = json!({ "text": scenario.to_string(), "seed": 7 }).to_string();
    let simulator = Simulator::new("highwater".to_owned(), Platform::Native, Vec::new());
    let text = simulator.respond(Call::Run, request.as_bytes());
    let story = Story::read(&text).unwrap_or_else(|error| panic!("{error}: {text:.300}"));

    let film: Value = serde_json::from_str(&text).unwrap();
    let mut times = vec![-1];
    times.extend(film["waits"].as_array().unwrap().iter().map(|wait| wait["at"].as_i64().unwrap()));
    times.push(story.run.end);
    times.dedup();
    times.array_windows().map(|[since, until]| story.news(*since, *until)).collect()
}

/// Returns the index of each span that has a change of a kind, with the change's names.
fn spans_with(news: &[News], is_wanted: impl Fn(&Change) -> bool) -> Vec<(usize, String)> {
    let changes = news.iter().enumerate().flat_map(|(span, it)| it.changes.iter().map(move |it| (span, it)));
    let wanted = changes.filter(|(_, change)| is_wanted(&change.statement.what));
    wanted.map(|(span, change)| (span, change.statement.names.join(" "))).collect()
}

#[test]
fn a_loss_by_power_is_in_the_span_in_which_the_last_copy_goes() {
    let steps = json!([
        { "send": "A" },
        { "wait": "1s" },
        { "power_off": "broker-1", "unsynced": "lost" },
        { "power_off": "broker-2", "unsynced": "lost" },
        { "wait": "3s" },
        { "show": "One copy is left." },
        { "wait": "1ms" },
        { "power_off": "broker-3", "unsynced": "lost" },
        { "wait": "1s" },
        { "show": "No copy is left." },
        { "wait": "20s" },
        { "start": "broker-1" },
        { "start": "broker-2" },
        { "start": "broker-3" },
        { "wait": "30s" },
    ]);
    let news = news_of(&json!({ "topic": "orders", "count": 0 }), &steps);

    assert_eq!(spans_with(&news, |change| *change == Change::Acknowledged), [(0, "A".to_owned())]);
    assert_eq!(spans_with(&news, |change| *change == Change::Lost), [(1, "A".to_owned())]);
    assert_eq!(
        spans_with(&news, |change| *change == Change::Dead),
        [(0, "broker-1 broker-2".to_owned()), (1, "broker-3".to_owned())]
    );
}

#[test]
fn a_run_with_many_messages_has_counts_and_says_what_waits_at_a_stop() {
    let steps = json!([
        { "wait": "1s" },
        { "cut": { "between": [["broker-1"], ["broker-2", "broker-3"]] } },
        { "wait": "1s" },
        { "kill": "broker-1" },
        { "wait": "1s" },
        { "show": "The leader is dead." },
        { "wait": "15s" },
    ]);
    let news = news_of(&json!({ "topic": "orders", "rate": "50/s", "config": { "acks": 1 } }), &steps);

    let is_loss = |change: &Change| matches!(change, Change::LostTotal { total: 45..=55 });
    assert_eq!(spans_with(&news, is_loss), [(1, "shop".to_owned())]);
    assert_eq!(spans_with(&news, |it| matches!(it, Change::Leader { .. })), [(1, "orders-0".to_owned())]);

    let reason = &news[0].reasons[0];
    assert!(matches!(&reason.what, WaitReason::LeaderSession { process, .. } if process == "broker-1"));
    assert_eq!(reason.names, ["shop"]);
}
