//! End-to-end tests of `highwater matrix`.

use std::process::{Command, Output};

fn highwater(args: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_highwater")).args(args).output().expect("the binary runs")
}

/// Without replication a power loss destroys messages, and the reported seed reproduces the loss.
#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_cell_of_the_matrix_names_a_seed_that_shows_the_loss() {
    let args =
        ["matrix", "--seeds", "10..10", "--acks", "all", "--replicas", "1", "--flush", "no,yes", "--json"];
    let output = highwater(&args);
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let document: serde_json::Value =
        serde_json::from_slice(&output.stdout).expect("stdout is one JSON document");
    let [risky, safe] = document["cells"].as_array().expect("`cells` is an array").as_slice() else {
        panic!("{document}")
    };
    assert_eq!((safe["flush"].as_bool(), safe["lost"].as_u64()), (Some(true), Some(0)), "{document}");
    assert!(risky["lost"].as_u64() > Some(0), "{document}");

    let line = risky["reproduce"].as_str().expect("the cell has a command that reproduces it");
    let words: Vec<String> = line.split_whitespace().skip(1).map(|word| word.replace('\'', "")).collect();
    let words: Vec<&str> = words.iter().map(String::as_str).chain(["--json"]).collect();
    let run: serde_json::Value =
        serde_json::from_slice(&highwater(&words).stdout).expect("stdout is one JSON document");
    assert!(run["clients"]["shop"]["lost"].as_u64() > Some(0), "{line}");
}
