//! Integration tests of whole nodes and small clusters.

mod authorization;
mod consumer_groups;
mod directories;
mod group_frames;
mod group_settings;
mod idempotence;
mod lab;
mod lifecycle;
mod malformed_input;
mod many_logs;
mod mixed_groups;
mod quotas;
mod recovery;
mod security;
mod transaction_frames;
mod transactions;
