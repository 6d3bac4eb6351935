//! Strimzi's `Kafka`, `KafkaNodePool` and `KafkaTopic`, as its operator turns them into pods and topics.

use std::collections::BTreeSet;
use std::rc::Rc;

use broker_core::config::Release;
use scenario::origin::Item;

use super::placement::{ZONE_LABELS, assumed_zones, next_zone, pinned_zones, spread_constraint};
use super::{MAX_REPLICAS, at, key, kind, list, number, pod, remark_on_other_keys, settings, text};
use crate::ImportError;
use crate::model::{Inventory, Server, Setting, Spelling, Topic, Version, ZOOKEEPER_REASON};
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

/// Reads resources, of which one must be a `Kafka`.
pub fn read(resources: &[Rc<Node>], inventory: &mut Inventory) -> Result<(), ImportError> {
    let kafka = only_cluster(resources)?;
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
                inventory.remarks.harmless(&resource.location(), subject, reason);
            }
            _ => inventory.remarks.harmless(
                &resource.location(),
                subject,
                "only Kafka, KafkaNodePool and KafkaTopic are read",
            ),
        }
    }
    Cluster { kafka, name: cluster, settings: config(kafka, inventory)?, taken: BTreeSet::new(), inventory }
        .add_pods(pools)
}

fn only_cluster(resources: &[Rc<Node>]) -> Result<&Rc<Node>, ImportError> {
    let mut clusters = resources.iter().filter(|resource| kind(resource) == "Kafka");
    let first = clusters.next().expect("the caller has found a Kafka");
    let Some(second) = clusters.next() else { return Ok(first) };
    let message = format!("found a second resource of kind Kafka; the first is at {}", first.location());
    let help = "import one cluster at a time; if this is a patch, import what `kubectl kustomize` prints";
    Err(ImportError::new(second.location(), message, help))
}

/// Returns the version whose features the cluster has: an older `metadataVersion` holds them back.
fn version(kafka: &Rc<Node>) -> Option<Version> {
    let version = |Setting { value, location, .. }: Setting| {
        Some(Version { number: Release::parse_number(&value)?, is_exact: true, location })
    };
    let [binary, metadata] =
        ["spec.kafka.version", "spec.kafka.metadataVersion"].map(|path| version(key(kafka, path)));
    let newest = binary.as_ref().map_or(Release::NEWEST.number, |binary| binary.number);
    // The rules of 3.9 come with the binary. Only later features depend on the metadata.
    let held_back =
        metadata.map(|it| Version { number: it.number.max((3, 9)), ..it }).filter(|it| it.number < newest);
    held_back.or(binary)
}

