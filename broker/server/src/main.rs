//! The entry point of the `kedge` binary. All its code is in the library: begin with `lib.rs`, or with `cli` for the command line.

fn main() -> std::process::ExitCode {
    kedge_server::cli::main()
}
