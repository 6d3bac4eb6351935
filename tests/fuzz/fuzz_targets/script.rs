//! Fuzzes the parser of bash and the import's interpreter: both end without a panic.
#![no_main]

use import::{Options, Source, import};
use libfuzzer_sys::fuzz_target;

const COMPOSE: &str = "services: {k: {image: apache/kafka, volumes: ['./a.sh:/a.sh'], command: /a.sh}}";

fuzz_target!(|text: &str| {
    let _ = bash::parse::parse(text);

    let files = vec![Source { name: "compose.yml", text: COMPOSE }, Source { name: "a.sh", text }];
    let _ = import(&files[..1], &Options { files: &files, profiles: &[], cluster: None });
});
