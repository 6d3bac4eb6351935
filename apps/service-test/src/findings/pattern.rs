//! Names faults in an entry: `rebalance`, `OffsetFetch:NOT_COORDINATOR`, or `lost-request|lost-response:EndTxn`.

use std::str::FromStr;

use wire::ErrorCode;
use world::intercept::Api;

use crate::faults::ServiceFaultKind;
use crate::faults::errors::error_named;
use crate::faults::fault::ServiceFault;
use crate::faults::outcome::Outcome;
use crate::faults::point;

/// A fault matches if it has all properties of one alternative.
#[derive(Clone, Debug, PartialEq, serde::Deserialize)]
#[serde(try_from = "String")]
pub struct FaultPattern(Vec<Vec<Property>>);

#[derive(Clone, Copy, Debug, PartialEq)]
enum Property {
    Kind(ServiceFaultKind),
    Api(Api),
    Error(ErrorCode),
}

impl FaultPattern {
    pub fn matches(&self, fault: &ServiceFault) -> bool {
        let mut own = properties(fault);
        own.extend(fault.resembles().iter().copied().map(Property::Kind));
        self.0.iter().any(|alternative| alternative.iter().all(|property| own.contains(property)))
    }
}

/// Returns the narrowest pattern that matches a fault.
pub fn describe(fault: &ServiceFault) -> String {
    let name = |property: &Property| match property {
        Property::Kind(kind) => kind.name(),
        Property::Api(api) => api.name(),
        Property::Error(code) => code.name(),
    };
    properties(fault).iter().map(name).collect::<Vec<_>>().join(":")
}

fn properties(fault: &ServiceFault) -> Vec<Property> {
    let mut all = vec![Property::Kind(fault.kind())];
    if let Some(point) = fault.point() {
        all.push(Property::Api(point.api));
        if let Outcome::Error(code) = fault.outcome {
            all.push(Property::Error(code));
        }
    }
    all
}

impl TryFrom<String> for FaultPattern {
    type Error = String;

    fn try_from(text: String) -> Result<FaultPattern, String> {
        let alternative = |text: &str| text.split(':').map(str::parse).collect();
        text.split('|').map(alternative).collect::<Result<_, _>>().map(FaultPattern)
    }
}

impl FromStr for Property {
    type Err = String;

    fn from_str(word: &str) -> Result<Property, String> {
        let kind = word.parse().ok().map(Property::Kind);
        let known = kind
            .or_else(|| point::api_named(word).map(Property::Api))
            .or_else(|| error_named(word).map(Property::Error));
        known.ok_or_else(|| {
            format!("found {word:?} in \"faults\", expected a kind such as lost-ack, an API or an error of the search")
        })
    }
}

#[cfg(test)]
mod tests {
    use wire::ApiKey;

    use super::*;
    use crate::faults::point::Point;

    fn matches(text: &str, fault: &ServiceFault) -> bool {
        FaultPattern::try_from(text.to_owned()).unwrap().matches(fault)
    }

    #[test]
    fn a_pattern_has_some_properties_of_a_fault() {
        let point =
            Point { api: Api::Kafka(ApiKey::OffsetFetch), from: "a".to_owned(), to: None, topic: None };
        let outcome = Outcome::Error(ErrorCode::NOT_COORDINATOR);
        let fault = ServiceFault::at(point, outcome);
        assert_eq!(describe(&fault), "request-error:OffsetFetch:NOT_COORDINATOR");

        for text in [&describe(&fault), "OffsetFetch", "NOT_COORDINATOR:request-error", "pause|OffsetFetch"] {
            assert!(matches(text, &fault), "{text}");
        }
        for text in ["Fetch", "lost-request:OffsetFetch", "OffsetFetch:COORDINATOR_NOT_AVAILABLE|rebalance"] {
            assert!(!matches(text, &fault), "{text}");
        }
    }

    #[test]
    fn drawn_texts_are_patterns_exactly_if_each_word_is_known() {
        const WORDS: [(&str, bool); 6] = [
            ("pause", true),
            ("Fetch", true),
            ("NOT_COORDINATOR", true),
            ("", false),
            ("é", false),
            ("fetch", false),
        ];
        let mut rng = world::rng::derive(1, "patterns");
        for _ in 0..500 {
            let words: Vec<_> = (0..1 + rng.below(4)).map(|_| WORDS[rng.below(6) as usize]).collect();
            let mut join =
                |text: String, word: &(&str, bool)| text + [":", "|"][rng.below(2) as usize] + word.0;
            let text = words[1..].iter().fold(words[0].0.to_owned(), &mut join);
            assert_eq!(FaultPattern::try_from(text.clone()).is_ok(), words.iter().all(|it| it.1), "{text}");
        }
    }
}
