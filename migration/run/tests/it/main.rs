//! Tests of the inventory.

mod inventory;
