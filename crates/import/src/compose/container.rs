//! Decides what a service's containers are to Kafka, and adds their servers and topics to the inventory.

use scenario::origin::Item;

use super::load::Definition;
use super::service::{Details, Mount, MountSource, Role, Service};
use crate::files::{self, Files};
use crate::image::{self, Image, Vendor};
use crate::location::Passage;
use crate::model::{Inventory, Server, Setting, ZOOKEEPER_COUNT, ZOOKEEPER_REASON};
use crate::script::check_hook;
use crate::yaml::Node;
use crate::{ImportError, Location};

pub struct Container<'a> {
    pub definition: &'a Definition,
    pub details: Details,
    pub files: &'a dyn Files,
    pub inventory: &'a mut Inventory,
}

impl Container<'_> {
    /// Returns the service with its role.
    pub fn read(mut self) -> Result<Service, ImportError> {
        let (node, files) = (&self.definition.node, self.files);
        let Details { service, variables, words, .. } = self.details.clone();
        let whole_file = Passage::whole_file(&node.origin.file, &node.origin.text);
        let read_mounted = |path: &str| read_mounted(&service, files, &whole_file, path);
        let container = image::Container {
            image: service.image.as_deref().zip(node.field("image").map(|image| image.location())),
            variables: &variables,
            words: &words,
            command: ["command", "entrypoint"]
                .iter()
                .find_map(|key| node.field(key))
                .unwrap_or(node)
                .passage(),
            read_mounted: &read_mounted,
        };
        let remarks = &mut self.inventory.remarks;
        let hooks = node.field("post_start").map_or(Vec::new(), Node::items);
        let commands = hooks.iter().filter_map(|hook| hook.field("command"));
        for command in commands.chain(node.field("healthcheck").and_then(|check| check.field("test"))) {
            check_hook(&command.items(), &service.name, &read_mounted, remarks);
        }
        let role = match container.kind() {
            Image::ZooKeeper => {
                self.inventory.zookeepers += self.details.replicas;
                self.inventory
                    .keys
                    .push((Item::Controllers, Setting::new(ZOOKEEPER_COUNT, "", &node.location())));
                remarks.harmless(&node.location(), &service.name, ZOOKEEPER_REASON);
                Role::ZooKeeper
            }
            Image::Kafka(vendor) => self.kafka(&container, vendor)?,
            Image::Other => {
                let subject =
                    format!("{} ({})", service.name, service.image.as_deref().unwrap_or("a service"));
                remarks.harmless(&node.location(), subject, "not part of Kafka itself, so it was omitted");
                if container.changes_topics() {
                    container.run(&service.name, Default::default(), self.inventory);
                }
                Role::Other
            }
        };
        Ok(Service { role, ..self.details.service })
    }

    /// Reads a container with a Kafka image: a server, unless it only runs Kafka's tools.
    fn kafka(&mut self, container: &image::Container<'_>, vendor: Vendor) -> Result<Role, ImportError> {
        let (location, service) = (self.definition.node.location(), self.details.service.clone());
        let script = container.run(
            service.hostname.as_ref().unwrap_or(&service.name),
            Default::default(),
            self.inventory,
        );
        if container.only_runs_commands(&script) {
            let reason = match script.has_unread_script {
                true => "only runs commands",
                false => "only runs commands; the topics that it creates exist from the start",
            };
            self.inventory.remarks.harmless(&location, service.name, reason);
            return Ok(Role::Tools);
        }
        let mut server = Server { location, service: Some(service.name.clone()), ..Server::default() };
        server.names.push(service.name.clone());
        for name in [&service.container_name, &service.hostname].into_iter().flatten() {
            server.names.extend((!server.names.contains(name)).then(|| name.clone()));
        }
        server.ports = service.ports.clone();
        container.configure(vendor, &script, &mut server, self.inventory)?;
        self.drop_unresolved(&mut server);
        self.place_logs(vendor, &mut server);
        self.remark_on_keys(&server);
        self.add_replicas(server);
        Ok(Role::Kafka)
    }

    /// Removes the attributes of a node that a script computes. The scenario's parser rejects such values of settings.
    fn drop_unresolved(&mut self, server: &mut Server) {
        for name in ["broker.rack", "process.roles"] {
            if let Some(setting) = server.setting(name).filter(|setting| setting.is_unresolved()) {
                let reason = "known only at run time, so it was left out";
                self.inventory.remarks.difference(&setting.location, &setting.written, reason);
                server.settings.retain(|setting| setting.name != name);
            }
        }
    }

    /// Finds out whether a server's first log directory is in memory, and which volume has it.
    fn place_logs(&mut self, vendor: Vendor, server: &mut Server) {
        let (node, dir) = (&self.definition.node, files::join("/", &server.log_dirs()[0]));
        let items = |key: &str| node.field(key).map_or(Vec::new(), Node::items);
        let long = items("volumes")
            .into_iter()
            .filter(|item| item.field("type").is_some_and(|it| it.text() == Some("tmpfs")));
        let mut in_memory =
            items("tmpfs").into_iter().chain(long.filter_map(|item| item.field("target").cloned()));
        let has_dir = |target: &str| files::relative_to(&dir, &files::join("/", target)).is_some();
        if let Some(mount) =
            in_memory.find(|it| it.text().and_then(|text| text.split(':').next()).is_some_and(has_dir))
        {
            server.is_ephemeral = true;
            self.inventory
                .keys
                .push((Item::Storage, Setting::new(&format!("the volume for {dir}"), "", &mount.location())));
        }
        let mounts = self.details.service.mounts.iter().filter(|mount| has_dir(&mount.target));
        let mount = mounts.max_by_key(|mount| mount.target.len());
        // Wurstmeister's image gives each container a directory of its own.
        if let Some(Mount { source: MountSource::Volume(source) | MountSource::Path(source), target }) = mount
            && (vendor != Vendor::Wurstmeister || server.value("log.dirs").is_some())
            && !dir.contains('$')
        {
            server.log_volume =
                Some(files::join(source, files::relative_to(&dir, target).unwrap_or_default()));
        }
    }

    fn remark_on_keys(&mut self, server: &Server) {
        let remarks = &mut self.inventory.remarks;
        for entry in self.definition.node.entries() {
            let location = Location::line(&entry.node.origin.file, entry.line);
            match drop_reason(&entry.key) {
                Some(reason) if entry.key == "build" => remarks.difference(&location, "build", reason),
                Some(reason) => remarks.harmless(&location, entry.key.clone(), reason),
                None => {}
            }
            for part in
                entry.node.entries().iter().filter(|part| entry.key == "deploy" && part.key != "replicas")
            {
                let location = Location::line(&part.node.origin.file, part.line);
                remarks.harmless(&location, format!("deploy.{}", part.key), "applies only to Docker");
            }
        }
        let location =
            self.definition.node.field("volumes").map_or(server.location.clone(), |node| node.location());
        for mount in &self.details.service.mounts {
            let is_read = |path: &String| files::relative_to(path, &mount.target).is_some();
            if server.mounted_files.iter().any(is_read) {
                continue;
            }
            let is_config = mount.target.ends_with(".properties") || mount.target.ends_with("/config");
            match is_config {
                true => remarks.harmless(
                    &location,
                    mount.target.clone(),
                    "the server does not read its settings from here",
                ),
                false => remarks.harmless(&location, "volumes", "each node has its own simulated disk"),
            }
        }
    }

    fn add_replicas(&mut self, server: Server) {
        let count = self.details.replicas;
        if count == 1 {
            return self.inventory.servers.push(server);
        }
        for number in 1..=count {
            let names = vec![format!("{}-{number}", self.details.service.name)];
            self.inventory.servers.push(Server { names, ports: Vec::new(), ..server.clone() });
        }
    }
}

