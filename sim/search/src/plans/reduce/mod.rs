//! Writes the scenarios on which plans run, so that thousands of equal topics cost as much as one.
//!
//! - The **sample** has all nodes, and one topic and group of each class (`classes`). Plans of one fault run on it.
//! - The **core** has one partition of each class, and only its brokers (`core`). Plans of more faults run on it.
//! - The **whole** file confirms each counter-example.
//!
//! The first two have thin traffic, unless a check needs the file's load (`needs`). All three have the same `placement`.

mod classes;
mod core;
mod needs;
mod placement;

use std::collections::{BTreeMap, BTreeSet};

use scenario::{ClientKind, Topic};
use serde_json::{Value, json};

use super::base::{Base, list, remove};
use super::error::SearchError;
use super::options::SearchOptions;
use super::probes::{KEYS_PER_PARTITION, Probes, group_of};
use super::settings::is_internal;
use super::source::Source;
use super::subjects::Subject;
use classes::Selection;
pub use classes::{definition_of, settings_of};
pub use needs::singles_out_nodes;
use needs::{NamesInUse, chooses_partitions};
use placement::{Brokers, MAX_DRAWN_PARTITIONS};

/// The most partitions of a run. A search of three nodes then takes minutes, and more nodes need more plans.
const MAX_PARTITIONS: usize = 10_000;
/// The most topics and clients of a run.
const MAX_CLIENTS: usize = 2_000;
/// A file with more partitions confirms its counter-examples without the topics that are equal to others.
const MAX_WHOLE_PARTITIONS: usize = 1_000;
/// A topic has this many partitions in the sample, and further ones only if they have a new pattern.
const SAMPLED_PARTITIONS: usize = 100;

/// Thin traffic, in messages a minute: for each partition, at least for a topic of the sample, and at most for all topics.
const PARTITION_RATE: usize = 30;
const LEAST_SAMPLE_RATE: usize = 60;
const MAX_TOTAL_RATE: usize = 12_000;

/// How much of a file a scenario has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scale {
    Core,
    Sample,
    Whole,
}

pub struct Reduction {
    /// Its scenario has the default topic too, which its document lacks.
    pub base: Base,
    pub selection: Selection,
    /// True if the producers send less than the file says.
    pub is_thin: bool,
    /// False if the file names nodes, or nothing is reduced.
    pub has_core: bool,
    brokers: Brokers,
    /// The topics that keep all their partitions.
    pinned: BTreeSet<usize>,
    seed: u64,
}

impl Reduction {
    pub fn of(source: &Source, seed: u64, options: &SearchOptions) -> Reduction {
        let mut base = Base::of(source.scenario.clone(), source.document.clone());
        base.scenario.topics = source.topics().cloned().collect();
        if !options.is_audit() {
            base.document["finally"]["restore"] = true.into();
        }

        let scenario = &base.scenario;
        let names = NamesInUse::of(&base.document);
        let reduces = options.shortcuts && !base.is_rigid();
        let is_pinned = |index: &usize| {
            let name = &scenario.topics[*index].name;
            !reduces
                || names.has_partition_of(name)
                || scenario.clients.iter().any(|it| chooses_partitions(it, name))
        };
        let pinned = BTreeSet::from_iter((0..scenario.topics.len()).filter(is_pinned));

        let mut reduction = Reduction {
            selection: Selection::all(scenario),
            is_thin: reduces && !needs::needs_load(&base),
            has_core: reduces && !singles_out_nodes(&base),
            brokers: Brokers::of(&scenario.cluster, options),
            pinned,
            seed,
            base,
        };
        if reduces {
            reduction.selection = reduction.select(source, &names);
        }
        reduction
    }

    fn select(&self, source: &Source, names: &NamesInUse) -> Selection {
        let scenario = &self.base.scenario;
        let mut drawn: BTreeMap<String, (usize, String)> = BTreeMap::new();
        let mut patterns = BTreeMap::new();
        let of_topic = |(index, topic): (usize, &Topic)| {
            let name = &topic.name;
            if self.pinned.contains(&index)
                || names.has(name)
                || is_internal(name)
                || source.is_default_topic(name)
            {
                return format!("{name:?}");
            }

            let settings = settings_of(topic);
            let (partitions, last) = drawn.entry(settings.clone()).or_default();
            if topic.assignment.is_some() || *partitions < MAX_DRAWN_PARTITIONS {
                let mut of_list = |list: Vec<i32>| {
                    patterns.entry(list).or_insert_with_key(|it| self.brokers.pattern(it)).clone()
                };
                let lists = BTreeSet::from_iter(self.assignment(topic));
                *last = format!("{:?}", BTreeSet::from_iter(lists.into_iter().map(&mut of_list)));
                *partitions += topic.partitions as usize;
            }
            format!("{settings} {last}")
        };
        let of_topics = scenario.topics.iter().enumerate().map(of_topic).collect();

        let of_client = |client: &scenario::Client| match names.has(&client.name)
            || group_of(&client.kind).is_some_and(|group| names.has(group))
        {
            true => format!("{:?}", client.name),
            false => definition_of(
                &self.base.document["clients"][&client.name],
                self.is_thin && !needs::can_reorder(client),
            ),
        };
        Selection::of(scenario, of_topics, scenario.clients.iter().map(of_client).collect())
    }

