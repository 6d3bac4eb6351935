//! The client kinds `http_client`, whose requests are a service's inputs, and `http_stub`, which takes its calls.

use serde::{Deserialize, Serialize};

use super::builtin::Builtin;
use super::client_keys::{COMMON, RESTART};
use super::program::Program;
use super::{CONFIG, dependencies, placement};
use crate::diagnostic::Diagnostic;
use crate::syntax::read;
use crate::syntax::schema::{Object, ObjectId, Schema, opt, req};
use crate::syntax::tree::Tree;
use crate::syntax::value_set::ValueSet;
use crate::{Client, ClientKind, Duration};

const DEFAULT_PORT: u16 = 80;
const DEFAULT_TIMEOUT: Duration = Duration(30_000_000_000);

const METHODS: [&str; 5] = ["POST", "PUT", "PATCH", "DELETE", "GET"];
const METHOD_NAMES: ValueSet = ValueSet::short(|| METHODS.to_vec());

pub(super) const HTTP_CLIENT: Schema = Schema::Object(&Object {
    id: ObjectId::HttpClient,
    name: "an HTTP client",
    doc: "An HTTP client sends requests to a program. If several instances of the program listen, they get \
          the requests in turn. The requests are named `NAME-0`, `NAME-1` and so on. Each request has its \
          own connection, and is never retried. The path, the headers and the body are templates, as in [a \
          producer](#a-producer).",
    fields: &[
        COMMON[1],
        placement::CLUSTER,
        placement::LOCATION,
        req(
            "url",
            Schema::Text,
            "`http://PROGRAM:PORT/PATH`, where `PROGRAM` is the name of a program or of one instance.",
        ),
        opt("method", Schema::Text, "The method of each request. Default: `\"POST\"`.")
            .with_values(&[METHOD_NAMES]),
        opt(
            "headers",
            CONFIG,
            "The headers of each request, by name. If the body is JSON, `Content-Type` says so by default.",
        ),
        opt(
            "body",
            Schema::Either(&[Schema::Text, Schema::List(&Schema::Text)], "a template or a list of templates"),
            "A template for the body. Several templates are used in turn. Default: no body.",
        ),
        opt("rate", Schema::Rate, "How often it sends a request, at most `\"1000/s\"`. Default: `\"10/s\"`."),
        opt("count", Schema::Int(0, i64::MAX), "The number of requests to send. Default: no limit."),
        super::templates::FIRST,
        opt(
            "keys",
            Schema::Int(0, 1_000_000_000),
            "The number of different values of `{key}`: `k0`, `k1`, … Default: `0`.",
        ),
        opt(
            "timeout",
            Schema::Duration,
            "How long to wait for a response, at most 5 minutes. Default: `\"30s\"`.",
        ),
        opt(
            "concurrency",
            Schema::Int(1, HttpClient::MAX_OPEN as i64),
            "The most requests that may wait for a response from one instance of the program. Default: \
             `16`.",
        ),
    ],
});

pub(super) const HTTP_STUB: Schema = Schema::Object(&Object {
    id: ObjectId::HttpStub,
    name: "an HTTP stub",
    doc: "An HTTP stub is a server that records every request, and gives each request the same response. It \
          stands in for a service that your program calls. It supports HTTP/1.1 without TLS.",
    fields: &[
        COMMON[1],
        RESTART,
        placement::CLUSTER,
        placement::LOCATION,
        dependencies::ALIASES,
        opt("port", Schema::Int(1, 65_535), "The port to listen on. Default: `80`."),
        opt("status", Schema::Int(200, 599), "The status of the response. Default: `200`."),
        opt(
            "headers",
            CONFIG,
            "The headers of the response. If the body is JSON, `Content-Type` says so by default.",
        ),
        opt(
            "body",
            Schema::Text,
            "The body of the response. Default: `\"{}\"`, or no body with the status 204 or 304.",
        ),
        opt(
            "path",
            Schema::Text,
            "Only requests for this path, or for a path below it, count as results. Default: `\"/\"`.",
        ),
    ],
});

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct HttpClient {
    /// The `NAME` of its messages.
    pub name: String,
    pub method: String,
    pub url: Url,
    /// The processes for which the URL's host stands.
    pub instances: Vec<String>,
    pub headers: Vec<(String, String)>,
    /// Not empty.
    pub bodies: Vec<String>,
    pub interval: std::time::Duration,
    pub count: Option<u64>,
    pub first: u64,
    pub keys: u64,
    pub timeout: std::time::Duration,
    pub concurrency: usize,
}

