//! What expectations may look at in the real world.

use broker_core::event::PartitionState;
use client::TopicPartition;
use sim::runner::evaluate::{GroupState, QuorumView, View};
use sim::runner::play::Player;
use sim::runner::stats::ClientStats;
use sim::scenario::Who;
use wire::sorted::SortedSet;

use crate::expect::Content;
use crate::nodes::State;
use crate::play::Live;

/// A look at a run, by what the cluster and the clients have told.
pub(crate) struct Look<'a> {
    pub live: &'a Live,
    /// What is known: perhaps more than in the run itself, if everything was read for it.
    pub player: &'a Player,
    /// The records that a reader found.
    pub content: &'a Content,
}

impl Look<'_> {
    /// All record bytes of a replica, segment by segment.
    fn log_bytes(&self, broker: i32, topic: &str, partition: i32) -> Option<Vec<u8>> {
        let cluster = &self.live.scenario.cluster;
        let node = cluster.nodes.iter().find(|node| node.broker && node.id == broker)?;
        let dirs = cluster.log_dirs(node);
        let dirs = dirs.iter().map(|dir| format!("{dir}/{topic}-{partition}"));
        let mut dirs = dirs.map(|dir| self.live.disk_path(&node.name, &dir));
        let files = std::fs::read_dir(dirs.find(|dir| dir.is_dir())?).ok()?;
        let mut files: Vec<_> = files.filter_map(|file| Some(file.ok()?.path())).collect();
        files.retain(|file| file.extension().is_some_and(|extension| extension == "log"));
        files.sort();
        let parts = files.iter().map(|file| std::fs::read(file).ok());
        parts.collect::<Option<Vec<_>>>().map(|parts| parts.concat())
    }

    /// How many records below `end` a group should have processed and did not.
    fn missed_of(&self, group: &str, at: &TopicPartition, end: i64) -> Option<u64> {
        let observer = &self.player.observer;
        let done = observer.clients.processing.of_group(group).zip(observer.place(&at.topic, at.partition));
        if done.is_some_and(|(done, place)| done.has_all(place, end)) {
            return Some(0);
        }
        let processed = |offset: i64| done.is_some_and(|(done, place)| done.has(place, offset));
        let offsets = self.content.get(at)?.iter();
        Some(offsets.filter(|offset| **offset < end && !processed(**offset)).count() as u64)
    }

    fn lag(&self, group: &str, committed: &[(TopicPartition, i64)]) -> Option<i64> {
        let mut topics = self.live.scenario.topics_of_group(group);
        topics.extend(committed.iter().map(|(at, _)| at.topic.to_string()));
        let mut lag = 0;
        for topic in topics {
            for partition in self.partitions(&topic) {
                let at = TopicPartition::new(topic.as_str(), partition);
                let (start, end) = self.live.facts.ends.get(&at)?;
                let from =
                    committed.iter().find(|(known, _)| *known == at).map_or(*start, |(_, offset)| *offset);
                lag += (end - from).max(0);
            }
        }
        Some(lag)
    }
}

