//! Runs lab sheets unchanged. The expected output of each command is written below it.
//!
//! `= ` marks a whole line of output, in order; `~ ` a line in any order; `! ` text that must not appear. `…`
//! matches anything and `⇥` is a tab. All other lines are typed.

use std::path::Path;

use shell::{Alias, Shell};

/// True if `line` matches a pattern in which `…` is a wildcard.
fn matches_pattern(pattern: &str, line: &str) -> bool {
    let parts: Vec<&str> = pattern.split('…').collect();
    let [first, middle @ .., last] = parts.as_slice() else { return pattern == line };
    let Some(mut rest) = line.strip_prefix(first) else { return false };
    for part in middle {
        let Some(at) = rest.find(part) else { return false };
        rest = &rest[at + part.len()..];
    }
    rest.ends_with(last)
}

/// Types a lab sheet and returns the shell in its final state.
fn run_sheet(name: &str) -> Shell {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("tests/sheets/{name}.txt"));
    let sheet = std::fs::read_to_string(&path).unwrap_or_else(|e| panic!("{}: {e}", path.display()));
    let mut shell = Shell::new(None, 7).with_sheet();
    let (mut printed, mut at, mut checks) = (String::new(), 0, false);
    for (number, line) in sheet.lines().enumerate() {
        let shown = || format!("{name}.txt, line {}: {line}\nprinted:\n", number + 1);
        let pattern = line.get(2..).unwrap_or_default().replace('⇥', "\t");
        match line.get(..2) {
            Some("= ") => {
                let found = printed.lines().skip(at).position(|line| matches_pattern(&pattern, line));
                at += found.unwrap_or_else(|| panic!("{}{printed}", shown())) + 1;
            }
            Some("~ ") => {
                assert!(printed.lines().any(|line| matches_pattern(&pattern, line)), "{}{printed}", shown());
            }
            Some("! ") => assert!(!printed.contains(&pattern), "{}{printed}", shown()),
            _ => {
                if std::mem::take(&mut checks) {
                    printed.clear();
                    at = 0;
                }
                printed.push_str(&shell.line(line).text);
                continue;
            }
        }
        checks = true;
    }
    shell
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn scaling_a_cluster() {
    run_sheet("scaling");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn servers_on_one_host() {
    run_sheet("one-host");
}

#[test]
fn a_producer_warns_of_each_retry() {
    run_sheet("retries");
}

#[test]
fn brokers_by_name() {
    run_sheet("by-name");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn getting_started() {
    run_sheet("getting-started");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn kafka_on_linux() {
    run_sheet("linux");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_course_on_the_command_line() {
    run_sheet("command-line");
}

#[test]
fn an_old_sheet_for_windows() {
    run_sheet("windows");
}

#[test]
fn a_university_with_prompts_and_sample_output() {
    run_sheet("university");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn several_brokers_with_zookeeper() {
    run_sheet("several-brokers");
}

#[test]
fn a_sheet_for_powershell() {
    run_sheet("powershell");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn functions_loops_and_kcat() {
    run_sheet("functions");
}

#[test]
fn pipelines_with_connect_and_a_schema_registry() {
    run_sheet("pipelines");
}

#[test]
fn offsets_and_settings() {
    run_sheet("groups");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn tools_print_advertised_addresses_and_the_session_replays() {
    let (saved, replayed) = digests(&mut run_sheet("advertised"));
    assert_eq!(saved, replayed);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_rate_over_time() {
    run_sheet("rates");
}

/// Returns the digest that `save` reports and the digest of a run of the saved file.
fn digests(shell: &mut Shell) -> (String, String) {
    let reply = shell.line("save lab.json");
    let output = reply.text.trim().rsplit(' ').next().unwrap_or_default().to_owned();
    let (name, text) = reply.files.into_iter().next().unwrap_or_else(|| panic!("{}", reply.text));
    let sheet = scenario::parse(Path::new(&name), text).unwrap_or_else(|e| panic!("{e}"));
    let options = sim::runner::Setup::of_seed(7);
    let outcome = sim::runner::run(&sheet.variant(None).unwrap(), &options).unwrap();
    assert_eq!(outcome.report.verdict, account::Verdict::Pass, "{:?}", outcome.report.reason);
    (output, outcome.trail.end)
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_saved_session_replays_to_the_same_digest() {
    for name in ["scaling", "one-host", "linux", "groups", "functions", "several-brokers"] {
        let (output, run) = digests(&mut run_sheet(name));
        assert_eq!(output, run, "{name}");
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn different_command_after_back_changes_the_session() {
    let mut shell = Shell::new(None, 7);
    shell.line("kafka-topics --bootstrap-server localhost:9092 --create --topic t --replication-factor 3");
    shell.line("kafka-console-consumer --bootstrap-server localhost:9093 --topic t");
    let prompt = shell.prompt();
    shell.line("docker kill broker-1");
    assert!(shell.prompt().contains("broker-1 down"));
    shell.line("wait 20s");
    assert!(shell.line("back 15s").text.contains("before: wait 20s"));
    shell.line("back");
    shell.line("back");
    assert_eq!(shell.prompt(), prompt);
    shell.line("docker stop broker-2");
    let status = shell.line("status").text;
    assert!(status.contains("broker-1 up  broker-2 down"), "{status}");
    let (output, run) = digests(&mut shell);
    assert_eq!(output, run);
}

#[test]
fn a_session_goes_back_to_a_command_by_its_number() {
    let mut shell = Shell::new(None, 7);
    shell.line("docker compose up -d");
    shell.line("kafka-topics --bootstrap-server localhost:9092 --create --topic t --replication-factor 3");
    shell.line("ls");
    shell.line("docker kill broker-1");
    shell.line("wait 20s");
    let history = shell.line("history").text;
    let fourth = history.lines().nth(3).unwrap_or_default();
    assert!(fourth.trim_start().starts_with("4 ") && fourth.ends_with("docker kill broker-1"), "{history}");
    assert!(shell.line("back to 4").text.contains("before: docker kill broker-1"));
    assert!(!shell.prompt().contains("down"));
    assert_eq!(shell.line("history").text.lines().count(), 3);
    assert!(shell.line("back to 3").text.contains("nothing has changed since then"));
    assert!(shell.line("back to 9").text.contains("there is no command 9"));
    shell.line("back to 1");
    assert_eq!(shell.prompt(), "$ ");
}

/// Only a few snapshots keep their cluster, so most of these are restored by a replay.
#[test]
fn going_back_by_replay_restores_the_same_session() {
    let mut shell = Shell::new(None, 7);
    shell.line("kafka-topics --bootstrap-server localhost:9092 --create --topic t --replication-factor 3");
    shell.line("kafka-console-consumer --bootstrap-server localhost:9093 --topic t");
    let produce = "echo m | kafka-console-producer --bootstrap-server localhost:9093 --topic t";
    let lines =
        ["wait 5s", produce, "wait 1s", "wait 1s", "docker kill broker-1", "wait 20s", produce, "wait 2s"];

    let mut earlier = Vec::new();
    for line in lines {
        earlier.push(shell.clone());
        shell.line(line);
    }
    for mut expected in earlier.into_iter().rev() {
        shell.line("back");
        let mut restored = shell.clone();
        assert_eq!(restored.prompt(), expected.prompt());
        for line in ["wait 3s", "status", "save s.json"] {
            let found = restored.line(line);
            let wanted = expected.line(line);
            assert_eq!(found.files, wanted.files);
            assert_eq!(found.text.matches("m\n").count(), wanted.text.matches("m\n").count());
        }
    }
}

/// A long wait stores snapshots, so going back a little does not repeat all of it.
#[test]
#[ignore = "slow: cargo slow-tests"]
fn back_into_a_long_wait_uses_a_snapshot() {
    let mut shell = Shell::new(None, 7);
    shell.line("docker compose up -d\nkafka-topics --bootstrap-server localhost:9092 --create --topic t");
    shell.line("wait 20m");
    let prompt = shell.prompt();
    assert!(shell.line("back 40s").text.contains("before: wait 20m"));
    assert!(shell.prompt().starts_with("1160."), "{}", shell.prompt());
    shell.line("wait 40s");
    assert_eq!(shell.prompt(), prompt);
    shell.line("back 19m");
    assert!(shell.prompt().starts_with("60."), "{}", shell.prompt());
    let (output, run) = digests(&mut shell);
    assert_eq!(output, run);
    shell.line("back");
    assert!(shell.prompt().starts_with("0."), "{}", shell.prompt());
}

#[test]
fn pace_advances_time_at_the_prompt() {
    let mut shell = Shell::new(None, 7);
    shell.line("docker compose up -d");
    assert_eq!(
        shell.tick(5_000_000_000),
        shell::Reply::default(),
        "time does not advance unless a pace is set"
    );
    shell.line("pace 2x");
    shell.line("docker kill broker-1");
    (0..70).for_each(|_| _ = shell.tick(100_000_000));
    assert!(shell.prompt().starts_with("14.0s broker-1 down"), "{}", shell.prompt());
    assert!(shell.line("back 10s").text.contains("back at 4.0s"));
    shell.line("back");
    assert_eq!(shell.prompt(), "0.0s $ ");
    shell.line("docker kill broker-2");
    shell.tick(3_000_000_000);
    shell.line("pace off");
    shell.tick(3_000_000_000);
    assert!(shell.prompt().starts_with("6.0s"), "{}", shell.prompt());
    assert!(shell.line("pace fast").text.contains("pace expects a speed"));
    let (output, run) = digests(&mut shell);
    assert_eq!(output, run);
}

#[test]
fn aliases_resolve_container_names_and_ports() {
    let alias = |node: &str, names: &[&str], addresses: &[&str]| Alias {
        node: node.to_owned(),
        names: names.iter().map(ToString::to_string).collect(),
        addresses: addresses.iter().map(ToString::to_string).collect(),
    };
    let aliases = vec![
        alias("broker-1", &["left", "lab-left"], &["left:19092", "localhost:29092"]),
        alias("broker-2", &["right"], &["right:19092", "127.0.0.1:39092"]),
    ];
    let cluster = serde_json::json!({ "title": "t", "cluster": { "brokers": 2, "controllers": 1 } });
    let mut shell =
        Shell::new(Some(cluster), 7).with_files(aliases, &[("a/x.yml".into(), "services:".into())]);
    assert_eq!(shell.line("cat x.yml").text.trim(), "services:");
    let started = shell.line("docker compose up -d").text;
    assert!(started.contains(" Container lab-left  Started"), "{started}");
    for (line, expected) in [
        ("docker stop right", "right"),
        ("docker start project-right-1", "right"),
        ("kafka-topics --bootstrap-server localhost:39092 --create --topic t", "Created topic t."),
        ("docker exec lab-left kafka-topics --bootstrap-server right:19092 --list", "t\n"),
        ("docker stop kafka1", "No such container"),
        ("docker stop zookeeper", "it is not part of this lab"),
        ("docker ps", "lab-left"),
        ("status", "broker-1 (lab-left) up"),
    ] {
        let printed = shell.line(line).text;
        assert!(printed.contains(expected), "{line}: {printed}");
    }
    let refused = shell.line("kafka-topics --bootstrap-server localhost:9092 --list").text;
    assert!(
        refused.contains("nothing is listening at localhost:9092; the brokers are at localhost:29092"),
        "{refused}"
    );
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn only_exit_ends_a_session() {
    let mut shell = Shell::new(None, 7);
    for (line, status) in [
        ("kafka-topcis --list", 127),
        ("echo )", 2),
        ("cat /none", 1),
        ("docker frobnicate", 1),
        ("docker exec", 1),
        ("docker stop", 1),
        ("sleep soon", 1),
        ("cd /none", 1),
        ("seq 1 99999999999", 1),
        ("kafka-server-start.sh none.properties", 1),
        ("grep -E '(' config/server.properties", 1),
        ("bash -c 'exit 3'", 3),
        ("(exit 4)", 4),
        ("false || true && ! true", 1),
        ("while true; do echo x; done", 1),
        ("echo done", 0),
    ] {
        let reply = shell.line(line);
        assert!(!reply.exited, "{line}");
        assert_eq!(shell.status(), status, "{line}: {}", reply.text);
    }
    assert!(shell.line("exit 5").exited);
    assert_eq!(shell.status(), 5);
}

#[test]
fn scripts_pipes_and_files_work_together() {
    let mut shell = Shell::new(None, 7);
    let reply = shell.line(
        "n=0\nwhile [ $n -lt 3 ]; do n=$((n+1)); if [ $n = 2 ]; then continue; fi; echo \"line $n\"; done > out.txt\n\
         cat out.txt | sort -r | head -1\nsed -i 's/line/row/' out.txt; cat out.txt\n\
         for f in config/s*.properties; do basename $f; done\ncat <<EOF | tr a b || echo no tr\n$n\nEOF\n\
         alias say='echo said'; say 'a  b'\nbash -c 'echo inner | cat'; echo $(seq 1 3)",
    );
    let expected = "line 3\nrow 1\nrow 3\nserver.properties\n";
    assert!(reply.text.starts_with(expected), "{}", reply.text);
    assert!(reply.text.ends_with("\n3\nsaid a  b\ninner\n1 2 3\n"), "{}", reply.text);
}

#[test]
fn cleaning_up_starts_no_cluster() {
    for line in [
        "docker stop ui",
        "docker logs ui",
        "docker compose down; docker rm -f broker-1",
        "docker compose down; docker compose stop broker-1",
        "docker compose down; docker inspect -f {{.Name}} broker-1",
    ] {
        let mut shell = Shell::new(None, 7);
        let printed = shell.line(line).text;
        assert!(printed.contains("No such container"), "{line}: {printed}");
        assert_eq!(shell.line("docker ps -q").text, "", "{line}");
    }
}

#[test]
fn id_prints_the_user_or_the_group() {
    let mut shell = Shell::new(None, 7);
    assert_eq!(shell.line("echo $(id -u):$(id -g) $(id -un)").text, "1000:1000 student\n");
    assert!(shell.line("id -u kafka").text.contains("not supported"));
}

#[test]
fn every_tool_of_kafka_runs_or_is_refused_by_name() {
    let kafka = "acls broker-api-versions client-metrics cluster configs console-consumer console-producer \
                 console-share-consumer consumer-groups consumer-perf-test delegation-tokens delete-records dump-log \
                 e2e-latency features get-offsets groups jmx leader-election log-dirs metadata-quorum metadata-shell \
                 producer-perf-test reassign-partitions replica-verification run-class server-start server-stop \
                 share-consumer-perf-test share-groups storage streams-application-reset streams-groups topics \
                 transactions verifiable-consumer verifiable-producer verifiable-share-consumer";
    let connect = "distributed mirror-maker plugin-path standalone";

    let mut shell = Shell::new(None, 7);
    for (prefix, names) in [("kafka-", kafka), ("connect-", connect), ("", "trogdor")] {
        for name in names.split(' ') {
            let printed = shell.line(&format!("bin/{prefix}{name}.sh --help")).text;
            assert!(!printed.is_empty() && !printed.contains("bash: "), "{name}: {printed}");
        }
    }
}
