//! The time that the operations of one input spend on a slow disk.

use wire::sans_io::{ConnId, Nanos};

/// The wait for one directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stall {
    /// The connection whose request waits, or `None` for the input itself.
    pub conn: Option<ConnId>,
    pub dir: String,
    pub time: Nanos,
    pub is_write: bool,
}

/// The stalls of one input, in order.
#[derive(Clone, Debug, Default)]
pub struct Stalls {
    /// The connection for which the node works now, if that is not the input itself.
    pub(super) serving: Option<ConnId>,
    pub list: Vec<Stall>,
}

impl Stalls {
    /// Records an operation in `dir`. A request waits once for each directory: Kafka maps its indexes into memory,
    /// and the kernel reads ahead.
    pub(super) fn add(&mut self, dir: &str, time: Nanos, is_write: bool) {
        let conn = self.serving;
        match self.list.iter_mut().find(|stall| stall.conn == conn && stall.dir == dir) {
            Some(stall) => {
                stall.is_write |= is_write;
                if stall.time == Nanos::ZERO {
                    stall.time = time;
                }
            }
            None => self.list.push(Stall { conn, dir: dir.to_owned(), time, is_write }),
        }
    }
}
