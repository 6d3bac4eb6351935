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
    fn news(&mut self) -> News {
        loop {
            if let Some(news) = self.sockets.next() {
                return news;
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
        match self.news() {
            News::Accepted { conn, .. } => conn,
            other => panic!("{other:?}"),
        }
    }
}

fn frame(bytes: &[u8]) -> Vec<u8> {
    [&(bytes.len() as u32).to_be_bytes(), bytes].concat()
}

#[test]
fn frames_come_in_answers_go_out_and_a_closed_connection_still_gets_what_was_sent() {
    let mut server = Server::new(Limits::default());
    let mut client = server.client();
    let conn = server.accepted();
    client.write_all(&[frame(b"one"), frame(b"two")].concat()).unwrap();
    assert!(matches!(server.news(), News::Frame(of, f) if of == conn && f.to_bytes() == "one"));
    server.sockets.pause(conn, true);
    assert!(server.sockets.next().is_none(), "a paused connection delivers nothing");
    server.sockets.pause(conn, false);
    assert!(matches!(server.news(), News::Frame(_, f) if f.to_bytes() == "two"));
    server.sockets.send(conn, &Rope::from(bytes::Bytes::from(frame(b"answer"))));
    server.sockets.close(conn, "done");
    let mut answer = Vec::new();
    client.read_to_end(&mut answer).unwrap();
    assert_eq!(answer, frame(b"answer"));
    assert!(server.sockets.conns.is_empty() && server.sockets.held == 0);
}

#[test]
fn impossible_sizes_and_half_frames_end_a_connection_and_nothing_else() {
    let mut server = Server::new(Limits::default());
    let mut client = server.client();
    let conn = server.accepted();
    client.write_all(b"GET / HTTP/1.1\r\n\r\n").unwrap();
    assert!(matches!(server.news(), News::Oversized(of, 0x4745_5420) if of == conn));
    server.sockets.close(conn, "done");
    let mut client = server.client();
    server.accepted();
    client.write_all(&frame(b"cut off")[..6]).unwrap();
    client.shutdown(Shutdown::Both).unwrap();
    assert!(matches!(server.news(), News::Closed(..)));
    assert_eq!((server.sockets.accepted, server.sockets.held), (0, 0));
}

#[test]
fn who_does_not_read_costs_bounded_memory() {
    let limits = Limits { memory: 32 << 20, ..Limits::default() };
    let mut server = Server::new(limits);
    let idle: Vec<Plain> = (0..4).map(|_| server.client()).collect();
    let conns: Vec<ConnId> = idle.iter().map(|_| server.accepted()).collect();
    let large = Rope::from(bytes::Bytes::from(vec![0; 15 << 20]));
    for conn in &conns {
        server.sockets.send(*conn, &large);
        server.sockets.flush();
        assert!(server.sockets.held <= limits.memory);
    }
    // The first connection reported backpressure and was then closed as the longest inactive one.
    let mut closed = Vec::new();
    let mut jammed = Vec::new();
    while let Some(news) = server.sockets.next() {
        match news {
            News::Closed(conn, _) => closed.push(conn),
            News::Sent(conn, left) if left > 0 => jammed.push(conn),
            News::Note(text) => assert!(text.contains("did not read its responses"), "{text}"),
            other => panic!("{other:?}"),
        }
    }
    assert_eq!(jammed, conns);
    assert_eq!(closed, conns[..closed.len()]);
    assert!(!closed.is_empty() && closed.len() < conns.len());
}

#[test]
fn connections_are_limited_in_all_and_by_address() {
    let mut server = Server::new(Limits { connections: 1, ..Limits::default() });
    let first = server.client();
    let mut second = server.client();
    let conn = server.accepted();
    second.write_all(&frame(b"me")).unwrap();
    assert!(!server.sockets.has_visitors(), "there is no room");
    drop(first);
    assert!(matches!(server.news(), News::Closed(of, _) if of == conn));
    server.accepted();
    assert!(matches!(server.news(), News::Frame(_, f) if f.to_bytes() == "me"), "who waited is served");

    let mut server = Server::new(Limits { per_address: 1, ..Limits::default() });
    let _first = server.client();
    server.accepted();
    let mut second = server.client();
    assert!(matches!(server.news(), News::Note(text) if text.contains("max.connections.per.ip")));
    assert_eq!(second.read(&mut [0]).unwrap(), 0, "it is closed");
}

#[test]
fn connections_out_stand_or_fail_with_the_reason() {
    let mut server = Server::new(Limits::default());
    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = taken.local_addr().unwrap().port();
    server.sockets.connect(ConnId(1000), &Endpoint::new("localhost", port));
    assert!(matches!(server.news(), News::Connected(ConnId(1000))));
    drop(taken);
    server.sockets.connect(ConnId(1001), &Endpoint::new("127.0.0.1", port));
    let mut news = server.news();
    while !matches!(news, News::ConnectFailed(..)) {
        news = server.news();
    }
    assert!(matches!(news, News::ConnectFailed(ConnId(1001), ConnError::Refused)));
}
