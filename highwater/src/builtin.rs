//! The built-in scenarios, embedded in the binary.

use include_dir::{Dir, include_dir};
pub use scenario::chapter::exercises::{exercise_number, scenario_name};

/// The folders of `scenarios`, except `programs`: those scenarios need the files beside them, and its libraries and
/// binaries must not be embedded.
static FOLDERS: [(&str, Dir<'_>); 14] = [
    ("anomalies", include_dir!("$CARGO_MANIFEST_DIR/../scenarios/anomalies")),
    ("bench", include_dir!("$CARGO_MANIFEST_DIR/../scenarios/bench")),
    ("challenges", include_dir!("$CARGO_MANIFEST_DIR/../scenarios/challenges")),
    ("chaos", include_dir!("$CARGO_MANIFEST_DIR/../scenarios/chaos")),
    ("course", include_dir!("$CARGO_MANIFEST_DIR/../scenarios/course")),
    ("explore", include_dir!("$CARGO_MANIFEST_DIR/../scenarios/explore")),
    ("faults", include_dir!("$CARGO_MANIFEST_DIR/../scenarios/faults")),
    ("incidents", include_dir!("$CARGO_MANIFEST_DIR/../scenarios/incidents")),
    ("kills", include_dir!("$CARGO_MANIFEST_DIR/../scenarios/kills")),
    ("labs", include_dir!("$CARGO_MANIFEST_DIR/../scenarios/labs")),
    ("lessons", include_dir!("$CARGO_MANIFEST_DIR/../scenarios/lessons")),
    ("matrix", include_dir!("$CARGO_MANIFEST_DIR/../scenarios/matrix")),
    ("single-faults", include_dir!("$CARGO_MANIFEST_DIR/../scenarios/single-faults")),
    ("upgrades", include_dir!("$CARGO_MANIFEST_DIR/../scenarios/upgrades")),
];

/// Looks up a scenario by name (`kill-broker-1` or `exercise-4`). Returns its path in the source tree and its text.
pub fn find(name: &str) -> Option<(String, &'static str)> {
    let name = scenario_name(name.strip_suffix(".json").unwrap_or(name));
    all()
        .into_iter()
        .find(|(_, known, _)| known == name)
        .map(|(folder, name, text)| (format!("scenarios/{folder}/{name}.json"), text))
}

/// Returns the names of all built-in scenarios, sorted.
pub fn names() -> Vec<String> {
    let mut names: Vec<String> = all().into_iter().map(|(_, name, _)| name).collect();
    names.sort();
    names
}

/// Returns `(folder, name, text)` for all built-in scenarios, sorted.
pub fn all() -> Vec<(String, String, &'static str)> {
    let mut all = Vec::new();
    for (folder, dir) in &FOLDERS {
        for file in dir.files() {
            let path = file.path();
            if path.extension().is_some_and(|e| e == "json") {
                all.push((
                    (*folder).to_owned(),
                    path.file_stem().unwrap_or_default().to_string_lossy().into_owned(),
                    file.contents_utf8().unwrap_or_default(),
                ));
            }
        }
    }
    all.sort();
    all
}

#[cfg(test)]
mod tests {
    #[test]
    fn every_folder_but_programs_is_built_in() {
        for entry in std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../scenarios")).unwrap() {
            let path = entry.unwrap().path();
            let is_built_in = super::FOLDERS.iter().any(|(folder, _)| path.ends_with(folder));
            assert_eq!(is_built_in, path.is_dir() && !path.ends_with("programs"), "{}", path.display());
        }
    }

    #[test]
    fn an_exercise_is_found_by_its_number() {
        for (number, _) in scenario::chapter::exercises::EXERCISES {
            let (path, text) = super::find(&format!("exercise-{number}")).unwrap();
            assert!(path.contains("/labs/") || text.contains(&format!("exercise {number}\"")), "{path}");
        }
    }

    #[test]
    fn the_first_lab_is_built_in() {
        let (path, text) = super::find("kill-broker-1").unwrap();
        assert_eq!(path, "scenarios/labs/kill-broker-1.json");
        assert!(text.contains("ISR"));
        assert!(super::find("kill-broker-1.json").is_some());
        assert!(super::find("kill-broker-9").is_none());
    }
}
