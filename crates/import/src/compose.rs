//! Compose services: finding the Kafka servers among them, and their settings.

use std::rc::Rc;

use super::image::{Image, Variable};
use super::model::{Inventory, Server, Setting};
use super::script::{self, Reader};
use super::variables::Variables;
use super::yaml::{self, Entry, Node, Value};
use super::{ImportError, Location, Source};

/// Maximum `scale` or `replicas` of a service; more would not fit on one machine.
const MAX_REPLICAS: usize = 100;

const MERGE_HELP: &str =
    "`docker compose config > whole.yml` writes everything into one file: import that one";

/// A service, merged from all files that define it.
struct Service {
    name: String,
    file: String,
    node: Rc<Node>,
}

/// Reads the services of all files. As in Docker, later definitions of a service override earlier ones.
pub fn services(
    sources: &[Source<'_>],
    others: &[Source<'_>],
    variables: &Variables,
    inventory: &mut Inventory,
) -> Result<(), ImportError> {
    let mut services: Vec<Service> = Vec::new();
    let mut missing = Vec::new();
    for source in sources {
        let (root, more) = yaml::parse(source)?;
        if let Some(line) = more {
            inventory.remarks.add(
                &Location::line(source.name, line),
                "a second document",
                "only the first one is read",
            );
        }
        for entry in service_entries(source, &root)? {
            let node = match resolve_extends(source, others, &root, entry, 0) {
                Ok(node) => node,
                // Another service may define the cluster, so this one is only reported as missing.
                Err(error) if extends_other_file(entry) => {
                    missing.push((entry.key.clone(), error));
                    continue;
                }
                Err(error) => return Err(error),
            };
            match services.iter_mut().find(|s| s.name == entry.key) {
                Some(known) => known.node = merge_service(&known.node, &node),
                None => {
                    services.push(Service { name: entry.key.clone(), file: source.name.to_owned(), node })
                }
            }
        }
        for entry in root.entries() {
            if matches!(entry.key.as_str(), "networks" | "volumes" | "secrets" | "configs") {
                let location = Location::line(source.name, entry.line);
                inventory.remarks.add(
                    &location,
                    entry.key.clone(),
                    drop_reason(&entry.key)
                        .expect("networks, volumes, secrets and configs all have a drop reason"),
                );
            }
        }
    }
    for service in &services {
        ServiceReader { service, others, variables, inventory }.read()?;
    }
    for (name, error) in missing {
        if inventory.servers.is_empty() {
            return Err(error);
        }
        let reason = "extends a service in another file, which was not read; merge the files with `docker compose config > whole.yml`";
        inventory.remarks.add(&error.location, name, reason);
    }
    Ok(())
}

/// Returns the file names in a node: a string, a list of strings, or maps with a `path`.
fn paths(node: &Rc<Node>) -> Vec<(String, usize)> {
    let path = |item: &Rc<Node>| {
        let text = item.text().or_else(|| item.field("path")?.text())?;
        Some((text.to_owned(), item.line))
    };
    match &node.value {
        Value::List(items) => items.iter().filter_map(path).collect(),
        _ => path(node).into_iter().collect(),
    }
}

/// Returns the files that the services refer to.
pub fn referenced_files(source: &Source<'_>) -> Vec<String> {
    let Ok((root, _)) = yaml::parse(source) else { return Vec::new() };
    let services = service_entries(source, &root).unwrap_or_default();
    let service_files = |entry: &Entry| {
        let variables = entry.node.field("env_file").map_or(Vec::new(), paths);
        let base = entry.node.field("extends").and_then(|extends| extends.field("file")).map(paths);
        variables.into_iter().chain(base.unwrap_or_default()).map(|(path, _)| path).collect::<Vec<_>>()
    };
    services.iter().flat_map(service_files).collect()
}

/// Returns true if a service extends one in another file.
fn extends_other_file(entry: &Entry) -> bool {
    entry.node.field("extends").is_some_and(|extends| extends.field("file").is_some())
}

/// Returns the services of a file. In the legacy compose format they are at the top level.
fn service_entries<'a>(source: &Source<'_>, root: &'a Node) -> Result<&'a [Entry], ImportError> {
    let fail = |line: usize, reason: &str, help: &str| {
        Err(ImportError::new(Location::line(source.name, line), reason, help))
    };
    if let Some(entry) = root.entries().iter().find(|entry| entry.key == "include") {
        return fail(entry.line, "this file includes others, and only this one was read", MERGE_HELP);
    }
    if let Some(services) = root.field("services") {
        return Ok(services.entries());
    }
    if let Some(kind) = root.field("kind").filter(|_| root.field("apiVersion").is_some()) {
        let help = "expected a docker-compose.yml, or server.properties files";
        return fail(kind.line, "this file is for Kubernetes", help);
    }
    let is_service = |entry: &Entry| entry.node.field("image").or(entry.node.field("build")).is_some();
    if root.entries().iter().any(is_service) {
        return Ok(root.entries());
    }
    // With `docker compose -f common.yml -f kafka.yml`, the first file may define only networks.
    let is_auxiliary = |entry: &Entry| {
        ["version", "name", "networks", "volumes", "secrets", "configs"].contains(&entry.key.as_str())
            || entry.key.starts_with("x-")
    };
    if !root.entries().is_empty() && root.entries().iter().all(is_auxiliary) {
        return Ok(&[]);
    }
    let help = "expected a docker-compose.yml with \"services\", or server.properties files";
    fail(0, "no services found", help)
}

/// Resolves the `extends` of a service.
fn resolve_extends(
    source: &Source<'_>,
    others: &[Source<'_>],
    root: &Node,
    entry: &Entry,
    depth: usize,
) -> Result<Rc<Node>, ImportError> {
    let Some(extends) = entry.node.field("extends") else { return Ok(entry.node.clone()) };
    let fail = |reason: String, help: &str| {
        Err(ImportError::new(Location::line(source.name, extends.line), reason, help))
    };
    let name = extends.text().or_else(|| extends.field("service")?.text()).unwrap_or_default();
    if let Some(file) = extends.field("file") {
        let Some(other) = others.iter().find(|other| Some(other.name) == file.text()) else {
            return fail(
                "this service extends one of another file, which was not read".to_owned(),
                MERGE_HELP,
            );
        };
        let (root, _) = yaml::parse(other)?;
        return match service_entries(other, &root)?.iter().find(|entry| entry.key == name) {
            Some(base) if depth < 16 => {
                Ok(merge_service(&resolve_extends(other, others, &root, base, depth + 1)?, &entry.node))
            }
            Some(_) => fail("circular `extends` between services".to_owned(), "remove one `extends`"),
            None => fail(
                format!("there is no service \"{name}\" in {}", other.name),
                "name a service of that file",
            ),
        };
    }
    let base = service_entries(source, root)?.iter().find(|entry| entry.key == name);
    match base {
        Some(base) if depth < 16 => {
            Ok(merge_service(&resolve_extends(source, others, root, base, depth + 1)?, &entry.node))
        }
        Some(_) => fail("circular `extends` between services".to_owned(), "remove one `extends`"),
        None => fail(format!("there is no service \"{name}\" to extend"), "name a service of this file"),
    }
}

/// Merges one service definition over another: `environment` is merged in either of its forms, and every
/// other key is replaced.
fn merge_service(base: &Rc<Node>, top: &Rc<Node>) -> Rc<Node> {
    let mut entries = base.entries().to_vec();
    for entry in top.entries() {
        let Some(known) = entries.iter_mut().find(|known| known.key == entry.key) else {
            entries.push(entry.clone());
            continue;
        };
        let merged = match entry.key.as_str() {
            "environment" => {
                let lines = environment(&known.node).into_iter().chain(environment(&entry.node));
                let items = lines.map(|(name, value, line)| {
                    let text = value.map_or(name.clone(), |value| format!("{name}={value}"));
                    Rc::new(Node { line, value: Value::Text(text) })
                });
                Rc::new(Node { line: entry.line, value: Value::List(items.collect()) })
            }
            _ => entry.node.clone(),
        };
        *known = Entry { node: merged, ..entry.clone() };
    }
    Rc::new(Node { line: top.line, value: Value::Map(entries) })
}

/// Parses variables given as a map or a list. A value of `None` is inherited from the environment that starts
/// Docker.
fn environment(node: &Rc<Node>) -> Vec<(String, Option<String>, usize)> {
    let from_entry = |entry: &Entry| (entry.key.clone(), entry.node.text().map(str::to_owned), entry.line);
    let from_item = |item: Rc<Node>| {
        let text = item.text()?;
        Some(match text.split_once('=') {
            Some((name, value)) => (name.to_owned(), Some(value.to_owned()), item.line),
            None => (text.to_owned(), None, item.line),
        })
    };
    match &node.value {
        Value::Map(entries) => entries.iter().map(from_entry).collect(),
        _ => node.items().into_iter().filter_map(from_item).collect(),
    }
}

/// Returns the reason why a key of a service is dropped; `None` if it is imported.
fn drop_reason(key: &str) -> Option<&'static str> {
    Some(match key {
        "image" | "environment" | "command" | "entrypoint" | "ports" | "container_name" | "hostname"
        | "extends" | "scale" | "deploy" | "env_file" => return None,
        "volumes" | "volumes_from" | "tmpfs" => "each node has its own simulated disk",
        "networks" | "network_mode" | "links" | "expose" | "dns" | "extra_hosts" | "external_links" => {
            "all nodes share one network; steps such as \"cut\" and \"link\" change it"
        }
        "depends_on" => "the whole cluster starts before any client or step",
        "restart" | "healthcheck" => "nodes do not restart automatically; use a step to start them",
        "build" => "treated as a standard Kafka image because of its variables",
        "profiles" => "the servers of all profiles were imported; remove those that your lab does not start",
        _ => "applies only to Docker",
    })
}

/// Reader of one service.
struct ServiceReader<'a> {
    service: &'a Service,
    others: &'a [Source<'a>],
    variables: &'a Variables,
    inventory: &'a mut Inventory,
}

