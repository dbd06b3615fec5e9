//! Kafka 3.9's load tools: `kafka-producer-perf-test.sh`, `kafka-consumer-perf-test.sh` and `kafka-e2e-latency.sh`.
//!
//! They have Kafka's flags and output, but use Kedge's own client, on one thread. Unlike Apache's producer tool, which
//! logs a record that fails and goes on, they stop with exit code 1. `--print-metrics` prints only a few of the Java
//! client's metrics.

pub mod consumer_test;
mod date_format;
pub mod end_to_end;
mod payloads;
pub mod producer_test;
mod statistics;

use std::io::{self, Write};

/// Prints metrics of one group as Kafka's `ToolsUtils.printMetrics` does.
fn print_metrics(out: &mut impl Write, group: &str, client_id: &str, metrics: &[(&str, f64)]) -> io::Result<()> {
    let named = metrics.iter().map(|(name, value)| (format!("{group}:{name}:{{client-id={client_id}}}"), value));
    let named: Vec<(String, &f64)> = named.collect();
    let width = named.iter().map(|(name, _)| name.chars().count()).max().unwrap_or(0);
    writeln!(out, "\n{:width$}   Value", "Metric Name")?;
    named.iter().try_for_each(|(name, value)| writeln!(out, "{name:width$} : {value:.3}"))
}

#[cfg(test)]
mod tests;
