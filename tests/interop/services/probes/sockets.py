"""Sockets within one program. See test_kernel.py."""

import ctypes
import errno
import multiprocessing
import os
import select
import socket
import stat
import struct
from collections.abc import Callable

MFD_CLOEXEC = 1


def outcome(call: Callable[[], object]) -> object:
    try:
        return call()
    except OSError as error:
        return errno.errorcode[error.errno or 0]


def unix_listener(name: str, kind: int = socket.SOCK_STREAM) -> socket.socket:
    listener = socket.socket(socket.AF_UNIX, kind)
    listener.bind(name)
    listener.listen()
    return listener


def unix_client(name: str, kind: int = socket.SOCK_STREAM) -> socket.socket:
    client = socket.socket(socket.AF_UNIX, kind)
    client.connect(name)
    return client


def tcp_pair() -> tuple[socket.socket, socket.socket]:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return socket.create_connection(listener.getsockname()), listener.accept()[0]


def probe_unix_names() -> object:
    os.umask(0o027)
    listener = unix_listener("a")
    os.rename("a", "b")
    client = unix_client(os.path.abspath("b"))
    server, address = listener.accept()
    client.send(b"x")
    return server.recv(9), address, server.getsockname(), client.getpeername(), stat.filemode(os.stat("b").st_mode)


def probe_stale_socket_file() -> object:
    unix_listener("a").close()
    stale = [outcome(lambda: unix_client("a")), outcome(lambda: unix_listener("a"))]
    os.unlink("a")
    missing = [outcome(lambda: unix_client("a")), outcome(lambda: unix_listener("no/a"))]
    with unix_listener("a"):
        return stale, missing, unix_client("a").getpeername(), outcome(lambda: unix_client("a", socket.SOCK_SEQPACKET))


def probe_abstract_name() -> object:
    listener = unix_listener("", socket.SOCK_SEQPACKET)
    name = listener.getsockname()
    client = unix_client(name, socket.SOCK_SEQPACKET)
    client.send(b"one")
    client.send(b"two")
    found = [len(name), listener.accept()[0].recv(9), outcome(lambda: unix_listener(name, socket.SOCK_SEQPACKET))]
    listener.close()
    return found, outcome(lambda: unix_client(name, socket.SOCK_SEQPACKET))


def probe_datagram_without_receiver() -> object:
    sender = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
    return outcome(lambda: sender.sendto(b"x", "missing")), outcome(lambda: sender.send(b"x"))


def probe_peer_credentials() -> object:
    listener = unix_listener("a")
    if (child := os.fork()) == 0:
        unix_client("a")
        os._exit(0)
    credentials = listener.accept()[0].getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12)
    return struct.unpack("3i", credentials) == (child, os.geteuid(), os.getegid())


def probe_passed_descriptors() -> object:
    (sender, receiver), (client, server), (reader, writer) = socket.socketpair(), tcp_pair(), os.pipe()
    # A Python that was built for an old C library, such as conda-forge's, has no os.memfd_create.
    memory = ctypes.CDLL(None).memfd_create(b"shared", MFD_CLOEXEC)
    os.write(memory, b"memory")
    os.lseek(memory, 3, os.SEEK_SET)
    sent = [server.detach(), writer, memory]
    sender.send(b"a")
    socket.send_fds(sender, [b"b"], sent)
    sender.send(b"c")
    for fd in sent:
        os.close(fd)
    data, fds, flags, _ = socket.recv_fds(receiver, 9, 3)
    socket.socket(fileno=fds[0]).send(b"tcp")
    os.write(fds[1], b"pipe")
    os.close(fds[1])
    return data, flags, client.recv(9), os.read(reader, 9), os.read(reader, 9), os.read(fds[2], 9)


def probe_descriptors_that_are_not_taken() -> object:
    (sender, receiver), (reader, writer) = socket.socketpair(), os.pipe()
    for _ in range(3):
        socket.send_fds(sender, [b"x"], [writer])
    os.close(writer)
    taken = [receiver.recv(9), receiver.recvmsg(9)[:3], outcome(lambda: socket.send_fds(sender, [b"x"], [999]))]
    receiver.close()
    return taken, os.read(reader, 1)


def probe_manager() -> object:
    with multiprocessing.Manager() as manager:
        return manager.dict(a=1)["a"]


def probe_shared_port() -> object:
    first = socket.create_server(("127.0.0.1", 0), reuse_port=True)
    address = first.getsockname()
    second = socket.create_server(address, reuse_port=True)
    clients = [socket.create_connection(address) for _ in range(40)]
    ready = select.select([first, second], [], [])[0]
    first.close()
    clients.append(socket.create_connection(address))
    return len(ready), outcome(lambda: socket.create_server(address))


def probe_reset() -> object:
    unread, lingering = tcp_pair(), tcp_pair()
    unread[0].send(b"x")
    unread[1].recv(1, socket.MSG_PEEK)
    lingering[1].setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("2i", 1, 0))
    unread[1].close()
    lingering[1].close()
    return outcome(lambda: unread[0].recv(1)), outcome(lambda: lingering[0].recv(1))


def probe_buffers() -> object:
    pairs = [tcp_pair(), socket.socketpair()]
    for writer, _ in pairs:
        writer.sendall(bytes(100_000))
    return [writer.send(bytes(50_000_000), socket.MSG_DONTWAIT) < 50_000_000 for writer, _ in pairs]


def probe_inherited_options() -> object:
    options = [(socket.IPPROTO_TCP, socket.TCP_KEEPIDLE), (socket.SOL_SOCKET, socket.SO_SNDBUF)]
    listener = socket.create_server(("127.0.0.1", 0))
    for option in options:
        listener.setsockopt(*option, 30_000)
    with socket.create_connection(listener.getsockname()), listener.accept()[0] as server:
        return [server.getsockopt(*option) for option in options], outcome(lambda: server.setsockopt(*options[0], 0))
