//! The first pass of error recovery: keys, types and settings, which are wrong regardless of the rest of the file.

use std::ops::Range;

use super::Errors;
use super::damage::Damage;
use crate::Implementation;
use crate::format::advice::advise;
use crate::format::settings::{ConfigScope, setting};
use crate::format::step::verb_words;
use crate::syntax::nearest::nearest;
use crate::syntax::schema::{Object, ObjectId, Schema};
use crate::syntax::tree::{Entry, Kind, Tree};

/// Reports these errors, and makes `root` match the schema. Returns false if that is not possible.
pub(super) fn repair(
    schema: &Schema,
    root: &mut Tree,
    implementation: Implementation,
    errors: &mut Errors,
    damage: &mut Damage,
) -> bool {
    // Advice on a key depends on its neighbours, which the repair may remove.
    let original = root.clone();
    let is_repaired = Repair { implementation, errors, damage }.value(schema, root, &[]);

    for error in &mut errors.list {
        advise(schema, &original, error);
    }
    is_repaired
}

/// In its methods, `keys` lead to the value, and the result says whether to keep it.
struct Repair<'a> {
    implementation: Implementation,
    errors: &'a mut Errors,
    damage: &'a mut Damage,
}

impl Repair<'_> {
    fn value(&mut self, schema: &Schema, tree: &mut Tree, keys: &[&str]) -> bool {
        let (schema, span) = (schema.alternative_for(tree).unwrap_or(schema), tree.span.clone());
        match (schema, &mut tree.kind) {
            _ if self.errors.is_cut_short => {}
            (Schema::Object(object), Kind::Map(_)) => return self.object(object, tree, keys),
            (Schema::List(inner), Kind::List(items)) => {
                items.retain_mut(|item| self.child(inner, item, keys, "", &span))
            }
            (Schema::Map(inner), Kind::Map(entries)) => {
                entries.retain_mut(|entry| self.child(inner, &mut entry.value, keys, &entry.key, &span));
            }
            _ => {
                let Err(error) = schema.check(tree) else { return true };
                self.errors.add(error);
                return self.replace(schema, tree);
            }
        }
        true
    }

    fn child(
        &mut self,
        schema: &Schema,
        tree: &mut Tree,
        keys: &[&str],
        key: &str,
        parent: &Range<usize>,
    ) -> bool {
        let keys = [keys, &[key]].concat();
        let is_kept = self.value(schema, tree, &keys);
        if !is_kept {
            self.damage.record_removal(&keys, parent.clone(), tree);
        }
        is_kept
    }

    /// Replaces a value of the wrong type if possible, so that the rest of its object can be checked.
    fn replace(&mut self, schema: &Schema, tree: &mut Tree) -> bool {
        let span = tree.span.clone();
        let fitting =
            |kind| Some(Tree { span: span.clone(), kind }).filter(|tree| schema.check(tree).is_ok());
        if let Some(unquoted) = tree.text().and_then(|text| fitting(Kind::Number(text.to_owned()))) {
            *tree = unquoted;
            return true;
        }
        let quantity = match schema {
            Schema::Duration | Schema::DurationRange => "1s",
            Schema::Rate => "1/s",
            _ => return false,
        };
        tree.kind = Kind::Text(quantity.to_owned());
        self.damage.record_replacement(tree);
        true
    }

    fn object(&mut self, object: &Object, tree: &mut Tree, keys: &[&str]) -> bool {
        let span = tree.span.clone();
        let mut absent: Vec<_> =
            object.fields.iter().filter(|field| tree.field(field.name).is_none()).collect();
        let mut has_unknown_key = false;
        // To take `action` for `section` would leave a step without a verb, and report that too.
        let lacks_verb = object.id == ObjectId::Step && verb_words().all(|verb| tree.field(verb).is_none());
        let is_candidate = |name: &&str| !lacks_verb || verb_words().any(|verb| verb == *name);
        let original = (object.id == ObjectId::Expectation).then(|| tree.clone());
        let Kind::Map(entries) = &mut tree.kind else { return false };
        entries.retain_mut(|entry| {
            if self.errors.is_cut_short {
                return true;
            }
            if object.field(&entry.key).is_none() {
                self.errors.add(object.unknown_key(entry));
                let near = nearest(&entry.key, absent.iter().map(|field| field.name).filter(is_candidate));
                let meant = near
                    .and_then(|name| object.field(name))
                    .filter(|field| field.schema.could_be(&entry.value));
                let Some(meant) = meant else {
                    has_unknown_key = true;
                    self.damage.record_unknown(keys, &entry.value);
                    return false;
                };
                absent.retain(|field| field.name != meant.name);
                entry.key = meant.name.to_owned();
                self.damage.record_renaming(entry);
            }
            let of_subject = original.as_ref().and_then(|tree| object.field_in(tree, &entry.key));
            let field =
                of_subject.or(object.field(&entry.key)).expect("an unknown key was renamed or removed");
            let is_kept = self.child(&field.schema, &mut entry.value, keys, &entry.key, &span);
            if let Some(scope) = ConfigScope::of(object.id).filter(|_| entry.key == "config") {
                self.settings(scope, &mut entry.value, keys);
            }
            is_kept
        });
        if object.id == ObjectId::Scenario && entries.iter().all(|entry| entry.key != "steps") {
            let value = Tree { span: 0..0, kind: Kind::List(Vec::new()) };
            entries.push(Entry { key: "steps".to_owned(), key_span: 0..0, value });
        }
        // An unknown key is probably the missing one under another name.
        for missing in absent.iter().filter(|field| field.required && !has_unknown_key) {
            self.errors.add(object.missing_key(tree, missing));
        }
        object.fields.iter().all(|field| !field.required || tree.field(field.name).is_some())
    }

    fn settings(&mut self, scope: ConfigScope, config: &mut Tree, keys: &[&str]) {
        let Kind::Map(entries) = &mut config.kind else { return };
        entries.retain(|entry| {
            let Some(Err(error)) =
                (!self.errors.is_cut_short).then(|| setting(entry, scope, self.implementation))
            else {
                return true;
            };
            self.errors.add(error);
            self.damage.record_removal(
                &[keys, &["config", &entry.key]].concat(),
                config.span.clone(),
                &entry.value,
            );
            // The setting may be a misspelt `log.dirs` or `broker.rack`.
            self.damage.record_unknown(keys, &entry.value);
            false
        });
    }
}
