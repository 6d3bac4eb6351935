//! Who goes on with a scenario behind its last step: steps are thought of while it runs.

use super::play::{Player, Stop};
use crate::world::{Stage, World};

/// Goes on with a run, step by step.
pub trait Script: Send + 'static {
    /// Called before the cluster starts.
    fn before_run(&mut self, _player: &mut Player) {}
    /// Called when the run has ended, with or without success.
    fn after_run(&mut self, _player: &Player, _world: &World) {}
    /// Adds a step or several for a player who has played all there are; whether it did.
    fn goes_on(&mut self, player: &mut Player, world: &World) -> bool;
    /// Whether the run goes on although the last step did not hold.
    fn excuses(&mut self, player: &Player, world: &World) -> bool;
}

/// A scenario ends with its last step.
pub struct AsWritten;

impl Script for AsWritten {
    fn goes_on(&mut self, _: &mut Player, _: &World) -> bool {
        false
    }

    fn excuses(&mut self, _: &Player, _: &World) -> bool {
        false
    }
}

/// The whole story: start-up, steps, what the script adds, end.
pub(super) async fn tell(
    player: &mut Player,
    stage: &mut Stage,
    script: &mut impl Script,
) -> Result<(), Stop> {
    script.before_run(player);
    let ended = play(player, stage, script).await;
    script.after_run(player, stage.world());
    ended
}

async fn play(player: &mut Player, stage: &mut Stage, script: &mut impl Script) -> Result<(), Stop> {
    player.begin(stage).await?;
    loop {
        match player.step(stage).await {
            Ok(true) => {}
            Ok(false) if script.goes_on(player, stage.world()) => {}
            Ok(false) => break,
            Err(Stop::Expectation(_)) if script.excuses(player, stage.world()) => {}
            Err(stop) => return Err(stop),
        }
    }
    player.finish(stage).await
}
