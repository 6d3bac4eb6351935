//! The verbs that change a host's disk or clock: `wipe`, `snapshot`, `restore`, `disk` and `clock`. Only the simulator
//! supports them.

use std::slice;

use account::plain::byte_size;
use account::{StepReport, Tone};
use scenario::{Clock, DiskFault, Restore, RestoreSource, Snapshot, Step, Target, same_dir};
use world::{FaultKind, Simulation, World};

use crate::runner::target::process_named;
use crate::runner::{RunFailure, ScenarioRunner, TargetError};

/// The reason why a disk fault cannot be applied to a node.
#[derive(Debug, thiserror::Error)]
enum DiskFaultError {
    #[error("{0} is not a node: it has no disk")]
    NotANode(String),
    #[error("{node} has no log directory \"{dir}\"; its log directories are {}", known.join(", "))]
    UnknownLogDir { node: String, dir: String, known: Vec<String> },
    #[error("{partition} is not stored on {location}: no node has files of it")]
    PartitionNowhere { partition: String, location: String },
    #[error("{partition} is not stored on {location} now; it is on {}", nodes.join(", "))]
    PartitionElsewhere { partition: String, location: String, nodes: Vec<String> },
}

impl ScenarioRunner {
    pub(crate) fn wipe_disk(
        &mut self,
        stage: &mut Simulation,
        step: &Step,
        node: &Target,
        report: &mut StepReport,
    ) -> Result<(), RunFailure> {
        let action = match &step.cluster_id {
            Some(id) => format!("wipe, and format with the cluster id \"{id}\":"),
            None => "wipe".to_owned(),
        };
        let names = self.resolve_step(stage.world(), step, &action, slice::from_ref(node), report)?;
        self.record_data_loss(stage, step, &names)?;
        for name in names {
            let proc = process_named(stage.world(), &name)?;
            stage
                .world_mut()
                .wipe_for_cluster(proc, step.cluster_id.as_deref())
                .map_err(|error| RunFailure::in_verb("wipe", error))?;
        }
        Ok(())
    }

    pub(crate) fn snapshot_disk(
        &mut self,
        stage: &mut Simulation,
        step: &Step,
        Snapshot { node, name }: &Snapshot,
        report: &mut StepReport,
    ) -> Result<(), RunFailure> {
        let action = format!("keep as \"{name}\" the disk of");
        for node in self.resolve_step(stage.world(), step, &action, slice::from_ref(node), report)? {
            let host = host_of(stage.world(), &node)?;
            stage.world_mut().snapshot(host, name);
        }
        Ok(())
    }

    pub(crate) fn restore_disk(
        &mut self,
        stage: &mut Simulation,
        step: &Step,
        Restore { node, from }: &Restore,
        report: &mut StepReport,
    ) -> Result<(), RunFailure> {
        let (snapshot, action) = match from {
            RestoreSource::Snapshot(name) => (name.clone(), format!("the disk \"{name}\" for")),
            RestoreSource::Node(source) => {
                let names = self.resolve(stage.world(), source)?;
                let [source] = names.as_slice() else {
                    return Err(RunFailure::in_verb("restore", "expected the disk of one node"));
                };
                let host = host_of(stage.world(), source)?;
                stage.world_mut().snapshot(host, source);
                (source.clone(), format!("a copy of the disk of {source} for"))
            }
        };
        let names = self.resolve_step(stage.world(), step, &action, slice::from_ref(node), report)?;
        self.record_data_loss(stage, step, &names)?;
        for name in names {
            let proc = process_named(stage.world(), &name)?;
            stage
                .world_mut()
                .restore(proc, &snapshot)
                .map_err(|error| RunFailure::in_verb("restore", error))?;
        }
        Ok(())
    }

    pub(crate) fn disk_fault(
        &mut self,
        stage: &mut Simulation,
        step: &Step,
        fault: &DiskFault,
        report: &mut StepReport,
    ) -> Result<(), RunFailure> {
        let action = format!("disk {} of", fault.word());
        for name in self.resolve_step(stage.world(), step, &action, slice::from_ref(&fault.node), report)? {
            let host = host_of(stage.world(), &name)?;
            let under =
                self.affected_paths(stage.world(), &name, host, fault).map_err(RunFailure::expectation)?;
            let proc = process_named(stage.world(), &name)?;
            if let Some(size) = fault.size {
                self.resize_disk(stage.world_mut(), &name, host, under, size);
                continue;
            }
            let Some(kind) = fault.fault else {
                stage.world_mut().heal_disk(host, &under);
                continue;
            };
            let fault = world::DiskFault { kind, under, after: fault.after };
            if !matches!(kind, FaultKind::BitFlip(..)) {
                self.observer.add_entry(stage.world().now(), &name, format!("its disk: {fault}"), Tone::Bad);
            }
            stage.world_mut().disk_fault(host, fault);
            self.observer.outages.history.add_disk_fault(stage.world().now(), proc, kind);
        }
        Ok(())
    }

