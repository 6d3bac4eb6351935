//! Operations, and the parser for history files.
//!
//! The format is that of Jepsen's Kafka workload: a map for each invocation, and a later one with the same
//! `:process` and `:f` for its completion. The file is in chronological order. Malformed input is rejected
//! with its source location.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::Range;

use scenario::diagnostic::Diagnostic;
use wire::sorted::SortedMap;

use crate::edn::{Form, Forms, Node};

/// The `:type` of an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// The operation started.
    Invoke,
    /// The operation succeeded.
    Ok,
    /// The operation definitely did not take effect.
    Fail,
    /// The outcome is unknown.
    Info,
}

/// The function (`:f`) of an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum F {
    /// Sends only.
    Send,
    /// Polls only.
    Poll,
    /// Several sends and polls in a transaction.
    Txn,
    /// Assigns these keys to the consumer.
    Assign,
    /// Subscribes the consumer to the topics of these keys.
    Subscribe,
    /// The client is torn down.
    Crash,
    /// Ignored.
    DebugTopicPartitions,
}

const KINDS: &[(&str, Kind)] =
    &[("invoke", Kind::Invoke), ("ok", Kind::Ok), ("fail", Kind::Fail), ("info", Kind::Info)];

const FUNCTIONS: &[(&str, F)] = &[
    ("send", F::Send),
    ("poll", F::Poll),
    ("txn", F::Txn),
    ("assign", F::Assign),
    ("subscribe", F::Subscribe),
    ("crash", F::Crash),
    ("debug-topic-partitions", F::DebugTopicPartitions),
];

impl Kind {
    /// Returns the value of `:type`, without its colon.
    pub fn keyword(self) -> &'static str {
        KINDS.iter().find(|(_, kind)| *kind == self).expect("KINDS lists every variant").0
    }
}

impl F {
    /// Returns the value of `:f`, without its colon.
    pub fn keyword(self) -> &'static str {
        FUNCTIONS.iter().find(|(_, f)| *f == self).expect("FUNCTIONS lists every variant").0
    }
}

/// A topic-partition, as an index into [`History::keys`].
pub type Key = usize;

/// The name of a topic-partition in a file.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum KeyName {
    /// Jepsen's form.
    Number(i64),
    /// Maelstrom's form.
    Text(String),
}

impl fmt::Display for KeyName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            KeyName::Number(number) => write!(f, "{number}"),
            KeyName::Text(text) => write!(f, "\"{text}\""),
        }
    }
}

/// A micro-operation: one element of a `:send`, `:poll` or `:txn`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Mop {
    /// A value for a key.
    Send {
        /// The topic-partition.
        key: Key,
        /// The offset, if the client received one.
        offset: Option<i64>,
        value: i64,
    },
    /// The result of one poll: for each key, the offsets (if known) and values in the order received.
    Poll(Vec<(Key, Vec<Pair>)>),
}

/// An offset, if it is known, and a value.
pub type Pair = (Option<i64>, i64);

/// An invocation or a completion.
#[derive(Clone, Debug, PartialEq)]
pub struct Op {
    /// The byte range of the operation's map in the file.
    pub span: Range<usize>,
    /// The client.
    pub process: i64,
    pub kind: Kind,
    pub f: F,
    /// The micro-operations of a `:send`, `:poll` or `:txn`.
    pub mops: Vec<Mop>,
    /// The keys of an `:assign` or `:subscribe`.
    pub keys: Vec<Key>,
    /// The keys involved in a rebalance during the operation.
    pub rebalanced: Vec<Key>,
    /// Index of the matching completion or invocation.
    pub other: usize,
}

impl Op {
    /// Returns true if the operation sends or polls.
    pub(crate) fn is_data(&self) -> bool {
        matches!(self.f, F::Send | F::Poll | F::Txn)
    }
}

/// All operations of all clients, in chronological order.
#[derive(Clone, Debug, Default)]
pub struct History {
    /// Invocations and completions. Operations that are still open at the end get a [`Kind::Info`] completion
    /// there.
    pub ops: Vec<Op>,
    /// The topic-partitions, in the order in which the file names them.
    pub keys: Vec<KeyName>,
    /// The number of operations that were still open at the end of the file.
    pub unclosed: usize,
}

