//! Registrations of brokers and controllers.

use alloc::sync::Arc;
use alloc::vec::Vec;
use wire::Uuid;
use wire::records::{RegisterBrokerRecord, RegisterControllerRecord};
use wire::records::{register_broker_record as broker, register_controller_record as controller};
use wire::sorted::SortedMap;

use super::partition::directory;

/// A node's registered listener.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListenerEndpoint {
    /// The listener's name: `PLAINTEXT`, `CONTROLLER`.
    pub name: Arc<str>,
    /// The advertised host.
    pub host: Arc<str>,
    /// The advertised port.
    pub port: u16,
    /// 0 PLAINTEXT, 1 SSL, 2 SASL_PLAINTEXT, 3 SASL_SSL.
    pub security_protocol: i16,
}

/// The levels of a feature that a node supports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FeatureRange {
    pub min: i16,
    pub max: i16,
}

impl FeatureRange {
    pub fn contains(self, level: i16) -> bool {
        (self.min..=self.max).contains(&level)
    }
}

/// A broker as the controller registered it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BrokerRegistration {
    pub id: i32,
    /// Broker epoch, assigned at registration from the metadata log offset.
    pub epoch: i64,
    /// Random id that differs for each process.
    pub incarnation_id: Uuid,
    /// Listeners in registration order.
    pub listeners: Vec<ListenerEndpoint>,
    pub features: SortedMap<Arc<str>, FeatureRange>,
    pub rack: Option<Arc<str>>,
    /// A fenced broker leads no partition and is in no ISR.
    pub fenced: bool,
    pub in_controlled_shutdown: bool,
    /// Online log directories, sorted.
    pub directories: Vec<Uuid>,
    /// Log directories that take no new replicas (KIP-1066); `None` for brokers that do not report them.
    pub cordoned_directories: Option<Vec<Uuid>>,
    /// Offset of the registration record. The broker is caught up once it has replayed that far.
    pub registration_offset: i64,
}

impl BrokerRegistration {
    /// Builds a registration from its record at `offset`.
    pub fn from_record(record: &RegisterBrokerRecord, offset: i64) -> BrokerRegistration {
        let listeners = record.end_points.iter().map(|e| ListenerEndpoint {
            name: Arc::from(&*e.name),
            host: Arc::from(&*e.host),
            port: e.port,
            security_protocol: e.security_protocol,
        });
        let features = record.features.iter().map(|f| {
            let range = FeatureRange { min: f.min_supported_version, max: f.max_supported_version };
            (Arc::from(&*f.name), range)
        });
        let mut directories = record.log_dirs.clone();
        directories.sort_unstable();
        BrokerRegistration {
            id: record.broker_id,
            epoch: record.broker_epoch,
            incarnation_id: record.incarnation_id,
            listeners: listeners.collect(),
            features: features.collect(),
            rack: record.rack.as_deref().map(Arc::from),
            fenced: record.fenced,
            in_controlled_shutdown: record.in_controlled_shutdown,
            directories,
            cordoned_directories: record.cordoned_log_dirs.clone(),
            registration_offset: offset,
        }
    }

    pub fn to_record(&self) -> RegisterBrokerRecord {
        let end_points = self.listeners.iter().map(|l| broker::BrokerEndpoint {
            name: (*l.name).into(),
            host: (*l.host).into(),
            port: l.port,
            security_protocol: l.security_protocol,
        });
        let features = self.features.iter().map(|(name, range)| broker::BrokerFeature {
            name: (**name).into(),
            min_supported_version: range.min,
            max_supported_version: range.max,
        });
        RegisterBrokerRecord {
            broker_id: self.id,
            is_migrating_zk_broker: false,
            incarnation_id: self.incarnation_id,
            broker_epoch: self.epoch,
            end_points: end_points.collect(),
            features: features.collect(),
            rack: self.rack.as_deref().map(Into::into),
            fenced: self.fenced,
            in_controlled_shutdown: self.in_controlled_shutdown,
            log_dirs: self.directories.clone(),
            cordoned_log_dirs: self.cordoned_directories.clone(),
        }
    }

    /// Returns true if the broker may lead and be in ISRs: it is neither fenced nor shutting down.
    pub fn is_active(&self) -> bool {
        !self.fenced && !self.in_controlled_shutdown
    }

    /// Returns true if a replica in this log directory can be served.
    pub fn has_online_directory(&self, id: Uuid) -> bool {
        directory::is_online(id, &self.directories)
    }

    pub fn listener(&self, name: &str) -> Option<&ListenerEndpoint> {
        self.listeners.iter().find(|l| &*l.name == name)
    }
}

/// A controller's registration with the active controller (KIP-919).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ControllerRegistration {
    pub id: i32,
    /// Random id that differs for each process.
    pub incarnation_id: Uuid,
    pub listeners: Vec<ListenerEndpoint>,
    /// Supported features in registration order.
    pub features: Vec<(Arc<str>, FeatureRange)>,
}

impl ControllerRegistration {
    pub fn from_record(record: &RegisterControllerRecord) -> ControllerRegistration {
        let listeners = record.end_points.iter().map(|e| ListenerEndpoint {
            name: Arc::from(&*e.name),
            host: Arc::from(&*e.host),
            port: e.port,
            security_protocol: e.security_protocol,
        });
        let features = record.features.iter().map(|f| {
            let range = FeatureRange { min: f.min_supported_version, max: f.max_supported_version };
            (Arc::from(&*f.name), range)
        });
        ControllerRegistration {
            id: record.controller_id,
            incarnation_id: record.incarnation_id,
            listeners: listeners.collect(),
            features: features.collect(),
        }
    }

    pub fn to_record(&self) -> RegisterControllerRecord {
        let end_points = self.listeners.iter().map(|l| controller::ControllerEndpoint {
            name: (*l.name).into(),
            host: (*l.host).into(),
            port: l.port,
            security_protocol: l.security_protocol,
        });
        let features = self.features.iter().map(|(name, range)| controller::ControllerFeature {
            name: (**name).into(),
            min_supported_version: range.min,
            max_supported_version: range.max,
        });
        RegisterControllerRecord {
            controller_id: self.id,
            incarnation_id: self.incarnation_id,
            zk_migration_ready: false,
            end_points: end_points.collect(),
            features: features.collect(),
        }
    }
}
