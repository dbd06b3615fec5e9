//! A security key is in force, is reported, or stops the node.

use super::*;

const NODE: &str = "zookeeper.connect=zk:2181\nlisteners=PLAINTEXT://:1,TLS://:2,SASL_SSL://:3\n\
    listener.security.protocol.map=PLAINTEXT:PLAINTEXT,TLS:SSL,SASL_SSL:SASL_SSL,OTHER:SSL\n\
    sasl.enabled.mechanisms=OAUTHBEARER,SCRAM-SHA-256\n";

/// A broker with these lines cannot become a voter. The at sign is escaped, because `check` replaces it.
const OTHER_QUORUM: &str =
    "broker.id=1\nzookeeper.metadata.migration.enable=true\ncontroller.quorum.voters=9\\u0040c:1";

/// Checks what `--check-config` and a start make of the last line of each case. `@` stands for `listener.name.`.
fn check(verdict: &str, is_warned: bool, cases: &[&str]) {
    for case in cases {
        let text = format!("{NODE}{}", case.replace('@', "listener.name."));
        let line = judge_lines(&Properties::parse(&text).unwrap(), &[]).pop().unwrap();
        assert!(line.verdict.to_string().starts_with(verdict), "{case}: {}", line.verdict);
        let started = read(&text);
        assert_eq!(started.is_err(), verdict == "refused", "{case}");
        if let Ok((config, warnings)) = started {
            let warns = |warning: &Warning| !warning.is_informational() && warning.to_string().starts_with(&line.key);
            assert_eq!(warnings.iter().any(warns), is_warned, "{case}: {warnings:?}");
            assert!(verdict == "honoured" || !config.in_force(true).contains_key(line.key.as_str()), "{case}");
        }
    }
}

#[test]
fn the_controller_listeners_keys_apply_once_a_broker_is_a_voter() {
    let with_plain = "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,TLS:SSL,SASL_SSL:SASL_SSL,OTHER:SASL_SSL\n\
        sasl.mechanism.controller.protocol=PLAIN\ncontroller.listener.names=OTHER\n@other.sasl.enabled.mechanisms=PLAIN";
    let with_certificates = "controller.listener.names=OTHER\n@other.ssl.client.auth=required";
    check("honoured once this broker is a voter", false, &[with_plain, with_certificates]);
    let with_other_quorum = format!("{OTHER_QUORUM}\n{with_certificates}");
    let without_sasl = "controller.listener.names=OTHER\n@other.sasl.enabled.mechanisms=PLAIN";
    check("not used", false, &[&with_other_quorum, without_sasl]);
}

#[test]
fn keys_that_are_read_are_honoured() {
    check(
        "honoured",
        false,
        &[
            "@tls.ssl.client.auth=required",
            "@sasl_ssl.ssl.client.auth=none\nssl.client.auth=required",
            "@sasl_ssl.oauthbearer.sasl.oauthbearer.expected.issuer=a",
            "@sasl_ssl.scram-sha-256.sasl.jaas.config=a",
            "@sasl_ssl.oauthbearer.connections.max.reauth.ms=1\nconnections.max.reauth.ms=2",
            "controller.listener.names=OTHER\n@other.ssl.truststore.location=/a",
            "zookeeper.ssl.client.enable=true\nzookeeper.ssl.protocol=TLSv1.3",
            "principal.builder.class=org.apache.kafka.common.security.auth.DefaultPrincipalBuilder",
            "@tls.principal.builder.class=org.apache.kafka.common.security.auth.DefaultPrincipalBuilder",
            "authorizer.class.name=kafka.security.authorizer.AclAuthorizer\nsuper.users=User:CN=a,O=b; User:c",
        ],
    );
}

#[test]
fn a_restriction_that_would_not_hold_stops_the_node() {
    check(
        "refused",
        false,
        &[
            "@TLS.ssl.client.auth=required",
            "@sasl.ssl.ssl.client.auth=required",
            "@plaintext.ssl.client.auth=required",
            "@sasl_ssl.oauthbearer.ssl.client.auth=required",
            "@sasl_ssl.OAUTHBEARER.sasl.oauthbearer.expected.issuer=a",
            "@sasl_ssl.oauth.sasl.oauthbearer.expected.audience=a",
            "@sasl_ssl.scram.sha.256.connections.max.reauth.ms=1",
            "principal.builder.class=com.example.Builder",
            "@plaintext.principal.builder.class=com.example.DefaultKafkaPrincipalBuilder",
            "ssl.engine.factory.class=com.example.Engine",
            "@tls.ssl.trustmanager.algorithm=Spiffe",
            "authorizer.zookeeper.ssl.client.enable=true",
        ],
    );
}

