//! End-to-end tests of `highwater up` as a test fixture: its control API, `ctl`, and the ways in which it ends.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
#[cfg(unix)]
use std::os::unix::fs::PermissionsExt;
#[cfg(unix)]
use std::path::Path;
use std::process::{Child, Command, Output, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;

use serde_json::{Value, json};
use tempfile::TempDir;

const HIGHWATER: &str = env!("CARGO_BIN_EXE_highwater");
/// Longer than any operation takes, even on a busy machine.
const TIMEOUT: Duration = Duration::from_secs(60);

/// A process that is killed on drop.
struct Process(Child);

impl Process {
    #[cfg(unix)]
    fn signal(&self, name: &str) {
        let kill = format!("kill -s {name} {}", self.0.id());
        assert!(Command::new("sh").args(["-c", &kill]).status().unwrap().success());
    }

    #[expect(clippy::disallowed_methods, reason = "waits for a real process")]
    fn exit_code(&mut self) -> Option<i32> {
        for _ in 0..TIMEOUT.as_millis() / 5 {
            if let Some(status) = self.0.try_wait().unwrap() {
                return status.code();
            }
            std::thread::sleep(Duration::from_millis(5));
        }
        panic!("the process did not end");
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.0.kill().ok();
        self.0.wait().ok();
    }
}

/// Returns the lines of a pipe, so that they can be awaited with a timeout.
fn lines(pipe: impl Read + Send + 'static) -> Receiver<String> {
    let (sender, lines) = channel();
    let forward = move || BufReader::new(pipe).lines().map_while(Result::ok).try_for_each(|l| sender.send(l));
    std::thread::Builder::new().spawn(forward).unwrap();
    lines
}

fn line_with(lines: &Receiver<String>, text: &str) -> String {
    let mut all = std::iter::from_fn(|| lines.recv_timeout(TIMEOUT).ok());
    all.find(|line| line.contains(text)).unwrap_or_else(|| panic!("no line has {text:?}"))
}

/// `highwater up --json`, in a directory of its own.
pub(super) struct Up {
    process: Process,
    pub ready: Value,
    stdout: Receiver<String>,
    #[cfg_attr(windows, expect(dead_code))]
    stderr: Receiver<String>,
    home: TempDir,
}

impl Up {
    pub fn start(options: &str) -> Up {
        Up::spawn(&mut Up::command(options))
    }

    pub fn command(options: &str) -> Command {
        let mut command = Command::new(HIGHWATER);
        command.args(["up", "--port", "0", "--json"]).args(options.split_whitespace());
        command
    }

    /// Runs a shell script, in which `"$@"` is the command.
    #[cfg(unix)]
    fn in_shell(script: &str) -> Up {
        Up::spawn(Command::new("sh").args(["-c", script, "sh", HIGHWATER]).args(Up::command("").get_args()))
    }

    pub fn spawn(command: &mut Command) -> Up {
        let home = tempfile::tempdir().unwrap();
        command
            .envs(["TMPDIR", "TMP", "XDG_RUNTIME_DIR"].map(|name| (name, home.path())))
            .current_dir(home.path());
        let mut child =
            command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        let (stdout, stderr) = (lines(child.stdout.take().unwrap()), lines(child.stderr.take().unwrap()));
        let process = Process(child);
        let ready =
            stdout.recv_timeout(TIMEOUT).unwrap_or_else(|_| panic!("{:?}", stderr.recv_timeout(TIMEOUT)));
        Up { process, ready: serde_json::from_str(&ready).unwrap(), stdout, stderr, home }
    }

    pub fn text(&self, key: &str) -> &str {
        self.ready[key].as_str().unwrap()
    }

    /// Runs `ctl` in another environment than the cluster's.
    pub fn ctl(&self, words: &[&str], input: &str) -> (i32, String) {
        // Every process on Windows has these.
        let kept = ["SYSTEMROOT", "LOCALAPPDATA"]
            .into_iter()
            .filter_map(|name| Some((name, std::env::var_os(name)?)));
        let mut command = Command::new(HIGHWATER);
        run(
            command
                .env_clear()
                .envs(kept)
                .arg("ctl")
                .args(words)
                .args(["--port", &self.ready["port"].to_string()]),
            input,
        )
    }

    pub fn step(&self, step: Value) {
        let (code, text) = self.ctl(&["step", "-"], &step.to_string());
        assert_eq!(code, 0, "{step}: {text}");
    }

    /// Sends a request with the token, and these headers instead if there are any.
    fn send(&self, line: &str, headers: Option<&str>, body: &str) -> TcpStream {
        let own = format!("Host: localhost\r\nAuthorization: Bearer {}", self.text("token"));
        send(self.text("control"), line, headers.unwrap_or(&own), body)
    }

    /// Asserts that the cluster has printed nothing more, and has left no file.
    fn assert_gone(&self) {
        assert_eq!(self.stdout.recv_timeout(TIMEOUT), Err(std::sync::mpsc::RecvTimeoutError::Disconnected));
        assert_eq!(self.home.path().read_dir().unwrap().count(), 0);
    }
}

pub(super) fn run(command: &mut Command, input: &str) -> (i32, String) {
    let mut child =
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    child.stdin.take().unwrap().write_all(input.as_bytes()).unwrap();
    let Output { status, stdout, stderr } = child.wait_with_output().unwrap();
    (status.code().unwrap(), String::from_utf8([stdout, stderr].concat()).unwrap())
}

fn send(url: &str, line: &str, headers: &str, body: &str) -> TcpStream {
    let mut stream = TcpStream::connect(url.split('/').nth(2).unwrap()).unwrap();
    stream.set_read_timeout(Some(TIMEOUT)).unwrap();
    let request = format!("{line} HTTP/1.1\r\n{headers}\r\nContent-Length: {}\r\n\r\n{body}", body.len());
    stream.write_all(request.as_bytes()).unwrap();
    stream
}

fn response(mut stream: TcpStream) -> (u16, String) {
    let mut text = String::new();
    stream.read_to_string(&mut text).unwrap();
    (text[9..12].parse().unwrap(), text.split_once("\r\n\r\n").unwrap().1.to_owned())
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn ctl_runs_steps_and_checks_an_outside_client() {
    let mut up = Up::start("--fast --topic orders:1:3 --topic invoices --exit-on-stdin-close");
    assert_eq!(up.ready["pid"], up.process.0.id());
    #[cfg(unix)]
    assert_eq!(Path::new(up.text("dir")).metadata().unwrap().permissions().mode() & 0o777, 0o700);
    let events = lines(up.send("GET /v1/events", None, ""));
    line_with(&events, "200 OK");
    let mut producer = Command::new(HIGHWATER);
    producer.args([
        "kafka-console-producer",
        "--topic",
        "orders",
        "--bootstrap-server",
        up.text("bootstrap"),
    ]);
    assert_eq!(run(&mut producer, "first\nsecond\n").0, 0);
    up.step(json!([
        { "kill": { "leader_of": "orders-0" } },
        { "expect": { "topic": "orders", "isr_size": 2 }, "within": "60s" },
    ]));
    assert_eq!(serde_json::from_str::<Value>(&line_with(&events, r#""kill""#)).unwrap()["kind"], "step");

    let mut by_url = Command::new(HIGHWATER);
    by_url.args(["ctl", "state", "--control", up.text("control")]);
    assert_eq!(run(by_url.env_remove("HIGHWATER_TOKEN"), "").0, 2);
    assert_eq!(run(by_url.env("HIGHWATER_TOKEN", "wrong"), "").0, 1);
    let state: Value =
        serde_json::from_str(&run(by_url.env("HIGHWATER_TOKEN", up.text("token")), "").1).unwrap();
    assert_eq!(state["bootstrap"], up.ready["bootstrap"]);

    let page = tempfile::NamedTempFile::new().unwrap();
    let (code, text) = up.ctl(&["check", "--json", "--html", page.path().to_str().unwrap()], "");
    assert_eq!((code, &serde_json::from_str::<Value>(&text).unwrap()["verdict"]), (0, &json!("pass")));
    assert!(std::fs::read_to_string(page.path()).unwrap().contains("</html>"));
    for (step, expected, message) in [
        ("{\n  \"kil\": \"broker-1\" }", 2, "line 2, column 3"),
        (r#"{ "wipe": "broker-1" }"#, 2, "wipe"),
        (r#"{ "expect": { "topic": "orders", "isr_size": 3 }, "within": "10ms" }"#, 1, "orders"),
    ] {
        let (code, text) = up.ctl(&["step", step], "");
        assert!(code == expected && text.contains(message), "{step}: {code} {text}");
    }

    let waiting = up.send("POST /v1/steps", None, r#"{ "wait": "1h" }"#);
    line_with(&events, r#""wait""#);
    drop(up.process.0.stdin.take());
    assert_eq!(response(waiting).0, 503);
    assert_eq!(up.process.exit_code(), Some(0));
    up.assert_gone();
    assert_eq!(up.ctl(&["check"], "").0, 2, "there is no verdict without a cluster");
}

#[test]
fn only_the_metrics_port_works_without_the_token() {
    let up = Up::start("--brokers 1 --metrics 0 --history-limit 0 --exit-on-stdin-close");
    let kill = r#"{ "kill": "broker-1" }"#;
    let token = format!("Authorization: Bearer {}", up.text("token"));
    let (foreign_host, foreign_origin) =
        (format!("Host: a.test\r\n{token}"), format!("Host: localhost\r\nOrigin: http://a.test\r\n{token}"));
    for (line, headers, body, expected) in [
        ("POST /v1/steps", Some("Host: localhost"), kill, 401),
        ("GET /v1/state", Some("Host: localhost"), "", 401),
        ("GET /metrics", Some("Host: localhost"), "", 401),
        ("GET /missing", Some("Host: localhost"), "", 401),
        ("POST /v1/steps", Some(&foreign_host), kill, 403),
        ("POST /v1/steps", Some(&foreign_origin), kill, 403),
        ("GET /missing", None, "", 404),
        ("GET /v1/steps", None, kill, 405),
        ("POST /v1/steps?dry", None, kill, 400),
        ("POST /v1/steps", None, "{", 400),
        ("POST /v1/commands", None, r#"{ "word": [] }"#, 400),
        ("POST /v1/check", None, r#"{ "delivry": [] }"#, 400),
        ("POST /v1/check", None, "", 409),
        ("POST /v1/steps", None, r#"{ "wipe": "broker-1" }"#, 422),
    ] {
        let (status, text) = response(up.send(line, headers, body));
        let error = &serde_json::from_str::<Value>(&text).unwrap()["error"];
        assert!(status == expected && error["kind"].is_string(), "{line} {body}: {status} {text}");
    }
    let open = |line| response(send(up.text("metrics"), line, "Host: localhost", ""));
    assert_eq!(response(send(up.text("metrics"), "GET /metrics", "Host: host.docker.internal", "")).0, 200);
    assert_eq!(open("GET /health"), (200, "broker-1 running\ncontroller-101 running\n".to_owned()));
    assert!(open("GET /metrics").1.contains("activecontrollercount{node=\"controller-101\"} 1"));
    assert_eq!(open("GET /v1/state").0, 404);
    assert_eq!(response(up.send("POST /v1/steps", None, kill)).0, 200);
    assert_eq!(open("GET /health"), (503, "broker-1 down\ncontroller-101 running\n".to_owned()));
}

#[test]
fn secured_cluster_shows_neither_its_topics_nor_its_passwords_to_other_users() {
    let up = Up::start("--brokers 1 --topic payroll --user a:hunter2 --metrics 0 --exit-on-stdin-close");
    let path = up.text("metrics_token_file");
    #[cfg(unix)]
    assert_eq!(Path::new(path).metadata().unwrap().permissions().mode() & 0o777, 0o600);
    let token = std::fs::read_to_string(path).unwrap();
    let get = |url: &str, line: &str, host: &str, token: &str| {
        response(send(up.text(url), line, &format!("Host: {host}\r\nAuthorization: Bearer {token}"), ""))
    };
    for (host, token, expected) in [
        ("localhost", &*token, 200),
        ("localhost", up.text("token"), 200),
        ("localhost", "", 401),
        ("a.test", &*token, 403),
    ] {
        let (status, text) = get("metrics", "GET /metrics", host, token);
        assert_eq!((status, text.contains("payroll")), (expected, expected == 200), "{host}: {text}");
    }
    assert_eq!(get("metrics", "GET /health", "localhost", "").0, 200);
    assert_eq!(get("control", "GET /v1/state", "localhost", &token).0, 401);

    assert_eq!(up.ready["pid"], up.process.0.id());
    if cfg!(target_os = "linux") {
        let listed = std::fs::read_to_string(format!("/proc/{}/cmdline", up.ready["pid"])).unwrap();
        assert!(listed.contains("--user\0a\0") && !listed.contains("hunter2"), "{listed:?}");
    }
    let properties = std::fs::read_to_string(up.ready["security"]["properties"].as_str().unwrap()).unwrap();
    assert!(properties.contains("hunter2"));
}

#[cfg(unix)]
#[test]
fn cluster_of_a_scenario_ends_when_its_parent_is_killed() {
    let scenario =
        json!({ "title": "t", "cluster": { "brokers": 2 }, "topics": [{ "name": "orders" }], "steps": [] });
    let up = Up::in_shell(&format!(r#"echo '{scenario}' | "$@" /dev/stdin --exit-with-parent & wait"#));
    assert_eq!(up.text("bootstrap").split(',').count(), 2);
    assert!(up.ctl(&["state"], "").1.contains(r#""name": "orders""#));
    up.process.signal("KILL");
    up.assert_gone();
}

#[cfg(unix)]
#[test]
fn ignored_hangup_stays_ignored_and_a_failed_node_is_reported() {
    let mut up = Up::in_shell(r#"trap '' HUP; exec "$@" --brokers 1 --set create.topic.policy.class.name=x"#);
    line_with(&up.stderr, "create.topic.policy.class.name=x has no effect");
    up.process.signal("HUP");
    let dir = Path::new(up.text("dir"));
    std::fs::rename(dir.join("broker-1"), dir.join("elsewhere")).unwrap();
    std::fs::write(dir.join("broker-1"), "").unwrap();
    let _creating = up.send("POST /v1/topics", None, r#"{ "name": "orders" }"#);
    assert!(line_with(&up.stderr, "failed: ").contains("broker-1"));
    assert!(up.ctl(&["status"], "").1.contains("running"));
    up.process.signal("TERM");
    assert_eq!(up.process.exit_code(), Some(0));
    up.assert_gone();
}

#[cfg(unix)]
#[test]
fn broken_cluster_ends_although_its_output_is_not_read() {
    let home = tempfile::tempdir().unwrap();
    let (reader, mut writer) = std::io::pipe().unwrap();
    let mut command = Command::new(HIGHWATER);
    command.args(["up", "--port", "0"]).env("TMPDIR", home.path()).stdin(Stdio::null());
    command.stdout(writer.try_clone().unwrap()).stderr(writer.try_clone().unwrap());
    let mut process = Process(command.spawn().unwrap());
    drop(command);
    let mut printed = BufReader::new(reader).lines().map(Result::unwrap);
    let first = printed.next().unwrap();
    let port = first.split_whitespace().find_map(|word| word.strip_prefix("localhost:")).unwrap();
    printed.find(|line| line.starts_with("ready") || line.starts_with("error"));
    // This fills the pipe, and ends when the reader is dropped.
    std::thread::Builder::new().spawn(move || writer.write_all(&vec![b'.'; 4 << 20])).unwrap();
    for words in [["stop", "broker-1"], ["pause", "broker-2"], ["kill", "controller-101"]] {
        assert_eq!(run(Command::new(HIGHWATER).args(["ctl", "--port", port]).args(words), "").0, 0);
    }
    process.signal("TERM");
    assert_eq!(process.exit_code(), Some(0));
    assert_eq!(home.path().read_dir().unwrap().count(), 0);
}

fn post(up: &Up, path: &str, body: Value) -> (u16, Value) {
    let (status, text) = response(up.send(&format!("POST /v1/{path}"), None, &body.to_string()));
    (status, serde_json::from_str(&text).unwrap())
}

#[test]
fn page_needs_no_token_but_all_its_routes_do() {
    let up = Up::start("--ui --brokers 1 --topic t --exit-on-stdin-close");
    assert_eq!(up.text("ui"), format!("{}/#token={}", up.text("control"), up.text("token")));
    let (status, page) = response(up.send("GET /", Some("Host: localhost"), ""));
    assert!(status == 200 && page.contains(r#"content="live""#) && !page.contains(up.text("token")));
    let token = format!("Authorization: Bearer {}", up.text("token"));
    for line in ["GET /", "GET /v1/overview", "POST /v1/settings", "POST /v1/messages", "POST /v1/produce"] {
        for foreign in ["Host: a.test", "Host: localhost\r\nOrigin: http://a.test"] {
            assert_eq!(response(up.send(line, Some(&format!("{foreign}\r\n{token}")), "")).0, 403, "{line}");
        }
        let expected = if line == "GET /" { 200 } else { 401 };
        assert_eq!(response(up.send(line, Some("Host: localhost"), "")).0, expected, "{line}");
    }
    for (path, body, expected) in [
        ("settings", json!({ "topic": "missing" }), 409),
        ("messages", json!({ "topic": "missing" }), 409),
        ("messages", json!({ "topic": "t", "partitions": [-1] }), 409),
        ("messages", json!({ "topic": "t", "limit": u64::MAX }), 400),
        ("messages", json!({ "topic": "t", "after": 1 }), 400),
        ("messages", json!({ "topic": "t", "before": i64::MIN, "limit": 1, "max_bytes": 0 }), 200),
        ("produce", json!({ "topic": "missing", "messages": [{}] }), 409),
        ("produce", json!({ "topic": "t", "messages": [{ "partition": 7 }] }), 409),
        ("produce", json!({ "topic": "t", "messages": [] }), 400),
        ("produce", json!({ "topic": "t", "acks": "2", "messages": [{}] }), 400),
    ] {
        assert_eq!(post(&up, path, body.clone()).0, expected, "{path} {body}");
    }
}

#[test]
fn messages_are_sent_with_a_login_and_read_from_a_paused_broker() {
    let up = Up::spawn(
        Up::command("--brokers 1 --topic t:1 --user a --tls --exit-on-stdin-close")
            .env("HIGHWATER_PASSWORDS", "a:b"),
    );
    let send = |acks: &str, messages: Value| {
        post(&up, "produce", json!({ "topic": "t", "acks": acks, "messages": messages })).1["deliveries"]
            .take()
    };
    let sent =
        send("all", json!([{ "key": "k", "value": "aéé" }, { "value": "\u{0}", "headers": [["h", "v"]] }]));
    assert_eq!(sent[1], json!({ "partition": 0, "offset": 1, "error": null }));
    assert_eq!(send("1", json!([{ "key": "k" }]))[0]["offset"], 2);
    let change =
        "kafka-configs --bootstrap-server broker-1:9092 --alter --topic t --add-config max.message.bytes=99";
    up.step(json!({ "command": change }));
    let is_changed = |setting: &Value| setting["value"] == "99" && setting["source"] == "topic";
    let settings = || post(&up, "settings", json!({ "topic": "t" })).1["settings"].take();
    assert!((0..10_000).any(|_| settings().as_array().unwrap().iter().any(is_changed)));
    assert_eq!(send("all", json!([{ "value": "x".repeat(100) }]))[0]["error"]["code"], "MESSAGE_TOO_LARGE");

    up.step(json!([{ "pause": "broker-1" }, { "kill": "controller-101" }]));
    let read = |query: Value| post(&up, "messages", query).1["partitions"][0]["records"].take();
    let all = read(json!({ "topic": "t", "max_bytes": 4 }));
    assert_eq!(all[0]["value"], json!({ "text": "aé", "binary": false, "size": 5, "shortened": true }));
    assert_eq!(all[1]["value"], json!({ "text": "00", "binary": true, "size": 1, "shortened": false }));
    assert_eq!((&all[1]["headers"][0][1]["text"], &all[2]["value"]), (&json!("v"), &Value::Null));
    for (before, limit, expected) in [(9, 2, vec![1, 2]), (1, 5, vec![0]), (2, 1, vec![1]), (0, 1, vec![])] {
        let records = read(json!({ "topic": "t", "before": before, "limit": limit }));
        let offsets: Vec<i64> =
            records.as_array().unwrap().iter().map(|it| it["offset"].as_i64().unwrap()).collect();
        assert_eq!(offsets, expected, "{limit} before {before}");
    }
}
