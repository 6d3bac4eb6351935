//! Turns the events after a fault or a repair into moments, each with the steps that wait for it.

use serde_json::{Value, json};
use sim::observer::milestones::Milestone;
use world::SimTime;

use super::branch::Moment;
use super::options::MomentKind;
use super::snapshot::{PartitionKey, Snapshot};
use super::targets::Traffic;
use super::timing::{Timing, wait};

pub fn at_once() -> Moment {
    Moment { kind: MomentKind::AtOnce, phrase: "at once".to_owned(), steps: Vec::new() }
}

pub fn settled(timing: &Timing) -> Moment {
    let phrase = format!("after {}", timing.settling);
    Moment { kind: MomentKind::Settled, phrase, steps: vec![wait(timing.settling)] }
}

/// Returns the two moments in the next write to a partition. The steps of the second follow those of the first.
pub fn of_write(partition: &PartitionKey, timing: &Timing) -> [Moment; 2] {
    let name = name(partition);
    let moment = |kind: MomentKind, state: &str| Moment {
        kind,
        phrase: format!("when a write to {name} is {state}"),
        steps: vec![timing.wait_for(json!({ "partition": name, "same_log": kind == MomentKind::Copied }))],
    };
    [
        moment(MomentKind::Appended, "appended but not copied"),
        moment(MomentKind::Copied, "copied but not committed"),
    ]
}

/// Returns the moments of these kinds in a run that has just settled, in order.
pub fn of_milestones(
    settled: &Snapshot,
    kinds: &[MomentKind],
    traffic: &Traffic,
    timing: &Timing,
) -> Vec<Moment> {
    let began = SimTime(settled.now.0 - timing.settling.0);
    let matters = |milestone: &Milestone| partition_of(milestone).is_none_or(|key| traffic.matters(key));
    let milestones: Vec<&(SimTime, Milestone)> = settled
        .milestones
        .iter()
        .filter(|(at, milestone)| *at > began && kinds.contains(&kind_of(milestone)) && matters(milestone))
        .collect();

    let mut moments: Vec<Moment> = Vec::new();
    let mut conditions: Vec<Value> = Vec::new();
    for index in representatives(&milestones, traffic, timing) {
        let milestone = &milestones[index].1;
        // An ISR that keeps shrinking and growing has only two moments.
        if conditions.contains(&condition(milestone)) {
            continue;
        }
        conditions.push(condition(milestone));

        let mut steps = waits_for_last(&milestones[..=index], timing);
        if !is_instant(milestone) {
            steps.push(wait(timing.spreading));
        }
        moments.push(Moment { kind: kind_of(milestone), phrase: phrase(milestone), steps });
    }
    moments
}

/// Returns the steps that wait for the last of these milestones.
///
/// "The ISR has three members" holds before it has shrunk too, so the earlier changes are awaited first.
fn waits_for_last(milestones: &[&(SimTime, Milestone)], timing: &Timing) -> Vec<Value> {
    let (_, last) = milestones.last().expect("a moment has a milestone");
    let chain: Vec<_> = milestones.iter().filter(|(_, earlier)| is_of_same_field(earlier, last)).collect();

    // No step can see a leader that is replaced in the same instant.
    let visible = chain.chunk_by(|one, next| one.0 == next.0).filter_map(|instant| instant.last());
    visible.map(|(_, link)| timing.wait_for(condition(link))).collect()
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

fn condition(milestone: &Milestone) -> Value {
    match milestone {
        Milestone::Fenced { .. } => json!({ "event": "BrokerFenced" }),
        Milestone::Registered { .. } => json!({ "event": "BrokerRegistered" }),
        Milestone::ControllerElected => json!({ "event": "ControllerActivated" }),
        Milestone::Leader { partition, leader: ..0 } => {
            json!({ "partition": name(partition), "leader": "none" })
        }
        Milestone::Leader { partition, leader } => json!({ "partition": name(partition), "leader": leader }),
        // With another seed, two changes may be one.
        Milestone::IsrSize { partition, size, has_grown } => {
            let bound = if *has_grown { "at_least" } else { "at_most" };
            json!({ "partition": name(partition), "isr_size": { bound: size } })
        }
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

pub fn name((topic, index): &PartitionKey) -> String {
    format!("{topic}-{index}")
}
