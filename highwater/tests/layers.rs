//! Checks the layers that Cargo cannot enforce.
//!
//! - A crate imports only the crates below it in [`LAYERS`]. Dev-dependencies may point anywhere.
//! - The top-level modules of `client`, `broker-core`, `service-test` and the crates under `sim/` import each other
//!   without a cycle. This check reads the sources as tokens, and leaves out everything under `#[cfg(test)]`.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;

/// The folders of all crates in the workspace, the lowest first. The order within a layer counts too.
const LAYERS: &[&[&str]] = &[
    &[
        "base/allocator",
        "base/os",
        "base/user-files",
        "base/wire/gen",
        "base/wire",
        "base/codecs",
        "base/schemas",
    ],
    &["reports/account"],
    &["broker-core", "client"],
    &["sim/guest", "sim/world", "sim/scenario", "sim/checkers", "sim/history", "sim/jepsen", "sim/story"],
    &["sim", "sim/search"],
    &["reports", "page/embed"],
    &["addons/supervisor", "addons/programs", "addons/services", "addons/apache"],
    &["real/server", "real/live", "real/control"],
    &[
        "apps/bash",
        "apps/import",
        "apps/render",
        "apps/service-test",
        "apps/shell",
        "apps/attack",
        "apps/play",
    ],
    &["highwater", "page/wasm"],
    &["examples/async-service", "tests/data"],
];

/// Stands for the items that `lib.rs` defines itself, as if they were one more module.
const ROOT: &str = "lib.rs";

#[test]
fn a_crate_imports_only_those_below_it() {
    let problems = layer_problems(&packages(), &LAYERS.concat());
    assert!(problems.is_empty(), "the crates contradict {}:\n{}", file!(), problems.join("\n"));
}

#[test]
fn each_breach_of_the_layers_is_found() {
    let package = |folder: &str, imports: &[&str]| {
        let imports = imports.iter().map(|&import| import.to_owned()).collect();
        (folder.to_owned(), Package { imports, ..Package::default() })
    };
    let packages = BTreeMap::from([package("low", &["high"]), package("high", &[])]);
    let problems = |order: &[&str]| layer_problems(&packages, order);

    assert_eq!(problems(&["high", "low"]), [""; 0]);

    assert_eq!(problems(&["low", "high"]), ["low imports high, which is above it: move what it needs down"]);
    assert_eq!(problems(&["high"]), ["low is in no layer: add it to LAYERS"]);
    assert_eq!(problems(&["high", "low", "gone"]), ["gone is no crate: remove it from LAYERS"]);
}

#[test]
fn clients_and_outputs_import_less_than_their_layers_allow() {
    let packages = packages();
    let imports = |folder: &str| Vec::from_iter(packages[folder].imports.iter().map(String::as_str));

    // A client that shared code with the node could share a mistake with it, and no run would show that.
    assert!(!imports("client").contains(&"broker-core"));

    // An output only formats what it is given.
    assert_eq!(imports("reports"), ["reports/account"]);
    assert_eq!(imports("page/embed"), [""; 0]);
}

