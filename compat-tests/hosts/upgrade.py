"""A secured Apache Kafka 2.8 keeps its brokers: it is upgraded to 3.9, returns, and then goes on to Apache Kafka 4."""

import clients
import cluster
from cluster import APACHE_4, ORIGINAL, assert_runs
from commands import plan, playbook, removable_files, run
from hosts import HOSTS, KAFKA3
from scenario import main, step

APACHE_3 = "/opt/kafka-3.9/bin/../libs/"
# The only voter restarts at the end.
UPGRADE = "--accept-downtime --approve other-upgrades"


@step
def create_cluster():
    cluster.create(is_secured=True)


@step
def the_old_version_returns():
    logins = "--from /etc/kafka/server.properties --command-config admin.properties"
    plan(f"--route apache-brokers --voters 3001@kafka2:9093 {logins}")
    playbook(kedge_options=["--accept-downtime"])
    assert "KM941" in run(UPGRADE, code=5)
    KAFKA3.reboot()
    clients.wait_until_in_sync()
    assert_runs(APACHE_3)
    run("--back")
    cluster.assert_is_original()
    clients.check()


@step
def the_brokers_end_on_apache_kafka_4():
    run(f"{UPGRADE},raise-protocol,other-brokers", code=5)
    assert_runs(APACHE_3)
    assert not any(ORIGINAL in line for host in HOSTS for line in host.processes())
    clients.check()
    output = run("--accept-downtime --approve kraft-brokers,finalize,upgrade-features,clean-up")
    assert_runs(APACHE_4)
    assert ("kafka3", "/opt/kafka-3.9/libs") in removable_files(output)
    clients.check()


main()
