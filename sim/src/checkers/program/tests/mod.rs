//! Tests of the verdict over hand-built frames.
