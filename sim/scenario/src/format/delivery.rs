//! A program's `delivery`: where its inputs and its results are, and how they must relate.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::str::FromStr;

use account::FinalState;
use regex::bytes::Regex;

use crate::syntax::schema::{Object, ObjectId, Schema, opt, req};

/// The value of `to` for results that the program prints.
pub(super) const STDOUT: &str = "stdout";

const TEXTS: Schema = Schema::List(&Schema::Text);
const ANY: Schema = Schema::Words(&["any"]);
const COUNTS: Schema = Schema::Map(&Schema::Int(0, 1_000_000));
const PLACE: Schema = Schema::Either(&[Schema::Text, ENDPOINT], "a topic or an endpoint");
const PLACES: Schema =
    Schema::Either(&[Schema::Text, ENDPOINT, Schema::List(&PLACE)], "a topic, an endpoint or a list of them");
const VALUES: Schema = Schema::Either(&[Schema::Text, TEXTS], "a string or a list of strings");
const STATE: Schema =
    Schema::Either(&[TEXTS, Schema::Map(&Schema::Text), ANY], "a list of lines, values by key, or \"any\"");

pub(super) const DELIVERY: Schema = Schema::Object(&Object {
    id: ObjectId::Delivery,
    name: "a delivery",
    doc: "A program reads *inputs*, such as orders, and writes *results*, such as invoices. A delivery says \
          where both are, and which guarantee Highwater checks. Each entry of `to` is called a *sink*. A \
          result belongs to the input whose name or id it contains, such as `shop-12`. \
          [Programs](../programs.md) and [Services](../services.md) explain the checks.",
    fields: &[
        opt(
            "from",
            PLACES,
            "The topics or endpoints that have the inputs. Leave this key out for a program that only \
             produces.",
        ),
        req(
            "to",
            PLACES,
            "The topics or endpoints that get the results. Write `\"stdout\"` if the program prints a line \
             for each result.",
        ),
        opt(
            "guarantee",
            Schema::Words(&["at_most_once", "at_least_once", "exactly_once"]),
            "How many results each input must have. Default: `\"at_least_once\"`.",
        ),
        opt(
            "ordered",
            Schema::Bool,
            "If true, the results for each key must be in the order of their inputs. Default: `false`.",
        ),
        opt(
            "only",
            Schema::Text,
            "A regular expression. Only the inputs whose value contains a match need a result. Default: all inputs.",
        ),
        opt(
            "dead_letters",
            TEXTS,
            "The topics to which the program sends inputs that it gives up on. Such inputs do not count as \
             lost. A topic with `dlt`, `dlq` or `dead-letter` in its name needs no entry.",
        ),
        opt(
            "id",
            Schema::Text,
            "The part of an input that holds its id: `value`, `key`, `header:NAME`, `json:FIELD`, \
             `json:/POINTER` or `regex:PATTERN`. The template of that part must contain `{number}`, \
             `{uuid}` or `{message}`. With this key, a result that mentions several inputs [belongs to only \
             one of them](../services.md#ids).",
        ),
        opt(
            "response_id",
            Schema::Text,
            "The part of an HTTP response that holds the id, if the program assigns the ids itself. Write \
             the part as for `id`. With `header:Location`, the id is the last part of the URL in that \
             header.",
        ),
        opt(
            "result_id",
            Schema::Text,
            "The part of a result that holds the id of its input. Write the part as for `id`. If `to` has \
             several sinks and a result lacks this part, Highwater searches the whole result for an id. \
             Default: the whole result is searched.",
        ),
        super::record_schemas::RESULT_SCHEMAS,
        opt(
            "expected",
            Schema::Either(&[Schema::List(&RULE), ANY], "a list of result rules, or \"any\""),
            "The results that each input needs. The last rule that matches an input applies. With \
             `\"any\"`, an input may have any number of results. Default: one result, in any sink of `to`.",
        ),
        opt(
            "distinct",
            TEXTS,
            "The sinks of `to` in which an input never needs two equal results. In these sinks, a second \
             equal result is a duplicate, and does not count towards `expected`.",
        ),
        opt(
            "fields",
            Schema::List(&FIELD),
            "The values that fields of the results must have. Default: the content of a result is not checked.",
        ),
        opt(
            "routes",
            Schema::List(&ROUTE),
            "The sinks to which inputs must go again once the program has recovered. The last route that \
             matches an input applies. Default: any input may become a dead letter.",
        ),
        opt(
            "state",
            Schema::Map(&STATE),
            "For sinks of `to`, the content that each must have at the end. For the sink `\"command\"`, \
             give the lines that the command must print, in any order. For a topic, give the last value of \
             each key. `\"any\"` accepts any content. Highwater does not count the results of each input in \
             these sinks, unless `expected` asks for results there.",
        ),
    ],
});

