"""The types of arguments and results, and their conversion to the scenario format."""

import datetime
from collections.abc import Mapping, Sequence
from typing import Any, Literal, NotRequired, TypedDict

FIRST_CONTROLLER_ID = 101

type Duration = float | str | datetime.timedelta
"""Seconds, a `timedelta`, or a text such as "200ms"."""
type Host = str | int | Mapping[str, str]
type Hosts = Host | Sequence[Host]
"""A node's name or id, a `client.id`, a role such as `{"leader_of": "orders-0"}`, or a list of them."""
type Settings = Mapping[str, str | float | bool]
type Direction = Literal["both", "forth", "back"]


class Role(TypedDict, total=False):
    leader_of: str
    follower_of: str
    coordinator_of: str
    controller: Literal["active"]


class Node(TypedDict):
    name: str
    id: int
    port: int
    state: str


class Partition(TypedDict):
    partition: int
    leader: int | None
    replicas: list[int]
    isr: list[int]
    leader_epoch: int
    log_start: int | None
    high_watermark: int | None


class Topic(TypedDict):
    name: str
    partitions: list[Partition]


class Member(TypedDict):
    member_id: str
    client_id: str
    assignment: list[str]


class Offset(TypedDict):
    topic: str
    partition: int
    offset: int
    lag: int | None


class Group(TypedDict):
    group: str
    state: str
    coordinator: int
    members: list[Member]
    offsets: list[Offset]


class State(TypedDict):
    bootstrap: str
    nodes: list[Node]
    controller: int | None
    topics: list[Topic]
    groups: list[Group]
    clients: list[str]
    links: list[dict[str, Any]]
    intercepts: list[dict[str, Any]]


class Event(TypedDict):
    at_seconds: float
    who: str
    kind: str
    text: str
    name: NotRequired[str]
    partition: NotRequired[str]


def duration(value: Duration) -> str:
    if isinstance(value, str):
        return value
    microseconds = round((value.total_seconds() if isinstance(value, datetime.timedelta) else value) * 1e6)
    return f"{microseconds}us" if microseconds % 1000 else f"{microseconds // 1000}ms"


def setting(value: str | float | bool) -> str:
    return str(value).lower() if isinstance(value, bool) else str(value)


def hosts(value: Hosts) -> Any:
    if isinstance(value, str):
        return value
    if isinstance(value, int):
        return f"broker-{value}" if value < FIRST_CONTROLLER_ID else f"controller-{value}"
    return dict(value) if isinstance(value, Mapping) else [hosts(each) for each in value]


def select(given: Hosts | None, role: Role) -> Any:
    """Returns the hosts that a method got either by position or as a keyword such as `leader_of`."""
    if unknown := role.keys() - Role.__annotations__.keys():
        raise TypeError(f"unexpected keyword {min(unknown)!r}; a role is one of {', '.join(Role.__annotations__)}")
    if len(role) + (given is not None) != 1:
        raise TypeError('expected either names such as "broker-1", or one role such as leader_of="orders-0"')
    return dict(role) if given is None else hosts(given)


def present(keys: Mapping[str, Any]) -> dict[str, Any]:
    """Drops the keys whose value is None, so that Highwater's defaults apply."""
    return {key: value for key, value in keys.items() if value is not None}
