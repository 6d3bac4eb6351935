//! Runs every command that the reports of labs and incidents print, and checks it against the sentence above it.

use serde_json::Value;

use crate::docs::{regex, root};
use crate::project::{Printed, Project};
use crate::sweeps;

/// Under its remedy, the first lab fails an expectation, and the second lacks its violation.
const WITH_REMEDY: [&str; 2] = ["acks-1-loses", "power-loss"];

fn names(folder: &str) -> Vec<String> {
    let files = std::fs::read_dir(root().join("scenarios").join(folder)).unwrap();
    let name = |file: std::fs::DirEntry| Some(file.file_name().to_str()?.strip_suffix(".json")?.to_owned());
    let mut names: Vec<String> = files.map(Result::unwrap).filter_map(name).collect();
    names.sort();
    names
}

pub fn shell(project: &Project, line: &str) -> Printed {
    project.run(shlex::split(line).unwrap()[1..].iter().map(String::as_str))
}

fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// Runs `command`, and then each command of its report. Returns those commands.
pub fn check_report(project: &Project, command: &str) -> Vec<String> {
    let report = shell(project, command);
    let original = shell(project, &format!("{} --json", command.trim_end_matches(" -v"))).json();

    let mut commands = Vec::new();
    // The text since the last line that is not indented, which has the claim of a finding.
    let mut block = String::new();
    for line in report.stdout.lines() {
        let printed = line.trim();
        if !printed.starts_with("highwater ") {
            if !line.starts_with(' ') {
                block.clear();
            }
            block += &format!("{} ", line.trim());
            continue;
        }

        let result = shell(project, &format!("{printed} --json")).json();
        if printed.contains(" --what-if ") {
            assert_eq!(result["what_if"]["original_digest"], original["digest"], "{printed}");
            check_remedy(&block, printed, &result);
        } else if printed.contains(" --without ") || printed.contains(" --other-latencies ") {
            check_experiment(&original, printed, &result);
        } else {
            assert_eq!(result["digest"], original["digest"], "{printed}");
        }
        commands.push(printed.to_owned());
    }
    assert!(!commands.is_empty(), "{report:?}");
    commands
}

fn check_remedy(block: &str, command: &str, result: &Value) {
    let sentence = regex("fix: +|tried: ").split(block).last().unwrap();
    let rows = list(&result["what_if"]["rows"]);
    let has_row = |name: &str, original: &str, what_if: &str| {
        let cells = [("name", name), ("original", original), ("what_if", what_if)];
        rows.iter()
            .any(|row| cells.iter().all(|(key, cell)| regex(cell).is_match(row[*key].as_str().unwrap())))
    };
    let seconds = |figure: &str| format!("^(over )?{} s", regex::escape(figure));
    let outage = " of .* at ";

    let holds = if !sentence.starts_with("with ") {
        let title = regex(r#"\S+ on [^ ,]+|".*?""#).find(block).unwrap().as_str();
        has_row(&regex::escape(title), "", "^(none|not broken|held)$") && result["verdict"] == "pass"
    } else if let Some(found) = regex(r", ([0-9.]+) s instead of ([0-9.]+) s").captures(sentence) {
        has_row(outage, &seconds(&found[2]), &seconds(&found[1]))
    } else if let Some(found) = regex(r", still ([0-9.]+) s").captures(sentence) {
        has_row(outage, "", &seconds(&found[1]))
    } else if let Some(found) =
        regex(r"there is no outage(, instead of one of ([0-9.]+) s)?").captures(sentence)
    {
        has_row(outage, &found.get(2).map_or(String::new(), |before| seconds(before.as_str())), "^none$")
    } else if sentence.contains("lasts until the end of the run") {
        has_row(outage, "", "^over ")
    } else {
        sentence.contains("it still happens") && has_row("^(crash|offset reset) of ", " s", " s")
    };
    assert!(holds, "{block}\n{command}\n{:#}", result["what_if"]);
}

/// The sentences of a proof follow from `occurs` of its experiments.
fn check_experiment(original: &Value, command: &str, result: &Value) {
    let occurs = |symptom: &Value| {
        list(&symptom["proof"]["experiments"]).iter().find(|it| it["command"] == command)?["occurs"].as_bool()
    };
    assert_eq!(result["reproduce"], command);

    for violation in list(&original["violations"]) {
        let is_same = |other: &Value| ["name", "subject"].iter().all(|key| other[*key] == violation[*key]);
        let recurs = list(&result["violations"]).iter().any(is_same);
        assert!(occurs(violation).is_none_or(|occurs| occurs == recurs), "{command}: {violation:#}");
    }
    for outage in list(&original["outages"]) {
        let is_same = |other: &Value| other["summary"] == outage["summary"];
        let holds = match occurs(outage) {
            Some(true) => !list(&result["outages"]).is_empty(),
            Some(false) => !list(&result["outages"]).iter().any(is_same),
            None => true,
        };
        assert!(holds, "{command}: {outage:#}");
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn each_command_of_a_labs_report_does_what_it_says() {
    let project = Project::with(&[]);
    // The full report has the commands of the default one, and those of all experiments.
    let verbose = sweeps::size("", " -v");
    let everyday = ["acks-1-loses", "kill-broker-1"].map(String::from).to_vec();
    for name in sweeps::size(everyday, [names("incidents"), names("labs")].concat()) {
        println!("{name}");
        check_report(&project, &format!("highwater run {name} --seed 7{verbose}"));
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_lab_that_fails_under_its_own_remedy_prints_the_what_if() {
    let project = Project::with(&[]);
    for name in WITH_REMEDY {
        let report = project.highwater(&format!("run {name} --seed 7 --json")).json();
        let remedy = report["violations"][0]["remedy"]["command"].as_str().unwrap();
        shell(&project, &format!("{remedy} -q")).assert(0, &["all present"]);

        let with_set = shell(&project, &format!("{} -q", remedy.replace("--what-if", "--set")));
        assert!(with_set.code != 0 && !with_set.stdout.contains("VIOLATION"), "{with_set:?}");
        assert!(with_set.stdout.contains(&format!("Try it: {remedy}\n")), "{with_set:?}");
    }
}
