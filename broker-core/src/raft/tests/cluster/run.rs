//! Event loop of the test cluster: delivers messages, fires timers and executes the nodes' effects.

use super::*;

impl Cluster {
    pub(in crate::raft::tests) fn run_for(&mut self, span: Nanos) {
        let end = self.now + span;
        while let Some((&(at, sequence), _)) = self.queue.first_key_value() {
            if at > end {
                break;
            }
            let action = self.queue.remove(&(at, sequence)).unwrap();
            self.now = at;
            self.execute(action);
        }
        self.now = end;
    }

    /// Runs until the condition holds; panics after `within`.
    pub(in crate::raft::tests) fn run_until(
        &mut self,
        what: &str,
        within: Nanos,
        so: impl Fn(&Cluster) -> bool,
    ) {
        let end = self.now + within;
        while !so(self) {
            let next = self.queue.first_key_value().map(|(&(at, _), _)| at);
            let next = next
                .filter(|at| *at <= end)
                .unwrap_or_else(|| panic!("timed out waiting for {what}: {}", self.describe()));
            self.run_for(next.since(self.now));
        }
    }

    pub(super) fn execute(&mut self, action: Action) {
        match action {
            Action::Request { from, incarnation, to, call, request } => {
                self.deliver_request(from, incarnation, to, call, request);
            }
            Action::Response { to, incarnation, call, response } => {
                if self.is_running(to, incarnation) {
                    self.with(to, |process, io| {
                        if let Some(Response::Vote(at, _) | Response::Fetch(at, _)) = &response
                            && let Some((leader, at)) = at.leader.map(|id| (id, Cluster::endpoint(id)))
                        {
                            process.raft.learn_endpoint(leader, &at.host, at.port);
                        }
                        process.raft.on_input(io, Input::Response(call, response));
                    });
                }
            }
            Action::Synced { host, incarnation, ticket } => {
                if !self.is_running(host, incarnation) {
                    return;
                }
                let disk = &mut self.hosts.get_mut(&host).unwrap().disk;
                disk.complete(ticket);
                for (ticket, result) in disk.take_synced() {
                    self.with(host, |process, io| process.raft.process_synced(io, ticket, result));
                }
            }
            Action::Timer { host, incarnation } => {
                let now = self.now;
                if !self.is_running(host, incarnation) {
                    return;
                }
                let process = self.hosts.get_mut(&host).unwrap().process.as_mut().unwrap();
                if process.timer == Some(now) {
                    process.timer = None;
                    self.with(host, |process, io| process.raft.process_timer(io));
                    let deadline = self.raft(host).deadline();
                    assert!(deadline.is_none_or(|at| at > now), "the deadline of {host} does not advance");
                }
            }
            Action::Start { host } => {
                if self.hosts[&host].process.is_none() {
                    self.start(host);
                }
            }
            Action::Append { host } => {
                if let Some(every) = self.append_every
                    && self.hosts[&host]
                        .process
                        .as_ref()
                        .is_some_and(|process| process.leader.0 == Some(host))
                    && self.append(host).is_ok()
                {
                    let after = Nanos::from_millis(self.sample(every));
                    self.schedule(after, Action::Append { host });
                }
            }
        }
    }

    pub(super) fn deliver_request(
        &mut self,
        from: i32,
        incarnation: u32,
        to: i32,
        call: RaftCall,
        request: Request,
    ) {
        if self.hosts[&to].process.is_none() {
            // No process is listening there.
            return self.schedule_response(from, incarnation, to, call, None);
        }
        if matches!(request, Request::ApiVersions) {
            let versions = SupportedVersions { error: ErrorCode::NONE, kraft: Some((0, 1)) };
            return self.schedule_response(from, incarnation, to, call, Some(Response::Versions(versions)));
        }
        let binding = matches!(&request, Request::Vote(vote) if !vote.pre_vote);
        let key = match request {
            Request::Vote(_) => ApiKey::Vote,
            Request::BeginQuorumEpoch(_) => ApiKey::BeginQuorumEpoch,
            Request::EndQuorumEpoch(_) => ApiKey::EndQuorumEpoch,
            Request::FetchSnapshot(_) => ApiKey::FetchSnapshot,
            _ => ApiKey::Fetch,
        };
        let token = self.token(key);
        self.calls.insert(token.conn.0, (from, incarnation, call, binding));
        let request =
            if self.chaos.through_wire { wire_format::request(&request, &self.voters) } else { request };
        let leader = match &request {
            Request::BeginQuorumEpoch(begin) => Some((begin.leader, Cluster::endpoint(begin.leader))),
            _ => None,
        };
        self.with(to, |process, io| {
            if let Some((leader, at)) = leader {
                process.raft.learn_endpoint(leader, &at.host, at.port);
            }
            process.raft.on_input(io, Input::Request(token, request));
        });
    }

