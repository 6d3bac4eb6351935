//! Chooses the topics and groups that are simulated, so that thousands of equal topics cost as much as one.
//!
//! Two topics are equal in a run if they are of one [`class`], and have the same [`exposure`] to the run's fault. A topic
//! is simulated if, for some fault, no earlier topic is equal to it. Every other topic gets the result of a simulated one,
//! its **representative**, which may be another for each fault.
//!
//! All runs of a seed have the same topics, also those that only other faults need. Otherwise the controller would
//! place the remaining replicas differently in each run, and they could escape every fault:
//!
//! 1. In the run that kills broker 1, the only replica of `__consumer_offsets` is on broker 2.
//! 2. In the run that kills broker 2, it is on broker 1.
//!
//! All values of `retention.ms` from one day on count as the same, because no run is that long.
//!
//! Equal topics need not have the same assignment. What counts is how many replicas their partitions lose at most and
//! at least, whether a leader is among those, and which settings their brokers have. So a topic with two replicas in
//! one rack never gets the result of a topic that is spread over the racks.
//!
//! Groups that read equal topics are simulated once too, and so is the unclean election of equal topics. `--replay`
//! shows the run of a representative, and then lists every subject that fails with it.

mod class;
mod exposure;
mod placement;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use scenario::{LoadError, Scenario, ScenarioFile, Topic};
use sim::runner::{Outcome, RunError, RunOptions};

use crate::audit::faults::Fault;
use crate::audit::measure::{Measurement, Represented, measure};
use crate::audit::plan::{Audit, AuditError, Grouping};
use crate::audit::results::Subject;
use crate::audit::settings::is_internal;
use exposure::{Brokers, Domain};
use placement::{ALWAYS_SIMULATED, Placements};

/// The most partitions of a run. An audit of three nodes then takes minutes, and more nodes need more runs.
const MAX_PARTITIONS: usize = 10_000;
/// The most topics and groups of a run, each of which has a client.
const MAX_CLIENTS: usize = 2_000;

/// The part of an audit's cluster that the runs of one seed simulate. It does not depend on `--skip`, which the command
/// that replays a run leaves out.
pub struct Sample {
    pub audit: Arc<Audit>,
    pub seed: u64,
    /// The simulated topics, by their index in the audit.
    topics: BTreeMap<usize, Topic>,
    /// For each domain, the index of each topic's representative. A simulated topic represents itself.
    representatives: BTreeMap<Domain, Vec<usize>>,
    groups: BTreeMap<String, SimulatedGroup>,
    /// The indexes of the faults to run, each with the unclean elections of equal topics.
    faults: BTreeMap<usize, Vec<usize>>,
}

struct SimulatedGroup {
    /// The indexes of the topics that the real group reads.
    topics: Vec<usize>,
    /// The groups that it represents.
    equal: Vec<String>,
}

impl Sample {
    /// Like [`Sample::new`], but refuses a cluster that is too large even so.
    pub fn checked(audit: Arc<Audit>, seed: u64) -> Result<Sample, AuditError> {
        // Each class needs a topic, and placing the partitions of many huge ones would take long.
        let classes = class::classes(&audit);
        let fewest =
            |class: &Vec<usize>| ALWAYS_SIMULATED.min(audit.scenario.topics[class[0]].partitions as usize);
        check_limit(&audit, classes.iter().map(fewest).sum(), MAX_PARTITIONS, "partitions")?;

        let sample = Sample::of_classes(audit, &classes, seed);
        check_limit(&sample.audit, sample.size().partitions, MAX_PARTITIONS, "partitions")?;
        check_limit(
            &sample.audit,
            sample.topics.len() + sample.groups.len(),
            MAX_CLIENTS,
            "topics and groups",
        )?;
        Ok(sample)
    }

    pub fn new(audit: Arc<Audit>, seed: u64) -> Sample {
        let classes = class::classes(&audit);
        Sample::of_classes(audit, &classes, seed)
    }

    fn of_classes(audit: Arc<Audit>, classes: &[Vec<usize>], seed: u64) -> Sample {
        let brokers = Brokers::new(&audit.scenario.cluster);
        let themselves = Vec::from_iter(0..audit.scenario.topics.len());
        let domains = Domain::all(&audit.scenario.cluster).into_iter();
        let mut sample = Sample {
            seed,
            topics: BTreeMap::new(),
            representatives: domains.map(|domain| (domain, themselves.clone())).collect(),
            groups: BTreeMap::new(),
            faults: class::distinct_faults(&audit, classes, &brokers),
            audit,
        };

        classes.iter().for_each(|class| sample.add_class(class, &brokers));
        sample.add_groups();
        sample
    }

    /// Chooses the representatives among the topics of one class.
    fn add_class(&mut self, class: &[usize], brokers: &Brokers) {
        let scenario = &self.audit.scenario;
        let first = &scenario.topics[class[0]];
        // Nothing can be left out, so the controller may place it. Brokers rely on the size of an internal topic.
        if class.len() == 1 && (first.partitions as usize <= ALWAYS_SIMULATED || is_internal(&first.name)) {
            self.topics.insert(class[0], first.clone());
            return;
        }

        let placements = Placements::new(scenario, class, self.seed);
        let mut simulated = BTreeSet::new();
        for (domain, representatives) in &mut self.representatives {
            let equal = brokers.first_equal(&placements, domain);
            for (position, topic) in class.iter().enumerate() {
                representatives[*topic] = class[equal[position % equal.len()]];
            }
            simulated.extend(equal);
        }
        if self.audit.grouping == Grouping::Off {
            simulated.extend(0..class.len());
        }

        for position in simulated {
            let index = class[position];
            let assignment = placements.assignment(position);
            let partitions = assignment.len() as i32;
            self.topics.insert(
                index,
                Topic { partitions, assignment: Some(assignment), ..scenario.topics[index].clone() },
            );
            self.representatives.values_mut().for_each(|representatives| representatives[index] = index);
        }
    }

