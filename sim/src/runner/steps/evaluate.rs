//! Evaluates an expectation against the current state, and describes the actual values.

use broker_core::event::PartitionState;
use scenario::{Duration, Expect, ExpectField, Matcher, Subject, Target};
use wire::sorted::{SortedMap, SortedSet};

use crate::observer::stats::{ClientStats, LastError};
use crate::runner::{GroupAccount, TargetError};

/// The state that expectations are evaluated against.
pub trait View {
    /// Returns the current virtual time, in nanoseconds.
    fn now(&self) -> u64;
    /// Returns the time of the last step that changed something, in nanoseconds. No rate window may start
    /// before it.
    fn changed_at(&self) -> u64;
    /// Returns a topic's partitions in order, or nothing if the topic does not exist.
    fn partitions(&self, topic: &str) -> Vec<i32>;
    /// Returns a partition's state as committed in the metadata log.
    fn partition(&self, topic: &str, partition: i32) -> Option<PartitionState>;
    /// Returns the log end offset and high watermark of the current leader, if it is running.
    fn leader_log(&self, topic: &str, partition: i32) -> Option<(i64, i64)>;
    /// Returns whether all ISR members have identical record bytes, or `None` if one of them cannot be
    /// inspected.
    fn same_log(&self, topic: &str, partition: i32) -> Option<bool>;
    /// Returns the statistics of a client or of one of its instances.
    fn client(&self, name: &str) -> Option<&ClientStats>;
    /// Returns the output of a background command so far, or `None` if there is no such process.
    fn printed(&self, name: &str) -> Option<String>;
    /// Returns the number of starts of a program, or of one of its instances.
    fn starts(&self, name: &str) -> usize;
    /// Returns a node's state: `running`, `down`, ….
    fn node_state(&self, name: &str) -> String;
    /// Returns the name and, if any, the partition of each event that a node has emitted since the last step
    /// other than `expect`.
    fn node_events(&self, name: &str) -> Vec<(String, Option<String>)>;
    /// Returns a group's state according to its coordinator, or the reason why it is unavailable.
    fn group(&self, name: &str) -> Result<GroupState, GroupUnavailable>;
    /// Like [`View::group`], but may omit the fields that the expectation does not use, since it is evaluated
    /// after every event.
    fn group_for(&self, name: &str, _expect: &Expect) -> Result<GroupState, GroupUnavailable> {
        self.group(name)
    }
    /// Returns the records that a group will never process.
    fn account(&self, group: &str) -> GroupAccount;
    /// Returns the quorum's leader, epoch and voters, and the lag of the slowest voter.
    fn quorum(&self) -> QuorumView;
    /// Returns the number of hits of an intercept, or `None` if no step has started it.
    fn intercept_hits(&self, name: &str) -> Option<u64>;
    /// Returns the seconds of the longest outage so far of a client, one of its instances, or a group.
    fn longest_outage(&self, _of: &Subject) -> f64 {
        0.0
    }
    /// Returns the figures of all topics that mirrors copy. This reads their logs.
    fn mirrors(&self) -> Vec<reports::MirrorReport> {
        Vec::new()
    }
    /// Returns the names of the checkers that have reported a violation so far.
    fn violations(&self) -> SortedSet<String>;
    /// Returns true if there is a violation that matches `name` as used in a scenario file.
    fn has_violation(&self, name: &str) -> bool {
        self.violations().contains(name)
    }
    /// Like `has_violation`, without the findings that a scenario cannot rule out.
    fn has_unwanted_violation(&self, name: &str) -> bool {
        self.has_violation(name)
    }
    /// Resolves a target to node ids, where -1 means `none`.
    fn resolve(&self, target: &Target) -> Result<Vec<i32>, TargetError>;
    /// Resolves a target to node names.
    fn resolve_names(&self, target: &Target) -> Result<Vec<String>, TargetError>;
}

/// The reason why the state of a group is unknown.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum GroupUnavailable {
    #[error("group {group}: no coordinator is running")]
    NoCoordinator { group: String },
    #[error("group {group}: no coordinator responds now")]
    NoResponse { group: String },
    #[error("group {group}: {message}")]
    ErrorResponse { group: String, message: String },
}

/// The result of evaluating an expectation once.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Evaluation {
    pub holds: bool,
    /// The actual values, or the reason why they are unknown, for the report.
    pub found: String,
}

