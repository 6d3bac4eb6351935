//! What a user does in a session: lines for the shell, clicks, and forms, which become commands.

use scenario::NamedMessage;
use scenario::text::shell_quote;
use serde::{Deserialize, Serialize};
use shell::{Act, Entered, Reply, Shell};

/// Virtual time that passes after a click, in nanoseconds, so that its first effects are in the picture.
const AFTER_CLICK: u64 = 100_000_000;
/// The same after `hold`. A Fetch that is already at its leader is answered within half a second, and is not held.
const AFTER_HOLD: u64 = 600_000_000;
/// Maximum number of spans of [`AFTER_CLICK`] for which the command of a form is followed in the background.
const MAX_SPANS: usize = 10;

#[derive(Clone, Debug, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case", deny_unknown_fields)]
pub enum Input {
    /// A typed line, or a pasted sheet.
    Lines {
        text: String,
    },
    /// ^C
    Interrupt,
    /// ^D
    #[serde(rename = "end_of_input")]
    EndOfFile,
    /// The new contents of a file that the shell has opened for editing.
    Edited {
        path: String,
        text: String,
    },
    /// Time that passes while nobody does anything.
    Pass {
        ms: u16,
    },
    /// `wait`
    Wait {
        ms: u32,
    },
    /// `back`, or `back` by this time.
    Back {
        ms: Option<u32>,
    },
    /// Waits until the picture has changed and settled. `disk` is true if the picture shows what is on disk.
    NextChange {
        #[serde(default)]
        disk: bool,
    },
    /// The target of this and of the other faults is a process, or `rack:NAME`.
    Kill {
        target: String,
    },
    Stop {
        target: String,
    },
    PowerLoss {
        target: String,
    },
    Pause {
        target: String,
    },
    Resume {
        target: String,
    },
    Start {
        target: String,
    },
    Isolate {
        target: String,
    },
    Cut {
        target: String,
        other: String,
    },
    CutFromNodes {
        target: String,
    },
    Heal {
        target: String,
    },
    HealLink {
        target: String,
        other: String,
    },
    CutResponses {
        target: String,
    },
    Slow {
        target: String,
    },
    Wipe {
        target: String,
    },
    /// Holds a node's requests of one kind, such as `Fetch`.
    Hold {
        target: String,
        api: String,
    },
    Release {
        target: String,
        api: String,
    },
    /// Sets the `acks` of the next messages of a producer of the scenario.
    Acks {
        target: String,
        acks: String,
    },
    /// A named message from a producer of the scenario.
    Send {
        target: String,
        name: String,
        key: Option<String>,
        partition: Option<i32>,
    },
    Topic {
        name: String,
        partitions: u32,
        replicas: u32,
        min_isr: u32,
    },
    /// One message. An empty key is none.
    Message {
        topic: String,
        key: String,
        value: String,
        acks: String,
    },
    /// A producer that sends `rate` messages a second until it is stopped.
    Producer {
        topic: String,
        rate: u32,
        acks: String,
    },
    Consumer {
        topic: String,
        group: String,
    },
    /// Sets a topic's `min.insync.replicas`.
    MinIsr {
        topic: String,
        min_isr: u32,
    },
    /// Elects a leader for a partition that has none, even from outside the ISR.
    UncleanElection {
        topic: String,
        partition: u32,
    },
    /// Elects the preferred leader of a partition, or of all partitions.
    PreferredElection {
        topic: Option<String>,
        partition: Option<u32>,
    },
}

/// Whether an input has done what it asks for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Outcome {
    #[default]
    Done,
    /// The session has gone back.
    Undone,
    NothingToUndo,
    /// There is no next change, and no time has passed.
    Unchanged,
    /// A click has had no effect, so it cannot be undone.
    Refused,
    /// A typed command, or that of a form, has failed.
    Failed,
}

/// The effects of an input.
#[derive(Default)]
pub struct Applied {
    /// Its text begins with what was typed or clicked, as on a terminal.
    pub reply: Reply,
    pub outcome: Outcome,
    /// Why a click or a form has not worked. The terminal, which has that too, may not be on the screen.
    pub error: Option<String>,
    /// What was typed, if the input is of that kind.
    pub entered: Option<Entered>,
    /// The time to which the session has gone back, in seconds.
    pub rewound_to: Option<f64>,
}

impl From<Reply> for Applied {
    fn from(reply: Reply) -> Applied {
        Applied { reply, ..Applied::default() }
    }
}

