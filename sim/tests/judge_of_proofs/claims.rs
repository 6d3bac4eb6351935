//! Reads the sentences of a proof as a user does.

use std::sync::LazyLock;

use regex::Regex;

use super::table::Steps;

/// The words with which a sentence about experiments begins.
pub static OPENING: LazyLock<Regex> = LazyLock::new(|| {
    let openings = "Proved with this seed|With this seed|With the later faults|It also needs|Most of it also needs|\
        Its errors also need|The failure also needs|Each of them alone|\
        Not a cause|Reruns did not|In that rerun|\
        Leaving out all of these|It begins only with|Most of it begins only with|Its errors begin only with";
    Regex::new(openings).unwrap()
});
static STEP: LazyLock<Regex> = LazyLock::new(|| Regex::new(r"step (\d+) at [\d.]+ s").unwrap());
static FIGURE: LazyLock<Regex> = LazyLock::new(|| Regex::new(r"\d+(\.\d+)?").unwrap());

/// What is said to be left of a symptom without some steps.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Rest {
    Nothing,
    /// No message fails, and the client waits for this many seconds.
    Wait(f64),
    Seconds(f64),
    /// Under half of an outage, or none of its errors.
    Little,
}

#[derive(Clone, Debug, PartialEq)]
pub enum Claim {
    /// Deleting these steps together leaves only `rest`.
    Prevents { steps: Steps, rest: Rest },
    /// The same for a further set, which overlaps one of the others.
    AlsoPrevents { steps: Steps, rest: Rest },
    /// The same, but other latencies would change the result.
    PreventsByChance(Steps),
    /// The symptom occurs if this is the only fault.
    Enough(usize),
    /// The symptom occurs without any fault.
    NeedsNoFault { says_it_happens: bool, found: Option<String> },
    /// Without only the steps that the proof leads with, the finding occurs this often.
    Recurs(f64),
    /// Without the steps that the proof leads with, this many other messages have the finding.
    HitsOthers(f64),
    /// The proof admits that it may lack a step.
    Incomplete,
}

#[derive(Debug, Default)]
pub struct Claims {
    pub all: Vec<Claim>,
    /// True if the claims hold only when later faults are deleted too.
    pub sets_later_faults_aside: bool,
    /// The steps that are said only to set an outage off.
    pub triggers: Steps,
}

/// Returns the sentence that it does not understand as the error.
pub fn read(text: &str) -> Result<Claims, String> {
    let mut starts: Vec<usize> = OPENING.find_iter(text).map(|found| found.start()).collect();
    if starts.first() != Some(&0) {
        return Err(text.to_owned());
    }
    starts.push(text.len());

    let mut all = Vec::new();
    let mut triggers = Steps::new();
    let mut previous = "";
    for bounds in starts.windows(2) {
        let sentence = text[bounds[0]..bounds[1]].trim_end();
        all.extend(claims_of(sentence, previous).ok_or_else(|| sentence.to_owned())?);
        if OPENING.find(sentence).is_some_and(|opening| opening.as_str().ends_with("only with")) {
            triggers.extend(steps_in(sentence));
        }
        previous = sentence;
    }

    let sets_later_faults_aside = text.contains("later faults left out");
    Ok(Claims { all, sets_later_faults_aside, triggers })
}

pub fn steps_in(sentence: &str) -> Steps {
    STEP.captures_iter(sentence).map(|found| found[1].parse().unwrap()).collect()
}

fn claims_of(sentence: &str, previous: &str) -> Option<Vec<Claim>> {
    let steps = steps_in(sentence);
    // The steps are quoted, and may contain any words.
    let words = &sentence[..STEP.find(sentence).map_or(sentence.len(), |found| found.start())];
    let figure = FIGURE.find(words).map(|found| found.as_str().parse::<f64>().unwrap());

    let rest = match OPENING.find(words)?.as_str() {
        "With this seed" if words.contains("without any fault") || words.contains("no fault") => {
            let found = words.split_once("another value: ").map(|(_, found)| found.to_owned());
            return Some(vec![Claim::NeedsNoFault { says_it_happens: words.contains("it happens"), found }]);
        }
        "With the later faults" => return Some(vec![Claim::Recurs(figure?)]),
        "In that rerun" => return Some(vec![Claim::HitsOthers(figure?)]),
        "Reruns did not" => return Some(vec![Claim::Incomplete]),
        "Not a cause" => return Some(vec![Claim::PreventsByChance(steps)]),
        "Each of them alone" => return Some(steps_in(previous).into_iter().map(Claim::Enough).collect()),
        "Leaving out all of these" => {
            let rest = if words.contains("works too") { Rest::Nothing } else { Rest::Little };
            return Some(vec![Claim::AlsoPrevents { steps, rest }]);
        }
        "It also needs" | "The failure also needs" | "It begins only with" => Rest::Nothing,
        "Most of it begins only with" | "Its errors begin only with" => Rest::Little,
        "Most of it also needs" | "Its errors also need" => Rest::Little,
        _ if words.contains("only a wait of") => Rest::Wait(figure?),
        _ if words.contains("s of it remain") => Rest::Seconds(figure?),
        _ if ["does not happen", "holds", "recovers"].iter().any(|it| words.contains(it)) => Rest::Nothing,
        _ => return None,
    };

    let is_one_set = words.contains("all of these") || words.contains("at least one of these");
    let mut claims = match steps.len() {
        0 => return None,
        _ if is_one_set => vec![Claim::Prevents { steps: steps.clone(), rest }],
        _ => steps.iter().map(|step| Claim::Prevents { steps: Steps::from([*step]), rest }).collect(),
    };
    if words.contains("enough") {
        claims.extend(steps.into_iter().map(Claim::Enough));
    }
    Some(claims)
}
