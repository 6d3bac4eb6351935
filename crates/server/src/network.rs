//! The network between the nodes of one cluster: where each of them listens, and what is broken between them.
//!
//! A connection is broken by the side that has made it. That side holds back what goes over it in either direction, and
//! lets it go on in its order when the link is whole again, as TCP does. So no proxy stands between the nodes: a link that
//! is whole costs nothing but a look at a flag.

use std::fmt;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use mio::Waker;
use wire::Rope;
use wire::drive::{ConnError, ConnId, Endpoint, Instant, Nanos};
use wire::sorted::{SortedMap, SortedSet};

use crate::net::News;

/// What is wrong with a link, in one direction.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Fault {
    /// Nothing arrives.
    pub cut: bool,
    /// Everything arrives so much later.
    pub delay: Duration,
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.cut {
            true => f.write_str("cut"),
            false => write!(f, "{} ms slower", self.delay.as_millis()),
        }
    }
}

/// Where somebody listens.
#[derive(Clone, Debug)]
struct Place {
    name: Arc<str>,
    at: SocketAddr,
}

type Faults = SortedMap<(String, String), Fault>;

/// The network of a cluster, shared by all who are on it.
#[derive(Debug, Default)]
pub struct Network {
    places: SortedMap<Endpoint, Place>,
    /// Nobody can connect to anything but those places.
    closed: bool,
    /// By sender and receiver.
    faults: Mutex<Faults>,
    is_broken: AtomicBool,
    /// Of those who may hold something back.
    wakers: Mutex<Vec<Weak<Waker>>>,
}

impl Network {
    /// The network in which these nodes listen: the endpoint by which others know each, its name, and where it really is.
    pub fn new(places: impl IntoIterator<Item = (Endpoint, Arc<str>, SocketAddr)>) -> Network {
        let place = |(endpoint, name, at)| (endpoint, Place { name, at });
        Network { places: places.into_iter().map(place).collect(), ..Network::default() }
    }

    /// The same for nodes that have names of their own: there is no way from it to anything else, whatever it is called.
    pub fn closed(places: impl IntoIterator<Item = (Endpoint, Arc<str>, SocketAddr)>) -> Network {
        Network { closed: true, ..Network::new(places) }
    }

    /// The same network without the ways to some of its nodes.
    pub fn without(&self, names: &[&str]) -> Network {
        let left = self.places.iter().filter(|(_, place)| !names.contains(&&*place.name));
        let places = left.map(|(endpoint, place)| (endpoint.clone(), place.clone())).collect();
        Network { places, closed: self.closed, ..Network::default() }
    }

    /// Whether a host can be found by its name.
    pub fn resolves(&self, host: &str) -> bool {
        let known = || host == "localhost" || self.places.keys().any(|endpoint| *endpoint.host == *host);
        if self.closed { known() } else { crate::net::resolves(host) }
    }

