//! Tests of whole sheets. `@` stands for the options that name the cluster and a topic.

use super::{Sheet, Shell};

const COMPOSE: &str = "services:\n  solo:\n    image: apache/kafka:4.1.0\n    ports: [\"9092:9092\"]\n";
const CONSUMER: &str = "```sh\nkafka-topics @ --create\nkafka-console-consumer @ --group g\n```\n";
const RESET: &str = "```sh\nkafka-consumer-groups @ --group g --reset-offsets --to-earliest --execute\n```\n";

/// Checks that a sheet prints these texts in this order, and that the summary lists exactly these problems.
#[track_caller]
fn check_as(read: fn(&str) -> Sheet, text: &str, expected: &[&str], problems: &str) -> Sheet {
    let mut sheet = read(&text.replace('@', "--bootstrap-server localhost:9092 --topic t"));
    let (mut shell, mut printed) = (Shell::new(None, 7), String::new());
    while !sheet.is_finished() {
        printed += &sheet.step(&mut shell).text;
    }
    printed += &sheet.finish(&mut shell).text;
    let mut rest = printed.as_str();
    for part in expected {
        rest = rest.split_once(part).unwrap_or_else(|| panic!("{part:?} is missing:\n{printed}")).1;
    }
    let summary = printed.rsplit("\n\n").next().unwrap_or_default().trim_start().lines().skip(1);
    let listed: Vec<&str> = summary.filter(|line| !line.starts_with("help: ")).collect();
    assert_eq!(listed.join("; "), problems, "{printed}");
    sheet
}

#[track_caller]
fn check(text: &str, expected: &[&str], problems: &str) -> Sheet {
    check_as(Sheet::new, text, expected, problems)
}

#[test]
fn commands_are_shown_and_the_rest_is_skipped() {
    let text = "It's here.\n\n```console\n$ echo a \\\n> b\necho sample\n```\n\nSave `p.json`:\n\n```json\n{}\n```\n\n\
                ```yaml\nls: 1\n```\n\n```sh\necho 'open\nexit\ncat p.json; false\n```\n";
    let first = "$ echo a \\\n> b\na b\n  = note: skipped as text or sample output: line 6\n";
    let expected = [first, "output: line 16\n", "$ cat p.json; false\n{}\n"];
    let sheet = check(text, &expected, "1 not supported, not found or invalid: line 20");
    assert!(sheet.verdict().is_failure());
}

#[test]
fn a_compose_file_is_used_or_listed() {
    let (block, started) = (format!("```yaml\n{COMPOSE}```\n"), ["-solo-1  Started"]);
    check(&format!("{block}```sh\ndocker compose up -d\n```"), &started, "");
    check(&format!("{block}```sh\ndocker compose -f one.yml up -d\n```"), &started, "");
    check_as(Sheet::plain, &format!("Save this:\n{COMPOSE}\nStart it:\ndocker compose up -d"), &started, "");
    let unread = format!("{block}```sh\nkafka-topics @ --create\n```");
    check(&unread, &["the cluster is the built-in one"], "1 skipped, but may be needed: line 2");
    let part =
        format!("{block}Add this to docker-compose.yml:\n```yaml\n  second:\n    image: apache/kafka\n```");
    check(&part, &["only a part of docker-compose.yml"], "1 skipped, but may be needed: line 9");
}

#[test]
fn other_files_are_written_under_their_names() {
    let copy = "```sh\ncp config/server.properties s.properties\n```\n";
    let client = "Create c.properties:\n```properties\nacks=all\n```\n```sh\ncat c.properties; grep -c acks s.properties || :\n```";
    check(&format!("{copy}{client}"), &["\nacks=all\n0\n"], "");
    let twice =
        "Save p.json:\n```\n{\"a\":1}\n```\nChange p.json:\n```\n{\"a\":2}\n```\n```sh\ncat p.json\n```";
    check(twice, &["\n{\"a\":2}\n"], "");
    let shown =
        "```sh\necho {} > p.json\n```\np.json is like this:\n```json\n{\"a\":1}\n```\n```sh\ncat p.json\n```";
    check(shown, &["cat p.json\n{}\n"], "");
    let script = "Write a.sh:\n```sh\n#!/bin/sh\necho x >> log\n```\n```sh\n./a.sh; wc -l < log\n```";
    check(script, &["< log\n1\n"], "");
    let edited = "```sh\nnano a.csv\n```\n```\n1,2\n```\n```sh\ncat a.csv\nvi b.csv\n```";
    check(edited, &["cat a.csv\n1,2\n", "b.csv is unchanged"], "1 in the text, not followed: line 9");
}

