//! Event loop of the test cluster: delivers frames, fires timers, and runs the brokers and the mock
//! controller.

use super::*;

impl Cluster {
    /// Advances virtual time by `ms` milliseconds.
    pub(in crate::replica::tests) fn run_ms(&mut self, ms: u64) {
        let until = self.now.plus_millis(ms);
        for _ in 0..2_000_000 {
            let timer = self.brokers.iter().filter(|(_, b)| b.up);
            let timer = timer.filter_map(|(id, b)| {
                let deadline = [b.manager.deadline(), b.net.deadline()].into_iter().flatten().min();
                Some((deadline?, *id))
            });
            let timer = timer.min();
            let event = self.queue.first_key_value().map(|((at, _), _)| *at);
            match (event, timer) {
                (Some(at), timer) if at <= until && timer.is_none_or(|(due, _)| at <= due) => {
                    self.now = self.now.max(at);
                    let (_, (actor, conn, delivery)) = self.queue.pop_first().unwrap();
                    self.deliver(actor, conn, delivery);
                }
                (_, Some((due, id))) if due <= until => {
                    self.now = self.now.max(due);
                    self.timer(id);
                }
                _ => {
                    self.now = until;
                    return;
                }
            }
        }
        panic!("livelock: time does not advance");
    }

    pub(super) fn schedule(&mut self, actor: Actor, conn: ConnId, delivery: Delivery) {
        self.seq += 1;
        self.queue.insert((Instant(self.now.0 + LATENCY_NS), self.seq), (actor, conn, delivery));
    }

    pub(super) fn deliver(&mut self, actor: Actor, conn: ConnId, delivery: Delivery) {
        match actor {
            Actor::Client => match delivery {
                Delivery::Frame(frame) => {
                    self.replies.insert(conn, (self.now, Some(frame.slice(4, frame.len() - 4))));
                }
                Delivery::Closed => {
                    self.replies.insert(conn, (self.now, None));
                }
                _ => {}
            },
            Actor::Controller => {
                if let Delivery::Frame(frame) = delivery {
                    self.controller_frame(conn, &frame.slice(4, frame.len() - 4));
                }
            }
            Actor::Node(id) => {
                if !self.brokers[&id].up {
                    return;
                }
                self.node_input(id, conn, delivery);
            }
        }
    }

    pub(super) fn node_input(&mut self, id: i32, conn: ConnId, delivery: Delivery) {
        let now = self.clock();
        let broker = self.brokers.get_mut(&id).unwrap();
        match delivery {
            Delivery::Metadata => return self.catch_up(id),
            Delivery::Accepted => broker.net.on_accepted(now, conn, Listener::Broker, "10.0.0.9".into()),
            Delivery::Connected => broker.net.on_connected(now, &mut broker.out, conn),
            Delivery::Closed => broker.net.on_closed(now, &mut broker.out, conn, ConnError::Reset),
            Delivery::Frame(frame) => {
                self.frames += 1;
                let mut frame = frame;
                match broker.net.frame(now, &mut broker.out, conn, &mut frame) {
                    Received::Request { .. } => self.request(id, conn, &frame),
                    Received::Response { call, version } => {
                        self.outcome(id, call, CallOutcome::Response { body: frame, version })
                    }
                    Received::Nothing => {}
                }
            }
        }
        self.drain(id);
    }

    pub(super) fn request(&mut self, id: i32, conn: ConnId, frame: &Rope) {
        let mut r = Reader::new(frame);
        let header = RequestHeader::decode(&mut r).unwrap();
        let key = header.key().unwrap();
        let version = header.api_version;
        let token = RequestToken {
            conn,
            listener: Listener::Broker,
            key,
            version,
            correlation_id: header.correlation_id,
            envelope: None,
        };
        let force_general_path = self.force_general_path;
        self.with(id, |manager, ctx, image| match key {
            ApiKey::Produce if force_general_path => {
                let request = ProduceRequest::decode(&mut r, version).unwrap();
                manager.handle_produce(ctx, image, token, &request);
            }
            ApiKey::Produce => manager.handle_produce_body(ctx, image, token, &mut r).unwrap(),
            ApiKey::Fetch if force_general_path => {
                let request = FetchRequest::decode(&mut r, version).unwrap();
                manager.handle_fetch(ctx, image, token, &request);
            }
            ApiKey::Fetch => manager.handle_fetch_body(ctx, image, token, &mut r).unwrap(),
            ApiKey::ListOffsets => {
                let request = ListOffsetsRequest::decode(&mut r, version).unwrap();
                manager.handle_list_offsets(ctx, image, token, &request);
            }
            ApiKey::OffsetForLeaderEpoch => {
                let request = OffsetForLeaderEpochRequest::decode(&mut r, version).unwrap();
                manager.handle_offset_for_leader_epoch(ctx, image, token, &request);
            }
            ApiKey::DeleteRecords => {
                let request = DeleteRecordsRequest::decode(&mut r, version).unwrap();
                manager.handle_delete_records(ctx, image, token, &request);
            }
            other => panic!("unexpected request: {other}"),
        });
    }

