//! Measures nodes, their events and their quorum.

use scenario::condition::EventFilter;
use scenario::events::{EventKind, EventSource, ReportingNodes};
use scenario::{NodeDef, Target};
use wire::sorted::SortedSet;

use super::{Evaluator, Member, join};
use crate::observer::NamedEvent;

impl Evaluator<'_> {
    pub(super) fn selected_nodes(&self, target: &Target) -> Result<Vec<Member>, String> {
        let names = self.view.resolve_names(target).map_err(|error| error.to_string())?;
        if names.is_empty() {
            return Err(format!("{target} selects no node"));
        }

        // An invariant can use an alias before its step. Such a name resolves to itself, and would seem to be down.
        let is_defined = |name: &String| {
            self.runner.scenario.cluster_of_node(name).is_some()
                || self.view.client(name).is_some()
                || self.runner.alias_names().any(|alias| alias == name)
        };
        match target {
            Target::Name(name) if self.is_invariant && names.contains(name) && !is_defined(name) => {
                Err(format!("no step has defined {name}"))
            }
            _ => Ok(names.into_iter().map(Member::Node).collect()),
        }
    }

    pub(super) fn has_node_state(&mut self, member: &Member, wanted: &str) -> Option<bool> {
        let Member::Node(name) = member else { unreachable!("the parser requires a node beside a state") };
        if wanted == "fenced"
            && !self.runner.scenario.all_nodes().any(|node| node.broker && node.name == *name)
        {
            return self.missing(|| format!("only a broker can be fenced, and {name} is none"));
        }

        let state = self.view.node_state(name);
        self.note(|| format!("{name} {state}"));
        Some(state == wanted)
    }

    pub(super) fn has_event(
        &mut self,
        kind: &EventKind,
        filter: Option<&EventFilter>,
        member: &Member,
    ) -> Option<bool> {
        let runner = self.runner;
        if kind.nodes == ReportingNodes::Kafka && runner.addons.nodes.is_none() {
            return self.missing(|| format!("only Apache Kafka's nodes report {}", kind.name));
        }

        let only = if let Member::Node(name) = member { Some(name.as_str()) } else { None };
        if let Some(name) = only {
            self.check_can_report(name, kind)?;
        }
        if let Some(filter) = filter.filter(|filter| !self.has_existed(filter)) {
            return self.missing(|| format!("there is no {filter}"));
        }

        let events = match self.is_invariant {
            true => runner.observer.changes.new_events.as_deref().expect("invariants ask for new events"),
            false => &runner.observer.node_events,
        };
        let cluster = self.condition.cluster.as_ref();
        let is_selected = |(node, event): &(&str, &NamedEvent)| {
            let cluster_of_node = || runner.scenario.cluster_of_node(node);
            let has_led = |name: &str| {
                let Some((leaders, cluster)) = event.leaders.zip(cluster_of_node()) else { return false };
                cluster.nodes.iter().any(|it| it.name == name && leaders.contains(&it.id))
            };
            only.is_none_or(|only| only == *node || has_led(only))
                && cluster.is_none_or(|name| cluster_of_node().is_some_and(|it| it.name == *name))
        };
        let is_wanted = |(_, event): &(&str, &NamedEvent)| {
            event.name == kind.name && filter.is_none_or(|filter| event.passes(filter))
        };
        let found = events.iter().filter(is_wanted).find(is_selected);
        let found = found.map(|(node, event)| (only.unwrap_or(node), &event.partition));

        self.note(|| match (found, only) {
            (Some((node, Some((index, topic)))), _) => format!("{node}: {kind} of {topic}-{index}"),
            (Some((node, None)), _) => format!("{node}: {kind}"),
            (None, None) => format!("no {kind}"),
            (None, Some(node)) => {
                match SortedSet::from_iter(events.iter().filter(is_selected).map(|(_, event)| event.name)) {
                    names if names.is_empty() => format!("{node}: no event"),
                    names => format!("{node}: {}", join(names.into_iter())),
                }
            }
        });
        Some(found.is_some())
    }

    /// That a broker never reports an event of controllers says nothing about that event.
    fn check_can_report(&mut self, name: &str, kind: &EventKind) -> Option<()> {
        let (has_role, role): (fn(&NodeDef) -> bool, _) = match kind.source {
            EventSource::AnyNode | EventSource::ControllerAndLeader => (|_| true, "node"),
            EventSource::Broker | EventSource::GroupCoordinator => (|node| node.broker, "broker"),
            EventSource::Controller => (|node| node.controller, "controller"),
            EventSource::Client => unreachable!("the parser refuses the event of a client"),
        };
        if self.runner.scenario.all_nodes().any(|node| node.name == name && has_role(node)) {
            return Some(());
        }
        self.missing(|| format!("only a {role} reports {kind}, and {name} is none: leave out \"node\""))
    }

    pub(super) fn has_existed(&self, filter: &EventFilter) -> bool {
        let observer = &self.runner.observer;
        let key = (filter.topic.clone(), filter.partition.unwrap_or(0));
        self.runner.cluster_ids().any(|id| {
            observer.state_of(id).partitions.contains_key(&key)
                || observer.checkers_of(id).was_deleted(&filter.topic)
        })
    }

    pub(super) fn quorum_epoch(&mut self) -> Option<f64> {
        // The first election makes the epoch 1.
        match self.view.quorum().epoch {
            0 => self.missing(|| "epoch unknown, because no controller is running".to_owned()),
            epoch => self.counted(epoch.into()),
        }
    }

    pub(super) fn quorum_lag(&mut self) -> Option<f64> {
        match self.view.quorum().lag {
            Some(lag) => self.counted(lag as f64),
            None => self.missing(|| "lag unknown, because there is no leader".to_owned()),
        }
    }
}
