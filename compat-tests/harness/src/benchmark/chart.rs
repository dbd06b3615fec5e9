//! The main figures as an SVG bar chart: a panel for each figure, with its own scale, which starts at zero.

use maud::{Markup, html};

use super::{Better, Line, Outcome, System, page::short};

const COLUMNS: usize = 2;
const MARGIN: usize = 16;
const PANEL_WIDTH: usize = 470;
const PANEL_HEIGHT: usize = 112;
/// Within a panel: the space for its title, and that for a system's name.
const BARS_TOP: usize = 38;
const BARS_LEFT: usize = 124;
const BAR_LENGTH_MAX: f64 = 270.0;
const BAR_HEIGHT: usize = 15;
const BAR_STEP: usize = 19;
const GREY: &str = "#57606a";

/// The content of [`super::CHART_FILE`].
pub fn to_svg(outcome: &Outcome) -> String {
    let main: Vec<(&String, &Line)> =
        outcome.lines.iter().filter_map(|line| Some((line.headline.as_ref()?, line))).collect();
    let width = COLUMNS * PANEL_WIDTH + 2 * MARGIN;
    let height = main.len().div_ceil(COLUMNS) * PANEL_HEIGHT + MARGIN;
    let svg = html! {
        svg xmlns="http://www.w3.org/2000/svg" width=(width) height=(height) viewBox={ "0 0 " (width) " " (height) }
            font-family="Helvetica, Arial, sans-serif" font-size="12" {
            // Pages with a dark theme show it too.
            rect width="100%" height="100%" fill="white" {}
            @for (index, (headline, line)) in main.into_iter().enumerate() {
                @let left = MARGIN + index % COLUMNS * PANEL_WIDTH;
                @let top = MARGIN + index / COLUMNS * PANEL_HEIGHT;
                "\n"
                g transform={ "translate(" (left) " " (top) ")" } { (panel(headline, line)) }
            }
        }
    };
    svg.into_string() + "\n"
}

fn panel(headline: &str, line: &Line) -> Markup {
    let measured = |system: &System| Some((*system, line.spread(*system)?.median));
    let bars: Vec<(System, f64)> = System::ALL.iter().filter_map(measured).collect();
    let largest = bars.iter().map(|(_, value)| *value).fold(f64::MIN_POSITIVE, f64::max);
    html! {
        text y="12" font-weight="bold" { (headline) }
        text y="28" fill=(GREY) { @if line.better == Better::More { "Higher is better" } @else { "Lower is better" } }
        @for (row, (system, value)) in bars.into_iter().enumerate() {
            @let top = BARS_TOP + row * BAR_STEP;
            @let baseline = top + BAR_HEIGHT - 3;
            @let length = ((value / largest * BAR_LENGTH_MAX).round() as usize).max(1);
            text y=(baseline) { (system.name()) }
            rect x=(BARS_LEFT) y=(top) width=(length) height=(BAR_HEIGHT) fill=(colour(system)) {}
            text x=(BARS_LEFT + length + 6) y=(baseline) { (short(value)) }
        }
    }
}

fn colour(system: System) -> &'static str {
    match system {
        System::Kedge => "#0969da",
        System::Baseline | System::Loop => "#80ccff",
        System::Apache3 => "#afb8c1",
        System::Apache4 => "#6e7781",
    }
}

#[cfg(test)]
mod tests {
    use super::{super::tests::outcome, *};

    #[test]
    fn the_chart() {
        insta::assert_snapshot!(to_svg(&outcome()));
    }
}
