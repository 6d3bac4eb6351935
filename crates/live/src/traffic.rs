//! Connects the proxy to a run: it turns the frames of programs into events, and applies intercepts.
//!
//! Programs always use the proxy. Built-in clients use it only in a scenario with intercepts.

use std::collections::BTreeMap;
use std::io;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, Mutex};

use scenario::Scenario;
use server::network::Network;
use server::proxy::{self, ClientSpec, Filter, Observation, Proxy, ProxyClient, ProxyError};
use sim::build;
use sim::runner::environment::ProcessAction;
use wire::sans_io::{ConnId, Endpoint, Instant};
use world::intercept::{self, ConnKey, Control, Interceptor, Signal};
use world::{ProcId, ProgramEvent, SimEventKind, SimTime};

use crate::clients::ClientControl;
use crate::lock;
use crate::processes::EventSender;

type Clients = Mutex<BTreeMap<ProcId, Arc<ClientControl>>>;

/// The proxy of a run.
pub(crate) struct Traffic {
    proxy: Proxy,
    network: Arc<Network>,
    brokers: Vec<(i32, Endpoint)>,
    clients: Arc<Clients>,
    /// `None` in a scenario without intercepts.
    controls: Option<Sender<Control>>,
}

impl Traffic {
    pub(crate) fn start(
        scenario: &Scenario,
        network: Arc<Network>,
        events: EventSender,
    ) -> io::Result<Traffic> {
        let ids = scenario.cluster.nodes.iter().filter(|node| node.broker).map(|node| node.id);
        let brokers = ids.zip(build::bootstrap(scenario)).collect();
        let (sender, receiver) = channel();
        let (clients, has_intercepts) = (Arc::<Clients>::default(), sim::runner::uses_intercepts(scenario));
        let interceptor = has_intercepts.then(Interceptor::default);
        let clock = events.clock;
        let filter = RunFilter { events, clients: clients.clone(), interceptor, controls: receiver };
        let proxy = Proxy::start(clock, Box::new(filter))?;
        Ok(Traffic { proxy, network, brokers, clients, controls: has_intercepts.then_some(sender) })
    }

    pub(crate) fn has_intercepts(&self) -> bool {
        self.controls.is_some()
    }

    /// Returns the id and the endpoint of each broker, in the order of a [`ProxyClient`]'s addresses.
    pub(crate) fn brokers(&self) -> &[(i32, Endpoint)] {
        &self.brokers
    }

    /// Makes a process known, so that intercepts can send it signals.
    pub(crate) fn register(&self, proc: ProcId, control: Arc<ClientControl>) {
        lock(&self.clients).insert(proc, control);
    }

    pub(crate) fn add_program(&self, proc: ProcId, host: &str) -> io::Result<ProxyClient> {
        let (network, brokers) = (self.network.clone(), self.brokers.clone());
        self.proxy.add_client(ClientSpec {
            id: proc.0,
            name: host.into(),
            network,
            brokers,
            rewrites_addresses: true,
        })
    }

    /// Opens the ports of a built-in client, which resolves the brokers' names and applies link faults itself.
    pub(crate) fn add_built_in(&self, proc: ProcId, host: &str) -> io::Result<ProxyClient> {
        let (network, brokers) = (Arc::new(self.network.without(&[])), self.brokers.clone());
        self.proxy.add_client(ClientSpec {
            id: proc.0,
            name: host.into(),
            network,
            brokers,
            rewrites_addresses: false,
        })
    }

    /// Changes the intercepts, before the proxy handles another frame.
    pub(crate) fn intercept(&self, control: Control) {
        if let Some(controls) = &self.controls {
            // This fails if the proxy has stopped, which `check` reports.
            controls.send(control).ok();
            self.proxy.wake();
        }
    }

    pub(crate) fn check(&mut self) -> Result<(), ProxyError> {
        self.proxy.check()
    }
}

/// The part of a run that executes on the proxy's thread.
struct RunFilter {
    events: EventSender,
    clients: Arc<Clients>,
    interceptor: Option<Interceptor>,
    controls: Receiver<Control>,
}

