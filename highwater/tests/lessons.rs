//! The steps `send` and `show`, the answers to a question, and `highwater learn`. The pictures are tested in `page/`.

use std::io::ErrorKind;
use std::net::TcpListener;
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

    assert!(run("elect").contains("2 of 2 faults applied\n  D and E are lost.\n"));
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
        (json!({ "show": "Try", "challenge": challenge("duplicate"), "metric": "LAG" }), "write two steps"),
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

/// At another port, the browser would not find the student's work.
#[test]
fn the_course_keeps_to_its_port_and_says_what_to_do_if_that_is_taken() {
    // On a developer's machine, a real course may have the port already.
    let taken = TcpListener::bind("127.0.0.1:7092");
    assert!(taken.as_ref().err().is_none_or(|error| error.kind() == ErrorKind::AddrInUse), "{taken:?}");

    let (code, printed) = highwater(&folder("lessons-port"), &["learn"]);
    assert_eq!(code, 2, "{printed}");
    for expected in ["error: --port 7092: ", "is running already", "will not show the work"] {
        assert!(printed.contains(expected), "{printed}");
    }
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
    let lessons = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scenarios/lessons");
    let files: Vec<PathBuf> = lessons.read_dir().unwrap().map(|file| file.unwrap().path()).collect();

    // As files, the chapters are reviewed like a teacher's own.
    let mut args = vec!["learn", "--html", "course.html", "--films-only"];
    args.extend(files.iter().map(|file| file.to_str().unwrap()));
    let (code, printed) = highwater(&folder, &args);
    assert!(code == 0 && !printed.contains("warning"), "{printed}");

    let page = std::fs::read_to_string(folder.join("course.html")).unwrap();
    let texts = files.iter().map(|file| std::fs::read_to_string(file).unwrap());
    let runs: usize = texts.map(|text| 1 + text.matches("\"answer\":").count()).sum();

    assert_eq!(page.matches("<script type=\"application/x-highwater-film\">").count(), runs);
    assert!(page.len() < 2_000_000, "{} bytes", page.len());
}

/// Returns a lesson of one stop, with further top-level keys.
fn lesson_with(keys: Value) -> String {
    let mut scenario = lesson(json!([{ "send": "A" }, { "wait": "1s" }, { "show": "Look" }]));
    scenario["clients"] = json!({ "shop": scenario["clients"]["shop"] });
    scenario.as_object_mut().unwrap().extend(keys.as_object().unwrap().clone());
    format!("{scenario:#}")
}

/// Returns the key `chapter` with a task that starts a broker, and has these keys too.
fn task_with(keys: Value) -> Value {
    let goal = json!({ "label": "up", "expect": { "node": "broker-1", "state": "running" } });
    let mut check = json!({ "show": "Start it", "steps": [{ "kill": "broker-1" }], "goals": [goal] });
    check.as_object_mut().unwrap().extend(keys.as_object().unwrap().clone());
    json!({ "chapter": { "check": check } })
}

fn learn(folder: &Path, keys: Value, options: &[&str]) -> (i32, String) {
    std::fs::write(folder.join("mine.json"), lesson_with(keys)).unwrap();
    highwater(folder, &[&["learn", "mine.json", "--html", "a.html", "--films-only"][..], options].concat())
}

#[test]
fn a_personal_check_is_rehearsed_with_each_choice() {
    let folder = folder("lessons-choices");
    let keys = task_with(json!({ "choices": { "id": [1, 2] }, "steps": [{ "kill": "broker-{id}" }] }));
    assert_eq!(learn(&folder, keys.clone(), &[]).0, 0);

    let mut personal = keys;
    personal["chapter"]["personal"] = true.into();
    let (code, printed) = learn(&folder, personal, &[]);
    assert!(code == 1 && printed.contains("broker-2") && printed.contains("their value 2 on"), "{printed}");

    let mut same_for_all = task_with(json!({}));
    same_for_all["chapter"]["personal"] = true.into();
    let (code, printed) = learn(&folder, same_for_all, &[]);
    assert!(code == 0 && printed.contains("only the seed of this chapter is personal"), "{printed}");
}

