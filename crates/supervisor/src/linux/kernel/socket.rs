//! Sockets. TCP over IPv4 leads to the world's links; nothing leads to the host's network or daemons.
//!
//! The placeholder of every socket is an unconnected Unix socket, on which no call is ever passed through. IPv6 and other
//! families fail as on a host without them, so runtimes fall back to IPv4.

use std::collections::VecDeque;
use std::net::{Ipv4Addr, SocketAddrV4};

use libc::{
    AF_INET, AF_NETLINK, AF_UNIX, EAFNOSUPPORT, EINVAL, ENOTCONN, SOCK_DGRAM, SOCK_STREAM, SOL_SOCKET,
};

use super::files::{File, FileId, Kind, Peer, READABLE, Socket, Stream, Transport, WRITABLE};
use super::interfaces::NETLINK_PORT;
use super::wait::Wait;
use super::{Call, Kernel, Outcome, SUCCESS};
use crate::linux::sys::memory::Memory;
use crate::linux::tracer::{Result, errno};
use crate::protocol::{Output, SocketId};

const FIRST_EPHEMERAL_PORT: u64 = 32_768;
const EPHEMERAL_PORTS: u64 = 28_000;
const DNS_PORT: u16 = 53;
const MAX_BACKLOG: usize = 4096;
const MAX_OPTION_BYTES: usize = 256;
/// Bounds the memory of a program that sets ever new options.
const MAX_OPTIONS: usize = 64;
const DEFAULT_BUFFER_BYTES: i32 = 212_992;

fn tcp_stream(peer: Peer) -> Kind {
    Kind::Stream(Stream::new(Transport::Tcp, peer))
}

fn read_address(call: &Call) -> Result<SocketAddrV4> {
    if (call.int(2) as usize) < size_of::<libc::sockaddr_in>() {
        return errno(EINVAL);
    }
    let [word] = call.memory.read_words(call.args[1])?;
    let [family, _, port_high, port_low, address @ ..] = word.to_le_bytes();
    if i32::from(family) != AF_INET {
        return errno(EAFNOSUPPORT);
    }
    Ok(SocketAddrV4::new(address.into(), u16::from_be_bytes([port_high, port_low])))
}

/// Writes as much of an address as fits, and its whole length.
fn write_address(call: &Call, family: i32, address: SocketAddrV4) -> Result<()> {
    let mut bytes = (family as u16).to_le_bytes().to_vec();
    if family == AF_INET {
        bytes.extend([&address.port().to_be_bytes()[..], &address.ip().octets(), &[0; 8]].concat());
    } else if family == AF_NETLINK {
        bytes.extend([&[0; 2][..], &NETLINK_PORT.to_le_bytes(), &[0; 4]].concat());
    }
    write_truncated(call.memory, call.args[1], call.args[2], &bytes)?;
    Ok(call.memory.write_i32(call.args[2], bytes.len() as i32)?)
}

/// Writes no more bytes than the integer at `length_address` allows, and returns their number.
pub fn write_truncated(memory: Memory, address: u64, length_address: u64, bytes: &[u8]) -> Result<usize> {
    let Ok(room) = usize::try_from(memory.read_i32(length_address)?) else { return errno(EINVAL) };
    let count = room.min(bytes.len());
    memory.write(address, &bytes[..count])?;
    Ok(count)
}

impl Kernel {
    fn socket_of(&mut self, call: &Call) -> Result<(FileId, &mut Socket)> {
        let id = self.file_of(call, libc::ENOTSOCK)?;
        self.files[id].socket.as_mut().map_or(errno(libc::ENOTSOCK), |socket| Ok((id, socket)))
    }

    fn placeholder(&mut self, call: &Call, flags: i32) -> Result<u64> {
        let kind = SOCK_STREAM | flags & libc::SOCK_CLOEXEC;
        self.real_call(call, libc::SYS_socket, &[AF_UNIX as u64, kind as u64, 0])
    }

    fn is_own(&self, address: Ipv4Addr) -> bool {
        address.is_loopback() || address.is_unspecified() || address == self.launch.address
    }

    fn free_port(&mut self) -> u16 {
        loop {
            let port = (FIRST_EPHEMERAL_PORT + self.files.ports_assigned % EPHEMERAL_PORTS) as u16;
            self.files.ports_assigned += 1;
            if !self.files.listeners.contains_key(&port) {
                return port;
            }
        }
    }

