//! The errors with which PostgreSQL can abort a correct statement, so that a retry of its transaction may succeed.

/// An error of PostgreSQL, as in the appendix "PostgreSQL Error Codes" of its manual.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SqlState {
    pub code: &'static str,
    pub name: &'static str,
    /// The server's own text, which some programs match instead of the code.
    pub message: &'static str,
}

impl SqlState {
    pub const ALL: &'static [SqlState] = &[
        SqlState { code: "40P01", name: "deadlock_detected", message: "deadlock detected" },
        SqlState {
            code: "40001",
            name: "serialization_failure",
            message: "could not serialize access due to concurrent update",
        },
        SqlState {
            code: "57014",
            name: "query_canceled",
            message: "canceling statement due to statement timeout",
        },
        SqlState {
            code: "55P03",
            name: "lock_not_available",
            message: "canceling statement due to lock timeout",
        },
    ];
}