impl Input {
    pub fn apply(&self, shell: &mut Shell) -> Applied {
        let applied = self.run(shell);
        let rewound_to = shell.take_rewind();

        let is_undo = match self {
            Input::Back { .. } => true,
            Input::Lines { text } => {
                text.split_whitespace().next() == Some("back") && text.lines().count() == 1
            }
            _ => false,
        };
        let outcome = match (is_undo, rewound_to) {
            (true, Some(_)) => Outcome::Undone,
            (true, None) if matches!(self, Input::Back { .. }) => Outcome::NothingToUndo,
            _ => applied.outcome,
        };
        Applied { outcome, rewound_to, ..applied }
    }

    fn run(&self, shell: &mut Shell) -> Applied {
        let prompt = shell.prompt();
        if let Some((act, target)) = self.act() {
            return click(shell, &act, target);
        }

        match self {
            Input::Lines { text } => type_lines(shell, text),
            Input::Interrupt => echoed(&prompt, "^C", shell.interrupt()).into(),
            Input::EndOfFile => echoed(&prompt, "^D", shell.end_of_input()).into(),
            Input::Edited { path, text } => {
                shell.edited(path, text);
                shell.pass(0).into()
            }
            Input::Pass { ms } => shell.pass(u64::from(*ms) * 1_000_000).into(),
            Input::Wait { ms } => command(shell, &format!("wait {}", duration(*ms))).into(),
            Input::NextChange { disk } => match shell.wait_for_change(*disk) {
                Some((line, reply)) => echoed(&prompt, &line, reply).into(),
                None => {
                    let reply = echoed(&prompt, "# nothing changes in five minutes", Reply::default());
                    Applied { outcome: Outcome::Unchanged, ..reply.into() }
                }
            },
            Input::Back { ms: None } => command(shell, "back").into(),
            Input::Back { ms: Some(ms) } => command(shell, &format!("back {}", duration(*ms))).into(),
            form => {
                let servers = format!("--bootstrap-server {}", shell.bootstrap_servers());
                submit_form(shell, &form.tool_line(&servers).expect("every other input is a form"))
            }
        }
    }

    /// Returns the process or the rack on which a click acts.
    pub fn target(&self) -> Option<&String> {
        self.act().map(|(_, target)| target)
    }

    /// Returns the act of a click, and its target.
    fn act(&self) -> Option<(Act, &String)> {
        Some(match self {
            Input::Kill { target } => (Act::Kill, target),
            Input::Stop { target } => (Act::Stop, target),
            Input::PowerLoss { target } => (Act::PowerOff, target),
            Input::Pause { target } => (Act::Pause, target),
            Input::Resume { target } => (Act::Resume, target),
            Input::Start { target } => (Act::Start, target),
            Input::Wipe { target } => (Act::Wipe, target),
            Input::Isolate { target } => (Act::Isolate, target),
            Input::CutFromNodes { target } => (Act::CutFromNodes, target),
            Input::CutResponses { target } => (Act::CutResponses, target),
            Input::Slow { target } => (Act::Slow, target),
            Input::Heal { target } => (Act::Heal, target),
            Input::Cut { target, other } => (Act::Cut(other.clone()), target),
            Input::HealLink { target, other } => (Act::HealLink(other.clone()), target),
            Input::Hold { target, api } => (Act::Hold(api.clone()), target),
            Input::Release { target, api } => (Act::Release(api.clone()), target),
            Input::Acks { target, acks } => (Act::Acks(acks.clone()), target),
            Input::Send { target, name, key, partition } => (
                Act::Send(NamedMessage { partition: *partition, ..NamedMessage::new(name, key.as_deref()) }),
                target,
            ),
            _ => return None,
        })
    }

    /// Returns the command of a form.
    fn tool_line(&self, servers: &str) -> Option<String> {
        Some(match self {
            Input::Topic { name, partitions, replicas, min_isr } => {
                let size = format!("--partitions {partitions} --replication-factor {replicas}");
                let name = shell_quote(name);
                format!(
                    "kafka-topics {servers} --create --topic {name} {size} --config min.insync.replicas={min_isr}"
                )
            }
            Input::Message { topic, key, value, acks } => send_line(servers, topic, (key, value), acks),
            Input::Producer { topic, rate, acks } => {
                let topic = shell_quote(topic);
                let acks = shell_quote(if acks == "all" { "-1" } else { acks });
                format!(
                    "kafka-verifiable-producer {servers} --topic {topic} --throughput {rate} --acks {acks} > /dev/null &"
                )
            }
            Input::Consumer { topic, group } => {
                let topic = shell_quote(topic);
                let group = shell_quote(group);
                format!(
                    "kafka-console-consumer {servers} --topic {topic} --group {group} --from-beginning > /dev/null &"
                )
            }
            Input::MinIsr { topic, min_isr } => min_isr_line(servers, topic, *min_isr),
            Input::UncleanElection { topic, partition } => {
                election_line(servers, "unclean", Some(topic.as_str()), Some(*partition))
            }
            Input::PreferredElection { topic, partition } => {
                election_line(servers, "preferred", topic.as_deref(), *partition)
            }
            _ => return None,
        })
    }
}

