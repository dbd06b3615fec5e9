//! How long a transactional id is not served when its coordinator is killed.

use std::time::Instant;

use kedge_harness::{
    SOON,
    benchmark::{Figure, System},
    node::Node,
    topics::all_in_sync,
    wait_for, wire,
};
use kedge_protocol::messages::{FindCoordinatorRequest, InitProducerIdRequest};

use super::{Case, Measure, Subject, transactions::three_nodes};
use crate::nodes::{quorum_leader, with_fast_failover};

pub(crate) const CASE: Case =
    Case { name: "coordinator", rounds: 1, systems: System::ALL, measure: Measure::Anew(measure) };

fn measure(subject: &Subject) -> Vec<Figure> {
    let mut nodes = subject.start(with_fast_failover(three_nodes(subject)));
    let controller_id = quorum_leader(&nodes[0].bootstrap());
    let mut served = (0..100).map(|number| format!("id-{number}")).map(|id| (coordinator_of(&id, &nodes), id));
    let (coordinator_id, id) = served.find(|(node_id, _)| *node_id != controller_id).unwrap();
    all_in_sync(&nodes[0].bootstrap());
    nodes.remove(coordinator_id as usize - 1).process().kill_hard();
    let began = Instant::now();
    coordinator_of(&id, &nodes);
    vec![Figure::less(
        "from kill -9 of a transaction coordinator until InitProducerId succeeds, s",
        began.elapsed().as_secs_f64(),
    )]
}

/// Waits until a producer gets an epoch for the id, and tells from whom.
fn coordinator_of(id: &str, nodes: &[Node]) -> i32 {
    let init = InitProducerIdRequest {
        transactional_id: Some(id.to_owned()),
        transaction_timeout_ms: 60_000,
        ..Default::default()
    };
    let find = FindCoordinatorRequest { key: id.to_owned(), key_type: 1, ..Default::default() };
    let ask = || {
        let found = wire::call(&nodes[0].bootstrap(), 3, &find, SOON)?;
        let answer = wire::call(&format!("{}:{}", found.host, found.port), 4, &init, SOON)?;
        if answer.error_code == 0 { Ok(found.node_id) } else { Err(format!("{answer:?}")) }
    };
    wait_for("the id is served", ask)
}
