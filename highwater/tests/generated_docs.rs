//! Generates the pages that list labs, incidents and checkers, and checks that the committed ones are current.

mod checker_page;

use std::collections::BTreeSet;

use crate::docs::root;

const UPDATE: &str = "tools/generate";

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
    text.replace("__", r"\_\_").replace('*', r"\*").replace('<', "&lt;")
}

/// Renders a scenario's question, with its notes and variants folded away as the answer.
fn section(heading: &str, folder: &str, name: &str) -> String {
    let path = root().join(format!("{folder}/{name}.json"));
    let file = scenario::load(&path).unwrap_or_else(|e| panic!("{e}"));
    let scenario = file.variant(None).expect("the base variant is valid");
    let question = scenario.about.as_deref().unwrap_or_else(|| panic!("{name} has no `about`"));
    let mut text =
        format!("\n{heading} {name}\n\n**{}**\n\n{}\n\n", escape(&scenario.title), escape(question));
    text += "<details>\n<summary>What the run shows</summary>\n\n";
    let notes: Vec<&str> = scenario.steps.iter().filter_map(|step| step.note.as_deref()).collect();
    assert!(!notes.is_empty(), "{name} has no note that answers its question");
    for note in notes {
        text += &format!("- {}\n", escape(note));
    }
    for variant in &file.variants {
        let changed = file.variant(Some(variant)).expect("the variant is valid");
        let about = changed.about.expect("a variant has its own `about` or inherits one");
        text += &format!("\n`--variant {variant}`: {}\n", escape(&about));
    }
    text + "\n</details>\n"
}

fn scenario_names(folder: &str) -> BTreeSet<String> {
    std::fs::read_dir(root().join(folder))
        .expect("the directory is readable")
        .map(|entry| entry.expect("the directory entry is readable").path())
        .map(|path| path.file_stem().expect("the path has a file name").to_string_lossy().into_owned())
        .collect()
}

#[test]
fn the_list_of_labs_is_current() {
    let folder = "scenarios/labs";
    let mut unlisted = scenario_names(folder);
    let mut body =
        "A lab is a built-in scenario that answers one question about Kafka. `highwater run NAME` runs it.\n"
            .to_owned();
    for (subject, names) in SUBJECTS {
        body += &format!("\n## {subject}\n");
        for name in *names {
            assert!(unlisted.remove(*name), "{name} is not a lab, or is listed twice");
            body += &section("###", folder, name);
        }
    }
    assert!(unlisted.is_empty(), "add {unlisted:?} to SUBJECTS");
    assert_current("docs/labs.md", "Labs", folder, &body);
}

#[test]
fn the_list_of_incidents_is_current() {
    let folder = "scenarios/incidents";
    let mut body = "An incident is a built-in scenario that replays a kind of failure from production. \
        `highwater run NAME` runs it.\n"
        .to_owned();
    body.extend(scenario_names(folder).iter().map(|name| section("##", folder, name)));
    assert_current("docs/incidents.md", "Incidents", folder, &body);
}
