//! The event loop of the proxy.

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::Receiver;
use std::time::Duration;

use broker_core::io::Listener;
use mio::Waker;
use wire::frame::RequestHeader;
use wire::sans_io::{ConnError, ConnId, Instant};
use wire::sorted::SortedMap;
use wire::{ApiKey, Reader, Rope};

use super::{ClientSpec, Command, Filter, Input, Observation, Output, ProxyError, addresses};
use crate::clock::Clock;
use crate::framing::with_size;
use crate::net::{BoundPort, ConnectionLimits, Limits, SocketEvent, Sockets};
use crate::network::{Links, Traffic};

/// The default of `socket.request.max.bytes`.
const MAX_REQUEST_BYTES: usize = 100 << 20;
const MAX_CONNECTIONS: usize = 4096;
/// A client's connection is not read while a link holds back this many of its requests, or this many bytes.
const MAX_IN_TRANSIT: (usize, usize) = (64, 8 << 20);

struct Client {
    spec: ClientSpec,
    addresses: SortedMap<i32, SocketAddr>,
    links: Links,
    paused: Arc<AtomicBool>,
    /// Responses and closes that have arrived while the client was paused.
    deferred: VecDeque<(ConnId, SocketEvent)>,
}

/// A client's connection, until the filter has seen its end or has closed it. It has an odd id, and the connection to
/// the broker has the next one.
struct Session {
    client: u32,
    broker: i32,
    /// False once the client has closed its socket. A link may still hold back its last requests.
    is_open: bool,
    /// The number and the total size of the requests that a link holds back.
    in_transit: (usize, usize),
    /// The requests whose responses need new addresses, oldest first.
    to_rewrite: VecDeque<PendingRequest>,
}

struct PendingRequest {
    correlation_id: i32,
    key: ApiKey,
    version: i16,
}

pub(super) struct Relay {
    clock: Clock,
    sockets: Sockets,
    filter: Box<dyn Filter>,
    clients: BTreeMap<u32, Client>,
    /// The client and the index of the broker behind each listening port.
    ports: BTreeMap<u16, (u32, usize)>,
    sessions: BTreeMap<ConnId, Session>,
    sessions_created: u64,
    /// The filter's outputs that are yet to be applied.
    outputs: Vec<Output>,
}

impl Relay {
    pub(super) fn new(clock: Clock, filter: Box<dyn Filter>) -> io::Result<Relay> {
        let mut sockets = Sockets::new(clock, Limits::default())?;
        sockets.set_connection_limits(ConnectionLimits {
            total: MAX_CONNECTIONS,
            ..ConnectionLimits::default()
        });
        Ok(Relay {
            clock,
            sockets,
            filter,
            clients: BTreeMap::new(),
            ports: BTreeMap::new(),
            sessions: BTreeMap::new(),
            sessions_created: 0,
            outputs: Vec::new(),
        })
    }

    pub(super) fn waker(&self) -> Arc<Waker> {
        self.sockets.waker()
    }

    pub(super) fn run(mut self, commands: &Receiver<Command>) -> Result<(), ProxyError> {
        loop {
            while let Ok(command) = commands.try_recv() {
                match command {
                    Command::Add { spec, ports, paused } => self.add_client(spec, ports, paused)?,
                    Command::Adopt { port, stream } => {
                        let conn = next_id(&mut self.sessions_created);
                        // This fails if the client has already reset the connection.
                        if self.sockets.adopt(conn, stream, MAX_REQUEST_BYTES).is_ok() {
                            self.accept(conn, port);
                        }
                    }
                    Command::Disconnect { client, done } => {
                        self.disconnect(client)?;
                        done.send(()).ok();
                    }
                    Command::Stop => return Ok(()),
                }
            }
            let filter_deadline = self.filter.poll(self.clock.mono(), &mut self.outputs);
            if !self.step()? {
                let links = self.clients.values().filter_map(|client| client.links.deadline());
                self.wait(links.chain(filter_deadline).min().map(|at| self.clock.until(at)))?;
            }
        }
    }

    fn wait(&mut self, timeout: Option<Duration>) -> io::Result<()> {
        self.sockets.wait(timeout, &mut || next_id(&mut self.sessions_created))
    }

    /// Does the next piece of work, the oldest kind first. Returns false if there is none.
    fn step(&mut self) -> Result<bool, ProxyError> {
        let now = self.clock.mono();
        if !self.outputs.is_empty() {
            std::mem::take(&mut self.outputs).into_iter().try_for_each(|output| self.apply(now, output))?;
        } else if let Some((conn, event)) = self.clients.values_mut().find_map(Client::next_deferred) {
            self.deliver(conn, event)?;
        } else if let Some((conn, traffic)) = self.clients.values_mut().find_map(|c| c.links.next(now)) {
            self.arrive(conn, traffic)?;
        } else if let Some(event) = self.sockets.next() {
            self.on_socket_event(now, event)?;
        } else {
            return Ok(false);
        }
        self.sockets.flush();
        Ok(true)
    }

