//! Fuzzes the journal of a program with arbitrary frames and output.
#![no_main]

use std::sync::Arc;

use bytes::Bytes;
use libfuzzer_sys::fuzz_target;
use programs::verdict::Programs;
use scenario::program::{Delivery, Guarantee, Sink, Source};
use wire::sans_io::ConnId;
use world::{ProcEvent, ProgramEvent, SimEventKind, SimTime};

fuzz_target!(|data: &[u8]| {
    let from = vec![Source::Topic("in".to_owned())];
    let delivery = Delivery {
        from,
        to: vec![Sink::Stdout],
        guarantee: Guarantee::ExactlyOnce,
        ordered: true,
        ..Delivery::default()
    };
    let mut programs = Programs::new(vec!["s".to_owned()], vec![("p".to_owned(), Some(delivery))]);
    let process: Arc<str> = "p".into();
    let mut handle = |event| drop(programs.on_event(0, &process, SimTime::ZERO, &event));
    handle(SimEventKind::Proc(ProcEvent::Started { incarnation: 1 }));
    // Each event is a byte for its kind, a byte for its length, and its content.
    let mut rest = data;
    while let [kind, length, tail @ ..] = rest {
        let (content, next) = tail.split_at(tail.len().min(usize::from(*length)));
        let (conn, frame) = (ConnId(1), Bytes::copy_from_slice(content).into());
        handle(match kind % 3 {
            0 => SimEventKind::Program(ProgramEvent::Request { conn, broker: 1, frame }),
            1 => SimEventKind::Program(ProgramEvent::Response { conn, frame }),
            _ => SimEventKind::Stdout(String::from_utf8_lossy(content).into_owned()),
        });
        rest = next;
    }
});
