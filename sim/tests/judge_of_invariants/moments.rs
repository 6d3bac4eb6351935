//! The state of the cluster at each moment of a film. Every state is computed afresh, from the film's beginning.

use std::collections::{BTreeMap, BTreeSet};

use history::film::Film;
use history::film::format::Kind;

use super::generator::COORDINATOR;
use super::invariant::{Field, Measurement};

#[derive(Default)]
pub struct Moment<'a> {
    /// Nanoseconds since time 0.
    pub at: i64,
    pub partitions: BTreeMap<i32, Partition<'a>>,
    /// The brokers that are down, or have not registered since they were.
    absent: BTreeSet<i32>,
    /// `None` until the group exists.
    group_state: Option<&'a str>,
    members: i64,
}

#[derive(Default)]
pub struct Partition<'a> {
    /// In the film's list of partitions.
    index: i64,
    leader: Option<i32>,
    epoch: i32,
    isr: &'a [i32],
    elr: &'a [i32],
    log_end: Option<i64>,
    high_watermark: Option<i64>,
    /// The highest one that any replica has had.
    last_high_watermark: i64,
    committed: i64,
}

/// Returns time 0, and each later moment up to `end` at which the film has anything.
pub fn moments(film: &Film, end: i64) -> Vec<Moment<'_>> {
    let origin = film.origin.0 as i64;
    let mut times = BTreeSet::from([origin]);
    times.extend(film.facts.iter().map(|fact| fact.at.0 as i64));
    times.extend(film.appends.iter().map(|row| row[0]));
    times.extend(film.ends.iter().chain(&film.watermarks).chain(&film.commits).map(|row| row[0]));

    let moment = |time: &i64| {
        let mut moment = Moment { at: time - origin, ..Moment::default() };
        moment.read_facts(film, *time);
        moment.read_offsets(film, *time);
        moment
    };
    times.range(origin..=origin + end).map(moment).collect()
}

fn broker_of(film: &Film, process: usize) -> Option<i32> {
    film.processes[process].strip_prefix("broker-")?.parse().ok()
}

impl<'a> Moment<'a> {
    fn read_facts(&mut self, film: &'a Film, time: i64) {
        for fact in film.facts.iter().filter(|fact| fact.at.0 as i64 <= time) {
            match &fact.kind {
                Kind::Partition { partition, leader, epoch, isr, elr, .. } => {
                    let leader = (*leader >= 0).then_some(*leader);
                    let state = Partition {
                        index: *partition as i64,
                        leader,
                        epoch: *epoch,
                        isr,
                        elr,
                        ..Partition::default()
                    };
                    self.partitions.insert(film.partitions[*partition].partition, state);
                }
                Kind::Process { state, .. } if state == "down" => {
                    self.absent.extend(broker_of(film, fact.proc.unwrap() as usize));
                }
                Kind::Registered { broker, .. } => self.absent.retain(|absent| absent != broker),
                Kind::Group { state, .. } => self.group_state = Some(state),
                Kind::Joined { .. } => self.members += 1,
                Kind::Left { .. } => self.members -= 1,
                _ => {}
            }
        }
    }

    fn read_offsets(&mut self, film: &Film, time: i64) {
        for partition in self.partitions.values_mut() {
            let index = partition.index;
            let has_happened = |row: &[i64]| row[0] <= time && row[2] == index;
            partition.committed = film.commits.iter().rfind(|row| has_happened(*row)).map_or(0, |row| row[3]);
            let watermarks = film.watermarks.iter().filter(|row| has_happened(*row));
            partition.last_high_watermark = watermarks.map(|row| row[3]).max().unwrap_or(0);

            let Some(leader) = partition.leader.filter(|leader| !self.absent.contains(leader)) else {
                continue;
            };
            let is_of_leader =
                |row: &[i64]| has_happened(row) && broker_of(film, row[1] as usize) == Some(leader);
            let appended =
                film.appends.iter().rfind(|row| is_of_leader(*row)).map(|row| (row[0], row[4] + 1));
            let truncated = film.ends.iter().rfind(|row| is_of_leader(*row)).map(|row| (row[0], row[3]));
            partition.log_end = Some(appended.max(truncated).map_or(0, |(_, end)| end));
            partition.high_watermark =
                Some(film.watermarks.iter().rfind(|row| is_of_leader(*row)).map_or(0, |row| row[3]));
        }
    }

    /// Returns `None` if there is nothing to measure. The fields of the group ignore `partition`.
    pub fn measure(&self, field: Field, partition: i32) -> Option<Measurement<'a>> {
        let own = &self.partitions[&partition];
        let all = self.partitions.values();
        let state = self.group_state.filter(|_| !self.absent.contains(&COORDINATOR));
        let of_group = |number: i64| state.map(|_| Measurement::Number(number));

        match field {
            Field::Leader => Some(Measurement::Leader(own.leader)),
            Field::Isr => Some(Measurement::Brokers(own.isr)),
            Field::Elr => Some(Measurement::Brokers(own.elr)),
            Field::IsrSize => Some(Measurement::Number(own.isr.len() as i64)),
            Field::LeaderEpoch => Some(Measurement::Number(own.epoch.into())),
            Field::HighWatermark => own.high_watermark.map(Measurement::Number),
            Field::LogEnd => own.log_end.map(Measurement::Number),
            Field::State => state.map(Measurement::State),
            Field::Members => of_group(self.members),
            Field::Committed => of_group(all.map(|it| it.committed).sum()),
            Field::Lag => {
                let lags = all.map(|it| it.high_watermark.unwrap_or(it.last_high_watermark) - it.committed);
                self.group_state.map(|_| Measurement::Number(lags.map(|lag| lag.max(0)).sum()))
            }
        }
    }
}
