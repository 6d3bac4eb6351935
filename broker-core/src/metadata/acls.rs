//! The ACLs of the metadata log, indexed by id and by resource.

use alloc::sync::Arc;
use alloc::vec::Vec;

use hashbrown::HashTable;
use wire::Uuid;
use wire::acl::{
    AclBinding, AclEntry, Operation, PatternType, Permission, ResourcePattern, ResourceType, WILDCARD,
};
use wire::records::AccessControlEntryRecord;
use wire::sorted::SortedMap;

use crate::hash::hash_of;

/// All ACLs. Clones share them until one of them changes.
#[derive(Clone, Debug, Default)]
pub struct AclImage {
    tables: Option<Arc<Tables>>,
    /// Offset of the record or snapshot that changed the ACLs last.
    changed_at: Option<i64>,
}

#[derive(Clone, Debug, Default)]
struct Tables {
    by_id: HashTable<(Uuid, Arc<AclBinding>)>,
    /// The ACLs whose patterns have the same resource type and name. No list is empty.
    by_name: HashTable<Vec<Arc<AclBinding>>>,
    /// The number of prefixed ACLs by the length of the prefix, so that a lookup tries only these lengths.
    prefix_lengths: SortedMap<usize, usize>,
}

fn name_of(acl: &AclBinding) -> (ResourceType, &str) {
    (acl.pattern.resource_type, &acl.pattern.name)
}

impl AclImage {
    /// Returns a number that grows whenever the ACLs change. Nodes of one cluster that have the same number
    /// have the same ACLs.
    #[inline]
    pub fn version(&self) -> i64 {
        self.changed_at.unwrap_or(-1)
    }

    pub fn len(&self) -> usize {
        self.tables.as_ref().map_or(0, |tables| tables.by_id.len())
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns the ACLs for which `wanted` is true, in the order of their ids.
    pub fn select(&self, mut wanted: impl FnMut(&AclBinding) -> bool) -> Vec<(Uuid, &AclBinding)> {
        let all = self.tables.iter().flat_map(|tables| tables.by_id.iter());
        let mut selected: Vec<_> =
            all.map(|(id, acl)| (*id, &**acl)).filter(|(_, acl)| wanted(acl)).collect();
        selected.sort_unstable_by_key(|(id, _)| *id);
        selected
    }

    pub fn contains(&self, acl: &AclBinding) -> bool {
        self.named(name_of(acl)).any(|known| known == acl)
    }

    /// Returns the ACLs that apply to a resource: by its name, by a prefix of it, or by the wildcard.
    pub fn covering<'a>(&'a self, kind: ResourceType, name: &'a str) -> impl Iterator<Item = &'a AclBinding> {
        let of_type = move |name: &'a str, pattern_type: PatternType| {
            self.named((kind, name)).filter(move |acl| acl.pattern.pattern_type == pattern_type)
        };
        let lengths = self.tables.iter().flat_map(|tables| tables.prefix_lengths.keys());
        let prefixes = lengths.filter_map(move |length| name.get(..*length));
        let literal = [name, WILDCARD].into_iter().flat_map(move |name| of_type(name, PatternType::Literal));
        literal.chain(prefixes.flat_map(move |prefix| of_type(prefix, PatternType::Prefixed)))
    }

    fn named<'a>(&'a self, key: (ResourceType, &str)) -> impl Iterator<Item = &'a AclBinding> + use<'a> {
        let tables = self.tables.as_ref();
        let found =
            tables.and_then(|tables| tables.by_name.find(hash_of(&key), |acls| name_of(&acls[0]) == key));
        found.into_iter().flatten().map(|acl| &**acl)
    }

    /// Adds an ACL, or replaces the one with this id.
    pub(crate) fn insert(&mut self, id: Uuid, acl: AclBinding, offset: i64) {
        self.remove(id, offset);
        let tables = Arc::make_mut(self.tables.get_or_insert_default());
        let acl = Arc::new(acl);
        if acl.pattern.pattern_type == PatternType::Prefixed {
            *tables.prefix_lengths.entry(acl.pattern.name.len()).or_default() += 1;
        }
        let key = name_of(&acl);
        match tables.by_name.find_mut(hash_of(&key), |acls| name_of(&acls[0]) == key) {
            Some(acls) => acls.push(acl.clone()),
            None => {
                let acls = alloc::vec![acl.clone()];
                tables.by_name.insert_unique(hash_of(&key), acls, |acls| hash_of(&name_of(&acls[0])));
            }
        }
        tables.by_id.insert_unique(hash_of(&id.0), (id, acl), |(id, _)| hash_of(&id.0));
    }

    pub(super) fn remove(&mut self, id: Uuid, offset: i64) {
        self.set_version(offset);
        let Some(tables) = self.tables.as_mut().map(Arc::make_mut) else { return };
        let Ok(entry) = tables.by_id.find_entry(hash_of(&id.0), |(known, _)| *known == id) else { return };
        let ((_, acl), _) = entry.remove();
        let key = name_of(&acl);
        if let Ok(mut entry) = tables.by_name.find_entry(hash_of(&key), |acls| name_of(&acls[0]) == key) {
            entry.get_mut().retain(|other| !Arc::ptr_eq(other, &acl));
            if entry.get().is_empty() {
                entry.remove();
            }
        }
        if acl.pattern.pattern_type == PatternType::Prefixed {
            let count = tables.prefix_lengths.entry(key.1.len()).or_default();
            *count -= 1;
            if *count == 0 {
                tables.prefix_lengths.remove(&key.1.len());
            }
        }
    }

    pub(super) fn set_version(&mut self, offset: i64) {
        self.changed_at = Some(offset);
    }

    pub(super) fn to_records(&self) -> impl Iterator<Item = AccessControlEntryRecord> {
        self.select(|_| true).into_iter().map(|(id, acl)| acl_to_record(id, acl.clone()))
    }
}

/// Compares the ACLs, but not their history.
impl PartialEq for AclImage {
    fn eq(&self, other: &AclImage) -> bool {
        self.len() == other.len() && self.select(|_| true) == other.select(|_| true)
    }
}

pub(crate) fn acl_to_record(id: Uuid, acl: AclBinding) -> AccessControlEntryRecord {
    let AclBinding { pattern, entry } = acl;
    AccessControlEntryRecord {
        id,
        resource_type: pattern.resource_type.code(),
        resource_name: pattern.name,
        pattern_type: pattern.pattern_type.code(),
        principal: entry.principal,
        host: entry.host,
        operation: entry.operation.code(),
        permission_type: entry.permission.code(),
    }
}

pub(super) fn acl_from_record(record: &AccessControlEntryRecord) -> AclBinding {
    AclBinding {
        pattern: ResourcePattern {
            resource_type: ResourceType::from_code(record.resource_type),
            name: record.resource_name.clone(),
            pattern_type: PatternType::from_code(record.pattern_type),
        },
        entry: AclEntry {
            principal: record.principal.clone(),
            host: record.host.clone(),
            operation: Operation::from_code(record.operation),
            permission: Permission::from_code(record.permission_type),
        },
    }
}
