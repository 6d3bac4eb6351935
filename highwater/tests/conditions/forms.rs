//! The ways to write the value of each type of field.

use scenario::condition::{FieldType, FigureUnit, NodeList, Quantile};
use serde_json::{Value, json};

use super::stories::Contrast;

/// A value, and the index of the one story in which it holds.
pub type Form = (Value, usize);

pub fn accepted(field: FieldType, Contrast { value, other, .. }: &Contrast) -> Vec<Form> {
    let plain = vec![(value.clone(), 0), (other.clone(), 1)];
    match field {
        FieldType::Number(figure) => numbers(figure.unit(), value),
        FieldType::Rate(_) => with_window(numbers(FigureUnit::PerSecond, value)),
        FieldType::Latency => {
            let times = numbers(FigureUnit::Milliseconds, value);
            let of_run = Quantile::ALL.map(|quantile| under(quantile.key(), &times)).concat();
            let of_window =
                of_run.iter().map(|(form, story)| (with_key(form, "over", json!("1m")), *story)).collect();
            [of_run, of_window].concat()
        }
        FieldType::Offsets => {
            let sums = numbers(FigureUnit::Count, value);
            [with_negations(under("orders-0", &sums)), sums].concat()
        }
        FieldType::Leader(_) => {
            let lists = vec![(json!(["none", value]), 0), (json!(["none", { "not": value }]), 1)];
            with_negations([plain, lists].concat())
        }
        FieldType::Nodes(NodeList::Replicas) | FieldType::Name(_) | FieldType::SameLog => {
            with_negations(plain)
        }
        FieldType::Nodes(_) => with_negations([plain, sets(value, other)].concat()),
        FieldType::Reactions => {
            with_negations(vec![(other.clone(), 1), (json!(["commits_early", other]), 1)])
        }
        FieldType::Assigned => plain,
        FieldType::Printed | FieldType::Event | FieldType::Violation => {
            with_negations(vec![(other.clone(), 1)])
        }
    }
}

/// Returns values with a name that does not exist. Each would hold if the name were merely compared.
pub fn misspelled(field: FieldType) -> Vec<Value> {
    match field {
        FieldType::Number(_) => {
            vec![json!({ "not": { "at_least": 1e9, "at_mots": 1 } }), json!({ "not": "many" })]
        }
        FieldType::Rate(_) => vec![json!({ "not": "5s", "over": "1s" })],
        FieldType::Latency => vec![json!({ "p98": "1h" }), json!({ "max": { "not": "0/s" } })],
        FieldType::Offsets => vec![json!({ "odrers-0": { "not": 1 } }), json!({ "not": { "orders-7": 1 } })],
        FieldType::Leader(_) => vec![json!({ "not": 77 }), json!({ "not": "vcitim" }), json!({ "not": [] })],
        FieldType::Nodes(_) => {
            vec![json!({ "not": [77] }), json!({ "lacks": ["shop"] }), json!({ "lacks": [] })]
        }
        FieldType::Name(_) | FieldType::Event | FieldType::Violation | FieldType::SameLog => {
            vec![json!({ "not": "Mispelled" })]
        }
        FieldType::Reactions => vec![json!({ "not": "exist" }), json!({ "not": [] })],
        FieldType::Printed => vec![json!("")],
        FieldType::Assigned => vec![json!({ "raeder": [] }), json!({})],
    }
}

fn numbers(unit: FigureUnit, value: &Value) -> Vec<Form> {
    let next = value.as_u64().unwrap() + 1;
    let mut forms = vec![
        (json!({ "at_most": value }), 0),
        (json!({ "at_least": 0, "at_most": value }), 0),
        (json!({ "at_least": next }), 1),
        (json!({ "at_least": 0, "not": { "at_most": value } }), 1),
    ];
    forms.extend(match unit {
        FigureUnit::Count => [(value.clone(), 0), (json!({ "at_least": value, "not": value }), 1)],
        FigureUnit::Milliseconds => [(value.clone(), 0), (json!(format!("{value}ms")), 0)],
        FigureUnit::PerSecond => [(json!({ "at_most": format!("{value}/s") }), 0), (json!({ "not": 0 }), 1)],
    });
    with_negations(forms)
}

/// One of the two sets must contain the other.
fn sets(first: &Value, second: &Value) -> Vec<Form> {
    let sets = [first, second].map(|set| set.as_array().unwrap());
    let large = usize::from(sets[1].len() > sets[0].len());
    let small = 1 - large;
    let extra: Vec<&Value> = sets[large].iter().filter(|id| !sets[small].contains(id)).collect();
    vec![
        (json!({ "has": extra }), large),
        (json!({ "lacks": extra }), small),
        (json!({ "has": sets[small], "lacks": extra }), small),
        (json!({ "has": sets[small], "not": sets[small] }), large),
    ]
}

fn with_negations(forms: Vec<Form>) -> Vec<Form> {
    forms.into_iter().flat_map(|(form, story)| [(json!({ "not": form }), 1 - story), (form, story)]).collect()
}

fn with_window(forms: Vec<Form>) -> Vec<Form> {
    forms.into_iter().map(|(form, story)| (with_key(&form, "over", json!("2s")), story)).collect()
}

fn under(key: &str, forms: &[Form]) -> Vec<Form> {
    forms.iter().map(|(form, story)| (json!({ key: form }), *story)).collect()
}

pub fn with_key(object: &Value, key: &str, value: Value) -> Value {
    let mut object = object.clone();
    object[key] = value;
    object
}