#[test]
fn the_folder_name_and_description_of_a_crate_agree_with_its_first_sentence() {
    for (folder, package) in packages() {
        let last_part = folder.rsplit('/').next().expect("a split has a part");
        assert!(package.name.ends_with(last_part), "{folder} has the package {}", package.name);

        // These two are described for users, and not for those who work on Highwater.
        if folder == "highwater" || folder.starts_with("examples/") {
            continue;
        }
        let source = std::fs::read_to_string(&package.root_file).expect("the source is readable");
        let paragraph: String = source
            .lines()
            .map_while(|line| line.strip_prefix("//! "))
            .map(|line| format!("{line} "))
            .collect();
        let sentence = paragraph.split(". ").next().expect("a split has a part").replace('`', "");
        assert_eq!(package.description, sentence, "the description of {folder} must be its first sentence");
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn no_import_cycle_spans_top_level_modules() {
    let mut report = String::new();
    for src in ["client/src".into(), "broker-core/src".into(), "apps/service-test/src".into()]
        .into_iter()
        .chain(sim_crates())
    {
        for cycle in Crate::on_disk(&src).cycles() {
            report += &format!("{}: {cycle}", src.display());
        }
    }
    assert!(report.is_empty(), "move what the lower module needs down, or its user up:\n{report}");
}

#[test]
fn every_form_of_import_closes_a_cycle() {
    for import in [
        "use crate::high::Thing;",
        "use crate::{low::{a, b}, high::{self, Thing}};",
        "use super::high;",
        "use super::*;",
        "mod inner { use super::super::high::Thing; }",
        "use crate::Thing;",
        "use crate::Renamed;",
        "use crate::Wrapper;",
        "use crate::FromGlob;",
        "fn f<'a>(_: &'a str) { ('\"', '\\''); crate::high::run() }",
        "#[cfg(test)] fn t<A, B>() {} use crate::high;",
        "#[cfg(not(test))] use crate::high;",
    ] {
        assert_eq!(example(import).cycles().len(), 1, "{import}");
    }
    assert_eq!(
        example("use crate::Thing;").cycles(),
        [
            "import cycle high -> low -> high\n  high imports low in high/part.rs\n  low imports high in low.rs\n"
        ]
    );
}

#[test]
fn tests_comments_and_literals_import_nothing() {
    for text in [
        "#[cfg(test)] mod tests;",
        "#[cfg(test)] mod tests { use crate::high; }",
        "#[cfg(all(test, feature = \"x\"))] #[inline] fn t<A, B>() -> Result<A, B> { crate::high::run() }",
        "/// [`crate::high`]\n/* crate::high */",
        "const A: [&str; 2] = [\"\\\" crate::high\", r#\"\" crate::high\"#];",
        "mod inner { use super::high; }",
        "pub(crate) use crate::Foreign;",
    ] {
        assert_eq!(example(text).cycles(), [""; 0], "{text}");
    }
}

/// Returns a crate whose module `high` imports `low`, which has this text.
fn example(low: &str) -> Crate {
    let lib = "mod low; mod high; pub use high::{Thing, Other as Renamed}; pub use wire::Foreign;
               pub use high::part::*; pub struct Wrapper(Thing);";
    let files = [
        ("lib.rs", lib),
        ("low.rs", low),
        ("high/mod.rs", "mod part;"),
        ("high/part.rs", "use crate::{low, FromGlob};"),
    ];
    Crate::read(&|name| files.iter().find(|file| file.0 == name).map(|file| file.1.to_owned()))
}

fn workspace() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("the crate is inside the workspace")
}

/// What the manifest of a crate says.
#[derive(Default)]
struct Package {
    name: String,
    description: String,
    /// Its `lib.rs`, or else its `main.rs`.
    root_file: PathBuf,
    /// The folders of our crates that it needs with any feature or on any platform.
    imports: BTreeSet<String>,
}

/// Returns the crates of the workspace by their folders.
fn packages() -> BTreeMap<String, Package> {
    let output = Command::new(env!("CARGO"))
        .args(["metadata", "--no-deps", "--offline", "--format-version=1"])
        .current_dir(workspace())
        .output()
        .expect("Cargo runs");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let metadata: Value = serde_json::from_slice(&output.stdout).expect("Cargo prints JSON");

    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let list = |value: &Value| value.as_array().expect("Cargo prints a list").clone();
    let root = text(&metadata["workspace_root"]);
    let folder_of = |dir: &Path| {
        let relative = dir.strip_prefix(&root).expect("the crate is inside the workspace");
        relative.to_string_lossy().replace('\\', "/")
    };

    let mut packages = BTreeMap::new();
    for package in list(&metadata["packages"]) {
        // Only our own crates have a path.
        let imports = list(&package["dependencies"])
            .iter()
            .filter(|dependency| dependency["kind"] != "dev")
            .filter_map(|dependency| Some(folder_of(Path::new(dependency["path"].as_str()?))))
            .collect();

        let manifest = PathBuf::from(text(&package["manifest_path"]));
        let folder = folder_of(manifest.parent().expect("a manifest is in a folder"));
        let name = text(&package["name"]);
        let description = text(&package["description"]);
        // Cargo lists the library first.
        let root_file = text(&package["targets"][0]["src_path"]).into();
        packages.insert(folder, Package { name, description, root_file, imports });
    }
    packages
}

/// Returns a line for each difference between the crates and their `order`, in which the lowest comes first.
fn layer_problems(packages: &BTreeMap<String, Package>, order: &[&str]) -> Vec<String> {
    let mut problems = Vec::new();
    for folder in order.iter().filter(|folder| !packages.contains_key(**folder)) {
        problems.push(format!("{folder} is no crate: remove it from LAYERS"));
    }

    let height = |folder: &str| order.iter().position(|listed| *listed == folder);
    let mut upwards = Vec::new();
    for (folder, package) in packages {
        if height(folder).is_none() {
            problems.push(format!("{folder} is in no layer: add it to LAYERS"));
            continue;
        }
        let above = package.imports.iter().filter(|import| height(import) > height(folder));
        upwards.extend(above.map(|import| (folder.as_str(), import.as_str())));
    }

    for (folder, import) in upwards {
        problems.push(format!("{folder} imports {import}, which is above it: move what it needs down"));
    }
    problems
}

/// Returns the source folders of the crates under `sim/`, relative to the workspace.
fn sim_crates() -> Vec<PathBuf> {
    let entries = std::fs::read_dir(workspace().join("sim")).expect("sim is readable");
    let mut found: Vec<PathBuf> = entries
        .map(|entry| Path::new("sim").join(entry.expect("the entry is readable").file_name()).join("src"))
        .filter(|src| workspace().join(src).join("lib.rs").exists())
        .collect();
    found.push("sim/src".into());
    found.sort();
    found
}

/// The product code of one crate.
#[derive(Default)]
struct Crate {
    modules: BTreeSet<String>,
    /// For each name that `lib.rs` imports, the first segment of its path.
    origins: BTreeMap<String, String>,
    /// The modules whose items `lib.rs` imports with `*`.
    globs: Vec<String>,
    uses: Vec<Use>,
}

/// A mention of a name at the root of the crate.
struct Use {
    /// The top-level module that `file` belongs to.
    module: String,
    file: String,
    name: String,
}

/// For each module, the modules that it imports and the files that do so.
type Imports<'a> = BTreeMap<&'a str, BTreeMap<&'a str, BTreeSet<&'a str>>>;

impl Crate {
    fn on_disk(src: &Path) -> Crate {
        Crate::read(&|name| std::fs::read_to_string(workspace().join(src).join(name)).ok())
    }

    /// Reads `lib.rs` and every file that its `mod` declarations lead to.
    fn read(text_of: &dyn Fn(&str) -> Option<String>) -> Crate {
        let mut found = Crate::default();
        let mut pending = vec![Vec::new()];
        while let Some(module) = pending.pop() {
            let path = if module.is_empty() { "lib".to_owned() } else { module.join("/") };
            let (file, text) = [format!("{path}.rs"), format!("{path}/mod.rs")]
                .into_iter()
                .find_map(|file| text_of(&file).map(|text| (file, text)))
                .unwrap_or_else(|| panic!("found neither {path}.rs nor {path}/mod.rs"));
            let tokens = without_tests(&tokenize(&text));
            pending.extend(found.scan(&file, module, &tokens));
        }
        found
    }

    /// Records the imports of one file, and returns the modules that it declares in other files.
    fn scan(&mut self, file: &str, mut module: Vec<String>, tokens: &[&str]) -> Vec<Vec<String>> {
        let mut declared = Vec::new();
        // The index of the closing brace of each open inline module.
        let mut ends = Vec::new();
        let mut at = 0;
        while at < tokens.len() {
            let mut names = Vec::new();
            match tokens[at..] {
                ["mod", name, next @ (";" | "{"), ..] => {
                    module.push(name.to_owned());
                    self.modules.insert(module[0].clone());
                    if next == "{" {
                        ends.push(at + 2 + item_len(&tokens[at + 2..]) - 1);
                    } else {
                        declared.push(module.clone());
                        module.pop();
                    }
                    at += 2;
                }
                ["}", ..] if ends.last() == Some(&at) => {
                    ends.pop();
                    module.pop();
                }
                ["use", ..] if module.is_empty() => {
                    let len = tokens[at..].iter().position(|token| *token == ";").expect("`use` ends");
                    self.scan_root_use(&tokens[at + 1..at + len]);
                    at += len;
                }
                [name, ..] if module.is_empty() => names.push(name),
                ["crate", "::", ..] => names = first_segments(&tokens[at + 2..]),
                ["super", "::", ..] => {
                    let supers = tokens[at..].chunks(2).take_while(|pair| *pair == ["super", "::"]).count();
                    if supers == module.len() {
                        names = first_segments(&tokens[at + 2 * supers..]);
                    }
                    at += 2 * supers - 1;
                }
                _ => {}
            }
            let top = module.first().map_or(ROOT, String::as_str);
            for name in names {
                self.uses.push(Use { module: top.to_owned(), file: file.to_owned(), name: name.to_owned() });
            }
            at += 1;
        }
        declared
    }

    /// Records where the names of a `use` in `lib.rs` come from.
    fn scan_root_use(&mut self, path: &[&str]) {
        let path = if matches!(path[0], "crate" | "self") { &path[2..] } else { path };
        assert_ne!(path[0], "{", "lib.rs needs one `use` for each module");
        for (at, name) in path.iter().enumerate() {
            if matches!(path.get(at + 1), None | Some(&("," | "}"))) {
                self.origins.insert((*name).to_owned(), path[0].to_owned());
            }
        }
        if path.contains(&"*") {
            self.globs.push(path[0].to_owned());
        }
    }

    fn imports(&self) -> Imports<'_> {
        let mut imports = Imports::new();
        for Use { module, file, name } in &self.uses {
            let targets = if name == "*" && module != ROOT {
                self.modules.iter().map(String::as_str).collect()
            } else if self.modules.contains(name) {
                vec![name.as_str()]
            } else if let Some(origin) = self.origins.get(name).filter(|_| name != "*") {
                vec![origin.as_str()]
            } else if self.uses.iter().any(|other| other.module == ROOT && other.name == *name) {
                vec![ROOT]
            } else {
                // The name could come from any of them.
                self.globs.iter().map(String::as_str).collect()
            };
            for target in targets.into_iter().filter(|target| target != module) {
                imports.entry(module).or_default().entry(target).or_default().insert(file);
            }
        }
        imports
    }

    /// Describes a shortest cycle through each module that is in one.
    fn cycles(&self) -> Vec<String> {
        let imports = self.imports();
        let mut reported = BTreeSet::new();
        let mut cycles = Vec::new();
        for module in imports.keys() {
            let Some(cycle) = shortest_cycle(&imports, module).filter(|_| !reported.contains(module)) else {
                continue;
            };
            let mut text = format!("import cycle {}\n", cycle.join(" -> "));
            for pair in cycle.windows(2) {
                let files = Vec::from_iter(imports[pair[0]][pair[1]].iter().copied());
                text += &format!("  {} imports {} in {}\n", pair[0], pair[1], files.join(", "));
            }
            reported.extend(cycle);
            cycles.push(text);
        }
        cycles
    }
}

