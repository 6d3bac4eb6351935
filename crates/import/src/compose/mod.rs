//! Compose files, read by the rules of the Compose specification.
//!
//! `load` and `merge` combine the files into one definition for each service, `service` reads a definition, and
//! `container` decides what its containers are to Kafka.

mod container;
mod load;
mod merge;
mod network;
mod service;

pub use service::{Mount, MountSource, Role, Service};

use super::model::Inventory;
use super::variables::Variables;
use super::{ImportError, Options, RemarkKind, Source};
use container::Container;
use load::{Definition, Loader};
use service::ServiceReader;

/// The services of a set of compose files.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Project {
    /// The project's name if the files set one. Otherwise Docker uses the name of their folder.
    pub name: Option<String>,
    /// The services that start, in file order.
    pub services: Vec<Service>,
    /// Key and Docker name of each network or volume whose name does not begin with that of the project.
    pub fixed_names: Vec<(String, String)>,
}

/// Reads the services of all files, and adds their Kafka servers and topics to the inventory.
pub fn read(
    sources: &[Source<'_>],
    options: &Options<'_>,
    variables: Variables,
    inventory: &mut Inventory,
) -> Result<Project, ImportError> {
    let profiles = active_profiles(options, &variables);
    let name = variables.0.get("COMPOSE_PROJECT_NAME").cloned();
    let loaded = Loader::new(options.files, &mut inventory.remarks).project(sources, variables)?;
    let before = inventory.clone();
    let mut services = read_services(&loaded.definitions, &profiles, options, inventory)?;
    if inventory.servers.is_empty() {
        // Such files are always started with a profile.
        *inventory = before;
        services = read_services(&loaded.definitions, &["*"].map(str::to_owned), options, inventory)?;
        if let Some(server) = inventory.servers.first() {
            let reason = "no Kafka server starts without a profile, so all profiles were imported; choose with --profile";
            inventory.remarks.harmless(&server.location, "profiles", reason);
        }
    }
    for (service, error) in loaded.incomplete {
        // Other services may define the cluster.
        if inventory.servers.is_empty() {
            return Err(error);
        }
        inventory.remarks.difference(&error.location, service, error.message);
    }
    let project = Project { name: name.or(loaded.name), services, fixed_names: loaded.fixed_names };
    network::read(&loaded.definitions, &project, inventory);
    Ok(project)
}

fn active_profiles(options: &Options<'_>, variables: &Variables) -> Vec<String> {
    match variables.0.get("COMPOSE_PROFILES") {
        Some(list) if options.profiles.is_empty() => {
            list.split(',').map(|name| name.trim().to_owned()).collect()
        }
        _ => options.profiles.to_vec(),
    }
}

fn read_services(
    definitions: &[Definition],
    profiles: &[String],
    options: &Options<'_>,
    inventory: &mut Inventory,
) -> Result<Vec<Service>, ImportError> {
    let mut services = Vec::new();
    for definition in definitions {
        let earlier_remarks = inventory.remarks.list.len();
        let mut reader = ServiceReader { definition, files: options.files, remarks: &mut inventory.remarks };
        let needed = reader.profiles();
        if !needed.is_empty() && !profiles.iter().any(|name| name == "*" || needed.contains(name)) {
            let reason = format!("starts only with a profile; import it with --profile {}", needed[0]);
            inventory.remarks.harmless(&definition.node.location(), definition.name.clone(), reason);
            continue;
        }
        let details = reader.read()?;
        let of_keys = earlier_remarks..inventory.remarks.list.len();
        let service = Container { definition, details, files: options.files, inventory }.read()?;
        if matches!(service.role, Role::Other | Role::ZooKeeper) {
            // Nothing of such a service is imported, so nothing can be missing.
            inventory.remarks.list[of_keys].iter_mut().for_each(|remark| remark.kind = RemarkKind::Harmless);
        }
        services.push(service);
    }
    Ok(services)
}
