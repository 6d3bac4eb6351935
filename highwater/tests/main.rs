//! All tests of the command line in one program: they are linked once, and tests that wait for real nodes have others
//! beside them. Only `meta.rs` is a program of its own: it is also built with what must not be deterministic.

mod command_line;
mod course;
mod docs;
mod files_and_output;
mod film;
mod golden;
mod histories;
mod import;
mod keep_disks;
mod kills;
mod library;
mod live;
mod matrix;
mod shell;
mod shrink;
mod up;
mod verdicts;
