//! Strimzi's `Kafka`, `KafkaNodePool` and `KafkaTopic`, as its operator turns them into pods and topics.

use std::collections::BTreeSet;
use std::rc::Rc;

use wire::sorted::ColdSort;

use super::{MAX_REPLICAS, ZONES, ZONES_REASON, at, number, pod, remark_on_other_keys, settings, text};
use crate::ImportError;
use crate::model::{Inventory, Setting, Topic};
use crate::yaml::Node;

/// Prefixes of settings that the operator ignores in `spec.kafka.config`.
const FORBIDDEN: [&str; 10] = [
    "advertised.",
    "authorizer.",
    "broker.",
    "controller.",
    "listener",
    "log.dir",
    "metadata.log.dir",
    "node.id",
    "process.roles",
    "super.user",
];
/// Settings with such a prefix that it passes on nevertheless.
const ALLOWED: [&str; 5] = [
    "broker.heartbeat.interval.ms",
    "broker.session.timeout.ms",
    "controller.quorum.election.backoff.max.ms",
    "controller.quorum.election.timeout.ms",
    "controller.quorum.fetch.timeout.ms",
];
const MAX_NODE_ID: u32 = 1_000_000;

/// Returns true for a resource of Kubernetes.
pub fn is_resource(document: &Node) -> bool {
    document.field("apiVersion").is_some() && document.field("kind").is_some()
}

/// Reads the resources of all files. They must describe one cluster.
pub fn read(documents: &[Rc<Node>], inventory: &mut Inventory) -> Result<(), ImportError> {
    // `kubectl get -o yaml` wraps its results in a list.
    let flatten = |document: &Rc<Node>| document.field("items").map_or(vec![document.clone()], Node::items);
    let resources: Vec<Rc<Node>> = documents.iter().flat_map(flatten).collect();
    let kafka = only_cluster(&resources)?;
    let cluster = text(kafka, "metadata.name")?.unwrap_or_default();
    let mut pools = Vec::new();
    for resource in resources.iter().filter(|resource| !Rc::ptr_eq(resource, kafka)) {
        let subject = format!("{} {}", kind(resource), text(resource, "metadata.name")?.unwrap_or_default());
        let label =
            at(resource, "metadata.labels").and_then(|labels| labels.field("strimzi.io/cluster")?.text());
        match kind(resource) {
            "KafkaNodePool" if label == Some(cluster) => pools.push(resource),
            "KafkaTopic" if label == Some(cluster) => topic(resource, inventory)?,
            "KafkaNodePool" | "KafkaTopic" => {
                let reason =
                    format!("its label strimzi.io/cluster is not {cluster}, so the operator ignores it");
                inventory.remarks.add(&resource.location(), subject, reason);
            }
            _ => inventory.remarks.add(
                &resource.location(),
                subject,
                "only Kafka, KafkaNodePool and KafkaTopic are read",
            ),
        }
    }
    Cluster { kafka, name: cluster, settings: config(kafka, inventory)?, taken: BTreeSet::new(), inventory }
        .add_pods(pools)
}

fn kind(resource: &Node) -> &str {
    resource.field("kind").and_then(|kind| kind.text()).unwrap_or_default()
}

fn only_cluster(resources: &[Rc<Node>]) -> Result<&Rc<Node>, ImportError> {
    let mut clusters = resources.iter().filter(|resource| kind(resource) == "Kafka");
    match (clusters.next(), clusters.next()) {
        (Some(only), None) => Ok(only),
        (Some(first), Some(second)) => {
            let message =
                format!("found a second resource of kind Kafka; the first is at {}", first.location());
            Err(ImportError::new(second.location(), message, "import one cluster at a time"))
        }
        (None, _) => {
            let kinds: BTreeSet<&str> = resources.iter().map(|resource| kind(resource)).collect();
            let found = if kinds.is_empty() { "none".to_owned() } else { Vec::from_iter(kinds).join(", ") };
            let help = "pass the file with Strimzi's Kafka too, or the values of Bitnami's chart, \
                        or read the running cluster with --bootstrap-server";
            let location = resources.first().map(|resource| resource.location()).unwrap_or_default();
            Err(ImportError::new(location, format!("expected a resource of kind Kafka, found {found}"), help))
        }
    }
}

