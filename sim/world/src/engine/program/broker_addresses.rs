//! Further addresses at which programs reach the cluster, for those that have one from a Compose file built in.
//!
//! Like a load balancer, such an address leads to a broker that is up. Clients then learn the brokers' own addresses.

use std::net::Ipv4Addr;

use wire::sans_io::Endpoint;

use super::{ProgramSpec, address_of};
use crate::engine::World;
use crate::net::Port;

const USUAL_NAMES: [&str; 5] = ["kafka", "broker", "redpanda", "kafka-broker", "kafka-server"];
const USUAL_SUFFIXES: [&str; 9] = ["", "0", "1", "2", "3", "-0", "-1", "-2", "-3"];
const DOCKER_HOST: &str = "host.docker.internal";
/// Each name has an address of its own from here on, so that a report can name it.
const FIRST_ADDRESS: Ipv4Addr = Ipv4Addr::new(10, 255, 0, 1);

#[derive(Clone, Debug, Default)]
pub struct BrokerAddresses {
    /// Whether `kafka:29092` and its like are among them.
    pub has_usual: bool,
    pub given: Vec<Endpoint>,
}

impl BrokerAddresses {
    /// Returns the entries for the hosts file, other than Docker's name for `localhost`.
    fn hosts(&self) -> impl Iterator<Item = (String, Ipv4Addr)> {
        let usual = USUAL_NAMES.iter().filter(|_| self.has_usual);
        let usual = usual.flat_map(|name| USUAL_SUFFIXES.map(|suffix| format!("{name}{suffix}")));
        let given = self.given.iter().map(|endpoint| endpoint.host.to_string());
        let names = usual.chain(given.filter(|host| host.parse::<Ipv4Addr>().is_err()));
        names.zip((FIRST_ADDRESS.to_bits()..).map(Ipv4Addr::from_bits))
    }

    pub(super) fn name_of(&self, address: Ipv4Addr) -> Option<String> {
        self.hosts().find(|(_, own)| *own == address).map(|(name, _)| name)
    }
}

/// Returns true for 9092, 19092, 29093 and their like.
fn is_usual_port(port: u16) -> bool {
    (9091..=9099).contains(&(port % 10_000))
}

impl World {
    /// Returns the names that a program can resolve. Those of hosts and of programs take precedence.
    pub(super) fn hosts_file(&self, at: u32, spec: &ProgramSpec) -> Vec<(String, Ipv4Addr)> {
        let resolves = |name: &str| self.net.resolve(at, name).is_some();
        let own = self.hosts().map(|host| (self.host_name(host).to_string(), address_of(host)));
        let second = self.net.addresses().iter().map(|(host, name)| (name.clone(), address_of(*host)));
        let mut entries: Vec<_> = own.chain(second).filter(|(name, _)| resolves(name)).collect();
        entries.extend(self.program_aliases(at));
        let is_cluster_known = spec.brokers.iter().any(|broker| resolves(&broker.host));
        let docker = spec.broker_addresses.has_usual.then(|| (DOCKER_HOST.to_owned(), Ipv4Addr::LOCALHOST));
        for (name, address) in
            docker.into_iter().chain(spec.broker_addresses.hosts().filter(|_| is_cluster_known))
        {
            if self.host(&name).is_none() && entries.iter().all(|(taken, _)| *taken != name) {
                entries.push((name, address));
            }
        }
        entries
    }

    /// Returns true if the scenario names this destination as an address of the cluster.
    pub(super) fn is_given_address(&self, at: u32, spec: &ProgramSpec, address: Ipv4Addr, port: u16) -> bool {
        let has_address = |host: &str| match host {
            "localhost" => address.is_loopback(),
            _ => {
                host.parse() == Ok(address) || self.hosts_file(at, spec).contains(&(host.to_owned(), address))
            }
        };
        spec.broker_addresses.given.iter().any(|given| given.port == port && has_address(&given.host))
    }

    /// Returns the broker to which a usual address leads.
    pub(super) fn usual_broker(&self, spec: &ProgramSpec, address: Ipv4Addr, port: u16) -> Option<Port> {
        if !spec.broker_addresses.has_usual || !is_usual_port(port) {
            return None;
        }
        // On localhost and on a broker's host, the ports around 9092 have a meaning already.
        let is_high = port > 10_000;
        if let Some(broker) = self.broker_ports(spec).find(|(host, _)| address_of(*host) == address) {
            return is_high.then_some(broker);
        }
        let is_usual =
            if address.is_loopback() { is_high } else { spec.broker_addresses.name_of(address).is_some() };
        self.any_broker(spec).filter(|_| is_usual)
    }

    pub(super) fn any_broker(&self, spec: &ProgramSpec) -> Option<Port> {
        let listens = |(host, port): &Port| self.is_listening(*host, *port);
        self.broker_ports(spec).find(listens).or_else(|| self.broker_ports(spec).next())
    }

    fn broker_ports(&self, spec: &ProgramSpec) -> impl Iterator<Item = Port> {
        spec.brokers.iter().filter_map(|broker| Some((self.host(&broker.host)?, broker.port)))
    }
}
