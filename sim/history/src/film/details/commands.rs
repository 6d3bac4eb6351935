//! The producers of commands. Unlike a scenario's clients, they have no declared `acks`, and no event reports their
//! messages before a batch is sent or fails.

use std::collections::BTreeMap;

use client::Process;
use client::config::Acks;
use scenario::ClusterId;
use world::{ProcId, World};

use crate::film::{Film, FilmBuilder};

#[derive(Clone, Copy, Debug)]
pub(super) struct CommandProducer {
    cluster: ClusterId,
    acks: Acks,
}

impl FilmBuilder {
    /// Records the producer of a process, if it is a command that has one.
    pub(super) fn record_command_producer(&mut self, world: &World, proc: ProcId) {
        if let Some(Process::Command(command)) = world.client(proc)
            && let Some(producer) = command.producer()
        {
            let entry = CommandProducer { cluster: self.selected, acks: producer.config().acks };
            self.film.details.command_producers.insert(proc.0, entry);
        }
    }

    /// Adds the messages that still wait in the buffers of running commands.
    pub(in crate::film) fn record_queued_messages(&mut self, world: &World) {
        let selected = self.selected;
        for (proc, CommandProducer { cluster, .. }) in self.film.details.command_producers.clone() {
            let Some(producer) = world.client(ProcId(proc)).and_then(Process::producer) else { continue };
            self.select(cluster);
            for (partition, records) in producer.queued_batches() {
                let index = self.partition_index(partition);
                self.messages.update_each(proc, &records, |_, message| message.partition = index);
            }
        }
        self.select(selected);
    }
}

impl Film {
    /// Returns the `acks` of each command that produces, by the name of its process.
    pub(in crate::film) fn command_acks(&self) -> BTreeMap<String, String> {
        let entry = |(proc, producer): (&u32, &CommandProducer)| {
            (self.processes[*proc as usize].to_string(), producer.acks.name().to_owned())
        };
        self.details.command_producers.iter().map(entry).collect()
    }
}
