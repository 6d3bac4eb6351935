//! Voter changes in a running quorum (KIP-853): scripted cases, Kafka's errors for invalid changes, and
//! seeded fault runs in which the quorum grows and shrinks.

extern crate std;

use alloc::format;
use alloc::string::{String, ToString};
use alloc::sync::Arc;
use alloc::vec;
use alloc::vec::Vec;
use rand_core::Rng as _;
use wire::Uuid;
use wire::error::ErrorCode;
use wire::sans_io::{Endpoint, Nanos};

use super::super::change_rpc::{AddVoter, RemoveVoter, UpdateVoter};
use super::super::state::Role;
use super::super::*;
use super::cluster::{Chaos, Cluster};
use super::scripted::secs;
use super::seeds::SeedGuard;
use crate::event::Event;
use crate::testing::Unsynced;

fn ids(cluster: &Cluster, id: i32) -> Vec<i32> {
    cluster.raft(id).voters().ids().collect()
}

/// A cluster that runs, with a leader that has committed its epoch and observers that have caught up.
fn converged_cluster(seed: u64, voters: i32, more: i32) -> (Cluster, i32) {
    let mut cluster = Cluster::growing(seed, voters, more, 1);
    cluster.start_all();
    cluster.run_until("a leader", secs(10), Cluster::has_converged);
    cluster.run_for(secs(2));
    let leader = cluster.leader().unwrap();
    (cluster, leader)
}

/// Requests a change and waits for the response.
fn change(cluster: &mut Cluster, leader: i32, request: Request) -> (ErrorCode, Option<String>) {
    let before = cluster.responses.len();
    cluster.operator_request(leader, request);
    cluster.run_until("the answer", secs(5), |c| c.responses.len() > before);
    match cluster.responses.pop() {
        Some(Response::AddVoter(error, text) | Response::RemoveVoter(error, text)) => (error, text),
        Some(Response::UpdateVoter(standing)) => (standing.error, None),
        other => panic!("unexpected response to a voter change: {other:?}"),
    }
}

const DONE: (ErrorCode, Option<String>) = (ErrorCode::NONE, None);

#[test]
fn a_quorum_grows_from_one_to_five_and_back() {
    let (mut cluster, _) = converged_cluster(1, 1, 4);
    for id in 2..=5 {
        let (leader, request) = (cluster.leader().unwrap(), cluster.add_voter_request(id));
        assert_eq!(change(&mut cluster, leader, request), DONE);
        cluster.run_until("all know", secs(5), |c| {
            c.running().all(|(_, p)| p.raft.voters().len() == id as usize)
        });
    }
    assert_eq!(ids(&cluster, 11), [1, 2, 3, 4, 5], "an observer has the same voter set");
    // Remove the leader repeatedly until one voter is left.
    for left in (1..=4).rev() {
        cluster.run_until("a leader", secs(10), Cluster::has_converged);
        let leader = cluster.leader().unwrap();
        let request = cluster.remove_voter_request(cluster.key(leader));
        assert_eq!(change(&mut cluster, leader, request), DONE);
        cluster.run_until("another leader", secs(10), |c| c.has_converged() && c.leader() != Some(leader));
        assert_eq!(cluster.raft(cluster.leader().unwrap()).voters().len(), left);
        assert!(!cluster.raft(leader).is_leader() && !ids(&cluster, leader).contains(&leader));
    }
    let last = cluster.leader().unwrap();
    let request = cluster.remove_voter_request(cluster.key(last));
    let (error, text) = change(&mut cluster, last, request);
    assert_eq!(error, ErrorCode::VOTER_NOT_FOUND);
    assert!(
        text.unwrap().starts_with("Cannot remove voter ReplicaKey(id="),
        "the last voter cannot be removed"
    );
}

