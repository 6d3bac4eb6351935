//! The episodes of a saved failure as JSON. The program has no name there, so that it can be renamed.

use serde::{Deserialize, Serialize};

use super::forms;
use crate::faults::ServiceFaultKind;
use crate::faults::episode::Episode;
use crate::faults::fault::{Ending, Extent, ServiceFault};
use crate::faults::outcome::Outcome;
use crate::faults::point::{self, Point};
use crate::faults::table::{Row, rows_of};
use crate::faults::target::Target;
use crate::setup::Setup;

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SavedEpisode {
    faults: Vec<SavedFault>,
    /// For each fault, whether it has fired.
    fired: Vec<bool>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    nested: bool,
    at_start: bool,
    stream: (u64, usize),
    shift_ms: u32,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
enum SavedFault {
    /// A row of the table, at one target.
    Row {
        kind: String,
        target: Target,
        outcome: String,
        extent: Extent,
        ending: Ending,
        in_batch: bool,
        skip: u32,
        wait_seconds: f64,
    },
    /// Is only read. [`forms`] has its meaning.
    Named { kind: String, form: u32 },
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
        extent: Extent,
        wait_seconds: f64,
    },
}

impl SavedEpisode {
    pub fn new(episode: &Episode, fired: &[bool], setup: &Setup) -> SavedEpisode {
        SavedEpisode {
            faults: episode.faults.iter().map(|fault| SavedFault::new(fault, &setup.options.name)).collect(),
            fired: fired.to_vec(),
            nested: episode.is_nested,
            at_start: episode.is_at_start,
            stream: episode.stream,
            shift_ms: episode.shift_ms as u32,
        }
    }

    /// Checks all that does not depend on the program, and returns the kinds of its faults.
    pub fn kinds(&self) -> Result<Vec<ServiceFaultKind>, String> {
        if self.faults.is_empty() || self.faults.len() != self.fired.len() {
            return Err("an episode needs faults, and an element of \"fired\" for each".to_owned());
        }
        let kind = |fault: &SavedFault| match fault.read("")? {
            Read::Fault(ServiceFault { kind, .. }) | Read::Form(kind, _) => Ok(kind),
        };
        self.faults.iter().map(kind).collect()
    }

    /// Returns the episode for today's program, and for each of its faults whether it has fired.
    pub fn episode(&self, setup: &Setup) -> Result<(Episode, Vec<bool>), String> {
        let mut faults = Vec::new();
        let mut fired = Vec::new();
        for (saved, has_fired) in self.faults.iter().zip(&self.fired) {
            match saved.read(&setup.options.name)? {
                // Only the first fault shows the targets of later ones.
                Read::Fault(fault) if faults.is_empty() => faults.push(follow_renaming(fault, setup)),
                Read::Fault(fault) => faults.push(fault),
                Read::Form(kind, form) => faults.extend(forms::faults(setup, kind, form, self.stream)),
            }
            if faults.len() == fired.len() {
                return Err("one of them has no target".to_owned());
            }
            fired.resize(faults.len(), *has_fired);
        }

        let episode = Episode::new(faults, self.at_start, self.stream);
        Ok((Episode { is_nested: self.nested, shift_ms: self.shift_ms.into(), ..episode }, fired))
    }
}

enum Read {
    Fault(ServiceFault),
    Form(ServiceFaultKind, usize),
}

impl SavedFault {
    fn new(fault: &ServiceFault, program: &str) -> SavedFault {
        let ServiceFault { kind, target, outcome, extent, ending, in_batch, skip, wait: wait_seconds } =
            fault.clone();
        let outcome = outcome.name().to_owned();
        let Target::Point(Point { api, from, to, topic }) = target else {
            return SavedFault::Row {
                kind: kind.name().to_owned(),
                target,
                outcome,
                extent,
                ending,
                in_batch,
                skip,
                wait_seconds,
            };
        };
        let from = Some(from).filter(|from| from != program);
        SavedFault::Aimed { api: api.name().to_owned(), outcome, from, to, topic, skip, extent, wait_seconds }
    }

