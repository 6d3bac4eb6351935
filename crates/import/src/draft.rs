//! Renders the scenario and validates it with the simulator's parser. Each rejected item becomes a remark,
//! until the rest is accepted.

use std::fmt::Write;
use std::path::Path;

use scenario::{Diagnostic, LoadError};
use serde_json::Value;

use super::cluster::{AddedController, Cluster, Node};
use super::model::{Group, Inventory, Remark, Remarks, ServerAlias, Setting};
use super::{ImportError, Imported, Location, Project, quorums};

/// Maximum width of a comment line, in columns.
const WIDTH: usize = 110;

/// A scenario before it is rendered.
#[derive(Clone, Debug)]
pub struct Draft {
    /// Names of the imported files.
    files: String,
    clusters: Vec<Cluster>,
    /// The groups of the only cluster.
    groups: Vec<Group>,
    /// Dropped or changed items.
    remarks: Remarks,
}

/// The part of a cluster that a line was rendered from, so that it can be removed if it is rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Item {
    Common(usize),
    Own(usize, usize),
    Topic(usize),
    TopicSetting(usize, usize),
    Group(usize),
}

/// Rendered lines, each with the item that it came from.
#[derive(Default)]
struct Rendering {
    lines: Vec<(String, Option<(usize, Item)>)>,
    /// The index of the cluster that is being rendered.
    cluster: usize,
    /// Added to the start of each line.
    indent: &'static str,
}

impl Rendering {
    fn line(&mut self, text: impl Into<String>) {
        self.lines.push((format!("{}{}", self.indent, text.into()), None));
    }

    fn item(&mut self, item: Item, text: impl Into<String>) {
        self.lines.push((format!("{}{}", self.indent, text.into()), Some((self.cluster, item))));
    }

    /// Joins the lines, dropping the comma after the last entry of a list or object.
    fn text(&self) -> String {
        let closes = |index: usize| {
            self.lines.get(index).is_some_and(|(line, _)| line.trim_start().starts_with(['}', ']']))
        };
        let plain = |(index, (line, _)): (usize, &(String, _))| match line.strip_suffix(',') {
            Some(last) if closes(index + 1) => format!("{last}\n"),
            _ => format!("{line}\n"),
        };
        self.lines.iter().enumerate().map(plain).collect()
    }
}

impl Draft {
    pub fn new(files: String, mut inventory: Inventory) -> Result<Draft, ImportError> {
        let all = quorums::divide(&mut inventory);
        let (count, mut remarks) = (all.len(), inventory.remarks);
        let mut clusters = Vec::new();
        for (index, members) in all.into_iter().enumerate() {
            let name = (count > 1).then(|| format!("dc{}", index + 1));
            if index > 0 {
                let reason =
                    "belongs to another cluster, because it names another ZooKeeper or other controllers";
                remarks.add(&members.servers[0].location, members.servers[0].names[0].clone(), reason);
            }
            clusters.push(Cluster::new(name, members, &mut remarks)?);
        }
        Ok(Draft { files, clusters, groups: inventory.groups, remarks })
    }

    /// Renders the scenario, removing rejected items until it is valid.
    pub fn finish(mut self, mut project: Option<Project>) -> Result<Imported, ImportError> {
        loop {
            let out = self.rendering();
            let text = out.text();
            match scenario::parse_generated(Path::new("imported.json"), text.clone()) {
                Ok(_) => {
                    for service in project.iter_mut().flat_map(|project| &mut project.services) {
                        let own = self.nodes().filter(|node| node.service.as_ref() == Some(&service.name));
                        service.nodes = own.map(|node| node.alias.node.clone()).collect();
                    }
                    let nodes = self.nodes().map(|node| node.alias.clone()).collect();
                    return Ok(Imported { scenario: text, remarks: self.remarks.0, nodes, project });
                }
                Err(LoadError::Invalid { diagnostic, .. }) => {
                    let line = text[..diagnostic.span.start.min(text.len())].matches('\n').count();
                    match out.lines.get(line).and_then(|(_, item)| *item) {
                        Some((cluster, item)) => self.remove_item(cluster, item, &diagnostic),
                        None => return Err(self.import_error(&diagnostic.text)),
                    }
                }
                Err(error) => return Err(self.import_error(&error.to_string())),
            }
        }
    }

    fn nodes(&self) -> impl Iterator<Item = &Node> {
        self.clusters.iter().flat_map(|cluster| &cluster.nodes)
    }

    fn import_error(&self, reason: &str) -> ImportError {
        let help = "change these settings in the file, then import it again";
        ImportError::new(
            Location::file(&self.files),
            format!("the cluster cannot be simulated: {reason}"),
            help,
        )
    }

