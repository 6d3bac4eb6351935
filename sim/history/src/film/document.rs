//! The film as a JSON document. `docs/film.md` describes it.

use reports::outage::OutageReport;
use reports::{RunReport, Tone};
use scenario::program::Sink;
use scenario::{Client, ClientKind, Cluster, ClusterId, NodeDef, Scenario, Step, Target, Verb};
use world::SimTime;

use super::fact::Fact;
use super::format;
use super::table::{Table, column};
use super::{Fate, Film, Message};

/// The format version. Incremented when a reader of earlier films would misread a new one.
pub const FORMAT: u64 = 1;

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
}

impl Film {
    /// Writes the film as one JSON object on one line. `story::film_to_json` writes the whole document.
    pub fn to_json_without_story(&self, metadata: &FilmMetadata<'_>) -> String {
        let secrets = &metadata.scenario.secrets;
        let text = secrets.hide(metadata.text);
        let set: Vec<String> = metadata.set.iter().map(|change| secrets.hide(change).into_owned()).collect();
        let mut out =
            serde_json::to_string(&self.header(&FilmMetadata { text: &text, set: &set, ..*metadata }))
                .expect("all keys of the head are strings or integers");
        out.reserve(64 * self.frames.len());
        // The tables are streamed into the same object.
        assert_eq!(out.pop(), Some('}'));
        out.push(',');
        let mut table = |name: &str, write: &dyn Fn(&mut String)| {
            out.push_str(&format!("\"{name}\":"));
            write(&mut out);
            out.push(',');
        };
        let appends = ["at", "process", "partition", "first", "last", "epoch"];
        let log = ["at", "process", "partition", "offset"];
        table("appends", &|out| self.with_relative_times(&self.appends).write(appends, out));
        table("ends", &|out| self.with_relative_times(&self.ends).write(log, out));
        table("starts", &|out| self.with_relative_times(&self.starts).write(log, out));
        table("watermarks", &|out| self.with_relative_times(&self.watermarks).write(log, out));
        let reads = ["at", "process", "partition", "first", "last"];
        table("reads", &|out| self.with_relative_times(&self.reads).write(reads, out));
        table("commits", &|out| {
            self.with_relative_times(&self.commits).write(["at", "group", "partition", "offset"], out)
        });
        table("markers", &|out| self.write_markers(out));
        let transactional = ["at", "process", "partition", "first", "last", "producer"];
        table("transactional", &|out| {
            self.with_relative_times(&self.progress.transactional).write(transactional, out)
        });
        let processing = ["at", "process", "partition", "offset", "delay", "each"];
        table("processing", &|out| {
            self.with_relative_times(&self.progress.processing).write(processing, out)
        });
        table("messages", &|out| self.write_messages(metadata.scenario, out));
        table("frames", &|out| self.write_frames(out));
        self.write_details(metadata.scenario, &mut out);
        out.push_str("\"complete\":true}\n");
        out
    }

    /// Converts a time to microseconds since the start of step 0.
    pub(super) fn micros(&self, at: SimTime) -> i64 {
        (at.since(self.origin).0 / 1_000) as i64
    }

    pub(super) fn with_relative_times<const N: usize>(&self, table: &Table<N>) -> Table<N> {
        let mut table = table.clone();
        table.0.iter_mut().for_each(|row| row[0] = self.micros(SimTime(row[0] as u64)));
        table
    }

