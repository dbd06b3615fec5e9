//! The demo's output. The terminal gets a line for each step, one line of live progress, and the result. The log file gets everything.

use std::{
    fs::File,
    io::{self, Write},
    path::Path,
    rc::Rc,
    time::Duration,
};

use indicatif::{ProgressBar, ProgressFinish, ProgressStyle};
use kedge_harness::recorder::Output;

const REFRESH_INTERVAL: Duration = Duration::from_millis(200);

#[derive(Clone)]
pub(crate) struct Console {
    log: Rc<File>,
    /// Hidden if standard error is not a terminal.
    live_line: ProgressBar,
}

impl Console {
    pub(crate) fn new(log: &Path) -> io::Result<Console> {
        let log = Rc::new(File::create(log)?);
        let style = ProgressStyle::with_template("       {spinner} {wide_msg}").expect("the template is valid");
        let live_line = ProgressBar::new_spinner().with_style(style).with_finish(ProgressFinish::AndClear);
        live_line.enable_steady_tick(REFRESH_INTERVAL);
        Ok(Console { log, live_line })
    }

    /// Writes a line to the log file only.
    pub(crate) fn log(&self, line: &str) {
        let seconds = self.live_line.elapsed().as_secs_f32();
        writeln!(&*self.log, "{seconds:>6.1} s  {line}").expect("the log file is writable");
    }

    /// Prints a line that stays on the terminal.
    pub(crate) fn print(&self, line: &str) {
        self.log(line);
        self.live_line.set_message("");
        self.live_line.suspend(|| println!("{line}"));
    }
}

impl Output for Console {
    fn step(&self, name: &str) {
        let seconds = self.live_line.elapsed().as_secs();
        let mut letters = name.chars();
        let first = letters.next().map(|letter| letter.to_ascii_uppercase());
        let name: String = first.into_iter().chain(letters).collect();
        self.print(&format!("{:>2}:{:02}  {name}", seconds / 60, seconds % 60));
    }

    fn progress(&self, line: &str) {
        self.log(line);
        self.live_line.set_message(line.trim().to_owned());
    }
}
