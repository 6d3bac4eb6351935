//! Numeric tables, written column by column with delta encoding.
//!
//! A column changes little from row to row, so its deltas are small and repetitive and compress well: a film
//! of 65,000 frames is smaller than a photograph.

/// Rows of `N` numbers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Table<const N: usize>(pub Vec<[i64; N]>);

impl<const N: usize> Default for Table<N> {
    fn default() -> Table<N> {
        Table(Vec::new())
    }
}

impl<const N: usize> Table<N> {
    pub fn push(&mut self, row: [i64; N]) {
        self.0.push(row);
    }

    /// Writes the table as a JSON object with an array for each column.
    pub fn write(&self, columns: [&str; N], out: &mut String) {
        out.push('{');
        for (index, name) in columns.iter().enumerate() {
            if index > 0 {
                out.push(',');
            }
            column(name, self.0.iter().map(|row| row[index]), out);
        }
        out.push('}');
    }
}

/// Writes `"name":[…]` with each number as the difference from the previous one, starting from 0.
pub fn column(name: &str, numbers: impl Iterator<Item = i64>, out: &mut String) {
    out.push('"');
    out.push_str(name);
    out.push_str("\":[");
    let (mut previous, mut digits) = (0, itoa::Buffer::new());
    for (index, number) in numbers.enumerate() {
        if index > 0 {
            out.push(',');
        }
        out.push_str(digits.format(number.wrapping_sub(previous)));
        previous = number;
    }
    out.push(']');
}
