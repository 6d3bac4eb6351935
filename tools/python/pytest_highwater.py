"""The pytest plug-in: the fixture `kafka_cluster` and the marker of that name.

pytest loads this module in every run. So it has no options, and imports `highwater` only for a test that needs it.
"""

# The annotations name `highwater`, so they must stay unevaluated when pytest inspects a signature.
from __future__ import annotations

import sys
from collections.abc import Generator, Iterator
from typing import TYPE_CHECKING, Any

import pytest

if TYPE_CHECKING:
    import highwater

# The number of events that are shown for a failed test.
SHOWN_EVENTS = 100


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "kafka_cluster(**options): arguments of highwater.Cluster, such as brokers=1")


@pytest.fixture
def kafka_cluster(request: pytest.FixtureRequest) -> Iterator[highwater.Cluster]:
    """A new Kafka cluster for this test: a highwater.Cluster. The marker kafka_cluster configures it."""
    import highwater

    markers = list(request.node.iter_markers("kafka_cluster"))
    if any(marker.args for marker in markers):
        pytest.fail("the marker kafka_cluster takes only keywords, such as brokers=1", pytrace=False)
    # The closest marker wins, and an indirect parameter wins over all markers. Settings are merged by name.
    options: dict[str, Any] = {}
    for layer in [*(marker.kwargs for marker in reversed(markers)), getattr(request, "param", {})]:
        options = {**options, **layer, "settings": {**options.get("settings", {}), **(layer.get("settings") or {})}}
    with highwater.Cluster(**options) as cluster:
        yield cluster


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, Any]:
    """Adds to a failure the events of each cluster that the test got from a fixture, also from one of its own."""
    outcome = yield
    module = sys.modules.get("highwater._cluster")
    if module is None or outcome.excinfo or not outcome.get_result().failed:
        return
    values = (getattr(item, "funcargs", None) or {}).values()
    # `isinstance` would evaluate a lazy proxy that another fixture returned.
    for cluster in dict.fromkeys(value for value in values if issubclass(type(value), module.Cluster)):
        outcome.get_result().sections.append((f"Highwater events ({cluster.bootstrap})", _timeline(cluster.events())))


def _timeline(events: list[highwater.Event]) -> str:
    lines = [f"{event['at_seconds']:9.3f}  {event['who']:<15} {event['text']}" for event in events[-SHOWN_EVENTS:]]
    omitted = [f"({len(events) - len(lines)} earlier events are not shown)"] if len(events) > len(lines) else []
    return "\n".join(omitted + lines) or "(none)"
