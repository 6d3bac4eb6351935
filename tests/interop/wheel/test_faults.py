"""Faults against confluent-kafka. Each has a test in which `check` must pass, and a twin in which it must fail."""

from __future__ import annotations

import contextlib

import pytest
from confluent_kafka import KafkaError, KafkaException
from services import ORDERS, SAFE, Billing, Sender

import highwater

DELIVERY = {"from": "orders", "to": "invoices"}
EXACTLY_ONCE = {**DELIVERY, "guarantee": "exactly_once"}
TOPICS = pytest.mark.kafka_cluster(topics=["orders:1:3", "invoices:1:3"])


def run_my_service(bootstrap: str) -> None:
    Sender(bootstrap, "shop").send("orders", ORDERS)


def test_survives_a_failover(kafka_cluster: highwater.Cluster) -> None:
    kafka_cluster.create_topic("orders", partitions=3, replicas=3)
    kafka_cluster.intercept(api="Produce", times=1, do="drop_response")
    run_my_service(kafka_cluster.bootstrap)
    kafka_cluster.kill(leader_of="orders-0")
    kafka_cluster.check()


@TOPICS
def test_all_invoices_are_written_across_a_failover(kafka_cluster: highwater.Cluster) -> None:
    shop = Sender(kafka_cluster.bootstrap, "shop")
    with contextlib.closing(Billing(kafka_cluster.bootstrap, "billing")) as billing:
        shop.send("orders", ORDERS[:3])
        billing.invoice(billing.read_through(ORDERS[2]))
        killed = kafka_cluster.kill(leader_of="orders-0")
        shop.send("orders", ORDERS[3:])
        billing.invoice(billing.read_through(ORDERS[-1]))
        kafka_cluster.start(killed)
        kafka_cluster.wait_for(partition="orders-0", isr_size=3, leader_epoch={"at_least": 1})
    kafka_cluster.check(delivery=DELIVERY)


def drop_a_response(cluster: highwater.Cluster, config: dict[str, object]) -> None:
    dropped = cluster.intercept("Produce", client="shop", do="drop_response")
    Sender(cluster.bootstrap, "shop", config).send("orders", ORDERS[:1])
    assert dropped.hits == 1


def assert_explained_once(failure: highwater.CheckFailed) -> None:
    message, report = str(failure), failure.report
    unwrapped = "".join(message.split())
    for paragraph in (report["why"], report["violations"][0]["explanation"]):
        assert unwrapped.count("".join(paragraph.split())) == 1, message
    assert report["reproduce"] == "highwater ctl check"
    assert report["reproduce"] not in message


@TOPICS
def test_a_dropped_response_is_harmless_with_idempotence(kafka_cluster: highwater.Cluster) -> None:
    drop_a_response(kafka_cluster, dict(SAFE))
    kafka_cluster.wait_for(partition="orders-0", high_watermark=1)
    kafka_cluster.check()


@TOPICS
def test_a_dropped_response_duplicates_without_idempotence(kafka_cluster: highwater.Cluster) -> None:
    drop_a_response(kafka_cluster, {"enable.idempotence": False})
    kafka_cluster.wait_for(partition="orders-0", high_watermark=2)
    with pytest.raises(highwater.CheckFailed) as failure:
        kafka_cluster.check()
    assert failure.value.violations == ["duplicate"]
    assert_explained_once(failure.value)
    kafka_cluster.check(allow="duplicate")


def fail_a_commit(cluster: highwater.Cluster, *, retry: bool) -> None:
    """The first member's commit fails. A second member then takes over."""
    shop = Sender(cluster.bootstrap, "shop")
    shop.send("orders", ORDERS[:3])
    cluster.intercept("OffsetCommit", group="billing", do={"error": "UNKNOWN_SERVER_ERROR"})
    with contextlib.closing(Billing(cluster.bootstrap, "first")) as first:
        first.invoice(first.read_through(ORDERS[2]))
        with pytest.raises(KafkaException) as failure:
            first.commit()
        assert failure.value.args[0].code() == KafkaError.UNKNOWN
        if retry:
            first.commit()
    take_over(cluster, shop)


