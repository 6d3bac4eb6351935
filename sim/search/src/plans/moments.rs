//! Turns the events after a fault or a repair into moments, each with the steps that wait for it.

use scenario::fault::{Action, GeneratedStep, InterceptRule, RequestAction, Times, Until};
use scenario::{Duration, Scenario};
use sim::observer::milestones::Milestone;
use sim::runner::recovery::bounds::node_setting;
use world::SimTime;

use super::branch::Moment;
use super::options::MomentKind;
use super::snapshot::{PartitionKey, name};
use super::targets::Traffic;
use super::timing::{MILLISECOND, Timing, intervals};

/// The part of [`Timing::spreading`] in which a request reaches a broker that is near.
const ARRIVAL_SHARE: u64 = 4;

fn moment(kind: MomentKind, detail: &str, phrase: String, steps: Vec<GeneratedStep>) -> Moment {
    Moment { kind, detail: detail.to_owned(), phrase, steps, release: None }
}

pub fn at_once() -> Moment {
    moment(MomentKind::AtOnce, "", "at once".to_owned(), Vec::new())
}

pub fn settled(time: Duration) -> Moment {
    moment(MomentKind::Settled, "", format!("after {time}"), vec![Action::Wait(time).into()])
}

/// Returns the moments at which leaders have writes that no follower has. `number` makes the names of intercepts unique.
///
/// The followers' fetches are held while each producer sends a message. The hold must end before a follower leaves the
/// ISR, which would be a further fault. So each producer that is too slow for that gets a moment of its own, which first
/// waits for its next request and keeps that back.
pub fn appended(scenario: &Scenario, timing: &Timing, number: usize) -> Vec<Moment> {
    let [fetches, write] = ["fetches", "write"].map(|name| format!("{name}-{number}"));
    let arrival = timing.spreading.0 / ARRIVAL_SHARE;
    // A fetch that already waits at the leader returns with the first write.
    let last_fetch = node_setting(scenario, "replica.fetch.wait.max.ms") * MILLISECOND + arrival;
    let longest_hold = node_setting(scenario, "replica.lag.time.max.ms") * MILLISECOND / 2;
    let (quick, slow): (Vec<_>, Vec<_>) =
        intervals(scenario).partition(|(_, it)| last_fetch + it.0 <= longest_hold);

    let rule = InterceptRule::next("Fetch", "brokers", RequestAction::Hold);
    let hold = Action::Intercept(InterceptRule { to: Some("brokers".into()), times: Times::Always, ..rule })
        .named(&fetches);
    let window = |detail: &str, writes: &str, steps| Moment {
        release: Some(Action::Release(fetches.clone())),
        ..moment(MomentKind::Appended, detail, format!("when {writes} appended but not copied"), steps)
    };

    let mut all = Vec::new();
    if !quick.is_empty() || slow.is_empty() {
        let slowest = quick.iter().map(|(_, interval)| interval.0).max().unwrap_or(timing.spreading.0);
        let wait = Action::Wait(Duration(last_fetch + slowest));
        all.push(window("", "writes are", vec![hold.clone(), wait.into()]));
    }
    for (producer, interval) in slow {
        let sent = Until::Hits { intercept: write.clone(), at_least: 1 };
        let steps = vec![
            Action::Intercept(InterceptRule::next("Produce", producer, RequestAction::Hold)).named(&write),
            Action::Await(sent, Duration(2 * interval.0)).into(),
            hold.clone(),
            Action::Wait(Duration(last_fetch)).into(),
            Action::Release(write.clone()).into(),
            Action::Wait(Duration(arrival)).into(),
        ];
        all.push(window(producer, &format!("a write of {producer} is"), steps));
    }
    all
}

/// Returns the moment at which all followers have the next write to a partition.
pub fn copied(partition: &PartitionKey, timing: &Timing) -> Moment {
    let wait = |is_same| timing.wait_for(Until::SameLog { partition: name(partition), is_same }).into();
    let phrase = format!("when a write to {} is copied but not committed", name(partition));
    moment(MomentKind::Copied, "", phrase, vec![wait(false), wait(true)])
}

/// Returns the moment at which the next write to a partition has reached all followers that are not cut off.
pub fn lagging(partition: &PartitionKey, timing: &Timing) -> Moment {
    let written = timing.wait_for(Until::SameLog { partition: name(partition), is_same: false });
    let copied = Action::Wait(Duration(timing.spreading.0 / ARRIVAL_SHARE));
    let phrase = format!("once it lacks a write to {}", name(partition));
    moment(MomentKind::Lagging, "", phrase, vec![written.into(), copied.into()])
}

/// Returns the moments of these kinds among the milestones of a wait, in order.
pub fn of_milestones(
    milestones: &[(SimTime, Milestone)],
    kinds: &[MomentKind],
    traffic: &Traffic,
    timing: &Timing,
) -> Vec<Moment> {
    let matters = |milestone: &Milestone| partition_of(milestone).is_none_or(|key| traffic.has_moments(key));
    let milestones: Vec<&(SimTime, Milestone)> =
        milestones.iter().filter(|(_, it)| kinds.contains(&kind_of(it)) && matters(it)).collect();

    let mut moments: Vec<Moment> = Vec::new();
    let mut conditions: Vec<Until> = Vec::new();
    for index in representatives(&milestones, traffic, timing) {
        let milestone = &milestones[index].1;
        // An ISR that keeps shrinking and growing has only two moments.
        if conditions.contains(&condition(milestone)) {
            continue;
        }
        conditions.push(condition(milestone));

        let mut steps = waits_for_last(&milestones[..=index], timing);
        if !is_instant(milestone) {
            steps.push(Action::Wait(timing.spreading).into());
        }
        moments.push(moment(kind_of(milestone), &detail(milestone), phrase(milestone), steps));
    }
    moments
}

