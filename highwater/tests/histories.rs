//! Tests of client histories in EDN: planted anomalies are reported by name, correct runs report nothing, and
//! invalid input is rejected with its location.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use jepsen::{History, Options, SubVia, check};
use sim::runner::{Setup, run};

fn data() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/histories")
}

fn highwater(args: &[&str]) -> Output {
    let command = Command::new(env!("CARGO_BIN_EXE_highwater")).args(args).env("NO_COLOR", "1").output();
    command.expect("the binary starts")
}

/// Returns the anomalies found in a history: disallowed, then allowed.
fn found(text: &str, options: &Options) -> (BTreeSet<&'static str>, BTreeSet<&'static str>) {
    let history =
        History::parse(text).unwrap_or_else(|problem| panic!("{}", problem.render("history", text, false)));
    let verdict = check(&history, options);
    assert_eq!(verdict.unknown, []);
    let names =
        |allowed| verdict.found.iter().filter(|f| f.allowed.is_some() == allowed).map(|f| f.name).collect();
    (names(false), names(true))
}

/// Each file lists its expected anomalies in a comment.
#[test]
fn planted_anomalies_are_found_by_name() {
    let mut planted = 0;
    for file in std::fs::read_dir(data()).unwrap() {
        let path = file.unwrap().path();
        let text = std::fs::read_to_string(&path).unwrap();
        let reported = |word: &str| {
            let line = text.lines().find_map(|line| line.strip_prefix(word));
            line.into_iter().flat_map(str::split_whitespace).collect::<BTreeSet<&str>>()
        };
        let (bad, allowed) = (reported("; finds: "), reported("; allows: "));
        planted += usize::from(!bad.is_empty());
        assert_eq!(found(&text, &Options::default()), (bad, allowed), "{}", path.display());
    }
    assert!(planted >= 14, "{planted}");
}

#[test]
fn options_decide_what_is_allowed() {
    let text = |name: &str| std::fs::read_to_string(data().join(name)).unwrap();
    let bad = |name: &str, options: &Options| {
        found(&text(name), options).0.into_iter().collect::<Vec<_>>().join(" ")
    };
    let subscribe = Options { sub_via: Some(SubVia::Subscribe), ..Options::default() };
    let assign = Options { sub_via: Some(SubVia::Assign), ..Options::default() };
    assert_eq!(bad("poll-skip.edn", &subscribe), "");
    assert_eq!(bad("subscribed-consumers-go-back.edn", &assign), "nonmonotonic-poll");
    let writes = |ww_deps| Options { ww_deps: Some(ww_deps), ..Options::default() };
    assert_eq!(bad("G1c.edn", &writes(false)), "G1c");
    assert_eq!(bad("G1c.edn", &writes(true)), "");
    assert_eq!(found(&text("G0-is-allowed.edn"), &writes(false)).1.len(), 0);
    let strict = Options { strict: true, ..Options::default() };
    assert_eq!(bad("G0-is-allowed.edn", &strict), "G0");
    let allow = Options { allow: ["G1a".to_owned()].into(), ..Options::default() };
    assert_eq!(bad("G1a.edn", &allow), "");
}

/// Runs whose guarantees hold produce a history without anomalies.
#[test]
#[ignore = "slow: cargo slow-tests"]
fn histories_of_correct_runs_have_no_anomalies() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    for (file, variant, seed) in [
        ("labs/kill-broker-1", None, 7),
        ("labs/consumer-group-of-two", None, 3),
        ("kills/transactions", Some("copier"), 2),
        ("kills/consumer-group", None, 5),
    ] {
        let sheet = scenario::load(&root.join(format!("scenarios/{file}.json"))).unwrap();
        let scenario = sheet.variant(variant).unwrap();
        let options = Setup::of_seed(seed).with_history();
        let outcome = run(&scenario, &options).unwrap();
        let text = outcome.edn.expect("a history was requested");
        assert_eq!(outcome.report.verdict, account::Verdict::Pass, "{file}");
        let (bad, _) = found(&text, &Options::default());
        assert_eq!(bad, BTreeSet::new(), "{file}, seed {seed}");
        assert_ends_with_a_full_read(&text);
    }
}

/// Each violation of a run that a history can express is also found in that run's history.
#[test]
#[ignore = "slow: cargo slow-tests"]
fn histories_show_the_violations_of_their_runs() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scenarios");
    let mut compared = 0;
    for (file, seed) in [
        ("labs/acks-1-loses", 7),
        ("labs/unclean-election", 7),
        ("anomalies/A01", 7),
        ("anomalies/A04-repaired", 11),
        ("anomalies/A05", 7),
        ("anomalies/A09", 7),
        ("anomalies/A22", 7),
        ("chaos/chaos-small", 7),
    ] {
        let scenario = scenario::load(&root.join(format!("{file}.json"))).unwrap().variant(None).unwrap();
        let options = Setup::of_seed(seed).with_history();
        let outcome = run(&scenario, &options).unwrap();
        let (bad, allowed) = found(&outcome.edn.expect("a history was requested"), &Options::default());
        let shown: BTreeSet<&str> = bad.union(&allowed).copied().collect();
        for violation in &outcome.report.violations {
            let Some(names) = shown_as(&violation.name) else { continue };
            assert!(names.iter().any(|name| shown.contains(name)), "{file}: {names:?} is not in {shown:?}");
            compared += 1;
        }
    }
    assert!(compared >= 12, "{compared}");
}

