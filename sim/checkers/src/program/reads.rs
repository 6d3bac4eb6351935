//! The anomalies of the client history that concern what an offset holds: `inconsistent-offsets` and `G1a`.
//!
//! Acknowledgements, Fetch responses and the final read each state which record is at an offset. These statements must
//! agree, whatever a library or an application has done with them.

use std::collections::{BTreeMap, BTreeSet};

use wire::TopicPartition;

use super::case::{Case, ProgramFinding};
use super::journal::{Answer, Read, ReadRecord, Stamp};
use super::log::{Acknowledgement, acked_offset, sends_of};
use super::{AckedRecord, Sighting};
use crate::history::Message;
use crate::mistake::Mistake;
use crate::{Checker, ExemptionKind, Subject};

/// The number of offsets whose statements are in memory at one time.
const WINDOW: i64 = 1 << 14;

pub struct ReadAnomaly<'a> {
    pub finding: ProgramFinding,
    pub sighting: Sighting<'a>,
    /// The statement that turned out to be wrong.
    pub record: Acknowledgement,
    /// Whether a consumer has received that record.
    pub was_fetched: bool,
}

/// A response that placed a record at an offset.
#[derive(Clone, Copy)]
struct Statement<'a> {
    at: Stamp,
    who: &'a str,
    broker: i32,
    fingerprint: u64,
    create_time: Option<i64>,
    name: Option<Message>,
    /// The `acks` of a Produce request, or `None` for a Fetch.
    acks: Option<i16>,
}

impl<'a> Statement<'a> {
    /// A timestamp is `None` if the broker has replaced it.
    fn differs_from(&self, fingerprint: u64, create_time: Option<i64>) -> bool {
        self.fingerprint != fingerprint
            || self.create_time.zip(create_time).is_some_and(|(one, other)| one != other)
    }

    fn acknowledged(&self, offset: i64) -> Option<AckedRecord<'a>> {
        Some(AckedRecord { offset, writer: self.who, acks: self.acks?, acknowledged: self.at.time })
    }
}

/// A response with statements: that to the attempt with this index, or to a Fetch request.
#[derive(Clone, Copy)]
enum Response<'a> {
    Produce(usize),
    Fetch(&'a Read),
}

/// Reports the anomalies of all programs, at most one of each kind for an offset.
pub fn for_each_anomaly(cases: &[Case<'_>], report: &mut dyn FnMut(ReadAnomaly<'_>)) {
    let mut windows: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for case in cases {
        let produces = (0..case.journal.output.attempts.len()).map(Response::Produce);
        for response in produces.chain(case.journal.reads.all.iter().map(Response::Fetch)) {
            let statements = case.statements(response);
            let touched: BTreeSet<_> =
                statements.iter().map(|(at, offset, _)| (*at, offset / WINDOW)).collect();
            touched.into_iter().for_each(|window| windows.entry(window).or_default().push((case, response)));
        }
    }
    for ((_, window), responses) in windows {
        let statements = responses.iter().flat_map(|(case, response)| case.statements(*response));
        let mut statements: Vec<_> = statements.filter(|(_, offset, _)| offset / WINDOW == window).collect();
        statements.sort_by_key(|(_, offset, statement)| (*offset, statement.at));
        let by_offset = statements.chunk_by(|one, next| one.1 == next.1);
        by_offset.filter_map(|same| cases[0].inconsistent_offset(same)).for_each(&mut *report);
    }
    let mut reported = BTreeMap::<_, BTreeSet<_>>::new();
    for case in cases {
        for read in &case.journal.reads.all {
            let reported = reported.entry((&read.partition, read.read_committed)).or_default();
            let aborted = read.records.iter().filter_map(|record| case.aborted_read(read, record));
            aborted.filter(|anomaly| reported.insert(anomaly.record.offset)).for_each(&mut *report);
        }
    }
}

impl<'a> Case<'a> {
    fn statements(&self, response: Response<'a>) -> Vec<(&'a TopicPartition, i64, Statement<'a>)> {
        match response {
            Response::Produce(number) => {
                let acked = sends_of(self.index, self.journal, number).filter_map(|(id, attempt, sent)| {
                    let Answer::Acked { at, .. } = attempt.answer else { return None };
                    // The offset is that of another batch, and `lost-write` reports this one.
                    if self.appended_instead(id).is_some() {
                        return None;
                    }
                    let statement = Statement {
                        at,
                        who: self.who(attempt.act.run),
                        broker: attempt.broker,
                        fingerprint: sent.fingerprint,
                        create_time: sent.create_time.filter(|_| !attempt.may_have_earlier_time()),
                        name: None,
                        acks: Some(attempt.acks),
                    };
                    Some((&attempt.partition, acked_offset(id, attempt)?, statement))
                });
                acked.collect()
            }
            Response::Fetch(Read { exchange, partition, records, .. }) => {
                let (at, who, broker) =
                    (exchange.answered.at, self.who(exchange.answered.run), exchange.broker);
                let fetched =
                    records.iter().map(|&ReadRecord { offset, fingerprint, create_time, name, .. }| {
                        let statement =
                            Statement { at, who, broker, fingerprint, create_time, name, acks: None };
                        (partition, offset, statement)
                    });
                fetched.collect()
            }
        }
    }

