//! The rules and explanations that differ for the inputs of a share group.

use checkers::handling::{AcknowledgeType, Action};
use checkers::mistake::Mistake;

use super::Input;
use crate::verdict::case::{Because, Case, Explanation};
use crate::verdict::catch_up::Ending;
use crate::verdict::journal::{Act, Answer, Commit, ShareRecord};

/// Kafka's default for `group.share.delivery.count.limit`. No frame has the value, so it decides no verdict.
const DELIVERY_COUNT_LIMIT: i16 = 5;

impl<'a> Case<'a> {
    pub(super) fn share_record(&self, input: &Input<'_>) -> Option<&'a ShareRecord> {
        self.journal.share_record(input.index, input.offset)
    }

    /// Returns whether an acknowledgement has ended the deliveries of an input. One without a response counts only
    /// after a wait that has outlasted the lock.
    pub(super) fn is_acknowledged_for_good(&self, input: &Input<'_>, ending: Ending) -> bool {
        let last = self.share_record(input).and_then(ShareRecord::final_acknowledgement);
        last.is_some_and(|it| it.answer.is_acked() || matches!(ending, Ending::TimedOut { .. }))
    }

    /// Completes the explanation of a lost input, and replaces a mistake whose advice is about offsets.
    pub(super) fn adapt_to_share_group(&self, input: &Input<'_>, mut loss: Explanation) -> Explanation {
        use Mistake::*;
        let Some(last) = self.share_record(input).and_then(ShareRecord::final_acknowledgement) else {
            return loss;
        };

        if matches!(
            loss.mistake,
            CommitBeforeResult | CommitDespiteFault | AbortWithoutRewind | OffsetsOutsideTransaction
        ) {
            let is_accepted = last.acknowledge_type == Some(AcknowledgeType::Accept);
            loss.mistake = if is_accepted { AcknowledgedBeforeResult } else { Unknown };
        }
        loss.facts += " The share group did not deliver the input again.";
        loss
    }

    /// Explains an input that its share group may have skipped or archived.
    pub(super) fn explain_undelivered(&self, input: &Input<'_>) -> Option<Explanation> {
        let records = self.journal.input.partition(input.index).share.as_ref()?;
        let first = *records.keys().next()?;
        let limit = format!("group.share.delivery.count.limit, by default {DELIVERY_COUNT_LIMIT}");

        let facts = match records.get(&input.offset) {
            None if input.offset < first => format!(
                "The lowest offset of {} that it received is {first}. A new share group begins at the end of a \
                 partition, unless kafka-configs gives the group share.auto.offset.reset=earliest.",
                input.partition
            ),
            None if records.range(input.offset..).next().is_some() => format!(
                "It received later records, but never that input. A delivery whose response is lost also counts \
                 towards {limit}."
            ),
            Some(record) if record.delivery_count >= DELIVERY_COUNT_LIMIT => {
                let fetch = *self.fetches(input).last()?;
                format!(
                    "{} last fetched that input at {}, with a delivery count of {}. {}. Kafka discards a record \
                     that has reached {limit}: retry without releasing the record or exiting, or write a dead letter \
                     at its last delivery.",
                    self.who(fetch.run),
                    self.time(fetch.at),
                    record.delivery_count,
                    self.acknowledgement_facts(input, fetch, None)?
                )
            }
            _ => return None,
        };
        Some(Mistake::Unknown.because(facts))
    }

    /// Returns a clause that says how the delivery at `fetch` ended. `again` is the next delivery.
    pub(super) fn acknowledgement_facts(
        &self,
        input: &Input<'_>,
        fetch: Act,
        again: Option<Act>,
    ) -> Option<String> {
        let until = again.map(|again| again.at).or(self.journal.stopped_at);
        let is_between = |at| fetch.at < at && until.is_none_or(|until| at < until);
        let mut all = self.share_record(input)?.acknowledgements.iter();

        let Some(last) = all.rfind(|it| it.act.run == fetch.run && is_between(it.act.at)) else {
            return Some(match self.journal.runs[fetch.run].end.filter(|end| is_between(end.at)) {
                Some(end) => format!("It {} before it had acknowledged the input", self.ended(end)),
                None => "It did not acknowledge the input while it had the lock".to_owned(),
            });
        };
        let outcome = match last.answer {
            Answer::Acked { .. } => String::new(),
            Answer::Error { error, .. } => format!(", which failed with {}", error.name()),
            Answer::None => ", and got no response".to_owned(),
        };
        Some(format!("It {}{outcome}", self.committed(input, last)))
    }

    pub(super) fn acknowledgement_steps(&self, record: &ShareRecord) -> Vec<(Act, Action)> {
        let step = |it: &Commit| {
            let confirmed = self.journal.is_effective(it);
            Some((it.act, Action::ShareAcknowledged { how: it.acknowledge_type?, confirmed }))
        };
        record.acknowledgements.iter().filter_map(step).collect()
    }
}
