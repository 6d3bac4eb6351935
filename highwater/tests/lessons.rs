//! The steps `send` and `show`, the answers to a question, and `highwater learn`. The pictures are tested in `page/`.

use std::path::{Path, PathBuf};
use std::process::Command;

use highwater::{Scenario, Value, json};

fn folder(name: &str) -> PathBuf {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join(name);
    let _ = std::fs::remove_dir_all(&folder);
    std::fs::create_dir_all(&folder).unwrap();
    folder
}

/// Returns the exit code, and all that was printed.
fn highwater(folder: &Path, args: &[&str]) -> (i32, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_highwater"));
    let done = command.args(args).current_dir(folder).output().unwrap();
    (done.status.code().unwrap(), String::from_utf8([done.stdout, done.stderr].concat()).unwrap())
}

fn lesson(steps: Value) -> Value {
    json!({
        "cluster": { "brokers": 1 },
        "topics": [{ "name": "orders" }],
        "clients": {
            "busy": { "producer": { "topic": "orders", "count": 1 } },
            "keyed": { "producer": { "topic": "orders", "count": 0, "keys": 2 } },
            "large": { "producer": { "topic": "orders", "count": 0, "size": "2MiB" } },
            "shop": { "producer": { "topic": "orders", "count": 0 } },
        },
        "steps": steps,
    })
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn the_terminal_names_lost_messages() {
    let folder = folder("lessons-lost");
    let run = |variant| {
        highwater(&folder, &["run", "lesson-06-unclean-election", "--seed", "3", "--variant", variant]).1
    };

    assert!(
        run("elect")
            .contains("7 acknowledged, 2 lost, 5 present; 2 of 2 faults applied\n  D and E are lost.\n")
    );
    assert!(run("wait").contains("7 acknowledged, all present"));
}

#[test]
fn kafkas_consumer_reads_the_names_and_keys_that_were_sent() {
    let folder = folder("lessons-read");
    let consume = "kafka-console-consumer --bootstrap-server broker-1:9092 --topic orders --partition 0 --offset 1 \
                   --max-messages 3 --formatter-property print.key=true";
    let scenario = lesson(json!([
        { "expect": { "client": "busy", "acked": 1 }, "within": "5s" },
        { "send": ["A", "<b> ü"], "key": "ann" },
        { "send": "A", "from": "shop" },
        { "command": consume, "prints": ["ann\tA\nann\t<b> ü\nnull\tA"] },
    ]));
    std::fs::write(folder.join("mine.json"), scenario.to_string()).unwrap();

    let (code, printed) = highwater(&folder, &["run", "mine.json"]);
    assert!(code == 0 && printed.contains("4 acknowledged, all present"), "{printed}");
}

#[test]
fn a_step_that_could_not_do_what_it_says_is_refused() {
    let challenge = |violation| json!({ "violation": violation, "controls": ["kill"] });
    for (step, expected) in [
        (json!({ "send": [] }), "found an empty list"),
        (json!({ "send": "" }), "expected 1 to 32 characters"),
        (json!({ "send": "A".repeat(33) }), "expected 1 to 32 characters"),
        (json!({ "send": "A", "key": "a\tb" }), "expected 1 to 32 characters"),
        (json!({ "send": "A", "from": "shoe" }), r#"did you mean "shop"?"#),
        (json!({ "send": "A", "from": "busy" }), "busy sends messages by itself"),
        (json!({ "send": "A", "from": "keyed" }), "its keys or templates would not be used"),
        (json!({ "send": "A", "from": "large" }), "its rate or size would not be used"),
        (json!({ "show": "Look", "hide": ["irs"] }), "isr"),
        (json!({ "show": "Look", "metric": "lag" }), "LAG"),
        (json!({ "show": "Try", "challenge": challenge("lost-writes") }), r#"did you mean "lost-write"?"#),
        (json!({ "show": "Try", "challenge": challenge("duplicate"), "metric": "LAG" }), "write two stops"),
    ] {
        let error = Scenario::from_json(&format!("{:#}", lesson(json!([step])))).expect_err(expected);
        assert!(error.to_string().contains(expected), "{expected} is not in: {error}");
    }
}

#[test]
fn a_course_needs_stops_and_an_answer_needs_a_question() {
    let folder = folder("lessons-refused");
    let mut scenario = lesson(json!([{ "send": "A" }]));
    std::fs::write(folder.join("no-stop.json"), scenario.to_string()).unwrap();
    scenario["variants"] = json!({ "more": { "answer": "Yes", "then": [{ "send": "B" }] } });
    std::fs::write(folder.join("no-question.json"), scenario.to_string()).unwrap();
    scenario["steps"] = json!([{ "repeat": { "times": 2, "steps": [{ "show": "More?" }] } }]);
    std::fs::write(folder.join("no-sequel.json"), scenario.to_string()).unwrap();

    for (args, expected) in [
        (["learn", "no-stop.json", "--html", "a.html"], "has no \"show\" step, so it is no lesson"),
        (["run", "no-question.json", "--variant", "more"], "this answer has no question"),
        (["run", "no-sequel.json", "--variant", "more"], "nothing would follow this answer"),
        (["learn", "lesson-01-log", "--seed", "3"], "--html <FILE>"),
    ] {
        let (code, printed) = highwater(&folder, &args);
        assert!(code == 2 && printed.contains(expected), "{printed}");
    }
    assert!(!folder.join("a.html").exists());
}

#[test]
fn a_course_names_the_answer_that_does_not_go_as_expected() {
    let folder = folder("lessons-failed");
    let mut scenario = lesson(json!([{ "wait": "1s" }, { "show": "Is B stored?" }]));
    let then = json!([{ "expect": { "client": "shop", "acked": 1 } }, { "show": "It is." }]);
    scenario["variants"] = json!({ "yes": { "answer": "Yes", "then": then } });
    std::fs::write(folder.join("mine.json"), scenario.to_string()).unwrap();

    let (code, printed) = highwater(&folder, &["learn", "mine.json", "--html", "a.html"]);
    assert!(
        printed.ends_with("\nEXPECTATION NOT MET  highwater run mine.json --seed 7 --variant yes\n"),
        "{printed}"
    );
    assert!(code == 1 && folder.join("a.html").exists());
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn the_course_is_one_small_file_with_a_film_of_every_answer() {
    let folder = folder("lessons-course");
    assert_eq!(highwater(&folder, &["learn", "--html", "course.html"]).0, 0);
    let page = std::fs::read_to_string(folder.join("course.html")).unwrap();

    let scenarios = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scenarios");
    let files =
        ["lessons", "challenges"].into_iter().flat_map(|name| scenarios.join(name).read_dir().unwrap());
    let texts = files.map(|file| std::fs::read_to_string(file.unwrap().path()).unwrap());
    let runs: usize = texts.map(|text| 1 + text.matches("\"answer\":").count()).sum();

    assert_eq!(page.matches("<script type=\"application/x-highwater-film\">").count(), runs);
    assert!(page.len() < 2_000_000, "{} bytes", page.len());
}
