//! Reads the value of a field into a [`Test`], according to the field's type.

use std::ops::Range;

use wire::sorted::SortedMap;
use wire::{ErrorCode, TopicPartition};

use super::{
    Bounds, EventFilter, FieldType, Figure, FigureUnit, LeaderOf, ListRule, Named, NodeList, Quantile,
    Reaction, Test, Usage,
};
use crate::checker_names::{Checker, Concern, violation_names};
use crate::diagnostic::Diagnostic;
use crate::events::{EventKind, node_event_names};
use crate::format::names::{Names, target};
use crate::format::values::parse_partition;
use crate::syntax::nearest::suggestion;
use crate::syntax::read;
use crate::syntax::tree::{Kind, Tree};
use crate::{Target, units};

const BOUND_KEYS: [&str; 3] = ["at_least", "at_most", "not"];

impl Named {
    /// Returns the names that the field can have.
    pub fn names(self) -> Vec<&'static str> {
        match self {
            Named::NodeState => vec!["starting", "running", "fenced", "stopping", "paused", "down", "halted"],
            // Those of both the classic and the consumer protocol.
            Named::GroupState => {
                vec![
                    "Empty",
                    "PreparingRebalance",
                    "CompletingRebalance",
                    "Stable",
                    "Assigning",
                    "Reconciling",
                    "Dead",
                ]
            }
            Named::LastError => {
                let of_kafka = world::intercept::all_errors().map(ErrorCode::name);
                of_kafka.chain(["none", "FATAL_RECORD", "START_FAILED"]).collect()
            }
        }
    }
}

pub(super) struct ValueReader<'r, 'n> {
    pub names: &'r mut Names<'n>,
    pub usage: Usage,
    pub filter: Option<&'r EventFilter>,
}

impl ValueReader<'_, '_> {
    pub fn read(&mut self, value: FieldType, tree: &Tree) -> Result<Test, Diagnostic> {
        // A member of a group can be called "not".
        if let Some(inner) = negated(tree).filter(|_| value != FieldType::Assigned) {
            return Ok(match (value, self.read(value, inner)?) {
                (_, Test::Not(positive) | Test::OtherLeader(_, positive)) => *positive,
                (FieldType::Leader(of), test) => Test::OtherLeader(of, Box::new(test)),
                (_, test) => Test::Not(Box::new(test)),
            });
        }

        match value {
            FieldType::Number(figure) => number(figure, tree, &[]),
            FieldType::Rate(of) => {
                number(&Figure::Rate(of, window(tree.required("over")?)?), tree, &["over"])
            }
            FieldType::Latency => latencies(tree),
            FieldType::Offsets => offsets(tree),
            FieldType::Leader(of) => self.leader(of, tree),
            FieldType::Nodes(list) => self.nodes(list, tree),
            FieldType::Name(named) => name(named, tree),
            FieldType::SameLog => match tree.boolean().ok_or_else(|| mismatch(tree, "true or false"))? {
                true => Ok(Test::SameLog),
                false => Ok(Test::Not(Box::new(Test::SameLog))),
            },
            FieldType::Printed => Ok(Test::Printed(word(tree)?.to_owned())),
            FieldType::Reactions => reactions(tree),
            FieldType::Assigned => assigned(tree),
            FieldType::Event => self.event(tree),
            FieldType::Violation => self.violation(tree),
        }
    }

    fn leader(&mut self, of: LeaderOf, tree: &Tree) -> Result<Test, Diagnostic> {
        let choices = tree.one_or_many();
        if choices.iter().any(|choice| negated(choice).is_some()) {
            let tests = choices.iter().map(|choice| self.read(FieldType::Leader(of), choice));
            return tests.collect::<Result<_, _>>().map(Test::Any);
        }
        Ok(Test::Leader(of, choices.iter().map(|choice| self.node(choice)).collect::<Result<_, _>>()?))
    }

