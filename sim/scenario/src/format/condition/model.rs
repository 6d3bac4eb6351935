//! A parsed condition.

use wire::TopicPartition;
use wire::sorted::SortedMap;

use super::{Input, Measurable, MirrorSubject};
use crate::events::EventKind;
use crate::{Duration, Target};

/// A subject, and checks of its fields that must all hold at the same moment.
#[derive(Clone, Debug, PartialEq)]
pub struct Condition {
    pub subject: Subject,
    /// The named cluster of a quorum, or of the partition of an event.
    pub cluster: Option<String>,
    /// In file order, and not empty.
    pub checks: Vec<FieldCheck>,
}

impl Condition {
    /// Returns true if any field is measured from `input`.
    pub fn depends_on(&self, input: Input) -> bool {
        self.checks.iter().any(|check| check.field.inputs.contains(&input))
    }

    /// Returns the condition that consists of one check on the same subject.
    pub fn with_only(&self, check: FieldCheck) -> Condition {
        Condition { subject: self.subject.clone(), cluster: self.cluster.clone(), checks: vec![check] }
    }

    /// Returns the [atoms](Test::atoms) of all checks.
    pub fn atoms(&self) -> Vec<(&Test, bool)> {
        self.checks.iter().flat_map(|check| check.test.atoms()).collect()
    }

    /// Returns the longest window of a rate or a latency.
    pub fn longest_window(&self) -> Option<Duration> {
        let window = |(atom, _): (&Test, bool)| match atom {
            Test::Number(Figure::Rate(_, over), _) => Some(*over),
            Test::Number(Figure::Latency(_, over), _) => *over,
            _ => None,
        };
        self.atoms().into_iter().filter_map(window).max_by_key(|over| over.0)
    }
}

/// What a condition is about. Topics and groups of named clusters keep their prefix.
#[derive(Clone, Debug, PartialEq)]
pub enum Subject {
    Partition(String, i32),
    /// Each partition of a topic.
    Topic(String),
    Client(String),
    Group(String),
    Quorum,
    /// Each of these nodes.
    Node(Target),
    /// The subject of an event that names no node.
    AnyNode,
    Intercept(String),
    Mirror(MirrorSubject),
    /// The findings of the checkers.
    Violation,
}

/// One key of a condition, with its value.
#[derive(Clone, Debug, PartialEq)]
pub struct FieldCheck {
    pub field: &'static Measurable,
    pub test: Test,
}

impl FieldCheck {
    pub fn negated(&self) -> FieldCheck {
        FieldCheck { field: self.field, test: Test::Not(Box::new(self.test.clone())) }
    }

    /// Returns true for an empty text, or an empty list of what is required.
    pub(crate) fn names_no_value(&self) -> bool {
        self.test.atoms().into_iter().all(|(atom, _)| match atom {
            Test::Leader(_, nodes) | Test::Nodes(_, ListRule::HasAll | ListRule::HasNone, nodes) => {
                nodes.is_empty()
            }
            Test::Printed(text) => text.is_empty(),
            Test::Assigned(members) => members.is_empty(),
            _ => false,
        })
    }

    /// Returns true if the check can never hold again once it has failed, such as an upper bound on a count.
    pub fn can_only_fail(&self) -> bool {
        self.test.atoms().into_iter().all(|(atom, is_negated)| match atom {
            Test::Number(figure, bounds) => {
                let grows = self.field.only_grows || *figure == Figure::Latency(Quantile::Max, None);
                let is_upper_bound = if is_negated { bounds.high.is_none() } else { bounds.accepts(0.0) };
                grows && is_upper_bound
            }
            _ => self.field.only_grows && is_negated,
        })
    }
}

/// Something to measure, with the values that are accepted.
///
/// In a list of nodes, the absence of a leader is the name `none`, and an id is its decimal string.
#[derive(Clone, Debug, PartialEq)]
pub enum Test {
    Number(Figure, Bounds),
    /// The leader is one of these nodes.
    Leader(LeaderOf, Vec<Target>),
    /// There is a leader, and it does not pass the inner test.
    OtherLeader(LeaderOf, Box<Test>),
    Nodes(NodeList, ListRule, Vec<Target>),
    Name(Named, &'static str),
    /// The logs of all in-sync replicas are equal.
    SameLog,
    /// The output contains this text.
    Printed(String),
    Reacts(Reaction),
    /// The sorted partitions of some members of a group.
    Assigned(SortedMap<String, Vec<String>>),
    Event(&'static EventKind, Option<EventFilter>),
    /// The checker with this name has a finding.
    Violation(String),
    Not(Box<Test>),
    All(Vec<Test>),
    Any(Vec<Test>),
}

impl Test {
    /// Returns the tests that contain no others, and whether each is negated.
    pub fn atoms(&self) -> Vec<(&Test, bool)> {
        match self {
            Test::Not(inner) | Test::OtherLeader(_, inner) => {
                inner.atoms().into_iter().map(|(atom, is_negated)| (atom, !is_negated)).collect()
            }
            Test::All(parts) | Test::Any(parts) => parts.iter().flat_map(Test::atoms).collect(),
            atom => vec![(atom, false)],
        }
    }

    /// Returns the lists of nodes that the test names.
    pub fn targets_mut(&mut self) -> Vec<&mut Vec<Target>> {
        match self {
            Test::Leader(_, targets) | Test::Nodes(_, _, targets) => vec![targets],
            Test::Not(inner) | Test::OtherLeader(_, inner) => inner.targets_mut(),
            Test::All(parts) | Test::Any(parts) => parts.iter_mut().flat_map(Test::targets_mut).collect(),
            _ => Vec::new(),
        }
    }

    /// Returns true if the test of a number holds for this value.
    pub fn accepts_number(&self, value: f64) -> bool {
        self.holds_if(&|atom| matches!(atom, Test::Number(_, bounds) if bounds.accepts(value)))
    }

    /// Returns true if the test of a state or an error holds for this name.
    pub fn accepts_name(&self, value: &str) -> bool {
        self.holds_if(&|atom| matches!(atom, Test::Name(_, name) if *name == value))
    }

    fn holds_if(&self, holds: &dyn Fn(&Test) -> bool) -> bool {
        match self {
            Test::Not(inner) => !inner.holds_if(holds),
            Test::All(parts) => parts.iter().all(|part| part.holds_if(holds)),
            Test::Any(parts) => parts.iter().any(|part| part.holds_if(holds)),
            atom => holds(atom),
        }
    }
}

/// Inclusive bounds. An exact number is both of them.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Bounds {
    pub low: Option<f64>,
    pub high: Option<f64>,
}

impl Bounds {
    pub fn exactly(value: f64) -> Bounds {
        Bounds { low: Some(value), high: Some(value) }
    }

