//! `highwater new`: creates a starter scenario from three choices.

use std::fmt::Write as _;
use std::io::{self, BufRead, IsTerminal, Write as _};
use std::path::PathBuf;

use clap::Args;
use clap::builder::{PossibleValue, TypedValueParser};

use super::out;
use crate::write::Output;
use scenario::Unsynced;
use scenario::fault::{Action, Fault, Hosts};
use scenario::text::quote_path;

/// Options of `highwater new`.
#[derive(Args, Debug)]
pub struct NewArgs {
    /// The file to write
    #[arg(default_value = "my-scenario.json")]
    pub file: PathBuf,
    /// Number of brokers, from 2 to 20 [default: prompt, or 3]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u8).range(2..=20))]
    pub brokers: Option<u8>,
    /// Number of controllers: 1, 3 or 5 [default: prompt, or 1]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u8).range(1..=5))]
    pub controllers: Option<u8>,
    /// The fault to inject into the partition's leader [default: prompt, or kill]
    #[arg(long, value_parser = starter_parser())]
    pub fault: Option<Starter>,
}

/// A value of `--fault`.
#[derive(Clone, Copy, Debug)]
pub struct Starter {
    name: &'static str,
    help: &'static str,
    /// Completes the title.
    phrase: &'static str,
    fault: fn(Hosts) -> Fault,
}

/// The first is the default.
const STARTERS: [Starter; 4] = [
    Starter { name: "kill", help: "Kill the process (kill -9)", phrase: "is killed", fault: Fault::Kill },
    Starter {
        name: "stop",
        help: "Shut the broker down gracefully (SIGTERM)",
        phrase: "is shut down",
        fault: |processes| Fault::Stop { processes, waits: true },
    },
    Starter {
        name: "power-off",
        help: "Cut the power, losing data that is not yet on disk",
        phrase: "loses power",
        fault: |nodes| Fault::PowerOff(nodes, Unsynced::ByChance),
    },
    Starter {
        name: "pause",
        help: "Freeze the process for a while (SIGSTOP)",
        phrase: "is paused",
        fault: Fault::Pause,
    },
];

fn starter_named(name: &str) -> Result<Starter, String> {
    let starter = STARTERS.into_iter().find(|starter| starter.name.eq_ignore_ascii_case(name));
    starter.ok_or_else(|| "expected kill, stop, power-off or pause".to_owned())
}

fn starter_parser() -> impl TypedValueParser<Value = Starter> {
    let values = STARTERS.map(|starter| PossibleValue::new(starter.name).help(starter.help));
    super::spelling::listed(values).try_map(|name| starter_named(&name))
}

/// Writes the scenario. An existing file is not overwritten.
pub fn new(args: &NewArgs) -> Result<u8, String> {
    let (brokers, controllers, fault) = choices(args)?;
    let text = scenario(brokers, controllers, fault);
    Output::scenario(&args.file, &text).write(&text)?;

    let file = quote_path(&args.file);
    out::plain(&format!(
        "Wrote {}. Run it, edit it and run it again:\n\n  highwater run {file} --seed 1\n\n\
         In CI, try every plan of faults for each push (see docs/ci.md):\n\n  \
         highwater sweep {file} --max-faults 1 --fail-on-loss\n",
        args.file.display()
    ));
    Ok(0)
}

/// Returns the number of brokers, the number of controllers, and the fault.
fn choices(args: &NewArgs) -> Result<(u8, u8, Starter), String> {
    let brokers = prompt("How many brokers? [3] ", args.brokers, 3, |text| parse_in_range(text, 2, 20))?;
    let controllers =
        prompt("How many controllers? [1] ", args.controllers, 1, |text| parse_in_range(text, 1, 5))?;
    let fault = prompt(
        "What happens to the leader: kill, stop, power-off or pause? [kill] ",
        args.fault,
        STARTERS[0],
        starter_named,
    )?;
    Ok((brokers, controllers, fault))
}

fn parse_in_range(text: &str, min: u8, max: u8) -> Result<u8, String> {
    let number = text.parse().ok().filter(|n| (min..=max).contains(n));
    number.ok_or_else(|| format!("expected a number from {min} to {max}"))
}

/// Returns the value from the command line. Without one, prompts on a terminal and otherwise uses the
/// default.
fn prompt<T>(
    question: &str,
    given: Option<T>,
    default: T,
    parse: impl Fn(&str) -> Result<T, String>,
) -> Result<T, String> {
    let interactive = io::stdin().is_terminal() && io::stderr().is_terminal();
    if given.is_some() || !interactive {
        return Ok(given.unwrap_or(default));
    }
    loop {
        let _ = io::stderr().write_all(question.as_bytes());
        let mut line = String::new();
        let read_bytes = io::stdin().lock().read_line(&mut line).map_err(|e| format!("error: {e}"))?;
        match line.trim() {
            "" if read_bytes == 0 => {
                return Err("error: input ended before an answer; nothing was written".to_owned());
            }
            "" => return Ok(default),
            text => match parse(text) {
                Ok(prompt) => return Ok(prompt),
                Err(expected) => out::eprintln(&expected),
            },
        }
    }
}

/// The file is laid out for a person to edit, so it takes only the verb from a step.
fn verb(action: &Action) -> String {
    let step = action.to_json();
    step.as_object().and_then(|keys| keys.keys().next()).expect("a step begins with its verb").clone()
}

/// Returns the text of the scenario file.
fn scenario(brokers: u8, controllers: u8, starter: Starter) -> String {
    let fault = (starter.fault)("victim".into());
    let inject = verb(&fault.steps()[0].action);
    let heal = verb(&fault.repair());
    let phrase = starter.phrase;

    let replicas = brokers.min(3);
    let in_sync = replicas - 1;
    let mut text = String::new();
    let _ = write!(
        text,
        r#"{{
  "title": "The leader of orders-0 {phrase}",
  "about": "Which broker takes over, how long does it take, and is any message lost?",

  "cluster": {{ "brokers": {brokers}, "controllers": {controllers} }},
  "topics": [
    {{ "name": "orders", "partitions": 1, "replication_factor": {replicas}, "config": {{ "min.insync.replicas": {in_sync} }} }}
  ],
  "clients": {{
    "shop": {{ "producer": {{ "topic": "orders", "rate": "5/s", "config": {{ "acks": "all" }} }} }},
    "billing": {{ "consumer": {{ "topics": ["orders"], "group": "billing", "config": {{ "auto.offset.reset": "earliest" }} }} }}
  }},

  // "always" must hold at every moment. A sweep fails if no run reaches "sometimes".
  "invariants": [
    {{ "name": "no order is lost", "always": {{ "client": "shop", "lost": 0 }} }},
    {{ "name": "a replica drops out", "sometimes": {{ "topic": "orders", "isr_size": {in_sync} }} }}
  ],

  "steps": [
    {{ "wait": "5s" }},
    {{ "{inject}": {{ "leader_of": "orders-0" }}, "as": "victim" }},
    {{ "expect": {{ "partition": "orders-0", "leader": {{ "not": "victim" }}, "isr_size": {in_sync} }}, "within": "60s" }},
    {{ "{heal}": "victim" }},
    {{ "expect": {{ "partition": "orders-0", "isr_size": {replicas} }}, "within": "60s" }},
    {{ "stop": "shop" }},
    // A consumer that has lost a response during a rebalance waits five minutes for it.
    {{ "expect": {{ "group": "billing", "lag": 0 }}, "within": "15m" }}
  ],

  // No built-in invariant may break, even if Kafka allows it: no message lost, none out of order.
  "finally": {{ "violations": [] }}
}}
"#
    );
    text
}
