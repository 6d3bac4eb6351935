//! `kcat -P`

use alloc::collections::VecDeque;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use wire::Codecs;
use wire::sans_io::{Instant, Now};

use super::{Arguments, UNREACHABLE, describe, startup_failure, unsupported};
use crate::Rng;
use crate::command::running::LongRunningTool;
use crate::command::session::{Console, Terminal, normalize_settings};
use crate::command::{CommandSpec, FileFormat};
use crate::config::{ClientKind, ProducerConfig, Settings};
use crate::event::{ClientEvent, FailureOutcome, SubmittedMessage};
use crate::io::{Input, Outputs};
use crate::metadata::TopicIndex;
use crate::producer::{NewRecord, Producer, SendError};
use crate::random::fork;

/// Where librdkafka's defaults differ from the Java client's. It gives up on an unknown topic after 30 s.
const DEFAULTS: [(&str, &str); 4] = [
    ("enable.idempotence", "false"),
    ("delivery.timeout.ms", "300000"),
    ("max.block.ms", "30000"),
    ("partitioner", "consistent_random"),
];

/// The options of a producer.
#[derive(Clone)]
pub(super) struct Plan {
    partition: Option<i32>,
    /// True if keys are hashed with CRC-32, librdkafka's default, and false for the Java client's murmur2.
    uses_crc: bool,
    delimiter: String,
    key_delimiter: Option<String>,
    remaining: u64,
    settings: Settings,
}

impl Plan {
    pub(super) fn new(args: &Arguments) -> Result<Plan, String> {
        let mut settings = args.settings(&DEFAULTS)?;
        settings.extend(args.value('z').map(|codec| ("compression.type".to_string(), codec.to_string())));
        let uses_crc = match settings.remove("partitioner").as_deref() {
            Some("consistent_random") => true,
            Some("murmur2_random") => false,
            other => return Err(unsupported(&format!("the partitioner {}", other.unwrap_or_default()))),
        };
        let splits = args.operands.is_empty() || args.has('l');
        if (!splits && "DKcTZ".chars().any(|letter| args.has(letter)))
            || (args.has('l') && args.operands.len() > 1)
        {
            return Err(unsupported("this combination of files and options"));
        }
        ProducerConfig::parse(&settings).map_err(|error| unsupported(&format!("-X or -z ({error})")))?;
        Ok(Plan {
            partition: args.partition()?,
            uses_crc,
            delimiter: args.delimiter('D')?.unwrap_or_else(|| "\n".into()),
            key_delimiter: args.delimiter('K')?,
            remaining: args.number::<core::num::NonZeroU64>('c')?.map_or(u64::MAX, u64::from),
            settings,
        })
    }
}

#[derive(Clone)]
pub(in crate::command) struct KcatProducer {
    args: Arguments,
    plan: Plan,
    pub(in crate::command) producer: Producer,
    topic: TopicIndex,
    /// Input after the last delimiter.
    partial: String,
    input_ended: bool,
    /// The messages that are not sent yet, each with its key.
    waiting: VecDeque<String>,
    /// The first waiting message, if `send` is blocked on it.
    blocked: Option<SubmittedMessage>,
    next_number: u64,
    failed: bool,
    closing: bool,
}

impl LongRunningTool for KcatProducer {
    fn start(spec: &CommandSpec, terminal: &mut Terminal<'_>, rng: &mut Rng) -> Result<KcatProducer, i32> {
        KcatProducer::new(spec, rng).map_err(|message| startup_failure(terminal, message))
    }

    fn handle(&mut self, now: Now, input: &Input, codecs: &dyn Codecs, out: &mut Outputs) {
        self.producer.handle(now, input, codecs, out);
        match input {
            Input::Stdin { bytes } if self.args.reads_input() => {
                self.split(&String::from_utf8_lossy(bytes), false)
            }
            Input::StdinClosed => self.split("", true),
            Input::Stop => self.close(out),
            _ => {}
        }
        while !self.closing && self.send_next(now, out) {}
        if self.plan.remaining == 0 || (self.input_ended && self.waiting.is_empty()) {
            self.close(out);
        }
        self.producer.drive(now, codecs, out);
        for result in self.producer.take_results() {
            let Err((error, _)) = &result.result else { continue };
            // A message without a partition has waited for metadata in vain.
            let why = match self.producer.partition_count(self.topic) {
                Err(code) if code != wire::ErrorCode::NONE => describe(code),
                Err(_) => UNREACHABLE.into(),
                Ok(_) if error.class.ends_with("TimeoutException") => "Local: Message timed out".into(),
                Ok(_) => describe(error.code),
            };
            result.records.iter().for_each(|_| self.report(now, &why, out));
        }
    }

    fn deadline(&self) -> Option<Instant> {
        self.producer.next_deadline()
    }

    fn takes_input(&self) -> bool {
        self.waiting.is_empty()
    }

    fn exit_code(&self) -> Option<i32> {
        (self.closing && self.producer.incomplete() == 0).then_some(i32::from(self.failed))
    }

    fn finish(&mut self, _: Now, _: i32, out: &mut Outputs) {
        self.producer.finish_close(out);
    }
}

