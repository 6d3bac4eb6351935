//! A cluster that outside clients use.

pub mod check;
