//! The harm that a generated scenario declares. It looks for broken guarantees, so it allows what Kafka allows its clients.

use serde_json::{Value, json};

use crate::Checker;

/// The settings by which a producer can lose its idempotence.
const IDEMPOTENCE_SETTINGS: [&str; 2] = ["acks", "enable.idempotence"];

/// Sets `finally.violations` to allow the harm that is possible with the clients of `document`, and their settings.
///
/// Whether a fault destroys a log shows only in the run. So what follows from such a loss is allowed for every client that
/// it could hit, and the checkers ask for the evidence.
pub fn allow_possible_harm(document: &mut Value) {
    let clients = || document["clients"].as_object().into_iter().flat_map(|clients| clients.values());
    let has = |kind: &str| clients().any(|client| client.get(kind).is_some());
    let configs = || clients().map(|client| &client["producer"]["config"]);
    let has_setting = |name: &&str| configs().any(|config| config.get(name).is_some());

    // These choose the settings of their producers themselves.
    let has_other_writer = ["program", "mirror", "admin", "hostile"].into_iter().any(has)
        || document["steps"].as_array().is_some_and(|steps| steps.iter().any(runs_command));

    let is_possible = |checker: Checker| match checker {
        Checker::LostWrite | Checker::Duplicate | Checker::Missed => true,
        Checker::NonmonotonicSend => has_other_writer || IDEMPOTENCE_SETTINGS.iter().any(has_setting),
        Checker::AbortedRead | Checker::TornTransaction => {
            has("transactional") || has("mirror") || has("program")
        }
        Checker::MirrorSkip | Checker::MirrorDuplicate | Checker::MirrorReorder => has("mirror"),
        Checker::MissingResult | Checker::DuplicateResult => has("program"),
        // Such a message has no offset, at which the final read could look for it.
        Checker::Unseen => configs().any(|config| config["acks"] == 0 || config["acks"] == "0"),
        other => unreachable!("{other} is no harm to a message"),
    };

    let possible = Checker::HARMS.into_iter().map(|(checker, _)| checker).filter(|it| is_possible(*it));
    let names = Vec::from_iter(possible.map(Checker::name));
    document["finally"]["violations"] = json!({ "allow": names });
}

fn runs_command(step: &Value) -> bool {
    let repeated = step["repeat"]["steps"].as_array();
    step.get("command").is_some() || repeated.is_some_and(|steps| steps.iter().any(runs_command))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_the_clients_make_possible_is_allowed() {
        let producer = |config: Value| json!({ "clients": { "a": { "producer": { "config": config } } } });
        let client = |kind: &str| json!({ "clients": { "a": { kind: {} } } });
        let command =
            json!({ "steps": [{ "repeat": { "steps": [{ "command": "kafka-console-producer" }] } }] });

        for (mut document, further) in [
            (producer(json!({ "linger.ms": 1 })), ""),
            (producer(json!({ "acks": "1" })), "nonmonotonic-send"),
            (producer(json!({ "acks": 0 })), "nonmonotonic-send unseen"),
            (command, "nonmonotonic-send"),
            (client("transactional"), "G1a torn-transaction"),
            (client("program"), "nonmonotonic-send G1a torn-transaction missing-result duplicate-result"),
            (
                client("mirror"),
                "nonmonotonic-send G1a torn-transaction mirror-skip mirror-duplicate mirror-reorder",
            ),
        ] {
            allow_possible_harm(&mut document);

            let allowed = document["finally"]["violations"]["allow"].as_array().unwrap();
            let mut names = Vec::from_iter(allowed.iter().map(|name| name.as_str().unwrap()));
            names.retain(|name| !["lost-write", "duplicate", "missed"].contains(name));
            assert_eq!(names.join(" "), further, "{document}");
        }
    }
}
