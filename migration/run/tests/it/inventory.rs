//! The inventory as the plan writes it, and as operators change it.

use std::collections::BTreeMap;

use kedge_config::Properties;
use kedge_plan::{
    example_clusters,
    files::Files,
    layout::{Layout, Paths},
    procedure::Procedure,
    routes::Route,
    steps::Target,
};
use kedge_run::inventory::{self, Host, InventoryError};

fn read(change: impl Fn(String) -> String) -> Result<BTreeMap<i32, Host>, InventoryError> {
    let cluster = example_clusters::cluster(3, 3, 9);
    let voters = (3001..=3003).map(|id| (id, format!("ctl{id}:9093"))).collect();
    let layout = Layout::new(&cluster, Route::Kedge, Target::Apache4, Some(voters), Paths::default()).unwrap();
    let plan = Procedure::new(&layout, &Files::default(), "plan".to_owned());
    inventory::read(&Properties::from_bytes(change(inventory::template(&plan)).as_bytes()).unwrap(), &plan)
}

#[test]
fn a_node_can_have_its_own_values() {
    let hosts = read(|text| {
        text + "node.2.kedge=/opt/my kedge\nnode.2.host=ops@b\nnode.3.connection=local\nnode.3.sudo=false\n"
    })
    .unwrap();
    assert!(hosts[&1].command.join("|").ends_with("|--|kafka1|sudo -n -- /opt/kedge/bin/kedge migrate host"));
    assert!(hosts[&2].command.join("|").ends_with("|--|ops@b|sudo -n -- '/opt/my kedge' migrate host"));
    assert_eq!(hosts[&3].command, ["/opt/kedge/bin/kedge", "migrate", "host"]);
}

#[test]
fn a_file_from_a_windows_editor_means_the_same() {
    assert_eq!(read(|text| format!("\u{feff}{}", text.replace('\n', " \r\n"))).unwrap(), read(|text| text).unwrap());
}

#[test]
fn mistakes_and_shell_syntax_are_refused() {
    for (line, words) in [
        ("node.1.host=-oProxyCommand", "host of node 1"),
        ("node.1.host=a;b", "host of node 1"),
        ("node.2.host=", "host of node 2"),
        ("unit=$(id)", "unit of node 1"),
        ("directory=/var/%n", "absolute path"),
        ("kedge=kedge", "absolute path"),
        ("sudo=yes", "true or false"),
        ("units=kafka", "not a key"),
        ("node.9.host=a", "names no node"),
        ("node.2.host=kafka1", "same host and unit"),
    ] {
        let error = read(|text| text + line).unwrap_err().to_string();
        assert!(error.contains(words), "{line}: {error}");
    }
}
