//! Formats wall-clock times.

use std::fmt::Write;

/// The wall clock before there is a cluster, in Unix milliseconds.
pub const WALL_START_MS: i64 = world::time::WALL_EPOCH_MS;

/// Formats a wall-clock time in Unix milliseconds with a format of this crate's own.
pub fn format_time(ms: i64, format: &str) -> String {
    try_format_time(ms, format).expect("the crate's own formats are supported")
}

/// Formats a time with a format of `date`. Returns `None` for a conversion that is not supported.
pub fn try_format_time(ms: i64, format: &str) -> Option<String> {
    const DAYS: [&str; 7] = ["Thu", "Fri", "Sat", "Sun", "Mon", "Tue", "Wed"];
    const MONTHS: [&str; 12] =
        ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"];
    let (days, second) = (ms.div_euclid(86_400_000), ms.div_euclid(1_000).rem_euclid(86_400));
    // Converts days to a Gregorian date, counting in 400-year eras that start in March.
    let shifted = days + 719_468;
    let (era, day_of_era) = (shifted.div_euclid(146_097), shifted.rem_euclid(146_097));
    let year = (day_of_era - day_of_era / 1_460 + day_of_era / 36_524 - day_of_era / 146_096) / 365;
    let day_of_year = day_of_era - (365 * year + year / 4 - year / 100);
    let part = (5 * day_of_year + 2) / 153;
    let (day, month) = (day_of_year - (153 * part + 2) / 5 + 1, if part < 10 { part + 3 } else { part - 9 });
    let year = year + era * 400 + i64::from(month <= 2);
    let time = format!("{:02}:{:02}:{:02}", second / 3_600, second / 60 % 60, second % 60);
    let mut text = String::new();
    let mut chars = format.chars();
    while let Some(c) = chars.next() {
        let _ = match if c == '%' { Some(chars.next()?) } else { None } {
            None => write!(text, "{c}"),
            Some('a') => write!(text, "{}", DAYS[days.rem_euclid(7) as usize]),
            Some('b') => write!(text, "{}", MONTHS[month as usize - 1]),
            Some('Y') => write!(text, "{year}"),
            Some('m') => write!(text, "{month:02}"),
            Some('d') => write!(text, "{day:02}"),
            Some('e') => write!(text, "{day:2}"),
            Some('F') => write!(text, "{year}-{month:02}-{day:02}"),
            Some('T') => write!(text, "{time}"),
            Some('H') => write!(text, "{}", &time[..2]),
            Some('M') => write!(text, "{}", &time[3..5]),
            Some('S') => write!(text, "{}", &time[6..]),
            Some('s') => write!(text, "{}", ms.div_euclid(1_000)),
            Some('N') => write!(text, "{:09}", ms.rem_euclid(1_000) * 1_000_000),
            Some(digits @ '1'..='9') if chars.next() == Some('N') => {
                write!(
                    text,
                    "{:.*}",
                    digits as usize - '0' as usize,
                    format!("{:03}000000", ms.rem_euclid(1_000))
                )
            }
            Some('y') => write!(text, "{:02}", year % 100),
            Some('R') => write!(text, "{}", &time[..5]),
            Some('Z') => write!(text, "UTC"),
            Some('z') => write!(text, "+0000"),
            Some('%') => write!(text, "%"),
            Some(_) => return None,
        };
    }
    Some(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn format_time_prints_calendar_dates() {
        assert_eq!(format_time(0, "%a %F %T"), "Thu 1970-01-01 00:00:00");
        assert_eq!(format_time(1_709_210_096_789, "%F %T %s"), "2024-02-29 12:34:56 1709210096");
    }
}
