//! `highwater import`: converts the compose file or properties files of a real cluster to a scenario.

use std::fs::OpenOptions;
use std::io::{ErrorKind, Read, Write};
use std::path::{Path, PathBuf};

use ::import::{Imported, Source};
use clap::Args;
use sim::text::{self, shell_quote_path};

use super::{files, out, usage_error};

/// Options of `highwater import`.
#[derive(Args, Debug)]
pub struct ImportArgs {
    /// A docker-compose.yml, or the server.properties of every server; `-` is standard input
    #[arg(required = true, value_name = "FILE")]
    pub files: Vec<PathBuf>,
    /// Write the scenario to this file instead of printing it; an existing file is not overwritten
    #[arg(long, value_name = "FILE")]
    pub out: Option<PathBuf>,
}

/// Writes the scenario and reports whether any settings were dropped or changed.
pub fn import(args: &ImportArgs) -> u8 {
    let outputs = [("--out", args.out.as_ref())];
    let result = import_files(&args.files, &outputs).map(|(imported, _)| imported);
    match result.and_then(|imported| write(args, &imported).map(|()| imported)) {
        Ok(imported) => {
            let nodes: Vec<&str> = imported.nodes.iter().map(|alias| alias.node.as_str()).collect();
            let remarks = match imported.remarks.is_empty() {
                true => "All settings were imported.",
                false => {
                    "Some settings were dropped or changed: see the comments at the top of the scenario."
                }
            };
            out::eprintln(&format!("Imported: {}. {remarks}", nodes.join(", ")));
            if let Some(file) = &args.out {
                out::eprintln(&format!("Run it:\n\n  highwater run {}", shell_quote_path(file)));
            }
            0
        }
        Err(error) => usage_error(&error),
    }
}

/// Imports a scenario from files. Also returns the files' names and contents.
pub fn import_files(
    paths: &[PathBuf],
    writes: &[(&str, Option<&PathBuf>)],
) -> Result<(Imported, Vec<(String, String)>), String> {
    let reads: Vec<&Path> = paths.iter().map(PathBuf::as_path).collect();
    files::check(&reads, writes)?;
    let mut texts = Vec::new();
    for path in paths {
        let name =
            if path == Path::new("-") { "standard input".to_owned() } else { path.display().to_string() };
        texts.push((name, read(path)?));
    }
    // Like Docker, read variables from the `.env` file next to the first compose file.
    let env_file = paths[0].with_file_name(".env");
    if paths.iter().all(|path| !path.ends_with(".env")) && env_file.is_file() {
        texts.push((env_file.display().to_string(), read(&env_file)?));
    }
    let others = read_referenced(paths, &texts)?;
    let sources: Vec<Source<'_>> = texts.iter().map(|(name, text)| Source { name, text }).collect();
    let others: Vec<Source<'_>> = others.iter().map(|(name, text)| Source { name, text }).collect();
    let imported = ::import::import(&sources, &others).map_err(|refused| refused.to_string())?;
    Ok((imported, texts))
}

/// Reads the files that the compose files refer to, keyed by the names used there. Missing files are reported
/// in the remarks.
fn read_referenced(paths: &[PathBuf], texts: &[(String, String)]) -> Result<Vec<(String, String)>, String> {
    let mut others: Vec<(String, String)> = Vec::new();
    // Referenced files may refer to further ones; all paths are relative to the first file's directory.
    let mut new: Vec<(String, String)> = texts.to_vec();
    while let Some((name, text)) = new.pop() {
        for other in ::import::referenced_files(&Source { name: &name, text: &text }) {
            let path = paths[0].with_file_name(&other);
            if path.is_file() && others.iter().all(|(known, _)| *known != other) {
                others.push((other.clone(), read(&path)?));
                new.extend(others.last().cloned());
            }
        }
    }
    Ok(others)
}

fn read(path: &Path) -> Result<String, String> {
    let read_error = |location: String, error: String| {
        format!(
            "error: {}{location}: {error}\n  = help: expected a docker-compose.yml, or server.properties files",
            path.display()
        )
    };
    if path == Path::new("-") {
        let mut bytes = Vec::new();
        std::io::stdin()
            .lock()
            .read_to_end(&mut bytes)
            .map_err(|e| read_error(String::new(), e.to_string()))?;
        return ::import::decode("-", &bytes).map_err(|e| read_error(String::new(), e.to_string()));
    }
    let decode =
        |bytes: Vec<u8>| ::import::decode(&path.to_string_lossy(), &bytes).map_err(text::ReadError::Decode);
    text::read_bytes(path).and_then(decode).map_err(|e| read_error(e.position_suffix(), e.to_string()))
}

fn write(args: &ImportArgs, imported: &Imported) -> Result<(), String> {
    let Some(path) = &args.out else {
        out::plain(&imported.scenario);
        return Ok(());
    };
    let file = OpenOptions::new().write(true).create_new(true).open(path);
    file.and_then(|mut file| file.write_all(imported.scenario.as_bytes())).map_err(|e| {
        let (problem, help) = match e.kind() {
            ErrorKind::AlreadyExists => ("this file already exists".to_owned(), "choose another file"),
            _ => (format!("it cannot be written: {e}"), "choose a file in an existing directory"),
        };
        format!("error: --out {}: {problem}\n  = help: {help}", path.display())
    })
}
