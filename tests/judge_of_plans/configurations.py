"""Reads the table of predictions, and writes the scenario of each row."""

import tomllib
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Literal

Json = dict[str, Any]
# The smallest number of faults that does some harm.
FaultCount = Literal[1, 2, "more"]

# The keys of a prediction, by the `question` of the search's answer.
HARMS = {"loss": "loss", "duplicates": "duplicates", "invariant": "stop"}
LONGEST_OUTAGE_SECONDS = 50
NODE_TIMERS = {"broker.session.timeout.ms": 6000, "replica.lag.time.max.ms": 10000}
PRODUCER_TIMERS = {
    "request.timeout.ms": 10000,
    "socket.connection.setup.timeout.ms": 2000,
    "socket.connection.setup.timeout.max.ms": 4000,
}
FIRST_BROKER = 1
FIRST_CONTROLLER = 101


@dataclass(frozen=True)
class Configuration:
    """A row of predictions.toml, which explains the fields."""

    name: str
    predicted: dict[str, FaultCount]
    reason: str
    found: dict[str, FaultCount] = field(default_factory=dict)
    explanation: str = ""
    depends_on_seed: bool = False
    undecided: str = ""
    replicas: int = 3
    min_isr: int = 2
    acks: str = "all"
    idempotence: bool = True
    unclean: bool = False
    flushes: bool = False
    racks: str = ""
    controllers: int | str = 1
    controller_racks: str = ""
    version: str = "4.3"
    faults: str = "default"
    moments: str = "default"

    def __post_init__(self) -> None:
        assert bool(self.found) == bool(self.explanation), f"{self.name}: `found` and `explanation` belong together"
        assert set(self.expected()) == set(HARMS.values()), f"{self.name}: each harm needs a prediction"

    def expected(self) -> dict[str, FaultCount]:
        return self.predicted | self.found

    def accepts(self, counts: dict[str, FaultCount]) -> bool:
        return counts == self.expected() or (self.depends_on_seed and counts == self.predicted)

    def options(self) -> list[str]:
        """Returns the options of the shallowest search that can confirm this row."""
        depth = 1 if set(self.expected().values()) == {1} else 2
        return ["--max-faults", str(depth), "--faults", self.faults, "--moments", self.moments]

    def scenario(self) -> Json:
        topic = {"min.insync.replicas": self.min_isr, "unclean.leader.election.enable": self.unclean}
        if self.flushes:
            topic["flush.messages"] = 1
        producer = {"acks": self.acks, "enable.idempotence": self.idempotence, **PRODUCER_TIMERS}
        if not self.idempotence:
            # Otherwise a retry can reorder messages, which no row predicts.
            producer["max.in.flight.requests.per.connection"] = 1

        return {
            "cluster": {
                "brokers": nodes_in(self.racks, FIRST_BROKER) or self.replicas,
                "controllers": nodes_in(self.controller_racks, FIRST_CONTROLLER) or self.controllers,
                "version": self.version,
                "config": NODE_TIMERS,
            },
            # Without an assignment, each seed has another leader.
            "topics": [{"name": "orders", "replication_factor": self.replicas, "config": topic}],
            "clients": {"shop": {"producer": {"topic": "orders", "rate": "2/s", "config": producer}}},
            "invariants": [
                {"name": "writes go on", "always": {"client": "shop", "longest_outage": f"{LONGEST_OUTAGE_SECONDS}s"}}
            ],
            "steps": [{"wait": "2s"}],
        }


def nodes_in(racks: str, first_id: int) -> Json:
    return {str(node): {"rack": rack} for node, rack in enumerate(racks, first_id)}


def read_table() -> dict[str, Configuration]:
    table = tomllib.loads(Path(__file__).with_name("predictions.toml").read_text("utf-8"))
    return {row["name"]: Configuration(**row) for row in table["configuration"]}
