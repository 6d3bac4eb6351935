//! Real nodes and a real producer in the simulated world: election, registration, replication, failover and
//! recovery.

use std::any::Any;
use std::sync::Arc;

use broker_core::config::NodeConfig;
use broker_core::disk::Disk;
use broker_core::event::Event;
use broker_core::io::{Input, Listener, Output, Outputs};
use broker_core::node::{NewCluster, NodeState};
use client::ClientEvent;
use client::mutant::Mutants;
use client::workload::{ProducerClient, ProducerSpec, Rate};
use wire::frame::encode_request;
use wire::messages::{CreateTopicsRequest, create_topics_request::CreatableTopic};
use wire::sans_io::{Endpoint, Instant, Nanos, Now};
use wire::sorted::SortedMap;
use world::*;

const BROKERS: [i32; 3] = [1, 2, 3];

fn at(seconds: u64) -> SimTime {
    SimTime(seconds * 1_000_000_000)
}

fn node(id: i32, role: &str) -> ProcSpec {
    let name = if role == "broker" { format!("broker-{id}") } else { format!("controller-{id}") };
    let listeners = match role {
        "broker" => format!("PLAINTEXT://{name}:9092"),
        _ => format!("CONTROLLER://{name}:9093"),
    };
    let given: SortedMap<String, String> = [
        ("process.roles", role),
        ("node.id", &id.to_string()),
        ("listeners", &listeners),
        ("controller.listener.names", "CONTROLLER"),
        ("listener.security.protocol.map", "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT"),
        ("controller.quorum.voters", "101@controller-101:9093"),
        ("log.dirs", "data"),
    ]
    .map(|(name, value)| (name.to_owned(), value.to_owned()))
    .into();
    let config = Arc::new(NodeConfig::parse(&given).expect("the configuration is valid"));
    let cluster = NewCluster { id: "4L6g3nShT-eMCtK--X86sw".into(), voters: None };
    ProcSpec::node(&name, NodeSetup { config, cluster, distribution: None })
}

/// Creates the topic `purchases` once, then idles.
#[derive(Clone, Default)]
struct TopicCreator {
    sent: bool,
    responded: bool,
}

impl Machine for TopicCreator {
    fn handle(&mut self, _: Now, input: Input, _: &mut dyn Disk, out: &mut Outputs) {
        match input {
            Input::Timer => {
                self.sent = true;
                let conn = out.next_conn();
                out.items.push(Output::Connect { conn, to: Endpoint::new("broker-1", 9092) });
            }
            Input::Connected { conn } => {
                let topic = CreatableTopic {
                    name: "purchases".into(),
                    num_partitions: 3,
                    replication_factor: 3,
                    ..Default::default()
                };
                let request =
                    CreateTopicsRequest { topics: vec![topic], timeout_ms: 30_000, ..Default::default() };
                let frame =
                    encode_request(7, 1, Some("maker"), &request).expect("the request can be encoded");
                out.items.push(Output::Send { conn, frame });
            }
            Input::Frame { .. } => self.responded = true,
            Input::Closed { .. } => assert!(self.responded, "the connection closed before the response"),
            other => panic!("{other:?}"),
        }
    }

