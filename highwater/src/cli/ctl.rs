//! `highwater ctl`: the control API of a running cluster, from a shell.

use std::ops::ControlFlow;
use std::path::PathBuf;

use control::api::{self, CheckResponse, Command, CommandResponse};
use control::registry::{Registry, RegistryError};
use control::{Client, ClientError};
use serde_json::{Map, Value, json};
use user_files::{InputKind, ReadError};

use super::{USAGE, files, out};
use crate::write::{Kind, Output};

/// Exit code if a command or a step failed.
const FAILED: u8 = 1;
/// The HTTP status of a step that failed, or of an expectation that did not hold.
const CONFLICT: u16 = 409;
const DEFAULT_PORT: u16 = 9092;
const TOKEN_VARIABLE: &str = "HIGHWATER_TOKEN";

/// Options of `highwater ctl`.
#[derive(clap::Args, Debug)]
pub struct CtlArgs {
    /// The port of the cluster's first broker [default: 9092]
    #[arg(long, value_name = "PORT", global = true)]
    port: Option<u16>,
    /// The URL of the cluster's control API, in place of --port; its token is read from HIGHWATER_TOKEN
    #[arg(long, value_name = "URL", global = true)]
    control: Option<String>,
    #[command(subcommand)]
    verb: Verb,
}

#[derive(clap::Subcommand, Debug)]
enum Verb {
    /// List the nodes and the faulty links
    Status(Words),
    /// End nodes like kill -9
    Kill(Words),
    /// Kill nodes, and discard what they have not synced
    #[command(alias = "power_off")]
    PowerOff(Words),
    /// Shut nodes down in order, like SIGTERM
    Stop(Words),
    /// Start nodes again, and wait until they serve
    Start(Words),
    /// Suspend nodes, like SIGSTOP
    Pause(Words),
    /// Resume paused nodes
    Resume(Words),
    /// Cut the links from the first node to the others, or to all
    Cut(Words),
    /// Delay the links from the first node to the others; the last argument is a duration, such as 200ms
    Slow(Words),
    /// Restore the links from the first node to the others, or all links
    Heal(Words),
    /// Run a step of the scenario language, or an array of steps
    ///
    /// Exits with 1 if a step fails or an expectation does not hold, and with 2 if a step is invalid or refused, or
    /// there is no cluster.
    Step {
        /// A step as in a scenario; `-` reads standard input
        #[arg(value_name = "JSON")]
        steps: String,
        /// Print the API's response, also for an error
        #[arg(long)]
        json: bool,
    },
    /// Check everything that clients have done so far for lost and duplicated messages
    ///
    /// Exits with 0 for a pass, 3 for a violation, 1 if clients did nothing that could be checked or an intercept
    /// never fired, 6 if a bug in Highwater has stopped a node, and 2 if there is no verdict.
    Check(CheckArgs),
    /// Print the nodes, topics, groups and faults as JSON
    State,
    /// Print the cluster's events as lines of JSON, until it ends
    Events,
}

#[derive(clap::Args, Debug)]
struct Words {
    /// The nodes, such as broker-1
    #[arg(value_name = "NODE")]
    nodes: Vec<String>,
}

#[derive(clap::Args, Debug)]
struct CheckArgs {
    /// Also check the delivery from this topic to the one of --to
    #[arg(long, value_name = "TOPIC", requires = "to")]
    from: Option<String>,
    /// The topic that must have a result for each message of --from
    #[arg(long, value_name = "TOPIC", requires = "from")]
    to: Option<String>,
    /// The guarantee of the delivery [default: at-least-once]
    #[arg(long, requires = "from", value_parser = super::spelling::guarantee())]
    guarantee: Option<String>,
    /// Also require that the results for each key are in the order of their inputs
    #[arg(long, requires = "from")]
    ordered: bool,
    /// Only inputs whose value matches this pattern need a result
    #[arg(long, value_name = "REGEX", requires = "from")]
    only: Option<String>,
    /// What identifies a message: value, key, header:NAME, json:FIELD or regex:PATTERN [default: value]
    #[arg(long, value_name = "ID", requires = "from")]
    id: Option<String>,
    /// Where a result has its input's id, if not at the place of --id
    #[arg(long, value_name = "ID", requires = "from")]
    result_id: Option<String>,
    /// How long to wait for missing results, such as 5s
    #[arg(long, value_name = "TIME")]
    within: Option<String>,
    /// Do not fail on this kind of violation, such as duplicate; may be repeated
    #[arg(long, value_name = "NAME,…", value_delimiter = ',')]
    allow: Vec<String>,
    /// Print only a JSON document
    #[arg(long)]
    json: bool,
    /// Write a page that shows what happened
    #[arg(long, value_name = "FILE")]
    html: Option<PathBuf>,
}

