//! Checks the documentation against the code: paths and names exist, and the contents list every page.
//! `.ci/manual` runs the manual's commands, and `tools/site/build` checks its anchors.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use account::Verdict;
use regex::Regex;

pub fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("the crate is inside the workspace").to_owned()
}

pub fn read(path: impl AsRef<Path>) -> String {
    let path = root().join(path);
    std::fs::read_to_string(&path).unwrap_or_else(|e| panic!("{}: {e}", path.display()))
}

pub fn regex(text: &str) -> Regex {
    Regex::new(text).expect("the regex is valid")
}

/// The documents outside docs/.
const TOP_LEVEL: [&str; 4] = ["README.md", "ARCHITECTURE.md", "CHANGELOG.md", "SECURITY.md"];

/// Returns the files below `dir` that have this extension, relative to the root.
fn files(dir: &str, extension: &str) -> BTreeSet<String> {
    let mut found = BTreeSet::new();
    for entry in std::fs::read_dir(root().join(dir)).expect("the directory is readable") {
        let entry = entry.expect("the directory entry is readable");
        let name = format!("{dir}/{}", entry.file_name().to_string_lossy());
        if entry.path().is_dir() {
            found.extend(files(&name, extension));
        } else if entry.path().extension().is_some_and(|e| e == extension) {
            found.insert(name);
        }
    }
    found
}

fn documents() -> impl Iterator<Item = String> {
    files("docs", "md").into_iter().chain(TOP_LEVEL.map(str::to_owned))
}

fn is_tutorial(page: &str) -> bool {
    page == "docs/index.md" || page.starts_with("docs/guides/")
}

/// Returns the code spans and link targets of each paragraph or bullet, ignoring fenced blocks.
fn mentions(text: &str) -> Vec<Vec<String>> {
    let code = regex(r"`([^`\n]+)`|\]\(([^)\s]+)\)");
    let fences = regex(r"(?ms)^```.*?^```$");
    let prose = fences.replace_all(text, "");
    let blocks = regex(r"\n\s*\n|\n- |\n\d+\. ");
    let of = |block: &str| {
        code.captures_iter(block)
            .filter_map(|c| c.get(1).or(c.get(2)))
            .map(|m| m.as_str().to_owned())
            .collect()
    };
    blocks.split(&prose).map(of).collect()
}

/// Returns the JSON files in a page's examples. The reader writes those, so the repository does not have them.
fn files_in_examples(text: &str) -> BTreeSet<&str> {
    let file = regex(r"[\w./-]+\.json\b");
    let examples = regex(r"(?ms)^```.*?^```$");
    let names = examples.find_iter(text).flat_map(|example| file.find_iter(example.as_str()));
    names.map(|name| name.as_str()).collect()
}

/// Returns all Rust sources of the project, concatenated.
fn sources() -> String {
    ["base/wire/src", "base/codecs/src", "broker-core/src", "client/src", "reports", "sim"]
        .into_iter()
        .flat_map(|part| files(part, "rs"))
        .map(read)
        .collect()
}

