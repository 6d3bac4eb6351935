//! The step `expect`, and what only a reader can tell.

use broker_core::event::PartitionState;
use client::{ClientEvent, TopicPartition};
use reports::{StepReport, Tone};
use sim::runner::evaluate;
use sim::runner::expectation::{expectation_text, not_met};
use sim::runner::play::{Player, Stop};
use sim::runner::{build, narrator};
use sim::scenario::{Expect, ExpectField, Step, Subject};
use sim::world::{Happened, Make, ProcId, What};
use wire::sorted::{SortedMap, SortedSet};

use crate::look::Look;
use crate::nodes::State;
use crate::play::Live;
use crate::survey::{Facts, Wanted};

/// What is to hold at once has so much time, in nanoseconds: real clocks do not stand still while one looks.
const AT_ONCE: u64 = 1_000_000_000;
/// A reader may take so long for an expectation.
const READ: u64 = 20_000_000_000;

/// The offsets of records by partition, as a reader found them.
pub(crate) type Content = SortedMap<TopicPartition, Vec<i64>>;

impl Live {
    pub(crate) fn expect(
        &mut self,
        step: &Step,
        expect: &Expect,
        report: &mut StepReport,
    ) -> Result<(), Stop> {
        let (asked, begun) = (expectation_text(expect), self.hear());
        // What a reference stands for is settled when the step begins.
        let settled = self.player.settled(|who| self.names_of(who), expect);
        let expect = settled.map_err(Stop::Expectation)?;
        let mut found = Err(String::new());
        let within = expect.within.map_or(AT_ONCE, |within| within.0);
        let held = self.watch(within, |live| {
            found = live.holds(&expect);
            found.is_ok()
        })?;
        let waited = self.now.since(begun).0 as f64 / 1e9;
        let held = match (held, expect.holds_for) {
            (true, Some(span)) => !self.watch(span.0, |live| {
                found = live.holds(&expect);
                found.is_err()
            })?,
            (held, _) => held,
        };
        report.detail = match &found {
            Ok(text) | Err(text) => text.clone(),
        };
        if held {
            let seen = asked.trim_start_matches("expect ");
            self.tell_step(step, format!("as expected after {waited:.1} s: {seen}"));
            return Ok(());
        }
        let within = expect.within.map_or(String::new(), |within| format!(" within {within}"));
        Err(Stop::Expectation(not_met(&expect, &within, &found.err().unwrap_or_default())))
    }

    /// Whether an expectation holds now; `Ok` and `Err` carry what was found.
    pub(crate) fn holds(&mut self, expect: &Expect) -> Result<String, String> {
        let wanted = match &expect.on {
            Subject::Client(_) | Subject::Violation(_) => None,
            Subject::Group(name) => Some((expect.has(ExpectField::Lag), vec![name.clone()])),
            _ => Some((expect.has(ExpectField::HighWatermark), Vec::new())),
        };
        if let Some((ends, groups)) = wanted {
            let ends = ends.then(|| self.alive());
            self.survey(&Wanted { ends, groups, quorum: matches!(expect.on, Subject::Quorum) });
        }
        if !expect.any(ExpectField::needs_logs) && !matches!(expect.on, Subject::Violation(_)) {
            let look = Look { live: self, player: &self.player, content: &Content::new() };
            return evaluate::holds(expect, &look);
        }
        let (player, content) = self.judged()?;
        evaluate::holds(expect, &Look { live: self, player: &player, content: &content })
    }

    /// The ids of the nodes that run.
    pub(crate) fn alive(&self) -> SortedSet<i32> {
        let nodes = self.scenario.cluster.nodes.iter();
        nodes.filter(|node| self.nodes.state(&node.name) == State::Up).map(|node| node.id).collect()
    }

    /// What would be known if the run ended here and everything were read.
    fn judged(&mut self) -> Result<(Player, Content), String> {
        let interrupted = |_| "the run was ended".to_owned();
        let mut topics: SortedSet<String> = self.player.topics_written().into_iter().collect();
        topics.extend(self.scenario.topics.iter().map(|topic| topic.name.clone()));
        let topics: Vec<String> = topics.into_iter().collect();
        let (proc, told, _) = self.read(&topics, READ).map_err(interrupted)?;
        let mut player = self.player.clone();
        let content = take_read(&mut player, proc, &told);
        let cast = &self.cast;
        player.observer.judge.leave_out_on_the_way(|name| cast.runs(name));
        player.observer.judge(self.now);
        Ok((player, content))
    }

