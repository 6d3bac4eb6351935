//! Client quotas, ACLs, SCRAM credentials and delegation tokens, stored record by record.

use alloc::sync::Arc;
use alloc::vec::Vec;
use wire::records::client_quota_record::EntityData;
use wire::records::{
    ClientQuotaRecord, DelegationTokenRecord, RemoveUserScramCredentialRecord, UserScramCredentialRecord,
};
use wire::sorted::SortedMap;

use super::AclImage;

/// Entity of a quota: pairs of type (`user`, `client-id`, `ip`) and name (`None` for the default), sorted by
/// type.
pub type QuotaEntity = Vec<(Arc<str>, Option<Arc<str>>)>;

/// Client quotas (KIP-546) by entity and key. Values are stored as the bits of an IEEE 754 double, because
/// the image does no arithmetic on them.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct ClientQuotasImage {
    pub entities: SortedMap<QuotaEntity, SortedMap<Arc<str>, u64>>,
}

impl ClientQuotasImage {
    pub(super) fn apply(&mut self, record: &ClientQuotaRecord) {
        let entity = record.entity.iter();
        let entity = entity.map(|e| (Arc::from(&*e.entity_type), e.entity_name.as_deref().map(Arc::from)));
        let mut entity: QuotaEntity = entity.collect();
        entity.sort_by(Ord::cmp);
        if record.remove {
            if let Some(quotas) = self.entities.get_mut(&entity) {
                quotas.remove(&*record.key);
                if quotas.is_empty() {
                    self.entities.remove(&entity);
                }
            }
        } else {
            let quotas = self.entities.entry(entity).or_default();
            quotas.insert(Arc::from(&*record.key), record.value.to_bits());
        }
    }

    pub(super) fn to_records(&self) -> impl Iterator<Item = ClientQuotaRecord> {
        self.entities.iter().flat_map(|(entity, quotas)| {
            quotas.iter().map(|(key, &value)| ClientQuotaRecord {
                entity: entity
                    .iter()
                    .map(|(entity_type, name)| EntityData {
                        entity_type: (**entity_type).into(),
                        entity_name: name.as_deref().map(Into::into),
                    })
                    .collect(),
                key: (**key).into(),
                value: f64::from_bits(value),
                remove: false,
            })
        })
    }
}

/// ACLs, SCRAM credentials and delegation tokens.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct SecurityImage {
    pub acls: AclImage,
    /// SCRAM credentials by mechanism and user.
    pub scram: SortedMap<(i8, Arc<str>), UserScramCredentialRecord>,
    /// Delegation tokens by token id.
    pub delegation_tokens: SortedMap<Arc<str>, DelegationTokenRecord>,
}

impl SecurityImage {
    pub(super) fn set_scram(&mut self, record: &UserScramCredentialRecord) {
        self.scram.insert((record.mechanism, Arc::from(&*record.name)), record.clone());
    }

    pub(super) fn remove_scram(&mut self, record: &RemoveUserScramCredentialRecord) {
        self.scram.remove(&(record.mechanism, Arc::from(&*record.name)));
    }
}