    pub(super) fn schedule_response(
        &mut self,
        to: i32,
        incarnation: u32,
        from: i32,
        call: RaftCall,
        response: Option<Response>,
    ) {
        let late = Nanos::from_micros(self.sample(self.chaos.latency_us));
        let lost = self.is_lost(from, to);
        let (late, response) = if lost { (Nanos::from_secs(2), None) } else { (late, response) };
        self.schedule(late, Action::Response { to, incarnation, call, response });
    }

    pub(super) fn is_lost(&mut self, from: i32, to: i32) -> bool {
        self.history.messages += 1;
        self.cut.contains(&(from, to)) || self.rng.next_u32() % 1_000 < self.chaos.loss_per_mille
    }

    pub(super) fn is_running(&self, id: i32, incarnation: u32) -> bool {
        let host = &self.hosts[&id];
        host.incarnation == incarnation && host.process.is_some()
    }

    /// Executes a replica's effects and checks its state.
    pub(super) fn process_outputs(&mut self, id: i32, items: Vec<Output>) {
        let incarnation = self.hosts[&id].incarnation;
        for item in items {
            if let Output::Event(event) = item {
                self.observe(id, event);
            }
        }
        let process = self.hosts.get_mut(&id).unwrap().process.as_mut().unwrap();
        let signals = process.raft.take_signals();
        let effects = if process.raft.is_persisting_election() {
            Vec::new()
        } else {
            core::mem::take(&mut process.raft.outbox)
        };
        for signal in signals {
            self.signal(id, signal);
        }
        for effect in effects {
            self.execute_effect(id, incarnation, effect);
        }
        self.sync_disk(id, incarnation);
        self.check_node(id);
        let now = self.now;
        let process = self.hosts.get_mut(&id).unwrap().process.as_mut().unwrap();
        let deadline = process.raft.deadline();
        if deadline != process.timer {
            process.timer = deadline.map(|at| at.max(now));
            if let Some(at) = process.timer {
                self.schedule(at.since(now), Action::Timer { host: id, incarnation });
            }
        }
    }

    pub(super) fn execute_effect(&mut self, id: i32, incarnation: u32, effect: Effect) {
        match effect {
            Effect::Send(to, call, request) => {
                let host = if to > FIRST_BOOTSTRAP_PEER { to } else { FIRST_BOOTSTRAP_PEER - to + 1 };
                assert!(to != id, "{id} sends a request to itself"); // allowed only through a bootstrap server of unknown id
                let late = Nanos::from_micros(self.sample(self.chaos.latency_us));
                if self.is_lost(id, host) {
                    let answer = Action::Response { to: id, incarnation, call, response: None };
                    self.schedule(Nanos::from_secs(2), answer);
                } else {
                    self.schedule(late, Action::Request { from: id, incarnation, to: host, call, request });
                }
            }
            Effect::Reply(token, response) => {
                let (to, incarnation, call, binding) =
                    self.calls.remove(&token.conn.0).expect("each request gets one response");
                if to == OPERATOR {
                    return self.responses.push(response);
                }
                if let Response::Vote(status, true) = &response
                    && binding
                {
                    let before =
                        self.history.votes.insert((status.epoch, id), to).filter(|before| *before != to);
                    assert!(before.is_none(), "{id} votes for {before:?} and {to} in epoch {}", status.epoch);
                }
                let response = if self.chaos.through_wire {
                    wire_format::response(&response, &self.voters)
                } else {
                    response
                };
                self.schedule_response(to, incarnation, id, call, Some(response));
            }
        }
    }

    pub(super) fn sync_disk(&mut self, id: i32, incarnation: u32) {
        for ticket in self.hosts[&id].disk.pending() {
            let known = self.queue.values().any(|action| {
                matches!(action, Action::Synced { host, incarnation: i, ticket: t }
                    if *host == id && *i == incarnation && *t == ticket)
            });
            if !known {
                let slow = self.chaos.slow_disk == Some(id);
                let us = if slow { 10_000_000 } else { self.sample(self.chaos.sync_us) };
                self.schedule(Nanos::from_micros(us), Action::Synced { host: id, incarnation, ticket });
            }
        }
    }

    // --- invariants

