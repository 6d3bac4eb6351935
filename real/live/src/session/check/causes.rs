//! Names the steps that have touched a finding's record, from the [`RunHistory`] of the recording. Real nodes cannot run
//! again without a step, so none is blamed.

use std::collections::BTreeMap;
use std::sync::Arc;

use account::{KeyEventRow, condense};
use history::run::{BLOCKS, Fault, LinkChange, LinkFaultKind, RunHistory};
use programs::verdict::Clue;
use programs::verdict::outside::display_name;
use scenario::{ClusterId, Scenario};
use server::tap;
use wire::sans_io::Nanos;
use world::{Direction, ProcId, SimEventKind, SimTime};

use super::history::ClusterHistory;
use super::recording::{Entry, EntryKind, LinkFaults};

const HIT_DELAY: Nanos = Nanos::from_millis(200);

pub(super) fn seconds(at: SimTime) -> f64 {
    at.0 as f64 / 1e9
}

/// Builds a history from entries. Each host of the network is one process, and the nodes come first.
#[derive(Clone, Debug, Default)]
pub(super) struct Past {
    pub run: RunHistory,
    hosts: BTreeMap<String, ProcId>,
    links: LinkFaults,
    last_step: SimTime,
}

impl Past {
    pub(super) fn new(scenario: &Scenario) -> Past {
        let mut past = Past { run: RunHistory::of_real_nodes(), ..Past::default() };
        for node in &scenario.cluster.nodes {
            past.host(&node.name, Some(node.id));
        }
        past.host(tap::ALL_CLIENTS, None);
        past
    }

    fn host(&mut self, name: &str, node: Option<i32>) -> ProcId {
        let next = ProcId(self.hosts.len() as u32);
        *self.hosts.entry(name.to_owned()).or_insert_with(|| {
            self.run.add_process(next, &Arc::from(name), next.0, node.map(|id| (ClusterId::FIRST, id)));
            next
        })
    }

    pub(super) fn apply(&mut self, &Entry { at, ref kind }: &Entry) {
        let (node, event) = match kind {
            EntryKind::Node { node, event } => (node, SimEventKind::Node(event.clone())),
            EntryKind::Process { node, event } => (node, SimEventKind::Proc(event.clone())),
            EntryKind::Step { verb, text } => {
                self.last_step = at;
                return self.run.add_session_step(at, *verb, text);
            }
            EntryKind::Hit { client, hit, .. } => {
                let client = self.host(&tap::host_name(client), None);
                // The entry follows the frames, since it passes through the session's thread.
                self.run.on_hit(SimTime(at.0.saturating_sub(HIT_DELAY.0)), client, hit);
                return self.run.on_hit(at, client, hit);
            }
            EntryKind::Links(links) => return self.set_links(links),
            _ => return,
        };
        if let Some(proc) = self.hosts.get(&**node) {
            self.run.on_event(at, *proc, ClusterId::FIRST, &event);
        }
    }

    /// Records the difference from the previous state of the network as the doing of the last step.
    fn set_links(&mut self, links: &LinkFaults) {
        let previous = std::mem::replace(&mut self.links, links.clone());
        for link in links.keys().chain(previous.keys().filter(|it| !links.contains_key(it))) {
            let [old, new] = [&previous, links].map(|all| all.get(link).copied().unwrap_or_default());
            let sides =
                Some(([&link.0, &link.1].map(|name| vec![self.host(name, None).0]), Direction::Forth));
            let cut = (old.cut != new.cut).then_some((LinkFaultKind::Cut, new.cut.then_some(BLOCKS)));
            let delay = Some(Nanos(new.delay.as_nanos() as u64));
            for (kind, delay) in
                cut.into_iter().chain((old.delay != new.delay).then_some((LinkFaultKind::Changed, delay)))
            {
                self.run.change_links(self.last_step, LinkChange { kind, sides: sides.clone(), delay });
            }
        }
    }
}

