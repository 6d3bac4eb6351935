use wire::frame::encode_any_response;
use wire::{ApiKey, ErrorCode};

use super::*;
use crate::api::incoming::advertised;
use crate::controller::Controller;
use crate::io::Listener;

/// Returns an empty request of every API that the controller handles or a broker forwards.
fn requests() -> alloc::vec::Vec<AnyRequest<'static>> {
    macro_rules! empty {
        ($($api:ident: $request:ident),* $(,)?) => {
            alloc::vec![$(AnyRequest::$api($request::default())),*]
        };
    }
    empty![
        BrokerRegistration: BrokerRegistrationRequest,
        BrokerHeartbeat: BrokerHeartbeatRequest,
        ControllerRegistration: ControllerRegistrationRequest,
        UnregisterBroker: UnregisterBrokerRequest,
        AllocateProducerIds: AllocateProducerIdsRequest,
        AlterPartition: AlterPartitionRequest,
        AssignReplicasToDirs: AssignReplicasToDirsRequest,
        CreateTopics: CreateTopicsRequest,
        DeleteTopics: DeleteTopicsRequest,
        CreatePartitions: CreatePartitionsRequest,
        ElectLeaders: ElectLeadersRequest,
        IncrementalAlterConfigs: IncrementalAlterConfigsRequest,
        AlterConfigs: AlterConfigsRequest,
        AlterPartitionReassignments: AlterPartitionReassignmentsRequest,
        ListPartitionReassignments: ListPartitionReassignmentsRequest,
        AlterClientQuotas: AlterClientQuotasRequest,
        AlterUserScramCredentials: AlterUserScramCredentialsRequest,
        CreateAcls: CreateAclsRequest,
        DeleteAcls: DeleteAclsRequest,
        CreateDelegationToken: CreateDelegationTokenRequest,
        RenewDelegationToken: RenewDelegationTokenRequest,
        ExpireDelegationToken: ExpireDelegationTokenRequest,
        UpdateFeatures: UpdateFeaturesRequest,
        DescribeQuorum: DescribeQuorumRequest,
        AddRaftVoter: AddRaftVoterRequest,
        RemoveRaftVoter: RemoveRaftVoterRequest,
    ]
}

#[test]
fn every_controller_api_has_an_error_response_in_every_version() {
    let error = ApiError::with_default_message(ErrorCode::REQUEST_TIMED_OUT);
    let requests = requests();
    for key in (0..i16::MAX).filter_map(ApiKey::from_i16) {
        let by_broker = advertised(key, Listener::Broker).filter(|_| key.info().forwardable);
        let by_controller = advertised(key, Listener::Controller).filter(|_| Controller::handles(key));
        let Some(versions) = by_broker.or(by_controller) else { continue };
        let request = requests.iter().find(|r| r.key() == key);
        let request = request.unwrap_or_else(|| {
            panic!("{key} is handled by the controller, but this test has no request for it")
        });
        for version in versions.min..=versions.max {
            let response = error_response(request, version, &error).unwrap();
            assert_eq!(response.key(), key);
            encode_any_response(version, 1, &response).unwrap_or_else(|e| panic!("{key} v{version}: {e}"));
        }
    }
}

#[test]
fn quota_error_response_lists_every_entity() {
    let part = alter_client_quotas_request::EntityData {
        entity_type: "client-id".into(),
        entity_name: Some("shop".into()),
    };
    let entry = alter_client_quotas_request::EntryData { entity: alloc::vec![part], ..Default::default() };
    let entries = alloc::vec![entry.clone(), entry];
    let request = AnyRequest::AlterClientQuotas(AlterClientQuotasRequest { entries, validate_only: false });
    let error = ApiError::with_default_message(ErrorCode::REQUEST_TIMED_OUT);
    let Some(AnyResponse::AlterClientQuotas(response)) = error_response(&request, 1, &error) else {
        panic!()
    };
    assert_eq!(response.entries.len(), 2);
    for entry in &response.entries {
        assert_eq!(entry.error_code, ErrorCode::REQUEST_TIMED_OUT.0);
        assert_eq!(entry.error_message.as_deref(), Some(ErrorCode::REQUEST_TIMED_OUT.message()));
        assert_eq!(entry.entity[0].entity_name.as_deref(), Some("shop"));
    }
}
