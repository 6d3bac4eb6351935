"""System V IPC, timers, signals and limits. See test_kernel.py."""

import ctypes
import os
import queue
import resource
import select
import signal
import struct
import subprocess
import time

libc = ctypes.CDLL(None, use_errno=True)
libc.shmat.restype = ctypes.c_void_p
IPC_PRIVATE, IPC_RMID, IPC_STAT, IPC_NOWAIT = 0, 0, 2, 0o4000
GETVAL, SETVAL, SEM_UNDO = 12, 16, 0x1000
SIGEV_SIGNAL, SIGEV_THREAD = 0, 2
PR_SET_PDEATHSIG = 1


def result(value: int) -> int | str:
    return os.strerror(ctypes.get_errno()) if value == -1 else value


def segment_status(segment: int) -> object:
    """Returns the mode, the size and the number of attachments."""
    status = ctypes.create_string_buffer(112)
    return result(libc.shmctl(segment, IPC_STAT, status)) or struct.unpack_from("20xI24xQ32xQ", status)


def probe_shared_memory() -> object:
    segment = libc.shmget(IPC_PRIVATE, 5000, 0o600)
    first, second = (ctypes.c_void_p(libc.shmat(segment, None, 0)) for _ in range(2))
    libc.shmctl(segment, IPC_RMID, None)
    if os.fork() == 0:
        text = repr(segment_status(segment)).encode()
        ctypes.memmove(first, text, len(text))
        os.kill(os.getpid(), signal.SIGKILL)
    os.wait()
    seen = [ctypes.string_at(second), segment_status(segment)]
    for address in [first, first, second]:
        seen += [result(libc.shmdt(address)), segment_status(segment)]
    return seen, result(libc.shmget(IPC_PRIVATE, 0, 0o600))


def probe_semaphores() -> object:
    semaphores = libc.semget(IPC_PRIVATE, 2, 0o600)

    def operate(*operations: tuple[int, int, int], timeout: bytes | None = None) -> int | str:
        packed = b"".join(struct.pack("Hhh", *operation) for operation in operations)
        return result(libc.semtimedop(semaphores, packed, len(operations), timeout))

    libc.semctl(semaphores, 0, SETVAL, 1)
    seen = [operate((0, -1, 0), (1, -1, IPC_NOWAIT)), libc.semctl(semaphores, 0, GETVAL), operate((2, 1, 0))]
    seen.append(operate((0, 0, 0), timeout=struct.pack("qq", 0, 10**7)))
    if os.fork() == 0:
        operate((0, -1, SEM_UNDO), (1, 1, 0))
        os._exit(0)
    seen += [operate((1, -1, 0)), operate((0, -1, 0)), operate((0, 32767, 0), (0, 1, 0))]
    os.wait()
    libc.semctl(semaphores, 0, IPC_RMID)
    return seen, operate((0, 1, 0))


def start_timer(event: bytes, at: int, interval: int = 0) -> ctypes.c_void_p:
    timer = ctypes.c_void_p()
    assert libc.timer_create(time.CLOCK_MONOTONIC, event.ljust(64, b"\0"), ctypes.byref(timer)) == 0
    assert libc.timer_settime(timer, 1, struct.pack("4q", 0, interval, *divmod(at, 10**9)), None) == 0
    return timer


def probe_timer_overruns() -> object:
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGRTMIN])
    timer = start_timer(struct.pack("Qii", 0, signal.SIGRTMIN, SIGEV_SIGNAL), time.monotonic_ns(), 10**7)
    time.sleep(0.1)
    code = signal.sigwaitinfo([signal.SIGRTMIN]).si_code
    return code, libc.timer_getoverrun(timer) >= 9, libc.timer_delete(timer), result(libc.timer_delete(timer))


def probe_simultaneous_timers_call_functions() -> object:
    values: queue.Queue[int] = queue.Queue()
    callback = ctypes.CFUNCTYPE(None, ctypes.c_uint64)(values.put)
    address, at = ctypes.cast(callback, ctypes.c_void_p).value, time.monotonic_ns() + 10**8
    for value in [1, 2, 2**40]:
        start_timer(struct.pack("QiiQ", value, 0, SIGEV_THREAD, address), at)
    return sorted(values.get() for _ in range(3))


def probe_timeout_command() -> object:
    return subprocess.call(["timeout", "0.1", "sleep", "100"])


def probe_only_real_time_signals_queue() -> object:
    signals = [signal.SIGRTMIN, signal.SIGUSR1]
    signal.pthread_sigmask(signal.SIG_BLOCK, signals)
    for number in signals * 2:
        os.kill(os.getpid(), number)
    return [info.si_signo for info in iter(lambda: signal.sigtimedwait(signals, 0), None)]


def probe_parent_death_signal() -> object:
    reader, writer = os.pipe()
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
    if os.fork() == 0:
        if os.fork() == 0:
            libc.prctl(PR_SET_PDEATHSIG, signal.SIGUSR1)
            os.kill(os.getppid(), signal.SIGKILL)
            os.write(writer, bytes([signal.sigwait([signal.SIGUSR1])]))
            os._exit(0)
        signal.pause()
    return os.wait()[1], os.read(reader, 1)


def probe_more_open_files() -> object:
    resource.setrlimit(resource.RLIMIT_NOFILE, (4096, 4096))
    reader, writer = os.pipe()
    os.write(writer, b"a")
    poll = select.poll()
    for fd in range(2900, 4096):
        poll.register(os.dup2(reader, fd))
    return len(poll.poll()), result(libc.dup2(reader, 4096)), resource.getrlimit(resource.RLIMIT_NOFILE)


def probe_identity() -> object:
    return os.getresuid(), os.getresgid(), os.getgroups(), result(libc.setuid(os.getuid()))
