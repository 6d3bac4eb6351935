//! The emulated files: everything that a thread can wait for.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::{Ipv4Addr, SocketAddrV4};
use std::ops::{Index, IndexMut};

use super::inotify::Watcher;
use super::signal::Signal;
use super::time::Timer;
use crate::protocol::{Error, Output, SocketError, SocketId};

// The events of poll, which epoll shares.
pub const READABLE: u32 = (libc::EPOLLIN | libc::EPOLLRDNORM) as u32;
pub const WRITABLE: u32 = (libc::EPOLLOUT | libc::EPOLLWRNORM) as u32;
pub const ERROR: u32 = libc::EPOLLERR as u32;
pub const HANGUP: u32 = libc::EPOLLHUP as u32;
const READ_HANGUP: u32 = libc::EPOLLRDHUP as u32;
/// The events that are reported without being requested.
pub const ALWAYS: u32 = ERROR | HANGUP;

/// The capacity of a pipe, or of a connection within the program.
pub const BUFFER_BYTES: usize = 1 << 16;
/// The world's links have no backpressure, so this limit on all connections together is an error.
const MAX_UNREAD_MEBIBYTES: usize = 256;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct FileId(u64);

/// An open file description.
pub struct File {
    pub kind: Kind,
    pub socket: Option<Socket>,
    pub nonblocking: bool,
    /// Changes with every event, for edge-triggered epoll.
    pub generation: u64,
    references: usize,
}

pub enum Kind {
    Stdout,
    Stderr,
    Random,
    Stream(Stream),
    Listener {
        backlog: VecDeque<FileId>,
    },
    /// A UDP socket, which sends into the void.
    Datagram,
    Counter {
        value: u64,
        is_semaphore: bool,
    },
    Timer {
        clock: i32,
        expirations: u64,
    },
    Signals {
        set: u64,
        queue: BTreeMap<i32, Signal>,
    },
    Epoll(Epoll),
    Watcher(Watcher),
}

pub struct Socket {
    pub family: i32,
    pub kind: i32,
    pub local: SocketAddrV4,
    pub remote: Option<SocketAddrV4>,
    /// The values that the program has set, by level and name.
    pub options: BTreeMap<(i32, i32), Vec<u8>>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Transport {
    PipeReader,
    PipeWriter,
    Unix,
    Tcp,
    /// Its peer is the supervisor, which responds at once.
    Netlink,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Peer {
    Unconnected,
    Connecting(SocketId),
    Remote(SocketId),
    Local(FileId),
    Gone,
}

/// One end of a pipe or a connection.
pub struct Stream {
    pub transport: Transport,
    pub peer: Peer,
    pub inbox: VecDeque<u8>,
    /// The lengths of the messages in the inbox, if the socket keeps their boundaries.
    pub packets: Option<VecDeque<usize>>,
    pub read_closed: bool,
    pub write_closed: bool,
    /// Reported once, by the next call.
    pub error: Option<i32>,
    /// Whether `connect` has yet to report its result.
    pub connect_pending: bool,
}

#[derive(Default)]
pub struct Epoll {
    pub interests: BTreeMap<(i32, FileId), Interest>,
    /// The entry that was reported last. The next scan starts after it, so that none starves.
    pub cursor: Option<(i32, FileId)>,
}

pub struct Interest {
    /// The events and flags, or 0 after a one-shot entry has fired.
    pub events: u32,
    pub data: u64,
    pub reported_generation: Option<u64>,
}

impl File {
    pub fn new(kind: Kind) -> File {
        File { kind, socket: None, nonblocking: false, generation: 0, references: 0 }
    }

    /// `O_NONBLOCK` has the same value as `SOCK_NONBLOCK`, `EFD_NONBLOCK` and their like.
    pub fn with_flags(kind: Kind, flags: i32) -> File {
        File { nonblocking: flags & libc::O_NONBLOCK != 0, ..File::new(kind) }
    }

    pub fn socket(kind: Kind, family: i32, type_and_flags: i32) -> File {
        let local = SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, 0);
        let socket =
            Socket { family, kind: type_and_flags & 0xf, local, remote: None, options: BTreeMap::new() };
        File { socket: Some(socket), ..File::with_flags(kind, type_and_flags) }
    }
}

impl Stream {
    pub fn new(transport: Transport, peer: Peer) -> Stream {
        Stream {
            transport,
            peer,
            inbox: VecDeque::new(),
            packets: None,
            read_closed: false,
            write_closed: false,
            error: None,
            connect_pending: false,
        }
    }