#[test]
fn a_mistake_in_a_chapter_is_refused_with_its_place() {
    let folder = folder("lessons-mistakes");
    let goal = |goal: Value| task_with(json!({ "goals": [goal] }));
    let check = |mut check: Value| {
        check["show"] = "Solve it".into();
        json!({ "chapter": { "check": check } })
    };
    let requirement = |fault: &str, max_outage: &str| {
        let no_outage = json!({ "faults": [fault], "max_faults": 1, "max_outage": max_outage });
        json!({ "no_loss": { "faults": [fault], "max_faults": 1 }, "no_outage": no_outage })
    };
    for (keys, expected) in [
        (json!({ "language": "norsk" }), "expected a language tag"),
        (json!({ "labels": { "course.nxt": "Neste" } }), r#"did you mean "course.next"?"#),
        (json!({ "labels": { "course.next": "{navn}" } }), "has no placeholder {navn}"),
        (json!({ "chapter": { "labs": ["min-irs"] } }), r#"did you mean "min-isr"?"#),
        (
            json!({ "chapter": { "type": { "prompts": [{ "show": "a", "prints": ["b"] }] } } }),
            "has no command",
        ),
        (task_with(json!({ "steps": [{ "kill": "broker-2" }] })), "there is no node or client"),
        (task_with(json!({ "steps": [{ "show": "Look" }] })), "these steps run before"),
        (task_with(json!({ "set": { "/cluster/brokrs": 2 } })), r#"did you mean "brokers"?"#),
        (task_with(json!({ "set": { "/steps": [] } })), "no part of the start of a tab"),
        (task_with(json!({ "controls": ["cluster"] })), "marked on its own cluster"),
        (json!({ "chapter": { "try": { "from": "Loko" } } }), "no stop of the scenario's own steps"),
        (task_with(json!({ "choices": { "id": "1-3" } })), "expected the values of a choice"),
        (task_with(json!({ "choices": { "id": "1..4000000000" } })), "more than 1000 values"),
        (task_with(json!({ "choices": { "a, b": [1] } })), "found 1 values, expected at least 2"),
        (task_with(json!({ "choices": { "a b": [1, 2] } })), "expected the name of a choice"),
        (task_with(json!({ "choices": { "a, a": [1, 2] } })), "there are two choices"),
        (task_with(json!({ "choices": { "node": [1] }, "hint": "Start {nod}" })), r#"did you mean "node"?"#),
        (task_with(json!({ "choices": { "a": [[1]] }, "hint": "{a}" })), "cannot be part of a text"),
        (
            task_with(json!({ "choices": { "a": [{ "b": 1 }, {}] }, "hint": "{a.b}" })),
            "value 2 of the choice",
        ),
        (goal(json!({ "label": "a", "relative": true, "violation": "duplicate" })), "has no running count"),
        (task_with(json!({ "goals": [] })), "this task has no goal"),
        (task_with(json!({ "invariants": [{ "label": "up" }] })), "the same label twice"),
        (task_with(json!({ "invariants": [{ "label": "a" }] })), "this invariant has no condition"),
        (task_with(json!({ "design": [] })), "a task with \"goals\" has no use for \"design\""),
        (check(json!({ "design": [] })), "this task has no requirement"),
        (check(json!({ "design": [requirement("kill", "30s")], "steps": [] })), "has no use for \"steps\""),
        (check(json!({ "design": [requirement("cut", "30s")] })), "stalls, whatever the design"),
        (check(json!({ "design": [requirement("kill", "1s")] })), "expected a duration from 2s to 10m"),
        (check(json!({ "find_seed": { "seeds": 5 } })), "no invariant that a seed could break"),
        (check(json!({ "write_invariant": { "seeds": 5, "repair": {} } })), "this repair changes nothing"),
        (check(json!({})), "this task has no goal"),
        (goal(json!({ "label": "a", "expect": [] })), "this goal has no condition"),
        (
            goal(json!({ "label": "a", "expect": [{ "client": "shoe", "acked": 1 }] })),
            r#"did you mean "shop"?"#,
        ),
        (goal(json!({ "label": "a", "violation": "lost-writes" })), r#"did you mean "lost-write"?"#),
        (goal(json!({ "label": "a", "command": "kafka-topics --list" })), "what the command must print"),
    ] {
        let (code, printed) = learn(&folder, keys, &[]);
        assert!(
            code == 2 && printed.contains(expected) && printed.contains("mine.json:"),
            "{expected}: {printed}"
        );
    }
}

#[test]
fn a_tab_starts_from_its_own_set_up_and_a_changed_copy_has_no_tabs() {
    let keys = task_with(json!({ "set": { "/cluster/brokers": 2 }, "steps": [{ "kill": "broker-2" }] }));
    let file = scenario::parse(Path::new("mine.json"), lesson_with(keys)).unwrap();

    let start = file.start_of(scenario::chapter::Tab::Check).unwrap();
    assert_eq!(start.scenario.cluster.brokers(), [1, 2]);
    assert_eq!(start.document["steps"], json!([{ "kill": "broker-2" }]));
    assert_eq!(file.document(None, &[]).unwrap().get("chapter"), None);
    assert!(file.with_overrides(None, &["/chapter/try=false".to_owned()]).is_err());
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn an_author_learns_what_a_class_would_stumble_over() {
    let folder = folder("lessons-warnings");
    let steps = |step: Value| json!({ "steps": [step, { "wait": "1s" }, { "show": "Look" }] });
    let log_dirs = json!({ "command": "kafka-log-dirs --bootstrap-server broker-1:9092 --describe" });
    let prompt = |prints: &str| json!({ "chapter": { "type": { "prompts": [{ "show": "Add", "type": "echo $((1+1))", "prints": [prints] }] } } });

    for (keys, exit, expected) in [
        (steps(log_dirs.clone()), 0, "the picture does not show log directories"),
        (steps(json!({ "send": vec!["A"; 27] })), 0, "27 messages, and there is room for 26"),
        (json!({ "language": "nb" }), 0, "labels stay English"),
        (task_with(json!({ "steps": [] })), 0, "solved before the student does anything"),
        (task_with(json!({ "set": { "/cluster/restart": "20s" } })), 0, "solved by waiting alone"),
        (
            task_with(json!({ "steps": [{ "expect": { "client": "shop", "acked": 1 } }] })),
            1,
            "the set-up of the task fails",
        ),
        (
            json!({ "chapter": { "type": { "prompts": [{ "show": "List", "type": "kafka-topcs" }] } } }),
            1,
            "this command fails",
        ),
        (
            json!({ "chapter": { "type": { "prompts": [{ "show": "Kill", "type": "docker kill x; sleep 1" }] } } }),
            0,
            "this command prints an error, so its prompt gets no tick",
        ),
        (prompt("1+1"), 1, "this command does not print \"1+1\"\n  | 2\n"),
    ] {
        let (code, printed) = learn(&folder, keys, &[]);
        assert!(code == exit && printed.contains(expected), "{expected}: {printed}");
    }

    let with_output = json!({ "steps": [log_dirs, { "show": "Look", "metric": "LogEndOffset" }] });
    for keys in [with_output, task_with(json!({})), prompt("2")] {
        let (code, printed) = learn(&folder, keys, &[]);
        assert!(code == 0 && !printed.contains("warning"), "{printed}");
    }
}

#[test]
fn the_printed_labels_can_be_translated_and_shared() {
    let folder = folder("lessons-labels");
    let mut table: Value = serde_json::from_str(&highwater(&folder, &["learn", "--print-labels"]).1).unwrap();
    table["language"] = json!("nb");
    let labels = table["labels"].as_object_mut().unwrap();
    labels.values_mut().for_each(|text| *text = json!(format!("Æ\"{}", text.as_str().unwrap())));
    labels.remove("course.next").unwrap();
    std::fs::write(folder.join("nb.json"), table.to_string()).unwrap();

    let (_, printed) = learn(&folder, json!({ "labels": {} }), &["--labels", "nb.json"]);
    assert!(printed.contains("but 1 of") && printed.contains("course.next"), "{printed}");

    let own = json!({ "labels": { "course.next": "Neste", "course.back": "Tilbake" } });
    let (code, printed) = learn(&folder, own, &["--labels", "nb.json"]);
    assert!(code == 0 && !printed.contains("warning"), "{printed}");
}
