//! Decodes lab sheets and the files of a course, as editors on any system save them.

use wire::text::{BOM, decode, is_utf16};

/// The characters of Windows-1252 from 0x80 to 0x9F. Elsewhere it agrees with Latin-1.
const WINDOWS_1252: &str = "€\u{81}‚ƒ„…†‡ˆ‰Š‹Œ\u{8d}Ž\u{8f}\u{90}‘’“”•–—˜™š›œ\u{9d}žŸ";

/// Decodes UTF-8, UTF-16 or Latin-1, and drops a byte-order mark. Returns `None` for binary data.
pub fn decode_text(bytes: &[u8]) -> Option<String> {
    let text = match str::from_utf8(bytes) {
        _ if is_utf16(bytes) => decode(bytes.to_vec()).ok()?,
        Ok(text) => text.strip_prefix(BOM).unwrap_or(text).to_owned(),
        Err(_) => {
            let wide =
                |byte: &u8| byte.checked_sub(0x80).and_then(|index| WINDOWS_1252.chars().nth(index.into()));
            let bytes = bytes.strip_prefix(BOM.as_bytes()).unwrap_or(bytes);
            bytes.iter().map(|byte| wide(byte).unwrap_or(char::from(*byte))).collect()
        }
    };
    (!text.contains('\0')).then(|| if text.contains('\n') { text } else { text.replace('\r', "\n") })
}

/// Replaces the line ends CR LF and CR by LF.
pub fn unix_lines(text: &str) -> String {
    text.replace("\r\n", "\n").replace('\r', "\n")
}
