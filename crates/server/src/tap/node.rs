//! The part of the tap that runs on a node's thread: it finds the node's outside connections, and drives them.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, channel};

use broker_core::io::Listener;
use wire::Rope;
use wire::sans_io::{ConnId, Instant};

use super::connection::{Connection, Context};
use super::{Mailbox, Output, Tap};
use crate::net::{SocketEvent, Sockets};
use crate::network::{Network, Origin};

/// The tap of one incarnation of a node. Dropping it ends its connections.
pub(crate) struct NodeTap {
    cx: Context,
    mail: Receiver<(ConnId, Output)>,
    /// Accepted connections that have not sent a request yet.
    new: BTreeMap<ConnId, (Listener, Origin)>,
    outside: BTreeMap<ConnId, Connection>,
    /// The outside connections whose links hold something back.
    held: BTreeSet<ConnId>,
    /// No held item is due before this time.
    held_until: Option<Instant>,
    /// The outside connections that may have an input for the node, or may be able to advance.
    ready: VecDeque<ConnId>,
}

impl NodeTap {
    pub(crate) fn new(
        tap: Arc<Tap>,
        network: Arc<Network>,
        (node_name, node_id): (Arc<str>, i32),
        sockets: &Sockets,
    ) -> NodeTap {
        let (sender, mail) = channel();
        let mailbox = Arc::new(Mailbox { sender, waker: sockets.waker() });
        NodeTap {
            cx: Context { tap, network, mailbox, node_name, node_id },
            mail,
            new: BTreeMap::new(),
            outside: BTreeMap::new(),
            held: BTreeSet::new(),
            held_until: None,
            ready: VecDeque::new(),
        }
    }

    /// Returns the time at which [`NodeTap::refresh`] or [`NodeTap::next`] has work.
    pub(crate) fn deadline(&self) -> Option<Instant> {
        let now = (!self.ready.is_empty()).then_some(Instant(0));
        [now, self.held_until, self.cx.tap.deadline()].into_iter().flatten().min()
    }

    /// Applies what has changed while the node waited: the time, link faults, and the filter's outputs.
    pub(crate) fn refresh(&mut self, sockets: &mut Sockets) {
        if self.cx.tap.deadline().is_some_and(|at| at <= self.cx.tap.clock.mono()) {
            self.cx.tap.call_filter(None, Some(&self.cx.mailbox));
        }
        self.held_until = None;
        for conn in std::mem::take(&mut self.held) {
            self.advance(conn, sockets);
        }
        self.read_mail(sockets);
        sockets.flush();
    }

    /// Takes an event of the sockets. Returns what the node is given at once.
    pub(crate) fn on_event(&mut self, event: SocketEvent, sockets: &mut Sockets) -> Option<SocketEvent> {
        match event {
            SocketEvent::Accepted { conn, listener, origin, .. } => {
                self.new.insert(conn, (listener, origin));
            }
            SocketEvent::Frame(conn, ref frame) => {
                if self.take_new(conn) {
                    self.outside.insert(conn, Connection::new(conn, frame, &self.cx));
                }
                if self.update(conn, sockets, |outside, cx| outside.on_request(frame.clone(), cx)) {
                    sockets.flush();
                    return None;
                }
            }
            SocketEvent::Closed(conn, reason) => {
                self.take_new(conn);
                if self.update(conn, sockets, |outside, cx| outside.on_client_closed(reason, cx)) {
                    sockets.flush();
                    // The unsent responses are gone, so they must not keep the node from the last requests.
                    return self.is_open_in_node(conn).then_some(SocketEvent::Sent(conn, 0));
                }
            }
            SocketEvent::Sent(conn, _) | SocketEvent::Oversized(conn, _)
                if self.outside.contains_key(&conn) && !self.is_open_in_node(conn) =>
            {
                return None;
            }
            _ => {}
        }
        Some(event)
    }