/// A consumer group's state and the statistics of its clients.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GroupState {
    /// The state's name in Kafka.
    pub state: String,
    pub members: usize,
    /// Sorted partitions of each member, by `client.id`.
    pub assigned: SortedMap<String, Vec<String>>,
    /// Number of generations since the group was created.
    pub rebalances: i32,
    /// Committed offsets by partition.
    pub committed: SortedMap<String, i64>,
    /// Sum of high watermark minus committed offset, or `None` if a partition has no running leader.
    pub lag: Option<i64>,
    pub processed: u64,
    /// Number of records that were processed more than once.
    pub reprocessed: u64,
}

/// The metadata quorum according to the running controllers.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct QuorumView {
    pub leader: Option<i32>,
    /// Highest epoch of any controller.
    pub epoch: i32,
    pub voters: Vec<i32>,
    /// Log end offset of the leader minus that of the slowest voter, or `None` without a leader.
    pub lag: Option<i64>,
}

/// Evaluates an expectation against the current state.
pub fn evaluate(expect: &Expect, view: &dyn View) -> Evaluation {
    let result = holds(expect, view);
    Evaluation { holds: result.is_ok(), found: result.unwrap_or_else(|found| found) }
}

fn describe(error: impl std::error::Error) -> String {
    error.to_string()
}

/// Evaluates an expectation: `Ok` if it holds now, `Err` if not.
///
/// Both variants describe the actual values, for the report.
pub(crate) fn holds(expect: &Expect, view: &dyn View) -> Result<String, String> {
    match &expect.subject {
        Subject::Partition(topic, partition) => {
            let found = on_partition(expect, view, topic, *partition)?;
            Ok(format!("{topic}-{partition}: {found}"))
        }
        Subject::Topic(topic) => {
            let partitions = view.partitions(topic);
            if partitions.is_empty() {
                return Err(format!("there is no topic {topic}"));
            }
            let mut found = Vec::new();
            for partition in partitions {
                let with_partition = |text: String| format!("{topic}-{partition}: {text}");
                found.push(with_partition(
                    on_partition(expect, view, topic, partition).map_err(with_partition)?,
                ));
            }
            found.dedup();
            Ok(found.join("; "))
        }
        Subject::Client(name) => on_client(expect, view, name),
        Subject::Group(name) => on_group(expect, view, name),
        Subject::Mirror(subject) => crate::runner::mirror::holds(expect, subject, &view.mirrors()),
        Subject::Quorum => on_quorum(expect, view),
        Subject::Node(target) => on_node(expect, view, target),
        Subject::Intercept(name) => {
            let hits = view
                .intercept_hits(name)
                .ok_or_else(|| format!("no step has started the intercept {name}"))?;
            let holds = expect.fields.iter().all(|(_, matcher)| number(matcher, hits as f64));
            if holds { Ok(format!("hits {hits}")) } else { Err(format!("hits {hits}")) }
        }
        Subject::Violation(matcher) => {
            let found = view.violations();
            let all = || {
                if found.is_empty() { "no violation".to_owned() } else { join(found.iter()) }
            };
            let holds = match matcher {
                Matcher::Not(inner) => {
                    !matches!(&**inner, Matcher::Word(name) if view.has_unwanted_violation(name))
                }
                Matcher::Word(name) => view.has_violation(name),
                _ => false,
            };
            if holds { Ok(all()) } else { Err(all()) }
        }
    }
}

fn join<T: ToString>(items: impl Iterator<Item = T>) -> String {
    items.map(|i| i.to_string()).collect::<Vec<_>>().join(", ")
}

/// Returns the description of a checked field, as an error if the field is not as expected.
fn held((text, ok): (String, bool)) -> Result<String, String> {
    if ok { Ok(text) } else { Err(text) }
}

fn on_partition(expect: &Expect, view: &dyn View, topic: &str, partition: i32) -> Result<String, String> {
    let state = view
        .partition(topic, partition)
        .ok_or_else(|| format!("there is no partition {topic}-{partition}"))?;
    let mut found = Vec::new();
    for &(field, ref matcher) in &expect.fields {
        let checked = partition_field(field, matcher, view, topic, partition, &state)?;
        found.push(held(checked)?);
    }
    Ok(found.join(", "))
}

