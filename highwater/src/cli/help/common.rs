//! What `-h` shows of each command.

/// A subcommand, the name of an argument's value, or an option, with a description that fits one line.
type Entry = (&'static str, &'static str);

const SCENARIO: Entry = ("SCENARIO", "A scenario file, or a name that `highwater scenarios` lists");
const SET: Entry = ("--set", "Change a setting, such as acks=all");
const VARIANT: Entry = ("--variant", "Use this variant of the scenario");
const FAIL_ON_LOSS: Entry = ("--fail-on-loss", "Fail whenever an acknowledged message is lost");
const WHAT_IF: Entry = ("--what-if", "Compare the run with one that has this change");
const SEEDS: Entry = ("--seeds", "The seeds, such as 1..1000 [default: 1..100]");
const BUDGET: Entry = ("--budget", "Start no new run after this real time, such as 10m");
const PAGE: Entry = ("--html", "Write the run as a page that works offline");
const PAGES: Entry = ("--html", "Write an overview, and pages of the failures");
const JUNIT: Entry = ("--junit", "Write a JUnit XML report");
const JSON: Entry = ("--json", "Print only a JSON document");
const VERBOSE: Entry = ("--verbose", "Print all details");
const CLUSTER: Entry = ("--cluster", "The cluster to take if there are several");
const CLUSTER_PORT: Entry = ("--port", "The port of the first broker [default: 9092]");
const GUARANTEE: Entry = ("--guarantee", "at-least-once (default), at-most-once or exactly-once");

