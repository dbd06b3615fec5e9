//! The test that every cell of the compatibility matrix runs.

use std::collections::{BTreeMap, BTreeSet};

use kedge_real_parts::eventually;

use super::{
    Seen,
    axes::{GROUP_OF_TWO, is_at_least},
    driver::{Driver, TIMEOUT},
    probe::Probe,
};
use crate::oracle::{self, Fault, Observation, RecordName};

const ACKS: [&str; 3] = ["0", "1", "all"];
const CODECS: [&str; 5] = ["none", "gzip", "snappy", "lz4", "zstd"];
/// The Kafka version that introduced a step's feature, or the request that current clients use for it.
const SINCE: [(&str, &str); 4] = [("zstd", "2.1"), ("alter", "2.3"), ("config", "2.3"), ("widen", "1.0")];
const RECORDS: usize = 6;
const FOR_EVER: i32 = i32::MAX;
const OK: &str = "ok";

/// The producers and group members of one topic, by the names of their commands in the [`Driver`].
#[derive(Default)]
struct Ledger {
    producers: Vec<String>,
    /// The producers with `acks=0`. The offsets that they report are meaningless.
    blind: Vec<String>,
    members: Vec<String>,
}

impl Ledger {
    fn acknowledged<'a>(&'a self, driver: &'a Driver) -> impl Iterator<Item = &'a Observation> {
        self.producers.iter().flat_map(|order| &driver.of(order).acknowledged)
    }

    fn read<'a>(&'a self, driver: &'a Driver) -> impl Iterator<Item = &'a Observation> {
        self.members.iter().flat_map(|order| &driver.of(order).read)
    }

    /// Waits until all records acknowledged so far have been read, and returns them.
    fn catch_up(&self, driver: &mut Driver) -> Result<Vec<Observation>, String> {
        let wanted: Vec<Observation> = self.acknowledged(driver).cloned().collect();
        let members: Vec<&str> = self.members.iter().map(String::as_str).collect();
        driver.wait("read of every record", &members, |driver| {
            let read: BTreeSet<&RecordName> = self.read(driver).map(|it| &it.record).collect();
            wanted.iter().all(|it| read.contains(&it.record)).then_some(())
        })?;
        Ok(wanted)
    }

    fn judge(&self, driver: &mut Driver, is_allowed: impl Fn(&Fault) -> bool) -> Result<String, String> {
        let mut acknowledged = self.catch_up(driver)?;
        let read: Vec<Observation> = self.read(driver).cloned().collect();
        let offsets: BTreeMap<_, _> = read.iter().map(|it| (&it.record, it.place.record_offset)).collect();
        for Observation { record, place } in &mut acknowledged {
            if place.record_offset < 0 || self.blind.contains(&record.producer) {
                place.record_offset = offsets[record];
            }
        }
        let fault = oracle::judge(&acknowledged, &read).faults.into_iter().find(|fault| !is_allowed(fault));
        fault.map_or(Ok(OK.to_owned()), |fault| Err(fault.to_string()))
    }
}

/// A producer and a group member that keep running through all phases.
pub(super) struct Standing(Ledger);

impl Standing {
    pub(super) fn begin(driver: &mut Driver, probe: &Probe) -> Result<Standing, String> {
        let topic = format!("standing-{}", driver.client.name);
        probe.create(&topic)?;
        let producers = vec![driver.order("produce", &topic, &format!("all none {FOR_EVER} 100"))];
        let members = vec![driver.order("consume", &topic, &topic)];
        let standing = Standing(Ledger { producers, members, ..Ledger::default() });
        standing.judge(driver, false).map(|_| standing)
    }

    /// Checks that records are still acknowledged, and that the oracle finds no fault in them.
    pub(super) fn judge(&self, driver: &mut Driver, brokers_restart: bool) -> Result<String, String> {
        driver.flows_past(&self.0.producers[0], 1)?;
        let may_repeat = brokers_restart && !driver.client.is_idempotent();
        self.0.judge(driver, |fault| may_repeat && matches!(fault, Fault::Duplicated(..) | Fault::Reordered(..)))
    }
}

