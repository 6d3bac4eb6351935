//! The overview that `--html DIR` writes. That of `highwater test` is checked in `test_command`.

use std::process::{Command, Output};

use serde_json::json;
use tempfile::TempDir;

/// The name is markup, where the system allows that.
const FILE: &str = if cfg!(windows) { "b.json" } else { "<b>.json" };

/// Creates a scenario that passes.
fn project() -> TempDir {
    let scenario = json!({
        "title": "t",
        "cluster": { "brokers": 2 },
        "topics": [{ "name": "a", "assignment": [[1]] }, { "name": "b", "assignment": [[2]] }],
        "steps": [{ "kill": "broker-2" }, { "expect": { "partition": "a-0", "leader": 1 } }],
    });
    let dir = TempDir::new().unwrap();
    std::fs::write(dir.path().join(FILE), scenario.to_string()).unwrap();
    dir
}

fn highwater(dir: &TempDir, line: &str) -> Output {
    Command::new(env!("CARGO_BIN_EXE_highwater")).args(line.split(' ')).current_dir(dir).output().unwrap()
}

fn read(dir: &TempDir, name: &str) -> String {
    std::fs::read_to_string(dir.path().join("out").join(name)).unwrap()
}

/// Returns the number of pages that each finding links to, after checking that they exist.
fn linked_pages(dir: &TempDir) -> Vec<usize> {
    let count = |finding: &str| {
        let links = finding.split("href=\"").skip(1).map(|rest| rest.split_once('"').unwrap().0);
        let pages = links.filter(|link| !link.starts_with('#'));
        pages.inspect(|link| assert!(read(dir, link).contains("x-highwater-film"))).count()
    };
    read(dir, "index.html").split("<article").skip(1).map(count).collect()
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn each_kind_of_failure_gets_a_page_also_from_merged_shards() {
    let dir = project();
    let sweep = format!(
        r#"sweep {FILE} --seeds 1..4 --matrix /steps/1/expect/leader=2,"none",1 --set /finally={{"violations":["duplicate"]}}"#
    );
    let output = highwater(&dir, &format!("{sweep} --html out --html-runs 2 --jsonl runs"));
    assert_eq!(output.status.code(), Some(3), "{output:?}");
    let page = read(&dir, "index.html");
    for part in [
        "FAIL</span> 12 of 12",
        "<li>8 runs: ",
        "<li>4 runs: ",
        ">kill</th>",
        #[cfg(unix)]
        "&lt;b&gt;.json",
    ] {
        assert!(page.contains(part), "{part} is not in\n{page}");
    }
    assert!(!page.contains("<b>"), "{page}");
    assert_eq!(linked_pages(&dir), [1, 1]);

    std::fs::remove_dir_all(dir.path().join("out")).unwrap();
    highwater(&dir, &format!("{sweep} --html out --html-runs 2 --merge runs"));
    assert_eq!(read(&dir, "index.html"), page);
}

#[test]
fn only_an_earlier_overview_is_replaced() {
    let dir = project();
    for last in [2, 3] {
        assert!(highwater(&dir, &format!("sweep {FILE} --seeds 1..{last} --html out")).status.success());
        assert!(read(&dir, "index.html").contains(&format!("PASS</span> {last} runs")));
    }
    std::fs::write(dir.path().join("out/index.html"), "mine").unwrap();
    let output = highwater(&dir, &format!("sweep {FILE} --seeds 1..1 --html out"));
    assert!(output.status.success(), "{output:?}");
    assert!(String::from_utf8_lossy(&output.stdout).contains("out/index-2.html"), "{output:?}");
    assert_eq!(read(&dir, "index.html"), "mine");
    assert!(read(&dir, "index-2.html").contains("PASS</span> 1 run"));
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn an_audit_groups_topics_by_cause_and_names_skipped_faults() {
    let dir = project();
    std::fs::rename(dir.path().join(FILE), dir.path().join("shop.json")).unwrap();
    let output = highwater(&dir, "audit shop.json --max-outage 2s --skip wipe-controller-101 --html out -q");
    assert!(output.stdout.starts_with(b"Not tried (--skip): wipe-controller-101\nFAIL"), "{output:?}");
    let page = read(&dir, "index.html");
    for part in ["Also, topic ", "Not tried (--skip)", ">the quorum</th>", ">nothing lost</th>"] {
        assert!(page.contains(part), "{part} is not in\n{page}");
    }
    assert!(linked_pages(&dir)[0] > 0);
}
