//! The state of a transaction, of its coordinator, and of its producer's calls.

use account::{CauseKind, Setting};
use broker_core::coordinator::TRANSACTION_TOPIC;
use broker_core::coordinator::transaction::TransactionState;
use client::workload::ProducerCall;
use client::{Process, TopicPartition};
use scenario::ClientKind;
use wire::ApiKey;
use wire::sans_io::Nanos;
use world::{ProcId, SimTime};

use super::connection::Connections;
use super::{Chain, Inspector, span};
use crate::run::NodeTraffic;

/// A client that has committed a transaction this recently is not held up in its next one.
const STEADY: Nanos = Nanos::from_millis(750);

impl Inspector<'_> {
    fn transaction_coordinator(&self, id: &str) -> Option<ProcId> {
        self.leader_of(&self.coordinator_partition(TRANSACTION_TOPIC, id))
    }

    fn transaction_state(&self, id: &str) -> Option<TransactionState> {
        let mut all = self.world.node(self.transaction_coordinator(id)?)?.transactions()?.transactions();
        all.find(|(known, _)| ***known == *id).map(|(_, state)| state)
    }

    fn partitions_in_transaction(&self, id: &str) -> Option<Vec<TopicPartition>> {
        let transactions = self.world.node(self.transaction_coordinator(id)?)?.transactions()?;
        Some(transactions.partitions_of(id).to_vec())
    }

    /// Describes a transactional id whose coordinator is missing, cannot write, or waits for its markers.
    fn stuck_coordinator(&self, id: &str) -> Option<Chain> {
        let at = self.coordinator_partition(TRANSACTION_TOPIC, id);
        if let Some(reason) = self.coordinator_not_committing(&at) {
            let text = format!("the transactional id {id} has no coordinator that can store its state");
            return Some(Chain::new(CauseKind::NoTransactionCoordinator, text).because(reason));
        }

        let state = self.transaction_state(id)?;
        if !matches!(state, TransactionState::PrepareCommit | TransactionState::PrepareAbort) {
            return None;
        }
        let coordinator = self.transaction_coordinator(id)?;
        let reason = self.partitions_in_transaction(id)?.iter().find_map(|at| {
            (self.not_committing(at))
                .or_else(|| self.unreachable_for(coordinator, self.leader_of(at)?, NodeTraffic::Markers))
        });
        let text =
            format!("the transaction of {id} is in {}, and its markers are not all written", state.name());
        Some(
            Chain::new(CauseKind::Markers, text)
                .because(reason.or_else(|| self.no_controller_for(coordinator))),
        )
    }

    /// Describes what keeps a producer's requests to its transaction coordinator from succeeding.
    pub(super) fn no_transaction_coordinator(&self, client: &Connections<'_>, id: &str) -> Option<Chain> {
        self.stuck_coordinator(id).or_else(|| {
            let coordinator = self.transaction_coordinator(id)?;
            let at = self.coordinator_partition(TRANSACTION_TOPIC, id);
            let is_asked = |node, has_request| has_request || self.node_proc(node) == Some(coordinator);
            let asked = || client.all.iter().filter(|it| is_asked(it.node, it.oldest_request.is_some()));

            let waiting = Chain::latest(asked().filter_map(|connection| self.waiting_on(client, connection)));
            let former =
                |it| self.former_leader(&at, self.node_behind(client.proc, it)?, "transaction coordinator");
            (waiting.clone().filter(Chain::has_reason))
                .or_else(|| asked().find_map(former))
                .or_else(|| self.unverified(client, id))
                .or_else(|| self.behind_offset_commit(client))
                .or(waiting)
        })
    }

    /// Describes a request that its broker holds until the transaction's coordinator has verified it.
    pub(super) fn unverified(&self, client: &Connections<'_>, id: &str) -> Option<Chain> {
        let coordinator = self.transaction_coordinator(id)?;
        client.all.iter().find_map(|connection| {
            let api = connection
                .oldest_request
                .filter(|api| matches!(api, ApiKey::Produce | ApiKey::TxnOffsetCommit))?;
            let broker = self.node_behind(client.proc, connection).filter(|broker| *broker != coordinator)?;
            let reason = (self.not_serving(coordinator))
                .or_else(|| self.unreachable_for(broker, coordinator, NodeTraffic::Verification))
                .or_else(|| self.delayed_frame(broker, coordinator))?;

            let name = self.name(broker);
            let text = format!(
                "{name} holds the {api} request until {} has verified its transaction",
                self.name(coordinator)
            );
            Some(Chain::new(CauseKind::Unverified, text).about(name).because(reason))
        })
    }

    /// Describes requests that wait behind TxnOffsetCommit. A broker handles one request of a connection at a time.
    fn behind_offset_commit(&self, client: &Connections<'_>) -> Option<Chain> {
        client.all.iter().find(|it| it.oldest_request == Some(ApiKey::TxnOffsetCommit))?;
        let group = self.world.client(client.proc)?.consumer()?.config().group.as_deref()?;
        let reason = self.no_group_coordinator(group)?;

        let name = self.name(client.proc);
        let text = format!("{name} waits for the response to its TxnOffsetCommit request");
        Some(Chain::new(CauseKind::OffsetCommit, text).about(name).because(reason))
    }

    /// Describes a transactional client that waits in a call of its producer, or keeps aborting.
    pub(super) fn blocked_in_transaction(&self, proc: ProcId, since: SimTime) -> Option<Chain> {
        let Process::Transactional(process) = self.world.client(proc)? else { return None };
        let past = self.past(proc);
        if past.committed.is_some_and(|last| self.now.since(last.at) <= STEADY) {
            return None;
        }

        let name = self.name(proc);
        let producer = process.producer();
        let has_failed = past.failed_batch.as_ref().is_some_and(|failed| failed.at >= since);
        let batch = (producer.oldest_batch().map(|(created, at)| (SimTime(created.0), Some(at))))
            .or(producer.blocked_since().map(|at| (SimTime(at.0), None)))
            .or(has_failed.then_some((since, None)));
        let sending =
            batch.map(|wait| self.producer_wait(proc, Some(producer), wait)).filter(|it| !it.is_unknown());
        let Some(call) = process.blocking_call() else {
            let reason = sending.filter(|_| has_failed || producer.is_blocked())?;
            let text = format!("{name} does not get its transaction through");
            return Some(Chain::new(CauseKind::TransactionFails, text).about(name).because(reason));
        };

        let client = Connections::of_producer(proc, producer);
        let id = producer.config().transactional_id.as_deref()?;
        let group = process.consumer().config().group.as_deref();
        let group = group.filter(|_| call == ProducerCall::SendOffsetsToTransaction);
        let reason = (group.and_then(|_| self.commit_for_deleted_topic(proc)))
            .or(sending)
            .or_else(|| self.intercepted(proc, since))
            .or_else(|| self.throttled(&client))
            .or_else(|| self.no_transaction_coordinator(&client, id))
            .or_else(|| self.no_coordinator_for(proc, group?, since))
            .or_else(|| self.pausing(proc, &[client.backoff]))
            .or_else(|| (call == ProducerCall::InitTransactions).then(|| self.no_producer_id(&client)))
            .or_else(|| self.uninformed(&client))
            .or_else(|| self.aborts_everything(proc))
            .or_else(|| self.transaction_pace(proc));
        Some(
            Chain::new(CauseKind::TransactionCall, format!("{name} waits in {call}"))
                .about(name)
                .because(reason),
        )
    }

    fn aborts_everything(&self, proc: ProcId) -> Option<Chain> {
        matches!(self.client_of(proc)?.kind, ClientKind::Transactional { abort_every: 1, .. }).then(|| {
            let text = format!("{} aborts every transaction", self.name(proc));
            Chain::new(CauseKind::Aborts, text).setting(Setting::new("abort_every", "1"))
        })
    }

    /// Describes the oldest open transaction of a partition, which is where its last stable offset stands.
    pub(super) fn open_transaction(&self, at: &TopicPartition) -> Option<Chain> {
        let (offset, producer_id) = self.replica(self.leader_of(at)?, at)?.log?.open_transactions().min()?;
        let id = self.history.transactional_ids.get(&(self.scenario.cluster.id, producer_id));
        let owner = id.map_or_else(|| format!("producer id {producer_id}"), ToString::to_string);

        let partition = self.partition_name(at);
        let text = format!(
            "the open transaction of {owner} holds the last stable offset of {partition} at {offset}"
        );
        Some(Chain::new(CauseKind::OpenTransaction, text).because(id.and_then(|id| self.not_ending(id, at))))
    }

    /// Describes what keeps a transaction from ending.
    fn not_ending(&self, id: &str, at: &TopicPartition) -> Option<Chain> {
        if let Some(chain) = self.stuck_coordinator(id) {
            return Some(chain);
        }
        if self.transaction_state(id) != Some(TransactionState::Ongoing) {
            let text = "its coordinator does not know it as open, so nothing will end it";
            let verification =
                self.node_setting(self.leader_of(at), "transaction.partition.verification.enable");
            let chain = Chain::new(CauseKind::HangingTransaction, text);
            return Some(if verification.is("false") { chain.setting(verification) } else { chain });
        }

        let users =
            self.history.processes().filter_map(|(proc, past)| Some((proc, past.transaction.as_ref()?)));
        let user =
            users.filter(|(_, (known, _))| **known == *id).map(|(proc, (_, began))| (*began, proc)).max();
        let uncommitted =
            || self.partitions_in_transaction(id)?.iter().find_map(|at| self.not_committing(at));
        let Some((began, proc)) = user.or_else(|| Some((self.now, self.world.proc(id)?))) else {
            return uncommitted();
        };

        let until_timeout = |kind, text: &str| {
            let timeout = self.client_setting(proc, "transaction.timeout.ms");
            Chain::new(kind, text).about(self.name(proc)).setting(timeout)
        };
        let has_restarted = self.past(proc).start.is_some_and(|(at, _)| at > began);
        let restarted = || self.since_its_end(proc, CauseKind::Starting, "has started again since it began");
        if let Some(gone) = self.not_running(proc).or_else(|| has_restarted.then(restarted)) {
            let text =
                "the coordinator aborts it only when it has timed out, or a producer with the same id starts";
            return Some(until_timeout(CauseKind::TransactionTimeout, text).because(gone));
        }

        let text = "its producer has no transaction open, so only its next one or the timeout ends it";
        (self.not_polling(proc, began))
            .or_else(uncommitted)
            .or_else(|| {
                self.is_between_transactions(proc)
                    .then(|| until_timeout(CauseKind::ForgottenTransaction, text))
            })
            .or_else(|| self.transaction_pace(proc))
    }

    fn is_between_transactions(&self, proc: ProcId) -> bool {
        let Some(Process::Transactional(process)) = self.world.client(proc) else { return false };
        process.blocking_call().is_none() && process.records_in_work().is_none()
    }

    /// Describes a producer whose epoch is no longer the current one.
    pub(super) fn fenced(&self, proc: ProcId) -> Option<Chain> {
        let name = self.name(proc);
        let past = self.past(proc);
        let (_, began) = past.transaction.as_ref()?;

        let id_of = |proc| self.client_value(proc, "transactional.id").unwrap_or(self.name(proc));
        let mut others = self.world.procs().filter(|it| *it != proc && self.world.client(*it).is_some());
        if let Some(rival) = others.find(|other| id_of(*other) == id_of(proc)) {
            let text = format!("{} has taken over its transactional id", self.name(rival));
            let id = Setting::new("transactional.id", id_of(proc));
            return Some(Chain::new(CauseKind::SameTransactionalId, text).about(name).setting(id));
        }

        // The client may have begun its next transaction since the batch failed.
        let failed = past.failed_transaction.clone().filter(|failed| self.is_recent(*failed.end()));
        let (began, ended) = failed.unwrap_or(*began..=self.now).into_inner();
        let timeout = self.client_setting(proc, "transaction.timeout.ms");
        (ended.since(began) >= Nanos::from_millis(timeout.number()?)).then(|| {
            let text =
                format!("its transaction was open for {}, and has timed out", span(ended.since(began)));
            Chain::new(CauseKind::TransactionTimedOut, text).about(name).setting(timeout)
        })
    }
}
