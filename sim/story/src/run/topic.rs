//! The messages of each topic: which wait, fail or are lost, their keys, and the brokers from which they are read.

use std::collections::{BTreeMap, BTreeSet};

use history::film::Fate;
use history::film::format::{Document, Fact, FilmError, Kind};

use super::{Partition, Run, Violation};
use crate::curve::{Count, Curve, Episodes};
use crate::spans::{self, Micros, Span};

#[derive(Clone, Copy, Debug)]
pub struct Message {
    /// An index into the run's processes.
    pub producer: usize,
    /// Its number among the messages of its producer.
    pub number: i64,
    pub partition: Option<usize>,
    pub offset: Option<i64>,
    pub made: Micros,
    pub answered: Option<Micros>,
    /// The time of the answer, or else that at which the producer ended.
    pub settled: Option<Micros>,
    pub fate: Fate,
    pub key: Option<i64>,
    /// The time from which the leader lacks it, if it is lost.
    pub lost: Option<Micros>,
}

impl Message {
    pub fn acknowledged(&self) -> Option<Micros> {
        let succeeded = matches!(self.fate, Fate::Acknowledged | Fate::Lost | Fate::Committed);
        self.answered.filter(|_| succeeded || self.fate == Fate::Aborted && self.offset.is_some())
    }

    /// Returns the time at which the send failed.
    pub fn failed(&self) -> Option<Micros> {
        self.answered.filter(|_| self.acknowledged().is_none())
    }
}

#[derive(Clone, Debug, Default)]
pub struct Topic {
    pub name: String,
    /// Indexes into the run's partitions.
    pub partitions: Vec<usize>,
    /// The processes that wrote to it, and their messages.
    pub producers: Vec<String>,
    pub messages: Vec<Message>,
    pub waiting: Count,
    pub acknowledged: Count,
    /// Sends that have failed for certain, and those that may have been written all the same.
    pub failed: Count,
    pub indefinite: Count,
    /// The intervals from a failure to the first acknowledgement after the last one.
    pub failing: Episodes,
    pub resent: Count,
    /// The producers' errors: time, process and Kafka's name.
    pub errors: Vec<(Micros, String, String)>,
    /// For each producer, the intervals from a failed authentication to the next acknowledgement.
    pub failed_logins: Vec<(String, Episodes)>,
    /// An upper bound of the latency, if simulated producers wrote all its messages, and all were acknowledged.
    pub longest_wait: Option<Micros>,
    /// The key of more than half of the messages, and the number of its messages.
    pub hot_key: Option<(i64, Count)>,
    /// True if simulated producers wrote all its messages, and none has a key.
    pub is_keyless: bool,
    /// In order of time.
    pub key_moves: Vec<KeyMove>,
}

/// The first message of a key in a partition, after messages of that key in another.
#[derive(Clone, Copy, Debug)]
pub struct KeyMove {
    pub at: Micros,
    pub key: i64,
    pub from: usize,
    pub to: usize,
}

/// Failures that are further apart belong to different episodes.
const FAILURE_GAP: Micros = 2_000_000;
/// The `outcome` in a film of an error that concerns no message. A healthy producer gets such errors when it starts.
const FAILED_REQUEST: i64 = 2;

