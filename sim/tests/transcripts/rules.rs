//! Rules for masking and comparing the output of tools.

use regex::Regex;

/// Masks for output that is random, time-dependent or host-specific. The last column is true if column widths
/// may differ.
const MASKS: &[(&str, &str, bool)] = &[
    // Groups that a console consumer creates for itself.
    (r"console-consumer-\d{1,5}\b", "<group>", true),
    // Ids of topics, directories and members. Members of the classic protocol have a UUID in a different
    // format.
    (r"\b[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}\b", "<uuid>", true),
    (r"(^|[\s\x22:])[A-Za-z0-9_-]{22}($|[\s\x22])", "$1<id>$2", false),
    // Timestamps.
    (r"\b1[0-9]{12}\b", "<ms>", false),
    (r"\[?\d{4}-\d\d-\d\d \d\d:\d\d:\d\d,\d{3}\]? ", "", false),
    (r"\b\d+ ms ago *", "<ago>", true),
    // The age of an expired batch is reported to the millisecond.
    (r":\d{4} ms has passed", ":<n> ms has passed", false),
    // The broker that coordinates a group, or that is contacted first.
    (r"(localhost:1909\d|broker-\d:9092) +\(\d\)", "<coordinator>", true),
    (r"due to node \d being", "due to node <n> being", false),
    // Hosts and directories.
    (r"localhost:?\s*1909\d", "<host>", true),
    (r"broker-\d:?\s*9092", "<host>", true),
    (r"CONTROLLER://[a-z0-9-]+:\d+", "CONTROLLER://<host>", true),
    (r"/\d+\.\d+\.\d+\.\d+\b", "/<ip>", true),
    (r"DIR/broker-\d|/var/lib/kafka/data", "<dir>", true),
    // Placement by the controller: a partition's replicas are named in their order.
    (r"\b(HighWatermark|MaxFollowerLag|MaxFollowerLagTimeMs|LeaderId): +-?\d+", "$1: <n>", true),
    (r"\bEpoch: \d+", "Epoch: <n>", true),
];

/// Describes how two outputs differ, if they do.
pub fn compare(command: &str, stream: &str, expected: &[String], ours: &[String]) -> Option<String> {
    let (mut theirs, mut ours) = (trimmed(expected), trimmed(ours));
    // Warnings, stack frames and empty lines on standard error were not recorded.
    theirs.retain(|line| !line.trim_start().starts_with("... "));
    // Highwater lacks these features, and must not list them.
    theirs.retain(|line| {
        !line.starts_with("Feature: share.version") && !line.starts_with("Feature: streams.version")
    });
    if stream == "stderr" {
        ours.retain(|line| !line.is_empty() && !line.contains("] WARN "));
    }
    // The option table was not recorded.
    if theirs.last().is_some_and(|line| line == "(then the option table)") {
        theirs.pop();
        ours.truncate(theirs.len());
    }
    let masks: Vec<(Regex, &str, bool)> = MASKS
        .iter()
        .map(|(mask, with, loose)| (Regex::new(mask).expect("the regex is valid"), *with, *loose))
        .collect();
    let mut loose = false;
    for lines in [&mut theirs, &mut ours] {
        for line in lines.iter_mut() {
            for (mask, with, widths) in &masks {
                if mask.is_match(line) {
                    loose |= widths;
                    // Twice, since adjacent matches share a delimiter.
                    *line = mask.replace_all(line, *with).into_owned();
                    *line = mask.replace_all(line, *with).into_owned();
                }
            }
            *line = mask_tool_output(command, line);
        }
    }
    for lines in [&mut theirs, &mut ours] {
        lines.retain(|line| !is_omitted(command, line));
        // Repeated lines were recorded only once.
        lines.dedup();
    }
    if loose {
        let spaces = Regex::new(" +").expect("the regex is valid");
        for line in theirs.iter_mut().chain(&mut ours) {
            *line = spaces.replace_all(line, " ").trim_end().to_owned();
        }
    }
    if unordered(command) {
        theirs.sort();
        ours.sort();
    }
    let mut told = Vec::new();
    for i in 0..theirs.len().max(ours.len()) {
        match (theirs.get(i), ours.get(i)) {
            (Some(kafka), Some(our)) if same(kafka, our) => {}
            (kafka, our) => {
                let show =
                    |line: Option<&String>| line.map_or("(nothing)".to_owned(), |line| format!("{line:?}"));
                told.push(format!(
                    "{stream} {}: Kafka {}\n{stream} {}:  ours {}",
                    i + 1,
                    show(kafka),
                    i + 1,
                    show(our)
                ));
            }
        }
    }
    (!told.is_empty()).then(|| told.join("\n"))
}

fn trimmed(lines: &[String]) -> Vec<String> {
    let end = lines.iter().rposition(|line| !line.trim().is_empty()).map_or(0, |at| at + 1);
    lines[..end].to_vec()
}

/// Compares two lines, where `…` in Kafka's matches anything.
fn same(kafka: &str, ours: &str) -> bool {
    match kafka.split_once('…') {
        None => kafka == ours,
        Some((before, after)) => {
            ours.len() >= before.len() + after.len() && ours.starts_with(before) && ours.ends_with(after)
        }
    }
}

