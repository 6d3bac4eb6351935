//! A set of seeds, written as reports print it: `1..100`, `5,8` or `1..4, 7`.

use std::fmt;
use std::str::FromStr;

/// At least one seed. The seeds are in ascending order and each occurs once, however they were written. So the shards and
/// the merge of a sweep agree on the position of each.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SeedSet {
    /// The first and the last seed of each range. There is a gap between any two.
    ranges: Vec<(u64, u64)>,
}

/// Why a text is no set of seeds.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidSeeds {
    #[error("expected the first and the last seed, such as 1..1000, or a list such as 5,8,20..30")]
    Syntax,
    #[error("the first seed {first} is greater than the last, {last}")]
    Reversed { first: u64, last: u64 },
    #[error("a seed has no thousands separator: write {joined}")]
    Separator { joined: String },
    #[error(
        "a comma here may separate thousands or seeds: write {joined} for the range, or {list} for the list"
    )]
    Ambiguous { joined: String, list: String },
}

impl SeedSet {
    /// Returns the seeds from `first` to `last`, inclusive.
    pub fn range(first: u64, last: u64) -> SeedSet {
        assert!(first <= last, "a set has at least one seed");
        SeedSet { ranges: vec![(first, last)] }
    }

    pub fn first(&self) -> u64 {
        self.ranges[0].0
    }

    pub fn last(&self) -> u64 {
        self.ranges[self.ranges.len() - 1].1
    }

    /// Returns the inclusive ranges, unless the first and the last seed say it all.
    pub fn ranges_if_several(&self) -> Option<&[(u64, u64)]> {
        (self.ranges.len() > 1).then_some(&self.ranges)
    }

    /// Returns the number of seeds, which saturates for the set of all.
    pub fn count(&self) -> u64 {
        self.ranges.iter().map(|(first, last)| (last - first).saturating_add(1)).sum()
    }

    /// Returns the seed at a position, which is counted from 0 and must be less than [`SeedSet::count`].
    pub fn at(&self, position: u64) -> u64 {
        let mut remaining = position;
        for (first, last) in &self.ranges {
            if remaining <= last - first {
                return first + remaining;
            }
            remaining -= last - first + 1;
        }
        panic!("the seeds {self} have no position {position}")
    }

    /// The inverse of [`SeedSet::at`]. Returns `None` if the set lacks the seed.
    pub fn position(&self, seed: u64) -> Option<u64> {
        let mut earlier = 0;
        for &(first, last) in &self.ranges {
            if seed <= last {
                return seed.checked_sub(first).map(|offset| earlier + offset);
            }
            earlier += last - first + 1;
        }
        None
    }

    /// Returns how many seeds shard `index` of `parts` has. Shards are counted from 1, and take the seeds in turn.
    pub fn count_in_shard(&self, (index, parts): (u64, u64)) -> u64 {
        self.count().saturating_sub(index - 1).div_ceil(parts)
    }

    /// Like [`SeedSet::at`], among the seeds of a shard.
    pub fn at_in_shard(&self, (index, parts): (u64, u64), position: u64) -> u64 {
        self.at(index - 1 + position * parts)
    }
}

impl FromStr for SeedSet {
    type Err = InvalidSeeds;

    fn from_str(text: &str) -> Result<SeedSet, InvalidSeeds> {
        match (without_thousands_separators(text), parse_list(text)) {
            (None, list) => list,
            (Some(joined), Ok(list)) => Err(InvalidSeeds::Ambiguous { joined, list: list.to_string() }),
            (Some(joined), Err(_)) => Err(InvalidSeeds::Separator { joined }),
        }
    }
}

/// Returns `1..2500` for `1..2,500`. Returns `None` unless such a reading gives a valid range, so `5,108`,
/// `5,108..110` and `1..2, 500` are lists.
fn without_thousands_separators(text: &str) -> Option<String> {
    const GROUP_DIGITS: usize = 3;
    let is_one_number = |left: &&str, right: &&str| {
        let before = left.bytes().rev().take_while(u8::is_ascii_digit).count();
        let after = right.bytes().take_while(u8::is_ascii_digit).count();
        (1..=GROUP_DIGITS).contains(&before) && after == GROUP_DIGITS
    };
    let join_range = |parts: &[&str]| {
        let joined = parts.concat();
        if joined.contains("..") && parse_range(&joined).is_ok() { joined } else { parts.join(",") }
    };

    let parts = Vec::from_iter(text.split(','));
    let joined = Vec::from_iter(parts.chunk_by(is_one_number).map(join_range)).join(",");
    (joined != text).then_some(joined)
}

