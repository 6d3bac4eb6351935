//! The facts about the program that earlier runs have shown. Later scenarios rely on them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use account::FinalState;
use programs::CensusEntry;

use super::model::Model;
use super::pace::Pace;
use super::rhythm::Rhythm;
use super::usual::Usual;
use crate::faults::ServiceFaultKind;
use crate::options::part::{Sink, Source};
use crate::options::{Options, without_repeats};

/// The results that a scenario requires.
#[derive(Clone, Debug)]
pub enum Expected {
    Any,
    OneResult,
    /// Has a model for each source.
    Results(Arc<[Model]>),
    State(Arc<BTreeMap<String, FinalState>>),
}

#[derive(Clone, Debug)]
pub struct Observed {
    /// The topics that exist from the start.
    pub topics: Vec<String>,
    /// The kinds of faults that apply to these places. Not empty.
    pub kinds: Vec<ServiceFaultKind>,
    /// The calls that the service has made without faults, from when it had input.
    pub calls: Arc<[CensusEntry]>,
    pub expected: Expected,
    pub usual: Arc<Usual>,
    /// The places in which inputs had several results without faults, and never two equal ones.
    pub distinct: Vec<String>,
    /// The number of inputs of each steady feed. Without one, they send until the end of the steps.
    pub count: Option<u32>,
    pub rhythm: Rhythm,
    pub pace: Pace,
    /// The share groups of the program, which a scenario must configure before the program starts.
    pub share_groups: BTreeSet<String>,
    /// A number of partitions with which the program has failed without faults.
    pub unsupported_partitions: Option<u32>,
    /// True if it has failed without faults when its results had more partitions than its inputs.
    pub needs_equal_partitions: bool,
}

impl Observed {
    /// Returns what is assumed before the first run. The kinds of faults are still to be chosen.
    pub fn assumed(options: &Options) -> Observed {
        let inputs = options.from.iter().filter_map(|source| match source {
            Source::Topic(topic) => Some(topic),
            Source::Requests(_) => None,
        });
        let topics =
            inputs.chain(topics_of(&options.to)).chain(&options.dead_letters).chain(&options.other_topics);
        Observed {
            topics: without_repeats(topics.cloned()),
            kinds: Vec::new(),
            calls: Arc::default(),
            expected: if options.same_state { Expected::Any } else { Expected::OneResult },
            usual: Arc::default(),
            distinct: Vec::new(),
            count: None,
            share_groups: BTreeSet::new(),
            rhythm: Rhythm::default(),
            pace: Pace::default(),
            unsupported_partitions: None,
            needs_equal_partitions: false,
        }
    }
}

pub(super) fn topics_of(sinks: &[Sink]) -> impl Iterator<Item = &String> {
    sinks.iter().filter_map(|sink| if let Sink::Topic(topic) = sink { Some(topic) } else { None })
}
