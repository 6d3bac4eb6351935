"""Local clusters of three brokers and a controller, run by Highwater or Apache Kafka."""

import abc
import argparse
import collections
import dataclasses
import os
import pathlib
import re
import shutil
import signal
import socket
import struct
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Mapping, Sequence
from typing import Self

BROKERS = 3
FIRST_CONTROLLER = 101
# No initial rebalance delay and small internal topics, to keep tests fast.
SETTINGS = {
    "group.initial.rebalance.delay.ms": "0",
    "offsets.topic.num.partitions": "5",
    "transaction.state.log.num.partitions": "5",
}
# Startup timeout in seconds, sized for four JVMs on a busy machine.
START_TIMEOUT_S = 300
CLUSTER = "AAAAAAAAAAAAAAAAAAAAAA"


class Cluster(abc.ABC):
    """Base class of all clusters: name, broker addresses, and waiting for readiness."""

    def __init__(self, highwater: str) -> None:
        self.highwater = highwater
        self.ports: dict[int, int] = {}
        # Seconds from startup until all brokers were serving.
        self.ready = 0.0
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="clients-"))
        # Set after a failure, to keep the files for debugging.
        self.keep_files = False

    @property
    @abc.abstractmethod
    def name(self) -> str: ...

    @property
    @abc.abstractmethod
    def pids(self) -> list[int]:
        """Returns the process IDs of all nodes."""

    @abc.abstractmethod
    def stop(self) -> None: ...

    @property
    def bootstrap(self) -> str:
        return ",".join(f"localhost:{port}" for port in self.ports.values())

    def wait(self) -> None:
        """Returns when all brokers are in the cluster's metadata."""
        command = [self.highwater, "kafka-broker-api-versions", "--bootstrap-server", self.bootstrap]
        end = time.monotonic() + START_TIMEOUT_S
        while time.monotonic() < end:
            output = subprocess.run(command, capture_output=True, text=True, check=False).stdout
            if len(re.findall(r"\(id: \d+ rack: .*?\) -> \(", output)) == len(self.ports):
                return
            time.sleep(0.02)
        raise TimeoutError(f"{self.name}: not all brokers serve after {START_TIMEOUT_S} s")

    def await_topic(self, topic: str) -> None:
        """Waits until every broker knows a new topic. Each learns of it by itself, and a client may ask any of them."""
        end = time.monotonic() + 30
        for address in self.bootstrap.split(","):
            while not knows_topic(address, topic):
                if time.monotonic() > end:
                    raise TimeoutError(f"the broker at {address} has not learned of the topic {topic}")
                time.sleep(0.01)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        self.keep_files |= kind is not None
        self.stop()

    def clean(self) -> None:
        """Removes the nodes' files, unless they are needed for debugging."""
        if self.keep_files:
            print(f"the files and logs of all nodes are in {self.folder}", file=sys.stderr)
        else:
            shutil.rmtree(self.folder)

    def command(self, name: str, *words: str) -> str:
        """Runs a `kafka-*` command against the cluster and returns its output."""
        target = [] if "--bootstrap-controller" in words else ["--bootstrap-server", self.bootstrap]
        done = subprocess.run([self.highwater, name, *target, *words], capture_output=True, text=True, check=False)
        if done.returncode:
            raise RuntimeError(f"{name} {' '.join(words)}: {done.stdout}{done.stderr}")
        return done.stdout


class Highwater(Cluster):
    """`highwater up` on free ports."""

    name = "Highwater"

    def __init__(self, highwater: str, controllers: int = 1, settings: Mapping[str, str] | None = None) -> None:
        super().__init__(highwater)
        self.nodes: list[str] = []
        chosen = {**SETTINGS, **(settings or {})}.items()
        words = [word for name, value in chosen for word in ("--set", f"{name}={value}")]
        size = ["--brokers", str(BROKERS), "--controllers", str(controllers)]
        command = [highwater, "up", "--port", "0", "--dir", str(self.folder), *size, *words]
        started_at = time.monotonic()
        self.process = subprocess.Popen(command, stdout=subprocess.PIPE, text=True)
        for line in self.process.stdout or ():
            if line.startswith("ready"):
                self.ready = time.monotonic() - started_at
                # The events that follow would fill the pipe.
                threading.Thread(target=collections.deque, args=(self.process.stdout, 0), daemon=True).start()
                return
            name, address = line.split()[:2]
            if name.startswith(("broker-", "controller-")):
                self.nodes.append(name)
            if name.startswith("broker-"):
                self.ports[int(name.removeprefix("broker-"))] = int(address.removeprefix("localhost:"))
        raise RuntimeError("highwater up did not start")

    @property
    def pids(self) -> list[int]:
        return [self.process.pid]

    def directory(self, node: int) -> pathlib.Path:
        return self.folder / node_name(node)

    def ctl(self, verb: str, *nodes: str) -> None:
        command = [self.highwater, "ctl", "--port", str(self.ports[1]), verb, *nodes]
        subprocess.run(command, check=True, stdout=subprocess.DEVNULL)

    def kill(self, node: int) -> None:
        self.ctl("kill", node_name(node))

    def shut_down(self, node: int) -> None:
        self.ctl("stop", node_name(node))

    def launch(self, node: int) -> None:
        self.ctl("start", node_name(node))

    def start(self, broker: int) -> None:
        self.launch(broker)
        self.wait()

    def stop(self) -> None:
        self.process.send_signal(signal.SIGTERM)
        self.process.wait()
        self.clean()