impl Run {
    pub(super) fn read_topics(&mut self, document: &Document) -> Result<(), FilmError> {
        let mut topics: Vec<Topic> = Vec::new();
        for partition in &mut self.partitions {
            partition.topic =
                topics.iter().position(|topic| topic.name == partition.topic_name).unwrap_or_else(|| {
                    topics.push(Topic { name: partition.topic_name.clone(), ..Topic::default() });
                    topics.len() - 1
                });
            topics[partition.topic].partitions.push(partition.index);
        }
        let messages = self.read_messages(document)?;
        self.loss_times =
            messages.iter().filter_map(|it| Some(((it.producer, it.number), it.lost?))).collect();
        for own in messages.chunk_by(|one, next| one.producer == next.producer) {
            // A message that was never sent has no partition. It belongs to the topic of the one before it.
            let topic_of = |message: &Message| Some(self.partitions[message.partition?].topic);
            let name = &self.processes[own[0].producer].name;
            let declared = self.clients.iter().find(|client| client.processes.contains(name));
            let declared = || {
                topics.iter().position(|topic| declared.and_then(|it| it.topics.last()) == Some(&topic.name))
            };
            let Some(mut current) = own.iter().find_map(topic_of).or_else(declared) else { continue };
            for message in own {
                current = topic_of(message).unwrap_or(current);
                let topic = &mut topics[current];
                if topic.messages.last().is_none_or(|last| last.producer != message.producer) {
                    topic.producers.push(name.clone());
                }
                topic.messages.push(*message);
            }
        }
        let mut errors = document.rows(&document.errors, ["at", "process", "error", "outcome"])?;
        errors.retain(|[.., outcome]| *outcome != FAILED_REQUEST);
        let resends = document.rows(&document.resends, ["at", "process", "count"])?;
        for topic in &mut topics {
            self.count_messages(topic);
            self.find_key_moves(topic);
            let is_simulated =
                |name| self.clients.iter().any(|it| it.kind == "producer" && it.processes.contains(name));
            let are_simulated = topic.producers.iter().all(is_simulated);
            topic.longest_wait = longest_wait(&topic.messages).filter(|_| are_simulated);
            topic.failed_logins = self.failed_logins(topic);
            topic.is_keyless = document.messages.get("key").is_some()
                && are_simulated
                && topic.messages.iter().all(|message| message.key.is_none());
            let name = |process: i64| &self.processes[process as usize].name;
            let own = errors.iter().filter(|[_, process, ..]| topic.producers.contains(name(*process)));
            let own = own.filter_map(|[at, process, error, _]| {
                Some((*at, name(*process).clone(), document.texts.get(*error as usize)?.clone()))
            });
            topic.errors = own.collect();
            let own = resends.iter().filter(|[_, process, _]| topic.producers.contains(name(*process)));
            let resent = Curve::sum(own.map(|[at, _, count]| (*at, *count)));
            topic.resent = self.add(resent);
        }
        self.topics = topics;
        self.read_sources(document)
    }

    fn failed_logins(&self, topic: &Topic) -> Vec<(String, Episodes)> {
        if topic.messages.is_empty() {
            return Vec::new();
        }
        let failures: Vec<&Fact> =
            self.facts.iter().filter(|fact| matches!(fact.kind, Kind::LoginFailed)).collect();
        let of_producer = |messages: &[Message]| {
            let name = &self.processes[messages[0].producer].name;
            let own = failures.iter().filter(|fact| fact.who == *name);
            let mut changes: Vec<(Micros, i64)> = own.map(|fact| (fact.at, 1)).collect();
            changes.first()?;
            changes.extend(messages.iter().filter_map(Message::acknowledged).map(|at| (at, 0)));
            changes.sort_unstable();
            Some((name.clone(), Curve::of_values(changes).positive()))
        };
        topic.messages.chunk_by(|one, next| one.producer == next.producer).filter_map(of_producer).collect()
    }

    fn read_messages(&self, document: &Document) -> Result<Vec<Message>, FilmError> {
        const FATES: [Fate; 7] = [
            Fate::Open,
            Fate::Acknowledged,
            Fate::Failed,
            Fate::Indefinite,
            Fate::Lost,
            Fate::Committed,
            Fate::Aborted,
        ];
        let table = &document.messages;
        let keys = document.rows(Some(table).filter(|table| table.get("key").is_some()), ["key"])?;
        let columns = ["process", "number", "partition", "offset", "made", "answered", "fate"];
        let rows = document.rows(table, columns)?;
        let known = |value: i64| (value >= 0).then_some(value);
        let messages = rows.into_iter().enumerate().map(
            |(index, [process, number, partition, offset, made, answered, fate])| {
                let mut message = Message {
                    producer: process as usize,
                    number,
                    partition: known(partition).map(|index| index as usize),
                    offset: known(offset),
                    made,
                    answered: known(answered),
                    settled: known(answered).or_else(|| self.processes[process as usize].next_exit(made)),
                    fate: FATES.get(fate as usize).copied().unwrap_or_default(),
                    key: keys.get(index).and_then(|[key]| known(*key)),
                    lost: None,
                };
                if message.fate == Fate::Lost {
                    let time =
                        |index| self.loss_time(&self.partitions[index], message.offset, answered.max(0));
                    message.lost = Some(message.partition.map_or(self.end, time));
                }
                message
            },
        );
        Ok(messages.collect())
    }