    fn nodes(&mut self, list: NodeList, tree: &Tree) -> Result<Test, Diagnostic> {
        if list == NodeList::Replicas {
            return Ok(Test::Nodes(list, ListRule::SameOrder, self.list(tree)?));
        }
        let Kind::Map(entries) = &tree.kind else {
            return Ok(Test::Nodes(list, ListRule::SameSet, self.list(tree)?));
        };

        check_keys(tree, &["has", "lacks", "not"])?;
        let mut parts = Vec::new();
        for entry in entries {
            parts.push(match entry.key.as_str() {
                "has" => Test::Nodes(list, ListRule::HasAll, self.list(&entry.value)?),
                "lacks" => Test::Nodes(list, ListRule::HasNone, self.list(&entry.value)?),
                _ => Test::Not(Box::new(self.nodes(list, &entry.value)?)),
            });
        }
        Ok(all(parts))
    }

    fn list(&mut self, tree: &Tree) -> Result<Vec<Target>, Diagnostic> {
        let Kind::List(items) = &tree.kind else { return Err(mismatch(tree, "a list of broker ids")) };
        if let Some(none) = items.iter().find(|item| is_none(item)) {
            return Err(mismatch(none, "a node").help("only a leader can be \"none\"; an empty list is []"));
        }
        items.iter().map(|item| self.node(item)).collect()
    }

    fn node(&mut self, tree: &Tree) -> Result<Target, Diagnostic> {
        match &tree.kind {
            _ if is_none(tree) => Ok(Target::Name("none".to_owned())),
            Kind::Number(_) => {
                let id = tree.integer().ok_or_else(|| mismatch(tree, "a broker id"))?.to_string();
                let nodes = self.names.nodes.iter();
                let known: Vec<&str> =
                    nodes.filter_map(|node| node.rsplit_once('-')).map(|(_, id)| id).collect();
                if !known.contains(&id.as_str()) {
                    let diagnostic = tree.error(format!("there is no node with the id {id}"));
                    return Err(diagnostic.help(format!("ids: {}", known.join(", "))));
                }
                Ok(Target::Name(id))
            }
            Kind::Text(_) => target(tree, self.names),
            Kind::Map(_) => {
                crate::format::names::REFERENCE.check(tree)?;
                target(tree, self.names)
            }
            _ => Err(mismatch(tree, "a broker id, an alias defined with \"as\", or a reference")),
        }
    }

    fn event(&self, tree: &Tree) -> Result<Test, Diagnostic> {
        let name = word(tree)?;
        let Some(kind) = EventKind::named(name).filter(|kind| kind.is_for_conditions) else {
            let diagnostic =
                tree.error(format!("\"{name}\" is not an event of a node that a condition can see"));
            if EventKind::named(name).is_some() {
                return Err(diagnostic.help(
                    "it is a client's event, or too frequent to keep: check a count instead, or list it in the \
                     scenario's key \"sometimes\"",
                ));
            }
            let listed = diagnostic.help("docs/reference/format.md lists them under \"Node events\"");
            return Err(listed.suggest(name, &node_event_names()));
        };

        if self.filter.is_some() && !kind.has_partition {
            let diagnostic =
                tree.error(format!("{kind} is not about a partition, so no such event can match"));
            return Err(diagnostic.help("remove \"partition\" or \"topic\""));
        }
        Ok(Test::Event(kind, self.filter.cloned()))
    }

    fn violation(&self, tree: &Tree) -> Result<Test, Diagnostic> {
        let checker = checker_of_run(tree)?;
        if checker.concern() == Concern::Program
            && self.usage != Usage::AtEnd
            && !self.names.programs.is_empty()
        {
            let text = match checker {
                Checker::Crash => "a program's crashes are reported only at the end of the run",
                _ => "a program's delivery is checked only at the end of the run",
            };
            return Err(tree.error(text).help("list the name in \"finally\": { \"violations\": […] }"));
        }
        if Checker::OF_NODE_HEALTH.contains(&checker) {
            let diagnostic = tree.error("the health of the nodes is checked only after the last expectation");
            return Err(diagnostic.help("list the name in \"finally\": { \"violations\": […] }"));
        }
        Ok(Test::Violation(checker.name().to_owned()))
    }
}

