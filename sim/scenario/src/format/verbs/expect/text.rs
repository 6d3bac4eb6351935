//! Expectations as the timeline and error messages print them.

use std::fmt;

use super::{Expect, Matcher, Subject};
use crate::{Duration, Target};

/// Writes subject, fields and `for`, but not `within`: `orders-0: leader 2, ISR [2, 3], for 5s`.
impl fmt::Display for Expect {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.subject)?;
        if let Some(cluster) = &self.cluster {
            write!(f, " of {cluster}")?;
        }
        for (index, (field, want)) in self.fields.iter().enumerate() {
            f.write_str(if index == 0 { ": " } else { ", " })?;
            match want {
                Matcher::Bool(true) => write!(f, "{field}")?,
                Matcher::Bool(false) => write!(f, "not {field}")?,
                _ if field.is_pause() => write!(f, "{field} {}", describe(want, Unit::Milliseconds))?,
                _ => write!(f, "{field} {}", describe(want, Unit::Count))?,
            }
        }
        self.holds_for.map_or(Ok(()), |duration| write!(f, ", for {duration}"))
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
            Subject::Violation(want) => write!(f, "violation {}", describe(want, Unit::Count)),
        }
    }
}

/// The unit of the numbers in a [`Matcher`].
#[derive(Clone, Copy)]
enum Unit {
    Count,
    PerSecond,
    Milliseconds,
}

impl Unit {
    fn format(self, value: f64) -> String {
        match self {
            Unit::Count => value.to_string(),
            Unit::PerSecond => format!("{value}/s"),
            Unit::Milliseconds if value < 0.0 => format!("{value}ms"),
            Unit::Milliseconds => Duration((value * 1e6).round() as u64).to_string(),
        }
    }

    fn format_range(self, low: Option<f64>, high: Option<f64>) -> String {
        match (low, high) {
            // Both ends of a range of rates have the same unit, so it is written once.
            (Some(low), Some(high)) if matches!(self, Unit::PerSecond) => {
                format!("{low} to {}", self.format(high))
            }
            (Some(low), Some(high)) => format!("{} to {}", self.format(low), self.format(high)),
            (Some(low), None) => format!("at least {}", self.format(low)),
            (None, Some(high)) => format!("at most {}", self.format(high)),
            (None, None) => "any".to_owned(),
        }
    }
}

fn describe(want: &Matcher, unit: Unit) -> String {
    let names = |all: &[Target]| join(all.iter().map(Target::to_string));
    match want {
        Matcher::Number(value) => unit.format(*value),
        Matcher::Between(low, high) => unit.format_range(*low, *high),
        Matcher::Rate { at_least, at_most, .. } => Unit::PerSecond.format_range(*at_least, *at_most),
        Matcher::Word(word) => word.clone(),
        Matcher::Bool(truth) => truth.to_string(),
        Matcher::Id(node) => node.to_string(),
        Matcher::AnyOf(all) => format!("one of {}", names(all)),
        Matcher::Set(all) | Matcher::Ordered(all) => format!("[{}]", names(all)),
        Matcher::HasLacks(has, lacks) => format!("with [{}], without [{}]", names(has), names(lacks)),
        Matcher::Each(offsets) => {
            join(offsets.iter().map(|(partition, want)| format!("{partition} {}", describe(want, unit))))
        }
        Matcher::Quantiles(quantiles, _) => join(
            quantiles
                .iter()
                .map(|(quantile, want)| format!("{} {}", quantile.key(), describe(want, Unit::Milliseconds))),
        ),
        Matcher::Lists(lists) => format!("{lists:?}"),
        Matcher::Not(inner) => format!("not {}", describe(inner, unit)),
    }
}

fn join(parts: impl Iterator<Item = String>) -> String {
    parts.collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::super::{ExpectField, Quantile};
    use super::*;

    fn of_client(field: ExpectField, want: Matcher) -> String {
        let subject = Subject::Client("shop".to_owned());
        Expect {
            subject,
            cluster: None,
            fields: vec![(field, want)],
            within: None,
            holds_for: None,
            optional: false,
        }
        .to_string()
    }

    #[test]
    fn bounds_are_printed_with_their_unit() {
        let quantiles = vec![
            (Quantile::Max, Matcher::Not(Box::new(Matcher::Between(None, Some(0.25))))),
            (Quantile::P50, Matcher::Between(Some(900.0), None)),
            (Quantile::P99, Matcher::Between(Some(900.0), Some(2000.0))),
        ];
        assert_eq!(
            of_client(ExpectField::Latency, Matcher::Quantiles(quantiles, None)),
            "shop: latency max not at most 250us, p50 at least 900ms, p99 900ms to 2s"
        );
        let rate = Matcher::Rate { at_least: Some(90.0), at_most: Some(110.0), over: Duration(1) };
        assert_eq!(of_client(ExpectField::AckedRate, rate), "shop: acked rate 90 to 110/s");
        assert_eq!(
            of_client(ExpectField::Acked, Matcher::Between(Some(5.0), None)),
            "shop: acked at least 5"
        );
    }
}