    pub(super) fn observe(&mut self, id: i32, event: Event) {
        match &event {
            Event::ElectionWon { epoch, start_offset, .. } => {
                let before = self.history.committed.values().rev().find(|(_, of, _)| of < epoch);
                assert!(
                    before.is_none_or(|(last, ..)| last < start_offset),
                    "LeaderCompleteness: {id} leads epoch {epoch} from {start_offset} and lacks {before:?}"
                );
                let other = self.history.winners.insert(*epoch, id);
                assert!(other.is_none(), "ElectionSafety: {other:?} and {id} lead epoch {epoch}");
            }
            Event::MetadataAppended { batches } => {
                for batch in batches {
                    let known =
                        self.history.batches.entry((batch.base_offset, batch.epoch)).or_insert(*batch);
                    assert!(*known == *batch, "MetadataLogMatching: {known:?} and, at {id}, {batch:?}");
                    let log = &mut self.hosts.get_mut(&id).unwrap().process.as_mut().unwrap().log;
                    let end = log.last().map_or(0, |last| last.last_offset + 1);
                    assert!(batch.base_offset == end || log.is_empty(), "{id} appends {batch:?} at {end}");
                    log.push(*batch);
                }
            }
            Event::MetadataTruncated { to, .. } => {
                self.history.truncations += 1;
                let log = &mut self.hosts.get_mut(&id).unwrap().process.as_mut().unwrap().log;
                log.retain(|batch| batch.last_offset < *to);
            }
            Event::SnapshotWritten { .. } => self.history.snapshots_written += 1,
            Event::SnapshotLoaded { end_offset, .. } => {
                self.history.snapshots_loaded += 1;
                let log = &mut self.hosts.get_mut(&id).unwrap().process.as_mut().unwrap().log;
                log.retain(|batch| batch.base_offset >= *end_offset);
            }
            _ => {}
        }
        if self.history.keep_events {
            self.history.events.push((self.now.0 / 1_000_000, id, event));
        }
    }

    pub(super) fn signal(&mut self, id: i32, signal: Signal) {
        let process = self.hosts.get_mut(&id).unwrap().process.as_mut().unwrap();
        match signal {
            Signal::Committed { base_offset, last_offset, epoch, records, partitions, .. } => {
                let records = crate::metadata::PartitionRun::merge(records, &partitions);
                assert_eq!(base_offset, process.applied, "{id} has a gap in its committed offsets");
                assert!(epoch >= process.applied_epoch, "epochs of committed batches ascend");
                process.applied = last_offset + 1;
                process.applied_epoch = epoch;
                for (i, record) in records.iter().enumerate() {
                    process.state.push((base_offset + i as i64, record.clone()));
                }
                let batch = (last_offset, epoch, records);
                let known = self.history.committed.entry(base_offset).or_insert_with(|| batch.clone());
                assert!(*known == batch, "CommittedMetadataNeverLost: {known:?} and, at {id}, {batch:?}");
            }
            Signal::LoadSnapshot { end_offset, epoch, records, .. } => {
                assert!(
                    end_offset >= process.applied,
                    "the applied offset of {id} goes back from {}",
                    process.applied
                );
                let before = self.history.committed.range(..end_offset);
                let known: Vec<_> = before.flat_map(|(_, (_, _, records))| records.iter().cloned()).collect();
                assert!(records == known, "the snapshot at {end_offset} differs from the committed records");
                process.applied = end_offset;
                process.applied_epoch = epoch;
                process.state = records.into_iter().map(|record| (-1, record)).collect();
            }
            Signal::LeaderChanged { leader, epoch } => {
                assert!(epoch >= process.leader.1, "{id} signals a leader change with an older epoch");
                process.leader = (leader, epoch);
                if leader == Some(id) {
                    assert!(
                        process.raft.is_leader(),
                        "{id} signals its own leadership but is not the leader"
                    );
                    if self.append_every.is_some() {
                        self.schedule(Nanos::ZERO, Action::Append { host: id });
                    }
                }
            }
            Signal::Fatal { why } => panic!("{id} stops: {why}\n{}", self.describe()),
        }
    }

    pub(super) fn check_node(&mut self, id: i32) {
        let node = id;
        let now = self.wall();
        let host = self.hosts.get_mut(&id).unwrap();
        let process = host.process.as_mut().unwrap();
        let raft = &process.raft;
        if let Some(high_watermark) = raft.high_watermark() {
            assert!(high_watermark >= process.high_watermark, "the high watermark of {id} goes back");
            process.high_watermark = high_watermark;
        }
        if raft.is_leader() && raft.quorum.is_only_voter() {
            host.counted_unflushed |= !raft.log.is_flushed();
        }
        if raft.log.is_flushed() {
            host.counted_unflushed = false;
        }
        if raft.snapshot_needed(now) && !raft.is_blocked() {
            let id = OffsetAndEpoch::new(process.applied, process.applied_epoch);
            let records: Vec<_> = process.state.iter().map(|(_, record)| record.clone()).collect();
            let mut out = Outputs::new(0);
            let mut io =
                Io { now, disk: &mut host.disk, codecs: &StdCodecs, out: &mut out, rng: &mut process.rng };
            let started = process.raft.start_writing_snapshot(&mut io, id, &records);
            assert!(!matches!(started, Err(SnapshotError::Disk(_))));
            let incarnation = host.incarnation;
            self.sync_disk(node, incarnation);
        }
    }
}