const ENDPOINT: Schema = Schema::Object(&Object {
    id: ObjectId::Endpoint,
    name: "an endpoint",
    doc: "An endpoint holds inputs or results that are not in a topic, such as HTTP requests or the rows of \
          a database. It has exactly one of these keys.",
    fields: &[
        opt(
            "command",
            TEXTS,
            "In `to`: a command that runs inside the simulation at the end, and prints a line for each \
             result.",
        ),
        opt(
            "requests",
            Schema::Text,
            "In `from`: the name of an HTTP client, whose requests are the inputs. In `to`: the name of an \
             HTTP stub, whose successful requests are results.",
        ),
    ],
});

const RULE: Schema = Schema::Object(&Object {
    id: ObjectId::ResultRule,
    name: "a result rule",
    doc: "A result rule selects inputs, and says how many results each of them needs. If an input has fewer \
          results, a result is missing. If it has more, a result is a duplicate.",
    fields: &[
        opt(
            "inputs",
            Schema::Map(&Schema::Text),
            "For each producer, the numbers of the inputs that the rule applies to, as in `{ \"shop\": \
             \"3,20..25,90..\" }`. Default: all inputs.",
        ),
        opt(
            "results",
            Schema::Either(&[COUNTS, Schema::List(&COUNTS)], "counts by sink, or a list of alternatives"),
            "The number of results in each sink, as in `{ \"invoices\": 2 }`. With a list of such objects, \
             an input must match any one of them. A sink is a topic, an HTTP stub, `\"stdout\"` or \
             `\"command\"`. The second command in `to` is called `\"command 2\"`. Default: one result, in \
             any sink.",
        ),
    ],
});

const FIELD: Schema = Schema::Object(&Object {
    id: ObjectId::ResultField,
    name: "a result field",
    doc: "A result field gives the values that one field must have in the results of some inputs. If an input \
          has repeated results, one with the right value is enough. A result that belongs to several inputs \
          is not checked.",
    fields: &[
        req("place", Schema::Text, "The sink of `to` that has the results."),
        req(
            "field",
            Schema::Text,
            "The [name of the field](../services.md#fields), such as `\"customer.name\"` or `\"column 2\"`.",
        ),
        req(
            "values",
            Schema::Map(&Schema::Map(&VALUES)),
            "For each producer, the value by the numbers of its inputs, as in `{ \"shop\": { \"0..9\": \"42\", \
             \"10\": \"7\" } }`. With a list of values, each must be in some result of the input.",
        ),
    ],
});

const ROUTE: Schema = Schema::Object(&Object {
    id: ObjectId::Route,
    name: "a route",
    doc: "A route says where inputs go while nothing is broken. If the last inputs of a run went elsewhere, \
          the producers without a `count` send more, until the inputs take their route again. An input that \
          is sent after `finally.within` must take its route.",
    fields: &[
        opt("inputs", Schema::Map(&Schema::Text), "The inputs, as in a result rule. Default: all inputs."),
        req(
            "places",
            TEXTS,
            "The sinks of `to`, and the topics of dead letters, in which these inputs may have results.",
        ),
    ],
});

/// The relation between a program's inputs and its results.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Delivery {
    /// Either topics or requests. Without any, the program is a producer, and `to` is one topic.
    pub from: Vec<Source>,
    pub to: Vec<Sink>,
    pub guarantee: Guarantee,
    /// Requires that the results for each key appear in the order of their inputs.
    pub ordered: bool,
    /// Selects the inputs that need a result. Without it, all do.
    pub only: Option<InputFilter>,
    /// The declared topics. See [`Delivery::is_dead_letter_topic`].
    pub dead_letters: Vec<String>,
    pub id: Option<IdSource>,
    pub result_id: Option<IdSource>,
    /// The place of the id in the response to a request, if the program makes the id itself.
    pub response_id: Option<IdSource>,
    /// The last rule that matches an input applies.
    pub expected: Vec<Expected>,
    /// Whether any number of results is accepted, for a run that finds out what to expect.
    pub expects_any: bool,
    /// The indexes of the sinks in which equal results of one input are copies.
    pub distinct: Vec<usize>,
    pub fields: Vec<ExpectedField>,
    /// The last route that matches an input applies.
    pub routes: Vec<Route>,
    /// By the name of the place. `None` accepts any state.
    pub state: BTreeMap<String, Option<FinalState>>,
}

