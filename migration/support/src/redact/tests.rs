//! Every secret here contains `S3CR`, unless the test names it.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use kedge_config::{Kind, Properties};
use serde_json::json;

use super::*;

fn settings(file: &[u8]) -> Vec<Setting> {
    Properties::from_bytes(file).unwrap().entries().iter().map(Setting::of_entry).collect()
}

fn knowing(file: &str) -> Redactor {
    let mut secrets = Secrets::default();
    settings(file.as_bytes()).iter().for_each(|setting| secrets.learn_setting(setting));
    Redactor::new(&secrets)
}

/// The redactor knows no secret, so only the keys and the forms count.
fn shown(file: &[u8]) -> String {
    knowing("").redact(Content::Settings(vec![(String::new(), settings(file))])).into_text()
}

fn log(text: &str, is_cut: bool) -> String {
    knowing("").redact(Content::Log(Tail { text: text.to_owned(), is_cut })).into_text()
}

#[test]
fn every_key_is_shown_unless_it_is_a_password() {
    for spec in kedge_config::keys() {
        for key in [spec.name.to_owned(), format!("listener.name.a.plain.{}", spec.name)] {
            let text = shown(format!("{key}=value").as_bytes());
            if spec.kind == Kind::Password {
                assert_eq!(text, format!("{key}={HIDDEN}\n"));
            } else if key == spec.name || spec.name.starts_with("ssl.") {
                assert_eq!(text, format!("{key}=value\n"));
            }
        }
    }
}

#[test]
fn no_syntax_of_a_properties_file_shows_a_secret() {
    for file in [
        "ssl.key.password S3CR",
        "ssl.key.password : S3CR",
        "\u{feff}ssl.key.password=S3CR\r\nnum.io.threads=8\r\n",
        "ssl.key.password=a\\\r\n  S3CR\rbroker.id=1",
        "ssl.key.\\\n  password=S3CR",
        "ssl.key.pass\\u0077ord=S3CR",
        "ssl.key.password\\=S3CR",
        "ssl.key.passwordS3CR",
        "ssl.key.password=\nS3CR",
        "ssl.key.password=\nS3CR more",
        "# S3CR\n! S3CR\nnum.io.threads=8 # S3CR",
        "log.dirs=/data\\\nplugin.setting=S3CR",
        "log.dirs=/dataplugin.setting=S3CR",
        "log.dirs=/data\\\nssl.key.password S3CR",
        "zookeeper.ssl.keystore.password=S3CR\nauthorizer.zookeeper.ssl.keystore.password=S3CR",
        "listener.name.a.plain.sasl.jaas.config=a.PlainLoginModule required\n user_a=\"S3CR\";",
        "listener.name.a.plugin.port=S3CR",
        "ssl.keystore.key=-----BEGIN PRIVATE KEY-----\nS3CR+/abc=\nS3CR\n-----END PRIVATE KEY-----",
        "config.providers.vault.param.anything=S3CR\nconfig.providers.vault.param.class=S3CR",
        "rsm.config.storage.id=S3CR\nremote.log.storage.anything=S3CR\ngroup.share.anything=S3CR",
        "sasl.oauthbearer.jwks.endpoint.url=https://user:S3CR@idp/keys",
        "sasl.oauthbearer.token.endpoint.url=https://idp/token?sig=S3CR",
    ] {
        let text = shown(file.as_bytes());
        assert!(!text.contains("S3CR") && !text.is_empty(), "{file:?} gives {text:?}");
    }
    let utf_16: Vec<u8> = "\u{feff}ssl.key.password=S3CR".encode_utf16().flat_map(u16::to_le_bytes).collect();
    assert_eq!(shown(&utf_16), "ssl.key.password=[hidden]\n");
}

#[test]
fn harmless_settings_stay_readable() {
    let file = "listeners=A://:1,B://b:2\ncontroller.quorum.voters=1@a:1,\\\n 2@b:2\nsuper.users=User:CN=a;User:b@C\n\
        config.providers.file.class=a.B\nlog.retension.hours=1\nretention.ms=5\nssl.key.password=\n";
    let redacted = settings(shown(file.as_bytes()).as_bytes());
    let values: Vec<&str> = redacted.iter().filter_map(|it| it.value.as_deref()).collect();
    assert_eq!(values, ["A://:1,B://b:2", "1@a:1,2@b:2", "User:CN=a;User:b@C", "a.B", HIDDEN, "5", ""]);
}