/// Returns a shortest path from `start` back to itself, with both ends.
fn shortest_cycle<'a>(imports: &Imports<'a>, start: &'a str) -> Option<Vec<&'a str>> {
    let mut seen = BTreeSet::new();
    let mut paths = VecDeque::from([vec![start]]);
    while let Some(path) = paths.pop_front() {
        for &next in imports.get(path[path.len() - 1]).into_iter().flat_map(BTreeMap::keys) {
            let longer = [path.as_slice(), &[next]].concat();
            if next == start {
                return Some(longer);
            }
            if seen.insert(next) {
                paths.push_back(longer);
            }
        }
    }
    None
}

/// Returns the first segment of a path, or of each path in a group such as `{a::b, c::{d, e}}`.
fn first_segments<'a>(tokens: &[&'a str]) -> Vec<&'a str> {
    if tokens[0] != "{" {
        return vec![tokens[0]];
    }
    let mut names = Vec::new();
    let mut depth = 0;
    for pair in tokens[..item_len(tokens)].windows(2) {
        depth += nesting(pair[0]);
        if depth == 1 && matches!(pair[0], "{" | ",") && pair[1] != "}" {
            names.push(pair[1]);
        }
    }
    names
}

/// Returns the tokens outside `#[cfg(test)]`.
fn without_tests<'a>(words: &[&'a str]) -> Vec<&'a str> {
    let mut kept = Vec::new();
    let mut at = 0;
    while at < words.len() {
        if let ["#", "[", "cfg", "(", "test", ..] | ["#", "[", "cfg", "(", "all", "(", "test", ..] =
            words[at..]
        {
            at += item_len(&words[at..]);
        } else {
            kept.push(words[at]);
            at += 1;
        }
    }
    kept
}

