//! Ties a result to the simulated inputs whose ids it has.
//!
//! A result may mention several inputs, such as its own and the one before. Each mention gets a [`Rank`] from the name
//! of its field, or from the word in front of it. The result belongs to the best mention, or the first of equal ones,
//! and to the others in the same list.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::LazyLock;

use checkers::history::Message;
use client::WholeRecord;
use client::workload::{MESSAGE_HEADER, MessageUuid, Placeholder};
use regex::bytes::Regex;
use scenario::format::ids::{self, DISTINCTIVE_NUMBER, InputId, Part, ProducerIds};
use scenario::program::{Delivery, IdSource, Sink};

use super::names::{MessageNames, SentInputs};

static UUID: LazyLock<Regex> =
    LazyLock::new(|| compile("[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}|[0-9a-f]{12}4[0-9a-f]{19}"));
static NUMBER: LazyLock<Regex> = LazyLock::new(|| compile(r"[0-9]+(?:\.[0-9]+(?:e\+?[0-9]+)?)?"));
/// Any UUID, and any run of hexadecimal digits that is as long as a short hash.
static HEXADECIMAL: LazyLock<Regex> =
    LazyLock::new(|| compile("[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}|[0-9a-f]{12,}"));
static COLOUR: LazyLock<Regex> = LazyLock::new(|| compile(r"\x1b\[[0-9;]*m"));

/// A word of this length, in which letters and digits alternate this often, is Base64 or a random id.
const RANDOM_WORD_LENGTH: usize = 20;
const RANDOM_WORD_CHANGES: usize = 4;

/// The words by which the name of a field refers to another record.
const RELATIONS: [&str; 10] =
    ["after", "before", "last", "next", "parent", "predecessor", "prev", "previous", "prior", "related"];

fn compile(pattern: &str) -> Regex {
    Regex::new(&format!("(?i-u){pattern}")).expect("the pattern is valid")
}

/// A delivery's `result_id` for one of its sinks.
#[derive(Clone, Debug)]
pub struct ResultId {
    pub place: IdSource,
    /// If true, a result that lacks the place is searched as if none were given.
    pub is_optional: bool,
}

impl ResultId {
    pub fn of(delivery: &Delivery, sink: &Sink) -> Option<ResultId> {
        let place = delivery.result_id.clone()?;
        // The results of several sinks differ in form. Among printed lines, the place separates results from logs.
        let selects_lines = *sink == Sink::Stdout && !matches!(place, IdSource::Key | IdSource::Header(_));
        Some(ResultId { place, is_optional: delivery.to.len() > 1 && !selects_lines })
    }
}

/// How likely a mention is to be the result's own input, the likeliest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    SamePlace,
    SameName,
    IdName,
    Key,
    Other,
    Header,
    Relation,
}

#[derive(Debug)]
struct Mention {
    span: Range<usize>,
    message: Message,
    /// True for a number so small that it may be anything.
    is_small: bool,
}

/// The ids of all simulated producers, in the order of [`Message::client`].
#[derive(Clone, Debug)]
pub struct TemplateIds {
    producers: Vec<ProducerIds>,
    /// The digits that templates put directly before and after `{number}`.
    paddings: BTreeSet<(String, String)>,
}

impl TemplateIds {
    /// Returns `None` if all inputs have only their names.
    pub fn new(producers: Vec<ProducerIds>) -> Option<TemplateIds> {
        let all = || producers.iter().flat_map(|producer| producer.ids.iter().flatten());
        all().next()?;
        let padding = |id: &InputId| {
            let ends_number = |c: char| !c.is_ascii_digit();
            let before = id.prefix.rsplit(ends_number).next()?.trim_start_matches('0');
            Some((before.to_owned(), id.suffix.split(ends_number).next()?.to_owned()))
        };
        let paddings = all().filter(|id| id.is_number()).filter_map(padding).collect();
        Some(TemplateIds { producers, paddings })
    }

