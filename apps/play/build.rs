//! Copies the built-in lessons for the catalog, and leaves out their hints if the target is WebAssembly.
//!
//! That module is part of every page that `highwater learn --html` writes, and with `--no-hints` the page must hold none.
//! A course with hints has them in the films of its chapters.

use std::path::Path;
use std::{env, fs, io};

const LESSONS: &str = "../../scenarios/lessons";
const HINT_KEY: &str = "\"hint\": \"";

fn main() -> io::Result<()> {
    println!("cargo::rerun-if-changed={LESSONS}");
    let is_for_page = env::var_os("CARGO_CFG_TARGET_ARCH").is_some_and(|arch| arch == "wasm32");

    let copies = Path::new(&env::var_os("OUT_DIR").expect("Cargo sets OUT_DIR")).join("lessons");
    if copies.exists() {
        fs::remove_dir_all(&copies)?;
    }
    fs::create_dir(&copies)?;

    for entry in fs::read_dir(LESSONS)? {
        let entry = entry?;
        let text = fs::read_to_string(entry.path())?;
        let bare = without_hints(&text);
        fs::write(copies.join(entry.file_name()), if is_for_page { bare } else { text })?;
    }
    Ok(())
}

fn without_hints(text: &str) -> String {
    assert_eq!(
        text.matches("\"hint\"").count(),
        text.matches(HINT_KEY).count(),
        "a built-in lesson writes each hint as {HINT_KEY}…\""
    );

    let mut parts = text.split(HINT_KEY);
    let mut bare = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        // The replacements keep the length, and hide the quotes that do not end the string.
        let end = part.replace("\\\\", "__").replace("\\\"", "__").find('"').expect("a string has an end");
        bare.extend([HINT_KEY, &part[end..]]);
    }
    bare
}
