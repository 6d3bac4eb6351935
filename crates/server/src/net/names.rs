//! Names of hosts. `localhost` is known; others are looked up on a thread of their own, since that may take seconds.

use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, ToSocketAddrs};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};

use mio::Waker;
use wire::drive::{ConnId, Endpoint};

/// An address, if it takes no looking up.
pub fn known(endpoint: &Endpoint) -> Option<SocketAddr> {
    let ip = match &*endpoint.host {
        "localhost" => IpAddr::V4(Ipv4Addr::LOCALHOST),
        host => host.trim_matches(['[', ']']).parse().ok()?,
    };
    Some(SocketAddr::new(ip, endpoint.port))
}

/// Whether a host can be found. This waits for the answer.
pub fn resolves(host: &str) -> bool {
    let endpoint = Endpoint::new(host, 0);
    known(&endpoint).is_some() || look_up(&endpoint).is_ok()
}

/// The first address of a name, an IPv4 one if there is any: that is where most servers listen.
fn look_up(endpoint: &Endpoint) -> io::Result<SocketAddr> {
    let all: Vec<SocketAddr> = (&*endpoint.host, endpoint.port).to_socket_addrs()?.collect();
    let first = all.iter().find(|a| a.is_ipv4()).or(all.first());
    first.copied().ok_or_else(|| io::ErrorKind::NotFound.into())
}

/// Looks names up.
pub(super) struct Resolver {
    tell: Sender<(ConnId, Option<SocketAddr>)>,
    found: Receiver<(ConnId, Option<SocketAddr>)>,
    waker: Arc<Waker>,
}

impl Resolver {
    pub(super) fn new(waker: Arc<Waker>) -> Resolver {
        let (tell, found) = channel();
        Resolver { tell, found, waker }
    }

    /// Begins to look up where a connection is to go. Callers wait longer after each failure, so threads are few.
    pub(super) fn begin(&self, conn: ConnId, to: Endpoint) {
        let (tell, waker) = (self.tell.clone(), self.waker.clone());
        let work = move || {
            // Nobody waits any more if the node is gone.
            if tell.send((conn, look_up(&to).ok())).is_ok() {
                waker.wake().ok();
            }
        };
        if std::thread::Builder::new().name("names".into()).spawn(work).is_err() {
            self.tell.send((conn, None)).expect("its other end is here");
        }
    }

    pub(super) fn next(&self) -> Option<(ConnId, Option<SocketAddr>)> {
        self.found.try_recv().ok()
    }
}