fn click(shell: &mut Shell, act: &Act, target: &str) -> Applied {
    let prompt = shell.prompt();
    let line = format!("# {}", act.describe(target));
    let span = if matches!(act, Act::Hold(_)) { AFTER_HOLD } else { AFTER_CLICK };

    match shell.act(act, target, span) {
        Ok(reply) => echoed(&prompt, &line, reply).into(),
        Err(error) => {
            let reply = Reply { text: format!("{prompt}{line}\nerror: {error}\n"), ..Reply::default() };
            let error = error.lines().next().map(str::to_owned);
            Applied { outcome: Outcome::Refused, error, ..reply.into() }
        }
    }
}

fn type_lines(shell: &mut Shell, text: &str) -> Applied {
    let prompt = shell.prompt();
    let (reply, entered) = shell.enter(text);

    // A pasted sheet has the echo of each command before its output.
    let is_sheet = text.trim_end().contains('\n');
    let reply = if is_sheet { reply } else { echoed(&prompt, text.trim_end_matches(['\r', '\n']), reply) };
    let outcome = if entered.failure.is_some() { Outcome::Failed } else { Outcome::Done };
    Applied { outcome, entered: Some(entered), ..reply.into() }
}

fn submit_form(shell: &mut Shell, line: &str) -> Applied {
    let (reply, failure) = shell.judged(|shell| run_tool(shell, line));
    if failure.is_none() {
        return reply.into();
    }

    // The first line is the echo. A tool may log warnings before its error.
    let printed = reply.text.lines().skip(1);
    let error = printed.clone().find(|line| line.to_lowercase().contains("error")).or(printed.last());
    let error = error.map(str::to_owned);
    Applied { outcome: Outcome::Failed, error, ..reply.into() }
}

fn echoed(prompt: &str, line: &str, reply: Reply) -> Reply {
    Reply { text: format!("{prompt}{line}\n{}", reply.text), ..reply }
}

fn command(shell: &mut Shell, line: &str) -> Reply {
    echoed(&shell.prompt(), line, shell.command(line))
}

fn run_tool(shell: &mut Shell, line: &str) -> Reply {
    let jobs = shell.job_count();
    let mut reply = command(shell, line);
    for _ in 0..MAX_SPANS {
        reply.text.push_str(&shell.pass(AFTER_CLICK).text);
        if shell.job_count() <= jobs {
            break;
        }
    }
    reply
}

fn duration(ms: u32) -> String {
    if ms.is_multiple_of(1_000) { format!("{}s", ms / 1_000) } else { format!("{ms}ms") }
}

fn min_isr_line(servers: &str, topic: &str, min_isr: u32) -> String {
    let entity = format!("--entity-type topics --entity-name {}", shell_quote(topic));
    format!("kafka-configs {servers} --alter {entity} --add-config min.insync.replicas={min_isr}")
}

fn election_line(servers: &str, kind: &str, topic: Option<&str>, partition: Option<u32>) -> String {
    let topic =
        topic.map_or("--all-topic-partitions".to_owned(), |topic| format!("--topic {}", shell_quote(topic)));
    let partition = partition.map(|number| format!(" --partition {number}")).unwrap_or_default();
    format!("kafka-leader-election {servers} --election-type {kind} {topic}{partition}")
}

/// Returns the command that sends one message. It runs in the background, because it may have to wait for a leader.
fn send_line(servers: &str, topic: &str, (key, value): (&str, &str), acks: &str) -> String {
    let mut options = format!("--topic {}", shell_quote(topic));
    if acks != "all" {
        options += &format!(" --command-property {}", shell_quote(&format!("acks={acks}")));
    }
    let mut record = value.to_owned();
    if !key.is_empty() {
        // The tool splits at the first separator, so it must not occur in the key.
        let separator = (':'..=char::MAX).find(|c| !key.contains(*c) && *c != '\\').unwrap_or(':');
        record = format!("{key}{separator}{value}");
        let separator = shell_quote(&format!("key.separator={separator}")).into_owned();
        options += &format!(" --reader-property parse.key=true --reader-property {separator}");
    }
    format!("printf '%s\\n' {} | kafka-console-producer {servers} {options} &", shell_quote(&record))
}