    pub(super) fn outcome(&mut self, id: i32, call: Call, outcome: CallOutcome) {
        self.with(id, |manager, ctx, image| match call {
            Call::Fetcher(call) => manager.handle_fetch_outcome(ctx, image, call, outcome),
            Call::AlterPartition(call) => manager.handle_alter_partition_outcome(ctx, image, call, outcome),
            other => panic!("outcome of an unexpected call: {other:?}"),
        });
    }

    pub(super) fn timer(&mut self, id: i32) {
        let now = self.clock();
        let broker = self.brokers.get_mut(&id).unwrap();
        if broker.net.deadline().is_some_and(|at| at <= now.mono) {
            broker.net.on_timer(now, &mut broker.out);
        }
        if broker.manager.deadline().is_some_and(|at| at <= now.mono) {
            self.with(id, |manager, ctx, image| manager.on_timer(ctx, image));
        }
        self.drain(id);
    }

    /// Calls into a broker's replica manager.
    pub(in crate::replica::tests) fn with<T>(
        &mut self,
        id: i32,
        act: impl FnOnce(&mut ReplicaManager, &mut Ctx<'_>, &MetadataImage) -> T,
    ) -> T {
        let now = self.clock();
        let broker = self.brokers.get_mut(&id).unwrap();
        let mut ctx = Ctx {
            now,
            disk: &mut broker.disk,
            codecs: &StdCodecs,
            out: &mut broker.out,
            net: &mut broker.net,
            rng: &mut broker.rng,
            config: &broker.config,
            coordinators: Default::default(),
        };
        let result = act(&mut broker.manager, &mut ctx, &broker.image);
        broker.manager.check_invariants();
        self.drain(id);
        result
    }

    /// Processes the effects of a call: completed syncs, failed requests, queued requests and outputs.
    pub(super) fn drain(&mut self, id: i32) {
        loop {
            let broker = self.brokers.get_mut(&id).unwrap();
            if let Some((call, outcome)) = broker.net.next_outcome() {
                self.outcome(id, call, outcome);
                continue;
            }
            if let Some((conn, _, frame)) = broker.net.next_request(&mut broker.out) {
                self.request(id, conn, &frame);
                continue;
            }
            let synced = broker.disk.take_synced();
            if !synced.is_empty() {
                for (ticket, result) in synced {
                    self.with(id, |manager, ctx, image| manager.on_synced(ctx, image, ticket, result));
                }
                continue;
            }
            break;
        }
        let items = core::mem::take(&mut self.brokers.get_mut(&id).unwrap().out.items);
        for item in items {
            self.output(id, item);
        }
    }

    pub(super) fn output(&mut self, id: i32, item: Output) {
        let me = Actor::Node(id);
        match item {
            Output::Connect { conn, to } => {
                let (actor, theirs) = match to.host.strip_prefix("broker-") {
                    Some(other) => {
                        let other: i32 = other.parse().unwrap();
                        if !self.brokers[&other].up {
                            return self.schedule(me, conn, Delivery::Closed);
                        }
                        (Actor::Node(other), self.brokers.get_mut(&other).unwrap().out.next_conn())
                    }
                    None => {
                        self.next_client += 1;
                        (Actor::Controller, ConnId(self.next_client))
                    }
                };
                self.ends.insert((me, conn), (actor, theirs));
                self.ends.insert((actor, theirs), (me, conn));
                if actor != Actor::Controller {
                    self.schedule(actor, theirs, Delivery::Accepted);
                }
                self.schedule(me, conn, Delivery::Connected);
            }
            Output::Send { conn, frame } => {
                let Some(&(actor, theirs)) = self.ends.get(&(me, conn)) else { return };
                if self.cuts.contains(&(me, actor)) {
                    return;
                }
                let frame = match actor {
                    Actor::Node(_) => frame.slice(4, frame.len() - 4),
                    _ => frame,
                };
                self.schedule(actor, theirs, Delivery::Frame(frame));
            }
            Output::Close { conn, .. } => {
                if let Some((actor, theirs)) = self.ends.remove(&(me, conn)) {
                    self.ends.remove(&(actor, theirs));
                    self.schedule(actor, theirs, Delivery::Closed);
                }
            }
            Output::Event(event) => self.events.push((self.now, id, event)),
            Output::Halt { .. } | Output::Stopped => {
                self.brokers.get_mut(&id).unwrap().stopped = true;
            }
            Output::Pause { .. } | Output::Resume { .. } => {}
        }
    }

    // --- the controller

    /// Cuts or restores the link from a broker to the controller.
    pub(in crate::replica::tests) fn cut_controller(&mut self, id: i32, cut: bool) {
        let pair = (Actor::Node(id), Actor::Controller);
        if cut {
            self.cuts.insert(pair)
        } else {
            self.cuts.remove(&pair)
        };
    }

    pub(super) fn controller_frame(&mut self, conn: ConnId, frame: &Rope) {
        let mut r = Reader::new(frame);
        let header = RequestHeader::decode(&mut r).unwrap();
        if header.key() == Some(ApiKey::AssignReplicasToDirs) {
            return self.assign(conn, &header, &mut r);
        }
        if header.key() == Some(ApiKey::ApiVersions) {
            let response = wire::messages::ApiVersionsResponse::default();
            let frame =
                encode_response(ApiKey::ApiVersions, header.api_version, header.correlation_id, &response);
            return self.reply_as_controller(conn, &frame.unwrap());
        }
        assert_eq!(header.key(), Some(ApiKey::AlterPartition));
        let request = AlterPartitionRequest::decode(&mut r, header.api_version).unwrap();
        let mut response = AlterPartitionResponse::default();
        for topic in &request.topics {
            let mut reply = TopicData { topic_id: topic.topic_id, ..TopicData::default() };
            for p in &topic.partitions {
                let isr: Vec<(i32, i64)> =
                    p.new_isr_with_epochs.iter().map(|b| (b.broker_id, b.broker_epoch)).collect();
                self.proposals.push((request.broker_id, p.partition_index, isr.clone()));
                let id = TopicIdPartition { topic_id: topic.topic_id, partition: p.partition_index };
                reply.partitions.push(self.alter_partition(id, p.leader_epoch, p.partition_epoch, &isr));
            }
            response.topics.push(reply);
        }
        if self.controller == Controller::Silent {
            return;
        }
        let frame =
            encode_response(ApiKey::AlterPartition, header.api_version, header.correlation_id, &response);
        self.reply_as_controller(conn, &frame.unwrap());
    }

    fn reply_as_controller(&mut self, conn: ConnId, frame: &Rope) {
        if let Some(&(actor, theirs)) = self.ends.get(&(Actor::Controller, conn)) {
            self.schedule(actor, theirs, Delivery::Frame(frame.slice(4, frame.len() - 4)));
        }
    }

    pub(super) fn assign(&mut self, conn: ConnId, header: &RequestHeader<'_>, r: &mut Reader<'_>) {
        use wire::messages::assign_replicas_to_dirs_response as answer;
        let request = AssignReplicasToDirsRequest::decode(r, header.api_version).unwrap();
        let mut response = AssignReplicasToDirsResponse::default();
        for d in &request.directories {
            let topics = d.topics.iter().map(|t| {
                let partitions = t.partitions.iter().map(|p| {
                    self.assignments.push((request.broker_id, p.partition_index, d.id));
                    answer::PartitionData { partition_index: p.partition_index, error_code: 0 }
                });
                answer::TopicData { topic_id: t.topic_id, partitions: partitions.collect() }
            });
            response.directories.push(answer::DirectoryData { id: d.id, topics: topics.collect() });
        }
        let key = ApiKey::AssignReplicasToDirs;
        let frame = encode_response(key, header.api_version, header.correlation_id, &response).unwrap();
        if let Some(&(actor, theirs)) = self.ends.get(&(Actor::Controller, conn)) {
            self.schedule(actor, theirs, Delivery::Frame(frame.slice(4, frame.len() - 4)));
        }
    }

    pub(super) fn alter_partition(
        &mut self,
        id: TopicIdPartition,
        leader_epoch: i32,
        partition_epoch: i32,
        isr: &[(i32, i64)],
    ) -> PartitionData {
        let now = self.image.partition(id).unwrap().clone();
        let refused = |error: ErrorCode| PartitionData {
            partition_index: id.partition,
            error_code: error.0,
            ..PartitionData::default()
        };
        let stale = |(b, epoch): &(i32, i64)| {
            let broker = self.image.broker(*b).unwrap();
            broker.fenced || (*epoch != -1 && *epoch != broker.epoch)
        };
        match self.controller {
            Controller::Rejects(error) => return refused(error),
            Controller::Silent => return refused(ErrorCode::NONE),
            Controller::Applies if leader_epoch < now.leader_epoch => {
                return refused(ErrorCode::FENCED_LEADER_EPOCH);
            }
            Controller::Applies if partition_epoch < now.partition_epoch => {
                return refused(ErrorCode::INVALID_UPDATE_VERSION);
            }
            Controller::Applies if isr.iter().any(stale) => return refused(ErrorCode::INELIGIBLE_REPLICA),
            Controller::Applies => {}
        }
        self.publish(MetadataRecord::PartitionChange(PartitionChangeRecord {
            partition_id: id.partition,
            topic_id: id.topic_id,
            isr: Some(isr.iter().map(|(b, _)| *b).collect()),
            ..PartitionChangeRecord::default()
        }));
        let after = self.image.partition(id).unwrap();
        PartitionData {
            partition_index: id.partition,
            leader_id: after.leader,
            leader_epoch: after.leader_epoch,
            isr: after.isr.to_vec(),
            partition_epoch: after.partition_epoch,
            ..PartitionData::default()
        }
    }
}