/// Returns true if a command's output order depends on the order in which the brokers respond.
fn unordered(command: &str) -> bool {
    let list = command.contains(" --list");
    list && (command.starts_with("kafka-consumer-groups") || command.starts_with("kafka-groups"))
        || command.starts_with("kafka-console-consumer")
        || command.starts_with("kafka-broker-api-versions")
}

/// The placement of the many partitions of `__consumer_offsets` is random, and most of their rows were not
/// recorded.
fn is_omitted(command: &str, line: &str) -> bool {
    command.starts_with("kafka-topics") && line.starts_with("\tTopic: __consumer_offsets\t")
        || command.starts_with("kafka-leader-election") && line.contains("partition: __consumer_offsets-")
}

/// Masks the nondeterministic output of particular tools.
fn mask_tool_output(command: &str, line: &str) -> String {
    let tool = command.split(' ').next().unwrap_or_default();
    let replace = |pattern: &str, with: &str| {
        Regex::new(pattern).expect("the regex is valid").replace_all(line, with).into_owned()
    };
    match tool {
        // Replica placement is random, but the relation of the leader and the ISR to the replicas is not.
        "kafka-topics" if line.starts_with('\t') => lettered(line),
        // The length of the metadata log depends on the session's duration, and any controller may lead.
        "kafka-metadata-quorum" if line.starts_with("NodeId") => {
            line.split('\t').map(str::trim).collect::<Vec<_>>().join("\t")
        }
        "kafka-metadata-quorum" if line.contains('\t') => {
            let fields: Vec<&str> = line.split('\t').map(str::trim).collect();
            let kind = fields.iter().rev().find(|field| !field.is_empty()).copied().unwrap_or_default();
            format!("{} fields, {kind}", fields.len())
        }
        "kafka-metadata-quorum" => {
            // Right after an election, the leader does not know all observers yet.
            let line = replace(r#"(\{"id": \d+, "directoryId": "<id>"\}(, )?)+"#, "<observers>");
            Regex::new(r"LeaderEpoch: +\d+")
                .expect("the regex is valid")
                .replace_all(&line, "LeaderEpoch: <n>")
                .into_owned()
        }
        // Messages are still being produced.
        "kafka-consumer-groups" if line.starts_with("vg ") => {
            Regex::new(r" (\d+|-)( |$)").expect("the regex is valid").replace_all(line, " <n>$2").into_owned()
        }
        "kafka-leader-election" => {
            // One line lists all partitions whose leader was elected.
            let named = line.starts_with("Successfully") || line.starts_with("Valid");
            let line = if named { replace(r"__consumer_offsets-\d+(, )?", "") } else { line.to_owned() };
            Regex::new(r"^\d+ replica|: \d+ replica")
                .expect("the regex is valid")
                .replace(&line, "<n> replica")
                .into_owned()
        }
        // The tool echoes its arguments as they were given.
        "kafka-configs" if line.starts_with("Error while executing config command") => {
            replace(r"--bootstrap-server \S+", "--bootstrap-server B")
        }
        // The amount written depends on the session's duration.
        "kafka-transactions" if line.contains('\t') => {
            let line = replace(r" +\t", "\t");
            Regex::new(r"(^|\t)-?\d+").expect("the regex is valid").replace_all(&line, "$1<n>").into_owned()
        }
        // Timings vary. Only the presence of a time, a rate and a count is compared.
        "kafka-producer-perf-test" | "kafka-e2e-latency" => replace(r"\d+(\.\d+)?", "<n>"),
        "kafka-consumer-perf-test" => {
            let line = replace(r"\d{4}-\d\d-\d\d \d\d:\d\d:\d\d:\d{3}", "<time>");
            Regex::new(r", \d+(\.\d+)?").expect("the regex is valid").replace_all(&line, ", <n>").into_owned()
        }
        "kafka-log-dirs" => replace(r#""size":\d+"#, r#""size":<n>"#),
        // A proposed assignment can start at any broker.
        "kafka-reassign-partitions" if command.contains("--generate") => {
            replace(r#""replicas":\[\d+,\d+\]"#, r#""replicas":[<ids>]"#)
        }
        _ => line.to_owned(),
    }
}

/// Replaces the broker ids in a partition's row with letters for their positions among the replicas.
fn lettered(line: &str) -> String {
    let Some((_, rest)) = line.split_once("Replicas: ") else { return line.to_owned() };
    let replicas: Vec<&str> = rest.split('\t').next().unwrap_or_default().split(',').collect();
    let letter = |id: &str| match replicas.iter().position(|replica| *replica == id) {
        Some(at) => char::from(b'a' + at as u8).to_string(),
        None => id.to_owned(),
    };
    let field = |field: &str| match field.split_once(": ") {
        Some((name @ ("Leader" | "Replicas" | "Isr" | "Elr" | "LastKnownElr"), ids)) => {
            format!("{name}: {}", ids.split(',').map(letter).collect::<Vec<_>>().join(","))
        }
        _ => field.to_owned(),
    };
    line.split('\t').map(field).collect::<Vec<_>>().join("\t")
}