    /// Removes a rejected item and adds a remark with the reason.
    fn remove_item(&mut self, cluster: usize, item: Item, problem: &Diagnostic) {
        let cluster = &mut self.clusters[cluster];
        let help = problem.help.as_deref().filter(|help| *help != "remove it");
        let reason = format!("{}{}", problem.text, help.map_or(String::new(), |help| format!("; {help}")));
        let (location, subject) = match item {
            Item::Common(index) => describe(cluster.common.remove(index)),
            Item::Own(node, index) => describe(cluster.nodes[node].settings.remove(index)),
            Item::Topic(index) => {
                let topic = cluster.topics.remove(index);
                (topic.location, format!("topic {}", topic.name))
            }
            Item::Group(index) => {
                let group = self.groups.remove(index);
                (group.location, format!("group {}", group.name))
            }
            Item::TopicSetting(topic, index) => {
                let topic = &mut cluster.topics[topic];
                (topic.location.clone(), format!("{} of topic {}", topic.config.remove(index).0, topic.name))
            }
        };
        self.remarks.add(&location, subject, reason);
    }

    fn rendering(&self) -> Rendering {
        let mut rendering = Rendering::default();
        self.comments(&mut rendering);
        rendering.line("{");
        rendering.line(format!("  \"title\": {},", quoted(&format!("The cluster of {}", self.files))));
        rendering.line(format!("  \"from\": {},", quoted(&self.files)));
        rendering.line("");
        self.render_clusters(&mut rendering);
        self.render_groups(&mut rendering);
        rendering.line("");
        rendering.line("  \"steps\": [");
        for first in self.clusters.iter().filter_map(|cluster| cluster.nodes.iter().find(|node| node.broker))
        {
            let bootstrap = format!("--bootstrap-server {}:9092", first.alias.node);
            rendering.line(format!("    {{ \"command\": \"kafka-topics {bootstrap} --describe\" }},"));
            rendering.line(format!(
                "    {{ \"command\": \"kafka-metadata-quorum {bootstrap} describe --status\" }},"
            ));
        }
        rendering.line("    { \"wait\": \"10s\" }");
        rendering.line("  ]");
        rendering.line("}");
        rendering
    }

    fn render_clusters(&self, out: &mut Rendering) {
        if let [only] = &self.clusters[..] {
            out.line("  \"cluster\": {");
            only.render_servers(out);
            out.line("  },");
            return only.render_topics(out);
        }
        out.line("  \"clusters\": {");
        for (index, cluster) in self.clusters.iter().enumerate() {
            out.line(format!("    {}: {{", quoted(cluster.name.as_deref().unwrap_or_default())));
            (out.cluster, out.indent) = (index, "  ");
            cluster.render_servers(out);
            out.indent = "    ";
            cluster.render_topics(out);
            out.indent = "";
            out.line("    },");
        }
        out.line("  },");
    }

    /// Renders a consumer for each group. It starts later, because the import knows no producer for it to read from.
    fn render_groups(&self, out: &mut Rendering) {
        if self.groups.is_empty() {
            return;
        }
        out.line("  \"clients\": {");
        for (index, Group { name, topics, .. }) in self.groups.iter().enumerate() {
            let keys = format!(
                "\"group\": {}, \"topics\": {}, \"start\": \"later\"",
                quoted(name),
                Value::from(&topics[..])
            );
            out.item(
                Item::Group(index),
                format!("    {}: {{ \"consumer\": {{ {keys} }} }},", quoted(&format!("member-of-{name}"))),
            );
        }
        out.line("  },");
    }

    /// Renders the header comments: the mapping of servers to nodes, and the remarks.
    fn comments(&self, out: &mut Rendering) {
        comment(out, "", &format!("The cluster of {}, imported by Highwater.", self.files));
        out.line("//");
        for node in self.nodes() {
            let ServerAlias { node, names, addresses, .. } = &node.alias;
            let address_note = match addresses.is_empty() {
                true => String::new(),
                false => format!(", originally at {}", addresses.join(" and ")),
            };
            comment(out, "  ", &format!("{node} is {}{address_note}", names.join(", ")));
        }
        if self.remarks.0.is_empty() {
            return;
        }
        out.line("//");
        comment(out, "", "Dropped or changed by the import (line numbers in parentheses):");
        let mut reasons: Vec<&Remark> = Vec::new();
        for remark in &self.remarks.0 {
            if !reasons.iter().any(|known| known.reason == remark.reason) {
                reasons.push(remark);
            }
        }
        // Lines without a file name are those of the first file.
        let first = self.files.split(", ").next().unwrap_or_default();
        let one_file = self.remarks.0.iter().all(|remark| remark.file == first);
        for Remark { reason, .. } in reasons {
            let with_reason = self.remarks.0.iter().filter(|remark| remark.reason == *reason);
            let subjects: Vec<String> = with_reason.map(|remark| remark_subject(remark, one_file)).collect();
            comment(out, "  ", &format!("{}: {reason}", subjects.join(", ")));
        }
    }
}

