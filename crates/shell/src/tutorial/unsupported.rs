//! What lab sheets ask for and this lab does not have, with what to do instead.

use crate::words::kafka_tool;

/// Kafka's tools that are gone or that this lab does not need, and what takes their place.
const TOOLS: [(&str, &str, i32); 18] = [
    (
        "zookeeper-server-start",
        "Kafka 4 has no ZooKeeper: its controllers (KRaft) do that work, and they run already",
        0,
    ),
    ("zookeeper-server-stop", "Kafka 4 has no ZooKeeper; there is nothing to stop", 0),
    (
        "zookeeper-shell",
        "Kafka 4 has no ZooKeeper: kafka-metadata-quorum and `status` show what stood there",
        1,
    ),
    (
        "kafka-preferred-replica-election",
        "now: kafka-leader-election --election-type preferred --all-topic-partitions --bootstrap-server localhost:9092",
        1,
    ),
    (
        "kafka-consumer-offset-checker",
        "now: kafka-consumer-groups --bootstrap-server localhost:9092 --describe --group GROUP",
        1,
    ),
    (
        "kafka-simple-consumer-shell",
        "now: kafka-console-consumer --bootstrap-server localhost:9092 --partition 0 --offset earliest --topic TOPIC",
        1,
    ),
    (
        "kafka-replay-log-producer",
        "now: kafka-console-consumer … --from-beginning | kafka-console-producer …",
        1,
    ),
    (
        "kafka-run-class",
        "the tools have names of their own now: kafka-get-offsets, kafka-dump-log, kafka-consumer-groups and so on",
        1,
    ),
    ("kafka-mirror-maker", "this lab has one cluster: there is nothing to mirror it to", 1),
    ("connect-mirror-maker", "this lab has one cluster: there is nothing to mirror it to", 1),
    ("connect-standalone", "Kafka Connect is not part of this lab", 1),
    ("connect-distributed", "Kafka Connect is not part of this lab", 1),
    ("kafka-acls", "this lab has no authorizer: every client may do everything", 1),
    (
        "kafka-streams-application-reset",
        "this lab runs no Streams applications; kafka-consumer-groups --reset-offsets resets a group",
        1,
    ),
    ("kafka-share-groups", "share groups are not part of this lab", 1),
    ("kafka-console-share-consumer", "share groups are not part of this lab", 1),
    ("schema-registry-start", "the schema registry is not part of this lab", 1),
    ("ksql", "ksqlDB is not part of this lab", 1),
];

/// Other programs: what somebody wants with them, and whether the sheet can go on.
const PROGRAMS: [(&[&str], &str, i32); 12] = [
    (
        &[
            "useradd",
            "adduser",
            "usermod",
            "groupadd",
            "newgrp",
            "passwd",
            "ufw",
            "firewall-cmd",
            "dpkg",
            "rpm",
            "apk",
            "pacman",
            "sdk",
            "ln",
            "sysctl",
            "apt",
            "apt-get",
            "yum",
            "dnf",
            "brew",
            "choco",
            "winget",
            "tar",
            "unzip",
            "wget",
            "snap",
            "chmod",
            "chown",
            "systemctl",
            "service",
            "source",
            ".",
        ],
        "nothing has to be installed or set up here: Kafka's tools are ready",
        0,
    ),
    (&["pkl"], "the cluster is ready without a generated file: docker compose up -d", 0),
    (&["git"], "there is no repository here; the cluster is ready: docker compose up -d", 0),
    (
        &[
            "java",
            "mvn",
            "gradle",
            "./gradlew",
            "dotnet",
            "python",
            "python3",
            "pip",
            "pip3",
            "npm",
            "node",
            "go",
            "cargo",
            "sbt",
            "scala",
        ],
        "programs do not run in this lab; kafka-console-producer, kafka-console-consumer and kafka-producer-perf-test stand for them",
        1,
    ),
    (
        &["az", "aws", "gcloud", "ssh", "scp", "vagrant", "terraform", "multipass"],
        "you are on the lab host already: no cloud and no other machine is needed",
        0,
    ),
    (&["kubectl", "minikube", "helm", "kind"], "here the nodes are containers: docker ps lists them", 1),
    (
        &["curl", "http", "open", "xdg-open", "start", "firefox"],
        "there are no web pages in this lab: `status` shows topics, leaders, replicas and groups",
        1,
    ),
    (
        &["ping", "nc", "telnet", "nslookup", "netstat", "lsof", "ss", "ifconfig", "ip"],
        "kafka-broker-api-versions --bootstrap-server localhost:9092 shows who can be reached",
        1,
    ),
    (
        &["jq", "perl", "paste", "bc", "column"],
        "this shell has grep, awk, sed, cut, tr, sort, uniq, head, tail, wc and tee",
        1,
    ),
    (
        &["iptables", "tc", "pumba", "blockade", "toxiproxy-cli"],
        "the steps `cut` and `link` of a scenario change the network; `docker pause` stops a node from answering",
        1,
    ),
    (
        &["du", "df", "find", "tree", "stat", "free", "top", "htop", "uptime", "uname", "lsb_release"],
        "kafka-log-dirs --describe shows what is on the disks, `status` what runs",
        0,
    ),
    (&["tmux", "screen", "gnome-terminal", "xterm"], "`tab NAME` opens another terminal", 0),
];

