//! The in-memory file system of the lab host. Initially it holds the properties files that ship with Kafka.

use std::sync::Arc;

use wire::sorted::{SortedMap, SortedSet};

/// Kafka's installation directory, and the initial working directory of a terminal.
pub const HOME: &str = "/opt/kafka";

/// Size limits for one file and for all files together, in bytes.
const MAX_FILE_BYTES: usize = 4 << 20;
const MAX_TOTAL_BYTES: usize = 32 << 20;

const CONFIG_FILES: [(&str, &str); 5] = [
    ("broker.properties", include_str!("../config/broker.properties")),
    ("consumer.properties", include_str!("../config/consumer.properties")),
    ("controller.properties", include_str!("../config/controller.properties")),
    ("producer.properties", include_str!("../config/producer.properties")),
    ("server.properties", include_str!("../config/server.properties")),
];

/// Files and folders by their absolute paths.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Files {
    contents: SortedMap<String, Arc<str>>,
    dirs: SortedSet<String>,
}

impl Default for Files {
    fn default() -> Files {
        let mut files = Files { contents: SortedMap::new(), dirs: SortedSet::from(["/".to_owned()]) };
        for dir in [HOME, "/tmp", "/opt/kafka/bin", "/opt/kafka/config", "/opt/kafka/logs"] {
            files.create_dir_all(dir);
        }
        for (name, text) in CONFIG_FILES {
            files.contents.insert(format!("{HOME}/config/{name}"), text.into());
        }
        for tool in sim::scenario::tools() {
            let text = format!("# {tool} comes with this shell: type its name\n");
            files.contents.insert(format!("{HOME}/bin/{tool}.sh"), text.into());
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
        self.contents.get(path)
    }

    pub fn is_dir(&self, path: &str) -> bool {
        self.dirs.contains(path)
    }

    /// Creates a directory and its parents.
    pub fn create_dir_all(&mut self, path: &str) {
        let mut at = String::new();
        for part in path.split('/').filter(|part| !part.is_empty()) {
            at = format!("{at}/{part}");
            self.dirs.insert(at.clone());
        }
    }

    /// Writes or appends to a file. The error is the `strerror` text that a shell would print.
    pub fn write(&mut self, path: &str, text: &str, append: bool) -> Result<(), String> {
        let parent = path.rsplit_once('/').map_or("", |(parent, _)| parent);
        if self.is_dir(path) {
            return Err("Is a directory".to_owned());
        }
        if !parent.is_empty() && !self.is_dir(parent) {
            return Err("No such file or directory".to_owned());
        }
        let before = self.contents.get(path).filter(|_| append).map_or("", |text| text);
        let all: usize = self.contents.values().map(|text| text.len()).sum();
        if before.len() + text.len() > MAX_FILE_BYTES || all + text.len() > MAX_TOTAL_BYTES {
            return Err("No space left on device".to_owned());
        }
        let text = format!("{before}{text}");
        self.contents.insert(path.to_owned(), text.into());
        Ok(())
    }

    /// Removes a file, or a directory recursively. Returns false if it did not exist.
    pub fn remove(&mut self, path: &str) -> bool {
        let before = (self.contents.len(), self.dirs.len());
        let prefix = format!("{path}/");
        self.contents.retain(|known, _| known != path && !known.starts_with(&prefix));
        self.dirs.retain(|known| known == "/" || (known != path && !known.starts_with(&prefix)));
        before != (self.contents.len(), self.dirs.len())
    }

    /// Lists a directory. Subdirectories have a trailing slash.
    pub fn list(&self, dir: &str) -> Vec<String> {
        let prefix = if dir == "/" { "/".to_owned() } else { format!("{dir}/") };
        let direct = |path: &String| {
            path.strip_prefix(&prefix)
                .filter(|rest| !rest.is_empty() && !rest.contains('/'))
                .map(str::to_owned)
        };
        let dirs = self.dirs.iter().filter_map(direct).map(|name| format!("{name}/"));
        let mut list: Vec<String> = dirs.chain(self.contents.keys().filter_map(direct)).collect();
        list.sort();
        list
    }

    /// Expands `*` and `?` in the last component of `pattern`. The results keep the pattern's directory
    /// prefix.
    pub fn glob(&self, cwd: &str, pattern: &str) -> Vec<String> {
        let (dir, last) = pattern.rsplit_once('/').map_or(("", pattern), |(dir, last)| (dir, last));
        let names =
            self.list(&absolute(cwd, if pattern.starts_with('/') && dir.is_empty() { "/" } else { dir }));
        let names = names.iter().map(|name| name.trim_end_matches('/'));
        let found =
            names.filter(|name| !name.starts_with('.') && glob_matches(last.as_bytes(), name.as_bytes()));
        found
            .map(|name| if pattern.contains('/') { format!("{dir}/{name}") } else { name.to_owned() })
            .collect()
    }
}

/// True if `name` matches the glob `pattern`. On a mismatch, backtracks to the last `*`.
pub fn glob_matches(pattern: &[u8], name: &[u8]) -> bool {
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
    fn resolves_paths_and_globs() {
        assert_eq!(absolute("/opt/kafka", "config/../logs/./a"), "/opt/kafka/logs/a");
        assert_eq!(absolute("/opt", "../../.."), "/");
        assert_eq!(absolute("/tmp", "~/config"), "/opt/kafka/config");
        let files = Files::default();
        assert!(files.glob(HOME, "config/*er.properties").contains(&"config/server.properties".to_owned()));
        assert_eq!(files.glob(HOME, "config/s?rver*"), ["config/server.properties"]);
        assert!(files.glob(HOME, "nothing*").is_empty());
        assert!(files.list("/").contains(&"opt/".to_owned()));
    }

    #[test]
    fn invalid_writes_fail() {
        let mut files = Files::default();
        assert_eq!(files.write("/none/x", "a", false).unwrap_err(), "No such file or directory");
        assert_eq!(files.write("/tmp", "a", false).unwrap_err(), "Is a directory");
        files.write("/tmp/x", "a", false).unwrap();
        files.write("/tmp/x", "b", true).unwrap();
        assert_eq!(files.text("/tmp/x").unwrap().as_ref(), "ab");
        let large = "x".repeat(MAX_FILE_BYTES);
        assert_eq!(files.write("/tmp/x", &large, true).unwrap_err(), "No space left on device");
        assert!(files.remove("/tmp/x") && !files.remove("/tmp/x"));
    }
}