    /// After an orderly close of TCP, one more write succeeds.
    fn lose_peer(&mut self, error: Option<i32>) {
        self.peer = Peer::Gone;
        self.error = error;
        self.read_closed = true;
        self.write_closed |= error.is_some() || self.transport != Transport::Tcp;
    }
}

#[derive(Default)]
pub struct Files {
    files: BTreeMap<FileId, File>,
    next_file: u64,
    pub connections: BTreeMap<SocketId, FileId>,
    pub last_connection: u64,
    pub listeners: BTreeMap<u16, FileId>,
    pub ports_assigned: u64,
    pub timers: BTreeMap<FileId, Timer>,
    /// The inotify instances that get events from the host.
    pub watchers: BTreeSet<FileId>,
    /// Whether a file has changed since the waiting threads were last examined.
    pub changed: bool,
    pub outputs: Vec<Output>,
    /// The bytes received since the unread ones were last counted.
    uncounted_bytes: usize,
}

impl Index<FileId> for Files {
    type Output = File;

    fn index(&self, id: FileId) -> &File {
        &self.files[&id]
    }
}

impl IndexMut<FileId> for Files {
    fn index_mut(&mut self, id: FileId) -> &mut File {
        self.files.get_mut(&id).expect("a file lives while something refers to it")
    }
}

impl Files {
    /// Adds a file, which the caller must [`retain`](Files::retain).
    pub fn add(&mut self, file: File) -> FileId {
        self.next_file += 1;
        self.files.insert(FileId(self.next_file), file);
        FileId(self.next_file)
    }

    pub fn retain(&mut self, id: FileId) {
        self[id].references += 1;
    }

    /// Drops a reference. The last one closes the file.
    pub fn release(&mut self, id: FileId) {
        self.changed = true;
        self[id].references -= 1;
        if self[id].references > 0 {
            return;
        }
        self.disconnect(id);
        self.stop_listening(id);
        self.timers.remove(&id);
        self.watchers.remove(&id);
        self.files.remove(&id);
        for file in self.files.values_mut() {
            if let Kind::Epoll(epoll) = &mut file.kind {
                epoll.interests.retain(|&(_, target), _| target != id);
            }
        }
    }

    /// Ends the connection of a stream, in both directions.
    pub fn disconnect(&mut self, id: FileId) {
        let Kind::Stream(stream) = &mut self[id].kind else { return };
        let peer = stream.peer;
        stream.lose_peer(None);
        match peer {
            Peer::Connecting(socket) | Peer::Remote(socket) => {
                self.connections.remove(&socket);
                self.outputs.push(Output::Close { socket });
            }
            Peer::Local(peer) => self.changed_stream(peer).lose_peer(None),
            Peer::Unconnected | Peer::Gone => {}
        }
    }

    pub fn stop_listening(&mut self, id: FileId) {
        let file = &mut self[id];
        let (Kind::Listener { backlog }, Some(socket)) = (&mut file.kind, &file.socket) else { return };
        let (backlog, port) = (std::mem::take(backlog), socket.local.port());
        file.kind = Kind::Stream(Stream::new(Transport::Tcp, Peer::Unconnected));
        self.touch(id);
        self.listeners.remove(&port);
        self.outputs.push(Output::StopListening { port });
        for connection in backlog {
            self.release(connection);
        }
    }

    /// Records an event on a file.
    pub fn touch(&mut self, id: FileId) {
        self.changed = true;
        self[id].generation += 1;
    }

    pub fn stream(&mut self, id: FileId) -> &mut Stream {
        match &mut self[id].kind {
            Kind::Stream(stream) => stream,
            _ => unreachable!("only streams are connected"),
        }
    }

    pub fn changed_stream(&mut self, id: FileId) -> &mut Stream {
        self.touch(id);
        self.stream(id)
    }

    pub fn connected(&mut self, socket: SocketId) {
        if let Some(&id) = self.connections.get(&socket) {
            self.changed_stream(id).peer = Peer::Remote(socket);
        }
    }

    pub fn disconnected(&mut self, socket: SocketId, error: Option<SocketError>) {
        let Some(id) = self.connections.remove(&socket) else { return };
        self.changed_stream(id).lose_peer(error.map(|error| match error {
            SocketError::Refused => libc::ECONNREFUSED,
            SocketError::Reset => libc::ECONNRESET,
            SocketError::TimedOut => libc::ETIMEDOUT,
            SocketError::Unreachable => libc::EHOSTUNREACH,
        }));
    }

