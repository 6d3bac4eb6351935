//! Terraform for Amazon MSK.
//!
//! `module` parses the files with `hcl-edit`, and `evaluate` and `functions` compute a `value` from variables and locals.
//! `msk` turns the cluster into servers, and `topics` reads the topics. A needed value that only `terraform apply` would
//! know is refused.

mod evaluate;
mod functions;
mod module;
mod msk;
mod outline;
mod topics;
mod value;

pub use outline::{Outline, outline};

use crate::model::Inventory;
use crate::{Files, ImportError, Source};

/// Returns true if a text has a block of Terraform, for a file without its extension.
pub fn has_resource(text: &str) -> bool {
    text.lines().any(|line| line.starts_with("resource \"") && line.trim_end().ends_with('{'))
}

/// Reads the files of one module, which must have one cluster.
pub fn read(sources: &[Source<'_>], files: &dyn Files, inventory: &mut Inventory) -> Result<(), ImportError> {
    let module = module::Module::parse(sources)?;
    let evaluator = evaluate::Evaluator::new(&module, files);
    let cluster = msk::Cluster::find(&evaluator, sources[0].name)?;
    cluster.add_servers(inventory)?;
    topics::read(&evaluator, inventory);
    for call in module.blocks("module", &[]) {
        let source =
            call.argument("source").and_then(|source| source.item.value.as_str()).unwrap_or_default();
        let may_have_topics = match call.called_folder() {
            Some(folder) => {
                let is_named = |word: &&str| source.contains(word) || call.name().contains(word);
                !module.has_folder(&folder) && ["kafka", "msk", "topic"].iter().any(is_named)
            }
            None => source.contains("topic") && ["kafka", "msk"].iter().any(|it| source.contains(it)),
        };
        if may_have_topics {
            let reason = "its files were not passed, so its topics are missing";
            inventory.remarks.difference(&call.at().start, format!("module.{}", call.name()), reason);
        }
    }
    Ok(())
}
