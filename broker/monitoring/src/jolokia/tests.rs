//! The protocol. The real-process test `agents` compares it with the real agent.

use kedge_net::clock::SystemClock;
use serde_json::{Value, json};

use super::*;
use crate::{jvm::Jvm, test_node::registry};

const LEADERS: &str = "kafka.server:type=ReplicaManager,name=LeaderCount";

fn ask(jar: &str, path: &str, body: Option<Value>) -> Result<Value, BadRequest> {
    let agent = JavaAgent { jar: jar.to_owned(), arguments: String::new() };
    let jolokia =
        Jolokia::new(&agent, &Options::read(&agent, Jvm(&|_| None)).unwrap(), registry(), Arc::new(SystemClock));
    let request =
        hyper::Request::builder().uri(format!("/jolokia{path}")).method(if body.is_some() { "POST" } else { "GET" });
    let response = jolokia.respond(&request.body(body.unwrap_or_default().to_string().into()).unwrap())?;
    Ok(serde_json::from_str(&response).unwrap())
}

fn get(path: &str) -> Value {
    ask("jolokia-jvm-1.7.2.jar", path, None).unwrap()
}

#[test]
fn reads_return_a_value_a_map_or_a_map_of_mbeans() {
    assert_eq!(get(&format!("/read/{LEADERS}/Value"))["value"], 3);
    assert_eq!(get(&format!("?p=/read/{LEADERS}/"))["value"], json!({ "Value": 3 }));
    assert_eq!(
        get("/read/*:topic=*,*/Count,RateUnit")["value"],
        json!({ "kafka.server:name=BytesInPerSec,topic=a.b,type=BrokerTopicMetrics": { "Count": 50, "RateUnit": "SECONDS" } })
    );
    assert_eq!(
        get("/read/kafka.server:type=Produce,client-id=%22a!/%5C%22b%5C%5C,%5Cn%22")["value"],
        json!({ "byte-rate": 2.0, "throttle-time": null })
    );
    assert_eq!(get("/list/kafka.server/type=ReplicaManager,name=LeaderCount/attr/Value/rw")["value"], false);
    assert!(get("/list/kafka.server")["value"]["type=raft-metrics"]["attr"]["current-state"].is_object());
    assert_eq!(get("/")["request"]["type"], "version");
}

#[test]
fn keys_are_sorted_as_by_the_replaced_version() {
    let found = |jar, query| ask(jar, &format!("/search/*:name=Leader*,*{query}"), None).unwrap()["value"][0].clone();
    assert_eq!(found("jolokia-agent-jvm-2.5.0-javaagent.jar", ""), LEADERS);
    assert_eq!(found("jolokia.jar", "?canonicalNaming=false"), LEADERS);
    assert_eq!(found("jolokia.jar", ""), "kafka.server:name=LeaderCount,type=ReplicaManager");
}

#[test]
fn each_request_of_a_bulk_has_its_own_status_and_nothing_can_be_changed() {
    let bulk = json!([
        { "type": "READ", "mbean": LEADERS },
        { "type": "read", "mbean": "java.lang:type=Memory" },
        { "type": "read", "mbean": LEADERS, "attribute": ["Value", "Count"] },
        { "type": "read", "mbean": LEADERS, "attribute": ["Value", "Count"], "config": { "ignoreErrors": true } },
        { "type": "write", "mbean": LEADERS, "attribute": "Value", "value": 1 },
        { "type": "exec", "mbean": LEADERS, "operation": "objectName" },
        { "type": "read", "mbean": LEADERS, "target": { "url": "service:jmx:rmi:///jndi/rmi://other" } },
    ]);
    let responses = ask("jolokia.jar", "/read", Some(bulk)).unwrap();
    let statuses: Value = responses.as_array().unwrap().iter().map(|response| response["status"].clone()).collect();
    assert_eq!(statuses, json!([200, 404, 404, 200, 403, 403, 403]));
    assert!(matches!(ask("", "", Some(vec![json!({ "type": "version" }); 1001].into())), Err(BadRequest::TooLarge)));
}

proptest::proptest! {
    #[test]
    fn no_path_causes_a_panic(path in r"/(read|list|search|x)(/|!|\*|,|:|=|%22|%ff|Value|\*:\*|kafka\.server|type=raft-metrics){0,8}") {
        let _ = ask("", &path, None);
    }
}
