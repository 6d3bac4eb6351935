//! `AuthorizedAccess`: no request succeeds without a matching ACL.
//!
//! The checker reads the frames that nodes receive and send. It has its own list of what each success needs
//! (`needs`) and its own matcher (`matcher`), and takes from a node only the stored ACLs and the principal of a
//! connection.
//!
//! A change of ACLs takes time to reach a broker. A success is therefore justified by any set of ACLs that the
//! deciding node had between the arrival of the request and its response. For a forwarded request, that node is the
//! active controller. A Produce with `acks=0` has no response, and is not checked.

mod matcher;
mod needs;

use std::collections::VecDeque;

use broker_core::io::{Listener, Output};
use broker_core::metadata::AclImage;
use broker_core::node::Node;
use wire::acl::Operation;
use wire::fast_path::{self, fetch};
use wire::frame::{RequestHeader, ResponseHeader};
use wire::messages::{AnyRequest, AnyResponse, FetchRequest};
use wire::sans_io::ConnId;
use wire::sorted::SortedMap;
use wire::{ApiKey, Message as _, Reader, Rope, Uuid};
use world::{InputFilter, Inspector, ProcId};

use matcher::Subject;
use needs::Need;

/// Number of unanswered requests of a connection that are kept. Those with `acks=0` are never answered.
const MAX_PENDING: usize = 64;

/// Checks the nodes of all clusters that have an authorizer.
#[derive(Clone, Default)]
pub struct AuthorizedAccess {
    nodes: SortedMap<ProcId, NodeState>,
}

#[derive(Clone, Default)]
struct NodeState {
    /// The connections of principals that are not super users.
    connections: SortedMap<ConnId, Connection>,
    /// The cluster's id and the ACLs, if the node was the active controller after its last input.
    as_controller: Option<(String, AclImage)>,
}

#[derive(Clone, Default)]
struct Connection {
    pending: VecDeque<Pending>,
    /// The version of the ACLs for which `allowed` holds.
    acl_version: i64,
    allowed: Vec<(Operation, Uuid)>,
    /// The topics of the fetch session, or `None` if they are not known.
    session: Option<Vec<Uuid>>,
}

/// A request that waits for its response.
#[derive(Clone)]
struct Pending {
    correlation_id: i32,
    frame: Rope,
    /// The cluster's id, if its controller decides.
    forwarded_in: Option<String>,
    /// The ACLs that the deciding node has had since the request arrived.
    acls: Vec<AclImage>,
}

impl Pending {
    fn add_acls(&mut self, acls: &AclImage) {
        if self.acls.last().is_none_or(|last| last.version() != acls.version()) {
            self.acls.push(acls.clone());
        }
    }
}

impl Inspector for AuthorizedAccess {
    fn on_frame(&mut self, proc: ProcId, node: &Node, conn: ConnId, frame: &Rope, filter: &mut InputFilter) {
        let known = self.nodes.get_mut(&proc).and_then(|state| state.connections.get_mut(&conn));
        if known.is_some_and(|connection| connection.is_routine(node, conn, frame)) {
            return;
        }
        // An outbound connection has no peer that sends requests.
        let Some((listener, subject)) = Subject::of(node, conn) else { return filter.ignore(conn) };
        let Ok(header) = RequestHeader::decode(&mut Reader::new(frame)) else { return };
        let is_checked = |key: &ApiKey| {
            !matches!(key, ApiKey::ApiVersions | ApiKey::SaslHandshake | ApiKey::SaslAuthenticate)
        };
        let Some(key) = header.key().filter(is_checked) else { return };
        if subject.is_super_user() {
            return filter.ignore(conn);
        }
        let is_forwarded = listener != Listener::Controller && key.info().forwardable;
        let acls = match is_forwarded {
            true => self.acls_of_controllers(node.cluster_id()),
            false => vec![node.image().security.acls.clone()],
        };
        let connections = &mut self.nodes.entry(proc).or_default().connections;
        if !connections.contains_key(&conn) {
            connections.retain(|conn, _| node.requester(*conn).is_some());
        }
        let pending = &mut connections.entry(conn).or_default().pending;
        if pending.len() == MAX_PENDING {
            pending.pop_front();
        }
        let forwarded_in = is_forwarded.then(|| node.cluster_id().to_owned());
        pending.push_back(Pending {
            correlation_id: header.correlation_id,
            frame: frame.clone(),
            forwarded_in,
            acls,
        });
        filter.wants_outputs = true;
    }