    /// Sets the size of the volumes of `dirs`, or of all log directories if that is empty.
    fn resize_disk(&mut self, world: &mut World, name: &str, host: u32, mut dirs: Vec<String>, size: u64) {
        if dirs.is_empty() {
            let cluster = self.scenario.cluster_of_node(name).unwrap_or(&self.scenario.cluster);
            dirs.extend(
                cluster.nodes.iter().filter(|node| node.name == name).flat_map(|n| cluster.log_dirs(n)),
            );
        }
        for dir in dirs {
            world.set_disk_size(host, &dir, size);
            let free = world.disk(host).space(&dir).map_or(0, |space| space.usable);
            let dir = dir.trim_matches('/');
            let text =
                format!("its disk /{dir} has {}, of which {} are free", byte_size(size), byte_size(free));
            self.observer.add_entry(world.now(), name, text, Tone::Plain);
        }
    }

    /// Returns the directories that a disk fault affects. An empty list means the whole disk.
    fn affected_paths(
        &self,
        world: &World,
        name: &str,
        host: u32,
        fault: &DiskFault,
    ) -> Result<Vec<String>, DiskFaultError> {
        let cluster = self.scenario.cluster_of_node(name).unwrap_or(&self.scenario.cluster);
        let node = cluster.nodes.iter().find(|node| node.name == name);
        let known = cluster.log_dirs(node.ok_or_else(|| DiskFaultError::NotANode(name.to_owned()))?);
        if let Some(dir) = fault.dir.as_ref().filter(|dir| !known.iter().any(|known| same_dir(known, dir))) {
            return Err(DiskFaultError::UnknownLogDir { node: name.to_owned(), dir: dir.clone(), known });
        }
        let dir = fault.dir.as_ref().map(|dir| dir.trim_matches('/').to_owned());
        let Some((topic, partition)) = &fault.partition else { return Ok(dir.into_iter().collect()) };
        let partition = format!("{topic}-{partition}");
        let mut paths = world.disk(host).dirs_named(&partition);
        if let Some(dir) = &dir {
            paths.retain(|path| path.strip_prefix(dir.as_str()).is_some_and(|rest| rest.starts_with('/')));
        }
        if !paths.is_empty() {
            return Ok(paths);
        }
        let has_partition = |name: &String| {
            world.host(name).is_some_and(|host| !world.disk(host).dirs_named(&partition).is_empty())
        };
        let nodes: Vec<String> =
            cluster.nodes.iter().map(|node| node.name.clone()).filter(has_partition).collect();
        let location = dir.map_or_else(|| name.to_owned(), |dir| format!("{name} in /{dir}"));
        Err(if nodes.is_empty() {
            DiskFaultError::PartitionNowhere { partition, location }
        } else {
            DiskFaultError::PartitionElsewhere { partition, location, nodes }
        })
    }

    pub(crate) fn change_clock(
        &mut self,
        stage: &mut Simulation,
        step: &Step,
        clock: &Clock,
        report: &mut StepReport,
    ) -> Result<(), RunFailure> {
        let targets = slice::from_ref(&clock.node);
        for name in self.resolve_step(stage.world(), step, "change the clock of", targets, report)? {
            let host = host_of(stage.world(), &name)?;
            let world = stage.world_mut();
            if clock.reset {
                world.heal_clock(host);
            } else {
                let old_skew = clock.drift_ppm.is_none().then(|| world.clock_skew(host));
                self.observer.faults.await_clock(host, old_skew);
            }
            if let Some(nanos) = clock.step {
                world.step_clock(host, nanos);
            }
            if let Some(ppm) = clock.drift_ppm {
                world.drift_clock(host, ppm);
            }
            let skew = world.clock_skew(host);
            self.observer.outages.history.add_clock_change(world.now(), process_named(world, &name)?);
            self.max_clock_skew = self.max_clock_skew.max(skew.unsigned_abs());
            self.observer.add_entry(world.now(), &name, describe_clock(clock, skew), Tone::Plain);
        }
        Ok(())
    }
}

fn host_of(world: &World, process: &str) -> Result<u32, TargetError> {
    Ok(world.host_of(process_named(world, process)?))
}

/// `skew` is in nanoseconds, and positive for a clock that is ahead.
fn describe_clock(clock: &Clock, skew: i64) -> String {
    let ms = skew as f64 / 1e6;
    let offset = match skew {
        0 => "its wall clock is right now".to_owned(),
        1.. => format!("its wall clock is {ms} ms ahead"),
        _ => format!("its wall clock is {} ms behind", -ms),
    };
    match clock.drift_ppm {
        Some(ppm) => format!("its wall clock gains {ppm} us a second; {offset}"),
        None => offset,
    }
}
