//! What each broker holds over time, and its picture: replicas, leaders and bytes.

use std::{collections::BTreeMap, fmt::Write};

use serde::Serialize;

use super::{
    Phase, TimestampMs,
    plot::{Frame, GAP, LEFT, PANEL, RIGHT, TOP, WIDTH, draw_phases, draw_seconds, frame_of, svg_head},
};

const COLOURS: [&str; 8] = ["#2471a3", "#d35400", "#1e8449", "#7d3c98", "#b7950b", "#c0392b", "#148f77", "#566573"];

/// What one broker holds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Share {
    /// Replicas assigned to it.
    pub replicas: u64,
    /// Partitions that it leads.
    pub leaders: u64,
    /// Bytes in its log directories.
    pub bytes: u64,
}

/// What every broker holds at one moment.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Shares {
    /// When it was asked.
    pub at_ms: TimestampMs,
    /// By broker.
    pub brokers: BTreeMap<i32, Share>,
}

type Quantity = fn(&Share) -> u64;

/// A panel for each quantity, a line in it for each broker.
pub(super) fn svg(phases: &[Phase], shares: &[Shares]) -> String {
    let Some(frame) = frame_of(phases) else { return String::new() };
    let panels: [(&str, Quantity); 3] = [
        ("replicas", |share| share.replicas),
        ("leaders", |share| share.leaders),
        ("MiB on disk", |share| share.bytes >> 20),
    ];
    let bottom = TOP + panels.len() as f64 * (PANEL + GAP);
    let mut svg = svg_head(bottom, "replicas, leaders and disk usage per broker over time");
    draw_phases(&mut svg, &frame, phases, bottom);
    for (number, (name, quantity)) in panels.into_iter().enumerate() {
        draw_panel(&mut svg, &frame, TOP + number as f64 * (PANEL + GAP), name, shares, quantity);
    }
    draw_seconds(&mut svg, &frame, bottom);
    draw_legend(&mut svg, bottom, shares);
    svg.push_str("</svg>\n");
    svg
}

fn draw_panel(svg: &mut String, frame: &Frame, top: f64, name: &str, all: &[Shares], quantity: Quantity) {
    let highest = all.iter().flat_map(|shares| shares.brokers.values()).map(quantity).max().unwrap_or(0).max(1);
    let (right, text) = (WIDTH - RIGHT, LEFT - 6.0);
    for (value, y) in [(highest, top), (highest / 2, top + PANEL / 2.0), (0, top + PANEL)] {
        let _ = writeln!(
            svg,
            "<line x1=\"{LEFT}\" x2=\"{right}\" y1=\"{y}\" y2=\"{y}\" stroke=\"#b8c0cc\" stroke-width=\"0.5\"/>\
             <text x=\"{text}\" y=\"{:.1}\" text-anchor=\"end\">{value}</text>",
            y + 4.0
        );
    }
    let _ = writeln!(svg, "<text x=\"{}\" y=\"{}\" font-weight=\"bold\">{name}</text>", LEFT + 6.0, top + 14.0);
    for (broker_id, colour) in coloured(all) {
        let of_broker = all.iter().filter_map(|shares| Some((shares.at_ms, quantity(shares.brokers.get(&broker_id)?))));
        let points: Vec<String> = of_broker
            .map(|(at_ms, value)| {
                format!("{:.1},{:.1}", frame.x(at_ms), top + PANEL * (1.0 - value as f64 / highest as f64))
            })
            .collect();
        let _ = writeln!(
            svg,
            "<polyline points=\"{}\" fill=\"none\" stroke=\"{colour}\" stroke-width=\"1.5\"/>",
            points.join(" ")
        );
    }
}

fn coloured(all: &[Shares]) -> BTreeMap<i32, &'static str> {
    let ids: std::collections::BTreeSet<i32> = all.iter().flat_map(|shares| shares.brokers.keys().copied()).collect();
    ids.into_iter().zip(COLOURS.into_iter().cycle()).collect()
}

fn draw_legend(svg: &mut String, bottom: f64, all: &[Shares]) {
    for (number, (broker_id, colour)) in coloured(all).into_iter().enumerate() {
        let x = LEFT + number as f64 * 90.0;
        let _ = writeln!(svg, "<text x=\"{x}\" y=\"{}\" fill=\"{colour}\">broker {broker_id}</text>", bottom + 34.0);
    }
}
