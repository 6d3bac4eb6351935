//! Syntax of the verb `send`, which sends messages with names.

pub use client::config::Acks;
pub use client::event::NamedMessage;

use super::{VerbInput, VerbSpec};
use crate::diagnostic::Diagnostic;
use crate::format::names::Names;
use crate::syntax::read;
use crate::syntax::schema::{Field, Schema, opt};
use crate::syntax::tree::Tree;
use crate::{Client, ClientKind, Verb};

const HOW_TO_DECLARE: &str =
    "declare \"shop\": { \"producer\": { \"topic\": \"orders\", \"count\": 0 } } in \"clients\"";

pub(super) static SEND: VerbSpec = VerbSpec {
    key: opt(
        "send",
        Schema::Either(
            &[Schema::Text, Schema::List(&Schema::Text)],
            "a name such as \"A\", or a list of names",
        ),
        "Sends one message for each name, such as `\"A\"`. The name is also the message's value. Reports \
         and HTML pages use this name for the message. The step does not wait for acknowledgements.",
    ),
    extra_keys: &["from", "key", "partition", "acks"],
    parse: |verb, names| Ok(Verb::Send(send(verb, names)?)),
};

/// Keys that can accompany `send`.
pub(super) const EXTRA_KEYS: [Field; 4] = [
    opt(
        "from",
        Schema::Text,
        "send: The producer, which must have `\"count\": 0`. Default: the first such producer.",
    ),
    opt("key", Schema::Text, "send: The key of the messages. Default: no key."),
    opt(
        "partition",
        Schema::Int(0, i32::MAX as i64),
        "send: The number of the partition. Default: the producer chooses it.",
    ),
    opt(
        "acks",
        Schema::Either(&[Schema::Words(&["0", "1", "all", "-1"]), Schema::Int(-1, 1)], "0, 1 or \"all\""),
        "send: The producer's `acks` for these and all later messages. With `\"send\": []`, the step only changes \
         `acks`. The producer keeps its connections and its metadata, and waiting messages keep their `acks`. \
         Idempotence is off unless `acks` is `all`. A real producer needs a restart to change `acks`.",
    ),
];

/// Messages that one producer sends at once.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SendStep {
    /// The name of the producer's process.
    pub from: String,
    /// Their `acks` are `None`, because those depend on earlier steps.
    pub messages: Vec<NamedMessage>,
    /// The producer's `acks` from this step on.
    pub acks: Option<Acks>,
}

/// A process of a producer, as a candidate for `from`.
#[derive(Clone, Debug)]
pub(crate) struct Sender {
    process: String,
    /// True if the producer sends nothing by itself.
    is_idle: bool,
    /// The reason why an idle producer cannot send named messages.
    obstacle: Option<&'static str>,
}

impl Sender {
    pub(crate) fn all(clients: &[Client]) -> Vec<Sender> {
        let deliveries = clients.iter().filter_map(|client| client.program()?.delivery.as_ref());
        let program_inputs: Vec<&str> = deliveries.flat_map(|delivery| delivery.input_topics()).collect();

        let mut senders = Vec::new();
        for client in clients {
            let ClientKind::Producer { topic, count, keys, template, rate, size, .. } = &client.kind else {
                continue;
            };
            let obstacle = if *keys > 0 || template.is_some() {
                Some("its keys or templates would not be used")
            } else if *rate != ClientKind::DEFAULT_RATE || *size != ClientKind::DEFAULT_SIZE {
                Some("its rate or size would not be used")
            } else if program_inputs.contains(&topic.as_str()) {
                Some("a program's delivery cannot follow such messages")
            } else {
                None
            };
            let sender = |process| Sender { process, is_idle: *count == Some(0), obstacle };
            senders.extend(client.processes().into_iter().map(sender));
        }
        senders
    }
}

fn send(verb: &VerbInput<'_>, names: &Names<'_>) -> Result<SendStep, Diagnostic> {
    let key = verb.step.optional("key", short_text)?;
    let partition = verb.step.optional("partition", read::integer::<i32>)?;
    let acks = verb.step.optional("acks", acks)?;

    let message = |name| Ok(NamedMessage { partition, ..NamedMessage::new(short_text(name)?, key) });
    let messages = verb.value.one_or_many().iter().map(message).collect::<Result<Vec<_>, Diagnostic>>()?;
    let only_sets_acks = acks.is_some() && key.is_none() && partition.is_none();
    if messages.is_empty() && !only_sets_acks {
        return Err(verb.value.error("found an empty list, expected at least one name"));
    }

    Ok(SendStep { from: sender(verb, &names.senders)?, messages, acks })
}

fn acks(tree: &Tree) -> Result<Acks, Diagnostic> {
    Acks::from_name(&read::scalar_to_string(tree))
        .ok_or_else(|| tree.error(format!("found {}, expected 0, 1 or \"all\"", tree.describe())))
}

fn sender(verb: &VerbInput<'_>, senders: &[Sender]) -> Result<String, Diagnostic> {
    let from = verb.step.field("from");
    let place = from.unwrap_or(verb.value);
    let idle = senders.iter().filter(|sender| sender.is_idle);
    let sender = match from.map(read::text).transpose()? {
        Some(name) => senders.iter().find(|sender| sender.process == name).ok_or_else(|| {
            let known: Vec<&str> = senders.iter().map(|sender| sender.process.as_str()).collect();
            place.error(format!("there is no producer \"{name}\"")).suggest(name, &known)
        })?,
        None => idle.min_by_key(|sender| sender.obstacle.is_some()).ok_or_else(|| {
            place.error("no producer has \"count\": 0, so none waits for a send step").help(HOW_TO_DECLARE)
        })?,
    };

    let name = &sender.process;
    if !sender.is_idle {
        let error =
            place.error(format!("{name} sends messages by itself, expected a producer that waits for steps"));
        return Err(error.help("give it \"count\": 0, or declare a further producer with that key"));
    }
    match sender.obstacle {
        Some(obstacle) => {
            Err(place.error(format!("{name} cannot send named messages: {obstacle}")).help(HOW_TO_DECLARE))
        }
        None => Ok(name.clone()),
    }
}

fn short_text(tree: &Tree) -> Result<&str, Diagnostic> {
    let text = read::text(tree)?;
    if NamedMessage::is_valid_text(text) {
        return Ok(text);
    }
    let expected =
        format!("1 to {} characters on one line, without spaces around them", NamedMessage::MAX_CHARS);
    Err(tree.error(format!("found {}, expected {expected}", tree.describe())))
}