impl Cluster {
    fn render_servers(&self, out: &mut Rendering) {
        let combined = self.nodes.iter().all(|node| node.broker && node.controller);
        self.render_nodes(out, "brokers", |node| node.broker, &[]);
        if combined {
            out.line("    \"controllers\": \"combined\",");
        } else {
            self.render_nodes(out, "controllers", |node| !node.broker, &self.controllers);
        }
        out.line("    \"config\": {");
        for (index, setting) in self.common.iter().enumerate() {
            out.item(Item::Common(index), format!("      {}", entry(&setting.name, &setting.value)));
        }
        out.line("    },");
    }

    /// Renders the brokers or the controllers; as a plain list of ids if none has a rack or settings.
    fn render_nodes(
        &self,
        out: &mut Rendering,
        list: &str,
        has_role: impl Fn(&Node) -> bool,
        added: &[AddedController],
    ) {
        let nodes: Vec<(usize, &Node)> = self.nodes.iter().enumerate().filter(|(_, n)| has_role(n)).collect();
        if nodes.iter().all(|(_, node)| node.settings.is_empty() && node.rack.is_none())
            && added.iter().all(|node| node.rack.is_none())
        {
            let ids: Vec<i32> =
                nodes.iter().map(|(_, node)| node.id).chain(added.iter().map(|node| node.id)).collect();
            return out.line(format!("    \"{list}\": {ids:?},"));
        }
        out.line(format!("    \"{list}\": {{"));
        for (number, node) in nodes {
            let rack =
                node.rack.as_ref().map_or(String::new(), |rack| format!("\"rack\": {}, ", quoted(rack)));
            out.line(format!("      \"{}\": {{ {rack}\"config\": {{", node.id));
            for (index, setting) in node.settings.iter().enumerate() {
                out.item(
                    Item::Own(number, index),
                    format!("        {}", entry(&setting.name, &setting.value)),
                );
            }
            out.line("      } },");
        }
        for AddedController { id, rack } in added {
            let rack = rack.as_ref().map_or(String::new(), |rack| format!(" \"rack\": {} ", quoted(rack)));
            out.line(format!("      \"{id}\": {{{rack}}},"));
        }
        out.line("    },");
    }

    fn render_topics(&self, out: &mut Rendering) {
        if self.topics.is_empty() {
            return;
        }
        out.line("  \"topics\": [");
        for (index, topic) in self.topics.iter().enumerate() {
            let mut text = format!("    {{ \"name\": {}", quoted(&topic.name));
            if let Some(assignment) = &topic.assignment {
                let _ = write!(text, ", \"assignment\": {assignment:?}");
            } else {
                let numbers =
                    [("partitions", topic.partitions), ("replication_factor", topic.replication_factor)];
                for (key, number) in numbers.into_iter().filter_map(|(k, n)| Some((k, n?))) {
                    let _ = write!(text, ", \"{key}\": {number}");
                }
            }
            if topic.config.is_empty() {
                out.item(Item::Topic(index), text + " },");
                continue;
            }
            out.item(Item::Topic(index), text + ", \"config\": {");
            for (number, (name, value)) in topic.config.iter().enumerate() {
                out.item(Item::TopicSetting(index, number), format!("      {}", entry(name, value)));
            }
            out.line("    } },");
        }
        out.line("  ],");
    }
}

fn describe(setting: Setting) -> (Location, String) {
    (setting.location, format!("{}={}", setting.written, setting.value))
}

/// Formats a remark's subject with its lines: `KAFKA_JMX_PORT (14, 32)`.
fn remark_subject(remark: &Remark, one_file: bool) -> String {
    let lines: Vec<String> = remark.lines.iter().map(usize::to_string).collect();
    match (one_file, lines.is_empty()) {
        (true, true) => remark.subject.clone(),
        (true, false) => format!("{} ({})", remark.subject, lines.join(", ")),
        (false, true) => format!("{} ({})", remark.subject, remark.file),
        (false, false) => format!("{} ({}:{})", remark.subject, remark.file, lines.join(",")),
    }
}

/// Renders a wrapped comment. Control characters and line separators become spaces.
fn comment(out: &mut Rendering, indent: &str, text: &str) {
    let plain: String = text
        .chars()
        .map(|c| if c.is_control() || "\u{2028}\u{2029}".contains(c) { ' ' } else { c })
        .collect();
    let (first, rest) = (format!("// {indent}"), format!("// {indent}  "));
    let options =
        textwrap::Options::new(WIDTH).initial_indent(&first).subsequent_indent(&rest).break_words(false);
    for line in textwrap::wrap(&plain, options) {
        out.line(line.into_owned());
    }
}

fn quoted(text: &str) -> String {
    Value::from(text).to_string()
}

/// Formats a setting: `"min.insync.replicas": 2,`.
fn entry(name: &str, value: &str) -> String {
    let value = value.trim();
    let number = value.parse::<i64>().ok().filter(|n| n.to_string() == value);
    let value = match (number, value) {
        (Some(number), _) => number.to_string(),
        (None, "true" | "false") => value.to_owned(),
        _ => quoted(value),
    };
    format!("{}: {value},", quoted(name))
}
