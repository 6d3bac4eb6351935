//! Reads from a run whether its faults have shown all their effects, and what then stays down until a repair.
//!
//! Both come from the state of the cluster. Measuring them with clients would depend on where the messages happen to go,
//! and on timeouts that no setting of the cluster shortens.

use std::collections::BTreeMap;

use broker_core::event::PartitionState;
use broker_core::metadata::TopicIdPartition;
use history::wait::RunView;
use scenario::fault::Until;
use sim::runner::environment::view::SimView;
use sim::runner::steps::evaluate::View;
use world::{NodeView, ProcState};

use super::snapshot::PartitionKey;
use super::subjects::{Subject, Subjects};
use super::targets::Traffic;
use crate::remedy::MIN_ISR;

/// Why a subject does not work.
#[derive(Clone, Debug)]
pub struct Stop {
    /// A clause, such as `orders-0 has no leader`.
    pub text: String,
    /// A state that does not hold, if a scenario can express one.
    pub unmet: Option<Until>,
}

/// Which nodes run, and which of them reach each other.
pub struct Reach<'a> {
    view: &'a SimView<'a>,
    /// The host of each node whose process runs.
    hosts: BTreeMap<i32, u32>,
    /// The node that takes itself for the active controller.
    leader: Option<i32>,
    voters: Vec<i32>,
}

