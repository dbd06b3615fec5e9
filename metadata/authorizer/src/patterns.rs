//! A map from literal, prefixed and wildcard resource patterns to values.

use std::{collections::BTreeMap, sync::Arc};

use imbl::OrdMap;
use kedge_metadata_state::acl::{PatternType, WILDCARD};

/// The values of the literal patterns, of the wildcard, and of the prefixed patterns.
#[derive(Clone, Debug)]
pub(crate) struct Patterns<V> {
    literal: OrdMap<String, V>,
    /// The literal `*`, apart: every decision looks for it.
    wildcard: OrdMap<String, V>,
    prefixed: OrdMap<String, V>,
    /// How many prefixes have a length in bytes. Every decision walks them, and a walk over a persistent map allocates.
    lengths: Arc<BTreeMap<usize, usize>>,
}

impl<V> Default for Patterns<V> {
    fn default() -> Patterns<V> {
        Patterns { literal: OrdMap::new(), wildcard: OrdMap::new(), prefixed: OrdMap::new(), lengths: Arc::default() }
    }
}

impl<V: Clone + Default> Patterns<V> {
    /// The values of all patterns that match a name.
    pub(crate) fn matching<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a V> {
        self.literal.get(name).into_iter().chain(self.wildcard.get(WILDCARD)).chain(self.prefixes_of(name))
    }

    /// The values of the prefixed patterns that match a name, including the one that equals it.
    pub(crate) fn prefixes_of<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a V> {
        let lengths = self.lengths.keys().take_while(|length| **length <= name.len());
        lengths.filter_map(|length| name.get(..*length)).filter_map(|prefix| self.prefixed.get(prefix))
    }

    /// What is said of exactly this name.
    pub(crate) fn literal(&self, name: &str) -> Option<&V> {
        self.literal.get(name).or_else(|| self.wildcard.get(name))
    }

    /// Every pattern.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (PatternType, &str, &V)> {
        let literal =
            self.literal.iter().chain(&self.wildcard).map(|(name, value)| (PatternType::Literal, name.as_str(), value));
        literal.chain(self.prefixed.iter().map(|(name, value)| (PatternType::Prefixed, name.as_str(), value)))
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.literal.is_empty() && self.wildcard.is_empty() && self.prefixed.is_empty()
    }

    /// Changes the value of a pattern. It is removed if `change` returns false.
    pub(crate) fn change(&mut self, pattern_type: PatternType, name: &str, change: impl FnOnce(&mut V) -> bool) {
        let patterns = match pattern_type {
            PatternType::Literal if name == WILDCARD => &mut self.wildcard,
            PatternType::Literal => &mut self.literal,
            PatternType::Prefixed => &mut self.prefixed,
        };
        let mut value = patterns.remove(name);
        let was_there = value.is_some();
        let is_left = change(value.get_or_insert_with(V::default));
        if let Some(value) = value.filter(|_| is_left) {
            patterns.insert(name.to_owned(), value);
        }
        if pattern_type == PatternType::Prefixed && was_there != is_left {
            let count = self.lengths.get(&name.len()).copied().unwrap_or(0);
            match if is_left { count + 1 } else { count - 1 } {
                0 => Arc::make_mut(&mut self.lengths).remove(&name.len()),
                count => Arc::make_mut(&mut self.lengths).insert(name.len(), count),
            };
        }
    }
}
