//! Handles Ctrl-C, which ends the command but not an operation that the cluster has already accepted.

use signal_hook::{consts::SIGINT, iterator::Signals, low_level::emulate_default_handler};

/// From now on, SIGINT prints that the operation may continue, and where to look. The process still dies from the signal, because a
/// shell script would go on to its next step after an ordinary exit.
pub(crate) fn explain_on_interrupt(status_command: &'static str) {
    // If the handler cannot be installed, SIGINT still ends the process, only without the message.
    let Ok(mut signals) = Signals::new([SIGINT]) else { return };
    std::thread::spawn(move || {
        if let Some(signal) = signals.forever().next() {
            eprintln!(
                "\nInterrupted. The operation may continue in the cluster, or may be partly done.\n\
                 Check {status_command}. It is safe to run the command again."
            );
            // It aborts the process if it cannot raise the signal.
            let _ = emulate_default_handler(signal);
        }
    });
}