/// What most users of a command need, the most common first. A command that is not here is small, and shows all it has.
#[rustfmt::skip]
pub const COMMON: &[(&str, &[Entry])] = &[
    ("", &[
        ("learn", "Open a course on how Kafka fails"),
        ("new", "Create a starter scenario"),
        ("run", "Run a scenario once and show what happened"),
        ("sweep", "Run scenarios with many seeds, to find one that fails"),
        ("shrink", "Reduce a failed run to a few fixed steps"),
        ("scenarios", "List the built-in scenarios, or print one"),
        ("audit", "Find what your cluster loses when one part fails"),
        ("test", "Test your own Kafka program under faults"),
        ("grade", "Mark the files that students have handed in"),
        ("up", "Run a real cluster on this machine, for any Kafka client"),
    ]),
    ("run", &[
        SCENARIO,
        ("--seed", "The same seed gives the same run [default: random]"),
        WHAT_IF, SET, VARIANT, PAGE, FAIL_ON_LOSS, VERBOSE, JSON,
    ]),
    ("replay", &[
        ("SCENARIO", "A record that `highwater run --record` wrote, or a saved failure"),
        WHAT_IF, PAGE,
        ("--allow-programs", "Execute its programs, with your rights and no sandbox"),
        VERBOSE, JSON,
    ]),
    ("sweep", &[
        ("SCENARIO", "Scenario files, folders of them, or built-in names"),
        SEEDS,
        ("--max-faults", "Replace the faults with every plan of up to N faults"),
        FAIL_ON_LOSS, SET,
        ("--matrix", "Compare values of a setting, such as acks=1,all"),
        BUDGET, PAGES, JUNIT,
    ]),
    ("shrink", &[
        ("WHAT", "A scenario together with --seed, a record, or a saved failure"),
        ("--seed", "The seed that failed"),
        ("--out", "The file to write [default: one in highwater-results]"),
        FAIL_ON_LOSS, SET, VARIANT,
        ("--budget", "Write the smallest result after this real time"),
    ]),
    ("audit", &[
        ("PATH", "A folder, or compose, properties or Kubernetes files"),
        ("--replay", "Run only this fault, and show the run"),
        ("--skip", "Leave out a fault whose risk you accept"),
        ("--max-outage", "How long a topic or group may be down [default: 30s]"),
        ("--max-faults", "Try every plan of up to N faults [default: 1]"),
        SET,
        ("--against", "Fail only for what got worse since this earlier input"),
        CLUSTER, PAGES,
    ]),
    ("test", &[
        ("COMMAND", "Your program, which runs with your rights and no sandbox"),
        ("--from", "A topic that the program reads; Highwater fills it"),
        ("--to", "A topic for the program's results, or `stdout`"),
        GUARANTEE,
        ("--value", "The text of each input, in which {message} is its id"),
        ("--env", "Set an environment variable of the program"),
        ("--with", "Start postgres, redis or schema-registry first"),
        ("--skip", "Do not inject these kinds of faults"),
        ("--budget", "Search for rarer faults for this long, such as 10m"),
    ]),
    ("learn", &[
        ("CHAPTER", "Scenario files or built-in names [default: the built-in course]"),
        ("--html", "Write the course to one file that works offline"),
        ("--personal", "Derive each Check from the student's name"),
        ("--no-hints", "Leave the hints of the Checks out"),
        ("--labels", "Use the language and the labels of this file"),
        ("--port", "The port on 127.0.0.1 [default: 7092]"),
    ]),
    ("grade", &[
        ("PATH", "The assigned tasks [default: all], then the students' files"),
        ("--csv", "Write the marks as CSV, with a row for each student"),
        ("--personal", "Mark a course that you handed out with `learn --personal`"),
    ]),
    ("new", &[
        ("FILE", "The file to write [default: my-scenario.json]"),
        ("--brokers", "Number of brokers, from 2 to 20"),
        ("--controllers", "Number of controllers: 1, 3 or 5"),
        ("--fault", "The leader's fault: kill, stop, power-off or pause"),
    ]),
    ("check", &[
        ("FILE", "Scenario files and folders, or one history in EDN"),
        JSON, JUNIT,
        ("--allow", "In a history, allow this anomaly"),
        ("--all", "In a history, show every case of each anomaly"),
    ]),
    ("import", &[
        ("PATH", "A folder, or compose, properties, Kubernetes or Terraform files"),
        ("--out", "Write the scenario to this file"),
        ("--bootstrap-server", "Read a running cluster, without changing it"),
        ("--command-config", "The settings of the admin client, such as for SASL"),
        CLUSTER,
    ]),
    ("compare", &[
        SCENARIO,
        ("--kafka", "Compare with this version of Kafka; may be repeated"),
        ("--kafka-home", "Compare with the Kafka that is installed in DIR"),
        SET, VARIANT, JSON,
    ]),
    ("matrix", &[
        ("SCENARIO", "The scenario to run [default: durability]"),
        ("--acks", "Values of acks [default: 1,all]"),
        ("--min-isr", "Values of min.insync.replicas [default: 1,2,3]"),
        ("--replicas", "Replication factors [default: 1,3]"),
        ("--unclean", "Allow unclean leader elections [default: no,yes]"),
        ("--flush", "Flush each message to disk [default: no,yes]"),
        SEEDS,
        ("--markdown", "Print a Markdown table"),
    ]),
    ("explore", &[SEEDS, BUDGET, ("--out", "Write each generated scenario to this directory"), JSON]),
    ("page", &[
        ("SCENARIOS", "Scenario files, built-in names or records [default: labs]"),
        ("--out", "The file to write [default: highwater.html]"),
        ("--seed", "The seed [default: 7]"),
        ("--films-only", "Omit the simulator: the runs cannot be changed"),
        SET, VARIANT,
    ]),
    ("ui", &[
        ("SCENARIO", "Scenario files, built-in names or records [default: all labs]"),
        ("--port", "The port on 127.0.0.1 [default: any free one]"),
        ("--seed", "The seed [default: 7]"),
        SET, VARIANT,
    ]),
    ("shell", &[
        ("FILE", "A scenario or compose file for the cluster, and a lab sheet to run"),
        ("--seed", "The same seed gives the same run [default: random]"),
        SET, VARIANT,
    ]),
    ("up", &[
        ("SCENARIO", "A scenario whose cluster and topics are used"),
        ("--topic", "Create a topic, such as orders:3:3"),
        ("--brokers", "Number of brokers [default: 3]"),
        CLUSTER_PORT,
        ("--set", "Change a setting of all nodes, such as num.partitions=3"),
        ("--ui", "Serve a web page that shows the cluster live"),
        ("--dir", "Keep the files here; without it, they are removed on exit"),
        ("--fast", "Shorten the timers, for tests"),
    ]),
    ("ctl", &[
        ("status", "List the nodes and the faulty links"),
        ("kill", "End nodes like kill -9"),
        ("stop", "Shut nodes down in order, like SIGTERM"),
        ("start", "Start nodes again"),
        ("pause", "Suspend nodes, like SIGSTOP"),
        ("resume", "Resume paused nodes"),
        ("cut", "Cut the links from the first node to the others, or to all"),
        ("slow", "Delay the links from the first node to the others"),
        ("heal", "Restore links"),
        ("check", "Look for lost and duplicated messages"),
        CLUSTER_PORT,
    ]),
    ("ctl check", &[
        ("--from", "Also check the delivery from this topic"),
        ("--to", "The topic that must have a result for each input"),
        GUARANTEE,
        ("--id", "What identifies a message, such as key or json:FIELD"),
        ("--within", "How long to wait for missing results, such as 5s"),
        CLUSTER_PORT,
    ]),
    ("storage format", &[
        ("--config", "Kafka's server.properties"),
        ("--cluster-id", "The cluster ID, which is the same on all nodes"),
        ("--standalone", "Make this controller the only voter of a new quorum"),
        ("--ignore-formatted", "Skip directories that are already formatted"),
    ]),
    ("completions", &[("SHELL", "bash, elvish, fish, powershell or zsh")]),
];
