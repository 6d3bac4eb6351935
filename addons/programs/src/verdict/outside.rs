//! The verdict on the outside clients of a real cluster, from their recorded frames and the logs.
//!
//! Nothing is known about their processes, so all connections with one `client.id` are one program that never ends.
//! The checkers judge them as in a run, but their exemptions do not count: the user asks whether harm happened.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeBounds;
use std::sync::Arc;

use account::ledger::{Account, Balance, LedgerReport, Unchecked};
use account::{ClientReport, ProgramReport, ProgramWarning, condense};
use checkers::ledger::{self, State, Writer, WriterKind};
use checkers::suite::{Checkers, LogState, Settlement};
use checkers::translation::CheckerInput;
use checkers::{Checker, ExemptionKind};
use client::WholeRecord;
use scenario::Scenario;
use scenario::program::{Delivery, Guarantee, InputFilter, Sink, Source};
pub use scenario::program::{IdSource, IdSourceError};
use wire::sorted::SortedSet;
use wire::{ApiKey, TopicPartition, Uuid};
use world::{ProcEvent, ProcId, ProgramEvent, SimEventKind, SimTime};
use xxhash_rust::xxh3::xxh3_64;

use super::case::{Case, ProgramFinding};
use super::frames::{self, Decoder, Request};
use super::ids::{InputIds, excerpt};
use super::log::Placement;
use super::names::MessageNames;
pub use super::stored::{Logs, PartitionRecords, SentBatches, StoredBatch};
use super::{Effects, Ending, Operations, Programs};

/// An entry of a recording.
#[derive(Clone, Copy, Debug)]
pub struct Traffic<'a> {
    pub at: SimTime,
    /// The `client.id`.
    pub client: &'a Arc<str>,
    pub event: &'a ProgramEvent,
}

/// The frames of all outside clients, and the topics that they concern.
#[derive(Clone, Debug, Default)]
pub struct Recorded<'a> {
    pub traffic: Vec<Traffic<'a>>,
    pub topic_names: BTreeMap<Uuid, Arc<str>>,
    /// The topics that were deleted, with the time at which one of that name existed again. Earlier frames are ignored.
    pub deleted: BTreeMap<Arc<str>, Option<SimTime>>,
}

/// A guarantee between two topics.
#[derive(Clone, Debug)]
pub struct OutsideDelivery {
    pub from: String,
    pub to: String,
    pub guarantee: Guarantee,
    pub ordered: bool,
    pub only: Option<InputFilter>,
    /// Without one, the id is the value, and equal inputs need a result each.
    pub id: Option<IdSource>,
    /// The only place of the id in a result.
    pub result_id: Option<IdSource>,
}

/// The verdict on the writes, fetches and commits of all clients.
#[derive(Clone, Debug, Default)]
pub struct ClientsVerdict {
    pub findings: Vec<ProgramFinding>,
    /// The statistics of the clients that have sent or fetched records, by their names.
    pub clients: BTreeMap<String, ClientReport>,
    pub ledger: LedgerReport,
    /// The offsets of the second copies that retries have written.
    retries: BTreeSet<(TopicPartition, i64)>,
}

#[derive(Clone, Debug, Default)]
pub struct DeliveryVerdict {
    pub findings: Vec<ProgramFinding>,
    /// The reason why the guarantee could not be checked.
    pub problem: Option<String>,
    pub report: ProgramReport,
}

/// The journals of the outside clients, one for each `client.id`.
pub struct OutsideClients<'a> {
    recorded: &'a Recorded<'a>,
    programs: Programs,
    /// The checkers have handled the frames. The caller tells them about the logs that it reads.
    pub checkers: Checkers,
    /// The `client.id` of each journal.
    clients: Vec<&'a Arc<str>>,
    /// The acknowledged records by journal and topic, including those before a deletion. Empty without deletions.
    ever_acknowledged: BTreeMap<(usize, Arc<str>), u64>,
}

