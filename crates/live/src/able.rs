//! What real nodes cannot do, or nobody can see in them: it is refused with its place, before anything starts.

use sim::problem::Problem;
use sim::scenario::{
    BOOTSTRAP_SERVERS, ClientKind, Expect, ExpectField, Heal, LinkSettings, Scenario, Step, Subject, Verb,
};

/// What a scenario wants and cannot have: a word of the file with the line from which it is looked for, and why.
struct Unable {
    line: usize,
    word: String,
    why: String,
}

impl Unable {
    fn new(line: usize, word: impl Into<String>, why: impl Into<String>) -> Unable {
        Unable { line, word: word.into(), why: why.into() }
    }
}

/// Whether a scenario can be played by real nodes: Apache Kafka's, or Highwater's own. `text` is that of its file.
pub fn check(scenario: &Scenario, kafka: bool, text: &str) -> Result<(), Problem> {
    let unable = of_cluster(scenario, kafka)
        .or_else(|| of_clients(scenario))
        .or_else(|| scenario.steps.iter().find_map(|step| of_step(step, kafka)))
        .or_else(|| {
            let line = line_of(text, "finally");
            scenario.finally.expect.iter().find_map(|expect| of_expect(expect, line, kafka))
        });
    match unable {
        None => Ok(()),
        Some(Unable { line, word, why }) => {
            Err(Problem::new(place(text, line, &word), why).help("the simulator can: leave out --live"))
        }
    }
}

fn of_cluster(scenario: &Scenario, kafka: bool) -> Option<Unable> {
    if !kafka {
        return None;
    }
    if !scenario.cluster.mutants.is_empty() {
        return Some(Unable::new(0, "mutants", "Apache Kafka has no bugs that can be switched on"));
    }
    let dynamic = scenario.cluster.config.contains_key(BOOTSTRAP_SERVERS);
    let why = "Apache Kafka's nodes are formatted here with the voters that their configuration names";
    dynamic.then(|| Unable::new(0, BOOTSTRAP_SERVERS, why))
}

fn of_clients(scenario: &Scenario) -> Option<Unable> {
    let hostile = scenario.clients.iter().find(|client| matches!(client.kind, ClientKind::Hostile { .. }))?;
    Some(Unable::new(0, &hostile.name, "hostile clients attack simulated nodes only"))
}

fn of_step(step: &Step, kafka: bool) -> Option<Unable> {
    let unable = |word: &str, why: &str| Some(Unable::new(step.line, word, why));
    let whole = |why: &str| unable(step.verb.word(), why);
    match &step.verb {
        Verb::Wait(_) | Verb::Command(_) | Verb::Type(_) | Verb::Kill(_) | Verb::Stop(..) => None,
        Verb::Pause(_) | Verb::Resume(_) | Verb::Start(_) => None,
        Verb::Repeat(repeat) => repeat.steps.iter().find_map(|step| of_step(step, kafka)),
        Verb::Expect(expect) => of_expect(expect, step.line, kafka),
        Verb::Cut(_) | Verb::Link(_) if kafka => {
            whole("the links between Apache Kafka's nodes cannot be broken here")
        }
        Verb::Cut(cut) if cut.jam => unable("jam", "real links can be cut, but not jammed"),
        Verb::Cut(cut) if cut.reset => unable("reset", "connections of real nodes cannot be reset"),
        Verb::Cut(_) | Verb::Heal(Heal::All | Heal::Everything | Heal::Between(_)) => None,
        Verb::Link(link) => {
            let latency = link.settings.as_ref().and_then(|settings| settings.latency);
            let only = link
                .settings
                .as_ref()
                .is_none_or(|settings| *settings == LinkSettings { latency, ..LinkSettings::default() });
            let fixed = latency.is_none_or(|latency| latency.low == latency.high);
            if only && fixed { None } else { whole("of real links, only a fixed latency can be changed") }
        }
        Verb::PowerOff(..) => whole("a real machine would lose its power with the nodes"),
        Verb::Wipe(_) | Verb::Snapshot(_) | Verb::Restore(_) | Verb::Disk(_) => {
            whole("the disks of real nodes are left alone")
        }
        Verb::Reset(_) => whole("connections of real nodes cannot be reset"),
        Verb::Names(_) => whole("the names of real hosts are left alone"),
        Verb::Clock(_) => whole("real nodes share the clock of this machine"),
        Verb::Chaos(_) => whole("chaos draws faults that real nodes cannot have"),
    }
}