/// A place of a program's inputs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Source {
    Topic(String),
    /// The requests of the HTTP client with this name.
    Requests(String),
}

/// A place of a program's results.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Sink {
    Topic(String),
    Stdout,
    /// The lines that this command prints at the end.
    Command(Vec<String>),
    /// The requests that the HTTP stub with this name has answered with success.
    Requests(String),
}

/// A number of results for each sink, in the order of [`Delivery::to`].
pub type Counts = Vec<u64>;

/// The numbers of some inputs, by producer. The ranges are disjoint and ascending.
pub type InputNumbers = BTreeMap<String, Vec<RangeInclusive<u32>>>;

/// The results that some inputs need.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Expected {
    /// `None` for all inputs.
    pub inputs: Option<InputNumbers>,
    /// Alternatives. Without any, one result in any sink is enough.
    pub results: Vec<Counts>,
}

impl Expected {
    pub fn matches(&self, producer: &str, number: u32) -> bool {
        selects(self.inputs.as_ref(), producer, number)
    }
}

fn selects(inputs: Option<&InputNumbers>, producer: &str, number: u32) -> bool {
    let Some(inputs) = inputs else { return true };
    let Some(ranges) = inputs.get(producer) else { return false };
    ranges
        .get(ranges.partition_point(|range| *range.end() < number))
        .is_some_and(|range| range.contains(&number))
}

/// The sinks to which some inputs go while nothing is broken.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Route {
    /// `None` for all inputs.
    pub inputs: Option<InputNumbers>,
    /// The names of sinks, and of topics for dead letters.
    pub places: Vec<String>,
}

/// The values that one field must have in the results of some inputs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExpectedField {
    pub sink: usize,
    pub name: String,
    /// By producer. The ranges are disjoint and ascending.
    pub values: BTreeMap<String, Vec<RangeValues>>,
}

/// The numbers of some inputs, and the values that each of them needs.
pub type RangeValues = (RangeInclusive<u32>, Vec<String>);

impl ExpectedField {
    /// Returns the values of which each must be in some result of an input.
    pub fn values_of(&self, producer: &str, number: u32) -> &[String] {
        let ranges = self.values.get(producer).map_or(&[][..], Vec::as_slice);
        match ranges.get(ranges.partition_point(|(range, _)| *range.end() < number)) {
            Some((range, values)) if range.contains(&number) => values,
            _ => &[],
        }
    }
}

impl Sink {
    pub fn topic(&self) -> Option<&str> {
        if let Sink::Topic(topic) = self { Some(topic) } else { None }
    }
}

impl Delivery {
    pub fn input_topics(&self) -> impl Iterator<Item = &str> + Clone {
        self.from.iter().filter_map(|source| match source {
            Source::Topic(topic) => Some(topic.as_str()),
            Source::Requests(_) => None,
        })
    }

    pub fn result_topics(&self) -> impl Iterator<Item = &str> + Clone {
        self.to.iter().filter_map(Sink::topic)
    }

    /// Returns the commands that print results, each with its index in `to`.
    pub fn commands(&self) -> impl Iterator<Item = (usize, &[String])> {
        self.to.iter().enumerate().filter_map(|(index, sink)| match sink {
            Sink::Command(command) => Some((index, &command[..])),
            _ => None,
        })
    }

    /// Returns the name by which `expected` and `state` refer to the sink with this index.
    pub fn place(&self, sink: usize) -> String {
        match &self.to[sink] {
            Sink::Topic(name) | Sink::Requests(name) => name.clone(),
            Sink::Stdout => STDOUT.to_owned(),
            Sink::Command(_) => match self.commands().filter(|(index, _)| *index <= sink).count() {
                1 => "command".to_owned(),
                number => format!("command {number}"),
            },
        }
    }