    pub(super) fn socket(&mut self, call: &Call) -> Result<Outcome> {
        let (family, flags) = (call.int(0), call.int(1));
        let kind = match (family, flags & 0xf, call.int(2)) {
            (AF_INET, SOCK_STREAM, 0 | libc::IPPROTO_TCP) => tcp_stream(Peer::Unconnected),
            (AF_INET, SOCK_DGRAM, 0 | libc::IPPROTO_UDP) => Kind::Datagram,
            (AF_INET, ..) => return errno(libc::EPROTONOSUPPORT),
            (AF_UNIX, ..) => Kind::Stream(Stream::new(Transport::Unix, Peer::Unconnected)),
            (AF_NETLINK, _, libc::NETLINK_ROUTE) => Kind::Stream(Stream {
                packets: Some(VecDeque::new()),
                ..Stream::new(Transport::Netlink, Peer::Gone)
            }),
            _ => return errno(EAFNOSUPPORT),
        };
        let fd = self.placeholder(call, flags)?;
        self.install_new(call, fd, File::socket(kind, family, flags))
    }

    pub(super) fn socketpair(&mut self, call: &Call) -> Result<Outcome> {
        if call.int(0) != AF_UNIX {
            return errno(EAFNOSUPPORT);
        }
        self.real_call(call, call.number, &[])?;
        let end = || {
            let packets = (call.int(1) & 0xf != SOCK_STREAM).then(VecDeque::new);
            let stream = Stream { packets, ..Stream::new(Transport::Unix, Peer::Unconnected) };
            File::socket(Kind::Stream(stream), AF_UNIX, call.int(1))
        };
        self.install_pair(call, call.args[3], [end(), end()])
    }

    pub(super) fn connect(&mut self, call: &Call) -> Result<Outcome> {
        let (id, socket) = self.socket_of(call)?;
        if socket.family == AF_UNIX {
            // The C library looks for nscd and syslog in this way.
            return errno(libc::ENOENT);
        }
        let (remote, blocks) = (read_address(call)?, !self.files[id].nonblocking);
        match &self.files[id].kind {
            // Resolvers then fail at once for a name that is not in the hosts file.
            Kind::Datagram if remote.port() == DNS_PORT => return errno(libc::ECONNREFUSED),
            Kind::Datagram => {
                self.set_endpoints(id, remote);
                return SUCCESS;
            }
            Kind::Stream(stream) if stream.peer == Peer::Unconnected => {
                self.start_connection(id, remote);
                if !blocks {
                    return errno(libc::EINPROGRESS);
                }
            }
            Kind::Stream(stream) if stream.connect_pending => {}
            _ => return errno(libc::EISCONN),
        }
        let stream = self.files.stream(id);
        match stream.peer {
            Peer::Connecting(_) if blocks => Ok(Outcome::Wait(Wait {
                timeout_errno: libc::EINPROGRESS,
                ..self.wait_for_file(call, id, WRITABLE, true)
            })),
            Peer::Connecting(_) => errno(libc::EALREADY),
            Peer::Gone if stream.write_closed => {
                let error = stream.error.unwrap_or(libc::ECONNABORTED);
                *stream = Stream::new(Transport::Tcp, Peer::Unconnected);
                errno(error)
            }
            _ => {
                stream.connect_pending = false;
                SUCCESS
            }
        }
    }

    /// Gives a socket its two addresses, and returns the local one.
    fn set_endpoints(&mut self, id: FileId, remote: SocketAddrV4) -> SocketAddrV4 {
        let address = if remote.ip().is_loopback() { Ipv4Addr::LOCALHOST } else { self.launch.address };
        let free_port = self.free_port();
        let socket = self.files[id].socket.as_mut().expect("the file is a socket");
        socket.local = SocketAddrV4::new(
            address,
            if socket.local.port() == 0 { free_port } else { socket.local.port() },
        );
        socket.remote = Some(remote);
        socket.local
    }

    fn start_connection(&mut self, id: FileId, mut remote: SocketAddrV4) {
        if remote.ip().is_unspecified() {
            remote.set_ip(Ipv4Addr::LOCALHOST);
        }
        let local = self.set_endpoints(id, remote);
        let within_program =
            if self.is_own(*remote.ip()) { self.enqueue(remote, local, Peer::Local(id)) } else { None };
        let peer = within_program.map(Peer::Local).unwrap_or_else(|| {
            self.files.last_connection += 1;
            let socket = SocketId(self.files.last_connection);
            self.files.connections.insert(socket, id);
            self.files.outputs.push(Output::Connect { socket, address: *remote.ip(), port: remote.port() });
            Peer::Connecting(socket)
        });
        let stream = self.files.changed_stream(id);
        (stream.peer, stream.connect_pending) = (peer, true);
    }

