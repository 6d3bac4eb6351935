//! Resolves the quota that applies to a user and client id (`ClientQuotaManager.DefaultQuotaCallback`).
//!
//! Only the first matching quota in this order applies:
//!
//! 1. user and client id
//! 2. user and default client id
//! 3. user
//! 4. default user and client id
//! 5. default user and default client id
//! 6. default user
//! 7. client id
//! 8. default client id
//!
//! A user quota is shared by all of the user's clients, and a client id quota by all users of that id. A
//! default quota applies to each user or client id separately.

use core::cmp::Ordering;

use alloc::sync::Arc;
use alloc::vec::Vec;

use super::rate::Bound;
use crate::metadata::{ClientQuotasImage, QuotaEntity};

/// One component (user or client id) of a quota entity.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum EntityPart<T> {
    /// The entity does not have this component.
    Absent,
    /// Matches any name without a quota of its own.
    Default,
    /// Matches this name.
    Named(T),
}

impl EntityPart<Arc<str>> {
    fn as_ref(&self) -> EntityPart<&str> {
        match self {
            EntityPart::Absent => EntityPart::Absent,
            EntityPart::Default => EntityPart::Default,
            EntityPart::Named(name) => EntityPart::Named(name),
        }
    }
}

/// Key of a shared usage measurement. A field is empty if the quota does not depend on it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Tags<'a> {
    pub user: &'a str,
    pub client_id: &'a str,
}

#[derive(Clone, Debug)]
struct Limit {
    user: EntityPart<Arc<str>>,
    client_id: EntityPart<Arc<str>>,
    bound: Bound,
}

/// All quotas of one kind.
#[derive(Clone, Debug, Default)]
pub struct Limits {
    /// Sorted by user, then client id.
    limits: Vec<Limit>,
    /// Bits of [`levels`].
    levels: u8,
}

/// Bit flags for the levels at which quotas exist (`QuotaTypes`). If only one level is in use, lookups skip
/// the others.
mod levels {
    pub(super) const CLIENT_ID: u8 = 1;
    pub(super) const USER: u8 = 2;
    pub(super) const USER_AND_CLIENT_ID: u8 = 4;
}

impl Limits {
    /// Collects the quotas with this key, for example `producer_byte_rate`.
    pub fn from_image(image: &ClientQuotasImage, key: &str) -> Limits {
        let mut limits = Limits::default();
        for (entity, quotas) in &image.entities {
            let Some(&bits) = quotas.get(key) else { continue };
            let (user, client_id) = (entity_part(entity, "user"), entity_part(entity, "client-id"));
            limits.levels |= match (&user, &client_id) {
                // An IP quota, which does not apply to clients.
                (EntityPart::Absent, EntityPart::Absent) => continue,
                (EntityPart::Absent, _) => levels::CLIENT_ID,
                (_, EntityPart::Absent) => levels::USER,
                (_, _) => levels::USER_AND_CLIENT_ID,
            };
            limits.limits.push(Limit { user, client_id, bound: Bound::from_double_bits(bits) });
        }
        limits.limits.sort_by(|a, b| a.cmp_entity(b.user.as_ref(), b.client_id.as_ref()));
        limits
    }

    pub fn is_empty(&self) -> bool {
        self.limits.is_empty()
    }

    /// Returns the tags under which a client's usage is measured (`quotaMetricTags`).
    pub fn tags<'a>(&self, user: &'a str, client_id: &'a str) -> Tags<'a> {
        let both = Tags { user, client_id };
        let by_user = Tags { user, client_id: "" };
        let by_client_id = Tags { user: "", client_id };
        match self.levels {
            0 | levels::CLIENT_ID => return by_client_id,
            levels::USER => return by_user,
            levels::USER_AND_CLIENT_ID => return both,
            _ => {}
        }
        use EntityPart::{Absent, Default, Named};
        let precedence = [
            (Named(user), Named(client_id), both),
            (Named(user), Default, both),
            (Named(user), Absent, by_user),
            (Default, Named(client_id), both),
            (Default, Default, both),
            (Default, Absent, by_user),
        ];
        let found = precedence.into_iter().find(|&(user, client_id, _)| self.get(user, client_id).is_some());
        found.map_or(by_client_id, |(_, _, tags)| tags)
    }

    /// Returns the bound for these tags (`quotaLimit`), or `None` if they are unlimited.
    pub fn limit(&self, tags: Tags<'_>) -> Option<Bound> {
        use EntityPart::{Absent, Default, Named};
        let (user, client_id) = (Named(tags.user), Named(tags.client_id));
        match (tags.user.is_empty(), tags.client_id.is_empty()) {
            (false, false) => (self.get(user, client_id))
                .or_else(|| self.get(user, Default))
                .or_else(|| self.get(Default, client_id))
                .or_else(|| self.get(Default, Default)),
            (false, true) => self.get(user, Absent).or_else(|| self.get(Default, Absent)),
            (true, false) => self.get(Absent, client_id).or_else(|| self.get(Absent, Default)),
            (true, true) => None,
        }
    }

    fn get(&self, user: EntityPart<&str>, client_id: EntityPart<&str>) -> Option<Bound> {
        let at = self.limits.binary_search_by(|limit| limit.cmp_entity(user, client_id)).ok()?;
        Some(self.limits[at].bound)
    }
}

