//! Sockets whose traffic is subject to the link faults of a [`Network`].

use std::collections::VecDeque;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use wire::Rope;
use wire::drive::{ConnId, Endpoint};

use crate::clock::Clock;
use crate::net::{Limits, News, Sockets};
use crate::network::{Network, Passing, Wires};

/// The sockets of one node or client, with the traffic that faults are holding back.
pub(crate) struct Wired {
    /// For operations that link faults do not affect.
    pub sockets: Sockets,
    wires: Wires,
    clock: Clock,
    /// Failures of connection attempts that could not be started.
    news: VecDeque<News>,
}

impl Wired {
    /// Creates the sockets of the process `name` in a network.
    pub(crate) fn new(
        name: Arc<str>,
        network: Arc<Network>,
        clock: Clock,
        limits: Limits,
    ) -> io::Result<Wired> {
        let sockets = Sockets::new(clock, limits)?;
        let wires = Wires::new(network, name, &sockets.waker());
        Ok(Wired { sockets, wires, clock, news: VecDeque::new() })
    }

    /// Waits for socket events or until the timeout. New connections get their ids from `ids`.
    pub(crate) fn wait(
        &mut self,
        longest: Option<Duration>,
        ids: &mut dyn FnMut() -> ConnId,
    ) -> io::Result<()> {
        let now = (!self.news.is_empty()).then_some(Duration::ZERO);
        let held = self.wires.deadline().map(|at| self.clock.until(at));
        self.sockets.wait([longest, now, held].into_iter().flatten().min(), ids)
    }

    /// Returns the next event; `None` means that the caller should wait.
    pub(crate) fn next(&mut self) -> Option<News> {
        let now = self.clock.mono();
        while let Some((conn, what)) = self.wires.next(now) {
            match what {
                Passing::Connect(at) => self.sockets.connect(conn, &at),
                Passing::Sent(frame) => {
                    self.sockets.send(conn, &frame);
                    self.sockets.flush();
                }
                Passing::Heard(news) => return Some(self.told(news)),
            }
        }
        loop {
            let news = match self.news.pop_front() {
                Some(news) => news,
                None => self.sockets.next()?,
            };
            let conn = match &news {
                News::Frame(conn, _) | News::Oversized(conn, _) | News::Closed(conn, _) => *conn,
                _ => return Some(news),
            };
            if let Some(Passing::Heard(news)) = self.wires.pass(now, conn, Passing::Heard(news)) {
                return Some(self.told(news));
            }
        }
    }

    /// Forgets a connection once its `Closed` event is delivered.
    fn told(&mut self, news: News) -> News {
        if let News::Closed(conn, _) = &news {
            self.wires.close(*conn);
        }
        news
    }

    /// Starts to connect; the result arrives as an event.
    pub(crate) fn connect(&mut self, conn: ConnId, to: Endpoint) {
        match self.wires.connect(self.clock.mono(), conn, to) {
            Ok(Some(at)) => self.sockets.connect(conn, &at),
            Ok(None) => {}
            Err(why) => self.news.push_back(News::ConnectFailed(conn, why)),
        }
    }

    /// Queues a frame for the next flush of the sockets.
    pub(crate) fn send(&mut self, conn: ConnId, frame: Rope) {
        if let Some(Passing::Sent(frame)) = self.wires.pass(self.clock.mono(), conn, Passing::Sent(frame)) {
            self.sockets.send(conn, &frame);
        }
    }

    /// Closes a connection once its queued data is sent. No further events follow.
    pub(crate) fn close(&mut self, conn: ConnId, why: &str) {
        self.wires.close(conn);
        self.sockets.close(conn, why);
    }
}