    /// Returns all fields of the document except the tables.
    fn header<'a>(&'a self, metadata: &FilmMetadata<'a>) -> format::Head<'a> {
        let FilmMetadata { program, scenario, text, set, report } = *metadata;
        let partitions = self.partitions.iter().enumerate().map(|(index, partition)| format::Partition {
            topic: &partition.topic,
            partition: partition.partition,
            replicas: self.replicas(index as u32),
            cluster: self.cluster_name(self.partition_clusters.get(index).copied()),
        });
        let reports::json::Document { steps, violations, clients, groups, options, mirrors, .. } =
            reports::json::Document::of(report);
        format::Head {
            film: FORMAT,
            program,
            scenario: format::Scenario {
                name: &scenario.name,
                title: &scenario.title,
                about: scenario.about.as_deref(),
                variant: scenario.variant.as_deref(),
                seed: report.seed,
                set,
                text,
                targets_coordinator: scenario.steps.iter().any(targets_coordinator),
            },
            digest: &report.digest,
            verdict: report.verdict.name(),
            why: report.reason.as_deref(),
            reproduce: &report.reproduce,
            end: self.micros(self.end),
            processes: self.processes.iter().map(|name| &**name).collect(),
            clusters: &self.clusters,
            nodes: scenario
                .clusters()
                .flat_map(|cluster| cluster.nodes.iter().map(|def| node(cluster, def)))
                .collect(),
            clients: scenario.clients.iter().map(|def| client(scenario, def)).collect(),
            groups: self.groups.iter().map(|name| &**name).collect(),
            partitions: partitions.collect(),
            fates: &Fate::NAMES,
            apis: self.apis(),
            results: format::Results { clients, groups, options, mirrors },
            steps,
            violations,
            outages: reports::outage::grouped(&report.outages).iter().map(|group| outage(group[0])).collect(),
            facts: self.facts.iter().map(|fact| self.fact(fact, report)).collect(),
        }
    }

    fn cluster_name(&self, id: Option<ClusterId>) -> Option<&str> {
        self.clusters.get(id?.index()).map(String::as_str)
    }

    /// Returns the replicas of a partition in its first recorded state.
    fn replicas(&self, index: u32) -> Vec<i32> {
        let first = self.facts.iter().find_map(|fact| match &fact.kind {
            super::fact::FactKind::Partition { partition, state, .. } if *partition == index => Some(state),
            _ => None,
        });
        first.map_or_else(Vec::new, |state| state.replicas.clone())
    }

    /// Returns the names of the APIs that were used, by API key.
    fn apis(&self) -> format::Apis {
        let mut keys: Vec<i16> = self.frames.iter().map(|frame| frame.api).collect();
        keys.sort_unstable();
        keys.dedup();
        format::Apis(
            keys.into_iter().filter_map(|key| Some((key, wire::ApiKey::from_i16(key)?.name()))).collect(),
        )
    }

