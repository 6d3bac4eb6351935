//! The episodes of a saved failure as JSON. The program has no name there, so that it can be renamed.

use serde::{Deserialize, Serialize};

use crate::faults::FaultKind;
use crate::faults::episode::{Aim, Episode, Extent, Fault};
use crate::faults::point::{self, Outcome, Point};
use crate::setup::Setup;

/// The names of all outcomes but an error, which has that of its code.
const OUTCOMES: [(&str, Outcome); 12] = [
    ("lost-request", Outcome::LostRequest),
    ("lost-response", Outcome::LostResponse),
    ("delay", Outcome::Delay),
    ("timeout", Outcome::Timeout),
    ("unavailable", Outcome::Unavailable),
    ("kill-before", Outcome::KillBefore),
    ("kill-after", Outcome::KillAfter),
    ("stop", Outcome::Stop),
    ("pause", Outcome::Pause),
    ("broker-kill-before", Outcome::BrokerKillBefore),
    ("broker-kill-after", Outcome::BrokerKillAfter),
    ("broker-down", Outcome::BrokerDown),
];

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SavedEpisode {
    faults: Vec<SavedFault>,
    /// For each fault, whether it has fired.
    pub fired: Vec<bool>,
    at_start: bool,
    stream: (u64, usize),
    shift_ms: u32,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
enum SavedFault {
    Named {
        kind: String,
        form: u32,
    },
    Aimed {
        api: String,
        outcome: String,
        /// Set if the request is that of another program.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        from: Option<String>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        to: Option<String>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        topic: Option<String>,
        skip: u32,
        extent: SavedExtent,
        wait_seconds: f64,
    },
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum SavedExtent {
    Times(u32),
    Seconds(u32),
}

impl SavedEpisode {
    pub fn new(episode: &Episode, fired: &[bool], setup: &Setup) -> SavedEpisode {
        SavedEpisode {
            faults: episode.faults.iter().map(|fault| SavedFault::new(fault, &setup.options.name)).collect(),
            fired: fired.to_vec(),
            at_start: episode.is_at_start,
            stream: episode.stream,
            shift_ms: episode.shift_ms as u32,
        }
    }

    /// Returns the episode for the program of this name. An error says what is wrong.
    pub fn episode(&self, program: &str) -> Result<Episode, String> {
        if self.faults.is_empty() || self.faults.len() != self.fired.len() {
            return Err("an episode needs faults, and an element of \"fired\" for each".to_owned());
        }
        Ok(Episode {
            faults: self.faults.iter().map(|fault| fault.fault(program)).collect::<Result<_, _>>()?,
            is_at_start: self.at_start,
            stream: self.stream,
            shift_ms: self.shift_ms.into(),
        })
    }
}

impl SavedFault {
    fn new(fault: &Fault, program: &str) -> SavedFault {
        let Aim { point, outcome, skip, extent, wait } = match fault {
            Fault::Named(kind, form) => {
                return SavedFault::Named { kind: kind.name().to_owned(), form: *form as u32 };
            }
            Fault::Aimed(aim) => aim,
        };
        let outcome = match outcome {
            Outcome::Error(code) => code.name(),
            _ => OUTCOMES.iter().find(|(_, known)| known == outcome).expect("each outcome has a name").0,
        };
        SavedFault::Aimed {
            api: point.api.name().to_owned(),
            outcome: outcome.to_owned(),
            from: Some(point.from.clone()).filter(|from| from != program),
            to: point.to.clone(),
            topic: point.topic.clone(),
            skip: *skip as u32,
            extent: match *extent {
                Extent::Times(times) => SavedExtent::Times(times as u32),
                Extent::Seconds(seconds) => SavedExtent::Seconds(seconds as u32),
            },
            wait_seconds: *wait,
        }
    }

    fn fault(&self, program: &str) -> Result<Fault, String> {
        match self.clone() {
            SavedFault::Named { kind, form } => {
                let known = kind.parse().ok().filter(|kind: &FaultKind| kind.is_named());
                Ok(Fault::Named(known.ok_or(format!("there is no named fault {kind}"))?, form.into()))
            }
            SavedFault::Aimed { api, outcome, from, to, topic, skip, extent, wait_seconds } => {
                let api = point::api_named(&api).ok_or(format!("there is no API {api}"))?;
                let named = OUTCOMES.iter().find(|(name, _)| *name == outcome).map(|(_, known)| *known);
                let known = named.or_else(|| point::error_named(&outcome).map(Outcome::Error));
                Ok(Fault::Aimed(Aim {
                    point: Point { api, from: from.unwrap_or_else(|| program.to_owned()), to, topic },
                    outcome: known.ok_or(format!("there is no outcome {outcome}"))?,
                    skip: skip.into(),
                    extent: match extent {
                        SavedExtent::Times(times) => Extent::Times(times.into()),
                        SavedExtent::Seconds(seconds) => Extent::Seconds(seconds.into()),
                    },
                    wait: wait_seconds,
                }))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use wire::{ApiKey, ErrorCode};
    use world::intercept::Api;

    use super::*;
    use crate::setup::tests::setup;

    #[test]
    fn every_outcome_is_read_back_for_a_renamed_program() {
        let setup = setup("--from a --to b").unwrap();
        for api in [Api::Kafka(ApiKey::OffsetCommit), Api::HttpRequest, Api::FileWrite] {
            let point =
                |from: &str| Point { api, from: from.to_owned(), to: Some("db".to_owned()), topic: None };
            for outcome in point("").outcomes([ErrorCode::NOT_COORDINATOR].into_iter()) {
                let episode = |from: &str| {
                    let aim =
                        Aim { point: point(from), outcome, skip: 2, extent: Extent::Seconds(7), wait: 12.5 };
                    let faults = vec![Fault::Named(FaultKind::Restart, 3), Fault::Aimed(aim)];
                    Episode { faults, is_at_start: true, stream: (u64::MAX, 2), shift_ms: 5 }
                };
                let text = serde_json::to_string(&SavedEpisode::new(&episode("billing"), &[true; 2], &setup));
                let saved: SavedEpisode = serde_json::from_str(&text.unwrap()).unwrap();
                assert_eq!(saved.episode("invoicer"), Ok(episode("invoicer")));
            }
        }
    }
}