impl ServiceReader<'_> {
    fn location(&self, line: usize) -> Location {
        Location::line(&self.service.file, line)
    }

    /// Interpolates the variables in a text, with a remark for each unset one.
    fn interpolated(&mut self, text: &str, line: usize) -> String {
        let interpolated = self.variables.interpolate(text);
        for name in interpolated.missing {
            let reason = "not set, so it was replaced with an empty string; set it in a .env file";
            self.inventory.remarks.add(&self.location(line), format!("${{{name}}}"), reason);
        }
        interpolated.text
    }

    fn text(&mut self, key: &str) -> Option<String> {
        let node = self.service.node.field(key)?.clone();
        Some(self.interpolated(node.text()?, node.line))
    }

    /// Returns the variables of `env_file`, with the line that names the file. Later files override earlier
    /// ones.
    fn env_file_variables(&mut self) -> Vec<(String, String, usize)> {
        let mut all = Variables::default();
        let mut env_file_line = 0;
        for (path, line) in self.service.node.field("env_file").map_or(Vec::new(), paths) {
            env_file_line = line;
            match self.others.iter().find(|other| other.name == path) {
                Some(other) => all.read(other.text),
                None => {
                    let reason = "this file was not read; inline its variables with `docker compose config > whole.yml`";
                    self.inventory.remarks.add(&self.location(line), path, reason);
                }
            }
        }
        all.0.into_iter().map(|(name, value)| (name, value, env_file_line)).collect()
    }

    /// Returns the words of `entrypoint` and `command`.
    fn words(&mut self) -> Vec<String> {
        let mut words = Vec::new();
        for key in ["entrypoint", "command"] {
            let Some(node) = self.service.node.field(key).cloned() else { continue };
            match &node.value {
                Value::Text(text) => {
                    let text = self.interpolated(text, node.line);
                    words.extend(shlex::split(&text).unwrap_or_else(|| vec![text]));
                }
                _ => {
                    for item in node.items() {
                        words.push(self.interpolated(item.text().unwrap_or_default(), item.line));
                    }
                }
            }
        }
        words
    }

    fn read(&mut self) -> Result<(), ImportError> {
        let image = self.text("image").unwrap_or_default();
        let mut variables = self.env_file_variables();
        for (name, value, line) in self.service.node.field("environment").map_or(Vec::new(), environment) {
            match value.or_else(|| self.variables.0.get(&name).cloned()) {
                Some(value) => {
                    // The service's own `environment` overrides its `env_file`.
                    variables.retain(|(known, ..)| *known != name);
                    variables.push((name, self.interpolated(&value, line), line));
                }
                None => {
                    let reason = "has no value; set it in a .env file";
                    self.inventory.remarks.add(&self.location(line), name, reason);
                }
            }
        }
        let words = self.words();
        let is_server = variables.iter().any(|(name, ..)| {
            name.ends_with("_ADVERTISED_LISTENERS")
                || name.ends_with("_PROCESS_ROLES")
                || name == "KAFKA_BROKER_ID"
        });
        let has = |known: &str| variables.iter().any(|(name, ..)| name == known);
        let is_old = has("KAFKA_ZOOKEEPER_CONNECT") || has("KAFKA_ADVERTISED_HOST_NAME");
        let own_build =
            image.is_empty() && self.service.node.field("build").is_some() && (is_server || is_old);
        match Image::from_name(&image) {
            Image::ZooKeeper => {
                self.inventory.zookeepers += 1;
                let reason = "KRaft controllers replace ZooKeeper since Kafka 4.0";
                self.inventory.remarks.add(
                    &self.location(self.service.node.line),
                    self.service.name.clone(),
                    reason,
                );
            }
            Image::Kafka => self.kafka(&variables, &words, is_server)?,
            Image::Other if own_build => self.kafka(&variables, &words, is_server)?,
            Image::Other => {
                let subject = if image.is_empty() { "a service".to_owned() } else { image };
                let reason = "not part of Kafka itself, so it was omitted";
                let subject = format!("{} ({subject})", self.service.name);
                self.inventory.remarks.add(&self.location(self.service.node.line), subject, reason);
            }
        }
        Ok(())
    }

    /// Reads a container with a Kafka image: a server, unless it only runs Kafka's tools.
    fn kafka(
        &mut self,
        variables: &[(String, String, usize)],
        words: &[String],
        is_server: bool,
    ) -> Result<(), ImportError> {
        let line = ["command", "entrypoint"].iter().find_map(|key| self.service.node.field(key));
        let location = self.location(line.map_or(self.service.node.line, |node| node.line));
        let mut shell = Variables::default();
        shell.0.extend(variables.iter().map(|(name, value, _)| (name.clone(), value.clone())));
        let mut reader = Reader::new(shell, location.clone(), self.inventory);
        reader.words(words, 0);
        let (overrides, has_unread_script) = (reader.overrides, reader.has_unread_script);
        let all = words.join(" ");
        let starts = ["kafka-server-start", "docker/run", "kafka/run", "start-kafka", "docker/launch"];
        let starts = starts.iter().any(|word| all.contains(word));
        let tools = all.contains("kafka-") || all.contains("sleep") || all.contains("cub ");
        if !words.is_empty() && !starts && (tools || !is_server) {
            let subject = self.service.name.clone();
            let reason = match has_unread_script {
                true => "only runs commands",
                false => "only runs commands; the topics that it creates exist from the start",
            };
            self.inventory.remarks.add(&self.location(self.service.node.line), subject, reason);
            return Ok(());
        }
        self.server(variables, overrides, &location)
    }

    fn server(
        &mut self,
        variables: &[(String, String, usize)],
        overrides: Vec<(String, String)>,
        command: &Location,
    ) -> Result<(), ImportError> {
        let mut server = Server { location: self.location(self.service.node.line), ..Server::default() };
        server.names.push(self.service.name.clone());
        for key in ["container_name", "hostname"] {
            server.names.extend(self.text(key).filter(|name| !server.names.contains(name)));
        }
        for (name, value, line) in variables {
            let location = self.location(*line);
            match Variable::from_name(name) {
                Variable::Topics => script::parse_topic_list(value, &location, self.inventory),
                Variable::Dropped(reason) => self.inventory.remarks.add(&location, name.clone(), reason),
                Variable::Setting(setting) => server.settings.push(Setting {
                    name: setting,
                    value: value.clone(),
                    written: name.clone(),
                    location,
                }),
            }
        }
        server.settings.extend(overrides.into_iter().map(|(name, value)| Setting {
            written: format!("--override {name}"),
            name,
            value,
            location: command.clone(),
        }));
        for entry in self.service.node.entries() {
            if let Some(reason) = drop_reason(&entry.key) {
                self.inventory.remarks.add(&self.location(entry.line), entry.key.clone(), reason);
            }
            for part in entry.node.entries().iter().filter(|p| entry.key == "deploy" && p.key != "replicas") {
                let subject = format!("deploy.{}", part.key);
                self.inventory.remarks.add(&self.location(part.line), subject, "applies only to Docker");
            }
        }
        self.ports(&mut server);
        let count = self.replicas()?;
        for number in 1..=count {
            let mut one = server.clone();
            if count > 1 {
                one.names = vec![format!("{}-{number}", self.service.name)];
                one.ports.clear();
            }
            self.inventory.servers.push(one);
        }
        Ok(())
    }

    /// Reads ports such as `"9092:9092"`, `127.0.0.1:29092:9092`, or the long form with `published` and
    /// `target`.
    fn ports(&mut self, server: &mut Server) {
        for item in self.service.node.field("ports").map_or(Vec::new(), Node::items) {
            let text = match &item.value {
                Value::Text(text) => self.interpolated(text, item.line),
                _ => ["published", "target"]
                    .map(|k| item.field(k).and_then(|n| n.text()).unwrap_or(""))
                    .join(":"),
            };
            let mut parts = text.split('/').next().unwrap_or_default().rsplit(':');
            let mut number = || parts.next().and_then(|part| part.trim().parse().ok());
            if let (Some(container_port), Some(host_port)) = (number(), number()) {
                server.ports.push((host_port, container_port));
            }
        }
    }

    /// Returns the number of containers of the service.
    fn replicas(&mut self) -> Result<usize, ImportError> {
        let node = &self.service.node;
        let given = node.field("scale").or_else(|| node.field("deploy")?.field("replicas")).cloned();
        let Some(given) = given else { return Ok(1) };
        let text = self.interpolated(given.text().unwrap_or_default(), given.line);
        match text.trim().parse() {
            Ok(count) if count <= MAX_REPLICAS => Ok(count),
            _ => Err(ImportError::new(
                self.location(given.line),
                format!("found \"{text}\", expected a number of containers from 0 to {MAX_REPLICAS}"),
                "give the number of containers",
            )),
        }
    }
}
