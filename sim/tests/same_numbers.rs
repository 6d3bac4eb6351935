//! Every number of a run is the same in the terminal, in the JSON and in the film.

use history::film::Fate;
use history::film::document::FilmMetadata;
use history::film::format::Document;
use regex::Regex;
use serde_json::Value;
use sim::runner::{self, Setup};
use story::Story;

use crate::draws::{Draw, for_all};

/// What is compared, a number of the terminal or the film, and that of the JSON.
type Comparison = (String, u64, u64);

#[test]
#[ignore = "slow: cargo slow-tests"]
fn terminal_json_and_film_have_the_same_numbers() {
    for_all(8, check);
}

fn check(draw: &mut Draw) {
    // A mutant comes with one seed, which would give the same run in every round.
    draw.seed += (draw.below(2) * draw.below(1000)) as u64;
    let (scenario, seed) = (draw.scenario().unwrap(), draw.seed);
    // A film takes the events off the fast path, so it gets a run of its own.
    let run = |film| {
        runner::run(&scenario, &if film { Setup::of_seed(seed).filmed() } else { Setup::of_seed(seed) })
            .unwrap()
    };
    let (report, filmed) = (run(false).report, run(true));
    let json = reports::json::document(&report);
    let styled = reports::terminal::render_with_width(&report, 1000);
    let page = Regex::new("\x1b\\[[0-9;]*m").unwrap().replace_all(&styled, "");
    let mut all = [verdict(&page, &json), tables(&page, &json)].concat();
    assert_eq!(report.outages, filmed.report.outages);
    if let Some(film) = &filmed.film {
        let about = FilmMetadata {
            program: "test",
            scenario: &scenario,
            text: "",
            set: &[],
            report: &filmed.report,
            report_json: &reports::json::document(&filmed.report),
        };
        let document = film.document(&about);
        for (key, value) in &document.results {
            assert_eq!(*value, json[key], "{key}");
        }
        all.extend(messages(&document, &Story::of(film, &scenario, about.report, about.report_json), &json));
    }
    all.retain(|(_, shown, expected)| shown != expected);
    assert!(all.is_empty(), "shown, and in the JSON: {all:?}");
}

/// Returns a count, or the sum of an object of counts. What is absent is 0.
fn count(value: &Value) -> u64 {
    value.as_object().map_or(value.as_u64().unwrap_or(0), |counts| counts.values().map(count).sum())
}

fn sum(list: &Value, key: &str, selects: impl Fn(&Value) -> bool) -> u64 {
    list.as_array().into_iter().flatten().filter(|entry| selects(entry)).map(|entry| count(&entry[key])).sum()
}

fn verdict(page: &str, json: &Value) -> Vec<Comparison> {
    let start = page.rfind(json["summary"].as_str().unwrap()).expect("the terminal has the summary");
    let (line, _) = page[start..].split_once('\n').unwrap();
    let number_before = |text: &str, words: &str| -> u64 {
        let pattern = Regex::new(&format!("([0-9][0-9,]*) {words}")).unwrap();
        pattern.captures_iter(text).map(|found| found[1].replace(',', "").parse::<u64>().unwrap()).sum()
    };
    let ledger = &json["ledger"];
    let expected = [
        ("acknowledged", count(&ledger["acknowledged"])),
        ("(acknowledged, all )?present", count(&ledger["present"])),
        ("lost", count(&ledger["lost"])),
        ("not checked", count(&ledger["unchecked"])),
        ("(expired|compacted|deleted)", count(&ledger["removed"])),
        ("missed", sum(&ledger["missed"], "records", |_| true)),
        ("of", count(&json["faults"]["applied"])),
        ("faults", count(&json["faults"]["total"])),
    ];
    let mut all = Vec::from(
        expected.map(|(words, count)| (format!("the verdict's {words}"), number_before(line, words), count)),
    );
    let is_claim = |line: &&str| ["error: ", "expected: ", "allowed: "].iter().any(|it| line.starts_with(it));
    let claims = Vec::from_iter(page.lines().filter(is_claim)).join("\n");
    if json["verdict"] == "pass" && !claims.contains("acknowledged write") {
        let explained = number_before(&claims, "acknowledged messages? (is|are) lost");
        all.push(("the losses in the findings".to_owned(), explained, count(&ledger["lost"])));
    }
    all
}

/// Compares each cell of a count in the tables of clients, groups and mirrors.
fn tables(page: &str, json: &Value) -> Vec<Comparison> {
    let mut all = Vec::new();
    for table in page.split("\n\n") {
        let mut rows = table.lines().map(|line| Vec::from_iter(line.split_whitespace()));
        let headings = rows.next().unwrap_or_default();
        for row in rows.filter(|row| row.len() > 1) {
            let is_route = |it: &&Value| {
                let ends = it["source"].as_str().zip(it["target"].as_str());
                it["topic"] == row[1] && row[0].split_once("->") == ends
            };
            let entry = match headings[..] {
                ["client", ..] => &json["clients"][row[0]],
                ["group", "state", ..] => &json["groups"][row[0]],
                ["mirror", "topic", ..] => {
                    json["mirrors"].as_array().unwrap().iter().find(is_route).unwrap_or(&Value::Null)
                }
                _ => continue,
            };
            for (heading, cell) in headings.iter().zip(&row) {
                let key = match *heading {
                    "again" => "reprocessed",
                    "twice" => "duplicated",
                    same => same,
                };
                all.extend(
                    entry[key].as_u64().map(|n| (format!("{key} of {}", row[0]), cell.parse().unwrap(), n)),
                );
            }
        }
    }
    assert!(
        !all.is_empty() || json["clients"].as_object().unwrap().is_empty(),
        "no table was found in\n{page}"
    );
    all
}

/// Compares the ledger with the figures of clients, and with the messages from which the page counts.
fn messages(film: &Document, story: &Story, json: &Value) -> Vec<Comparison> {
    let accounts = &json["ledger"]["accounts"];
    let rows = film.rows(&film.messages, ["process", "fate"]).unwrap();
    let mut all = Vec::new();
    for (index, process) in film.processes.iter().enumerate() {
        let client = film.clients.iter().find(|client| client.processes.contains(process));
        // A mirror's copies are no messages of a film.
        if !rows.iter().any(|[of, _]| *of == index as i64) {
            continue;
        }
        let (name, processes) =
            client.map_or((process, std::slice::from_ref(process)), |it| (&it.name, &it.processes));
        let filmed = |fates: &[Fate]| {
            let own = rows.iter().filter(|[of, _]| processes.contains(&film.processes[*of as usize]));
            own.filter(|[_, fate]| fates.iter().any(|it| *it as i64 == *fate)).count() as u64
        };
        let acknowledged = match client {
            Some(client) if client.kind == "transactional" => filmed(&[Fate::Committed, Fate::Lost]),
            _ => filmed(&[Fate::Acknowledged, Fate::Committed, Fate::Lost]),
        };
        for (key, column, shown) in
            [("acknowledged", "acked", acknowledged), ("lost", "lost", filmed(&[Fate::Lost]))]
        {
            let expected = sum(accounts, key, |account| account["producer"] == **name);
            all.push((format!("the film's {key} of {name}"), shown, expected));
            all.extend(
                json["clients"][name][column].as_u64().map(|n| (format!("{column} of {name}"), n, expected)),
            );
        }
    }
    let told: i64 = story.run.partitions.iter().map(|it| story.run.value(it.lost, story.run.end)).sum();
    let lost = rows.iter().filter(|[_, fate]| *fate == Fate::Lost as i64).count();
    all.push(("the story's loss".to_owned(), told as u64, lost as u64));
    all
}