/// Returns the settings of all nodes.
fn config(kafka: &Rc<Node>, inventory: &mut Inventory) -> Result<Vec<Setting>, ImportError> {
    remark_on_other_keys(kafka, "spec", &["kafka", "zookeeper"], &mut inventory.remarks);
    remark_on_other_keys(
        kafka,
        "spec.kafka",
        &["config", "rack", "replicas", "storage"],
        &mut inventory.remarks,
    );
    let mut all = settings(kafka, "spec.kafka.config")?;
    all.retain(|setting| {
        let is_ignored = FORBIDDEN.iter().any(|prefix| setting.name.starts_with(prefix))
            && !ALLOWED.contains(&setting.name.as_str());
        if is_ignored {
            inventory.remarks.add(
                &setting.location,
                setting.name.clone(),
                "Strimzi's operator ignores this setting",
            );
        }
        !is_ignored
    });
    Ok(all)
}

fn topic(resource: &Rc<Node>, inventory: &mut Inventory) -> Result<(), ImportError> {
    let name = text(resource, "spec.topicName")?.or(text(resource, "metadata.name")?).unwrap_or_default();
    remark_on_other_keys(
        resource,
        "spec",
        &["topicName", "partitions", "replicas", "config"],
        &mut inventory.remarks,
    );
    inventory.topics.push(Topic {
        partitions: number(resource, "spec.partitions", u32::MAX)?,
        replication_factor: number(resource, "spec.replicas", u32::MAX)?,
        config: settings(resource, "spec.config")?
            .into_iter()
            .map(|setting| (setting.name, setting.value))
            .collect(),
        ..Topic::new(name, resource.location())
    });
    Ok(())
}

struct Cluster<'a> {
    kafka: &'a Rc<Node>,
    name: &'a str,
    settings: Vec<Setting>,
    /// The node ids that are in use.
    taken: BTreeSet<u32>,
    inventory: &'a mut Inventory,
}

