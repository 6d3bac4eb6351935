//! Syntax of the verbs `intercept` and `release`.

mod nodes;

use wire::sans_io::Nanos;
use wire::{ApiKey, ErrorCode};
use world::intercept::{self, Action, Api, ProcessFault, SqlState, Stage, Victim};

use super::{VerbInput, VerbSpec};
use crate::diagnostic::Diagnostic;
use crate::format::build::check_topic_name;
use crate::format::names::{Names, TARGETS, end_of_hit, intercept_name, only_nodes, targets};
use crate::format::value_sets::{APIS, ERRORS, known_apis};
use crate::syntax::nearest::{nearest, suggestion};
use crate::syntax::read;
use crate::syntax::schema::{Object, ObjectId, Schema, opt, req};
use crate::syntax::tree::Tree;
use crate::{Target, Verb};

pub(super) static INTERCEPT: VerbSpec = VerbSpec {
    key: opt(
        "intercept",
        INTERCEPT_SCHEMA,
        "Drops, delays or fails single requests of clients or nodes. [Intercepts](../faults.md#intercepts) explains \
         the rules.",
    ),
    extra_keys: &[],
    parse: |verb, names| Ok(Verb::Intercept(Box::new(intercept(verb, names)?))),
};

pub(super) static RELEASE: VerbSpec = VerbSpec {
    key: opt(
        "release",
        Schema::Text,
        "Ends an intercept, and delivers the requests or responses that it holds. Give the name from the \
         intercept's `as`. The step also closes the intercept's silent connections, and resumes the \
         processes that it has paused. Highwater releases all intercepts after the last step.",
    ),
    extra_keys: &[],
    parse: |verb, names| Ok(Verb::Release(intercept_name(verb.value, names)?)),
};

/// A fault on the requests that meet all conditions.
#[derive(Clone, Debug, PartialEq)]
pub struct Intercept {
    /// At least one. All are Kafka's, or all are between programs, or there is one kind of write.
    pub apis: Vec<Api>,
    /// Whether the senders are nodes, and not clients.
    pub is_between_nodes: bool,
    /// Clients and instances, or nodes; all if empty.
    pub from: Vec<Target>,
    /// Nodes or programs; all if empty.
    pub to: Vec<Target>,
    pub topic: Option<String>,
    pub group: Option<String>,
    /// The number of matching requests that pass first.
    pub skip: u64,
    /// The number of hits; `None` is unlimited.
    pub times: Option<u64>,
    /// Whether only the retries of the first hit match after it.
    pub follows_retries: bool,
    /// If true, the run may end without a hit.
    pub optional: bool,
    pub action: Action<Target>,
}

impl Intercept {
    pub fn is_between_programs(&self) -> bool {
        are_between_programs(&self.apis)
    }
}

fn are_between_programs(apis: &[Api]) -> bool {
    apis.iter().any(|api| Api::BETWEEN_PROGRAMS.contains(api))
}

const NAMES: Schema =
    Schema::Either(&[Schema::Text, Schema::List(&Schema::Text)], "a name, or a list of names");

