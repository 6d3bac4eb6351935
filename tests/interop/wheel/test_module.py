"""The methods of `highwater.Cluster`, and what they do with wrong arguments."""

from __future__ import annotations

import concurrent.futures
import contextlib
import datetime
import os
import pathlib
import pickle
import signal
import time

import pytest
from services import ORDERS, TIMEOUT_S, Billing, Sender

import highwater

pytestmark = pytest.mark.kafka_cluster(topics="orders:1:3", settings={"num.partitions": 2})


@pytest.mark.kafka_cluster(brokers=1, topics=(), settings={"auto.create.topics.enable": False}, fast=False)
def test_the_closest_marker_wins_and_settings_are_merged(kafka_cluster: highwater.Cluster) -> None:
    kafka_cluster.create_topic("events", config={"cleanup.policy": "compact", "retention.ms": 60_000, "preallocate": False})
    state = kafka_cluster.state()
    assert [node["name"] for node in state["nodes"]] == ["broker-1", "controller-101"]
    assert [(topic["name"], len(topic["partitions"])) for topic in state["topics"]] == [("events", 2)]
    (result,) = kafka_cluster.step({"command": "kafka-topics --bootstrap-server broker-1:9092 --describe --topic events"})
    assert "cleanup.policy=compact" in result["output"]


@pytest.mark.parametrize("kafka_cluster", [{"brokers": 4}], indirect=True)
def test_an_indirect_parameter_configures_the_cluster(kafka_cluster: highwater.Cluster) -> None:
    assert kafka_cluster.bootstrap.count(",") == 3


def test_nodes_end_and_come_back(kafka_cluster: highwater.Cluster) -> None:
    kill, power_off, stop = kafka_cluster.kill, kafka_cluster.power_off, kafka_cluster.stop
    for end, undo in [
        *((end, kafka_cluster.start) for end in (kill, power_off, stop)),
        (kafka_cluster.pause, kafka_cluster.resume),
    ]:
        leader = kafka_cluster.partition("orders-0")["leader"]
        assert end(leader_of="orders-0") == [f"broker-{leader}"]
        kafka_cluster.wait_for(partition="orders-0", isr={"lacks": [leader]})
        undo(leader)
        kafka_cluster.wait_for(partition="orders-0", isr_size=3)
    assert kafka_cluster.kill(101) == ["controller-101"]
    assert any("orders-0" in event["text"] for event in kafka_cluster.events())


def test_a_held_request_arrives_after_its_release(kafka_cluster: highwater.Cluster) -> None:
    shop = Sender(kafka_cluster.bootstrap, "shop")
    with kafka_cluster.intercept("Produce", client="shop", do="hold") as held:
        shop.queue("orders", ORDERS[:1])
        held.wait()
        Sender(kafka_cluster.bootstrap, "other").send("orders", ORDERS[1:2])
        kafka_cluster.expect(partition="orders-0", high_watermark=1, within=TIMEOUT_S, holds_for=0.2)
    shop.flush()
    assert held.hits == 1
    kafka_cluster.wait_for(partition="orders-0", high_watermark=2)


def test_network_faults_apply_to_one_client(kafka_cluster: highwater.Cluster) -> None:
    shop, other = Sender(kafka_cluster.bootstrap, "shop"), Sender(kafka_cluster.bootstrap, "other")
    shop.send("orders", ORDERS[:1])
    kafka_cluster.latency("shop", delay=datetime.timedelta(milliseconds=150))
    started = time.monotonic()
    shop.send("orders", ORDERS[1:2])
    assert time.monotonic() - started >= 0.3
    kafka_cluster.latency("shop", delay=0)
    assert kafka_cluster.state()["links"] == []
    kafka_cluster.cut("shop", leader_of="orders-0")
    shop.queue("orders", ORDERS[2:3])
    other.send("orders", ORDERS[3:4])
    kafka_cluster.expect(partition="orders-0", high_watermark=3, within=TIMEOUT_S, holds_for="200ms")
    kafka_cluster.heal("shop", leader_of="orders-0")
    shop.flush()
    kafka_cluster.check()


def test_a_removed_member_joins_again(kafka_cluster: highwater.Cluster) -> None:
    def members() -> list[str]:
        return [member["member_id"] for group in kafka_cluster.state()["groups"] for member in group["members"]]

    Sender(kafka_cluster.bootstrap, "shop").send("orders", ORDERS)
    with contextlib.closing(Billing(kafka_cluster.bootstrap, "billing")) as billing:
        billing.read_through(ORDERS[-1])
        kafka_cluster.wait_for(group="billing", members=1, state="Stable")
        (before,) = members()
        kafka_cluster.remove_member("billing", "billing")
        # It has committed nothing, so it reads everything again.
        assert billing.read_through(ORDERS[-1]) == ORDERS
        kafka_cluster.wait_for(group="billing", members=1, state="Stable")
        assert members() != [before]


