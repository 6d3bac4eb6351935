//! Sorts topics and clients into classes, and chooses those that are simulated.
//!
//! Two topics are equal if they have equal settings, placements and clients. Two clients are equal if they have equal
//! settings, topics and fellow members. That is circular, so the classes are split until nothing tells more apart.

use std::collections::{BTreeMap, BTreeSet};

use scenario::{Client, Scenario, Topic};
use serde_json::Value;

use super::numbers;
use crate::plans::base::remove;
use crate::plans::probes::{group_of, inputs_of, output_of};
use crate::plans::subjects::Subject;

/// The keys and the settings of a client that only name something.
const NAMING_KEYS: [&str; 5] = ["topic", "topics", "from", "to", "group"];
const NAMING_SETTINGS: [&str; 3] = ["client.id", "group.instance.id", "transactional.id"];

/// The topics and clients that are simulated, by their indexes.
pub struct Selection {
    pub topics: BTreeSet<usize>,
    pub clients: BTreeSet<usize>,
    /// The topics and groups that are left out, under the equal one that is not.
    pub represented: BTreeMap<Subject, Vec<Subject>>,
}

/// The topics that a client writes and reads, and the members of its group.
struct Links {
    output: Option<usize>,
    inputs: Vec<usize>,
    members: Vec<usize>,
}

/// Returns the settings of a topic, as far as a run can tell. Real topics often differ only in their retention.
pub fn settings_of(topic: &Topic) -> String {
    const DAY_MS: u64 = 86_400_000;
    let outlasts_run = |(name, value): &(&String, &String)| {
        *name == "retention.ms" && (*value == "-1" || value.parse().is_ok_and(|ms: u64| ms >= DAY_MS))
    };
    // A new field of a topic does not compile until it has been considered here.
    let Topic { name: _, partitions: _, replication_factor, assignment, config } = topic;
    let settings = Vec::from_iter(config.iter().filter(|setting| !outlasts_run(setting)));
    format!("{replication_factor} {} {settings:?}", assignment.is_some())
}

/// Returns the definition of a client without names. With `ignores_load`, it has no rate either.
pub fn definition_of(client: &Value, ignores_load: bool) -> String {
    let mut client = client.clone();
    for body in client.as_object_mut().into_iter().flat_map(|kinds| kinds.values_mut()) {
        let load = if ignores_load { &["rate", "keys"][..] } else { &[] };
        NAMING_KEYS.iter().chain(load).for_each(|key| remove(body, key));
        for name in NAMING_SETTINGS {
            body.pointer_mut(&format!("/config/{name}")).map(Value::take);
        }
    }
    client.sort_all_objects();
    client.to_string()
}

impl Selection {
    pub fn all(scenario: &Scenario) -> Selection {
        Selection {
            topics: (0..scenario.topics.len()).collect(),
            clients: (0..scenario.clients.len()).collect(),
            represented: BTreeMap::new(),
        }
    }

    /// `of_topics` and `of_clients` say what tells each apart by itself.
    pub fn of(scenario: &Scenario, of_topics: Vec<String>, of_clients: Vec<String>) -> Selection {
        let links = links(scenario);
        let (topic_classes, client_classes) = refine(numbers(of_topics), numbers(of_clients), &links);

        let mut selection =
            Selection { topics: BTreeSet::new(), clients: BTreeSet::new(), represented: BTreeMap::new() };
        let mut first_topics = BTreeMap::new();
        for (index, class) in topic_classes.iter().enumerate() {
            if *first_topics.entry(class).or_insert(index) == index {
                selection.add_topic(index, &links, &topic_classes);
            }
        }
        // The readers of a simulated topic come first, so that they need no further topics.
        let mut clients = Vec::from_iter(0..links.len());
        clients.sort_by_cached_key(|client| {
            !links[*client].inputs.iter().any(|it| selection.topics.contains(it))
        });
        for client in clients {
            if selection.clients.iter().all(|kept| client_classes[*kept] != client_classes[client]) {
                selection.add_client(client, &links, &topic_classes);
            }
        }

        let topic = |index: usize| Subject::Topic(scenario.topics[index].name.clone());
        for (index, class) in
            topic_classes.iter().enumerate().filter(|(index, _)| !selection.topics.contains(index))
        {
            selection.represented.entry(topic(first_topics[class])).or_default().push(topic(index));
        }
        let group = |index: usize| group_of(&scenario.clients[index].kind).cloned().map(Subject::Group);
        for (index, own) in links.iter().enumerate().filter(|(index, _)| !selection.clients.contains(index)) {
            let equal = selection.clients.iter().find(|kept| client_classes[**kept] == client_classes[index]);
            if let Some((equal, left_out)) = equal.and_then(|it| group(*it)).zip(group(index))
                && own.members.first() == Some(&index)
            {
                selection.represented.entry(equal).or_default().push(left_out);
            }
        }
        selection
    }