#[test]
fn a_leader_that_is_removed_leads_until_it_is_committed_and_then_resigns() {
    let (mut cluster, leader) = converged_cluster(2, 3, 0);
    cluster.history.keep_events = true;
    let others: Vec<i32> = (1..=3).filter(|id| *id != leader).collect();
    others.iter().for_each(|id| cluster.kill(*id));
    let request = cluster.remove_voter_request(cluster.key(leader));
    cluster.operator_request(leader, request);
    cluster.run_for(Nanos::from_millis(500));
    assert!(cluster.raft(leader).is_leader() && !ids(&cluster, leader).contains(&leader));
    let at = cluster.append(leader).unwrap();
    cluster.run_for(Nanos::from_millis(100));
    others.iter().for_each(|id| cluster.start(*id));
    cluster.run_until("its last commit", secs(2), |c| {
        c.responses.len() == 1 && c.process(leader).applied > at.last_offset
    });
    assert_eq!(cluster.responses, [Response::RemoveVoter(ErrorCode::NONE, None)]);
    cluster.run_until("another leader", secs(5), |c| c.has_converged() && c.leader() != Some(leader));
    let reason = |event: &Event| match event {
        Event::LeaderResigned { reason, .. } => Some(*reason),
        _ => None,
    };
    let reasons: Vec<_> = cluster.history.events.iter().filter_map(|(_, _, event)| reason(event)).collect();
    assert_eq!(reasons, [crate::event::ResignReason::RemovedFromVoters]);
}

#[test]
fn uncommitted_change_is_reverted_by_truncation() {
    let (mut cluster, leader) = converged_cluster(3, 3, 1);
    cluster.isolate(leader);
    let request = cluster.remove_voter_request(cluster.key(if leader == 1 { 2 } else { 1 }));
    cluster.operator_request(leader, request);
    cluster.run_for(Nanos::from_millis(100));
    assert_eq!(ids(&cluster, leader).len(), 2, "a voter set takes effect as soon as it is appended");
    cluster.run_until("another leader", secs(10), |c| {
        !c.responses.is_empty() && c.leader().is_some_and(|id| id != leader)
    });
    assert_eq!(cluster.responses, [Response::RemoveVoter(ErrorCode::REQUEST_TIMED_OUT, None)]);
    let other = cluster.leader().unwrap();
    cluster.append(other).unwrap();
    cluster.cut.clear();
    cluster.run_until("agreement", secs(10), Cluster::has_converged);
    assert_eq!(ids(&cluster, leader), [1, 2, 3]);
    assert!(cluster.history.truncations > 0);
}

#[test]
fn voters_survive_restarts_and_snapshots() {
    let (mut cluster, leader) = converged_cluster(4, 3, 1);
    let request = cluster.add_voter_request(4);
    assert_eq!(change(&mut cluster, leader, request), DONE);
    cluster.adjust = |config| config.max_bytes_between_snapshots = 300;
    for id in [1, 2, 3, 4, 11] {
        cluster.kill(id);
        cluster.start(id);
    }
    cluster.run_until("a leader", secs(10), Cluster::has_converged);
    for _ in 0..10 {
        let leader = cluster.leader().unwrap();
        cluster.append(leader).unwrap();
        cluster.run_for(Nanos::from_millis(200));
    }
    assert!(cluster.history.snapshots_written > 0);
    // A node with an empty disk learns the voters from the snapshot.
    cluster.kill(11);
    cluster.replace_disk(11);
    cluster.start(11);
    cluster.run_until("the observer", secs(10), Cluster::has_converged);
    assert!(cluster.history.snapshots_loaded > 0);
    assert_eq!(ids(&cluster, 11), [1, 2, 3, 4]);
    assert_eq!(cluster.raft(11).kraft_version(), 1);
}

