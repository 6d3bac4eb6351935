use proptest::prelude::*;

use super::sql::Statement;
use super::*;
use crate::intercept::{Control, Filter, Input, Interceptor, ProcessFault, SqlState, Victim};

const CONN: ConnKey = ConnKey(1);
const STARTUP: &[u8] = b"\0\0\0\x10\0\x03\0\0user\0u\0\0";
const GET: &[u8] = b"GET / HTTP/1.1\r\n\r\n";
const OK: &[u8] = b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n";
const DROP_RESPONSE: Action = Action::Drop { stage: Stage::Response, close: true };

/// A connection from process 1 to process 2. In its outputs, `>` is a write to the server and `<` one to the client.
#[derive(Default)]
struct Relay {
    machine: Interceptor,
    to_server: Vec<u8>,
    to_client: Vec<u8>,
}

impl Relay {
    fn new(api: Api, skip: u64, action: Action) -> Relay {
        let mut relay = Relay::default();
        let filter = Filter { apis: vec![api], ..Filter::default() };
        let rule = Rule { id: RuleId(0), filter, skip, times: Some(1), action };
        relay.handle(Input::StreamOpened { conn: CONN, client: ProcId(1), server: ProcId(2) });
        relay.handle(Input::Control(Control::Add(Box::new(rule))));
        relay
    }

    fn postgres(skip: u64, action: Action) -> Relay {
        let api = if matches!(action, Action::SqlState(_)) { Api::SqlWrite } else { Api::SqlCommit };
        let mut relay = Relay::new(api, skip, action);
        relay.request(b"\0\0\0\x08\x04\xd2\x16\x2f");
        relay.respond(b"N");
        relay.request(STARTUP);
        relay.respond(&messages("ZI"));
        relay
    }

    fn handle(&mut self, input: Input) -> String {
        let mut outputs = Vec::new();
        self.machine.handle(SimTime::ZERO, input, &mut outputs);
        let words = outputs.into_iter().filter_map(|output| match output {
            Output::ToBroker { frame, .. } => {
                self.to_server.extend(frame.to_bytes());
                Some(">".to_owned())
            }
            Output::ToClient { frame, .. } => {
                self.to_client.extend(frame.to_bytes());
                Some("<".to_owned())
            }
            Output::CloseClient { .. } => Some("close".to_owned()),
            Output::Signal { proc, signal } => Some(format!("{signal:?}-{}", proc.0)),
            Output::Hit(_) => Some("hit".to_owned()),
            Output::ObstructionEnded(_) => Some("given-up".to_owned()),
            Output::CloseBroker { .. } | Output::NotInjected { .. } => None,
        });
        words.collect::<Vec<_>>().join(" ")
    }

    fn request(&mut self, bytes: &[u8]) -> String {
        self.handle(Input::Request { conn: CONN, frame: Bytes::copy_from_slice(bytes).into() })
    }

    fn respond(&mut self, bytes: &[u8]) -> String {
        self.handle(Input::Response { conn: CONN, frame: Bytes::copy_from_slice(bytes).into() })
    }
}

/// Encodes PostgreSQL's messages, which `|` separates. Each is its type and its body, in which `.` is NUL.
fn messages(text: &str) -> Vec<u8> {
    let encode = |message: &str| {
        let (kind, body) = message.split_at(1);
        [kind.as_bytes(), &(body.len() as u32 + 4).to_be_bytes(), body.replace('.', "\0").as_bytes()].concat()
    };
    text.split('|').flat_map(encode).collect()
}

fn statements(text: &[u8]) -> Vec<Statement> {
    sql::statements(text).into_iter().map(|(_, statement)| statement).collect()
}

fn kill_receiver(stage: Stage) -> Action {
    Action::Process { stage, fault: ProcessFault::Kill, victim: Victim::Receiver }
}

