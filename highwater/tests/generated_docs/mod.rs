//! Generates the pages that list labs, incidents and checkers, and checks that the committed ones are current.

mod checker_page;

use std::collections::BTreeSet;

use crate::docs::root;

const UPDATE: &str = "tools/generate";

const LABS_OPENING: &str = "A lab is a built-in scenario that answers one question about Kafka. \
    `highwater run NAME` runs it, and explains what happens. `--variant` chooses one of its variants. \
    `highwater scenarios NAME` prints its [file](../../scenarios/labs), which you can copy and change.\n";

const INCIDENTS_OPENING: &str = "An incident is a built-in scenario that replays a kind of failure from \
    production. You run it like a lab. Its variant `repaired` shows the remedy.\n";

const SCENARIO_COLUMNS: &str = "| name | question | variants |\n| --- | --- | --- |\n";

/// The labs by subject, in the order in which to teach them.
const SUBJECTS: &[(&str, &[&str])] = &[
    (
        "Brokers and replicas",
        &[
            "kill-broker-1",
            "stop-broker-1",
            "single-broker",
            "min-isr",
            "slow-follower",
            "preferred-leader-returns",
            "preferred-leaders-return",
            "failover-at-1000-per-second",
            "rack-reads-from-follower",
        ],
    ),
    (
        "Lost messages",
        &[
            "acks-1-loses",
            "unclean-election",
            "truncation",
            "zombie-leader",
            "power-loss",
            "retention-by-age",
        ],
    ),
    ("Controllers", &["quorum-of-three", "quorum-grows"]),
    (
        "Consumers",
        &[
            "new-group-starts-at-the-end",
            "consumer-group-of-two",
            "more-consumers-than-partitions",
            "lag-grows-and-shrinks",
            "coordinator-fails-over",
            "at-most-once",
            "at-least-once",
        ],
    ),
    (
        "Producers, keys and transactions",
        &["keys-and-order", "sticky-partitioner", "hot-key", "idempotent-producer", "transaction-torn"],
    ),
    (
        "Changes to a topic",
        &["grow-partitions", "compacted-topic", "reassign-under-load", "throttled-reassignment"],
    ),
    ("Security", &["password-changes", "denied-producer", "followers-lose-cluster-action"]),
    (
        "Two data centres",
        &[
            "mirror-is-not-identical",
            "mirror-failover",
            "mirror-planned-failover",
            "mirror-failback",
            "mirror-loop",
            "stretched-cluster",
        ],
    ),
];

/// Compares a page with its generated text. With `UPDATE_DOCS`, writes it first.
#[expect(clippy::disallowed_methods, reason = "a test has no command line of its own")]
fn assert_current(page: &str, title: &str, source: &str, body: &str) {
    let path = root().join(page);
    let expected = format!("# {title}\n\n{body}\n`{UPDATE}` generates this page from `{source}`.\n");
    if std::env::var("UPDATE_DOCS").is_ok() {
        std::fs::write(&path, &expected).expect("the page is writable");
    }
    let found = std::fs::read_to_string(&path).expect("the page is readable");
    assert!(found == expected, "{page} no longer matches {source}: run {UPDATE}");
}

/// Escapes the characters of plain text that Markdown would take for markup.
fn escape(text: &str) -> String {
    text.replace("__", r"\_\_").replace('*', r"\*").replace('<', "&lt;").replace('|', r"\|")
}

/// Renders a scenario's question as a row of a table. The answer is left to the run, which prints the notes.
fn scenario_row(folder: &str, name: &str) -> String {
    let path = root().join(format!("{folder}/{name}.json"));
    let file = scenario::load(&path).unwrap_or_else(|e| panic!("{e}"));
    let scenario = file.variant(None).expect("the base variant is valid");

    let question = scenario.about.as_deref().unwrap_or_else(|| panic!("{name} has no `about`"));
    let has_note = scenario.steps.iter().any(|step| step.note.is_some());
    assert!(has_note, "{name} has no note that answers its question");

    let variants: Vec<String> = file.variants.iter().map(|variant| format!("`{variant}`")).collect();
    format!(
        "| `{name}` | **{}**<br>{} | {} |\n",
        escape(&scenario.title),
        escape(question),
        variants.join(", ")
    )
}

fn scenario_names(folder: &str) -> BTreeSet<String> {
    std::fs::read_dir(root().join(folder))
        .expect("the directory is readable")
        .map(|entry| entry.expect("the directory entry is readable").path())
        .map(|path| path.file_stem().expect("the path has a file name").to_string_lossy().into_owned())
        .collect()
}

#[test]
fn the_list_of_labs_and_incidents_is_current() {
    let labs = "scenarios/labs";
    let mut unlisted = scenario_names(labs);
    let mut body = LABS_OPENING.to_owned();
    for (subject, names) in SUBJECTS {
        body += &format!("\n## {subject}\n\n{SCENARIO_COLUMNS}");
        for name in *names {
            assert!(unlisted.remove(*name), "{name} is not a lab, or is listed twice");
            body += &scenario_row(labs, name);
        }
    }
    assert!(unlisted.is_empty(), "add {unlisted:?} to SUBJECTS");

    let incidents = "scenarios/incidents";
    body += &format!("\n## Incidents\n\n{INCIDENTS_OPENING}\n{SCENARIO_COLUMNS}");
    body.extend(scenario_names(incidents).iter().map(|name| scenario_row(incidents, name)));

    assert_current("docs/reference/labs.md", "Labs and incidents", "scenarios", &body);
}
