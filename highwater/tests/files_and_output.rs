//! End-to-end tests of input encodings, output paths and sanitized output.

use std::path::{Path, PathBuf};
use std::process::{Command, Output};

const QUICK: &str = r#"{ "title": "TITLE", "cluster": { "brokers": 1 }, "steps": [{ "wait": "1s" }] }"#;

/// Returns an empty directory for one test.
fn folder(name: &str) -> PathBuf {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join(name);
    let _ = std::fs::remove_dir_all(&folder);
    std::fs::create_dir_all(&folder).unwrap();
    folder
}

fn highwater(folder: &Path, args: &[&str]) -> Output {
    command(folder, args).output().expect("the binary starts")
}

fn command(folder: &Path, args: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_highwater"));
    command.args(args).current_dir(folder).env("NO_COLOR", "1");
    command
}

/// Returns the exit code and everything that was printed.
fn code_and_output(output: &Output) -> (Option<i32>, String) {
    let text = [output.stdout.as_slice(), output.stderr.as_slice()].concat();
    (output.status.code(), String::from_utf8(text).unwrap())
}

fn refused(folder: &Path, args: &[&str], message: &str) {
    let (code, text) = code_and_output(&highwater(folder, args));
    assert_eq!(code, Some(2), "{args:?}: {text}");
    assert!(text.contains(message), "{message} is not in {text}");
}

#[test]
fn files_are_read_in_any_common_encoding() {
    let folder = folder("saved");
    let text = QUICK.replace("TITLE", "Æ, ø og å");
    let utf16 =
        |order: fn(u16) -> [u8; 2]| format!("\u{feff}{text}").encode_utf16().flat_map(order).collect();
    let latin = text.chars().map(|c| c as u8).collect();
    let files: [(&str, Vec<u8>); 4] = [
        ("marked.json", format!("\u{feff}{text}").into()),
        ("little.json", utf16(u16::to_le_bytes)),
        ("big.json", utf16(u16::to_be_bytes)),
        ("latin.json", latin),
    ];
    for (name, bytes) in &files {
        std::fs::write(folder.join(name), bytes).unwrap();
    }
    for (name, _) in &files[..3] {
        let (code, text) = code_and_output(&highwater(&folder, &["run", name, "--seed", "1"]));
        assert!(code == Some(0) && text.contains("Æ, ø og å, seed 1"), "{name}: {text}");
    }
    refused(&folder, &["run", "latin.json"], "latin.json:1:13: found bytes that are not UTF-8 text");
    // A record copied with PowerShell's `>`.
    assert_eq!(
        highwater(&folder, &["run", "big.json", "--seed", "1", "--record", "a.rec"]).status.code(),
        Some(0)
    );
    let record = std::fs::read_to_string(folder.join("a.rec")).unwrap().replace('\n', "\r\n");
    let copied: Vec<u8> = format!("\u{feff}{record}\r\n").encode_utf16().flat_map(u16::to_le_bytes).collect();
    std::fs::write(folder.join("a.rec"), copied).unwrap();
    assert_eq!(highwater(&folder, &["replay", "a.rec"]).status.code(), Some(0));
}

#[test]
fn inputs_are_never_overwritten() {
    let folder = folder("overwritten");
    std::fs::write(folder.join("a.json"), QUICK).unwrap();
    for option in ["--record", "--edn", "--trace", "--junit", "--sarif"] {
        refused(
            &folder,
            &["run", "a.json", "--seed", "1", option, "./a.json"],
            "is an input of this command",
        );
    }
    refused(
        &folder,
        &["run", "a.json", "--edn", "b", "--record", "b"],
        "this file is also the output of --record",
    );
    refused(&folder, &["run", "a.json", "--edn", "no/b"], "its directory does not exist");
    refused(
        &folder,
        &["sweep", "a.json", "--seeds", "1..2", "--jsonl", "a.json"],
        "is an input of this command",
    );
    refused(&folder, &["shrink", "a.json", "--seed", "1", "--out", "a.json"], "is an input of this command");
    assert_eq!(std::fs::read_to_string(folder.join("a.json")).unwrap(), QUICK);
}

