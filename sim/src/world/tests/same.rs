//! Determinism tests: identical worlds produce identical digests.

use super::*;

/// A server that also writes a file, syncs it, and reopens it.
#[derive(Clone)]
struct Keeper(Echo);

impl Machine for Keeper {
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

fn keepers_world(seed: u64) -> (World, ProcId, ProcId) {
    let mut world = World::new(WorldSpec { seed, ..WorldSpec::default() });
    let make: MachineMaker = Arc::new(|boot: Boot<'_>| {
        boot.disk.mkdir("data").unwrap();
        boot.disk.sync_dir("data");
        let file = boot.disk.open("data/log", true).unwrap();
        boot.disk.sync_dir("data");
        Box::new(Keeper(Echo { file: Some(file), ..Echo::default() }))
    });
    let (name, host) = ("s".to_owned(), "s".to_owned());
    let s = world.add_proc(ProcSpec {
        name,
        host,
        start: NODE_START,
        cost: WorkCost::NODE,
        make: Make::Machine(make),
    });
    let c = world.add_proc(machine("c", AT_ONCE, WorkCost::NONE, every_10ms()));
    (world, s, c)
}

#[test]
fn same_identity_same_digest() {
    let digest = |seed| {
        let (world, s, c) = keepers_world(seed);
        run(world, async move |stage| story(stage, s, c, None).await.0).unwrap().1
    };
    let first = digest(7);
    assert_eq!(first, digest(7));
    assert_eq!(first.parting(&digest(7)), None);
    let other = digest(8);
    assert_ne!(first.end, other.end);
    assert!(!first.checkpoints.is_empty());
    assert_eq!(first.parting(&other).unwrap().same_until_frame, 0);
}

#[test]
fn traces_of_equal_runs_are_equal_and_name_the_first_event_that_differs() {
    let trace = |seed, resume_early: bool| {
        let (mut world, s, c) = keepers_world(seed);
        world.start_trace();
        run(world, async move |stage| {
            stage.start(s).await.unwrap();
            stage.start(c).await.unwrap();
            stage.run_until(at(2)).unwrap();
            if resume_early {
                stage.world_mut().step_clock(0, 1);
            }
            stage.run_until(at(3)).unwrap();
            stage.world_mut().take_trace()
        })
        .unwrap()
        .1
    };
    let base = trace(7, false);
    assert!(base.len() > 500);
    assert_eq!(digest::first_difference(&base, &trace(7, false)), None);
    let (place, ours, theirs) = digest::first_difference(&base, &trace(7, true)).unwrap();
    assert_eq!(base[place], ours.unwrap());
    let theirs = theirs.unwrap();
    assert_eq!((theirs.at, theirs.kind), (at(2), digest::ItemKind::Verb));
    assert!(theirs.line("s").contains("s Verb"), "{}", theirs.line("s"));
}

#[test]
fn a_clone_of_the_world_runs_on_to_the_same_digest() {
    let (world, s, c) = keepers_world(7);
    let (_, (want, clone)) = run(world, async move |stage| story(stage, s, c, Some(5)).await).unwrap();
    let clone = clone.unwrap();
    assert_eq!(clone.state(s), ProcState::Paused);
    for _ in 0..2 {
        let (_, got) = run(clone.clone(), async move |stage| {
            finish(stage, s, c).await;
            stage.world().digest()
        })
        .unwrap();
        assert_eq!(got, want);
    }
}
