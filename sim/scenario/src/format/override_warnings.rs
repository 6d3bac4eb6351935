//! Warns of a valid change, by `--set`, a variant or `swarm`, that does not reach what it seems to change.
//!
//! As in Kafka, a topic's own value wins over that of the nodes, a node's own value over that of its cluster, and
//! `log.retention.ms` over `log.retention.hours`. The file can have such a value where the user does not look.

use broker_core::config::{TOPIC_KEYS, node_key};
use reports::condense;

use super::overrides::{SettingOwner, child, parse_value, pointer_segment};
use crate::syntax::read;
use crate::syntax::tree::{Entry, Kind, Tree};
use crate::text::quote_argument;
use crate::{ClientKind, Cluster, Scenario};

/// The endings of the node settings that give one time in several units. The first that is set wins.
const TIME_UNITS: [(&str, i64); 3] = [(".ms", 1), (".minutes", 60_000), (".hours", 3_600_000)];

/// What changes a value of the file.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ChangedBy {
    Option,
    Variant,
    Swarm,
}

/// A single value that a change gives. One whose value is an object gives several.
struct Assignment {
    by: ChangedBy,
    /// A JSON pointer, or the name of a setting.
    key: String,
    value: String,
}

/// A value that wins over an [`Assignment`].
struct Winner {
    /// The topic, node or client that has the value, as a message names it.
    owner: String,
    /// The setting or key under which the owner has it.
    name: String,
    pointer: String,
    /// The value that would give the owner what the user has asked for.
    wanted: String,
}

/// Returns a warning for each override that is outranked. `root` and `scenario` have the variant and all overrides
/// applied, and `file` has none.
pub(crate) fn warnings(file: &Tree, root: &Tree, scenario: &Scenario, overrides: &[String]) -> Vec<String> {
    let variant = scenario.variant.as_ref().and_then(|name| file.field("variants")?.field(name));
    let of_variant = variant.and_then(|variant| variant.field("set")).map_or(&[][..], Tree::entries);
    let draws = root.field("swarm").map_or(&[][..], Tree::entries);

    let mut assignments = Vec::new();
    for change in of_variant {
        flatten(ChangedBy::Variant, change.key.clone(), &change.value, &mut assignments);
    }
    for draw in draws {
        assignments.push(Assignment {
            by: ChangedBy::Swarm,
            key: draw.key.clone(),
            value: draw.value.to_json().to_string(),
        });
    }
    for (key, value) in overrides.iter().filter_map(|change| change.split_once('=')) {
        flatten(ChangedBy::Option, key.trim().to_owned(), &parse_value(value), &mut assignments);
    }
    // Whoever sets both values wants them to differ.
    let is_intended = |assignment: &Assignment, winner: &Winner| {
        // Whoever writes an option may not know what the file's variant sets.
        let is_known =
            |other: &Assignment| other.by == ChangedBy::Option || assignment.by != ChangedBy::Option;
        assignments.iter().any(|other| other.key == winner.pointer && is_known(other))
            || assignments.iter().any(|other| other.key == winner.name)
                && SettingOwner::of(&winner.name) == SettingOwner::Topics
    };

    let mut warnings = of_unused_changes(file, of_variant, draws);
    for assignment in &assignments {
        // A variant that replaces an object repeats the values that it keeps.
        let old = value_at(file, &assignment.key).and_then(|old| read::protocol_string(old).ok());
        if assignment.by == ChangedBy::Variant && old.as_ref() == Some(&assignment.value) {
            continue;
        }

        let mut winners = winners(root, scenario, assignment);
        winners.retain(|winner| !is_intended(assignment, winner));
        warnings.extend(describe(assignment, &winners));
        warnings.extend(of_unreached_clients(scenario, assignment));
    }
    warnings
}

/// Warns of the changes of a variant that `swarm` replaces, or that all leave the file as it is.
fn of_unused_changes(file: &Tree, changes: &[Entry], draws: &[Entry]) -> Vec<String> {
    let is_unchanged = |change: &Entry| {
        value_at(file, &change.key).is_some_and(|old| old.to_json() == change.value.to_json())
    };
    let changes_nothing = changes.iter().all(is_unchanged);

    let mut warnings = Vec::new();
    for Entry { key, .. } in changes {
        if draws.iter().any(|draw| draw.key == *key) {
            warnings.push(format!("the variant's {key} has no effect: \"swarm\" draws that value. Let the variant set /swarm too"));
        } else if changes_nothing {
            warnings.push(format!("the variant's {key} has no effect: the file has that value already"));
        }
    }
    warnings
}

