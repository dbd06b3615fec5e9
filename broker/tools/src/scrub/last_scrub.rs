//! The lines of `kedge scrub --describe` that say when each node last scrubbed. They come from its report for `kedge status`.

use std::io::Write;

use futures_util::future::join_all;
use kedge_client::peer::REQUEST_DEADLINE;
use kedge_collector::link::{Limit, Link};
use kedge_health::{describe_scrub, facts::Failure};
use kedge_net::clock::{Clock as _, SystemClock};

use super::{Broker, report::Outcome};

/// One line for each node that has answered. It covers all of the node's logs, whichever topic was selected.
pub(super) async fn write(role: &str, nodes: &[Broker], out: &mut impl Write) -> std::io::Result<()> {
    let answering = nodes.iter().filter(|node| matches!(node.outcome, Outcome::Answered { .. }));
    for (id, text) in join_all(answering.map(async |node| (node.id, read(node).await))).await {
        writeln!(out, "Last scrub on {role} {id}: {}", text.unwrap_or_else(|failure| format!("unknown ({failure})")))?;
    }
    Ok(())
}

async fn read(node: &Broker) -> Result<String, Failure> {
    let mut link = Link::open(&node.connector, &node.address, Limit::Each(REQUEST_DEADLINE)).await?;
    let described = link.describe().await?;
    let report = link.report(&described).await?;
    let scrub = report.broker.map(|it| it.scrub).or(report.controller.map(|it| it.scrub));
    Ok(describe_scrub(&scrub.unwrap_or_default(), SystemClock.now_ms()))
}
