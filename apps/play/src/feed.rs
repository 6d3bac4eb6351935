//! The news of a session: what has happened since the user's last turn began.
//!
//! A turn is an input that is neither refused nor a tick of the clock. Those two only continue the turn before them, whose
//! words are still on the screen. So each event belongs to exactly one turn.

use story::spans::Micros;
use story::{News, Progress, Story};

#[derive(Default)]
pub struct Feed {
    /// What the earlier turns have reported.
    before_turn: Progress,
    /// The same with the present turn. `None` if no response has had the session's present state.
    reported: Option<Progress>,
    /// What the present turn has acted on.
    target: Option<String>,
}

/// What the inputs of one request have done to the turns.
#[derive(Default)]
pub struct Turns {
    /// True if one of them begins a turn.
    pub has_new: bool,
    /// What the last turn has acted on.
    pub target: Option<String>,
    /// The earliest time to which the session has gone back.
    pub rewound_to: Option<Micros>,
}

impl Feed {
    /// Returns true if the next call of [`Feed::news`] would take everything so far for old.
    pub fn is_behind(&self) -> bool {
        self.reported.is_none()
    }

    /// Records that there were inputs without a response, as when the page rebuilds a session.
    pub fn fall_behind(&mut self) {
        self.reported = None;
    }

    /// Returns the news of the present turn. `story` is `None` while there is no cluster.
    pub fn news(&mut self, story: Option<&Story>, turns: Turns) -> News {
        let Some(story) = story else {
            *self = Feed { reported: Some(Progress::default()), ..Feed::default() };
            return News::default();
        };

        let end = story.run.end;
        let begins_anew = turns.has_new || self.is_behind();
        let mut reported = match (self.reported.take(), turns.rewound_to) {
            (Some(reported), None) => reported,
            // A sheet has gone back, and then on in another way.
            (Some(mut reported), Some(at)) if at < end => {
                reported.limit_to(&story.progress(at));
                reported
            }
            _ => story.progress(end),
        };
        if begins_anew {
            self.before_turn = reported.clone();
            self.target = turns.target;
        }

        let (news, progress) = story.latest_news(&self.before_turn, self.target.as_deref());
        reported.include(progress);
        self.reported = Some(reported);
        news
    }
}
