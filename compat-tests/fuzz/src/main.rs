//! The libFuzzer program that `cargo xtask fuzz` runs. libFuzzer takes the command line, so the environment selects the work:
//!
//! - `KEDGE_FUZZ_SEEDS=DIR` writes the seeds to `DIR/TARGET/corpus`, prints the names of the targets and exits.
//! - `KEDGE_FUZZ_TARGET=NAME` fuzzes that target.

#![no_main]

use std::{env, fs, path::Path, process, sync::LazyLock};

use kedge_fuzz::{TARGETS, Target};

static TARGET: LazyLock<&Target> = LazyLock::new(|| {
    let name = env::var("KEDGE_FUZZ_TARGET").expect("KEDGE_FUZZ_TARGET is set");
    TARGETS.iter().find(|target| target.name == name).expect("KEDGE_FUZZ_TARGET names a target")
});

fn write_seeds_if_asked() {
    let Some(output) = env::var_os("KEDGE_FUZZ_SEEDS") else { return };
    for target in TARGETS {
        let corpus = Path::new(&output).join(target.name).join("corpus");
        fs::create_dir_all(&corpus).expect("the corpus directory can be created");
        for (index, seed) in (target.seeds)().iter().enumerate() {
            fs::write(corpus.join(format!("seed-{index}")), seed).expect("the corpus directory is writable");
        }
        println!("{}", target.name);
    }
    process::exit(0);
}

libfuzzer_sys::fuzz_target!(init: write_seeds_if_asked(), |input: &[u8]| {
    (TARGET.run)(input);
});