    /// Breaks links from each of the first to each of the second, or makes them whole.
    pub fn set<'a>(&self, from: &[&'a str], to: &[&'a str], change: impl Fn(&mut Fault)) {
        let mut faults = lock(&self.faults);
        for (from, to) in from.iter().flat_map(|from| to.iter().map(move |to| (*from, *to))) {
            if from != to {
                change(faults.entry((from.to_owned(), to.to_owned())).or_default());
            }
        }
        self.settle(faults);
    }

    /// Changes all links that are broken.
    pub fn set_all(&self, change: impl Fn(&mut Fault)) {
        let mut faults = lock(&self.faults);
        faults.values_mut().for_each(change);
        self.settle(faults);
    }

    fn settle(&self, mut faults: MutexGuard<'_, Faults>) {
        faults.retain(|_, fault| *fault != Fault::default());
        self.is_broken.store(!faults.is_empty(), Ordering::Relaxed);
        drop(faults);
        // What was held back may go on now.
        for waker in lock(&self.wakers).iter().filter_map(Weak::upgrade) {
            waker.wake().ok();
        }
    }

    /// What is broken, by sender and receiver.
    pub fn faults(&self) -> Vec<((String, String), Fault)> {
        lock(&self.faults).iter().map(|(link, fault)| (link.clone(), *fault)).collect()
    }

    fn fault(&self, from: &str, to: &str) -> Fault {
        lock(&self.faults).get(&(from.to_owned(), to.to_owned())).copied().unwrap_or_default()
    }

    fn join(&self, waker: &Arc<Waker>) {
        let mut wakers = lock(&self.wakers);
        wakers.retain(|known| known.strong_count() > 0);
        wakers.push(Arc::downgrade(waker));
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    // Nothing can panic in between that leaves it half written.
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// What may be held back.
#[derive(Debug)]
pub(crate) enum Passing {
    /// The making of a connection, to where it really goes.
    Connect(Endpoint),
    /// What this side sends.
    Sent(Rope),
    /// What it hears.
    Heard(News),
}

impl Passing {
    fn goes_out(&self) -> bool {
        !matches!(self, Passing::Heard(_))
    }
}

#[derive(Debug)]
struct Held {
    conn: ConnId,
    /// When it was to arrive if nothing were cut.
    due: Instant,
    what: Passing,
}

/// One process's connections to nodes of its network.
#[derive(Debug)]
pub(crate) struct Wires {
    network: Arc<Network>,
    name: Arc<str>,
    /// Whom the connections lead to that it has made.
    peers: SortedMap<ConnId, Arc<str>>,
    /// In the order in which it came.
    held: Vec<Held>,
}

impl Wires {
    pub(crate) fn new(network: Arc<Network>, name: Arc<str>, waker: &Arc<Waker>) -> Wires {
        network.join(waker);
        Wires { network, name, peers: SortedMap::new(), held: Vec::new() }
    }

    /// Where a connection is to go now. `Ok(None)`: nowhere yet.
    pub(crate) fn connect(
        &mut self,
        now: Instant,
        conn: ConnId,
        to: Endpoint,
    ) -> Result<Option<Endpoint>, ConnError> {
        let Some(place) = self.network.places.get(&to) else {
            return match self.network.closed {
                false => Ok(Some(to)),
                // A host that is there, and nobody listens.
                true if self.network.resolves(&to.host) => Err(ConnError::Refused),
                true => Err(ConnError::UnknownHost),
            };
        };
        let at = Endpoint::new(place.at.ip().to_string(), place.at.port());
        self.peers.insert(conn, place.name.clone());
        Ok(match self.pass(now, conn, Passing::Connect(at)) {
            Some(Passing::Connect(at)) => Some(at),
            _ => None,
        })
    }

    /// Something goes over a connection, or comes. It is given back unless it has to wait.
    pub(crate) fn pass(&mut self, now: Instant, conn: ConnId, what: Passing) -> Option<Passing> {
        if self.held.is_empty() && !self.network.is_broken.load(Ordering::Relaxed) {
            return Some(what);
        }
        let Some(peer) = self.peers.get(&conn) else { return Some(what) };
        let fault = self.fault(peer, &what);
        let behind =
            self.held.iter().any(|held| held.conn == conn && held.what.goes_out() == what.goes_out());
        if !behind && fault == Fault::default() {
            return Some(what);
        }
        let due = now + Nanos(u64::try_from(fault.delay.as_nanos()).unwrap_or(u64::MAX));
        self.held.push(Held { conn, due, what });
        None
    }

    fn fault(&self, peer: &str, what: &Passing) -> Fault {
        let (there, back) = (self.network.fault(&self.name, peer), self.network.fault(peer, &self.name));
        match what {
            // It needs an answer.
            Passing::Connect(_) => Fault { cut: there.cut || back.cut, delay: there.delay + back.delay },
            Passing::Sent(_) => there,
            Passing::Heard(_) => back,
        }
    }

    /// This side gives a connection up.
    pub(crate) fn close(&mut self, conn: ConnId) {
        self.peers.remove(&conn);
        self.held.retain(|held| held.conn != conn);
    }

    /// The next of what was held back that may go on now.
    pub(crate) fn next(&mut self, now: Instant) -> Option<(ConnId, Passing)> {
        let at = self.first(|held| held.due <= now)?;
        let held = self.held.remove(at);
        Some((held.conn, held.what))
    }

    /// When there will be something, if nothing changes before.
    pub(crate) fn deadline(&self) -> Option<Instant> {
        if self.held.is_empty() {
            return None;
        }
        let mut earliest: Option<Instant> = None;
        self.first(|held| {
            earliest = Some(earliest.map_or(held.due, |known| known.min(held.due)));
            false
        });
        earliest
    }

    /// The first that is wanted among those that are not cut off, and behind nothing of their connection.
    fn first(&self, mut wanted: impl FnMut(&Held) -> bool) -> Option<usize> {
        let mut behind = SortedSet::new();
        self.held.iter().position(|held| {
            let first = behind.insert((held.conn, held.what.goes_out()));
            let peer = self.peers.get(&held.conn);
            first && peer.is_none_or(|peer| !self.fault(peer, &held.what).cut) && wanted(held)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: u64 = 1_000_000;

    fn wires(network: &Arc<Network>) -> Wires {
        let poll = mio::Poll::new().unwrap();
        let waker = Arc::new(Waker::new(poll.registry(), mio::Token(0)).unwrap());
        Wires::new(network.clone(), "a".into(), &waker)
    }

    fn network() -> Arc<Network> {
        let at: SocketAddr = "127.0.0.1:5".parse().unwrap();
        Arc::new(Network::closed([(Endpoint::new("b", 9092), "b".into(), at)]))
    }

    fn sent(n: u8) -> Passing {
        Passing::Sent(Rope::from(bytes::Bytes::from(vec![n])))
    }

    fn number(what: &Passing) -> u8 {
        match what {
            Passing::Sent(frame) => frame.to_bytes()[0],
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn what_is_cut_off_arrives_in_its_order_after_the_cut() {
        let (network, conn) = (network(), ConnId(1));
        let mut wires = wires(&network);
        let to = Endpoint::new("b", 9092);
        assert_eq!(
            wires.connect(Instant(0), conn, to.clone()),
            Ok(Some(Endpoint::new("127.0.0.1", 5))),
            "a whole link holds nothing back"
        );
        assert!(wires.pass(Instant(0), conn, sent(1)).is_some());
        network.set(&["a"], &["b"], |fault| fault.cut = true);
        assert!(wires.pass(Instant(0), conn, sent(2)).is_none());
        assert_eq!(wires.connect(Instant(0), ConnId(2), to), Ok(None));
        let heard = Passing::Heard(News::Closed(conn, ConnError::Closed));
        assert!(wires.pass(Instant(0), conn, heard).is_some(), "only one direction is cut");
        assert!(wires.next(Instant(9)).is_none());
        assert_eq!(wires.deadline(), None);
        network.set(&["a"], &["b"], |fault| fault.cut = false);
        assert!(wires.pass(Instant(9), conn, sent(3)).is_none(), "it is behind another");
        let all: Vec<(ConnId, Passing)> = std::iter::from_fn(|| wires.next(Instant(9))).collect();
        assert_eq!(number(&all[0].1), 2);
        assert!(matches!(all[1], (ConnId(2), Passing::Connect(_))));
        assert_eq!(number(&all[2].1), 3);
    }

    #[test]
    fn a_slow_link_delivers_later_and_in_order() {
        let (network, conn) = (network(), ConnId(1));
        let mut wires = wires(&network);
        wires.connect(Instant(0), conn, Endpoint::new("b", 9092)).unwrap();
        network.set(&["a"], &["b"], |fault| fault.delay = Duration::from_millis(50));
        assert!(wires.pass(Instant(0), conn, sent(1)).is_none());
        assert!(wires.pass(Instant(MS), conn, sent(2)).is_none());
        assert_eq!(wires.deadline(), Some(Instant(50 * MS)));
        assert!(wires.next(Instant(49 * MS)).is_none());
        assert_eq!(number(&wires.next(Instant(50 * MS)).unwrap().1), 1);
        assert!(wires.next(Instant(50 * MS)).is_none());
        network.set_all(|fault| *fault = Fault::default());
        assert_eq!(number(&wires.next(Instant(51 * MS)).unwrap().1), 2);
        wires.pass(Instant(0), conn, sent(3)).unwrap();
    }

    #[test]
    fn a_closed_network_leads_nowhere_else() {
        let mut wires = wires(&network());
        let mut to = |host: &str, port| wires.connect(Instant(0), ConnId(1), Endpoint::new(host, port));
        assert_eq!(to("b", 9093), Err(ConnError::Refused));
        assert_eq!(to("localhost", 9092), Err(ConnError::Refused));
        assert_eq!(to("elsewhere", 9092), Err(ConnError::UnknownHost));
    }
}