#[test]
fn only_the_commit_of_a_write_loses_its_response() {
    let (write, commit) = (("Qbegin; insert.", "CINSERT 0 1.|ZT"), ("Qcommit.", "CCOMMIT.|ZI"));
    let autocommit = ("P.update t.|B..|E.|S", "CUPDATE 1.|ZI");
    for dialogue in [
        &[("Qbegin; select 1.", "ZT"), commit, write, commit][..],
        &[("Qbegin.", "ZT"), ("PS_1.COMMIT.|B.S_1.|E.|S", commit.1), write, ("B.S_1.|E.|S", commit.1)],
        &[write, ("Qrollback.", "CROLLBACK.|ZI"), commit, autocommit],
        &[("Qinsert.", "E.|ZI"), write, ("Qcommit.", "E.|ZI"), autocommit],
        &[write, ("Qinsert.", "E.|ZE"), ("Qrollback to s.", "CROLLBACK.|ZT"), commit],
        &[
            ("Pa.insert.|S", "1|ZI"),
            ("B.a.|E.|H", "E."),
            ("S", "ZI"),
            ("B.a.|E.|H", "CINSERT 0 1."),
            ("S", "ZI"),
        ],
        &[("Qbegin.", "ZT"), ("P.copy t from stdin.|B..|E.|S", "G"), ("d1|c|S", "CCOPY 1.|ZT"), commit],
        &[("Qselect 1.", "ZI"), ("P.select add_invoice($1).|B..|E.|S", "CSELECT 1.|ZI")],
        &[("Qbegin; select add_invoice(1).", "ZT"), commit],
        // A client that writes with plain statements is taken to read with its functions.
        &[write, ("Qrollback.", "CROLLBACK.|ZI"), ("Qselect price_of(1).", "CSELECT 1.|ZI"), autocommit],
        &[("Qcopy t from stdin.", "G"), ("d1|c", "CCOPY 1.|ZI")],
        &[("Qprepare p as delete from t.", "ZI"), ("Qexecute p.", "CDELETE 1.|ZI")],
    ] {
        let mut relay = Relay::postgres(0, DROP_RESPONSE);
        for (number, (request, response)) in (1..).zip(dialogue) {
            assert_eq!(relay.request(&messages(request)), ">", "{dialogue:?}");
            let expected = if number == dialogue.len() { "hit close" } else { "<" };
            assert_eq!(relay.respond(&messages(response)), expected, "{number} of {dialogue:?}");
        }
    }
}

#[test]
fn a_write_fails_in_the_server_and_gets_the_chosen_error() {
    for (sent, forwarded) in [
        (
            "Qbegin; insert ';'; update 2; commit.",
            "Qbegin; insert ';';CLOSE highwater_injected_fault; update 2; commit.",
        ),
        (
            "Pa.insert.|B.a.|E.|B.a.|E.|B.a.|E.|S",
            "Pa.insert.|B.a.|E.|B.a.|Ehighwater_injected_fault.|B.a.|E.|S",
        ),
    ] {
        let mut relay = Relay::postgres(1, Action::SqlState(&SqlState::ALL[0]));
        assert_eq!(relay.request(&messages(sent)), ">");
        assert!(relay.to_server.ends_with(&messages(forwarded)), "{sent}");

        relay.handle(Input::Control(Control::EndAll));
        assert_eq!(relay.respond(&messages("C1.|EMno highwater_injected_fault..|ZE")), "hit <");
        assert!(relay.to_client.ends_with(&messages("C1.|ESERROR.VERROR.C40P01.Mdeadlock detected..|ZE")));
    }
}

#[test]
fn an_error_of_the_server_itself_is_no_hit() {
    let mut relay = Relay::postgres(0, Action::SqlState(&SqlState::ALL[0]));
    relay.request(&messages("Qselect 1/0; insert."));
    assert_eq!(relay.respond(&messages("EC22012..|ZI")), "<");
    assert!(relay.to_client.ends_with(&messages("EC22012..|ZI")));

    relay.request(&messages("Qinsert."));
    assert_eq!(relay.respond(&messages("EMhighwater_injected_fault..|ZI")), "hit <");
}

#[test]
fn a_retry_has_the_same_method_url_and_body() {
    let mut relay = Relay::default();
    let filter = Filter { apis: vec![Api::HttpRequest], follows_retries: true, ..Filter::default() };
    let rule = Rule { id: RuleId(0), filter, skip: 0, times: None, action: Action::Status(503) };
    relay.handle(Input::Control(Control::Add(Box::new(rule))));

    for (line, header, body, expected) in [
        ("POST /a", "Content-Length: 2", "12", "hit < close"),
        ("POST /a", "Content-Length: 2", "13", ">"),
        ("POST /b", "Content-Length: 2", "12", ">"),
        ("PUT /a", "Content-Length: 2", "12", ">"),
        ("POST /a", "Attempt: 2\r\nContent-Length: 2", "12", "hit < close"),
        ("POST /a", "Transfer-Encoding: chunked", "1\r\n1\r\n1\r\n2\r\n0\r\n\r\n", "hit < close"),
    ] {
        relay.handle(Input::StreamOpened { conn: CONN, client: ProcId(1), server: ProcId(2) });
        assert_eq!(relay.request(format!("{line} HTTP/1.1\r\n{header}\r\n\r\n").as_bytes()), "");
        assert_eq!(relay.request(body.as_bytes()), expected, "{line} {body}");
        relay.handle(Input::ClientClosed { conn: CONN });
    }
}