impl History {
    /// Parses a sequence of maps, or a single vector of maps.
    pub fn parse(text: &str) -> Result<History, Diagnostic> {
        let mut forms = Forms::new(text);
        let in_vector = forms.enter_vector();
        let mut parser = HistoryParser::default();
        loop {
            let next = if in_vector { forms.next_in_vector() } else { forms.next_form() }?;
            match next {
                Some(node) => parser.parse_operation(text, &node)?,
                None => break,
            }
        }
        if let Some(more) = if in_vector { forms.next_form()? } else { None } {
            let text = format!("found {} after the history's vector, expected the end", more.form.describe());
            return Err(Diagnostic::new(more.span, text));
        }
        Ok(parser.finish())
    }
}

/// The state of parsing a history.
#[derive(Default)]
struct HistoryParser {
    history: History,
    /// The number of maps read so far, including those of non-client processes.
    maps: i64,
    /// The open invocation of each process.
    open: SortedMap<i64, usize>,
    /// The invocation that sends each key and value.
    sent: BTreeMap<(Key, i64), usize>,
    keys: Keys,
}

/// The keys that were read so far.
#[derive(Default)]
struct Keys {
    known: BTreeMap<KeyName, Key>,
    names: Vec<KeyName>,
}

impl Keys {
    fn parse_key(&mut self, node: &Node<'_>) -> Result<Key, Diagnostic> {
        let name = match node.form {
            Form::Integer(number) => KeyName::Number(number),
            Form::Text(text) => KeyName::Text(text.to_owned()),
            ref other => {
                let text =
                    format!("found {}, expected a key: a 64-bit whole number or a string", other.describe());
                return Err(Diagnostic::new(node.span.clone(), text));
            }
        };
        Ok(*self.known.entry(name).or_insert_with_key(|name| {
            self.names.push(name.clone());
            self.names.len() - 1
        }))
    }

    fn parse_keys(&mut self, value: &Node<'_>) -> Result<Vec<Key>, Diagnostic> {
        match &value.form {
            Form::Nil => Ok(Vec::new()),
            Form::Set(items) | Form::Vector(items) | Form::List(items) => {
                items.iter().map(|key| self.parse_key(key)).collect()
            }
            other => {
                let text = format!("found {}, expected a vector of keys", other.describe());
                Err(Diagnostic::new(value.span.clone(), text))
            }
        }
    }
}

/// The relevant fields of an operation's map.
#[derive(Default)]
struct Fields<'n, 't> {
    index: Option<&'n Node<'t>>,
    process: Option<&'n Node<'t>>,
    kind: Option<&'n Node<'t>>,
    f: Option<&'n Node<'t>>,
    value: Option<&'n Node<'t>>,
    rebalance_log: Option<&'n Node<'t>>,
}

impl<'n, 't> Fields<'n, 't> {
    fn from_node(node: &'n Node<'t>) -> Result<Fields<'n, 't>, Diagnostic> {
        let pairs = match &node.form {
            Form::Map(pairs) => pairs,
            Form::Tagged(_, inner) => return Fields::from_node(inner),
            other => {
                let text = format!(
                    "found {}, expected an operation: a map with :process, :type, :f and :value",
                    other.describe()
                );
                return Err(Diagnostic::new(node.span.clone(), text));
            }
        };
        let mut fields = Fields::default();
        for (key, value) in pairs {
            let Form::Keyword(name) = key.form else { continue };
            let field = match name {
                "index" => &mut fields.index,
                "process" => &mut fields.process,
                "type" => &mut fields.kind,
                "f" => &mut fields.f,
                "value" => &mut fields.value,
                "rebalance-log" => &mut fields.rebalance_log,
                _ => continue,
            };
            if field.replace(value).is_some() {
                return Err(Diagnostic::new(
                    key.span.clone(),
                    format!(":{name} appears twice in one operation"),
                ));
            }
        }
        Ok(fields)
    }
}

