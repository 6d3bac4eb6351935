//! `highwater grade` on the files of a class. Users keep such files, so those in `data/hand-ins` must never change.

use serde_json::{Value, json};

use crate::project::Project;

pub const HAND_IN: &str = include_str!("data/hand-ins/version-1.json");
/// The page wrote these two before it had hand-ins.
const SAVED_CHALLENGE: &str = include_str!("data/hand-ins/saved-challenge.json");
const QUIZ_HOMEWORK: &str = include_str!("data/hand-ins/quiz-homework.json");
const CHALLENGE: &str = "challenge-1-lose-with-acks-1";

fn hand_in(student: &str, task: &str, steps: Value) -> Value {
    json!({ "highwater_hand_in": 1, "student": student, "tasks": [{ "task": task, "seed": "7", "steps": steps }] })
}

fn chapter(leader: u32) -> Value {
    json!({
        "cluster": { "brokers": 2 },
        "topics": [{ "name": "orders", "assignment": [[1, 2]] }],
        "steps": [],
        "chapter": { "check": {
            "show": "Move the leader.",
            "goals": [{ "label": "it has moved", "expect": { "partition": "orders-0", "leader": leader } }],
        } },
    })
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_saved_challenge_is_marked_by_its_violation_and_its_rules() {
    let project = Project::with(&[]);
    let grade = |text: &str| {
        project.write("saved.json", text);
        project.highwater(&format!("grade {CHALLENGE} saved.json"))
    };
    grade(SAVED_CHALLENGE).assert(0, &["solved, 1 of 1 reached"]);
    project.highwater("grade saved.json").assert(1, &[&format!("not assigned: {CHALLENGE} solved")]);
    project.highwater(&format!("grade {CHALLENGE} .")).assert(0, &["1 of 1 solved"]);
    project.highwater(&format!("grade {CHALLENGE} {CHALLENGE} --seed 7")).assert(1, &["0 of 1 reached"]);

    for (original, edited, reason) in [
        (r#""from": "shop-acks-1""#, r#""from": "shop""#, "no lost-write"),
        (r#"{ "wait": "1s" }"#, r#"{ "kill": "broker-3" }"#, "does not allow this step: kill broker-3"),
        (r#""brokers": 3"#, r#""brokers": 4"#, "another cluster"),
    ] {
        grade(&SAVED_CHALLENGE.replace(original, edited)).assert(1, &["not solved yet", reason]);
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn earlier_homework_is_marked_by_its_run_whatever_it_claims() {
    let project = Project::with(&[]);
    project.write(
        "week 3.json",
        &QUIZ_HOMEWORK.replace("next? broker-3", "next? broker-3 (right)").replace('\n', "\r\n"),
    );
    let printed = project.highwater("grade .");
    printed.assert(
        1,
        &["Zoë Smit", "kill-broker-1 2 of 3 right", "broker-3, but it is broker-2", "it stalls (free text"],
    );
    assert!(!printed.stdout.contains("not derived"), "{printed:?}");

    project.write("week 3.json", &QUIZ_HOMEWORK.replace("\"10s\"", "\"11s\"").replace("Zoë", "Eve"));
    project.highwater("grade .").assert(1, &["differs from the lab", "not derived from the student's name"]);
}

#[test]
fn no_file_stops_the_marking_of_a_class() {
    let mut claimed = hand_in("Claims", CHALLENGE, json!([]));
    claimed["tasks"][0]["solved"] = true.into();
    let project = Project::with(&[
        ("claimed.json", claimed),
        ("endless.json", hand_in("Waits", CHALLENGE, json!([{ "wait": "1000h" }]))),
        ("invalid.json", hand_in("Typo", CHALLENGE, json!([{ "kill": "broker-9" }]))),
        ("unknown.json", hand_in("Invents", "../easy", json!([]))),
        ("later.json", json!({ "highwater_hand_in": 2 })),
    ]);
    project
        .write("Åse_17_assignsubmission_file_/a.json", &format!("\u{feff}{}", HAND_IN.replace('\n', "\r\n")));
    let utf16: Vec<u8> = format!("\u{feff}{HAND_IN}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    std::fs::write(project.path("copy.txt"), utf16).unwrap();
    project.write("cut.json", &HAND_IN[..100]);
    project.write("essay.pdf", "%PDF\0");
    project.write("__MACOSX/._a.json", "\0");

    let expected = [
        "not solved 0 of 1 reached; not reached",
        "too long",
        "a step does not fit the task",
        "../easy not marked there is no such task",
        "later.json found version 2",
        "the same content as copy.txt",
        "cut.json the file is damaged",
        "essay.pdf this is no submission",
        "9 files: 2 of 6 solved, 1 not handed in, 3 not marked, 1 not assigned",
    ];
    // The second run finds the CSV of the first in the folder.
    for _ in 0..2 {
        project.highwater(&format!("grade {CHALLENGE} . --csv marks.csv")).assert(1, &expected);
    }
    assert_eq!(project.read("marks.csv").lines().count(), 10);
    project.highwater("grade . --csv cut.json").assert(2, &["would be overwritten"]);
}

#[test]
fn only_the_teachers_chapter_counts() {
    let project = Project::with(&[
        ("course/mine.json", chapter(2)),
        ("class/mine.json", chapter(1)),
        ("class/ann.json", hand_in("Ann", "mine", json!([{ "stop": "broker-1" }]))),
        ("class/ben.json", hand_in("Ben", "mine", json!([]))),
    ]);
    for tasks in ["course", "course/mine.json"] {
        project.highwater(&format!("grade {tasks} class")).assert(1, &["Ann 1 of 1", "Ben 0 of 1"]);
        project.highwater(&format!("grade {tasks} class/ann.json")).assert(0, &["mine solved"]);
    }
    project.highwater("grade class").assert(1, &["there is no such task", "0 of 48 solved"]);
    project.highwater("grade course").assert(2, &["found no student's work"]);
    project.highwater("grade class --seed 1").assert(2, &["remove --seed"]);
}

#[test]
fn each_student_gets_a_result_for_each_assigned_task() {
    let solution = json!([{ "stop": "broker-1" }]);
    let mut both = hand_in("Ann", "first", solution.clone());
    both["tasks"].as_array_mut().unwrap().push(json!({ "task": "second", "seed": "7", "steps": solution }));
    let mut only_watched = chapter(2);
    only_watched["chapter"] = json!({ "try": { "show": "Look around." } });
    let project = Project::with(&[
        ("course/first.json", chapter(2)),
        ("course/intro.json", only_watched),
        ("course/second.json", chapter(2)),
        ("class/ann.json", both),
        ("class/ben.json", hand_in("Ben", "first", solution)),
    ]);

    let printed = project.highwater("grade course class --csv marks.csv");
    printed
        .assert(1, &["Ann 2 of 2", "Ben 1 of 2", "second not handed in", "3 of 4 solved, 1 not handed in"]);
    assert!(printed.stderr.contains("intro.json has no Check"), "{printed:?}");
    let rows = [
        r#""student","file","solved","first","second","notes""#,
        r#""Ann","ann.json",2,"solved","solved","""#,
        r#""Ben","ben.json",1,"solved","not handed in","""#,
    ];
    assert_eq!(project.read("marks.csv"), format!("\u{feff}{}\r\n", rows.join("\r\n")));

    project.highwater("grade course class/ann.json").assert(0, &["2 of 2 solved"]);
    project
        .highwater("grade course/first.json class")
        .assert(0, &["Ann 1 of 1", "Ben 1 of 1", "1 not assigned"]);
}

#[test]
fn the_course_is_assigned_unless_a_task_is_named() {
    let project = Project::with(&[("ben.json", hand_in("Ben", "lesson-03-leader-dies", json!([])))]);
    project.write("åse.json", HAND_IN);

    let printed = project.highwater("grade . --csv marks.csv");
    let rows = [
        "Ben 0 of 24 solved",
        "lesson-02-follower-dies not handed in lesson-03-leader-dies not solved",
        "21 tasks not handed in lesson-04-acks to lesson-24-design",
        "Åse Ærø 0 of 24 solved",
        &format!("not assigned: {CHALLENGE} solved"),
    ];
    printed.assert(1, &rows);
    assert!(project.read("marks.csv").contains(&format!("{CHALLENGE} (not assigned): solved")));

    project.highwater(&format!("grade {CHALLENGE} åse.json")).assert(0, &["Åse Ærø 1 of 1 solved"]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_quiz_does_not_stand_in_for_a_check_or_an_exercise() {
    let quiz = json!({ "task": "lesson-03-leader-dies", "seed": "7", "answers": [] });
    let project =
        Project::with(&[("eve.json", json!({ "highwater_hand_in": 1, "student": "Eve", "tasks": [quiz] }))]);
    project.write("quizzes/zoe.json", QUIZ_HOMEWORK);

    let uncounted = ["0 of 1 solved, 1 not handed in, 1 not assigned"];
    project.highwater("grade lesson-03-leader-dies eve.json").assert(1, &uncounted);
    project.highwater("grade exercise-4 quizzes").assert(1, &uncounted);
    project.highwater("grade exercise-4.json quizzes").assert(1, &uncounted);
    project.write("forged.json", &QUIZ_HOMEWORK.replace("kill-broker-1", "min-isr-equals-replicas"));
    project.highwater("grade min-isr-equals-replicas forged.json").assert(1, &uncounted);
    project.highwater("grade kill-broker-1 quizzes").assert(1, &["zoe.json kill-broker-1 2 of 3 right"]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn the_last_chapter_is_solved_only_with_two_faults() {
    const TASK: &str = "lesson-21-how-many-faults";
    let links = json!({ "between": [["broker-2"], ["broker-1", "controller-101"]] });
    let loss = json!([
        { "cut": links }, { "wait": "12s" }, { "send": "B" }, { "wait": "5s" },
        { "kill": "broker-1" }, { "wait": "12s" }, { "heal": links }, { "wait": "30s" },
    ]);
    let extra_cut =
        json!([{ "cut": links }, { "wait": "15s" }, { "heal": links }, { "wait": "15s" }, { "heal": links }]);
    let longer = [&extra_cut, &loss].map(|steps| steps.as_array().unwrap().clone()).concat();
    let project = Project::with(&[
        ("ann.json", hand_in("Ann", TASK, loss)),
        ("eve.json", hand_in("Eve", TASK, json!(longer))),
    ]);

    let expected = ["Ann 1 of 1", "Eve 0 of 1", "number of faults, which is 2: kill broker-1"];
    project.highwater(&format!("grade {TASK} .")).assert(1, &expected);
}

#[test]
fn the_check_that_learn_hands_out_for_a_name_answers_that_name() {
    const CHAPTER: &str = "lesson-07-bad-network";
    let challenge: Value = serde_json::from_str(HAND_IN).unwrap();
    let solution = &challenge["tasks"][0]["steps"];
    let mut both = hand_in("Ben", CHALLENGE, solution.clone());
    both["tasks"].as_array_mut().unwrap().push(json!({ "task": CHAPTER, "seed": "7", "steps": [] }));
    let project =
        Project::with(&[("ann.json", hand_in("Ann", CHAPTER, solution.clone())), ("ben.json", both)]);

    let note = format!("{CHALLENGE} solved the Check of {CHAPTER}");
    project.highwater(&format!("grade {CHALLENGE} .")).assert(0, &["Ann 1 of 1", &note, "Ben 1 of 1"]);
    project.highwater("grade zombie-leader ann.json").assert(0, &["Ann 1 of 1"]);
    project
        .highwater(&format!("grade zombie-leader {CHAPTER} ann.json"))
        .assert(1, &["Ann 1 of 2", "zombie-leader not handed in"]);
}

#[test]
fn a_students_scenario_does_not_become_the_assignment() {
    let project = Project::with(&[
        ("class/a/easy.json", chapter(1)),
        ("class/a/ann.json", hand_in("Ann", "easy", json!([]))),
        ("class/b/ben.json", hand_in("Ben", "easy", json!([]))),
        ("class/c/stray.json", chapter(1)),
    ]);
    for arguments in [
        "class/a/easy.json class/a/ann.json class/b/ben.json",
        "class/a/ann.json class/c/stray.json class/b/ben.json",
        "class/b class/c class/a",
    ] {
        project.highwater(&format!("grade {arguments}")).assert(2, &["a scenario among the students' files"]);
    }

    project
        .highwater("grade class/a/easy.json class")
        .assert(1, &["Ann 1 of 1", "stray.json this is no submission"]);
    project
        .highwater("grade class/c/stray.json class/a/ann.json class/b/ben.json")
        .assert(1, &["Ann 0 of 1"]);
}

#[test]
fn a_folder_with_a_check_assigns_only_its_checks() {
    let mut lab = chapter(2);
    lab.as_object_mut().unwrap().shift_remove("chapter");
    let cluster = json!({ "cluster": lab["cluster"], "topics": lab["topics"] });
    let task = json!({ "cluster_from": "our-cluster.json", "steps": [], "chapter": chapter(2)["chapter"] });
    let project = Project::with(&[
        ("course/lab.json", lab),
        ("course/mine.json", task),
        ("course/our-cluster.json", cluster),
        ("class/ann.json", hand_in("Ann", "mine", json!([{ "stop": "broker-1" }]))),
    ]);

    project.highwater("grade course class").assert(0, &["Ann 1 of 1"]);
    project.highwater("grade course course/lab.json class").assert(1, &["Ann 1 of 2", "lab not handed in"]);
}

#[test]
fn the_files_of_a_student_are_joined_unless_they_share_a_task() {
    let solution = json!([{ "stop": "broker-1" }]);
    let project = Project::with(&[
        ("course/first.json", chapter(2)),
        ("course/second.json", chapter(2)),
        ("class/a1.json", hand_in("Ann", "first", solution.clone())),
        ("class/a2.json", hand_in("ann", "second", solution.clone())),
        ("class/b1.json", hand_in("Ben", "first", solution.clone())),
        ("class/b2.json", hand_in("Ben", "first", json!([]))),
        ("class/c1.json", hand_in("", "first", solution.clone())),
        ("class/c2.json", hand_in("", "second", solution)),
    ]);

    let expected =
        ["Ann 2 of 2 solved a1.json, a2.json", "the same name as in b1.json", "6 files: 5 of 10 solved"];
    project.highwater("grade course class").assert(1, &expected);
}

/// If the step could drop the unflushed data of a killed broker, it would have to count as a second fault.
#[test]
fn a_power_off_after_a_kill_has_no_effect_and_is_no_fault() {
    let steps =
        json!([{ "kill": "broker-1" }, { "wait": "1s" }, { "power_off": "broker-1" }, { "wait": "20s" }]);
    let mut task = chapter(2);
    task["chapter"]["check"]["controls"] = json!(["kill", "power"]);
    task["chapter"]["check"]["max_faults"] = 1.into();
    let project = Project::with(&[
        ("mine.json", task),
        ("steps.json", json!({ "cluster": { "brokers": 2 }, "steps": steps })),
        ("class/ann.json", hand_in("Ann", "mine", steps)),
    ]);

    project.highwater("run steps.json --seed 7").assert(1, &["power_off: broker-1 is down"]);
    project.highwater("grade mine.json class").assert(0, &["mine solved"]);
}

#[test]
fn the_teacher_is_told_of_a_file_that_replaces_a_built_in_task() {
    let project = Project::with(&[("eve.json", hand_in("Eve", CHALLENGE, json!([])))]);
    project.write(&format!("{CHALLENGE}.json"), &chapter(1).to_string());
    let printed = project.highwater(&format!("grade {CHALLENGE}.json eve.json"));
    assert!(printed.stderr.contains("replaces the built-in task"), "{printed:?}");
}

#[test]
fn a_name_is_written_as_typed_unless_it_could_be_a_formula() {
    for (name, cell) in [
        ("Ærø, \"Åse\"", r#""Ærø, ""Åse""""#),
        (" =1+1", r#""'=1+1""#),
        ("@a;-2", r#""'@a;'-2""#),
        ("007", r#""007""#),
        ("1e5", r#""1e5""#),
        ("20241234", r#""20241234""#),
        ("12;34", r#""12;34""#),
        ("O'Néill-Smit; Zoë", r#""O'Néill-Smit; Zoë""#),
        ("＋1", r#""'＋1""#),
        ("a;\" =1", r#""a;'"" =1""#),
        ("a\nb\u{1b}[2J", "\"a␊b␛[2J\""),
    ] {
        let project = Project::with(&[("a.json", hand_in(name, CHALLENGE, json!([])))]);
        let csv = project.highwater(&format!("grade {CHALLENGE} a.json --csv -")).stdout;
        let header = format!("\u{feff}\"student\",\"file\",\"solved\",\"{CHALLENGE}\",\"notes\"\r\n");
        assert!(csv.starts_with(&format!("{header}{cell},\"a.json\",0,\"not solved\",")), "{csv}");
        assert!(!project.highwater("grade a.json").stdout.contains('\u{1b}'));
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_design_is_marked_by_the_search_and_nothing_else_passes_for_one() {
    let project = Project::with(&[]);
    let faults = json!({ "faults": ["kill"], "max_faults": 1 });
    let mut no_outage = faults.clone();
    no_outage["max_outage"] = "30s".into();
    let mut task = chapter(2);
    task["chapter"]["check"] =
        json!({ "show": "Design it.", "design": [{ "no_loss": faults, "no_outage": no_outage }] });
    project.write("mine.json", &task.to_string());

    let design = |brokers: u32, min_isr: u32| json!({ "brokers": brokers, "racks": 1, "replicas": 2, "min_isr": min_isr, "acks": "all", "unclean": false });
    let answers = [design(2, 1), design(2, 2), design(3, 1), json!("none"), design(9, 1)];
    for (index, answer) in answers.iter().enumerate() {
        let entry = json!({ "task": "mine", "seed": "7", "form": { "designs": [answer] } });
        let file = json!({ "highwater_hand_in": 1, "student": format!("s{index}"), "tasks": [entry] });
        project.write(&format!("class/{index}.json"), &file.to_string());
    }
    project.write("class/steps.json", &hand_in("steps", "mine", json!([])).to_string());
    task["from"] = "highwater shell --seed 7".into();
    task.as_object_mut().unwrap().remove("chapter");
    project.write("class/session.json", &task.to_string());

    project.highwater("grade mine.json class").assert(
        1,
        &[
            "7 files: 1 of 7 solved",
            "requirement 1: this stops writes until the repair: kill broker-1",
            "requirement 1: a design with fewer brokers meets it",
            "requirement 1: a design exists",
            "found 9 in \"brokers\", expected 1 to 4",
            "no Check that steps could solve",
            "is solved in its form, and not in a session",
        ],
    );
}
