//! Fetch and Produce as they nearly always are, without a message in between.
//!
//! Nine of ten frames of a busy cluster are a Fetch or a Produce of the latest version that names one topic by its id,
//! and tells of no error, no transaction and no tagged field. Such a frame is read here where it lies, and written once.
//!
//! This is a way beside [`crate::messages`], never instead of it: what has another form gives `None`, and the general way
//! takes it. What has this form gives the same bytes and the same fields on both: `crates/wire/tests/direct.rs` holds them
//! together.

pub mod fetch;
pub mod produce;
mod records;

use alloc::vec::Vec;

use crate::api::ApiKey;

/// The most partitions that a frame names here: the length of an array of so many takes one byte.
pub const MOST: usize = 0x7e;

/// Takes the next `N` bytes.
#[inline(always)]
fn take<'a, const N: usize>(left: &mut &'a [u8]) -> Option<&'a [u8; N]> {
    let (head, rest) = left.split_first_chunk()?;
    *left = rest;
    Some(head)
}

/// `M` bytes from a fixed place on.
#[inline(always)]
fn at<const N: usize, const M: usize>(bytes: &[u8; N], place: usize) -> [u8; M] {
    let mut out = [0; M];
    out.copy_from_slice(&bytes[place..place + M]);
    out
}

/// The bytes of an array of one structure of `N` bytes each: its length byte, then the elements.
#[inline(always)]
fn elements<'a, const N: usize>(left: &mut &'a [u8]) -> Option<&'a [[u8; N]]> {
    let [count] = *take(left)?;
    let count = usize::from(count).checked_sub(1).filter(|count| *count <= MOST)?;
    let (all, rest) = left.split_at_checked(count * N)?;
    *left = rest;
    Some(all.as_chunks().0)
}

/// The header of a request, where it lies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Skimmed {
    /// Fetch or Produce.
    pub key: ApiKey,
    /// The latest version.
    pub version: i16,
    /// What the answer will repeat.
    pub correlation_id: i32,
    /// Where the body begins.
    pub body_at: usize,
}

/// Reads the header of a Fetch or a Produce of the latest version, whose client has a name in ASCII.
#[inline(always)]
pub fn skim(mut frame: &[u8]) -> Option<Skimmed> {
    let fixed: &[u8; 10] = take(&mut frame)?;
    let version = i16::from_be_bytes(at(fixed, 2));
    let key = match version {
        fetch::VERSION => ApiKey::Fetch,
        produce::VERSION => ApiKey::Produce,
        _ => return None,
    };
    let (client_id, rest) =
        frame.split_at_checked(usize::try_from(i16::from_be_bytes(at(fixed, 8))).ok()?)?;
    let is_usual =
        i16::from_be_bytes(at(fixed, 0)) == key as i16 && rest.first() == Some(&0) && client_id.is_ascii();
    let (correlation_id, body_at) = (i32::from_be_bytes(at(fixed, 4)), fixed.len() + client_id.len() + 1);
    is_usual.then_some(Skimmed { key, version, correlation_id, body_at })
}

/// What a request begins with: its API, its version, and who asks.
#[derive(Clone, Copy, Debug)]
struct Header<'a> {
    key: i16,
    version: i16,
    correlation_id: i32,
    client_id: &'a str,
}

impl Header<'_> {
    fn size(&self) -> usize {
        2 + 2 + 4 + 2 + self.client_id.len() + 1
    }

    #[inline(always)]
    fn write(&self, buf: &mut Vec<u8>) {
        let mut b = [0; 10];
        b[0..2].copy_from_slice(&self.key.to_be_bytes());
        b[2..4].copy_from_slice(&self.version.to_be_bytes());
        b[4..8].copy_from_slice(&self.correlation_id.to_be_bytes());
        b[8..10].copy_from_slice(&(self.client_id.len() as i16).to_be_bytes());
        buf.extend_from_slice(&b);
        buf.extend_from_slice(self.client_id.as_bytes());
        buf.push(0);
    }
}