#[test]
fn a_voter_on_a_new_disk_does_not_vote_until_it_is_added() {
    let (mut cluster, leader) = converged_cluster(5, 3, 0);
    let lost = if leader == 1 { 2 } else { 1 };
    let old = cluster.key(lost);
    cluster.kill(lost);
    cluster.replace_disk(lost);
    cluster.start(lost);
    cluster.run_for(secs(3));
    // The replaced node fetches as an observer, so with the third voter down the leader cannot commit.
    let third = 6 - leader - lost;
    cluster.kill(third);
    let at = cluster.append(leader).unwrap();
    cluster.run_for(secs(1));
    assert!(
        cluster.raft(leader).high_watermark().unwrap() <= at.base_offset,
        "the replaced node does not count toward the majority"
    );
    cluster.start(third);
    cluster.run_until("a leader", secs(10), Cluster::has_converged);
    let leader = cluster.leader().unwrap();
    let request = cluster.add_voter_request(lost);
    let (error, text) = change(&mut cluster, leader, request);
    assert_eq!(error, ErrorCode::DUPLICATE_VOTER);
    assert!(text.unwrap().contains(&format!("id={lost}, directoryId={}", cluster.key(lost).directory_id)));
    let request = cluster.remove_voter_request(old);
    assert_eq!(change(&mut cluster, leader, request), DONE);
    cluster.run_for(secs(1));
    let request = cluster.add_voter_request(lost);
    assert_eq!(change(&mut cluster, leader, request), DONE);
    assert_eq!(cluster.raft(leader).voters().node(lost).unwrap().key, cluster.key(lost));
}

#[test]
fn invalid_changes_get_kafka_errors() {
    let (mut cluster, leader) = converged_cluster(6, 1, 2);
    let cluster_id = "MkU3OEVBNTcwNTJENDM2Qg";
    let plain = cluster.add_voter_request(2);
    let add = |edit: &dyn Fn(&mut AddVoter)| {
        let Request::AddVoter(mut add) = plain.clone() else { unreachable!() };
        edit(&mut add);
        Request::AddVoter(add)
    };
    let other = Some("other".to_string());
    let elsewhere: (Arc<str>, Endpoint) = (Arc::from("OTHER"), Endpoint::new("c2", 9093));
    let mut key = cluster.key(1);
    let duplicate = key;
    key.directory_id = Uuid([9; 16]);
    let keys = format!("[ReplicaKey(id=1, directoryId={})]", duplicate.directory_id);
    let cases = [
        (
            add(&|add| add.cluster_id = other.clone()),
            ErrorCode::INCONSISTENT_CLUSTER_ID,
            format!("The given id \"other\" doesn't match the cluster id \"{cluster_id}\""),
        ),
        (
            add(&|add| add.voter = None),
            ErrorCode::INVALID_REQUEST,
            "Add voter request didn't include a valid voter".to_string(),
        ),
        (
            add(&|add| add.voter = Some(ReplicaKey::new(2, Uuid::ZERO))),
            ErrorCode::INVALID_REQUEST,
            "Add voter request didn't include a valid voter".to_string(),
        ),
        (
            add(&|add| add.listeners = vec![elsewhere.clone()]),
            ErrorCode::INVALID_REQUEST,
            "Add voter request didn't include the endpoint (Endpoints(endpoints={ListenerName(OTHER)=c2/<unresolved>:9093})) \
             for the default listener ListenerName(CONTROLLER)"
                .to_string(),
        ),
        (
            add(&|add| add.voter = Some(duplicate)),
            ErrorCode::DUPLICATE_VOTER,
            format!(
                "The voter id for ReplicaKey(id=1, directoryId={}) is already part of the set of voters {keys}.",
                duplicate.directory_id
            ),
        ),
        (
            Request::RemoveVoter(RemoveVoter { cluster_id: None, voter: None }),
            ErrorCode::INVALID_REQUEST,
            "Remove voter request didn't include a valid voter".to_string(),
        ),
        (
            cluster.remove_voter_request(key),
            ErrorCode::VOTER_NOT_FOUND,
            format!(
                "Cannot remove voter ReplicaKey(id=1, directoryId={}) from the set of voters {keys}",
                key.directory_id
            ),
        ),
    ];
    for (request, error, text) in cases {
        assert_eq!(change(&mut cluster, leader, request), (error, Some(text)));
    }
    // A node that has never fetched is not caught up.
    let request = add(&|_| ());
    cluster.kill(2);
    cluster.replace_disk(2);
    cluster.start(2);
    let key = cluster.key(2);
    let request = match request {
        Request::AddVoter(add) => Request::AddVoter(AddVoter { voter: Some(key), ..add }),
        _ => unreachable!(),
    };
    cluster.isolate(2);
    cluster.cut.remove(&(leader, 2));
    let (error, text) = change(&mut cluster, leader, request);
    assert_eq!(error, ErrorCode::REQUEST_TIMED_OUT);
    let behind =
        format!("Aborted add voter operation for ReplicaKey(id=2, directoryId={})", key.directory_id);
    assert!(
        text.is_none_or(|text| text == format!("{behind} since it is lagging behind")),
        "the new voter is lagging, or its response was lost"
    );
}