    pub fn received(&mut self, socket: SocketId, bytes: &[u8]) -> Result<(), Error> {
        let Some(&id) = self.connections.get(&socket) else { return Ok(()) };
        self.changed_stream(id).inbox.extend(bytes);
        self.uncounted_bytes += bytes.len();
        if self.uncounted_bytes > 1 << 20 {
            self.uncounted_bytes = 0;
            if self.files.keys().map(|&id| self.unread(id)).sum::<usize>() > MAX_UNREAD_MEBIBYTES << 20 {
                return Err(Error::TooMuchUnread { mebibytes: MAX_UNREAD_MEBIBYTES });
            }
        }
        Ok(())
    }

    pub fn unread(&self, id: FileId) -> usize {
        match &self[id].kind {
            Kind::Stream(stream) => stream.inbox.len(),
            Kind::Watcher(watcher) => watcher.unread(),
            _ => 0,
        }
    }

    pub fn fire_timers(&mut self, now: u64) {
        for (id, timer) in &mut self.timers {
            if let (count @ 1.., Some(file)) = (timer.fire(now), self.files.get_mut(id))
                && let Kind::Timer { expirations, .. } = &mut file.kind
            {
                *expirations += count;
                file.generation += 1;
                self.changed = true;
            }
        }
    }

    pub fn next_timer(&self) -> Option<u64> {
        self.timers.values().filter_map(|timer| timer.next).min()
    }

    /// Returns the poll events that a file has now.
    pub fn events(&self, id: FileId) -> u32 {
        match &self[id].kind {
            Kind::Stdout | Kind::Stderr | Kind::Datagram => WRITABLE,
            Kind::Random => READABLE | WRITABLE,
            Kind::Stream(stream) => self.stream_events(stream),
            Kind::Listener { backlog } => when(!backlog.is_empty(), READABLE),
            Kind::Counter { value, .. } => when(*value > 0, READABLE) | when(*value < u64::MAX - 1, WRITABLE),
            Kind::Timer { expirations, .. } => when(*expirations > 0, READABLE),
            Kind::Watcher(watcher) => when(watcher.is_readable(), READABLE),
            Kind::Signals { queue, .. } => when(!queue.is_empty(), READABLE),
            Kind::Epoll(epoll) => {
                when(epoll.interests.iter().any(|(key, it)| self.due_events(key.1, it) != 0), READABLE)
            }
        }
    }

    fn stream_events(&self, stream: &Stream) -> u32 {
        let has_room = match stream.peer {
            Peer::Connecting(_) => return 0,
            Peer::Unconnected => return WRITABLE | HANGUP,
            Peer::Local(peer) => self.unread(peer) + libc::PIPE_BUF <= BUFFER_BYTES || stream.write_closed,
            Peer::Remote(_) | Peer::Gone => true,
        };
        let has_data =
            !stream.inbox.is_empty() || stream.packets.as_ref().is_some_and(|packets| !packets.is_empty());
        match stream.transport {
            Transport::PipeReader => when(has_data, READABLE) | when(stream.read_closed, HANGUP),
            Transport::PipeWriter => when(has_room, WRITABLE) | when(stream.write_closed, ERROR),
            Transport::Unix | Transport::Tcp | Transport::Netlink => {
                when(has_data, READABLE)
                    | when(has_room, WRITABLE)
                    | when(stream.read_closed, READABLE | READ_HANGUP)
                    | when(stream.read_closed && stream.write_closed, HANGUP)
                    | when(stream.error.is_some(), ERROR)
            }
        }
    }

    /// Returns the events that an epoll entry would report now.
    pub fn due_events(&self, id: FileId, interest: &Interest) -> u32 {
        let is_edge_triggered = interest.events & libc::EPOLLET as u32 != 0;
        if is_edge_triggered && interest.reported_generation == Some(self.generation(id)) {
            return 0;
        }
        self.events(id) & interest.events
    }

    /// An epoll set has an event whenever one of its files has.
    pub fn generation(&self, id: FileId) -> u64 {
        match &self[id].kind {
            Kind::Epoll(epoll) => epoll.interests.keys().map(|&(_, id)| self.generation(id)).sum(),
            _ => self[id].generation,
        }
    }

    /// Whether `target` can be reached from `id` through epoll sets.
    pub fn watches(&self, id: FileId, target: FileId) -> bool {
        id == target
            || matches!(&self[id].kind, Kind::Epoll(it) if it.interests.keys().any(|key| self.watches(key.1, target)))
    }
}

fn when(condition: bool, events: u32) -> u32 {
    if condition { events } else { 0 }
}
