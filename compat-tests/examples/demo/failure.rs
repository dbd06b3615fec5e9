//! The end of a demo that fails: the cause in a few lines, and where the logs are.
//!
//! The harness reports a failure by panicking, and a test's site then prints the end of every log. A demo writes all that to its log file.

use std::{
    panic::{self, AssertUnwindSafe},
    path::Path,
    process::ExitCode,
    sync::mpsc,
};

use kedge_real_parts::TestSite;

use crate::console::Console;

const SHOWN_LINES: usize = 8;
const SHOWN_CHARACTERS_PER_LINE: usize = 400;
const UNWRAP_PREFIX: &str = "called `Result::unwrap()` on an `Err` value: ";

/// Runs a scenario in a new site. If it panics or does not succeed, the site's files are kept.
pub(crate) fn explain(console: &Console, log: &Path, scenario: impl FnOnce(&TestSite) -> ExitCode) -> ExitCode {
    let site = match TestSite::new("demo") {
        Ok(site) => site,
        Err(error) => {
            print_cause(&error.to_string(), console);
            return ExitCode::FAILURE;
        }
    };
    let (sender, panics) = mpsc::channel();
    let site_of_hook = site.clone();
    panic::set_hook(Box::new(move |panic| {
        // A site that is kept already prints nothing when the panic drops it.
        site_of_hook.keep();
        let payload = panic.payload();
        let message = payload.downcast_ref::<String>().map(String::as_str).or(payload.downcast_ref::<&str>().copied());
        let _ = sender.send((message.unwrap_or("a panic without a message").to_owned(), panic.to_string()));
    }));
    let result = panic::catch_unwind(AssertUnwindSafe(|| scenario(&site)));
    drop(panic::take_hook());

    // The first is the cause. If it was in another thread, a second one only says that this thread has failed.
    let panics: Vec<(String, String)> = panics.try_iter().collect();
    panics.iter().for_each(|(_, with_location)| console.log(with_location));
    match panics.first() {
        Some((message, _)) => print_cause(message.strip_prefix(UNWRAP_PREFIX).unwrap_or(message), console),
        None if matches!(result, Ok(ExitCode::SUCCESS)) => return ExitCode::SUCCESS,
        None => site.keep(),
    }
    console.log(&site.log_tails());
    console.print(&format!("Logs:    {} (the demo)", log.display()));
    console.print(&format!("         {} (the nodes, clients and commands)", site.directory().join("logs").display()));
    ExitCode::FAILURE
}

fn print_cause(cause: &str, console: &Console) {
    console.print("");
    for (number, line) in cause.lines().take(SHOWN_LINES).enumerate() {
        let start = if number == 0 { "FAILED: " } else { "        " };
        let shown: String = line.chars().take(SHOWN_CHARACTERS_PER_LINE).collect();
        let end = if shown.len() < line.len() { "…" } else { "" };
        console.print(&format!("{start}{shown}{end}"));
    }
    if cause.lines().count() > SHOWN_LINES {
        console.print("        …");
    }
}
