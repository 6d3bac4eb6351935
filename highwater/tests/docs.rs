//! Checks the documentation against the code: paths and names exist, all labs are listed, the example runs,
//! the excerpt matches the real output, and README.md links to every page.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use regex::Regex;
use reports::Verdict;
use sim::runner::{self, RunOptions};

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("the crate is inside the workspace").to_owned()
}

fn read(path: impl AsRef<Path>) -> String {
    let path = root().join(path);
    std::fs::read_to_string(&path).unwrap_or_else(|e| panic!("{}: {e}", path.display()))
}

fn regex(text: &str) -> Regex {
    Regex::new(text).expect("the regex is valid")
}

/// Returns all user documentation pages, README.md first.
fn pages() -> Vec<String> {
    let docs = std::fs::read_dir(root().join("docs")).expect("the docs directory is readable");
    let names =
        docs.map(|e| e.expect("the directory entry is readable").file_name().to_string_lossy().into_owned());
    let mut pages: Vec<String> =
        names.filter(|name| name.ends_with(".md")).map(|name| format!("docs/{name}")).collect();
    pages.push("docs/course/README.md".to_owned());
    // The course is a directory with its own index page.
    pages.iter_mut().filter(|page| *page == "docs/course").for_each(|page| page.push_str("/README.md"));
    pages.sort();
    pages.insert(0, "README.md".to_owned());
    pages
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

/// Returns all Rust sources of the project, concatenated.
fn sources() -> String {
    fn collect(dir: &Path, all: &mut String) {
        let mut entries: Vec<PathBuf> = std::fs::read_dir(dir)
            .expect("the directory is readable")
            .map(|e| e.expect("the directory entry is readable").path())
            .collect();
        entries.sort();
        for path in entries {
            if path.is_dir() {
                collect(&path, all);
            } else if path.extension().is_some_and(|e| e == "rs") {
                all.push_str(&std::fs::read_to_string(&path).expect("the source file is readable"));
            }
        }
    }
    let mut all = String::new();
    for part in
        ["crates/wire/src", "crates/codecs/src", "broker-core/src", "crates/client/src", "reports/src", "sim"]
    {
        collect(&root().join(part), &mut all);
    }
    all
}

#[test]
fn paths_that_the_documents_name_exist() {
    let path = regex(r"^[\w.-]+(/[\w.-]+)+/?$|^[\w-]+\.(md|rs|json|toml)$|^(justfile|LICENSE-\w+)$");
    let not_ours =
        regex(r"^(link|disk|process|dc1|strimzi\.io)/|/release/|B/s$|^(run|my-own|move|lab|\./prepare)\.");
    let (mut checked, mut missing) = (0, Vec::new());
    let others = ["ARCHITECTURE.md", "CHANGELOG.md"].map(str::to_owned);
    for document in pages().into_iter().chain(others) {
        for block in mentions(&read(&document)) {
            // A bare file name in a bullet is relative to the path at the start of the bullet.
            let mut base_dir = None;
            for mention in block.iter().filter(|m| path.is_match(m) && !not_ours.is_match(m)) {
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

/// Every module with files of its own is in the code map.
#[test]
fn the_code_map_is_complete() {
    let map = read("ARCHITECTURE.md");
    for part in ["crates/wire/src", "broker-core/src", "crates/client/src", "sim/src"] {
        for entry in std::fs::read_dir(root().join(part)).expect("the directory is readable") {
            let path = entry.expect("the directory entry is readable").path();
            let name =
                format!("{part}/{}", path.file_name().expect("the path has a file name").to_string_lossy());
            let known = map.contains(&format!("`{name}`")) || map.contains(&format!("`{name}/"));
            assert!(known || !path.is_dir(), "the code map omits {name}");
        }
    }
}

#[test]
fn readme_is_short_and_leads_to_every_page() {
    let readme = read("README.md");
    let words = readme.split_whitespace().count();
    assert!(words <= 700, "README.md has {words} words: move reference material to docs/");
    for page in &pages()[1..] {
        assert!(readme.contains(&format!("]({page})")), "README.md does not link to {page}");
    }
}

#[test]
fn the_format_reference_is_up_to_date() {
    assert!(
        read("docs/format.md") == scenario::reference::markdown(),
        "the tables of the scenario format have changed: highwater schema --markdown > docs/format.md"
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
    ] {
        assert!(page.contains(&format!("\n| {} | ", verdict.exit_code())), "{verdict:?}");
    }
    for code in [highwater::cli::USAGE, highwater::cli::INTERRUPTED] {
        assert!(page.contains(&format!("\n| {code} | ")), "{code}");
    }
}

/// Returns the fenced block in `language` that contains `with`.
fn block(document: &str, language: &str, with: &str) -> String {
    let fence = regex(&format!(r"(?ms)^```{language}\n(.*?)^```$"));
    let text = read(document);
    let found = fence.captures_iter(&text).map(|c| c[1].to_owned()).find(|b| b.contains(with));
    found.unwrap_or_else(|| panic!("{document} has no block with {with}"))
}

fn run(path: &str, text: &str, seed: u64) -> reports::RunReport {
    let file = scenario::parse(Path::new(path), text.to_owned()).unwrap_or_else(|e| panic!("{e}"));
    let scenario = file.variant(None).expect("the base variant is valid");
    let reproduce = format!("highwater run {path} --seed {seed}");
    let options = RunOptions { reproduce, ..RunOptions::of_seed(seed) };
    runner::run(&scenario, &options).expect("the scenario runs").report
}

#[test]
fn the_example_runs_and_its_mistake_is_diagnosed() {
    let example = block("docs/scenarios.md", "json", "A broker that freezes");
    assert_eq!(run("my-own.json", &example, 1).verdict, Verdict::Pass);
    let broken = example.replace("\"isr_size\": 2", "\"isr_sise\": 2");
    let refused = scenario::parse(Path::new("my-own.json"), broken).expect_err("an unknown key is rejected");
    let printed = block("docs/scenarios.md", "text", "isr_sise");
    assert_eq!(refused.to_string().trim_end(), printed.trim_end());
}

/// Each line of the excerpt must appear in the output, in order. Numbers of more than one digit may differ.
#[test]
fn the_excerpt_matches_the_output() {
    // The speedup over real time may have a single digit on a busy machine.
    let number = regex(r"[0-9a-f]{12,}|[0-9]+x\b|[0-9][0-9.]+");
    let space = regex(r"\s+");
    let plain = |line: &str| number.replace_all(&space.replace_all(line.trim(), " "), "#").into_owned();
    let path = "scenarios/labs/kill-broker-1.json";
    let page = reports::terminal::render(&run(path, &read(path), 7));
    let page = anstream::adapter::strip_str(&page).to_string();
    let mut lines = page.lines().map(plain);
    let excerpt = block("README.md", "text", "what happened");
    assert!(
        page.lines().chain(excerpt.lines()).all(|l| l.chars().count() <= 80),
        "every line fits in 80 columns"
    );
    for line in excerpt.lines().filter(|l| !l.trim().is_empty() && *l != "…") {
        assert!(
            lines.any(|l| l == plain(line)),
            "README.md shows a line that the run does not print:\n{line}"
        );
    }
}