const INTERCEPT_SCHEMA: Schema = Schema::Object(&Object {
    id: ObjectId::Intercept,
    name: "an intercept",
    doc: "An intercept acts on the requests that meet all its conditions. To name an intercept, add `as` to \
          its step.",
    fields: &[
        req("api", NAMES, "The kinds of requests to act on, such as `\"Produce\"`.").with_values(&[APIS]),
        opt(
            "from",
            TARGETS,
            "The clients, instances or nodes that send the request. Default: all clients, or all nodes if \
             only nodes send such a request.",
        ),
        opt("to", TARGETS, "The nodes or programs that receive the request. Default: all of them."),
        opt("topic", Schema::Text, "Only requests about this topic match. Default: any topic."),
        opt("group", Schema::Text, "Only requests about this group match. Default: any group."),
        opt(
            "skip",
            Schema::Int(0, i64::MAX),
            "The number of matching requests to let through first. Default: `0`.",
        ),
        opt(
            "times",
            Schema::Either(
                &[Schema::Int(1, i64::MAX), Schema::Words(&["always", "retries"])],
                "a number from 1, \"always\" or \"retries\"",
            ),
            "The number of requests to act on. `\"retries\"` means the first request and all its retries, for \
             `HttpRequest` and the requests of Kafka. Default: `1`.",
        ),
        req(
            "do",
            ACTION,
            "What happens to the request. `\"hold\"` and `\"hold_response\"` keep the request or its \
             response back until a `release` step.",
        ),
        opt(
            "close",
            Schema::Either(&[Schema::Bool, Schema::Words(&["never"])], "true, false or \"never\""),
            "With `\"drop_request\"` or `\"drop_response\"`: if true, the connection closes. If false, it \
             stays open and delivers nothing more. With `\"never\"`, a connection between programs stays \
             like that even after the intercept has ended. Default: `true`.",
        ),
        opt(
            "optional",
            Schema::Bool,
            "If false, the run fails when the intercept never acts on a request. Default: `false`.",
        ),
    ],
});

const ACTION: Schema = Schema::Either(
    &[
        Schema::Words(&["drop_request", "drop_response", "hold", "hold_response"]),
        Schema::Object(&ACTION_OBJECT),
    ],
    "\"drop_request\", \"drop_response\", \"hold\", \"hold_response\", or an object such as { \"delay\": \"2s\" }",
);

/// The keys of which an action has exactly one.
const ACTION_KEYS: [&str; 8] =
    ["error", "status", "sqlstate", "delay", "delay_response", "kill", "stop", "pause"];

const ACTION_OBJECT: Object = Object {
    id: ObjectId::InterceptAction,
    name: "an action of an intercept",
    doc: "An action has exactly one of the keys `error`, `status`, `sqlstate`, `delay`, \
          `delay_response`, `kill`, `stop` and `pause`.",
    fields: &[
        opt(
            "error",
            NAMES,
            "Responds with this error. With a list, Highwater uses the first error that Kafka can return \
             for this kind of request. A request that could not get the error from Kafka passes unchanged. \
             As on Kafka, a message is stored in spite of `NOT_ENOUGH_REPLICAS_AFTER_APPEND` or \
             `REQUEST_TIMED_OUT`, and DeleteRecords takes effect in spite of `REQUEST_TIMED_OUT`.",
        )
        .with_values(&[ERRORS]),
        opt(
            "status",
            Schema::Int(400, 599),
            "Responds to an `HttpRequest` with this status. The request is not delivered.",
        ),
        opt(
            "sqlstate",
            Schema::Text,
            "Fails an `SqlWrite` with this error of PostgreSQL, which aborts its transaction: `\"40P01\"`, \
             `\"40001\"`, `\"57014\"` or `\"55P03\"`.",
        ),
        opt("delay", Schema::Duration, "Delays the request."),
        opt("delay_response", Schema::Duration, "Delays the response."),
        opt(
            "kill",
            NAMES,
            "Kills the clients with these names. `\"sender\"` means the process that sent the request, and \
             `\"receiver\"` means the node or program that receives it. An intercept between nodes can \
             also name nodes.",
        ),
        opt("stop", NAMES, "Like `kill`, but stops the processes cleanly."),
        opt("pause", NAMES, "Like `kill`, but freezes the processes. This action needs `for`."),
        opt("for", Schema::Duration, "With `pause`: how long the processes stay frozen."),
        opt(
            "when",
            Schema::Words(&["before", "after", "answered"]),
            "With `kill`, `stop` or `pause`: whether the action comes `\"before\"` or `\"after\"` the \
             receiver has applied the request. With `\"answered\"`, it comes after the receiver has sent \
             the whole response. `\"answered\"` is only for requests from one program to another. Default: \
             `\"before\"`.",
        ),
    ],
};

