//! Fast path for Produce requests and responses of the common form, which skips the generic message types
//! (`wire::fast_path`).

use alloc::vec::Vec;

use smallvec::SmallVec;
use wire::direct::{self, produce};
use wire::drive::Instant;
use wire::{Codecs, Rope, Uuid};

use super::accumulator::Drained;
use super::sender::Answer;
use super::{ProduceCall, Producer, SenderCall};
use crate::io::Outputs;
use crate::net::{Done, Outcome};

impl Producer {
    /// Returns the only topic of these batches if their request qualifies for the fast path.
    pub(super) fn usual_topic(&self, drained: &[Drained], version: i16) -> Option<Uuid> {
        let topic = self.accumulator.slot(drained.first()?.slot).topic;
        let is_usual = version == produce::VERSION
            && self.transactions.is_none()
            && drained.len() <= direct::MOST
            && drained.iter().all(|part| self.accumulator.slot(part.slot).topic == topic);
        is_usual.then(|| self.net.metadata.topic(topic).id)
    }

    /// Returns the function that encodes the request as a frame.
    pub(super) fn usual_request(
        &self,
        topic_id: Uuid,
        timeout_ms: i32,
        drained: Vec<Drained>,
    ) -> impl FnOnce(i32, &str) -> Rope + use<> {
        let acks = self.config.acks.code();
        move |correlation, client_id| {
            let mut request = produce::Request { acks, timeout_ms, topic_id, parts: SmallVec::new() };
            for Drained { partition: index, records, .. } in drained {
                request.parts.push(produce::Part { index, records });
            }
            produce::request(correlation, client_id, &mut request).expect("the request was checked to qualify for the fast path")
        }
    }

    /// Handles a response on the fast path. Returns `call` if the response needs the general path.
    pub(super) fn answered_as_usual(
        &mut self,
        now: Instant,
        mut call: ProduceCall,
        done: &Done<SenderCall>,
        codecs: &dyn Codecs,
        out: &mut Outputs,
    ) -> Option<ProduceCall> {
        let frame = match &done.outcome {
            Outcome::Answered(frame) if done.version == produce::VERSION => frame.pieces().first(),
            _ => None,
        };
        // Header: the correlation id, already checked by the connection, and no tagged fields.
        let body = frame.and_then(|frame| frame.get(4..)?.strip_prefix(&[0]));
        let Some(response) = body.and_then(produce::Response::read) else { return Some(call) };
        let Some(topic) = self.net.metadata.topic_with_id(response.topic_id) else { return Some(call) };
        for appended in response.appended() {
            let slot = self.accumulator.find(topic, appended.index);
            let Some(at) = call.iter().position(|&(asked, _)| Some(asked) == slot) else { continue };
            let (slot, id) = call.remove(at);
            let answer = Answer::appended(appended.base_offset, appended.log_start_offset);
            self.batch_answered(now, slot, id, &answer, codecs, out);
        }
        self.not_named(now, call, done.correlation, codecs, out);
        None
    }
}