/// Reads the name of a checker that a run can report.
pub(crate) fn checker_of_run(tree: &Tree) -> Result<Checker, Diagnostic> {
    let name = word(tree)?;
    check_checker_name(name, &tree.span)?;
    Checker::named(name).ok_or_else(|| {
        let text = format!("no run reports \"{name}\": only `highwater check` finds it, in a history");
        tree.error(text).help("remove it here, save the history with `run --edn FILE`, and check that file")
    })
}

/// Rejects a name that belongs to neither a run checker nor a history checker.
pub(crate) fn check_checker_name(name: &str, span: &Range<usize>) -> Result<(), Diagnostic> {
    let known = violation_names();
    if known.contains(&name) {
        return Ok(());
    }
    let diagnostic = Diagnostic::new(span.clone(), format!("there is no checker \"{name}\""));
    Err(diagnostic.help(suggestion(name, &known).unwrap_or_else(|| known.join(", "))))
}

fn name(named: Named, tree: &Tree) -> Result<Test, Diagnostic> {
    let noun = match named {
        Named::LastError => "an error",
        Named::GroupState => "a state of a group",
        Named::NodeState => "a state of a node",
    };
    let found = tree.text().ok_or_else(|| mismatch(tree, noun))?;
    let known = named.names();

    let unknown = || {
        let diagnostic = tree.error(format!("\"{found}\" is not {noun}"));
        diagnostic.help("docs/reference/format.md lists the names").suggest(found, &known)
    };
    known.iter().find(|name| **name == found).map(|name| Test::Name(named, name)).ok_or_else(unknown)
}

fn reactions(tree: &Tree) -> Result<Test, Diagnostic> {
    let known = Reaction::ALL.map(Reaction::name);
    let mut choices = Vec::new();
    for item in tree.one_or_many() {
        let found = word(item)?;
        let Some(reaction) = Reaction::ALL.into_iter().find(|reaction| reaction.name() == found) else {
            let diagnostic = item.error(format!("\"{found}\" is not a reaction of a program"));
            return Err(diagnostic.help(format!("reactions: {}", known.join(", "))).suggest(found, &known));
        };
        choices.push(Test::Reacts(reaction));
    }
    Ok(Test::Any(choices))
}

/// Reads a plain value or bounds. The caller has read the `other_keys`.
fn number(figure: &Figure, tree: &Tree, other_keys: &[&str]) -> Result<Test, Diagnostic> {
    let unit = figure.unit();
    if !matches!(tree.kind, Kind::Map(_)) {
        let value = quantity(unit, tree)?;
        // A plain time is an upper bound, since times are never exact.
        let low = (unit != FigureUnit::Milliseconds).then_some(value);
        return Ok(Test::Number(figure.clone(), Bounds { low, high: Some(value) }));
    }

    check_keys(tree, &[&BOUND_KEYS, other_keys].concat())?;
    let bound = |key: &str| tree.optional(key, |value| quantity(unit, value));
    let bounds = Bounds { low: bound("at_least")?, high: bound("at_most")? };

    let mut parts = Vec::new();
    if bounds.low.or(bounds.high).is_some() {
        parts.push(Test::Number(figure.clone(), bounds));
    }
    if let Some(inner) = tree.field("not") {
        parts.push(Test::Not(Box::new(number(figure, inner, &[])?)));
    }
    if parts.is_empty() {
        return Err(tree.error("expected at_least, at_most or both"));
    }
    Ok(all(parts))
}

