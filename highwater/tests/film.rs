//! End-to-end tests of `highwater run --film` and the other recordings.

use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use serde_json::Value;
use wire::{Codecs, Compression};

const LAB: &str =
    r#"{ "title": "</script> & \u2028", "cluster": { "brokers": 1 }, "steps": [{ "wait": "1s" }] }"#;

fn folder(name: &str) -> PathBuf {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join(name);
    let _ = std::fs::remove_dir_all(&folder);
    std::fs::create_dir_all(&folder).unwrap();
    std::fs::write(folder.join("lab.json"), LAB).unwrap();
    folder
}

fn highwater(folder: &Path, args: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_highwater")).args(args).current_dir(folder).output().unwrap()
}

#[test]
fn a_film_is_written_plain_or_compressed() {
    let folder = folder("film");
    for name in ["a.json", "a.json.gz"] {
        let done = highwater(&folder, &["run", "lab.json", "--seed", "7", "--json", "--film", name]);
        assert_eq!(done.status.code(), Some(0), "{}", String::from_utf8_lossy(&done.stderr));
    }
    let plain = std::fs::read(folder.join("a.json")).unwrap();
    let packed = std::fs::read(folder.join("a.json.gz")).unwrap();
    assert!(packed.len() * 2 < plain.len());
    let unpacked = codecs::StdCodecs.decompress(Compression::Gzip, &packed, 1 << 30).unwrap();
    assert!(unpacked == plain, "both hold the same film");
    let film: Value = serde_json::from_slice(&plain).unwrap();
    assert_eq!((&film["film"], &film["complete"]), (&1.into(), &true.into()));
    assert_eq!(film["scenario"]["text"], LAB);
    assert_eq!(film["scenario"]["title"], "</script> & \u{2028}");
}

#[test]
fn a_film_never_overwrites_an_input() {
    let folder = folder("film-refused");
    std::fs::hard_link(folder.join("lab.json"), folder.join("linked.json")).unwrap();
    for (film, message) in [
        ("lab.json", "would be overwritten"),
        ("linked.json", "would be overwritten"),
        ("none/a.json", "its directory does not exist"),
    ] {
        let done = highwater(&folder, &["run", "lab.json", "--film", film]);
        let messages = String::from_utf8_lossy(&done.stderr).into_owned();
        assert!(done.status.code() == Some(2) && messages.contains(message), "{messages}");
    }
    assert_eq!(std::fs::read_to_string(folder.join("lab.json")).unwrap(), LAB);
}