    fn assignment(&self, topic: &Topic) -> Vec<Vec<i32>> {
        topic
            .assignment
            .clone()
            .unwrap_or_else(|| placement::draw(&self.base.scenario.cluster, topic, self.seed))
    }

    /// Returns the scenario of one scale, with its probes.
    pub fn at(&self, scale: Scale, options: &SearchOptions) -> Result<(Base, Probes), SearchError> {
        let scenario = &self.base.scenario;
        let partitions: usize = scenario.topics.iter().map(|topic| topic.partitions as usize).sum();
        let is_complete = scale == Scale::Whole && partitions <= MAX_WHOLE_PARTITIONS;
        let mut topics = self.simulated_topics(is_complete)?;
        let mut document = self.base.document.clone();

        let core = (scale == Scale::Core).then(|| self.shrink_to_core(&mut document, &mut topics)).flatten();
        self.write_topics(&mut document, &topics, is_complete);
        if !is_complete {
            self.remove_clients(&mut document, &topics);
        }

        // The time of a run is proportional to its messages.
        let simulated: usize = topics.iter().map(|topic| topic.partitions as usize).sum();
        let of_partition = (MAX_TOTAL_RATE / simulated.max(1)).clamp(PARTITION_RATE / 2, PARTITION_RATE);
        let least = if scale == Scale::Core || of_partition < PARTITION_RATE { 0 } else { LEAST_SAMPLE_RATE };
        let per_minute = |partitions: usize| (partitions * of_partition).max(least);
        if self.is_thin && scale != Scale::Whole {
            self.thin_traffic(&mut document, &topics, scale, per_minute);
        }

        let mut probes = Probes::default();
        if !self.base.is_rigid() {
            let rate = |partitions| format!("{}/m", per_minute(partitions));
            probes = Probes::add(&mut document, core.as_ref().unwrap_or(scenario), &topics, options, rate);
        }
        if let Some(core) = &core {
            core::place_coordinators(&mut document, core, &topics);
        }
        Ok((self.base.with_document(document)?, probes))
    }

    /// Returns the chosen topics with their assignments. Only the controller places an internal topic.
    fn simulated_topics(&self, is_complete: bool) -> Result<Vec<Topic>, SearchError> {
        let scenario = &self.base.scenario;
        let check = |count: usize, limit: usize, unit| match count <= limit {
            true => Ok(()),
            false => Err(SearchError::TooLarge {
                name: scenario.name.clone(),
                count: count as u64,
                unit,
                limit: limit as u64,
            }),
        };
        // Placing the partitions of many huge topics would take long.
        let reducible = self.selection.topics.difference(&self.pinned);
        let fewest =
            reducible.map(|index| SAMPLED_PARTITIONS.min(scenario.topics[*index].partitions as usize));
        check(fewest.sum(), MAX_PARTITIONS, "partitions")?;
        let count = self.selection.topics.len().max(self.selection.clients.len());
        check(count, MAX_CLIENTS, "topics or clients")?;

        let placed = |index: &usize| {
            let topic = &scenario.topics[*index];
            if is_internal(&topic.name) {
                return topic.clone();
            }
            let mut assignment = self.assignment(topic);
            if !is_complete && !self.pinned.contains(index) && assignment.len() > SAMPLED_PARTITIONS {
                let (mut known, mut count) = (BTreeSet::new(), 0);
                assignment.retain(|list| {
                    count += 1;
                    known.insert(self.brokers.pattern(list)) || count <= SAMPLED_PARTITIONS
                });
            }
            Topic { partitions: assignment.len() as i32, assignment: Some(assignment), ..topic.clone() }
        };
        Ok(self.selection.topics.iter().map(placed).collect())
    }

    fn shrink_to_core(&self, document: &mut Value, topics: &mut Vec<Topic>) -> Option<scenario::Scenario> {
        let scenario = &self.base.scenario;
        let is_pinned =
            |topic: &Topic| self.pinned.iter().any(|index| scenario.topics[*index].name == topic.name);
        topics.retain(|topic| !is_internal(&topic.name));
        let pinned = Vec::from_iter(topics.extract_if(.., |topic| is_pinned(topic)));
        core::keep_one_of_each_pattern(topics, &self.brokers);
        topics.extend(pinned);
        core::remove_brokers(document, scenario, topics)
    }

