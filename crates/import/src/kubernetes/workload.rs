//! StatefulSets and Deployments that run Kafka or ZooKeeper, and Jobs that create topics.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use scenario::origin::Item;

use super::environment::Environment;
use super::identity::{check_id, resolve_identity};
use super::placement::{ZONE_LABELS, assumed_zones, next_zone, pinned_zones, spread_constraint};
use super::{MAX_REPLICAS, at, key, kind, list, number, text};
use crate::image::{Container, Image, Vendor};
use crate::model::{Inventory, Server, Setting};
use crate::remark::RemarkKind;
use crate::script::{WrittenFile, check_hook};
use crate::yaml::Node;
use crate::{ImportError, settings};

/// The size of a ZooKeeper ensemble that the files only name.
const ASSUMED_ZOOKEEPERS: usize = 3;

/// Reads all resources that have a template for pods.
pub fn read(resources: &[Rc<Node>], inventory: &mut Inventory) -> Result<(), ImportError> {
    for resource in resources.iter().filter(|resource| kind(resource) != "ConfigMap") {
        let name = text(resource, "metadata.name")?.unwrap_or_default();
        let was_read = match at(resource, if kind(resource) == "Pod" { "spec" } else { "spec.template.spec" })
        {
            Some(pod) => Workload { resources, resource, name, pod, inventory }.read()?,
            None => false,
        };
        if !was_read {
            let subject = format!("{} {name}", kind(resource));
            inventory.remarks.harmless(
                &resource.location(),
                subject,
                "does not run Kafka, so it was omitted",
            );
        }
    }
    super::network::read(resources, inventory);
    let Some(first) = inventory.servers.first() else { return Err(no_cluster(resources)) };
    // One address is usually a Service in front of the whole ensemble.
    if let Some(connect) =
        first.setting("zookeeper.connect").filter(|it| inventory.zookeepers == 0 && !it.value.contains(','))
    {
        let reason =
            format!("ZooKeeper is not in the files, so it is taken to have {ASSUMED_ZOOKEEPERS} servers");
        inventory.remarks.difference(&connect.location, connect.written.clone(), reason);
        inventory.zookeepers = ASSUMED_ZOOKEEPERS;
    }
    Ok(())
}

fn no_cluster(resources: &[Rc<Node>]) -> ImportError {
    let mut containers =
        resources.iter().flat_map(|resource| list(resource, "spec.template.spec.containers"));
    if let Some(image) =
        containers.find_map(|it| Some(key(&it, "image")).filter(|image| image.value.contains("kafka")))
    {
        let message = format!(
            "the image {} is not known, and the files have no settings of a server for it",
            image.value
        );
        let help = "import the server.properties that it starts with, or read the running cluster with --bootstrap-server";
        return ImportError::new(image.location, message, help);
    }
    let kinds: BTreeSet<&str> = resources.iter().map(|resource| kind(resource)).collect();
    let found = if kinds.is_empty() { "none".to_owned() } else { Vec::from_iter(kinds).join(", ") };
    let message =
        format!("expected a resource of kind Kafka, or a StatefulSet that runs Kafka; found {found}");
    let help = "pass that file too, or read the running cluster with --bootstrap-server";
    ImportError::new(resources.first().map(|it| it.location()).unwrap_or_default(), message, help)
}

struct Workload<'a> {
    resources: &'a [Rc<Node>],
    resource: &'a Rc<Node>,
    name: &'a str,
    /// The `spec` of its pods.
    pod: &'a Rc<Node>,
    inventory: &'a mut Inventory,
}