    fn read(&self, program: &str) -> Result<Read, String> {
        let named = |kind: &str| {
            let known = kind.parse().ok().filter(|kind: &ServiceFaultKind| kind.is_named());
            known.ok_or(format!("there is no named fault {kind}"))
        };
        let known = |outcome: &str| Outcome::named(outcome).ok_or(format!("there is no outcome {outcome}"));

        match self.clone() {
            SavedFault::Named { kind, form } => Ok(Read::Form(named(&kind)?, form as usize)),
            SavedFault::Row { kind, target, outcome, extent, ending, in_batch, skip, wait_seconds: wait } => {
                let fault = ServiceFault {
                    kind: named(&kind)?,
                    target,
                    outcome: known(&outcome)?,
                    extent,
                    ending,
                    in_batch,
                    skip,
                    wait,
                };
                row_of(&fault).ok_or_else(|| format!("{kind} has no fault in which {}", fault.describe()))?;
                Ok(Read::Fault(fault))
            }
            SavedFault::Aimed { api, outcome, from, to, topic, skip, extent, wait_seconds: wait } => {
                let api = point::api_named(&api).ok_or(format!("there is no API {api}"))?;
                let point = Point { api, from: from.unwrap_or_else(|| program.to_owned()), to, topic };
                let outcome = known(&outcome)?;
                let is_drawn = matches!(extent, Extent::Times(_) | Extent::Seconds(_));
                if !is_drawn || !point.outcomes(outcome.errors().into_iter()).contains(&outcome) {
                    return Err(format!("the search has no such fault with {} at {api}", outcome.name()));
                }
                Ok(Read::Fault(ServiceFault { skip, extent, wait, ..ServiceFault::at(point, outcome) }))
            }
        }
    }
}

fn row_of(fault: &ServiceFault) -> Option<&'static Row> {
    let ending = if fault.ending == Ending::DeferredKill { Ending::Kill } else { fault.ending };
    let is_same = |row: &&Row| (row.outcome, row.extent, row.ending) == (fault.outcome, fault.extent, ending);
    rows_of(fault.kind).filter(is_same).find(|row| row.class.admits(&fault.target))
}

/// Aims a fault at a target that has another name by now, where that is beyond doubt.
fn follow_renaming(fault: ServiceFault, setup: &Setup) -> ServiceFault {
    // Only a fault at a rare target has a wait of its own. The runs without faults need not show that target.
    let is_usual = fault.wait == 0.0;
    let target = match &row_of(&fault).map(|row| setup.targets(row.class)).unwrap_or_default()[..] {
        [only] if is_usual => only.clone(),
        all if !all.contains(&fault.target) => fault.target.without_group(),
        _ => return fault,
    };
    ServiceFault { target, ..fault }
}

#[cfg(test)]
mod tests {
    use wire::{ApiKey, ErrorCode};
    use world::intercept::Api;

    use super::*;
    use crate::setup::tests::setup;

    fn saved(faults: Vec<ServiceFault>, setup: &Setup) -> String {
        let fired = vec![true; faults.len()];
        serde_json::to_string(&SavedEpisode::new(&episode(faults), &fired, setup)).unwrap()
    }

    fn episode(faults: Vec<ServiceFault>) -> Episode {
        Episode { faults, is_nested: true, is_at_start: true, stream: (u64::MAX, 2), shift_ms: 5 }
    }

    fn read(text: &str, setup: &Setup) -> Result<Episode, String> {
        Ok(serde_json::from_str::<SavedEpisode>(text).unwrap().episode(setup)?.0)
    }

    #[test]
    fn every_outcome_of_a_point_is_read_back_for_a_renamed_program() {
        let before = setup("--from a --to b").unwrap();
        let after = setup("--from a --to b -- ./invoicer").unwrap();
        for api in [Api::Kafka(ApiKey::OffsetCommit), Api::HttpRequest, Api::SqlWrite, Api::FileWrite] {
            let point =
                |from: &str| Point { api, from: from.to_owned(), to: Some("db".to_owned()), topic: None };
            for outcome in point("").outcomes([ErrorCode::NOT_COORDINATOR].into_iter()) {
                let faults = |from: &str| {
                    vec![ServiceFault {
                        skip: 2,
                        extent: Extent::Seconds(7),
                        wait: 12.5,
                        ..ServiceFault::at(point(from), outcome)
                    }]
                };
                assert_eq!(read(&saved(faults("billing"), &before), &after), Ok(episode(faults("invoicer"))));
            }
        }
    }

    #[test]
    fn every_named_fault_is_read_back_for_a_renamed_topic_and_stub() {
        let before = setup("--from a --to b --with postgres --with redis --stub mail:81").unwrap();
        let after = setup("--from a --to c --with postgres --with redis --stub post:81").unwrap();
        for kind in before.named_kinds().into_iter().filter(|kind| *kind != ServiceFaultKind::LeaderChange) {
            for (old, new) in before.faults_of(kind).into_iter().zip(after.faults_of(kind)) {
                assert_eq!(read(&saved(vec![old], &before), &after), Ok(episode(vec![new])));
            }
        }
    }

    #[test]
    fn a_fault_that_is_not_in_the_table_is_refused() {
        let setup = setup("--from a --to b").unwrap();
        let text = saved(vec![setup.named_fault(ServiceFaultKind::LostAck, 0)], &setup)
            .replace("lost-response", "frozen");
        assert_eq!(
            read(&text, &setup).unwrap_err(),
            "lost-ack has no fault in which the broker that gets a write to b is paused"
        );
    }
}
