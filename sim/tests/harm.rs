//! For the tests that ask what the checkers find, and not whether that fails a run.

use serde_json::Value;

/// Returns the scenario with all harm allowed that Kafka allows, unless it says itself which violations may occur.
pub fn allowed(document: &Value) -> Value {
    let mut document = document.clone();
    let violations = &mut document["finally"]["violations"];
    if violations.is_null() {
        *violations =
            serde_json::json!({ "allow": scenario::Checker::HARMS.map(|(checker, _)| checker.name()) });
    }
    document
}
