//! The text of a counterexample.

use kedge_metadata_state::Image;
use kedge_migration::decide::Work;

use super::{
    broker::Broker,
    metadata::{CONFIG, TOPIC, partition},
    state::State,
    step::{BrokerStep, Delivery, Role, Step},
    zookeeper::Holder,
};

/// What happens in a step, and in brackets what it changes.
pub(super) fn describe(before: &State, step: Step, after: &State) -> String {
    let old = facts(before);
    let changed: Vec<String> = facts(after).into_iter().filter(|fact| !old.contains(fact)).collect();
    let action = action(before, step);
    if changed.is_empty() { action } else { format!("{action}  [{}]", changed.join("; ")) }
}

fn action(state: &State, step: Step) -> String {
    match step {
        Step::OperatorStep(command) => format!("the operator runs {command:?}"),
        Step::ChangeConfig => "a client changes the config".to_owned(),
        Step::UpdateIsr => "the controller updates the ISR".to_owned(),
        Step::ZooKeeperWork(role, delivery) => {
            let controller = state.former.as_ref().filter(|_| role == Role::Former).unwrap_or(&state.active);
            work(role, &controller.zookeeper_queue[0].1, delivery)
        }
        Step::LateRequest => "the request that was given up arrives".to_owned(),
        Step::LogWork(delivery) => work(Role::Active, &state.active.log_queue[0].1, delivery),
        Step::Timer(role) => format!("a timer of {} fires", controller(role)),
        Step::ZooKeeperStall => "FAULT: ZooKeeper is silent for too long".to_owned(),
        Step::ReplaceZooKeeper => "ZooKeeper is replaced by an empty one".to_owned(),
        Step::LoseZooKeeper => "FAULT: ZooKeeper loses its data, and the controllers restart".to_owned(),
        Step::Failover => "FAULT: another controller is elected".to_owned(),
        Step::StopFormer => "the former controller stops".to_owned(),
        Step::Broker(index, step) => broker_action(&state.brokers[usize::from(index)], step),
    }
}

fn controller(role: Role) -> &'static str {
    match role {
        Role::Active => "the active controller",
        Role::Former => "the former controller",
    }
}

fn work(role: Role, work: &Work, delivery: Delivery) -> String {
    let name: String = format!("{work:?}").chars().take_while(char::is_ascii_alphabetic).collect();
    let action = format!("{} does {name}", controller(role));
    match delivery {
        Delivery::Complete => action,
        Delivery::Refused => format!("FAULT: {action}, which is refused"),
        Delivery::RequestLost => format!("FAULT: {action}, and the request is lost"),
        Delivery::Partial => format!("FAULT: {action}, which applies in part"),
        Delivery::Late => format!("FAULT: {action}, and gives the request up"),
        Delivery::ReplyLost => format!("FAULT: {action}, and the reply is lost"),
    }
}

fn broker_action(broker: &Broker, step: BrokerStep) -> String {
    let id = broker.id;
    match step {
        BrokerStep::LosePower => format!("FAULT: broker {id} loses power"),
        BrokerStep::ExpireOldSession => format!("the old ZooKeeper session of broker {id} expires"),
        BrokerStep::Boot { reads_zookeeper, reads_log } => {
            let zookeeper = if reads_zookeeper { "" } else { ", without an answer from ZooKeeper" };
            let log = if reads_log { "" } else { ", without an answer from the quorum" };
            format!("broker {id} starts{zookeeper}{log}")
        }
        BrokerStep::BeFenced => format!("the quorum fences broker {id}"),
        BrokerStep::RegisterInZooKeeper => format!("broker {id} continues its registration in ZooKeeper"),
        BrokerStep::RegisterWithQuorum { is_answered: true } => format!("broker {id} registers with the quorum"),
        BrokerStep::RegisterWithQuorum { is_answered: false } => {
            format!("FAULT: broker {id} registers with the quorum, and the reply is lost")
        }
        BrokerStep::Heartbeat => format!("the quorum unfences broker {id}"),
        BrokerStep::Campaign => format!("broker {id} campaigns for /controller"),
        BrokerStep::ReceiveMetadata => format!("broker {id} receives metadata"),
        BrokerStep::Switch => format!("broker {id} switches its metadata source"),
    }
}

fn content(image: &Image) -> String {
    let Some(partition) = partition(image) else { return "no topic".to_owned() };
    let config = image.configs.topic(TOPIC).and_then(|configs| configs.get(CONFIG)).map_or("none", String::as_str);
    format!("leader {}, ISR {:?}, config {config}", partition.leader, partition.isr)
}

fn facts(state: &State) -> Vec<String> {
    let holder = match state.zookeeper.holder {
        Holder::Nobody => "nobody".to_owned(),
        Holder::Broker(broker_id) => format!("broker {broker_id}"),
        Holder::DeadBroker(broker_id) => format!("the old session of broker {broker_id}"),
        Holder::Quorum { kraft_epoch } => format!("the quorum, epoch {kraft_epoch}"),
    };
    let mut facts = vec![
        format!("driver: {:?}", state.active.driver.state()),
        format!("log: {:?}", state.log.state()),
        format!("log: {}", content(&state.log.image)),
        format!("ZooKeeper: {}", content(&state.zookeeper.image)),
        format!("/controller: {holder}"),
    ];
    facts.extend(state.former.iter().map(|former| format!("former driver: {:?}", former.driver.state())));
    for broker in &state.brokers {
        let membership = broker.process.as_ref().map(|process| &process.membership);
        facts.extend(membership.map(|it| format!("broker {}: {:?} on {:?}", broker.id, it.step(), it.source())));
    }
    facts
}
