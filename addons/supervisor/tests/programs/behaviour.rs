use std::collections::BTreeSet;
use std::net::Ipv4Addr;

use guest::protocol::{ExitStatus, Input, Notice, Output, SocketId, ThreadDelays};

use crate::world::{SECOND, World, case, shell};

/// Runs a command with and without a seccomp listener, and returns what it has printed.
pub fn repeats(command: &[String], seed: u8) -> String {
    let first = World::succeed(command.to_vec(), seed);
    let second = World::start_without_listener(command.to_vec(), seed).unwrap().finish();
    assert_eq!(first.printed, second.printed);
    assert_eq!(first.trace, second.trace);
    first.printed
}

#[test]
fn the_seed_decides_addresses_ids_and_random_bytes() {
    let [first, second] = [1, 2].map(|seed| repeats(&case("identity"), seed));
    let differing: Vec<_> =
        first.lines().zip(second.lines()).filter(|(a, b)| a != b).map(|(a, _)| &a[..6]).collect();
    assert_eq!(differing, ["random"; 3]);
}

#[test]
fn the_seed_decides_the_order_of_threads() {
    let orders: BTreeSet<String> = (1..=4).map(|seed| repeats(&case("threads"), seed)).collect();
    assert_eq!(orders.len(), 4);
}

#[test]
fn a_held_thread_is_overtaken_for_a_small_share_of_the_time() {
    let run = |thread_delays| {
        let mut world = World::start(case("lateness"), 1).unwrap();
        world.restart(|launch| launch.thread_delays = thread_delays);
        let numbers: Vec<u64> = world.finish().printed.split(' ').map(|it| it.parse().unwrap()).collect();
        (numbers[0], numbers[1])
    };
    let delays = Some(ThreadDelays { min_nanos: 10_000_000, max_nanos: 20_000_000 });
    let (plain, held) = (run(None), run(delays));
    assert!(plain.0 <= 2 && (10..=22).contains(&held.0), "{plain:?} {held:?}");
    assert!(held.1 <= plain.1 * 11 / 10, "{plain:?} {held:?}");
    assert_eq!(held, run(delays));
}

#[test]
fn sleeps_and_timers_take_virtual_time() {
    repeats(&case("timers"), 1);
}

#[test]
fn a_wait_ends_slightly_late_as_on_linux() {
    repeats(&case("timer_slack"), 1);
}

#[test]
fn signals_interrupt_and_restart_calls() {
    repeats(&case("signals"), 1);
}

#[test]
fn processes_share_pipes_locks_and_futexes() {
    for seed in 1..=3 {
        repeats(&case("processes"), seed);
    }
}

#[test]
fn epoll_reports_levels_and_edges() {
    repeats(&case("readiness"), 1);
}

#[test]
fn connections_carry_large_transfers_and_report_errors() {
    repeats(&case("connections"), 1);
}

#[test]
fn an_unknown_host_does_not_resolve_and_is_reported() {
    let mut world = World::start(shell("getent ahosts unknown.invalid"), 1).unwrap();
    assert_eq!(world.run(60 * SECOND), Ok(Some(ExitStatus::Code(2))));
    assert_eq!(world.notices(), [Notice::UnknownHost { name: "unknown.invalid".to_owned() }]);
}

#[test]
fn the_network_interfaces_are_those_of_the_world() {
    assert_eq!(repeats(&case("interfaces"), 1), "1 lo 127.0.0.1\n2 eth0 10.0.0.2\n");
}

#[test]
fn a_thread_that_spins_for_another_repeats() {
    repeats(&case("spin_for_flag"), 1);
}

#[test]
fn a_program_accepts_connections_of_the_world() {
    let mut world = World::start(case("server"), 1).unwrap();
    assert_eq!(world.run(SECOND), Ok(None));
    let (socket, peer) = (SocketId::FIRST_ACCEPTED, Ipv4Addr::new(10, 0, 0, 3));
    world.inputs =
        vec![Input::Accepted { socket, port: 80, peer }, Input::Received { socket, bytes: b"ping".into() }];
    assert_eq!(world.run(SECOND), Ok(Some(ExitStatus::Code(0))));
    assert_eq!(world.printed, "ping from 10.0.0.3\n");
    let (listen, stop) = (Output::Listen { port: 80 }, Output::StopListening { port: 80 });
    assert_eq!(
        world.outputs,
        [listen, Output::Send { socket, bytes: b"pong".into() }, Output::Close { socket }, stop]
    );
}

#[test]
fn a_printed_line_is_an_output_at_once_and_sigterm_ends_a_wait() {
    let mut world = World::start(case("print_and_pause"), 1).unwrap();
    assert_eq!(world.run(SECOND), Ok(None));
    assert_eq!(world.printed, "ready\n");
    world.inputs.push(Input::Terminate);
    assert_eq!(world.run(SECOND), Ok(Some(ExitStatus::Signal(libc::SIGTERM))));
}

#[test]
fn a_shell_runs_pipelines_and_background_jobs() {
    let script = "sleep 600 & job=$!; cat; echo one | tr a-z A-Z >/dev/stdout; sleep 60; kill $job; wait $job 2>/dev/null
                  echo $?; date -u +%s";
    assert_eq!(repeats(&shell(script), 1), "ONE\n143\n1700000060\n");
}

#[test]
fn the_state_directory_has_a_fixed_name_and_new_temporary_files_are_private() {
    let script = "cd $HIGHWATER_DIR; echo kept >file; pwd -P; mkdir /tmp/highwater-private; cd /tmp/highwater-private; pwd -P";
    let world = World::succeed(shell(script), 1);
    assert_eq!(world.printed, "/highwater-dir\n/tmp/highwater-private\n");
    assert_eq!(std::fs::read_to_string(world.state_dir.path().join("file")).unwrap(), "kept\n");
    assert!(!std::path::Path::new("/tmp/highwater-private").exists());
}

/// Sends a signal of the host to every process whose command line has `marker`. Returns their number.
fn signal_from_outside(marker: &str, signal: i32) -> usize {
    let marked = std::fs::read_dir("/proc").unwrap().flatten().filter_map(|entry| {
        let pid: i32 = entry.file_name().to_str()?.parse().ok()?;
        let command = std::fs::read_to_string(entry.path().join("cmdline")).ok()?;
        command.contains(marker).then_some(pid)
    });
    // SAFETY: kill takes two integers.
    marked.filter(|pid| unsafe { libc::kill(*pid, signal) } == 0).count()
}

#[test]
fn a_program_that_the_host_suspends_and_continues_runs_as_before() {
    // No process of another test has this name among its arguments.
    let unique = tempfile::tempdir().unwrap();
    let marker = unique.path().display().to_string();
    for name in ["timers", "signals", "processes", "readiness"] {
        let run = |signals: &[i32]| {
            let mut world = World::start([case(name), vec![marker.clone()]].concat(), 1).unwrap();
            let status = loop {
                if let Some(status) = world.run(world.now + SECOND / 2).unwrap() {
                    break status;
                }
                signals.iter().for_each(|signal| assert_ne!(signal_from_outside(&marker, *signal), 0));
            };
            assert_eq!(status, ExitStatus::Code(0), "{name}: {}", world.printed);
            world.trace
        };
        assert_eq!(run(&[libc::SIGSTOP, libc::SIGCONT]), run(&[]), "{name}");
    }
}
