//! Rejects options that the verdict on programs cannot honour.

use crate::Client;
use crate::diagnostic::Diagnostic;
use crate::syntax::tree::Tree;

pub(super) fn check(root: &Tree, clients: &[Client]) -> Result<(), Diagnostic> {
    let programs = || clients.iter().filter_map(Client::program);
    if programs().next().is_some() {
        super::delivery::check_producer_references(root, clients)?;
    }

    let has_delivery = programs().any(|program| program.delivery.is_some());
    let restore = root.field("finally").and_then(|finally| finally.field("restore"));
    if let Some(restore) = restore.filter(|restore| has_delivery && restore.boolean() == Some(false)) {
        let text = "a scenario with a \"delivery\" is always restored, so that its program can catch up";
        return Err(restore.error(text).help("remove \"restore\""));
    }
    Ok(())
}
