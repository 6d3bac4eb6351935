//! Authentication of a node's connections in both directions, and the identity behind each request.

use alloc::boxed::Box;
use alloc::format;
use alloc::sync::Arc;

use rand_core::{Rng as _, SeedableRng};
use wire::Rope;
use wire::sans_io::{ConnId, Instant, Now};
use wire::security::{Login, Mechanism, SessionContext};
use wire::sorted::DueSet;

use super::authenticator::{Authenticator, Environment, Verdict};
use super::{ChannelId, Conn, Net, Peer, RequestToken};
use crate::config::{SaslConfig, SecurityConfig};
use crate::event::Event;
use crate::io::{Listener, Output, Outputs};
use crate::metadata::SecurityImage;
use crate::{Principal, Requester, Rng};

const ENABLED: &str = "a node that uses SASL has called enable_sasl";

/// The state that only a node with SASL has.
#[derive(Clone)]
pub(super) struct Sasl {
    /// The source of nonces. It is separate from the node's generator, which a peer must not be able to advance.
    rng: Rng,
    broker_login: Option<Login>,
    controller_login: Option<Login>,
    /// Deadlines of inbound connections. An entry may have outlived its connection.
    deadlines: DueSet<(Instant, ConnId)>,
}

impl Net {
    /// Prepares for SASL, if the settings use it. Otherwise `rng` is left untouched.
    pub fn enable_sasl(&mut self, config: &SecurityConfig, rng: &mut Rng) {
        self.sasl = config.uses_sasl().then(|| {
            let mut seed = [0; 32];
            rng.fill_bytes(&mut seed);
            let (broker_login, controller_login) =
                (config.broker_login.clone(), config.controller_login.clone());
            Box::new(Sasl {
                rng: Rng::from_seed(seed),
                broker_login,
                controller_login,
                deadlines: DueSet::default(),
            })
        });
    }

    /// Returns who sent a request: for a forwarded one the client, and not the broker. Returns `None` if the
    /// connection is gone.
    #[inline]
    pub fn requester(&self, token: RequestToken) -> Option<&Requester> {
        let Conn::In(inbound) = self.conns.get(token.conn)? else { return None };
        inbound.requester(token.envelope.is_some())
    }

    /// Records the client whose request a broker has forwarded on this connection.
    pub fn set_forwarded(&mut self, conn: ConnId, requester: Requester) {
        if let Some(inbound) = self.conns.inbound(conn) {
            inbound.forwarded = Some(Box::new(requester));
        }
    }

    // --- inbound connections

    /// Sets the principal that the driver has taken from a client's certificate.
    pub fn set_principal(&mut self, conn: ConnId, principal: Principal) {
        if let Some(inbound) = self.conns.inbound(conn) {
            inbound.peer.principal = principal;
        }
    }

    /// Requires a newly accepted connection to authenticate.
    pub fn require_sasl(&mut self, now: Instant, conn: ConnId, config: Arc<SaslConfig>) {
        let Some(inbound) = self.conns.inbound(conn) else { return };
        let deadline = inbound.authenticator.insert(Box::new(Authenticator::new(config, now))).deadline();
        self.move_deadline(conn, None, deadline);
    }

    /// Returns the size limit for a connection that has yet to authenticate.
    pub fn unauthenticated_frame_limit(&self, conn: ConnId) -> Option<usize> {
        let Conn::In(inbound) = self.conns.get(conn)? else { return None };
        inbound.authenticator.as_ref()?.frame_limit()
    }

    /// Returns true if the node may handle a frame as a request. Otherwise it was part of an exchange, or refused.
    #[inline(always)]
    pub fn admit(
        &mut self,
        now: Instant,
        out: &mut Outputs,
        conn: ConnId,
        frame: &Rope,
        image: &SecurityImage,
    ) -> bool {
        self.sasl.is_none() || self.authenticate(now, out, conn, frame, image)
    }

    #[inline(never)]
    fn authenticate(
        &mut self,
        now: Instant,
        out: &mut Outputs,
        conn: ConnId,
        frame: &Rope,
        image: &SecurityImage,
    ) -> bool {
        let Some(inbound) = self.conns.inbound(conn) else { return false };
        let Some(authenticator) = &mut inbound.authenticator else { return true };
        let rng = &mut self.sasl.as_mut().expect(ENABLED).rng;
        let before = authenticator.deadline();
        let verdict = authenticator.on_frame(Environment { now, image, rng }, frame);
        let after = authenticator.deadline();
        if before != after {
            self.move_deadline(conn, before, after);
        }
        match verdict {
            Verdict::Pass => return true,
            Verdict::Respond(response) => self.complete(out, conn, Some(response)),
            Verdict::Authenticated { principal, response } => {
                self.set_principal(conn, principal);
                self.complete(out, conn, Some(response));
            }
            // The connection stays muted, so no further frame is handled.
            Verdict::Failed => {}
            Verdict::Close(reason) => self.close(out, conn, reason),
        }
        false
    }