/// Returns the steps that wait for the last of these milestones.
///
/// "The ISR has three members" holds before it has shrunk too, so the earlier changes are awaited first.
fn waits_for_last(milestones: &[&(SimTime, Milestone)], timing: &Timing) -> Vec<GeneratedStep> {
    let (_, last) = milestones.last().expect("a moment has a milestone");
    let chain: Vec<_> = milestones.iter().filter(|(_, earlier)| is_of_same_field(earlier, last)).collect();

    // No step can see a leader that is replaced in the same instant.
    let visible = chain.chunk_by(|one, next| one.0 == next.0).filter_map(|instant| instant.last());
    visible.map(|(_, link)| timing.wait_for(condition(link)).into()).collect()
}

/// Returns the indexes of the milestones that are moments.
///
/// One fencing changes the leaders and ISRs of many partitions. Such a burst is one moment, named after its busiest partition.
fn representatives(milestones: &[&(SimTime, Milestone)], traffic: &Traffic, timing: &Timing) -> Vec<usize> {
    let (mut chosen, changes): (Vec<usize>, Vec<usize>) =
        (0..milestones.len()).partition(|index| is_instant(&milestones[*index].1));

    let mut rest = changes.as_slice();
    while let [first, ..] = rest {
        let end = milestones[*first].0.0 + timing.spreading.0;
        let (burst, later) = rest.split_at(rest.partition_point(|index| milestones[*index].0.0 <= end));
        rest = later;

        let rank = |index: &&usize| {
            let milestone = &milestones[**index].1;
            (partition_of(milestone).map_or(usize::MAX, |key| traffic.rank(key)), kind_of(milestone))
        };
        // Among changes of equal rank, the last one has the state after the burst.
        chosen.extend(burst.iter().rev().min_by_key(rank));
    }
    chosen.sort_unstable();
    chosen
}

fn kind_of(milestone: &Milestone) -> MomentKind {
    match milestone {
        Milestone::Fenced { .. } => MomentKind::Fencing,
        Milestone::Registered { .. } => MomentKind::Registration,
        Milestone::ControllerElected | Milestone::Leader { .. } => MomentKind::Election,
        Milestone::IsrSize { .. } => MomentKind::Isr,
    }
}

fn is_instant(milestone: &Milestone) -> bool {
    matches!(milestone, Milestone::Fenced { .. } | Milestone::Registered { .. })
}

fn partition_of(milestone: &Milestone) -> Option<&PartitionKey> {
    match milestone {
        Milestone::Leader { partition, .. } | Milestone::IsrSize { partition, .. } => Some(partition),
        _ => None,
    }
}

fn is_of_same_field(one: &Milestone, other: &Milestone) -> bool {
    kind_of(one) == kind_of(other) && partition_of(one) == partition_of(other)
}

fn condition(milestone: &Milestone) -> Until {
    match milestone {
        Milestone::Fenced { .. } => Until::Event("BrokerFenced"),
        Milestone::Registered { .. } => Until::Event("BrokerRegistered"),
        Milestone::ControllerElected => Until::Event("ControllerActivated"),
        Milestone::Leader { partition, leader: ..0 } => {
            Until::Leader { partition: name(partition), leader: None }
        }
        Milestone::Leader { partition, leader } => {
            Until::LedBy { partition: name(partition), broker: *leader }
        }
        // With another seed, two changes may be one.
        Milestone::IsrSize { partition, size, has_grown: true } => {
            Until::IsrAtLeast { partition: name(partition), size: *size }
        }
        Milestone::IsrSize { partition, size, .. } => {
            Until::IsrAtMost { partition: name(partition), size: *size }
        }
    }
}

/// Says what has happened, without the names of brokers and partitions.
fn detail(milestone: &Milestone) -> String {
    match milestone {
        Milestone::ControllerElected => "controller".to_owned(),
        Milestone::Leader { leader: ..0, .. } => "no leader".to_owned(),
        Milestone::IsrSize { size, has_grown, .. } => {
            format!("{} to {size}", if *has_grown { "up" } else { "down" })
        }
        _ => String::new(),
    }
}

fn phrase(milestone: &Milestone) -> String {
    match milestone {
        Milestone::Fenced { broker } => format!("just as broker {broker} is fenced"),
        Milestone::Registered { broker } => format!("just as broker {broker} has registered"),
        Milestone::ControllerElected => "once a controller is elected".to_owned(),
        Milestone::Leader { partition, leader: ..0 } => format!("once {} has no leader", name(partition)),
        Milestone::Leader { partition, leader } => format!("once broker {leader} leads {}", name(partition)),
        Milestone::IsrSize { partition, size, has_grown } => {
            let change = if *has_grown { "grown" } else { "shrunk" };
            format!("once the ISR of {} has {change} to {size}", name(partition))
        }
    }
}
