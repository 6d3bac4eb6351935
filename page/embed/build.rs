//! Builds the WebAssembly simulator for the feature `simulator`, and names its file in `HIGHWATER_SIMULATOR`.
//!
//! Packages share one module among all their platforms. They name it in `HIGHWATER_WASM`, and then nothing is built.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};
use std::{env, fs};

const TARGET: &str = "wasm32-unknown-unknown";
/// The prefixes of the variables that describe the outer build, which is for another target.
const OUTER_VARIABLES: [&str; 5] =
    ["CARGO_CFG_", "CARGO_FEATURE_", "CARGO_ENCODED_RUSTFLAGS", "RUSTFLAGS", "RUSTC_WORKSPACE_WRAPPER"];

fn main() -> ExitCode {
    if env::var_os("CARGO_FEATURE_SIMULATOR").is_none() {
        println!("cargo::rerun-if-changed=build.rs");
        return ExitCode::SUCCESS;
    }
    println!("cargo::rerun-if-env-changed=HIGHWATER_WASM");

    let root = Path::new(&from_cargo("CARGO_MANIFEST_DIR")).join("../..");
    let module = match env::var_os("HIGHWATER_WASM") {
        Some(given) => Ok(root.join(given)),
        None => check_target().and_then(|()| build(&root)),
    };

    match module {
        Ok(module) => {
            println!("cargo::rustc-env=HIGHWATER_SIMULATOR={}", module.display());
            ExitCode::SUCCESS
        }
        Err(error) => {
            eprintln!("error: {error}");
            ExitCode::FAILURE
        }
    }
}

fn from_cargo(name: &str) -> OsString {
    env::var_os(name).unwrap_or_else(|| panic!("Cargo sets {name} for build scripts"))
}

/// Without the target, each dependency would fail with its own screen of errors.
fn check_target() -> Result<(), String> {
    let printed = Command::new(from_cargo("RUSTC"))
        .args(["--print", "target-libdir", "--target", TARGET])
        .output()
        .map_err(|error| format!("cannot run rustc: {error}"))?;

    if Path::new(String::from_utf8_lossy(&printed.stdout).trim()).is_dir() {
        return Ok(());
    }
    Err(format!("the simulator needs Rust's target for WebAssembly\n  = help: rustup target add {TARGET}"))
}

/// Returns the path of the module.
fn build(root: &Path) -> Result<PathBuf, String> {
    let target_dir = PathBuf::from(from_cargo("OUT_DIR"));
    let mut cargo = Command::new(from_cargo("CARGO"));
    cargo.current_dir(root).args(["build-wasm", "--target-dir"]).arg(&target_dir);
    for (name, _) in env::vars_os() {
        if OUTER_VARIABLES.iter().any(|prefix| name.to_string_lossy().starts_with(prefix)) {
            cargo.env_remove(name);
        }
    }

    let status = cargo.status().map_err(|error| format!("cannot run cargo: {error}"))?;
    if !status.success() {
        return Err(format!("`cargo build-wasm` failed with {status}"));
    }

    let module = target_dir.join(TARGET).join("page/highwater_page.wasm");
    watch_sources(&module.with_extension("d"))?;
    Ok(module)
}

/// Lets Cargo run this script again when a source of the module changes. `dep_info` lists them in make's syntax.
fn watch_sources(dep_info: &Path) -> Result<(), String> {
    let rule = fs::read_to_string(dep_info).map_err(|error| format!("{}: {error}", dep_info.display()))?;
    let (_, sources) = rule.split_once(": ").ok_or("Cargo has listed no sources of the simulator")?;

    // A space within a path is escaped, and no path contains NUL.
    for source in sources.replace("\\ ", "\0").split_ascii_whitespace() {
        println!("cargo::rerun-if-changed={}", source.replace('\0', " "));
    }
    Ok(())
}
