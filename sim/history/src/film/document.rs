//! Converts a recording to the [`Document`] of its film.

use account::outage::OutageReport;
use account::{RunReport, Tone};
use scenario::{Client, ClientKind, Cluster, ClusterId, NodeDef, Scenario, Step, Target, Verb};
use serde_json::{Map, Value};
use world::{CapturedFrame, SimTime};

use super::fact::Fact;
use super::format::{self, Columns, Document, FORMAT, Kind, Micros};
use super::table::Table;
use super::{Fate, Film, Message};

/// The information about a run that a film contains besides the recording.
#[derive(Clone, Copy, Debug)]
pub struct FilmMetadata<'a> {
    /// The name and version of the program that made the film.
    pub program: &'a str,
    /// The scenario, as it was run.
    pub scenario: &'a Scenario,
    /// The text of the scenario file.
    pub text: &'a str,
    /// The `--set` overrides of the run.
    pub set: &'a [String],
    pub report: &'a RunReport,
    /// The document of `run --json` for `report`, parts of which the film contains.
    pub report_json: &'a Value,
}

impl Film {
    /// Returns the film without its story. `story::film_to_json` writes the whole film.
    pub fn document(&self, metadata: &FilmMetadata<'_>) -> Document {
        let FilmMetadata { program, scenario, report, .. } = *metadata;
        let (details, progress) = (&self.details, &self.progress);
        let mut json = metadata.report_json.clone();
        json["summary"] = report.after_replay_result(report.summary()).into();
        let log = ["at", "process", "partition", "offset"];
        let records = ["at", "partition", "offset", "epoch", "key", "key_number", "value", "value_number"];
        let ranges = ["at", "process", "partition", "first", "last"];
        let transactional = ["at", "process", "partition", "first", "last", "producer"];
        let processing = ["at", "process", "partition", "offset", "delay", "each"];
        let errors = ["at", "process", "partition", "count", "error", "outcome"];
        let mut markers = self.columns(&self.markers, ["at", "process", "partition", "offset", "commit"]);
        markers.add("producer", &mut progress.marker_producers.iter().copied());
        Document {
            film: FORMAT,
            program: program.to_owned(),
            scenario: scenario_of(metadata),
            digest: report.digest.clone(),
            kafka: json["kafka"].take(),
            verdict: report.verdict.name().to_owned(),
            verdict_label: report.verdict_label(),
            verdict_text: report.verdict_separator().to_owned() + &report.verdict_text(),
            why: report.reason.clone(),
            proof: json["proof"].take(),
            what_if: json["what_if"].take(),
            reproduce: report.reproduce.clone(),
            end: self.micros(self.end),
            processes: self.processes.iter().map(ToString::to_string).collect(),
            clusters: self.clusters.clone(),
            nodes: scenario.clusters().flat_map(|it| it.nodes.iter().map(|def| node(it, def))).collect(),
            clients: scenario.clients.iter().map(|def| client(scenario, def)).collect(),
            groups: self.groups.iter().map(ToString::to_string).collect(),
            partitions: (0..self.partitions.len()).map(|index| self.partition(index)).collect(),
            fates: &Fate::NAMES,
            apis: self.apis(),
            results: take_results(&mut json),
            steps: take_list(&mut json, "steps"),
            findings: take_list(&mut json, "findings"),
            violations: take_list(&mut json, "violations"),
            outages: report.outages.iter().zip(take_list(&mut json, "outages")).map(outage).collect(),
            facts: self.facts.iter().map(|fact| self.fact(fact, report)).collect(),
            losses: self.proved_losses(report),
            appends: self.columns(&self.appends, ["at", "process", "partition", "first", "last", "epoch"]),
            ends: self.columns(&self.ends, log),
            starts: self.columns(&self.starts, log),
            watermarks: self.columns(&self.watermarks, log),
            reads: self.columns(&self.reads, ranges),
            commits: self.columns(&self.commits, ["at", "group", "partition", "offset"]),
            markers,
            transactional: Some(self.columns(&progress.transactional, transactional)),
            processing: Some(self.columns(&progress.processing, processing)),
            messages: self.message_columns(scenario),
            names: self.names.clone(),
            frames: self.frame_columns(),
            links: Some(details.faults.links(|at| self.micros(at))),
            faults: details.faults.of_hosts(|at| self.micros(at)),
            voters: self.voters(scenario),
            command_acks: self.command_acks(),
            texts: details.texts.all.clone(),
            errors: Some(self.columns(&details.errors, errors)),
            resends: Some(self.columns(&details.resends, ["at", "process", "count"])),
            positions: self.columns(&details.positions, log),
            coordinators: Some(self.columns(&details.coordinators, ["at", "group", "process"])),
            removed_commits: Some(self.columns(&details.removed_commits, ["at", "group", "partition"])),
            records: self.columns(&details.records, records),
            compactions: Some(self.columns(&details.compactions, ranges)),
            offline: Some(self.columns(&details.offline, ["at", "process", "partition"])),
            fetch_errors: Some(self.columns(&details.fetch_errors, ["at", "process", "partition", "error"])),
            traces: self.traces_without(&scenario.secrets),
            intercepts: self.intercepts.clone(),
            timers: self.mechanism.timers(),
            waits: self.mechanism.waits.clone(),
            holds: self.mechanism.holds.clone(),
            offsets_partitions: self.mechanism.offsets_partitions.clone(),
            flushed: self.follows_disks().then(|| self.columns(&self.mechanism.flushed.rows, log)),
            acks_changes: self.mechanism.acks_changes.clone(),
            appended: self.appended.clone(),
            focus: self.focus.clone(),
            output: self.output_without(&scenario.secrets),
            story: None,
            replica_states: None,
            loss_times: None,
            complete: true,
        }
    }

