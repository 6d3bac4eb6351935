//! JSON with comments and positions, its check against a schema, and the conversion of its values.

mod control_characters;
pub(crate) mod description;
pub(crate) mod lines;
pub mod nearest;
pub mod read;
pub mod schema;
mod syntax_hints;
pub mod tree;
pub(crate) mod value_set;