    /// Returns the time at which the last copy of a lost record goes, or at which a broker begins to lead without it,
    /// whichever comes first. If the film shows neither, returns the time at which the loss was found.
    pub(super) fn loss_time(
        &self,
        partition: &Partition,
        offset: Option<i64>,
        acknowledged: Micros,
    ) -> Micros {
        let led_without = offset.and_then(|offset| self.led_without(partition, offset, acknowledged));
        let last_copy_gone = offset.and_then(|offset| partition.last_copy_gone(offset, acknowledged));

        led_without.into_iter().chain(last_copy_gone).min().unwrap_or_else(|| {
            self.lost_writes(partition).next().map_or(self.end, |found| found.at.max(acknowledged))
        })
    }

    /// Returns the first time from `acknowledged` on at which a broker begins to lead without the record at `offset`.
    ///
    /// A leader that is down for its whole term does not count, because no follower truncates its log to match:
    ///
    /// 1. Brokers 1 and 2 lose power, and with it the record.
    /// 2. The controller fences broker 1 first, and elects broker 2.
    /// 3. Broker 3 is elected next, and still has the record.
    fn led_without(&self, partition: &Partition, offset: i64, acknowledged: Micros) -> Option<Micros> {
        let leaders: Vec<(Micros, Option<i32>)> =
            partition.history.iter().map(|span| (span.from, span.value.leader)).collect();
        let terms = spans::spans(&leaders, self.end);

        terms.into_iter().filter(|term| term.to > acknowledged).find_map(|term| {
            let leader = term.value?;
            let since = term.from.max(acknowledged);
            let log = partition.logs.get(&leader).filter(|log| !log.end.points().is_empty())?;

            let status = &self.broker(&partition.cluster, leader).status;
            let is_up =
                status.iter().any(|span| !span.value.is_down() && span.from < term.to && since < span.to);
            (is_up && log.end.at(since) <= offset).then_some(since)
        })
    }

    pub(crate) fn lost_writes(&self, partition: &Partition) -> impl Iterator<Item = &Violation> {
        self.violations.iter().filter(|found| found.name == "lost-write" && found.subject == partition.name)
    }

    fn count_messages(&mut self, topic: &mut Topic) {
        let all = || topic.messages.iter();
        let total = |times: &mut dyn Iterator<Item = Micros>| Curve::between(times, []);
        let failures = |fate: Fate| total(&mut all().filter(|m| m.fate == fate).filter_map(Message::failed));
        let acknowledged = total(&mut all().filter_map(Message::acknowledged));
        let (failed, indefinite) = (failures(Fate::Failed), failures(Fate::Indefinite));
        let failing = failing(failed.times().chain(indefinite.times()).collect(), &acknowledged);
        let waiting = Curve::between(all().map(|m| m.made), all().filter_map(|m| m.settled));

        let mut by_partition: BTreeMap<usize, Vec<(Micros, &Message)>> = BTreeMap::new();
        let mut by_key: BTreeMap<i64, Vec<Micros>> = BTreeMap::new();
        for message in all() {
            let Some((partition, at)) = message.partition.zip(message.acknowledged()) else { continue };
            by_partition.entry(partition).or_default().push((at, message));
            if let Some(key) = message.key {
                by_key.entry(key).or_default().push(at);
            }
        }
        for (index, mut own) in by_partition {
            own.sort_by_key(|(at, _)| *at);
            let mut seen = BTreeSet::new();
            let keys = own.iter().filter_map(|(at, message)| Some((*at, message.key?)));
            self.partitions[index].keys = keys.filter(|(_, key)| seen.insert(*key)).collect();
            self.partitions[index].acknowledged = self.add(total(&mut own.iter().map(|(at, _)| *at)));
            self.partitions[index].lost =
                self.add(total(&mut own.iter().filter_map(|(_, message)| message.lost)));
        }
        let is_hot = |times: &[Micros]| by_key.len() > 2 && 2 * times.len() as i64 > acknowledged.last().1;
        let hot = by_key.iter().find(|(_, times)| is_hot(times));
        topic.hot_key = hot.map(|(key, times)| (*key, self.add(total(&mut times.iter().copied()))));
        (topic.waiting, topic.acknowledged) = (self.add(waiting), self.add(acknowledged));
        (topic.failed, topic.indefinite, topic.failing) = (self.add(failed), self.add(indefinite), failing);
    }