pub(super) fn partition_field(
    field: ExpectField,
    matcher: &Matcher,
    view: &dyn View,
    topic: &str,
    partition: i32,
    state: &PartitionState,
) -> Result<(String, bool), String> {
    let log = || view.leader_log(topic, partition);
    Ok(match field {
        ExpectField::Leader => {
            let text =
                if state.leader < 0 { "leader none".to_owned() } else { format!("leader {}", state.leader) };
            (text, one_of(matcher, state.leader, view)?)
        }
        ExpectField::Isr => (format!("ISR [{}]", join(state.isr.iter())), set(matcher, &state.isr, view)?),
        ExpectField::Elr => (format!("ELR [{}]", join(state.elr.iter())), set(matcher, &state.elr, view)?),
        ExpectField::IsrSize => {
            (format!("ISR [{}]", join(state.isr.iter())), number(matcher, state.isr.len() as f64))
        }
        ExpectField::Replicas => {
            (format!("replicas [{}]", join(state.replicas.iter())), ordered(matcher, &state.replicas, view)?)
        }
        ExpectField::LeaderEpoch => {
            (format!("leader epoch {}", state.leader_epoch), number(matcher, f64::from(state.leader_epoch)))
        }
        ExpectField::LogEnd | ExpectField::HighWatermark => match log() {
            None => ("the leader is not running".to_owned(), false),
            Some((end, _)) if field == ExpectField::LogEnd => {
                (format!("log end {end}"), number(matcher, end as f64))
            }
            Some((_, high_watermark)) => {
                (format!("high watermark {high_watermark}"), number(matcher, high_watermark as f64))
            }
        },
        ExpectField::SameLog => match view.same_log(topic, partition) {
            None => ("a member of the ISR cannot be inspected".to_owned(), false),
            Some(same) => (if same { "equal logs" } else { "logs differ" }.to_owned(), truth(matcher, same)),
        },
        other => unreachable!("the parser accepts {other} only for other subjects"),
    })
}

fn on_client(expect: &Expect, view: &dyn View, name: &str) -> Result<String, String> {
    let absent = || format!("{name} has not started");
    let mut found = Vec::new();
    for &(field, ref matcher) in &expect.fields {
        let checked = match field {
            ExpectField::Printed => printed(matcher, &view.printed(name).ok_or_else(absent)?),
            ExpectField::Starts => {
                let starts = view.starts(name);
                (format!("{field} {starts}"), number(matcher, starts as f64))
            }
            ExpectField::LongestOutage => longest_outage(matcher, view, &expect.subject),
            _ => client_field(field, matcher, view, view.client(name).ok_or_else(absent)?),
        };
        found.push(held(checked)?);
    }
    Ok(found.join(", "))
}

/// Checks a command's output for a text. The description quotes the last line of the output.
fn printed(matcher: &Matcher, output: &str) -> (String, bool) {
    fn holds(matcher: &Matcher, output: &str) -> bool {
        match matcher {
            Matcher::Word(text) => output.contains(text.as_str()),
            Matcher::Not(inner) => !holds(inner, output),
            _ => false,
        }
    }
    let last =
        output.lines().next_back().map_or("nothing was printed".to_owned(), |l| format!("printed \"{l}\""));
    (last, holds(matcher, output))
}

fn on_group(expect: &Expect, view: &dyn View, name: &str) -> Result<String, String> {
    // The outages of a group are known even while it has no coordinator.
    let group = match expect.any(|field| field != ExpectField::LongestOutage) {
        true => view.group_for(name, expect).map_err(describe)?,
        false => GroupState::default(),
    };
    let mut found = Vec::new();
    for &(field, ref matcher) in &expect.fields {
        let checked = match field {
            ExpectField::Missed => counted(field, matcher, view.account(name).missed()),
            ExpectField::LongestOutage => longest_outage(matcher, view, &expect.subject),
            ExpectField::Lag => counted(field, matcher, group.lag),
            _ => group_field(field, matcher, &group),
        };
        found.push(held(checked)?);
    }
    Ok(format!("group {name}: {}", found.join(", ")))
}

fn longest_outage(matcher: &Matcher, view: &dyn View, of: &Subject) -> (String, bool) {
    let seconds = view.longest_outage(of);
    (format!("longest outage {seconds:.3}s"), number(matcher, (seconds * 1e3).round()))
}

/// Checks a count that is known only if every partition has a leader.
fn counted<T: std::fmt::Display + Copy + TryInto<i64>>(
    field: ExpectField,
    matcher: &Matcher,
    found: Option<T>,
) -> (String, bool) {
    match found {
        None => (format!("{field}: unknown, because a partition has no running leader"), false),
        Some(n) => (format!("{field} {n}"), number(matcher, n.try_into().unwrap_or(i64::MAX) as f64)),
    }
}

