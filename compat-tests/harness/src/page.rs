//! Runs the commands of a page in `docs/` as they are written (`page/blocks.rs` says how blocks are marked). The page's example
//! values, such as hosts, directories and the cluster ID, are replaced with those of the test.

mod blocks;

use std::{
    path::{Path, PathBuf},
    process::{Command, Output},
    time::Duration,
};

use kedge_real_parts::{KedgeProcess, TestSite, eventually};

use super::{SOON, wait_for};
pub use blocks::{Block, NODES};

/// Seconds that a command may take.
const COMMAND_SECONDS: &str = "180";

/// A page, and the test site in which its commands run.
pub struct Page {
    site: TestSite,
    file: PathBuf,
    pub blocks: Vec<Block>,
    /// Pairs of an example value on the page and the test's value. Earlier pairs are replaced first.
    pub names: Vec<(String, String)>,
}

impl Page {
    /// Reads a file of `docs/`.
    pub fn read(site: &TestSite, file: &str) -> Page {
        Page::at(site, Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs").join(file))
    }

    /// Reads a page with marked blocks from any path.
    pub fn at(site: &TestSite, file: PathBuf) -> Page {
        let mut blocks = blocks::blocks(&std::fs::read_to_string(&file).unwrap());
        blocks.iter_mut().for_each(|block| block.file.clone_from(&file));
        Page { site: site.clone(), file, blocks, names: Vec::new() }
    }

    /// Reads a file of `docs/` that leaves the order of the steps to a plan's runbook, and the file of that name in `transcripts/`. That has
    /// the commands that the test needs besides those of the page. In a phase that both have, they run first.
    pub fn with_transcript(site: &TestSite, file: &str) -> Page {
        let mut page = Page::read(site, file);
        let transcript = Page::at(site, Path::new(env!("CARGO_MANIFEST_DIR")).join("../transcripts").join(file));
        page.blocks.splice(..0, transcript.blocks);
        page
    }

    /// Replaces the example values in `text` with the test's values.
    pub fn real(&self, text: &str) -> String {
        self.names.iter().fold(text.to_owned(), |text, (shown, real)| text.replace(shown, real))
    }

    /// Writes the files that the page shows, and appends `more` to each.
    pub fn write_files(&self, more: &str) {
        let files = self.blocks.iter().filter(|block| block.attribute("file").is_some());
        for block in files.flat_map(Block::copies) {
            let path = PathBuf::from(self.real(block.attribute("file").expect("filtered")));
            std::fs::write(path, format!("{}{more}", self.real(&block.text))).unwrap();
        }
    }

    /// The commands of a phase, in order.
    pub fn phase(&self, phase: &str) -> Vec<Block> {
        let commands: Vec<Block> =
            self.blocks.iter().filter(|block| block.attribute("run") == Some(phase)).cloned().collect();
        assert!(!commands.is_empty(), "{} has no phase {phase}", self.file.display());
        commands
    }

    /// Runs the commands of a phase.
    pub fn run_phase(&self, phase: &str) {
        self.phase(phase).iter().for_each(|block| self.run(block));
    }

    /// As [`Self::run_phase`], with further names that hold only for this phase.
    pub fn run_phase_with(&mut self, phase: &str, names: &[(&str, String)]) {
        let usual = self.names.len();
        self.names.extend(names.iter().map(|(shown, real)| ((*shown).to_owned(), real.clone())));
        self.run_phase(phase);
        self.names.truncate(usual);
    }

    /// Runs a command, once for each node if it says so, and compares what it prints.
    pub fn run(&self, block: &Block) {
        for block in block.copies() {
            let timeout = if block.attribute("again").is_some() { SOON } else { Duration::ZERO };
            eventually(timeout, "the page's words", || self.try_block(&block)).unwrap();
        }
    }

    fn try_block(&self, block: &Block) -> Result<(), String> {
        let output = self.shell(&block.text);
        let stdout = String::from_utf8_lossy(&output.stdout);
        let wanted = block.attribute("exit").unwrap_or("0");
        let expected = block.expected.as_ref().map(|expected| self.real(expected));
        let is_right = wanted.split(',').any(|code| output.status.code() == Some(code.parse().expect("a code")))
            && expected.as_ref().is_none_or(|expected| blocks::is_expected(expected, &stdout));
        if is_right {
            return Ok(());
        }
        Err(format!(
            "{} line {}, exit code {wanted} wanted:\n{}--- {}, standard output\n{stdout}--- standard error\n{}--- \
             expected\n{}",
            block.file.display(),
            block.line,
            block.text,
            output.status,
            String::from_utf8_lossy(&output.stderr),
            expected.unwrap_or_default(),
        ))
    }

    /// Runs a command that the page does not show, until it succeeds.
    pub fn succeed(&self, text: &str) {
        wait_for(text, || {
            let output = self.shell(text);
            if output.status.success() { Ok(()) } else { Err(format!("{output:?}")) }
        });
    }

    /// Runs `text` in a shell that has `kedge` in its `PATH`, and the variables that the page exports.
    pub fn shell(&self, text: &str) -> Output {
        let shells = self.blocks.iter().filter(|block| block.attribute("shell").is_some());
        let prelude: String = shells.map(|block| block.text.clone()).collect();
        let kedge = KedgeProcess::binary().unwrap();
        let path = format!(
            "{}:{}",
            kedge.parent().unwrap_or(Path::new(".")).display(),
            std::env::var("PATH").unwrap_or_default()
        );
        let script = self.real(&format!("{prelude}{text}"));
        let mut command = Command::new("timeout");
        command.args(["--kill-after=5", COMMAND_SECONDS, "sh", "-eu", "-c", &script]);
        command.env("PATH", path).current_dir(self.site.directory()).output().unwrap()
    }
}
