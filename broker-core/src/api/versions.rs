//! ApiVersions (KIP-35, KIP-511, KIP-584).

use alloc::vec::Vec;

use wire::error::ErrorCode;
use wire::messages::api_versions_response::{ApiVersion, FinalizedFeatureKey, SupportedFeatureKey};
use wire::messages::{ApiVersionsRequest, ApiVersionsResponse};
use wire::{ApiKey, VersionRange};

use super::View;
use super::incoming::{advertised, apis};
use crate::io::Listener;
use crate::metadata::feature;
use crate::net::is_valid_api_versions;

/// Handles a request of a supported version.
pub fn handle<'a>(
    view: View<'a>,
    listener: Listener,
    version: i16,
    request: &ApiVersionsRequest<'_>,
) -> ApiVersionsResponse<'a> {
    if !is_valid_api_versions(version, request) {
        return ApiVersionsResponse {
            error_code: ErrorCode::INVALID_REQUEST.0,
            ..ApiVersionsResponse::default()
        };
    }
    let range = |key: ApiKey| advertised(key, listener).map(|range| api(key, range));
    let features = &view.image.features;
    let finalized = |name: &'a str, level: i16| FinalizedFeatureKey {
        name: name.into(),
        max_version_level: level,
        min_version_level: level,
    };
    let served = features.others().filter(|(name, _)| feature::is_served(name));
    let mut finalized_features: Vec<_> = served.map(|(name, level)| finalized(name, level)).collect();
    if view.kraft_version > 0 {
        finalized_features.push(finalized(feature::KRAFT_VERSION, view.kraft_version));
    }
    finalized_features.push(finalized(feature::METADATA_VERSION, features.metadata_version()));
    let mut api_keys: Vec<_> = apis(listener).iter().copied().filter_map(range).collect();
    if view.config.log_dirs.len() < 2 && !view.config.always_offers_moves {
        api_keys.retain(|api| api.api_key != ApiKey::AlterReplicaLogDirs as i16);
    }
    if listener == Listener::Controller && view.config.security.of(listener).protocol.uses_sasl() {
        // The connection's authenticator answers these.
        let sasl = [ApiKey::SaslHandshake, ApiKey::SaslAuthenticate].into_iter();
        api_keys.extend(sasl.filter_map(|key| Some(api(key, key.info().stable()?))));
        api_keys.sort_by_key(|api| api.api_key);
    }
    ApiVersionsResponse {
        api_keys,
        // Up to version 3, a minimum of 0 must not be sent: clients reject it as invalid (KAFKA-17011).
        supported_features: feature::SUPPORTED
            .iter()
            .filter(|(name, range)| feature::is_served(name) && (version >= 4 || range.min > 0))
            .map(|(name, range)| SupportedFeatureKey {
                name: (*name).into(),
                min_version: range.min,
                max_version: range.max,
            })
            .collect(),
        finalized_features_epoch: view.image.offset,
        finalized_features,
        ..ApiVersionsResponse::default()
    }
}

/// Builds the version 0 response to a request of an unsupported version. It lists the supported versions of
/// ApiVersions.
pub fn unsupported_version_response(listener: Listener) -> ApiVersionsResponse<'static> {
    let own = advertised(ApiKey::ApiVersions, listener).expect("every listener serves ApiVersions");
    ApiVersionsResponse {
        error_code: ErrorCode::UNSUPPORTED_VERSION.0,
        api_keys: alloc::vec![api(ApiKey::ApiVersions, own)],
        ..ApiVersionsResponse::default()
    }
}

fn api(key: ApiKey, range: VersionRange) -> ApiVersion {
    ApiVersion { api_key: key as i16, min_version: range.min, max_version: range.max }
}
