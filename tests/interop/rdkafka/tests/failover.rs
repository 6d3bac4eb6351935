//! rdkafka's producer and consumer work through a failover of a `TestCluster`.

use std::error::Error;
use std::ops::Range;
use std::time::Duration;

use highwater::{TestCluster, json};
use rdkafka::consumer::{BaseConsumer, CommitMode, Consumer};
use rdkafka::producer::{BaseProducer, BaseRecord, Producer};
use rdkafka::{ClientConfig, Message};

const TIMEOUT: Duration = Duration::from_secs(60);

fn send(producer: &BaseProducer, numbers: Range<u32>) -> Result<(), Box<dyn Error>> {
    for number in numbers {
        let value = number.to_string();
        producer.send(BaseRecord::<(), str>::to("orders").payload(&value)).map_err(|(error, _)| error)?;
    }
    Ok(producer.flush(TIMEOUT)?)
}

#[test]
fn orders_survive_a_lost_response_and_a_failover() -> Result<(), Box<dyn Error>> {
    let cluster = TestCluster::builder().topic("orders", 1, 3).start()?;
    let mut config = ClientConfig::new();
    config.set("bootstrap.servers", cluster.bootstrap());
    let producer: BaseProducer = config
        .clone()
        .set("client.id", "shop")
        .set("enable.idempotence", "true")
        .set("max.in.flight.requests.per.connection", "1")
        .set("socket.timeout.ms", "2000")
        .create()?;

    cluster.step(
        json!({ "intercept": { "from": "shop", "api": "Produce", "times": 1, "do": "drop_response" } }),
    )?;
    send(&producer, 0..100)?;
    assert_eq!(cluster.state()["intercepts"][0]["hits"], 1);
    let leader = cluster.leader("orders", 0);
    cluster.step(json!({ "kill": { "leader_of": "orders-0" } }))?;
    send(&producer, 100..200)?;
    assert_ne!(cluster.leader("orders", 0), leader);

    let consumer: BaseConsumer =
        config.set("group.id", "billing").set("auto.offset.reset", "earliest").create()?;
    consumer.subscribe(&["orders"])?;
    // A group's topic needs all three brokers when it is created.
    cluster.step(json!({ "start": format!("broker-{}", leader.ok_or("the partition had no leader")?) }))?;
    let mut received = Vec::new();
    for _ in 0..1000 {
        // The client also reports that the killed broker was unreachable.
        if let Some(Ok(message)) = consumer.poll(Duration::from_millis(100)) {
            received.push(message.payload_view::<str>().ok_or("a value is missing")??.parse::<u32>()?);
        }
        if received.len() == 200 {
            break;
        }
    }
    assert_eq!(received, Vec::from_iter(0..200));
    consumer.commit_consumer_state(CommitMode::Sync)?;
    cluster.step(json!({ "expect": { "group": "billing", "lag": 0 }, "within": "60s" }))?;
    cluster.check()?.assert_passed();
    Ok(())
}