struct Body<'a> {
    driver: &'a mut Driver,
    probe: &'a Probe,
    /// Also the name of the group.
    topic: &'a str,
    release: &'a str,
    ledger: Ledger,
    seen: Seen,
}

/// Runs every step that the client and the Kafka version `release` support. Steps that depend on a failed step are skipped.
pub(super) fn run(driver: &mut Driver, probe: &Probe, topic: &str, release: &str, standing: Option<&Standing>) -> Seen {
    let mut body = Body { driver, probe, topic, release, ledger: Ledger::default(), seen: Seen::new() };
    let managed = format!("{topic}-managed");
    body.records();
    body.topics(&managed);
    let spared = standing.map(|Standing(it)| [it.producers.clone(), it.members.clone()].concat());
    body.driver.stop_all_but(&spared.unwrap_or_default());
    for topic in [topic, &managed] {
        body.seen.extend(probe.delete(topic).err().map(|why| (format!("deleting {topic}"), Err(why))));
    }
    body.seen
}

impl Body<'_> {
    fn has(&self, step: &str) -> bool {
        let is_too_new = SINCE.iter().any(|(name, since)| *name == step && !is_at_least(self.release, since));
        !is_too_new && !self.driver.client.lacks.contains(&step)
    }

    fn step(&mut self, name: &str, run: impl FnOnce(&mut Self) -> Result<String, String>) -> Option<()> {
        let came_to = run(self);
        let went_well = came_to.is_ok().then_some(());
        self.seen.push((name.to_owned(), came_to));
        went_well
    }

    fn produce(&mut self, plan: &str) -> String {
        let order = self.driver.order("produce", self.topic, plan);
        self.ledger.producers.push(order.clone());
        order
    }

    fn join(&mut self) -> String {
        let order = self.driver.order("consume", self.topic, self.topic);
        self.ledger.members.push(order.clone());
        order
    }

    fn records(&mut self) -> Option<()> {
        self.step("topic", |body| body.probe.create(body.topic).map(|()| OK.to_owned()))?;
        self.every_way_to_produce()?;
        if self.has(GROUP_OF_TWO) {
            self.step(GROUP_OF_TWO, Body::group_of_two)?;
            self.ask("groups", self.topic, "1");
            self.ask("members", self.topic, "2");
        }
        let count = self.ledger.acknowledged(self.driver).count();
        self.step("commit", |body| body.probe.has_committed(body.topic, body.topic, count).map(|()| OK.to_owned()))?;
        self.ask("offsets", self.topic, &count.to_string());
        self.step("resume", Body::resume)?;
        self.step("oracle", |body| body.ledger.judge(body.driver, |_| false))
    }

    fn every_way_to_produce(&mut self) -> Option<()> {
        let mut orders = Vec::new();
        for (acks, codec) in ACKS.into_iter().flat_map(|acks| CODECS.map(|codec| (acks, codec))) {
            if self.has(codec) && self.has(&format!("acks={acks}")) {
                // Records without acks can be lost, on Apache Kafka too, if their producer closes at once.
                let pause_ms = if acks == "0" { 300 } else { 0 };
                let order = self.produce(&format!("{acks} {codec} {RECORDS} {pause_ms}"));
                self.ledger.blind.extend((acks == "0").then(|| order.clone()));
                orders.push((format!("acks={acks} {codec}"), order));
            }
        }
        let ends: Vec<_> = orders.iter().map(|(_, order)| self.driver.end_of(order)).collect();
        let member = self.join();
        let all_read = self.step("consume", |body| body.ledger.catch_up(body.driver).map(|_| OK.to_owned()));
        for ((step, order), end) in orders.iter().zip(ends) {
            let read = self.driver.of(&member).read.iter().filter(|it| it.record.producer == *order);
            let read: BTreeMap<_, _> = read.map(|it| (it.record.sequence, it.place.record_offset)).collect();
            // The step `consume` has reported the unread records already.
            let is_acknowledged = end.is_ok() && self.driver.of(order).acknowledged.len() == RECORDS;
            if all_read.is_none() && is_acknowledged && read.len() < RECORDS {
                continue;
            }
            let stored = end.and_then(|_| match (self.driver.of(order).acknowledged.len(), read.len()) {
                (RECORDS, RECORDS) => self.probe.codec_at(self.topic, read[&0]),
                (acknowledged, read) => {
                    Err(format!("of {RECORDS} records {acknowledged} are acknowledged, {read} read"))
                }
            });
            self.seen.push((step.clone(), stored.map(|codec| format!("stored as {codec}"))));
        }
        all_read
    }

    /// A second member takes one of the two partitions, while records are being produced.
    fn group_of_two(&mut self) -> Result<String, String> {
        let (flow, first) = (self.produce(&format!("all none {FOR_EVER} 50")), self.ledger.members[0].clone());
        let second = self.join();
        self.driver.wait("partition for each member", &[&flow, &first, &second], |driver| {
            let [of_first, of_second] = [&first, &second].map(|order| &driver.of(order).read);
            let is_later = |it: &Observation| {
                it.record.producer == flow && Some(&it.record) > of_second.first().map(|it| &it.record)
            };
            let (kept, taken) = (of_first.last().filter(|it| is_later(it))?, of_second.last()?);
            (kept.place.partition != taken.place.partition).then_some(())
        })?;
        // Some libraries drop a commit that coincides with a rebalance, and commit again only after new records.
        self.driver.flows_past(&flow, RECORDS)?;
        self.driver.finish(&flow)?;
        self.ledger.catch_up(self.driver).map(|_| OK.to_owned())
    }

    /// All members leave. The next member must read only the records that were produced after that.
    fn resume(&mut self) -> Result<String, String> {
        for member in self.ledger.members.clone() {
            self.driver.finish(&member)?;
        }
        let since = self.produce(&format!("all none {RECORDS} 0"));
        self.driver.end_of(&since)?;
        let member = self.join();
        self.ledger.catch_up(self.driver)?;
        let again = self.driver.of(&member).read.iter().filter(|it| it.record.producer != since).count();
        self.driver.finish(&member)?;
        if again == 0 { Ok(OK.to_owned()) } else { Err(format!("{again} records are read again")) }
    }

    fn topics(&mut self, managed: &str) -> Option<()> {
        self.change("create", managed, 2)?;
        // In case the client cannot create topics.
        self.step("second topic", |body| body.probe.create(managed).map(|()| OK.to_owned()))?;
        self.ask("describe", managed, "2");
        self.change("alter", managed, 2);
        self.ask("config", managed, "3600000");
        self.change("widen", managed, 3);
        self.change("delete", managed, 0)
    }

    /// Makes one admin call that changes a topic, and checks that the topic then has `partitions` partitions.
    fn change(&mut self, verb: &str, topic: &str, partitions: usize) -> Option<()> {
        self.has(verb).then_some(())?;
        self.step(&format!("admin {verb}"), |body| {
            let order = body.driver.order(verb, topic, "");
            match body.driver.end_of(&order)? {
                lacks if lacks == "lacks" => Ok(lacks),
                _ => body.probe.has_partitions(topic, partitions).map(|()| OK.to_owned()),
            }
        })
    }

    /// Makes a read-only admin call. An unexpected result is retried, because a broker's metadata may lag. A failure is not retried.
    fn ask(&mut self, verb: &str, name: &str, wanted: &str) -> Option<()> {
        self.has(verb).then_some(())?;
        self.step(&format!("admin {verb}"), |body| {
            let mut last = String::new();
            let answered = eventually(TIMEOUT, verb, || {
                let order = body.driver.order(verb, name, if verb == "offsets" { name } else { "" });
                match body.driver.end_of(&order) {
                    Ok(answer) if answer == wanted => return Some(Ok(OK.to_owned())),
                    Ok(answer) if answer != "lacks" => last = answer,
                    other => return Some(other),
                }
                None
            });
            answered.unwrap_or_else(|_| Err(format!("the answer is {last}, not {wanted}")))
        })
    }
}