    fn move_deadline(&mut self, conn: ConnId, from: Option<Instant>, to: Option<Instant>) {
        let deadlines = &mut self.sasl.as_mut().expect(ENABLED).deadlines;
        if let Some(at) = from {
            deadlines.remove(&(at, conn));
        }
        if let Some(at) = to {
            deadlines.insert((at, conn));
        }
        self.arm_calls(to);
    }

    /// Closes the connections whose authentication has failed or takes too long.
    pub(super) fn expire_authentications(&mut self, now: Instant, out: &mut Outputs) {
        while let Some(sasl) = &mut self.sasl
            && let Some(&(at, conn)) = sasl.deadlines.first()
        {
            if at > now {
                return self.arm_calls(Some(at));
            }
            sasl.deadlines.pop_first();
            let Some(inbound) = self.conns.inbound(conn) else { continue };
            let Some((response, reason)) = inbound.authenticator.as_ref().map(|it| it.farewell()) else {
                continue;
            };
            if let Some(frame) = response.filter(|_| !inbound.is_disconnected()) {
                out.items.push(Output::Send { conn, frame });
            }
            self.close(out, conn, reason);
        }
    }

    // --- outbound connections

    /// Returns the kind of listener to which an outbound connection leads.
    pub fn destination(&self, conn: ConnId) -> Option<Listener> {
        match self.conns.get(conn)? {
            Conn::Out(_, Peer::Broker(_)) => Some(Listener::Broker),
            Conn::Out(_, Peer::Controller(_)) => Some(Listener::Controller),
            Conn::In(_) => None,
        }
    }

    /// Returns the mechanism with which this node logs in at a peer, if it must.
    pub(super) fn mechanism_for(&self, peer: Peer) -> Option<Mechanism> {
        let sasl = self.sasl.as_ref()?;
        let login = if matches!(peer, Peer::Broker(_)) { &sasl.broker_login } else { &sasl.controller_login };
        login.as_ref().map(Login::mechanism)
    }

    /// Handles a frame of an outbound connection if it belongs to the login, and returns true then. After a rejected
    /// login, the connection's requests fail, and their senders retry.
    #[inline(never)]
    pub(super) fn handle_sasl_response(
        &mut self,
        now: Now,
        out: &mut Outputs,
        (id, peer): (ChannelId, Peer),
        frame: &Rope,
    ) -> bool {
        let (connection, _) = self.channels.get_mut(&id).expect("a socket has a channel").connection(peer);
        let conn = connection.conn().expect("a frame has arrived on the connection");
        let Some(session) = connection.session.as_mut().filter(|session| session.expects(frame)) else {
            return false;
        };

        let Sasl { rng, broker_login, controller_login, .. } = &mut **self.sasl.as_mut().expect(ENABLED);
        let (login, node) = match peer {
            Peer::Broker(node) => (broker_login, node),
            Peer::Controller(node) => (controller_login, node),
        };
        let login = login.as_mut().expect("only a connection with a login has a session");
        let cx = SessionContext { now: now.mono, login, fill_random: &mut |bytes| rng.fill_bytes(bytes) };

        match session.on_response(cx, frame) {
            Ok(frames) => {
                out.items.extend(frames.into_iter().map(|frame| Output::Send { conn, frame }));
                if session.is_authenticated() {
                    let (channel, mut io) = self.channel(now.mono, out, id);
                    let (connection, policy) = channel.connection(peer);
                    connection.on_authenticated(&mut io, policy);
                    channel.poll(&mut io);
                }
            }
            Err(error) => {
                connection.has_failed_authentication = true;
                let endpoint = self.endpoints.get(&peer).map(|at| format!(" ({at})")).unwrap_or_default();
                let text =
                    format!("Connection to node {node}{endpoint} failed authentication due to: {error}");
                out.event(|| Event::Warning { text });
                self.fail_connection(now.mono, out, (id, peer), "authentication failed");
            }
        }
        true
    }
}