impl HistoryParser {
    fn parse_operation(&mut self, text: &str, node: &Node<'_>) -> Result<(), Diagnostic> {
        let fields = Fields::from_node(node)?;
        if let Some(index) = fields.index.filter(|index| index.form != Form::Nil) {
            let expected = self.maps;
            if integer(index, "an :index")? != expected {
                let problem = format!("found the :index {}, expected {expected}", &text[index.span.clone()]);
                return Err(Diagnostic::new(index.span.clone(), problem)
                    .help("number the operations of a file from 0 without gaps, or remove all indexes"));
            }
        }
        self.maps += 1;
        let process = required(fields.process, node, "process")?;
        // Operations of non-client processes, such as Jepsen's nemesis, are not checked.
        let Form::Integer(process) = process.form else { return Ok(()) };
        let kind = parse_keyword(required(fields.kind, node, "type")?, KINDS)?;
        let f = parse_keyword(required(fields.f, node, "f")?, FUNCTIONS)?;
        let mut op = Op {
            span: node.span.clone(),
            process,
            kind,
            f,
            mops: Vec::new(),
            keys: Vec::new(),
            rebalanced: Vec::new(),
            other: usize::MAX,
        };
        match (f, fields.value) {
            (F::Send | F::Poll | F::Txn, Some(value)) if value.form != Form::Nil => {
                op.mops = mops(value, f, &mut self.keys)?;
            }
            (F::Send | F::Poll | F::Txn, _) if matches!(kind, Kind::Invoke | Kind::Ok) => {
                let problem = format!("{} has no :value", describe(f, kind));
                return Err(Diagnostic::new(node.span.clone(), problem)
                    .help("add one such as [[:poll]] or [[:send 0 1]]"));
            }
            (F::Assign | F::Subscribe, Some(value)) => op.keys = self.keys.parse_keys(value)?,
            _ => {}
        }
        if let Some(log) = fields.rebalance_log {
            op.rebalanced = rebalanced(log, &mut self.keys)?;
        }
        self.pair(text, node, op)
    }

    /// Pairs an invocation with its completion.
    fn pair(&mut self, text: &str, node: &Node<'_>, mut op: Op) -> Result<(), Diagnostic> {
        let index = self.history.ops.len();
        let line = |parser: &HistoryParser, at: usize| line_of(text, parser.history.ops[at].span.start);
        if op.kind == Kind::Invoke {
            if let Some(&open) = self.open.get(&op.process) {
                let problem = format!(
                    "process {} begins {} while {} of line {} is open",
                    op.process,
                    function(op.f),
                    function(self.history.ops[open].f),
                    line(self, open)
                );
                return Err(Diagnostic::new(node.span.clone(), problem)
                    .help("a process does one operation at a time; end an operation with :info if its outcome is unknown"));
            }
            self.open.insert(op.process, index);
        } else {
            let Some(open) = self.open.remove(&op.process) else {
                let problem =
                    format!("{} of process {} ends here, but it never began", function(op.f), op.process);
                return Err(Diagnostic::new(node.span.clone(), problem)
                    .help("an :invoke with the same :process and :f must come before it"));
            };
            let invocation = &mut self.history.ops[open];
            if invocation.f != op.f {
                let problem = format!(
                    "{} of process {} ends here, but {} of line {} is open",
                    function(op.f),
                    op.process,
                    function(invocation.f),
                    line_of(text, invocation.span.start)
                );
                return Err(Diagnostic::new(node.span.clone(), problem));
            }
            invocation.other = index;
            op.other = open;
            // A failed or indeterminate completion without a value inherits that of its invocation.
            if op.mops.is_empty() && op.kind != Kind::Ok {
                op.mops.clone_from(&invocation.mops);
            }
        }
        self.check_unique_sends(text, node, &op)?;
        self.history.ops.push(op);
        Ok(())
    }

    /// Checks that each value is sent to a key only once. Otherwise the writer of a polled value would be
    /// ambiguous.
    fn check_unique_sends(&mut self, text: &str, node: &Node<'_>, op: &Op) -> Result<(), Diagnostic> {
        let own = if op.kind == Kind::Invoke { self.history.ops.len() } else { op.other };
        let mut within: Vec<(Key, i64)> = Vec::new();
        for mop in &op.mops {
            let Mop::Send { key, value, .. } = *mop else { continue };
            within.push((key, value));
            let first = *self.sent.entry((key, value)).or_insert(own);
            if first != own {
                let line = line_of(text, self.history.ops[first].span.start);
                let key = &self.keys.names[key];
                let problem = format!("the value {value} was already sent to key {key} on line {line}");
                return Err(Diagnostic::new(node.span.clone(), problem).help(
                    "a history sends each value to a key only once; a client's retries belong to the same send",
                ));
            }
        }
        within.sort_unstable();
        if let Some(twice) = within.windows(2).find(|pair| pair[0] == pair[1]) {
            let (key, value) = (&self.keys.names[twice[0].0], twice[0].1);
            let problem = format!("the value {value} is sent to key {key} twice in one operation");
            return Err(Diagnostic::new(node.span.clone(), problem));
        }
        Ok(())
    }