    /// Writes down where the replicas are. The name of a broker then stands for the same role with any seed, and on Apache
    /// Kafka.
    fn write_topics(&self, document: &mut Value, topics: &[Topic], keeps_others: bool) {
        let owner = match document.get("clusters") {
            Some(_) => &mut document["clusters"][&self.base.scenario.cluster.name],
            None => document,
        };
        if topics.is_empty() {
            return;
        }

        let written = list(&mut owner["topics"]);
        let declared = self.base.scenario.topics.iter().skip(written.len());
        written.extend(declared.map(|default_topic| json!({ "name": default_topic.name })));
        let simulated: BTreeMap<&str, &Topic> =
            topics.iter().map(|topic| (topic.name.as_str(), topic)).collect();
        written.retain_mut(|json| {
            let Some(topic) = json["name"].as_str().and_then(|name| simulated.get(name)) else {
                return keeps_others;
            };
            if let Some(assignment) = &topic.assignment {
                json["assignment"] = json!(assignment);
                ["partitions", "replication_factor", "replicas"]
                    .into_iter()
                    .for_each(|key| remove(json, key));
            }
            true
        });
    }

    /// Removes the clients that are not simulated, and from the others the topics that are not.
    fn remove_clients(&self, document: &mut Value, topics: &[Topic]) {
        let scenario = &self.base.scenario;
        let is_gone = |name: &Value| {
            topics.iter().all(|topic| name != &topic.name)
                && scenario.topics.iter().any(|topic| name == &topic.name)
        };
        for (index, client) in scenario.clients.iter().enumerate() {
            let clients = &mut document["clients"];
            if !self.selection.clients.contains(&index) {
                remove(clients, &client.name);
            } else if let Some(Value::Array(read)) = clients[&client.name].pointer_mut("/consumer/topics") {
                read.retain(|name| !is_gone(name));
            }
        }
    }

    fn thin_traffic(
        &self,
        document: &mut Value,
        topics: &[Topic],
        scale: Scale,
        per_minute: impl Fn(usize) -> usize,
    ) {
        for client in self.selection.clients.iter().map(|index| &self.base.scenario.clients[*index]) {
            let ClientKind::Producer { topic, rate, keys, template, partition, count: None, .. } =
                &client.kind
            else {
                continue;
            };
            let partitions =
                topics.iter().find(|it| it.name == *topic).map_or(1, |it| it.partitions as usize);
            let body = &mut document["clients"][&client.name]["producer"];
            if rate * 60.0 > per_minute(partitions) as f64 && !needs::can_reorder(client) {
                body["rate"] = format!("{}/m", per_minute(partitions)).into();
            }
            // Without keys, so few messages would all go to one of the patterns.
            if scale == Scale::Core && partitions > 1 && (*keys, template, partition) == (0, &None, &None) {
                body["keys"] = (KEYS_PER_PARTITION * partitions).into();
            }
        }
    }

    /// Returns each way to give the brokers of a partition of `from` the roles of an equal partition of `to`: the index of
    /// that partition, and the pairs of brokers.
    pub fn counterparts(
        &self,
        from: &[(i32, Vec<i32>)],
        to: &[(i32, Vec<i32>)],
    ) -> Vec<(i32, Vec<(i32, i32)>)> {
        let brokers = &self.brokers;
        let known = self.base.scenario.cluster.brokers();
        let counterpart = |(_, replicas): &(i32, Vec<i32>)| {
            // The plan may come from another version of the file, with other brokers.
            let pattern = replicas.iter().all(|id| known.contains(id)).then(|| brokers.pattern(replicas))?;
            let (index, equal) = to.iter().find(|(_, list)| brokers.pattern(list) == pattern)?;
            Some((*index, brokers.ordered(replicas).into_iter().zip(brokers.ordered(equal)).collect()))
        };
        from.iter().filter_map(counterpart).collect()
    }

    /// Returns the topics and groups that are not simulated, and get the results of this one.
    pub fn represented_by(&self, subject: &Subject) -> &[Subject] {
        self.selection.represented.get(subject).map_or(&[], Vec::as_slice)
    }
}

/// Replaces each key by a number from 0, which equal keys share.
pub fn numbers<K: Ord>(keys: impl IntoIterator<Item = K>) -> Vec<usize> {
    let mut known = BTreeMap::new();
    keys.into_iter().map(|key| number(&mut known, key)).collect()
}

/// Numbers distinct keys from 0.
fn number<K: Ord>(numbers: &mut BTreeMap<K, usize>, key: K) -> usize {
    let next = numbers.len();
    *numbers.entry(key).or_insert(next)
}
