//! The end of a run: clients stop, consumers catch up, a reader reads everything, the history is judged.

use client::TopicPartition;
use sim::runner::evaluate;
use sim::runner::expectation::not_met;
use sim::runner::play::Stop;
use sim::scenario::{Client, ClientKind};
use wire::sorted::SortedMap;

use crate::expect::{Content, take_read};
use crate::look::Look;
use crate::nodes::State;
use crate::play::Live;
use crate::survey::Wanted;

/// Consumers to which nothing has come for so long, in nanoseconds, have what they can get: behind the last record of a
/// transaction is its marker, which nobody gets.
const QUIET: u64 = 3_000_000_000;

impl Live {
    /// Everything after the last step.
    pub(crate) fn finish(&mut self) -> Result<(), Stop> {
        self.stop_clients(false)?;
        if self.scenario.finally.restore {
            self.restore().map_err(Stop::Liveness)?;
        }
        self.catch_up()?;
        self.player.silent = self.silent_consumers();
        self.stop_clients(true)?;
        let content = self.read_everything()?;
        self.player.observer.judge(self.now);
        self.final_expectations(&content)?;
        let silent = self.player.silent_clients();
        self.player.silent.extend(silent);
        Ok(())
    }

    /// Stops those who read, or those who write and change something: as long as they do, nothing comes to rest.
    fn stop_clients(&mut self, readers: bool) -> Result<(), Stop> {
        let mut names = Vec::new();
        for client in &self.scenario.clients {
            let reads = matches!(client.kind, ClientKind::Consumer { .. });
            names.extend(client.processes().into_iter().filter(|_| reads == readers));
        }
        names.retain(|name| self.cast.runs(name));
        for name in &names {
            // A paused process cannot hear SIGTERM: it is let go on first.
            self.cast.outside(name).map(|outside| outside.pause(false)).ok();
        }
        self.stop(&names, true)
    }

    /// Starts what is down, heals what is broken.
    fn restore(&mut self) -> Result<(), String> {
        self.nodes.network().set_all(|fault| *fault = Default::default());
        for node in &self.scenario.clone().cluster.nodes {
            match self.nodes.state(&node.name) {
                State::Up => {}
                State::Paused => self.nodes.resume(&node.name)?,
                State::Down | State::Halted(_) | State::Crashed(_) => self.start(&node.name)?,
            }
        }
        Ok(())
    }

    /// Consumers go on until they have everything that their leaders have committed, or nothing more comes.
    fn catch_up(&mut self) -> Result<(), Stop> {
        let consumes = |client: &&Client| matches!(client.kind, ClientKind::Consumer { .. });
        let consumers: Vec<String> =
            self.scenario.clients.iter().filter(consumes).map(|client| client.name.clone()).collect();
        if consumers.is_empty() {
            return Ok(());
        }
        let received = |live: &Live| -> u64 {
            consumers.iter().filter_map(|name| live.player.observer.stats(name)).map(|s| s.received).sum()
        };
        let mut last = (received(self), self.hear());
        let groups = self.groups();
        self.watch(self.scenario.finally.within.0, |live| {
            let now = received(live);
            if now != last.0 {
                last = (now, live.now);
            }
            let is_quiet = live.now.since(last.1).0 >= QUIET;
            // A group that shares its partitions out anew reads nothing meanwhile.
            is_quiet && groups.iter().all(|group| live.is_at_rest(group))
        })?;
        Ok(())
    }

    fn groups(&self) -> Vec<String> {
        let of = |client: &Client| match &client.kind {
            ClientKind::Consumer { group, topics, .. } if !topics.is_empty() => group.clone(),
            _ => None,
        };
        self.scenario.clients.iter().filter_map(of).collect()
    }

    fn is_at_rest(&mut self, group: &str) -> bool {
        self.survey(&Wanted { groups: vec![group.to_owned()], ..Wanted::default() });
        // Nobody can wait for what nobody can tell.
        let facts = self.facts.groups.get(group).and_then(|group| group.as_ref().ok());
        facts.is_none_or(|facts| matches!(facts.group.state.as_str(), "Stable" | "Empty" | "Dead"))
    }

    /// Consumers that got nothing, although there is something for them.
    fn silent_consumers(&mut self) -> Vec<String> {
        self.survey(&Wanted { ends: Some(self.alive()), ..Wanted::default() });
        let ends: &SortedMap<TopicPartition, (i64, i64)> = &self.facts.ends;
        let (cast, facts) = (&self.cast, ends.iter().filter(|(_, (start, end))| end > start));
        self.player.silent_consumers_by(|client| {
            let ClientKind::Consumer { topics, partitions, .. } = &client.kind else { return None };
            let reads = |at: &TopicPartition| {
                topics.iter().any(|topic| **topic == *at.topic)
                    || partitions.iter().any(|(t, p)| **t == *at.topic && *p == at.partition)
            };
            let runs = client.processes().iter().any(|name| cast.runs(name));
            let (at, (_, end)) = facts.clone().find(|(at, _)| runs && reads(at))?;
            Some(format!("it has read nothing of {at}, which ends at {end}"))
        })
    }

    fn read_everything(&mut self) -> Result<Content, Stop> {
        let topics = self.player.topics_written();
        if topics.is_empty() {
            return Ok(Content::new());
        }
        let within = self.scenario.finally.within;
        let (proc, told, read) = self.read(&topics, within.0)?;
        let content = take_read(&mut self.player, proc, &told);
        if !read {
            let topics = reports::condense::list(topics.iter(), ", ");
            return Err(Stop::Liveness(format!("{topics} could not be read to the end within {within}")));
        }
        Ok(content)
    }

    fn final_expectations(&mut self, content: &Content) -> Result<(), Stop> {
        for expect in &self.scenario.clone().finally.expect {
            // What was read was read to the end; the rest is asked now.
            let groups = self.all_groups();
            self.survey(&Wanted { ends: Some(self.alive()), groups, quorum: true });
            let look = Look { live: self, player: &self.player, content };
            if let Err(found) = evaluate::holds(expect, &look) {
                return Err(Stop::Expectation(format!("finally: {}", not_met(expect, "", &found))));
            }
        }
        Ok(())
    }

    /// All groups of the scenario's clients.
    pub(crate) fn all_groups(&self) -> Vec<String> {
        let of = |client: &Client| match &client.kind {
            ClientKind::Consumer { group, .. } => group.clone(),
            ClientKind::Transactional { group, .. } => Some(group.clone()),
            _ => None,
        };
        self.scenario.clients.iter().filter_map(of).collect()
    }
}
