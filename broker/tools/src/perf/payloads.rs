//! The values that the load tools send. Pure.

use fancy_regex::Regex;
use kedge_protocol::split_mix::Random;

use crate::ToolError;

/// A source of values. Its random numbers have a fixed seed, as in Apache's tool.
#[derive(Debug)]
pub(super) struct Payloads {
    kind: Kind,
    random: Random,
    value: Vec<u8>,
}

#[derive(Debug)]
enum Kind {
    /// Random capital letters, which compress as those of Apache's tool do.
    Letters,
    OneOf(Vec<String>),
    Numbers {
        next: u64,
    },
}

impl Payloads {
    pub(super) fn letters(size_bytes: usize) -> Payloads {
        Payloads { kind: Kind::Letters, random: Random::new(0), value: vec![0; size_bytes] }
    }

    /// 0, 1, 2 and so on, as text.
    pub(super) fn numbers() -> Payloads {
        Payloads { kind: Kind::Numbers { next: 0 }, random: Random::new(0), value: Vec::new() }
    }

    /// A random one of `values`, which must not be empty.
    pub(super) fn one_of(values: Vec<String>) -> Payloads {
        Payloads { kind: Kind::OneOf(values), random: Random::new(0), value: Vec::new() }
    }

    pub(super) fn next(&mut self) -> &[u8] {
        match &mut self.kind {
            Kind::Letters => {
                for chunk in self.value.chunks_mut(8) {
                    let mut random = self.random.next_u64();
                    for letter in chunk {
                        let scaled = u128::from(random) * 26;
                        *letter = b'A' + (scaled >> 64) as u8;
                        random = scaled as u64;
                    }
                }
            }
            Kind::OneOf(values) => {
                return values[self.random.below(values.len())].as_bytes();
            }
            Kind::Numbers { next } => {
                self.value = next.to_string().into_bytes();
                *next += 1;
            }
        }
        &self.value
    }
}

/// Splits a payload file as Java's `String.split` does: at a regular expression, and without empty values at the end.
/// The default delimiter also takes a Windows line end.
pub(super) fn split(text: &str, delimiter: &str) -> Result<Vec<String>, ToolError> {
    let invalid = |error| ToolError(format!("--payload-delimiter is not a usable regular expression: {error}"));
    let pattern = Regex::new(if delimiter == r"\n" { r"\r?\n" } else { delimiter }).map_err(invalid)?;
    let values = pattern.split(text).map(|value| value.map(str::to_owned));
    let mut values = values.collect::<Result<Vec<_>, _>>().map_err(invalid)?;
    while values.pop_if(|value| value.is_empty()).is_some() {}
    Ok(values)
}
