//! `kedge share-files`: man pages and shell completions, from the argument parser itself.

use std::{fs::create_dir_all, path::PathBuf};

use clap::{Args, Command};
use clap_complete::Shell;
use kedge_tools::ToolError;

/// Where Debian's packages put what a shell completes.
const COMPLETIONS: [(Shell, &str); 3] = [
    (Shell::Bash, "bash-completion/completions"),
    (Shell::Zsh, "zsh/vendor-completions"),
    (Shell::Fish, "fish/vendor_completions.d"),
];

/// Arguments of `kedge share-files`.
#[derive(Debug, Args)]
pub struct ShareFilesArgs {
    /// Output directory. It gets the layout of /usr/share.
    directory: PathBuf,
}

/// Writes the files; directories are made.
pub(super) fn run(args: &ShareFilesArgs, mut command: Command) -> Result<(), ToolError> {
    let pages = args.directory.join("man/man1");
    create_dir_all(&pages)?;
    clap_mangen::generate_to(command.clone(), &pages)?;
    for (shell, place) in COMPLETIONS {
        let place = args.directory.join(place);
        create_dir_all(&place)?;
        clap_complete::generate_to(shell, &mut command, "kedge", &place)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory as _;

    use super::*;

    #[test]
    fn every_command_has_a_page_and_every_shell_its_completions() {
        let directory = tempfile::tempdir().unwrap();
        let args = ShareFilesArgs { directory: directory.path().to_owned() };
        run(&args, super::super::Cli::command()).unwrap();
        let read = |name: &str| std::fs::read_to_string(directory.path().join(name)).unwrap();
        assert!(read("man/man1/kedge-migrate-start.1").contains("\\-\\-execute"));
        assert!(!directory.path().join("man/man1/kedge-share-files.1").exists(), "a builder's command");
        for completions in [
            "bash-completion/completions/kedge.bash",
            "zsh/vendor-completions/_kedge",
            "fish/vendor_completions.d/kedge.fish",
        ] {
            assert!(read(completions).contains("bootstrap-server"), "{completions}");
        }
    }
}
