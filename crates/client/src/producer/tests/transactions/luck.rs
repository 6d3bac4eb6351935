//! Randomized tests of transactions with injected coordinator faults.

use super::*;

/// Injects random faults into the first `until` requests.
fn bad_luck(seed: u64, until: u32) -> Chance {
    let mut rng: Rng = rng(seed);
    let mut calls = 0;
    Box::new(move |_| {
        calls += 1;
        const ERRORS: [ErrorCode; 7] = [
            ErrorCode::COORDINATOR_NOT_AVAILABLE,
            ErrorCode::NOT_COORDINATOR,
            ErrorCode::COORDINATOR_LOAD_IN_PROGRESS,
            ErrorCode::CONCURRENT_TRANSACTIONS,
            ErrorCode::REQUEST_TIMED_OUT,
            ErrorCode::TRANSACTION_ABORTABLE,
            ErrorCode::UNKNOWN_SERVER_ERROR,
        ];
        // The last error is usually fatal, so it is drawn rarely.
        let known = if below(&mut rng, 20) == 0 { 7 } else { 6 };
        let error = ERRORS[below(&mut rng, known) as usize];
        match below(&mut rng, 12) {
            _ if calls > until => Luck::Good,
            0 | 1 => Luck::Refused(error),
            2 => Luck::DoneBut(error),
            3 => Luck::Silence,
            _ => Luck::Good,
        }
    })
}

#[test]
fn whatever_coordinators_answer_a_producer_is_never_stuck_and_never_in_two_transactions() {
    let (mut done, mut dead) = (0, 0);
    for seed in 0..120 {
        let level = 1 + (seed % 2) as i16;
        let mut fake = cluster(level);
        let model = Model::install(&mut fake, bad_luck(seed, 60));
        let mut breaks = rng(seed + 1000);
        fake.rule = Box::new(move |seen| match (seen.key, below(&mut breaks, 30)) {
            (ApiKey::ApiVersions | ApiKey::Metadata, _) => Fall::Answer,
            (ApiKey::Produce, 0) => Fall::DoAndBreak,
            (_, 1) => Fall::Break,
            _ => Fall::Answer,
        });
        let mut app = App::new(&[("request.timeout.ms", "2000"), ("max.block.ms", "5000")], 12);
        fake.start(&mut app);
        fake.run(&mut app, ms(400_000));
        match app.doing {
            Doing::Done => done += 1,
            Doing::Dead => dead += 1,
            doing => panic!("seed {seed}: stuck in {doing:?}, {:?}", app.producer.transaction_state()),
        }
        let model = model.borrow();
        if level == 2 {
            for (epoch, writers) in writers(&fake) {
                assert_eq!(writers.len(), 1, "seed {seed}: {writers:?} under epoch {epoch}");
                let number: u64 = writers[0].parse().unwrap();
                if let (Some(told), Some(ended)) = (app.told.get(&number), model.ended.get(&epoch)) {
                    assert_eq!(told, ended, "seed {seed}: transaction {number} under epoch {epoch}");
                }
            }
        }
        let committed = app.told.values().filter(|commit| **commit).count();
        assert!(model.ends.iter().filter(|commit| **commit).count() >= committed, "seed {seed}");
    }
    assert!(done >= 30 && dead > 0, "{done} came to their end, {dead} died");
}
