//! Tests of `Sockets` against standard library sockets on the loopback interface.

use std::io::{Read, Write};
use std::net::{Shutdown, TcpStream as Plain};

use super::*;

struct Server {
    sockets: Sockets,
    port: u16,
    ids: u64,
}

impl Server {
    fn new(limits: Limits) -> Server {
        let mut sockets = Sockets::new(Clock::default(), limits).unwrap();
        let bound = bind(&Endpoint::new("localhost", 0)).unwrap();
        let port = bound.port;
        sockets.listen(bound, Listener::Broker, 1000).unwrap();
        sockets.open_ports(|_| true);
        Server { sockets, port, ids: 0 }
    }

    fn client(&self) -> Plain {
        let client = Plain::connect(("127.0.0.1", self.port)).unwrap();
        client.set_read_timeout(Some(Duration::from_secs(30))).unwrap();
        client
    }

    /// Waits for the next event.
    fn event(&mut self) -> SocketEvent {
        loop {
            if let Some(event) = self.sockets.next() {
                return event;
            }
            let ids = &mut self.ids;
            let mut next = || {
                *ids += 1;
                ConnId(*ids)
            };
            self.sockets.wait(Some(Duration::from_secs(30)), &mut next).unwrap();
        }
    }

    fn accepted(&mut self) -> ConnId {
        match self.event() {
            SocketEvent::Accepted { conn, .. } => conn,
            other => panic!("{other:?}"),
        }
    }
}

fn frame(bytes: &[u8]) -> Vec<u8> {
    [&(bytes.len() as u32).to_be_bytes(), bytes].concat()
}

#[test]
fn frames_are_exchanged_and_close_flushes_queued_data() {
    let mut server = Server::new(Limits::default());
    let mut client = server.client();
    let conn = server.accepted();
    client.write_all(&[frame(b"one"), frame(b"two")].concat()).unwrap();
    assert!(matches!(server.event(), SocketEvent::Frame(of, f) if of == conn && f.to_bytes() == "one"));
    server.sockets.pause(conn, true);
    assert!(server.sockets.next().is_none(), "a paused connection delivers nothing");
    server.sockets.pause(conn, false);
    assert!(matches!(server.event(), SocketEvent::Frame(_, f) if f.to_bytes() == "two"));
    server.sockets.send(conn, &Rope::from(bytes::Bytes::from(frame(b"answer"))));
    server.sockets.close(conn, "done");
    let mut response = Vec::new();
    client.read_to_end(&mut response).unwrap();
    assert_eq!(response, frame(b"answer"));
    assert!(server.sockets.conns.is_empty() && server.sockets.buffered_bytes == 0);
}

#[test]
fn invalid_sizes_and_partial_frames_close_only_their_connection() {
    let mut server = Server::new(Limits::default());
    let mut client = server.client();
    let conn = server.accepted();
    client.write_all(b"GET / HTTP/1.1\r\n\r\n").unwrap();
    assert!(matches!(server.event(), SocketEvent::Oversized(of, 0x4745_5420) if of == conn));
    server.sockets.close(conn, "done");
    let mut client = server.client();
    server.accepted();
    client.write_all(&frame(b"cut off")[..6]).unwrap();
    client.shutdown(Shutdown::Both).unwrap();
    assert!(matches!(server.event(), SocketEvent::Closed(..)));
    assert_eq!((server.sockets.accepted, server.sockets.buffered_bytes), (0, 0));
}

#[test]
fn peer_that_does_not_read_uses_bounded_memory() {
    let limits = Limits { memory: 32 << 20, ..Limits::default() };
    let mut server = Server::new(limits);
    let idle: Vec<Plain> = (0..4).map(|_| server.client()).collect();
    let conns: Vec<ConnId> = idle.iter().map(|_| server.accepted()).collect();
    let large = Rope::from(bytes::Bytes::from(vec![0; 15 << 20]));
    for conn in &conns {
        server.sockets.send(*conn, &large);
        server.sockets.flush();
        assert!(server.sockets.buffered_bytes <= limits.memory);
    }
    // The first connection reported backpressure and was then closed as the longest inactive one.
    let mut closed = Vec::new();
    let mut backpressured = Vec::new();
    while let Some(event) = server.sockets.next() {
        match event {
            SocketEvent::Closed(conn, _) => closed.push(conn),
            SocketEvent::Sent(conn, left) if left > 0 => backpressured.push(conn),
            SocketEvent::Warning(text) => assert!(text.contains("did not read its responses"), "{text}"),
            other => panic!("{other:?}"),
        }
    }
    assert_eq!(backpressured, conns);
    assert_eq!(closed, conns[..closed.len()]);
    assert!(!closed.is_empty() && closed.len() < conns.len());
}

#[test]
fn connections_are_limited_in_total_and_per_address() {
    let mut server = Server::new(Limits { connections: 1, ..Limits::default() });
    let first = server.client();
    let mut second = server.client();
    let conn = server.accepted();
    second.write_all(&frame(b"me")).unwrap();
    assert!(!server.sockets.can_accept(), "the connection limit is reached");
    drop(first);
    assert!(matches!(server.event(), SocketEvent::Closed(of, _) if of == conn));
    server.accepted();
    assert!(
        matches!(server.event(), SocketEvent::Frame(_, f) if f.to_bytes() == "me"),
        "the waiting connection is served"
    );

    let mut server = Server::new(Limits { per_address: 1, ..Limits::default() });
    let _first = server.client();
    server.accepted();
    let mut second = server.client();
    assert!(matches!(server.event(), SocketEvent::Warning(text) if text.contains("max.connections.per.ip")));
    assert_eq!(second.read(&mut [0]).unwrap(), 0, "the second connection is closed");
}

#[test]
fn outbound_connections_succeed_or_fail_with_a_reason() {
    let mut server = Server::new(Limits::default());
    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = taken.local_addr().unwrap().port();
    server.sockets.connect(ConnId(1000), &Endpoint::new("localhost", port));
    assert!(matches!(server.event(), SocketEvent::Connected(ConnId(1000))));
    drop(taken);
    server.sockets.connect(ConnId(1001), &Endpoint::new("127.0.0.1", port));
    let mut event = server.event();
    while !matches!(event, SocketEvent::ConnectFailed(..)) {
        event = server.event();
    }
    assert!(matches!(event, SocketEvent::ConnectFailed(ConnId(1001), ConnError::Refused)));
}