fn intercept(verb: &VerbInput<'_>, names: &mut Names<'_>) -> Result<Intercept, Diagnostic> {
    let tree = verb.value;
    let apis = apis(tree.required("api")?)?;
    if apis[0].is_write() {
        check_write(tree, apis[0], names)?;
    }
    if are_between_programs(&apis) && names.programs.is_empty() {
        return Err(tree
            .required("api")?
            .error(format!("{} goes from one program to another, but there is no program", apis[0]))
            .help("use an API of Kafka, such as \"Produce\""));
    }
    check_condition(tree, "topic", &apis, intercept::names_topic)?;
    check_condition(tree, "group", &apis, intercept::names_group)?;
    let optional = tree.field("optional").and_then(Tree::boolean).unwrap_or(false);
    if let Some(topic) = tree.field("topic") {
        // A program may create `orders.dlq`, which is then no misspelling of `orders`.
        let name = read::text(topic)?;
        let may_be_created = optional && !names.programs.is_empty() && check_topic_name(name).is_ok();
        if !may_be_created {
            names.check_topic(name, &topic.span)?;
        }
    }

    let is_between_nodes = nodes::are_senders(tree, &apis, names);
    if is_between_nodes {
        nodes::check_action(tree.required("do")?)?;
    } else if names.clients.is_empty() && names.outside_clients.is_none() {
        return Err(tree.error_at_start("the scenario has no client to intercept").help(
            "add \"clients\", or name a node in \"from\"; the requests of commands are not intercepted",
        ));
    }
    let times = match tree.field("times") {
        Some(word) if word.text().is_some() => None,
        times => Some(times.map(read::integer).transpose()?.unwrap_or(1)),
    };
    let (from, to) = if apis[0].kafka().is_none() {
        let programs = |tree: &Tree| programs(tree, apis[0], names);
        (tree.optional("from", programs)?, tree.optional("to", programs)?)
    } else if is_between_nodes {
        (
            tree.optional("from", |from| nodes::ends(from, names))?,
            tree.optional("to", |to| nodes::ends(to, names))?,
        )
    } else {
        (tree.optional("from", |from| clients(from, names))?, tree.optional("to", |to| brokers(to, names))?)
    };

    let mut intercept = Intercept {
        is_between_nodes,
        from: from.unwrap_or_default(),
        to: to.unwrap_or_default(),
        topic: tree.optional("topic", read::string)?,
        group: tree.optional("group", read::string)?,
        skip: tree.optional("skip", read::integer)?.unwrap_or(0),
        times,
        follows_retries: follows_retries(tree, &apis)?,
        optional,
        action: action(tree, &apis, names)?,
        apis,
    };
    if is_between_nodes {
        nodes::select_metadata_log(&mut intercept, tree, names)?;
        nodes::check_route(&intercept, tree, names)?;
    }
    check_possible(&intercept, tree.required("do")?)?;
    Ok(intercept)
}

fn follows_retries(tree: &Tree, apis: &[Api]) -> Result<bool, Diagnostic> {
    let Some(times) = tree.field("times").filter(|times| times.text() == Some("retries")) else {
        return Ok(false);
    };
    match apis.iter().find(|api| api.kafka().is_none() && **api != Api::HttpRequest) {
        Some(api) => Err(times
            .error(format!(
                "\"retries\" goes only with HttpRequest and the requests of Kafka, not with {api}"
            ))
            .help("use a number, or \"always\"")),
        None => Ok(true),
    }
}

/// Rejects all that an intercept of a program's writes cannot have.
fn check_write(tree: &Tree, api: Api, names: &Names<'_>) -> Result<(), Diagnostic> {
    let (apis, action) = (tree.required("api")?, tree.required("do")?);
    if names.programs.is_empty() {
        return Err(apis
            .error(format!("{api} is a system call of a program, but there is no program"))
            .help("use an API of Kafka, such as \"Produce\""));
    }
    if let Some((key, value)) = ["to", "topic", "group"].iter().find_map(|key| Some((key, tree.field(key)?)))
    {
        return Err(value
            .error(format!("\"{key}\" does not go with {api}"))
            .help("remove it, and select the write with \"from\" and \"skip\""));
    }
    if action.field("kill").and_then(Tree::text) != Some("sender") {
        return Err(action
            .error(format!("the only action on {api} is a kill of the program that writes"))
            .help("use { \"kill\": \"sender\" }, with \"when\": \"before\" or \"after\""));
    }
    Ok(())
}