/// Returns the number of tokens in the item, block, statement or field at the start of `tokens`.
fn item_len(tokens: &[&str]) -> usize {
    let mut depth = 0;
    // A comma ends a field, but not an item with generic parameters.
    let mut is_item = false;
    for (at, &token) in tokens.iter().enumerate() {
        depth += nesting(token);
        match (depth, token) {
            (-1, _) => return at,
            (0, ";" | "}") => return at + 1,
            (0, ",") if !is_item => return at + 1,
            (0, "fn" | "impl" | "struct" | "enum" | "trait" | "type" | "const" | "static" | "let") => {
                is_item = true
            }
            _ => {}
        }
    }
    tokens.len()
}

fn nesting(token: &str) -> i32 {
    match token {
        "{" | "(" | "[" => 1,
        "}" | ")" | "]" => -1,
        _ => 0,
    }
}

/// Splits source text into words, literals and punctuation. Drops comments.
fn tokenize(text: &str) -> Vec<&str> {
    let mut tokens = Vec::new();
    let mut rest = text;
    while !rest.is_empty() {
        let (token, after) = rest.split_at(token_len(rest));
        if !(token.starts_with("//") || token.starts_with("/*") || token.starts_with(char::is_whitespace)) {
            tokens.push(token);
        }
        rest = after;
    }
    tokens
}

