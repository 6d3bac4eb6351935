//! Async functions as clients of a scenario. `examples/async-service` tests a whole service.
//!
//! Most functions assert for themselves: a panic is a crash, which fails the run.

use highwater::function::{Context, KafkaError};
use highwater::{ErrorKind, Scenario, Value, json};

/// Returns a scenario with one broker, the topics `in` and `out`, and the function `app`.
fn scenario(app: Value, steps: Value) -> Scenario {
    let config = json!({
        "offsets.topic.num.partitions": 1, "offsets.topic.replication.factor": 1,
        "transaction.state.log.num.partitions": 1, "transaction.state.log.replication.factor": 1,
        "transaction.state.log.min.isr": 1, "group.initial.rebalance.delay.ms": 0,
    });
    let builder = Scenario::builder("A function").brokers(1).topic("in", 2, 1).topic("out", 1, 1);
    let scenario = builder.client("app", json!({ "function": app })).step(json!({ "wait": "1s" })).build();
    scenario.unwrap().set("/cluster/config", config).set("/steps", steps)
}

async fn idle(_: Context) -> Result<(), KafkaError> {
    std::future::pending().await
}

#[test]
fn a_function_must_be_both_declared_and_supplied() {
    let declared = scenario(json!({}), json!([{ "wait": "1s" }]));
    let missing = declared.run().unwrap_err();
    assert_eq!(missing.kind(), ErrorKind::Invalid);
    assert!(missing.to_string().contains("`Scenario::function(\"app\", …)`"), "{missing}");
    let unknown = declared.function("app", idle).function("ap", idle).run().unwrap_err();
    assert!(unknown.to_string().contains("the scenario has no function \"ap\""), "{unknown}");
}

#[test]
fn the_command_line_refuses_a_function() {
    let file = concat!(env!("CARGO_MANIFEST_DIR"), "/../examples/async-service/tests/billing.json");
    for arguments in
        [&["run"][..], &["run", "--allow-programs"], &["run", "--live"], &["sweep", "--seeds", "1..2"]]
    {
        let mut command = std::process::Command::new(env!("CARGO_BIN_EXE_highwater"));
        let output = command.args(arguments).arg(file).output().unwrap();
        let stderr = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(2), "{arguments:?}: {stderr}");
        assert!(stderr.contains("\"billing\" is a Rust function"), "{arguments:?}: {stderr}");
        assert!(stderr.contains("from a Rust test") && !stderr.contains("if you trust"), "{stderr}");
    }
}