fn quantity(unit: FigureUnit, tree: &Tree) -> Result<f64, Diagnostic> {
    let (with_unit, expected) = match unit {
        FigureUnit::Count => (None, "a number"),
        FigureUnit::PerSecond => (tree.text().and_then(units::rate), "a rate such as \"90/s\""),
        FigureUnit::Milliseconds => {
            let duration = tree.text().and_then(units::duration);
            (duration.map(|duration| duration.0 as f64 / 1e6), "a duration such as \"5s\"")
        }
    };
    let plain = tree.number().and_then(|number| number.parse().ok());
    with_unit.or(plain).ok_or_else(|| mismatch(tree, expected))
}

fn window(tree: &Tree) -> Result<crate::Duration, Diagnostic> {
    let over = read::duration(tree)?;
    if over.0 == 0 {
        return Err(tree
            .error("a window of no length measures nothing")
            .help("write a duration such as \"5s\""));
    }
    Ok(over)
}

fn latencies(tree: &Tree) -> Result<Test, Diagnostic> {
    let over = tree.optional("over", window)?;
    let mut parts = Vec::new();
    for quantile in Quantile::ALL {
        parts.extend(
            tree.optional(quantile.key(), |value| number(&Figure::Latency(quantile, over), value, &[]))?,
        );
    }
    if parts.is_empty() {
        return Err(tree.error("expected at least one of p50, p99, max"));
    }
    Ok(all(parts))
}

/// Reads offsets by partition, or their sum.
fn offsets(tree: &Tree) -> Result<Test, Diagnostic> {
    if tree.entries().iter().all(|entry| BOUND_KEYS.contains(&entry.key.as_str())) {
        return number(&Figure::CommittedOffset(None), tree, &[]);
    }

    let mut parts = Vec::new();
    for entry in tree.entries() {
        let (topic, partition) = parse_partition(&entry.key, &entry.key_span)?;
        let figure = Figure::CommittedOffset(Some(TopicPartition::new(topic.as_str(), partition)));
        parts.push(number(&figure, &entry.value, &[])?);
    }
    Ok(all(parts))
}

/// Reads lists of partitions, by the `client.id` of a member.
fn assigned(tree: &Tree) -> Result<Test, Diagnostic> {
    let mut lists = SortedMap::new();
    for entry in tree.entries() {
        let mut partitions = Vec::new();
        for item in entry.value.one_or_many() {
            let text = item.text().ok_or_else(|| mismatch(item, "a partition"))?;
            parse_partition(text, &item.span)?;
            partitions.push(text.to_owned());
        }
        partitions.sort();
        lists.insert(entry.key.clone(), partitions);
    }
    Ok(Test::Assigned(lists))
}

fn all(mut parts: Vec<Test>) -> Test {
    if parts.len() == 1 { parts.remove(0) } else { Test::All(parts) }
}

/// The schema accepts anything below `not`, so the keys there have yet to be checked.
fn check_keys(tree: &Tree, known: &[&str]) -> Result<(), Diagnostic> {
    let unknown = tree.entries().iter().find(|entry| !known.contains(&entry.key.as_str()));
    unknown.map_or(Ok(()), |entry| {
        Err(entry.key_error(format!("unknown key \"{}\"", entry.key)).suggest(&entry.key, known))
    })
}

/// Returns the operand of `{ "not": … }`, if `not` is the only key.
fn negated(tree: &Tree) -> Option<&Tree> {
    match tree.entries() {
        [only] if only.key == "not" => Some(&only.value),
        _ => None,
    }
}

fn is_none(tree: &Tree) -> bool {
    tree.integer() == Some(-1) || tree.text() == Some("none")
}

fn word(tree: &Tree) -> Result<&str, Diagnostic> {
    tree.text().ok_or_else(|| mismatch(tree, "a word"))
}

fn mismatch(tree: &Tree, expected: &str) -> Diagnostic {
    tree.error(format!("found {}, expected {expected}", tree.describe()))
}