    fn add_client(
        &mut self,
        spec: ClientSpec,
        ports: Vec<BoundPort>,
        paused: Arc<AtomicBool>,
    ) -> io::Result<()> {
        let mut addresses = SortedMap::new();
        for (index, bound) in ports.into_iter().enumerate() {
            addresses.insert(spec.brokers[index].0, (Ipv4Addr::LOCALHOST, bound.port).into());
            self.ports.insert(bound.port, (spec.id, index));
            self.sockets.listen(bound, Listener::Broker, MAX_REQUEST_BYTES)?;
        }
        self.sockets.open_ports(|_| true);
        let links = Links::new(spec.network.clone(), spec.name.clone(), &self.sockets.waker());
        self.clients.insert(spec.id, Client { spec, addresses, links, paused, deferred: VecDeque::new() });
        Ok(())
    }

    fn disconnect(&mut self, client: u32) -> Result<(), ProxyError> {
        let paused = self.clients[&client].paused.clone();
        paused.store(true, Ordering::SeqCst);
        // The first round accepts the last connections, and the second one reads them.
        for _ in 0..2 {
            self.wait(Some(Duration::ZERO))?;
            while self.step()? {}
        }
        let open = self.sessions.iter().filter(|(_, session)| session.client == client && session.is_open);
        for conn in open.map(|(conn, _)| *conn).collect::<Vec<_>>() {
            self.on_client_closed(self.clock.mono(), conn)?;
        }
        paused.store(false, Ordering::SeqCst);
        Ok(())
    }

    fn on_socket_event(&mut self, now: Instant, event: SocketEvent) -> Result<(), ProxyError> {
        match event {
            SocketEvent::Accepted { conn, origin, .. } => self.accept(conn, origin.to_port),
            SocketEvent::Frame(id, frame) if is_client_side(id) => self.on_request(now, id, frame)?,
            SocketEvent::Frame(id, frame) => self.handle(Input::Response { conn: client_side(id), frame }),
            SocketEvent::Closed(id, _) | SocketEvent::Oversized(id, _) if is_client_side(id) => {
                self.on_client_closed(now, id)?;
            }
            SocketEvent::Closed(id, _)
            | SocketEvent::Oversized(id, _)
            | SocketEvent::HandshakeFailed(id, _)
            | SocketEvent::ConnectFailed(id, _) => {
                self.sockets.close(id, "");
                self.handle(Input::BrokerClosed { conn: client_side(id) });
            }
            SocketEvent::Connected(_) | SocketEvent::Sent(..) | SocketEvent::Warning(_) => {}
        }
        Ok(())
    }

    fn handle(&mut self, input: Input) {
        self.filter.handle(self.clock.mono(), input, &mut self.outputs);
    }

    fn accept(&mut self, conn: ConnId, port: u16) {
        let (id, index) = self.ports[&port];
        let client = self.clients.get_mut(&id).expect("a client is never removed");
        let (broker, endpoint) = client.spec.brokers[index].clone();
        let Ok(address) = client.links.connect(self.clock.mono(), conn, endpoint) else {
            return self.sockets.close(conn, "");
        };
        let session =
            Session { client: id, broker, is_open: true, in_transit: (0, 0), to_rewrite: VecDeque::new() };
        self.sessions.insert(conn, session);
        if let Some(address) = address {
            self.sockets.connect(broker_side(conn), &address);
            self.handle(Input::Opened { conn, client: id, broker });
        }
    }

    fn on_request(&mut self, now: Instant, conn: ConnId, frame: Rope) -> Result<(), ProxyError> {
        let Some(session) = self.sessions.get_mut(&conn) else { return Ok(()) };
        if self.clients[&session.client].spec.rewrites_addresses {
            session.to_rewrite.extend(PendingRequest::if_response_has_addresses(&frame));
        }
        let request = Observation::Request { conn, broker: session.broker, frame: frame.clone() };
        self.filter.observe(session.client, request);
        session.in_transit = (session.in_transit.0 + 1, session.in_transit.1 + frame.len());
        self.sockets.pause(conn, session.is_congested());
        self.transmit(now, conn, Traffic::Sent(frame))
    }

    fn on_client_closed(&mut self, now: Instant, conn: ConnId) -> Result<(), ProxyError> {
        self.sockets.close(conn, "");
        let Some(session) = self.sessions.get_mut(&conn).filter(|session| session.is_open) else {
            return Ok(());
        };
        session.is_open = false;
        self.filter.observe(session.client, Observation::Closed { conn });
        self.transmit(now, conn, Traffic::Close)
    }

    fn apply(&mut self, now: Instant, output: Output) -> Result<(), ProxyError> {
        match output {
            Output::ToBroker { conn, frame } => self.sockets.send(broker_side(conn), &with_size(frame)),
            Output::CloseBroker { conn } => self.sockets.close(broker_side(conn), ""),
            Output::ToClient { conn, frame } => {
                self.transmit(now, conn, Traffic::Received(SocketEvent::Frame(conn, frame)))?;
            }
            Output::CloseClient { conn } => {
                self.transmit(now, conn, Traffic::Received(SocketEvent::Closed(conn, ConnError::Closed)))?;
            }
        }
        Ok(())
    }