#[test]
fn data_is_distinguished_from_a_command_that_reads_it() {
    let text = "Save a.txt:\n```\nhello\necho chamber\n```\nCreate `.env`:\n```sh\nA=1\n```\n\
                Write a.txt to the topic:\n```sh\nloader a.txt\n```\n```sh\ncat a.txt .env\n```";
    check(text, &["\nhello\necho chamber\nA=1\n"], "1 not supported, not found or invalid: line 12");
}

#[test]
fn an_instruction_to_end_a_command_is_followed_or_listed() {
    check(
        "```sh\nkafka-console-consumer @ # Ctrl+C to stop\n```",
        &[],
        "1 in the text, not followed: line 2",
    );
    let followed = ["^C ends the command of line 3", "NEW-OFFSET"];
    for text in
        ["Stop the consumer.", "Press <kbd>Ctrl</kbd>+<kbd>C</kbd>.", "```\n^CProcessed a total of 0\n```"]
    {
        check(&format!("{CONSUMER}{text}\n{RESET}"), &followed, "");
    }
    check(&format!("{CONSUMER}```sh\necho other terminal\n# stop the consumer\n```\n{RESET}"), &followed, "");
    for text in ["You can end it with Ctrl+C.", "Run this, and end it with Ctrl+C:"] {
        let listed = "1 printed an error: line 7; 1 in the text, not followed: line 5";
        check(&format!("{CONSUMER}{text}\n{RESET}"), &["no command is ended"], listed);
    }
}

#[test]
fn other_steps_in_the_text_are_followed_or_listed() {
    let text = "```sh\nkafka-topics @ --create --replica-assignment 1:2\ndocker kill broker-2\n```\nWait 15 seconds.\n\
                ```sh\nkafka-topics @ --describe\n```\nRun `docker start broker-2`.\n\nDelete the topic.";
    check(text, &["waiting 15 s", "Isr: 1\t"], "2 in the text, not followed: lines 9, 11");
}

#[test]
fn a_producer_gets_its_messages_and_nothing_else() {
    let text = "```sh\nkafka-console-producer @\n>a   # the first\n>(type more)\n>\n```\nYou should see:\n```\na\n```\n\
                ```sh\nkafka-console-consumer @ --from-beginning\n```\nType this into the producer:\n```\n1 b\n```\n\
                Stop the consumer.\n```sh\nkafka-console-producer @\n```";
    check(
        text,
        &["Processed a total of 2 messages"],
        "1 got no input: line 20; 2 not sent as written: lines 3-4",
    );
}

#[test]
fn a_later_block_is_no_message_and_a_waiting_consumer_is_listed() {
    let text = "```sh\nkafka-console-producer @\n```\n```sh\npip install a\nkafka-console-consumer @ --max-messages 1\n```";
    let listed = "1 did not reach --max-messages: line 6; 1 got no input: line 2; \
                  1 not supported, not found or invalid: line 5";
    check(text, &[], listed);
}

#[test]
fn a_waiting_consumer_leaves_a_sheet_undecided_unless_it_may_fail() {
    let text = "```sh\nkafka-topics @ --create\nkafka-console-consumer @ --max-messages 1\n```";
    assert_eq!(check(text, &[], "1 did not reach --max-messages: line 3").verdict().exit_code(), 7);

    let intended = text.replace("messages 1", "messages 1 # may fail");
    assert_eq!(check(&intended, &[], "").verdict().exit_code(), 0);
}