    /// Returns whether the results in a sink are counted for each input. Otherwise only its final state matters.
    pub fn is_counted(&self, sink: usize) -> bool {
        let mut alternatives = self.expected.iter().flat_map(|rule| &rule.results);
        !self.state.contains_key(&self.place(sink)) || alternatives.any(|counts| counts[sink] > 0)
    }

    /// Returns the index in `routes` of the route that applies to an input.
    pub fn route_of(&self, producer: &str, number: u32) -> Option<usize> {
        self.routes.iter().rposition(|route| selects(route.inputs.as_ref(), producer, number))
    }

    /// Returns whether any results or any state are accepted, as in a run that finds out what to expect.
    pub fn accepts_any(&self) -> bool {
        self.expects_any || self.state.values().any(Option::is_none)
    }

    /// Returns whether a topic is declared for dead letters, or is named like one and has no other role.
    pub fn is_dead_letter_topic(&self, topic: &str) -> bool {
        let has_role = || self.input_topics().chain(self.result_topics()).any(|other| other == topic);
        self.dead_letters.iter().any(|declared| declared == topic)
            || has_dead_letter_name(topic) && !has_role()
    }
}

/// Returns whether a topic has a name such as `orders.DLT`, `dlq-orders`, `ordersDLQ` or `orders_dead_letters`.
pub fn has_dead_letter_name(topic: &str) -> bool {
    let lowercase = topic.to_ascii_lowercase();
    let words: Vec<&str> = lowercase.split(['.', '-', '_']).collect();
    words.iter().any(|word| matches!(*word, "dlt" | "dlq"))
        || ["DLT", "DLQ", "Dlt", "Dlq"].iter().any(|suffix| topic.ends_with(suffix))
        || words.concat().contains("deadletter")
}

/// A regular expression that is searched for in the value of an input.
#[derive(Clone, Debug)]
pub struct InputFilter(Regex);

impl InputFilter {
    pub fn new(pattern: &str) -> Result<InputFilter, regex::Error> {
        Regex::new(pattern).map(InputFilter)
    }

    pub fn matches(&self, value: &[u8]) -> bool {
        self.0.is_match(value)
    }
}

impl PartialEq for InputFilter {
    fn eq(&self, other: &InputFilter) -> bool {
        self.0.as_str() == other.0.as_str()
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum Guarantee {
    AtMostOnce,
    #[default]
    AtLeastOnce,
    ExactlyOnce,
}

impl Guarantee {
    pub const ALL: [Guarantee; 3] = [Guarantee::AtMostOnce, Guarantee::AtLeastOnce, Guarantee::ExactlyOnce];

    /// Returns the name in a scenario and in a report.
    pub fn name(self) -> &'static str {
        self.into()
    }
}

/// The part of a record that is its id.
#[derive(Clone, Debug)]
pub enum IdSource {
    Value,
    Key,
    Header(String),
    /// A JSON pointer into the value.
    Json(String),
    /// The first group of the first match in the value, or the whole match.
    Regex(Regex),
}

#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum IdSourceError {
    #[error("expected value, key, header:NAME, json:FIELD, json:/POINTER or regex:PATTERN")]
    Unknown,
    #[error(transparent)]
    Regex(#[from] regex::Error),
}

impl FromStr for IdSource {
    type Err = IdSourceError;

    fn from_str(text: &str) -> Result<IdSource, IdSourceError> {
        Ok(match (text, text.split_once(':').filter(|(_, argument)| !argument.is_empty())) {
            ("value", _) => IdSource::Value,
            ("key", _) => IdSource::Key,
            (_, Some(("header", name))) => IdSource::Header(name.to_owned()),
            (_, Some(("json", pointer))) if pointer.starts_with('/') => IdSource::Json(pointer.to_owned()),
            (_, Some(("json", field))) => {
                IdSource::Json(format!("/{}", field.replace('~', "~0").replace('/', "~1")))
            }
            (_, Some(("regex", pattern))) => IdSource::Regex(Regex::new(pattern)?),
            _ => return Err(IdSourceError::Unknown),
        })
    }
}

impl PartialEq for IdSource {
    fn eq(&self, other: &IdSource) -> bool {
        use IdSource::*;
        match (self, other) {
            (Value, Value) | (Key, Key) => true,
            (Header(one), Header(other)) | (Json(one), Json(other)) => one == other,
            (Regex(one), Regex(other)) => one.as_str() == other.as_str(),
            _ => false,
        }
    }
}
