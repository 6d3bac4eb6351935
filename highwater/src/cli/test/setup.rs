//! The scenario of `highwater test` for each seed: a cluster, the input, the program, and a few faults.

use std::path::{Path, PathBuf};

use clap::ValueEnum;
use scenario::ValueFileError;
use scenario::secrets::Secrets;
use serde_json::{Map, Value, json};
use world::rng::derive;

use super::args::TestArgs;
use super::faults::{Fault, FaultKind, FaultWriter};

pub const BROKERS: [&str; 3] = ["broker-1", "broker-2", "broker-3"];
/// The producer of the steady input, and that of [`FaultKind::Backlog`].
const SHOP: &str = "shop";
pub const BACKLOG: &str = "backlog";
/// The client that copies the input in transactions, and the topic that it reads, for [`FaultKind::AbortedInput`].
const UPSTREAM: &str = "upstream";
const UPSTREAM_TOPIC: &str = "highwater-upstream";

const STDOUT: &str = "stdout";
const DEFAULT_VALUE: &str = r#"{"id":"{message}","key":"{key}","amount":{number}}"#;
/// Enough keys to reach all partitions, and few enough that batches in flight share one, so that reordering shows.
const KEYS: u32 = 12;

/// The program and its test, as the options define them.
#[derive(Clone, Debug)]
pub struct Setup {
    /// The program's name as a client.
    pub name: String,
    pub from: Option<String>,
    /// The output topic. Without one, a program with input prints its results.
    pub to: Option<String>,
    pub ordered: bool,
    pub instances: u32,
    /// Not empty.
    pub kinds: Vec<FaultKind>,
    guarantee: String,
    only: Option<String>,
    command: Vec<String>,
    env: Map<String, Value>,
    values: Vec<String>,
    rate: u32,
}

