"""The two ends of the connections of test_sockets.py. The first argument names the function to run.

Functions import their own libraries, which take longer to load than most tests take to run.
"""

import contextlib
import os
import socket
import sys
import time

PORT = 7000


def accept() -> socket.socket:
    return socket.create_server(("::", PORT), family=socket.AF_INET6, dualstack_ipv6=True).accept()[0]


def connect(host: str = "store", **options: str) -> socket.socket:
    time.sleep(1)
    link = socket.create_connection((host, PORT))
    link.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, "TCP_KEEPIDLE" in options)
    for name, value in options.items():
        link.setsockopt(socket.IPPROTO_TCP, getattr(socket, name), int(value))
    return link


def count(after: str = "0") -> None:
    """Responds with the number of bytes before the end of the stream."""
    peer = accept()
    time.sleep(int(after))
    peer.sendall(b"%d" % len(peer.makefile("rb").read()))


def send(size: str = "1", after: str = "0", **options: str) -> str:
    link = connect(**options)
    time.sleep(int(after))
    start = time.monotonic()
    link.sendall(bytes(int(size)))
    blocked = time.monotonic() - start
    link.shutdown(socket.SHUT_WR)
    return f"{int(link.recv(99))} bytes, blocked for {blocked:.0f} s"


def wait(**options: str) -> bytes:
    return connect(**options).recv(1)


def serve_http() -> None:
    """Responds with the number of requests so far, also across restarts."""
    import http.server

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            self.rfile.read(int(self.headers["Content-Length"]))
            with open(os.environ["HIGHWATER_DIR"] + "/requests", "a") as log:
                log.write("x")
                requests = log.tell()
            self.send_response(200)
            self.end_headers()
            self.wfile.write(b"%d" % requests)

    http.server.HTTPServer(("", PORT), Handler).serve_forever()


def post_twice() -> list[object]:
    import urllib.request

    results: list[object] = []
    for _ in range(2):
        time.sleep(3)
        try:
            results.append(int(urllib.request.urlopen(f"http://store:{PORT}", bytes(3_000_000)).read()))
        except OSError as error:
            results.append(getattr(error, "code", "lost"))
    return results


def insert_rows() -> list[object]:
    """Writes a row in each way that commits. Returns the rows whose commit seemed to fail, and those that exist."""
    import psycopg

    time.sleep(1)
    failed = []
    for row, (autocommit, prepare) in enumerate([(False, False), (False, True), (True, False), (True, True)]):
        try:
            with psycopg.connect(autocommit=autocommit) as database:
                database.execute("create table if not exists t (id int)")
                database.commit()
                database.execute("insert into t values (%s)", [row], prepare=prepare)
        except psycopg.OperationalError:
            failed.append(row)
            time.sleep(5)
    with psycopg.connect() as database:
        return [failed, [row for (row,) in database.execute("select id from t order by id")]]


def insert_twice() -> list[object]:
    """Writes two rows in a transaction, in each way. Returns the errors with the server's state, and the rows."""
    import psycopg

    errors = []
    with psycopg.connect() as database:
        database.execute("create table t (id int)")
        database.commit()
        for way in ["query", "prepared", "pipeline", "query"]:
            try:
                if way == "query":
                    database.execute("insert into t values (1); insert into t values (2)")
                elif way == "pipeline":
                    database.cursor().executemany("insert into t values (%s)", [[3], [4]])
                else:
                    for row in 5, 6:
                        database.execute("insert into t values (%s)", [row], prepare=True)
            except psycopg.OperationalError as error:
                errors.append(f"{type(error).__name__} {database.info.transaction_status.name}")
            database.commit()
        return [*errors, *(row for (row,) in database.execute("select id from t order by id"))]


def take_over(path: str) -> list[object]:
    """Replaces a socket as a server does at its start."""
    connect()
    before = socket.socket(socket.AF_UNIX).connect_ex(path)
    for name in path, path + ".lock":
        with contextlib.suppress(FileNotFoundError):
            os.unlink(name)
    with socket.create_server(path, family=socket.AF_UNIX):
        os.chmod(path, 0o600)
        return [before, socket.socket(socket.AF_UNIX).connect_ex(path)]


def set_low_water_mark() -> None:
    connect().setsockopt(socket.SOL_SOCKET, socket.SO_RCVLOWAT, 9)


if __name__ == "__main__":
    started = time.monotonic()
    try:
        result = globals()[sys.argv[1]](**dict(argument.split("=") for argument in sys.argv[2:]))
    except OSError as error:
        result = type(error).__name__
    print(f"{sys.argv[1]} gave {result} at {time.monotonic() - started:.0f} s")
