//! The handover of the quorum to Apache Kafka, and back.
//!
//! - `apache_kafka`: a model of Apache Kafka's voter, which shares no code with Kedge's passive voter.
//! - `mixed`: a quorum of real Kedge voters and such models, with the checks that every test makes.
//! - `scenarios`: one test for each step and each crash.
//! - `temporary_leader`: the election of a passive voter whose log is ahead of Apache Kafka's.
//! - `take_back`: the passive voters take the quorum back by themselves.
//! - `dynamic`: voters that change while either program leads.
//! - `simulation`: seeded runs of random steps and faults.
//! - `model_check`: every order of steps, on an abstract quorum that uses the real rules.

mod apache_kafka;
mod dynamic;
mod mixed;
mod model_check;
mod scenarios;
mod simulation;
mod take_back;
mod temporary_leader;
