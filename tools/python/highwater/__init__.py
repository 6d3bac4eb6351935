"""A real Kafka cluster for a test, which the test can break and then check.

    with highwater.Cluster() as cluster:
        cluster.create_topic("orders", partitions=3, replicas=3)
        run_my_service(cluster.bootstrap)
        cluster.kill(leader_of="orders-0")
        cluster.check()

With pytest, the fixture `kafka_cluster` is such a cluster. docs/fixtures.md is the manual.
"""

from ._cluster import Cluster, Intercept
from ._errors import CheckFailed, ClusterError, HighwaterError, HighwaterWarning, RequestRefused, StepFailed
from ._process import find_binary
from ._types import Duration, Event, Group, Hosts, Member, Node, Offset, Partition, State, Topic

__all__ = [
    "CheckFailed",
    "Cluster",
    "ClusterError",
    "Duration",
    "Event",
    "Group",
    "HighwaterError",
    "HighwaterWarning",
    "Hosts",
    "Intercept",
    "Member",
    "Node",
    "Offset",
    "Partition",
    "RequestRefused",
    "State",
    "StepFailed",
    "Topic",
    "find_binary",
]
