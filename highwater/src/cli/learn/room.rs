//! Warns of a run that has more than the picture has room for. The page and this module read the same limits.

use serde::Deserialize;
use serde_json::Value;

use super::Warning;

#[derive(Deserialize)]
struct PictureLimits {
    brokers: usize,
    letters: LetterLimits,
}

/// The largest run in which each message is drawn with its name. `hasLetters` in the page applies these limits.
#[derive(Deserialize)]
struct LetterLimits {
    messages: usize,
    partitions: usize,
    brokers: usize,
    /// Of each kind.
    clients: usize,
    kinds: Vec<String>,
}

pub fn warning(film: &str) -> Option<Warning> {
    let limits: PictureLimits =
        serde_json::from_str(page::PICTURE_LIMITS).expect("the page's limits are valid");
    let film: Value = serde_json::from_str(film).expect("a film is JSON");
    let has_step = |verb: &str| list(&film["steps"]).iter().any(|step| step["verb"] == verb);

    if let Some(excess) = over(brokers(&film), limits.brokers, "brokers") {
        let text = format!("the picture leaves out some brokers, because the run has {excess}");
        return Some(Warning::new(None, text, "show the subject on a smaller cluster"));
    }

    // A lesson that names no message loses nothing without letters.
    let reason = why_no_letters(&film, &limits.letters).filter(|_| has_step("send"))?;
    let text = format!(
        "the picture shows counts and bars in place of the messages of \"send\", because the run has {reason}"
    );
    Some(Warning::new(None, text, "make the run simpler, or let the headlines speak of counts and offsets"))
}

fn why_no_letters(film: &Value, limits: &LetterLimits) -> Option<String> {
    let kinds: Vec<&str> =
        list(&film["clients"]).iter().filter_map(|client| client["kind"].as_str()).collect();
    let of_clients = kinds.iter().find_map(|kind| {
        if !limits.kinds.iter().any(|lettered| lettered == kind) {
            return Some(format!("a {kind} client"));
        }
        over(kinds.iter().filter(|other| *other == kind).count(), limits.clients, &format!("{kind}s"))
    });

    let nodes = list(&film["nodes"]);
    let has_rows = |table: &str| !list(&film[table]["at"]).is_empty();
    let features = [
        (nodes.iter().any(|node| node["cluster"] != nodes[0]["cluster"]), "several clusters"),
        (has_rows("markers") || has_rows("transactional"), "transactions"),
    ];

    over(list(&film["messages"]["number"]).len(), limits.messages, "messages")
        .or(over(list(&film["partitions"]).len(), limits.partitions, "partitions"))
        .or(over(brokers(film), limits.brokers, "brokers"))
        .or(of_clients)
        .or(features.into_iter().find(|(is_present, _)| *is_present).map(|(_, name)| name.to_owned()))
}

fn brokers(film: &Value) -> usize {
    list(&film["nodes"])
        .iter()
        .filter(|node| list(&node["roles"]).iter().any(|role| role == "broker"))
        .count()
}

fn over(count: usize, limit: usize, things: &str) -> Option<String> {
    (count > limit).then(|| format!("{count} {things}, and there is room for {limit}"))
}

fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}