impl Cluster<'_> {
    fn add_pods(mut self, mut pools: Vec<&Rc<Node>>) -> Result<(), ImportError> {
        if let Some(count) = number(self.kafka, "spec.zookeeper.replicas", MAX_REPLICAS)? {
            self.inventory.zookeepers += count as usize;
            let reason = "KRaft controllers replace ZooKeeper since Kafka 4.0";
            self.inventory.remarks.add(&self.kafka.location(), "spec.zookeeper", reason);
        }
        if pools.is_empty() {
            return self.add_pods_without_pools();
        }
        // The operator gives out ids in the order in which Kubernetes lists the pools.
        pools.cold_sort_by_key(|pool| text(pool, "metadata.name").ok());
        self.taken.extend(pools.iter().flat_map(|pool| current_ids(pool)));
        for pool in pools {
            remark_on_other_keys(
                pool,
                "spec",
                &["replicas", "roles", "storage"],
                &mut self.inventory.remarks,
            );
            let roles = at(pool, "spec.roles").map_or(Vec::new(), Node::items);
            let roles: Vec<&str> = roles.iter().filter_map(|role| role.text()).collect();
            if let Some(other) = roles.iter().find(|role| !["broker", "controller"].contains(role)) {
                let message = format!("spec.roles: found \"{other}\", expected broker or controller");
                return Err(ImportError::new(pool.location(), message, "correct the value"));
            }
            let (Some(count), false) = (number(pool, "spec.replicas", MAX_REPLICAS)?, roles.is_empty())
            else {
                let message = "this KafkaNodePool lacks spec.replicas or spec.roles";
                return Err(ImportError::new(
                    pool.location(),
                    message,
                    "add them; the file may be truncated",
                ));
            };
            let ids = self.node_ids(pool, count);
            self.add_pool(
                text(pool, "metadata.name")?.unwrap_or_default(),
                &ids,
                &roles.join(","),
                pool,
                "spec",
            )?;
        }
        Ok(())
    }

    /// Before node pools, `spec.kafka` had the brokers.
    fn add_pods_without_pools(mut self) -> Result<(), ImportError> {
        let Some(count) = number(self.kafka, "spec.kafka.replicas", MAX_REPLICAS)? else {
            let message = "this Kafka has no KafkaNodePool";
            return Err(ImportError::new(
                self.kafka.location(),
                message,
                "pass the files of its node pools too",
            ));
        };
        self.add_pool("kafka", &Vec::from_iter(0..count), "broker", self.kafka, "spec.kafka")
    }

    /// Returns the ids of a pool: those that it has, then those of its annotation, then the lowest free ones.
    fn node_ids(&mut self, pool: &Rc<Node>, count: u32) -> Vec<u32> {
        let mut ids = current_ids(pool);
        let annotation =
            at(pool, "metadata.annotations").and_then(|all| all.field("strimzi.io/next-node-ids")?.text());
        let range = |part: &str| {
            let (first, last) = part.split_once('-').unwrap_or((part, part));
            Some(first.trim().parse::<u32>().ok()?..=last.trim().parse::<u32>().ok()?.min(MAX_NODE_ID))
        };
        let wanted = annotation
            .unwrap_or_default()
            .trim_matches(['[', ']', ' '])
            .split(',')
            .filter_map(range)
            .flatten();
        let missing = (count as usize).saturating_sub(ids.len());
        ids.extend(wanted.chain(0..).filter(|id| self.taken.insert(*id)).take(missing));
        ids.truncate(count as usize);
        ids
    }

    /// Adds the pods of a pool, whose `storage` and `template` are at `spec` in `resource`.
    fn add_pool(
        &mut self,
        pool: &str,
        ids: &[u32],
        roles: &str,
        resource: &Rc<Node>,
        spec: &str,
    ) -> Result<(), ImportError> {
        let location = resource.location();
        let zones = self.zones(resource, spec)?;
        let volumes = at(resource, &format!("{spec}.storage.volumes")).map_or(Vec::new(), Node::items);
        let log_dir =
            |volume: &Rc<Node>| Ok(format!("/var/lib/kafka/data-{}", text(volume, "id")?.unwrap_or("0")));
        let log_dirs = volumes.iter().map(log_dir).collect::<Result<Vec<String>, ImportError>>()?;
        if let Some(storage) = at(resource, &format!("{spec}.storage")) {
            let reason = "each node has simulated disks of unlimited size, which outlast its process";
            self.inventory.remarks.add(&storage.location(), "storage", reason);
        }
        for (index, id) in ids.iter().enumerate() {
            let mut server = pod(format!("{}-{pool}-{id}", self.name), *id, roles, location.clone());
            server.settings.extend(self.settings.iter().cloned());
            if log_dirs.len() > 1 && roles.contains("broker") {
                server.settings.push(Setting::new("log.dirs", &log_dirs.join(","), &location));
            }
            if !zones.is_empty() {
                server.settings.push(Setting::new("broker.rack", &zones[index % zones.len()], &location));
            }
            self.inventory.servers.push(server);
        }
        Ok(())
    }

    /// Returns the racks over which a pool is spread: those of its node affinity, or else three.
    fn zones(&mut self, resource: &Rc<Node>, spec: &str) -> Result<Vec<String>, ImportError> {
        let Some(key) = text(self.kafka, "spec.kafka.rack.topologyKey")? else { return Ok(Vec::new()) };
        let path = "template.pod.affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms";
        let terms = at(resource, &format!("{spec}.{path}")).map_or(Vec::new(), Node::items);
        let list = |node: &Rc<Node>, key: &str| at(node, key).map_or(Vec::new(), Node::items);
        let selects_zones =
            |rule: &Rc<Node>| text(rule, "key") == Ok(Some(key)) && text(rule, "operator") == Ok(Some("In"));
        let rules = terms.iter().flat_map(|term| list(term, "matchExpressions")).filter(selects_zones);
        let named: Vec<String> = rules
            .flat_map(|rule| list(&rule, "values"))
            .filter_map(|zone| zone.text().map(str::to_owned))
            .collect();
        if named.is_empty() {
            self.inventory.remarks.add(&self.kafka.location(), "spec.kafka.rack", ZONES_REASON);
            return Ok(ZONES.map(str::to_owned).into());
        }
        Ok(named)
    }
}

/// Returns the ids of a pool that was exported from a running cluster.
fn current_ids(pool: &Rc<Node>) -> Vec<u32> {
    let ids = at(pool, "status.nodeIds").map_or(Vec::new(), Node::items);
    ids.iter().filter_map(|id| id.text()?.parse().ok()).collect()
}