    pub(super) fn micros(&self, at: SimTime) -> Micros {
        (at.since(self.origin).0 / 1_000) as i64
    }

    /// Converts a table whose first column is the time.
    pub(super) fn columns<const N: usize>(&self, table: &Table<N>, names: [&str; N]) -> Columns {
        let mut columns = Columns::default();
        columns.add(names[0], &mut table.iter().map(|row| self.micros(SimTime(row[0] as u64))));
        for (index, name) in names.into_iter().enumerate().skip(1) {
            columns.add(name, &mut table.iter().map(|row| row[index]));
        }
        columns
    }

    /// Returns "" if the scenario has no `clusters`.
    fn cluster_name(&self, id: Option<ClusterId>) -> String {
        id.and_then(|id| self.clusters.get(id.index())).cloned().unwrap_or_default()
    }

    fn partition(&self, index: usize) -> format::Partition {
        let replicas = self.facts.iter().find_map(|fact| match &fact.kind {
            Kind::Partition { partition, replicas, .. } if *partition == index => Some(replicas),
            _ => None,
        });
        format::Partition {
            topic: self.partitions[index].topic.to_string(),
            partition: self.partitions[index].partition,
            replicas: replicas.cloned().unwrap_or_default(),
            cluster: self.cluster_name(self.partition_clusters.get(index).copied()),
        }
    }

    /// Returns the names of the APIs that were used, by API key.
    fn apis(&self) -> Map<String, Value> {
        let mut keys: Vec<i16> = self.frames.iter().map(|frame| frame.api).collect();
        keys.sort_unstable();
        keys.dedup();
        let entry = |key: i16| Some((key.to_string(), wire::ApiKey::from_i16(key)?.name().into()));
        keys.into_iter().filter_map(entry).collect()
    }

    fn fact(&self, fact: &Fact, report: &RunReport) -> format::Fact {
        let line = fact.line.and_then(|line| report.timeline.get(line));
        let source = match (line, fact.proc) {
            (Some(line), _) => Some(line.actor.as_str()),
            (None, Some(proc)) => self.processes.get(proc as usize).map(|name| &**name),
            (None, None) => None,
        };
        format::Fact {
            at: self.micros(fact.at),
            who: source.unwrap_or_default().to_owned(),
            cluster: self.cluster_name(fact.cluster),
            cause: fact.cause,
            frame: fact.frame,
            text: line.map(|line| line.text.clone()),
            tone: line.and_then(|line| tone(line.tone)),
            kind: fact.kind.clone(),
        }
    }

