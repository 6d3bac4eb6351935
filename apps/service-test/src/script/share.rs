//! The settings of a scenario whose program reads through a share group.
//!
//! The duration of a lock and the limit on deliveries keep Kafka's defaults, since a program can lose inputs to them.

use scenario::fault::{Action, ToolRun};
use scenario::text::shell_quote;
use serde_json::{Value, json};

use super::writer::FaultWriter;
use crate::json::extend;
use crate::options::names::BROKERS;
use crate::setup::Setup;

/// The settings that other consumers choose for themselves, and that a share consumer gets from its group.
const GROUP_CONFIG: [&str; 2] = ["share.auto.offset.reset=earliest", "share.isolation.level=read_committed"];
/// Shorter than Kafka's 45 s and 5 s, because a killed member keeps its partitions for a session, and waits are costly.
const SESSION_MS: u64 = 10_000;
const HEARTBEAT_MS: u64 = 1_000;

/// Returns the sentences on what the test has assumed and left out.
pub fn note(setup: &Setup) -> Option<String> {
    setup.has_share_group().then(|| {
        format!(
            "The test gave the share group {}, which are not Kafka's defaults. It injected no error codes into the \
             group's requests.",
            GROUP_CONFIG.join(" and ")
        )
    })
}

/// Adds the brokers' settings.
pub(super) fn configure(document: &mut Value) {
    let config = json!({
        "share.coordinator.state.topic.num.partitions": 3,
        "group.share.session.timeout.ms": SESSION_MS,
        "group.share.min.session.timeout.ms": SESSION_MS,
        "group.share.heartbeat.interval.ms": HEARTBEAT_MS,
        "group.share.min.heartbeat.interval.ms": HEARTBEAT_MS,
    });
    extend(&mut document["cluster"]["config"], config);
}

impl FaultWriter<'_> {
    /// These steps must precede the program's start.
    pub(super) fn configure_share_groups(&mut self) {
        let tool = format!("kafka-configs --bootstrap-server {}:9092", BROKERS[0]);
        let config = GROUP_CONFIG.join(",");
        for group in &self.setup.observed.share_groups {
            let entity = format!("--entity-type groups --entity-name {}", shell_quote(group));
            self.push(Action::Command(ToolRun::new(format!(
                "{tool} --alter {entity} --add-config {config}"
            ))));
        }
    }
}
