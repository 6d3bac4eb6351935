//! `rate`: how many messages arrived in each second, as a small chart.

use reports::chart;

use super::lab::Lab;

/// Columns of a terminal that nobody has measured.
const WIDTH: usize = 80;

/// `rate [TOPIC] [ALERT]`: the chart, or what is missing.
pub fn rate(lab: &Lab, words: &[String]) -> Result<String, String> {
    let is_number = |word: &&String| word.parse::<u64>().is_ok();
    let alert = words.iter().find(is_number).and_then(|word| word.parse().ok());
    let asked = words.iter().find(|word| !is_number(word));
    let look = lab.look().ok_or("this cluster is gone: `back` brings it back")?;
    let Some(witness) = &look.player.observer.session_log else {
        return Err("nobody has counted".to_owned());
    };
    let (begin, now) = (look.player.observer.origin, look.world.now());
    let of = |topic: &str| witness.acked(topic, begin, now);
    let busiest = witness.topics().max_by_key(|topic| of(topic).iter().sum::<u64>());
    let topic = match (asked, busiest) {
        (Some(asked), _) if witness.topics().any(|topic| topic == asked) => asked.as_str(),
        (Some(asked), _) => return Err(format!("no message was acknowledged in topic {asked} yet")),
        (None, Some(topic)) => topic,
        (None, None) => return Err("no message was acknowledged yet".to_owned()),
    };
    let values = of(topic);
    if values.is_empty() {
        return Err("less than a second has passed: wait 10s".to_owned());
    }
    let mut text = format!("{topic}: acknowledged messages per second\n");
    text.push_str(&chart::chart(&values, 0, WIDTH, alert));
    if let Some(alert) = alert {
        let spans = chart::below(&values, 0, alert);
        let from_to = |(from, to): &(u64, u64)| format!("{from} s to {to} s");
        let all: Vec<String> = spans.iter().map(from_to).collect();
        text.push_str(&match all.is_empty() {
            true => format!("never below {alert}\n"),
            false => format!("below {alert}: {}\n", all.join(", ")),
        });
    }
    Ok(text)
}