    fn ids_of(&self, message: Message) -> &[InputId] {
        let turns = self.producers.get(message.client as usize).map_or(&[][..], |producer| &producer.ids);
        (message.number as usize).checked_rem(turns.len()).map_or(&[], |turn| &turns[turn])
    }

    /// Returns the number or the UUID that is an input's id.
    pub fn text(&self, message: Message) -> Option<String> {
        let id = self.ids_of(message).first().filter(|id| id.placeholder != Placeholder::Message)?;
        let ProducerIds { name, template, .. } = &self.producers[message.client as usize];
        Some(template.variables(name, message.number.into(), 0).text_of(&id.placeholder))
    }

    /// Returns the inputs of a result, sorted and each once. A number counts only if its input is among the `sent`.
    pub fn in_result(
        &self,
        names: &MessageNames,
        record: &WholeRecord,
        given: Option<&ResultId>,
        sent: &SentInputs,
    ) -> Vec<Message> {
        let picked = given.map(|given| given.place.pick(record)).unwrap_or_default();
        let mut found: Vec<Message> = match given {
            Some(ResultId { place, is_optional }) if !picked.is_empty() || !is_optional => {
                let parts = picked.into_iter().map(|bytes| Part { place: place.clone(), bytes });
                parts.flat_map(|part| self.select(names, &[part], sent)).collect()
            }
            _ => self.select(names, &ids::parts(record), sent),
        };
        found.sort_unstable();
        found.dedup();
        found
    }

