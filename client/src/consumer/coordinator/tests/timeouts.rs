//! Tests of a member of a classic group whose brokers are down, are silent or deny its requests.

use wire::ApiKey;
use wire::error::ErrorCode;

use super::{assignment_history, cluster, process, spec};
use crate::event::ClientEvent;
use crate::testing::ms;
use crate::workload::Commit;

#[test]
fn a_rebootstrap_makes_the_leader_rejoin() {
    let (mut fake, script) = cluster(1);
    let mut billing = process(spec(Commit::Auto, &[]));
    fake.start(&mut billing);
    fake.run(&mut billing, ms(2_000));

    fake.kill(1);
    fake.kill(2);
    fake.run(&mut billing, ms(6_000));
    fake.down.clear();
    fake.run(&mut billing, ms(10_000));

    assert_eq!(assignment_history(&fake)[2..], ["-0", "billing-1 joined 2", "+0 =0"]);
    assert_eq!(script.borrow().joins.last().unwrap().2, "cached metadata has changed");
}

#[test]
fn a_lookup_without_a_response_is_repeated() {
    let (mut fake, script) = cluster(1);
    let mut billing = process(spec(Commit::None, &[]));
    fake.start(&mut billing);
    fake.run(&mut billing, ms(2_000));

    script.borrow_mut().inject_errors(ApiKey::Heartbeat, &[ErrorCode::NOT_COORDINATOR]);
    script.borrow_mut().unresponsive.push(ApiKey::FindCoordinator);
    fake.run(&mut billing, ms(3_900));
    let (lookups, heartbeats) = (fake.count(ApiKey::FindCoordinator), script.borrow().heartbeats);

    script.borrow_mut().unresponsive.clear();
    fake.run(&mut billing, ms(6_000));
    assert!(fake.count(ApiKey::FindCoordinator) > lookups);
    assert!(script.borrow().heartbeats > heartbeats);
}

#[test]
fn commit_sync_times_out_while_its_request_is_in_flight() {
    let (mut fake, script) = cluster(1);
    script.borrow_mut().unresponsive.push(ApiKey::OffsetCommit);
    fake.produce(0, &["shop-0"]);
    let mut billing = process(spec(Commit::After, &[("default.api.timeout.ms", "2000")]));
    fake.start(&mut billing);

    fake.run(&mut billing, ms(2_000));
    assert_eq!(fake.exit, None);
    fake.run(&mut billing, ms(2_900));
    assert_eq!(fake.exit, Some(1));
    assert!(fake.events.iter().any(|(_, event)| matches!(event, ClientEvent::CommitUnanswered { .. })));
}

#[test]
fn a_denied_heartbeat_is_retried() {
    let (mut fake, script) = cluster(1);
    script.borrow_mut().inject_errors(ApiKey::Heartbeat, &[ErrorCode::GROUP_AUTHORIZATION_FAILED]);
    let mut billing = process(spec(Commit::Auto, &[]));
    fake.start(&mut billing);
    fake.run(&mut billing, ms(4_000));
    assert_eq!((fake.exit, script.borrow().heartbeats), (None, 2));
}
