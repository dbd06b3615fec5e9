//! Compares Kedge's codec with `kafka-protocol`, in a separate crate because that dependency is large. All code is in `tests/it/main.rs`.
