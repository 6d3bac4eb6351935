//! Finds the names of messages in a program's results, which may be text, JSON or binary.

use std::collections::BTreeMap;
use std::ops::{Bound, Range};
use std::sync::Arc;

use checkers::history::Message;
use client::WholeRecord;
use client::workload::MESSAGE_HEADER;
use scenario::Scenario;
use wire::TopicPartition;

use super::ids::InputIds;
use super::journal::fingerprint;
use super::mentions::{ResultId, TemplateIds};
use super::response_ids::ResponseIds;

/// Finds names of the form `PRODUCER-N`, in upper or lower case, or else the ids from templates or of outside
/// clients' records.
#[derive(Clone, Debug, Default)]
pub struct MessageNames {
    producers: Vec<String>,
    /// The producers of tombstones. Their messages are no inputs, so their names are never found.
    tombstones: Vec<String>,
    templates: Option<Arc<TemplateIds>>,
    /// By topic.
    result_ids: BTreeMap<String, ResultId>,
    outside: Option<Arc<InputIds>>,
    pub(super) responses: ResponseIds,
    pub(super) sent: SentInputs,
    pub(super) allows_early_results: bool,
    /// What had been sent when a program wrote a message with the number of a later input, by its fingerprint.
    premature: BTreeMap<u64, SentInputs>,
}

/// The number of inputs that each producer has sent, by [`Message::client`]. A producer that is not observed has none.
#[derive(Clone, Debug, Default)]
pub struct SentInputs(BTreeMap<u32, u64>);

impl SentInputs {
    /// Returns false if the input is known not to have been sent.
    pub fn contains(&self, message: Message) -> bool {
        self.0.get(&message.client).is_none_or(|count| u64::from(message.number) < *count)
    }

    pub fn total(&self) -> u64 {
        self.0.values().sum()
    }
}

impl MessageNames {
    /// `producers` is in the order of [`Message::client`].
    pub fn new(producers: Vec<String>) -> MessageNames {
        MessageNames { producers, ..MessageNames::default() }
    }

    pub fn of(scenario: &Scenario) -> MessageNames {
        let mut names = MessageNames::new(scenario.producer_names());
        let ids = scenario.producer_ids();
        names.tombstones = ids.iter().filter(|it| it.template.tombstones).map(|it| it.name.clone()).collect();
        names.templates = TemplateIds::new(ids).map(Arc::new);
        for delivery in scenario.programs().flat_map(|(_, program)| &program.delivery) {
            let topics = delivery
                .to
                .iter()
                .filter_map(|sink| Some((sink.topic()?.to_owned(), ResultId::of(delivery, sink)?)));
            names.result_ids.extend(topics);
        }
        names
    }

    pub fn outside(ids: InputIds) -> MessageNames {
        MessageNames { outside: Some(Arc::new(ids)), ..MessageNames::default() }
    }

    /// Records that a process has sent at least this many inputs, if it is a producer.
    pub(crate) fn count_sent(&mut self, process: &str, count: u64) {
        if let Some(client) = self.producers.iter().position(|name| name == process) {
            let known = self.sent.0.entry(client as u32).or_default();
            *known = count.max(*known);
        }
    }

    /// Returns `None` unless the clients are outside ones.
    pub fn ids(&self) -> Option<&InputIds> {
        self.outside.as_deref()
    }

    /// Returns whether an input needs a result of its own, even if an equal input has one.
    pub(crate) fn is_distinct(&self, partition: &TopicPartition, offset: i64) -> bool {
        self.ids().is_some_and(|ids| ids.is_distinct(partition, offset))
    }

    /// Returns the name of a message, with the id by which the user's program knows it.
    pub fn format(&self, message: Message) -> String {
        match self.responses.text(message).cloned().or_else(|| self.templates.as_ref()?.text(message)) {
            Some(id) => format!("{} (id {id})", self.name(message)),
            None => self.name(message),
        }
    }

    pub fn name(&self, message: Message) -> String {
        if let Some(ids) = self.ids() {
            return ids.format(message);
        }
        format!("{}-{}", self.producer(message), message.number)
    }

    pub fn producer(&self, message: Message) -> &str {
        self.producers.get(message.client as usize).map_or("?", String::as_str)
    }

    /// Returns the messages that a line of the program or of a results command names.
    pub(crate) fn in_line(&self, line: &str, id: Option<&ResultId>) -> Vec<Message> {
        let record = WholeRecord {
            offset: 0,
            create_time: None,
            key: Vec::new(),
            value: line.into(),
            headers: Vec::new(),
        };
        self.in_record(&record, id)
    }

