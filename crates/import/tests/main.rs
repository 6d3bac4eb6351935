//! All integration tests, in one binary so that they are linked once.

mod courses;
mod damaged;
mod operators;
mod rules;
