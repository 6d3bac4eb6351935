"""Files, directories, locks and inotify. See test_kernel.py."""

import ctypes
import errno
import fcntl
import os
import select
import shutil
import signal
import sqlite3
import struct
import subprocess
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

libc = ctypes.CDLL(None, use_errno=True)
# All events of inotify but those of opening and reading.
IN_CHANGES = 0xFCE
# File systems read a coarse clock.
TICK = 0.02


def error_of(call: Callable[[], object]) -> str | None:
    try:
        call()
    except OSError as error:
        return errno.errorcode[error.errno or 0]
    return None


def modified_by(change: Callable[[], object]) -> list[str]:
    """Returns the files whose time is that of the change."""
    time.sleep(3 * TICK)
    before = time.time() - TICK
    change()
    after = time.time() + TICK
    return sorted(str(path) for path in [Path(), *Path().rglob("*")] if before <= path.lstat().st_mtime <= after)


def probe_times_of_writes() -> object:
    fd = os.open("file", os.O_CREAT | os.O_RDWR)
    return [
        modified_by(lambda: os.write(fd, b"a")),
        modified_by(lambda: os.pwrite(fd, b"a", 9)),
        modified_by(lambda: os.writev(fd, [b"a"])),
        modified_by(lambda: os.ftruncate(fd, 5)),
        modified_by(lambda: os.truncate("file", 3)),
        modified_by(lambda: os.utime("file")),
        modified_by(lambda: os.utime(fd)),
        modified_by(lambda: os.pread(fd, 1, 0)),
        modified_by(lambda: os.open("file", os.O_CREAT | os.O_WRONLY)),
        modified_by(lambda: os.open("file", os.O_TRUNC | os.O_WRONLY)),
        modified_by(lambda: subprocess.run("echo a >>file", shell=True, check=True)),
    ]


def probe_times_of_directories() -> object:
    return [
        modified_by(lambda: os.mkdir("dir")),
        modified_by(lambda: error_of(lambda: os.mkdir("dir"))),
        modified_by(Path("dir/a").touch),
        modified_by(lambda: os.link("dir/a", "hard")),
        modified_by(lambda: os.symlink("dir/a", "soft")),
        modified_by(lambda: os.rename("dir/a", "b")),
        modified_by(lambda: os.unlink("b")),
    ]


def probe_chosen_times_stay() -> object:
    Path("a").write_text("a")
    times = []
    for seconds in [-5, 1000, 2_100_000_000]:
        os.utime("a", (seconds, seconds))
        times.append(os.stat(shutil.copy2("a", "b")).st_mtime)
    return times, os.stat(os.__file__).st_mtime_ns


def probe_stat() -> object:
    Path("file").write_text("abc")
    os.chmod("file", 0o640)
    os.symlink("loop", "loop")
    fd = os.open("file", os.O_RDONLY)
    return (
        [error_of(Path(name).stat) for name in ["none", "file/x", "loop", "x" * 300]],
        [error_of(lambda: os.stat("")), error_of(lambda: os.fstat(999)), error_of(lambda: os.listdir(fd))],
        [os.path.samestat(os.fstat(fd), os.stat(name)) for name in ["file", f"/dev/fd/{fd}", f"/proc/self/fd/{fd}"]],
        subprocess.check_output(["stat", "-c", "%F %a %s %h %u %g %t:%T", "file", "loop", "/dev/null"]),
    )


def probe_removal_during_a_listing() -> object:
    for number in range(1000):
        Path(f"{number:0100}").touch()
    fd = os.open(".", os.O_RDONLY)
    counts = [len(os.listdir(fd)), len(os.listdir(fd))]
    for entry in os.scandir():
        os.unlink(entry)
    return counts, os.listdir(fd)


def probe_own_files_in_tmp() -> object:
    path = Path(tempfile.mkdtemp(dir="/tmp"))
    fd = os.open("/tmp", os.O_RDONLY)
    os.chdir("/tmp")
    seen = [path.is_dir(), os.access(path.name, os.F_OK, dir_fd=fd), os.path.isdir(path.name)]
    os.rmdir(path.name, dir_fd=fd)
    return seen, path.exists(), os.path.exists(path.name)


def probe_removed_working_directory() -> object:
    os.mkdir("a (deleted)")
    os.chdir("a (deleted)")
    path = Path.cwd()
    path.rmdir()
    return path.name, error_of(os.getcwd)


def probe_mounts() -> object:
    points = [line.split()[1] for line in Path("/proc/mounts").read_text().splitlines()]
    df = subprocess.run(["df", "-P", "."], capture_output=True, check=False)
    return "/" in points, shutil.disk_usage(".").free > 0, df.returncode, df.stderr


def probe_signal_ends_lock_wait() -> object:
    fd = os.open("lock", os.O_CREAT | os.O_RDWR)
    fcntl.flock(fd, fcntl.LOCK_EX)
    fcntl.lockf(fd, fcntl.LOCK_EX)
    if os.fork() == 0:
        fd = os.open("lock", os.O_RDWR)
        signal.signal(signal.SIGALRM, lambda *_: None)
        signal.setitimer(signal.ITIMER_REAL, 0.05, 0.05)
        results = [libc.flock(fd, fcntl.LOCK_EX), libc.lockf(fd, os.F_LOCK, 0)]
        os._exit(ctypes.get_errno() if results == [-1, -1] else 0)
    return os.wait()[1], subprocess.call(["flock", "-w", "0.1", "-E", "7", "lock", "true"])


def probe_lock_wait_restarts() -> object:
    first, second = (os.open("lock", os.O_CREAT | os.O_RDWR) for _ in range(2))
    fcntl.flock(first, fcntl.LOCK_EX)
    with subprocess.Popen(["sleep", "0.2"], pass_fds=[first]):
        os.close(first)
        signal.signal(signal.SIGALRM, lambda *_: None)
        signal.siginterrupt(signal.SIGALRM, False)
        signal.setitimer(signal.ITIMER_REAL, 0.05)
        return libc.flock(second, fcntl.LOCK_EX)


def probe_inotify() -> object:
    fd = libc.inotify_init1(os.O_NONBLOCK)
    watches = [libc.inotify_add_watch(fd, name, IN_CHANGES) for name in [b".", b".", b"none"]]
    errors = [error_of(lambda: os.read(fd, 99))]
    with subprocess.Popen("echo a >a; mv a b; mkdir c; rm b", shell=True):
        select.select([fd], [], [])
    libc.inotify_rm_watch(fd, watches[0])
    errors.append(error_of(lambda: os.read(fd, 16)))
    data, events, cookies = os.read(fd, 4096), [], []
    while data:
        watch, mask, cookie, length = struct.unpack_from("iIII", data)
        cookies.append(cookie)
        events.append((watch, mask, cookies.index(cookie), data[16 : 16 + length].rstrip(b"\0")))
        data = data[16 + length :]
    return watches, errors, events


def probe_sqlite_wal() -> object:
    writer, reader = sqlite3.connect("db"), sqlite3.connect("db")
    writer.executescript("pragma journal_mode=wal; create table t(a); insert into t values (1)")
    writer.execute("insert into t values (2)")
    return reader.execute("select a from t").fetchall()
