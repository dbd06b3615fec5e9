//! Shared values and cached results, which make a state small and quick to compare.

use std::{
    cell::RefCell,
    collections::HashMap,
    fmt,
    hash::{DefaultHasher, Hash, Hasher},
    ops::Deref,
    sync::Arc,
};

/// A value from an [`Interner`]. Equal values share one allocation, so the address stands for the value.
pub(super) struct Interned<T>(Arc<T>);

impl<T> Interned<T> {
    pub(super) fn to_arc(&self) -> Arc<T> {
        self.0.clone()
    }
}

impl<T> Clone for Interned<T> {
    fn clone(&self) -> Self {
        Interned(self.0.clone())
    }
}

impl<T> Deref for Interned<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0
    }
}

impl<T> PartialEq for Interned<T> {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

impl<T> Eq for Interned<T> {}

impl<T> Hash for Interned<T> {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        Arc::as_ptr(&self.0).hash(hasher);
    }
}

impl<T> fmt::Debug for Interned<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Pointer::fmt(&self.0, f)
    }
}

/// Keeps one copy of each value. The driver and the image implement neither `Eq` nor `Hash`, so values are told apart by a 128-bit
/// hash of their derived `Debug` text, which includes every field that is added to them later.
pub(super) struct Interner<T>(Memo<[u64; 2], Interned<T>>);

impl<T> Default for Interner<T> {
    fn default() -> Self {
        Interner(Memo::default())
    }
}

impl<T: fmt::Debug> Interner<T> {
    pub(super) fn intern(&self, value: T) -> Interned<T> {
        let mut hasher = DefaultHasher::new();
        format!("{value:?}").hash(&mut hasher);
        let first_half = hasher.finish();
        hasher.write_u8(1);
        self.0.get([first_half, hasher.finish()], || Interned(Arc::new(value)))
    }
}

/// The results of a pure function.
pub(super) struct Memo<K, V>(RefCell<HashMap<K, V>>);

impl<K, V> Default for Memo<K, V> {
    fn default() -> Self {
        Memo(RefCell::default())
    }
}

impl<K: Hash + Eq, V: Clone> Memo<K, V> {
    /// `compute` must depend on nothing but the key.
    pub(super) fn get(&self, key: K, compute: impl FnOnce() -> V) -> V {
        if let Some(value) = self.0.borrow().get(&key) {
            return value.clone();
        }
        let value = compute();
        self.0.borrow_mut().insert(key, value.clone());
        value
    }
}