impl View for Look<'_> {
    fn now(&self) -> u64 {
        self.live.now.0
    }

    fn changed_at(&self) -> u64 {
        self.player.changed_at().0
    }

    fn partitions(&self, topic: &str) -> Vec<i32> {
        self.player.observer.cluster.partitions.keys().filter(|(t, _)| t == topic).map(|(_, p)| *p).collect()
    }

    fn partition(&self, topic: &str, partition: i32) -> Option<PartitionState> {
        self.player.observer.cluster.partitions.get(&(topic.to_owned(), partition)).cloned()
    }

    fn leader_log(&self, topic: &str, partition: i32) -> Option<(i64, i64)> {
        // Where a log ends beyond its high watermark, only replicas are told.
        let (_, high) = *self.live.facts.ends.get(&TopicPartition::new(topic, partition))?;
        Some((high, high))
    }

    fn same_log(&self, topic: &str, partition: i32) -> Option<bool> {
        let state = self.partition(topic, partition)?;
        let mut all = state.isr.iter().map(|broker| self.log_bytes(*broker, topic, partition));
        let first = all.next()??;
        for other in all {
            if other? != first {
                return Some(false);
            }
        }
        Some(true)
    }

    fn client(&self, name: &str) -> Option<&ClientStats> {
        self.player.observer.stats(name)
    }

    fn printed(&self, name: &str) -> Option<String> {
        let names = self.live.names_of(&Who::Name(name.to_owned())).ok()?;
        let proc = self.live.cast.find(names.last()?)?;
        let console = self.player.observer.consoles.get(&proc);
        Some(console.map_or_else(String::new, |console| console.stdout.clone() + &console.stderr))
    }

    fn node_state(&self, name: &str) -> String {
        let node = self.live.scenario.cluster.nodes.iter().find(|node| node.name == name);
        let serves = node.is_some_and(|node| {
            !node.broker || self.live.facts.brokers.as_ref().is_some_and(|known| known.contains(&node.id))
        });
        match self.live.nodes.state(name) {
            State::Down => "down",
            State::Halted(_) | State::Crashed(_) => "halted",
            State::Paused => "paused",
            State::Up if serves => "running",
            State::Up => "fenced",
        }
        .to_owned()
    }

    fn node_events(&self, name: &str) -> Vec<(String, Option<String>)> {
        let events = self.player.observer.node_events.get(name);
        events.map_or_else(Vec::new, |all| all.iter().map(|(e, p)| ((*e).to_owned(), p.clone())).collect())
    }

    fn group(&self, name: &str) -> Result<GroupState, String> {
        let facts = self.live.facts.groups.get(name);
        let facts = facts.ok_or_else(|| format!("group {name}: no coordinator answers now"))?;
        let facts = facts.as_ref().map_err(|why| format!("group {name}: {why}"))?;
        let mut group = GroupState {
            state: facts.group.state.clone(),
            members: facts.group.members.len(),
            ..GroupState::default()
        };
        for member in &facts.group.members {
            let partitions = group.assigned.entry(member.client_id.clone()).or_default();
            partitions.extend(member.assignment.iter().map(ToString::to_string));
            partitions.sort();
        }
        let committed: Vec<(TopicPartition, i64)> =
            facts.committed.iter().map(|(at, offset)| (at.clone(), *offset)).collect();
        group.committed = committed.iter().map(|(at, offset)| (at.to_string(), *offset)).collect();
        group.lag = self.lag(name, &committed);
        if let Some(done) = self.player.observer.clients.processing.of_group(name) {
            (group.processed, group.reprocessed) = (done.records, done.again);
        }
        Ok(group)
    }

    fn missed(&self, group: &str) -> Option<u64> {
        let facts = self.live.facts.groups.get(group)?.as_ref().ok()?;
        facts.committed.iter().map(|(at, end)| self.missed_of(group, at, *end)).sum()
    }

    fn quorum(&self) -> QuorumView {
        self.live.facts.quorum.clone().unwrap_or_default()
    }

    fn violations(&self) -> SortedSet<String> {
        self.player.observer.found_names()
    }

    fn has_violation(&self, name: &str) -> bool {
        self.player.observer.judge.findings.iter().any(|finding| finding.is_called(name))
    }

    fn resolve(&self, who: &Who) -> Result<Vec<i32>, String> {
        if let Who::Name(name) = who {
            if name == "none" {
                return Ok(vec![-1]);
            }
            if let Ok(id) = name.parse() {
                return Ok(vec![id]);
            }
        }
        let nodes = &self.live.scenario.cluster.nodes;
        let id = |name: &String| {
            let node = nodes.iter().find(|node| node.name == *name);
            node.map(|node| node.id).ok_or_else(|| format!("{name} is not a node"))
        };
        self.resolve_names(who)?.iter().map(id).collect()
    }

    fn resolve_names(&self, who: &Who) -> Result<Vec<String>, String> {
        self.live.names_of(who)
    }
}
