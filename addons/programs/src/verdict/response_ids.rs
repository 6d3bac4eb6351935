//! Ids that a service makes itself, and gives in its HTTP responses.
//!
//! A result usually exists before the response that reveals its id. So the events are recorded until the HTTP clients
//! have stopped, and the journals are then built again with all ids known.

use std::collections::BTreeMap;
use std::sync::Arc;

use checkers::history::Message;
use client::WholeRecord;
use scenario::format::ids::{self, Part};
use scenario::program::IdSource;
use world::SimEventKind;

use super::Programs;
use super::journal::{Journal, Shared, Stamp, quotation};
use super::mentions::{ResultId, is_relation};
use super::names::Words;

/// A shorter id, such as a serial number, may equal any other number in a result.
const DISTINCTIVE_LENGTH: usize = 7;

#[derive(Clone, Debug, Default)]
pub struct ResponseIds {
    /// The place of the id in the responses to each such client, by [`Message::client`].
    pub places: BTreeMap<u32, IdSource>,
    words: Words,
    /// For each index in `words`.
    messages: Vec<Message>,
    /// Quotations.
    texts: BTreeMap<Message, String>,
    /// The first two requests that got the same id.
    pub repeated: Option<[Message; 2]>,
}

impl ResponseIds {
    /// Records the response with which a request was accepted.
    pub fn learn(&mut self, message: Message, response: &WholeRecord) {
        let Some(place) = self.places.get(&message.client) else { return };
        let picked = place.pick(response);
        let Some(id) = picked.first().map(|id| String::from_utf8_lossy(id)) else { return };
        let mut id = id.trim().trim_matches('"');
        if matches!(place, IdSource::Header(name) if name.eq_ignore_ascii_case("location")) {
            id = id.rsplit('/').find(|segment| !segment.is_empty()).unwrap_or_default();
        }
        if id.is_empty() || self.texts.insert(message, quotation(id.as_bytes())).is_some() {
            return;
        }
        if let Some(earlier) = self.words.get(id.as_bytes()) {
            self.repeated.get_or_insert([self.messages[earlier], message]);
        }
        self.words.insert(id.as_bytes().into(), self.messages.len());
        self.messages.push(message);
    }

    pub fn text(&self, message: Message) -> Option<&String> {
        self.texts.get(&message)
    }

    pub fn is_short(&self, message: Message) -> bool {
        self.text(message).is_some_and(|id| id.len() < DISTINCTIVE_LENGTH)
    }

    /// Corrects the inputs that a result names: a request whose id is in its response is tied by that alone.
    pub fn apply(
        &self,
        mut named: Vec<Message>,
        record: &WholeRecord,
        given: Option<&ResultId>,
    ) -> Vec<Message> {
        if self.places.is_empty() {
            return named;
        }
        named.retain(|message| !self.places.contains_key(&message.client));
        let picked = given.map(|given| given.place.pick(record)).unwrap_or_default();
        match given.filter(|given| !picked.is_empty() || !given.is_optional) {
            Some(_) => named.extend(picked.iter().flat_map(|id| self.mentions(id))),
            None => named.extend(self.search(record)),
        }
        named.sort_unstable();
        named.dedup();
        named
    }

    fn mentions(&self, bytes: &[u8]) -> impl Iterator<Item = Message> {
        self.words.in_fields([bytes]).into_iter().map(|index| self.messages[index])
    }

    /// Returns the request whose id is the whole value, or else those with long ids in the likeliest field.
    fn search(&self, record: &WholeRecord) -> Vec<Message> {
        if let Some(index) = self.words.get(record.value.trim_ascii()) {
            return vec![self.messages[index]];
        }
        let long =
            |part: &Part<'_>| Vec::from_iter(self.mentions(&part.bytes).filter(|it| !self.is_short(*it)));
        let mut parts = ids::parts(record);
        parts.retain(|part| !part.place.field_name().is_some_and(is_relation) && !long(part).is_empty());
        let best = parts.iter().min_by_key(|part| !part.place.field_name().is_some_and(ids::is_id_name));
        parts.iter().filter(|part| best.is_some_and(|best| best.place == part.place)).flat_map(long).collect()
    }
}

/// The state before the first event, and all events with their programs and processes.
#[derive(Clone, Debug)]
pub struct Recording {
    pub journals: Vec<Journal>,
    pub shared: Shared,
    pub events: Vec<(usize, Arc<str>, Stamp, SimEventKind)>,
}

impl Programs {
    /// Ties the results so far to the ids in responses. The HTTP clients must have stopped.
    pub fn apply_response_ids(&mut self) {
        let Some(recording) = self.recording.take() else { return };
        assert!(self.endings.is_empty(), "the wait for results needs the ids");
        self.journals = recording.journals;
        let latest = std::mem::replace(&mut self.shared, recording.shared);
        self.shared.names = latest.names;
        self.shared.decoding = latest.decoding;
        for (program, process, at, event) in recording.events {
            self.shared.now = at;
            self.dispatch(program, &process, &event);
        }
        // These also have inputs other than events.
        self.shared.now = latest.now;
        self.shared.incidents = latest.incidents;
        self.shared.http = latest.http;
    }
}
