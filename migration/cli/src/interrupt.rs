//! Handles Ctrl-C, which ends the command but not an operation that the cluster has already accepted.

use std::ffi::c_int;

use signal_hook::{
    consts::{SIGINT, SIGTERM},
    iterator::Signals,
    low_level::emulate_default_handler,
};

/// From now on, SIGINT prints that the operation may continue, and where to look.
pub(crate) fn explain_on_interrupt(status_command: &'static str) {
    on_signals(&[SIGINT], move || {
        eprintln!(
            "\nInterrupted. The operation may continue in the cluster, or may be partly done.\n\
             Check {status_command}. It is safe to run the command again."
        );
    });
}

/// SIGHUP is left alone, because `nohup` may have set it to be ignored.
pub(crate) fn on_termination(explain: impl FnOnce() + Send + 'static) {
    on_signals(&[SIGINT, SIGTERM], explain);
}

/// The process still dies from the signal, because a shell script would go on to its next step after an ordinary exit.
fn on_signals(signals: &[c_int], explain: impl FnOnce() + Send + 'static) {
    // If the handler cannot be installed, the signal still ends the process, only without the message.
    let Ok(mut signals) = Signals::new(signals) else { return };
    std::thread::spawn(move || {
        if let Some(signal) = signals.forever().next() {
            explain();
            // It aborts the process if it cannot raise the signal.
            let _ = emulate_default_handler(signal);
        }
    });
}
