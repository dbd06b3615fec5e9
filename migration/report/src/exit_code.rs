//! The exit codes of `kedge migrate`, `kedge handover` and `kedge balance`, other than 0. Pure.
//!
//! `migrate status` and `migrate verify` have codes of their own, which describe the state and the verdict.

/// There are warnings, and nothing blocks.
pub const WARNINGS_ONLY: u8 = 2;
/// Something blocks, or the command was refused or not completed.
pub const BLOCKED: u8 = 3;
/// The cluster could not be asked, or the outcome is unknown. The command may be run again.
pub const NO_ANSWER: u8 = 4;
/// The command line is invalid. This is `EX_USAGE` of sysexits.h, because the small codes are answers.
pub const USAGE: u8 = 64;