    #[inline]
    pub fn accepts(self, value: f64) -> bool {
        self.low.is_none_or(|low| value >= low) && self.high.is_none_or(|high| value <= high)
    }
}

/// A number that can be measured. None is ever negative.
#[derive(Clone, Debug, PartialEq)]
pub enum Figure {
    Partition(PartitionFigure),
    Client(ClientFigure),
    /// Over a window that ends now.
    Rate(RateOf, Duration),
    /// Over a window that ends now, or else over the whole run.
    Latency(Quantile, Option<Duration>),
    LongestOutage,
    Group(GroupFigure),
    /// A group's offset in one partition, or else the sum of all.
    CommittedOffset(Option<TopicPartition>),
    QuorumEpoch,
    QuorumLag,
    InterceptHits,
    Mirror(MirrorFigure),
}

impl Figure {
    pub const fn unit(&self) -> FigureUnit {
        match self {
            Figure::Rate(..) => FigureUnit::PerSecond,
            Figure::Latency(..)
            | Figure::LongestOutage
            | Figure::Mirror(MirrorFigure::WritePause | MirrorFigure::ReadPause) => FigureUnit::Milliseconds,
            _ => FigureUnit::Count,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FigureUnit {
    Count,
    PerSecond,
    Milliseconds,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PartitionFigure {
    IsrSize,
    LeaderEpoch,
    LogEnd,
    HighWatermark,
    Uncommitted,
}

impl PartitionFigure {
    /// Returns true if only a running leader knows the figure. The others are in the metadata.
    pub const fn is_of_leaders_log(self) -> bool {
        matches!(self, Self::LogEnd | Self::HighWatermark | Self::Uncommitted)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClientFigure {
    Sent,
    Acked,
    Failed,
    Indefinite,
    Received,
    Lost,
    Duplicated,
    Processed,
    Committed,
    Aborted,
    Starts,
}

impl ClientFigure {
    /// Returns true for a count of work, whose 0 says that the client has done nothing. The others count trouble.
    #[inline]
    pub fn is_progress(self) -> bool {
        use ClientFigure::*;
        matches!(self, Sent | Acked | Received | Processed | Committed | Starts)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GroupFigure {
    Members,
    Lag,
    Rebalances,
    Processed,
    Reprocessed,
    Missed,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MirrorFigure {
    Copied,
    Behind,
    Missing,
    Duplicated,
    Aborted,
    Shifted,
    MissingAtFailover,
    WritePause,
    Reread,
    Skipped,
    ReadPause,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RateOf {
    Acked,
    Received,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LeaderOf {
    Partition,
    Quorum,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NodeList {
    Isr,
    Elr,
    Replicas,
    Voters,
}

/// How a [`NodeList`] is compared with the nodes that a test names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ListRule {
    SameOrder,
    SameSet,
    HasAll,
    HasNone,
}

/// A field whose value is one of a fixed list of names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Named {
    LastError,
    GroupState,
    NodeState,
}

/// A program's reaction to a fault that lasts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum Reaction {
    /// An instance is down, or has ended since the condition was first checked.
    Exits,
    /// There were twice as many such ends as there are instances.
    ExitsTwice,
    /// Every input so far has its results or a dead letter.
    Finishes,
    /// An input is committed while its result is held back.
    CommitsEarly,
}

impl Reaction {
    pub const ALL: [Reaction; 4] = [Self::Exits, Self::ExitsTwice, Self::Finishes, Self::CommitsEarly];

    /// Returns the name in a scenario file.
    pub fn name(self) -> &'static str {
        self.into()
    }
}

/// Selects the events of a topic, or of one of its partitions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EventFilter {
    /// Without the prefix of its cluster.
    pub topic: String,
    pub partition: Option<i32>,
}

/// A quantile of the latency from send to acknowledgement. Reports list them in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::IntoStaticStr)]
#[strum(serialize_all = "lowercase")]
pub enum Quantile {
    /// The highest latency.
    Max,
    /// The median.
    P50,
    /// The 99th percentile.
    P99,
}

impl Quantile {
    pub const ALL: [Quantile; 3] = [Self::Max, Self::P50, Self::P99];

    /// Returns the key in a scenario file.
    pub fn key(self) -> &'static str {
        self.into()
    }

    /// Returns the share of all latencies that are at most this quantile, from 0 to 1.
    #[inline]
    pub fn fraction(self) -> f64 {
        match self {
            Self::Max => 1.0,
            Self::P50 => 0.5,
            Self::P99 => 0.99,
        }
    }
}