/// Programs that edit files.
pub const EDITORS: [&str; 14] = [
    "gedit", "nano", "vi", "vim", "nvim", "emacs", "code", "subl", "notepad", "mousepad", "kate", "pico",
    "edit", "atom",
];

/// What to do instead of a command, and the exit status that lets a sheet go on or not.
pub fn instead(name: &str) -> Option<(&'static str, i32)> {
    let tool = TOOLS.iter().find(|(known, ..)| *known == name).map(|(_, text, status)| (*text, *status));
    let program =
        PROGRAMS.iter().find(|(names, ..)| names.contains(&name)).map(|(_, text, status)| (*text, *status));
    tool.or(program)
}

/// What to do instead of asking a program that stands beside Kafka, by the port at which it listens.
pub fn at_address(name: &str, words: &[String]) -> Option<&'static str> {
    let asks = |ports: &[&str]| words.iter().any(|word| ports.iter().any(|port| word.contains(port)));
    match name {
        "curl" | "http" if asks(&[":8081", "schema-registry"]) => {
            Some("there is no schema registry in this lab: messages are plain text")
        }
        "curl" | "http" if asks(&[":8083", "connect:"]) => Some(
            "Kafka Connect is not part of this lab: kafka-console-producer stands for a source, kafka-console-consumer for a sink",
        ),
        _ => None,
    }
}

/// Classes of Kafka's tools, as `kafka-run-class` starts them, and their names.
const CLASSES: [(&str, &str); 8] = [
    ("GetOffsetShell", "kafka-get-offsets"),
    ("ConsoleConsumer", "kafka-console-consumer"),
    ("ConsoleProducer", "kafka-console-producer"),
    ("ConsumerGroupCommand", "kafka-consumer-groups"),
    ("DumpLogSegments", "kafka-dump-log"),
    ("ProducerPerformance", "kafka-producer-perf-test"),
    ("TopicCommand", "kafka-topics"),
    ("ReassignPartitionsCommand", "kafka-reassign-partitions"),
];

/// A command as it is called today, if a sheet calls it by its class.
pub fn of_today(words: &mut Vec<String>) {
    // Without a schema registry, messages are plain text.
    let name = crate::words::plain_name(&words[0]);
    for kind in ["avro", "protobuf", "json-schema"] {
        if let Some(role) = name.strip_prefix(&format!("kafka-{kind}-console-")) {
            words[0] = format!("kafka-console-{role}");
            break;
        }
    }
    if words.len() < 2 || crate::words::plain_name(&words[0]) != "kafka-run-class" {
        return;
    }
    let class = words[1].rsplit('.').next().unwrap_or_default().to_owned();
    if let Some((_, tool)) = CLASSES.iter().find(|(known, _)| *known == class) {
        words.splice(..2, [(*tool).to_owned()]);
    }
}

/// Options that Kafka 4 has under other names: they are taken for those, and it is said.
pub fn renamed(words: &mut Vec<String>) -> Vec<String> {
    // For other tools, this is a list of ids.
    const WITH_ADDRESSES: [&str; 4] =
        ["kafka-console-producer", "kafka-console-consumer", "kafka-get-offsets", "kafka-consumer-perf-test"];
    let tool = words[0].clone();
    let has_server = words.iter().any(|word| word.starts_with("--bootstrap-server"));
    let mut notes = Vec::new();
    let mut at = 1;
    while at < words.len() {
        let (option, value) = match words[at].split_once('=') {
            Some((option, value)) => (option.to_owned(), Some(value.to_owned())),
            None => (words[at].clone(), None),
        };
        let width = if value.is_some() { 1 } else { 2 };
        match option.as_str() {
            "--broker-list" if WITH_ADDRESSES.contains(&tool.as_str()) && !has_server => {
                words[at] = words[at].replacen("--broker-list", "--bootstrap-server", 1);
                notes.push("--broker-list is now --bootstrap-server, and taken for it".to_owned());
            }
            "--zookeeper" if has_server => {
                words.drain(at..(at + width).min(words.len()));
                notes.push("Kafka 4 has no ZooKeeper: --zookeeper is left out".to_owned());
                continue;
            }
            "--zookeeper" => {
                let address = ["--bootstrap-server".to_owned(), "localhost:9092".to_owned()];
                words.splice(at..(at + width).min(words.len()), address);
                notes.push(
                    "Kafka 4 has no ZooKeeper: --zookeeper … is taken for --bootstrap-server localhost:9092"
                        .to_owned(),
                );
            }
            "--property" | "--reader-property" | "--formatter-property" if is_of_registry(&words[at..]) => {
                words.drain(at..(at + width).min(words.len()));
                let note = "there is no schema registry in this lab: messages are plain text";
                if notes.iter().all(|known| known != note) {
                    notes.push(note.to_owned());
                }
                continue;
            }
            "--new-consumer" => {
                words.remove(at);
                notes.push("--new-consumer is left out: there is no other one any more".to_owned());
                continue;
            }
            _ => {}
        }
        at += 1;
    }
    notes
}

