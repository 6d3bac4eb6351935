//! The claims about a program's handling of one message.

use history::film::format::Mistake;

use super::{Headline, Narrator, Point};
use crate::claim::Claim;
use crate::finding_text::{self, Mark};
use crate::run::Lane;
use crate::spans::Micros;

impl Narrator for &Lane {
    fn headline(&self, at: Micros) -> Headline {
        let decisive = self.decisive.filter(|_| at == self.moment() || at == self.opening);
        let current = decisive.or_else(|| self.steps.iter().rposition(|step| step.at <= at));
        let step = current.map(|index| {
            let Mark { at, who, text, .. } = self.mark(index);
            Claim::Step { at, who, predicate: text }
        });
        let checker = self.violation.checker();
        let action = self.decisive.map(|index| &self.steps[index].action);
        let predicate =
            finding_text::mistake(self.mistake).or_else(|| finding_text::observation(checker, action));
        let cause = match self.mistake {
            Mistake::Cluster => Some(format!("the cluster is the cause, not {}", self.violation.subject)),
            _ => predicate.map(|predicate| format!("{} {predicate}", self.violation.subject)),
        };
        let mistake = Claim::Mistake { mistake: self.mistake, harm: self.harm(), cause };
        if at < self.moment() {
            let untouched = || Claim::Untouched {
                program: self.violation.subject.clone(),
                message: self.message.clone(),
            };
            return Headline { summary: vec![step.unwrap_or_else(untouched)], ..Headline::default() };
        }
        let count =
            Some(self.violation.count).filter(|count| *count > 1).map(|count| Claim::Occurrences { count });
        let advice = self.mistake.advice().map(|advice| Claim::Advice { advice });
        let detail = [step, count, advice].into_iter().flatten().collect();
        Headline { summary: Vec::new(), warning: vec![mistake], detail }
    }

    fn turns(&self) -> Vec<Micros> {
        self.steps.iter().map(|step| step.at).collect()
    }

    fn onsets(&self) -> Vec<Micros> {
        Vec::new()
    }

    fn changes(&self) -> Vec<Micros> {
        vec![self.moment() + 1, self.opening, self.opening + 1]
    }

    fn is_abnormal(&self, at: Micros) -> bool {
        self.steps.first().is_some_and(|first| first.at <= at)
    }

    fn points(&self) -> Vec<(Point, Micros)> {
        let point = if self.violation.guaranteed { Point::BrokenGuarantee } else { Point::ProgramFinding };
        vec![(point, self.opening)]
    }
}