#[derive(Debug, thiserror::Error)]
enum CtlError {
    #[error("--port and --control both name a cluster: give only one")]
    TwoClusters,
    #[error("--control needs the cluster's token in the environment variable {TOKEN_VARIABLE}")]
    NoToken,
    #[error("the steps cannot be read: {0}")]
    Steps(#[from] ReadError),
    #[error(transparent)]
    Registry(#[from] RegistryError),
    #[error(transparent)]
    Client(#[from] ClientError),
}

/// Sends a request to a running cluster.
pub fn ctl(args: &CtlArgs) -> u8 {
    let error = match connect(args).and_then(|client| request(&client, &args.verb)) {
        Ok(code) => return code,
        Err(error) => error,
    };
    if let (Verb::Step { json: true, .. }, CtlError::Client(ClientError::Rejected(rejection))) =
        (&args.verb, &error)
    {
        out::json(&rejection.body);
    }
    out::eprintln(&account::plain::sanitize(&format!("error: {error}")));
    match (&args.verb, &error) {
        (Verb::Step { .. }, CtlError::Client(ClientError::Rejected(why))) if why.status == CONFLICT => FAILED,
        // As in `run`, exit code 1 of these two is a verdict, and 2 means that there is none.
        (Verb::Step { .. } | Verb::Check(_), _) => USAGE,
        (_, CtlError::TwoClusters | CtlError::NoToken | CtlError::Client(ClientError::Url(_))) => USAGE,
        _ => FAILED,
    }
}

fn connect(args: &CtlArgs) -> Result<Client, CtlError> {
    match (&args.control, args.port) {
        (Some(_), Some(_)) => Err(CtlError::TwoClusters),
        (Some(url), None) => {
            let token = std::env::var_os(TOKEN_VARIABLE).filter(|token| !token.is_empty());
            let token = token.ok_or(CtlError::NoToken)?.to_string_lossy().trim().to_owned();
            Ok(Client::new(url, token.into())?)
        }
        (None, port) => {
            let entry = Registry::of_this_user().find(port.unwrap_or(DEFAULT_PORT))?;
            Ok(Client::new(&entry.control, entry.token)?)
        }
    }
}

fn request(client: &Client, verb: &Verb) -> Result<u8, CtlError> {
    match verb {
        Verb::Status(words) => command(client, "status", words),
        Verb::Kill(words) => command(client, "kill", words),
        Verb::PowerOff(words) => command(client, "power-off", words),
        Verb::Stop(words) => command(client, "stop", words),
        Verb::Start(words) => command(client, "start", words),
        Verb::Pause(words) => command(client, "pause", words),
        Verb::Resume(words) => command(client, "resume", words),
        Verb::Cut(words) => command(client, "cut", words),
        Verb::Slow(words) => command(client, "slow", words),
        Verb::Heal(words) => command(client, "heal", words),
        Verb::Step { steps, json } => step(client, steps, *json),
        Verb::Check(args) => check(client, args),
        Verb::State => {
            out::json(&format!("{:#}\n", client.get::<Value>(api::STATE)?));
            Ok(0)
        }
        Verb::Events => events(client),
    }
}

fn command(client: &Client, verb: &str, words: &Words) -> Result<u8, CtlError> {
    let words = std::iter::once(verb.to_owned()).chain(words.nodes.iter().cloned()).collect();
    let response: CommandResponse = client.post(api::COMMANDS, json!(Command { words }).to_string())?;
    out::plain(&response.text);
    Ok(0)
}

fn step(client: &Client, steps: &str, json: bool) -> Result<u8, CtlError> {
    let bytes = match steps {
        "-" => user_files::read_stream(std::io::stdin(), InputKind::ControlSteps)?,
        _ => user_files::read_stream(steps.as_bytes(), InputKind::ControlSteps)?,
    };
    let body = user_files::decode(bytes).map_err(ReadError::from)?;
    let response: Value = client.post(api::STEPS, body)?;
    if json {
        out::json(&format!("{response}\n"));
        return Ok(0);
    }
    for step in response["steps"].as_array().into_iter().flatten() {
        let text = |key: &str| step[key].as_str().unwrap_or_default();
        let summary = format!("{} {}", text("verb"), text("detail"));
        out::plain(&format!("{}\n{}", summary.trim_end(), text("output")));
        out::eprint(&account::plain::sanitize(text("error_output")));
    }
    Ok(0)
}

fn events(client: &Client) -> Result<u8, CtlError> {
    let mut code = 0;
    client.lines(api::EVENTS, |line| {
        // A stream that had to drop events ends with an error.
        if serde_json::from_str::<serde_json::Value>(line).is_ok_and(|event| event["ok"] == false) {
            code = FAILED;
        }
        out::json(&format!("{line}\n"));
        if out::closed() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    })?;
    Ok(code)
}

fn check(client: &Client, args: &CheckArgs) -> Result<u8, CtlError> {
    if let Err(message) = files::check(&[], &[("--html", args.html.as_ref(), Kind::Page)]) {
        return Ok(super::usage_error(&message));
    }
    let response: CheckResponse = client.post(api::CHECK, args.body().to_string()).map_err(|mut error| {
        // The user has not seen the JSON that the position refers to.
        if let ClientError::Rejected(rejection) = &mut error {
            rejection.line = None;
        }
        error
    })?;
    if args.json {
        out::json(&format!("{}\n", response.report));
    } else {
        out::plain(&response.text);
    }
    if let (Some(path), Some(html)) = (&args.html, &response.html)
        && let Err(error) = Output::new(path, Kind::Page).write(html)
    {
        return Ok(super::usage_error(&error.to_string()).max(response.exit_code));
    }
    Ok(response.exit_code)
}

impl CheckArgs {
    fn body(&self) -> Value {
        let delivery = given([
            ("from", json!(self.from)),
            ("to", json!(self.to)),
            ("guarantee", json!(self.guarantee)),
            ("ordered", json!(self.ordered)),
            ("only", json!(self.only)),
            ("id", json!(self.id)),
            ("result_id", json!(self.result_id)),
        ]);
        given([
            ("delivery", json!(self.from.is_some().then_some([delivery]))),
            ("within", json!(self.within)),
            ("allow", json!(Some(&self.allow).filter(|names| !names.is_empty()))),
            ("html", json!(self.html.is_some())),
        ])
    }
}

/// Returns an object of the entries that are not null.
fn given<const N: usize>(entries: [(&str, Value); N]) -> Value {
    let entries = entries.into_iter().filter(|(_, value)| !value.is_null());
    Value::Object(Map::from_iter(entries.map(|(key, value)| (key.to_owned(), value))))
}