/// Returns the name of a client in a report. A shortened id ends with a hash, because the ids of Kafka Streams
/// differ only at their ends.
pub fn display_name(client_id: &str) -> String {
    if client_id.is_empty() {
        return "(no client.id)".to_owned();
    }
    let name = excerpt(client_id.as_bytes());
    if name == client_id { name } else { format!("{name}{:08x}", xxh3_64(client_id.as_bytes()) >> 32) }
}

/// Returns the [`display_name`] of each client. One whose id spells the name of another gets an apostrophe.
fn distinct_names(clients: &[&Arc<str>]) -> Vec<String> {
    let mut taken = BTreeSet::new();
    let name_of = |client: &&Arc<str>| {
        let mut name = display_name(client);
        while !taken.insert(name.clone()) {
            name.push('\'');
        }
        name
    };
    clients.iter().map(name_of).collect()
}

impl Recorded<'_> {
    /// Passes the frames to the journals, and their effects to `report`, with the index and the name of the journal.
    /// `journal_of` returns the journal of a client, or `None` to leave it out.
    fn replay(
        &self,
        programs: &mut Programs,
        journal_of: impl Fn(&Arc<str>) -> Option<usize>,
        mut report: impl FnMut(usize, &Arc<str>, SimTime, Effects),
    ) {
        let names: Vec<Arc<str>> =
            programs.journals.iter().map(|journal| journal.name.as_str().into()).collect();
        for (index, name) in names.iter().enumerate() {
            programs.on_event(
                index,
                name,
                SimTime::ZERO,
                &SimEventKind::Proc(ProcEvent::Started { incarnation: 1 }),
            );
        }
        programs.shared.decoder = self.decoder();
        for Traffic { at, client, event } in &self.traffic {
            let Some(index) = journal_of(client) else { continue };
            self.reveal(&mut programs.shared.decoder, *at);
            let effects =
                programs.on_event(index, &names[index], *at, &SimEventKind::Program((*event).clone()));
            report(index, &names[index], *at, effects);
        }
    }

    fn decoder(&self) -> Decoder {
        Decoder { topics: self.topic_names.clone(), hidden: self.deleted.keys().cloned().collect() }
    }

    /// Stops hiding the deleted topics that exist again at this time.
    fn reveal(&self, decoder: &mut Decoder, now: SimTime) {
        decoder.hidden.retain(|topic| self.deleted[topic].is_none_or(|recreated| now < recreated));
    }

    /// Returns whether any client has sent a Produce request.
    pub fn has_writes(&self) -> bool {
        self.traffic.iter().any(|traffic| {
            matches!(traffic.event, ProgramEvent::Request { frame, .. } if frames::api(frame) == Some(ApiKey::Produce))
        })
    }

    /// Calls `visit` with each record that was sent to a topic, whatever became of it.
    fn for_each_sent(
        &self,
        topic: &str,
        period: impl RangeBounds<SimTime>,
        mut visit: impl FnMut(&WholeRecord),
    ) {
        let decoder = Decoder { topics: self.topic_names.clone(), ..Decoder::default() };
        for traffic in self.traffic.iter().filter(|traffic| period.contains(&traffic.at)) {
            if let ProgramEvent::Request { frame, .. } = traffic.event
                && frames::api(frame) == Some(ApiKey::Produce)
                && let Some((_, Request::Produce { batches, .. })) = decoder.request(frame)
            {
                let batches = batches.iter().filter(|batch| *batch.partition.topic == *topic);
                batches.flat_map(|sent| frames::whole_records(&sent.batch)).for_each(|record| visit(&record));
            }
        }
    }
}