#[test]
fn only_listed_variables_are_shown() {
    let names = ["KAFKA_OPTS", "ANY", "KAFKA_SSL_KEY_PASSWORD", "KAFKA_CFG_LOG_DIRS", "KAFKA_HEAP_OPTS"];
    let variables = names.map(|name| (name.to_owned(), "v".to_owned())).into();
    assert_eq!(
        knowing("").redact(Content::Environment(variables)).into_text(),
        "ANY=[hidden]\nKAFKA_CFG_LOG_DIRS=v\nKAFKA_HEAP_OPTS=v\nKAFKA_OPTS=[hidden]\nKAFKA_SSL_KEY_PASSWORD=[hidden]\n"
    );
}

#[test]
fn the_usual_forms_are_hidden_without_being_known() {
    for text in [
        "password=a b, S3CR",
        "delegation.token.max.lifetime.ms=1, KEYSTORE_PASSWORD_2 = S3CR",
        "-Djavax.net.ssl.keyStorePassword=S3CR",
        r#"{"message":"{\"client_secret\": \"S3CR\"}"}"#,
        "Map(aws.secret.access.key -> S3CR)",
        "keytool -storepass S3CR",
        "kedge delegation-tokens --hmac S3CR",
        "password:\n  S3CR",
        "ssl.key.password=a\\\n  b\\\n  S3CR",
        "a.PlainLoginModule required anything=\"S3CR\";",
        "KafkaServer {\n a.PlainLoginModule required\n a=\"b;\"\n anything=S3CR;\n};",
        "user_alice=\"S3CR\"",
        "x -----BEGIN PRIVATE KEY-----\nS3CR\n-----END PRIVATE KEY-----",
        "-----BEGIN A----- a -----END A----- -----BEGIN B-----\nS3CR",
        "S3CRaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa",
        "id S3CRaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa== owner",
        "Authorization: Basic S3CR",
        "auth=Bearer S3CR",
        "rejected eyJhbGciOiJub25lIn0.S3CR.S3CR",
        "cannot reach https://user:a/S3CR@idp/keys",
        "\0alice\0S3CR",
        // Apache Kafka's own lines.
        "\tplugin.setting = S3CR",
        "INFO Processing override for entityType: users, entity: a with config: {SCRAM-SHA-512=salt=S3CR}",
        "INFO Updating broker 1 with new configuration : plugin.setting -> S3CR",
        "INFO Replayed ConfigRecord for ConfigResource(type=BROKER, name='1') which set configuration a.b to S3CR",
        "ERROR Unexpected error handling request RequestHeader(a) -- AlterConfigsRequestData(value='S3CR')",
        "ERROR Error when handling request: clientId=a, api=ALTER_CONFIGS, body={config_value=S3CR}",
        "ERROR Error when handling request {resources=[{config_value=S3CR}]}",
        "ERROR Error replaying ConfigRecord(resourceType=4, name='a', value='S3CR')",
        "WARN cannot send ProducerRecord(topic=a, key=S3CR, value=S3CR)",
        "Invalid SCRAM client first message format: S3CR",
        "java.lang.IllegalArgumentException: Value not specified for key 'S3CR' in JAAS config",
        "Line 3: expected [option key], found [S3CR]",
        "acl=31,s{'digest,'kafka:S3CR}",
    ] {
        let redacted = log(&format!("{text}\nINFO next\n"), false);
        assert!(!redacted.contains("S3CR"), "{text:?} gives {redacted:?}");
        assert_eq!(redacted.contains("INFO next"), !text.ends_with("B-----\nS3CR"), "{text:?} gives {redacted:?}");
    }
}

#[test]
fn ordinary_lines_are_unchanged() {
    let text = "[2026-12-28 08:05:06,578] INFO [BrokerLifecycleManager] registered broker_id=1 (kedge_cluster.lifecycle)\r\n\
        [2026] INFO KafkaConfig values: \n\tlisteners = SASL_SSL://:9092\n\tpassword.encoder.iterations = 4096\n\
        \tmetrics.recording.level = DEBUG\n\tshare.coordinator.threads = 1\n\tssl.key.password = \n\tssl.protocol = TLSv1.3\n\
        [2026] INFO Failed authentication with /10.0.0.1 (Authentication failed: Invalid username or password)\n\
        \tat kafka.server.DelegationTokenManager.startup(DelegationTokenManager.scala:12)\n\
        [2026] INFO Replayed PartitionRecord(partitionId=0) for zählung, /etc/kafka/secrets/a.jks: not found\n\
        kafka_network_requestmetrics_errors_total{request=\"CreateDelegationToken\",error=\"NONE\"} 1\n";
    assert_eq!(log(text, false), text);
}