/// The segments of each connection reassemble to the frames that were sent, and each frame has a comment.
#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_capture_has_every_request_with_a_decoded_comment() {
    let folder = folder("pcap");
    let done = highwater(&folder, &["run", "kill-broker-1", "--seed", "7", "--json", "--pcap", "a.pcapng"]);
    assert_eq!(done.status.code(), Some(0), "{}", String::from_utf8_lossy(&done.stderr));
    let file = std::fs::read(folder.join("a.pcapng")).unwrap();
    let little = |bytes: &[u8]| bytes.iter().rev().fold(0, |value, &byte| value << 8 | usize::from(byte));
    let big = |bytes: &[u8]| bytes.iter().fold(0, |value, &byte| value << 8 | usize::from(byte));
    let mut streams = std::collections::BTreeMap::<(usize, usize), Vec<u8>>::new();
    let mut comments = String::new();
    let mut rest = &file[..];
    while !rest.is_empty() {
        let block = rest.split_off(..little(&rest[4..8])).expect("the last block is complete");
        assert!(block.len() % 4 == 0 && block.ends_with(&block[4..8]), "a block ends with its length");
        let is_packet = little(&block[..4]) == 6;
        if !is_packet {
            continue;
        }
        let packet = &block[28..][..little(&block[20..24])];
        let (ip, tcp) = (&packet[14..], &packet[34..]);
        assert_eq!((big(&packet[12..14]), big(&ip[2..4]), ip[9]), (0x0800, ip.len(), 6), "TCP in IPv4");
        let stream = streams.entry((big(&tcp[..2]), big(&tcp[2..4]))).or_default();
        assert_eq!(big(&tcp[4..8]), stream.len() + 1, "no byte is missing");
        stream.extend_from_slice(&tcp[20..]);
        if let [1, 0, low, high, comment @ ..] =
            &block[28 + packet.len().next_multiple_of(4)..block.len() - 4]
        {
            comments.push_str(std::str::from_utf8(&comment[..little(&[*low, *high])]).unwrap());
            comments.push('\n');
        }
    }
    for (_, mut stream) in streams.iter().map(|(ports, stream)| (ports, &stream[..])) {
        while let Some((size, rest)) = stream.split_first_chunk::<4>() {
            stream = rest
                .get(u32::from_be_bytes(*size) as usize..)
                .expect("the stream contains only complete frames");
        }
    }
    for messages in
        ["Produce request, version 13, from shop: {", "Fetch response, version", "AlterPartition request"]
    {
        assert!(comments.contains(messages), "{messages}");
    }
    assert!(!comments.contains("not a Kafka protocol request"));
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_picture_shows_the_requested_partition_and_time() {
    let folder = folder("svg");
    let draw = |more: &[&str]| {
        highwater(&folder, &[&["run", "min-isr", "--seed", "7", "--json", "--svg", "a.svg"], more].concat())
    };
    assert_eq!(draw(&[]).status.code(), Some(0));
    let picture = std::fs::read_to_string(folder.join("a.svg")).unwrap();
    assert!(
        picture.contains(">Brokers 2 and 3 are out. ")
            && picture.contains("writes with acks=all are refused.")
            && !picture.contains("<script"),
        "{picture}"
    );
    assert_eq!(draw(&["--svg-of", "logs:purchases-0", "--svg-at", "5s"]).status.code(), Some(0));
    let picture = std::fs::read_to_string(folder.join("a.svg")).unwrap();
    assert!(picture.contains(">offset<") && picture.contains(">5.00 s<"), "{picture}");
    for (more, message) in [
        (["--svg-of", "orders-0"], "the run had no partition orders-0"),
        (["--svg-of", "orders"], "expected a partition such as orders-0"),
        (["--svg-at", "5"], "expected a time of the run"),
    ] {
        let done = draw(&more);
        let messages = String::from_utf8_lossy(&done.stderr).into_owned();
        assert!(done.status.code() == Some(2) && messages.contains(message), "{messages}");
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_sweep_writes_pages_for_the_first_runs_that_failed() {
    let folder = folder("pages");
    let failing = LAB.replace(r#"{ "wait": "1s" }"#, r#"{ "expect": { "partition": "a-0", "leader": 1 } }"#);
    std::fs::write(folder.join("lab.json"), &failing).unwrap();
    let sweep = [
        "sweep",
        "lab.json",
        "--seeds",
        "5..9",
        "--html",
        "pages/of",
        "--html-runs",
        "2",
        "--junit",
        "a.xml",
    ];
    let done = highwater(&folder, &[&sweep[..], &["--json"]].concat());
    assert_eq!(done.status.code(), Some(1), "{}", String::from_utf8_lossy(&done.stderr));
    let messages: Value = serde_json::from_slice(&done.stdout).unwrap();
    assert_eq!(messages["pages"][0]["file"], "pages/of/lab-seed-5.html");
    assert_eq!(messages["pages"].as_array().unwrap().len(), 2);
    let junit = std::fs::read_to_string(folder.join("a.xml")).unwrap();
    assert!(
        junit.contains("Page: pages/of/lab-seed-5.html") && !junit.contains("lab-seed-7.html"),
        "{junit}"
    );
    let page = std::fs::read_to_string(folder.join("pages/of/lab-seed-6.html")).unwrap();
    assert!(page.contains("application/x-highwater-film") && page.len() < 1_000_000);
    let printed = highwater(&folder, &sweep);
    assert!(String::from_utf8_lossy(&printed.stdout).contains("  seed 5: pages/of/lab-seed-5.html"));
    let refused = highwater(&folder, &["sweep", "lab.json", "--seeds", "1..1", "--html", "lab.json"]);
    assert_eq!(refused.status.code(), Some(2));
    assert_eq!(std::fs::read_to_string(folder.join("lab.json")).unwrap(), failing);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_page_has_the_films_of_all_its_runs() {
    let folder = folder("page");
    let done = highwater(&folder, &["run", "lab.json", "--seed", "7", "--json", "--html", "run.html"]);
    assert_eq!(done.status.code(), Some(0), "{}", String::from_utf8_lossy(&done.stderr));
    let done = highwater(&folder, &["page", "lab.json", "min-isr", "--out", "class.html"]);
    assert_eq!(done.status.code(), Some(0), "{}", String::from_utf8_lossy(&done.stderr));
    for (name, films) in [("run.html", 1), ("class.html", 2)] {
        let page = std::fs::read_to_string(folder.join(name)).unwrap();
        assert_eq!(page.matches("<script type=\"application/x-highwater-film\">").count(), films, "{name}");
        assert!(!page.contains("</script> & "), "scenario text is escaped");
    }
    let refused = highwater(&folder, &["page", "lab.json", "--out", "lab.json"]);
    assert_eq!(refused.status.code(), Some(2));
    assert_eq!(std::fs::read_to_string(folder.join("lab.json")).unwrap(), LAB);
}

/// The films of the page's tests were written by earlier builds.
#[test]
fn stored_films_are_read_with_all_keys_of_their_facts() {
    let mut facts = 0;
    for entry in Path::new(env!("CARGO_MANIFEST_DIR")).join("../page/test/films").read_dir().unwrap() {
        let packed = std::fs::read(entry.unwrap().path()).unwrap();
        let bytes = codecs::StdCodecs.decompress(Compression::Gzip, &packed, 1 << 28).unwrap();
        let text = String::from_utf8(bytes).unwrap();
        let stored: Value = serde_json::from_str(&text).unwrap();
        let read = history::film::format::Document::parse(&text).unwrap().facts;

        for (stored, read) in stored["facts"].as_array().unwrap().iter().zip(read) {
            let read = serde_json::to_value(read).unwrap();
            let is_for_the_page = |key: &str| matches!(key, "frame" | "tone");
            for (key, value) in stored.as_object().unwrap().iter().filter(|(key, _)| !is_for_the_page(key)) {
                assert_eq!(&read[key], value, "{key} of {stored}");
            }
            facts += 1;
        }
    }
    assert!(facts > 500, "only {facts} facts were compared");
}

#[test]
fn a_film_of_an_earlier_build_becomes_a_page() {
    let folder = folder("old-film");
    let film = include_bytes!("../../sim/tests/claims/old-consumer-group-of-two.film.json.gz");
    std::fs::write(folder.join("old.json.gz"), film).unwrap();
    let done = highwater(&folder, &["page", "old.json.gz", "--out", "old.html"]);
    assert_eq!(done.status.code(), Some(0), "{}", String::from_utf8_lossy(&done.stderr));
    assert!(std::fs::read_to_string(folder.join("old.html")).unwrap().contains("x-highwater-film\">"));
    std::fs::write(folder.join("cut.json"), r#"{"film":1,"program":"#).unwrap();
    let refused = highwater(&folder, &["page", "cut.json", "--out", "cut.html"]);
    assert_eq!(refused.status.code(), Some(2));
    assert!(String::from_utf8_lossy(&refused.stderr).contains("cut.json: the film is damaged"));
}
