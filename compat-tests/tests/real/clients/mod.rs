//! Clients, applications and administration tools.

mod adaptive_load;
mod agents;
mod apache_tests;
mod applications;
mod balance;
mod consumer_groups;
mod exactly_once;
mod group_hand_over;
#[cfg(feature = "long")]
mod long_kafka_4_tools;
#[cfg(feature = "long")]
mod long_old_java_clients;
#[cfg(feature = "long")]
mod long_streams;
mod matrix;
mod old_clients;
mod pipelining;
mod reassign;
mod share_groups;
mod stock_tools;
mod streams_groups;