    /// Puts traffic on the link of a connection, in either direction.
    fn transmit(&mut self, now: Instant, conn: ConnId, traffic: Traffic) -> Result<(), ProxyError> {
        let passed = self.client_of(conn).and_then(|client| client.links.pass(now, conn, traffic));
        passed.map_or(Ok(()), |traffic| self.arrive(conn, traffic))
    }

    /// Handles traffic that has crossed its link.
    fn arrive(&mut self, conn: ConnId, traffic: Traffic) -> Result<(), ProxyError> {
        let Some(session) = self.sessions.get_mut(&conn) else { return Ok(()) };
        match traffic {
            Traffic::Connect(address) => {
                let opened = Input::Opened { conn, client: session.client, broker: session.broker };
                self.sockets.connect(broker_side(conn), &address);
                self.handle(opened);
            }
            Traffic::Sent(frame) => {
                session.in_transit = (session.in_transit.0 - 1, session.in_transit.1 - frame.len());
                self.sockets.pause(conn, session.is_congested());
                self.handle(Input::Request { conn, frame });
            }
            Traffic::Close => self.end_session(conn),
            Traffic::Received(event) => {
                let client = self.clients.get_mut(&session.client).expect("a client is never removed");
                if client.deferred.is_empty() && !client.paused.load(Ordering::SeqCst) {
                    return self.deliver(conn, event);
                }
                client.deferred.push_back((conn, event));
            }
        }
        Ok(())
    }

    /// Gives a response to the client, or closes its connection.
    fn deliver(&mut self, conn: ConnId, event: SocketEvent) -> Result<(), ProxyError> {
        let Some(session) = self.sessions.get_mut(&conn).filter(|session| session.is_open) else {
            return Ok(());
        };
        let SocketEvent::Frame(_, frame) = event else {
            self.filter.observe(session.client, Observation::Closed { conn });
            self.sockets.close(conn, "");
            self.end_session(conn);
            return Ok(());
        };
        let frame = session.rewrite(frame, &self.clients[&session.client].addresses)?;
        self.filter.observe(session.client, Observation::Response { conn, frame: frame.clone() });
        self.sockets.send(conn, &with_size(frame));
        Ok(())
    }

    fn end_session(&mut self, conn: ConnId) {
        if let Some(client) = self.client_of(conn) {
            client.links.close(conn);
        }
        self.sessions.remove(&conn);
        self.handle(Input::ClientClosed { conn });
    }

    fn client_of(&mut self, conn: ConnId) -> Option<&mut Client> {
        self.clients.get_mut(&self.sessions.get(&conn)?.client)
    }
}

impl Client {
    fn next_deferred(&mut self) -> Option<(ConnId, SocketEvent)> {
        if self.paused.load(Ordering::SeqCst) { None } else { self.deferred.pop_front() }
    }
}

impl Session {
    fn is_congested(&self) -> bool {
        self.in_transit.0 >= MAX_IN_TRANSIT.0 || self.in_transit.1 >= MAX_IN_TRANSIT.1
    }

    fn rewrite(&mut self, frame: Rope, addresses: &SortedMap<i32, SocketAddr>) -> Result<Rope, ProxyError> {
        let correlation_id = Reader::new(&frame).i32().ok();
        let index = self.to_rewrite.iter().position(|request| Some(request.correlation_id) == correlation_id);
        let Some(PendingRequest { key, version, .. }) = index.and_then(|index| self.to_rewrite.remove(index))
        else {
            return Ok(frame);
        };
        addresses::rewrite(&frame, key, version, addresses).map_err(|error| ProxyError::Response {
            broker: self.broker,
            api: key,
            version,
            reason: error.to_string(),
        })
    }
}

impl PendingRequest {
    fn if_response_has_addresses(frame: &Rope) -> Option<PendingRequest> {
        let mut reader = Reader::new(frame);
        let header = RequestHeader::decode(&mut reader).ok()?;
        let (key, version) = (header.key()?, header.api_version);
        if !addresses::can_have_addresses(key, version) {
            return None;
        }
        if key == ApiKey::Produce {
            // With acks=0, which follows the transactional id, there is no response.
            reader.string_opt(true).ok()?;
            reader.i16().ok().filter(|acks| *acks != 0)?;
        }
        Some(PendingRequest { correlation_id: header.correlation_id, key, version })
    }
}

fn next_id(sessions_created: &mut u64) -> ConnId {
    *sessions_created += 1;
    ConnId(*sessions_created * 2 - 1)
}

fn is_client_side(id: ConnId) -> bool {
    id.0 % 2 == 1
}

fn client_side(id: ConnId) -> ConnId {
    ConnId(id.0 - 1)
}

fn broker_side(id: ConnId) -> ConnId {
    ConnId(id.0 + 1)
}
