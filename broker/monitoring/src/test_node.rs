//! A node with one metric of each kind, for tests.

use std::{sync::Arc, time::Duration};

use kedge_metrics::{Histogram, Meter};

use crate::{Family, Kind, Registry};

const fn family(name: &'static str, kind: Kind, labels: &'static [&'static str], bean: &'static str) -> Family {
    Family { name, kind, labels, help: "Help.", bean }
}

pub(crate) static LEADERS: Family =
    family("kafka_leaders", Kind::Gauge, &[], "kafka.server:type=ReplicaManager,name=LeaderCount");
static BYTES: Family = family(
    "kafka_bytes_total",
    Kind::Meter("bytes"),
    &["topic"],
    "kafka.server:type=BrokerTopicMetrics,name=BytesInPerSec,topic=*",
);
static TIMES: Family = family(
    "kafka_times",
    Kind::Histogram,
    &["request"],
    "kafka.network:type=RequestMetrics,name=TotalTimeMs,request=*",
);
static RATE: Family =
    family("kafka_rate", Kind::Gauge, &["user", "client_id"], "kafka.server:type=Produce,user=*,client-id=*#byte-rate");
static THROTTLE: Family =
    family("", Kind::Gauge, &["user", "client_id"], "kafka.server:type=Produce,user=*,client-id=*#throttle-time");
pub(crate) static STATE: Family = family("", Kind::Gauge, &[], "kafka.server:type=raft-metrics#current-state");
static OWN: Family = family("kedge_own", Kind::Gauge, &[], "");

pub(crate) fn registry() -> Arc<Registry> {
    let mut registry = Registry::default();
    registry.add_gauges(|page| {
        page.put(&LEADERS, &[], 3.0);
        page.put_row(&["", "a/\"b\\,\n"], [(&RATE, 2.0), (&THROTTLE, f64::NAN)]);
        page.put_text(&STATE, "leader");
        page.put(&OWN, &[], 0.5);
    });
    let meters: [Meter; 3] = Default::default();
    meters[0].add(100);
    meters[1].add(50);
    let times: Histogram = Histogram::default();
    times.record(Duration::from_micros(1500));
    registry.add_instruments(move |page| {
        page.measure(&BYTES, &[], &meters[0]);
        page.measure(&BYTES, &["a.b"], &meters[1]);
        page.with_mbeans_if(false, |page| page.measure(&BYTES, &["unused"], &meters[2]));
        page.measure(&TIMES, &["Produce"], &times);
    });
    registry.tick(0);
    Arc::new(registry)
}
