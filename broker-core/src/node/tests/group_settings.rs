//! Settings of single groups, from the request to the coordinator.

use alloc::vec;

use wire::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use wire::messages::*;

use super::consumer_groups::{Consumer, Fixture};
use crate::metadata::ResourceType;

#[test]
fn coordinator_uses_the_timers_of_the_group() {
    let bounds = [
        ("group.consumer.min.session.timeout.ms", "1000"),
        ("group.consumer.min.heartbeat.interval.ms", "100"),
    ];
    let mut fixture = Fixture::new(&bounds, &[("purchases", 1)]);
    let settings = [("consumer.session.timeout.ms", "2000"), ("consumer.heartbeat.interval.ms", "300")];
    let configs = settings.map(|(name, value)| AlterableConfig {
        name: name.into(),
        config_operation: 0,
        value: Some(value.into()),
    });
    let resource = AlterConfigsResource {
        resource_type: ResourceType::Group.id(),
        resource_name: "quick".into(),
        configs: configs.into(),
    };
    let request = IncrementalAlterConfigsRequest { resources: vec![resource], validate_only: false };
    assert_eq!(fixture.lab.call(&mut fixture.client, 1, &request, |r| r.responses[0].error_code), 0);
    fixture.lab.run(100);

    let intervals = ["quick", "usual"].map(|group| {
        let member = Consumer::new(group, "m", &["purchases"]);
        fixture.lab.call(&mut fixture.client, 1, &member.request(), |r| r.heartbeat_interval_ms)
    });
    assert_eq!(intervals, [300, 5000]);
    fixture.lab.run(1_500);
    assert_eq!(fixture.describe("quick").3, 1);
    fixture.lab.run(1_000);
    assert_eq!((fixture.describe("quick").3, fixture.describe("usual").3), (0, 1));
}
