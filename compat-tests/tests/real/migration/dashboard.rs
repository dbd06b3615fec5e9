//! The dashboard at `/ui`, in a real browser. With `KEDGE_SCREENSHOTS=DIR`, the screenshots are kept there.

mod browser;

use std::path::PathBuf;

use kedge_harness::{
    Kedge,
    builder::{ClusterBuilder, Route},
    cluster::Shape,
    http_get,
    migration::MigrationCluster,
    secured::Security,
    topics::{create_in_sync, create_on_the_wire},
};
use kedge_real_parts::{Properties, TestSite};

use self::browser::Browser;

const HOSTILE_REASON: &str = "<img src=x onerror=\"window.injected=1\"><script>window.injected=1</script> &amp; <b>";

fn url(node: &Kedge) -> String {
    format!("http://{}/ui", node.admin_address())
}

#[test]
fn a_browser_follows_a_migration_forward_and_back() {
    let site = TestSite::new("dashboard").unwrap();
    let shape = Shape { n_zookeeper_servers: 1, n_controllers: 3, n_brokers: 3 };
    let mut subject = MigrationCluster::prepare_without_migration_settings(&site, shape, &Properties::new());
    create_on_the_wire(&subject.cluster.bootstrap(), "payroll", (6, 3), &[]).unwrap().unwrap();
    let pictures = std::env::var_os("KEDGE_SCREENSHOTS").map_or_else(|| site.directory().to_owned(), PathBuf::from);
    let mut browser = Browser::start(&site);

    // The page is opened once, on a broker that knows no quorum yet.
    let page = url(&subject.cluster.brokers[0]);
    browser.open(&page);
    browser.evaluate("window.isFirstLoad = true");
    browser.wait_for_text("#state", "zk");
    browser.wait_for_text("#notices", "kedge migrate plan");

    subject.command("monitor", &["--canary", "on", "--guard-rails", "on"]).success().unwrap();
    subject.forward();
    browser.wait_for_text("#state", "dual");
    browser.wait_for_text("#overview", "3 of 3 voters in contact");
    browser.wait_for_text("#brokers", "Kedge\tKRaft");
    browser.wait_for_text("#next", "kedge migrate verify");
    browser.wait_for_text("#canary", "0 lost · 0 duplicated");
    subject.wait_until_equal();
    browser.wait_for_text("#mirror", "equal");
    browser.wait_for_text("#next", "kedge migrate finalize");
    assert_eq!(browser.text("#rollback .figure").unwrap(), "possible");
    browser.screenshot(1200, &pictures.join("dashboard.png"));

    subject.command("hold", &[HOSTILE_REASON]).success().unwrap();
    browser.wait_for_text("#hold", HOSTILE_REASON);
    browser.wait_for_text("#timeline", HOSTILE_REASON);
    assert_eq!(browser.evaluate("document.querySelectorAll('img, b').length + (window.injected ?? 0)"), 0);
    browser.screenshot(390, &pictures.join("dashboard-phone.png"));

    subject.command("rollback", &["--execute", "--cluster", &subject.cluster_id, "--wait"]).success().unwrap();
    subject.command("resume", &[]).success().unwrap();
    browser.wait_for_text("#state", "prepared");
    browser.wait_for_text("#brokers", "Kedge\tZooKeeper");
    browser.wait_for_text("#timeline", "rollback");
    browser.screenshot(1200, &pictures.join("dashboard-desktop.png"));
    assert_eq!(browser.text("#lost"), None);

    for node in subject.cluster.controllers.iter().chain(&subject.cluster.brokers) {
        let response = http_get(node.admin_address(), "/ui").unwrap();
        assert!(!response.contains("payroll") && !response.contains("User:"), "{response}");
    }

    subject.cluster.brokers[0].kill();
    browser.wait_for_text("#lost", "has not answered");
    assert_eq!(browser.evaluate("window.isFirstLoad"), true);
    let elsewhere: Vec<&str> =
        browser.requested_urls().into_iter().filter(|url| *url != page && *url != "data:,").collect();
    assert_eq!(elsewhere, [""; 0]);

    browser.open(&url(&subject.cluster.controllers[0]));
    browser.wait_for_text("#state", "prepared");
    subject.cluster.controllers[1..].iter_mut().for_each(Kedge::kill);
    browser.wait_for_text("#notices", "No active controller answers");
    browser.wait_for_text("#problems", "The quorum has no leader.");
}

#[test]
fn a_browser_shows_the_health_of_a_secured_cluster_that_has_no_migration() {
    let site = TestSite::new("dashboard").unwrap();
    let shape = Shape { n_zookeeper_servers: 0, n_controllers: 3, n_brokers: 3 };
    let mut cluster = ClusterBuilder::new(&site, Route::KRaft, shape).security(Security::SaslSsl).start();
    create_in_sync(&cluster.bootstrap(), "payroll", (6, 3), &[("min.insync.replicas", "3")]);
    let pictures = std::env::var_os("KEDGE_SCREENSHOTS").map_or_else(|| site.directory().to_owned(), PathBuf::from);
    let mut browser = Browser::start(&site);
    browser.open(&url(&cluster.brokers[0]));
    browser.wait_for_text("#health", "healthy");
    browser.wait_for_text("#overview", "6 in 1 topic · 0 offline");
    browser.wait_for_text("#nodes", "3002\t-\t");
    assert_eq!(browser.text("#migration"), None);
    browser.screenshot(1200, &pictures.join("status-healthy.png"));

    cluster.brokers[2].kill();
    browser.wait_for_text("#problems", "6 partitions are below min.insync.replicas.");
    assert_eq!(browser.text("#health").unwrap(), "critical");
    assert!(browser.text("#nodes tbody tr").unwrap().starts_with("3\tDOWN"));
    assert!(browser.text("#problems").unwrap().contains("--command-config $COMMAND_CONFIG"));
    assert!(!browser.text("body").unwrap().contains("payroll"));
    browser.screenshot(1200, &pictures.join("status-critical.png"));
    browser.screenshot(390, &pictures.join("status-phone.png"));

    cluster.brokers[2].restart();
    browser.wait_for_text("#health", "healthy");
}