    fn fact<'a>(&'a self, fact: &'a Fact, report: &'a RunReport) -> format::Fact<'a> {
        let line = fact.line.and_then(|line| report.timeline.get(line));
        let source = match (line, fact.proc) {
            (Some(line), _) => Some(line.actor.as_str()),
            (None, Some(proc)) => self.processes.get(proc as usize).map(|name| &**name),
            (None, None) => None,
        };
        let fields = fact.kind.fields(|at| self.micros(at));
        format::Fact {
            at: self.micros(fact.at),
            kind: (&fields).into(),
            who: source.filter(|source| !source.is_empty()),
            cluster: self.cluster_name(fact.cluster),
            cause: fact.cause,
            frame: fact.frame,
            text: line.map(|line| line.text.as_str()),
            tone: line.and_then(|line| tone(line.tone)),
            fields,
        }
    }

    fn write_markers(&self, out: &mut String) {
        let markers =
            self.with_relative_times(&self.markers).0.into_iter().zip(&self.progress.marker_producers);
        let rows = markers
            .map(|([at, proc, partition, offset, commit], id)| [at, proc, partition, offset, commit, *id]);
        Table(rows.collect()).write(["at", "process", "partition", "offset", "commit", "producer"], out);
    }

    fn write_messages(&self, scenario: &Scenario, out: &mut String) {
        let keys = self.keys(scenario);
        let all = || {
            self.messages.iter().flat_map(|(proc, messages)| {
                messages.iter().enumerate().map(move |(number, message)| (*proc, number, message))
            })
        };
        let optional = |value: Option<i64>| value.unwrap_or(-1);
        let mut write = |name, value_of: &dyn Fn(u32, usize, &Message) -> i64| {
            out.push(if name == "process" { '{' } else { ',' });
            column(name, all().map(|(proc, number, message)| value_of(proc, number, message)), out);
        };
        write("process", &|proc, _, _| proc.into());
        write("number", &|_, number, _| number as i64);
        write("partition", &|_, _, m| optional(m.partition.map(i64::from)));
        write("offset", &|_, _, m| optional(m.offset));
        write("made", &|_, _, m| self.micros(SimTime(m.created)));
        write("answered", &|_, _, m| optional(m.completed.map(|at| self.micros(SimTime(at)))));
        write("fate", &|_, _, m| m.fate as i64);
        write("key", &|proc, number, _| keys.key_of(proc, number as u64));
        out.push('}');
    }

    fn write_frames(&self, out: &mut String) {
        let mut write = |name, value_of: &dyn Fn(usize, &world::CapturedFrame) -> i64| {
            out.push(if name == "sent" { '{' } else { ',' });
            column(name, self.frames.iter().enumerate().map(|(index, frame)| value_of(index, frame)), out);
        };
        write("sent", &|_, f| self.micros(f.sent));
        write("taken", &|_, f| f.taken.map_or(-1, |index| self.micros(index) - self.micros(f.sent)));
        write("from", &|_, f| f.from.into());
        write("to", &|_, f| f.to.into());
        write("api", &|_, f| f.api.into());
        write("answer", &|_, f| f.is_response.into());
        write("bytes", &|_, f| f.bytes.into());
        write("cause", &|index, f| f.cause.map_or(0, |cause| index as i64 - i64::from(cause)));
        out.push('}');
    }
}

fn outage(outage: &OutageReport) -> format::Outage<'_> {
    let micros = |seconds: f64| (seconds * 1e6).round() as i64;
    format::Outage {
        from: micros(outage.from_seconds),
        to: micros(outage.to_seconds),
        summary: reports::outage::summary(outage),
        causes: reports::outage::clauses(outage.causes()).collect(),
        remedy: outage.remedy.as_ref().map(|remedy| remedy.text.as_str()),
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

fn name_of(cluster: &Cluster) -> Option<&str> {
    Some(cluster.name.as_str()).filter(|name| !name.is_empty())
}

fn node<'a>(cluster: &'a Cluster, node: &'a NodeDef) -> format::Node<'a> {
    let roles = [("broker", node.broker), ("controller", node.controller)];
    let roles = roles.iter().filter(|(_, has)| *has).map(|(role, _)| *role).collect();
    format::Node {
        name: &node.name,
        id: node.id,
        roles,
        rack: node.rack.as_deref(),
        cluster: name_of(cluster),
    }
}

fn client<'a>(scenario: &'a Scenario, client: &'a Client) -> format::Client<'a> {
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
            let topics = program.delivery.iter().flat_map(|delivery| {
                let to = if let Sink::Topic(topic) = &delivery.to { Some(topic) } else { None };
                delivery.from.iter().chain(to)
            });
            ("program", None, topics.cloned().collect())
        }
    };
    let first = scenario.cluster_by_id(client.clusters[0]);
    let clusters = client.clusters.iter().map(|id| scenario.cluster_by_id(*id));
    let setting = |name: &str, default| client.config.get(name).map_or(default, String::as_str);
    format::Client {
        acks: matches!(kind, "producer" | "transactional")
            .then(|| setting("acks", "all"))
            .map(|acks| if acks == "-1" { "all" } else { acks }),
        isolation: (kind == "consumer").then(|| setting("isolation.level", "read_uncommitted")),
        name: &client.name,
        kind,
        processes: client.processes(),
        group: group.map(|group| first.qualify(&group)),
        topics: clusters.flat_map(|cluster| topics.iter().map(|topic| cluster.qualify(topic))).collect(),
        cluster: name_of(first),
    }
}