    fn find_key_moves(&self, topic: &mut Topic) {
        let firsts = topic
            .partitions
            .iter()
            .flat_map(|to| self.partitions[*to].keys.iter().map(|(at, key)| (*at, *key, *to)));
        let mut firsts: Vec<_> = firsts.collect();
        firsts.sort_unstable();
        let mut homes = BTreeMap::new();
        let moves = firsts
            .into_iter()
            .filter_map(|(at, key, to)| Some(KeyMove { at, key, from: homes.insert(key, to)?, to }));
        topic.key_moves = moves.collect();
    }

    /// Finds the brokers from which consumers read. Only with racks can that be a follower.
    fn read_sources(&mut self, document: &Document) -> Result<(), FilmError> {
        const FETCH: i64 = 1;
        if self.nodes.iter().all(|node| node.rack.is_none()) {
            return Ok(());
        }
        let ids = self.node_ids();
        let reads = document.rows(&document.reads, ["at", "process", "partition"])?;
        let frames = document.rows(&document.frames, ["sent", "taken", "from", "to", "api", "answer"])?;
        for (index, process) in self.processes.iter().enumerate() {
            let own: Vec<_> = reads.iter().filter(|[_, reader, _]| *reader == index as i64).collect();
            // A response to a consumer of several partitions cannot be attributed to one of them.
            let Some([_, _, partition]) =
                own.first().filter(|first| own.iter().all(|read| read[2] == first[2]))
            else {
                continue;
            };
            let responses = frames.iter().filter(|[_, taken, _, to, api, answer]| {
                *taken >= 0 && *to == index as i64 && *api == FETCH && *answer == 1
            });
            let mut responses: Vec<_> =
                responses.map(|[sent, taken, from, ..]| (sent + taken, *from)).collect();
            responses.sort_unstable();
            let source = |at: Micros| {
                let (_, from) = responses[..responses.partition_point(|(taken, _)| *taken <= at)].last()?;
                ids[*from as usize]
            };
            let changes: Vec<_> =
                [(0, None)].into_iter().chain(own.iter().map(|[at, ..]| (*at, source(*at)))).collect();
            if let Some(partition) = self.partitions.get_mut(*partition as usize) {
                partition.sources.push((process.name.clone(), spans::spans(&changes, self.end)));
            }
        }
        Ok(())
    }
}

fn longest_wait(messages: &[Message]) -> Option<Micros> {
    const STEP: Micros = 100_000;
    let mut waits = messages.iter().map(|message| Some(message.acknowledged()? - message.made));
    let longest = waits.try_fold(0, |longest: Micros, wait| Some(longest.max(wait?)))?;
    (!messages.is_empty()).then_some((longest / STEP + 1) * STEP)
}

fn failing(mut failures: Vec<Micros>, acknowledged: &Curve) -> Episodes {
    failures.sort_unstable();
    let points = acknowledged.points();
    let mut episodes: Vec<Span<()>> = Vec::new();
    for at in failures {
        let next = points.get(points.partition_point(|(time, _)| *time <= at));
        let to = next.map_or(Micros::MAX, |(time, _)| *time);
        match episodes.last_mut() {
            Some(last) if at < last.to.saturating_add(FAILURE_GAP) => last.to = to,
            _ => episodes.push(Span { from: at, to, value: () }),
        }
    }
    Episodes(episodes)
}
