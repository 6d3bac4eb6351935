//! Any compose and properties files: a scenario that loads, or what is wrong with them.
#![no_main]

use std::path::Path;

use import::{Source, import, referred};
use libfuzzer_sys::fuzz_target;

/// What a file holds is seen from its first line, unless its name ends in `.env`. So each file of `crates/import/tests/files`
/// is an input as it is.
const NAMES: [&str; 3] = ["first", "second", "values.env"];

fuzz_target!(|data: &[u8]| {
    let text = String::from_utf8_lossy(data);
    let files = NAMES.iter().zip(text.split('\0'));
    let sources: Vec<Source<'_>> = files.map(|(name, text)| Source { name, text }).collect();
    sources.iter().for_each(|source| drop(referred(source)));
    match import(&sources, &sources) {
        Ok(imported) => {
            let loaded = sim::scenario::parse(Path::new("imported.json"), imported.scenario);
            loaded.expect("what was imported loads");
        }
        Err(why) => assert!(!why.to_string().is_empty()),
    }
});
