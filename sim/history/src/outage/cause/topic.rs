//! Why a topic or a partition does not exist.

use std::sync::Arc;

use account::{CauseKind, Setting};
use broker_core::coordinator::{GROUP_TOPIC, TRANSACTION_TOPIC};
use wire::{ApiKey, ErrorCode};
use world::ProcId;

use super::{Chain, Diagnosis};
use crate::run::Invocation;

const AUTO_CREATE: &str = "auto.create.topics.enable";

impl Diagnosis<'_> {
    /// Explains a topic or a partition that does not exist.
    pub(super) fn missing(&self, topic: &str, partition: Option<i32>) -> Chain {
        let (name, count) = (self.qualify(topic), self.partition_count(topic));
        if let Some(partition) = partition.filter(|_| count > 0) {
            let chain =
                Chain::new(CauseKind::NoPartition, format!("topic {name} has no partition {partition}"));
            return match self.recreated(topic) {
                Some(reason) => chain.because(reason),
                None => chain.setting(Setting::new("partitions", count)),
            };
        }
        let chain = Chain::new(CauseKind::NoTopic, format!("topic {name} does not exist"));
        if let Some(step) = self.deletion(topic) {
            return chain.because(step);
        }
        if self.scenario.topics.iter().any(|declared| declared.name == topic) {
            // The event of a deletion is lost if the controller fails at that moment.
            let command = || self.command_on(ApiKey::DeleteTopics, topic);
            return chain.because_of(self.replaced_controllers().or_else(command));
        }
        let replicas = match topic {
            GROUP_TOPIC => "offsets.topic.replication.factor",
            TRANSACTION_TOPIC => "transaction.state.log.replication.factor",
            _ if self.node_value(None, AUTO_CREATE) == Some("false") => {
                return chain.setting(self.node_setting(None, AUTO_CREATE));
            }
            _ => "default.replication.factor",
        };
        chain.perhaps_because(self.not_created(replicas))
    }

    /// Explains why brokers cannot create a topic whose replication factor is the setting `replicas`.
    fn not_created(&self, replicas: &str) -> Option<Chain> {
        let (setting, brokers) = (self.node_setting(None, replicas), self.scenario.cluster.brokers());
        let needed = setting.number().unwrap_or(1);
        let absent: Vec<Chain> = brokers.iter().filter_map(|id| self.not_eligible(*id)).collect();
        let available = brokers.len() - absent.len();
        if available < needed {
            let text = format!("it needs {needed} brokers to be created, and the cluster has {available}");
            let reason = Chain::new(CauseKind::TooFewBrokers, text).setting(setting);
            return Some(reason.perhaps_because(Chain::gravest(absent).filter(|_| brokers.len() >= needed)));
        }
        self.lost_metadata()
            .or_else(|| self.brokers().find_map(|broker| self.no_controller_for(broker)))
            .or_else(|| self.lost_controller_request())
    }

    /// Returns the command that has deleted a topic, if it ever was deleted.
    pub(super) fn deletion(&self, topic: &str) -> Option<Chain> {
        let at = *self.history.deleted_topics.get(&(self.scenario.cluster.id, Arc::from(topic)))?.last()?;
        // The command may have a regular expression instead of the name.
        let deletes = |command: Invocation<'_>| command.has_sent(ApiKey::DeleteTopics);
        self.command_where(at, |it| deletes(it) && it.names(topic))
            .or_else(|| self.command_where(at, deletes))
    }

    /// Explains a topic that exists, but has replaced another one of its name.
    pub(super) fn recreated(&self, topic: &str) -> Option<Chain> {
        let (deletion, count) = (self.deletion(topic)?, self.partition_count(topic));
        let partitions = if count == 1 { "1 partition".to_owned() } else { format!("{count} partitions") };
        let text = format!("topic {} was deleted, and created again with {partitions}", self.qualify(topic));
        let setting = self.node_setting(None, AUTO_CREATE);
        let follows_deletion = |it: Chain| it.step_order().is_none_or(|it| Some(it) > deletion.step_order());
        let is_automatic = self.node_value(None, AUTO_CREATE) == Some("true")
            && !self.command_on(ApiKey::CreateTopics, topic).is_some_and(follows_deletion);
        let chain = match is_automatic {
            true => Chain::new(CauseKind::Recreated, format!("{text} when a client asked for it"))
                .setting(setting),
            false => Chain::new(CauseKind::Recreated, text),
        };
        Some(chain.about(topic).because(deletion))
    }

    /// Explains a client whose commits are refused, and retried, because they name a partition that no longer exists.
    pub(super) fn commit_for_deleted_topic(&self, proc: ProcId) -> Option<Chain> {
        self.recent_refusal(proc).filter(|seen| {
            matches!(seen.error, ErrorCode::UNKNOWN_TOPIC_OR_PARTITION | ErrorCode::UNKNOWN_TOPIC_ID)
        })?;
        let consumer = self.world.client(proc)?.consumer()?;
        if let Some(at) = consumer.assignment().find(|at| self.partition_state(at).is_none()) {
            return Some(self.missing(&at.topic, Some(at.partition)));
        }
        // The partition may have been revoked since the commit began.
        let topics = || consumer.metadata().topics().iter().map(|topic| &*topic.name);
        let deleted =
            topics().find(|topic| self.partition_count(topic) == 0 && self.deletion(topic).is_some());
        deleted
            .map(|topic| self.missing(topic, None))
            .or_else(|| topics().find_map(|topic| self.recreated(topic)))
    }
}