#[test]
fn a_terminal_that_is_shown_again_is_listed() {
    let block = "```\n~/lab\n$ kafka-console-producer @\na\n```\n";
    check(&block.repeat(2), &["output: line 2", "output: line 7"], "1 started while still running: line 8");
}

#[test]
fn sample_output_and_database_input_do_not_run() {
    let text = "```sh\necho x >> log\nt:0:3\nrow  1  2\n\nmysql shop\ncreate table a (\n  id int\n);\n```\n\
                ```sh\necho x >> log\n```\nThe output:\n```sh\necho x >> log\nfine\n```\n```sh\nwc -l < log\n```";
    check(text, &["< log\n2\n"], "1 not supported, not found or invalid: line 6");
}

#[test]
fn skipped_commands_and_broken_fences_are_listed() {
    let text = "```\n$ echo a\ndocker stop broker-1\n```\n```java\nkafka-topics @ --create\n```\n``\ndocker kill broker-1\n";
    let listed = "3 skipped, but may be needed: lines 3, 6, 9; 1 with a broken code fence: line 8";
    assert!(check(text, &[], listed).verdict().is_failure());
}

#[test]
fn a_pronoun_ends_a_command_only_if_it_can_mean_nothing_else() {
    for text in ["The consumer keeps running. Stop it before you go on.", "Now stop it."] {
        check(&format!("{CONSUMER}{text}\n{RESET}"), &["^C ends the command of line 3", "NEW-OFFSET"], "");
    }
    for (text, line) in [
        ("Look at the dashboard. Close it.", 5),
        ("Look at the dashboard.\n\nClose it.", 7),
        ("```sh\nkafka-console-consumer @\n```\nThe consumer keeps running. Stop it.", 8),
    ] {
        let listed = format!("1 in the text, not followed: line {line}");
        check(&format!("{CONSUMER}{text}"), &["no command is ended"], &listed);
    }
    check("```sh\nls\n```\nLook at the dashboard. Close it.", &[], "");
}

#[test]
fn an_end_that_is_deferred_or_negated_is_listed() {
    for text in [
        "Leave it running. At the end of the lab, stop the consumer.",
        "Do not start another one or close the window, and do not, for now, stop the consumer.",
    ] {
        check(&format!("{CONSUMER}{text}"), &["no command is ended"], "1 in the text, not followed: line 5");
    }
}

#[test]
fn a_message_is_sent_as_written_or_listed() {
    let text = "```sh\nkafka-console-producer @\nversion: 2\n>I love kafka # winning\n>[INFO server started]\n\
                >Send me some money\n>Type some messages\n>[press Enter]\n>last^C\n```";
    let sent = ["> version: 2\n", "> I love kafka\n", "> [INFO server started]\n", "> Send me some money\n"];
    assert!(!check(text, &sent, "3 not sent as written: lines 4, 7-8").verdict().is_failure());
    let text = format!("kafka-console-producer @\n>a\n\nSave this:\n{COMPOSE}");
    check_as(Sheet::plain, &text, &["written to docker-compose.yml"], "1 skipped, but may be needed: line 5");
}

#[test]
fn settings_are_replaced_appended_or_listed() {
    let listed = "1 in the text, not followed: line 7";
    for (text, contents, problems) in [
        ("Replace the contents of `c.properties` with:", "c.d=2\n", ""),
        ("Overwrite c.properties:", "c.d=2\n", ""),
        ("Replace the first line of c.properties with:", "a.b=1\nc.d=2\n", listed),
        ("Do not put this into `c.properties`, it loses data:", "a.b=1\n", listed),
        ("Remove this line from c.properties:", "a.b=1\n", listed),
        ("Don't forget to add this to c.properties:", "a.b=1\nc.d=2\n", ""),
        ("If you don't have it, add this to c.properties, and do not change it:", "a.b=1\nc.d=2\n", ""),
    ] {
        let text = format!(
            "Create c.properties:\n```\na.b=1\n```\n{text}\n```\nc.d=2\n```\n```sh\ncat c.properties; echo end\n```"
        );
        check(&text, &[&format!("echo end\n{contents}end\n")], problems);
    }
}

