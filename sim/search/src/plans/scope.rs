//! Says what a search has enumerated, what it has reduced, and what it has not tried.

use std::collections::BTreeSet;

use account::plain::{counted, list};
use scenario::fault::{FaultKind, Use};
use scenario::{Client, ClientKind, Scenario};

use super::options::MomentKind;
use super::reduce::Scale;
use super::search::PlanSearch;
use super::settings::{self, Role, TopicDefaults, UNCLEAN, is_internal};
use crate::remedy::MIN_ISR;

impl PlanSearch {
    /// Returns sentences on which plans there are.
    pub fn scope(&self) -> Vec<String> {
        let options = &self.options;
        let possible = BTreeSet::from_iter(self.single_faults().iter().map(|aim| aim.kind));
        let known = options.entrance.faults(Use::OnRequest);
        let faults = |selects: &dyn Fn(&FaultKind) -> bool| {
            join(known.iter().filter(|it| selects(it)).map(|it| it.name()))
        };
        let moments = |kinds: &[MomentKind]| join(kinds.iter().map(|kind| kind.name()));
        let in_writes = [MomentKind::Appended, MomentKind::Copied].into_iter();
        let of_one = Vec::from_iter(
            in_writes.filter(|it| options.first_moments(1).contains(it) && !options.moments.contains(it)),
        );

        let lists = [
            ("Faults", faults(&|kind| possible.contains(kind))),
            ("Moments", moments(&options.moments)),
            ("Further moments of a single fault", moments(&of_one)),
            ("Repairs", moments(&options.repairs)),
            ("Without a target here", faults(&|it| options.faults.contains(it) && !possible.contains(it))),
            ("Only with --faults", faults(&|kind| !options.faults.contains(kind))),
        ];
        let mut all = self.sample.base().changes.clone();
        all.extend(
            lists.iter().filter(|(_, list)| !list.is_empty()).map(|(lead, list)| format!("{lead}: {list}.")),
        );
        all.push(format!("No plan waits longer than {} for a moment.", self.sample.timing().settling));
        all.extend(self.sample.uses_symmetry.then(|| "Nodes in equal roles are one target.".to_owned()));
        all.iter().map(|sentence| self.source.scenario.secrets.hide(sentence).into_owned()).collect()
    }

    /// Returns the size of the file, such as `6 brokers in 3 racks, 3 controllers, 5 topics, 6 clients`.
    pub fn size(&self) -> String {
        let scenario = &self.source.scenario;
        let cluster = &scenario.cluster;
        let zones = BTreeSet::from_iter(cluster.nodes.iter().filter_map(|node| cluster.zone_of(node))).len();
        let racks = if zones > 0 { format!(" in {}", counted(zones as u64, "rack")) } else { String::new() };
        let counts = [
            (cluster.controllers().len(), "controller"),
            (scenario.topics.len(), "topic"),
            (scenario.clients.len(), "client"),
        ];
        let counts = counts
            .iter()
            .filter(|(count, _)| *count > 0)
            .map(|(count, noun)| format!(", {}", counted(*count as u64, noun)));
        format!("{}{racks}{}", counted(cluster.brokers().len() as u64, "broker"), String::from_iter(counts))
    }

    /// Returns one sentence on what the plans of up to that many faults leave out or add, if anything.
    pub fn reduced(&self, max_faults: u32) -> Option<String> {
        let partitions = |scenario: &Scenario| {
            let is_of_file = |name: &str| !is_internal(name) && self.source.topic(name).is_some();
            let topics = scenario.topics.iter().filter(|it| is_of_file(&it.name));
            topics.map(|topic| topic.partitions as u64).sum::<u64>()
        };
        let all: u64 =
            self.source.topics().filter(|it| !is_internal(&it.name)).map(|it| it.partitions as u64).sum();
        let sample = self.sample();
        let is_slower = |client: &Client| {
            sample.clients.iter().any(|it| it.name == client.name && it.kind != client.kind)
        };

        let mut parts = Vec::new();
        if self.reduction.is_thin && self.source.scenario.clients.iter().any(is_slower) {
            parts.push("thin traffic".to_owned());
        }
        if partitions(sample) < all {
            parts.push(format!("{} of {}", partitions(sample), counted(all, "partition")));
        }
        if let Some(core) =
            self.tree(Scale::of_plans(max_faults)).ok().filter(|it| !std::sync::Arc::ptr_eq(it, &self.sample))
        {
            let core = &core.base().scenario;
            let brokers = counted(core.cluster.brokers().len() as u64, "broker");
            parts.push(format!("from 2 faults on, {} on {brokers}", counted(partitions(core), "partition")));
        }
        (!parts.is_empty()).then(|| format!("Reduced: {}.", parts.join("; ")))
    }

    /// Returns what a reviewer of this cluster would ask about, and the search has not tried. Each is a clause.
    pub fn not_tried(&self, max_faults: u32) -> Vec<String> {
        let scenario = &self.source.scenario;
        let cluster = &scenario.cluster;
        let idle = Vec::from_iter(self.sample.idle.iter().map(ToString::to_string));
        let mut all =
            Vec::from_iter((!idle.is_empty()).then(|| format!("{}, to which nobody writes", list(&idle))));

        all.extend(self.source.left_out.iter().map(|part| format!("{part}, which only a sweep has")));

        let has_count = |client: &&Client| matches!(client.kind, ClientKind::Producer { count: Some(_), .. });
        let finite =
            Vec::from_iter(scenario.clients.iter().filter(has_count).map(|client| client.name.clone()));
        all.extend((!finite.is_empty()).then(|| format!("writes of {} after the \"count\"", list(&finite))));

        if self.options.is_audit() {
            all.extend((max_faults == 1).then(|| "two faults at once (--max-faults 2)".to_owned()));
            match Vec::from_iter(BTreeSet::from_iter(cluster.nodes.iter().map(|node| cluster.zone_of(node))))
                [..]
            {
                [None] => all.push("the loss of a zone, because the nodes have none".to_owned()),
                [Some(only)] => all.push(format!("the loss of zone {only}, which would take all nodes")),
                _ => {}
            }
        }

        let release = cluster.release;
        let defaults = TopicDefaults::new(scenario);
        let unclean = scenario.topics.iter().filter(|topic| defaults.allows_unclean(topic)).count() as u64;
        if unclean > 0 && !release.elects_uncleanly {
            let topics = counted(unclean, "topic");
            all.push(format!(
                "{UNCLEAN} of {topics}, which Kafka {release} ignores and an upgrade would enable"
            ));
        }
        let [of_brokers, in_effect] =
            [Role::Broker, Role::Controller].map(|role| settings::highest(scenario, role, MIN_ISR));
        if release.has_elr() && of_brokers > in_effect {
            all.push(format!("the brokers' {MIN_ISR}={of_brokers}, because Kafka {release} uses the controllers' {in_effect}"));
        }
        all.push("slow links, failing disks and wrong clocks".to_owned());
        all
    }
}

fn join<'a>(names: impl Iterator<Item = &'a str>) -> String {
    names.collect::<Vec<_>>().join(", ")
}
