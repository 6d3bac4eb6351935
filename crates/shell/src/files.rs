//! The in-memory file system of the lab host. Initially it holds the properties files that ship with Kafka.

use std::sync::Arc;

use wire::sorted::{SortedMap, SortedSet};

/// Kafka's installation directory, and the initial working directory of a terminal.
pub const HOME: &str = "/opt/kafka";

/// Size limits for one file and for all files together, in bytes.
const LARGEST: usize = 4 << 20;
const ALL: usize = 32 << 20;

const SETTINGS: [(&str, &str); 5] = [
    ("broker.properties", include_str!("../config/broker.properties")),
    ("consumer.properties", include_str!("../config/consumer.properties")),
    ("controller.properties", include_str!("../config/controller.properties")),
    ("producer.properties", include_str!("../config/producer.properties")),
    ("server.properties", include_str!("../config/server.properties")),
];

/// Files and folders by their absolute paths.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Files {
    texts: SortedMap<String, Arc<str>>,
    folders: SortedSet<String>,
}

impl Default for Files {
    fn default() -> Files {
        let mut files = Files { texts: SortedMap::new(), folders: SortedSet::from(["/".to_owned()]) };
        for folder in [HOME, "/tmp", "/opt/kafka/bin", "/opt/kafka/config", "/opt/kafka/logs"] {
            files.make_folder(folder);
        }
        for (name, text) in SETTINGS {
            files.texts.insert(format!("{HOME}/config/{name}"), text.into());
        }
        for tool in sim::scenario::tools() {
            let text = format!("# {tool} comes with this shell: type its name\n");
            files.texts.insert(format!("{HOME}/bin/{tool}.sh"), text.into());
        }
        files
    }
}

/// Resolves `path` against `cwd` and normalizes it.
pub fn absolute(cwd: &str, path: &str) -> String {
    let path = match path.strip_prefix('~') {
        Some(rest) => format!("{HOME}{rest}"),
        None if path.starts_with('/') => path.to_owned(),
        None => format!("{cwd}/{path}"),
    };
    let mut parts: Vec<&str> = Vec::new();
    for part in path.split('/') {
        match part {
            "" | "." => {}
            ".." => _ = parts.pop(),
            part => parts.push(part),
        }
    }
    format!("/{}", parts.join("/"))
}

impl Files {
    /// Returns the contents of the file at an absolute path.
    pub fn text(&self, path: &str) -> Option<&Arc<str>> {
        self.texts.get(path)
    }

    pub fn is_folder(&self, path: &str) -> bool {
        self.folders.contains(path)
    }

    /// Creates a directory and its parents.
    pub fn make_folder(&mut self, path: &str) {
        let mut at = String::new();
        for part in path.split('/').filter(|part| !part.is_empty()) {
            at = format!("{at}/{part}");
            self.folders.insert(at.clone());
        }
    }

    /// Writes or appends to a file. The error is the `strerror` text that a shell would print.
    pub fn write(&mut self, path: &str, text: &str, append: bool) -> Result<(), String> {
        let parent = path.rsplit_once('/').map_or("", |(parent, _)| parent);
        if self.is_folder(path) {
            return Err("Is a directory".to_owned());
        }
        if !parent.is_empty() && !self.is_folder(parent) {
            return Err("No such file or directory".to_owned());
        }
        let before = self.texts.get(path).filter(|_| append).map_or("", |text| text);
        let all: usize = self.texts.values().map(|text| text.len()).sum();
        if before.len() + text.len() > LARGEST || all + text.len() > ALL {
            return Err("No space left on device".to_owned());
        }
        let text = format!("{before}{text}");
        self.texts.insert(path.to_owned(), text.into());
        Ok(())
    }

    /// Removes a file, or a directory recursively. Returns false if it did not exist.
    pub fn remove(&mut self, path: &str) -> bool {
        let before = (self.texts.len(), self.folders.len());
        let inside = format!("{path}/");
        self.texts.retain(|known, _| known != path && !known.starts_with(&inside));
        self.folders.retain(|known| known == "/" || (known != path && !known.starts_with(&inside)));
        before != (self.texts.len(), self.folders.len())
    }

    /// Lists a directory. Subdirectories have a trailing slash.
    pub fn names(&self, folder: &str) -> Vec<String> {
        let inside = if folder == "/" { "/".to_owned() } else { format!("{folder}/") };
        let direct = |path: &String| {
            path.strip_prefix(&inside)
                .filter(|rest| !rest.is_empty() && !rest.contains('/'))
                .map(str::to_owned)
        };
        let folders = self.folders.iter().filter_map(direct).map(|name| format!("{name}/"));
        let mut names: Vec<String> = folders.chain(self.texts.keys().filter_map(direct)).collect();
        names.sort();
        names
    }

    /// Expands `*` and `?` in the last component of `pattern`. The results keep the pattern's directory
    /// prefix.
    pub fn matching(&self, cwd: &str, pattern: &str) -> Vec<String> {
        let (folder, last) = pattern.rsplit_once('/').map_or(("", pattern), |(folder, last)| (folder, last));
        let names = self
            .names(&absolute(cwd, if pattern.starts_with('/') && folder.is_empty() { "/" } else { folder }));
        let names = names.iter().map(|name| name.trim_end_matches('/'));
        let found = names.filter(|name| !name.starts_with('.') && matches(last.as_bytes(), name.as_bytes()));
        found
            .map(|name| if pattern.contains('/') { format!("{folder}/{name}") } else { name.to_owned() })
            .collect()
    }
}

/// True if `name` matches the glob `pattern`. On a mismatch, backtracks to the last `*`.
pub fn matches(pattern: &[u8], name: &[u8]) -> bool {
    let (mut p, mut n) = (0, 0);
    let mut star: Option<(usize, usize)> = None;
    while n < name.len() {
        match pattern.get(p) {
            Some(b'*') => {
                star = Some((p, n));
                p += 1;
            }
            Some(c) if *c == b'?' || *c == name[n] => {
                p += 1;
                n += 1;
            }
            _ => {
                let Some((at, from)) = star else { return false };
                star = Some((at, from + 1));
                p = at + 1;
                n = from + 1;
            }
        }
    }
    pattern[p..].iter().all(|c| *c == b'*')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_and_patterns() {
        assert_eq!(absolute("/opt/kafka", "config/../logs/./a"), "/opt/kafka/logs/a");
        assert_eq!(absolute("/opt", "../../.."), "/");
        assert_eq!(absolute("/tmp", "~/config"), "/opt/kafka/config");
        let files = Files::default();
        assert!(
            files.matching(HOME, "config/*er.properties").contains(&"config/server.properties".to_owned())
        );
        assert_eq!(files.matching(HOME, "config/s?rver*"), ["config/server.properties"]);
        assert!(files.matching(HOME, "nothing*").is_empty());
        assert!(files.names("/").contains(&"opt/".to_owned()));
    }

    #[test]
    fn what_cannot_be_written_is_refused() {
        let mut files = Files::default();
        assert_eq!(files.write("/none/x", "a", false).unwrap_err(), "No such file or directory");
        assert_eq!(files.write("/tmp", "a", false).unwrap_err(), "Is a directory");
        files.write("/tmp/x", "a", false).unwrap();
        files.write("/tmp/x", "b", true).unwrap();
        assert_eq!(files.text("/tmp/x").unwrap().as_ref(), "ab");
        let large = "x".repeat(LARGEST);
        assert_eq!(files.write("/tmp/x", &large, true).unwrap_err(), "No space left on device");
        assert!(files.remove("/tmp/x") && !files.remove("/tmp/x"));
    }
}
