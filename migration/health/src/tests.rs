//! Statuses of made-up clusters.
