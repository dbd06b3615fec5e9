//! The `kedge` binary's command line. `kedge server` hands over to `kedge_node`, and the other commands come from `kedge_tools` and
//! `kedge_migration_cli`. Every commit recompiles this crate, because `--version` names the commit, so keep it small.

pub mod cli;
