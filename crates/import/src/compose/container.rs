//! Decides what a service's containers are to Kafka, and adds their servers and topics to the inventory.

use super::load::Definition;
use super::service::{Details, MountSource, Role, Service};
use crate::files::{self, Files};
use crate::image::{self, Image, Startup, Vendor};
use crate::model::{Inventory, Server};
use crate::script::{Reader, Script};
use crate::variables::Variables;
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
        let location = self.definition.node.location();
        let Service { name, image, .. } = self.details.service.clone();
        self.details.service.role = match self.image() {
            Image::ZooKeeper => {
                self.inventory.zookeepers += 1;
                self.inventory.remarks.add(
                    &location,
                    name,
                    "KRaft controllers replace ZooKeeper since Kafka 4.0",
                );
                Role::ZooKeeper
            }
            Image::Kafka(vendor) => self.kafka(vendor)?,
            Image::Other => {
                let subject = format!("{name} ({})", image.as_deref().unwrap_or("a service"));
                self.inventory.remarks.add(&location, subject, "not part of Kafka itself, so it was omitted");
                Role::Other
            }
        };
        Ok(self.details.service)
    }

    /// Classifies the image by its name. One that is built, or has another name, is Kafka's if it has a server's variables.
    fn image(&self) -> Image {
        let is_old = self
            .has_variable(|name| name == "KAFKA_ZOOKEEPER_CONNECT" || name == "KAFKA_ADVERTISED_HOST_NAME");
        let starts_kafka = self.details.words.iter().any(|word| word.contains("kafka-server-start"));
        match self.details.service.image.as_deref().map(Image::from_name) {
            Some(Image::Other) | None if starts_kafka || self.has_server_variables() => {
                Image::Kafka(Vendor::Unknown)
            }
            None if is_old => Image::Kafka(Vendor::Unknown),
            known => known.unwrap_or(Image::Other),
        }
    }

    fn has_variable(&self, matches: impl Fn(&str) -> bool) -> bool {
        self.details.variables.iter().any(|variable| matches(&variable.name))
    }

    fn has_server_variables(&self) -> bool {
        // Containers that only run tools often have these variables, with a value such as "ignored".
        let is_id = |variable: &image::Variable| {
            variable.name == "KAFKA_BROKER_ID" && variable.value.parse::<i32>().is_ok()
        };
        let is_listener_or_role = |name: &str| {
            name.starts_with("KAFKA_")
                && (name.ends_with("_ADVERTISED_LISTENERS") || name.ends_with("_PROCESS_ROLES"))
        };
        self.has_variable(is_listener_or_role) || self.details.variables.iter().any(is_id)
    }

    /// Reads a container with a Kafka image: a server, unless it only runs Kafka's tools.
    fn kafka(&mut self, vendor: Vendor) -> Result<Role, ImportError> {
        let node = &self.definition.node;
        let command =
            ["command", "entrypoint"].iter().find_map(|key| node.field(key)).unwrap_or(node).location();
        let service = self.details.service.clone();
        let read_mounted = |path: &str| read_mounted(&service, self.files, path);
        let variables = Variables(service.environment.iter().cloned().collect());
        let script =
            Reader::new(variables, command.clone(), &read_mounted, self.inventory).run(&self.details.words);
        if self.only_runs_commands(&script) {
            let reason = match script.has_unread_script {
                true => "only runs commands",
                false => "only runs commands; the topics that it creates exist from the start",
            };
            self.inventory.remarks.add(&node.location(), service.name, reason);
            return Ok(Role::Tools);
        }
        let mut server =
            Server { location: node.location(), service: Some(service.name.clone()), ..Server::default() };
        server.names.push(service.name.clone());
        for name in [&service.container_name, &service.hostname].into_iter().flatten() {
            server.names.extend((!server.names.contains(name)).then(|| name.clone()));
        }
        server.ports = service.ports.clone();
        let startup = Startup {
            vendor,
            variables: &self.details.variables,
            script: &script,
            command,
            read_mounted: &read_mounted,
        };
        startup.configure(&mut server, self.inventory)?;
        self.remark_on_keys(&server);
        self.add_replicas(server);
        Ok(Role::Kafka)
    }

    fn only_runs_commands(&self, script: &Script) -> bool {
        let all = self.details.words.join(" ");
        let starts = script.starts_server || script.runs_image_script || all == "start";
        let runs_tools = all.contains("kafka-") || all.contains("sleep") || all.contains("cub ");
        !all.is_empty() && !starts && (runs_tools || !self.has_server_variables())
    }

    fn remark_on_keys(&mut self, server: &Server) {
        let remarks = &mut self.inventory.remarks;
        for entry in self.definition.node.entries() {
            let location = Location::line(&entry.node.origin.file, entry.line);
            if let Some(reason) = drop_reason(&entry.key) {
                remarks.add(&location, entry.key.clone(), reason);
            }
            for part in
                entry.node.entries().iter().filter(|part| entry.key == "deploy" && part.key != "replicas")
            {
                let location = Location::line(&part.node.origin.file, part.line);
                remarks.add(&location, format!("deploy.{}", part.key), "applies only to Docker");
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
                true => remarks.add(
                    &location,
                    mount.target.clone(),
                    "the server does not read its settings from here",
                ),
                false => remarks.add(&location, "volumes", "each node has its own simulated disk"),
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

/// Returns the name and the text of the file that is mounted at a path of the container, or why it cannot be read.
fn read_mounted(
    service: &Service,
    files: &dyn Files,
    path: &str,
) -> Option<(String, Result<String, String>)> {
    let mounts =
        service.mounts.iter().filter_map(|mount| Some((mount, files::relative_to(path, &mount.target)?)));
    let (mount, rest) = mounts.max_by_key(|(mount, _)| mount.target.len())?;
    match &mount.source {
        MountSource::Content(text) if rest.is_empty() => Some((path.to_owned(), Ok(text.clone()))),
        MountSource::Path(source) => {
            let name = files::join(source, rest);
            let text = files.read_mounted(&name);
            // A mounted directory need not contain the file.
            (rest.is_empty() || text.is_ok()).then_some((name, text))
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
