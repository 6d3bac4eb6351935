"""Uses the features of HTTP/1.1 on which common clients rely, against the stub."""

import http.client
import socket

connection = http.client.HTTPConnection("stub")
connection.connect()
first = connection.sock
upgrade = {"Connection": "Upgrade, HTTP2-Settings", "Upgrade": "h2c", "HTTP2-Settings": ""}
for body, headers in [([b"a"], upgrade), ([b"a" * 100_000, b"b"], {})]:
    connection.request("POST", "/", iter(body), headers)
    assert connection.getresponse().read() == b"{}"
    assert connection.sock is first

with socket.create_connection(("localhost", 80)) as raw:
    raw.sendall(b"PUT / HTTP/1.1\r\nHost: stub\r\nExpect: 100-continue\r\nContent-Length: 1\r\n\r\n")
    assert raw.recv(1000).startswith(b"HTTP/1.1 100")
    raw.sendall(b"a")
    assert raw.recv(1000).startswith(b"HTTP/1.1 200")

leaked = [http.client.HTTPConnection("stub") for _ in range(520)]
for connection in leaked:
    connection.request("GET", "/")
    assert connection.getresponse().read() == b"{}"
assert first.recv(1) == b""
