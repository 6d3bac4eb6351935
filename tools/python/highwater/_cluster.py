"""The cluster as a test sees it. Each method sends a step of the scenario format (docs/reference/format.md)."""

import itertools
import os
import re
import shutil
import warnings
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, Literal, Self, Unpack, cast

from ._control import Control, EventStream
from ._errors import CheckFailed, ClusterError, HighwaterWarning
from ._process import Process, find_binary
from ._types import Direction, Duration, Event, Hosts, Partition, Role, Settings, State, duration, hosts, present, select, setting

# pytest leaves this file out of tracebacks, so that a failure points at the line of the test.
__tracebackhide__ = True


class Cluster:
    """A new cluster on free ports, ready when the constructor returns. It ends with `close`, or with this process.

    `brokers` and `controllers` default to 3 and 1. `settings` are those of `server.properties`, for all nodes.
    `topics` have the form "orders:3:3". `scenario` is a file whose cluster and topics are used. `fast` shortens the
    timers of sessions, elections and rebalances. The files are in `directory`, which is kept, or in a temporary one.
    `history_limit`, such as "1GiB", bounds what is recorded for `check`.

    A node is named "broker-1", 1, or by its role: `leader_of="orders-0"`, `follower_of`, `coordinator_of` or
    `controller="active"`. A client is named by its `client.id`. Any thread may call any method.
    """

    bootstrap: str
    """The value of `bootstrap.servers`."""
    control: str
    """The URL of the control API."""
    token: str
    directory: Path
    pid: int

    def __init__(
        self,
        *,
        brokers: int | None = None,
        controllers: int | None = None,
        settings: Settings | None = None,
        topics: str | Sequence[str] = (),
        scenario: str | os.PathLike[str] | None = None,
        fast: bool = True,
        directory: str | os.PathLike[str] | None = None,
        history_limit: str | int | None = None,
        binary: str | os.PathLike[str] | None = None,
    ) -> None:
        values = {"brokers": brokers, "controllers": controllers, "dir": directory, "history-limit": history_limit}
        options = [f"--{name}={value}" for name, value in present(values).items()]
        options += [f"--set={name}={setting(value)}" for name, value in (settings or {}).items()]
        options += [f"--topic={topic}" for topic in ([topics] if isinstance(topics, str) else topics)]
        options += ["--fast"] if fast else []
        options += [] if scenario is None else ["--", os.fspath(scenario)]
        self._process = Process(os.fspath(binary or find_binary()), options)
        ready = self._process.ready
        self.bootstrap, self.control, self.token = ready["bootstrap"], ready["control"], ready["token"]
        self.directory, self.pid = Path(ready["dir"]), ready["pid"]
        self._is_temporary, self._is_closed = directory is None, False
        self._intercepts = itertools.count(1)
        self._control = Control(self.control, self.token)
        try:
            # This raises if warnings are errors.
            if printed := self._process.stderr():
                warnings.warn(printed, HighwaterWarning, stacklevel=2)
            self._events = EventStream(self._control)
        except BaseException:
            self._process.stop()
            raise

    def __repr__(self) -> str:
        return f"<highwater.Cluster {self.bootstrap}>"

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def close(self) -> None:
        """Ends all nodes and removes a temporary directory. Raises `ClusterError` if the cluster had died."""
        if self._is_closed or not self._process.is_ours():
            return
        self._is_closed = True
        failure = self._process.stop()
        self._events.close()
        if failure:
            if self._is_temporary:
                shutil.rmtree(self.directory, ignore_errors=True)
            raise ClusterError(failure)

    def _request(self, path: str, body: object = None) -> dict[str, Any]:
        if self._is_closed:
            raise ClusterError("the cluster is closed")
        try:
            return self._control.request(path, body)
        except ClusterError:
            if self._is_closed or not (ending := self._process.ending()):
                raise
            raise ClusterError(ending) from None

    def step(self, *steps: Mapping[str, Any]) -> list[dict[str, Any]]:
        """Runs steps of the scenario format in order, such as `{"command": "kafka-topics --list"}`. Returns their results."""
        return list(self._request("/v1/steps", steps[0] if len(steps) == 1 else steps)["steps"])

    def create_topic(
        self, name: str, partitions: int | None = None, replicas: int | None = None, *, config: Settings | None = None
    ) -> None:
        """Creates a topic, and waits until all its replicas are in sync. The defaults are Kafka's: one of each."""
        topic = {"name": name, "partitions": partitions, "replication_factor": replicas, "config": config}
        self._request("/v1/topics", present(topic))

    # Nodes

    def kill(self, nodes: Hosts | None = None, /, **role: Unpack[Role]) -> list[str]:
        """Ends nodes as `kill -9` does. Returns their names, like the five methods below."""
        return self._nodes({"kill": select(nodes, role)})

    def stop(self, nodes: Hosts | None = None, /, **role: Unpack[Role]) -> list[str]:
        """Shuts nodes down as SIGTERM does: a broker hands over its leadership first."""
        return self._nodes({"stop": select(nodes, role)})

    def power_off(
        self, nodes: Hosts | None = None, /, *, unsynced: Literal["lost", "kept"] = "lost", **role: Unpack[Role]
    ) -> list[str]:
        """Kills nodes, which also lose what they have not synced."""
        return self._nodes({"power_off": select(nodes, role), "unsynced": unsynced})

    def pause(self, nodes: Hosts | None = None, /, **role: Unpack[Role]) -> list[str]:
        """Freezes nodes as SIGSTOP does. Their connections stay open."""
        return self._nodes({"pause": select(nodes, role)})

    def resume(self, nodes: Hosts | None = None, /, **role: Unpack[Role]) -> list[str]:
        return self._nodes({"resume": select(nodes, role)})

    def start(self, nodes: Hosts | None = None, /, *, wait: bool = True, **role: Unpack[Role]) -> list[str]:
        """Starts nodes again, with their ports and their files. With `wait`, returns when they serve."""
        names = self._nodes({"start": select(nodes, role)})
        for name in names if wait else ():
            self.wait_for(node=name, state="running")
        return names

    def _nodes(self, step: Mapping[str, Any]) -> list[str]:
        return list(self.step(step)[0]["nodes"])

    # The network

    def cut(self, one: Hosts, other: Hosts | None = None, /, *, direction: Direction = "both", **role: Unpack[Role]) -> None:
        """Delivers nothing between two sets of clients and nodes until `heal`. The other set defaults to all the rest."""
        self.step({"cut": {"between": [hosts(one), _other(other, role)], "direction": direction}})

    def latency(
        self, one: Hosts, other: Hosts | None = None, /, *, delay: Duration, direction: Direction = "both", **role: Unpack[Role]
    ) -> None:
        """Delays everything between two sets of clients and nodes, in each direction. 0 ends that."""
        change = {"latency": duration(delay)} if delay else {"default": True}
        self.step({"link": {"from": hosts(one), "to": _other(other, role), "direction": direction, **change}})

    def heal(self, one: Hosts | None = None, other: Hosts | None = None, /, **role: Unpack[Role]) -> None:
        """Ends the cut between two sets. Without arguments, ends all cuts, latencies and intercepts."""
        if one is None and (other is not None or role):
            raise TypeError("expected both sides of the cut, as they were given to cut(), or no argument")
        self.step({"heal": "everything" if one is None else {"between": [hosts(one), _other(other, role)]}})

    # Requests and groups

    def intercept(
        self,
        api: str | Sequence[str],
        *,
        do: Literal["drop_request", "drop_response", "hold", "hold_response"] | Mapping[str, Duration],
        client: str | Sequence[str] | None = None,
        to: Hosts | None = None,
        topic: str | None = None,
        group: str | None = None,
        skip: int | None = None,
        times: int | Literal["always", "retries"] | None = None,
        close: bool | None = None,
        optional: bool | None = None,
    ) -> Intercept:
        """Acts on the next request that meets all conditions, or on `times` of them after `skip` have passed.

        `do` can also be `{"error": "NOT_ENOUGH_REPLICAS"}`, `{"delay": 2}` or `{"delay_response": 2}`. `check` fails if
        the intercept has never fired, unless it is `optional`.
        """
        action = (
            {key: value if key == "error" else duration(value) for key, value in do.items()} if isinstance(do, Mapping) else do
        )
        conditions = {"api": api, "from": client, "to": None if to is None else hosts(to), "topic": topic, "group": group}
        rule = present({**conditions, "skip": skip, "times": times, "do": action, "close": close, "optional": optional})
        name = f"intercept-{next(self._intercepts)}"
        self.step({"intercept": rule, "as": name})
        return Intercept(self, name)

    def remove_member(self, group: str, client: str | None = None) -> None:
        """Removes the members with this `client.id` from a group, or all of them. The group then rebalances."""
        self.step({"remove_member": present({"group": group, "client": client})})

    # Observing

    def state(self) -> State:
        """Returns the nodes, partitions, groups, clients and faults as they are now."""
        return cast(State, self._request("/v1/state"))

    def partition(self, name: str) -> Partition:
        """Returns the leader, the ISR and the offsets of a partition such as "orders-0"."""
        known = {f"{topic['name']}-{each['partition']}": each for topic in self.state()["topics"] for each in topic["partitions"]}
        if name not in known:
            raise LookupError(f"there is no partition {name}; expected a topic's name, a hyphen and a number")
        return known[name]

    def events(self) -> list[Event]:
        """Returns the events that have arrived since the cluster was ready: steps, elections, rebalances and so on."""
        return self._events.so_far()

    def expect(self, *, within: Duration | None = None, holds_for: Duration | None = None, **expectation: Any) -> None:
        """Raises `StepFailed` unless an expectation holds, such as `partition="orders-0", isr_size={"at_least": 2}`."""
        limits = {key: duration(value) for key, value in present({"within": within, "for": holds_for}).items()}
        if isinstance(expectation.get("node"), int):
            expectation["node"] = hosts(expectation["node"])
        self.step({"expect": expectation, **limits})

    def wait_for(self, *, within: Duration = 30, **expectation: Any) -> None:
        """Waits until an expectation holds, such as `group="billing", members=2`."""
        self.expect(within=within, **expectation)

    def check(
        self,
        *,
        delivery: Mapping[str, Any] | Sequence[Mapping[str, Any]] | None = None,
        within: Duration | None = None,
        allow: str | Sequence[str] | None = None,
        html: str | os.PathLike[str] | None = None,
    ) -> dict[str, Any]:
        """Checks all that clients have done so far. Raises `CheckFailed` with the explanation, or returns the report.

        `delivery`, such as `{"from": "orders", "to": "invoices"}`, also requires a result for each input, and waits for
        them for `within`. `allow` names findings that do not fail, such as "duplicate". `html` is a file for the page.
        """
        options = {
            "delivery": delivery,
            "within": None if within is None else duration(within),
            "allow": [allow] if isinstance(allow, str) else allow,
            "html": html is not None,
        }
        reply = self._request("/v1/check", present(options))
        if html is not None:
            Path(html).write_bytes(reply.pop("html").encode())
        if not reply["ok"]:
            raise CheckFailed(_explanation(reply["report"], reply["text"]), reply)
        return dict(reply["report"])