#[test]
fn only_its_client_ends_a_hung_connection() {
    let mut relay = Relay::new(Api::HttpRequest, 0, Action::Hang(Stage::Response));
    assert_eq!(relay.request(GET), ">");
    assert_eq!(relay.respond(OK), "hit");
    assert_eq!(relay.handle(Input::Control(Control::EndAll)), "");
    assert_eq!(relay.handle(Input::BrokerClosed { conn: CONN }), "");
    assert_eq!(relay.handle(Input::ClientClosed { conn: CONN }), "given-up");
}

#[test]
fn pipelined_commits_are_counted_one_by_one() {
    let mut relay = Relay::postgres(1, kill_receiver(Stage::Response));
    relay.request(&messages("Qinsert 1.|Qinsert 2.|Qinsert 3."));
    assert_eq!(relay.respond(&messages("C1.|ZI|C2.|ZI")), "< hit Kill-2 close");
    assert!(relay.to_server.ends_with(b"insert 2\0"));
    assert!(relay.to_client.ends_with(&messages("C1.|ZI")));
}

#[test]
fn each_commit_of_one_query_is_counted() {
    let query = messages("Qbegin; insert 1; commit; begin; insert 2; commit.");
    let mut relay = Relay::postgres(1, DROP_RESPONSE);
    assert_eq!(relay.request(&query), ">");
    assert_eq!(relay.respond(&messages("CCOMMIT.")), "<");
    assert_eq!(relay.respond(&messages("CCOMMIT.|ZI")), "hit close");

    let mut relay = Relay::postgres(2, kill_receiver(Stage::Request));
    assert_eq!(relay.request(&query), ">");
    assert!(relay.request(&messages("Qinsert 3.")).starts_with("hit"));
}

#[test]
fn a_select_is_a_write_if_it_only_calls_a_function_of_the_user() {
    for text in [
        "select add_invoice($1, 'a')",
        "SELECT * FROM billing.add_invoice($1) AS result",
        "select \"AddInvoice\" /* why */ (1)",
        "select coalesce(add_invoice((select price from prices where id = $1)), 0)",
        "select add_invoice(id, extract(epoch from $2)) from unnest($1::int[]) as item(id)",
        "with added as (select add_invoice(1)) select * from added",
    ] {
        assert_eq!(statements(text.as_bytes()), [Statement::FunctionCall], "{text}");
    }
    for text in ["call add_invoice(1)", "do $$ begin insert into t values (1); end $$"] {
        assert_eq!(statements(text.as_bytes()), [Statement::Write], "{text}");
    }
    for text in [
        "select 1",
        "select 2 * (3 + $1), (1), 1::numeric(9, 2), cast(1 as varchar(3))",
        "select version(), now(), current_schema(), pg_is_in_recovery(), pg_catalog.format_type(1, 2)",
        "select set_config('jit', 'off', false), to_regtype($1), nextval('ids')",
        "select exists(select 1 from invoices where id = normalize_id($1))",
        "select total(cents) from public.invoices where id in (1, 2)",
        "select * from (values (1)) v(a)",
        "with recursive r(a) as (select 1) select * from r",
    ] {
        assert_eq!(statements(text.as_bytes()), [Statement::Other], "{text}");
    }
}

#[test]
fn the_protocol_is_detected_wherever_the_first_write_ends() {
    let postgres = [STARTUP, &messages("Qinsert.")].concat();
    for (api, bytes) in [(Api::HttpRequest, GET), (Api::SqlCommit, &postgres)] {
        for at in 1..bytes.len() {
            let mut relay = Relay::new(api, 0, Action::Hold(Stage::Request));
            relay.request(&bytes[..at]);
            assert!(relay.request(&bytes[at..]).contains("hit"), "{api:?} at {at}");
            relay.handle(Input::Control(Control::EndAll));
            assert_eq!(relay.to_server, bytes);
        }
    }

    // The client of another protocol may wait for a response to these bytes.
    assert_eq!(Relay::new(Api::HttpRequest, 0, DROP_RESPONSE).request(b"PING"), ">");
}