#[test]
fn disks_of_two_runs_are_not_mixed() {
    let folder = folder("disks");
    std::fs::write(folder.join("a.json"), QUICK).unwrap();
    let run = ["run", "a.json", "--keep-disks", "disks", "--seed"];
    let (code, text) = code_and_output(&highwater(&folder, &[&run[..], &["1"]].concat()));
    assert_eq!(code, Some(0), "{text}");
    refused(&folder, &[&run[..], &["2"]].concat(), "which would be mixed");
    refused(&folder, &["run", "a.json", "--keep-disks", "a.json"], "expected a directory");
}

#[test]
fn lines_of_another_sweep_are_not_merged() {
    let folder = folder("foreign");
    std::fs::write(folder.join("a.json"), QUICK).unwrap();
    std::fs::write(folder.join("b.json"), QUICK.replace("1s", "2s")).unwrap();
    let lines = highwater(&folder, &["sweep", "a.json", "--seeds", "1..2", "--jsonl", "-"]).stdout;
    // Encoded as PowerShell writes it, with a blank line at the end.
    let text = format!("\u{feff}{}\n", String::from_utf8(lines).unwrap());
    let utf16: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
    std::fs::write(folder.join("lines"), utf16).unwrap();
    let merge = ["--seeds", "1..2", "--merge", "lines"];
    let (code, text) = code_and_output(&highwater(&folder, &[&["sweep", "a.json"], &merge[..]].concat()));
    assert_eq!(code, Some(0), "{text}");
    refused(
        &folder,
        &[&["sweep", "b.json"], &merge[..]].concat(),
        "lines:1: this run belongs to another scenario",
    );
    let set = ["sweep", "a.json", "--set", "/limit=2h"];
    refused(&folder, &[&set, &merge[..]].concat(), "other --set");
}

#[cfg(unix)]
#[test]
fn scenario_text_is_sanitized_and_the_reproduce_line_can_be_pasted() {
    let folder = folder("pasted");
    let name = "-it's a \"lab\".json";
    let text = QUICK.replace("TITLE", "\\u001b[2Jlow\\n  ::warning::stock");
    std::fs::write(folder.join(name), text).unwrap();
    let (code, page) =
        code_and_output(&highwater(&folder, &["run", "--seed", "1", "--set", "/about=it's", "--", name]));
    assert_eq!(code, Some(0), "{page}");
    assert!(page.contains("␛[2Jlow\n") && !page.contains('\u{1b}'), "{page}");
    assert!(!page.lines().any(|line| line.trim_start().starts_with("::")), "{page}");
    let again = page.lines().last().unwrap().strip_prefix("highwater").unwrap().to_owned();
    let shell = format!("{}{again}", env!("CARGO_BIN_EXE_highwater"));
    let output =
        Command::new("sh").args(["-c", &shell]).current_dir(&folder).env("NO_COLOR", "1").output().unwrap();
    let (code, pasted) = code_and_output(&output);
    assert_eq!(code, Some(0), "{again}: {pasted}");
    let digest = |page: &str| page.lines().find(|line| line.starts_with("digest")).map(str::to_owned);
    assert_eq!(digest(&pasted), digest(&page));
}

