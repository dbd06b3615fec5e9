//! Records that a share group consumes and accepts for each second of a processor that one broker uses.

use kedge_harness::{
    SOON,
    benchmark::{Figure, System},
    load::client_source,
    tools::run_tool,
};
use kedge_real_parts::{ClassPath, JavaProgram, Properties};

use super::{Case, Measure, Subject, Turn};
use crate::{single::SingleBroker, tools::fill};

pub(crate) const CASE: Case =
    Case { name: "share", rounds: 3, systems: System::WITHOUT_APACHE_3, measure: Measure::Warm(begin) };

const RECORDS: usize = 500_000;
/// Each group is named after its number of members.
const GROUPS: [&str; 2] = ["1", "100"];

fn begin(subject: Subject) -> Turn {
    let properties = Properties::new()
        .with("share.coordinator.state.topic.replication.factor", 1)
        .with("share.coordinator.state.topic.min.isr", 1);
    let mut broker = SingleBroker::start_with(&subject, &properties);
    for group in GROUPS {
        let line = format!("configs --alter --group {group} --add-config share.auto.offset.reset=earliest");
        run_tool(&subject.site, &broker.bootstrap, &line);
    }
    let program =
        JavaProgram::compile_for(&subject.site, &client_source("ShareDrain.java"), ClassPath::Kafka4_4_0).unwrap();
    subject.warmed(move |subject| {
        let records = subject.part_of(RECORDS);
        fill(&subject.site, &broker.bootstrap, &broker.topic, records);
        let measure = |group: &str| {
            let seconds = broker.cpu_seconds(|bootstrap, topic| {
                let args = [bootstrap, group, topic, group, &records.to_string()];
                program.run(ClassPath::Kafka4_4_0, args, 5 * SOON).unwrap().success().unwrap();
            });
            Figure::more(format!("records accepted per broker CPU-second, {group} member(s)"), records as f64 / seconds)
        };
        GROUPS.map(measure).into()
    })
}