#[test]
fn keywords_in_literals_and_comments_do_not_count() {
    for text in [
        "select '; commit', \"; commit\", E'\\'; commit', $a$ $$; commit $a$, $1",
        "/* /* */ ; commit */ select 1 -- ; commit",
        "with a as (select 1 for update) select 'insert into';",
        "copy (select * from t) to stdout",
    ] {
        assert_eq!(statements(text.as_bytes()), [Statement::Other], "{text}");
    }
    let found = statements(b"-- name\nWITH a AS (UPDATE t SET b = '\\') SELECT 1;END AND CHAIN");
    assert_eq!(found, [Statement::Write, Statement::Commit { chains: true }]);
}

#[test]
fn status_waits_for_the_body_and_for_earlier_responses() {
    let mut relay = Relay::new(Api::HttpRequest, 1, Action::Status(503));
    assert_eq!(relay.request(GET), ">");
    assert_eq!(relay.request(b"POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n1\r\na\r\n"), "hit");
    assert_eq!(relay.respond(OK), "<");
    assert_eq!(relay.request(b"0\r\n\r\n"), "< close");
    assert_eq!(relay.to_server, GET);
    assert_eq!(relay.to_client, [OK, &http::rejection(503)].concat());
}

#[test]
fn answered_waits_for_the_end_of_the_response() {
    for (head, expected) in
        [("Content-Length: 1\r\n", ["< hit Kill-2", "close"]), ("", ["<", "hit Kill-2 close"])]
    {
        let mut relay = Relay::new(Api::HttpRequest, 0, kill_receiver(Stage::Answered));
        relay.request(GET);
        assert_eq!(relay.respond(b"HTTP/1.1 100 Continue\r\n\r\n"), "<");
        assert_eq!(relay.respond(format!("HTTP/1.1 200 OK\r\n{head}\r\n").as_bytes()), "<");
        assert_eq!([relay.respond(b"a"), relay.handle(Input::BrokerClosed { conn: CONN })], expected);
    }
}

#[test]
fn held_bytes_outlive_their_sender() {
    let mut relay = Relay::new(Api::HttpRequest, 0, Action::Hold(Stage::Response));
    relay.request(GET);
    assert_eq!([relay.respond(OK), relay.handle(Input::BrokerClosed { conn: CONN })], ["hit", ""]);
    assert_eq!(relay.handle(Input::Control(Control::EndAll)), "< close");

    let mut relay = Relay::new(Api::TcpWrite, 1, Action::Hold(Stage::Request));
    assert_eq!([b"a", b"b", b"c"].map(|write| relay.request(write)), [">", "hit", ""]);
    relay.handle(Input::ClientClosed { conn: CONN });
    relay.handle(Input::Control(Control::EndAll));
    assert_eq!(relay.to_server, b"abc");
}

fn fragments() -> impl Strategy<Value = Vec<u8>> {
    let http: &[&[u8]] =
        &[GET, OK, b"PUT / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n", b"2\r\nab\r\n", b"0\r\n\r\n"];
    let fragment = prop_oneof![
        prop::sample::select(http).prop_map(<[u8]>::to_vec),
        "[QPBESZCc](insert |commit|[-e'$/*;.\\\\I]){0,8}".prop_map(|text| messages(&text)),
        prop::collection::vec(any::<u8>(), 0..3),
    ];
    prop::collection::vec(fragment, 0..8).prop_map(|all| all.concat())
}

proptest! {
    #[test]
    fn a_query_of_a_table_is_no_write(list in "(f|[(),.:]|select|from| ){0,12}") {
        // Any text must be classified without a panic.
        statements(format!("select {list}").as_bytes());
        let call = format!("select f({}) from t", list.replace(['(', ')'], " ").replace("select", " "));
        prop_assert_eq!(statements(call.as_bytes()), [Statement::Other]);
    }

    #[test]
    fn a_hold_loses_no_byte(is_http: bool, requests in fragments(), responses in fragments(), size in 1_usize..40) {
        let (api, first) = if is_http { (Api::HttpRequest, GET) } else { (Api::SqlCommit, STARTUP) };
        let mut relay = Relay::new(api, 0, Action::Hold(Stage::Response));
        for write in [first].into_iter().chain(requests.chunks(size)).chain([&[][..]]) {
            relay.request(write);
        }
        for write in responses.chunks(size).chain([&[][..]]) {
            relay.respond(write);
        }
        relay.handle(Input::Control(Control::EndAll));
        prop_assert_eq!(relay.to_server, [first, &requests].concat());
        prop_assert_eq!(relay.to_client, responses);
    }
}
