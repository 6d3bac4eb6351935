//! The scenarios that the page offers: the user's files, and the built-in labs, anomalies and lessons.

use std::path::PathBuf;

use include_dir::{Dir, include_dir};
use scenario::ScenarioFile;
use serde_json::{Value, json};

static BUILT_IN: [(&str, Dir<'_>); 4] = [
    ("labs", include_dir!("$CARGO_MANIFEST_DIR/../../scenarios/labs")),
    ("anomalies", include_dir!("$CARGO_MANIFEST_DIR/../../scenarios/anomalies")),
    // build.rs says why these are copies.
    ("lessons", include_dir!("$OUT_DIR/lessons")),
    ("challenges", include_dir!("$CARGO_MANIFEST_DIR/../../scenarios/challenges")),
];

/// The page does not offer them, but its shell can grade them.
static EXERCISES: Dir<'_> = include_dir!("$CARGO_MANIFEST_DIR/../../scenarios/course");

/// The folder of the scenarios that were named on the command line.
const GIVEN: &str = "given";

struct Entry {
    folder: &'static str,
    name: String,
    text: String,
    /// The file, unless the scenario is built in.
    path: Option<PathBuf>,
}

pub struct Catalog(Vec<Entry>);

impl Catalog {
    /// A file hides the built-in scenario of the same name.
    pub fn new(files: Vec<ScenarioFile>) -> Catalog {
        let given = |ScenarioFile { name, text, path, .. }| Entry {
            folder: GIVEN,
            name,
            text,
            path: path.exists().then_some(path),
        };
        let mut entries: Vec<Entry> = files.into_iter().map(given).collect();
        for (folder, dir) in &BUILT_IN {
            for file in dir.files().filter(|file| file.path().extension().is_some_and(|e| e == "json")) {
                let name = file.path().file_stem().unwrap_or_default().to_string_lossy().into_owned();
                if entries.iter().all(|entry| entry.name != name) {
                    let text = file.contents_utf8().unwrap_or_default().to_owned();
                    entries.push(Entry { folder, name, text, path: None });
                }
            }
        }
        Catalog(entries)
    }

    pub fn to_json(&self) -> String {
        let entry = |Entry { folder, name, text, .. }: &Entry| json!({ "folder": folder, "name": name, "text": text });
        self.0.iter().map(entry).collect::<Value>().to_string()
    }

    /// Returns the path under which a text with this name is read. Files of values are found beside it.
    pub fn path_of(&self, name: &str) -> PathBuf {
        let given = self.0.iter().find(|entry| entry.name == name).and_then(|entry| entry.path.clone());
        // A name from a link must not choose the folder.
        given.unwrap_or_else(|| format!("{}.json", name.replace(['/', '\\'], "-")).into())
    }

    /// Returns how `highwater run` is told this scenario. An edited one must be saved to a file first.
    pub fn argument_for(&self, name: &str, text: &str) -> String {
        match self.0.iter().find(|entry| entry.name == name && entry.text == text) {
            Some(Entry { path: Some(path), .. }) => path.to_string_lossy().into_owned(),
            Some(_) => name.to_owned(),
            None => format!("{name}.json"),
        }
    }
}

/// Returns the path and the text of a built-in chapter, lab or exercise, for the shell's `grade`.
pub fn find_task(name: &str) -> Option<(String, &'static str)> {
    let path = format!("{}.json", scenario::chapter::exercises::scenario_name(name));
    let mut folders = BUILT_IN.iter().map(|(_, dir)| dir).chain([&EXERCISES]);
    let text = folders.find_map(|dir| dir.get_file(&path))?.contents_utf8()?;
    Some((path, text))
}