impl<'a> OutsideClients<'a> {
    /// `scenario` declares the nodes. Records with `acks=0` that were sent from `began` on need not have arrived.
    pub fn new(recorded: &'a Recorded<'a>, scenario: &Scenario, began: SimTime) -> OutsideClients<'a> {
        let clients: SortedSet<&Arc<str>> = recorded.traffic.iter().map(|traffic| traffic.client).collect();
        let clients: Vec<&Arc<str>> = clients.into_iter().collect();
        let journals = distinct_names(&clients).into_iter().map(|name| (name, None)).collect();
        let mut programs = Programs::with_names(MessageNames::outside(InputIds::default()), journals);
        let journal_of = |client: &Arc<str>| clients.binary_search(&client).ok();
        let mut ever_acknowledged = BTreeMap::new();
        if !recorded.deleted.is_empty() {
            let mut all = programs.clone();
            Recorded { deleted: BTreeMap::new(), ..recorded.clone() }.replay(
                &mut all,
                journal_of,
                |_, _, _, _| {},
            );
            for (index, output) in all.journals.iter().map(|journal| &journal.output).enumerate() {
                for attempt in output.attempts.iter().filter(|attempt| output.is_confirmed(attempt)) {
                    let count =
                        ever_acknowledged.entry((index, attempt.partition.topic.clone())).or_default();
                    *count += attempt.records.len() as u64;
                }
            }
        }