fn token_len(text: &str) -> usize {
    let through =
        |from: usize, end: &str| text[from..].find(end).map_or(text.len(), |at| from + at + end.len());
    let word = text.find(|c: char| !c.is_alphanumeric() && c != '_').unwrap_or(text.len());
    if matches!(&text[..word], "r" | "br" | "cr") {
        let quote = text.len() - text[word..].trim_start_matches('#').len();
        if text[quote..].starts_with('"') {
            return through(quote + 1, &format!("\"{}", &text[word..quote]));
        }
    }
    match text.as_bytes() {
        _ if word > 0 => word,
        [b'/', b'/', ..] => through(2, "\n"),
        [b'/', b'*', ..] => through(2, "*/"),
        [b':', b':', ..] => 2,
        [b'\'', b'\\', ..] => through(3, "'"),
        // Without the second quote it starts a lifetime.
        [b'\'', ..] if text.chars().nth(2) == Some('\'') => through(1, "'"),
        bytes @ [b'"', ..] => {
            let mut at = 1;
            while bytes[at] != b'"' {
                at += if bytes[at] == b'\\' { 2 } else { 1 };
            }
            at + 1
        }
        [b' ' | b'\n', ..] => text.len() - text.trim_start().len(),
        _ => text.chars().next().map_or(0, char::len_utf8),
    }
}
