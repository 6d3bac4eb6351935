//! Fuzzes the interceptor with arbitrary frames, while rules select requests by their content.
#![no_main]

use bytes::Bytes;
use libfuzzer_sys::fuzz_target;
use wire::ErrorCode;
use world::intercept::{Action, ConnKey, Control, Filter, Input, Interceptor, Rule, RuleId, Stage};
use world::intercept::{can_fail, client_apis};
use world::{ProcId, SimTime};

fn rule(id: u32, filter: Filter, action: Action) -> Input {
    Input::Control(Control::Add(Box::new(Rule { id: RuleId(id), filter, skip: 0, times: None, action })))
}

fuzz_target!(|data: &[u8]| {
    let (mut interceptor, mut out, conn) = (Interceptor::default(), Vec::new(), ConnKey(1));
    let mut handle = |input| interceptor.handle(SimTime::ZERO, input, &mut out);
    let all = Filter { apis: client_apis().to_vec(), ..Filter::default() };
    let failing = client_apis().iter().copied().filter(|api| can_fail(*api)).collect();
    handle(rule(0, Filter { topic: Some("t".to_owned()), ..all.clone() }, Action::Hold(Stage::Response)));
    handle(rule(1, Filter { group: Some("g".to_owned()), ..all }, Action::Hold(Stage::Request)));
    let error = Action::Error(vec![ErrorCode::UNKNOWN_SERVER_ERROR]);
    handle(rule(2, Filter { apis: failing, ..Filter::default() }, error));
    handle(Input::Opened { conn, client: ProcId(0), broker: 1 });
    // Each frame is a byte for its direction, a byte for its length, and its content.
    let mut rest = data;
    while let [direction, length, tail @ ..] = rest {
        let (content, next) = tail.split_at(tail.len().min(usize::from(*length)));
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
