//! Kedge against real ZooKeeper, Apache Kafka and clients. `scripts/test.sh --real NAME` runs one test or module.

mod apache_4;
mod apache_brokers;
mod applications;
mod authorizer;
mod balance;
mod changing_voters;
mod chaos;
mod clients;
mod combined;
mod consumer_groups;
mod controller_failover;
mod damaged_logs;
mod dashboard;
mod dist;
mod exactly_once;
mod flips;
mod group_hand_over;
mod kerberos;
mod kernel_tls;
mod kill_matrix;
mod kraft_kills;
mod kraft_observer;
#[cfg(feature = "long")]
mod ladder;
mod large_move;
mod legacy;
mod legacy_tools;
mod link_failures;
#[cfg(feature = "long")]
mod long_apache_in_dual;
#[cfg(feature = "long")]
mod long_changing_voters;
#[cfg(feature = "long")]
mod long_chaos;
#[cfg(feature = "long")]
mod long_converted_files;
#[cfg(feature = "long")]
mod long_deleted_topics;
#[cfg(feature = "long")]
mod long_figures;
#[cfg(feature = "long")]
mod long_kubernetes;
#[cfg(feature = "long")]
mod long_large_move;
#[cfg(feature = "long")]
mod long_network_faults;
#[cfg(feature = "long")]
mod long_offline;
#[cfg(feature = "long")]
mod long_old_java_clients;
#[cfg(feature = "long")]
mod long_rehearsal;
#[cfg(feature = "long")]
mod long_streams;
#[cfg(feature = "long")]
mod long_tiered_storage;
#[cfg(feature = "long")]
mod long_undo;
#[cfg(feature = "long")]
mod long_zookeeper_versions;
mod matrix;
mod migration;
mod migration_corners;
mod monitoring;
mod moving_partitions;
mod n_minus_one;
mod offline;
mod old_clients;
mod one_identity;
mod pipelining;
mod plan;
mod pods;
mod power_loss;
mod preflight;
mod reassign;
mod released;
mod rights_while_moving;
mod runbook;
mod secured_faults;
mod secured_mixed;
mod secured_move;
mod secured_sasl;
mod secured_tls;
mod security_page;
mod security_tools;
mod smoke_real_parts;
mod tutorial_kraft;
mod tutorial_three_brokers;
mod tutorial_zookeeper;
mod wrong_zookeeper;
mod zk_with_apache_controller;
mod zk_with_kedge_controller;
