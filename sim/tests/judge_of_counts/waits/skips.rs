//! Finds the compacted records that consumers pass over.
//!
//! A fetch can bring only transaction markers and empty batches. The position then moves, and no event says so.

use std::collections::BTreeMap;

use client::{ClientEvent, Process};
use wire::TopicPartition;
use world::{ProcId, ProcState, SimEvent, SimEventKind, SimTime, World};

use super::reads::processed_at;
use crate::judge_of_counts::logs::{Fate, Logs, Stored};

#[derive(Default)]
pub struct Skips {
    positions: BTreeMap<(ProcId, TopicPartition), i64>,
    busy_until: BTreeMap<ProcId, SimTime>,
}

impl Skips {
    pub fn on_event(&mut self, proc: ProcId, event: &SimEvent) {
        match &event.kind {
            SimEventKind::Client(ClientEvent::Polled(poll)) => {
                self.busy_until.insert(proc, processed_at(poll));
            }
            SimEventKind::Client(ClientEvent::PositionReset { partition, to, .. }) => {
                self.positions.insert((proc, partition.clone()), *to);
            }
            SimEventKind::Proc(change) if change.ends_client() => {
                self.busy_until.remove(&proc);
            }
            _ => {}
        }
    }

    /// Returns the compacted records that an idle consumer has left behind since it was last idle.
    pub fn take<'a>(&mut self, world: &World, logs: &'a Logs, proc: ProcId) -> Vec<&'a Stored> {
        let Some(Process::Consumer(client)) = world.client(proc) else { return Vec::new() };
        let consumer = client.consumer();

        // The position of a consumer that is between two polls can be ahead of what its application has got.
        let is_busy = self.busy_until.get(&proc).is_some_and(|until| world.now() < *until);
        if is_busy || consumer.is_committing() || world.state(proc) == ProcState::Paused {
            return Vec::new();
        }

        let mut passed: Vec<&Stored> = Vec::new();
        for partition in consumer.assignment() {
            let Some(position) = consumer.position(partition) else { continue };
            let previous = self.positions.insert((proc, partition.clone()), position).unwrap_or(position);
            let offsets = previous..position;
            if !offsets.is_empty() {
                passed.extend(logs.records.iter().filter(|it| {
                    it.fate == Fate::Compacted && offsets.contains(&it.offset) && it.partition == *partition
                }));
            }
        }
        passed
    }
}