impl HttpClient {
    /// In requests per second. A program's timeouts last at least 1 ms.
    pub const MAX_RATE: f64 = 1000.0;
    /// The most open requests to all instances. A program has 1,024 descriptors.
    pub const MAX_OPEN: usize = 1000;
    /// The client waits for its open requests when it is stopped, for which the runner allows ten minutes.
    const MAX_TIMEOUT: Duration = Duration(300_000_000_000);
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct HttpStub {
    pub port: u16,
    pub status: u16,
    pub headers: Vec<(String, String)>,
    pub body: String,
    pub path: String,
}

impl HttpStub {
    /// Returns whether a request for a path, which may have a query, can be a result.
    pub fn selects(&self, path: &str) -> bool {
        let rest = path.strip_prefix(self.path.trim_end_matches('/'));
        rest.is_some_and(|rest| rest.is_empty() || rest.starts_with(['/', '?']))
    }
}

/// The parts of `[http://][HOST][:PORT][/PATH]`. The path may be a template, which no parser of URLs would accept.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Url {
    pub host: String,
    pub port: u16,
    /// Begins with a slash, and includes the query.
    pub path: String,
}

impl std::str::FromStr for Url {
    type Err = String;

    fn from_str(text: &str) -> Result<Url, String> {
        let rest = match text.split_once("://").filter(|(scheme, _)| !scheme.contains(['/', '?'])) {
            None => text,
            Some(("http", rest)) => rest,
            Some((scheme, _)) => {
                return Err(format!(
                    "found {scheme}://, expected http://: only HTTP without TLS is supported"
                ));
            }
        };
        let (authority, path) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
        if authority.contains('@') {
            return Err("found a user in the URL; credentials belong in an Authorization header".to_owned());
        }
        let (host, port) = match authority.split_once(':') {
            None => (authority, DEFAULT_PORT),
            Some((host, port)) => match port.parse() {
                Ok(port @ 1..) => (host, port),
                _ => return Err(format!("found the port {port:?}, expected a number from 1 to 65535")),
            },
        };
        if !host.chars().all(|c| c.is_ascii_alphanumeric() || "-._".contains(c)) {
            return Err(format!("found the host {host:?}, expected letters, digits, \"-\", \".\" and \"_\""));
        }
        Ok(Url { host: host.to_owned(), port, path: format!("/{}", path.strip_prefix('/').unwrap_or(path)) })
    }
}

impl std::fmt::Display for Url {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "http://{}:{}{}", self.host, self.port, self.path)
    }
}

pub fn check_method(method: &str) -> Result<(), String> {
    if METHODS.contains(&method) {
        return Ok(());
    }
    Err(format!("found the method {method:?}, expected one of {}", METHODS.join(", ")))
}

/// Checks a header by RFC 9110, section 5.
pub fn check_header(name: &str, value: &str) -> Result<(), String> {
    const FRAMING: [&str; 3] = ["connection", "content-length", "transfer-encoding"];
    if name.is_empty() || !name.chars().all(|c| c.is_ascii_alphanumeric() || "!#$%&'*+-.^_`|~".contains(c)) {
        return Err(format!("found {name:?}, expected the name of an HTTP header, such as X-Request-Id"));
    }
    if FRAMING.contains(&name.to_ascii_lowercase().as_str()) {
        return Err(format!("Highwater sets the header {name} itself; remove it"));
    }
    if value.chars().any(|c| c.is_ascii_control() && c != '\t') {
        return Err(format!("the header {name} has a control character, which HTTP does not allow"));
    }
    Ok(())
}

fn headers(client: &Tree) -> Result<Vec<(String, String)>, Diagnostic> {
    let mut headers = Vec::new();
    for entry in client.field("headers").map_or(&[][..], Tree::entries) {
        let value = read::scalar_to_string(&entry.value);
        check_header(&entry.key, &value).map_err(|problem| entry.key_error(problem))?;
        headers.push((entry.key.clone(), value));
    }
    Ok(headers)
}