fn value_at<'t>(root: &'t Tree, pointer: &str) -> Option<&'t Tree> {
    pointer.strip_prefix('/')?.split('/').try_fold(root, child)
}

fn flatten(by: ChangedBy, key: String, value: &Tree, assignments: &mut Vec<Assignment>) {
    if let Kind::Map(entries) = &value.kind {
        for entry in entries {
            flatten(by, format!("{key}/{}", pointer_segment(&entry.key)), &entry.value, assignments);
        }
    } else if let Ok(value) = read::protocol_string(value) {
        assignments.retain(|earlier| earlier.key != key);
        assignments.push(Assignment { by, key, value });
    }
}

fn describe(assignment: &Assignment, winners: &[Winner]) -> Option<String> {
    let Winner { name, pointer, wanted, .. } = winners.first()?;
    let setting = assignment.key.rsplit('/').next().unwrap_or_default();
    let owners = condense::list(winners.iter().map(|winner| &winner.owner), ", ");
    let (origin, kind, remedy) = match assignment.by {
        ChangedBy::Option => {
            ("--set", "an option", format!("--set {}", quote_argument(&format!("{pointer}={wanted}"))))
        }
        ChangedBy::Variant => (
            "the variant's",
            "an entry",
            format!("\"{pointer}\": {} in its \"set\"", parse_value(wanted).to_json()),
        ),
        ChangedBy::Swarm => ("the drawn", "an entry", format!("\"{pointer}\": {wanted} in \"swarm\"")),
    };

    let problem = format!("{origin} {setting} has no effect on {owners}");
    Some(match winners.len() {
        1 => format!("{problem}, whose own {name} wins. To change that value, add {remedy}"),
        _ => format!("{problem}, whose own values win. Change each with {kind} such as {remedy}"),
    })
}

fn winners(root: &Tree, scenario: &Scenario, assignment: &Assignment) -> Vec<Winner> {
    let Assignment { key, value, .. } = assignment;
    let name = key.rsplit('/').next().unwrap_or_default();
    let mut winners = Vec::new();
    if node_key(name).is_none() {
        return winners;
    }

    for cluster in scenario.clusters() {
        let in_cluster = key.strip_prefix(&cluster.pointer()).unwrap_or_default();
        let is_for_all_nodes = key == name || in_cluster == format!("/config/{name}");
        let is_for_one_broker = in_cluster.starts_with("/brokers/") && in_cluster.contains("/config/");
        let tree = if cluster.name.is_empty() { Some(root) } else { named_cluster(root, cluster) };
        if is_for_all_nodes || is_for_one_broker {
            winners.extend(of_topics(tree, scenario, cluster, name, value));
        }
        if is_for_all_nodes {
            winners.extend(of_nodes(root, cluster, name, value));
        }
    }

    // A name that nodes and clients share, such as `request.timeout.ms`, may have been meant for the clients.
    if key == name {
        for client in &scenario.clients {
            let kinds =
                root.field("clients").and_then(|all| all.field(&client.name)).map_or(&[][..], Tree::entries);
            if let ([kind], true) = (kinds, client.config.get(name).is_some_and(|own| own != value)) {
                winners.push(Winner {
                    owner: format!("client {}", client.name),
                    name: name.to_owned(),
                    pointer: format!("/clients/{}/{}/config/{name}", pointer_segment(&client.name), kind.key),
                    wanted: value.clone(),
                });
            }
        }
    }
    winners
}

fn named_cluster<'t>(root: &'t Tree, cluster: &Cluster) -> Option<&'t Tree> {
    root.field("clusters")?.field(&cluster.name)
}