    /// Completes the operations that are still open as indeterminate.
    fn finish(mut self) -> History {
        self.history.unclosed = self.open.len();
        self.history.keys = self.keys.names;
        for (_, open) in std::mem::take(&mut self.open) {
            let index = self.history.ops.len();
            let op = Op { kind: Kind::Info, other: open, ..self.history.ops[open].clone() };
            self.history.ops[open].other = index;
            self.history.ops.push(op);
        }
        self.history
    }
}

/// Returns the 1-based line number of a byte offset.
pub fn line_of(text: &str, at: usize) -> usize {
    text.as_bytes()[..at.min(text.len())].iter().filter(|byte| **byte == b'\n').count() + 1
}

fn required<'n, 't>(
    field: Option<&'n Node<'t>>,
    op: &Node<'_>,
    name: &str,
) -> Result<&'n Node<'t>, Diagnostic> {
    field.ok_or_else(|| {
        Diagnostic::new(op.span.clone(), format!("this operation has no :{name}"))
            .help("an operation needs :process, :type, :f and, except for :crash, :value")
    })
}

/// Parses a keyword from a fixed set.
fn parse_keyword<T: Copy>(node: &Node<'_>, known: &[(&str, T)]) -> Result<T, Diagnostic> {
    if let Form::Keyword(name) = node.form
        && let Some((_, value)) = known.iter().find(|(known, _)| *known == name)
    {
        return Ok(*value);
    }
    let all: Vec<String> = known.iter().map(|(name, _)| format!(":{name}")).collect();
    let (last, rest) = all.split_last().expect("the set of keywords is not empty");
    let text = format!("found {}, expected {} or {last}", node.form.describe(), rest.join(", "));
    let problem = Diagnostic::new(node.span.clone(), text);
    let near = match node.form {
        Form::Keyword(name) | Form::Symbol(name) | Form::Text(name) => {
            wire::nearest::nearest(name, known.iter().map(|(known, _)| *known))
        }
        _ => None,
    };
    Err(match near {
        Some(near) => problem.help(format!("did you mean :{near}?")),
        None => problem,
    })
}

fn integer(node: &Node<'_>, expected: &str) -> Result<i64, Diagnostic> {
    match node.form {
        Form::Integer(number) => Ok(number),
        ref other => {
            let text = format!("found {}, expected {expected}: a 64-bit whole number", other.describe());
            Err(Diagnostic::new(node.span.clone(), text))
        }
    }
}

fn sequence<'n, 't>(node: &'n Node<'t>, expected: &str) -> Result<&'n [Node<'t>], Diagnostic> {
    match &node.form {
        Form::Vector(all) | Form::List(all) => Ok(all),
        other => {
            let text = format!("found {}, expected {expected}", other.describe());
            Err(Diagnostic::new(node.span.clone(), text))
        }
    }
}

fn mops(value: &Node<'_>, f: F, keys: &mut Keys) -> Result<Vec<Mop>, Diagnostic> {
    let all = sequence(value, "a vector of [:send key value] and [:poll …]")?;
    let mut mops = Vec::with_capacity(all.len());
    for node in all {
        let parts = sequence(node, "[:send key value] or [:poll …]")?;
        let Some((name, rest)) = parts.split_first() else {
            return Err(Diagnostic::new(
                node.span.clone(),
                "found an empty vector, expected [:send key value] or [:poll …]",
            ));
        };
        let function = parse_keyword(name, &[("send", F::Send), ("poll", F::Poll)])?;
        if f != F::Txn && f != function {
            let text =
                format!("found {} in {}, where it is not allowed", name.form.describe(), self::function(f));
            return Err(Diagnostic::new(name.span.clone(), text)
                .help("use :txn for an operation that sends and polls"));
        }
        mops.push(if function == F::Send { send(node, rest, keys)? } else { poll(node, rest, keys)? });
    }
    Ok(mops)
}

