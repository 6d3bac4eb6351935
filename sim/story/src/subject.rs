//! The things that a story can be about.

/// What a picture and its headline are about. Each has an index into the partitions, groups, quorums or lanes of a
/// [`Run`](crate::run::Run).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Subject {
    Isr(usize),
    Logs(usize),
    Transactions(usize),
    Quorum(usize),
    Group(usize),
    Program(usize),
}