    /// A topic comes with all its writers.
    fn add_topic(&mut self, topic: usize, links: &[Links], classes: &[usize]) {
        if self.topics.insert(topic) {
            for client in (0..links.len()).filter(|client| links[*client].output == Some(topic)) {
                self.add_client(client, links, classes);
            }
        }
    }

    /// A client comes with its output, one of each class of its inputs, and its group.
    fn add_client(&mut self, client: usize, links: &[Links], classes: &[usize]) {
        if !self.clients.insert(client) {
            return;
        }
        let Links { output, inputs, members } = &links[client];
        output.iter().for_each(|topic| self.add_topic(*topic, links, classes));
        for topic in inputs {
            if !inputs.iter().any(|it| classes[*it] == classes[*topic] && self.topics.contains(it)) {
                self.add_topic(*topic, links, classes);
            }
        }
        members.iter().for_each(|member| self.add_client(*member, links, classes));
    }
}

fn links(scenario: &Scenario) -> Vec<Links> {
    let indexes: BTreeMap<&String, usize> =
        scenario.topics.iter().map(|topic| &topic.name).zip(0..).collect();
    let mut groups: BTreeMap<&String, Vec<usize>> = BTreeMap::new();
    for (index, client) in scenario.clients.iter().enumerate() {
        group_of(&client.kind).into_iter().for_each(|group| groups.entry(group).or_default().push(index));
    }

    let of_client = |client: &Client| Links {
        output: output_of(&client.kind).and_then(|topic| indexes.get(topic).copied()),
        inputs: inputs_of(&client.kind).into_iter().filter_map(|topic| indexes.get(topic).copied()).collect(),
        members: group_of(&client.kind).map_or(Vec::new(), |group| groups[group].clone()),
    };
    scenario.clients.iter().map(of_client).collect()
}

/// Splits the classes of topics and of clients by the classes of their neighbours, until none splits.
fn refine(mut topics: Vec<usize>, mut clients: Vec<usize>, links: &[Links]) -> (Vec<usize>, Vec<usize>) {
    loop {
        let mut neighbours = Vec::from_iter(topics.iter().map(|class| (*class, BTreeSet::new())));
        for (own, class) in links.iter().zip(&clients) {
            let written = own.output.iter().map(|topic| (topic, true));
            for (topic, writes) in written.chain(own.inputs.iter().map(|topic| (topic, false))) {
                neighbours[*topic].1.insert((writes, *class));
            }
        }
        let of_client = |(own, class): (&Links, &usize)| {
            let inputs = BTreeSet::from_iter(own.inputs.iter().map(|topic| topics[*topic]));
            let members = BTreeSet::from_iter(own.members.iter().map(|member| clients[*member]));
            (*class, own.output.map(|topic| topics[topic]), inputs, members)
        };

        let finer = (numbers(neighbours), numbers(links.iter().zip(&clients).map(of_client)));
        if finer.0 == topics && finer.1 == clients {
            return finer;
        }
        (topics, clients) = finer;
    }
}