    /// Returns the next input from an outside connection.
    pub(crate) fn next(&mut self, sockets: &mut Sockets) -> Option<SocketEvent> {
        loop {
            let conn = self.ready.pop_front()?;
            let mut event = None;
            self.update(conn, sockets, |outside, _| event = outside.next_for_node());
            sockets.flush();
            if event.is_some() {
                return event;
            }
        }
    }

    /// Takes a frame with its size prefix from the node, or returns false if the connection is not an outside one.
    pub(crate) fn send(&mut self, conn: ConnId, frame: &Rope, sockets: &mut Sockets) -> bool {
        self.update(conn, sockets, |outside, cx| outside.on_response(frame.slice(4, frame.len() - 4), cx))
    }

    /// Returns true if the caller may write the node's next response to the socket, in place of [`NodeTap::send`].
    pub(crate) fn skip_response(&mut self, conn: ConnId) -> bool {
        let Some(outside) = self.outside.get_mut(&conn) else { return true };
        // A request may be waiting for this response, and must not get its own before the caller has written it.
        self.ready.push_back(conn);
        outside.skip_response(&self.cx)
    }

    /// Takes the node's close, or returns false if the connection is not an outside one.
    pub(crate) fn close(&mut self, conn: ConnId, reason: &str, sockets: &mut Sockets) -> bool {
        self.take_new(conn);
        if self.outside.contains_key(&conn) {
            sockets.stop_reading(conn, reason);
        }
        self.update(conn, sockets, Connection::on_node_closed)
    }

    /// Pauses or resumes the node's inputs, or returns false if the connection is not an outside one.
    pub(crate) fn pause(&mut self, conn: ConnId, paused: bool, sockets: &mut Sockets) -> bool {
        self.update(conn, sockets, |outside, _| outside.set_paused(paused))
    }

    /// Forgets that a connection is new. Returns true if it was, and is an outside one.
    fn take_new(&mut self, conn: ConnId) -> bool {
        self.new.remove(&conn).is_some_and(|(listener, origin)| {
            !self.cx.network.remove_own(origin) && listener != Listener::Controller
        })
    }

    fn is_open_in_node(&self, conn: ConnId) -> bool {
        self.outside.get(&conn).is_some_and(Connection::is_node_open)
    }

    /// Changes an outside connection and applies the consequences. Returns false for any other connection.
    fn update(
        &mut self,
        conn: ConnId,
        sockets: &mut Sockets,
        change: impl FnOnce(&mut Connection, &Context),
    ) -> bool {
        let Some(outside) = self.outside.get_mut(&conn) else { return false };
        change(outside, &self.cx);
        self.advance(conn, sockets);
        self.read_mail(sockets);
        true
    }

    fn read_mail(&mut self, sockets: &mut Sockets) {
        while let Ok((conn, output)) = self.mail.try_recv() {
            if let Some(outside) = self.outside.get_mut(&conn) {
                outside.on_filter_output(output, &self.cx);
                self.advance(conn, sockets);
            }
        }
    }

    fn advance(&mut self, conn: ConnId, sockets: &mut Sockets) {
        let Some(outside) = self.outside.get_mut(&conn) else { return };
        let due = outside.advance(sockets, &self.cx);
        self.held_until = self.held_until.into_iter().chain(due).min();
        if outside.has_items_on_link() {
            self.held.insert(conn);
        }
        if outside.has_input_for_node() && self.ready.back() != Some(&conn) {
            self.ready.push_back(conn);
        }
        if outside.has_ended()
            && let Some(ended) = self.outside.remove(&conn)
        {
            ended.end(&self.cx);
        }
    }
}

impl Drop for NodeTap {
    fn drop(&mut self) {
        // If the filter caused the panic, calling it again would abort the process.
        if !std::thread::panicking() {
            std::mem::take(&mut self.outside).into_values().for_each(|outside| outside.end(&self.cx));
        }
        self.cx.network.remove_own_to(&self.cx.node_name);
    }
}
