//! `docs/security.md`, run as it is written.

use kedge_harness::{SOON, page::Page};
use kedge_real_parts::{KedgeProcess, TestSite};

#[test]
fn a_cluster_is_secured_from_nothing() {
    let site = TestSite::new("security_page").unwrap();
    let directory = site.directory().display().to_string();
    let mut page = Page::read(&site, "security.md");
    page.names = vec![("/etc/kedge".to_owned(), directory.clone())];
    page.names.extend([9092, 9093, 9094].map(|port| (format!(":{port}"), format!(":{}", site.next_port()))));
    page.write_files("");
    page.run_phase("prepare");
    let file = format!("{directory}/server.properties");
    let args = ["server", &file, "--override", "kedge.admin.listen="];
    let mut node = KedgeProcess::start(&site, "kedge", args, site.directory()).unwrap();
    node.wait_for_log_line(&["Kafka Server started"], SOON).unwrap();
    page.run_phase("use");
    let log = std::fs::read_to_string(node.log()).unwrap();
    assert!(!log.contains("-secret"), "{log}");
}