impl Workload<'_> {
    /// Returns false if no container has to do with Kafka.
    fn read(&mut self) -> Result<bool, ImportError> {
        let replicas = number(self.resource, "spec.replicas", MAX_REPLICAS)?.unwrap_or(1) as usize;
        let first_server = self.inventory.servers.len();
        let mut is_relevant = false;
        for ordinal in 0..replicas {
            let name = format!("{}-{ordinal}", self.name);
            let mut files = BTreeMap::new();
            for container in list(self.pod, "initContainers") {
                self.read_container(&container, &name, true, &mut files)?;
            }
            for container in list(self.pod, "containers") {
                is_relevant |= self.read_container(&container, &name, false, &mut files)?;
            }
        }
        self.place_servers(first_server);
        Ok(is_relevant)
    }

    /// Init containers add to the files `on_volumes`, which are keyed by the volume and the path in it.
    fn read_container(
        &mut self,
        node: &Rc<Node>,
        pod_name: &str,
        is_init: bool,
        on_volumes: &mut BTreeMap<(String, String), WrittenFile>,
    ) -> Result<bool, ImportError> {
        let environment = Environment {
            resources: self.resources,
            pod: self.pod,
            container: node,
            pod_name,
            missing: None.into(),
        };
        let read_mounted = |path: &str| environment.read_mounted(path);
        for hook in ["startupProbe", "readinessProbe", "livenessProbe", "lifecycle.postStart"] {
            // The ConfigMap of an earlier probe may be missing, as its script may be unreadable.
            environment.missing.take();
            let command = list(node, &format!("{hook}.exec.command"));
            check_hook(&command, hook, &read_mounted, &mut self.inventory.remarks);
        }
        let image = text(node, "image")?.unwrap_or_default();
        let variables = match environment.variables() {
            Err(_) if !matches!(Image::from_name(image), Image::Kafka(_)) => Vec::new(),
            variables => variables?,
        };
        let (words, command) = environment.command(&variables);
        let image = Some((image, key(node, "image").location));
        let container =
            Container { image, variables: &variables, words: &words, command, read_mounted: &read_mounted };
        let visible = |((volume, path), file): (&(String, String), &WrittenFile)| {
            environment
                .paths_of(volume, path)
                .into_iter()
                .map(|path| (path, file.clone()))
                .collect::<Vec<_>>()
        };
        let files = on_volumes.iter().flat_map(visible).collect();
        match container.kind() {
            Image::ZooKeeper if !is_init => self.add_zookeeper(node),
            Image::Kafka(vendor) if !is_init => {
                let script = container.run(pod_name, files, self.inventory);
                if !container.only_runs_commands(&script) {
                    let (names, location) = (vec![pod_name.to_owned()], self.resource.location());
                    let mut server =
                        Server { names, service: Some(pod_name.to_owned()), location, ..Server::default() };
                    container.configure(vendor, &script, &mut server, self.inventory)?;
                    environment.missing.take().map_or(Ok(()), Err)?;
                    let is_certain = vendor != Vendor::Unknown && words.is_empty();
                    check_id(&server, &variables, is_certain, &mut self.inventory.remarks);
                    self.add_server(server, &environment)?;
                }
            }
            _ if is_init || container.changes_topics() => {
                let written = container.run(pod_name, files, self.inventory).files;
                on_volumes.extend(
                    written
                        .into_iter()
                        .filter_map(|(path, file)| Some((environment.volume_at(&path)?, file))),
                );
            }
            _ => return Ok(false),
        }
        environment.missing.take().map_or(Ok(true), Err)
    }

    fn add_zookeeper(&mut self, container: &Rc<Node>) {
        self.inventory.zookeepers += 1;
        self.inventory.keys.push((Item::Controllers, key(self.resource, "spec.replicas")));
        let has_claim = at(self.resource, "spec.volumeClaimTemplates").is_some();
        if !has_claim && !list(self.pod, "volumes").iter().any(is_persistent) {
            self.inventory.has_ephemeral_zookeeper = true;
            self.inventory
                .keys
                .push((Item::Storage, Setting::new("the volume for its data", "", &container.location())));
        }
    }

    fn add_server(&mut self, mut server: Server, environment: &Environment<'_>) -> Result<(), ImportError> {
        resolve_identity(&mut server, &mut self.inventory.remarks);
        self.check_settings(&server)?;
        for (Setting { value: name, location, .. }, may_decide) in environment.secrets() {
            // The id may be among its variables.
            server.cluster_id = None;
            let kind = if may_decide { RemarkKind::Difference } else { RemarkKind::Harmless };
            self.inventory.remarks.add(
                kind,
                &location,
                format!("the Secret {name}"),
                "its variables are not read".to_owned(),
            );
        }
        for dir in server.log_dirs() {
            let volume = environment
                .volume_at(&crate::files::join("/", &dir))
                .map(|(name, _)| environment.volume(&name));
            let place = match volume {
                None => Setting::new(&format!("the volume for {dir}"), "", &environment.container.location()),
                Some(Some(volume)) if !is_persistent(&volume) && !self.has_claim(&volume) => Setting::new(
                    &format!("the volume {}", key(&volume, "name").value),
                    "emptyDir",
                    &volume.location(),
                ),
                Some(_) => continue,
            };
            if dir.contains('$') {
                let reason = "known only at run time, so it is taken to be on a persistent volume";
                self.inventory.remarks.difference(&place.location, "the log directory", reason);
                continue;
            }
            server.is_ephemeral = true;
            self.inventory.keys.push((Item::Storage, place));
        }
        let roles = server.value("process.roles").unwrap_or("broker");
        self.inventory.add_count_key(roles, &key(self.resource, "spec.replicas"));
        self.inventory.servers.push(server);
        Ok(())
    }

    /// A claim template replaces a volume of the same name.
    fn has_claim(&self, volume: &Rc<Node>) -> bool {
        let claims = list(self.resource, "spec.volumeClaimTemplates");
        claims.iter().any(|claim| key(claim, "metadata.name").value == key(volume, "name").value)
    }

    /// Refuses a server whose settings are not all known.
    fn check_settings(&self, server: &Server) -> Result<(), ImportError> {
        let help =
            "write the value into a copy of the file, or read the running cluster with --bootstrap-server";
        let is_unknown = |setting: &&Setting| setting.is_unresolved() && settings::is_needed(setting, server);
        if let Some(Setting { written, value, location, .. }) =
            server.effective_settings().into_iter().find(is_unknown)
        {
            return Err(ImportError::new(
                location.clone(),
                format!("{written} cannot be resolved: {value}"),
                help,
            ));
        }
        let has_mode =
            ["process.roles", "zookeeper.connect"].iter().any(|name| server.setting(name).is_some());
        if !has_mode && number(self.resource, "spec.replicas", MAX_REPLICAS)? > Some(1) {
            let message = format!(
                "neither process.roles nor zookeeper.connect of {} can be resolved; its image or a script may set them",
                self.name
            );
            return Err(ImportError::new(server.location.clone(), message, help));
        }
        Ok(())
    }

    /// Gives the servers from index `first` on their zones, and their racks if a script looks those up.
    fn place_servers(&mut self, first: usize) {
        let Some(server) = self.inventory.servers.get(first) else { return };
        let computed_rack = server.setting("broker.rack").filter(|rack| rack.is_unresolved()).cloned();
        let mut zones = pinned_zones(Some(self.pod), &ZONE_LABELS, self.inventory);
        if let Some(rack) = computed_rack.as_ref().filter(|_| zones.is_empty()) {
            zones = assumed_zones(&rack.location, &rack.written, self.inventory);
        }
        for index in first..self.inventory.servers.len() {
            let (earlier, rest) = self.inventory.servers.split_at_mut(index);
            let server = &mut rest[0];
            server.zone = next_zone(&zones, server.value("process.roles"), earlier);
            server.spread_constraint = spread_constraint(Some(self.pod), &ZONE_LABELS);
            let rack = computed_rack.clone().zip(server.zone.clone());
            server.settings.extend(rack.map(|(rack, value)| Setting { value, ..rack }));
        }
    }
}

fn is_persistent(volume: &Rc<Node>) -> bool {
    let ends_with_pod = ["emptyDir", "ephemeral", "configMap", "secret", "projected", "downwardAPI"];
    ends_with_pod.iter().all(|kind| volume.field(kind).is_none())
}