def test_a_waiting_step_does_not_block_another_thread(kafka_cluster: highwater.Cluster) -> None:
    with concurrent.futures.ThreadPoolExecutor() as pool:
        waiting = pool.submit(kafka_cluster.wait_for, partition="orders-0", leader_epoch={"at_least": 1})
        kafka_cluster.stop(leader_of="orders-0")
        waiting.result()


def test_failures_are_assertions_and_mistakes_are_not(kafka_cluster: highwater.Cluster, tmp_path: pathlib.Path) -> None:
    with pytest.raises(AssertionError, match="orders-0") as failure:
        kafka_cluster.expect(partition="orders-0", isr_size=7, within=0.01)
    assert pickle.loads(pickle.dumps(failure.value)).reply["error"]["kind"] == "expectation"
    with pytest.raises(highwater.RequestRefused, match="isr_size"):
        kafka_cluster.expect(partition="orders-0", isr_sise=3)
    with pytest.raises(highwater.RequestRefused, match="clock"):
        kafka_cluster.step({"clock": {"node": "broker-1", "step": "1h"}})
    with pytest.raises(highwater.RequestRefused):
        kafka_cluster.step({"wait": "x" * 20_000_000})
    with pytest.raises(TypeError, match="leader_off"):
        kafka_cluster.kill(leader_off="orders-0")  # type: ignore[call-arg]
    with pytest.raises(TypeError, match="either names"):
        kafka_cluster.kill(1, leader_of="orders-0")
    with pytest.raises(LookupError, match="orders-1"):
        kafka_cluster.partition("orders-1")
    Sender(kafka_cluster.bootstrap, "shop").send("orders", ORDERS)
    kafka_cluster.check(html=tmp_path / "page.html")
    assert (tmp_path / "page.html").read_text("utf-8").startswith("<!doctype html>")
    kafka_cluster.intercept("EndTxn", do="drop_request")
    with pytest.raises(highwater.CheckFailed, match=r"\A.*intercept-1"):
        kafka_cluster.check()


@pytest.mark.kafka_cluster(history_limit=0)
def test_a_check_without_a_history_is_refused(kafka_cluster: highwater.Cluster) -> None:
    with pytest.raises(highwater.RequestRefused, match="history-limit"):
        kafka_cluster.check()


def test_a_cluster_needs_no_path_and_ignores_proxies(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PATH", "")
    for name in ("http_proxy", "HTTP_PROXY", "all_proxy"):
        monkeypatch.setenv(name, "http://[not a host")
    monkeypatch.setenv("no_proxy", "")
    with highwater.Cluster(brokers=1) as cluster:
        assert cluster.state()["bootstrap"] == cluster.bootstrap
    assert not cluster.directory.exists()
    with pytest.raises(highwater.ClusterError, match="closed"):
        cluster.state()


def test_a_failed_start_has_the_reason() -> None:
    with pytest.raises(highwater.ClusterError, match="num.partitons"):
        highwater.Cluster(settings={"num.partitons": 1})
    with pytest.raises(highwater.ClusterError, match="absent cannot be started"):
        highwater.Cluster(binary="./absent")
    with pytest.warns(highwater.HighwaterWarning, match="num.replica.fetchers"):
        highwater.Cluster(brokers=1, settings={"num.replica.fetchers": 4}).close()


def test_a_dead_cluster_is_reported_and_its_directory_removed() -> None:
    cluster = highwater.Cluster(brokers=1)
    os.kill(cluster.pid, signal.SIGKILL)
    for use in (cluster.state, cluster.close):
        with pytest.raises(highwater.ClusterError, match="signal 9"):
            use()
    assert not cluster.directory.exists()


def test_a_given_directory_is_kept(tmp_path: pathlib.Path) -> None:
    scenario = tmp_path / "one.json"
    scenario.write_text('{"title": "One", "cluster": {"brokers": 1}, "topics": [{"name": "orders"}], "steps": []}')
    for count in (1, 2):
        with highwater.Cluster(scenario=scenario, directory=tmp_path / "data") as cluster:
            Sender(cluster.bootstrap, "shop").send("orders", ORDERS[:1])
            cluster.wait_for(partition="orders-0", high_watermark=count)