fn group_field(field: ExpectField, matcher: &Matcher, group: &GroupState) -> (String, bool) {
    let count = |n: u64| (format!("{field} {n}"), number(matcher, n as f64));
    match field {
        ExpectField::State => word(matcher, &group.state, "state"),
        ExpectField::Members => count(group.members as u64),
        ExpectField::Rebalances => count(group.rebalances.max(0) as u64),
        ExpectField::Processed => count(group.processed),
        ExpectField::Reprocessed => count(group.reprocessed),
        ExpectField::Committed => match matcher {
            Matcher::Each(each) => {
                let text = join(group.committed.iter().map(|(p, o)| format!("{p} {o}")));
                let holds = |(partition, matcher): (&String, &Matcher)| {
                    group.committed.get(partition).is_some_and(|offset| number(matcher, *offset as f64))
                };
                (format!("committed {text}"), each.iter().all(holds))
            }
            _ => {
                let sum: i64 = group.committed.values().sum();
                (format!("committed {sum}"), number(matcher, sum as f64))
            }
        },
        ExpectField::Assigned => {
            let describe =
                |(member, all): (&String, &Vec<String>)| format!("{member}: [{}]", join(all.iter()));
            (
                format!("assigned {}", join(group.assigned.iter().map(describe))),
                assigned(matcher, &group.assigned),
            )
        }
        other => unreachable!("the parser accepts {other} only for other subjects"),
    }
}

fn assigned(matcher: &Matcher, found: &SortedMap<String, Vec<String>>) -> bool {
    match matcher {
        Matcher::Lists(lists) => {
            lists.iter().all(|(name, all)| found.get(name).map_or(&[][..], Vec::as_slice) == all.as_slice())
        }
        Matcher::Not(inner) => !assigned(inner, found),
        _ => false,
    }
}

fn client_field(
    field: ExpectField,
    matcher: &Matcher,
    view: &dyn View,
    stats: &ClientStats,
) -> (String, bool) {
    let count = |n: u64| (format!("{field} {n}"), number(matcher, n as f64));
    match field {
        ExpectField::Sent => count(stats.sent),
        ExpectField::Acked => count(stats.acked),
        ExpectField::Failed => count(stats.failed),
        ExpectField::Indefinite => count(stats.indefinite),
        ExpectField::Received => count(stats.received),
        ExpectField::Processed => count(stats.processed),
        ExpectField::Lost => count(stats.lost),
        ExpectField::Duplicated => count(stats.duplicated),
        ExpectField::Committed => count(stats.committed),
        ExpectField::Aborted => count(stats.aborted),
        ExpectField::AckedRate => rate(field, matcher, view, |over| stats.acked_rate(view.now(), over)),
        ExpectField::ReceivedRate => rate(field, matcher, view, |over| stats.received_rate(view.now(), over)),
        ExpectField::Latency => latency(matcher, view, stats),
        ExpectField::LastError => {
            word(matcher, stats.last_error.map_or("none", LastError::name), "last error")
        }
        other => unreachable!("the parser accepts {other} only for other subjects"),
    }
}

/// Checks a rate over a window, which must not start before the last change.
fn rate(
    field: ExpectField,
    matcher: &Matcher,
    view: &dyn View,
    measure: impl Fn(u64) -> f64,
) -> (String, bool) {
    let (inner, negated) = match matcher {
        Matcher::Not(inner) => (&**inner, true),
        other => (other, false),
    };
    let Matcher::Rate { at_least, at_most, over } = inner else {
        return (format!("{field} needs bounds"), false);
    };
    let unchanged = view.now().saturating_sub(view.changed_at());
    if unchanged < over.0 {
        let text = format!(
            "no {field} over {over} yet: the last step that changed something was {} ago",
            Duration(unchanged)
        );
        return (text, false);
    }
    let measured = measure(over.0);
    let holds =
        at_least.is_none_or(|lower| measured >= lower) && at_most.is_none_or(|upper| measured <= upper);
    (format!("{field} {measured:.1}/s over {over}"), holds != negated)
}

fn latency(matcher: &Matcher, view: &dyn View, stats: &ClientStats) -> (String, bool) {
    let Matcher::Quantiles(each, over) = matcher else {
        return ("latency needs p50, p99 or max".to_owned(), false);
    };
    let window = over.map(|over| (view.now(), over.0));
    let mut found = Vec::new();
    let mut holds = true;
    for (quantile, matcher) in each {
        match stats.quantile_ms(quantile.fraction(), window) {
            Some(ms) => {
                found.push(format!("{} {ms:.1} ms", quantile.key()));
                holds &= number(matcher, ms);
            }
            None => {
                found.push("no acknowledgement".to_owned());
                holds = false;
            }
        }
    }
    (format!("latency {}", found.join(", ")), holds)
}