    pub(crate) fn in_result(&self, topic: &str, record: &WholeRecord) -> Vec<Message> {
        self.in_record(record, self.result_ids.get(topic))
    }

    /// Like [`MessageNames::in_result`], at the time at which a program writes the message. Whoever reads the message
    /// later then finds no input in it that had not been sent by now.
    pub(crate) fn in_written(&mut self, topic: &str, record: &WholeRecord) -> Vec<Message> {
        let named = self.among(&SentInputs::default(), record, self.result_ids.get(topic));
        let may_be_premature = self.templates.is_some() && !self.allows_early_results;
        if may_be_premature && named.iter().any(|message| !self.sent.contains(*message)) {
            self.premature.insert(fingerprint(record), self.sent.clone());
            return self.in_result(topic, record);
        }
        if !self.premature.is_empty() {
            self.premature.remove(&fingerprint(record));
        }
        named
    }

    /// Returns the messages that a result names in its value, its key or the values of its headers.
    pub(crate) fn in_record(&self, record: &WholeRecord, id: Option<&ResultId>) -> Vec<Message> {
        if self.allows_early_results {
            return self.among(&SentInputs::default(), record, id);
        }
        let earlier = if self.premature.is_empty() { None } else { self.premature.get(&fingerprint(record)) };
        self.among(earlier.unwrap_or(&self.sent), record, id)
    }

    fn among(&self, sent: &SentInputs, record: &WholeRecord, id: Option<&ResultId>) -> Vec<Message> {
        let named = match (self.ids(), &self.templates) {
            (Some(ids), _) => ids.in_result(record),
            (None, Some(templates)) => templates.in_result(self, record, id, sent),
            (None, None) => self.in_fields(fields(record)),
        };
        self.responses.apply(named, record, id)
    }

    /// Returns the messages that an input is. If it has a producer's header, other names in it are only content.
    pub(crate) fn in_input(&self, record: &WholeRecord) -> Vec<Message> {
        if let Some(ids) = self.ids() {
            return ids.in_input(record).into_iter().collect();
        }
        match record.headers.iter().find(|(key, _)| key == MESSAGE_HEADER) {
            Some((_, value)) => self.in_fields([value.as_slice()]),
            None => self.in_record(record, None),
        }
    }

    /// Returns the messages that any of the fields names, sorted and each once.
    pub(crate) fn in_fields<'a>(&self, fields: impl IntoIterator<Item = &'a [u8]>) -> Vec<Message> {
        let mut found = Vec::new();
        for bytes in fields {
            found.extend(self.with_spans(bytes).map(|(_, message)| message));
        }
        found.sort_unstable();
        found.dedup();
        found
    }

    pub(super) fn with_spans(&self, bytes: &[u8]) -> impl Iterator<Item = (Range<usize>, Message)> {
        let field = Field::new(bytes);
        let is_dash = |at: &usize| bytes[*at] == b'-' && bytes.get(at + 1).is_some_and(u8::is_ascii_digit);
        (0..bytes.len()).filter(is_dash).filter_map(move |dash| self.around(&field, dash))
    }

    /// Parses the name whose number begins after `dash`. Of the producers `shop` and `web-shop`, the longer one wins.
    fn around(&self, field: &Field<'_>, dash: usize) -> Option<(Range<usize>, Message)> {
        let digits = field.bytes[dash + 1..].iter().take_while(|byte| byte.is_ascii_digit()).count();
        let candidates = (0u32..).zip(&self.producers).filter_map(|(client, producer)| {
            let start = dash.checked_sub(producer.len())?;
            let name = &field.bytes[start..dash];
            if !name.eq_ignore_ascii_case(producer.as_bytes()) || self.tombstones.contains(producer) {
                return None;
            }
            let mut ends = (dash + 2..=dash + 1 + digits).rev().take(MAX_DIGITS);
            let end = (ends.find(|end| field.has_length_prefix(start, *end)))
                .or_else(|| field.begins_word(start).then_some(dash + 1 + digits))?;
            let number = parse_number(&field.bytes[dash + 1..end])?;
            Some(((producer.len(), name == producer.as_bytes()), Message { client, number }, start, end))
        });
        candidates.max().map(|(_, message, start, end)| (start..end, message))
    }
}

/// The number of digits that binary data after a name can add by chance is far below this.
const MAX_DIGITS: usize = 16;

