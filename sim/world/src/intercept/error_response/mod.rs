//! Builds the response to a request that failed entirely, as `AbstractRequest.getErrorResponse` does. An API has either
//! one error code, or one for each requested item.

mod groups;
mod partitions;

use broker_core::api::incoming::BROKER_APIS;
use broker_core::authorizer::refusal;
use broker_core::error::ApiError;
use broker_core::error::response::error_response as controller_error;
use wire::frame::{ResponseHeader, encode_any_response};
use wire::messages::*;
use wire::{ApiKey, ErrorCode, Reader, Rope};

use super::request::{FetchSession, Header, Request};

/// Returns true if the requests of an API can be answered with an error. WriteTxnMarkers is the only one that the core
/// serves and that cannot: coordinators send it.
pub fn can_fail(api: ApiKey) -> bool {
    BROKER_APIS.contains(&api) && api != ApiKey::WriteTxnMarkers
}

/// Returns all errors of Kafka.
pub fn all_errors() -> impl Iterator<Item = ErrorCode> {
    let unknown = ErrorCode::UNKNOWN_SERVER_ERROR;
    std::iter::once(unknown).chain((1..).map(ErrorCode).take_while(move |code| code.name() != unknown.name()))
}

/// Puts an error into the partitions of a broker's response that have succeeded. Returns `None` if there are none.
pub(super) fn fail_applied(header: Header, frame: &Rope, code: ErrorCode) -> Option<Rope> {
    let mut reader = Reader::new(frame);
    ResponseHeader::decode(&mut reader, header.api, header.version).ok()?;
    let mut response = AnyResponse::decode(header.api, header.version, &mut reader).ok()?;
    let mut applied: Vec<&mut i16> = match &mut response {
        AnyResponse::Produce(r) => {
            let partitions = r.responses.iter_mut().flat_map(|topic| &mut topic.partition_responses);
            partitions.map(|partition| &mut partition.error_code).collect()
        }
        AnyResponse::DeleteRecords(r) => {
            let partitions = r.topics.iter_mut().flat_map(|topic| &mut topic.partitions);
            partitions.map(|partition| &mut partition.error_code).collect()
        }
        AnyResponse::Metadata(r) => {
            r.topics.iter_mut().flat_map(|topic| &mut topic.partitions).for_each(|it| it.leader_id = -1);
            let partitions = r.topics.iter_mut().flat_map(|topic| &mut topic.partitions);
            partitions.map(|partition| &mut partition.error_code).collect()
        }
        _ => return None,
    };
    applied.retain(|error| **error == ErrorCode::NONE.0);
    if applied.is_empty() {
        return None;
    }
    applied.into_iter().for_each(|error| *error = code.0);
    encode(header, &response)
}

/// Returns the response without its size prefix, or `None` if this request has no place for the error.
///
/// `cluster` has the brokers for a Metadata response, without which clients ignore it.
pub(super) fn error_frame(
    request: &Request<'_>,
    code: ErrorCode,
    session: &FetchSession,
    cluster: Option<&MetadataResponse<'static>>,
) -> Option<Rope> {
    let (version, body) = (request.header.version, request.body.as_ref()?);
    let error = ApiError::without_message(code);
    let response = match body {
        AnyRequest::Fetch(_) => AnyResponse::Fetch(partitions::fetch(session, version, code)?),
        AnyRequest::Metadata(r) => AnyResponse::Metadata(partitions::metadata(r, version, code, cluster)?),
        AnyRequest::OffsetFetch(r) if groups::OF_PARTITIONS.contains(&code) => {
            AnyResponse::OffsetFetch(groups::offset_fetch(r, code.0)?)
        }
        AnyRequest::LeaveGroup(r) if version >= 3 && groups::OF_MEMBERS.contains(&code) => {
            AnyResponse::LeaveGroup(groups::leave_group(r, code.0))
        }
        AnyRequest::ElectLeaders(_) if version < 1 => return None,
        AnyRequest::DescribeLogDirs(_) if version < 3 => return None,
        _ => partitions::response(body, code.0)
            .or_else(|| own_response(body, version, code.0))
            .or_else(|| refusal::of_client(body, version, &error).filter(|_| can_fail(body.key())))
            .or_else(|| controller_error(body, version, &error))?,
    };
    encode(request.header, &response)
}

fn encode(header: Header, response: &AnyResponse<'_>) -> Option<Rope> {
    let mut frame = encode_any_response(header.version, header.correlation_id, response).ok()?;
    frame.advance(4);
    Some(frame)
}

/// Builds a struct from some of its fields.
macro_rules! with {
    ($($type:ident)::+ { $($field:ident $(: $value:expr)?),* $(,)? }) => {
        $($type)::+ { $($field $(: $value)?,)* ..Default::default() }
    };
}
use with;

/// Maps the items of a request to those of its response.
fn each<'a, T, U>(items: &'a [T], convert: impl FnMut(&'a T) -> U) -> Vec<U> {
    items.iter().map(convert).collect()
}

/// Responds to the requests that an authorizer never refuses as a whole, or refuses with another message.
fn own_response<'a>(request: &'a AnyRequest<'a>, version: i16, error_code: i16) -> Option<AnyResponse<'a>> {
    Some(match request {
        AnyRequest::ApiVersions(_) => AnyResponse::ApiVersions(with!(ApiVersionsResponse { error_code })),
        AnyRequest::ListGroups(_) => AnyResponse::ListGroups(with!(ListGroupsResponse { error_code })),
        AnyRequest::ListTransactions(_) => {
            AnyResponse::ListTransactions(with!(ListTransactionsResponse { error_code }))
        }
        AnyRequest::FindCoordinator(_) if version < 4 => {
            AnyResponse::FindCoordinator(with!(FindCoordinatorResponse { error_code, node_id: -1, port: -1 }))
        }
        AnyRequest::OffsetFetch(r) if version >= 8 => {
            use offset_fetch_response::*;
            let groups = each(&r.groups, |group| {
                with!(OffsetFetchResponseGroup { group_id: group.group_id.clone(), error_code })
            });
            AnyResponse::OffsetFetch(with!(OffsetFetchResponse { groups }))
        }
        AnyRequest::DescribeClientQuotas(_) => {
            AnyResponse::DescribeClientQuotas(with!(DescribeClientQuotasResponse {
                error_code,
                entries: None
            }))
        }
        AnyRequest::DescribeConfigs(r) => {
            let results = each(&r.resources, |resource| {
                with!(describe_configs_response::DescribeConfigsResult {
                    error_code,
                    resource_type: resource.resource_type,
                    resource_name: resource.resource_name.clone(),
                })
            });
            AnyResponse::DescribeConfigs(with!(DescribeConfigsResponse { results }))
        }
        _ => return None,
    })
}