/// Returns the place and the text of the file that is mounted at a path of the container, or why it cannot be read.
fn read_mounted(
    service: &Service,
    files: &dyn Files,
    compose_file: &Passage,
    path: &str,
) -> Option<(Passage, Result<String, String>)> {
    let mounts =
        service.mounts.iter().filter_map(|mount| Some((mount, files::relative_to(path, &mount.target)?)));
    let (mount, rest) = mounts.max_by_key(|(mount, _)| mount.target.len())?;
    match &mount.source {
        MountSource::Content(text) if rest.is_empty() => Some((compose_file.clone(), Ok(text.clone()))),
        MountSource::Path(source) => {
            let name = files::join(source, rest);
            let text = files.read_mounted(&name);
            // A mounted directory need not contain the file.
            let passage =
                Passage::whole_file(&files.display_name(&name), text.as_deref().unwrap_or_default());
            (rest.is_empty() || text.is_ok()).then_some((passage, text))
        }
        _ => None,
    }
}

/// Returns the reason why a key of a service is dropped; `None` if it is imported.
fn drop_reason(key: &str) -> Option<&'static str> {
    Some(match key {
        "image" | "environment" | "command" | "entrypoint" | "ports" | "container_name" | "hostname"
        | "extends" | "scale" | "deploy" | "env_file" | "volumes" | "configs" | "profiles" => return None,
        "volumes_from" | "tmpfs" => "each node has its own simulated disk",
        "networks" | "network_mode" | "links" | "expose" | "dns" | "extra_hosts" | "external_links" => {
            "all nodes share one network; steps such as \"cut\" and \"link\" change it"
        }
        "depends_on" => "the whole cluster starts before any client or step",
        "restart" | "healthcheck" => "nodes do not restart automatically; use a step to start them",
        "build" => "the Dockerfile is not read",
        _ => "applies only to Docker",
    })
}