#[test]
fn a_part_of_a_json_file_is_listed() {
    let (old, listed) = (r#"{"v":[1]}"#, "1 skipped, but may be needed: line 7");
    for (text, new, problems) in [
        ("Change `a.json` by adding this key:", r#"{"w":2}"#, listed),
        ("Put this key into a.json:", r#"{"w":2}"#, listed),
        ("Add an element to a.json:", r#"{"v":[2]}"#, listed),
        ("a.json also needs:", r#"{"w":2}"#, "1 in the text, not followed: line 7"),
        ("Add an element to a.json:", r#"{"v":[1,2]}"#, ""),
        ("Replace a.json with:", r#"{"w":2}"#, ""),
    ] {
        let text =
            format!("Create a.json:\n```\n{old}\n```\n{text}\n```\n{new}\n```\n```sh\ncat a.json\n```");
        check(&text, &[&format!("cat a.json\n{}\n", if problems.is_empty() { new } else { old })], problems);
    }
}

#[test]
fn sentences_and_announced_output_do_not_fail_a_sheet() {
    let text = "kafka-topics --describe shows the partitions.\n\ndocker compose is the tool that we use here.\n\n\
                - docker stop sends SIGTERM first.\n\nOutput:\n```log\nkafka-topics @ --list\n```\n\
                docker stop broker-1, which is the leader.\n\nThe result:\n```yaml\ndocker stop broker-1\n```";
    assert!(!check(text, &[], "2 in the text, not followed: lines 11, 15").verdict().is_failure());
}

#[test]
fn an_unknown_program_in_a_shell_block_is_listed() {
    let text = "```sh\nGet-Content x.txt\n```\n```sh\nKAFKA-topics --list\n```\n\
                ```sh\nkafka-console-consumer @\nmytool run\n```";
    assert!(check(text, &[], "3 skipped, but may be needed: lines 2, 5, 9").verdict().is_failure());
    let text = "```sh\necho hello | kafka-console-producer @\nkafka-console-consumer @ --from-beginning\nhello\n```\n\
                ```sh\n$ kafka-console-consumer @\nworld\n```";
    check(text, &[], "");
}

#[test]
fn the_cluster_settles_after_a_block_that_starts_a_node() {
    let create = "kafka-topics @ --create --replica-assignment 1:2:3";
    let describe = "kafka-topics @ --describe";
    for end in ["stop", "kill"] {
        let restart = format!("```sh\n{create}\ndocker {end} broker-3\ndocker start broker-3\n```\n");
        check(
            &format!("{restart}Vent litt.\n```sh\n{describe}\n```\n"),
            &["until it had settled", "Isr: 1,2,3"],
            "",
        );
    }
}

#[test]
fn no_time_passes_after_a_block_that_only_kills_a_node() {
    let kill = "```sh\nkafka-topics @ --create --replica-assignment 1:2:3\ndocker kill broker-3\n```\n";
    check(&format!("{kill}```sh\nstatus\n```\n"), &["1,2,3        1,2,3"], "");
}

#[test]
fn a_failed_command_fails_the_sheet_unless_it_is_marked() {
    let sheet = |mark: &str| format!("```sh\nkafka-topics @ \\\n  --describe{mark}\n```\n");

    assert_eq!(check(&sheet(""), &[], "1 failed: line 2").verdict(), account::Verdict::Expectation);
    assert_eq!(check(&sheet("  # may fail"), &[], "").verdict(), account::Verdict::Pass);
}

#[test]
fn only_a_sheet_that_goes_back_pays_for_snapshots() {
    let undone = check("```sh\nx=kept\nx=undone\nback\necho $x\n```\n", &["echo $x\nkept"], "");
    assert!(undone.may_go_back);

    let mut sheet = Sheet::new("Come back later.\n\n```sh\nx=1\nsleep 1\n```\n");
    let mut shell = Shell::new(None, 7);
    while !sheet.is_finished() {
        sheet.step(&mut shell);
    }
    assert!(shell.history.undo_last().is_none());
}
