//! The keys that cannot alter a verdict, as far as workloads, Strimzi and the chart share them.

use std::rc::Rc;

use super::{at, peek};
use crate::remark::Remarks;
use crate::unread::{Harmless, report_tree};
use crate::yaml::{Entry, Node, Value};

pub const LABEL_REASON: &str = "names or describes objects of Kubernetes";
pub const MONITORING_REASON: &str = "serves logging or monitoring";
pub const CAPACITY_REASON: &str = "simulated nodes have no limits on processors, memory or disk space";
pub const RESTART_REASON: &str = "decides when pods stop and start, which the steps of a scenario do";
pub const PERMISSION_REASON: &str = "pods are taken to get their images and the permissions that they need";
pub const ACCESS_REASON: &str = "decides how clients reach the cluster; simulated clients reach every broker";
pub const SCHEDULING_REASON: &str = "confines no pod to a zone, and each simulated node has its own machine";
pub const VOLUME_REASON: &str =
    "has no effect on a server's settings, or on whether its logs outlast its pod";

/// Keys of every resource.
pub const RESOURCE: &[Harmless] = &[Harmless { paths: &["metadata", "status"], reason: LABEL_REASON }];

/// Keys of a list of resources.
pub const LIST: &[Harmless] = &[Harmless { paths: &["apiVersion", "metadata"], reason: LABEL_REASON }];

/// Keys of a pod.
pub const POD: &[Harmless] = &[
    Harmless {
        paths: &[
            "affinity.podAntiAffinity",
            "affinity.nodeAffinity.preferredDuringSchedulingIgnoredDuringExecution.weight",
            "topologySpreadConstraints",
            "tolerations",
            "priority",
            "priorityClassName",
            "preemptionPolicy",
            "schedulerName",
            "runtimeClassName",
            "os",
        ],
        reason: SCHEDULING_REASON,
    },
    Harmless {
        paths: &[
            "securityContext",
            "serviceAccount",
            "serviceAccountName",
            "automountServiceAccountToken",
            "imagePullSecrets",
            "hostIPC",
            "hostPID",
            "hostUsers",
            "shareProcessNamespace",
        ],
        reason: PERMISSION_REASON,
    },
    Harmless { paths: &["terminationGracePeriodSeconds", "restartPolicy"], reason: RESTART_REASON },
    Harmless {
        paths: &["enableServiceLinks", "dnsConfig.options"],
        reason: "hides no name of a pod or Service",
    },
];

/// Keys of a container.
pub const CONTAINER: &[Harmless] = &[
    Harmless { paths: &["resources"], reason: CAPACITY_REASON },
    Harmless { paths: &["livenessProbe", "readinessProbe", "startupProbe"], reason: RESTART_REASON },
];

/// Adds a remark for each unread key below `path`. All of them then count as read.
pub fn report(root: &Rc<Node>, path: &str, tables: &[&[Harmless]], remarks: &mut Remarks) {
    // A single value in place of a map is left to the report on its parent.
    let Some(node) = at(root, path).filter(|node| !matches!(node.value, Value::Text(_))) else { return };
    let prefix = if path.is_empty() { String::new() } else { format!("{path}.") };
    if let Some(written) = without_empty_values(node) {
        report_tree(&prefix, &written, &tables.concat(), remarks);
    }
    node.mark_read();
}

/// Records that the key at `path` has no effect in these files.
pub fn dismiss(root: &Rc<Node>, path: &str, reason: &str, remarks: &mut Remarks) {
    if let Some(node) = written(root, path) {
        node.mark_read();
        remarks.harmless(&node.location(), path, reason);
    }
}

/// Records the key at `path` as a difference, with a better reason than that it is unknown.
pub fn doubt(root: &Rc<Node>, path: &str, reason: &str, remarks: &mut Remarks) {
    if let Some(node) = written(root, path) {
        node.mark_read();
        remarks.difference(&node.location(), path, reason);
    }
}

/// Counts a key as read if it has one of the values that the import assumes. Any other value stays unread.
pub fn accept(root: &Rc<Node>, path: &str, assumed: &[&str]) {
    if let Some(node) = at(root, path).filter(|node| assumed.contains(&peek(node, ""))) {
        node.mark_read();
    }
}

/// Accepts the settings with which a pod resolves the names of other pods.
pub fn accept_cluster_dns(pod: &Rc<Node>) {
    accept(pod, "dnsPolicy", &["ClusterFirst", "ClusterFirstWithHostNet"]);
    accept(pod, "hostNetwork", &["false"]);
    if peek(pod, "dnsPolicy") == "ClusterFirstWithHostNet" {
        accept(pod, "hostNetwork", &["true"]);
    }
}

/// Returns the node at `path`, unless all its values are empty.
pub fn written<'a>(root: &'a Rc<Node>, path: &str) -> Option<&'a Rc<Node>> {
    at(root, path).filter(|node| without_empty_values(node).is_some())
}

/// A chart's default values and exported resources list many keys only to leave them empty.
fn without_empty_values(node: &Rc<Node>) -> Option<Rc<Node>> {
    let prune = |entry: &Entry| Some(Entry { node: without_empty_values(&entry.node)?, ..entry.clone() });
    let value = match &node.value {
        Value::Null => return None,
        Value::Text(text) => return (!text.is_empty()).then(|| node.clone()),
        Value::List(items) => Value::List(items.iter().filter_map(without_empty_values).collect()),
        Value::Map(entries) => Value::Map(entries.iter().filter_map(prune).collect()),
    };
    let rest = Rc::new(Node { value, ..Node::clone(node) });
    (!rest.items().is_empty() || !rest.entries().is_empty()).then_some(rest)
}
