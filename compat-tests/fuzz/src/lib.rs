//! Fuzz targets for Kedge's parsers, one per module.
//!
//! [`TARGETS`] lists them. Each [`Target`] has a function that checks one input, and a generator of valid seed inputs.
//! `cargo xtask fuzz` runs the targets under libFuzzer. The unit tests run the seeds and fixed mutations of them
//! without libFuzzer. This crate's `README.md` has the commands.

mod batches;
mod certificates;
mod jaas;
mod jks;
mod mapping_rules;
mod properties;
mod raft_log;
mod requests;
mod scram;
mod segments;
mod znodes;

/// A parser under test.
#[derive(Debug)]
pub struct Target {
    /// Its name on the command line.
    pub name: &'static str,
    /// Runs one input and returns whether the parser accepted it. Panics if a property is violated.
    pub run: fn(&[u8]) -> bool,
    /// Generates valid inputs, the same on every call.
    pub seeds: fn() -> Vec<Vec<u8>>,
}

/// All targets.
pub const TARGETS: &[Target] = &[
    Target { name: "requests", run: requests::run, seeds: requests::seeds },
    Target { name: "batches", run: batches::run, seeds: batches::seeds },
    Target { name: "segments", run: segments::run, seeds: segments::seeds },
    Target { name: "raft_log", run: raft_log::run, seeds: raft_log::seeds },
    Target { name: "properties", run: properties::run, seeds: properties::seeds },
    Target { name: "jaas", run: jaas::run, seeds: jaas::seeds },
    Target { name: "jks", run: jks::run, seeds: jks::seeds },
    Target { name: "mapping_rules", run: mapping_rules::run, seeds: mapping_rules::seeds },
    Target { name: "scram", run: scram::run, seeds: scram::seeds },
    Target { name: "znodes", run: znodes::run, seeds: znodes::seeds },
    Target { name: "certificates", run: certificates::run, seeds: certificates::seeds },
];

/// Separates the parts of an input. Unlike a length prefix, it stays valid when a mutation inserts or removes bytes.
const SEPARATOR: &[u8] = b"\n--\n";

/// Splits an input into its parts. There is at least one.
fn parts(mut input: &[u8]) -> Vec<&[u8]> {
    let mut parts = Vec::new();
    while let Some(end) =
        input.windows(SEPARATOR.len()).position(|window| window[0] == SEPARATOR[0] && window == SEPARATOR)
    {
        parts.push(&input[..end]);
        input = &input[end + SEPARATOR.len()..];
    }
    parts.push(input);
    parts
}

/// A temporary directory, in memory where possible, because recovery syncs files for every input.
fn scratch_directory() -> tempfile::TempDir {
    tempfile::tempdir_in("/dev/shm").or_else(|_| tempfile::tempdir()).expect("a temporary directory can be created")
}

#[cfg(test)]
mod tests {
    use kedge_protocol::sample::seeded;

    use super::*;

    const MUTATIONS_PER_TARGET: usize = 64;

    /// A seed that is refused would leave the fuzzer at the parser's first check.
    #[test]
    fn every_seed_is_accepted() {
        for target in TARGETS {
            for (index, seed) in (target.seeds)().iter().enumerate() {
                assert!((target.run)(seed), "{} refused seed {index}: {}", target.name, seed.escape_ascii());
            }
        }
    }

    #[test]
    fn properties_hold_for_mutated_seeds() {
        for target in TARGETS {
            let seeds = (target.seeds)();
            let mut random = seeded(1);
            let mut refused = 0;
            for _ in 0..MUTATIONS_PER_TARGET {
                let mut input = seeds[random() as usize % seeds.len()].clone();
                let position = random() as usize % input.len();
                match random() % 4 {
                    0 => input.truncate(position),
                    1 => input.insert(position, random() as u8),
                    _ => input[position] ^= 1 << (random() % 8),
                }
                let accepted = std::panic::catch_unwind(|| (target.run)(&input));
                let accepted =
                    accepted.unwrap_or_else(|_| panic!("{} failed on {}", target.name, input.escape_ascii()));
                refused += usize::from(!accepted);
            }
            assert!(0 < refused && refused < MUTATIONS_PER_TARGET, "{} refused {refused} inputs", target.name);
        }
    }
}