    /// Reads topics to their end: what the reader told, and whether it has everything that anybody leads.
    pub(crate) fn read(
        &mut self,
        topics: &[String],
        within: u64,
    ) -> Result<(ProcId, Vec<Happened>, bool), Stop> {
        self.commands += 1;
        let name = format!("reader-{}", self.commands);
        let spec = build::reader(&self.scenario, topics);
        let Make::Client(maker) = &spec.make else { unreachable!("a reader is a client") };
        let proc = self.cast.proc(&name);
        self.apart = Some((proc, Vec::new()));
        self.launch(&name, &spec.host, maker)?;
        let read = self.watch(within, |live| !live.cast.runs(&name) || live.has_read_what_is_led(topics));
        if let Ok(outside) = self.cast.outside(&name) {
            outside.kill();
        }
        self.hear();
        let (_, told) = self.apart.take().expect("put there above");
        Ok((proc, told, read?))
    }

    /// Whether some partitions have no leader, and the reader has come to the end of all others. If all have one, it ends
    /// by itself.
    fn has_read_what_is_led(&self, topics: &[String]) -> bool {
        let told = self.apart.iter().flat_map(|(_, told)| told);
        let ended: SortedSet<(String, i32)> = told
            .filter_map(|happened| match &happened.what {
                What::Client(ClientEvent::EndReached { partition, .. }) => {
                    Some((partition.topic.to_string(), partition.partition))
                }
                _ => None,
            })
            .collect();
        let alive = self.alive();
        let partitions =
            self.player.observer.cluster.partitions.iter().filter(|((t, _), _)| topics.contains(t));
        let (led, lost): (Vec<_>, Vec<_>) = partitions.partition(|(_, state)| alive.contains(&state.leader));
        !lost.is_empty() && !led.is_empty() && led.iter().all(|(at, _)| ended.contains(*at))
    }

    /// What the cluster said of its partitions: for promises, for the timeline, and for expectations.
    pub(crate) fn note(&mut self, facts: &Facts) {
        let Some(found) = &facts.partitions else { return };
        let (now, observer) = (self.now, &mut self.player.observer);
        observer.cluster.partitions.retain(|at, _| found.contains_key(at));
        for (at, after) in found {
            let before = observer.cluster.partitions.get(at);
            let is_old =
                |before: &PartitionState| before == after || before.leader_epoch > after.leader_epoch;
            if before.is_some_and(is_old) {
                continue;
            }
            let partition = TopicPartition::new(at.0.as_str(), at.1);
            observer.judge.changed(now, &partition, before, after);
            let line =
                before.and_then(|before| narrator::partition_seen(&partition.to_string(), before, after));
            if let Some((text, tone)) = line.filter(|_| !self.nodes.speak() && !at.0.starts_with("__")) {
                observer.tell(now, "cluster", text, tone);
            }
            observer.cluster.partition_changes += 1;
            observer.cluster.partitions.insert(at.clone(), after.clone());
        }
        if let Some(brokers) = facts.brokers.as_ref().filter(|_| !self.nodes.speak()) {
            for gone in self.facts.brokers.iter().flatten().filter(|id| !brokers.contains(id)) {
                observer.tell(now, "cluster", format!("broker-{gone} fenced"), Tone::Bad);
            }
        }
    }
}

/// What a reader told is what somebody knows who has read everything.
pub(crate) fn take_read(player: &mut Player, proc: ProcId, told: &[Happened]) -> Content {
    player.observer.reader(proc);
    let mut content = Content::new();
    for happened in told {
        player.observer.hear_outside(happened);
        if let What::Client(ClientEvent::Polled(polled)) = &happened.what {
            let offsets = content.entry(polled.partition.clone()).or_default();
            offsets.extend(polled.records.iter().map(|record| record.offset));
        }
        if let What::Client(ClientEvent::EndReached { partition, .. }) = &happened.what {
            content.entry(partition.clone()).or_default();
        }
    }
    content
}