#[test]
fn one_change_at_a_time_and_none_before_the_leader_has_committed() {
    let (mut cluster, leader) = converged_cluster(7, 3, 2);
    let (four, five) = (cluster.add_voter_request(4), cluster.add_voter_request(5));
    cluster.operator_request(leader, four);
    cluster.operator_request(leader, five);
    cluster.run_until("both answers", secs(5), |c| c.responses.len() == 2);
    let busy = "Request timed out waiting for leader to handle previous voter change request";
    let want = [
        Response::AddVoter(ErrorCode::REQUEST_TIMED_OUT, Some(busy.to_string())),
        Response::AddVoter(ErrorCode::NONE, None),
    ];
    assert_eq!(cluster.responses, want);
    cluster.responses.clear();
    // A change that timed out can still commit, and blocks other changes until then.
    (1..=4).filter(|id| *id != leader).for_each(|id| cluster.isolate(id));
    let request = cluster.remove_voter_request(cluster.key(4));
    cluster.operator_request(leader, request);
    cluster.run_for(Nanos::from_millis(2_100));
    assert_eq!(cluster.responses, [Response::RemoveVoter(ErrorCode::REQUEST_TIMED_OUT, None)]);
    let request = cluster.add_voter_request(5);
    let (error, text) = change(&mut cluster, leader, request);
    let text = text.unwrap();
    assert_eq!(error, ErrorCode::REQUEST_TIMED_OUT);
    assert!(
        text.starts_with(
            "Request timed out waiting for voters to commit the latest voter change at Optional["
        ),
        "{text}"
    );
    // A static quorum changes its voters by its configuration.
    let mut fixed = Cluster::new(8, 3, 1);
    fixed.start_all();
    fixed.run_until("a leader", secs(10), Cluster::has_converged);
    let leader = fixed.leader().unwrap();
    for (request, action) in
        [(fixed.add_voter_request(11), "adding"), (fixed.remove_voter_request(fixed.key(1)), "removing")]
    {
        let text = format!("Cluster doesn't support {action} voter because the kraft.version feature is 0");
        assert_eq!(change(&mut fixed, leader, request), (ErrorCode::UNSUPPORTED_VERSION, Some(text)));
    }
    let follower = 1 + leader % 3;
    let request = fixed.add_voter_request(11);
    assert_eq!(change(&mut fixed, follower, request), (ErrorCode::NOT_LEADER_OR_FOLLOWER, None));
}

