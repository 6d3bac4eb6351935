//! Templates for a producer's values, which give a program input that it can parse.

use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

/// Key of the header with the name `NAME-N` of a message whose value comes from a template.
pub const MESSAGE_HEADER: &str = "highwater-message";

/// Texts that a producer sends in turn, starting again after the last.
///
/// `{message}` is replaced by `NAME-N`, `{number}` by `N`, and `{key}` by the record's key, or by nothing if it
/// has none. All other text is kept, so the braces of JSON need no escape.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ValueTemplates(Arc<[String]>);

impl ValueTemplates {
    /// Returns `None` for an empty list.
    pub fn new(templates: Vec<String>) -> Option<ValueTemplates> {
        (!templates.is_empty()).then(|| ValueTemplates(templates.into()))
    }

    pub fn texts(&self) -> &[String] {
        &self.0
    }

    /// Returns the value of message `number`, whose name is `message`.
    pub fn render(&self, message: &[u8], number: u64, key: Option<&[u8]>) -> Vec<u8> {
        let mut rest = self.0[(number % self.0.len() as u64) as usize].as_bytes();
        let digits = alloc::format!("{number}");
        let placeholders: [(&[u8], &[u8]); 3] =
            [(b"{message}", message), (b"{number}", digits.as_bytes()), (b"{key}", key.unwrap_or_default())];
        let mut value = Vec::with_capacity(rest.len() + message.len());
        while !rest.is_empty() {
            let found = placeholders.iter().find(|(placeholder, _)| rest.starts_with(placeholder));
            let (consumed, text) = found.copied().unwrap_or((&rest[..1], &rest[..1]));
            value.extend_from_slice(text);
            rest = &rest[consumed.len()..];
        }
        value
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::vec;

    #[test]
    fn only_known_placeholders_are_replaced_and_only_once() {
        let texts =
            vec![r#"{"id":"{message}","n":{number},"k":"{key}"}"#.into(), "{{message}}{é{other}{".into()];
        let templates = ValueTemplates::new(texts).unwrap();
        assert_eq!(templates.render(b"shop-4", 4, Some(b"k1")), br#"{"id":"shop-4","n":4,"k":"k1"}"#);
        assert_eq!(templates.render(b"shop-6", 6, None), br#"{"id":"shop-6","n":6,"k":""}"#);
        assert_eq!(templates.render(b"{key}-7", 7, Some(b"k1")), "{{key}-7}{é{other}{".as_bytes());
        assert_eq!(ValueTemplates::new(Vec::new()), None);
    }
}
