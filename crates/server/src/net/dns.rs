//! Host name resolution. `localhost` and IP addresses resolve immediately; other names are looked up on a
//! separate thread, since that may take seconds.

use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, ToSocketAddrs};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};

use mio::Waker;
use wire::sans_io::{ConnId, Endpoint};

/// Returns the address of an endpoint that needs no lookup.
pub fn literal_address(endpoint: &Endpoint) -> Option<SocketAddr> {
    let ip = match &*endpoint.host {
        "localhost" => IpAddr::V4(Ipv4Addr::LOCALHOST),
        host => host.trim_matches(['[', ']']).parse().ok()?,
    };
    Some(SocketAddr::new(ip, endpoint.port))
}

/// Returns true if a host name resolves. Blocks during the lookup.
pub fn resolves(host: &str) -> bool {
    let endpoint = Endpoint::new(host, 0);
    literal_address(&endpoint).is_some() || look_up(&endpoint).is_ok()
}

/// Resolves a name to its first address, preferring IPv4, on which most servers listen.
fn look_up(endpoint: &Endpoint) -> io::Result<SocketAddr> {
    let all: Vec<SocketAddr> = (&*endpoint.host, endpoint.port).to_socket_addrs()?.collect();
    let first = all.iter().find(|a| a.is_ipv4()).or(all.first());
    first.copied().ok_or_else(|| io::ErrorKind::NotFound.into())
}

/// Asynchronous resolver with one thread per lookup.
pub(super) struct Resolver {
    sender: Sender<(ConnId, Option<SocketAddr>)>,
    results: Receiver<(ConnId, Option<SocketAddr>)>,
    waker: Arc<Waker>,
}

impl Resolver {
    pub(super) fn new(waker: Arc<Waker>) -> Resolver {
        let (sender, results) = channel();
        Resolver { sender, results, waker }
    }

    /// Starts to resolve the endpoint of a connection. Callers back off after each failure, which keeps the
    /// number of threads low.
    pub(super) fn start(&self, conn: ConnId, to: Endpoint) {
        let (sender, waker) = (self.sender.clone(), self.waker.clone());
        let work = move || {
            // The send fails if the node is gone, and then there is nothing to wake.
            if sender.send((conn, look_up(&to).ok())).is_ok() {
                waker.wake().ok();
            }
        };
        if std::thread::Builder::new().name("names".into()).spawn(work).is_err() {
            self.sender.send((conn, None)).expect("the resolver owns the receiver");
        }
    }

    pub(super) fn next(&self) -> Option<(ConnId, Option<SocketAddr>)> {
        self.results.try_recv().ok()
    }
}
