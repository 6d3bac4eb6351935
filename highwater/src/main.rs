//! The `highwater` binary.

use allocator as _;

fn main() -> std::process::ExitCode {
    highwater::cli::main()
}
