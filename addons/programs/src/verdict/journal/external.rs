//! The part of a journal about results outside Kafka: the lines of a command, and the requests to a stub.

use std::collections::BTreeMap;

use account::FinalState;
use checkers::history::Message;
use client::WholeRecord;
use scenario::program::Sink;
use xxhash_rust::xxh3::xxh3_64;

use super::{Journal, Shared, Stamp, Tally, fingerprint, quotation};
use crate::verdict::contents;
use crate::verdict::mentions::ResultId;

/// The results in one sink.
#[derive(Clone, Debug, Default)]
pub struct External {
    pub tally: Tally,
    /// The beginning of the first result.
    pub sample: Option<String>,
    /// The lines of a command.
    pub state: Option<FinalState>,
    /// The number of runs of a command whose lines differed from those before.
    pub changes: u64,
    /// For each message: the first run of a command that had a line for it.
    pub first_listed: BTreeMap<Message, Stamp>,
    /// For each message: the time and the status of the last request that the stub did not answer with success.
    pub refused: BTreeMap<Message, (Stamp, u16)>,
}

impl Journal {
    fn result_id(&self, sink: usize) -> Option<ResultId> {
        ResultId::of(self.delivery.as_ref()?, self.sinks().get(sink)?)
    }

    pub fn on_results(&mut self, shared: &mut Shared, sink: usize, lines: Vec<String>) {
        let id = self.result_id(sink);
        let external = self.external.entry(sink).or_default();
        external.tally = Tally::default();
        for line in &lines {
            let names = shared.names.in_line(line, id.as_ref());
            let fingerprint = xxh3_64(line.as_bytes());
            external.tally.add(&names, shared.now, None, fingerprint);
            for message in names.iter() {
                external.first_listed.entry(*message).or_insert(shared.now);
            }
            shared.contents.add(&names, fingerprint, &shared.secrets, || contents::of_row(line));
        }
        let first = lines.iter().find(|line| !line.trim().is_empty());
        external.sample = first.map(|line| quotation(shared.secrets.hide_known(line).as_bytes()));
        let state = Some(FinalState::of_lines(lines));
        external.changes += u64::from(external.state != state);
        external.state = state;
    }

    pub fn on_stub_request(&mut self, shared: &mut Shared, stub: &str, request: &WholeRecord, status: u16) {
        let is_stub = |sink: &Sink| matches!(sink, Sink::Requests(name) if name == stub);
        let Some(sink) = self.sinks().iter().position(is_stub) else { return };
        let names = shared.names.in_record(request, self.result_id(sink).as_ref());
        let external = self.external.entry(sink).or_default();
        if !names.is_empty() {
            self.last_activity = shared.now.time;
        }
        if !(200..300).contains(&status) {
            external.refused.extend(names.iter().map(|message| (*message, (shared.now, status))));
            return;
        }
        external.tally.add(&names, shared.now, None, fingerprint(request));
        shared.contents.add(&names, fingerprint(request), &shared.secrets, || contents::of_request(request));
        external.sample.get_or_insert_with(|| {
            let text = [&request.key[..], &request.value].join(&b' ');
            quotation(shared.secrets.hide(&String::from_utf8_lossy(&text)).as_bytes())
        });
    }
}