/// Rejects an intercept that must fire, but whose errors Kafka never returns for its APIs.
fn check_possible(intercept: &Intercept, action: &Tree) -> Result<(), Diagnostic> {
    let Intercept { action: Action::Error(codes), optional: false, apis, .. } = intercept else {
        return Ok(());
    };
    let is_possible = |code: &ErrorCode| {
        apis.iter().filter_map(|api| api.kafka()).any(|api| intercept::can_return(api, *code))
    };
    if codes.iter().any(is_possible) {
        return Ok(());
    }
    let possible: Vec<&str> = intercept::all_errors().filter(is_possible).map(ErrorCode::name).collect();
    Err(action
        .required("error")?
        .error(format!("Kafka 4.3 never answers {} with {}", apis[0], codes[0]))
        .help(format!("use one of {}", possible.join(", "))))
}

fn non_empty(tree: &Tree) -> Result<&[Tree], Diagnostic> {
    match tree.one_or_many() {
        [] => Err(tree.error("found an empty list, expected at least one name")),
        items => Ok(items),
    }
}

fn apis(tree: &Tree) -> Result<Vec<Api>, Diagnostic> {
    let api = |item: &Tree| {
        let name = read::text(item)?;
        known_apis().find(|api| api.name() == name).ok_or_else(|| {
            let help = match nearest(name, known_apis().map(Api::name)) {
                Some(near) => format!("did you mean \"{near}\"?"),
                None => format!("APIs: {}", known_apis().map(Api::name).collect::<Vec<_>>().join(", ")),
            };
            item.error(format!("\"{name}\" is not an API that a node serves")).help(help)
        })
    };
    let apis: Vec<Api> = non_empty(tree)?.iter().map(api).collect::<Result<_, _>>()?;
    if let Some(write) = apis.iter().find(|api| api.is_write() && apis.len() > 1) {
        return Err(tree
            .error(format!("{write} does not go with another API"))
            .help("use an intercept for each"));
    }
    match apis.iter().find(|api| api.kafka().is_some() != apis[0].kafka().is_some()) {
        Some(other) => Err(tree
            .error(format!("of {} and {other}, one goes to a broker and one to a program", apis[0]))
            .help("use an intercept for each")),
        None => Ok(apis),
    }
}

/// Rejects a condition that the requests of one of the APIs could never meet.
fn check_condition(tree: &Tree, key: &str, apis: &[Api], has: fn(ApiKey) -> bool) -> Result<(), Diagnostic> {
    let Some((value, api)) = tree.field(key).zip(apis.iter().find(|api| !api.kafka().is_some_and(has)))
    else {
        return Ok(());
    };
    let possible: Vec<&str> =
        known_apis().filter(|api| api.kafka().is_some_and(has)).map(Api::name).collect();
    Err(value
        .error(format!("{api} requests cannot be selected by {key}"))
        .help(format!("remove \"{key}\", or use one of {}", possible.join(", "))))
}

fn clients(tree: &Tree, names: &Names<'_>) -> Result<Vec<Target>, Diagnostic> {
    let client = |item: &Tree| {
        if let Some(end) = end_of_hit(item, names)? {
            return Ok(end);
        }
        let name = read::string(item)?;
        if names.outside_clients.is_some() {
            return Ok(Target::OutsideClient(name));
        }
        if names.clients.contains(&name) || names.aliases.contains(&name) {
            return Ok(Target::Name(name));
        }
        let known: Vec<&str> = names.clients.iter().map(String::as_str).collect();
        let node =
            nearest(&name, names.nodes.iter().map(String::as_str)).filter(|_| !names.is_of_nodes(&name));
        let help = node.map(|node| format!("did you mean the node \"{node}\"?"));
        let diagnostic = item.error(format!("there is no client \"{name}\""));
        Err(Diagnostic { help: help.or_else(|| suggestion(&name, &known)), ..diagnostic })
    };
    non_empty(tree)?.iter().map(client).collect()
}

