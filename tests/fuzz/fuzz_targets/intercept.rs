//! Fuzzes the interceptor with arbitrary frames, while rules select requests by their content.
#![no_main]

use bytes::Bytes;
use libfuzzer_sys::fuzz_target;
use wire::ErrorCode;
use world::intercept::{Action, Api, ConnKey, Control, Filter, Input, Interceptor, Rule, RuleId, Stage};
use world::intercept::{can_fail, client_apis};
use world::{ProcId, SimTime};

fn rule(id: u32, filter: Filter, action: Action) -> Input {
    Input::Control(Control::Add(Box::new(Rule { id: RuleId(id), filter, skip: 0, times: None, action })))
}

fuzz_target!(|data: &[u8]| {
    let (mut interceptor, mut out, conn) = (Interceptor::default(), Vec::new(), ConnKey(1));
    let mut handle = |input| interceptor.handle(SimTime::ZERO, input, &mut out);
    let all = Filter { apis: client_apis().iter().copied().map(Api::Kafka).collect(), ..Filter::default() };
    let failing = client_apis().iter().copied().filter(|api| can_fail(*api)).map(Api::Kafka).collect();
    handle(rule(0, Filter { topic: Some("t".to_owned()), ..all.clone() }, Action::Hold(Stage::Response)));
    handle(rule(1, Filter { group: Some("g".to_owned()), ..all }, Action::Hold(Stage::Request)));
    let error = Action::Error(vec![ErrorCode::UNKNOWN_SERVER_ERROR]);
    handle(rule(2, Filter { apis: failing, ..Filter::default() }, error));
    let between_programs = Filter { apis: vec![Api::SqlCommit, Api::HttpRequest], ..Filter::default() };
    handle(rule(3, between_programs, Action::Hold(Stage::Response)));
    handle(Input::Opened { conn, client: ProcId(0), broker: 1 });
    // The first write makes a connection between programs one of PostgreSQL or of HTTP.
    for (key, first) in [(2, &b"\0\0\0\x0a\0\x03\0\0u\0"[..]), (3, b"PUT / HTTP/1.1\r\n")] {
        handle(Input::StreamOpened { conn: ConnKey(key), client: ProcId(0), server: ProcId(1) });
        handle(Input::Request { conn: ConnKey(key), frame: Bytes::from_static(first).into() });
    }
    // Each frame is a byte for its direction and connection, a byte for its length, and its content.
    let mut rest = data;
    while let [direction, length, tail @ ..] = rest {
        let (content, next) = tail.split_at(tail.len().min(usize::from(*length)));
        let conn = ConnKey(1 + u64::from(direction / 2 % 3));
        let frame = Bytes::copy_from_slice(content).into();
        handle(if direction % 2 == 0 {
            Input::Request { conn, frame }
        } else {
            Input::Response { conn, frame }
        });
        rest = next;
    }
    handle(Input::Control(Control::EndAll));
});
