//! Fuzzes real sockets with arbitrary bytes in arbitrary chunks: the nodes keep running and still respond to
//! a valid request.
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
        ClusterSpec { brokers, controllers, settings, collects_metrics: true, ..ClusterSpec::default() };
    let cluster = Cluster::up(spec).expect("the cluster starts");
    cluster.wait_ready().expect("the cluster becomes ready");
    cluster
});

fn connect(node: usize) -> TcpStream {
    let stream = TcpStream::connect((Ipv4Addr::LOCALHOST, CLUSTER.status()[node].port))
        .expect("the node is listening");
    // Close with a reset, so that the port is free again immediately.
    SockRef::from(&stream).set_linger(Some(Duration::ZERO)).expect("the socket option can be set");
    stream.set_read_timeout(Some(Duration::from_secs(20))).expect("the socket option can be set");
    stream
}

/// Checks that a valid request gets a response.
fn assert_responds(node: usize) {
    let request = ApiVersionsRequest {
        client_software_name: "fuzz".into(),
        client_software_version: "1".into(),
        ..Default::default()
    };
    let frame = encode_request(3, 7, None, &request).expect("the request is valid").to_bytes();
    let mut stream = connect(node);
    stream.write_all(&frame).expect("the node accepts the request");
    let mut head = [0; 8];
    stream.read_exact(&mut head).expect("the node responds");
    assert_eq!(head[4..], [0, 0, 0, 7]);
}

fuzz_target!(init: {
    // Ignore SIGPIPE as Rust's runtime does; this program's `main` is in C.
    // SAFETY: no other thread is running yet.
    unsafe { libc::signal(libc::SIGPIPE, libc::SIG_IGN) };
}, |data: &[u8]| {
    let Some((&first, mut rest)) = data.split_first() else { return };
    let node = usize::from(first & 1);
    let mut stream = connect(node);
    // One byte gives the length of the next chunk and whether to check for a response after it.
    while let Some((&how, later)) = rest.split_first() {
        let (piece, later) = later.split_at(usize::from(how >> 1).min(later.len()));
        rest = later;
        // The node may have closed the connection.
        if stream.write_all(piece).is_err() {
            break;
        }
        if how & 1 == 1 {
            stream.set_nonblocking(true).expect("the socket option can be set");
            let end = matches!(stream.read(&mut [0; 256]), Err(error) if error.kind() != ErrorKind::WouldBlock);
            stream.set_nonblocking(false).expect("the socket option can be set");
            if end {
                break;
            }
        }
    }
    if first & 2 == 2 {
        stream.shutdown(Shutdown::Write).ok();
    }
    drop(stream);
    assert_responds(node);
    for status in CLUSTER.status() {
        assert!(!status.phase.has_ended(), "{}: {}", status.name, status.phase);
    }
});
