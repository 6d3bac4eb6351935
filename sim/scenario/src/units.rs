//! Units in scenario files: durations, duration ranges, rates, sizes and bandwidths.

pub use world::time::Duration;

/// An inclusive range from which a duration is drawn at random. A single duration has `low == high`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Default)]
pub struct DurationRange {
    pub low: Duration,
    pub high: Duration,
}

impl DurationRange {
    pub const fn millis(low: u64, high: u64) -> DurationRange {
        DurationRange { low: Duration::from_millis(low), high: Duration::from_millis(high) }
    }
}

impl std::fmt::Display for DurationRange {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        if self.low == self.high {
            write!(f, "{}", self.low)
        } else {
            write!(f, "{}..{}", self.low, self.high)
        }
    }
}

/// Splits `12.5ms` into its number and its unit.
fn number_and_unit(text: &str) -> Option<(f64, &str)> {
    let end = text.find(|c: char| !c.is_ascii_digit() && c != '.').unwrap_or(text.len());
    let number: f64 = text[..end].parse().ok()?;
    Some((number, &text[end..]))
}

/// Parses a duration such as `250us`, `10ms`, `5s`, `2m`, `1h` or `7d`.
pub fn duration(text: &str) -> Option<Duration> {
    // The scenario format allows no sign and no exponent.
    let (_, unit) = number_and_unit(text)?;
    let is_plain = unit.bytes().all(|byte| byte.is_ascii_alphabetic());
    wire::duration::parse(text).filter(|_| is_plain).map(|nanos| Duration(nanos.0))
}

/// Returns true if [`duration`] refuses a text only for the size of its number.
pub(crate) fn is_too_long(text: &str) -> bool {
    let has_unit = number_and_unit(text).is_some_and(|(_, unit)| duration(&format!("0{unit}")).is_some());
    has_unit && duration(text).is_none()
}

/// Parses a duration, or a range `LOW..HIGH` with `LOW <= HIGH`.
pub fn duration_range(text: &str) -> Option<DurationRange> {
    let (low, high) = match text.split_once("..") {
        Some((low, high)) => (duration(low)?, duration(high)?),
        None => {
            let both = duration(text)?;
            (both, both)
        }
    };
    (low <= high).then_some(DurationRange { low, high })
}

/// Parses a rate such as `100/s` or `30/m` into events per second. `0/s` is valid.
pub fn rate(text: &str) -> Option<f64> {
    let (number, per) = text.split_once('/')?;
    let number: f64 = number.parse().ok().filter(|n: &f64| n.is_finite() && *n >= 0.0)?;
    match per {
        "s" => Some(number),
        "m" => Some(number / 60.0),
        "h" => Some(number / 3600.0),
        _ => None,
    }
}

/// Parses a size such as `512B`, `64KiB`, `10MiB` or `1GiB`. `KB`, `MB` and `GB` are powers of ten.
pub fn size(text: &str) -> Option<u64> {
    let (number, unit) = number_and_unit(text)?;
    let factor: u64 = match unit {
        "" | "B" => 1,
        "KiB" => 1 << 10,
        "MiB" => 1 << 20,
        "GiB" => 1 << 30,
        "KB" => 1_000,
        "MB" => 1_000_000,
        "GB" => 1_000_000_000,
        _ => return None,
    };
    let value = number * factor as f64;
    (0.0..9.0e15).contains(&value).then_some(value as u64)
}

/// Parses a bandwidth such as `100KiB/s` into bytes per second.
pub fn bandwidth(text: &str) -> Option<u64> {
    size(text.strip_suffix("/s")?).filter(|b| *b > 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_durations() {
        for (text, expected) in [
            ("250us", Some(250_000)),
            ("10ms", Some(10_000_000)),
            ("1.5s", Some(1_500_000_000)),
            ("2m", Some(120_000_000_000)),
            ("1h", Some(3_600_000_000_000)),
            ("0s", Some(0)),
            ("5", None),
            ("s", None),
            ("-1s", None),
            ("5 s", None),
            ("5sec", None),
            ("1e3s", None),
            ("99999999h", None),
        ] {
            assert_eq!(duration(text), expected.map(Duration), "{text}");
        }
        assert_eq!(duration_range("1s..5s").unwrap().high, Duration(5_000_000_000));
        assert_eq!(duration_range("5s..1s"), None);
        assert_eq!(
            duration_range("2s").unwrap(),
            DurationRange { low: Duration(2_000_000_000), high: Duration(2_000_000_000) }
        );
        for text in ["10s", "90s", "1500ms", "2m", "3h", "7d", "250us"] {
            assert_eq!(duration(&duration(text).unwrap().to_string()), duration(text));
        }
    }

    #[test]
    fn parses_rates_sizes_and_bandwidths() {
        assert_eq!(rate("100/s"), Some(100.0));
        assert_eq!(rate("0.5/s"), Some(0.5));
        assert_eq!(rate("30/m"), Some(0.5));
        assert_eq!(rate("0/s"), Some(0.0));
        assert_eq!(rate("-1/s"), None);
        assert_eq!(rate("100"), None);
        assert_eq!(size("64KiB"), Some(65_536));
        assert_eq!(size("100"), Some(100));
        assert_eq!(size("1 KiB"), None);
        assert_eq!(bandwidth("100KiB/s"), Some(102_400));
        assert_eq!(bandwidth("100KiB"), None);
    }
}