    fn deadline(&self) -> Option<Instant> {
        (!self.sent).then_some(Instant(0))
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

fn lab(seed: u64) -> World {
    let mut world = World::new(WorldSpec { seed, ..WorldSpec::default() });
    world.add_proc(node(101, "controller"));
    for id in BROKERS {
        world.add_proc(node(id, "broker"));
    }
    for proc in world.procs().collect::<Vec<_>>() {
        world.format(proc).expect("a new disk can be formatted");
    }
    world.add_proc(ProcSpec {
        name: "maker".into(),
        host: "lab".into(),
        start: Between::exactly(Nanos::ZERO),
        cost: WorkCost::NONE,
        factory: ProcessFactory::Machine(Arc::new(|_| Box::new(TopicCreator::default()))),
    });
    let shop: ClientFactory = Arc::new(|boot: ClientBoot| {
        let spec = ProducerSpec {
            name: "shop".into(),
            bootstrap: BROKERS.map(|id| Endpoint::new(format!("broker-{id}"), 9092)).to_vec(),
            topic: "purchases".into(),
            rate: Rate { messages: 100, per: Nanos::from_secs(1) },
            count: None,
            keys: 20,
            size: 1_000,
            template: None,
            partition: None,
            first_message: 0,
            config: SortedMap::from([("acks".to_owned(), "all".to_owned())]),
            mutants: Mutants::NONE,
        };
        let rng = rand_chacha::rand_core::SeedableRng::from_seed(boot.seed);
        ProducerClient::new(spec, rng).map(|p| client::Process::Producer(Box::new(p))).map_err(Into::into)
    });
    world.add_proc(ProcSpec::client("shop", "shop", shop));
    world
}

/// Counts of the events that the test observes.
#[derive(Clone, Debug, Default, PartialEq)]
struct Observed {
    acked: usize,
    failed: usize,
    fenced: Vec<(u64, i32)>,
    led: Vec<u64>,
}

fn collect_events(sim: &mut Simulation, observed: &mut Observed) {
    for event in sim.world_mut().take_events() {
        let ms = event.at.0 / 1_000_000;
        match event.kind {
            SimEventKind::Client(ClientEvent::BatchAcked { records, .. }) => observed.acked += records.len(),
            SimEventKind::Client(ClientEvent::BatchFailed { records, .. }) => {
                observed.failed += records.len()
            }
            SimEventKind::Node(Event::BrokerFenced { broker, .. }) => observed.fenced.push((ms, broker)),
            SimEventKind::Node(Event::BecameLeader { .. }) => observed.led.push(ms),
            _ => {}
        }
    }
}

async fn up(sim: &mut Simulation) {
    for name in ["controller-101", "broker-1", "broker-2", "broker-3"] {
        let proc = sim.world().proc(name).expect("the process was added");
        sim.start(proc).await.expect("the process is not running yet");
    }
    sim.run_until(at(8)).expect("the cluster comes up");
    for id in BROKERS {
        let node = sim.world().node(sim.world().proc(&format!("broker-{id}")).unwrap()).unwrap();
        assert_eq!(node.state(), NodeState::Running, "broker-{id}");
    }
    for name in ["maker", "shop"] {
        let proc = sim.world().proc(name).expect("the process was added");
        sim.start(proc).await.expect("the process is not running yet");
    }
    sim.run_until(at(15)).expect("the topic is created");
}

async fn failover(sim: &mut Simulation, observed: &mut Observed) {
    let victim = sim.world().proc("broker-1").unwrap();
    sim.kill(victim).await.expect("the broker is running");
    sim.run_until(at(35)).expect("the leaders fail over");
    sim.start(victim).await.expect("the broker is down");
    sim.run_until(at(50)).expect("the broker rejoins");
    collect_events(sim, observed);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn cluster_fails_over_and_its_clone_has_the_same_digest() {
    let driver = |seed| {
        run(lab(seed), async move |sim| {
            up(sim).await;
            let maker: &TopicCreator = sim.world().machine(sim.world().proc("maker").unwrap()).unwrap();
            assert!(maker.responded, "the topic was created");
            let clone = sim.world().clone();
            let mut observed = Observed::default();
            failover(sim, &mut observed).await;
            (clone, observed)
        })
        .expect("the simulator does not fail")
    };
    let (world, (clone, observed)) = driver(7);
    assert!(observed.acked > 4_000 && observed.failed == 0, "{observed:?}");
    let (fenced, broker) = observed.fenced[observed.fenced.len() - 1];
    assert!(broker == 1 && (23_000..26_000).contains(&fenced), "nine seconds after the kill: {observed:?}");
    assert!(observed.led.iter().any(|ms| (fenced..fenced + 500).contains(ms)), "{observed:?}");
    let image =
        |name: &str| world.node(world.proc(name).unwrap()).expect("the broker is running").image().clone();
    let topic = image("broker-2").topics.topic_named("purchases").expect("the topic exists").clone();
    for partition in topic.partitions.values() {
        assert_eq!(partition.isr.len(), 3, "{partition:?}");
    }
    // Replicas share their bytes in memory.
    let files = |host| world.disk(world.host(host).unwrap()).used() as usize;
    let all: usize = ["broker-1", "broker-2", "broker-3", "controller-101"].map(files).iter().sum();
    assert!(world.disk_bytes_held() < all * 2 / 3, "{} of {all}", world.disk_bytes_held());

    let (again, (_, twice)) = driver(7);
    assert_eq!(again.digest().divergence(&world.digest()), None);
    assert_eq!(observed, twice);
    assert_ne!(driver(8).0.digest().end, world.digest().end);

    let (cloned, observed_clone) = run(clone, async move |sim| {
        let mut observed = Observed::default();
        failover(sim, &mut observed).await;
        observed
    })
    .expect("the simulator does not fail");
    assert_eq!(cloned.digest(), world.digest());
    assert_eq!(observed_clone, observed);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn broker_recovers_from_its_disk_after_a_power_loss() {
    let (world, observed) = run(lab(11), async move |sim| {
        up(sim).await;
        let victim = sim.world().proc("broker-2").unwrap();
        let host = sim.world().host("broker-2").unwrap();
        for second in [15, 35, 55] {
            sim.run_until(at(second)).expect("the cluster runs");
            sim.power_off(host, Unsynced::ByChance).await.expect("the host is powered on");
            sim.run_until(at(second + 2)).expect("the other nodes keep running");
            sim.start(victim).await.expect("the broker is down");
        }
        sim.run_until(at(90)).expect("the broker rejoins");
        let mut observed = Observed::default();
        collect_events(sim, &mut observed);
        observed
    })
    .expect("the simulator does not fail");
    assert!(observed.acked > 7_000, "{observed:?}");
    let log = |host: &str| world.file(world.host(host).unwrap(), "data/purchases-0/00000000000000000000.log");
    let (one, two) =
        (log("broker-1").expect("broker-1 has a replica"), log("broker-2").expect("broker-2 has a replica"));
    let both = one.len().min(two.len());
    assert!(both > 10_000 && one[..both] == two[..both], "{} and {}", one.len(), two.len());
}