#[test]
fn paths_that_the_documents_name_exist() {
    let path = regex(r"^[\w.-]+(/[\w.-]+)+/?$|^[\w-]+\.(md|rs|json|toml)$|^(justfile|LICENSE-\w+)$");
    let not_ours = regex(
        r"^(link|disk|process|dc1|data|security|strimzi\.io|target|OWNER)/|/release/|B/s$|^(run|my-\w+|move|lab|highwater-accepted|\./prepare)\.",
    );
    let (mut checked, mut missing) = (0, Vec::new());
    // Tutorials name the reader's own files.
    for document in documents().filter(|page| !is_tutorial(page)) {
        let text = read(&document);
        let readers_files = files_in_examples(&text);
        for block in mentions(&text) {
            // A bare file name in a bullet is relative to the path at the start of the bullet.
            let mut base_dir = None;
            let paths = block.iter().filter(|m| path.is_match(m) && !not_ours.is_match(m));
            for mention in paths.filter(|m| !readers_files.contains(m.as_str())) {
                // Links are relative to their page, and paths in backticks to the root.
                let page = root().join(&document);
                let linked = page.parent().expect("the path has a parent").join(mention);
                let here = if linked.exists() { linked } else { root().join(mention) };
                if !here.exists() && !base_dir.as_ref().is_some_and(|p: &PathBuf| p.join(mention).exists()) {
                    missing.push(format!("{document}: {mention}"));
                }
                if mention.contains('/') && here.exists() && base_dir.is_none() {
                    let dir = if here.is_dir() {
                        here
                    } else {
                        here.parent().expect("the path has a parent").to_owned()
                    };
                    base_dir = Some(dir);
                }
                checked += 1;
            }
        }
    }
    assert!(missing.is_empty(), "the docs mention paths that do not exist: {missing:#?}");
    assert!(checked > 100, "only {checked} paths were found in the documents");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn names_that_the_documents_use_exist() {
    let sources = sources();
    let words: BTreeSet<&str> = regex(r"\w+").find_iter(&sources).map(|m| m.as_str()).collect();
    let name = regex(r"^([A-Z][a-z0-9]+([A-Z][A-Za-z0-9]*)?|\w+(::\w+)+)$");
    let mut checked = 0;
    for block in mentions(&read("ARCHITECTURE.md")) {
        for mention in block.iter().filter(|m| name.is_match(m)) {
            for word in mention.split("::") {
                assert!(
                    words.contains(word),
                    "ARCHITECTURE.md mentions {mention}, but nothing is named {word}"
                );
            }
            checked += 1;
        }
    }
    assert!(checked > 20, "only {checked} names were found");
}

/// Returns the folder of each crate that another one can depend on, except those of tests.
fn crate_folders() -> Vec<String> {
    let workspace = read("Cargo.toml");
    let folders = workspace.lines().filter_map(|line| line.split_once(" = { path = \"")?.1.split_once('"'));
    folders.map(|(folder, _)| folder.to_owned()).filter(|folder| !folder.starts_with("tests/")).collect()
}

/// Returns the modules that the code map names in the row of a crate.
fn modules_in_code_map(folder: &str) -> BTreeSet<String> {
    let map = read("ARCHITECTURE.md");
    let start = format!("| `{folder}` | ");
    let row = map.lines().find_map(|line| line.strip_prefix(&start));
    let row = row.unwrap_or_else(|| panic!("the code map omits {folder}"));

    let module = regex(r"^[a-z_]+$");
    mentions(row).concat().into_iter().filter(|name| module.is_match(name)).collect()
}

#[test]
fn the_code_map_has_every_crate_and_only_modules_that_exist() {
    let folders = crate_folders();
    assert!(folders.len() > 20, "only {} crates were found", folders.len());

    for folder in folders {
        for module in modules_in_code_map(&folder) {
            let path = root().join(&folder).join("src").join(&module);
            let exists = path.is_dir() || path.with_extension("rs").is_file();
            assert!(exists, "the code map names {module}, but {folder} has no such module");
        }
    }
}

#[test]
fn the_code_map_has_every_folder_of_the_central_crates() {
    for folder in ["base/wire", "broker-core", "client", "sim"] {
        let named = modules_in_code_map(folder);
        for entry in std::fs::read_dir(root().join(folder).join("src")).expect("the directory is readable") {
            let entry = entry.expect("the directory entry is readable");
            let module = entry.file_name().to_string_lossy().into_owned();
            let is_missing = entry.path().is_dir() && !named.contains(&module);
            assert!(!is_missing, "the code map omits {folder}/src/{module}");
        }
    }
}

#[test]
fn the_contents_list_every_page_once() {
    let contents = "docs/SUMMARY.md";
    let mut listed: Vec<String> =
        mentions(&read(contents)).concat().iter().map(|page| format!("docs/{page}")).collect();
    listed.sort();

    let pages: Vec<String> = files("docs", "md").into_iter().filter(|page| page != contents).collect();
    assert_eq!(listed, pages, "{contents} (left) differs from the files (right)");
}

#[test]
fn the_format_reference_is_up_to_date() {
    assert!(
        read("docs/reference/format.md") == scenario::reference::markdown(),
        "the tables of the scenario format have changed: run tools/generate"
    );
}

#[test]
fn all_commands_are_documented() {
    let named: BTreeSet<String> = mentions(&read("docs/kafka.md"))
        .into_iter()
        .flatten()
        .filter(|m| (m.starts_with("kafka-") || m.starts_with("connect-")) && !m.contains(['*', ' ', '.']))
        .collect();
    assert_eq!(named, client::command::names().map(str::to_owned).collect());
}

#[test]
fn documented_exit_codes_match_the_verdicts() {
    let page = read("docs/output.md");
    for verdict in [
        Verdict::Pass,
        Verdict::Expectation,
        Verdict::Violation,
        Verdict::Liveness,
        Verdict::Nondeterministic,
        Verdict::Crash,
        Verdict::Undecided,
    ] {
        assert!(page.contains(&format!("\n| {} | ", verdict.exit_code())), "{verdict:?}");
    }
    for code in [highwater::cli::USAGE, highwater::cli::INTERRUPTED] {
        assert!(page.contains(&format!("\n| {code} | ")), "{code}");
    }
}