    fn message_columns(&self, scenario: &Scenario) -> Columns {
        let keys = self.keys(scenario);
        let all = || {
            self.messages.iter().flat_map(|(proc, messages)| {
                messages.iter().enumerate().map(move |(number, message)| (*proc, number, message))
            })
        };
        let optional = |value: Option<i64>| value.unwrap_or(-1);
        let mut columns = Columns::default();
        let mut add = |name, value_of: &dyn Fn(u32, usize, &Message) -> i64| {
            columns.add(name, &mut all().map(|(proc, number, message)| value_of(proc, number, message)));
        };
        add("process", &|proc, _, _| proc.into());
        add("number", &|_, number, _| number as i64);
        add("partition", &|_, _, m| optional(m.partition.map(i64::from)));
        add("offset", &|_, _, m| optional(m.offset));
        add("made", &|_, _, m| self.micros(SimTime(m.created)));
        add("answered", &|_, _, m| optional(m.completed.map(|at| self.micros(SimTime(at)))));
        add("fate", &|_, _, m| m.fate as i64);
        add("key", &|proc, number, _| keys.key_of(proc, number as u64));
        columns
    }

    fn frame_columns(&self) -> Columns {
        let mut columns = Columns::default();
        let mut add = |name, value_of: &dyn Fn(usize, &CapturedFrame) -> i64| {
            columns.add(name, &mut self.frames.iter().enumerate().map(|(index, it)| value_of(index, it)));
        };
        add("sent", &|_, f| self.micros(f.sent));
        add("taken", &|_, f| f.taken.map_or(-1, |index| self.micros(index) - self.micros(f.sent)));
        add("from", &|_, f| f.from.into());
        add("to", &|_, f| f.to.into());
        add("api", &|_, f| f.api.into());
        add("answer", &|_, f| f.is_response.into());
        add("bytes", &|_, f| f.bytes.into());
        add("cause", &|index, f| f.cause.map_or(0, |cause| index as i64 - i64::from(cause)));
        columns
    }

    /// Returns the voters of each cluster at the start, followed by all changes.
    fn voters(&self, scenario: &Scenario) -> Vec<format::Voters> {
        let initial = scenario.clusters().map(|cluster| {
            let voters = cluster.nodes.iter().filter(|node| node.controller && node.voter);
            (self.origin, cluster.id, voters.map(|node| node.id).collect())
        });
        let changes = self.details.voters.iter().filter(|(at, ..)| *at >= self.origin).cloned();
        let entry = |(at, id, voters): (SimTime, ClusterId, Vec<i32>)| format::Voters {
            at: self.micros(at),
            cluster: self.cluster_name(Some(id)),
            voters,
        };
        initial.chain(changes).map(entry).collect()
    }
}

fn scenario_of(metadata: &FilmMetadata<'_>) -> format::Scenario {
    let FilmMetadata { scenario, text, set, report, .. } = *metadata;
    // A reader can follow a pointer, but does not know what a setting's name applies to.
    let has_name = set.iter().any(|change| !change.starts_with('/'));
    let changed = has_name.then(|| scenario.json_with_changes(&[])).flatten();
    format::Scenario {
        name: scenario.name.clone(),
        title: scenario.title.clone(),
        about: scenario.about.clone(),
        variant: scenario.variant.clone(),
        seed: report.seed,
        set: set.iter().map(|change| scenario.secrets.hide(change).into_owned()).collect(),
        text: scenario.secrets.hide(text).into_owned(),
        changed_text: changed.map(|json| scenario.secrets.hide(&json.to_string()).into_owned()),
        targets_coordinator: scenario.steps.iter().any(targets_coordinator),
    }
}

/// Takes the figures out of the document of `run --json`. That has `mirrors` only if there are any.
fn take_results(report: &mut Value) -> Map<String, Value> {
    let entry = |key: &str| Some((key.to_owned(), report.get_mut(key)?.take()));
    ["clients", "groups", "options", "mirrors", "summary", "ledger", "faults", "idle", "invariants"]
        .into_iter()
        .filter_map(entry)
        .collect()
}