/// Returns the anomalies as which a run's violation can appear in its history, or `None` if it cannot. A lost
/// write was either never polled, is missing before later polled records, or was polled before its offset was
/// reused.
fn shown_as(name: &str) -> Option<&'static [&'static str]> {
    Some(match name {
        "lost-write" => &["lost-write", "unseen", "inconsistent-offsets"],
        "inconsistent-offsets" => &["inconsistent-offsets"],
        // Pipelined sends belong to several processes in the history, so their order is undefined.
        "nonmonotonic-send" => &["nonmonotonic-send", "inconsistent-offsets"],
        "nonmonotonic-poll" => &["nonmonotonic-poll"],
        "poll-skip" => &["poll-skip"],
        "duplicate" => &["duplicate"],
        "unseen" => &["unseen"],
        "G1a" => &["G1a"],
        _ => return None,
    })
}

/// Jepsen's checker requires a fresh process that reads all keys and then polls once more.
fn assert_ends_with_a_full_read(text: &str) {
    let last = text.lines().last().unwrap();
    assert!(last.contains(":type :ok, :f :poll, :value [[:poll {}]]"), "{last}");
    let process = last.split(", ").find(|part| part.starts_with(":process")).unwrap();
    let assign = text.lines().find(|line| line.contains(&format!("{process}, "))).unwrap();
    assert!(assign.contains(":f :assign") && assign.contains(":seek-to-beginning? true"), "{assign}");
    assert!(text.contains(":type :info, :f :crash"));
}

#[test]
fn check_reports_anomalies_and_exits_with_3() {
    let path = data().join("lost-write.edn");
    let output = highwater(&["check", path.to_str().unwrap()]);
    let page = String::from_utf8(output.stdout).unwrap();
    assert_eq!(output.status.code(), Some(3), "{page}");
    for message in [
        "lost-write.edn: 6 operations of 2 processes",
        "lost-write (1): a value that was acknowledged is missing",
        "    line 7: {:index 3, :time 30,",
        "Not allowed: lost-write, poll-skip, unseen",
    ] {
        assert!(page.contains(message), "{message} is not in\n{page}");
    }
    let output = highwater(&["check", path.to_str().unwrap(), "--json"]);
    let document: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(document["valid"], false);
    assert_eq!(document["found"][0]["name"], "lost-write");
    assert_eq!(document["found"][0]["cases"][0]["operations"][0]["line"], 7);
    let clean = data().join("clean-with-transactions.edn");
    let output = highwater(&["check", clean.to_str().unwrap()]);
    assert_eq!(output.status.code(), Some(0));
}