        let mut checkers = Checkers::of_recording(scenario);
        for (index, journal) in (0..).zip(&programs.journals) {
            let process: Arc<str> = journal.name.as_str().into();
            let writer = Writer { client: process.clone(), process, kind: WriterKind::Program };
            checkers.ledger.register(ProcId(index), writer);
        }
        recorded.replay(&mut programs, journal_of, |index, name, at, effects| {
            effects
                .events
                .into_iter()
                .for_each(|event| event.report(&mut checkers, ProcId(index as u32), name, at));
        });
        programs.journals.iter_mut().for_each(|journal| journal.reads.close());
        programs.shared.in_flight_from = began;
        OutsideClients { recorded, programs, checkers, clients, ever_acknowledged }
    }

    /// Returns the topics that clients have written to or fetched from.
    pub fn topics(&self) -> BTreeSet<Arc<str>> {
        let journals = self.programs.journals.iter();
        let written = journals
            .clone()
            .flat_map(|journal| &journal.output.attempts)
            .map(|attempt| &attempt.partition.topic);
        written.chain(journals.flat_map(|journal| &journal.reads.topics)).cloned().collect()
    }

    pub fn sent_batches(&self) -> SentBatches<'_> {
        let attempts = self.programs.journals.iter().flat_map(|journal| &journal.output.attempts);
        let batches = attempts.filter_map(|attempt| attempt.batch.as_deref());
        SentBatches(batches.map(|batch| (batch.header.crc, batch)).collect())
    }

    /// Judges the writes, fetches and commits. It takes the logs in, so it is called once.
    pub fn judge(&mut self, logs: &mut Logs) -> ClientsVerdict {
        for (partition, records) in logs {
            self.programs.log.insert(partition.clone(), records.take_fingerprints());
        }
        let writes = self.programs.writes(CheckerInput::new(&mut self.checkers));
        let logs = self.checkers.ledger_partitions().map(|(at, ..)| (at, LogState::Led(None))).collect();
        self.checkers.settle(&Settlement { logs, ..Settlement::default() }, Some(&writes));

        let placement = self.programs.placement(&self.checkers);
        let cases: Vec<Case<'_>> = self.programs.cases(&placement, &self.checkers).collect();
        let mut verdict = ClientsVerdict { ledger: self.ledger(), ..ClientsVerdict::default() };
        let duplicated = super::advise(&cases, &self.checkers, |mut finding| {
            // Reading aborted records is what the client has asked for.
            finding.exemption.take_if(|it| it.kind != ExemptionKind::ReadsUncommitted);
            // The producers that share a client.id have no order among them.
            if finding.violation.checker != Checker::NonmonotonicSend {
                finding.add_to(&mut verdict.findings);
            }
        });

        let mut totals = BTreeMap::<&str, Balance>::new();
        for (_, writer, balance) in self.checkers.ledger.balances() {
            totals.entry(&writer.process).or_default().add(&balance);
        }
        for case in &cases {
            let name = &case.journal.name;
            let mut statistics = case.statistics();
            statistics.duplicated = duplicated.get(name.as_str()).map_or(0, BTreeSet::len) as u64;
            if let Some(total) = totals.get(name.as_str()) {
                statistics.acked = total.acknowledged;
                statistics.lost = total.lost;
            }
            if statistics.sent + statistics.received > 0 {
                verdict.clients.insert(name.clone(), statistics);
            }
        }
        verdict.retries = duplicated.into_values().flatten().collect();
        verdict
    }

    fn ledger(&self) -> LedgerReport {
        let mut balances = BTreeMap::<(String, String), Balance>::new();
        for (at, writer, balance) in self.checkers.ledger.balances() {
            balances
                .entry((writer.process.to_string(), self.checkers.topic_of(at)))
                .or_default()
                .add(&balance);
        }

        // The logs of a deleted topic cannot show whether its records were lost before.
        for ((index, topic), all) in &self.ever_acknowledged {
            let producer = self.programs.journals[*index].name.clone();
            let balance = balances.entry((producer, topic.to_string())).or_default();
            let deleted = all.saturating_sub(balance.acknowledged);
            balance.acknowledged += deleted;
            ledger::add(balance, deleted, State::Unchecked(Unchecked::RealNodes));
        }

        let accounts =
            balances.into_iter().map(|((producer, topic), balance)| Account { producer, topic, balance });
        LedgerReport { accounts: accounts.collect(), ..LedgerReport::default() }
    }

    /// Lists every send and fetch for a film, after [`OutsideClients::judge`].
    pub fn operations(&self) -> Operations {
        self.programs.operations(&self.checkers)
    }

    /// Frees the records of the logs and journals, which only `judge` and `operations` read.
    pub fn forget_records(&mut self) {
        self.checkers.forget_contents();
        self.programs.log = Default::default();
        for journal in &mut self.programs.journals {
            journal.reads.forget_records();
            journal.output.attempts.iter_mut().for_each(|attempt| attempt.records = Vec::new());
        }
    }

    /// Judges a guarantee. The inputs from the offsets `ends` on need no result yet.
    pub fn judge_delivery(
        &self,
        delivery: &OutsideDelivery,
        logs: &Logs,
        clients: &ClientsVerdict,
        ends: &BTreeMap<i32, i64>,
    ) -> DeliveryVerdict {
        let OutsideDelivery { from, to, guarantee, ordered, only, .. } = delivery.clone();
        let ids = match self.input_ids(delivery, logs, clients) {
            Ok(ids) => ids,
            Err(problem) => return DeliveryVerdict { problem: Some(problem), ..DeliveryVerdict::default() },
        };
        let service = self.service(&from, &to);
        let name = service.iter().map(|client| display_name(client)).collect::<Vec<_>>();
        let name = if name.is_empty() { "the service".to_owned() } else { condense::list(name.iter(), "/") };
        let checked = Delivery {
            from: vec![Source::Topic(from.clone())],
            to: vec![Sink::Topic(to.clone())],
            guarantee,
            ordered,
            only,
            ..Delivery::default()
        };
        let mut programs =
            Programs::with_names(MessageNames::outside(ids), vec![(name, Some(checked.clone()))]);
        programs.journals[0].reads.forget_records();
        self.recorded.replay(&mut programs, |client| service.contains(&client).then_some(0), |_, _, _, _| {});
        super::repack(&mut programs.journals[0].input.fetched);
        for (partition, records) in logs.iter().filter(|(at, _)| *at.topic == *from || *at.topic == *to) {
            programs.log.insert(partition.clone(), Vec::with_capacity(records.count()));
            records.committed().for_each(|record| programs.on_final_record(partition, &record));
        }
        let placement = Placement::new(&programs.journals, &programs.log, &self.checkers);
        let case = programs.cases(&placement, &self.checkers).next().expect("the replay starts each journal");
        let ends = ends.iter().map(|(index, end)| (TopicPartition::new(&*from, *index), *end)).collect();
        let judgement = case.judge(&checked, Ending::Ongoing, &ends);
        let warnings = case.warnings(0).into_iter().chain(case.ambiguous_ids(delivery)).collect();
        let report = ProgramReport {
            starts: 1,
            delivery: Some(judgement.report(&checked)),
            warnings,
            libraries: case.journal.libraries().into_iter().cloned().collect(),
            ..ProgramReport::default()
        };
        DeliveryVerdict { findings: judgement.findings, problem: judgement.problem, report }
    }

    /// Returns the clients whose frames explain a delivery. A client that only reads `from` is one of them only if no
    /// writer of `to` reads it: it may be the test that checks its own input.
    fn service(&self, from: &str, to: &str) -> Vec<&'a Arc<str>> {
        let journals = &self.programs.journals;
        let reads = |index: &usize| journals[*index].reads.topics.contains(from);
        let writes =
            |index: &usize| journals[*index].output.attempts.iter().any(|at| *at.partition.topic == *to);
        let is_one_client = (0..journals.len()).any(|index| reads(&index) && writes(&index));
        let members = (0..journals.len()).filter(|index| writes(index) || !is_one_client && reads(index));
        members.map(|index| self.clients[index]).collect()
    }

    /// Collects the ids of all inputs, or describes an input that needs a result and has no id.
    fn input_ids(
        &self,
        delivery: &OutsideDelivery,
        logs: &Logs,
        clients: &ClientsVerdict,
    ) -> Result<InputIds, String> {
        let retries = clients.retries.clone();
        let mut ids = InputIds::new(delivery.id.clone(), delivery.result_id.clone(), retries);
        for (partition, records) in logs.iter().filter(|(at, _)| *at.topic == *delivery.from) {
            let first_new = self.checkers.observed_offsets(partition).start;
            for record in records.committed() {
                let WholeRecord { offset, value, .. } = &record;
                let is_selected = || delivery.only.as_ref().is_none_or(|only| only.matches(value));
                if !ids.add(&record) && *offset >= first_new && !value.is_empty() && is_selected() {
                    return Err(format!(
                        "the input \"{}\" at offset {offset} of {partition} has no id, so the delivery to {} was not checked. Correct \"id\", or leave such inputs out with \"only\"",
                        excerpt(value),
                        delivery.to
                    ));
                }
            }
        }
        // An input that was aborted, lost or deleted may have a result too.
        self.recorded.for_each_sent(&delivery.from, .., |record| _ = ids.add(record));
        let recreated =
            |topic: &str| self.recorded.deleted.get(topic).copied().flatten().unwrap_or(SimTime::ZERO);
        let period = recreated(&delivery.from)..recreated(&delivery.to);
        self.recorded.for_each_sent(&delivery.to, period, |record| ids.add_deleted_result(record));
        ids.repack();
        Ok(ids)
    }
}

