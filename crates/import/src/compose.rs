//! Compose services: finding the Kafka servers among them, and their settings.

use std::rc::Rc;

use super::image::{Image, Variable};
use super::model::{Found, Server, Setting};
use super::script::{self, Reader};
use super::variables::Variables;
use super::yaml::{self, Entry, Node, Value};
use super::{Place, Refused, Source};

/// Maximum `scale` or `replicas` of a service; more would not fit on one machine.
const MOST_REPLICAS: usize = 100;

const WHOLE: &str = "`docker compose config > whole.yml` writes everything into one file: import that one";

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
    found: &mut Found,
) -> Result<(), Refused> {
    let mut services: Vec<Service> = Vec::new();
    let mut missing = Vec::new();
    for source in sources {
        let (root, more) = yaml::parse(source)?;
        if let Some(line) = more {
            found.remarks.add(
                &Place::line(source.name, line),
                "a second document",
                "only the first one is read",
            );
        }
        for entry in service_entries(source, &root)? {
            let node = match extended(source, others, &root, entry, 0) {
                Ok(node) => node,
                // Another service may define the cluster, so this one is only reported as missing.
                Err(refused) if is_elsewhere(entry) => {
                    missing.push((entry.key.clone(), refused));
                    continue;
                }
                Err(refused) => return Err(refused),
            };
            match services.iter_mut().find(|s| s.name == entry.key) {
                Some(known) => known.node = over(&known.node, &node),
                None => {
                    services.push(Service { name: entry.key.clone(), file: source.name.to_owned(), node })
                }
            }
        }
        for entry in root.entries() {
            if matches!(entry.key.as_str(), "networks" | "volumes" | "secrets" | "configs") {
                let place = Place::line(source.name, entry.line);
                found.remarks.add(&place, entry.key.clone(), aside(&entry.key).expect("networks, volumes, secrets and configs all have a drop reason"));
            }
        }
    }
    for service in &services {
        Reading { service, others, variables, found }.read()?;
    }
    for (name, refused) in missing {
        if found.servers.is_empty() {
            return Err(refused);
        }
        let why = "extends a service in another file, which was not read; merge the files with `docker compose config > whole.yml`";
        found.remarks.add(&refused.place, name, why);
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
pub fn referred(source: &Source<'_>) -> Vec<String> {
    let Ok((root, _)) = yaml::parse(source) else { return Vec::new() };
    let services = service_entries(source, &root).unwrap_or_default();
    let of_service = |entry: &Entry| {
        let variables = entry.node.field("env_file").map_or(Vec::new(), paths);
        let base = entry.node.field("extends").and_then(|extends| extends.field("file")).map(paths);
        variables.into_iter().chain(base.unwrap_or_default()).map(|(path, _)| path).collect::<Vec<_>>()
    };
    services.iter().flat_map(of_service).collect()
}

/// Returns true if a service extends one in another file.
fn is_elsewhere(entry: &Entry) -> bool {
    entry.node.field("extends").is_some_and(|extends| extends.field("file").is_some())
}

/// Returns the services of a file. In the legacy compose format they are at the top level.
fn service_entries<'a>(source: &Source<'_>, root: &'a Node) -> Result<&'a [Entry], Refused> {
    let refuse =
        |line: usize, why: &str, help: &str| Err(Refused::new(Place::line(source.name, line), why, help));
    if let Some(entry) = root.entries().iter().find(|entry| entry.key == "include") {
        return refuse(entry.line, "this file includes others, and only this one was read", WHOLE);
    }
    if let Some(services) = root.field("services") {
        return Ok(services.entries());
    }
    if let Some(kind) = root.field("kind").filter(|_| root.field("apiVersion").is_some()) {
        let help = "expected a docker-compose.yml, or server.properties files";
        return refuse(kind.line, "this file is for Kubernetes", help);
    }
    let is_service = |entry: &Entry| entry.node.field("image").or(entry.node.field("build")).is_some();
    if root.entries().iter().any(is_service) {
        return Ok(root.entries());
    }
    // With `docker compose -f common.yml -f kafka.yml`, the first file may define only networks.
    let is_aside = |entry: &Entry| {
        ["version", "name", "networks", "volumes", "secrets", "configs"].contains(&entry.key.as_str())
            || entry.key.starts_with("x-")
    };
    if !root.entries().is_empty() && root.entries().iter().all(is_aside) {
        return Ok(&[]);
    }
    let help = "expected a docker-compose.yml with \"services\", or server.properties files";
    refuse(0, "no services found", help)
}

/// Resolves the `extends` of a service.
fn extended(
    source: &Source<'_>,
    others: &[Source<'_>],
    root: &Node,
    entry: &Entry,
    depth: usize,
) -> Result<Rc<Node>, Refused> {
    let Some(extends) = entry.node.field("extends") else { return Ok(entry.node.clone()) };
    let refuse =
        |why: String, help: &str| Err(Refused::new(Place::line(source.name, extends.line), why, help));
    let name = extends.text().or_else(|| extends.field("service")?.text()).unwrap_or_default();
    if let Some(file) = extends.field("file") {
        let Some(other) = others.iter().find(|other| Some(other.name) == file.text()) else {
            return refuse("this service extends one of another file, which was not read".to_owned(), WHOLE);
        };
        let (root, _) = yaml::parse(other)?;
        return match service_entries(other, &root)?.iter().find(|entry| entry.key == name) {
            Some(base) if depth < 16 => {
                Ok(over(&extended(other, others, &root, base, depth + 1)?, &entry.node))
            }
            Some(_) => refuse("circular `extends` between services".to_owned(), "remove one `extends`"),
            None => refuse(
                format!("there is no service \"{name}\" in {}", other.name),
                "name a service of that file",
            ),
        };
    }
    let base = service_entries(source, root)?.iter().find(|entry| entry.key == name);
    match base {
        Some(base) if depth < 16 => Ok(over(&extended(source, others, root, base, depth + 1)?, &entry.node)),
        Some(_) => refuse("circular `extends` between services".to_owned(), "remove one `extends`"),
        None => refuse(format!("there is no service \"{name}\" to extend"), "name a service of this file"),
    }
}

/// Merges one service definition over another: `environment` is merged in either of its forms, and every
/// other key is replaced.
fn over(base: &Rc<Node>, top: &Rc<Node>) -> Rc<Node> {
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
    let of_entry = |entry: &Entry| (entry.key.clone(), entry.node.text().map(str::to_owned), entry.line);
    let of_item = |item: Rc<Node>| {
        let text = item.text()?;
        Some(match text.split_once('=') {
            Some((name, value)) => (name.to_owned(), Some(value.to_owned()), item.line),
            None => (text.to_owned(), None, item.line),
        })
    };
    match &node.value {
        Value::Map(entries) => entries.iter().map(of_entry).collect(),
        _ => node.items().into_iter().filter_map(of_item).collect(),
    }
}

/// Returns the reason why a key of a service is dropped; `None` if it is imported.
fn aside(key: &str) -> Option<&'static str> {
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
struct Reading<'a> {
    service: &'a Service,
    others: &'a [Source<'a>],
    variables: &'a Variables,
    found: &'a mut Found,
}

impl Reading<'_> {
    fn place(&self, line: usize) -> Place {
        Place::line(&self.service.file, line)
    }

    /// Interpolates the variables in a text, with a remark for each unset one.
    fn filled(&mut self, text: &str, line: usize) -> String {
        let filled = self.variables.fill(text);
        for name in filled.missing {
            let why = "not set, so it was replaced with an empty string; set it in a .env file";
            self.found.remarks.add(&self.place(line), format!("${{{name}}}"), why);
        }
        filled.text
    }

    fn text(&mut self, key: &str) -> Option<String> {
        let node = self.service.node.field(key)?.clone();
        Some(self.filled(node.text()?, node.line))
    }

    /// Returns the variables of `env_file`, with the line that names the file. Later files override earlier
    /// ones.
    fn of_files(&mut self) -> Vec<(String, String, usize)> {
        let mut all = Variables::default();
        let mut at = 0;
        for (path, line) in self.service.node.field("env_file").map_or(Vec::new(), paths) {
            at = line;
            match self.others.iter().find(|other| other.name == path) {
                Some(other) => all.read(other.text),
                None => {
                    let why =
                        "this file was not read; inline its variables with `docker compose config > whole.yml`";
                    self.found.remarks.add(&self.place(line), path, why);
                }
            }
        }
        all.0.into_iter().map(|(name, value)| (name, value, at)).collect()
    }

    /// Returns the words of `entrypoint` and `command`.
    fn words(&mut self) -> Vec<String> {
        let mut words = Vec::new();
        for key in ["entrypoint", "command"] {
            let Some(node) = self.service.node.field(key).cloned() else { continue };
            match &node.value {
                Value::Text(text) => {
                    let text = self.filled(text, node.line);
                    words.extend(shlex::split(&text).unwrap_or_else(|| vec![text]));
                }
                _ => {
                    for item in node.items() {
                        words.push(self.filled(item.text().unwrap_or_default(), item.line));
                    }
                }
            }
        }
        words
    }

    fn read(&mut self) -> Result<(), Refused> {
        let image = self.text("image").unwrap_or_default();
        let mut variables = self.of_files();
        for (name, value, line) in self.service.node.field("environment").map_or(Vec::new(), environment) {
            match value.or_else(|| self.variables.0.get(&name).cloned()) {
                Some(value) => {
                    // The service's own `environment` overrides its `env_file`.
                    variables.retain(|(known, ..)| *known != name);
                    variables.push((name, self.filled(&value, line), line));
                }
                None => {
                    let why = "has no value; set it in a .env file";
                    self.found.remarks.add(&self.place(line), name, why);
                }
            }
        }
        let words = self.words();
        let serves = variables.iter().any(|(name, ..)| {
            name.ends_with("_ADVERTISED_LISTENERS")
                || name.ends_with("_PROCESS_ROLES")
                || name == "KAFKA_BROKER_ID"
        });
        let has = |known: &str| variables.iter().any(|(name, ..)| name == known);
        let is_old = has("KAFKA_ZOOKEEPER_CONNECT") || has("KAFKA_ADVERTISED_HOST_NAME");
        let own_build = image.is_empty() && self.service.node.field("build").is_some() && (serves || is_old);
        match Image::of(&image) {
            Image::ZooKeeper => {
                self.found.zookeepers += 1;
                let why = "KRaft controllers replace ZooKeeper since Kafka 4.0";
                self.found.remarks.add(&self.place(self.service.node.line), self.service.name.clone(), why);
            }
            Image::Kafka => self.kafka(&variables, &words, serves)?,
            Image::Other if own_build => self.kafka(&variables, &words, serves)?,
            Image::Other => {
                let what = if image.is_empty() { "a service".to_owned() } else { image };
                let why = "not part of Kafka itself, so it was omitted";
                let what = format!("{} ({what})", self.service.name);
                self.found.remarks.add(&self.place(self.service.node.line), what, why);
            }
        }
        Ok(())
    }

    /// Reads a container with a Kafka image: a server, unless it only runs Kafka's tools.
    fn kafka(
        &mut self,
        variables: &[(String, String, usize)],
        words: &[String],
        serves: bool,
    ) -> Result<(), Refused> {
        let line = ["command", "entrypoint"].iter().find_map(|key| self.service.node.field(key));
        let place = self.place(line.map_or(self.service.node.line, |node| node.line));
        let mut shell = Variables::default();
        shell.0.extend(variables.iter().map(|(name, value, _)| (name.clone(), value.clone())));
        let mut reader = Reader::new(shell, place.clone(), self.found);
        reader.words(words, 0);
        let (overrides, unread) = (reader.overrides, reader.unread);
        let all = words.join(" ");
        let starts = ["kafka-server-start", "docker/run", "kafka/run", "start-kafka", "docker/launch"];
        let starts = starts.iter().any(|word| all.contains(word));
        let tools = all.contains("kafka-") || all.contains("sleep") || all.contains("cub ");
        if !words.is_empty() && !starts && (tools || !serves) {
            let what = self.service.name.clone();
            let why = match unread {
                true => "only runs commands",
                false => "only runs commands; the topics that it creates exist from the start",
            };
            self.found.remarks.add(&self.place(self.service.node.line), what, why);
            return Ok(());
        }
        self.server(variables, overrides, &place)
    }

    fn server(
        &mut self,
        variables: &[(String, String, usize)],
        overrides: Vec<(String, String)>,
        command: &Place,
    ) -> Result<(), Refused> {
        let mut server = Server { place: self.place(self.service.node.line), ..Server::default() };
        server.names.push(self.service.name.clone());
        for key in ["container_name", "hostname"] {
            server.names.extend(self.text(key).filter(|name| !server.names.contains(name)));
        }
        for (name, value, line) in variables {
            let place = self.place(*line);
            match Variable::of(name) {
                Variable::Topics => script::listed(value, &place, self.found),
                Variable::Without(why) => self.found.remarks.add(&place, name.clone(), why),
                Variable::Setting(setting) => server.settings.push(Setting {
                    name: setting,
                    value: value.clone(),
                    written: name.clone(),
                    place,
                }),
            }
        }
        server.settings.extend(overrides.into_iter().map(|(name, value)| Setting {
            written: format!("--override {name}"),
            name,
            value,
            place: command.clone(),
        }));
        for entry in self.service.node.entries() {
            if let Some(why) = aside(&entry.key) {
                self.found.remarks.add(&self.place(entry.line), entry.key.clone(), why);
            }
            for part in entry.node.entries().iter().filter(|p| entry.key == "deploy" && p.key != "replicas") {
                let what = format!("deploy.{}", part.key);
                self.found.remarks.add(&self.place(part.line), what, "applies only to Docker");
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
            self.found.servers.push(one);
        }
        Ok(())
    }

    /// Reads ports such as `"9092:9092"`, `127.0.0.1:29092:9092`, or the long form with `published` and
    /// `target`.
    fn ports(&mut self, server: &mut Server) {
        for item in self.service.node.field("ports").map_or(Vec::new(), Node::items) {
            let text = match &item.value {
                Value::Text(text) => self.filled(text, item.line),
                _ => ["published", "target"]
                    .map(|k| item.field(k).and_then(|n| n.text()).unwrap_or(""))
                    .join(":"),
            };
            let mut parts = text.split('/').next().unwrap_or_default().rsplit(':');
            let mut number = || parts.next().and_then(|part| part.trim().parse().ok());
            if let (Some(inside), Some(outside)) = (number(), number()) {
                server.ports.push((outside, inside));
            }
        }
    }

    /// Returns the number of containers of the service.
    fn replicas(&mut self) -> Result<usize, Refused> {
        let node = &self.service.node;
        let given = node.field("scale").or_else(|| node.field("deploy")?.field("replicas")).cloned();
        let Some(given) = given else { return Ok(1) };
        let text = self.filled(given.text().unwrap_or_default(), given.line);
        match text.trim().parse() {
            Ok(count) if count <= MOST_REPLICAS => Ok(count),
            _ => Err(Refused::new(
                self.place(given.line),
                format!("found \"{text}\", expected a number of containers from 0 to {MOST_REPLICAS}"),
                "give the number of containers",
            )),
        }
    }
}
