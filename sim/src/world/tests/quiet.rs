//! A caller that polls only when events are pending misses nothing.

use super::*;

/// Runs a two-second exchange, polling after every step or, if `on_demand` is set, only when events are
/// pending. Returns each event with the time at which it was observed, and the number of polls.
fn heard(quietly: bool) -> (Vec<(SimTime, Happened)>, u32) {
    let (world, s, c) = pair(3, Echo::default(), every_10ms());
    let told = run(world, async move |stage| {
        stage.start(s).await.unwrap();
        stage.start(c).await.unwrap();
        let (mut told, mut looks) = (Vec::new(), 0);
        while stage.world().next_at().is_some_and(|next| next <= at(2)) {
            match quietly {
                true => stage.run_quietly(at(2), SimTime::END).unwrap(),
                false => _ = stage.step().unwrap(),
            }
            looks += 1;
            let now = stage.world().now();
            told.extend(stage.world_mut().take_happened().into_iter().map(|happened| (now, happened)));
        }
        (told, looks)
    });
    told.unwrap().1
}

#[test]
fn what_is_told_is_heard_at_once() {
    let ((all, every), (quietly, few)) = (heard(false), heard(true));
    assert!(all.len() > 100, "{}", all.len());
    assert_eq!(quietly, all);
    assert!(few < every / 2, "{few} of {every}");
}

#[test]
fn a_quiet_run_ends_at_its_limit_and_when_it_is_time_to_look() {
    let (world, s, c) = pair(3, Echo::default(), every_10ms());
    run(world, async move |stage| {
        stage.start(s).await.unwrap();
        stage.start(c).await.unwrap();
        stage.run_until(at(1)).unwrap();
        stage.world_mut().set_events_wanted(false);
        stage.world_mut().take_happened();
        let look = SimTime(at(1).0 + SECOND / 4);
        stage.run_quietly(at(2), look).unwrap();
        let late = stage.world().now().since(look);
        assert!(stage.world().now() >= look && late < Nanos::from_millis(10), "{late:?}");
        stage.run_quietly(at(2), SimTime::END).unwrap();
        assert!(stage.world().now() <= at(2) && stage.world().next_at().unwrap() > at(2));
    })
    .unwrap();
}
