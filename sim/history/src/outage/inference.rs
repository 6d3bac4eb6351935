//! What is known about a client, although no client event can say it.

use std::ops::Range;
use std::sync::Arc;

use client::{SubmittedMessage, TopicPartition};
use scenario::ClusterId;
use world::{ProcId, SimTime};

use super::Outages;
use crate::wait::WaitTrail;

pub enum Inference {
    /// It replaces the process's last subscription in the same group.
    Subscribed(Subscription),
    /// These messages are out of sight, so their waits are forgotten. One that returns is made again.
    Withdrawn(Arc<[SubmittedMessage]>),
    Waited(PastWait),
}

/// What a process wants to read, as a member of one group or on its own.
#[derive(Clone)]
pub struct Subscription {
    pub cluster: ClusterId,
    /// The prefix of topics and groups, if the scenario has several clusters.
    pub cluster_prefix: String,
    pub group: Option<Arc<str>>,
    pub topics: Vec<Arc<str>>,
    /// The partitions that it assigns to itself.
    pub partitions: Vec<TopicPartition>,
    pub reads_committed: bool,
    /// True in a rebalance, when a library may discard what arrives. If it does not, its next Fetch ends the waits.
    pub may_discard: bool,
}

/// A producer's wait that is part of an outage, and that is known only in hindsight.
pub struct PastWait {
    pub partition: TopicPartition,
    pub period: Range<SimTime>,
    /// The change in the outage's number of messages. It is negative for withdrawn messages that return.
    pub messages: i64,
    pub causes: WaitTrail,
}

impl Subscription {
    /// Returns a subscription to nothing.
    pub fn new(cluster: ClusterId, cluster_prefix: String) -> Subscription {
        Subscription {
            cluster,
            cluster_prefix,
            group: None,
            topics: Vec::new(),
            partitions: Vec::new(),
            reads_committed: false,
            may_discard: false,
        }
    }
}

impl Outages {
    pub fn on_inference(&mut self, at: SimTime, proc: ProcId, inference: &Inference) {
        match inference {
            Inference::Subscribed(subscription) => {
                self.detector.readers.on_subscription(at, proc, self.history.name(proc), subscription);
            }
            Inference::Withdrawn(records) => self.detector.writers.of(proc).withdraw(records),
            Inference::Waited(wait) => self.detector.writers.of(proc).add_past_wait(wait),
        }
    }
}