/// Parses an `http_client`, whose instances [`resolve_urls`] fills in.
pub(super) fn client(name: &str, tree: &Tree) -> Result<Program, Diagnostic> {
    let url = tree.required("url")?;
    let method = |tree: &Tree| {
        check_method(read::text(tree)?).map_err(|problem| tree.error(problem))?;
        read::string(tree)
    };
    let bodies = |tree: &Tree| match tree.one_or_many() {
        [] => Err(tree.error("found an empty list, expected at least one template")),
        texts => texts.iter().map(read::string).collect(),
    };
    let rate = |tree: &Tree| match read::rate(tree)? {
        rate if rate <= HttpClient::MAX_RATE => Ok(rate),
        rate => Err(tree
            .error(format!("found {rate} requests a second, expected at most {}", HttpClient::MAX_RATE))
            .help("add a second HTTP client")),
    };
    let timeout = |tree: &Tree| match read::duration(tree)? {
        timeout if (Duration(1_000_000)..=HttpClient::MAX_TIMEOUT).contains(&timeout) => Ok(timeout),
        timeout => Err(tree.error(format!("found a timeout of {timeout}, expected 1ms to 5m"))),
    };
    let rate = tree.optional("rate", rate)?.unwrap_or(10.0);
    Ok(Program::of_builtin(Builtin::HttpClient(HttpClient {
        name: name.to_owned(),
        method: tree.optional("method", method)?.unwrap_or_else(|| "POST".to_owned()),
        url: read::text(url)?.parse().map_err(|problem: String| url.error(problem))?,
        instances: Vec::new(),
        headers: headers(tree)?,
        bodies: tree.optional("body", bodies)?.unwrap_or_else(|| vec![String::new()]),
        interval: std::time::Duration::from_nanos((1e9 / rate) as u64),
        count: tree.optional("count", read::integer)?,
        first: tree.optional("first", read::integer)?.unwrap_or(0),
        keys: tree.optional("keys", read::integer)?.unwrap_or(0),
        timeout: std::time::Duration::from_nanos(
            tree.optional("timeout", timeout)?.unwrap_or(DEFAULT_TIMEOUT).0,
        ),
        concurrency: tree.optional("concurrency", read::integer)?.unwrap_or(16),
    })))
}

pub(super) fn stub(tree: &Tree) -> Result<Program, Diagnostic> {
    let path =
        |tree: &Tree| match read::string(tree)? {
            path if path.starts_with('/') && !path.contains(['?', '{']) => Ok(path),
            path => Err(tree
                .error(format!("found {path:?}, expected the fixed start of a path, such as \"/charges\""))),
        };
    let status = tree.optional("status", read::integer)?.unwrap_or(200);
    let has_body = !matches!(status, 204 | 304);
    if let Some(body) = tree.field("body").filter(|body| !has_body && body.text() != Some("")) {
        return Err(body.error(format!("a response with the status {status} has no body")).help("remove it"));
    }
    let default_body = if has_body { "{}" } else { "" };
    let stub = Program::of_builtin(Builtin::HttpStub(HttpStub {
        port: tree.optional("port", read::integer)?.unwrap_or(DEFAULT_PORT),
        status,
        headers: headers(tree)?,
        body: tree.optional("body", read::string)?.unwrap_or_else(|| default_body.to_owned()),
        path: tree.optional("path", path)?.unwrap_or_else(|| "/".to_owned()),
    }));
    Ok(Program { aliases: super::values::strings(tree.field("aliases")), ..stub })
}

