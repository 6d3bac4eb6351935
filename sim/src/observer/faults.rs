//! Counts the faults of a run, and follows those that take effect later than their step, or never.

use reports::VerbKind;
use reports::scope::{Scope, Unapplied, UnappliedFault};
use world::{DiskFault, FaultKind, SimEventKind, World};

use super::intercepts::Intercepts;

#[derive(Clone, Debug, Default)]
pub(crate) struct Faults(Vec<Fault>);

#[derive(Clone, Debug)]
struct Fault {
    step: String,
    verb: VerbKind,
    effect: Effect,
}

#[derive(Clone, Debug)]
pub(crate) enum Effect {
    Applied,
    None(Unapplied),
    /// At the first hit of the intercept with this index.
    OnHit(usize),
    /// When one of these faults starts on its host.
    OnDisk(Vec<(u32, DiskFault)>),
}

impl super::Observer {
    /// Returns the faults so far, without idle clients.
    pub fn fault_scope(&self) -> Scope {
        self.faults.scope(&self.intercepts)
    }

    /// Counts a command that has acted on real nodes without the runner, if it is a fault.
    pub fn count_command(&mut self, verb: VerbKind) {
        if verb.is_fault() {
            self.faults.add(verb.word(), verb, Effect::Applied);
        }
    }
}

impl Faults {
    /// Adds a fault, and returns its index.
    pub fn add(&mut self, step: &str, verb: VerbKind, effect: Effect) -> usize {
        self.0.push(Fault { step: step.to_owned(), verb, effect });
        self.0.len() - 1
    }

    pub fn set_effect(&mut self, index: usize, effect: Effect) {
        self.0[index].effect = effect;
    }

    /// Makes the latest fault wait for its start on the disk of a host.
    pub fn await_disk(&mut self, host: u32, fault: DiskFault) {
        match &mut self.0.last_mut().expect("a fault is added before its step runs").effect {
            Effect::OnDisk(waiting) => waiting.push((host, fault)),
            effect => *effect = Effect::OnDisk(vec![(host, fault)]),
        }
    }

    #[cold]
    pub(super) fn on_disk_event(&mut self, world: &World, host: u32, event: &SimEventKind) {
        let disk = world.disk(host);
        let has_started = |fault: &DiskFault| match fault.kind {
            // The disk forgets a flip when it happens.
            FaultKind::BitFlip(..) => {
                matches!(event, SimEventKind::BitFlipped { .. }) && !disk.faults().any(|known| known == fault)
            }
            _ => disk.started_faults().any(|known| known == fault),
        };
        for Fault { effect, .. } in &mut self.0 {
            if matches!(effect, Effect::OnDisk(all) if all.iter().any(|(on, it)| *on == host && has_started(it)))
            {
                *effect = Effect::Applied;
            }
        }
    }

    pub fn scope(&self, intercepts: &Intercepts) -> Scope {
        let unapplied = |fault: &Fault| {
            let reason = match fault.effect {
                Effect::Applied => return None,
                Effect::OnHit(index) if intercepts.0.get(index).is_some_and(|it| it.hits > 0) => return None,
                Effect::OnHit(_) | Effect::OnDisk(_) => Unapplied::NeverFired,
                Effect::None(reason) => reason,
            };
            Some(UnappliedFault { step: fault.step.clone(), verb: fault.verb, reason })
        };
        let unapplied_faults: Vec<_> = self.0.iter().filter_map(unapplied).collect();
        let applied_faults = (self.0.len() - unapplied_faults.len()) as u64;
        let applied = self.0.iter().filter(|fault| unapplied(fault).is_none());
        let applied_verbs = applied.map(|fault| fault.verb.word()).collect();
        Scope { applied_faults, applied_verbs, unapplied_faults, ..Scope::default() }
    }
}