    fn select(&self, names: &MessageNames, parts: &[Part<'_>], sent: &SentInputs) -> Vec<Message> {
        let is_content = |part: &&Part<'_>| !matches!(part.place, IdSource::Header(_) | IdSource::Key);
        let numbers_in = |part: &Part<'_>| NUMBER.find_iter(&without_colours(&part.bytes)).count();
        let has_one_number = parts.iter().filter(is_content).map(numbers_in).sum::<usize>() == 1;
        let (mut candidates, mut without_id) = (Vec::new(), Vec::new());
        for part in parts {
            let text = without_colours(&part.bytes);
            let mentions = self.mentions(names, &text, &part.place, sent);
            let is_alone = mentions.iter().any(|it| it.is_small) && numbers_in(part) <= 1;
            for (mention, list) in mentions.iter().zip(lists(&text, &mentions)) {
                let own = self.ids_of(mention.message);
                let rank = rank(own, &part.place, &list);
                let is_trusted =
                    parts.len() == 1 || rank <= Rank::SameName || has_one_number && is_content(&part);
                let is_whole_id = || {
                    let (before, after) = (&text[..mention.span.start], &text[mention.span.end..]);
                    own.iter().any(|id| before == id.prefix.as_bytes() && after == id.suffix.as_bytes())
                };
                if own.is_empty() {
                    without_id.push(mention.message);
                } else if !mention.is_small || is_trusted && (is_alone || is_whole_id()) {
                    candidates.push((rank, (&part.place, list), mention.message));
                }
            }
        }
        let mut found = without_id;
        let Some((_, best, _)) = candidates.iter().min_by_key(|(rank, ..)| *rank) else { return found };
        // The result of a join has a field with an id for each topic.
        for source in candidates.iter().map(|(.., message)| self.source(*message)).collect::<BTreeSet<_>>() {
            let own = || candidates.iter().filter(|(.., message)| self.source(*message) == source);
            let joined = own().filter(|(rank, ..)| *rank <= Rank::IdName).min_by_key(|(rank, ..)| *rank);
            let chosen = joined.map_or(best, |(_, list, _)| list);
            found.extend(own().filter(|(_, list, _)| list == chosen).map(|(.., message)| *message));
        }
        found
    }

    fn source(&self, message: Message) -> &str {
        &self.producers[message.client as usize].source
    }

    /// Returns the names, UUIDs and numbers of inputs in a text, from left to right.
    fn mentions(
        &self,
        names: &MessageNames,
        text: &[u8],
        place: &IdSource,
        sent: &SentInputs,
    ) -> Vec<Mention> {
        let mut certain: Vec<(Range<usize>, Message)> = names.with_spans(text).collect();
        certain.extend(UUID.find_iter(text).filter_map(|found| {
            let digits = found.as_bytes().iter().filter_map(|byte| char::from(*byte).to_digit(16));
            Some((
                found.range(),
                self.with_uuid(digits.fold(0, |bits, digit| bits << 4 | u128::from(digit)))?,
            ))
        }));
        // The variant of a UUID is a byte outside ASCII.
        if !text.is_ascii() {
            let at = |start: usize| self.with_uuid(u128::from_be_bytes(*text[start..].first_chunk()?));
            certain.extend((0..text.len()).filter_map(|start| Some((start..start + 16, at(start)?))));
        }
        let mut found: Vec<Mention> =
            certain.into_iter().map(|(span, message)| Mention { span, message, is_small: false }).collect();
        let numbers = match binary_number(text) {
            _ if self.paddings.is_empty() || place.field_name() == Some(MESSAGE_HEADER) => Vec::new(),
            Some(number) => Vec::from_iter(self.with_number(0..text.len(), &number.to_string())),
            None => NUMBER
                .find_iter(text)
                .filter_map(|it| self.with_number(it.range(), &integer(it.as_bytes())?))
                .filter(|mention| self.is_token(text, mention))
                .collect(),
        };
        found.extend(numbers.into_iter().filter(|mention| sent.contains(mention.message)));
        found.sort_by_key(|mention| mention.span.start);
        found.dedup_by(|next, last| next.span.start < last.span.end);
        found
    }

    /// Returns false for digits that are only a part of a UUID, a hash or another random word.
    fn is_token(&self, text: &[u8], mention: &Mention) -> bool {
        let Range { start, end } = mention.span;
        let is_letter_or_digit = |byte: &&u8| byte.is_ascii_alphanumeric();
        let is_in_name = |byte: &&u8| byte.is_ascii_alphanumeric() || **byte == b'-';
        let widened = |belongs: &dyn Fn(&&u8) -> bool| {
            start - text[..start].iter().rev().take_while(belongs).count()
                ..end + text[end..].iter().take_while(belongs).count()
        };

        // A template may itself put the number into something like a UUID.
        let is_digit = |c: char| c.is_ascii_digit();
        let has_affixes = |id: &InputId| {
            let prefix = id.prefix.trim_end_matches(is_digit).as_bytes();
            let suffix = id.suffix.trim_start_matches(is_digit).as_bytes();
            prefix.len() + suffix.len() > 0
                && text[..start].ends_with(prefix)
                && text[end..].starts_with(suffix)
        };
        if self.ids_of(mention.message).iter().any(has_affixes) {
            return true;
        }

        let name = widened(&is_in_name);
        let is_in_hexadecimal = HEXADECIMAL.find_iter(&text[name.clone()]).any(|found| {
            // Digits alone are a number with leading zeros.
            let has_others = !found.as_bytes().iter().all(u8::is_ascii_digit);
            has_others && found.range().contains(&(start - name.start))
        });
        let word = &text[widened(&is_letter_or_digit)];
        let changes = word.windows(2).filter(|pair| pair[0].is_ascii_digit() != pair[1].is_ascii_digit());
        let is_random = word.len() >= RANDOM_WORD_LENGTH && changes.count() >= RANDOM_WORD_CHANGES;
        !is_in_hexadecimal && !is_random
    }

    fn with_uuid(&self, bits: u128) -> Option<Message> {
        let mut producers = (0..).zip(&self.producers);
        producers
            .find_map(|(client, it)| Some(Message { client, number: MessageUuid(bits).number(&it.name)? }))
    }

    fn with_number(&self, span: Range<usize>, digits: &str) -> Option<Mention> {
        self.paddings.iter().find_map(|(before, after)| {
            let number: u64 =
                digits.strip_prefix(before.as_str())?.strip_suffix(after.as_str())?.parse().ok()?;
            let (client, producer) =
                (0..).zip(&self.producers).find(|(_, it)| it.numbers.contains(&number))?;
            let message = Message { client, number: (number - producer.numbers.start) as u32 };
            let mention = Mention { span: span.clone(), message, is_small: number < DISTINCTIVE_NUMBER };
            self.ids_of(message).iter().any(InputId::is_number).then_some(mention)
        })
    }
}

/// Leaves binary data as it is, where the bytes of an id may look like an escape sequence.
fn without_colours(bytes: &[u8]) -> std::borrow::Cow<'_, [u8]> {
    let is_text =
        bytes.contains(&0x1b) && binary_number(bytes).is_none() && std::str::from_utf8(bytes).is_ok();
    if is_text { COLOUR.replace_all(bytes, &b""[..]) } else { bytes.into() }
}