/// Finds the processes to which each HTTP client sends.
pub(super) fn resolve_urls(root: &Tree, clients: &mut [Client]) -> Result<(), Diagnostic> {
    let mut hosts: Vec<(String, Vec<String>)> = Vec::new();
    let can_listen = |it: &&Client| matches!(it.kind, ClientKind::Program(_)) && !it.kind.makes_inputs();
    for server in clients.iter().filter(can_listen) {
        hosts.push((server.name.clone(), server.processes()));
        let instances = server.processes().into_iter().filter(|name| *name != server.name);
        hosts.extend(instances.map(|name| (name.clone(), vec![name])));
    }
    for client in clients {
        let ClientKind::Program(program) = &mut client.kind else { continue };
        let Some(Builtin::HttpClient(http)) = &mut program.builtin else { continue };
        let host = &http.url.host;
        let Some((_, instances)) = hosts.iter().find(|(name, _)| name == host) else {
            let url =
                root.required("clients")?.required(&client.name)?.required("http_client")?.required("url")?;
            let known: Vec<&str> = hosts.iter().map(|(name, _)| name.as_str()).collect();
            return Err(url.error(format!("there is no program \"{host}\"")).suggest(host, &known));
        };
        http.instances = instances.clone();
    }
    Ok(())
}

/// Checks each `{ "requests": NAME }` in a delivery.
pub(super) fn check_deliveries(root: &Tree, clients: &[Client]) -> Result<(), Diagnostic> {
    // Each entry has become one client.
    for (service, entry) in clients.iter().zip(root.field("clients").map_or(&[][..], Tree::entries)) {
        let kinds = entry.value.entries();
        let Some(delivery) = kinds.iter().find_map(|kind| kind.value.field("delivery")) else { continue };
        let names = |key: &str| {
            delivery.field(key).into_iter().flat_map(Tree::one_or_many).filter_map(|it| it.field("requests"))
        };
        let program = |name: &Tree| clients.iter().find(|it| name.text() == Some(&it.name))?.program();
        if let Some(name) = names("to").find(|name| program(name).and_then(Program::http_stub).is_none()) {
            return Err(name.error(format!("found {}, expected the name of an http_stub", name.describe())));
        }
        if let Some(place) = delivery.field("response_id")
            && (names("from").next().is_none() || delivery.field("id").is_some())
        {
            return Err(place
                .error("\"response_id\" needs requests in \"from\", and excludes \"id\"")
                .help("remove it"));
        }
        for name in names("from") {
            let Some(caller) = program(name).and_then(Program::http_client) else {
                return Err(
                    name.error(format!("found {}, expected the name of an http_client", name.describe()))
                );
            };
            if !service.processes().contains(&caller.instances[0]) {
                let text =
                    format!("{} sends to {}, and not to {}", caller.name, caller.url.host, service.name);
                return Err(name
                    .error(text)
                    .help("give the delivery to the program that answers the requests"));
            }
            if let Some(ordered) = delivery.field("ordered").filter(|it| it.boolean() == Some(true)) {
                return Err(ordered.error("concurrent requests have no order").help("remove \"ordered\""));
            }
            if let Some(state) = delivery.field("state") {
                let text = "faults decide which requests are accepted, so no final state can be expected";
                return Err(state.error(text).help("remove \"state\""));
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_url_may_omit_each_part() {
        for (text, whole) in [
            (":8080/orders/{number}", "http://:8080/orders/{number}"),
            ("http://pay.test", "http://pay.test:80/"),
            ("pay:65535?next=http://x", "http://pay:65535/?next=http://x"),
        ] {
            assert_eq!(text.parse::<Url>().unwrap().to_string(), whole);
        }
        for text in ["https://pay", "pay:0", "pay:65536", "pay:", "a b", "me:secret@pay"] {
            assert!(text.parse::<Url>().is_err(), "{text}");
        }
    }

    #[test]
    fn a_stub_selects_whole_segments() {
        let stub =
            HttpStub { port: 80, status: 200, headers: vec![], body: String::new(), path: "/pay/".into() };
        let selected = ["/pay", "/pay/7", "/pay?id=7", "/payouts", "/"].map(|path| stub.selects(path));
        assert_eq!(selected, [true, true, true, false, false]);
    }

    proptest! {
        #[test]
        fn a_printed_url_parses_to_itself(text in "(http://)?[a.é]{0,2}(:[0-9]{1,5})?[a:/?@{é]{0,6}") {
            if let Ok(url) = text.parse::<Url>() {
                prop_assert_eq!(url.to_string().parse::<Url>(), Ok(url));
            }
        }
    }
}