#[test]
fn voter_with_a_new_endpoint_updates_the_leader() {
    let (mut cluster, leader) = converged_cluster(9, 3, 0);
    let moved = 1 + leader % 3;
    cluster.kill(moved);
    cluster.adjust = |config| {
        config.listeners.push((Arc::from("SECOND"), Endpoint::new("second", 1)));
    };
    cluster.start(moved);
    cluster.run_until("it is known", secs(10), |c| {
        c.running().all(|(_, p)| p.raft.voters().node(moved).unwrap().listeners.len() == 2)
    });
    assert_eq!(ids(&cluster, moved), [1, 2, 3]);
    let node = cluster.raft(leader).voters().node(moved).unwrap().clone();
    let epoch = cluster.raft(leader).epoch();
    cluster.run_for(secs(3));
    let update = |edit: &dyn Fn(&mut UpdateVoter)| {
        let mut update = UpdateVoter { cluster_id: None, epoch, node: node.clone() };
        edit(&mut update);
        Request::UpdateVoter(update)
    };
    let cases = [
        (update(&|_| ()), ErrorCode::NONE),
        (update(&|it| it.epoch -= 1), ErrorCode::FENCED_LEADER_EPOCH),
        (update(&|it| it.node.supported_kraft_versions = (0, 0)), ErrorCode::INVALID_REQUEST),
        (update(&|it| it.node.listeners.clear()), ErrorCode::INVALID_REQUEST),
        (update(&|it| it.node.key.directory_id = Uuid([9; 16])), ErrorCode::VOTER_NOT_FOUND),
    ];
    for (request, error) in cases {
        assert_eq!(change(&mut cluster, leader, request), (error, None));
        cluster.run_for(secs(1));
    }
}

#[test]
fn voters_of_a_static_quorum_update_every_new_leader() {
    let mut cluster = Cluster::new(8, 3, 0);
    cluster.start_all();
    cluster.run_until("a leader", secs(10), Cluster::has_converged);
    let updated = |cluster: &Cluster| {
        let roles = cluster.running().map(|(_, process)| &process.raft.quorum.role);
        roles.filter(|role| matches!(role, Role::Follower { has_updated_leader: true, .. })).count()
    };
    cluster.run_until("both updates", secs(5), |c| updated(c) == 2);
    let leader = cluster.leader().unwrap();
    let (epoch, end) = (cluster.raft(leader).epoch(), cluster.raft(leader).log_end_offset());
    for (id, error) in [(1 + leader % 3, ErrorCode::NONE), (7, ErrorCode::VOTER_NOT_FOUND)] {
        let mut node = cluster.raft(leader).local_node();
        node.key.id = id;
        let request = Request::UpdateVoter(UpdateVoter { cluster_id: None, epoch, node });
        assert_eq!(change(&mut cluster, leader, request), (error, None));
    }
    assert_eq!(cluster.raft(leader).log_end_offset(), end, "kraft.version 0 has no VotersRecord");
    cluster.kill(leader);
    cluster.run_until("another leader", secs(10), |c| c.leader().is_some() && updated(c) == 0);
    cluster.run_until("its update", secs(5), |c| updated(c) == 1);
}

#[test]
fn controllers_auto_join_if_enabled() {
    let mut cluster = Cluster::growing(10, 1, 2, 1);
    cluster.adjust = |config| config.auto_join = true;
    cluster.start_all();
    cluster.run_until("three voters", secs(30), |c| c.running().all(|(_, p)| p.raft.voters().len() == 3));
    cluster.run_until("a leader", secs(10), Cluster::has_converged);
    // A voter with a new disk removes its old entry and joins again.
    let leader = cluster.leader().unwrap();
    let lost = 1 + leader % 3;
    cluster.kill(lost);
    cluster.replace_disk(lost);
    cluster.start(lost);
    let key = cluster.key(lost);
    cluster.run_until("it votes again", secs(30), |c| c.raft(leader).voters().is_voter(key));
    assert_eq!(ids(&cluster, leader), [1, 2, 3]);
}

fn one_of<T: Copy>(cluster: &mut Cluster, choices: &[T]) -> T {
    choices[cluster.rng.next_u32() as usize % choices.len()]
}

