//! The errors that fail a batch or end a process, each with the limit or the state that it reports.

use account::{CauseKind, Setting};
use client::{ReportedError, TopicPartition};
use scenario::ClientKind;
use wire::ErrorCode;
use world::ProcId;

use super::{Chain, Inspector};
use crate::run::{FailedBatch, Failure};

/// A batch of one record has about this many bytes besides the value.
const BATCH_OVERHEAD: u64 = 100;

impl Inspector<'_> {
    /// Describes a failure, right after it has happened.
    pub fn failure(&self, proc: ProcId, failure: &Failure) -> Chain {
        let name = self.name(proc);
        let message = scenario::secrets::hide(failure.message.trim_end_matches('.'));
        let is_mirror =
            self.client_of(proc).is_some_and(|client| matches!(client.kind, ClientKind::Mirror(_)));

        let (kind, text, reason) = if self.past(proc).node.is_some() {
            (CauseKind::Halted, format!("{name} has halted: {message}"), self.halt(proc))
        } else if is_mirror {
            (CauseKind::TaskFailed, format!("in {name}, {message}"), self.task_error(proc, failure))
        } else {
            (
                CauseKind::Crashed,
                format!("{name} has ended with an error: {message}"),
                self.crash(proc, failure),
            )
        };
        Chain::new(kind, text).about(name).because(reason)
    }

    fn halt(&self, proc: ProcId) -> Option<Chain> {
        let registration = || {
            let (_, id) = self.past(proc).node?;
            let reason = self.no_quorum().or_else(|| self.unreachable(proc, self.quorum_leader()?))?;
            let is_registered = self.image().is_some_and(|image| image.is_active(id));
            (!is_registered && self.brokers().any(|it| it == proc)).then(|| {
                let chain =
                    Chain::new(CauseKind::RegistrationTimeout, "it gives up when it cannot register in time");
                chain
                    .setting(self.node_setting(None, "initial.broker.registration.timeout.ms"))
                    .because(reason)
            })
        };
        (self.offline_dir(proc))
            .or_else(|| self.broken_disk(proc))
            .or_else(registration)
            .or_else(|| self.lost_metadata())
    }

    fn task_error(&self, proc: ProcId, failure: &Failure) -> Option<Chain> {
        let Some(ReportedError::Code(error)) = failure.error else { return None };
        if error != ErrorCode::MESSAGE_TOO_LARGE {
            return error.is_denial().then(|| self.denied(proc));
        }

        // Kafka's producer names its own limit in the exception.
        let own =
            ["max.request.size", "buffer.memory"].into_iter().find(|name| failure.message.contains(name));
        let chain =
            Chain::new(CauseKind::MirrorTooLarge, "the task stops at the first record that it cannot write");
        Some(chain.setting(Setting::named(own.unwrap_or("max.message.bytes"))))
    }

    fn crash(&self, proc: ProcId, failure: &Failure) -> Option<Chain> {
        let past = self.past(proc);
        let call =
            past.blocked.as_ref().filter(|(at, _)| self.is_recent(*at)).map(|(_, chain)| chain.clone());
        let failed = past.failed_batch.as_ref().filter(|failed| self.is_recent(failed.at));

        match failure.error {
            None => self.brokers().find_map(|node| self.unresolved(proc, node)),
            Some(ReportedError::FatalRecord) => self.intercepted(proc, self.now).or_else(|| {
                let text = "that record is fatal for it, and is read again after each start";
                Some(
                    Chain::new(CauseKind::FatalRecord, text)
                        .about(self.name(proc))
                        .setting(Setting::named("poison")),
                )
            }),
            Some(ReportedError::Code(ErrorCode::REQUEST_TIMED_OUT)) if call.is_some() => call,
            Some(ReportedError::Code(error)) => (failed.and_then(|failed| self.own_error(proc, failed)))
                .or_else(|| self.fatal_error(proc, error))
                .or(call),
        }
    }

    /// Describes the state that a client has found when it ended with an error.
    fn fatal_error(&self, proc: ProcId, error: ErrorCode) -> Option<Chain> {
        let (group, topics): (_, Vec<&String>) = match self.client_of(proc).map(|client| &client.kind) {
            Some(ClientKind::Consumer { group, topics, partitions, .. }) => {
                (group.as_deref(), topics.iter().chain(partitions.iter().map(|(topic, _)| topic)).collect())
            }
            Some(ClientKind::Transactional { group, from, .. }) => (Some(group.as_str()), vec![from]),
            _ => (None, Vec::new()),
        };
        let no_reset = |text: &str| {
            let setting = self.client_setting(proc, "auto.offset.reset");
            setting
                .is("none")
                .then(|| Chain::new(CauseKind::NoReset, text).about(self.name(proc)).setting(setting))
        };

        match error {
            ErrorCode::OFFSET_OUT_OF_RANGE => {
                let mut partitions = topics.iter().flat_map(|topic| self.partitions_of(topic));
                let reason = partitions.find_map(|at| self.deleted_records(&at, None));
                Some(no_reset("it does not reset a position that is out of range")?.because(reason))
            }
            ErrorCode::UNKNOWN_TOPIC_OR_PARTITION | ErrorCode::UNKNOWN_TOPIC_ID => {
                topics.iter().find_map(|topic| match self.partition_count(topic) {
                    0 => Some(self.missing(topic, None)),
                    _ => self.recreated(topic),
                })
            }
            _ => (self.injected(proc, error))
                .or_else(|| self.rejection(proc, error))
                .or_else(|| (error == ErrorCode::UNKNOWN_SERVER_ERROR).then(|| self.fenced(proc))?)
                .or_else(|| self.exceeded_poll_interval(proc))
                .or_else(|| self.lost_membership(proc, group?))
                .or_else(|| self.no_group_coordinator(group?))
                .or_else(|| self.foreign_group(proc, group?))
                .or_else(|| no_reset("it has no offset to start from")),
        }
    }

    /// Describes an error that an intercept has just given to the client.
    fn injected(&self, proc: ProcId, error: ErrorCode) -> Option<Chain> {
        self.past(proc).hit.filter(|hit| hit.error == Some(error))?;
        self.intercepted(proc, self.now)
    }

    /// Describes a batch that has just failed, if its error reports something of its own. A timeout does not.
    pub fn own_error(&self, proc: ProcId, failed: &FailedBatch) -> Option<Chain> {
        let too_few = || self.below_min_isr(&failed.topic_partition()?);
        (self.injected(proc, failed.error))
            .or_else(|| self.refusal(proc, failed))
            .or_else(|| (failed.error == ErrorCode::NOT_ENOUGH_REPLICAS).then(too_few)?)
    }

    /// Describes an error that a batch gets whatever the state of its partition is.
    pub(super) fn refusal(&self, proc: ProcId, failed: &FailedBatch) -> Option<Chain> {
        let FailedBatch { topic, error, .. } = failed;
        let name = self.name(proc);
        let refuses = |kind, what: &str, setting: Setting| {
            let text = format!("topic {} refuses {what} with {error}", self.qualify(topic));
            Some(Chain::new(kind, text).about(topic).setting(setting))
        };
        let of_topic = |setting| self.topic_setting(topic, setting);

        match *error {
            ErrorCode::MESSAGE_TOO_LARGE if let Some(limit) = self.client_size_limit(proc, failed) => {
                let text = format!("the messages of {name} are larger than it may send");
                Some(Chain::new(CauseKind::RequestTooLarge, text).about(name).setting(limit))
            }
            ErrorCode::MESSAGE_TOO_LARGE => {
                refuses(CauseKind::TooLarge, "batches of this size", of_topic("max.message.bytes"))
            }
            ErrorCode::RECORD_LIST_TOO_LARGE => refuses(
                CauseKind::TooLarge,
                "batches that are larger than a segment",
                of_topic("segment.bytes"),
            ),
            ErrorCode::INVALID_RECORD if of_topic("cleanup.policy").value?.contains("compact") => {
                refuses(CauseKind::NoKey, "messages without a key", of_topic("cleanup.policy"))
            }
            ErrorCode::INVALID_TOPIC_EXCEPTION => {
                refuses(CauseKind::InvalidTopic, "clients", Setting::new("topic", topic))
            }
            ErrorCode::INVALID_TIMESTAMP => {
                let leader = self.leader_of(&TopicPartition::new(&**topic, failed.partition.unwrap_or(0)));
                let (side, limit) = match self.clock_skew(proc) > leader.map_or(0, |it| self.clock_skew(it)) {
                    true => ("ahead of", "message.timestamp.after.max.ms"),
                    false => ("behind", "message.timestamp.before.max.ms"),
                };
                let worst = leader.into_iter().chain([proc]).max_by_key(|it| self.clock_skew(*it).abs())?;
                let what = format!("timestamps that are so far {side} its leader's clock");
                Some(
                    refuses(CauseKind::InvalidTimestamp, &what, of_topic(limit))?
                        .because(self.wrong_clock(worst)),
                )
            }
            ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER | ErrorCode::UNKNOWN_PRODUCER_ID => {
                let partition = self.partition_name(&failed.topic_partition()?);
                let text = format!("{partition} lacks earlier batches of {name}, and responds with {error}");
                Some(Chain::new(CauseKind::LostSequence, text))
            }
            _ => self.rejection(proc, *error),
        }
    }

    /// Returns the producer's own setting that its messages exceed. A broker never sees those, so most have no partition.
    fn client_size_limit(&self, proc: ProcId, failed: &FailedBatch) -> Option<Setting> {
        let size = match self.client_of(proc).map(|client| &client.kind) {
            Some(ClientKind::Producer { size, template: None, .. }) => u64::from(*size),
            _ => 0,
        };
        let limits = ["max.request.size", "buffer.memory"].map(|name| self.client_setting(proc, name));
        let smallest = limits.into_iter().min_by_key(Setting::number::<u64>)?;

        let is_exceeded = smallest.number().is_some_and(|limit: u64| size + BATCH_OVERHEAD > limit);
        (failed.partition.is_none() || is_exceeded).then_some(smallest)
    }

    /// Describes an error that depends on the client's principal or configuration.
    pub(super) fn rejection(&self, proc: ProcId, error: ErrorCode) -> Option<Chain> {
        use CauseKind::*;
        let own = |name| self.client_setting(proc, name);
        let of_nodes = |name| self.node_setting(None, name);
        let is_new_protocol = self.uses_consumer_protocol(proc);

        let (kind, text, setting) = match error {
            _ if error.is_denial() => return Some(self.denied(proc)),
            ErrorCode::PRODUCER_FENCED
            | ErrorCode::INVALID_PRODUCER_EPOCH
            | ErrorCode::INVALID_TXN_STATE
            | ErrorCode::TRANSACTION_ABORTABLE => return self.fenced(proc),
            ErrorCode::SASL_AUTHENTICATION_FAILED => {
                (Authentication, "the brokers do not accept its login", Setting::named("password"))
            }
            ErrorCode::UNSUPPORTED_SASL_MECHANISM | ErrorCode::ILLEGAL_SASL_STATE => {
                (Authentication, "the brokers do not accept its login", own("sasl.mechanism"))
            }
            ErrorCode::INVALID_PRODUCER_ID_MAPPING => {
                (IdExpired, "its transactional id has expired", of_nodes("transactional.id.expiration.ms"))
            }
            ErrorCode::INVALID_TRANSACTION_TIMEOUT => (
                TimeoutTooLong,
                "its transaction.timeout.ms is above the limit",
                of_nodes("transaction.max.timeout.ms"),
            ),
            ErrorCode::GROUP_MAX_SIZE_REACHED if is_new_protocol => {
                (GroupFull, "its group is full", of_nodes("group.consumer.max.size"))
            }
            ErrorCode::GROUP_MAX_SIZE_REACHED => (GroupFull, "its group is full", of_nodes("group.max.size")),
            ErrorCode::OFFSET_METADATA_TOO_LARGE => {
                (CommitTooLarge, "its commit is too large", of_nodes("offset.metadata.max.bytes"))
            }
            ErrorCode::INVALID_SESSION_TIMEOUT => (
                InvalidSessionTimeout,
                "the brokers do not allow its session timeout",
                own("session.timeout.ms"),
            ),
            ErrorCode::FENCED_INSTANCE_ID | ErrorCode::UNRELEASED_INSTANCE_ID => {
                (SameInstanceId, "another member has the same instance id", own("group.instance.id"))
            }
            ErrorCode::INCONSISTENT_GROUP_PROTOCOL => (
                OtherAssignor,
                "it shares no assignor with the other members",
                own("partition.assignment.strategy"),
            ),
            ErrorCode::UNSUPPORTED_ASSIGNOR => {
                (OtherAssignor, "the brokers do not have its assignor", own("group.remote.assignor"))
            }
            ErrorCode::UNSUPPORTED_VERSION if is_new_protocol => {
                (OtherProtocol, "the brokers do not offer its protocol", own("group.protocol"))
            }
            _ => return None,
        };
        Some(Chain::new(kind, text).about(self.name(proc)).setting(setting))
    }

    pub(super) fn denied(&self, proc: ProcId) -> Chain {
        let name = self.name(proc);
        let address = self.world.address(self.world.host_of(proc));
        let denial =
            self.history.denials.iter().rfind(|denial| denial.host.trim_start_matches('/') == address);
        let text =
            denial.map_or_else(|| format!("the authorizer denies a request of {name}"), ToString::to_string);
        let chain = Chain::new(CauseKind::Denied, text).about(name);

        let open_to_all = self.node_setting(None, "allow.everyone.if.no.acl.found");
        if denial.is_some_and(|it| it.acl.is_none()) && open_to_all.is("true") {
            let text = "only a resource without any ACL is open to everyone, and this one has one";
            return chain.because(Chain::new(CauseKind::FirstAcl, text).setting(open_to_all));
        }
        let has_acls = self.scenario.cluster.security.is_some();
        chain.setting(if has_acls { Setting::named("cluster.security.acls") } else { open_to_all })
    }
}
