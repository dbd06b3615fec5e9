//! The crate `rdkafka`, with the librdkafka that it carries. The orders: README.md.

use std::{
    collections::BTreeMap,
    error::Error,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    thread,
    time::Duration,
};

use futures_executor::block_on;
use rdkafka::{
    ClientConfig, Message, TopicPartitionList,
    admin::{AdminClient, AdminOptions, AlterConfig, NewPartitions, NewTopic, ResourceSpecifier, TopicReplication},
    consumer::{BaseConsumer, Consumer},
    producer::{FutureProducer, FutureRecord},
};

const TIMEOUT: Duration = Duration::from_secs(30);

type Answer = Result<String, Box<dyn Error>>;

struct Order {
    id: String,
    config: ClientConfig,
    stopped: Arc<AtomicBool>,
}

impl Order {
    fn goes_on(&self) -> bool {
        !self.stopped.load(Ordering::Relaxed)
    }

    fn produce(&mut self, topic: &str, acks: &str, codec: &str, count: i32, pause: Duration) -> Answer {
        let producer: FutureProducer = self.config.set("acks", acks).set("compression.codec", codec).create()?;
        for number in (0..count).take_while(|_| self.goes_on()) {
            let value = format!("{}:{number} {}", self.id, "x".repeat(200));
            let record = FutureRecord::<(), _>::to(topic).partition(number % 2).payload(&value);
            let delivery = block_on(producer.send_result(record).map_err(|it| it.0)?)?.map_err(|it| it.0)?;
            println!("{} acked {number} {}", self.id, delivery.offset);
            thread::sleep(pause);
        }
        Ok(String::new())
    }

    fn consume(&mut self, topic: &str, group: &str) -> Answer {
        self.config.set("auto.commit.interval.ms", "200").set("heartbeat.interval.ms", "300");
        let consumer: BaseConsumer =
            self.config.set("group.id", group).set("auto.offset.reset", "earliest").create()?;
        consumer.subscribe(&[topic])?;
        while self.goes_on() {
            if let Some(Ok(message)) = consumer.poll(Duration::from_millis(100)) {
                let value = String::from_utf8_lossy(message.payload().unwrap_or_default());
                let name = value.split(' ').next().unwrap_or_default();
                println!("{} read {name} {} {}", self.id, message.partition(), message.offset());
            }
        }
        Ok(String::new())
    }

    fn offsets(&mut self, group: &str, topic: &str) -> Answer {
        let consumer: BaseConsumer = self.config.set("group.id", group).create()?;
        let mut partitions = TopicPartitionList::new();
        partitions.add_partition_range(topic, 0, 1);
        let committed = consumer.committed_offsets(partitions, TIMEOUT)?;
        Ok(committed.elements().iter().filter_map(|it| it.offset().to_raw()).sum::<i64>().to_string())
    }

    fn call(&self, verb: &str, name: &str) -> Answer {
        let admin: AdminClient<_> = self.config.create()?;
        let (options, topic) = (&AdminOptions::new().operation_timeout(Some(TIMEOUT)), ResourceSpecifier::Topic(name));
        let groups = |only| admin.inner().fetch_group_list(only, TIMEOUT);
        let error = match verb {
            "create" => block_on(admin.create_topics([&NewTopic::new(name, 2, TopicReplication::Fixed(1))], options))?,
            "delete" => block_on(admin.delete_topics(&[name], options))?,
            "widen" => block_on(admin.create_partitions([&NewPartitions::new(name, 3)], options))?,
            "alter" => {
                let change = AlterConfig::new(topic).set("retention.ms", "3600000");
                block_on(admin.alter_configs([&change], options))?.remove(0).map_err(|it| it.1)?;
                Vec::new()
            }
            "config" => {
                let described = block_on(admin.describe_configs([&topic], options))?.remove(0)?;
                return Ok(described.get("retention.ms").and_then(|it| it.value.clone()).unwrap_or_default());
            }
            "describe" => {
                return Ok(admin.inner().fetch_metadata(Some(name), TIMEOUT)?.topics()[0]
                    .partitions()
                    .len()
                    .to_string());
            }
            "groups" => return Ok(groups(None)?.groups().iter().filter(|it| it.name() == name).count().to_string()),
            _ => {
                return Ok(groups(Some(name))?.groups().iter().map(|it| it.members().len()).sum::<usize>().to_string());
            }
        };
        error.into_iter().find_map(Result::err).map_or(Ok(String::new()), |it| Err(it.1.into()))
    }

    fn carry_out(&mut self, words: &[&str]) -> Answer {
        match *words {
            ["produce", topic, acks, codec, count, pause_ms] => {
                self.produce(topic, acks, codec, count.parse()?, Duration::from_millis(pause_ms.parse()?))
            }
            ["consume", topic, group] => self.consume(topic, group),
            ["offsets", group, topic] => self.offsets(group, topic),
            [verb, name] => self.call(verb, name),
            _ => Err(format!("no order: {words:?}").into()),
        }
    }
}

fn main() {
    let mut config = ClientConfig::new();
    config.set("bootstrap.servers", std::env::args().nth(1).expect("the address of a broker"));
    let mut stops = BTreeMap::<String, Arc<AtomicBool>>::new();
    for line in std::io::stdin().lines().map_while(Result::ok) {
        let Some((id, rest)) = line.split_once(' ').map(|(id, rest)| (id.to_owned(), rest.to_owned())) else {
            continue;
        };
        let stopped = Arc::clone(stops.entry(id.clone()).or_default());
        if rest == "stop" {
            stopped.store(true, Ordering::Relaxed);
            continue;
        }
        let mut order = Order { id, config: config.clone(), stopped };
        thread::spawn(move || match order.carry_out(&rest.split(' ').collect::<Vec<_>>()) {
            Ok(answer) => println!("{} done {answer}", order.id),
            Err(error) => println!("{} failed {error}", order.id),
        });
    }
}
