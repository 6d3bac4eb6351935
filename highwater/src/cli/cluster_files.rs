//! Recognises the files that describe a real cluster, where a command expects a scenario.

use std::path::Path;

use scenario::text::{self, quote_path};

/// Returns true for the name of a compose, Kubernetes or properties file.
pub fn has_extension(path: &Path) -> bool {
    let extension = path.extension().unwrap_or_default().to_string_lossy().to_lowercase();
    ["yml", "yaml", "properties"].contains(&extension.as_str())
}

/// Returns the error for a file that is not a valid scenario, if it is one for `highwater import`.
pub fn error(path: &Path) -> Option<String> {
    // A pipe cannot be read a second time.
    let text = path.is_file().then(|| text::read(path).ok())??;
    let is_json = text.trim_start().starts_with(['{', '/']);
    let is_for_import =
        has_extension(path) && !is_json || super::import::import_for_shell(&[path.to_owned()]).is_ok();
    let file = quote_path(path);
    is_for_import.then(|| {
        format!(
            "error: {}: expected a scenario in JSON, not a compose, Kubernetes or properties file\n  \
             = help: convert it first: highwater import {file} --out cluster.json",
            path.display()
        )
    })
}
