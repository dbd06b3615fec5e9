//! Integration tests of `xtask` and of the packaging scripts.

mod dist_scripts;
mod tidy;