@dataclasses.dataclass(frozen=True)
class Program:
    """Command lines of a node implementation, Highwater or Apache Kafka. Both read the same server.properties."""

    name: str
    words: tuple[str, ...]
    format: tuple[str, ...]
    run: tuple[str, ...]


def highwater_program(highwater: str) -> Program:
    return Program("Highwater", (highwater,), ("storage", "format"), ("broker", "--config"))


def java() -> str:
    return str(pathlib.Path(os.environ["JAVA_HOME"], "bin", "java")) if "JAVA_HOME" in os.environ else "java"


# JVM options for a small heap and fast startup.
OPTIONS = ("-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1")


def kafka_program(home: pathlib.Path, options: Sequence[str] = OPTIONS) -> Program:
    words = (java(), *options, "-Dlog4j2.level=INFO", "-cp", f"{home}/libs/*")
    return Program("Apache Kafka", words, ("kafka.tools.StorageTool", "format"), ("kafka.Kafka",))


class Processes(Cluster):
    """One process per node, each with its own server.properties. `programs` selects each node's implementation.

    In a `dynamic` quorum, the first controller starts standalone and the others join it.
    """

    FORMAT_FLAGS: tuple[str, ...] = ()

    def __init__(
        self,
        highwater: str,
        programs: Callable[[int], Program],
        controllers: int = 1,
        settings: Mapping[str, str] | None = None,
        dynamic: bool = False,
        brokers: int = BROKERS,
    ) -> None:
        super().__init__(highwater)
        self.processes: dict[int, subprocess.Popen[bytes]] = {}
        ports = free_ports(controllers + brokers)
        self.ports = dict(enumerate(ports[controllers:], 1))
        self.voters = dict(enumerate(ports[:controllers], FIRST_CONTROLLER))
        self.nodes = [*self.voters, *self.ports]
        self.programs = {node: programs(node) for node in self.nodes}
        try:
            for node, port in {**self.voters, **self.ports}.items():
                own = {**self.node_settings(node), **(settings or {})}
                self.file(node).write_text(properties(node, port, self.voters, own, dynamic))
            self.format(dynamic)
            started_at = time.monotonic()
            for node in self.nodes:
                self.launch(node)
            self.wait()
            self.ready = time.monotonic() - started_at
        except BaseException:
            self.keep_files = True
            self.stop()
            raise

    @property
    def name(self) -> str:
        return " and ".join(sorted({program.name for program in self.programs.values()}))

    @property
    def pids(self) -> list[int]:
        return [process.pid for process in self.processes.values()]

    def node_settings(self, node: int) -> dict[str, str]:
        """Returns the settings that differ from node to node. Called once for each node."""
        return {"log.dirs": str(self.directory(node))}

    def format(self, dynamic: bool) -> None:
        formats = {}
        for node, program in self.programs.items():
            bootstrap_flag = "--standalone" if node == min(self.voters, default=None) else "--no-initial-controllers"
            flags = [bootstrap_flag] if dynamic and node in self.voters else []
            formats[node] = self.spawn(node, [*program.format, *flags, *self.FORMAT_FLAGS, "--cluster-id", CLUSTER, "--config"])
        for node, process in formats.items():
            if process.wait():
                raise RuntimeError(f"the disk of node {node} cannot be formatted: {self.log(node).read_text()}")

    def file(self, node: int) -> pathlib.Path:
        return self.folder / f"{node}.properties"

    def log(self, node: int) -> pathlib.Path:
        return self.folder / f"{node}.log"

    def directory(self, node: int) -> pathlib.Path:
        """Returns a node's log directory, named as in `highwater up`."""
        return self.folder / node_name(node)

    def spawn(self, node: int, words: Sequence[str]) -> subprocess.Popen[bytes]:
        with self.log(node).open("a") as log:
            return subprocess.Popen([*self.programs[node].words, *words, self.file(node)], stdout=log, stderr=log)

    def launch(self, node: int) -> None:
        self.processes[node] = self.spawn(node, self.programs[node].run)

    def kill(self, node: int) -> None:
        self.processes[node].kill()
        self.processes[node].wait()

    def shut_down(self, node: int) -> None:
        self.processes[node].terminate()
        self.processes[node].wait()

    def start(self, node: int) -> None:
        self.launch(node)
        self.wait()

    def stop(self) -> None:
        self.crash()
        self.clean()

    def close(self) -> None:
        """Shuts down all nodes cleanly: brokers first, since they need the controllers for it."""
        for nodes in (self.ports, self.voters):
            for node in nodes:
                self.processes[node].terminate()
            for node in nodes:
                self.processes[node].wait(START_TIMEOUT_S)

    def crash(self) -> None:
        for node in self.processes:
            self.kill(node)

    def restart_with(self, program: Program) -> None:
        """Restarts all nodes on their existing files with the given implementation."""
        self.programs = dict.fromkeys(self.nodes, program)
        for node in self.nodes:
            self.launch(node)
        self.wait()