/// Injects or heals a random fault, or requests a voter change.
fn random_fault(cluster: &mut Cluster, controllers: i32) {
    let all: Vec<i32> = cluster.hosts.keys().copied().collect();
    let id = one_of(cluster, &all);
    let runs = cluster.hosts[&id].process.is_some();
    let leader = cluster.leader();
    match cluster.rng.next_u32() % 12 {
        0 if runs => cluster.kill(id),
        1 if runs => {
            let part = cluster.rng.next_u32() % 1_000;
            let unsynced = one_of(cluster, &[Unsynced::Lost, Unsynced::Kept, Unsynced::Part(part)]);
            cluster.power_off(id, unsynced, true);
        }
        2 if leader.is_some() => cluster.kill(leader.unwrap()),
        3 => cluster.isolate(id),
        4 => {
            let other = one_of(cluster, &all);
            cluster.cut.insert((id, other));
        }
        5 | 6 => cluster.cut.clear(),
        7 => cluster.chaos.loss_per_mille = one_of(cluster, &[0, 0, 20, 200]),
        _ => {
            // Send the request to a node that considers itself the leader; sometimes there are several.
            let leaders: Vec<i32> =
                cluster.running().filter(|(_, p)| p.raft.is_leader()).map(|(id, _)| id).collect();
            for leader in leaders {
                let target = 1 + (cluster.rng.next_u32() % controllers as u32) as i32;
                let voters = cluster.raft(leader).voters();
                let request = match voters.node(target) {
                    Some(node) if voters.len() > 2 => cluster.remove_voter_request(node.key),
                    Some(_) => continue,
                    None => cluster.add_voter_request(target),
                };
                cluster.operator_request(leader, request);
            }
        }
    }
    for id in all {
        let later = Nanos::from_millis(u64::from(cluster.rng.next_u32() % 1_500));
        cluster.start_later(id, later);
    }
}

/// Runs one seed and returns the number of completed changes.
fn run(seed: u64) -> usize {
    let _named = SeedGuard(seed);
    let (voters, more) = [(1, 3), (3, 2), (3, 3), (2, 2)][(seed % 4) as usize];
    let mut cluster = Cluster::growing(seed, voters, more, 1);
    cluster.chaos = Chaos {
        latency_us: (100, 1 + cluster.rng.next_u64() % 20_000),
        loss_per_mille: 0,
        sync_us: (50, 1_000 + cluster.rng.next_u64() % 3 * 5_000),
        slow_disk: None,
        through_wire: seed.is_multiple_of(16),
    };
    if seed.is_multiple_of(3) {
        cluster.adjust = |config| {
            config.max_bytes_between_snapshots = 600;
            config.fetch_snapshot_max_bytes = 250;
        };
    }
    cluster.append_every = Some((20, 100));
    cluster.start_all();
    cluster.run_for(secs(3));
    for _ in 0..14 {
        random_fault(&mut cluster, voters + more);
        let pause = Nanos::from_millis(u64::from(cluster.rng.next_u32() % 1_200));
        cluster.run_for(pause);
    }
    cluster.cut.clear();
    cluster.chaos = Chaos::default();
    for id in cluster.hosts.keys().copied().collect::<Vec<_>>() {
        cluster.start_later(id, Nanos::ZERO);
    }
    cluster.run_for(secs(1));
    cluster.append_every = None;
    cluster.run_until("convergence after the faults", secs(30), Cluster::has_converged);
    let leader = cluster.leader().unwrap();
    let at = cluster.append(leader).unwrap();
    cluster.run_until("a commit after the faults", secs(5), |c| {
        c.running().all(|(_, process)| process.applied > at.last_offset)
    });
    let voters = cluster.raft(leader).voters();
    assert!(
        cluster.running().all(|(_, process)| process.raft.voters() == voters),
        "all nodes have the same voter set"
    );
    let done = |response: &&Response| {
        matches!(response, Response::AddVoter(ErrorCode::NONE, _) | Response::RemoveVoter(ErrorCode::NONE, _))
    };
    cluster.responses.iter().filter(done).count()
}

/// Set `RAFT_SEEDS=A..B` at build time to run more seeds.
#[test]
fn quorum_is_safe_during_voter_changes_under_faults() {
    let (from, to) = match option_env!("RAFT_SEEDS").and_then(|range| range.split_once("..")) {
        Some((from, to)) => (from.parse().unwrap(), to.parse().unwrap()),
        None => (0, 60),
    };
    let changes: usize = (from..to).map(run).sum();
    assert!(changes as u64 > (to - from) / 2, "too few voter changes: {changes} in {} runs", to - from);
}
