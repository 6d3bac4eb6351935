//! Measures a partition.

use broker_core::event::PartitionState;
use scenario::condition::PartitionFigure;

use super::{Evaluator, LeaderOffsets, Member, join};

impl<'a> Evaluator<'a> {
    pub(super) fn partition_state(&mut self, member: &Member) -> Option<&'a PartitionState> {
        let key @ (topic, index) = key_of(member);
        let state = self.assumed_state.or_else(|| self.runner.observer.cluster.partitions.get(key));
        state.or_else(|| self.missing(|| format!("there is no partition {topic}-{index}")))
    }

    pub(super) fn partition_figure(&mut self, figure: PartitionFigure, member: &Member) -> Option<f64> {
        let state = self.partition_state(member)?;
        let value = match figure {
            PartitionFigure::IsrSize => {
                self.note(|| format!("ISR [{}]", join(state.isr.iter())));
                return Some(state.isr.len() as f64);
            }
            PartitionFigure::LeaderEpoch => state.leader_epoch.into(),
            PartitionFigure::LogEnd => self.leader_offsets(state.leader, member)?.end,
            PartitionFigure::HighWatermark => self.leader_offsets(state.leader, member)?.high_watermark,
            PartitionFigure::Uncommitted => {
                let offsets = self.leader_offsets(state.leader, member)?;
                offsets.end - offsets.high_watermark
            }
        };
        self.counted(value as f64)
    }

    fn leader_offsets(&mut self, leader: i32, member: &Member) -> Option<LeaderOffsets> {
        let (topic, index) = key_of(member);
        let offsets = self.view.offsets(leader, topic, *index);
        offsets.or_else(|| self.missing(|| "the leader is not running".to_owned()))
    }

    pub(super) fn same_log(&mut self, member: &Member) -> Option<bool> {
        let state = self.partition_state(member)?;
        let Some(is_same) = self.compare_logs(&state.isr, key_of(member)) else {
            return self.missing(|| "a member of the ISR cannot be inspected".to_owned());
        };
        self.note(|| if is_same { "equal logs" } else { "logs differ" }.to_owned());
        Some(is_same)
    }

    /// Reads the bytes only if the ends are equal, and not again while the replicas only append. The checker
    /// `LogMatching` compares what they append.
    fn compare_logs(&mut self, isr: &[i32], (topic, index): &(String, i32)) -> Option<bool> {
        if self.view.have_different_ends(isr, topic, *index)? {
            return Some(false);
        }
        if let Some(is_same) = self.memo.same_logs.get(index) {
            return Some(*is_same);
        }

        let is_same = self.view.same_log(topic, *index)?;
        self.memo.same_logs.insert(*index, is_same);
        Some(is_same)
    }
}

fn key_of(member: &Member) -> &(String, i32) {
    let Member::Partition(key) = member else { unreachable!("the table gives only partitions their fields") };
    key
}
