//! The tables of Kafka 4's scripts for share groups and streams groups.

/// A column's title, its least width, and whether it is shown only with `--verbose`.
pub(super) type Column = (&'static str, usize, bool);

pub(super) const GROUP: Column = ("GROUP", 15, false);

/// The titles and the rows. The last column is not padded.
pub(super) fn table<const N: usize>(columns: [Column; N], rows: Vec<[String; N]>, is_verbose: bool) -> String {
    let width = |index: usize| rows.iter().map(|row| row[index].chars().count()).fold(columns[index].1, usize::max);
    let widths: [usize; N] = std::array::from_fn(|index| if index + 1 < N { width(index) } else { 0 });
    let line = |row: &[String; N]| {
        let shown = (0..N).filter(|index| is_verbose || !columns[*index].2);
        format!("{}\n", Vec::from_iter(shown.map(|index| format!("{:<1$}", row[index], widths[index]))).join(" "))
    };
    [&columns.map(|(title, ..)| title.to_owned())].into_iter().chain(&rows).map(line).collect()
}
