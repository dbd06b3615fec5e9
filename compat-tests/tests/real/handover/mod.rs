//! Apache Kafka as an observer of Kedge's quorum and as its replacement, and changes of the voters.

mod apache_4;
mod changing_voters;
mod kraft_observer;
#[cfg(feature = "long")]
mod long_changing_voters;
#[cfg(feature = "long")]
mod long_converted_files;
#[cfg(feature = "long")]
mod long_kafka_4_levels;
