//! Intercepts between nodes, as faults. Unlike a cut, each is in the way of only one kind of request.

use wire::ApiKey;
use wire::sans_io::Nanos;
use world::intercept::{Action, Api, Hit, Obstruction};
use world::{ProcId, SimTime};

use super::{BLOCKS, Fault, How, RunHistory, StepId};

/// The purpose for which one node needs another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum NodeTraffic {
    Replication,
    IsrChanges,
    /// Registration and heartbeats.
    Session,
    /// Elections, and the replication of the metadata log.
    Quorum,
    Markers,
    /// A leader's question to the coordinator before the first batch of a transaction.
    Verification,
    Any,
}

impl NodeTraffic {
    fn includes(self, api: Api) -> bool {
        use ApiKey::*;
        let traffic = match api {
            Api::Kafka(Fetch | OffsetForLeaderEpoch | ListOffsets) => NodeTraffic::Replication,
            Api::Kafka(AlterPartition) => NodeTraffic::IsrChanges,
            Api::Kafka(BrokerHeartbeat | BrokerRegistration) => NodeTraffic::Session,
            Api::MetadataFetch | Api::Kafka(FetchSnapshot | Vote | BeginQuorumEpoch) => NodeTraffic::Quorum,
            Api::Kafka(WriteTxnMarkers) => NodeTraffic::Markers,
            Api::Kafka(AddPartitionsToTxn) => NodeTraffic::Verification,
            // Any connection may begin with it.
            Api::Kafka(ApiVersions) => return true,
            _ => NodeTraffic::Any,
        };
        self == traffic || self == NodeTraffic::Any
    }
}

impl RunHistory {
    /// Begins or continues the fault of an intercept's `step`. One fault covers all hits, which may be countless.
    pub(super) fn on_node_hit(&mut self, at: SimTime, step: StepId, hit: &Hit, receiver: ProcId) {
        let (delay, until) = match hit.action {
            // The effect of the signal on its process is a fault of its own.
            Action::Process { .. } => (Nanos::ZERO, Some(at)),
            Action::Delay { by, .. } => (by, None),
            _ => (BLOCKS, None),
        };

        let how = How::Obstructed(hit.api, receiver);
        let faults = &mut self.process_mut(hit.client).faults;
        match faults.iter_mut().rfind(|it| it.step == Some(step) && it.how == how) {
            Some(fault) => fault.until = until,
            None => faults.push(Fault { delay, until, ..Fault::new(how, hit.client, at, Some(step)) }),
        }
    }

    pub(super) fn on_obstruction_ended(&mut self, at: SimTime, obstruction: &Obstruction) {
        let step = self.intercepts.get(obstruction.rule.0 as usize).copied();
        let how = How::Obstructed(obstruction.api, obstruction.receiver);
        let faults = &mut self.process_mut(obstruction.sender).faults;
        if let Some(fault) =
            faults.iter_mut().rfind(|it| it.step == step && it.how == how && it.until.is_none())
        {
            fault.until = Some(at);
        }
    }

    /// Returns the intercepts that have hit some traffic from one node to another.
    pub(crate) fn obstructions(
        &self,
        from: ProcId,
        to: ProcId,
        traffic: NodeTraffic,
    ) -> impl Iterator<Item = Fault> {
        self.faults_of(from).filter(
            move |it| matches!(it.how, How::Obstructed(api, peer) if peer == to && traffic.includes(api)),
        )
    }
}