/// Each case is an input, the location of the error, and its message.
#[test]
fn invalid_histories_are_rejected_with_a_location() {
    // The location is given as the text found there; "" is the end of the input.
    for (text, points_to, message) in [
        ("{:process 0, :type :invoke, :f :poll, :value [[:poll]]", "", "the text ends here, expected }"),
        (
            "\n{:process 0 :type :okay :f :poll :value [[:poll]]}",
            ":okay",
            "found :okay, expected :invoke, :ok, :fail or :info",
        ),
        (
            "{:process 0 :type :invoke :f :read :value nil}",
            ":read",
            "found :read, expected :send, :poll, :txn",
        ),
        (
            "{:process 0 :type :ok :f :poll :value [[:poll {}]]}",
            "{:process",
            ":poll of process 0 ends here, but it never began",
        ),
        ("{:process 0 :type :invoke :f :send :value [[:send 0]]}", "[:send", "found a :send of 1 parts"),
        ("{:process 0 :type :invoke :f :send :value [[:send :x 1]]}", ":x", "found :x, expected a key"),
        (
            "{:process 0 :type :invoke :f :send :value [[:send 0 99999999999999999999]]}",
            "9999",
            "found the number 99999999999999999999, expected [offset value]",
        ),
        (
            "{:process 0 :type :invoke :f :send :value [[:send 0 [-1 1]]]}",
            "-1",
            "expected an offset that is not negative",
        ),
        ("{:process 0 :type :invoke :f :send :value [[:poll]]}", ":poll]", "found :poll in :send"),
        ("{:process 0 :type :invoke :f :poll}", "{:process", ":invoke of :poll has no :value"),
        (
            "{:index 1 :process 0 :type :invoke :f :poll :value [[:poll]]}",
            "1 :process",
            "found the :index 1, expected 0",
        ),
        ("{:process 0 :process 1}", ":process 1", ":process appears twice"),
        ("[] {}", "{}", "found a map after the history's vector"),
        (
            "{:process 0 :type :invoke :f :poll :value [[:poll]]}\n{:process 0 :type :invoke :f :poll :value [[:poll ]]}",
            "{:process 0 :type :invoke :f :poll :value [[:poll ]]}",
            "process 0 begins :poll while :poll of line 1 is open",
        ),
        (
            "{:process 0 :type :invoke :f :send :value [[:send 0 1]]}\n{:process 1 :type :invoke :f :send :value [[:send 0 1]]}",
            "{:process 1",
            "the value 1 was already sent to key 0 on line 1",
        ),
    ] {
        let problem = History::parse(text).expect_err(text);
        let page = problem.render("history.edn", text, false);
        assert!(page.contains(message), "{message} is not in\n{page}");
        let at = if points_to.is_empty() { text.len() } else { text.find(points_to).unwrap() };
        assert_eq!(problem.span.start, at, "{page}");
        let (line, column) =
            (text[..at].lines().count().max(1), at - text[..at].rfind('\n').map_or(0, |n| n + 1) + 1);
        let line = line + usize::from(text[..at].ends_with('\n'));
        assert!(page.contains(&format!("history.edn:{line}:{column}")), "{line}:{column} is not in\n{page}");
    }
    let path = std::env::temp_dir().join("highwater-no-history.edn");
    std::fs::write(&path, "{:process 0, :type :invok, :f :poll, :value [[:poll]]}\n").unwrap();
    let output = highwater(&["check", path.to_str().unwrap()]);
    let page = String::from_utf8(output.stderr).unwrap();
    assert_eq!(output.status.code(), Some(2), "{page}");
    assert!(page.contains("did you mean :invoke?"), "{page}");
    let poll = "{:process 0, :type :invoke, :f :poll, :value [[:poll]]}\n";
    let polled = "{:process 0, :type :ok, :f :poll, :value [[:poll {0 [[0 1]]}]]}\n";
    let nothing = "{:process 0, :type :ok, :f :poll, :value [[:poll {}]]}\n";
    std::fs::write(&path, [poll, polled, poll, nothing].concat()).unwrap();
    let output = highwater(&["check", path.to_str().unwrap()]);
    let page = String::from_utf8(output.stderr).unwrap();
    assert_eq!(output.status.code(), Some(2), "{page}");
    assert!(page.contains(":2: the value 1 of key 0 is polled here, but no operation sends it"), "{page}");
}

/// No input may take long to check, whatever it contains.
#[test]
#[ignore = "slow: cargo slow-tests"]
fn hostile_histories_are_checked_or_rejected_quickly() {
    let mut many = String::new();
    // Huge offsets, keys and values, and as many processes as operations, all open at once, twice.
    for round in 0..2i64 {
        for process in 0..3_000i64 {
            let process = process + round * 3_000;
            let value = i64::MAX - process;
            many.push_str(&format!(
                "{{:process {process} :type :invoke :f :send :value [[:send {} {value}]]}}\n",
                i64::MIN
            ));
        }
        for process in 0..3_000i64 {
            let process = process + round * 3_000;
            let (offset, value) = (i64::MAX - process, i64::MAX - process);
            many.push_str(&format!(
                "{{:process {process} :type :ok :f :send :value [[:send {} [{offset} {value}]]]}}\n",
                i64::MIN
            ));
        }
    }
    let (bad, allowed) = found(&many, &Options::default());
    assert_eq!(bad.into_iter().collect::<Vec<_>>(), ["unseen"]);
    assert!(allowed.contains("G0-realtime"), "later sends have lower offsets than earlier ones: {allowed:?}");
    for text in ["[".repeat(1_000_000), "{:a ".repeat(100_000), "#_".repeat(500_000), "\"".to_owned()] {
        assert!(History::parse(&text).is_err());
    }
}

/// Random histories with logs that are correct or wrong in many ways. Each file records the verdict of
/// Jepsen's own checker, without and with `:ww-deps`, omitting its hints that a cycle exists somewhere.
#[test]
fn verdicts_match_jepsen() {
    let mut judged = 0;
    for file in std::fs::read_dir(data().parent().unwrap().join("judged")).unwrap() {
        let path = file.unwrap().path();
        let text = std::fs::read_to_string(&path).unwrap();
        for (word, ww_deps) in [("; without:", false), ("; with:", true)] {
            let reported = text.lines().find_map(|line| line.strip_prefix(word)).unwrap();
            let reported: BTreeSet<&str> = reported.split_whitespace().collect();
            let options = Options { ww_deps: Some(ww_deps), strict: true, ..Options::default() };
            assert_eq!(found(&text, &options).0, reported, "{}, {word}", path.display());
        }
        judged += 1;
    }
    assert!(judged >= 20, "{judged}");
}
