//! One node's part in the metadata quorum: its log, its `quorum-state` file, and the fetches that commit records.

use std::sync::Arc;

use broker_core::config::NodeConfig;
use broker_core::event::{Event, RaftRole};
use broker_core::metadata::MetadataImage;
use broker_core::raft::quorum_state_file::{ElectionState, FILE_NAME};
use broker_core::raft::{PARTITION_DIR, ReplicaKey};
use wire::Uuid;
use wire::batch::ControlRecord;
use wire::messages::fetch_request::FetchPartition;
use wire::sorted::SortedMap;
use world::QuorumMember;
use world::disk::Files;

use super::Step;
use super::log::{BatchKind, Log, Stored, control_record, parse_batches};

/// The state of a node that leads the quorum.
#[derive(Clone, Debug)]
struct Leadership {
    epoch: i32,
    start_offset: i64,
    /// The log end offset of each other voter.
    fetched: SortedMap<i32, i64>,
    /// True once a record of this epoch is committed.
    is_active: bool,
}

#[derive(Clone, Debug)]
pub struct Quorum {
    id: i32,
    voters: Vec<i32>,
    pub log: Log,
    election: Option<ElectionState>,
    /// The epoch and the candidate of a vote that the node has stored, and not sent yet.
    unsent_vote: Option<(i32, i32)>,
    leadership: Option<Leadership>,
    /// The highest high watermark that a leader has told this node.
    told: i64,
    /// The offset below which the node has the records, and knows them to be committed.
    committed: i64,
    pub image: Arc<MetadataImage>,
}

impl Quorum {
    pub fn read(config: &NodeConfig, files: Files<'_>) -> Quorum {
        let log = Log::read(&format!("{}/{PARTITION_DIR}", config.metadata.dir), files);
        Quorum {
            id: config.node_id,
            voters: config.quorum.voters.iter().map(|voter| voter.id).collect(),
            election: read_election(&log, files),
            log,
            unsent_vote: None,
            leadership: None,
            told: 0,
            committed: 0,
            image: Arc::default(),
        }
    }

    pub fn is_active(&self) -> bool {
        self.leadership.as_ref().is_some_and(|leadership| leadership.is_active)
    }

    pub fn has_uncommitted_records(&self) -> bool {
        self.leadership.is_some() && self.committed < self.log.end
    }

    pub fn member(&self) -> QuorumMember {
        let fetched = |leadership: &Leadership, id: i32| match id == self.id {
            true => self.log.end,
            false => leadership.fetched.get(&id).copied().unwrap_or(0),
        };
        let progress = self.leadership.iter().flat_map(|leadership| {
            self.voters.iter().map(move |id| (ReplicaKey::new(*id, Uuid::ZERO), fetched(leadership, *id)))
        });
        QuorumMember {
            epoch: self.election.as_ref().map_or(0, |election| election.epoch),
            leader: self.election.as_ref().and_then(|election| election.leader),
            is_leader: self.leadership.is_some(),
            log_end: self.log.end,
            directory_id: Uuid::ZERO,
            voters: self.voters.clone(),
            progress: progress.collect(),
        }
    }

    /// Handles changes in the directory of the metadata log. `segments` is as for [`Log::refresh`].
    pub fn on_files_changed(&mut self, step: &mut Step<'_>, segments: &[(i64, u64)]) {
        self.follow_election(step);
        let change = self.log.refresh(step.files, segments);
        match change.truncated {
            Some((from, to)) if to < from => step.events.push(Event::MetadataTruncated { from, to }),
            // The node has fetched a snapshot, which has only committed records.
            Some((_, to)) => self.told = self.told.max(to),
            None => {}
        }
        for stored in &change.appended {
            self.detect_won_election(step, stored);
        }
        if !change.appended.is_empty() {
            step.events.push(Event::MetadataAppended {
                batches: change.appended.iter().map(|it| it.mark).collect(),
            });
        }
        self.advance(step);
    }

    fn follow_election(&mut self, step: &mut Step<'_>) {
        let Some(new) =
            read_election(&self.log, step.files).filter(|new| self.election.as_ref() != Some(new))
        else {
            return;
        };
        let old = self.election.replace(new.clone()).filter(|old| old.epoch == new.epoch);
        let (epoch, leader, voted) = (new.epoch, new.leader, new.voted.map(|key| key.id));
        if leader == Some(self.id) {
            return;
        }
        self.leadership = None;
        let role = match (leader, voted) {
            (Some(_), _) => RaftRole::Follower,
            (None, Some(candidate)) if candidate == self.id => RaftRole::Candidate,
            (None, _) => RaftRole::Unattached,
        };
        if old.as_ref().is_none_or(|old| old.leader != leader) {
            step.events.push(Event::RaftRoleChanged { role, epoch, leader });
        }
        if let Some(candidate) = voted.filter(|_| old.is_none_or(|old| old.voted.is_none())) {
            self.unsent_vote = Some((epoch, candidate));
        }
    }

    /// Handles a Vote request or response of this node. A vote that a power loss has undone before does not count.
    pub fn on_vote_sent(&mut self, step: &mut Step<'_>) {
        let vote = self.unsent_vote.take();
        step.events.extend(vote.map(|(epoch, candidate)| Event::VoteGranted {
            epoch,
            candidate,
            pre_vote: false,
        }));
    }