/// Returns the topics with their own value for a node setting. `owner` is the object that has the cluster's `topics`.
fn of_topics(
    owner: Option<&Tree>,
    scenario: &Scenario,
    cluster: &Cluster,
    name: &str,
    value: &str,
) -> Vec<Winner> {
    let (synonym, wanted) =
        finer_units(name, value).into_iter().next().unwrap_or((name.to_owned(), value.to_owned()));
    let setting = TOPIC_KEYS.iter().find(|key| key.server_synonym == Some(&synonym)).map(|key| key.name);
    let prefix = if cluster.name.is_empty() { String::new() } else { cluster.pointer() };
    let trees = owner.and_then(|owner| owner.field("topics")).map_or(&[][..], Tree::one_or_many);

    let mut winners = Vec::new();
    for (index, (topic, tree)) in scenario.topics_of(cluster.id).iter().zip(trees).enumerate() {
        let (own, key) = match (name, setting) {
            ("num.partitions", _) => (Some(topic.partitions.to_string()), "partitions".to_owned()),
            ("default.replication.factor", _) => {
                (Some(topic.replication_factor.to_string()), "replication_factor".to_owned())
            }
            (_, Some(setting)) => (topic.config.get(setting).cloned(), format!("config/{setting}")),
            (_, None) => continue,
        };
        if own.is_none_or(|own| own.eq_ignore_ascii_case(&wanted)) {
            continue;
        }

        // An assignment determines both numbers, and cannot be combined with either.
        let is_assigned = setting.is_none() && tree.field("assignment").is_some();
        let (key, wanted) =
            if is_assigned { ("assignment", "[[…]]") } else { (key.as_str(), wanted.as_str()) };
        winners.push(Winner {
            owner: format!("topic {}", cluster.qualify(&topic.name)),
            name: key.trim_start_matches("config/").to_owned(),
            pointer: format!("{prefix}/topics/{index}/{key}"),
            wanted: wanted.to_owned(),
        });
    }
    winners
}

/// Returns true if a cluster declares topics, and each has its own value in place of this setting of nodes.
pub(super) fn loses_to_all_topics(
    owner: &Tree,
    scenario: &Scenario,
    cluster: &Cluster,
    name: &str,
    value: &str,
) -> bool {
    let winners = of_topics(Some(owner), scenario, cluster, name, value);
    !winners.is_empty() && winners.len() == scenario.topics_of(cluster.id).len()
}

/// Returns the nodes with their own value for a setting of their cluster, and whatever has the setting in a finer unit.
fn of_nodes(root: &Tree, cluster: &Cluster, name: &str, value: &str) -> Vec<Winner> {
    let tree = root.field("cluster").or_else(|| named_cluster(root, cluster));
    let mut configs = vec![("the nodes".to_owned(), cluster.pointer(), &cluster.config)];
    for node in &cluster.nodes {
        let id = node.id.to_string();
        let has_config =
            |role: &&str| tree.and_then(|tree| tree.field(role)?.field(&id)?.field("config")).is_some();
        if let Some(role) = ["brokers", "controllers"].into_iter().find(has_config) {
            configs.push((node.name.clone(), format!("{}/{role}/{id}", cluster.pointer()), &node.config));
        }
    }

    let mut spellings = finer_units(name, value);
    spellings.push((name.to_owned(), value.to_owned()));
    let mut winners = Vec::new();
    for (owner, pointer, config) in configs {
        let first = spellings.iter().find_map(|(name, wanted)| Some((name, wanted, config.get(name)?)));
        if let Some((name, wanted, _)) = first.filter(|(_, wanted, own)| !own.eq_ignore_ascii_case(wanted)) {
            let pointer = format!("{pointer}/config/{name}");
            winners.push(Winner { owner, name: name.clone(), pointer, wanted: wanted.clone() });
        }
    }
    winners
}

/// Returns the node settings that give the same time as `name` in finer units, each with `value` in its unit. The finest
/// comes first.
pub(super) fn finer_units(name: &str, value: &str) -> Vec<(String, String)> {
    let coarse = TIME_UNITS.iter().find_map(|(unit, ms)| Some((name.strip_suffix(unit)?, *ms)));
    let (Some((stem, coarse_ms)), Ok(number)) = (coarse, value.trim().parse::<i64>()) else {
        return Vec::new();
    };

    // A negative time means "for ever" in any unit.
    let convert = |ms: i64| number.saturating_mul(coarse_ms / ms).max(-1).to_string();
    let finer = TIME_UNITS.iter().filter(|(_, ms)| *ms < coarse_ms);
    let settings = finer.map(|(unit, ms)| (format!("{stem}{unit}"), convert(*ms)));
    settings.filter(|(name, _)| node_key(name).is_some()).collect()
}

/// Warns that a setting of clients does not reach the programs and mirrors beside them.
fn of_unreached_clients(scenario: &Scenario, Assignment { key, .. }: &Assignment) -> Option<String> {
    let is_unreached = |kind: &ClientKind| match kind {
        ClientKind::Program(program) => program.delivery.is_some(),
        kind => matches!(kind, ClientKind::Mirror(_)),
    };
    let names: Vec<&String> = scenario
        .clients
        .iter()
        .filter(|client| is_unreached(&client.kind))
        .map(|client| &client.name)
        .collect();

    (SettingOwner::of(key) == SettingOwner::Clients && !names.is_empty()).then(|| {
        let names = condense::list(names.iter(), ", ");
        format!("--set {key} has no effect on {names}: programs and mirrors have settings of their own")
    })
}