fn parse_list(text: &str) -> Result<SeedSet, InvalidSeeds> {
    let mut written = text.split(',').map(parse_range).collect::<Result<Vec<_>, _>>()?;
    written.sort_unstable();

    let mut ranges: Vec<(u64, u64)> = Vec::new();
    for (first, last) in written {
        match ranges.last_mut() {
            Some((_, end)) if first <= end.saturating_add(1) => *end = last.max(*end),
            _ => ranges.push((first, last)),
        }
    }
    Ok(SeedSet { ranges })
}

/// Parses `7`, `1..5` or Rust's `1..=5`.
fn parse_range(text: &str) -> Result<(u64, u64), InvalidSeeds> {
    let text = text.trim();
    // The 000 of `10,000` is part of a number with a thousands separator, and must not pass for seed 0.
    if text.len() > 1 && text.starts_with('0') && !text.contains("..") {
        return Err(InvalidSeeds::Syntax);
    }

    let (first, last) = text.split_once("..=").or_else(|| text.split_once("..")).unwrap_or((text, text));
    let first: u64 = first.parse().map_err(|_| InvalidSeeds::Syntax)?;
    let last: u64 = last.parse().map_err(|_| InvalidSeeds::Syntax)?;
    if first > last { Err(InvalidSeeds::Reversed { first, last }) } else { Ok((first, last)) }
}

/// Writes the set as `--seeds` takes it. One seed alone is a range, since a bare number would read as a count.
impl fmt::Display for SeedSet {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let written = |has_bare_seeds: bool| {
            let parts = self.ranges.iter().map(|(first, last)| {
                if has_bare_seeds && first == last { first.to_string() } else { format!("{first}..{last}") }
            });
            Vec::from_iter(parts).join(",")
        };

        let is_clear_list = self.ranges.len() > 1 && without_thousands_separators(&written(true)).is_none();
        formatter.write_str(&written(is_clear_list))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn seeds(text: &str) -> SeedSet {
        text.parse().unwrap()
    }

    #[test]
    fn order_and_repetition_do_not_matter() {
        assert_eq!(seeds("8, 5,8").to_string(), "5,8");
        assert_eq!(seeds("9,1..=4,2..3,5,0").to_string(), "0..5,9");
        assert_eq!(seeds("7").to_string(), "7..7");
    }

    #[test]
    fn mistakes_are_refused() {
        for text in ["", "5,", ",5", "1..", "1-5", "5..1", "1..2..3", "5 8", "1..10,000", "-1"] {
            assert!(text.parse::<SeedSet>().is_err(), "{text}");
        }
    }

    #[test]
    fn a_thousands_separator_in_a_range_is_refused() {
        for text in ["1..2,500", "1..=2,500", "1,500..2000", "1,000..2000", "1..1,250,500", "7,10..12,500"] {
            assert!(text.parse::<SeedSet>().unwrap_err().to_string().contains("thousands"), "{text}");
        }
        let help = "1..2,500".parse::<SeedSet>().unwrap_err().to_string();
        assert!(help.contains("1..2500") && help.contains("1..2,500..500"), "{help}");
    }

    #[test]
    fn printed_lists_are_read_back() {
        for (text, count) in [("5,108", 2), ("5,108..110", 4), ("1..2, 500", 3), ("1, 999..2000", 1003)] {
            assert_eq!(seeds(text).count(), count);
            assert_eq!(seeds(&seeds(text).to_string()), seeds(text));
        }
    }

    #[test]
    fn shards_take_the_seeds_of_a_list_in_turn() {
        let set = seeds("2,4,10..12");
        let shard = |shard| Vec::from_iter((0..set.count_in_shard(shard)).map(|n| set.at_in_shard(shard, n)));
        assert_eq!([(1, 2), (2, 2), (6, 6)].map(shard), [vec![2, 10, 12], vec![4, 11], vec![]]);
        assert_eq!([1, 2, 3, 11, 13].map(|seed| set.position(seed)), [None, Some(0), None, Some(3), None]);
    }

    #[test]
    fn the_largest_seed_does_not_overflow() {
        let all = seeds(&format!("0..{0},{0}", u64::MAX));
        assert_eq!(all.count(), u64::MAX);
        assert_eq!(all.position(u64::MAX), Some(u64::MAX));
        assert_eq!(seeds(&format!("1,{}", u64::MAX)).at(1), u64::MAX);
    }
}