/// Decodes what Kafka's serializers for an int, a long or a double have written.
fn binary_number(bytes: &[u8]) -> Option<u64> {
    if bytes.iter().all(|byte| byte.is_ascii_graphic() || byte.is_ascii_whitespace()) {
        return None;
    }
    match (<[u8; 4]>::try_from(bytes), <[u8; 8]>::try_from(bytes)) {
        (Ok(int), _) => Some(u32::from_be_bytes(int).into()),
        (_, Ok(long @ [0, ..])) => Some(u64::from_be_bytes(long)),
        (_, Ok(double @ [0x3f..=0x43, ..])) => whole(f64::from_be_bytes(double)),
        _ => None,
    }
}

/// Returns the digits of a whole number, which some languages print as `212.0` or `7.100212e+06`.
fn integer(number: &[u8]) -> Option<String> {
    let text = std::str::from_utf8(number).ok()?;
    match text.contains('.') {
        true => whole(text.parse().ok()?).map(|number| number.to_string()),
        false => text.parse::<u128>().ok().map(|number| number.to_string()),
    }
}

fn whole(number: f64) -> Option<u64> {
    (number.fract() == 0.0).then_some(number as u64)
}

/// What the mentions of one list in a text have in common.
#[derive(Clone, Debug, PartialEq)]
enum List {
    /// The word in front of them, as in `id=1`, `"id": 1`, `/orders/1` and `saved 1, 2`.
    Label(String),
    Brackets,
    /// The number of mentions before each in its line.
    Column(usize),
}

/// Returns the list of each mention.
fn lists(text: &[u8], mentions: &[Mention]) -> Vec<List> {
    let is_word = |c: char| c.is_ascii_alphanumeric() || c == '_';
    let (mut lists, mut end, mut column, mut is_in_brackets) = (Vec::new(), 0, 0, false);
    for mention in mentions {
        let gap = String::from_utf8_lossy(&text[end..mention.span.start]);
        // The id's own prefix, such as `ORD-`, is no label.
        let gap = gap.trim_end_matches(|c| is_word(c) || c == '-');
        let labelled = gap.trim_end_matches([' ', '=', ':', '"', '\'', '\\', '#', '/', '[', '(', '{']);
        let label = &labelled[labelled.trim_end_matches(is_word).len()..];
        let is_separator = gap.chars().all(|c| ", \"'\\".contains(c));
        if gap.contains('\n') {
            column = 0;
        }
        if !is_separator {
            is_in_brackets = gap[labelled.len()..].contains(['[', '{']);
        }
        lists.push(match lists.last() {
            Some(last) if is_separator && is_in_brackets => List::clone(last),
            Some(last @ List::Label(_)) if is_separator && gap.contains(',') => last.clone(),
            _ if label.contains(|c: char| c.is_ascii_alphabetic()) => List::Label(label.to_owned()),
            _ if is_in_brackets => List::Brackets,
            _ => List::Column(column),
        });
        end = mention.span.end;
        column += 1;
    }
    lists
}

pub fn is_relation(name: &str) -> bool {
    ids::words_of(name).iter().any(|word| RELATIONS.contains(&word.as_str()))
}

