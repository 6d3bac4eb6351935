//! Standard output and standard error: what is printed for people, for programs and for CI systems.
//!
//! A reader that went away (`| head`) is no error. Anything else that keeps output from being written is told at the end,
//! and an exit code says so: a result that nobody can read did not arrive.

use std::io::{ErrorKind, Write};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};

use reports::plain::{shown, unheard};

use super::USAGE;

static GONE: AtomicBool = AtomicBool::new(false);
static FAILED: OnceLock<String> = OnceLock::new();

/// Whether nobody will read what is printed from now on.
pub fn closed() -> bool {
    GONE.load(Ordering::Relaxed) || FAILED.get().is_some()
}

/// Columns of a page for people: those of the terminal, within reason.
pub fn width() -> usize {
    let terminal = terminal_size::terminal_size_of(std::io::stdout());
    terminal.map_or(reports::terminal::WIDTH, |(columns, _)| usize::from(columns.0).clamp(60, 160))
}

fn write(out: &mut dyn Write, text: &str) {
    // Flushed: what is still in a buffer when the process ends fails unseen.
    if let Err(e) = out.write_all(text.as_bytes()).and_then(|()| out.flush()) {
        match e.kind() {
            ErrorKind::BrokenPipe => GONE.store(true, Ordering::Relaxed),
            _ => drop(FAILED.set(e.to_string())),
        }
    }
}

/// Prints a text as it is.
pub fn print(text: &str) {
    write(&mut std::io::stdout(), text);
}

/// Prints JSON. GitHub's runner would find its old commands inside a text as well.
pub fn json(text: &str) {
    print(&text.replace("##[", "##\\u005b"));
}

/// Prints a page for people, whose styles are dropped where nobody would see them.
pub fn page(text: &str) {
    write(&mut anstream::stdout(), &unheard(text));
}

/// Prints a page without styles: whatever in it is not text is shown.
pub fn plain(text: &str) {
    page(&shown(text));
}

/// Says something on standard error, as a line of its own.
pub fn tell(text: &str) {
    complain(&format!("{}\n", text.trim_end()));
}

/// Prints a text on standard error with all its spaces and ends of lines. If that cannot be written, nobody can be told.
pub fn complain(text: &str) {
    let _ = anstream::stderr().write_all(unheard(text).as_bytes());
}

/// The exit code, once everything is printed.
pub fn end(code: u8) -> u8 {
    match FAILED.get() {
        None => code,
        Some(why) => {
            tell(&format!(
                "error: standard output cannot be written: {why}\n  = help: the result is lost; run it again"
            ));
            if code == 0 { USAGE } else { code }
        }
    }
}
