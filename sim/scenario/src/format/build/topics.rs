//! Builds the `topics` section: the topics that exist at 0.0 s.

use wire::sorted::SortedSet;

use crate::diagnostic::Diagnostic;
use crate::format::settings::{ConfigScope, settings};
use crate::syntax::read;
use crate::syntax::tree::Tree;
use crate::{Cluster, Topic};

pub(crate) fn topics(root: &Tree, cluster: &Cluster) -> Result<Vec<Topic>, Diagnostic> {
    let brokers = cluster.initial_brokers();
    let mut topics: Vec<Topic> = Vec::new();
    let mut names = SortedSet::new();
    for tree in root.field("topics").map_or(&[][..], Tree::one_or_many) {
        let name_tree = tree.required("name")?;
        let name = read::string(name_tree)?;
        check_topic_name(&name).map_err(|message| name_tree.error(message))?;
        if !names.insert(read::text(name_tree)?) {
            return Err(name_tree.error(format!("two topics are called \"{name}\"")));
        }
        let replicas = replicas(tree)?;
        let assignment = tree.field("assignment").map(|a| assignment(a, cluster, &brokers)).transpose()?;
        if let (Some(_), Some(other)) = (&assignment, tree.field("partitions").or(replicas)) {
            return Err(other
                .error("this cannot be combined with assignment, which already determines it")
                .help("remove one of the two"));
        }
        let factor = match (&assignment, replicas) {
            (Some(assignment), _) => assignment[0].len() as i64,
            (None, Some(factor)) => read::integer(factor)?,
            (None, None) => cluster_default(cluster, "default.replication.factor"),
        };
        if factor > brokers.len() as i64 {
            let span = replicas.map_or(tree.span.clone(), |t| t.span.clone());
            let text = format!(
                "replication factor {factor} of \"{name}\" is higher than the number of brokers, {}",
                brokers.len()
            );
            let later =
                if brokers == cluster.brokers() { "" } else { "; brokers that start later do not count" };
            return Err(
                Diagnostic::new(span, text).help(format!("expected at most {}{later}", brokers.len()))
            );
        }
        topics.push(Topic {
            partitions: match &assignment {
                Some(assignment) => assignment.len() as i32,
                None => match tree.field("partitions") {
                    Some(partitions) => read::integer(partitions)?,
                    None => cluster_default(cluster, "num.partitions") as i32,
                },
            },
            replication_factor: factor as i16,
            assignment,
            config: settings(tree.field("config"), ConfigScope::Topic, cluster.implementation)?,
            name,
        });
    }
    Ok(topics)
}

fn replicas(topic: &Tree) -> Result<Option<&Tree>, Diagnostic> {
    match (topic.field("replication_factor"), topic.field("replicas")) {
        (Some(_), Some(other)) => {
            Err(other.error("replicas is another name for replication_factor").help("remove one of the two"))
        }
        (one, other) => Ok(one.or(other)),
    }
}

/// Returns the cluster's default for a topic setting, or 1 if it is not set.
fn cluster_default(cluster: &Cluster, setting: &str) -> i64 {
    cluster.config.get(setting).and_then(|value| value.trim().parse().ok()).unwrap_or(1)
}

/// Checks a topic name against Kafka's rules.
pub(crate) fn check_topic_name(name: &str) -> Result<(), String> {
    let legal = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '_' | '-');
    if name.is_empty() || name == "." || name == ".." || name.len() > 249 || !name.chars().all(legal) {
        return Err(format!(
            "\"{name}\" is not a topic name: expected 1 to 249 ASCII alphanumerics, '.', '_' and '-'"
        ));
    }
    Ok(())
}

/// `initial` are the brokers that run at 0.0 s.
fn assignment(tree: &Tree, cluster: &Cluster, initial: &[i32]) -> Result<Vec<Vec<i32>>, Diagnostic> {
    let mut all: Vec<Vec<i32>> = Vec::new();
    for row in tree.one_or_many() {
        let mut replicas: Vec<i32> = Vec::new();
        for id in row.one_or_many() {
            let broker: i32 = read::integer(id)?;
            if !initial.contains(&broker) {
                return Err(absent_broker(id, broker, cluster));
            }
            if replicas.contains(&broker) {
                return Err(id.error(format!("broker {broker} appears twice in the replicas of a partition")));
            }
            replicas.push(broker);
        }
        if replicas.is_empty() || all.first().is_some_and(|first| first.len() != replicas.len()) {
            return Err(row.error("expected the same number of replicas, at least one, for every partition"));
        }
        all.push(replicas);
    }
    if all.is_empty() {
        return Err(tree.error("found no partition, expected at least one such as [1, 2, 3]"));
    }
    Ok(all)
}

fn absent_broker(place: &Tree, broker: i32, cluster: &Cluster) -> Diagnostic {
    let brokers = cluster.brokers();
    if brokers.contains(&broker) {
        return place
            .error(format!("broker {broker} starts later than this topic"))
            .help("move replicas to it with kafka-reassign-partitions");
    }

    let known: Vec<String> = brokers.iter().map(i32::to_string).collect();
    place.error(format!("there is no broker {broker}")).help(format!("brokers: {}", known.join(", ")))
}
