//! What a plan says about monitoring.

use kedge_config::jvm_monitoring::Loss;

use super::*;
use crate::{monitoring::scrape_targets, steps::Target};

#[test]
fn lost_monitoring_is_a_warning_where_brokers_become_kedge() {
    let mut cluster = cluster(7, 3, 9);
    set_everywhere(&mut cluster, "metric.reporters", "com.example.Reporter");
    cluster.brokers.get_mut(&2).unwrap().jmx_port = Some(9999);
    cluster.local_monitoring.insert("here", [Loss::PartOfJolokia].into());
    for (route, target, expected) in [
        (Route::ApacheBrokers, Target::Kedge, (0, 0)),
        (Route::Combined, Target::Apache4, (2, 3)),
        (Route::Kedge, Target::Apache4, (2, 3)),
        (Route::Offline, Target::Apache4, (0, 0)),
        (Route::Offline, Target::Kedge, (2, 3)),
    ] {
        let plan = Plan::for_target(&cluster, Some(route), Some(target));
        assert_eq!((plan.exit_code.code(), plan.monitoring.warnings.len()), expected, "{route:?} {target:?}");
    }
    let plan = Plan::new(&cluster, Some(Route::Kedge));
    let runbook = runbook::runbook(&layout(&cluster, Route::Kedge, VOTERS).unwrap(), &plan, &Files::default());
    for words in ["broker 2: Kedge does not serve remote JMX", "broker 5 and 2 more", "here: Kedge supports Jolokia"] {
        assert!(runbook.contains(words) && screen::screen(&plan).contains(words), "{words}");
    }
}

#[test]
fn a_controller_listens_on_its_scrape_target_with_the_required_line() {
    let mut cluster = cluster(3, 3, 9);
    cluster.brokers.get_mut(&1).unwrap().jmx_port = Some(9405);
    let layout = layout(&cluster, Route::Kedge, "11@kafka1:9093,12@kafka1:9094,13@[fd00::1]:9093").unwrap();
    let files = files_of(&layout, None).unwrap();
    let listens_on = |text: &str| {
        let (config, _) = KafkaConfig::from_properties(&Properties::parse(text).unwrap(), &[]).unwrap();
        config.admin_listen.unwrap().address.to_string()
    };
    let expected = [("kafka1:9406", "0.0.0.0:9406"), ("kafka1:9407", "0.0.0.0:9407"), ("[fd00::1]:9405", "[::]:9405")];
    let targets = scrape_targets(&layout);
    assert_eq!(targets.len(), expected.len());
    for (target, (address, bound)) in targets.iter().zip(expected) {
        let parts: Vec<&str> = target.requirement.as_ref().unwrap().split('`').collect();
        let [_, line, _, file, _] = parts[..] else { panic!("{target}") };
        assert_eq!(target.url, Some(format!("http://{address}/metrics")));
        assert_eq!(listens_on(&files.texts[file]), "127.0.0.1:9404");
        assert_eq!(listens_on(&format!("{}{line}", files.texts[file])), bound);
    }
}

#[test]
fn a_voter_keeps_its_open_admin_port_unless_it_becomes_apache_kafka() {
    let mut cluster = cluster_of(1, None, ("PLAINTEXT", "PLAINTEXT"));
    set_everywhere(&mut cluster, "kedge.admin.listen", "0.0.0.0:8000");
    let target = |route| scrape_targets(&layout(&cluster, route, "1@kafka1:9093").unwrap())[0].to_string();
    assert_eq!(target(Route::Combined), "voter 1: http://kafka1:8000/metrics");
    assert_eq!(target(Route::Offline), "voter 1: its agent or JMX port on kafka1");
}