class Nodes(Processes):
    """`highwater broker` for each node."""

    def __init__(self, highwater: str, controllers: int = 1, settings: Mapping[str, str] | None = None) -> None:
        super().__init__(highwater, lambda _: highwater_program(highwater), controllers, settings)


class Apache(Processes):
    """Apache Kafka's nodes."""

    OPTIONS: tuple[str, ...] = OPTIONS

    def __init__(
        self, home: pathlib.Path, highwater: str, controllers: int = 1, settings: Mapping[str, str] | None = None
    ) -> None:
        super().__init__(highwater, lambda _: kafka_program(home, self.OPTIONS), controllers, settings)


def check(parser: argparse.ArgumentParser, chosen: argparse.Namespace) -> None:
    """Exits with a usage error if the binary or the Kafka directory is missing."""
    program = shutil.which(chosen.highwater)
    if program is None:
        parser.error(
            f"{chosen.highwater} is not a program: build it with `cargo build --profile checked`, or name it with --highwater"
        )
    # Make the path absolute, because some callers change the working directory.
    chosen.highwater = pathlib.Path(program).resolve()
    check_kafka_home(parser, chosen.kafka_home)


def check_kafka_home(parser: argparse.ArgumentParser, home: pathlib.Path | None) -> None:
    """Exits with a usage error if the directory lacks Apache Kafka's jars."""
    if home and not list(home.glob("libs/kafka_2.13-*.jar")):
        parser.error(f"{home} is not Apache Kafka's directory: it has no libs/kafka_2.13-VERSION.jar")


def knows_topic(address: str, topic: str) -> bool:
    """Asks one broker for all its topics. A client library would choose the broker itself."""
    host, port = address.rsplit(":", 1)
    # Metadata in version 1, without a client id and without a list of topics.
    request = struct.pack(">hhihi", 3, 1, 0, -1, -1)
    try:
        connection = socket.create_connection((host, int(port)), timeout=30)
    except ConnectionRefusedError:
        # A failed test has left it down. It reads all metadata before it listens again.
        return True

    with connection, connection.makefile("rb") as responses:
        connection.sendall(struct.pack(">i", len(request)) + request)
        (size,) = struct.unpack(">i", responses.read(4))
        # A topic's entry begins with its error code, and its name.
        return struct.pack(">hh", 0, len(topic)) + topic.encode() in responses.read(size)


def node_name(node: int) -> str:
    """Returns a node's name in `highwater up`."""
    return f"{'broker' if node < FIRST_CONTROLLER else 'controller'}-{node}"


def free_ports(count: int) -> list[int]:
    sockets = [socket.create_server(("127.0.0.1", 0)) for _ in range(count)]
    ports = [each.getsockname()[1] for each in sockets]
    for each in sockets:
        each.close()
    return ports


def quorum(node: int, voters: Mapping[int, int], dynamic: bool) -> dict[str, str]:
    """Returns the settings with which a node finds the controllers."""
    if not dynamic:
        return {"controller.quorum.voters": ",".join(f"{voter}@localhost:{at}" for voter, at in voters.items())}
    found = {"controller.quorum.bootstrap.servers": ",".join(f"localhost:{at}" for at in voters.values())}
    return {**found, "controller.quorum.auto.join.enable": "true"} if node in voters else found


def properties(node: int, port: int, voters: Mapping[int, int], settings: Mapping[str, str], dynamic: bool) -> str:
    """The server.properties of a node."""
    role, listener = ("controller", "CONTROLLER") if node in voters else ("broker", "PLAINTEXT")
    given = {
        "process.roles": role,
        "node.id": str(node),
        "listeners": f"{listener}://localhost:{port}",
        **quorum(node, voters, dynamic),
        "controller.listener.names": "CONTROLLER",
        "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT",
        **SETTINGS,
        **settings,
    }
    return "".join(f"{name}={value}\n" for name, value in given.items())