fn programs(tree: &Tree, api: Api, names: &Names<'_>) -> Result<Vec<Target>, Diagnostic> {
    let program = |item: &Tree| {
        if let Some(end) = end_of_hit(item, names)?.filter(|end| !names.selects_nodes(end)) {
            return Ok(end);
        }
        let name = read::string(item)?;
        if names.programs.contains(&name) || names.aliases.contains(&name) {
            return Ok(Target::Name(name));
        }
        let known: Vec<&str> = names.programs.iter().map(String::as_str).collect();
        let reason =
            if api.is_write() { "is a system call of a program" } else { "goes from one program to another" };
        let message = format!("there is no program \"{name}\", and {api} {reason}");
        Err(item.error(message).suggest(&name, &known))
    };
    non_empty(tree)?.iter().map(program).collect()
}

fn brokers(tree: &Tree, names: &mut Names<'_>) -> Result<Vec<Target>, Diagnostic> {
    let all = only_nodes(targets(tree, names)?, tree, names)
        .map_err(|diagnostic| diagnostic.help("\"to\" selects brokers, and \"from\" clients"))?;
    let is_controller = |target: &&Target| matches!(target, Target::Name(name) if names.nodes.contains(name) && !names.brokers.contains(name));
    match all.iter().find(is_controller) {
        Some(node) => Err(tree
            .error(format!("{node} is not a broker"))
            .help("clients send their requests to brokers only; for those of a node, name it in \"from\"")),
        None => Ok(all),
    }
}

fn action(intercept: &Tree, apis: &[Api], names: &Names<'_>) -> Result<Action<Target>, Diagnostic> {
    let (tree, close) = (intercept.required("do")?, intercept.field("close"));
    let drop = |stage| match close.filter(|close| close.text() == Some("never")) {
        Some(_) if are_between_programs(apis) => Ok(Action::Hang(stage)),
        Some(never) => Err(never
            .error("\"never\" goes only with requests between programs")
            .help("use false, which keeps the connection silent until the intercept ends")),
        None => Ok(Action::Drop { stage, close: close.and_then(Tree::boolean).unwrap_or(true) }),
    };
    let action = match tree.text() {
        Some("drop_request") => return drop(Stage::Request),
        Some("drop_response") => return drop(Stage::Response),
        Some("hold") => Action::Hold(Stage::Request),
        Some(_) => Action::Hold(Stage::Response),
        None => action_object(tree, apis, nodes::are_senders(intercept, apis, names), names)?,
    };
    close.map_or(Ok(action), |close| {
        Err(close.error("\"close\" goes only with drop_request and drop_response"))
    })
}

fn action_object(
    tree: &Tree,
    apis: &[Api],
    is_between_nodes: bool,
    names: &Names<'_>,
) -> Result<Action<Target>, Diagnostic> {
    let Some(entry) = tree.entries().iter().find(|entry| ACTION_KEYS.contains(&entry.key.as_str())) else {
        return Err(tree
            .error("this action does nothing")
            .help(format!("add one of {}", ACTION_KEYS.join(", "))));
    };
    let (key, value) = (entry.key.as_str(), &entry.value);
    let companions: &[&str] = match key {
        "pause" => &["for", "when"],
        "kill" | "stop" => &["when"],
        _ => &[],
    };
    if let Some(other) = tree.entries().iter().find(|e| e.key != key && !companions.contains(&e.key.as_str()))
    {
        return Err(other.key_error(format!("\"{}\" does not go with \"{key}\"", other.key)));
    }
    let span = |tree: &Tree| read::duration(tree).map(|duration| Nanos(duration.0));
    let fault = match key {
        "error" => return error(value, apis),
        "status" => return status(value, apis),
        "sqlstate" => return sqlstate(value, apis),
        "delay" => return Ok(Action::Delay { stage: Stage::Request, by: span(value)? }),
        "delay_response" => return Ok(Action::Delay { stage: Stage::Response, by: span(value)? }),
        "kill" => ProcessFault::Kill,
        "stop" => ProcessFault::Stop,
        _ => ProcessFault::Pause(span(tree.required("for")?)?),
    };
    Ok(Action::Process {
        stage: stage(tree, apis)?,
        fault,
        victim: victim(value, apis, is_between_nodes, names)?,
    })
}