fn take_list(report: &mut Value, key: &str) -> Vec<Value> {
    std::mem::take(report[key].as_array_mut().expect("the document of a run has this list"))
}

/// `json` is the same outage in the document of `run --json`.
fn outage((outage, json): (&OutageReport, Value)) -> format::Outage {
    let micros = |seconds: f64| (seconds * 1e6).round() as i64;
    format::Outage {
        from: micros(outage.from_seconds),
        to: micros(outage.to_seconds),
        summary: account::outage::summary(outage),
        causes: account::outage::clauses(&outage.causes_with_step()).collect(),
        remedy: outage.remedy().map(|remedy| remedy.text.clone()),
        client: outage.client.clone(),
        partitions: outage.partitions.clone(),
        unsuccessful: outage.unsuccessful(),
        explained_at: outage.main_phase().map(|phase| micros(phase.from_seconds + phase.total_seconds / 2.0)),
        proof: json["proof"].clone(),
        tried: json["tried"].clone(),
    }
}

fn targets_coordinator(step: &Step) -> bool {
    let (Verb::Kill(targets) | Verb::Stop(targets, _) | Verb::Pause(targets)) = &step.verb else {
        return false;
    };
    targets.iter().any(|target| matches!(target, Target::CoordinatorOf(_)))
}

fn tone(tone: Tone) -> Option<&'static str> {
    match tone {
        Tone::Good => Some("good"),
        Tone::Bad => Some("bad"),
        Tone::Plain | Tone::Closing => Some("plain"),
        Tone::Step | Tone::Note | Tone::Section | Tone::Output => None,
    }
}

fn node(cluster: &Cluster, node: &NodeDef) -> format::Node {
    let roles = [("broker", node.broker), ("controller", node.controller)];
    let roles = roles.iter().filter(|(_, has)| *has).map(|(role, _)| role.to_string()).collect();
    format::Node {
        name: node.name.clone(),
        id: node.id,
        roles,
        rack: node.rack.clone(),
        cluster: cluster.name.clone(),
    }
}

fn client(scenario: &Scenario, client: &Client) -> format::Client {
    let (kind, group, topics) = match &client.kind {
        ClientKind::Producer { topic, .. } => ("producer", None, vec![topic.clone()]),
        ClientKind::Consumer { topics, group, partitions, .. } => {
            let assigned = partitions.iter().map(|(topic, _)| topic.clone());
            let mut topics: Vec<String> = topics.iter().cloned().chain(assigned).collect();
            topics.dedup();
            ("consumer", group.clone(), topics)
        }
        ClientKind::Transactional { from, to, group, .. } => {
            ("transactional", Some(group.clone()), vec![from.clone(), to.clone()])
        }
        ClientKind::Admin { .. } => ("admin", None, Vec::new()),
        ClientKind::Mirror(_) => ("mirror", None, Vec::new()),
        ClientKind::Hostile { .. } => ("hostile", None, Vec::new()),
        ClientKind::Program(program) => {
            let topics = program.delivery.iter().flat_map(|it| it.input_topics().chain(it.result_topics()));
            ("program", None, topics.map(str::to_owned).collect())
        }
    };
    let first = scenario.cluster_by_id(client.clusters[0]);
    let clusters = client.clusters.iter().map(|id| scenario.cluster_by_id(*id));
    let setting = |name: &str, default| client.config.get(name).map_or(default, String::as_str);
    format::Client {
        acks: matches!(kind, "producer" | "transactional")
            .then(|| setting("acks", "all"))
            .map(|acks| if acks == "-1" { "all" } else { acks }.to_owned()),
        isolation: (kind == "consumer").then(|| setting("isolation.level", "read_uncommitted").to_owned()),
        name: client.name.clone(),
        kind: kind.to_owned(),
        processes: client.processes(),
        group: group.map(|group| first.qualify(&group)),
        topics: clusters.flat_map(|cluster| topics.iter().map(|topic| cluster.qualify(topic))).collect(),
        cluster: first.name.clone(),
    }
}