fn of_expect(expect: &Expect, line: usize, kafka: bool) -> Option<Unable> {
    let group = matches!(expect.on, Subject::Group(_));
    expect.fields.iter().find_map(|(field, _)| {
        let why = match field {
            ExpectField::LogEnd => "only replicas know where a log ends, clients see its high_watermark",
            ExpectField::Rebalances if group => {
                "a real coordinator does not tell how often its group was rebalanced"
            }
            ExpectField::Event if kafka => "Apache Kafka's nodes do not tell their events",
            _ => return None,
        };
        Some(Unable::new(line, field.key(), why))
    })
}

/// The line on which a key stands, from 1.
fn line_of(text: &str, key: &str) -> usize {
    let quoted = format!("\"{key}\"");
    text.find(&quoted).map_or(1, |at| text[..at].matches('\n').count() + 1)
}

/// Where a word stands on a line or behind it. Without the word it is the line, and in a file without that its begin.
fn place(text: &str, line: usize, word: &str) -> std::ops::Range<usize> {
    let start: usize = text.split_inclusive('\n').take(line.saturating_sub(1)).map(str::len).sum();
    let rest = text.get(start..).unwrap_or("");
    let quoted = format!("\"{word}\"");
    match rest.find(&quoted) {
        Some(at) => start + at..start + at + quoted.len(),
        None => start..start + rest.lines().next().map_or(0, str::len),
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    /// What is said of a scenario with this step, and the text at which it points.
    fn refused(step: &str, kafka: bool) -> Option<(String, String)> {
        let text = format!(
            r#"{{ "title": "t", "cluster": {{ "brokers": 2, "controllers": 1 }},
                 "topics": [{{ "name": "t", "partitions": 1, "replication_factor": 2 }}],
                 "steps": [
                   {{ "wait": "1s" }},
                   {step}
                 ] }}"#
        );
        let sheet = sim::scenario::parse(Path::new("t.json"), text.clone()).unwrap();
        let problem = check(&sheet.variant(None).unwrap(), kafka, &text).err()?;
        Some((problem.text, text[problem.span].to_owned()))
    }

    #[test]
    fn what_a_world_cannot_do_is_refused_at_its_place() {
        let at = |step: &str, kafka| refused(step, kafka).map(|(_, place)| place);
        assert_eq!(at(r#"{ "power_off": "broker-1" }"#, false), Some("\"power_off\"".to_owned()));
        assert_eq!(
            at(r#"{ "repeat": { "times": 2, "steps": [{ "wipe": "broker-1" }] } }"#, false),
            Some("\"wipe\"".to_owned())
        );
        let log_end = r#"{ "expect": { "partition": "t-0", "log_end": 0 } }"#;
        assert_eq!(at(log_end, false), Some("\"log_end\"".to_owned()));
        let cut = r#"{ "cut": { "between": [["broker-1"], ["broker-2"]] } }"#;
        assert_eq!(at(cut, false), None);
        assert_eq!(at(cut, true), Some("\"cut\"".to_owned()));
        let event = r#"{ "expect": { "node": "broker-1", "event": "BecameLeader" } }"#;
        assert_eq!((at(event, false), at(event, true)), (None, Some("\"event\"".to_owned())));
        assert_eq!(at(r#"{ "kill": "broker-1" }"#, true), None);
    }
}