/// GitHub's runner takes `##[NAME]` for a command anywhere in a line.
#[test]
#[ignore = "slow: cargo slow-tests"]
fn no_output_has_a_command_for_the_runner_from_a_scenario() {
    let folder = folder("commands");
    let text = r#"{ "title": "a ##[error]b", "cluster": { "brokers": 1 },
                    "steps": [{ "expect": { "group": "a ##[error]b", "members": 2 } }] }"#;
    std::fs::write(folder.join("a.json"), text).unwrap();
    std::fs::write(folder.join("invalid.json"), text.replace("members", "#\\u0001#[error]b ##[error]b"))
        .unwrap();
    std::fs::write(folder.join("sheet.md"), "```sh\necho 'a ##[error]b'\n```\n").unwrap();

    for args in [
        "run a.json --seed 1 --github",
        "run a.json --seed 1 --github --json",
        #[cfg(unix)]
        "run a.json --seed 1 --junit /dev/stdout --sarif /dev/stderr",
        "sweep a.json --seeds 1..1 --github --jsonl -",
        #[cfg(unix)]
        "sweep a.json --seeds 1..1 --jsonl /dev/stdout",
        "run invalid.json --github",
        "run a.json --seed ##[error]b",
        "shell sheet.md --seed 1",
    ] {
        let words: Vec<&str> = args.split(' ').collect();
        let output = command(&folder, &words).env("GITHUB_ACTIONS", "true").output().unwrap();
        let (_, text) = code_and_output(&output);
        assert!(text.contains("error]b") && !text.contains("##["), "{args}: {text}");
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
#[cfg(target_os = "linux")]
fn a_failed_write_to_stdout_is_an_error() {
    let folder = folder("full");
    std::fs::write(folder.join("a.json"), QUICK).unwrap();
    for args in [
        &["run", "a.json", "--seed", "1"][..],
        &["run", "a.json", "--seed", "1", "--json"],
        &["sweep", "a.json", "--seeds", "1..2"],
        &["sweep", "a.json", "--seeds", "1..2", "--jsonl", "-"],
        &["schema"],
        &["--help"],
    ] {
        let full = std::fs::File::options().write(true).open("/dev/full").unwrap();
        let output = command(&folder, args).stdout(full).output().unwrap();
        let (code, text) = code_and_output(&output);
        assert_eq!(code, Some(2), "{args:?}: {text}");
        assert!(text.contains("standard output cannot be written: No space left"), "{args:?}: {text}");
        // A closed pipe.
        let mut child = command(&folder, args)
            .stdout(std::process::Stdio::piped())
            .stderr(std::process::Stdio::null())
            .spawn()
            .unwrap();
        drop(child.stdout.take());
        // A sweep stops when the reader of its lines has left, perhaps before its last run.
        let code = child.wait().unwrap().code();
        assert!(code == Some(0) || code == Some(7) && args.contains(&"--jsonl"), "{args:?}: {code:?}");
    }
}

#[test]
fn a_command_runs_in_the_background_again() {
    let folder = folder("background");
    let text = r#"{ "title": "t", "cluster": { "brokers": 1 }, "topics": [{ "name": "a" }], "steps": [
        { "repeat": { "times": 3, "steps": [
          { "command": "kafka-console-consumer --bootstrap-server broker-1:9092 --topic a", "background": "reader" },
          { "wait": "1s" }, { "stop": "reader" } ] } } ] }"#;
    std::fs::write(folder.join("a.json"), text).unwrap();
    let (code, text) = code_and_output(&highwater(&folder, &["run", "a.json", "--seed", "1"]));
    assert_eq!(code, Some(0), "{text}");
    assert!(text.contains("stop reader = reader.3"), "{text}");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn an_incident_is_listed_and_its_question_is_answered() {
    let folder = folder("incident");
    assert!(code_and_output(&highwater(&folder, &["list"])).1.contains("  hasty-roll  "));
    let (code, text) = code_and_output(&highwater(&folder, &["run", "hasty-roll", "--seed", "1", "-v"]));
    assert_eq!(code, Some(0), "{text}");
    for part in ["\norders-0 at ", "\n  broker-1  ━", "\n  orders-0  0.0 ", "the clients are stopped"] {
        assert!(text.contains(part), "{part} is not in {text}");
    }
    assert!(text.lines().filter(|line| line.starts_with("  broker-")).all(|line| line.chars().count() <= 80));
}
