//! Randomized tests of transactions with injected coordinator faults.

use super::*;

/// Injects random faults into the first `until` requests.
fn random_faults(seed: u64, until: u32) -> FaultScript {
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
            _ if calls > until => Action::Succeed,
            0 | 1 => Action::Reject(error),
            2 => Action::ApplyWithError(error),
            3 => Action::ApplySilently,
            _ => Action::Succeed,
        }
    })
}

#[test]
fn coordinator_faults_never_stall_the_producer_or_mix_transactions() {
    let (mut done, mut dead) = (0, 0);
    for seed in 0..120 {
        let level = 1 + (seed % 2) as i16;
        let mut fake = cluster(level);
        let model = Model::install(&mut fake, random_faults(seed, 60));
        let mut breaks = rng(seed + 1000);
        fake.rule = Box::new(move |seen| match (seen.key, below(&mut breaks, 30)) {
            (ApiKey::ApiVersions | ApiKey::Metadata, _) => RequestAction::Respond,
            (ApiKey::Produce, 0) => RequestAction::ApplyAndDisconnect,
            (_, 1) => RequestAction::Disconnect,
            _ => RequestAction::Respond,
        });
        let mut app = App::new(&[("request.timeout.ms", "2000"), ("max.block.ms", "5000")], 12);
        fake.start(&mut app);
        fake.run(&mut app, ms(400_000));
        match app.app_state {
            AppState::Done => done += 1,
            AppState::Dead => dead += 1,
            doing => panic!("seed {seed}: stuck in {doing:?}, {:?}", app.producer.transaction_state()),
        }
        let model = model.borrow();
        if level == 2 {
            for (epoch, writers) in writers(&fake) {
                assert_eq!(writers.len(), 1, "seed {seed}: {writers:?} under epoch {epoch}");
                let number: u64 = writers[0].parse().unwrap();
                if let (Some(reported), Some(ended)) = (app.outcomes.get(&number), model.ended.get(&epoch)) {
                    assert_eq!(reported, ended, "seed {seed}: transaction {number} under epoch {epoch}");
                }
            }
        }
        let committed = app.outcomes.values().filter(|commit| **commit).count();
        assert!(model.ends.iter().filter(|commit| **commit).count() >= committed, "seed {seed}");
    }
    assert!(done >= 30 && dead > 0, "{done} runs finished, {dead} failed fatally");
}

#[test]
fn batches_are_neither_sent_nor_expired_while_a_coordinator_is_awaited() {
    for (level, awaited) in [(1, ApiKey::AddPartitionsToTxn), (2, ApiKey::TxnOffsetCommit)] {
        let mut fake = cluster(level);
        let loading = move |key| match key == awaited {
            true => Action::Reject(ErrorCode::COORDINATOR_LOAD_IN_PROGRESS),
            false => Action::Succeed,
        };
        let model = Model::install(&mut fake, Box::new(loading));
        let config = [("request.timeout.ms", "1000"), ("delivery.timeout.ms", "2000"), ("linger.ms", "5")];
        let mut app = App::new(&config, 1);
        fake.start(&mut app);
        fake.run(&mut app, ms(10_000));
        assert_eq!(fake.failed(), vec![], "{awaited}");
        assert_eq!(fake.count(ApiKey::Produce), 0, "{awaited}");

        model.borrow_mut().action = no_faults();
        fake.run(&mut app, ms(12_000));
        assert_eq!(fake.failed().len(), 2, "{awaited}");
        assert_eq!(app.outcomes.get(&0), Some(&false), "{awaited}");
    }
}