#[test]
fn keys_that_nothing_reads_are_not_honoured() {
    check(
        "not used",
        false,
        &[
            "@other.ssl.client.auth=required",
            "@sasl_ssl.plain.sasl.jaas.config=a",
            "sasl.kerberos.service.name=kafka",
            "@sasl_ssl.oauthbearer.sasl.oauthbearer.expected.issuer=a\n@sasl_ssl.sasl.oauthbearer.expected.issuer=b",
        ],
    );
    check(
        "not used",
        true,
        &[
            "ssl.client.auth=required\n@TLS.ssl.client.auth=required",
            "@TLS.ssl.keystore.location=/a",
            "@removed.ssl.client.auth=required",
            "sasl.jaas.config=a",
            "sasl.kerberos.service.name=kafka\\\nnum.partitions=3",
            "@sasl_ssl.sasl.jaas.config=a",
            "allow.everyone.if.no.acl.found=false",
            "zookeeper.ssl.truststore.location=/a",
        ],
    );
    check("unknown", true, &["sasl.oauthbearer.issuer=a", "zookeeper.ssl.protocols=a", "@sasl_ssl.sasl.mechanisms=a"]);
    check("accepted without effect", false, &["sasl.login.read.timeout.ms=1", "ssl.trustmanager.algorithm=SunX509"]);
}

#[test]
fn values_that_do_less_than_they_say_get_a_warning() {
    check("honoured", true, &["ssl.client.auth=required", "ssl.enabled.protocols=TLSv1.2,TLSv1.1"]);
    for users in
        ["User:a,User:b", "User:a User:b", "user:a", "User: a", "User:a,b", "User:*", "User:CN=a, O=b", "User:'a'"]
    {
        let case = format!("authorizer.class.name=kafka.security.authorizer.AclAuthorizer\nsuper.users={users}");
        check("honoured", true, &[&case]);
    }
    check("accepted without effect", true, &["group.coordinator.rebalance.protocols=classic,consumer"]);
}

#[test]
fn a_misspelled_or_swallowed_restriction_stops_the_node() {
    check(
        "refused",
        false,
        &[
            "ssl_client_auth=required",
            "@tls.SSL.CLIENT.AUTH=required",
            "listeners.name.tls.ssl.client.auth=required",
            "ssl.client.auth=none\nlistener.tls.ssl.client.auth=required",
            "authorizer.classname=kafka.security.authorizer.AclAuthorizer",
            "@tls.authorizer.class.name=kafka.security.authorizer.AclAuthorizer",
            "zookeeper.setAcl=true",
            "broker.rack=a\\\nauthorizer.class.name=kafka.security.authorizer.AclAuthorizer",
            "broker.rack=a\\\n@tls.ssl.client.auth=required",
        ],
    );
    check(
        "unknown",
        true,
        &[
            "ssl_client_auth=none",
            "ssl.client.auth=required\nssl_client_auth=required",
            "ssl.client.auth=required\nlistener.tls.ssl.client.auth=required",
            "listener.other.ssl.client.auth=required",
            "confluent.metrics.reporter.ssl.truststore.location=/a",
        ],
    );
}

#[test]
fn sasl_keys_are_honoured_only_for_the_end_that_reads_them() {
    let connects_only =
        "listeners=PLAINTEXT://:1\ncontroller.listener.names=SASL_SSL\nsasl.mechanism.controller.protocol=OAUTHBEARER";
    check(
        "honoured",
        false,
        &[
            connects_only,
            &format!("{connects_only}\nsasl.oauthbearer.token.endpoint.url=file:/a"),
            "inter.broker.listener.name=SASL_SSL\nsasl.mechanism.inter.broker.protocol=SCRAM-SHA-256",
        ],
    );
    check(
        "not used",
        false,
        &[
            "sasl.mechanism.inter.broker.protocol=PLAIN",
            "sasl.mechanism.controller.protocol=PLAIN",
            "sasl.oauthbearer.token.endpoint.url=file:/a",
            &format!("{OTHER_QUORUM}\n{connects_only}\nconnections.max.reauth.ms=1"),
            &format!("{OTHER_QUORUM}\n{connects_only}\nsasl.oauthbearer.expected.issuer=a"),
            "delegation.token.secret.key=a\ndelegation.token.master.key=b",
        ],
    );
}

#[test]
fn a_cipher_suite_that_is_left_out_gets_a_warning() {
    for key in
        ["ssl.cipher.suites", "@tls.ssl.cipher.suites", "zookeeper.ssl.client.enable=true\nzookeeper.ssl.cipher.suites"]
    {
        check("honoured", false, &[&format!("{key}=TLS_AES_256_GCM_SHA384, TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256")]);
        check("honoured", true, &[&format!("{key}=TLS_AES_256_GCM_SHA384, TLS_RSA_WITH_AES_128_CBC_SHA")]);
    }
}

#[test]
fn only_the_keys_that_a_config_provider_reads_are_honoured() {
    let file =
        "config.providers=file\nconfig.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider";
    check("honoured", false, &[file, &format!("{file}\nconfig.providers.file.param.allowed.paths=/a")]);
    for key in
        ["file.param.allowed.path", "file.allowed.paths", "file.param.allowlist.pattern", "files.param.allowed.paths"]
    {
        check("not used", true, &[&format!("{file}\nconfig.providers.{key}=/a")]);
    }
}