impl Limit {
    fn cmp_entity(&self, user: EntityPart<&str>, client_id: EntityPart<&str>) -> Ordering {
        (self.user.as_ref(), self.client_id.as_ref()).cmp(&(user, client_id))
    }
}

fn entity_part(entity: &QuotaEntity, kind: &str) -> EntityPart<Arc<str>> {
    match entity.iter().find(|(other, _)| **other == *kind) {
        None => EntityPart::Absent,
        Some((_, None)) => EntityPart::Default,
        Some((_, Some(name))) => EntityPart::Named(name.clone()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::vec;

    /// Builds an image from entities such as `user=ann client-id=*` and their values. `*` is the default
    /// entity.
    fn image(quotas: &[(&str, u32)]) -> ClientQuotasImage {
        let mut image = ClientQuotasImage::default();
        for &(entity, value) in quotas {
            let mut parts = QuotaEntity::new();
            for word in entity.split(' ') {
                let (kind, name) = word.split_once('=').expect("a part of an entity is kind=name");
                parts.push((kind.into(), (name != "*").then(|| name.into())));
            }
            parts.sort_by(Ord::cmp);
            let value = f64::from(value).to_bits();
            image.entities.entry(parts).or_default().insert("producer_byte_rate".into(), value);
        }
        image
    }

    fn effective_quota(quotas: &[(&str, u32)], user: &str, client_id: &str) -> Option<Bound> {
        let limits = Limits::from_image(&image(quotas), "producer_byte_rate");
        limits.limit(limits.tags(user, client_id))
    }

    /// One quota on each level, in order of precedence.
    const ALL: [(&str, u32); 8] = [
        ("user=ann client-id=c", 1),
        ("user=ann client-id=*", 2),
        ("user=ann", 3),
        ("user=* client-id=c", 4),
        ("user=* client-id=*", 5),
        ("user=*", 6),
        ("client-id=c", 7),
        ("client-id=*", 8),
    ];

    #[test]
    fn first_matching_level_applies() {
        // Remove quotas in order of precedence; each time the next one applies.
        for from in 0..ALL.len() {
            let expected = Some(Bound::per_second(u64::from(ALL[from].1)));
            assert_eq!(effective_quota(&ALL[from..], "ann", "c"), expected, "without the first {from}");
        }
        assert_eq!(effective_quota(&[], "ann", "c"), None);
    }

    #[test]
    fn quotas_apply_only_to_matching_clients() {
        let table =
            [("ann", "c", Some(1)), ("ann", "d", Some(2)), ("bob", "c", Some(4)), ("bob", "d", Some(5))];
        for (user, client_id, expected) in table {
            let expected = expected.map(Bound::per_second);
            assert_eq!(effective_quota(&ALL, user, client_id), expected, "{user} {client_id}");
        }
        // A user quota takes precedence over a client id quota. A user without one falls through to the
        // client id.
        let users_and_ids = [("user=ann", 3), ("client-id=c", 7)];
        assert_eq!(effective_quota(&users_and_ids, "ann", "c"), Some(Bound::per_second(3)));
        assert_eq!(effective_quota(&users_and_ids, "bob", "c"), Some(Bound::per_second(7)));
        assert_eq!(effective_quota(&users_and_ids, "bob", "d"), None);
        // No client id quota applies to an empty client id.
        assert_eq!(effective_quota(&[("client-id=*", 8)], "bob", ""), None);
        assert_eq!(effective_quota(&[("user=*", 6)], "bob", ""), Some(Bound::per_second(6)));
    }

    #[test]
    fn clients_sharing_a_quota_share_tags() {
        let tags = |quotas: &[(&str, u32)], user: &str, client_id: &str| {
            let limits = Limits::from_image(&image(quotas), "producer_byte_rate");
            let tags = limits.tags(user, client_id);
            vec![alloc::string::String::from(tags.user), tags.client_id.into()]
        };
        assert_eq!(tags(&[("user=ann", 3)], "ann", "c"), ["ann", ""]);
        assert_eq!(tags(&[("client-id=*", 3)], "ann", "c"), ["", "c"]);
        assert_eq!(tags(&[("user=* client-id=*", 3)], "ann", "c"), ["ann", "c"]);
        assert_eq!(tags(&ALL[2..], "ann", "c"), ["ann", ""]);
        assert_eq!(tags(&ALL[2..], "bob", "c"), ["bob", "c"]);
        assert_eq!(tags(&ALL[5..], "bob", "c"), ["bob", ""]);
        assert_eq!(tags(&[("user=ann", 3), ("client-id=c", 7)], "bob", "c"), ["", "c"]);
    }

    #[test]
    fn ip_quotas_and_other_keys_are_ignored() {
        let mut image = image(&[("ip=10.0.0.1", 9)]);
        let entity = vec![(Arc::from("client-id"), Some(Arc::from("c")))];
        image.entities.entry(entity).or_default().insert("consumer_byte_rate".into(), 1f64.to_bits());
        assert!(Limits::from_image(&image, "producer_byte_rate").is_empty());
        assert!(!Limits::from_image(&image, "consumer_byte_rate").is_empty());
    }
}