/// Returns the settings of all nodes.
fn config(kafka: &Rc<Node>, inventory: &mut Inventory) -> Result<Vec<Setting>, ImportError> {
    remark_on_other_keys(kafka, "spec", &["kafka", "zookeeper"], &mut inventory.remarks);
    remark_on_other_keys(
        kafka,
        "spec.kafka",
        &["config", "metadataVersion", "rack", "replicas", "storage", "version"],
        &mut inventory.remarks,
    );
    let mut all = settings(kafka, "spec.kafka.config")?;
    all.retain(|setting| {
        let is_ignored = FORBIDDEN.iter().any(|prefix| setting.name.starts_with(prefix))
            && !ALLOWED.contains(&setting.name.as_str());
        if is_ignored {
            inventory.remarks.harmless(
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
        replicas_source: at(resource, "spec.replicas").map(|_| key(resource, "spec.replicas")),
        config: settings(resource, "spec.config")?,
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
            self.inventory.keys.push((Item::Controllers, key(self.kafka, "spec.zookeeper.replicas")));
            self.inventory.has_ephemeral_zookeeper = self.is_ephemeral(self.kafka, "spec.zookeeper.storage");
            self.inventory.remarks.harmless(&self.kafka.location(), "spec.zookeeper", ZOOKEEPER_REASON);
        }
        if pools.is_empty() {
            return self.add_pods_without_pools();
        }
        // The operator gives out ids in the order in which Kubernetes lists the pools.
        pools.sort_by_key(|pool| text(pool, "metadata.name").ok());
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
        let rack_label = text(self.kafka, "spec.kafka.rack.topologyKey")?;
        let zones = self.zones(resource, spec, rack_label);
        let storage = format!("{spec}.storage");
        let log_dir =
            |volume: &Rc<Node>| Ok(format!("/var/lib/kafka/data-{}", text(volume, "id")?.unwrap_or("0")));
        let volumes = list(resource, &format!("{storage}.volumes"));
        let log_dirs = volumes.iter().map(log_dir).collect::<Result<Vec<String>, ImportError>>()?;
        let is_ephemeral = self.is_ephemeral(resource, &storage);
        self.inventory.add_count_key(roles, &key(resource, &format!("{spec}.replicas")));
        for id in ids {
            let mut server = Server {
                version: version(self.kafka),
                zone: next_zone(&zones, Some(roles), &self.inventory.servers),
                spread_constraint: spread_constraint(self.template(resource, spec), &ZONE_LABELS),
                is_ephemeral,
                spelling: Spelling::Within("spec.kafka.config"),
                settings_location: Some(key(self.kafka, "spec.kafka.config").location),
                ..pod(format!("{}-{pool}-{id}", self.name), *id, roles, location.clone())
            };
            server.settings.extend(self.settings.iter().cloned());
            if log_dirs.len() > 1 && roles.contains("broker") {
                server.settings.push(Setting::new("log.dirs", &log_dirs.join(","), &location));
            }
            if let Some(zone) = server.zone.as_ref().filter(|_| rack_label.is_some()) {
                server.settings.push(Setting::new("broker.rack", zone, &location));
            }
            self.inventory.servers.push(server);
        }
        Ok(())
    }

    /// Returns true if the storage at `path`, or any of its volumes, is an `emptyDir`.
    fn is_ephemeral(&mut self, resource: &Rc<Node>, path: &str) -> bool {
        let Some(storage) = at(resource, path) else { return false };
        self.inventory.remarks.harmless(
            &storage.location(),
            "the size of storage",
            "simulated disks have no limit",
        );
        let types =
            list(storage, "volumes").into_iter().chain([storage.clone()]).map(|volume| key(&volume, "type"));
        let ephemeral: Vec<Setting> = types.filter(|kind| kind.value == "ephemeral").collect();
        self.inventory.keys.extend(ephemeral.iter().map(|kind| (Item::Storage, kind.clone())));
        !ephemeral.is_empty()
    }

    /// Returns the template of a pool's pods: its own, or else that of the cluster.
    fn template<'a>(&'a self, resource: &'a Rc<Node>, spec: &str) -> Option<&'a Rc<Node>> {
        at(resource, &format!("{spec}.template.pod")).or(at(self.kafka, "spec.kafka.template.pod"))
    }

    /// Returns the zones over which a pool is spread: those of its node affinity, or with rack awareness three.
    fn zones(&mut self, resource: &Rc<Node>, spec: &str, rack_label: Option<&str>) -> Vec<String> {
        let rack = key(self.kafka, "spec.kafka.rack.topologyKey");
        let template = self.template(resource, spec).cloned();
        let labels = rack_label.map_or(ZONE_LABELS.to_vec(), |label| vec![label]);
        let pinned = pinned_zones(template.as_ref(), &labels, self.inventory);
        if pinned.is_empty() && rack_label.is_some() {
            return assumed_zones(&rack.location, "spec.kafka.rack", self.inventory);
        }
        self.inventory.keys.push((Item::RackAwareness, rack));
        pinned
    }
}

/// Returns the ids of a pool that was exported from a running cluster.
fn current_ids(pool: &Rc<Node>) -> Vec<u32> {
    let ids = at(pool, "status.nodeIds").map_or(Vec::new(), Node::items);
    ids.iter().filter_map(|id| id.text()?.parse().ok()).collect()
}