    /// A new leader begins its epoch with a record that names it and its voters.
    fn detect_won_election(&mut self, step: &mut Step<'_>, stored: &Stored) {
        let (epoch, start_offset) = (stored.mark.epoch, stored.mark.base_offset);
        let is_elected =
            self.election.as_ref().is_some_and(|it| it.epoch == epoch && it.leader == Some(self.id));
        if stored.kind != BatchKind::Control || !is_elected {
            return;
        }
        let batches = self.log.load(step.files, start_offset, stored.mark.last_offset + 1);
        let Some(ControlRecord::LeaderChange(change)) = batches.first().and_then(control_record) else {
            return;
        };
        let granting = change.granting_voters.iter().map(|voter| voter.voter_id).collect();
        step.events.push(Event::RaftRoleChanged { role: RaftRole::Leader, epoch, leader: Some(self.id) });
        step.events.push(Event::ElectionWon { epoch, granting, start_offset });
        self.leadership =
            Some(Leadership { epoch, start_offset, fetched: SortedMap::new(), is_active: false });
    }

    /// A voter that was unreachable can hear of a resignation after the next election.
    pub fn on_resignation(&mut self, epoch: i32) {
        self.leadership.take_if(|leadership| leadership.epoch == epoch);
    }

    /// Handles a fetch that this node has received.
    pub fn on_fetch(&mut self, step: &mut Step<'_>, replica: i32, fetch: &FetchPartition) {
        let Some(leadership) = self.leadership.as_mut().filter(|it| it.epoch == fetch.current_leader_epoch)
        else {
            return;
        };
        if self.voters.contains(&replica) && self.log.has_prefix(fetch.fetch_offset, fetch.last_fetched_epoch)
        {
            leadership.fetched.insert(replica, fetch.fetch_offset);
            self.advance(step);
        }
    }

    /// Handles the high watermark in a response to this node's fetch.
    pub fn on_fetched(&mut self, step: &mut Step<'_>, high_watermark: i64) {
        self.told = self.told.max(high_watermark);
        self.advance(step);
    }

    /// A leader does not show its high watermark at once, but acts on it. So it is computed by Raft's rule.
    pub fn advance(&mut self, step: &mut Step<'_>) {
        let committed = match &self.leadership {
            Some(leadership) => {
                // A leader handles no fetch while it flushes, but a quorum of one commits before its flush.
                let limit =
                    if self.voters.len() > 1 { self.log.durable_end(step.files) } else { self.log.end };
                let mut ends: Vec<i64> =
                    self.member().progress.iter().map(|(_, end)| limit.min(*end)).collect();
                ends.sort_unstable();
                let majority = ends.get(ends.len().saturating_sub(1) / 2).copied();
                majority.filter(|end| *end > leadership.start_offset).unwrap_or(0)
            }
            None => self.told.min(self.log.end),
        };
        if committed <= self.committed {
            return;
        }
        self.committed = committed;
        step.events.push(Event::MetadataCommitted { high_watermark: committed });
        self.commit_as_leader(step);
        self.image = step.metadata.before(committed);
    }

    fn commit_as_leader(&mut self, step: &mut Step<'_>) {
        let Some(leadership) = &mut self.leadership else { return };
        let metadata = &mut *step.metadata;
        // A leader that was paused can commit what its successor has committed already.
        if leadership.epoch < metadata.last_epoch && leadership.is_active {
            return;
        }
        if !leadership.is_active && !self.log.has_prefix(metadata.end, metadata.last_epoch) {
            let (end, snapshot) = latest_snapshot(&self.log, step.files);
            metadata.reset(&snapshot, end);
            let older = self.log.load(step.files, end, leadership.start_offset);
            older.iter().for_each(|batch| metadata.commit(step.now, batch, &mut Vec::new()));
        }
        for batch in self.log.load(step.files, metadata.end, self.committed) {
            metadata.commit(step.now, &batch, step.events);
            if !leadership.is_active && batch.header.partition_leader_epoch == leadership.epoch {
                leadership.is_active = true;
                step.events.push(Event::ControllerActivated { epoch: leadership.epoch });
            }
        }
    }
}

fn read_election(log: &Log, files: Files<'_>) -> Option<ElectionState> {
    let bytes = files.read(&format!("{}/{FILE_NAME}", log.dir), 0)?;
    ElectionState::parse(str::from_utf8(&bytes).ok()?).ok()
}

/// Returns the end offset and the batches of the latest snapshot. The one at offset 0 is no part of the log.
fn latest_snapshot(log: &Log, files: Files<'_>) -> (i64, Vec<wire::batch::Batch>) {
    let names = files.list(&log.dir).into_iter().flatten().filter(|name| name.ends_with(".checkpoint"));
    let snapshots = names.filter_map(|name| Some((name.split_once('-')?.0.parse::<i64>().ok()?, name)));
    let Some((end @ 1.., name)) = snapshots.max() else { return (0, Vec::new()) };
    (end, parse_batches(files.read(&format!("{}/{name}", log.dir), 0).unwrap_or_default()))
}