def take_over(cluster: highwater.Cluster, shop: Sender) -> None:
    shop.send("orders", ORDERS[3:])
    with contextlib.closing(Billing(cluster.bootstrap, "second")) as second:
        second.invoice(second.read_through(ORDERS[-1]))
        second.commit()
    cluster.wait_for(group="billing", lag=0)


@TOPICS
def test_a_failed_commit_is_harmless_if_it_is_retried(kafka_cluster: highwater.Cluster) -> None:
    fail_a_commit(kafka_cluster, retry=True)
    kafka_cluster.check(delivery=EXACTLY_ONCE)


@TOPICS
def test_a_failed_commit_repeats_invoices_if_it_is_ignored(kafka_cluster: highwater.Cluster) -> None:
    fail_a_commit(kafka_cluster, retry=False)
    kafka_cluster.check(delivery=DELIVERY)
    with pytest.raises(highwater.CheckFailed, match="order-0") as failure:
        kafka_cluster.check(delivery=EXACTLY_ONCE)
    assert failure.value.violations == ["duplicate-result"]


def cut_off_a_member(cluster: highwater.Cluster, *, commit_first: bool) -> None:
    """A member loses its coordinator and with it the orders that it has read. A second member takes over."""
    shop = Sender(cluster.bootstrap, "shop")
    shop.send("orders", ORDERS[:3])
    with contextlib.closing(Billing(cluster.bootstrap, "first", session_ms=2000)) as first:
        first.read_through(ORDERS[2])
        if commit_first:
            first.commit()
        cluster.cut("first", coordinator_of="billing")
        cluster.wait_for(group="billing", members=0)
        take_over(cluster, shop)
        cluster.heal()


@TOPICS
def test_a_cut_from_the_coordinator_is_harmless_before_the_commit(kafka_cluster: highwater.Cluster) -> None:
    cut_off_a_member(kafka_cluster, commit_first=False)
    kafka_cluster.check(delivery=EXACTLY_ONCE)


@TOPICS
def test_a_cut_from_the_coordinator_loses_invoices_after_an_early_commit(kafka_cluster: highwater.Cluster) -> None:
    cut_off_a_member(kafka_cluster, commit_first=True)
    with pytest.raises(highwater.CheckFailed, match="order-0") as failure:
        kafka_cluster.check(delivery=DELIVERY, within=0.2)
    assert failure.value.violations == ["missing-result"]
    assert_explained_once(failure.value)


def lose_the_leader(cluster: highwater.Cluster, config: dict[str, object]) -> None:
    """The leader dies with a message that its followers have not fetched."""
    shop = Sender(cluster.bootstrap, "shop", config)
    shop.send("orders", ORDERS[:1])
    cluster.wait_for(partition="orders-0", high_watermark=1)
    leader = cluster.partition("orders-0")["leader"]
    assert leader
    cluster.cut(leader, [broker for broker in (1, 2, 3) if broker != leader])
    seen = cluster.intercept("Produce", client="shop", do={"delay": 0.001})
    shop.queue("orders", ORDERS[1:2])
    seen.wait()
    if config.get("acks") == 1:
        shop.flush()
    cluster.kill(leader)
    shop.send("orders", ORDERS[2:])


# The followers must still be in the ISR when the leader dies, however slow this machine is.
PATIENT = pytest.mark.kafka_cluster(settings={"replica.lag.time.max.ms": 60_000})


@TOPICS
@PATIENT
def test_a_lost_leader_is_harmless_with_acks_all(kafka_cluster: highwater.Cluster) -> None:
    lose_the_leader(kafka_cluster, dict(SAFE))
    kafka_cluster.wait_for(partition="orders-0", high_watermark=len(ORDERS))
    kafka_cluster.check()


@TOPICS
@PATIENT
def test_a_lost_leader_loses_a_message_with_acks_1(kafka_cluster: highwater.Cluster) -> None:
    lose_the_leader(kafka_cluster, {"acks": 1})
    kafka_cluster.wait_for(partition="orders-0", high_watermark=len(ORDERS) - 1)
    with pytest.raises(highwater.CheckFailed, match="acks=1") as failure:
        kafka_cluster.check()
    assert failure.value.violations == ["lost-write"]
    kafka_cluster.check(allow="lost-write")
