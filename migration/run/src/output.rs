//! What another program has printed, and its exit code. Pure.

use kedge_migration::node_api::ProblemView;

#[derive(serde::Serialize, serde::Deserialize)]
pub struct Output {
    /// None after a signal.
    pub code: Option<i32>,
    pub stdout: String,
    pub stderr: String,
}

impl Output {
    /// Both streams.
    pub fn text(&self) -> String {
        format!("{}{}", self.stdout, self.stderr).trim_end().to_owned()
    }

    /// The problems that a `kedge` command has reported with `--json`. None if it has printed no such document.
    pub(crate) fn problems(&self) -> Option<Vec<ProblemView>> {
        let mut document: serde_json::Value = serde_json::from_str(&self.stdout).ok()?;
        serde_json::from_value(document.get_mut("problems")?.take()).ok()
    }
}
