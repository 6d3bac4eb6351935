//! Determinism tests: identical worlds produce identical digests.

use super::*;

/// A server that also writes a file, syncs it, and reopens it.
#[derive(Clone)]
struct FileServer(Echo);

impl Machine for FileServer {
    fn handle(&mut self, now: Now, input: Input, disk: &mut dyn Disk, out: &mut Outputs) {
        let frame = matches!(input, Input::Frame { .. });
        if let Input::Synced { result, .. } = input {
            return assert!(result.is_ok());
        }
        self.0.handle(now, input, disk, out);
        if frame && self.0.frames.len().is_multiple_of(10) {
            disk.sync(self.0.file.unwrap());
        }
    }
    fn deadline(&self) -> Option<Instant> {
        self.0.deadline()
    }
    fn listeners(&self) -> Vec<(u16, Listener)> {
        self.0.listeners()
    }
    fn box_clone(&self) -> Box<dyn Machine> {
        Box::new(self.clone())
    }
    fn as_any(&self) -> &dyn Any {
        self
    }
}

fn file_server_world(seed: u64) -> (World, ProcId, ProcId) {
    let mut world = World::new(WorldSpec { seed, ..WorldSpec::default() });
    let make: MachineFactory = Arc::new(|boot: Boot<'_>| {
        boot.disk.mkdir("data").unwrap();
        boot.disk.sync_dir("data");
        let file = boot.disk.open("data/log", true).unwrap();
        boot.disk.sync_dir("data");
        Box::new(FileServer(Echo { file: Some(file), ..Echo::default() }))
    });
    let (name, host) = ("s".to_owned(), "s".to_owned());
    let s = world.add_proc(ProcSpec {
        name,
        host,
        start: NODE_START_TIME,
        cost: WorkCost::NODE,
        factory: ProcessFactory::Machine(make),
    });
    let c = world.add_proc(machine("c", AT_ONCE, WorkCost::NONE, every_10ms()));
    (world, s, c)
}

#[test]
fn same_setup_and_seed_give_the_same_digest() {
    let digest = |seed| {
        let (world, s, c) = file_server_world(seed);
        run(world, async move |sim| mixed_faults(sim, s, c, None).await.0).unwrap().1
    };
    let first = digest(7);
    assert_eq!(first, digest(7));
    assert_eq!(first.divergence(&digest(7)), None);
    let other = digest(8);
    assert_ne!(first.end, other.end);
    assert!(!first.checkpoints.is_empty());
    assert_eq!(first.divergence(&other).unwrap().same_until_frame, 0);
}

#[test]
fn traces_of_equal_runs_are_equal_and_name_the_first_event_that_differs() {
    let trace = |seed, resume_early: bool| {
        let (mut world, s, c) = file_server_world(seed);
        world.start_trace();
        run(world, async move |sim| {
            sim.start(s).await.unwrap();
            sim.start(c).await.unwrap();
            sim.run_until(at(2)).unwrap();
            if resume_early {
                sim.world_mut().step_clock(0, 1);
            }
            sim.run_until(at(3)).unwrap();
            sim.world_mut().take_trace()
        })
        .unwrap()
        .1
    };
    let base = trace(7, false);
    assert!(base.len() > 500);
    assert_eq!(digest::first_difference(&base, &trace(7, false)), None);
    let (index, ours, theirs) = digest::first_difference(&base, &trace(7, true)).unwrap();
    assert_eq!(base[index], ours.unwrap());
    let theirs = theirs.unwrap();
    assert_eq!((theirs.at, theirs.kind), (at(2), digest::ItemKind::Verb));
    assert!(theirs.line("s").contains("s Verb"), "{}", theirs.line("s"));
}

#[test]
fn a_clone_of_the_world_runs_on_to_the_same_digest() {
    let (world, s, c) = file_server_world(7);
    let (_, (expected, clone)) = run(world, async move |sim| mixed_faults(sim, s, c, Some(5)).await).unwrap();
    let clone = clone.unwrap();
    assert_eq!(clone.state(s), ProcState::Paused);
    for _ in 0..2 {
        let (_, got) = run(clone.clone(), async move |sim| {
            finish(sim, s, c).await;
            sim.world().digest()
        })
        .unwrap();
        assert_eq!(got, expected);
    }
}