impl<'a> Reach<'a> {
    pub fn of(view: &'a SimView<'a>) -> Reach<'a> {
        let world = view.world;
        let hosts = view.runner.scenario.cluster.nodes.iter().filter_map(|node| {
            let proc = world.proc(&node.name)?;
            let runs = !matches!(world.state(proc), ProcState::Down | ProcState::Halted | ProcState::Paused);
            runs.then(|| (node.id, world.host_of(proc)))
        });
        let quorum = view.quorum();
        Reach { view, hosts: hosts.collect(), leader: quorum.leader, voters: quorum.voters }
    }

    fn talks(&self, one: i32, other: i32) -> bool {
        let Some((from, to)) = self.hosts.get(&one).zip(self.hosts.get(&other)) else { return false };
        one == other
            || !self.view.world.links().blocked(*from, *to) && !self.view.world.links().blocked(*to, *from)
    }

    fn has_majority(&self, node: i32) -> bool {
        2 * self.voters.iter().filter(|voter| self.talks(node, **voter)).count() > self.voters.len()
    }

    fn active_controller(&self) -> Option<i32> {
        self.leader.filter(|leader| self.has_majority(*leader))
    }

    /// Returns true if a controller is active, and reaches a broker.
    pub fn has_controller(&self) -> bool {
        self.active_controller().is_some() && self.uninformed_broker().is_none()
    }

    fn name(&self, id: i32) -> &str {
        let node = self.view.runner.scenario.cluster.nodes.iter().find(|node| node.id == id);
        node.map_or("a broker", |node| &node.name)
    }

    /// Returns true if a node is about to elect, fence, register or restart, or an ISR is about to change.
    pub fn has_pending_timer(&self, traffic: &Traffic) -> bool {
        let runner = self.view.runner;
        let active = self.active_controller();
        let may_elect = self.voters.iter().any(|voter| self.has_majority(*voter));
        if active.is_none() && (may_elect || self.leader.is_some()) {
            return true;
        }

        for node in &runner.scenario.cluster.nodes {
            let is_pending = match self.view.node_state(&node.name).as_str() {
                "starting" | "stopping" => true,
                "fenced" => active.is_some_and(|active| self.talks(node.id, active)),
                "running" => node.broker && active.is_some_and(|active| !self.talks(node.id, active)),
                _ => runner.restart_is_pending(&node.name),
            };
            if is_pending {
                return true;
            }
        }

        let Some(active) = active else { return false };
        runner.observer.cluster.partitions.iter().any(|(key, state)| {
            let is_due = |id: &i32| match state.isr.contains(id) {
                // A follower that lacks nothing stays in the ISR, although it does not fetch.
                true => !self.talks(*id, active) || !self.talks(*id, state.leader) && traffic.is_busy(key),
                false => self.talks(*id, active) && self.talks(*id, state.leader),
            };
            state.leader >= 0 && state.replicas.iter().any(is_due)
        })
    }

    /// Returns the subjects whose own topics take no writes.
    pub fn stops(&self, subjects: &Subjects) -> BTreeMap<Subject, Stop> {
        let of_subject = |(subject, needs): (&Subject, &super::subjects::Needs)| {
            let stop = match subject {
                Subject::Cluster if self.uninformed_broker().is_some() => Some(Stop {
                    text: "no broker reaches the controller, so no partition gets a new leader".to_owned(),
                    unmet: None,
                }),
                Subject::Cluster => self.active_controller().is_none().then(|| Stop {
                    text: "the quorum has no leader, so no partition gets a new one".to_owned(),
                    unmet: Some(Until::ActiveController),
                }),
                // Transactions have a topic of their own, which comes last.
                _ => needs.own.iter().rev().find_map(|topic| self.stop_of_topic(topic, subjects)),
            };
            Some((subject.clone(), stop?))
        };
        subjects.needs.iter().filter_map(of_subject).collect()
    }

    /// Returns true if the subject, or a topic that it uses, takes no writes.
    pub fn is_blocked(&self, subject: &Subject, subjects: &Subjects) -> bool {
        let mut topics =
            subjects.needs.get(subject).into_iter().flat_map(|it| it.own.iter().chain(&it.others));
        topics.any(|topic| self.stop_of_topic(topic, subjects).is_some())
    }

    fn stop_of_topic(&self, topic: &String, subjects: &Subjects) -> Option<Stop> {
        let all = (topic.clone(), 0)..=(topic.clone(), i32::MAX);
        let mut partitions = self.view.runner.observer.cluster.partitions.range(all);
        let image = self.uninformed_broker().map(|broker| broker.image());
        partitions.find_map(|(key, state)| {
            let id = |topic_id| TopicIdPartition { topic_id, partition: key.1 };
            let known = image.and_then(|image| image.partition(id(image.topics.id_of(topic)?)));
            let known =
                known.map(|it| PartitionState { leader: it.leader, isr: it.isr.to_vec(), ..state.clone() });
            self.stop_of_partition(key, known.as_ref().unwrap_or(state), subjects.min_isr[topic])
        })
    }

    /// Returns a running broker, if the active controller reaches none. It fences them all, but they go on as they were.
    fn uninformed_broker(&self) -> Option<&'a dyn NodeView> {
        let (active, world) = (self.active_controller()?, self.view.world);
        let nodes = self.view.runner.scenario.cluster.nodes.iter();
        let mut brokers = nodes.filter(|node| node.broker && self.hosts.contains_key(&node.id));
        let first = brokers.next().filter(|it| !self.talks(it.id, active))?;
        brokers.all(|it| !self.talks(it.id, active)).then(|| world.node_view(world.proc(&first.name)?))?
    }

    fn stop_of_partition(&self, key: &PartitionKey, state: &PartitionState, min_isr: usize) -> Option<Stop> {
        let partition = || super::snapshot::name(key);
        let stop = |text: String, unmet| Some(Stop { text: format!("{} {text}", partition()), unmet });
        if state.leader < 0 {
            return stop("has no leader".to_owned(), Some(Until::AnyLeader { partition: partition() }));
        }

        if let Some(absent) = state.isr.iter().find(|id| !self.talks(**id, state.leader)) {
            let absent =
                self.name(if self.hosts.contains_key(&state.leader) { *absent } else { state.leader });
            if self.active_controller().is_some() {
                return stop(format!("waits for {absent}"), None);
            }
            let text = format!("waits for {absent}, and no controller is active");
            return stop(text, Some(Until::ActiveController));
        }
        let (in_sync, replicas) = (state.isr.len(), state.replicas.len());
        if in_sync == replicas {
            return None;
        }

        // A command may have changed the setting since the start.
        let world = self.view.world;
        let leader = world.proc(self.name(state.leader)).and_then(|proc| world.node_view(proc));
        let own = leader.and_then(|node| node.image().configs.topic_value(&key.0, MIN_ISR)?.parse().ok());
        let min_isr = own.unwrap_or(min_isr);
        let size = min_isr.min(replicas);
        let text = format!("has {in_sync} of {replicas} replicas in sync, and {MIN_ISR} is {min_isr}");
        stop(text, Some(Until::IsrAtLeast { partition: partition(), size })).filter(|_| in_sync < size)
    }
}

/// Returns true if a client is down for a restart, or waits for something. Unless `is_patient`, a wait does not count if
/// only a repair can end it.
pub fn has_waiting_client(view: &SimView<'_>, subjects: &Subjects, is_patient: bool) -> bool {
    let observer = &view.runner.observer;
    let mut processes = view.runner.scenario.clients.iter().flat_map(scenario::Client::processes);
    if processes.any(|process| view.runner.restart_is_pending(&process)) {
        return true;
    }

    let outages = observer.outages.reports(observer.origin, view.world.now());
    let mut open = outages.iter().filter(|outage| !outage.ended).peekable();
    if is_patient || open.peek().is_none() {
        return open.peek().is_some();
    }
    let reach = Reach::of(view);
    open.any(|outage| subjects.of_process(&outage.client).is_none_or(|it| !reach.is_blocked(it, subjects)))
}
