//! Kills the hook's nodes when this process ends, however it ends. They are not its children, and have their own sessions.

use std::{
    os::unix::process::CommandExt as _,
    path::Path,
    process::{Child, Command, Stdio},
};

/// Waits for the end of its input. A command of a killed run may still want to start a node, so it first takes the hook away.
const SCRIPT: &str = r#"
read -r _
flock start.lock mv local-hook.sh ended-hook.sh
for file in nodes/*.pid; do
    while pid=$(./ended-hook.sh status "$(basename "$file" .pid)" | sed -n 's/^pid=//p') && [ -n "$pid" ]; do
        kill -KILL "$pid" 2>/dev/null
        sleep 0.05
    done
done"#;

/// Dropping it waits until the nodes have exited.
pub(super) struct Reaper(Child);

impl Reaper {
    pub(super) fn start(hook_dir: &Path) -> Reaper {
        let mut command = Command::new("/bin/sh");
        // Ctrl-C does not reach another process group.
        command.args(["-c", SCRIPT]).current_dir(hook_dir).stdin(Stdio::piped()).process_group(0);
        Reaper(command.spawn().unwrap())
    }
}

impl Drop for Reaper {
    fn drop(&mut self) {
        // This closes its input first.
        let _ = self.0.wait();
    }
}