impl ClusterHistory {
    /// Returns the faults of the processes that have handled a finding's record, while they did.
    fn faults_around(&self, clue: &Clue) -> Vec<Fault> {
        let Past { run, hosts, .. } = &self.past;
        let node = |id: i32| run.node(ClusterId::FIRST, id);
        match clue {
            Clue::None => Vec::new(),
            Clue::Gone(record) => {
                let Some(leaders) = self.partitions.get(&record.partition).map(|known| &known.leaders) else {
                    return Vec::new();
                };
                let next = leaders.leader_without(record);
                let ids = next.into_iter().flat_map(|term| leaders.nodes_of(term)).chain([record.broker]);
                let procs = Vec::from_iter(ids.filter_map(node));
                let gone = next.map_or(SimTime(u64::MAX), |term| term.at);

                // Without another leader, the time of the loss is unknown, and only a disk can have lost the record.
                let mut faults = run.faults_among(&procs, &(record.at.min(gone)..=record.at.max(gone)));
                faults.retain(|fault| next.is_some() || fault.destroys_data());
                faults
            }
            Clue::Retried { process, broker, first, again } => {
                let own = self.client_ids.iter().find(|id| display_name(id) == **process);
                let own = own.and_then(|id| hosts.get(&tap::host_name(id)));
                let clients = own.into_iter().chain(hosts.get(tap::ALL_CLIENTS)).copied();
                run.faults_among(&Vec::from_iter(clients.chain(node(*broker))), &(*first..=*again))
            }
        }
    }

    fn steps_around(&self, clue: &Clue) -> Vec<KeyEventRow> {
        let steps = self.faults_around(clue).into_iter().filter_map(|fault| self.past.run.step_of(&fault));
        let mut rows: Vec<_> =
            steps.filter_map(|it| Some(row(it.step?.at_seconds, "step", it.text))).collect();
        rows.dedup();
        rows
    }

    /// Returns the sentence on the steps around a finding, after a space, or "".
    fn meanwhile(&self, clue: &Clue) -> String {
        let steps = self.steps_around(clue);
        let names = steps.iter().map(|it| format!("step \"{}\" at {:.3} s", it.event, it.at_seconds));
        if steps.is_empty() {
            String::new()
        } else {
            format!(" It happened with the {}.", condense::list(names, " and the "))
        }
    }

    /// Returns the sentences on how a finding came about, each after a space.
    pub(super) fn cause(&self, clue: &Clue) -> String {
        let Clue::Gone(record) = clue else { return self.meanwhile(clue) };
        let leaders = self.partitions.get(&record.partition).map(|known| &known.leaders);
        let election = leaders
            .and_then(|it| Some(format!(" {}", it.describe(it.leader_without(record)?, SimTime::ZERO))));
        self.meanwhile(clue) + &election.unwrap_or_default()
    }

    /// Returns the table of events for a finding.
    pub(super) fn key_events(&self, clue: &Clue) -> Vec<KeyEventRow> {
        let mut rows = self.steps_around(clue);
        let mut add = |at, actor: &str, event, offsets| {
            rows.push(KeyEventRow { offsets, ..row(seconds(at), actor, event) })
        };
        match clue {
            Clue::None => {}
            Clue::Gone(record) => {
                let text = "confirms the record to the client".to_owned();
                add(record.at, self.node_name(record.broker), text, record.offset.to_string());
                if let Some(term) =
                    self.partitions.get(&record.partition).and_then(|it| it.leaders.leader_without(record))
                {
                    let text = format!("leads epoch {}", term.epoch);
                    add(term.at, self.node_name(term.broker), text, format!("end {}", term.start));
                }
            }
            Clue::Retried { process, broker, first, again } => {
                add(*first, process, format!("sends the record to broker-{broker}"), String::new());
                add(*again, process, "sends it again".to_owned(), String::new());
            }
        }
        rows.sort_by(|one, other| one.at_seconds.total_cmp(&other.at_seconds));
        rows
    }
}

fn row(at_seconds: f64, actor: &str, event: String) -> KeyEventRow {
    KeyEventRow { at_seconds, actor: actor.to_owned(), event, offsets: String::new() }
}