    /// Compares the statements about one offset, in the order of their times, with each other and with the log.
    fn inconsistent_offset(&self, same: &[(&TopicPartition, i64, Statement<'a>)]) -> Option<ReadAnomaly<'a>> {
        let (partition, offset, _) = same[0];
        let statements = same.iter().map(|(.., statement)| statement);
        // The log has the last word. A leader that was replaced may respond later than its successor.
        let (last, logged) = (statements.clone().next_back()?, self.log.get(partition, offset));
        let (fingerprint, create_time) = logged.map_or((last.fingerprint, last.create_time), |record| {
            (record.fingerprint, record.create_time())
        });
        let wrong = statements.filter(|statement| statement.differs_from(fingerprint, create_time));
        let fetched = wrong.clone().find(|statement| statement.acks.is_none());
        let first = fetched.or(wrong.clone().next())?;
        let later = match logged {
            Some(_) => "The log has another record there now.".to_owned(),
            None => format!(
                "At {}, broker-{} named another record there to {}.",
                self.time(last.at),
                last.broker,
                last.who
            ),
        };
        let record =
            Acknowledgement { partition: partition.clone(), offset, broker: first.broker, at: first.at.time };
        let (who, broker, at) = (first.who, first.broker, self.time(first.at));
        let noun = first.name.map_or_else(|| "a record".to_owned(), |name| self.names.format(name));
        let earlier = match fetched {
            Some(_) => format!("{who} fetched {noun} there from broker-{broker} at {at}."),
            None => format!("broker-{broker} acknowledged a record of {who} there at {at}."),
        };
        // Where the log has no record, either statement can be the wrong one.
        let rival = if logged.is_some() { first } else { last };
        let sighting =
            Sighting::ReusedOffset { offset, records: [first, rival].map(|it| it.acknowledged(offset)) };
        let facts = format!("{earlier} {later}{}", self.cluster.cause_of_loss(&record));
        let headline = format!("Offset {offset} of {partition} held two records.");
        let explanation = Mistake::Cluster.because(facts);
        let finding = explanation.finding(Checker::InconsistentOffsets, subject(partition), &headline);
        Some(ReadAnomaly { finding, sighting, record, was_fetched: fetched.is_some() })
    }

    /// Reports a fetched record that is within the final read, and is not among the committed records.
    fn aborted_read(&self, read: &Read, record: &ReadRecord) -> Option<ReadAnomaly<'a>> {
        let (partition, offset, Read { exchange, .. }) = (&read.partition, record.offset, read);
        if !record.is_transactional || self.log.get(partition, offset).is_some() {
            return None;
        }
        let is_read =
            self.cluster.final_read(partition).is_some_and(|read| (read.start..read.end).contains(&offset));
        let (broker, at) = (exchange.broker, exchange.answered.at);
        let fetched = Acknowledgement { partition: partition.clone(), offset, broker, at: at.time };
        if !is_read || self.cluster.may_compact(&partition.topic) || self.cluster.was_dropped(&fetched) {
            return None;
        }
        let who = self.who(exchange.answered.run);
        let (level, exemption) = if read.read_committed {
            ("read_committed", None)
        } else {
            let evidence = format!("{who} has isolation.level=read_uncommitted.");
            ("read_uncommitted", Some(ExemptionKind::ReadsUncommitted.because(evidence)))
        };
        let headline =
            format!("The transaction of the record at offset {offset} of {partition} was aborted.");
        let facts = format!(
            "{who} fetched it from broker-{broker} at {}, with isolation.level={level}.",
            self.time(at)
        );
        let mistake = if read.read_committed { Mistake::Cluster } else { Mistake::ReadUncommitted };
        let explanation = mistake.because(facts).allowed_by(exemption);
        let finding = explanation.finding(Checker::AbortedRead, subject(partition), &headline);
        Some(ReadAnomaly {
            finding,
            sighting: Sighting::AbortedRead { offset },
            record: fetched,
            was_fetched: true,
        })
    }
}

pub fn subject(partition: &TopicPartition) -> Subject {
    Subject::Partition(partition.topic.to_string(), partition.partition)
}
