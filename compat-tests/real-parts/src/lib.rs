//! A test harness that runs ZooKeeper, Apache Kafka, clients and Kedge as child processes of a test.
//!
//! This crate depends on no other Kedge crate. Any crate can use it as a dev-dependency, and a test written with it can
//! also run against Apache Kafka alone. `scripts/test.sh --setup` downloads the programs, and `compat-tests/README.md` shows
//! how to run one test. Every test starts with a [`TestSite`], which provides its directory and its ports:
//!
//! ```no_run
//! use kedge_real_parts::{JavaTool, KafkaConfig, TestSite, ZooKeeperEnsemble, ZooKeeperVersion};
//!
//! let site = TestSite::new("a_topic_can_be_made").unwrap();
//! let zookeeper = ZooKeeperEnsemble::start(&site, 3, ZooKeeperVersion::V3_9_5).unwrap();
//! let config = KafkaConfig::zookeeper_broker(&site, 1, &zookeeper.connect_string("/made")).unwrap();
//! let broker = config.start().unwrap();
//! JavaTool::topics(&site, &broker.bootstrap()).args(["--create", "--topic", "t"]).run().unwrap().success().unwrap();
//! ```
//!
//! # What a test may rely on
//!
//! - **No child outlives the test process.** Dropping a [`ManagedProcess`] kills the child. If the test process exits
//!   in any other way, the kernel kills its children. Signals go to the PID of a child that has not been reaped yet,
//!   and never to a process name.
//! - **Ports do not collide** between tests, between test processes, or with outgoing connections ([`PortBlock`]).
//! - **A failed test prints its logs.** When a panicking thread drops a [`TestSite`], the site prints the end of every
//!   log and keeps its directory. A test should therefore panic (`unwrap`, `assert!`) instead of returning an error.
//! - **Every wait has a deadline.** When it expires, the failure says what the test waited for ([`eventually`]).
//!
//! # Rules for tests
//!
//! - If the machine lacks or forbids something that a check needs, call [`skipped`]. Do not let the test pass silently.
//! - Run at most three Java brokers or controllers at once. On two cores, more would miss their startup deadline.
//! - Wait until a process reports that it is ready, and never sleep instead. For ZooKeeper that is `Mode:` in `srvr`,
//!   and for Kafka it is the "started" log line.
//! - Under load, use 18 s for sessions and 30 s for fencing. Use shorter timeouts only in tests that wait for an
//!   expiry.

mod cpu_time;
mod disk;
mod error;
pub mod file_faults;
mod go;
mod hosts;
mod java;
mod java_program;
mod kafka;
mod kedge;
mod parts;
mod ports;
mod process;
mod properties;
mod python;
mod site;
mod skip;
mod spawner;
mod tool;
mod wait;
mod zookeeper;

pub use disk::{Disk, Freeze};
pub use error::PartsError;
pub use go::GoClient;
pub use hosts::{Host, HostNetwork, LinkFault};
pub use java::JavaTool;
pub use java_program::JavaProgram;
pub use kafka::{KafkaConfig, KafkaNode, STARTED_LINE_DEADLINE, TEST_CLUSTER_ID};
pub use kedge::KedgeProcess;
pub use parts::{ClassPath, Parts};
pub use ports::{PORT_BLOCK_SIZE, PortBlock};
pub use process::{LogMark, ManagedProcess};
pub use properties::Properties;
pub use python::Python;
pub use site::TestSite;
pub use skip::skipped;
pub use tool::ToolOutput;
pub use wait::{Outcome, eventually};
pub use zookeeper::{ZooKeeperEnsemble, ZooKeeperMode, ZooKeeperVersion};
