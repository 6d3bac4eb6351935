//! Conditions as the timeline and error messages print them.

use std::fmt;

use super::{
    Bounds, Condition, EventFilter, FieldCheck, Figure, FigureUnit, ListRule, Measurable, Subject, Test,
};
use crate::{Duration, Target};

/// Writes the subject and its checks: `orders-0: leader 2, ISR [2, 3]`.
impl fmt::Display for Condition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let checks = join(self.checks.iter().map(FieldCheck::to_string), ", ");
        match (&self.subject, &self.cluster) {
            (Subject::Violation | Subject::AnyNode, None) => f.write_str(&checks),
            (subject, None) => write!(f, "{subject}: {checks}"),
            (subject, Some(cluster)) => write!(f, "{subject} of {cluster}: {checks}"),
        }
    }
}

impl fmt::Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Subject::Partition(topic, partition) => write!(f, "{topic}-{partition}"),
            Subject::Topic(name) | Subject::Client(name) => f.write_str(name),
            Subject::Group(group) => write!(f, "group {group}"),
            Subject::Intercept(name) => write!(f, "intercept {name}"),
            Subject::Mirror(mirror) => write!(f, "{mirror}"),
            Subject::Quorum => f.write_str("the quorum"),
            Subject::Node(node) => write!(f, "{node}"),
            Subject::AnyNode => f.write_str("any node"),
            Subject::Violation => f.write_str("violation"),
        }
    }
}

impl fmt::Display for FieldCheck {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.test.atoms()[..] {
            [(Test::SameLog, _)] => f.write_str(&describe(&self.test)),
            _ => write!(f, "{} {}", self.field, describe(&self.test)),
        }
    }
}

/// Writes the field as reports name it: `ISR size`, `leader epoch`.
impl fmt::Display for Measurable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.key.replace('_', " ").replace("isr", "ISR").replace("elr", "ELR"))
    }
}

impl fmt::Display for EventFilter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.partition {
            Some(partition) => write!(f, "partition {}-{partition}", self.topic),
            None => write!(f, "topic {}", self.topic),
        }
    }
}

impl Figure {
    /// Returns what tells this figure from the others of its field, such as `p99`.
    pub fn qualifier(&self) -> Option<String> {
        match self {
            Figure::Latency(quantile, _) => Some(quantile.key().to_owned()),
            Figure::CommittedOffset(Some(partition)) => Some(partition.to_string()),
            _ => None,
        }
    }
}

impl FigureUnit {
    fn format(self, value: f64) -> String {
        match self {
            FigureUnit::Count => value.to_string(),
            FigureUnit::PerSecond => format!("{value}/s"),
            FigureUnit::Milliseconds if value < 0.0 => format!("{value}ms"),
            FigureUnit::Milliseconds => Duration((value * 1e6).round() as u64).to_string(),
        }
    }

    fn format_bounds(self, bounds: Bounds) -> String {
        match (bounds.low, bounds.high) {
            (Some(low), Some(high)) if low == high => self.format(low),
            // Both ends of a range of rates have the same unit, so it is written once.
            (Some(low), Some(high)) if self == FigureUnit::PerSecond => {
                format!("{low} to {}", self.format(high))
            }
            (Some(low), Some(high)) => format!("{} to {}", self.format(low), self.format(high)),
            (Some(low), None) => format!("at least {}", self.format(low)),
            (None, Some(high)) => format!("at most {}", self.format(high)),
            (None, None) => "any".to_owned(),
        }
    }
}

fn describe(test: &Test) -> String {
    let names = |all: &[Target]| join(all.iter().map(Target::to_string), ", ");
    match test {
        Test::Number(figure, bounds) => {
            join(figure.qualifier().into_iter().chain([figure.unit().format_bounds(*bounds)]), " ")
        }
        Test::Leader(_, nodes) if nodes.len() == 1 => names(nodes),
        Test::Leader(_, nodes) => format!("one of {}", names(nodes)),
        Test::Nodes(_, ListRule::SameOrder | ListRule::SameSet, nodes) => format!("[{}]", names(nodes)),
        Test::Nodes(_, ListRule::HasAll, nodes) => format!("with [{}]", names(nodes)),
        Test::Nodes(_, ListRule::HasNone, nodes) => format!("without [{}]", names(nodes)),
        Test::Name(_, name) => (*name).to_owned(),
        Test::Reacts(reaction) => reaction.name().to_owned(),
        Test::SameLog => "same log".to_owned(),
        Test::Printed(text) | Test::Violation(text) => text.clone(),
        Test::Assigned(lists) => format!("{lists:?}"),
        Test::Event(kind, None) => kind.to_string(),
        Test::Event(kind, Some(filter)) => format!("{kind}, {filter}"),
        Test::Not(inner) if matches!(**inner, Test::All(_) | Test::Any(_)) => {
            format!("not ({})", describe(inner))
        }
        Test::Not(inner) | Test::OtherLeader(_, inner) => format!("not {}", describe(inner)),
        Test::All(parts) => join(parts.iter().map(describe), ", "),
        Test::Any(parts) => join(parts.iter().map(describe), " or "),
    }
}

fn join(parts: impl Iterator<Item = String>, separator: &str) -> String {
    parts.collect::<Vec<_>>().join(separator)
}

#[cfg(test)]
mod tests {
    use super::super::{ClientFigure, Quantile, RateOf};
    use super::*;

    #[test]
    fn bounds_are_printed_with_their_unit() {
        let text = |figure, low, high| describe(&Test::Number(figure, Bounds { low, high }));

        assert_eq!(text(Figure::Latency(Quantile::Max, None), None, Some(0.25)), "max at most 250us");
        assert_eq!(text(Figure::Latency(Quantile::P99, None), Some(900.0), Some(2000.0)), "p99 900ms to 2s");
        assert_eq!(text(Figure::Rate(RateOf::Acked, Duration(1)), Some(90.0), Some(110.0)), "90 to 110/s");
        assert_eq!(text(Figure::Client(ClientFigure::Acked), Some(5.0), None), "at least 5");
    }
}
