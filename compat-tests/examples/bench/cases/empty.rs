//! The memory of a node that has only started.

use kedge_harness::benchmark::{Figure, System};

use super::{Case, Measure, Subject};

pub(crate) const CASE: Case = Case { name: "empty", rounds: 3, systems: System::ALL, measure: Measure::Anew(measure) };

fn measure(subject: &Subject) -> Vec<Figure> {
    let resident_bytes = subject.start_one().process().resident_bytes().unwrap();
    vec![Figure::less("resident memory of a combined node without topics, MB", resident_bytes as f64 / 1e6)]
}
