//! Reads the keys in a log that is being compacted, where the checkers cannot derive them.
//!
//! The key of a producer's message follows from its number, but no event has the keys that a command or a program
//! writes. They must be read when the cleaner runs: a tombstone that has replaced a message is itself removed later.

use wire::TopicPartition;
use world::World;

use super::Observer;
use super::mirror_routes::stored_log;

impl Observer {
    /// Handles the start or the end of a pass in which the cleaner of `node` compacts the records below `end`.
    #[cold]
    pub(super) fn read_cleaned_keys(
        &mut self,
        world: &World,
        node: &str,
        partition: &TopicPartition,
        end: i64,
    ) {
        if !self.checkers.needs_cleaned_keys(partition) {
            return;
        }
        let Some(log) = stored_log(world, node, partition, 0) else { return };

        for record in log.whole_records().iter().take_while(|record| record.offset < end) {
            self.checkers.on_cleaned_record(partition, record);
        }
    }
}
