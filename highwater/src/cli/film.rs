//! `highwater run --film`, `--html`, `--svg` and `--pcap`: writes the recording of a run to files.

use std::path::Path;

use scenario::Scenario;
use sim::runner::Outcome;
use wire::{Codecs, Compression};

use super::run::RunArgs;
use super::write::{self, Readers};
pub use crate::film::text;

/// Writes the requested files. A compressed film is plain gzip, which browsers and `gunzip` can read.
pub fn write(
    args: &RunArgs,
    scenario: &Scenario,
    text: &str,
    set: &[String],
    outcome: &Outcome,
) -> Result<(), String> {
    let Some(film) = &outcome.film else { return Ok(()) };
    if let Some(path) = &args.pcap {
        let fail = |error: String| format!("error: --pcap {}: {error}", path.display());
        let mut capture = Vec::new();
        render::pcap::write(film, &mut capture).map_err(fail)?;
        // Replicated metadata has the keys that are derived from SCRAM passwords.
        let readers = Readers::of_run(text, set);
        write::file(path, &capture, readers).map_err(|error| fail(error.to_string()))?;
    }
    if let Some(path) = &args.svg {
        let drawn = scenario.drawn(outcome.report.seed).map_err(|problem| format!("error: {problem}"))?;
        let picture = render::svg::draw(film, &drawn, &outcome.report, args.svg_of.as_ref(), args.svg_at);
        save(path, picture.map_err(|error| format!("error: --svg {}: {error}", path.display()))?.as_bytes())?;
    }
    if args.film.is_none() && args.html.is_none() {
        return Ok(());
    }
    let text = self::text(scenario, text, set, outcome)?;
    if let Some(path) = &args.html {
        save(path, ::page::page(&[&text], None).as_bytes())?;
    }
    let Some(path) = &args.film else { return Ok(()) };
    let mut bytes = text.into_bytes();
    if path.extension().is_some_and(|extension| extension == "gz") {
        let compressed = codecs::StdCodecs.compress(Compression::Gzip, None, &bytes);
        bytes = compressed.map_err(|error| format!("error: --film {}: {error}", path.display()))?;
    }
    save(path, &bytes)
}

/// Writes an output file.
pub fn save(path: &Path, bytes: &[u8]) -> Result<(), String> {
    write::report(path, bytes)
        .map_err(|error| format!("error: {} cannot be written: {error}", path.display()))
}
