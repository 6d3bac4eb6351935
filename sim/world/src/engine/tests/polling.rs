//! A caller that polls only when events are pending misses nothing.

use super::*;

/// Runs a two-second exchange, polling after every step or, if `on_demand` is set, only when events are
/// pending. Returns each event with the time at which it was observed, and the number of polls.
fn observed_events(on_demand: bool) -> (Vec<(SimTime, SimEvent)>, u32) {
    let (world, s, c) = pair(3, Echo::default(), every_10ms());
    let events = run(world, async move |sim| {
        sim.start(s).await.unwrap();
        sim.start(c).await.unwrap();
        let (mut events, mut polls) = (Vec::new(), 0);
        while sim.world().next_at().is_some_and(|next| next <= at(2)) {
            match on_demand {
                true => sim.run_until_event(at(2), SimTime::END).unwrap(),
                false => _ = sim.step().unwrap(),
            }
            polls += 1;
            let now = sim.world().now();
            events.extend(sim.world_mut().take_events().into_iter().map(|event| (now, event)));
        }
        (events, polls)
    });
    events.unwrap().1
}

#[test]
fn events_are_observed_without_delay() {
    let ((all, every), (on_demand, few)) = (observed_events(false), observed_events(true));
    assert!(all.len() > 100, "{}", all.len());
    assert_eq!(on_demand, all);
    assert!(few < every / 2, "{few} of {every}");
}

#[test]
fn run_until_event_stops_at_its_limit_and_at_the_poll_time() {
    let (world, s, c) = pair(3, Echo::default(), every_10ms());
    run(world, async move |sim| {
        sim.start(s).await.unwrap();
        sim.start(c).await.unwrap();
        sim.run_until(at(1)).unwrap();
        sim.world_mut().set_events_wanted(false);
        sim.world_mut().take_events();
        let poll_at = SimTime(at(1).0 + SECOND / 4);
        sim.run_until_event(at(2), poll_at).unwrap();
        let late = sim.world().now().since(poll_at);
        assert!(sim.world().now() >= poll_at && late < Nanos::from_millis(10), "{late:?}");
        sim.run_until_event(at(2), SimTime::END).unwrap();
        assert!(sim.world().now() <= at(2) && sim.world().next_at().unwrap() > at(2));
    })
    .unwrap();
}