fn parse_number(digits: &[u8]) -> Option<u32> {
    let has_leading_zero = digits.len() > 1 && digits[0] == b'0';
    std::str::from_utf8(digits).ok().filter(|_| !has_leading_zero)?.parse().ok()
}

/// Returns the parts of a record in which names are looked for.
pub fn fields(record: &WholeRecord) -> impl Iterator<Item = &[u8]> {
    let headers = record.headers.iter().map(|(_, value)| value.as_slice());
    [record.value.as_slice(), record.key.as_slice()].into_iter().chain(headers)
}

/// Finds known ids as whole words.
#[derive(Clone, Debug, Default)]
pub struct Words(BTreeMap<Arc<[u8]>, usize>);

impl Words {
    pub fn new<'a>(ids: impl IntoIterator<Item = &'a str>) -> Words {
        Words(ids.into_iter().map(|id| id.as_bytes().into()).zip(0..).collect())
    }

    /// Adds an id, unless it is known.
    pub fn insert(&mut self, id: Arc<[u8]>, index: usize) {
        self.0.entry(id).or_insert(index);
    }

    pub(super) fn repack(&mut self) {
        super::repack(&mut self.0);
    }

    pub fn get(&self, id: &[u8]) -> Option<usize> {
        self.0.get(id).copied()
    }

    /// Returns the indexes of the ids in a record, sorted and each once.
    pub(crate) fn in_record(&self, record: &WholeRecord) -> Vec<usize> {
        self.in_fields(fields(record))
    }

    pub(crate) fn in_fields<'a>(&self, fields: impl IntoIterator<Item = &'a [u8]>) -> Vec<usize> {
        let mut found = Vec::new();
        for bytes in fields {
            let (field, mut start) = (Field::new(bytes), 0);
            while start < bytes.len() {
                let longest = self.longest_at(&field, start);
                found.extend(longest.map(|(index, _)| index));
                start = longest.map_or(start + 1, |(_, end)| end);
            }
        }
        found.sort_unstable();
        found.dedup();
        found
    }

    /// Returns the index and the end of the longest id that begins at `start`.
    fn longest_at(&self, field: &Field<'_>, start: usize) -> Option<(usize, usize)> {
        let is_alphanumeric = |at: usize| field.bytes.get(at).is_some_and(u8::is_ascii_alphanumeric);
        let begins_word = !is_alphanumeric(start) || field.begins_word(start);
        if !(field.is_binary || begins_word) {
            return None;
        }
        let matches = || self.prefixes(&field.bytes[start..]).map(|(index, length)| (index, start + length));
        let is_word = |end: usize| begins_word && !(is_alphanumeric(end - 1) && is_alphanumeric(end));
        (field.is_binary.then(|| matches().find(|(_, end)| field.has_length_prefix(start, *end))).flatten())
            .or_else(|| matches().find(|(_, end)| is_word(*end)))
    }

    /// Returns the index and the length of each id with which `text` begins, the longest first.
    fn prefixes<'a>(&'a self, mut text: &'a [u8]) -> impl Iterator<Item = (usize, usize)> + 'a {
        std::iter::from_fn(move || {
            while !text.is_empty() {
                // No prefix of the text is longer than what the text shares with the id that sorts just before it.
                let (id, index) =
                    self.0.range::<[u8], _>((Bound::Unbounded, Bound::Included(text))).next_back()?;
                let shared = id.iter().zip(text).take_while(|(one, other)| one == other).count();
                if shared == id.len() {
                    text = &text[..shared.checked_sub(1)?];
                    return Some((*index, shared));
                }
                text = &text[..shared];
            }
            None
        })
    }
}

/// A key, a value, a header's value or a printed line.
struct Field<'a> {
    bytes: &'a [u8],
    is_binary: bool,
}