#[cfg(not(madsim))]
#[test]
fn without_madsim_the_error_says_what_to_set() {
    let error = scenario(json!({}), json!([{ "wait": "1s" }])).function("app", idle).run().unwrap_err();
    assert!(error.to_string().contains(r#"rustflags = ["--cfg", "madsim"]"#), "{error}");
}

#[cfg(madsim)]
#[expect(clippy::disallowed_methods, clippy::disallowed_types, reason = "a function uses madsim's runtime")]
mod on_madsim {
    use std::future::{pending, poll_fn};
    use std::io;
    use std::pin::Pin;
    use std::sync::Arc;
    use std::time::{Duration, Instant};

    use highwater::function::{Consumer, ConsumerRecord, Offsets, Record, Stream, TopicPartition};
    use highwater::{Report, Verdict};
    use madsim::task::{spawn, yield_now};
    use madsim::time::{sleep, timeout};
    use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

    use super::*;

    type Outcome = Result<(), Box<dyn std::error::Error>>;

    const SECOND: Duration = Duration::from_secs(1);

    fn printed(line: &str) -> Value {
        json!({ "expect": { "client": "app", "printed": line }, "within": "90s" })
    }

    /// Runs a function that must return `Ok`.
    fn assert_completes(main: impl AsyncFn(Context) -> Outcome + Copy + Send + Sync + 'static) {
        let complete = move |context: Context| async move {
            connect(&context).await;
            main(context.clone()).await.map(|()| context.println("done"))
        };
        run(scenario(json!({}), json!([printed("done")])).function("app", complete)).assert_passed();
    }

    fn run(scenario: Scenario) -> Report {
        scenario.seed(1).run().unwrap()
    }

    /// A run fails if its function never reaches a broker.
    async fn connect(context: &Context) {
        context.producer(&[]).unwrap().send(Record::to("in").partition(1).value("hello")).await.unwrap();
    }

    async fn poll_some(consumer: &mut Consumer) -> Result<Vec<ConsumerRecord>, KafkaError> {
        consumer.poll(30 * SECOND).await.inspect(|records| assert!(!records.is_empty()))
    }

    #[test]
    fn timers_are_in_step_with_the_world() {
        assert_completes(async |context: Context| {
            let producer = context.producer(&[("linger.ms", "0")])?;
            let mut consumer = context.consumer(&[("auto.offset.reset", "earliest")])?;
            consumer.assign(&[TopicPartition::new("out", 0)])?;
            for ms in [1, 7, 250, 3_333] {
                let (start, nap) = (Instant::now(), Duration::from_millis(ms));
                sleep(nap).await;
                assert!((nap..nap + Duration::from_micros(5)).contains(&start.elapsed()));
            }
            // If the world lagged behind, or ran ahead to its next event, a round trip would not be short.
            for round in 0..10 {
                sleep(Duration::from_millis(137)).await;
                let start = Instant::now();
                producer.send(Record::to("out").value("x")).await?;
                assert!(round == 0 || start.elapsed() < Duration::from_millis(10), "{:?}", start.elapsed());
                assert_eq!(poll_some(&mut consumer).await?.len(), 1);
            }
            let start = Instant::now();
            assert!(consumer.poll(SECOND).await?.is_empty());
            assert_eq!(start.elapsed().as_millis(), 1_000);
            Ok(())
        });
    }

    #[test]
    fn a_pause_stops_all_tasks_but_not_the_clock() {
        let steps = json!([printed("ready"), { "pause": "app" }, { "wait": "5s" }, { "resume": "app" }, printed("gap 5")]);
        let main = async |context: Context| -> Outcome {
            connect(&context).await;
            let ticker = spawn(async move {
                loop {
                    let start = Instant::now();
                    context.println("ready");
                    sleep(Duration::from_millis(300)).await;
                    context.println(format_args!("gap {}", start.elapsed().as_secs_f64().round()));
                }
            });
            Ok(ticker.await?)
        };
        run(scenario(json!({}), steps).function("app", main)).assert_passed();
    }

    #[test]
    fn a_kill_ends_all_tasks_and_keeps_only_what_was_stored() {
        struct LastWords(Context);
        impl Drop for LastWords {
            fn drop(&mut self) {
                self.0.store("starts", [9]);
                self.0.println("too late");
            }
        }
        let steps = json!([
            printed("start 1 of app.2: fast"), { "kill": "app.2" }, printed("start 2 of app.2"),
            { "pause": "app.2" }, { "wait": "3s" }, { "kill": "app.2" }, printed("start 3 of app.2"),
            { "expect": { "client": "app", "printed": { "not": "too late" } } },
        ]);
        let token = Arc::new(());
        let held = token.clone();
        let main = move |context: Context| {
            let held = held.clone();
            async move {
                connect(&context).await;
                if context.instance() == 2 {
                    let starts = context.load("starts").map_or(1, |stored| stored[0] + 1);
                    context.store("starts", [starts]);
                    let last_words = LastWords(context.clone());
                    spawn(async move {
                        sleep(2 * SECOND).await;
                        drop((last_words, held));
                    });
                    let mode = context.env("MODE").unwrap();
                    context.println(format_args!("start {starts} of {}: {mode}", context.name()));
                }
                idle(context).await
            }
        };
        let app = json!({ "instances": 2, "restart": "1s", "env": { "MODE": "fast" } });
        run(scenario(app, steps).function("app", main)).assert_passed();
        assert_eq!(Arc::strong_count(&token), 1, "the tasks of a run are dropped");
    }

    #[test]
    fn a_stop_ends_a_function_unless_it_listens() {
        let steps = json!([{ "wait": "1s" }, { "stop": "app" }]);
        let deaf = async |context: Context| {
            connect(&context).await;
            idle(context).await
        };
        let report = run(scenario(json!({}), steps.clone()).function("app", deaf));
        assert!(report.passed() && report.to_string().contains("143"), "{report}");
        let listening = async |context: Context| -> Outcome {
            connect(&context).await;
            context.stopping().await;
            sleep(SECOND).await;
            context.println(format_args!("stopping: {}", context.is_stopping()));
            Ok(())
        };
        let report = run(scenario(json!({}), steps).function("app", listening));
        assert!(report.passed() && report.to_string().contains("stopping: true"), "{report}");
    }

    #[test]
    #[ignore = "slow: cargo slow-tests"]
    fn an_error_or_a_panic_in_any_task_is_a_crash() {
        let main = async |context: Context| -> Outcome {
            connect(&context).await;
            if context.load("crashed").is_some() {
                // madsim restarts a node up to ten seconds after a panic, which must not hit this process.
                sleep(12 * SECOND).await;
                context.println("recovered");
                return Ok(());
            }
            context.store("crashed", "");
            match context.env("HOW").unwrap() {
                "error" => return Err("no price for order 7".into()),
                "panic" => panic!("no price for order {}", 7),
                _ => drop(spawn(async { panic!("no price for order 7") })),
            }
            pending().await
        };
        for (how, code) in [("error", 1), ("panic", 101), ("task", 101)] {
            let crashing =
                scenario(json!({ "env": { "HOW": how } }), json!([{ "wait": "2s" }])).function("app", main);
            let report = run(crashing.clone());
            let text = report.to_string();
            assert_eq!(report.verdict(), Verdict::Expectation, "{text}");
            assert!(text.contains(&format!("app exited with {code} ")), "{text}");
            assert!(
                text.contains("no price for order 7") && text.contains("scenario.seed(1).run()"),
                "{text}"
            );
            assert_eq!(text.contains("tests/functions.rs:"), how != "error", "{text}");
            let restarting = crashing.set("/clients/app/function/restart", "100ms");
            let restarting = restarting.set("/steps", json!([printed("recovered")]));
            run(restarting.clone()).assert_passed();
            let report = run(restarting.set("/clients/app/function/crashes", "fail"));
            assert_eq!(report.verdict(), Verdict::Violation, "{report}");
            assert!(report.to_string().contains("app crashed once"), "{report}");
        }
    }

    #[test]
    #[ignore = "slow: cargo slow-tests"]
    fn a_task_that_yields_without_end_fails_the_run() {
        let main = async |context: Context| -> Outcome {
            connect(&context).await;
            loop {
                yield_now().await;
            }
        };
        // The load keeps the gaps between events short, and so the test.
        let shop = json!({ "producer": { "topic": "in", "rate": "200/s" } });
        let report = run(scenario(json!({}), json!([{ "wait": "1m" }]))
            .set("/clients/shop", shop)
            .function("app", main));
        assert!(!report.passed() && report.to_string().contains("always ready to run"), "{report}");
    }

    #[test]
    #[ignore = "slow: cargo slow-tests"]
    fn a_function_that_blocks_its_thread_is_an_error() {
        let main = async |_: Context| -> Outcome {
            loop {
                std::thread::park();
            }
        };
        let error =
            scenario(json!({}), json!([{ "wait": "1s" }])).function("app", main).sweep(1..=100).unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Invalid);
        assert!(error.to_string().contains("without waiting"), "{error}");
    }

    #[test]
    fn random_numbers_and_the_order_of_tasks_follow_the_seed() {
        let main = async |context: Context| -> Outcome {
            connect(&context).await;
            for task in std::collections::HashSet::<u32>::from_iter(0..8) {
                let context = context.clone();
                spawn(
                    async move { context.println(format_args!("{task} {}", madsim::rand::random::<u64>())) },
                );
            }
            sleep(SECOND).await;
            Ok(())
        };
        let scenario = scenario(json!({ "instances": 2 }), json!([{ "wait": "2s" }])).function("app", main);
        let digest = || run(scenario.clone()).digest().to_owned();
        let digests = std::thread::scope(|threads| {
            [(); 3].map(|()| threads.spawn(digest)).map(|run| run.join().unwrap())
        });
        assert_eq!(digests, [(); 3].map(|()| digests[0].clone()));
    }

    #[test]
    fn a_clock_fault_moves_the_wall_clock_of_the_host() {
        let steps =
            json!([printed("ready"), { "clock": { "node": "app", "step": "1h" } }, printed("3601 s later")]);
        let main = async |context: Context| -> Outcome {
            connect(&context).await;
            let start = context.system_time();
            context.println("ready");
            sleep(SECOND).await;
            context
                .println(format_args!("{} s later", context.system_time().duration_since(start)?.as_secs()));
            Ok(())
        };
        run(scenario(json!({}), steps).function("app", main)).assert_passed();
    }

    #[test]
    fn records_and_offsets_make_a_round_trip() {
        assert_completes(async |context: Context| {
            let out = TopicPartition::new("out", 0);
            let producer = context.producer(&[("linger.ms", "20000"), ("compression.type", "lz4")])?;
            let first = producer.send(Record::to("out").key("k").value([0xff, 0]).header("h", "v"));
            let second = producer.send(Record::to("out"));
            timeout(SECOND, producer.flush()).await?;
            assert_eq!((first.await?.offset, second.await?.offset), (Some(0), Some(1)));

            let settings =
                [("group.id", "g"), ("auto.offset.reset", "earliest"), ("enable.auto.commit", "false")];
            let mut consumer = context.consumer(&settings)?;
            consumer.subscribe(&["out"])?;
            // Polls that are cancelled do not keep it from joining, and lose nothing.
            let records = loop {
                if let Ok(records) = timeout(Duration::from_millis(3), consumer.poll(SECOND)).await {
                    break records?;
                }
            };
            let [first, second] = &records[..] else { panic!("{records:?}") };
            assert_eq!(
                (first.key.as_deref(), first.value.as_deref()),
                (Some(&b"k"[..]), Some(&[0xff, 0][..]))
            );
            assert_eq!(first.headers, [("h".to_owned(), Some(b"v".to_vec()))]);
            assert_eq!((&second.partition, second.offset, &second.value), (&out, 1, &None));

            assert_eq!(consumer.committed().await?, Offsets::new());
            consumer.commit_offsets(&Offsets::from([(out.clone(), 1)])).await?;
            assert_eq!(consumer.committed().await?[&out], 1);
            assert_eq!(consumer.positions()[&out], 2);
            consumer.seek(&out, 0)?;
            assert_eq!(poll_some(&mut consumer).await?, records);
            consumer.close().await;

            // The first member has left, so the second does not wait for its session to expire.
            let mut consumer = context.consumer(&settings)?;
            consumer.subscribe(&["out"])?;
            assert_eq!(consumer.poll(5 * SECOND).await?, records[1..]);
            Ok(())
        });
    }

    #[test]
    fn wrong_calls_are_errors() {
        fn assert_fails<T: std::fmt::Debug>(result: Result<T, KafkaError>, text: &str) {
            let error = result.unwrap_err().to_string();
            assert!(error.contains(text), "{error}");
        }
        assert_completes(async |context: Context| {
            assert_fails(context.producer(&[("linger.m", "1")]), "did you mean linger.ms?");
            assert_fails(context.producer(&[("bootstrap.servers", "broker-1")]), "expected an address");
            assert_fails(context.consumer(&[("group.id", &"g".repeat(40_000))]), "at most 32767");

            let mut consumer = context.consumer(&[])?;
            assert_fails(consumer.poll(SECOND).await, "call subscribe or assign");
            assert_fails(consumer.subscribe(&["in"]), "group.id");
            assert_fails(consumer.commit().await, "group.id");
            assert_fails(consumer.committed().await, "group.id");
            assert_fails(consumer.seek(&TopicPartition::new("in", 0), 0), "in-0 is not assigned");
            assert_fails(consumer.assign(&[TopicPartition::new("in", -1)]), "expected 0 or more");

            let mut producer = context.producer(&[("max.block.ms", "500"), ("buffer.memory", "100000")])?;
            assert_fails(producer.begin_transaction(), "transactional.id");
            assert_fails(producer.commit_transaction().await, "transactional.id");
            assert_fails(producer.send(Record::to("")).await, "INVALID_TOPIC_EXCEPTION");
            assert_fails(producer.send(Record::to("in").value(vec![0; 2 << 20])).await, "MESSAGE_TOO_LARGE");
            let blocked = producer.send(Record::to("in").partition(5).value(vec![0; 100_000]));
            assert_fails(producer.send(Record::to("in")).await, "queue is full");
            assert_fails(blocked.await, "not present in metadata after 500 ms");
            let abandoned = producer.send(Record::to("in"));
            drop(producer);
            assert_fails(abandoned.await, "was dropped");

            let mut producer = context.producer(&[("transactional.id", "t")])?;
            assert_fails(producer.begin_transaction(), "call init_transactions");
            producer.init_transactions().await?;
            assert_fails(producer.init_transactions().await, "already");
            assert_fails(producer.abort_transaction().await, "no transaction is open");
            assert_fails(producer.send(Record::to("in")).await, "state  READY");
            Ok(())
        });
    }

    /// Copies `in` to `out` in transactions, and aborts every third one.
    async fn copy(context: Context) -> Outcome {
        let mut producer = context.producer(&[("transactional.id", context.name())])?;
        producer.init_transactions().await?;
        let mut consumer = context.consumer(&[
            ("group.id", "copy"),
            ("group.protocol", context.env("PROTOCOL").unwrap()),
            ("auto.offset.reset", "earliest"),
            ("enable.auto.commit", "false"),
            ("isolation.level", "read_committed"),
        ])?;
        consumer.subscribe(&["in"])?;
        for round in 0.. {
            let records = consumer.poll(SECOND).await?;
            if records.is_empty() {
                continue;
            }
            producer.begin_transaction()?;
            for record in &records {
                drop(producer.send(Record::to("out").value(record.value.clone().unwrap())));
            }
            producer.send_offsets_to_transaction(&consumer.positions(), &consumer.group_metadata()?).await?;
            if round % 3 != 0 {
                producer.commit_transaction().await?;
                continue;
            }
            producer.abort_transaction().await?;
            if context.env("REWIND") == Some("true") {
                records
                    .iter()
                    .rev()
                    .try_for_each(|record| consumer.seek(&record.partition, record.offset))?;
            }
        }
        Ok(())
    }

    #[test]
    #[ignore = "slow: cargo slow-tests"]
    fn transactions_deliver_exactly_once_if_an_abort_is_rewound() {
        let steps = json!([
            { "wait": "2s" },
            { "intercept": { "api": "EndTxn", "from": "app", "do": { "kill": "sender" } }, "as": "crash" },
            { "expect": { "intercept": "crash", "hits": 1 } },
            { "wait": "2s" },
        ]);
        for (protocol, rewind) in [("classic", true), ("consumer", true), ("classic", false)] {
            let delivery = json!({ "from": "in", "to": "out", "guarantee": "exactly_once" });
            let env = json!({ "PROTOCOL": protocol, "REWIND": rewind });
            let app = json!({ "instances": 2, "restart": "1s", "env": env, "delivery": delivery });
            let shop = json!({ "producer": { "topic": "in", "rate": "5/s", "keys": 4, "count": 50 } });
            let report = run(scenario(app, steps.clone()).set("/clients/shop", shop).function("app", copy));
            let names: Vec<String> =
                report.violations().into_iter().map(|violation| violation.name).collect();
            assert_eq!(report.passed(), rewind, "{report}");
            assert_eq!(names.contains(&"missing-result".to_owned()), !rewind, "{report}");
        }
    }

    /// Copies `in` to `out` with short polls, so that rebalances begin and end outside them.
    async fn copy_at_least_once(context: Context) -> Outcome {
        let producer = context.producer(&[])?;
        let mut consumer = context.consumer(&[
            ("group.id", "copy"),
            ("group.protocol", context.env("PROTOCOL").unwrap()),
            ("auto.offset.reset", "earliest"),
            ("auto.commit.interval.ms", "500"),
        ])?;
        consumer.subscribe(&["in"])?;
        while !context.is_stopping() {
            let records = consumer.poll(Duration::from_millis(30)).await?;
            sleep(Duration::from_millis(madsim::rand::random::<u64>() % 200)).await;
            let send = |record: ConsumerRecord| producer.send(Record::to("out").value(record.value.unwrap()));
            for delivery in records.into_iter().map(send).collect::<Vec<_>>() {
                delivery.await?;
            }
        }
        consumer.close().await;
        Ok(())
    }

    #[test]
    #[ignore = "slow: cargo slow-tests"]
    fn automatic_commits_deliver_at_least_once_in_chaos() {
        let faults = json!({
            "kill": 1, "pause": 1, "cut": 1, "link": 1, "clock": 1, "client_kill": 1, "client_stop": 1,
            "request_drop": 1, "request_error": 1, "request_delay": 1, "request_kill": 1,
        });
        let app = json!({ "instances": 2, "restart": "1s", "delivery": { "from": "in", "to": "out" } });
        let chaos = Scenario::builder("A function in chaos")
            .topic("in", 3, 3)
            .topic("out", 1, 3)
            .client("shop", json!({ "producer": { "topic": "in", "rate": "3/s", "keys": 6 } }))
            .client("app", json!({ "function": app }))
            .step(json!({ "chaos": { "for": "30s", "every": "500ms..3s", "faults": faults } }))
            .build()
            .unwrap()
            .set("/cluster/config", json!({ "min.insync.replicas": 2, "offsets.topic.num.partitions": 1 }))
            .function("app", copy_at_least_once);
        let seeds = std::env::var("FUNCTION_SEEDS").map_or(3, |count| count.parse().unwrap());
        for protocol in ["classic", "consumer"] {
            let chaos = chaos.clone().set("/clients/app/function/env", json!({ "PROTOCOL": protocol }));
            chaos.sweep(1..=seeds).unwrap().assert_passed();
        }
    }

    async fn read(stream: &mut Stream, count: usize) -> io::Result<Vec<u8>> {
        let mut bytes = vec![0; count];
        let mut buffer = ReadBuf::new(&mut bytes);
        poll_fn(|context| Pin::new(&mut *stream).poll_read(context, &mut buffer)).await?;
        Ok(buffer.filled().to_vec())
    }

    #[test]
    fn a_stream_carries_requests_of_the_functions_own() {
        let main = async |context: Context| -> Outcome {
            for (address, kind) in [
                ("broker-1", io::ErrorKind::InvalidInput),
                ("broker-1:1", io::ErrorKind::ConnectionRefused),
                ("broker-9:9092", io::ErrorKind::HostUnreachable),
            ] {
                assert_eq!(context.connect(address).await.unwrap_err().kind(), kind);
            }
            let mut stream = context.connect(&context.bootstrap_servers()).await?;
            // ApiVersions version 0 with the correlation id 7, byte by byte.
            for byte in b"\0\0\0\x0a\0\x12\0\0\0\0\0\x07\xff\xff" {
                poll_fn(|context| Pin::new(&mut stream).poll_write(context, &[*byte])).await?;
            }
            let size = u32::from_be_bytes(read(&mut stream, 4).await?.try_into().unwrap()) as usize;
            let response = read(&mut stream, size + 1).await?;
            assert_eq!((response.len(), &response[..6]), (size, &b"\0\0\0\x07\0\0"[..]));
            context.println("answered");
            let error = read(&mut stream, 1).await.unwrap_err();
            context.println(format_args!("{:?}", error.kind()));
            Ok(())
        };
        let reset = json!({ "reset": { "between": [["app"], ["broker-1"]] } });
        let steps = json!([printed("answered"), reset, printed("ConnectionReset")]);
        run(scenario(json!({}), steps).function("app", main)).assert_passed();
    }
}
