//! The tables that give the meanings of events.

use crate::events::{EVENTS, EventKind, EventSource, ReportingNodes};

/// Returns the table of the events that conditions take.
pub(super) fn of_conditions() -> String {
    let row = |kind: &EventKind| {
        let partition = if kind.has_partition { "yes" } else { "" };
        let kafka = match kind.nodes {
            ReportingNodes::Highwater => "",
            ReportingNodes::Both => "yes",
            ReportingNodes::Kafka => "only",
        };
        format!("| `{}` | {} | {} | {partition} | {kafka} |", kind.name, kind.meaning, reporter(kind.source))
    };
    let rows: Vec<String> = EVENTS.iter().filter(|kind| kind.is_for_conditions).map(row).collect();
    format!(
        "| event | meaning | node | partition | Kafka |\n| --- | --- | --- | --- | --- |\n{}",
        rows.join("\n")
    )
}

/// Returns the table of the events that only `sometimes` takes.
pub(super) fn of_sometimes() -> String {
    let row = |kind: &EventKind| format!("| `{}` | {} |", kind.name, kind.meaning);
    let rows: Vec<String> = EVENTS.iter().filter(|kind| !kind.is_for_conditions).map(row).collect();
    format!("| event | meaning |\n| --- | --- |\n{}", rows.join("\n"))
}

fn reporter(source: EventSource) -> &'static str {
    match source {
        EventSource::AnyNode => "any",
        EventSource::Broker | EventSource::GroupCoordinator => "broker",
        EventSource::Controller => "controller",
        EventSource::ControllerAndLeader => "controller, leader",
        EventSource::Client => unreachable!("no condition takes the event of a client"),
    }
}