    fn on_outputs(
        &mut self,
        proc: ProcId,
        node: &Node,
        outputs: &[Output],
        filter: &mut InputFilter,
    ) -> Vec<String> {
        if node.controller().is_some() {
            self.follow_controller(proc, node);
        }
        let connections = &mut self.nodes.entry(proc).or_default().connections;
        let all_pending = connections.values_mut().flat_map(|connection| &mut connection.pending);
        for pending in all_pending.filter(|pending| pending.forwarded_in.is_none()) {
            pending.add_acls(&node.image().security.acls);
        }
        let mut violations = Vec::new();
        for output in outputs {
            if let Output::Send { conn, frame } = output
                && let Some(pending) =
                    connections.get_mut(conn).and_then(|connection| connection.take_request(frame))
            {
                violations.extend(check(node, *conn, &pending, frame));
            }
        }
        connections
            .retain(|conn, connection| connection.pending.is_empty() || node.requester(*conn).is_some());
        filter.wants_outputs = node.controller().is_some()
            || connections.values().any(|connection| !connection.pending.is_empty());
        violations
    }

    fn box_clone(&self) -> Box<dyn Inspector> {
        Box::new(self.clone())
    }
}

impl AuthorizedAccess {
    /// A controller that has been deposed may not know it yet, so there can be several.
    fn acls_of_controllers(&self, cluster_id: &str) -> Vec<AclImage> {
        let active = self.nodes.values().filter_map(|state| state.as_controller.as_ref());
        active.filter(|(id, _)| id == cluster_id).map(|(_, acls)| acls.clone()).collect()
    }

    /// Adds the ACLs of an active controller to the forwarded requests of its cluster, when they have changed.
    fn follow_controller(&mut self, proc: ProcId, node: &Node) {
        let (seen, acls) =
            (&mut self.nodes.entry(proc).or_default().as_controller, &node.image().security.acls);
        if !node.raft().is_leader() {
            *seen = None;
            return;
        }
        if seen.as_ref().is_some_and(|(_, seen)| seen.version() == acls.version()) {
            return;
        }
        *seen = Some((node.cluster_id().to_owned(), acls.clone()));
        let connections = self.nodes.values_mut().flat_map(|state| state.connections.values_mut());
        for pending in connections.flat_map(|connection| &mut connection.pending) {
            if pending.forwarded_in.as_deref() == Some(node.cluster_id()) {
                pending.add_acls(acls);
            }
        }
    }
}

impl Connection {
    /// Returns true for a Produce or a consumer's Fetch that is allowed whatever its response is. Nearly all requests
    /// are of this kind, and they are not decoded.
    fn is_routine(&mut self, node: &Node, conn: ConnId, frame: &Rope) -> bool {
        let Some(header) = fast_path::peek_header(frame.head()) else { return false };
        let body = &frame.head()[header.body_offset..];
        let acl_version = node.image().security.acls.version();
        if std::mem::replace(&mut self.acl_version, acl_version) != acl_version {
            self.allowed.clear();
        }
        if header.key == ApiKey::Produce {
            // No transactional id, then acks and the timeout, and a list of one topic.
            let [0, _, _, _, _, _, _, 2, rest @ ..] = body else { return false };
            return rest
                .first_chunk()
                .is_some_and(|id| allows(&mut self.allowed, node, conn, Operation::Write, Uuid(*id)));
        }
        let is_of_consumer = match fetch::Request::read(body) {
            Some(request) => {
                self.extend_session(request.params.session_epoch, [request.topic_id]);
                request.params.replica_id < 0
            }
            None => self.follow_general_fetch(frame, header.body_offset),
        };
        let Some(session) = self.session.as_ref().filter(|_| is_of_consumer) else { return false };
        session.iter().all(|topic| allows(&mut self.allowed, node, conn, Operation::Read, *topic))
    }

