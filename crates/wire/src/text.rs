//! Decodes the bytes of text files: UTF-8 with or without a byte-order mark, and UTF-16.

use alloc::borrow::ToOwned;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

/// The byte-order mark.
pub const BOM: &str = "\u{feff}";

/// An error in decoding bytes as text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DecodeError {
    /// One-based line and column of the first invalid byte.
    pub position: Option<(usize, usize)>,
    pub message: String,
}

impl core::fmt::Display for DecodeError {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.write_str(&self.message)
    }
}

/// Decodes a file's bytes, strips a byte order mark, and converts CR-only line endings to LF.
pub fn decode(bytes: Vec<u8>) -> Result<String, DecodeError> {
    let text = decode_unicode(bytes)?;
    // Classic Mac OS and a few programs end lines with CR alone, and then a `//` comment would never end.
    let cr_only = text.contains('\r') && !text.contains('\n');
    Ok(if cr_only { text.replace('\r', "\n") } else { text })
}

/// Returns true if a file is UTF-16, judged by its first four bytes.
pub fn is_utf16(start: &[u8]) -> bool {
    ByteOrder::detect(start).is_some()
}

fn decode_unicode(bytes: Vec<u8>) -> Result<String, DecodeError> {
    if let Some(order) = ByteOrder::detect(&bytes) {
        return order.decode(&bytes);
    }
    match String::from_utf8(bytes) {
        Ok(text) if text.starts_with(BOM) => Ok(text[BOM.len()..].to_owned()),
        Ok(text) => Ok(text),
        Err(e) => {
            let (at, bytes) = (e.utf8_error().valid_up_to(), e.as_bytes());
            let before = String::from_utf8_lossy(&bytes[..at]);
            let message = match before.starts_with(BOM) || bytes[at..].iter().take(400).all(|b| *b != 0) {
                true => "is not UTF-8 text; save the file as UTF-8",
                false => "is not text",
            };
            Err(DecodeError {
                position: Some(position_after(&before)),
                message: format!("the byte 0x{:02X} {message}", bytes[at]),
            })
        }
    }
}

/// Returns the line and column that follow the text `before`.
fn position_after(before: &str) -> (usize, usize) {
    let line = before.rsplit('\n').next().unwrap_or_default();
    (before.matches('\n').count() + 1, line.trim_start_matches(BOM).chars().count() + 1)
}

/// Byte order of UTF-16.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ByteOrder {
    Little,
    Big,
}

impl ByteOrder {
    /// Detects UTF-16 by its byte order mark, or by the zero bytes of two leading ASCII characters.
    fn detect(bytes: &[u8]) -> Option<ByteOrder> {
        match *bytes {
            // UTF-32 is not used in practice.
            [0xff, 0xfe, 0, 0, ..] => None,
            [0xff, 0xfe, ..] => Some(ByteOrder::Little),
            [0xfe, 0xff, ..] => Some(ByteOrder::Big),
            [a, 0, b, 0, ..] if a != 0 && b != 0 => Some(ByteOrder::Little),
            [0, a, 0, b, ..] if a != 0 && b != 0 => Some(ByteOrder::Big),
            _ => None,
        }
    }

    fn decode(self, bytes: &[u8]) -> Result<String, DecodeError> {
        let (pairs, rest) = bytes.as_chunks::<2>();
        let units = pairs.iter().map(|pair| match self {
            ByteOrder::Little => u16::from_le_bytes(*pair),
            ByteOrder::Big => u16::from_be_bytes(*pair),
        });
        let mut text = String::with_capacity(bytes.len() / 2);
        for c in char::decode_utf16(units) {
            let Ok(c) = c else {
                let message = "found an unpaired surrogate; the file is damaged UTF-16".to_owned();
                return Err(DecodeError { position: Some(position_after(&text)), message });
            };
            text.push(c);
        }
        if !rest.is_empty() {
            let message = "the file is UTF-16 and cut off in the middle of a character".to_owned();
            return Err(DecodeError { position: Some(position_after(&text)), message });
        }
        Ok(text.strip_prefix(BOM).map(str::to_owned).unwrap_or(text))
    }
}