impl Case<'_> {
    /// Warns of ids that may tie a result to the wrong input.
    fn ambiguous_ids(&self, delivery: &OutsideDelivery) -> Option<ProgramWarning> {
        let mut results = self.log.records(&delivery.to).filter(|_| delivery.result_id.is_none());
        let several = results.find_map(|(partition, offset, record)| {
            let [one, other, ..] = record.names()[..] else { return None };
            let (one, other) = (self.names.format(one), self.names.format(other));
            Some(format!(
                "The result at offset {offset} of {partition} contains both {one} and {other}, and counts for both. If that is chance, name the \"result_id\"."
            ))
        });
        let (mut seen, inputs) =
            (BTreeSet::new(), self.log.records(&delivery.from).filter(|_| delivery.id.is_some()));
        let mut ids =
            inputs.flat_map(|(.., record)| record.identity().iter().map(|id| (*id, record.fingerprint)));
        let shared = ids.find(|(id, content)| {
            seen.insert((*id, *content)) && seen.range((*id, 0)..=(*id, u64::MAX)).count() > 1
        });
        let shared = shared.map(|(id, _)| {
            format!(
                "Different records in {} have the id {}, and one result counts for all of them.",
                delivery.from,
                self.names.format(id)
            )
        });
        several.or(shared).map(|text| ProgramWarning { name: "ambiguous-id", text })
    }
}
