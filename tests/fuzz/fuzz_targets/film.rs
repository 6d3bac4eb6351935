//! Fuzzes the reader of films, and everything that derives a story from one. Start it from the films of small runs.
#![no_main]

use libfuzzer_sys::fuzz_target;
use story::Story;

fuzz_target!(|text: &str| {
    if let Ok(story) = Story::read(text) {
        drop(story.answer());
    }
    drop(story::add_to(text.to_owned()));
});
