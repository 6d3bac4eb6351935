//! Why a process has ended with an error of its own, or is rejected whatever it does.

use account::{CauseKind, Setting};
use broker_core::coordinator::GROUP_TOPIC;
use client::{ReportedError, TopicPartition};
use scenario::{Client, ClientKind};
use wire::sans_io::Nanos;
use wire::{ApiKey, ErrorCode};
use world::{ProcId, SimTime};

use super::{Chain, Diagnosis, RECENT};
use crate::run::{Failure, HARMFUL_DELAY, NodeTraffic, before};

impl Diagnosis<'_> {
    /// Explains a failure, right after it has happened.
    pub fn failure(&self, proc: ProcId, failure: &Failure) -> Chain {
        let (name, message) =
            (self.name(proc), scenario::secrets::hide(failure.message.trim_end_matches('.')));
        if self.cluster.nodes.values().any(|node| *node == proc) {
            return Chain::new(CauseKind::Halted, format!("{name} has halted: {message}"))
                .about(name)
                .because_of(self.halt(proc));
        }
        if let Some(client) =
            self.client_of(proc).filter(|client| matches!(client.kind, ClientKind::Mirror(_)))
        {
            let reason = self.mirror_failure(proc, client, failure);
            return Chain::new(CauseKind::TaskFailed, format!("in {name}, {message}"))
                .about(name)
                .because_of(reason);
        }
        let call = self.blocked_since(proc, self.ago(RECENT));
        let reason = match failure.error {
            Some(ReportedError::Code(ErrorCode::REQUEST_TIMED_OUT)) if call.is_some() => call,
            Some(ReportedError::FatalRecord) => Some(self.fatal_record(proc)),
            Some(ReportedError::Code(error)) => {
                self.fatal_error(proc, self.wrapped_error(proc, error)).or(call)
            }
            None => self.brokers().find_map(|node| self.unresolved(proc, node)),
        };
        Chain::new(CauseKind::Crashed, format!("{name} has ended with an error: {message}"))
            .about(name)
            .because_of(reason)
    }

    /// Explains a call in which a client's application was held up at some time since `since`.
    pub(super) fn blocked_since(&self, proc: ProcId, since: SimTime) -> Option<Chain> {
        self.past(proc).blocked.as_ref().filter(|(at, _)| *at >= since).map(|(_, chain)| chain.clone())
    }

    /// Like [`Diagnosis::blocked_since`], as the reason for a timeout. If its fault has closely followed another one, only
    /// a proof can tell which of them was needed, so the chain is unexplained.
    pub(super) fn blocked_by_one_fault(&self, proc: ProcId, since: SimTime) -> Option<Chain> {
        /// With the default session, the cluster has dealt with an older fault.
        const CLOSELY: Nanos = Nanos::from_secs(10);

        let chain = self.blocked_since(proc, since)?;
        let Some(at) = chain.step_time() else { return Some(chain) };

        let pairs = self.brokers().chain([proc]).flat_map(|from| self.brokers().map(move |to| (from, to)));
        let mut faults =
            pairs.flat_map(|(from, to)| self.history.faults_on_traffic(from, to, NodeTraffic::Any));
        let earlier = before(at, CLOSELY)..before(at, HARMFUL_DELAY);
        let has_rival =
            faults.any(|it| earlier.contains(&it.from) && it.overlaps(&(at..=at)) && it.is_harmful());
        Some(if has_rival { Chain::unknown() } else { chain })
    }

    /// Returns the error of a batch if a later call of its producer has failed with a mere `KafkaException`.
    fn wrapped_error(&self, proc: ProcId, error: ErrorCode) -> ErrorCode {
        let failed = self.past(proc).failed_batch.as_ref().filter(|failed| failed.at >= self.ago(RECENT));
        failed.filter(|_| error == ErrorCode::UNKNOWN_SERVER_ERROR).map_or(error, |failed| failed.error)
    }

    /// Explains the failure of a mirror's task by the clusters that it copies between.
    fn mirror_failure(&self, proc: ProcId, client: &Client, failure: &Failure) -> Option<Chain> {
        let Some(ReportedError::Code(error)) = failure.error else { return None };
        if error == ErrorCode::MESSAGE_TOO_LARGE {
            // Kafka's producer names its own limit in the exception.
            let own =
                ["max.request.size", "buffer.memory"].into_iter().find(|name| failure.message.contains(name));
            let text = "the task stops at the first record that it cannot write".to_owned();
            return Some(
                Chain::new(CauseKind::MirrorTooLarge, text)
                    .setting(Setting::named(own.unwrap_or("max.message.bytes"))),
            );
        }
        // A task gives up after the delivery timeout of its producer, at the latest.
        let since = self.ago(Nanos::from_secs(120));
        let clusters = || client.clusters.iter().map(|id| Diagnosis::new(self.sources, *id));
        let faults = clusters().filter_map(|it| {
            let absent = it.brokers().filter_map(|node| it.not_serving(node));
            Chain::gravest(it.out_of_touch(proc, it.brokers(), since).into_iter().chain(absent))
        });
        // A former coordinator does not know the task's transaction.
        let moved = || Chain::gravest(clusters().filter_map(|it| it.transaction_coordinator_change(since)));
        (error.is_denial().then(|| self.denied(proc)))
            .or_else(|| (error == ErrorCode::INVALID_TXN_STATE).then(moved).flatten())
            .or_else(|| Chain::gravest(faults.chain(self.interrupted_since(proc, since))))
    }

    fn halt(&self, proc: ProcId) -> Option<Chain> {
        let past = self.past(proc);
        let started = past.start.map_or(SimTime::ZERO, |(at, _)| at);
        let has_registered = self.image().zip(past.node).is_some_and(|(image, (_, id))| image.is_active(id));
        let registration = || {
            let text = "it gives up when it cannot register in time".to_owned();
            let setting = self.node_setting(None, "initial.broker.registration.timeout.ms");
            let reason = self.no_quorum().or_else(|| self.unreachable(proc, self.quorum_leader()?))?;
            Some(Chain::new(CauseKind::RegistrationTimeout, text).setting(setting).because(reason))
        };
        let has_fault = self.history.faults_of(proc).any(|it| it.breaks_disk() && it.until.is_none());
        (self.offline_dir(proc))
            .or_else(|| self.broken_disk(proc).filter(|_| has_fault))
            .or_else(|| self.full_disk(proc))
            .or_else(|| registration().filter(|_| !has_registered && self.brokers().any(|it| it == proc)))
            .or_else(|| self.changed_settings(proc))
            .or_else(|| {
                Chain::gravest(
                    [self.replaced_disk(proc), self.broken_disk(proc), self.lost_metadata()]
                        .into_iter()
                        .flatten(),
                )
            })
            .or_else(|| {
                self.replaced_controllers()
                    .filter(|_| self.controllers().all(|it| self.past(it).new_disk().is_some()))
            })
            .or_else(|| self.disturbed_controller_link(proc, started).filter(|_| !has_registered))
    }

    /// Explains the error with which a client of the scenario has ended.
    fn fatal_error(&self, proc: ProcId, error: ErrorCode) -> Option<Chain> {
        let Some(client) = self.client_of(proc) else { return self.rejection(proc, error) };
        let past = self.past(proc);
        let (group, topics): (_, Vec<&String>) = match &client.kind {
            ClientKind::Consumer { group, topics, partitions, .. } => {
                (group.as_deref(), topics.iter().chain(partitions.iter().map(|(topic, _)| topic)).collect())
            }
            ClientKind::Transactional { group, from, .. } => (Some(group.as_str()), vec![from]),
            _ => (None, Vec::new()),
        };
        let partitions = || topics.iter().flat_map(|topic| self.partitions_of(topic));
        let is_transactional = matches!(client.kind, ClientKind::Transactional { .. });
        // Only `commitSync` throws an exception because the group has rebalanced.
        let is_of_rebalance = !is_transactional && error != ErrorCode::REQUEST_TIMED_OUT;
        let rebalance = || {
            self.lost_membership(proc, group?, error)
                .or_else(|| self.rebalance_trigger(group.filter(|_| is_of_rebalance)?, self.aftermath()))
        };
        let reset = || self.client_setting(proc, "auto.offset.reset");
        let since = self.ago(self.client_duration(proc, "default.api.timeout.ms").unwrap_or(Nanos::ZERO));
        match error {
            ErrorCode::OFFSET_OUT_OF_RANGE => {
                let chain = Chain::new(
                    CauseKind::NoReset,
                    "it does not reset a position that is out of range".to_owned(),
                );
                let absence = self.last_start(proc).and(self.step_if(past.previous_end()));
                let reason = partitions().find_map(|at| self.out_of_range(&at, None, absence.as_ref()));
                Some(chain.about(self.name(proc)).setting(reset()).perhaps_because(reason))
            }
            ErrorCode::UNKNOWN_TOPIC_OR_PARTITION | ErrorCode::UNKNOWN_TOPIC_ID => {
                Chain::gravest(topics.iter().filter_map(|topic| {
                    if self.partition_count(topic) == 0 {
                        Some(self.missing(topic, None))
                    } else {
                        self.recreated(topic)
                    }
                }))
            }
            ErrorCode::CORRUPT_MESSAGE => partitions().find_map(|at| self.broken_disk(self.leader_of(&at)?)),
            _ => (self.injected(proc, error))
                .or_else(|| self.rejection(proc, error).filter(Chain::is_explained))
                .or_else(|| self.just_intercepted(proc))
                .or_else(|| self.rejection(proc, error))
                .or_else(|| {
                    self.refusal(proc, past.failed_batch.as_ref().filter(|failed| failed.error == error)?)
                })
                .or_else(|| {
                    (is_transactional && error == ErrorCode::UNKNOWN_SERVER_ERROR)
                        .then(|| self.fenced(proc))?
                })
                .or_else(|| self.exceeded_poll_interval(proc, self.now))
                .or_else(rebalance)
                .or_else(|| self.timed_out(proc, group, since))
                .or_else(|| self.foreign_group(proc, group?))
                .or_else(|| {
                    let text = "it has no offset to start from".to_owned();
                    (self.client_value(proc, "auto.offset.reset") == Some("none"))
                        .then(|| Chain::new(CauseKind::NoReset, text).about(self.name(proc)).setting(reset()))
                }),
        }
    }

    fn just_intercepted(&self, proc: ProcId) -> Option<Chain> {
        self.intercepted(proc, self.ago(Nanos::from_secs(1)))
    }

    fn fatal_record(&self, proc: ProcId) -> Chain {
        self.just_intercepted(proc).unwrap_or_else(|| {
            let text = "that record is fatal for it, and is read again after each start".to_owned();
            Chain::new(CauseKind::FatalRecord, text).about(self.name(proc)).setting(Setting::named("poison"))
        })
    }

    /// Explains a client that has given up waiting for one of its coordinators.
    fn timed_out(&self, proc: ProcId, group: Option<&str>, since: SimTime) -> Option<Chain> {
        let is_transactional = matches!(self.client_of(proc)?.kind, ClientKind::Transactional { .. });
        let id = self.client_value(proc, "transactional.id").unwrap_or(self.name(proc));
        let failed = self.past(proc).failed_batch.as_ref().filter(|failed| failed.at >= since);
        let coordinator =
            group.and_then(|group| self.leader_of(&self.coordinator_partition(GROUP_TOPIC, group)));
        (is_transactional
            .then(|| self.coordinator_cannot_write(id).or_else(|| self.unwritten_markers(id)))
            .flatten())
        .or_else(|| self.no_coordinator_for(proc, group?, since))
        .or_else(|| {
            self.not_committing(&TopicPartition {
                topic: failed?.topic.clone(),
                partition: failed?.partition?,
            })
        })
        .or_else(|| self.unreachable(proc, coordinator?))
        .or_else(|| Chain::gravest(self.brokers().filter_map(|node| self.cut(proc, node))))
        .or_else(|| self.disturbed_since(proc, coordinator?, since))
    }

    /// Explains an error that depends on who the client is or how it is configured.
    pub(super) fn rejection(&self, proc: ProcId, error: ErrorCode) -> Option<Chain> {
        let name = self.name(proc);
        let own = |kind, text: &str, setting| {
            Chain::new(kind, text.to_owned()).about(name).setting(self.client_setting(proc, setting))
        };
        let of_nodes = |kind, text: &str, setting| {
            self.decided_by(
                Chain::new(kind, text.to_owned()).about(name),
                self.node_setting(None, setting),
                None,
            )
        };
        Some(match error {
            _ if error.is_denial() => self.denied(proc),
            ErrorCode::SASL_AUTHENTICATION_FAILED
            | ErrorCode::UNSUPPORTED_SASL_MECHANISM
            | ErrorCode::ILLEGAL_SASL_STATE => {
                let chain = Chain::new(
                    CauseKind::Authentication,
                    format!("the brokers do not accept the login of {name}"),
                )
                .about(name);
                let setting = if error == ErrorCode::SASL_AUTHENTICATION_FAILED {
                    Setting::named("password")
                } else {
                    self.client_setting(proc, "sasl.mechanism")
                };
                chain.setting(setting).perhaps_because(self.command(ApiKey::AlterUserScramCredentials))
            }
            ErrorCode::PRODUCER_FENCED
            | ErrorCode::INVALID_PRODUCER_EPOCH
            | ErrorCode::INVALID_TXN_STATE
            | ErrorCode::TRANSACTION_ABORTABLE => {
                return self.fenced(proc);
            }
            ErrorCode::INVALID_PRODUCER_ID_MAPPING => of_nodes(
                CauseKind::IdExpired,
                "its transactional id has expired while it was idle",
                "transactional.id.expiration.ms",
            ),
            ErrorCode::INVALID_TRANSACTION_TIMEOUT => of_nodes(
                CauseKind::TimeoutTooLong,
                "its transaction.timeout.ms is above the brokers' limit",
                "transaction.max.timeout.ms",
            ),
            ErrorCode::GROUP_MAX_SIZE_REACHED if self.uses_consumer_protocol(proc) => {
                of_nodes(CauseKind::GroupFull, "its group is full", "group.consumer.max.size")
            }
            ErrorCode::GROUP_MAX_SIZE_REACHED => {
                of_nodes(CauseKind::GroupFull, "its group is full", "group.max.size")
            }
            ErrorCode::OFFSET_METADATA_TOO_LARGE => {
                of_nodes(CauseKind::CommitTooLarge, "its commit is too large", "offset.metadata.max.bytes")
            }
            ErrorCode::INVALID_SESSION_TIMEOUT => own(
                CauseKind::InvalidSessionTimeout,
                "its session timeout is outside the range that the brokers allow",
                "session.timeout.ms",
            ),
            ErrorCode::FENCED_INSTANCE_ID | ErrorCode::UNRELEASED_INSTANCE_ID => own(
                CauseKind::SameInstanceId,
                "another process has the same instance id",
                "group.instance.id",
            )
            .perhaps_because(
                self.step_if(self.past(proc).previous_end())
                    .filter(|_| error == ErrorCode::UNRELEASED_INSTANCE_ID),
            ),
            ErrorCode::INCONSISTENT_GROUP_PROTOCOL => own(
                CauseKind::OtherAssignor,
                "it has no assignor in common with the other members",
                "partition.assignment.strategy",
            ),
            ErrorCode::UNSUPPORTED_ASSIGNOR => {
                own(CauseKind::OtherAssignor, "the brokers do not have its assignor", "group.remote.assignor")
            }
            ErrorCode::UNSUPPORTED_VERSION if self.uses_consumer_protocol(proc) => {
                own(CauseKind::OtherProtocol, "the brokers do not offer its protocol", "group.protocol")
            }
            _ => return None,
        })
    }

    pub(super) fn denied(&self, proc: ProcId) -> Chain {
        let address = self.world.address(self.world.host_of(proc));
        let denial =
            self.history.denials.iter().rfind(|denial| denial.host.trim_start_matches('/') == address);
        let text = denial.map_or_else(
            || format!("the authorizer denies a request of {}", self.name(proc)),
            ToString::to_string,
        );
        let chain = Chain::new(CauseKind::Denied, text).about(self.name(proc));
        let open_to_all = "allow.everyone.if.no.acl.found";
        let default = self.node_setting(None, open_to_all);
        let added = || {
            let on_resource = denial.and_then(|it| self.command_on(ApiKey::CreateAcls, &it.resource));
            on_resource.or_else(|| self.command(ApiKey::CreateAcls))
        };
        match denial {
            Some(denial) if denial.acl.is_none() && self.node_value(None, open_to_all) == Some("true") => {
                let text =
                    "only a resource without any ACL is open to everyone, and this one has one".to_owned();
                chain.because(Chain::new(CauseKind::FirstAcl, text).setting(default).perhaps_because(added()))
            }
            _ => {
                let has_acls = self.scenario.cluster.security.is_some();
                let is_denied_by_acl = denial.is_some_and(|it| it.acl.is_some());
                let command = if is_denied_by_acl { added() } else { self.command(ApiKey::DeleteAcls) };
                let setting = if has_acls { Setting::named("cluster.security.acls") } else { default };
                chain.setting(setting).perhaps_because(command)
            }
        }
    }
}