fn on_quorum(expect: &Expect, view: &dyn View) -> Result<String, String> {
    let quorum = view.quorum();
    let mut found = Vec::new();
    for &(field, ref matcher) in &expect.fields {
        let checked = match field {
            ExpectField::Leader => {
                let leader = quorum.leader.map_or("none".to_owned(), |l| l.to_string());
                (format!("leader {leader}"), one_of(matcher, quorum.leader.unwrap_or(-1), view)?)
            }
            ExpectField::Epoch => {
                (format!("epoch {}", quorum.epoch), number(matcher, f64::from(quorum.epoch)))
            }
            ExpectField::Voters => {
                (format!("voters [{}]", join(quorum.voters.iter())), set(matcher, &quorum.voters, view)?)
            }
            _ => match quorum.lag {
                Some(lag) => (format!("lag {lag}"), number(matcher, lag as f64)),
                None => ("lag unknown, because there is no leader".to_owned(), false),
            },
        };
        found.push(held(checked)?);
    }
    Ok(found.join(", "))
}

fn on_node(expect: &Expect, view: &dyn View, target: &Target) -> Result<String, String> {
    let mut found = Vec::new();
    for name in view.resolve_names(target).map_err(describe)? {
        if let Some(matcher) = expect.get(ExpectField::State) {
            let checked = word(matcher, &view.node_state(&name), &name);
            found.push(held(checked)?);
        }
        if let Some(matcher) = expect.get(ExpectField::Event) {
            let partition = expect
                .get(ExpectField::Partition)
                .and_then(|p| if let Matcher::Word(p) = p { Some(p.as_str()) } else { None });
            let events = view.node_events(&name);
            let seen = |event: &str| {
                events.iter().any(|(e, p)| e == event && (partition.is_none() || p.as_deref() == partition))
            };
            let holds = match matcher {
                Matcher::Word(event) => seen(event),
                Matcher::Not(inner) => !matches!(&**inner, Matcher::Word(event) if seen(event)),
                _ => false,
            };
            let names: SortedSet<&String> = events.iter().map(|(e, _)| e).collect();
            let text = format!(
                "{name}: {}",
                if names.is_empty() { "no event".to_owned() } else { join(names.into_iter()) }
            );
            if !holds {
                return Err(text);
            }
            found.push(text);
        }
    }
    Ok(found.join(", "))
}

// --- matching values

pub(crate) fn number(matcher: &Matcher, found: f64) -> bool {
    match matcher {
        Matcher::Number(n) => found == *n,
        Matcher::Between(lower, upper) => {
            lower.is_none_or(|lower| found >= lower) && upper.is_none_or(|upper| found <= upper)
        }
        Matcher::Not(inner) => !number(inner, found),
        _ => false,
    }
}

fn truth(matcher: &Matcher, found: bool) -> bool {
    match matcher {
        Matcher::Bool(t) => found == *t,
        Matcher::Not(inner) => !truth(inner, found),
        _ => false,
    }
}

pub(crate) fn word(matcher: &Matcher, found: &str, label: &str) -> (String, bool) {
    fn accepts(matcher: &Matcher, found: &str) -> bool {
        match matcher {
            Matcher::Word(w) => w == found,
            Matcher::Not(inner) => !accepts(inner, found),
            _ => false,
        }
    }
    (format!("{label} {found}"), accepts(matcher, found))
}

fn ids(all: &[Target], view: &dyn View) -> Result<Vec<i32>, String> {
    let mut ids = Vec::new();
    for target in all {
        ids.extend(view.resolve(target).map_err(describe)?);
    }
    Ok(ids)
}

fn one_of(matcher: &Matcher, found: i32, view: &dyn View) -> Result<bool, String> {
    Ok(match matcher {
        Matcher::Id(target) => view.resolve(target).map_err(describe)?.contains(&found),
        Matcher::AnyOf(all) => ids(all, view)?.contains(&found),
        Matcher::Not(inner) => !one_of(inner, found, view)?,
        _ => false,
    })
}

fn set(matcher: &Matcher, found: &[i32], view: &dyn View) -> Result<bool, String> {
    let found: SortedSet<i32> = found.iter().copied().collect();
    Ok(match matcher {
        Matcher::Set(all) => ids(all, view)?.into_iter().collect::<SortedSet<i32>>() == found,
        Matcher::HasLacks(has, lacks) => {
            ids(has, view)?.iter().all(|id| found.contains(id))
                && !ids(lacks, view)?.iter().any(|id| found.contains(id))
        }
        Matcher::Not(inner) => !set(inner, &found.into_iter().collect::<Vec<_>>(), view)?,
        _ => false,
    })
}

fn ordered(matcher: &Matcher, found: &[i32], view: &dyn View) -> Result<bool, String> {
    Ok(match matcher {
        Matcher::Ordered(all) => ids(all, view)? == found,
        Matcher::Not(inner) => !ordered(inner, found, view)?,
        _ => false,
    })
}