class Intercept:
    """A fault on single requests. As a context manager, it is released at the end of the block."""

    def __init__(self, cluster: Cluster, name: str) -> None:
        self._cluster, self.name = cluster, name

    def __repr__(self) -> str:
        return f"<highwater.Intercept {self.name}>"

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.release()

    @property
    def hits(self) -> int:
        """The number of requests on which it has acted."""
        return sum(each["hits"] for each in self._cluster.state()["intercepts"] if each["name"] == self.name)

    def wait(self, hits: int = 1, *, within: Duration = 30) -> None:
        """Waits until it has acted on at least this many requests."""
        self._cluster.expect(intercept=self.name, hits={"at_least": hits}, within=within)

    def release(self) -> None:
        """Ends it, and delivers what it holds or delays."""
        self._cluster.step({"release": self.name})


def _explanation(report: Mapping[str, Any], text: str) -> str:
    """Returns the text of a failed check with its reason only once, below a line for pytest's summary."""
    # The command is of no use here: the cluster of a test is gone when its report is read.
    text = text.rstrip().removesuffix(report["reproduce"])
    headline = report["why"].partition("\n")[0]
    # The text is wrapped. It has the reason under the verdict, and before that in the paragraph of its violation.
    mentions = list(re.finditer(r"\s*" + r"\s*".join(map(re.escape, "".join(headline.split()))), text))
    if mentions:
        text = text[: mentions[-1].start()] + text[mentions[-1].end() :]
    broken = [found for found in report["violations"] if found["promised"]]
    if broken and len(mentions) > 1:
        more = f", and {len(broken) - 1} more" if len(broken) > 1 else ""
        headline = f"{broken[0]['name']} on {broken[0]['subject']}{more}"
    return f"{headline}\n\n{text.strip()}"


def _other(given: Hosts | None, role: Role) -> Any:
    return "rest" if given is None and not role else select(given, role)
