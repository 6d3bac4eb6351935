//! The sentence on each setting that DescribeConfigs returns on request (KIP-569).
//!
//! `documentation.txt` has one line for each setting with an effect: its name, a space and the sentence. A topic or group
//! setting shares the line of the node setting that provides its default. All others are described by the reason why
//! they have no effect.

use alloc::borrow::Cow;
use alloc::format;

use super::effect::reason_for_name;
use super::{group_key, topic_key};

const SENTENCES: &str = include_str!("documentation.txt");

/// Returns the description of a node, topic or group setting.
pub fn documentation(name: &str) -> Option<Cow<'static, str>> {
    let key = topic_key(name).or_else(|| group_key(name));
    let name = key.and_then(|key| key.server_synonym).unwrap_or(name);
    match SENTENCES.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' ')) {
        Some(sentence) => Some(sentence.into()),
        None if name.starts_with("ssl.") => {
            Some("A TLS setting, which the listeners of real nodes read at the start.".into())
        }
        None => reason_for_name(name).map(|reason| format!("Has no effect in Highwater: {reason}.").into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::{BROKER_QUOTA_KEYS, GROUP_KEYS, NODE_KEYS, TOPIC_KEYS, broker_key};

    /// A new setting must thus be declared either to have an effect or to have none.
    #[test]
    fn every_setting_has_a_sentence_or_a_reason_for_having_no_effect() {
        let keys = [NODE_KEYS, BROKER_QUOTA_KEYS, TOPIC_KEYS, GROUP_KEYS].into_iter().flatten();
        let missing = keys.map(|key| key.name).filter(|name| documentation(name).is_none());
        assert_eq!(missing.collect::<alloc::vec::Vec<_>>(), [""; 0]);
        for line in SENTENCES.lines() {
            let (name, sentence) = line.split_once(' ').unwrap();
            assert!(broker_key(name).or(topic_key(name)).is_some() && sentence.ends_with('.'), "{line}");
        }
    }

    #[test]
    fn topic_and_group_settings_share_the_sentence_of_their_default() {
        assert_eq!(documentation("retention.ms"), documentation("log.retention.ms"));
        assert!(documentation("consumer.session.timeout.ms").unwrap().contains("heartbeat"));
        assert!(
            documentation("sasl.kerberos.service.name").unwrap().starts_with("Has no effect in Highwater: ")
        );
        assert_eq!(documentation("log"), None);
    }
}
