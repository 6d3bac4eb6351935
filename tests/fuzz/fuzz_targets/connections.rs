//! Anything that comes over a real socket, in any pieces: the nodes go on, and an honest client is answered.
#![no_main]

use std::io::{ErrorKind, Read, Write};
use std::net::{Ipv4Addr, Shutdown, TcpStream};
use std::sync::LazyLock;
use std::time::Duration;

use libfuzzer_sys::fuzz_target;
use server::{Cluster, ClusterSpec};
use socket2::SockRef;
use wire::frame::encode_request;
use wire::messages::ApiVersionsRequest;

/// A broker and a controller, on free ports of this machine.
static CLUSTER: LazyLock<Cluster> = LazyLock::new(|| {
    let limits = [("socket.request.max.bytes", "100000"), ("max.connections.per.ip", "50")];
    let settings = limits.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
    let (brokers, controllers) = (Some(1), Some(1));
    let spec =
        ClusterSpec { brokers, controllers, dir: None, port: 0, settings, observer: None, measured: true };
    let cluster = Cluster::up(spec).expect("it starts");
    cluster.wait_ready().expect("it serves");
    cluster
});

fn connect(node: usize) -> TcpStream {
    let stream = TcpStream::connect((Ipv4Addr::LOCALHOST, CLUSTER.status()[node].port)).expect("it listens");
    // Ends by a reset, so that ports are free again at once.
    SockRef::from(&stream).set_linger(Some(Duration::ZERO)).expect("a socket can be told so");
    stream.set_read_timeout(Some(Duration::from_secs(20))).expect("a socket can be told so");
    stream
}

/// Who sends an honest request gets an answer.
fn ask(node: usize) {
    let request = ApiVersionsRequest {
        client_software_name: "fuzz".into(),
        client_software_version: "1".into(),
        ..Default::default()
    };
    let frame = encode_request(3, 7, None, &request).expect("it is honest").to_bytes();
    let mut stream = connect(node);
    stream.write_all(&frame).expect("it takes requests");
    let mut head = [0; 8];
    stream.read_exact(&mut head).expect("it answers");
    assert_eq!(head[4..], [0, 0, 0, 7]);
}

fuzz_target!(init: {
    // As the runtime of a Rust program does. This one begins in C.
    // SAFETY: no other thread runs yet.
    unsafe { libc::signal(libc::SIGPIPE, libc::SIG_IGN) };
}, |data: &[u8]| {
    let Some((&first, mut rest)) = data.split_first() else { return };
    let node = usize::from(first & 1);
    let mut stream = connect(node);
    // A byte says how long the next piece is, and whether to look for an answer after it.
    while let Some((&how, later)) = rest.split_first() {
        let (piece, later) = later.split_at(usize::from(how >> 1).min(later.len()));
        rest = later;
        // The node may have closed the connection.
        if stream.write_all(piece).is_err() {
            break;
        }
        if how & 1 == 1 {
            stream.set_nonblocking(true).expect("a socket can be told so");
            let end = matches!(stream.read(&mut [0; 256]), Err(error) if error.kind() != ErrorKind::WouldBlock);
            stream.set_nonblocking(false).expect("a socket can be told so");
            if end {
                break;
            }
        }
    }
    if first & 2 == 2 {
        stream.shutdown(Shutdown::Write).ok();
    }
    drop(stream);
    ask(node);
    for status in CLUSTER.status() {
        assert!(!status.phase.has_ended(), "{}: {}", status.name, status.phase);
    }
});
