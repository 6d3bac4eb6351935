//! The kinds of frames that a hostile client sends.

/// The defect of a hostile frame.
#[derive(
    Clone,
    Copy,
    Debug,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    strum::IntoStaticStr,
    strum::VariantArray,
    strum::VariantNames,
)]
#[strum(serialize_all = "snake_case")]
pub enum Attack {
    /// Random bytes.
    Garbage,
    /// The size prefix is negative or exceeds the broker's limit.
    Huge,
    /// The size prefix announces more bytes than are ever sent.
    Unfinished,
    /// The frame ends in the middle of a field.
    Truncated,
    /// An unknown API, or an unsupported version.
    OldVersion,
    /// An array length that exceeds the frame.
    Counts,
    /// A few bits are flipped.
    Damaged,
    /// Well-formed, but with outdated leaders, epochs, sessions and members.
    Stale,
    /// Well-formed and very large, but within the broker's limit.
    Large,
}

impl Attack {
    /// All attacks, in the order of the manual.
    pub const ALL: &[Attack] = <Attack as strum::VariantArray>::VARIANTS;

    /// Names of all attacks in scenario files.
    pub(crate) const WORDS: &[&str] = <Attack as strum::VariantNames>::VARIANTS;

    /// Returns the attack's name in scenario files.
    pub fn word(self) -> &'static str {
        self.into()
    }
}
