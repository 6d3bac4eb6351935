"""Draws small scenarios with faults. No step waits for anything, so the steps keep their times in every experiment."""

from dataclasses import dataclass
from random import Random
from typing import Any

Json = dict[str, Any]

BROKERS = (1, 2, 3)
# By this time, the groups have formed.
WARM_UP_MS = 8_000
# The time after the last step. The longer one outlasts the default session of a consumer.
TAILS_MS = (20_000, 50_000)
GAPS_MS = (300, 2_000, 6_000, 15_000, 25_000)
FAULT_LENGTHS_MS = (2_000, 5_000, 12_000, 20_000, 35_000, 50_000)
OUTAGE_BOUNDS = ("2s", "5s", "15s")
UNUSUAL_SHARE = 0.25
UNREPAIRED_SHARE = 0.2

# Each entry lists alternatives. The settings of one alternative are only valid, or only of interest, together.
NODE_SETTINGS: list[list[Json]] = [
    [{"broker.session.timeout.ms": 4000, "broker.heartbeat.interval.ms": 1000}, {"broker.session.timeout.ms": 18000}],
    [{"replica.lag.time.max.ms": 4000}, {"replica.lag.time.max.ms": 10000}],
    [{"controller.quorum.fetch.timeout.ms": 5000}],
    [{"group.consumer.session.timeout.ms": 12000, "group.consumer.min.session.timeout.ms": 6000}],
    [{"group.initial.rebalance.delay.ms": 0}, {"group.initial.rebalance.delay.ms": 1500}],
]
CLIENT_SETTINGS: list[list[Json]] = [
    [{"request.timeout.ms": 3000}, {"request.timeout.ms": 10000}],
    [{"retry.backoff.ms": 2000, "retry.backoff.max.ms": 2000}, {"retry.backoff.max.ms": 6000}],
    [{"reconnect.backoff.ms": 3000, "reconnect.backoff.max.ms": 3000}, {"reconnect.backoff.max.ms": 8000}],
    [{"metadata.max.age.ms": 15000}, {"socket.connection.setup.timeout.ms": 3000}],
]
PRODUCER_SETTINGS: list[list[Json]] = [
    [{"delivery.timeout.ms": 6000, "request.timeout.ms": 2000}, {"delivery.timeout.ms": 15000, "request.timeout.ms": 8000}],
    [{"acks": "1"}, {"enable.idempotence": False}, {"linger.ms": 200}],
]
CONSUMER_SETTINGS: list[list[Json]] = [
    [{"max.poll.interval.ms": 10000}, {"max.poll.interval.ms": 25000}],
]


@dataclass(frozen=True)
class DrawnFault:
    step: Json
    repair: Json | None = None


def draw(seed: int) -> Json:
    random = Random(seed)
    cluster = draw_cluster(random)
    clients = draw_clients(random)
    topics = [draw_topic(random, "orders")]
    if "cashier" in clients:
        topics.append(draw_topic(random, "invoices"))

    # Resetting a true clock does nothing but name the node. If each fault looked up its role itself, then leaving out one
    # fault would send the next to another node.
    roles = {"coordinator": {"coordinator_of": "bills"}, "active": {"controller": "active"}}
    steps: list[Json] = [{"wait": f"{WARM_UP_MS}ms"}]
    steps += [{"clock": {"node": node, "default": True}, "as": name} for name, node in roles.items()]

    now_ms = 0
    for at_ms, step in draw_schedule(random, clients):
        steps += [{"wait": f"{at_ms - now_ms}ms"}, step]
        now_ms = at_ms
    steps.append({"wait": f"{random.choice(TAILS_MS)}ms"})

    subject = random.choice([{"client": next(iter(clients))}, {"group": "bills"}])
    bound = subject | {"longest_outage": {"at_most": random.choice(OUTAGE_BOUNDS)}}
    checks = {"invariants": [{"name": "a short wait", "always": bound}], "finally": {"within": "10s"}}
    return {"cluster": cluster, "topics": topics, "clients": clients, "steps": steps} | checks


def draw_settings(random: Random, table: list[list[Json]]) -> Json:
    config: Json = {}
    for alternatives in table:
        if random.random() < UNUSUAL_SHARE:
            config |= random.choice(alternatives)
    return config


def draw_cluster(random: Random) -> Json:
    # Small internal topics and a quiet metadata log make a run cheaper.
    config = {"offsets.topic.num.partitions": 1, "transaction.state.log.num.partitions": 1, "metadata.max.idle.interval.ms": 0}
    controllers = random.choice([1, 1, 3, "combined"])
    return {"brokers": len(BROKERS), "controllers": controllers, "config": config | draw_settings(random, NODE_SETTINGS)}


def draw_topic(random: Random, name: str) -> Json:
    replicas = random.choice([1, 2, 2, 3, 3, 3, 3])
    assignment = [random.sample(BROKERS, replicas) for _ in range(random.choice([1, 2, 3]))]
    return {"name": name, "assignment": assignment, "config": {"min.insync.replicas": random.randint(1, min(replicas, 2))}}