#[test]
fn debug_entries_are_dropped_unless_they_are_kedge_s() {
    let kedge = "[1] DEBUG a (kedge_net.listener)\n{\"time\":\"1\",\"level\":\"TRACE\",\"logger\":\"kedge_log\"}\n";
    let text = format!(
        "S3CR\n[1] INFO a\n[1] DEBUG an ERROR S3CR (kafka.request.logger)\nS3CR\n\tINFO S3CR\n[1] TRACE S3CR\n\
         {{\"message\":\"ERROR S3CR\",\"level\":\"DEBUG\"}}\n{kedge}"
    );
    assert_eq!(log(&text, true), format!("[lines left out: 1]\n[1] INFO a\n[lines left out: 5]\n{kedge}"));
    assert!(log(&text, false).starts_with("S3CR\n"));
}

#[test]
fn known_secrets_are_found_without_a_label_and_in_any_encoding() {
    let redactor = knowing(
        "ssl.key.password=first-S3CR\nplugin.setting=second-S3CR\nsasl.oauthbearer.jwks.endpoint.url=https://a:third%2FS3CR@b\n\
         sasl.jaas.config=a.LoginModule required username=\"alice-smith\" password=\"fourth \\\\\"S3CR\" user_b=fifth-S3CR;\n\
         plugin.options=-javaagent:j.jar=password=sixth-S3CR,port=1\nseventh-S3CR\nbroker.rack=a # eighth-S3CR",
    );
    for secret in [
        "first-S3CR",
        "second-S3CR",
        "third/S3CR",
        "fourth \"S3CR",
        "fifth-S3CR",
        "sixth-S3CR",
        "seventh-S3CR",
        "eighth-S3CR",
    ] {
        for spelling in [secret.to_owned(), hex::encode(secret), hex::encode_upper(secret)] {
            assert_eq!(redactor.text(&format!("é{spelling}x")), "é[hidden]x");
        }
        assert_eq!(redactor.text(&json!(secret).to_string()), "\"[hidden]\"");
        for before in ["", "a", "ab"] {
            assert!(redactor.text(&STANDARD.encode(format!("{before}{secret}..."))).contains(HIDDEN));
        }
    }
    assert_eq!(redactor.text("User:alice-smith"), "User:alice-smith");
}

#[test]
fn a_secret_and_a_form_that_overlap_are_both_hidden() {
    let redactor = knowing("ssl.key.password=password\nssl.keystore.password=S3CRtoken=abc");
    assert_eq!(redactor.text("password=S3CR"), "[hidden]=[hidden]");
    assert_eq!(redactor.text("a S3CRtoken=abc b"), "a [hidden]");
}

#[test]
fn common_words_and_harmless_values_do_not_ruin_a_log() {
    let redactor = knowing(
        "ssl.key.password=kafka\nssl.keystore.password=password\nusername=a\nlisteners=A://broker-one:9092\nplugin.servers=broker-one:9092\nplugin.on=true\n\
         plugin.dir=/var/lib/plugin\nplugin.bytes=1073741824",
    );
    let line = "/opt/kafka/libs username ssl.key.password kafka.server broker-one:9092 true /var/lib/plugin 1073741824";
    assert_eq!(redactor.text(&format!("{line} 'kafka'.")), format!("{line} '[hidden]'."));
}

#[test]
fn a_document_stays_json() {
    let document =
        json!({"a": ["password=\"S3CR", 123456, "123456"], "client_secret": {"b": "S3CR"}, "has_token": true});
    let text = knowing("ssl.key.password=123456").redact(Content::Json(document)).into_text();
    let expected = json!({"a": ["password=[hidden]", 123456, HIDDEN], "client_secret": HIDDEN, "has_token": true});
    assert_eq!(serde_json::from_str::<Value>(&text).unwrap(), expected);
}