fn send(node: &Node<'_>, rest: &[Node<'_>], keys: &mut Keys) -> Result<Mop, Diagnostic> {
    let [key, value] = rest else {
        let text = format!(
            "found a :send of {} parts, expected [:send key value] or [:send key [offset value]]",
            rest.len()
        );
        return Err(Diagnostic::new(node.span.clone(), text));
    };
    let key = keys.parse_key(key)?;
    let (offset, value) = match value.form {
        Form::Integer(value) => (None, value),
        _ => pair(value)?,
    };
    Ok(Mop::Send { key, offset, value })
}

fn poll(node: &Node<'_>, rest: &[Node<'_>], keys: &mut Keys) -> Result<Mop, Diagnostic> {
    let map = match rest {
        [] => return Ok(Mop::Poll(Vec::new())),
        [map] => map,
        _ => {
            let text = format!(
                "found a :poll of {} parts, expected [:poll] or [:poll {{key [[offset value] …]}}]",
                rest.len()
            );
            return Err(Diagnostic::new(node.span.clone(), text));
        }
    };
    let pairs = match &map.form {
        Form::Map(pairs) => pairs,
        Form::Nil => return Ok(Mop::Poll(Vec::new())),
        other => {
            let text =
                format!("found {}, expected what was polled: {{key [[offset value] …]}}", other.describe());
            return Err(Diagnostic::new(map.span.clone(), text));
        }
    };
    let mut polled: Vec<(Key, Vec<Pair>)> = Vec::with_capacity(pairs.len());
    let mut known = BTreeSet::new();
    for (key, values) in pairs {
        let key_index = keys.parse_key(key)?;
        if !known.insert(key_index) {
            let text = format!("the key {} appears twice in one poll", keys.names[key_index]);
            return Err(Diagnostic::new(key.span.clone(), text));
        }
        let values = sequence(values, "a vector of [offset value]")?;
        polled.push((key_index, values.iter().map(pair).collect::<Result<_, _>>()?));
    }
    Ok(Mop::Poll(polled))
}

fn pair(node: &Node<'_>) -> Result<Pair, Diagnostic> {
    let parts = sequence(node, "[offset value]")?;
    let [offset, value] = parts else {
        let text = format!("found a vector of {}, expected [offset value]", parts.len());
        return Err(Diagnostic::new(node.span.clone(), text));
    };
    let parsed_offset = match offset.form {
        Form::Nil => None,
        _ => Some(integer(offset, "an offset or nil")?),
    };
    if parsed_offset.is_some_and(|offset| offset < 0) {
        let text =
            format!("found {}, expected an offset that is not negative, or nil", offset.form.describe());
        return Err(Diagnostic::new(offset.span.clone(), text));
    }
    Ok((parsed_offset, integer(value, "a value")?))
}

fn rebalanced(log: &Node<'_>, keys: &mut Keys) -> Result<Vec<Key>, Diagnostic> {
    if log.form == Form::Nil {
        return Ok(Vec::new());
    }
    let mut all = Vec::new();
    for entry in sequence(log, "a vector of {:keys [key …]}")? {
        let Form::Map(pairs) = &entry.form else {
            let text = format!("found {}, expected {{:keys [key …]}}", entry.form.describe());
            return Err(Diagnostic::new(entry.span.clone(), text));
        };
        for (_, value) in pairs.iter().filter(|(key, _)| key.form == Form::Keyword("keys")) {
            all.extend(keys.parse_keys(value)?);
        }
    }
    all.sort_unstable();
    all.dedup();
    Ok(all)
}

/// Returns the keyword of a function.
pub fn function(f: F) -> String {
    let known = FUNCTIONS.iter().find(|(_, known)| *known == f);
    known.map_or(String::new(), |(name, _)| format!(":{name}"))
}

fn describe(f: F, kind: Kind) -> String {
    let known = KINDS.iter().find(|(_, known)| *known == kind);
    known.map_or(String::new(), |(name, _)| format!(":{name} of {}", function(f)))
}