    /// Groups are equal if they read the same simulated topics under every fault.
    fn add_groups(&mut self) {
        let mut first_readers = BTreeMap::new();
        for (group, names) in &self.audit.groups {
            let topics = Vec::from_iter(names.iter().map(|name| self.audit.topic_indexes[name]));
            let read = Vec::from_iter(self.representatives.values().map(|all| represent(&topics, all)));
            let first = *first_readers.entry(read).or_insert(group);

            if first == group || self.audit.grouping == Grouping::Off {
                self.groups.insert(group.clone(), SimulatedGroup { topics, equal: Vec::new() });
            } else {
                self.groups.get_mut(first).expect("the first reader is simulated").equal.push(group.clone());
            }
        }
    }

    pub fn size(&self) -> SampleSize {
        SampleSize {
            topics: self.topics.len(),
            partitions: self.topics.values().map(|topic| topic.partitions as usize).sum(),
        }
    }

    /// Returns the indexes of the faults that need a run of their own. They are the same for every seed.
    pub fn faults(&self) -> Vec<usize> {
        self.faults.keys().copied().collect()
    }

    fn representatives_under(&self, fault: &Fault) -> &[usize] {
        &self.representatives[&Domain::of(fault, &self.audit.scenario.cluster)]
    }

    /// Returns the file that runs one fault on the cluster.
    pub fn file(&self, fault: &Fault) -> Result<ScenarioFile, LoadError> {
        if let Fault::UncleanElection(name) = fault {
            let mut topic = self.audit.topic(name).expect("the fault is that of a declared topic").clone();
            // The fault aims at the first partition.
            topic.partitions = topic.partitions.min(ALWAYS_SIMULATED as i32);
            topic.assignment.iter_mut().for_each(|assignment| assignment.truncate(ALWAYS_SIMULATED));
            return self.audit.file(fault, vec![topic], &BTreeMap::new());
        }

        let representatives = self.representatives_under(fault);
        let groups = self.groups.iter().map(|(group, SimulatedGroup { topics, .. })| {
            let read = represent(topics, representatives);
            (group.clone(), read.iter().map(|index| self.topics[index].name.clone()).collect())
        });
        self.audit.file(fault, self.topics.values().cloned().collect(), &groups.collect())
    }

    /// Runs the scenario of [`Sample::file`] for a fault. There is no outcome if Highwater itself has failed.
    pub fn measure(
        &self,
        fault: &Fault,
        scenario: &Scenario,
        options: &RunOptions,
    ) -> Result<(Measurement, Option<Outcome>), RunError> {
        let (measured, outcome) = measure(&self.audit, self.groups.keys(), fault, scenario, options)?;
        Ok((Measurement { represented: self.represented(fault), ..measured }, outcome))
    }

    fn represented(&self, fault: &Fault) -> BTreeMap<Subject, Vec<Represented>> {
        let faults = &self.audit.faults;
        let index = faults.iter().position(|known| known == fault).expect("the fault is one of the audit's");
        if let Fault::UncleanElection(name) = fault {
            let equal = self.faults.get(&index).into_iter().flatten().map(|other| {
                let Fault::UncleanElection(topic) = &faults[*other] else {
                    unreachable!("only these are equal")
                };
                Represented { subject: Subject::Topic(topic.clone()), fault: *other }
            });
            return [(Subject::Topic(name.clone()), equal.collect())].into();
        }

        let subject = |topic: usize| Subject::Topic(self.audit.scenario.topics[topic].name.clone());
        let mut topics: BTreeMap<usize, Vec<Represented>> = BTreeMap::new();
        for (topic, representative) in self.representatives_under(fault).iter().enumerate() {
            if topic != *representative {
                topics
                    .entry(*representative)
                    .or_default()
                    .push(Represented { subject: subject(topic), fault: index });
            }
        }
        assert!(topics.keys().all(|topic| self.topics.contains_key(topic)), "a representative is simulated");

        let groups = self.groups.iter().map(|(group, SimulatedGroup { equal, .. })| {
            let equal =
                equal.iter().map(|name| Represented { subject: Subject::Group(name.clone()), fault: index });
            (Subject::Group(group.clone()), equal.collect())
        });
        topics.into_iter().map(|(topic, equal)| (subject(topic), equal)).chain(groups).collect()
    }
}

/// Returns the distinct representatives of some topics, in ascending order.
fn represent(topics: &[usize], representatives: &[usize]) -> Vec<usize> {
    let mut all = Vec::from_iter(topics.iter().map(|topic| representatives[*topic]));
    all.sort_unstable();
    all.dedup();
    all
}

/// The size of the simulated part of a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SampleSize {
    pub topics: usize,
    pub partitions: usize,
}

fn check_limit(audit: &Audit, count: usize, limit: usize, unit: &'static str) -> Result<(), AuditError> {
    if count <= limit {
        return Ok(());
    }
    Err(AuditError::TooLarge {
        name: audit.scenario.name.clone(),
        count: count as u64,
        unit,
        limit: limit as u64,
    })
}