    /// Adds a connection to the backlog of the listener at `local`, if there is one with room.
    fn enqueue(&mut self, local: SocketAddrV4, remote: SocketAddrV4, peer: Peer) -> Option<FileId> {
        let listener = *self.files.listeners.get(&local.port())?;
        let mut file = File::socket(tcp_stream(peer), AF_INET, SOCK_STREAM);
        file.socket = file.socket.map(|socket| Socket { local, remote: Some(remote), ..socket });
        if !matches!(&self.files[listener].kind, Kind::Listener { backlog } if backlog.len() < MAX_BACKLOG) {
            return None;
        }
        let id = self.files.add(file);
        self.files.retain(id);
        if let Kind::Listener { backlog } = &mut self.files[listener].kind {
            backlog.push_back(id);
        }
        self.files.touch(listener);
        Some(id)
    }

    pub(super) fn accepted(&mut self, socket: SocketId, port: u16, peer: Ipv4Addr) {
        let remote = SocketAddrV4::new(peer, self.free_port());
        match self.enqueue(SocketAddrV4::new(self.launch.address, port), remote, Peer::Remote(socket)) {
            Some(id) => drop(self.files.connections.insert(socket, id)),
            None => self.files.outputs.push(Output::Close { socket }),
        }
    }

    pub(super) fn bind(&mut self, call: &Call) -> Result<Outcome> {
        let (_, socket) = self.socket_of(call)?;
        let is_tcp = socket.kind == SOCK_STREAM;
        if socket.family == AF_UNIX {
            return self.unsupported("a Unix socket with a name", libc::EACCES);
        } else if socket.family == AF_NETLINK {
            return SUCCESS;
        } else if socket.local.port() != 0 {
            return errno(EINVAL);
        }
        let mut address = read_address(call)?;
        if !self.is_own(*address.ip()) {
            return errno(libc::EADDRNOTAVAIL);
        } else if is_tcp && self.files.listeners.contains_key(&address.port()) {
            return errno(libc::EADDRINUSE);
        } else if address.port() == 0 {
            address.set_port(self.free_port());
        }
        self.socket_of(call)?.1.local = address;
        SUCCESS
    }

    pub(super) fn listen(&mut self, call: &Call) -> Result<Outcome> {
        let (id, socket) = self.socket_of(call)?;
        let port = socket.local.port();
        match &self.files[id].kind {
            Kind::Listener { .. } => return SUCCESS,
            Kind::Stream(stream)
                if stream.transport == Transport::Tcp && stream.peer == Peer::Unconnected => {}
            _ => return errno(EINVAL),
        }
        let port = if port == 0 { self.free_port() } else { port };
        if self.files.listeners.contains_key(&port) {
            return errno(libc::EADDRINUSE);
        }
        self.socket_of(call)?.1.local.set_port(port);
        self.files[id].kind = Kind::Listener { backlog: VecDeque::new() };
        self.files.listeners.insert(port, id);
        self.files.outputs.push(Output::Listen { port });
        SUCCESS
    }

    pub(super) fn accept(&mut self, call: &Call) -> Result<Outcome> {
        let (id, _) = self.socket_of(call)?;
        let flags = if call.number == libc::SYS_accept4 { call.int(3) } else { 0 };
        let Kind::Listener { backlog } = &self.files[id].kind else { return errno(EINVAL) };
        let Some(&connection) = backlog.front() else {
            return Ok(Outcome::Wait(self.wait_for_file(call, id, READABLE, !self.files[id].nonblocking)));
        };
        if let Some(remote) =
            self.files[connection].socket.as_ref().and_then(|it| it.remote).filter(|_| call.args[1] != 0)
        {
            write_address(call, AF_INET, remote)?;
        }
        let fd = self.placeholder(call, flags)?;
        self.install(call.process, fd as i32, connection);
        self.files[connection].nonblocking = flags & libc::SOCK_NONBLOCK != 0;
        if let Kind::Listener { backlog } = &mut self.files[id].kind {
            backlog.pop_front();
        }
        self.files.release(connection);
        Ok(Outcome::Return(fd))
    }

