//! Tests of livelocks and panics, which stop the world with an error.

use super::*;

#[test]
fn a_livelock_ends_with_the_last_events() {
    #[derive(Clone)]
    struct BusyLoop;
    impl Machine for BusyLoop {
        fn handle(&mut self, _: Now, _: Input, _: &mut dyn Disk, _: &mut Outputs) {}
        fn deadline(&self) -> Option<Instant> {
            Some(Instant(SECOND))
        }
        fn listeners(&self) -> Vec<(u16, Listener)> {
            Vec::new()
        }
        fn box_clone(&self) -> Box<dyn Machine> {
            Box::new(BusyLoop)
        }
        fn as_any(&self) -> &dyn Any {
            self
        }
    }
    let mut world = World::new(WorldSpec::default());
    let r = world.add_proc(machine("restless", AT_ONCE, WorkCost::NONE, BusyLoop));
    let (_, failure) = run(world, async move |sim| {
        sim.start(r).await.unwrap();
        let failure = sim.run_until(at(2)).unwrap_err();
        assert_eq!(sim.step().unwrap_err(), failure, "a failed world keeps returning its failure");
        failure
    })
    .unwrap();
    let WorldError::Livelock { at: when, last } = &failure else { panic!("{failure}") };
    assert_eq!((*when, last.len()), (at(1), 10));
    assert!(last.iter().all(|line| line.contains("restless Timer")), "{last:?}");
}

#[test]
fn an_assertion_ends_the_world_and_names_the_process() {
    let mut talker_machine = every_10ms();
    talker_machine.size = 8;
    let (mut world, s, _) = pair(7, Echo { assert_on: Some(b"12345678"), ..Echo::default() }, talker_machine);
    #[derive(Clone)]
    struct Once(bool);
    impl Machine for Once {
        fn handle(&mut self, _: Now, input: Input, _: &mut dyn Disk, out: &mut Outputs) {
            match input {
                Input::Timer => {
                    self.0 = true;
                    let conn = out.next_conn();
                    out.items.push(Output::Connect { conn, to: Endpoint::new("s", 9092) });
                }
                Input::Connected { conn } => {
                    out.items.push(Output::Send { conn, frame: frame(b"12345678") });
                }
                _ => {}
            }
        }
        fn deadline(&self) -> Option<Instant> {
            (!self.0).then_some(Instant(SECOND))
        }
        fn listeners(&self) -> Vec<(u16, Listener)> {
            Vec::new()
        }
        fn box_clone(&self) -> Box<dyn Machine> {
            Box::new(self.clone())
        }
        fn as_any(&self) -> &dyn Any {
            self
        }
    }
    let o = world.add_proc(machine("once", AT_ONCE, WorkCost::NONE, Once(false)));
    let (_, failure) = run(world, async move |sim| {
        sim.start(s).await.unwrap();
        sim.start(o).await.unwrap();
        sim.run_until(at(2)).unwrap_err()
    })
    .unwrap();
    let WorldError::Assertion { name, text, .. } = &failure else { panic!("{failure}") };
    assert_eq!(name, "s");
    assert!(text.contains("an odd frame") && text.contains("tests/mod.rs:"), "{text}");
}