impl RunFilter {
    fn client(&self, proc: ProcId) -> Option<Arc<ClientControl>> {
        lock(&self.clients).get(&proc).cloned()
    }

    fn intercept(&mut self, now: Instant, input: intercept::Input, out: &mut Vec<proxy::Output>) {
        let Some(interceptor) = &mut self.interceptor else { return };
        let mut outputs = Vec::new();
        interceptor.handle(SimTime(now.0), input, &mut outputs);
        for output in outputs {
            out.extend(self.apply(output));
        }
    }

    /// Applies an output of the interceptor, or returns it if it concerns a connection.
    fn apply(&self, output: intercept::Output) -> Option<proxy::Output> {
        match output {
            intercept::Output::Hit(hit) => {
                self.events.send(hit.client, SimEventKind::Intercept(Box::new(hit)))
            }
            intercept::Output::Signal { proc, signal } => self.client(proc)?.signal(action(signal)),
            output => return proxy_output(output),
        }
        None
    }
}

/// Converts an input of a filter. `process` gives the process of a client.
pub(crate) fn interceptor_input(input: proxy::Input, process: fn(u32) -> ProcId) -> intercept::Input {
    use proxy::Input::*;
    match input {
        Opened { conn, client, broker } => {
            intercept::Input::Opened { conn: ConnKey(conn.0), client: process(client), broker }
        }
        Request { conn, frame } => intercept::Input::Request { conn: ConnKey(conn.0), frame },
        Response { conn, frame } => intercept::Input::Response { conn: ConnKey(conn.0), frame },
        ClientClosed { conn } => intercept::Input::ClientClosed { conn: ConnKey(conn.0) },
        BrokerClosed { conn } => intercept::Input::BrokerClosed { conn: ConnKey(conn.0) },
    }
}

/// Converts an output of the interceptor, if it concerns a connection.
pub(crate) fn proxy_output(output: intercept::Output) -> Option<proxy::Output> {
    use intercept::Output::*;
    Some(match output {
        ToBroker { conn, frame } => proxy::Output::ToBroker { conn: ConnId(conn.0), frame },
        ToClient { conn, frame } => proxy::Output::ToClient { conn: ConnId(conn.0), frame },
        CloseBroker { conn } => proxy::Output::CloseBroker { conn: ConnId(conn.0) },
        CloseClient { conn } => proxy::Output::CloseClient { conn: ConnId(conn.0) },
        Hit(_) | intercept::Output::Signal { .. } => return None,
    })
}

fn action(signal: Signal) -> ProcessAction {
    match signal {
        Signal::Kill => ProcessAction::Kill,
        Signal::Stop => ProcessAction::Stop,
        Signal::Pause => ProcessAction::Pause,
        Signal::Resume => ProcessAction::Resume,
    }
}

impl Filter for RunFilter {
    fn observe(&mut self, client: u32, event: Observation) {
        // Built-in clients emit events of their own.
        let Some(output) = self.client(ProcId(client)).and_then(|control| control.output()) else { return };
        // A line that was printed before a request is in the terminal by now. So is one printed just after it.
        output.drain();
        let event = match event {
            Observation::Request { conn, broker, frame } => ProgramEvent::Request { conn, broker, frame },
            Observation::Response { conn, frame } => ProgramEvent::Response { conn, frame },
            Observation::Closed { conn } => ProgramEvent::Closed { conn },
        };
        self.events.send(ProcId(client), SimEventKind::Program(event));
    }

    fn handle(&mut self, now: Instant, input: proxy::Input, out: &mut Vec<proxy::Output>) {
        if self.interceptor.is_none() {
            return out.extend(input.forward());
        }
        self.intercept(now, interceptor_input(input, ProcId), out);
    }

    fn poll(&mut self, now: Instant, out: &mut Vec<proxy::Output>) -> Option<Instant> {
        while let Ok(control) = self.controls.try_recv() {
            self.intercept(now, intercept::Input::Control(control), out);
        }
        if self.interceptor.as_ref()?.deadline()?.0 <= now.0 {
            self.intercept(now, intercept::Input::Timer, out);
        }
        self.interceptor.as_ref()?.deadline().map(|at| Instant(at.0))
    }
}