    /// The world's links cannot be half closed, so shutting down the sending side ends such a connection.
    pub(super) fn shutdown(&mut self, call: &Call) -> Result<Outcome> {
        let (id, _) = self.socket_of(call)?;
        let how @ libc::SHUT_RD..=libc::SHUT_RDWR = call.int(1) else { return errno(EINVAL) };
        let stream = match &mut self.files[id].kind {
            Kind::Stream(stream) if stream.peer != Peer::Unconnected => stream,
            Kind::Listener { .. } => {
                self.files.stop_listening(id);
                return SUCCESS;
            }
            _ => return errno(ENOTCONN),
        };
        stream.read_closed |= how != libc::SHUT_WR;
        stream.write_closed |= how != libc::SHUT_RD;
        match stream.peer {
            _ if how == libc::SHUT_RD => {}
            Peer::Local(peer) => self.files.changed_stream(peer).read_closed = true,
            _ => self.files.disconnect(id),
        }
        self.files.touch(id);
        SUCCESS
    }

    pub(super) fn socket_name(&mut self, call: &Call) -> Result<Outcome> {
        let (id, &mut Socket { family, local, remote, .. }) = self.socket_of(call)?;
        let is_connected = match &self.files[id].kind {
            Kind::Stream(stream) => match stream.peer {
                Peer::Unconnected | Peer::Connecting(_) => false,
                Peer::Gone => family == AF_UNIX || !stream.write_closed,
                Peer::Local(_) | Peer::Remote(_) => true,
            },
            _ => remote.is_some(),
        };
        match call.number {
            libc::SYS_getsockname => write_address(call, family, local).and(SUCCESS),
            _ if is_connected => write_address(call, family, remote.unwrap_or(local)).and(SUCCESS),
            _ => errno(ENOTCONN),
        }
    }

    /// Keeps an option for `getsockopt`. Only the two timeouts have an effect; the link decides the rest.
    pub(super) fn setsockopt(&mut self, call: &Call) -> Result<Outcome> {
        let (_, socket) = self.socket_of(call)?;
        let (key, length) = ((call.int(1), call.int(2)), call.int(4) as usize);
        if length > MAX_OPTION_BYTES
            || socket.options.len() >= MAX_OPTIONS && !socket.options.contains_key(&key)
        {
            return errno(EINVAL);
        }
        socket.options.insert(key, call.memory.read(call.args[3], length)?);
        SUCCESS
    }

    pub(super) fn getsockopt(&mut self, call: &Call) -> Result<Outcome> {
        let (id, socket) = self.socket_of(call)?;
        let (key, family, kind) = ((call.int(1), call.int(2)), socket.family, socket.kind);
        let stored = socket.options.get(&key).cloned();
        let integer = |value: i32| value.to_le_bytes().to_vec();
        let value = match (key, &mut self.files[id].kind) {
            ((SOL_SOCKET, libc::SO_ERROR), Kind::Stream(stream)) => integer(stream.error.take().unwrap_or(0)),
            ((SOL_SOCKET, libc::SO_ACCEPTCONN), Kind::Listener { .. }) => integer(1),
            ((SOL_SOCKET, libc::SO_TYPE), _) => integer(kind),
            ((SOL_SOCKET, libc::SO_DOMAIN), _) => integer(family),
            ((SOL_SOCKET, libc::SO_SNDBUF | libc::SO_RCVBUF), _) => {
                stored.unwrap_or(integer(DEFAULT_BUFFER_BYTES))
            }
            ((SOL_SOCKET, libc::SO_RCVTIMEO | libc::SO_SNDTIMEO), _) => stored.unwrap_or(vec![0; 16]),
            ((SOL_SOCKET, libc::SO_LINGER), _) => stored.unwrap_or(vec![0; 8]),
            ((libc::IPPROTO_IP, libc::IP_OPTIONS), _) => stored.unwrap_or_default(),
            ((libc::IPPROTO_TCP, libc::TCP_INFO), _) => return errno(libc::ENOPROTOOPT),
            _ => stored.unwrap_or(integer(0)),
        };
        let count = write_truncated(call.memory, call.args[3], call.args[4], &value)?;
        call.memory.write_i32(call.args[4], count as i32)?;
        SUCCESS
    }
}
