//! Authorization of Produce and Fetch, on the fast path and the general path alike.
//!
//! A connection remembers the topics that it may write, and a fetch context the connection for which it was checked.
//! Both hold until the ACLs change. A connection keeps its principal, also when it authenticates again.
//!
//! A request may wait before it reads or appends. A topic id that is unknown when the request arrives is therefore
//! refused here, since the topic could appear in the meantime.

use alloc::string::String;

use wire::acl::{Operation, ResourceType};
use wire::{ErrorCode, Uuid};

use super::append::ProducePartition;
use super::produce::is_transactional;
use super::session::{ContextIx, TopicKey, TopicRef};
use super::{ReplicaManager, find_topic};
use crate::authorizer::Check;
use crate::ctx::Ctx;
use crate::metadata::MetadataImage;
use crate::mutant::Mutant;
use crate::net::{RequestToken, WriteGrants};

/// Number of topics that a connection remembers.
const MAX_GRANTED_TOPICS: usize = 1024;

/// Marks the partitions of a Produce request that are refused, and drops their records.
///
/// If the connection's grants cover the request, its batches are not read here. `start_produce` refuses a
/// transactional batch without a transactional id in any case, as Kafka does even without an authorizer.
#[inline(never)]
pub(super) fn authorize_produce(
    ctx: &mut Ctx<'_>,
    image: &MetadataImage,
    token: RequestToken,
    partitions: &mut [ProducePartition<'_>],
    transactional_id: Option<&str>,
) {
    let is_granted = ctx.net.write_grants(token.conn).is_some_and(|grants| {
        grants.acl_version == image.security.acls.version()
            && (transactional_id.is_none() || transactional_id == grants.transactional_id.as_deref())
            && partitions
                .iter()
                .all(|p| topic_id(image, p.topic).is_some_and(|id| grants.topics.contains(&id)))
    });
    if !is_granted {
        check_produce(ctx, image, token, partitions, transactional_id);
    }
}

#[inline]
fn topic_id(image: &MetadataImage, topic: TopicRef<'_>) -> Option<Uuid> {
    match topic {
        TopicRef::Id(id) => Some(id),
        TopicRef::Name(name) => image.topics.id_of(name),
    }
}

#[cold]
fn check_produce(
    ctx: &mut Ctx<'_>,
    image: &MetadataImage,
    token: RequestToken,
    partitions: &mut [ProducePartition<'_>],
    transactional_id: Option<&str>,
) {
    let Some(mut check) = Check::new(ctx, image, token) else { return };
    let mut grants = ctx.net.write_grants(token.conn).map(core::mem::take).unwrap_or_default();
    let acl_version = image.security.acls.version();
    if grants.acl_version != acl_version || grants.topics.len() >= MAX_GRANTED_TOPICS {
        grants = WriteGrants { acl_version, ..WriteGrants::default() };
    }
    let mut is_transaction_denied = false;
    if partitions.iter().any(|p| p.records.is_some_and(is_transactional)) {
        let granted =
            transactional_id.filter(|id| check.allows(Operation::Write, ResourceType::TransactionalId, id));
        is_transaction_denied = granted.is_none();
        grants.transactional_id = granted.map(String::from);
    }
    for partition in partitions {
        partition.refusal = match is_transaction_denied {
            true => ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
            false => topic_refusal(&mut check, Operation::Write, partition.topic),
        };
        if partition.refusal.is_error() {
            partition.records = None;
        } else if let Some(id) = topic_id(image, partition.topic) {
            grants.topics.insert(id);
        }
    }
    if let Some(remembered) = ctx.net.write_grants(token.conn) {
        *remembered = grants;
    }
    check.finish(ctx);
}

/// Returns NONE if the operation is allowed.
fn topic_refusal(check: &mut Check<'_>, operation: Operation, topic: TopicRef<'_>) -> ErrorCode {
    let image = check.image;
    let name = match (topic, find_topic(image, topic)) {
        (TopicRef::Name(name), _) => name,
        (TopicRef::Id(_), Some(topic)) => &topic.name,
        (TopicRef::Id(_), None) => return ErrorCode::UNKNOWN_TOPIC_ID,
    };
    if check.allows_on_topic(operation, name) {
        ErrorCode::NONE
    } else {
        ErrorCode::TOPIC_AUTHORIZATION_FAILED
    }
}

impl ReplicaManager {
    /// Marks the partitions of a fetch context that are refused, including those that the request does not name.
    #[inline(always)]
    pub(super) fn authorize_fetch(
        &mut self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        token: RequestToken,
        context_ix: ContextIx,
    ) {
        let checked_for = self.fetch_contexts.get(context_ix).checked_for;
        if checked_for != Some((token.conn, image.security.acls.version()))
            && !(checked_for.is_some() && ctx.config.mutants.has(Mutant::FetchSessionKeepsPermission))
        {
            self.check_fetch(ctx, image, token, context_ix);
        }
    }

    #[cold]
    #[inline(never)]
    fn check_fetch(
        &mut self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        token: RequestToken,
        context_ix: ContextIx,
    ) {
        let Some(mut check) = Check::new(ctx, image, token) else { return };
        // A follower needs no rights on topics. Without ClusterAction it still gets the error of a denied topic.
        let of_follower = self.fetch_contexts.get(context_ix).follower.map(|_| {
            match check.allows_on_cluster(Operation::ClusterAction) {
                true => ErrorCode::NONE,
                false => ErrorCode::TOPIC_AUTHORIZATION_FAILED,
            }
        });
        let mut previous: Option<(TopicKey, ErrorCode)> = None;
        let mut has_unknown_id = false;
        for slot in 0..self.fetch_contexts.get(context_ix).slots() {
            let Some(entry) = self.fetch_contexts.get(context_ix).live_entry(slot) else { continue };
            let refusal = match (of_follower, &previous) {
                (Some(refusal), _) => refusal,
                (None, Some((topic, refusal))) if *topic == entry.topic => *refusal,
                (None, _) => {
                    let refusal = topic_refusal(&mut check, Operation::Read, entry.topic.as_ref());
                    previous = Some((entry.topic.clone(), refusal));
                    refusal
                }
            };
            has_unknown_id |= refusal == ErrorCode::UNKNOWN_TOPIC_ID;
            if refusal != entry.refusal {
                self.set_refusal(context_ix, slot, refusal);
            }
        }
        let checked_for = (!has_unknown_id).then_some((token.conn, image.security.acls.version()));
        self.fetch_contexts.get_mut(context_ix).checked_for = checked_for;
        check.finish(ctx);
    }

    /// Detaches an entry from its partition. Every read must then go through `locate_entry`, which returns the
    /// refusal, and the entry never counts as caught up.
    fn set_refusal(&mut self, context_ix: ContextIx, slot: u32, refusal: ErrorCode) {
        let entry = self.touch(context_ix, slot).entry_mut(slot);
        entry.refusal = refusal;
        if let Some(ix) = entry.partition_ix.take() {
            self.table.get_mut(ix).unwatch(context_ix, slot);
        }
    }
}
