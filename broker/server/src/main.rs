//! The entry point of the `kedge` binary. Its command line is in the library.

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> std::process::ExitCode {
    abort_on_panic();
    kedge_server::cli::main()
}

/// A node must not run on after one of its tasks has panicked, because its locks are not poisoned. The release build aborts by itself.
/// This makes the debug build, which the tests and the demo run, do the same.
fn abort_on_panic() {
    let print = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        print(panic);
        std::process::abort();
    }));
}