/// Whether an option is for a schema registry.
fn is_of_registry(words: &[String]) -> bool {
    let known = ["schema.registry.", "value.schema", "key.schema", "basic.auth.", "auto.register"];
    let value = words[0].split_once('=').map(|(_, value)| value).or(words.get(1).map(String::as_str));
    value.is_some_and(|value| known.iter().any(|known| value.starts_with(known)))
}

/// What helps with options that Kafka's tools do not know any more, or that were mistyped.
pub fn of_options(words: &[String]) -> Option<String> {
    let is =
        |option: &str| words.iter().any(|word| word == option || word.starts_with(&format!("{option}=")));
    if words.iter().any(|word| word.ends_with("MessageFormatter") && word.contains("ffset")) {
        return Some(
            "kafka-consumer-groups --describe --group GROUP shows what groups have committed".to_owned(),
        );
    }
    let joined = |word: &&String| ["--topic-", "--group-"].iter().any(|option| word.starts_with(option));
    let known = ["--topic-id", "--topic-id-type", "--topic-partitions", "--topic-with-max"];
    if let Some(word) = words.iter().find(joined).filter(|word| !known.iter().any(|k| word.starts_with(k))) {
        return Some(format!("did you mean {} {}?", &word[..7], &word[8..]));
    }
    let needs =
        !matches!(words[0].as_str(), "kafka-dump-log" | "kafka-producer-perf-test" | "kafka-e2e-latency");
    let has = is("--bootstrap-server") || is("--bootstrap-controller") || is("--help") || is("--version");
    (needs && !has).then(|| format!("say which cluster: {} --bootstrap-server localhost:9092 …", words[0]))
}

/// The nearest command to one that does not exist.
pub fn nearest(name: &str) -> Option<String> {
    let tools = sim::scenario::tools().into_iter();
    let own = ["docker", "status", "wait", "back", "why", "save", "tab", "grep", "sleep", "echo"];
    let found = sim::scenario::nearest::nearest(name, tools.chain(own))?;
    (found != name && kafka_tool(name).is_none()).then(|| found.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn help(line: &str) -> Option<String> {
        of_options(&line.split(' ').map(str::to_owned).collect::<Vec<_>>())
    }

    #[test]
    fn old_options_have_their_new_names() {
        let today = |line: &str| {
            let mut words: Vec<String> = line.split(' ').map(str::to_owned).collect();
            of_today(&mut words);
            let notes = renamed(&mut words).len();
            (words.join(" "), notes)
        };
        let list = "kafka-topics --bootstrap-server localhost:9092 --list";
        assert_eq!(today("kafka-topics --zookeeper localhost:2181 --list"), (list.to_owned(), 1));
        assert_eq!(
            today("kafka-topics --bootstrap-server localhost:9092 --zookeeper=a --list"),
            (list.to_owned(), 1)
        );
        let ids = "kafka-log-dirs --bootstrap-server a --broker-list 1,2";
        assert_eq!(today(ids), (ids.to_owned(), 0));
        assert_eq!(
            today("kafka-run-class.sh kafka.tools.GetOffsetShell --broker-list a:1 --topic t"),
            ("kafka-get-offsets --bootstrap-server a:1 --topic t".to_owned(), 1)
        );
        let mistyped = "kafka-console-producer --bootstrap-server a --topic-lecture";
        assert_eq!(help(mistyped).unwrap(), "did you mean --topic lecture?");
        assert!(help("kafka-topics --create --topic lecture").unwrap().contains("localhost:9092"));
        assert_eq!(help("kafka-topics --bootstrap-server a --create"), None);
    }

    #[test]
    fn what_is_not_here_has_an_answer() {
        assert_eq!(instead("zookeeper-server-start").unwrap().1, 0);
        assert!(instead("curl").is_some() && instead("ls").is_none());
        let words = ["curl".to_owned(), "localhost:8083/connectors".to_owned()];
        assert!(at_address("curl", &words).unwrap().contains("Kafka Connect"));
        let mut words: Vec<String> =
            "kafka-avro-console-producer --bootstrap-server a --property value.schema={}"
                .split(' ')
                .map(str::to_owned)
                .collect();
        of_today(&mut words);
        assert_eq!(renamed(&mut words).len(), 1);
        assert_eq!(words.join(" "), "kafka-console-producer --bootstrap-server a");
    }
}
