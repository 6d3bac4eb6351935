//! Renders the scenario and validates it with the simulator's parser. Each rejected item becomes a remark,
//! until the rest is accepted.

use std::fmt::Write;
use std::path::Path;

use serde_json::Value;
use sim::scenario::{self, LoadError, Problem};

use super::model::{Remark, Remarks, Setting, Stand, Topic};
use super::{Imported, Place, Refused};

/// Maximum width of a comment line, in columns.
const WIDTH: usize = 110;

/// A node of the cluster.
#[derive(Clone, Debug)]
pub struct Node {
    pub id: i32,
    pub broker: bool,
    pub controller: bool,
    pub rack: Option<String>,
    /// Settings specific to this node.
    pub settings: Vec<Setting>,
    /// Names and addresses of the server in the imported files.
    pub stand: Stand,
}

/// A scenario before it is rendered.
#[derive(Clone, Debug)]
pub struct Draft {
    /// Names of the imported files.
    pub files: String,
    /// The servers defined in the files.
    pub nodes: Vec<Node>,
    /// Ids of the controllers that the import adds.
    pub controllers: Vec<i32>,
    /// Settings shared by all nodes.
    pub common: Vec<Setting>,
    /// Topics that exist from the start.
    pub topics: Vec<Topic>,
    /// Dropped or changed items.
    pub remarks: Remarks,
}

/// The part of the draft that a line was rendered from, so that it can be removed if it is rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Item {
    Common(usize),
    Own(usize, usize),
    Topic(usize),
    TopicSetting(usize, usize),
}

/// Rendered lines, each with the item that it came from.
#[derive(Default)]
struct Page {
    lines: Vec<(String, Option<Item>)>,
}

impl Page {
    fn line(&mut self, text: impl Into<String>) {
        self.lines.push((text.into(), None));
    }

    fn item(&mut self, item: Item, text: impl Into<String>) {
        self.lines.push((text.into(), Some(item)));
    }

    /// Joins the lines, dropping the comma after the last entry of a list or object.
    fn text(&self) -> String {
        let closes =
            |at: usize| self.lines.get(at).is_some_and(|(line, _)| line.trim_start().starts_with(['}', ']']));
        let plain = |(at, (line, _)): (usize, &(String, Option<Item>))| match line.strip_suffix(',') {
            Some(last) if closes(at + 1) => format!("{last}\n"),
            _ => format!("{line}\n"),
        };
        self.lines.iter().enumerate().map(plain).collect()
    }
}

impl Draft {
    /// Renders the scenario, removing rejected items until it is valid.
    pub fn finish(mut self) -> Result<Imported, Refused> {
        loop {
            let page = self.page();
            let text = page.text();
            match scenario::parse(Path::new("imported.json"), text.clone()) {
                Ok(_) => {
                    let nodes = self.nodes.into_iter().map(|node| node.stand).collect();
                    return Ok(Imported { scenario: text, remarks: self.remarks.0, nodes });
                }
                Err(LoadError::Refused { problem, .. }) => {
                    let line = text[..problem.span.start.min(text.len())].matches('\n').count();
                    match page.lines.get(line).and_then(|(_, item)| *item) {
                        Some(item) => self.leave_out(item, &problem),
                        None => return Err(self.refuse(&problem.text)),
                    }
                }
                Err(error) => return Err(self.refuse(&error.to_string())),
            }
        }
    }

    fn refuse(&self, why: &str) -> Refused {
        let help = "change these settings in the file, then import it again";
        Refused::new(Place::file(&self.files), format!("the cluster cannot be simulated: {why}"), help)
    }

    /// Removes a rejected item and adds a remark with the reason.
    fn leave_out(&mut self, item: Item, problem: &Problem) {
        let help = problem.help.as_deref().filter(|help| *help != "remove it");
        let why = format!("{}{}", problem.text, help.map_or(String::new(), |help| format!("; {help}")));
        let (place, what) = match item {
            Item::Common(at) => told(self.common.remove(at)),
            Item::Own(node, at) => told(self.nodes[node].settings.remove(at)),
            Item::Topic(at) => {
                let topic = self.topics.remove(at);
                (topic.place, format!("topic {}", topic.name))
            }
            Item::TopicSetting(topic, at) => {
                let topic = &mut self.topics[topic];
                (topic.place.clone(), format!("{} of topic {}", topic.config.remove(at).0, topic.name))
            }
        };
        self.remarks.add(&place, what, why);
    }

    fn page(&self) -> Page {
        let mut page = Page::default();
        self.comments(&mut page);
        page.line("{");
        page.line(format!("  \"title\": {},", quoted(&format!("The cluster of {}", self.files))));
        page.line(format!("  \"from\": {},", quoted(&self.files)));
        page.line("");
        self.cluster(&mut page);
        self.topics(&mut page);
        let first = self.nodes.iter().find(|node| node.broker).expect("a draft without a broker was rejected earlier");
        let at = format!("--bootstrap-server {}:9092", first.stand.node);
        page.line("");
        page.line("  \"steps\": [");
        page.line(format!("    {{ \"command\": \"kafka-topics {at} --describe\" }},"));
        page.line(format!("    {{ \"command\": \"kafka-metadata-quorum {at} describe --status\" }},"));
        page.line("    { \"wait\": \"10s\" }");
        page.line("  ]");
        page.line("}");
        page
    }

