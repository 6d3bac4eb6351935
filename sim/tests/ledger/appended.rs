//! Steps that are appended to a lab, an incident or the run of a mutant remove no violation and lower no count of lost
//! messages.

use std::collections::BTreeSet;

use account::RunReport;
use scenario::ClientKind;
use serde_json::{Value, json};
use sim::runner::{self, Setup};

use crate::draws::{Draw, for_all};

impl Draw {
    fn run_with(&mut self, steps: &[Value]) -> RunReport {
        self.document["steps"].as_array_mut().unwrap().extend_from_slice(steps);
        let options = Setup::of_seed(self.seed).ignoring_failed_expectations();
        runner::run(&self.scenario().unwrap(), &options).unwrap().report
    }

    /// Returns steps after which nothing new happens. A step may well prevent what would have happened after it.
    fn come_to_rest(&self) -> Vec<Value> {
        let mut clients = self.scenario().unwrap().clients.clone();
        clients.sort_by_key(|client| !matches!(client.kind, ClientKind::Producer { .. }));
        let stops = clients.iter().map(|client| json!({ "stop": client.name }));
        stops.chain([json!({ "wait": "20s" })]).collect()
    }

    fn destructive_steps(&mut self, before: &RunReport) -> Vec<Value> {
        let scenario = self.scenario().unwrap();
        let cluster = *self.pick(&scenario.clusters().collect::<Vec<_>>());
        let brokers: Vec<&str> =
            cluster.nodes.iter().filter(|it| it.broker).map(|it| it.name.as_str()).collect();
        let servers = brokers.iter().map(|name| format!("{name}:9092")).collect::<Vec<_>>().join(",");
        let topics =
            before.ledger.accounts.iter().filter_map(|it| it.topic.strip_prefix(&cluster.qualify("")));
        let topics: BTreeSet<&str> = topics.collect();
        let on_topics = |line: &str| -> Vec<Value> {
            let command =
                |topic| json!({ "command": format!("{line} --topic {topic} --bootstrap-server {servers}") });
            topics.iter().map(command).collect()
        };
        let on_brokers =
            |verb: &str| -> Vec<Value> { brokers.iter().map(|name| json!({ verb: name })).collect() };
        let expire = on_topics("kafka-configs --alter --add-config retention.ms=1,cleanup.policy=delete");
        let choices = [
            vec![json!({ "kill": self.pick(&brokers) }), json!({ "wait": "15s" })],
            on_brokers("kill"),
            on_topics("kafka-topics --delete"),
            [expire, vec![json!({ "wait": "310s" })]].concat(),
            [on_brokers("kill"), on_brokers("wipe")].concat(),
        ];
        self.pick(&choices).clone()
    }
}

/// Returns the name and the topic of each finding, and whether it breaks a guarantee. `unseen` is a lack of knowledge.
fn findings(report: &RunReport) -> BTreeSet<(&str, &str, bool)> {
    let known = report.violations.iter().filter(|it| it.name != "unseen");
    known.map(|it| (it.name.as_str(), it.subject.trim_end_matches(char::is_numeric), it.guaranteed)).collect()
}

fn check(draw: &mut Draw) {
    draw.document["limit"] = "1000h".into();
    let before = draw.run_with(&draw.come_to_rest());
    let steps = draw.destructive_steps(&before);
    let after = draw.run_with(&steps);
    let hidden: Vec<_> = findings(&before).difference(&findings(&after)).copied().collect();
    let lowered = before.ledger.accounts.iter().find(|old| {
        let new = after
            .ledger
            .accounts
            .iter()
            .find(|new| (&new.producer, &new.topic) == (&old.producer, &old.topic));
        new.map_or(0, |new| new.balance.lost) < old.balance.lost
    });
    assert!(hidden.is_empty() && lowered.is_none(), "the steps hide {hidden:?} and lower {lowered:?}");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn appended_steps_hide_nothing() {
    for_all(4, check);
}