    /// Returns true if the frame is a consumer's Fetch.
    #[inline(never)]
    fn follow_general_fetch(&mut self, frame: &Rope, body_offset: usize) -> bool {
        let mut reader = Reader::new(frame);
        let Ok(request) =
            reader.skip(body_offset).and_then(|()| FetchRequest::decode(&mut reader, fetch::VERSION))
        else {
            return false;
        };
        self.extend_session(request.session_epoch, request.topics.iter().map(|topic| topic.topic_id));
        request.replica_state.replica_id < 0
    }

    /// Forgotten topics stay, which at worst causes a check that was not needed.
    #[inline]
    fn extend_session(&mut self, epoch: i32, topics: impl IntoIterator<Item = Uuid>) {
        if epoch <= 0 {
            self.session = Some(Vec::new());
        }
        let Some(session) = &mut self.session else { return };
        for topic in topics {
            if !topic.is_zero() && !session.contains(&topic) {
                session.push(topic);
            }
        }
    }

    /// Removes the request that a frame responds to, and the earlier ones, which have no response.
    fn take_request(&mut self, response: &Rope) -> Option<Pending> {
        let mut reader = Reader::new(response);
        let correlation_id = reader.skip(4).and_then(|()| reader.i32()).ok()?;
        let position = self.pending.iter().position(|pending| pending.correlation_id == correlation_id)?;
        self.pending.drain(..=position).next_back()
    }
}

/// Returns true if the node's present ACLs allow an operation on a topic. `allowed` remembers such results.
#[inline]
fn allows(
    allowed: &mut Vec<(Operation, Uuid)>,
    node: &Node,
    conn: ConnId,
    operation: Operation,
    id: Uuid,
) -> bool {
    if allowed.contains(&(operation, id)) {
        return true;
    }
    let (Some(topic), Some((_, subject))) = (node.image().topics.topic(id), Subject::of(node, conn)) else {
        return false;
    };
    let is_allowed = subject.has(&node.image().security.acls, &Need::on_topic(operation, &topic.name));
    if is_allowed {
        allowed.push((operation, id));
    }
    is_allowed
}

/// Describes the first success in a response that no ACL justifies.
fn check(node: &Node, conn: ConnId, pending: &Pending, response: &Rope) -> Option<String> {
    // A connection may have authenticated after the request arrived.
    let (listener, subject) = Subject::of(node, conn)?;
    let mut reader = Reader::new(&pending.frame);
    let header = RequestHeader::decode(&mut reader).ok()?;
    let (key, version) = (header.key()?, header.api_version);
    let request = AnyRequest::decode(key, version, &mut reader).ok()?;
    let mut reader = Reader::new(response);
    reader.skip(4).and_then(|()| ResponseHeader::decode(&mut reader, key, version)).ok()?;
    let response = AnyResponse::decode(key, version, &mut reader).ok()?;
    // A hostile client repeats correlation ids, so the response may be that of another request.
    reader.finish().ok()?;
    let needs = needs::of(&request, &response, version, listener, node.image());
    let unmet = needs.iter().find(|need| !pending.acls.iter().any(|acls| subject.has(acls, need)))?;
    Some(format!(
        "{key} v{version} of {} from {} succeeded, although no ACL allowed it {unmet} between the request and the response.",
        subject.principal, subject.host
    ))
}
