//! The secrets of a test, and the search for them. It shares no code with the product.

use std::{collections::BTreeMap, fs, path::Path};

use base64::{Engine as _, engine::general_purpose::STANDARD_NO_PAD};
use sha2::{Digest as _, Sha256};

pub(super) type Files = BTreeMap<String, Vec<u8>>;

/// By the place that holds them.
#[derive(Default)]
pub(super) struct Planted(BTreeMap<String, String>);

pub(super) fn hex(bytes: impl AsRef<[u8]>) -> String {
    bytes.as_ref().iter().map(|byte| format!("{byte:02x}")).collect()
}

/// The files below a directory, by their relative paths.
pub(super) fn files_in(dir: &Path) -> Files {
    let mut files = Files::new();
    for entry in fs::read_dir(dir).unwrap().map(Result::unwrap) {
        let name = entry.file_name().into_string().unwrap();
        if entry.file_type().unwrap().is_dir() {
            files.extend(files_in(&entry.path()).into_iter().map(|(path, bytes)| (format!("{name}/{path}"), bytes)));
        } else if let Ok(bytes) = fs::read(entry.path()) {
            files.insert(name, bytes);
        }
    }
    files
}

/// Each half is searched by itself, so that a secret that is partly hidden is found.
fn spellings(secret: &str) -> Vec<String> {
    let (first, second) = secret.split_at(secret.len() / 2);
    let mut all = if first.len() >= 10 { vec![first.to_owned(), second.to_owned()] } else { vec![secret.to_owned()] };
    all.extend([hex(secret), hex(secret).to_uppercase(), format!("{:?}", secret.as_bytes()).replace(['[', ']'], "")]);
    // Base64 has three spellings, depending on what comes before.
    for rest in (0..3).map(|skipped| &secret.as_bytes()[skipped..]) {
        all.push(STANDARD_NO_PAD.encode(&rest[..rest.len() / 3 * 3]));
    }
    all
}

impl Planted {
    /// Makes the secret for a place. No label gives it away, and the same place gets the same one again.
    pub(super) fn at(&mut self, place: &str) -> String {
        let secret = format!("x{}", hex(&Sha256::digest(place)[..11]));
        self.add(place, &secret);
        secret
    }

    /// For a secret that somebody else has made.
    pub(super) fn add(&mut self, place: &str, secret: &str) {
        self.0.insert(place.to_owned(), secret.to_owned());
    }

    /// Replaces each `<PLACE>` with its secret.
    pub(super) fn fill(&mut self, template: &str) -> String {
        let mut parts = template.split('<');
        let mut text = parts.next().unwrap().to_owned();
        for (place, rest) in parts.map(|part| part.split_once('>').unwrap()) {
            text += &(self.at(place) + rest);
        }
        text
    }

    /// The places whose secrets these files have, each with the first such file.
    pub(super) fn found_in(&self, files: &Files) -> BTreeMap<&str, String> {
        let texts: Vec<_> = files.iter().map(|(name, bytes)| (name, String::from_utf8_lossy(bytes))).collect();
        let file_with = |secret: &str| {
            let spellings = spellings(secret);
            texts.iter().find(|(_, text)| spellings.iter().any(|it| text.contains(it))).map(|(name, _)| (*name).clone())
        };
        self.0.iter().filter_map(|(place, secret)| Some((place.as_str(), file_with(secret)?))).collect()
    }

    pub(super) fn not_found_in(&self, files: &Files) -> Vec<&str> {
        let found = self.found_in(files);
        self.0.keys().map(String::as_str).filter(|place| !found.contains_key(place)).collect()
    }
}
