//! Circumstances that are normal in production.

use super::writer::FaultWriter;

impl FaultWriter<'_> {
    pub fn offset_gaps(&mut self) {}

    pub fn second_instance(&mut self) {}

    pub fn tombstone(&mut self) {}
}