/// Options that do not describe a test.
#[derive(Debug, thiserror::Error)]
pub enum SetupError {
    #[error("--values {}: {error}\n  = help: name a text file with one input on each line", path.display())]
    Values { path: PathBuf, error: ValueFileError },
    #[error(
        "this input lacks {{message}}, so no result could be tied to it: {0}\n  = help: put {{message}} into a field \
         that the program copies to its result"
    )]
    NoMessage(String),
    #[error("{0} has no meaning without topics\n  = help: name the program's input with --from TOPIC")]
    NoTopics(&'static str),
    #[error("--faults {}: this kind of fault needs {option}", kind.name())]
    FaultNeeds { kind: FaultKind, option: &'static str },
    #[error("--skip leaves no kind of fault\n  = help: `highwater test --help` lists them")]
    NoFaults,
}

impl Setup {
    pub fn new(args: &TestArgs) -> Result<Setup, SetupError> {
        if args.from.is_none() && args.to.as_deref() == Some(STDOUT) {
            return Err(SetupError::NoTopics("--to stdout"));
        }
        if args.from.is_none() && args.to.is_none() && args.guarantee.is_some() {
            return Err(SetupError::NoTopics("--guarantee"));
        }
        let values = match &args.values {
            Some(path) => scenario::read_value_lines(path)
                .map_err(|error| SetupError::Values { path: path.clone(), error })?,
            None => vec![args.value.clone().unwrap_or_else(|| DEFAULT_VALUE.to_owned())],
        };
        if let Some(value) = values.iter().find(|value| !value.contains("{message}")) {
            return Err(SetupError::NoMessage(value.chars().take(200).collect()));
        }
        let mut setup = Setup {
            name: client_name(&Secrets::default().hide_arguments(&args.command)),
            from: args.from.clone(),
            to: args.to.clone().filter(|to| to != STDOUT),
            ordered: args.ordered,
            instances: args.instances,
            kinds: Vec::new(),
            guarantee: args.guarantee.clone().unwrap_or_else(|| "at_least_once".to_owned()),
            only: args.only.clone(),
            command: args.command.clone(),
            env: args.env.iter().map(|(name, value)| (name.clone(), value.as_str().into())).collect(),
            values,
            rate: args.rate.unwrap_or(20),
        };
        for &kind in &args.faults {
            kind.missing_option(&setup)
                .map_or(Ok(()), |option| Err(SetupError::FaultNeeds { kind, option }))?;
        }
        let is_chosen = |kind: &FaultKind| match args.faults.is_empty() {
            true => kind.is_default(&setup) && !args.skip.contains(kind),
            false => args.faults.contains(kind),
        };
        setup.kinds = FaultKind::value_variants().iter().copied().filter(is_chosen).collect();
        if setup.kinds.is_empty() { Err(SetupError::NoFaults) } else { Ok(setup) }
    }

    pub fn with_one_instance(&self) -> Setup {
        Setup { instances: 1, ..self.clone() }
    }

    /// Returns the name under which the scenario of a failed seed is saved.
    pub fn file_name(&self, seed: u64) -> PathBuf {
        format!("{}-seed-{seed}.json", self.name).into()
    }

    pub fn is_exactly_once(&self) -> bool {
        self.guarantee == "exactly_once"
    }

    /// Returns true if the program's results are checked, and not only its requests.
    pub fn has_delivery(&self) -> bool {
        self.from.is_some() || self.to.is_some()
    }

    /// Describes the promise: `orders to invoices, at_least_once`.
    pub fn promise(&self) -> String {
        let order = if self.ordered { ", in order" } else { "" };
        match (&self.from, self.to.as_deref()) {
            (Some(from), to) => format!("{from} to {}, {}{order}", to.unwrap_or(STDOUT), self.guarantee),
            (None, Some(to)) => format!("writes to {to}, {}", self.guarantee),
            (None, None) => "requests only".to_owned(),
        }
    }

    /// Returns the faults of a seed. Seeds from 1 go through the kinds in rounds, so that a few seeds try all of them. The
    /// first round has one fault in each run. Later ones add a random fault, and every second one starts with a backlog.
    pub fn faults(&self, seed: u64) -> Vec<Fault> {
        let (index, count) = (seed.wrapping_sub(1), self.kinds.len() as u64);
        let (round, first) = (index / count, self.kinds[(index % count) as usize]);
        let mut rng = derive(seed, "test/kinds");
        let mut kinds = vec![(first, round)];
        if round > 0 && self.from.is_some() {
            let second = self.kinds[rng.below(count) as usize];
            let is_once_only =
                matches!(second, FaultKind::KillAtStart | FaultKind::AbortedInput | FaultKind::Backlog);
            if !is_once_only || second != first {
                kinds.insert(usize::from(second != FaultKind::KillAtStart), (second, rng.below(6)));
            }
            let can_start =
                |(kind, _): &(FaultKind, u64)| !matches!(kind, FaultKind::Backlog | FaultKind::KillAtStart);
            if round % 2 == 1 && self.kinds.contains(&FaultKind::Backlog) && kinds.iter().all(can_start) {
                kinds.insert(0, (FaultKind::Backlog, 0));
            }
        }
        let write = |(position, (kind, form)): (usize, (FaultKind, u64))| {
            FaultWriter::new(self, derive(seed, &format!("test/fault/{position}")), form).write(kind)
        };
        kinds.into_iter().enumerate().map(write).collect()
    }

    /// Returns the scenario with these faults.
    pub fn document(&self, faults: &[Fault]) -> Value {
        let has = |kind: FaultKind| faults.iter().any(|fault| fault.kind == kind);
        let mut topics: Vec<&str> = self.from.iter().chain(&self.to).map(String::as_str).collect();
        topics.dedup();
        let mut clients = Map::new();
        if let Some(from) = &self.from {
            let topic = if has(FaultKind::AbortedInput) { UPSTREAM_TOPIC } else { from };
            clients.insert(SHOP.to_owned(), self.producer(topic, self.rate));
            if has(FaultKind::Backlog) {
                let mut backlog = self.producer(topic, 3000);
                (backlog["producer"]["count"], backlog["producer"]["start"]) = (600.into(), "later".into());
                clients.insert(BACKLOG.to_owned(), backlog);
            }
            if has(FaultKind::AbortedInput) {
                topics.push(UPSTREAM_TOPIC);
                clients.insert(UPSTREAM.to_owned(), upstream(from));
            }
        }
        clients.insert(self.name.clone(), self.program());
        let mut steps: Vec<Value> = faults.iter().flat_map(|fault| fault.steps.clone()).collect();
        // The program must also cope with the input after the last fault. One without input needs time to finish.
        steps.push(json!({ "wait": if self.from.is_some() && !faults.is_empty() { "3s" } else { "15s" } }));
        let assignment = json!([[1, 2, 3], [2, 3, 1], [3, 1, 2]]);
        let topics: Vec<Value> =
            topics.iter().map(|name| json!({ "name": name, "assignment": assignment })).collect();
        json!({
            "title": format!("{}: {}", self.name, self.promise()),
            "cluster": { "brokers": BROKERS.len(), "config": cluster_config() },
            "topics": topics,
            "clients": clients,
            "steps": steps,
            "finally": { "restore": true, "within": "60s" },
        })
    }

    fn producer(&self, topic: &str, rate: u32) -> Value {
        let value = if let [one] = &self.values[..] { json!(one) } else { json!(self.values) };
        json!({ "producer": { "topic": topic, "rate": format!("{rate}/s"), "keys": KEYS, "value": value } })
    }

    fn program(&self) -> Value {
        let mut program = json!({ "command": self.command, "restart": "1s" });
        if !self.env.is_empty() {
            program["env"] = self.env.clone().into();
        }
        if self.instances > 1 {
            program["instances"] = self.instances.into();
        }
        if let Some(from) = &self.from {
            program["delivery"]["from"] = from.as_str().into();
        }
        if self.has_delivery() {
            program["delivery"]["to"] = self.to.as_deref().unwrap_or(STDOUT).into();
            program["delivery"]["guarantee"] = self.guarantee.as_str().into();
        }
        if self.ordered {
            program["delivery"]["ordered"] = true.into();
        }
        if let Some(only) = &self.only {
            program["delivery"]["only"] = only.as_str().into();
        }
        json!({ "program": program })
    }
}

/// Returns the settings of a durable cluster, with few internal partitions and short waits so that runs are short.
fn cluster_config() -> Value {
    json!({
        "default.replication.factor": 3,
        "min.insync.replicas": 2,
        "num.partitions": 3,
        "offsets.topic.num.partitions": 3,
        "transaction.state.log.num.partitions": 3,
        "group.initial.rebalance.delay.ms": 500,
        "broker.heartbeat.interval.ms": 1000,
        "broker.session.timeout.ms": 5000,
    })
}

fn upstream(to: &str) -> Value {
    json!({ "transactional": {
        "from": UPSTREAM_TOPIC, "to": to, "group": UPSTREAM_TOPIC, "transaction_size": 10, "abort_every": 3,
        "restart": "1s", "config": { "auto.offset.reset": "earliest" },
    } })
}

/// Returns a client name for a command: that of its script, module or main class, or else of the executable.
fn client_name(command: &[String]) -> String {
    const SCRIPTS: [&str; 10] = ["py", "js", "mjs", "cjs", "ts", "jar", "java", "rb", "sh", "dll"];
    let follows =
        |index: usize, options: &[&str]| index > 0 && options.contains(&command[index - 1].as_str());
    let is_class_path = |index: usize| follows(index, &["-cp", "-classpath", "--class-path"]);
    let is_java = command.first().is_some_and(|executable| Path::new(executable).ends_with("java"));
    let name = command.iter().enumerate().find_map(|(index, word)| {
        let path = Path::new(word);
        if is_class_path(index) || word.starts_with('-') {
            None
        } else if path.extension().is_some_and(|found| SCRIPTS.iter().any(|known| found == *known)) {
            path.file_stem()?.to_str()
        } else {
            (follows(index, &["-m"]) || is_java && index > 0).then(|| word.rsplit('.').next())?
        }
    });
    let name = name.or_else(|| Path::new(command.first()?).file_name()?.to_str()).unwrap_or_default();
    let plain = |c: char| if c.is_ascii_alphanumeric() || c == '_' { c } else { '-' };
    let name: String = name.chars().map(plain).take(40).collect();
    let is_taken =
        scenario::RESERVED.into_iter().chain([SHOP, BACKLOG, UPSTREAM, "sender"]).any(|taken| taken == name)
            || name.starts_with("broker-")
            || name.starts_with("controller-");
    if is_taken || !name.starts_with(|c: char| c.is_ascii_alphabetic()) { "service".to_owned() } else { name }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct Cli {
        #[command(flatten)]
        args: TestArgs,
    }

    fn setup(options: &str) -> Result<Setup, SetupError> {
        Setup::new(&Cli::parse_from(format!("test {options} -- ./billing").split_whitespace()).args)
    }

    #[test]
    fn every_seed_has_a_valid_scenario_and_the_first_ones_try_every_kind() {
        let all = [
            "",
            "--to b",
            "--from a",
            "--from a --to b --ordered --only k[0-5]",
            "--from a --to b --guarantee exactly_once --instances 3",
        ];
        for options in all {
            let setup = setup(options).unwrap();
            let first: Vec<FaultKind> =
                (1..=setup.kinds.len() as u64).map(|seed| setup.faults(seed)[0].kind).collect();
            assert_eq!(first, setup.kinds);
            for seed in (0..60).chain([u64::MAX]) {
                let text = setup.document(&setup.faults(seed)).to_string();
                let file =
                    scenario::parse(Path::new("t.json"), text).unwrap_or_else(|e| panic!("{options}: {e}"));
                let scenario = file.variant(None).unwrap();
                assert_eq!(scenario.warnings, Vec::<String>::new(), "{options}");
                live::check(&scenario, live::NodeKind::Highwater, &file.text)
                    .unwrap_or_else(|e| panic!("{e:?}"));
            }
        }
    }

    #[test]
    fn options_without_meaning_are_refused() {
        assert!(matches!(setup("--to stdout"), Err(SetupError::NoTopics(_))));
        assert!(matches!(setup("--guarantee exactly_once"), Err(SetupError::NoTopics(_))));
        assert!(matches!(setup("--from a --value {}"), Err(SetupError::NoMessage(_))));
        assert!(matches!(setup("--from a --faults lost-ack"), Err(SetupError::FaultNeeds { .. })));
        assert!(matches!(setup("--from a --values ."), Err(SetupError::Values { .. })));
    }

    #[test]
    fn a_program_is_named_after_its_script_or_executable() {
        for (command, name) in [
            ("python3 -u src/billing.py --fast", "billing"),
            ("python3 -m shop.billing", "billing"),
            ("java -Xmx1g -cp lib/a.jar com.shop.Billing x", "Billing"),
            ("java -jar billing-1.2.jar", "billing-1-2"),
            ("bin/billing --port 1", "billing"),
            ("./shop", "service"),
            ("node broker-1.js", "service"),
            ("..", "service"),
        ] {
            assert_eq!(
                client_name(&command.split(' ').map(str::to_owned).collect::<Vec<_>>()),
                name,
                "{command}"
            );
        }
    }
}