impl<'a> Field<'a> {
    fn new(bytes: &'a [u8]) -> Field<'a> {
        // ESC begins the colours of a log line.
        let is_control = |byte: &u8| *byte < b' ' && !b"\t\n\r\x1b".contains(byte);
        Field { bytes, is_binary: bytes.iter().any(is_control) || std::str::from_utf8(bytes).is_err() }
    }

    /// Returns whether no letter or digit precedes `start`, other than the end of an escape such as `\n` or `ESC[1m`.
    fn begins_word(&self, start: usize) -> bool {
        match &self.bytes[..start] {
            [.., b'\\', b'n' | b't' | b'r'] | [.., b'\\', b'u', _, _, _, _] => true,
            [before @ .., b'm'] => {
                let parameters =
                    before.iter().rev().take_while(|b| b.is_ascii_digit() || **b == b';').count();
                before[..before.len() - parameters].ends_with(b"\x1b[")
            }
            before => !before.last().is_some_and(u8::is_ascii_alphanumeric),
        }
    }

    /// Returns whether binary data announces a string from `start` to `end`.
    ///
    /// The byte after such a string is arbitrary, and may look like one more digit: in Protocol Buffers, `shop-21`
    /// followed by field 6 reads `shop-212`.
    fn has_length_prefix(&self, start: usize, end: usize) -> bool {
        // A little-endian length ends with zeros.
        let prefix = self.bytes[..start].iter().rev().take(8).find(|byte| **byte != 0);
        let Some(prefix) = prefix.filter(|_| self.is_binary).map(|byte| usize::from(*byte)) else {
            return false;
        };
        let length = end - start;
        let is_text = |bytes: &[u8]| bytes.iter().all(|byte| (b' '..=b'~').contains(byte));
        // Avro doubles the length. If the prefix also fits a longer text without that, that is the likelier reading.
        let avro = prefix == 2 * length && !self.bytes.get(start..start + prefix).is_some_and(is_text);
        let (message_pack, cbor) = (prefix == 0xa0 + length, prefix == 0x60 + length);
        length < 32 && (prefix < 32 && (prefix == length || avro) || message_pack || cbor)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn found(field: &[u8]) -> Vec<String> {
        let names = MessageNames::new(["shop", "web-shop", "till.1"].map(str::to_owned).to_vec());
        names.in_fields([field]).into_iter().map(|message| names.format(message)).collect()
    }

    #[test]
    fn names_are_found_in_text_and_binary() {
        let cases: &[(&[u8], &[&str])] = &[
            (b"shop-212", &["shop-212"]),
            (br#"{"id":"shop-21","ref":"invoice_shop-3"}"#, &["shop-3", "shop-21"]),
            (b"SHOP-7 shop-7", &["shop-7"]),
            (b"web-shop-4 till.1-9", &["web-shop-4", "till.1-9"]),
            (br"a\nshop-5", &["shop-5"]),
            (b"\x1b[1;32mshop-5\x1b[0m", &["shop-5"]),
            (b"done\tshop-12345", &["shop-12345"]),
            (b"workshop-5 shop- shop-x shop-007 shop-4294967296", &[]),
            // Protocol Buffers, Avro, MessagePack, CBOR and bincode, each followed by a byte that is a digit.
            (b"\x0a\x07shop-212\x01x", &["shop-21"]),
            (b"\x0eshop-212\x00", &["shop-21"]),
            (b"\x92\xa7shop-212", &["shop-21"]),
            (b"\x82\x67shop-212", &["shop-21"]),
            (b"\x07\0\0\0\0\0\0\0shop-212", &["shop-21"]),
            (b"\x0a\x08shop-212\x10\x01", &["shop-212"]),
            (b"\x0a\x0eshop-212:total", &["shop-212"]),
            (b"\0\0\0\0\x01{\"id\":\"shop-212\"}", &["shop-212"]),
        ];
        for (field, expected) in cases {
            assert_eq!(found(field), *expected, "{}", field.escape_ascii());
        }
    }

    fn record(value: &[u8]) -> WholeRecord {
        WholeRecord {
            offset: 0,
            create_time: None,
            key: Vec::new(),
            value: value.to_vec(),
            headers: Vec::new(),
        }
    }

    #[test]
    fn stated_ids_are_whole_words() {
        let ids = Words::new(["a-1", "a-12", "a-1-2", "1"]);
        let cases: &[(&[u8], &[usize])] =
            &[(b"a-12", &[1]), (b"[a-1,a-1-2]", &[0, 2]), (b"ba-12 a-123", &[]), (b"\x03a-12\x01", &[0])];
        for (value, expected) in cases {
            assert_eq!(ids.in_record(&record(value)), *expected, "{}", value.escape_ascii());
        }
    }

    proptest! {
        #[test]
        fn a_quoted_name_is_found_among_arbitrary_bytes(before: Vec<u8>, number: u32, after: Vec<u8>) {
            let name = format!("shop-{number}");
            let field = [&before[..], b"\"", name.as_bytes(), b"\"", &after[..]].concat();
            prop_assert!(found(&field).contains(&name));
            prop_assert_eq!(Words::new([name.as_str()]).in_record(&record(&field)), [0]);
        }
    }
}