fn stage(action: &Tree, apis: &[Api]) -> Result<Stage, Diagnostic> {
    let Some(when) = action.field("when") else { return Ok(Stage::Request) };
    match when.text() {
        Some("after") => Ok(Stage::Response),
        Some("answered") if are_between_programs(apis) => Ok(Stage::Answered),
        Some("answered") => {
            Err(when.error("\"answered\" goes only with requests between programs").help("use \"after\""))
        }
        _ => Ok(Stage::Request),
    }
}

fn victim(
    tree: &Tree,
    apis: &[Api],
    is_between_nodes: bool,
    names: &Names<'_>,
) -> Result<Victim<Target>, Diagnostic> {
    if apis[0].is_write() {
        return Ok(Victim::Sender);
    }
    // A client may itself be called "sender" or "receiver".
    match tree.text().filter(|word| !names.clients.iter().any(|client| client == word)) {
        Some("sender") => Ok(Victim::Sender),
        Some("receiver") if are_between_programs(apis) || !names.aliases.contains("receiver") => {
            Ok(Victim::Receiver)
        }
        _ => {
            let mut victims = Vec::new();
            for item in non_empty(tree)? {
                match item.text().filter(|name| is_between_nodes && names.is_of_nodes(name)) {
                    Some(node) => victims.push(Target::Name(node.to_owned())),
                    None => victims.extend(clients(item, names)?),
                }
            }
            Ok(Victim::Processes(victims))
        }
    }
}

fn status(tree: &Tree, apis: &[Api]) -> Result<Action<Target>, Diagnostic> {
    match apis.iter().find(|api| **api != Api::HttpRequest) {
        Some(api) => Err(tree
            .error(format!("{api} requests cannot be answered with a status"))
            .help("use \"api\": \"HttpRequest\", or drop_request")),
        None => read::integer(tree).map(Action::Status),
    }
}

fn sqlstate(tree: &Tree, apis: &[Api]) -> Result<Action<Target>, Diagnostic> {
    if let Some(api) = apis.iter().find(|api| **api != Api::SqlWrite) {
        return Err(tree
            .error(format!("{api} requests cannot be answered with an SQLSTATE"))
            .help("use \"api\": \"SqlWrite\", or drop_request"));
    }

    let code = read::text(tree)?;
    SqlState::ALL.iter().find(|state| state.code == code).map(Action::SqlState).ok_or_else(|| {
        let known: Vec<String> =
            SqlState::ALL.iter().map(|state| format!("\"{}\" ({})", state.code, state.name)).collect();
        tree.error(format!("\"{code}\" is not an SQLSTATE that an intercept can inject"))
            .help(format!("use one of {}", known.join(", ")))
    })
}

fn error(tree: &Tree, apis: &[Api]) -> Result<Action<Target>, Diagnostic> {
    if let Some(api) = apis.iter().find(|api| !api.kafka().is_some_and(intercept::can_fail)) {
        return Err(tree
            .error(format!("{api} requests cannot be answered with an error"))
            .help("use drop_request"));
    }
    non_empty(tree)?.iter().map(error_code).collect::<Result<_, _>>().map(Action::Error)
}

fn error_code(tree: &Tree) -> Result<ErrorCode, Diagnostic> {
    let name = read::text(tree)?;
    intercept::all_errors().find(|code| code.name() == name).ok_or_else(|| {
        let known: Vec<&str> = intercept::all_errors().map(ErrorCode::name).collect();
        let help = suggestion(&name.to_uppercase(), &known)
            .unwrap_or_else(|| "expected a name such as \"NOT_ENOUGH_REPLICAS\"".to_owned());
        tree.error(format!("\"{name}\" is not an error of Kafka")).help(help)
    })
}