    fn cluster(&self, page: &mut Page) {
        page.line("  \"cluster\": {");
        let combined = self.nodes.iter().all(|node| node.broker && node.controller);
        self.nodes_of(page, "brokers", |node| node.broker);
        if combined {
            page.line("    \"controllers\": \"combined\",");
        } else if self.controllers.is_empty() {
            self.nodes_of(page, "controllers", |node| !node.broker);
        } else if self.nodes.iter().all(|node| node.broker) {
            page.line(format!("    \"controllers\": {:?},", self.controllers));
        } else {
            let own = self.nodes.iter().filter(|node| !node.broker).map(|node| node.id);
            let all: Vec<i32> = own.chain(self.controllers.iter().copied()).collect();
            page.line(format!("    \"controllers\": {all:?},"));
        }
        page.line("    \"config\": {");
        for (at, setting) in self.common.iter().enumerate() {
            page.item(Item::Common(at), format!("      {}", entry(&setting.name, &setting.value)));
        }
        page.line("    }");
        page.line("  },");
    }

    /// Renders the brokers or the controllers; as a plain list of ids if none has a rack or settings.
    fn nodes_of(&self, page: &mut Page, list: &str, is_one: impl Fn(&Node) -> bool) {
        let nodes: Vec<(usize, &Node)> = self.nodes.iter().enumerate().filter(|(_, n)| is_one(n)).collect();
        if nodes.iter().all(|(_, node)| node.settings.is_empty() && node.rack.is_none()) {
            let ids: Vec<i32> = nodes.iter().map(|(_, node)| node.id).collect();
            return page.line(format!("    \"{list}\": {ids:?},"));
        }
        page.line(format!("    \"{list}\": {{"));
        for (number, node) in nodes {
            let rack =
                node.rack.as_ref().map_or(String::new(), |rack| format!("\"rack\": {}, ", quoted(rack)));
            page.line(format!("      \"{}\": {{ {rack}\"config\": {{", node.id));
            for (at, setting) in node.settings.iter().enumerate() {
                page.item(Item::Own(number, at), format!("        {}", entry(&setting.name, &setting.value)));
            }
            page.line("      } },");
        }
        page.line("    },");
    }

    fn topics(&self, page: &mut Page) {
        if self.topics.is_empty() {
            return;
        }
        page.line("  \"topics\": [");
        for (at, topic) in self.topics.iter().enumerate() {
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
                page.item(Item::Topic(at), text + " },");
                continue;
            }
            page.item(Item::Topic(at), text + ", \"config\": {");
            for (number, (name, value)) in topic.config.iter().enumerate() {
                page.item(Item::TopicSetting(at, number), format!("      {}", entry(name, value)));
            }
            page.line("    } },");
        }
        page.line("  ],");
    }

    /// Renders the header comments: the mapping of servers to nodes, and the remarks.
    fn comments(&self, page: &mut Page) {
        comment(page, "", &format!("The cluster of {}, imported by Highwater.", self.files));
        page.line("//");
        for node in &self.nodes {
            let Stand { node, names, addresses } = &node.stand;
            let there = match addresses.is_empty() {
                true => String::new(),
                false => format!(", originally at {}", addresses.join(" and ")),
            };
            comment(page, "  ", &format!("{node} is {}{there}", names.join(", ")));
        }
        if self.remarks.0.is_empty() {
            return;
        }
        page.line("//");
        comment(page, "", "Dropped or changed by the import (line numbers in parentheses):");
        let mut whys: Vec<&Remark> = Vec::new();
        for remark in &self.remarks.0 {
            if !whys.iter().any(|known| known.why == remark.why) {
                whys.push(remark);
            }
        }
        let one_file = self.remarks.0.iter().all(|remark| remark.file == self.files);
        for Remark { why, .. } in whys {
            let of_why = self.remarks.0.iter().filter(|remark| remark.why == *why);
            let whats: Vec<String> = of_why.map(|remark| short(remark, one_file)).collect();
            comment(page, "  ", &format!("{}: {why}", whats.join(", ")));
        }
    }
}

fn told(setting: Setting) -> (Place, String) {
    (setting.place, format!("{}={}", setting.written, setting.value))
}

/// Formats a remark's subject with its lines: `KAFKA_JMX_PORT (14, 32)`.
fn short(remark: &Remark, one_file: bool) -> String {
    let lines: Vec<String> = remark.lines.iter().map(usize::to_string).collect();
    match (one_file, lines.is_empty()) {
        (true, true) => remark.what.clone(),
        (true, false) => format!("{} ({})", remark.what, lines.join(", ")),
        (false, true) => format!("{} ({})", remark.what, remark.file),
        (false, false) => format!("{} ({}:{})", remark.what, remark.file, lines.join(",")),
    }
}

/// Renders a wrapped comment. Control characters and line separators become spaces.
fn comment(page: &mut Page, indent: &str, text: &str) {
    let plain: String = text
        .chars()
        .map(|c| if c.is_control() || "\u{2028}\u{2029}".contains(c) { ' ' } else { c })
        .collect();
    let (first, rest) = (format!("// {indent}"), format!("// {indent}  "));
    let options =
        textwrap::Options::new(WIDTH).initial_indent(&first).subsequent_indent(&rest).break_words(false);
    for line in textwrap::wrap(&plain, options) {
        page.line(line.into_owned());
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
