//! The kinds of frames that a hostile client sends.

/// The defect of a hostile frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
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
    pub const ALL: [Attack; 9] = [
        Attack::Garbage,
        Attack::Huge,
        Attack::Unfinished,
        Attack::Truncated,
        Attack::OldVersion,
        Attack::Counts,
        Attack::Damaged,
        Attack::Stale,
        Attack::Large,
    ];

    /// Names of all attacks in scenario files.
    pub(crate) const WORDS: [&'static str; Attack::ALL.len()] = {
        let mut words = [""; Attack::ALL.len()];
        let mut index = 0;
        while index < words.len() {
            words[index] = Attack::ALL[index].word();
            index += 1;
        }
        words
    };

    /// Returns the attack's name in scenario files.
    pub const fn word(self) -> &'static str {
        match self {
            Attack::Garbage => "garbage",
            Attack::Huge => "huge",
            Attack::Unfinished => "unfinished",
            Attack::Truncated => "truncated",
            Attack::OldVersion => "old_version",
            Attack::Counts => "counts",
            Attack::Damaged => "damaged",
            Attack::Stale => "stale",
            Attack::Large => "large",
        }
    }
}