fn rank(own: &[InputId], place: &IdSource, list: &List) -> Rank {
    let label = if let List::Label(label) = list { Some(label.as_str()) } else { None };
    let path = if let IdSource::Json(pointer) = place { Some(pointer.as_str()) } else { place.field_name() };
    let name = label.or(place.field_name()).unwrap_or_default();
    let plain = |name: &str| ids::words_of(name).concat();
    match place {
        _ if label.is_some_and(is_relation) => Rank::Relation,
        // Only the likeliest id counts here: an amount may have {number} too, and the program may change it.
        _ if own.first().is_some_and(|id| id.place == *place && (label.is_none() || path.is_some())) => {
            Rank::SamePlace
        }
        _ if path.is_some_and(is_relation) => Rank::Relation,
        _ if own
            .first()
            .and_then(|id| id.place.field_name())
            .is_some_and(|own| plain(own) == plain(name)) =>
        {
            Rank::SameName
        }
        IdSource::Header(_) => Rank::Header,
        _ if ids::is_id_name(name) => Rank::IdName,
        IdSource::Key => Rank::Key,
        _ => Rank::Other,
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use proptest::prelude::*;
    use serde_json::{Value, json};

    use super::*;

    const FIRST: u64 = 7_100_000;

    fn names(value: &str, first: u64, mut delivery: Value) -> MessageNames {
        delivery["from"] = json!(["a", "b"]);
        delivery["to"] = "out".into();
        let producer =
            |topic, first| json!({ "producer": { "topic": topic, "value": value, "first": first } });
        let document = json!({
            "title": "Ids", "cluster": { "brokers": 1 }, "topics": [{ "name": "a" }, { "name": "b" }, { "name": "out" }],
            "clients": {
                "shop": producer("a", first), "till": producer("b", 9_000_000),
                "billing": { "program": { "command": ["billing"], "delivery": delivery } },
            },
            "steps": [],
        });
        let file =
            scenario::parse(Path::new("t.json"), document.to_string()).unwrap_or_else(|e| panic!("{e}"));
        MessageNames::of(&file.variant(None).unwrap())
    }

    fn found(names: &MessageNames, key: &[u8], value: &[u8]) -> Vec<u32> {
        let record = WholeRecord {
            offset: 0,
            create_time: None,
            key: key.into(),
            value: value.into(),
            headers: vec![],
        };
        names.in_result("out", &record).iter().map(|message| message.number).collect()
    }

    fn check(names: &MessageNames, cases: &[(&str, &[u32])]) {
        for (value, expected) in cases {
            assert_eq!(found(names, b"", value.as_bytes()), *expected, "{value}");
        }
    }

    #[test]
    fn a_large_number_is_found_anywhere_but_only_the_likeliest_counts() {
        let names = names(r#"{"amount":{number},"obuID":{number}}"#, FIRST, json!({}));
        let cases: &[(&str, &[u32])] = &[
            ("17|7100212|paid|2026-01-01 00:00:07.7100003", &[212]),
            ("7100005,7100004,paid", &[5]),
            ("7100003.50|14200004|7100002", &[2]),
            (r#"{"amount":7100009,"id":3,"obu_id":"7100002"}"#, &[2]),
            (r#"{"previous":{"obuID":7100001},"total":7100007,"orderId":7100002}"#, &[2]),
            (r#"{"items":[{"id":7100001},{"id":7100002}],"sum":7100003}"#, &[1, 2]),
            (r#"{"orderId":7100001,"paymentId":9000004}"#, &[1, 4]),
            (r#"{"order":7100001,"previous":9000004}"#, &[1]),
            ("amount=7100009 \x1b[1mid\x1b[0m=\x1b[32m7100002", &[2]),
            ("saved [7100001 7100002] after 7100000", &[1, 2]),
            ("order 7.100212e+06", &[212]),
            ("212 71000010", &[]),
        ];
        check(&names, cases);
        assert_eq!(found(&names, &7_100_002_u64.to_be_bytes(), br#"{"total":7100009}"#), [2]);
        assert_eq!(found(&names, b"/v1/orders/7100002/pay?amount=7100009", b""), [2]);
        assert_eq!(names.format(Message { client: 0, number: 2 }), "shop-2 (id 7100002)");
    }

    #[test]
    fn digits_inside_a_uuid_or_a_hash_are_no_id() {
        let cases: &[(&str, &[u32])] = &[
            ("order-7100002", &[2]),
            (r#""ORD7100002""#, &[2]),
            ("/orders/7100002", &[2]),
            ("A7100002", &[2]),
            ("000000007100002", &[2]),
            ("0b5e1c3a-88bc-44d4-86e1-fb505143bfcf-7100002", &[2]),
            ("e7100277-88bc-44d4-86e1-fb505143bfcf", &[]),
            ("0b5e1c3a-88bc-44d4-86e1-000007100277", &[]),
            ("da39a3ee5e6b4b0d7100277fef95601890afd807", &[]),
            ("Zm9vQmF7100277yZ3h4UXo1", &[]),
        ];
        check(&names(r#"{"id":{number}}"#, FIRST, json!({})), cases);

        let padded = names(r#"{"id":"00000000-0000-4000-8000-00000{number}"}"#, FIRST, json!({}));
        check(&padded, &[("00000000-0000-4000-8000-000007100002", &[2])]);
    }

    #[test]
    fn a_number_is_no_id_before_its_input_was_sent() {
        let mut names = names(r#"{"id":{number}}"#, FIRST, json!({}));
        let early = WholeRecord {
            offset: 0,
            create_time: None,
            key: Vec::new(),
            value: b"7100005".into(),
            headers: Vec::new(),
        };
        names.count_sent("shop", 5);
        check(&names, &[("7100004", &[4]), ("7100005", &[]), ("id=7100900 order=7100003", &[3])]);
        assert_eq!(names.in_written("out", &early), []);

        // The final reader finds the same message when all inputs have been sent.
        names.count_sent("shop", 10);
        check(&names, &[("7100005", &[]), ("paid 7100005", &[5])]);
        assert_eq!(names.in_written("out", &early).len(), 1);
        check(&names, &[("7100005", &[5])]);
    }

    #[test]
    fn a_small_number_counts_only_where_it_cannot_be_something_else() {
        let cases: &[(&str, &[u32])] = &[
            ("212|paid", &[211]),
            ("17|212", &[]),
            (r#"{"amount":5,"ID":3}"#, &[2]),
            (r#"{"a":5,"b":3}"#, &[]),
        ];
        check(&names(r#"{"id":{number}}"#, 1, json!({})), cases);
        let named = names(r#"{"id":"2026-{number}"}"#, 1, json!({ "result_id": "json:order" }));
        check(&named, &[(r#"{"id":5,"order":"2026-3"}"#, &[2]), (r#"{"id":5}"#, &[])]);
    }

    #[test]
    fn a_uuid_is_found_in_each_of_its_forms() {
        let names = names(r#"{"id":"{uuid}","amount":{number}}"#, FIRST, json!({}));
        let (own, other) = (MessageUuid::new("shop", 7), MessageUuid::new("shop", 6));
        let json = format!(r#"{{"follows":"{other}","order_id":"{own}"}}"#);
        check(
            &names,
            &[(&json, &[7]), (&own.to_string().to_uppercase(), &[7]), (&format!("{:032x}", own.0), &[7])],
        );
        assert_eq!(found(&names, &own.0.to_be_bytes(), b"7100001"), [7]);
    }

    proptest! {
        #[test]
        fn an_id_is_found_whatever_surrounds_it(text in "[{}.:é a-c]{0,12}", before: Vec<u8>, after: Vec<u8>, n in 0..999u32) {
            let names = names(&format!("{text}{{number}}{text}"), FIRST, json!({}));
            let value = [before, format!(" id={} ", FIRST + u64::from(n)).into(), after].concat();
            prop_assert_eq!(found(&names, b"", &value), [n]);
        }
    }
}
