//! Tests that the fast path for appending to an open batch behaves exactly like the general path.

use alloc::format;

use wire::drive::Now;

use super::*;
use crate::backoff::below;
use crate::event::Made;
use crate::io::Outputs;
use crate::producer::{NewRecord, Producer};

/// Creates a producer that has the metadata of its topic's three partitions.
fn started(config: &[(&str, &str)]) -> Producer {
    let (mut fake, mut shop) = (Fake::new(3, 3), process(spec(config)));
    fake.start(&mut shop);
    fake.run(&mut shop, ms(50));
    let Process::Producer(shop) = shop else { unreachable!() };
    shop.producer().clone()
}

#[test]
fn nobody_can_tell_the_ways_apart() {
    let others = [
        ("acks", "all"),
        ("partitioner.ignore.keys", "true"),
        ("max.request.size", "300"),
        ("buffer.memory", "20000"),
    ];
    let mut chance = rng(5);
    for other in others.into_iter().cycle().take(20) {
        let mut general = started(&[("batch.size", "900"), other]);
        let (topic, now, mut out) = (general.topic(&topic()), Now::default(), Outputs::new(0));
        let (mut short, mut usual) = (general.clone(), 0);
        for number in 0..200 {
            let mut draw = |bound| below(&mut chance, bound) as usize;
            let record = NewRecord {
                partition: [None, None, None, None, None, Some(1), Some(3), Some(-1)][draw(8)],
                timestamp: number as i64,
                key: [None, None, Some(&b"a"[..]), Some(b"bb")][draw(4)],
                value: [0; 300].get(..draw(320)),
                headers: &[],
                made: Made { number, at: now.mono },
            };
            usual += usize::from(short.clone().send_as_usual(topic, &record).is_some());
            assert_eq!(
                short.send(now, topic, &record, &mut out),
                general.send_any(now, topic, &record, &mut out)
            );
            assert_eq!(short.next_deadline(), general.next_deadline());
        }
        assert!(usual > 20, "{other:?}: {usual}");
        assert_eq!(format!("{:?}", short.accumulator), format!("{:?}", general.accumulator), "{other:?}");
    }
}
