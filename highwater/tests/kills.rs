//! Kills random nodes under load and checks what their clients observed. Set `KILLS=1000` for more kills than
//! the default.

use std::process::{Command, Output};

use world::rng::derive;

const NODES: [&str; 4] = ["broker-1", "broker-2", "broker-3", "controller-101"];

/// Returns a scenario that kills a random node `kills` times and restarts it, possibly while others are still
/// down.
fn scenario(kills: u32) -> String {
    let mut rng = derive(15, "kills");
    let mut steps = String::new();
    for _ in 0..kills {
        let node = NODES[rng.below(NODES.len() as u64) as usize];
        let (down, up) = (rng.below(400), rng.below(600));
        steps += &format!(
            r#"{{ "kill": "{node}" }}, {{ "wait": "{down}ms" }}, {{ "start": "{node}" }}, {{ "wait": "{up}ms" }},
"#
        );
    }
    format!(
        r#"{{
  "title": "Nodes are killed at random",
  "cluster": {{ "brokers": 3, "controllers": 1,
    "config": {{ "broker.session.timeout.ms": 1000, "broker.heartbeat.interval.ms": 200 }} }},
  "topics": [{{ "name": "t", "assignment": [[1, 2, 3], [2, 3, 1], [3, 1, 2]], "config": {{ "min.insync.replicas": 2 }} }}],
  "clients": {{
    "shop": {{ "producer": {{ "topic": "t", "rate": "200/s", "keys": 20 }} }},
    "billing": {{ "consumer": {{ "partitions": ["t-0", "t-1", "t-2"], "from": "beginning" }} }}
  }},
  "steps": [
    {{ "expect": {{ "client": "billing", "received": {{ "at_least": 20 }} }}, "within": "60s" }},
    {steps}
    {{ "expect": {{ "topic": "t", "isr_size": 3 }}, "within": "120s" }},
    {{ "expect": {{ "client": "shop", "acked_rate": {{ "at_least": "100/s", "over": "2s" }} }}, "within": "120s" }},
    {{ "stop": "shop" }}
  ],
  "finally": {{ "violations": [] }}
}}"#
    )
}

fn highwater(words: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_highwater")).args(words).env("NO_COLOR", "1").output().unwrap()
}

#[test]
#[ignore = "slow: cargo slow-tests"]
#[expect(
    clippy::disallowed_methods,
    reason = "it says how long the test is to take, and is no part of a run"
)]
fn random_kills_lose_no_acknowledged_message() {
    let kills = std::env::var("KILLS").map_or(20, |kills| kills.parse().expect("KILLS is a number"));
    let home = tempfile::tempdir().unwrap();
    let [file, history] =
        ["kills.json", "history.edn"].map(|name| home.path().join(name).display().to_string());
    std::fs::write(&file, scenario(kills)).unwrap();
    let run = highwater(&["run", &file, "--seed", "1", "--live", "--edn", &history]);
    let printed = String::from_utf8_lossy(&run.stdout);
    assert_eq!(run.status.code(), Some(0), "{printed}{}", String::from_utf8_lossy(&run.stderr));
    // The client history is also checked on its own, using only what the clients sent and received.
    let check = highwater(&["check", &history]);
    let printed = String::from_utf8_lossy(&check.stdout);
    assert_eq!(check.status.code(), Some(0), "{printed}{}", String::from_utf8_lossy(&check.stderr));
    let text = std::fs::read_to_string(&history).unwrap();
    let acknowledged = text.lines().filter(|line| line.contains(":ok") && line.contains(":send")).count();
    assert!(acknowledged > 1000, "{acknowledged} messages were acknowledged");
}
