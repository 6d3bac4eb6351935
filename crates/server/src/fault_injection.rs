//! Sockets whose traffic is subject to the link faults of a [`Network`].

use std::collections::VecDeque;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use wire::Rope;
use wire::sans_io::{ConnId, Endpoint};

use crate::clock::Clock;
use crate::net::{Limits, SocketEvent, Sockets};
use crate::network::{Links, Network, Traffic};

/// The sockets of one node or client, with the traffic that faults are holding back.
pub(crate) struct FaultInjectingSockets {
    /// For operations that link faults do not affect.
    pub sockets: Sockets,
    pub links: Links,
    clock: Clock,
    /// Failures of connection attempts that could not be started.
    pending_events: VecDeque<SocketEvent>,
}

impl FaultInjectingSockets {
    /// Creates the sockets of the process `name` in a network.
    pub(crate) fn new(
        name: Arc<str>,
        network: Arc<Network>,
        clock: Clock,
        limits: Limits,
    ) -> io::Result<FaultInjectingSockets> {
        let sockets = Sockets::new(clock, limits)?;
        let links = Links::new(network, name, &sockets.waker());
        Ok(FaultInjectingSockets { sockets, links, clock, pending_events: VecDeque::new() })
    }

    /// Waits for socket events or until the timeout. New connections get their ids from `ids`.
    pub(crate) fn wait(
        &mut self,
        timeout: Option<Duration>,
        ids: &mut dyn FnMut() -> ConnId,
    ) -> io::Result<()> {
        let now = (!self.pending_events.is_empty()).then_some(Duration::ZERO);
        let held = self.links.deadline().map(|at| self.clock.until(at));
        self.sockets.wait([timeout, now, held].into_iter().flatten().min(), ids)
    }

    /// Returns the next event; `None` means that the caller should wait.
    pub(crate) fn next(&mut self) -> Option<SocketEvent> {
        let now = self.clock.mono();
        while let Some((conn, traffic)) = self.links.next(now) {
            match traffic {
                Traffic::Connect(at) => self.sockets.connect(conn, &at),
                Traffic::Sent(frame) => {
                    self.sockets.send(conn, &frame);
                    self.sockets.flush();
                }
                Traffic::Close => self.close(conn, ""),
                Traffic::Received(event) => return Some(self.deliver(event)),
            }
        }
        loop {
            let event = match self.pending_events.pop_front() {
                Some(event) => event,
                None => self.sockets.next()?,
            };
            let conn = match &event {
                SocketEvent::Frame(conn, _)
                | SocketEvent::Oversized(conn, _)
                | SocketEvent::Closed(conn, _) => *conn,
                _ => return Some(event),
            };
            if let Some(Traffic::Received(event)) = self.links.pass(now, conn, Traffic::Received(event)) {
                return Some(self.deliver(event));
            }
        }
    }

    /// Forgets a connection once its `Closed` event is delivered.
    fn deliver(&mut self, event: SocketEvent) -> SocketEvent {
        if let SocketEvent::Closed(conn, _) = &event {
            self.links.close(*conn);
        }
        event
    }

    /// Starts to connect; the result arrives as an event.
    pub(crate) fn connect(&mut self, conn: ConnId, to: Endpoint) {
        match self.links.connect(self.clock.mono(), conn, to) {
            Ok(Some(at)) => self.sockets.connect(conn, &at),
            Ok(None) => {}
            Err(reason) => self.pending_events.push_back(SocketEvent::ConnectFailed(conn, reason)),
        }
    }

    /// Queues a frame for the next flush of the sockets.
    pub(crate) fn send(&mut self, conn: ConnId, frame: Rope) {
        if let Some(Traffic::Sent(frame)) = self.links.pass(self.clock.mono(), conn, Traffic::Sent(frame)) {
            self.sockets.send(conn, &frame);
        }
    }

    /// Closes a connection once its queued data is sent. No further events follow.
    pub(crate) fn close(&mut self, conn: ConnId, reason: &str) {
        self.links.close(conn);
        self.sockets.close(conn, reason);
    }
}
