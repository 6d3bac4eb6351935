//! DescribeCluster (KIP-700, KIP-919): lists the brokers or the controllers, and the controller id.

use alloc::borrow::Cow;
use alloc::format;
use alloc::vec::Vec;

use wire::error::ErrorCode;
use wire::messages::describe_cluster_response::DescribeClusterBroker;
use wire::messages::{DescribeClusterRequest, DescribeClusterResponse};

use super::{CLUSTER_OPERATIONS, View};
use crate::access::NO_OPERATIONS;
use crate::io::Listener;

/// Returns the wire id and the name of a listener's endpoint type.
fn endpoint_type(listener: Listener) -> (i8, &'static str) {
    match listener {
        Listener::Broker | Listener::Client(_) => (1, "BROKER"),
        Listener::Controller => (2, "CONTROLLER"),
    }
}

/// Handles a request received on `listener`. `controller` is the quorum leader; a broker reports an unfenced
/// broker instead, selected by `random`.
pub fn handle<'a>(
    view: View<'a>,
    listener: Listener,
    version: i16,
    request: &DescribeClusterRequest,
    controller: Option<i32>,
    random: u32,
) -> DescribeClusterResponse<'a> {
    let (own_type, own_name) = endpoint_type(listener);
    let error_response = |error: ErrorCode, message: Cow<'static, str>| DescribeClusterResponse {
        error_code: if version == 0 { ErrorCode::INVALID_REQUEST } else { error }.0,
        error_message: Some(message),
        ..DescribeClusterResponse::default()
    };
    let requested = [Listener::Broker, Listener::Controller]
        .into_iter()
        .map(endpoint_type)
        .find(|(id, _)| *id == request.endpoint_type);
    let Some((_, requested_name)) = requested else {
        let message = format!("Unsupported endpoint type {}", request.endpoint_type);
        return error_response(ErrorCode::UNSUPPORTED_ENDPOINT_TYPE, message.into());
    };
    if request.endpoint_type != own_type {
        let message = format!(
            "The request was sent to an endpoint of type {own_name}, but we wanted an endpoint of type {requested_name}"
        );
        return error_response(ErrorCode::MISMATCHED_ENDPOINT_TYPE, message.into());
    }
    let nodes = match listener {
        Listener::Broker | Listener::Client(_) => brokers(view, request.include_fenced_brokers),
        Listener::Controller => controllers(view),
    };
    let controller = match listener {
        Listener::Broker | Listener::Client(_) => view.random_alive_broker(random),
        Listener::Controller => controller.unwrap_or(-1),
    };
    // The leader may be known before its registration is. It is reported as -1 until then.
    let known = nodes.iter().any(|n| n.broker_id == controller);
    DescribeClusterResponse {
        endpoint_type: own_type,
        cluster_id: view.cluster_id.into(),
        controller_id: if known { controller } else { -1 },
        brokers: nodes,
        cluster_authorized_operations: match request.include_cluster_authorized_operations {
            true => CLUSTER_OPERATIONS,
            false => NO_OPERATIONS,
        },
        ..DescribeClusterResponse::default()
    }
}

fn brokers(view: View<'_>, include_fenced: bool) -> Vec<DescribeClusterBroker<'_>> {
    let name = view.listener;
    let selected = view.image.brokers.values().filter(|b| include_fenced || !b.fenced);
    selected
        .filter_map(|broker| {
            let endpoint = broker.listener(name)?;
            Some(DescribeClusterBroker {
                broker_id: broker.id,
                host: (&*endpoint.host).into(),
                port: i32::from(endpoint.port),
                rack: broker.rack.as_deref().map(Cow::Borrowed),
                is_fenced: broker.fenced,
            })
        })
        .collect()
}

fn controllers(view: View<'_>) -> Vec<DescribeClusterBroker<'_>> {
    let name = view.config.controller_listener().map_or("CONTROLLER", |l| l.name.as_str());
    let all = view.image.controllers.values();
    all.filter_map(|controller| {
        let endpoint = controller.listeners.iter().find(|l| &*l.name == name)?;
        Some(DescribeClusterBroker {
            broker_id: controller.id,
            host: (&*endpoint.host).into(),
            port: i32::from(endpoint.port),
            rack: None,
            is_fenced: false,
        })
    })
    .collect()
}
