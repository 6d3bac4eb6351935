//! The table of how many faults each topic and group survives, by the kind of harm.

use std::collections::BTreeMap;

use scenario::Duration;

use super::against::Earlier;
use super::answers::{CaseAnswers, most_survived};
use crate::plans::{Harm, Subject};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Column {
    Loss,
    Duplicates,
    OtherHarm,
    Outage,
}

/// How many faults a subject survives without one kind of harm.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize)]
pub struct Survived {
    /// The number of faults up to which every plan was tried, and none did the harm or left it open.
    pub survives: Option<u32>,
    /// The fewest faults that have done the harm.
    pub fails_with: Option<u32>,
}

/// The subjects that have equal cells. A cell is `None` if its subject cannot have that harm.
pub struct Row<'a> {
    pub subjects: Vec<&'a Subject>,
    pub cells: Vec<Option<Survived>>,
    /// Those of the earlier version, if it had these subjects.
    pub before: Option<Vec<Option<Survived>>>,
}

pub struct Table<'a> {
    pub columns: Vec<Column>,
    pub rows: Vec<Row<'a>>,
}

impl Column {
    pub const ALL: [Column; 4] = [Column::Loss, Column::Duplicates, Column::OtherHarm, Column::Outage];

    pub fn heading(self, max_outage: Duration) -> String {
        match self {
            Column::Loss => "nothing lost".to_owned(),
            Column::Duplicates => "no duplicate".to_owned(),
            Column::OtherHarm => "no other harm".to_owned(),
            Column::Outage => format!("down under {max_outage}"),
        }
    }

    pub fn has(self, harm: &Harm) -> bool {
        match self {
            Column::Loss => matches!(harm, Harm::Loss | Harm::Missed),
            Column::Duplicates => *harm == Harm::Duplicate,
            Column::OtherHarm => matches!(harm, Harm::Message(_)),
            Column::Outage => *harm >= Harm::NeverWorks,
        }
    }

    fn applies_to(self, subject: &Subject) -> bool {
        match subject {
            Subject::Topic(_) => true,
            Subject::Group(_) | Subject::Cluster => matches!(self, Column::Loss | Column::Outage),
            Subject::Transactions => self == Column::Outage,
        }
    }

    /// `harms` are those of the subject, and the loss of the cluster's metadata, each with its number of faults.
    fn cell(self, subject: &Subject, harms: &[(&Harm, u32)], depth: Option<u32>) -> Option<Survived> {
        let fewest = |selects: &dyn Fn(&Harm) -> bool| {
            harms.iter().filter(|(it, _)| selects(it)).map(|(_, faults)| *faults).min()
        };
        let fails_with = fewest(&|harm| self.has(harm));
        // What cannot be read may be lost.
        let limit = fails_with.into_iter().chain(fewest(&|harm| *harm == Harm::NoRecovery)).min();
        self.applies_to(subject).then_some(Survived { survives: most_survived(depth, limit), fails_with })
    }
}

impl Survived {
    pub fn text(self) -> String {
        match (self.survives, self.fails_with) {
            (_, Some(0)) => "fails anyway".to_owned(),
            (_, Some(1)) => "0".to_owned(),
            (Some(most), Some(fewest)) if most + 1 == fewest => most.to_string(),
            (_, Some(fewest)) => format!("under {fewest}"),
            (Some(most @ 1..), None) => format!("{most} or more"),
            (_, None) => "not known".to_owned(),
        }
    }
}

impl Table<'_> {
    /// `depth` is the number of faults up to which all plans were tried.
    pub fn of<'a>(
        answers: &'a CaseAnswers,
        depth: Option<u32>,
        earlier: Option<&Earlier>,
        columns: &[Column],
    ) -> Table<'a> {
        let mut harms: BTreeMap<&Subject, Vec<(&Harm, u32)>> = BTreeMap::new();
        for (key, example) in &answers.harms {
            harms.entry(&key.subject).or_default().push((&key.damage.harm, example.faults()));
        }
        let cells = |subject: &Subject, own: Vec<(&Harm, u32)>, mut of_cluster: Vec<(&Harm, u32)>| {
            of_cluster.retain(|(harm, _)| **harm == Harm::Loss);
            let all = [own, of_cluster].concat();
            Vec::from_iter(columns.iter().map(|column| column.cell(subject, &all, depth)))
        };

        let mut rows: Vec<Row<'a>> = Vec::new();
        // The cluster itself is of the least interest.
        for subject in answers.subjects.iter().skip(1).chain(answers.subjects.first()) {
            let now = |subject: &Subject| harms.get(subject).cloned().unwrap_or_default();
            let own = cells(subject, now(subject), now(&Subject::Cluster));
            let before = earlier.filter(|earlier| earlier.has(subject)).map(|earlier| {
                let then = |subject: &Subject| {
                    let all =
                        earlier.harms_of(subject).iter().map(|(harm, kinds)| (harm, kinds.len() as u32));
                    Vec::from_iter(all.filter(|(_, faults)| Some(*faults) <= depth))
                };
                cells(subject, then(subject), then(&Subject::Cluster))
            });

            let is_alike = |row: &&mut Row<'_>| {
                std::mem::discriminant(row.subjects[0]) == std::mem::discriminant(subject)
                    && row.cells == own
                    && row.before == before
            };
            match rows.iter_mut().find(is_alike) {
                Some(row) => row.subjects.push(subject),
                None => rows.push(Row { subjects: vec![subject], cells: own, before }),
            }
        }
        Table { columns: columns.to_vec(), rows }
    }
}

impl Row<'_> {
    /// Names the first subjects within `width` characters, and counts the rest.
    pub fn heading(&self, width: usize) -> String {
        let names = Vec::from_iter(self.subjects.iter().map(|subject| match subject {
            Subject::Topic(name) | Subject::Group(name) => name.as_str(),
            Subject::Cluster => "the quorum",
            Subject::Transactions => "transactions",
        }));
        let noun = match (self.subjects[0], names.len()) {
            (Subject::Group(_), 1) => "group ",
            (Subject::Group(_), _) => "groups ",
            _ => "",
        };
        let with = |named: usize| match names.len() - named {
            0 => format!("{noun}{}", names.join(", ")),
            rest => format!("{noun}{}, {rest} more", names[..named].join(", ")),
        };
        let mut texts = (1..=names.len().min(width)).rev().map(with);
        texts.find(|text| text.chars().count() <= width).unwrap_or_else(|| with(1))
    }

    /// Returns the text of a cell, with the earlier one if that differs.
    pub fn text(&self, column: usize) -> String {
        let text = |cell: Option<Survived>| cell.map_or("-".to_owned(), Survived::text);
        let short = |cell| text(cell).replace(" or more", "+");
        match self.before.as_ref().map(|cells| cells[column]).filter(|before| *before != self.cells[column]) {
            Some(before) => format!("{} -> {}", short(before), short(self.cells[column])),
            None => text(self.cells[column]),
        }
    }
}