def draw_clients(random: Random) -> Json:
    clients: Json = {}
    for name in ["shop", "till"][: random.randint(1, 2)]:
        config = draw_settings(random, CLIENT_SETTINGS + PRODUCER_SETTINGS)
        producer = {"topic": "orders", "rate": random.choice(["1/s", "2/s"]), "keys": random.choice([0, 7, 7])}
        clients[name] = {"producer": producer | {"config": config}}

    consumer = {"topics": ["orders"], "group": "bills", "commit": random.choice(["auto", "auto", "after"])}
    config = draw_member_settings(random)
    for name in ["billing", "dunning"][: random.randint(1, 2)]:
        clients[name] = {"consumer": consumer | {"config": dict(config)}}

    if random.choice([True, False, False, False, False]):
        config = draw_member_settings(random) | {"transaction.timeout.ms": random.choice([10000, 60000])}
        copier = {"from": "orders", "to": "invoices", "group": "cashiers", "transaction_size": 2, "config": config}
        reader = {"partitions": ["invoices-0"], "from": "beginning", "config": {"isolation.level": "read_committed"}}
        clients["cashier"] = {"transactional": copier}
        clients["auditor"] = {"consumer": reader}
    return clients


def draw_member_settings(random: Random) -> Json:
    protocols: list[Json] = [
        {},
        {"session.timeout.ms": 6000, "heartbeat.interval.ms": 1000},
        {"session.timeout.ms": 15000},
        {"group.protocol": "consumer"},
        {"group.protocol": "consumer"},
    ]
    unusual = draw_settings(random, CLIENT_SETTINGS + CONSUMER_SETTINGS)
    return {"auto.offset.reset": "earliest"} | random.choice(protocols) | unusual


def draw_schedule(random: Random, clients: Json) -> list[tuple[int, Json]]:
    """Returns the faults and their repairs in order, each with its milliseconds since the warm-up."""
    names = list(clients)
    nodes = ["broker-1", "broker-2", "broker-3", "coordinator", "active"]
    targets = random.sample(nodes + random.sample(names, 2), random.randint(1, 3))
    schedule: list[tuple[int, Json]] = []

    at_ms = 0
    for target in targets:
        at_ms += random.randrange(1, 1000) + (random.choice(GAPS_MS) if schedule else 1000)
        fault = draw_client_fault(random, target) if target in clients else draw_node_fault(random, target, names)
        schedule.append((at_ms, fault.step))
        if fault.repair and random.random() >= UNREPAIRED_SHARE:
            schedule.append((at_ms + random.choice(FAULT_LENGTHS_MS), fault.repair))

    # A decoy hits the same process as a fault, where it is most likely to be blamed.
    for _ in range(random.randint(0, 2)):
        decoy = draw_decoy(random, random.choice(targets))
        decoy_ms = random.randrange(1, at_ms + 3000)
        schedule.append((decoy_ms, decoy.step))
        if decoy.repair:
            schedule.append((decoy_ms + 100, decoy.repair))
    return sorted(schedule, key=lambda entry: entry[0])


def draw_node_fault(random: Random, node: str, clients: list[str]) -> DrawnFault:
    brokers = [name for name in ["broker-1", "broker-2", "broker-3"] if name != node]
    disk = {"node": node, "fault": random.choice(["slow", "slow", "full", "write_error"])}
    return random.choice(
        [
            *process_faults(node),
            DrawnFault({"power_off": node}, {"start": node}),
            DrawnFault({"disk": disk}, {"disk": {"node": node, "fault": "none"}}),
            draw_cut(random, node, "rest"),
            draw_cut(random, node, random.choice([["brokers", "controllers"], "controllers", clients])),
            draw_cut(random, node, random.choice([brokers, brokers[0]])),
            slow_link(node, random.choice(["400ms", "1500ms"])),
        ]
    )


def draw_client_fault(random: Random, client: str) -> DrawnFault:
    broker = random.choice(["coordinator", "broker-1", "broker-2"])
    cuts = [draw_cut(random, client, "brokers"), draw_cut(random, client, broker)]
    return random.choice([*process_faults(client), *cuts, slow_link(client, "800ms")])


def draw_decoy(random: Random, target: str) -> DrawnFault:
    return random.choice(
        [
            DrawnFault({"pause": target}, {"resume": target}),
            DrawnFault({"clock": {"node": target, "step": "20ms"}}),
            DrawnFault({"cut": {"between": [target, "lab"]}}),
            DrawnFault(slow_link(target, "2ms").step),
        ]
    )


def process_faults(name: str) -> list[DrawnFault]:
    return [
        DrawnFault({"kill": name}, {"start": name}),
        DrawnFault({"stop": name, "wait": False}, {"start": name}),
        DrawnFault({"pause": name}, {"resume": name}),
    ]


def draw_cut(random: Random, host: str, others: object) -> DrawnFault:
    sides = {"between": [host, others]}
    options: list[Json] = [{}, {}, {}, {"reset": True}, {"direction": "forth"}, {"direction": "back"}]
    return DrawnFault({"cut": sides | random.choice(options)}, {"heal": sides})


def slow_link(host: str, latency: str) -> DrawnFault:
    ends: Json = {"from": host, "to": "rest"}
    return DrawnFault({"link": ends | {"latency": latency}}, {"link": ends | {"default": True}})