impl KcatProducer {
    fn new(spec: &CommandSpec, rng: &mut Rng) -> Result<KcatProducer, String> {
        let args = Arguments::parse(&spec.words).map_err(|error| error.to_string())?;
        let mut plan = Plan::new(&args)?;
        normalize_settings(ClientKind::Producer, &mut plan.settings, &spec.config);
        let config = ProducerConfig::parse(&plan.settings).map_err(|error| format!("% ERROR: {error}"))?;
        // `metadata.max.idle.ms` is a setting of Java's producer, which librdkafka does not have.
        let config = ProducerConfig { metadata_max_idle: None, ..config };
        let brokers = spec.bootstrap_servers(args.value('b').unwrap_or_default());
        let brokers = brokers.map_err(|_| "% ERROR: Local: All broker connections are down")?;
        let mut producer = Producer::new(config, "rdkafka", brokers, fork(rng));
        producer.keep_results();
        let topic = producer.topic(args.value('t').unwrap_or_default());
        let read = |path: &String| {
            let found = spec.find_file(path, FileFormat::Text);
            let found = found.unwrap_or_else(|| Err(format!("{path}: No such file or directory")));
            found.map_err(|problem| format!("% Failed to open {problem}"))
        };
        let files = args.operands.iter().map(read).collect::<Result<Vec<_>, _>>()?;
        let (partial, waiting, input_ended) = (String::new(), VecDeque::new(), !files.is_empty());
        let mut tool = KcatProducer {
            args,
            plan,
            producer,
            topic,
            partial,
            input_ended,
            waiting,
            blocked: None,
            next_number: 0,
            failed: false,
            closing: false,
        };
        for text in files.into_iter().filter(|text| !text.is_empty()) {
            if tool.args.has('l') { tool.split(&text, true) } else { tool.waiting.push_back(text) }
        }
        Ok(tool)
    }

    /// Splits input into messages. Empty ones are dropped.
    fn split(&mut self, text: &str, ended: bool) {
        let all = core::mem::take(&mut self.partial) + text;
        let mut parts: Vec<&str> = all.split(&self.plan.delimiter).collect();
        if !ended {
            self.partial = parts.pop().unwrap_or_default().into();
        }
        self.waiting.extend(parts.into_iter().filter(|part| !part.is_empty()).map(String::from));
        self.input_ended |= ended;
    }

    /// Returns false if there is no message to send, or if it has to wait.
    fn send_next(&mut self, now: Now, out: &mut Outputs) -> bool {
        let Some(text) = self.waiting.front().filter(|_| self.plan.remaining > 0) else { return false };
        let pair = self.plan.key_delimiter.as_ref().and_then(|delimiter| text.split_once(delimiter.as_str()));
        let is_null = |text: &&str| text.is_empty() && self.args.has('Z');
        let key = pair.map(|(key, _)| key).filter(|key| !is_null(key)).or(self.args.value('k'));
        let value = Some(pair.map_or(text.as_str(), |(_, value)| value)).filter(|value| !is_null(value));
        let count = self.producer.partition_count(self.topic).ok();
        let hashed = key.filter(|key| self.plan.uses_crc && !key.is_empty()).zip(count);
        let partition =
            self.plan.partition.or(hashed.map(|(key, count)| (crc32(key.as_bytes()) % count as u32) as i32));
        let headers = self.args.values('H').map(|header| match header.split_once('=') {
            Some((name, value)) => (name, Some(value.as_bytes())),
            None => (header, None),
        });
        let headers: Vec<_> = headers.collect();
        if self.blocked.is_none() {
            self.producer.announce(self.topic, self.next_number, now.mono, out);
        }
        let message =
            self.blocked.take().unwrap_or(SubmittedMessage { number: self.next_number, at: now.mono });
        let (key, value) = (key.map(str::as_bytes), value.map(str::as_bytes));
        let record = NewRecord { partition, timestamp: now.wall_ms, key, value, headers: &headers, message };
        let is_unknown = partition.zip(count).is_some_and(|(partition, count)| partition as usize >= count);
        if !is_unknown && matches!(self.producer.send(now, self.topic, &record, out), Err(SendError::Blocked))
        {
            self.blocked = Some(message);
            return false;
        }
        if self.args.has('T') {
            Terminal { now, out }.print(text.clone());
        }
        if is_unknown {
            let why = "Local: Unknown partition";
            out.event(|| ClientEvent::BatchFailed {
                topic: self.producer.metadata().topic(self.topic).name.clone(),
                partition,
                error: wire::ErrorCode::UNKNOWN_TOPIC_OR_PARTITION,
                message: why.into(),
                fate: FailureOutcome::Failed,
                records: [message].into(),
            });
            self.report(now, why, out);
        }
        self.waiting.pop_front();
        (self.next_number, self.plan.remaining) = (self.next_number + 1, self.plan.remaining - 1);
        true
    }

    fn report(&mut self, now: Now, why: &str, out: &mut Outputs) {
        self.failed = true;
        Terminal { now, out }.eprintln(format!("% Delivery failed for message: {why}"));
    }

    fn close(&mut self, out: &mut Outputs) {
        if let Some(message) = self.blocked.take() {
            self.producer.abandon(self.topic, message, out);
        }
        self.waiting.clear();
        if !core::mem::replace(&mut self.closing, true) {
            self.producer.start_close();
        }
    }
}

/// The CRC-32 of zlib.
fn crc32(bytes: &[u8]) -> u32 {
    let step = |crc: u32, _| (crc >> 1) ^ if crc & 1 == 1 { 0xedb8_8320 } else { 0 };
    !bytes.iter().fold(!0, |crc, byte| (0..8).fold(crc ^ u32::from(*byte), step))
}
