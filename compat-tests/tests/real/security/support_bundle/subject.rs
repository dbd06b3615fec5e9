//! One broker with SASL_SSL, ACLs and a ZooKeeper login, under the example hook, and its plan. `<PLACE>` stands for a secret.

use std::{fs, os::unix::fs::symlink};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use kedge_harness::{
    SOON,
    cluster::{CHROOT, broker_properties, with_all},
    hooked::{Hooked, write_script},
    secured::{ACL_AUTHORIZER, Credentials, DIGEST, Login, PLAIN, SCRAM, STORE_PASSWORD},
    wait_for,
};
use kedge_real_parts::{
    ClassPath, JavaTool, KafkaConfig, KedgeProcess, Properties, TestSite, ZooKeeperEnsemble, ZooKeeperVersion,
};

use super::planted::{Files, Planted, files_in, hex};

pub(super) const CONFIG: &str = "server.properties";
const MECHANISM: &str = "SCRAM-SHA-512";

/// The file gets a byte order mark and CRLF.
const SETTINGS: &str = r"plugin.first=<after the byte order mark>
# The old password was <comment>
! <other comment>
#ssl.key.password=<setting in a comment>
password.encoder.secret : <colon>
delegation.token.secret.key <blank>
plugin.contin\
    ued=a\
    <continuation line>
plugin.pass\u0077ord=<escaped key>
plugin.twice=<repeated key>
plugin.twice=<last of a repeated key>
<line without a key>
sasl.kerberos.service.name=kafka # <comment behind a value>
ssl.secure.random.implementation=SHA1PRNG
kafka.csv.metrics.dir=/none\
plugin.joined=<line joined by mistake>
plugin.url=https://user:<user info>@example.invalid/
config.providers=file,dir,env
config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider
config.providers.file.param.other=<provider parameter>
config.providers.dir.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider
config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider
plugin.from.file=${file:SITE/provided/values:a}
plugin.from.dir=${dir:SITE/provided:value}
plugin.from.variable=${env:PROVIDED}
";
const VARIABLES: &str = "PROVIDED=<variable of a provider> ANYTHING=<unknown variable> DB_PASSWORD=<password variable>";
/// An image's start script may print any of these without a label.
const PRINTED: [&str; 16] = [
    "after the byte order mark",
    "colon",
    "blank",
    "escaped key",
    "repeated key",
    "user info",
    "provider parameter",
    "file of a provider",
    "directory of a provider",
    "variable of a provider",
    "unknown variable",
    "password variable",
    "JVM option",
    "override",
    "PLAIN user",
    "ZooKeeper login",
];
/// What a plugin, or an earlier program, has logged. No setting has these secrets.
const LOGGED: &str = r#"INFO an older line
INFO kafka-configs.sh --add-config SCRAM-SHA-512=[password=<SCRAM user>]
WARN cannot send ProducerRecord(topic=orders, headers=[h=<record header>], key=<record key>, value=<record value>)
DEBUG read <debug line>
<second line of a debug entry>
INFO com.example.LoginModule required
    option="<JAAS option in a log>";
INFO {"client_secret": "<JSON in a log>"}
INFO Authorization: Bearer <HTTP header>
"#;
const LOG4J: &str = "log4j.rootLogger=DEBUG, out, file\nlog4j.logger.kafka.request.logger=TRACE\n\
    log4j.appender.out=org.apache.log4j.ConsoleAppender\nlog4j.appender.out.layout=org.apache.log4j.PatternLayout\n\
    log4j.appender.out.layout.ConversionPattern=[%d] %p %m (%c)%n\n\
    log4j.appender.file=org.apache.log4j.FileAppender\nlog4j.appender.file.File=node-logs/server.log\n\
    log4j.appender.file.Threshold=INFO\nlog4j.appender.file.layout=org.apache.log4j.PatternLayout\n\
    log4j.appender.file.layout.ConversionPattern=[%d] %p %m (%c)%n\n";

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Program {
    Kedge,
    #[cfg_attr(not(feature = "long"), expect(dead_code, reason = "only --long starts it"))]
    ApacheKafka,
}

pub(super) struct Subject {
    pub cluster: Hooked,
    pub planted: Planted,
    pub admin_file: String,
    credentials: Credentials,
    _zookeeper: ZooKeeperEnsemble,
}

impl Subject {
    pub(super) fn start(program: Program) -> Subject {
        let site = TestSite::new("support_bundle").unwrap();
        let (credentials, mut planted) = (Credentials::new(&site), Planted::default());
        let users = planted.fill(&format!("Server {{ {DIGEST} user_kafka=\"<ZooKeeper login>\"; }};"));
        let zookeeper =
            ZooKeeperEnsemble::start_with_logins(&site, ZooKeeperVersion::V3_9_5, &users, &Properties::new()).unwrap();
        credentials.use_jaas_file(&planted.fill(&format!(
            "internal.KafkaServer {{ {SCRAM}\n username=\"broker\"\n password=\"<JAAS file>\"; }};\n\
             KafkaServer {{ {SCRAM}; }};\nClient {{ {DIGEST} username=\"kafka\" password=\"<ZooKeeper login>\"; }};"
        )));
        let connect = zookeeper.connect_string(CHROOT);
        for (user, place) in [("broker", "JAAS file"), ("admin", "client file"), ("app", "SCRAM user")] {
            let line = format!(
                "configs --zookeeper {connect} --alter --user {user} --add-config {MECHANISM}=[password=<{place}>]"
            );
            KedgeProcess::run(&site, planted.fill(&line).split(' '), SOON).unwrap().success().unwrap();
        }
        let config = KafkaConfig::zookeeper_broker(&site, 1, &connect).unwrap();
        let cluster = Hooked::new(&site, &config.bootstrap());
        let admin_file = credentials.client_file(Login::Password(MECHANISM, "admin", &planted.at("client file")));
        let mut subject = Subject { cluster, planted, admin_file, credentials, _zookeeper: zookeeper };
        subject.write_settings(config);
        subject.write_start_script(program);
        subject.cluster.hook("start", 1);
        subject.plant_in_the_cluster();
        subject.plant_in_the_plan(&connect);
        subject
    }

    fn write(&mut self, name: &str, template: &str) {
        let path = self.cluster.path(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, self.planted.fill(template)).unwrap();
    }

    fn write_settings(&mut self, config: KafkaConfig) {
        let site = self.cluster.site.clone();
        let listeners = format!("CLIENT://{},INTERNAL://127.0.0.1:{}", config.bootstrap(), site.next_port());
        let config = with_all(with_all(config, &broker_properties(1)), &self.credentials.stores_of("node"))
            .with("listeners", listeners)
            .with("listener.security.protocol.map", "CLIENT:SASL_SSL,INTERNAL:SASL_SSL")
            .with("inter.broker.listener.name", "INTERNAL")
            .with("sasl.enabled.mechanisms", format!("{MECHANISM},PLAIN"))
            .with("listener.name.internal.sasl.enabled.mechanisms", MECHANISM)
            .with("sasl.mechanism.inter.broker.protocol", MECHANISM)
            .with("authorizer.class.name", ACL_AUTHORIZER)
            .with("super.users", "User:broker;User:admin")
            .with("zookeeper.session.timeout.ms", 18_000)
            .with("kedge.admin.listen", format!("127.0.0.1:{}", site.next_port()));
        self.planted.add("keystore", STORE_PASSWORD);
        let key = fs::read_to_string(self.cluster.path("node.key")).unwrap();
        self.planted.add("private key", key.lines().nth(2).unwrap());
        let text = format!(
            "\u{feff}{}{}plugin.pem={}\nlistener.name.client.plain.sasl.jaas.config={PLAIN} \\\n  user_bob=\"<PLAIN user>\";\n",
            SETTINGS.replace("SITE", &site.directory().display().to_string()),
            config.properties(),
            key.trim().replace('\n', " \\\n"),
        );
        self.write(CONFIG, &text.replace('\n', "\r\n"));
        self.write("provided/values", "a=<file of a provider>\n");
        self.write("provided/value", "<directory of a provider>\n");
        self.write(
            "node-logs/server.log.2020-01-01-00",
            &format!("{LOGGED}INFO {key}INFO got {}\n", self.credentials.bearer_token),
        );
        self.planted.add("bearer token", self.credentials.bearer_token.rsplit('.').next().unwrap());
        self.write("node-logs/kafka-request.log", "INFO <request log>\n");
        self.write("node-logs/server.log.copy", "INFO <other file beside the logs>\n");
    }

    fn write_start_script(&mut self, program: Program) {
        let site = self.cluster.site.clone();
        let command = match program {
            Program::Kedge => {
                let kedge = KedgeProcess::binary().unwrap();
                format!("env KEDGE_LOG_FILES_DIR=node-logs {} server --log-level info,kedge=trace", kedge.display())
            }
            Program::ApacheKafka => {
                self.write("log4j.properties", LOG4J);
                let java = JavaTool::new(&site, "kafka.Kafka").of_version(ClassPath::Kafka3_9_2).command().unwrap();
                let words = [java.get_program()].into_iter().chain(java.get_args());
                let words: Vec<String> = words.map(|word| format!("'{}'", word.display())).collect();
                let options =
                    "$KAFKA_OPTS -Dkafka.logs.dir=node-logs -Dlog4j.configuration=file:log4j.properties kafka.Kafka";
                words.join(" ").replace("'kafka.Kafka'", options)
            }
        };
        let mut script = format!(
            "cd {}\n# <start script>\nexport {VARIABLES} KAFKA_OPTS='{} -Dplugin.option=<JVM option>'\n",
            site.directory().display(),
            site.variable("KAFKA_OPTS").unwrap()
        );
        for secret in PRINTED.map(|place| self.planted.at(place)).iter().map(String::as_str).chain([STORE_PASSWORD]) {
            let (base64, hex) = (STANDARD.encode(format!("user:{secret}")), hex(secret));
            script += &format!("echo 'INFO the start script has {secret} here'; echo 'INFO {base64} {hex}'\n");
        }
        script += &format!(
            "exec {command} {CONFIG} --override log.retention.hours=777 --override plugin.override=<override>"
        );
        write_script(&self.cluster.path("nodes/1.sh"), &self.planted.fill(&script));
    }

    fn plant_in_the_cluster(&mut self) {
        let (bootstrap, password) = (self.cluster.bootstrap.clone(), self.planted.at("client file"));
        let admin = Login::Password(MECHANISM, "admin", &password);
        wait_for("the broker", || {
            fs::read_to_string(self.cluster.path("node-logs/server.log"))
                .is_ok_and(|it| it.contains("[KafkaServer id=1]") && it.contains(" started ("))
        });
        let create =
            "topics --create --topic orders --partitions 1 --replication-factor 1 --config cleanup.policy=compact";
        wait_for("the topic", || {
            self.credentials.tool_with(&bootstrap, &self.credentials.client(admin), create).success()
        });
        for line in [
            "configs --alter --broker 1 --add-config log.cleaner.backoff.ms=12345,plugin.dynamic=<dynamic config>",
            "configs --alter --broker-defaults --add-config plugin.for.all=<dynamic default>",
            "configs --alter --broker 1 --add-config listener.name.other.ssl.key.password=<dynamic password>",
            "configs --alter --user new --add-config SCRAM-SHA-256=[password=<new SCRAM user>]",
        ] {
            let line = self.planted.fill(line);
            self.credentials.tool(&bootstrap, admin, &line);
            // The cluster stores some of these only as a hash, or encrypted.
            self.cluster.append("node-logs/server.log.2020-01-01-00", &format!("DEBUG {line}"));
        }
        let wrong = self.planted.at("wrong password");
        let refused = self.credentials.tool_with(
            &bootstrap,
            &self.credentials.client(Login::Password("PLAIN", "bob", &wrong)),
            "topics --list",
        );
        assert_eq!(refused.exit_code(), Some(1));
        let (_, hmac) = self.credentials.delegation_token(&bootstrap, admin);
        self.planted.add("delegation token", &hmac);
        self.cluster
            .append("node-logs/server.log.2020-01-01-00", &format!("INFO the token has {hmac} and --password {wrong}"));

        // The topic rejects the record without a key.
        let produce = format!(
            "{} produce --bootstrap-server {bootstrap} --producer.config {} --topic orders",
            KedgeProcess::binary().unwrap().display(),
            self.admin_file
        );
        let record = self.planted.fill("h:<record header>\t<record key>\t<record value>\n");
        let site = &self.cluster.site;
        site.shell(&format!("{produce} --property parse.key=true --property parse.headers=true"), &record)
            .unwrap()
            .success()
            .unwrap();
        let rejected = site.shell(&produce, &self.planted.fill("<record value>\n")).unwrap();
        assert!(rejected.stderr.contains("1 record was not acknowledged"), "{rejected:?}");
    }

    fn plant_in_the_plan(&mut self, connect: &str) {
        // The plan resolves the broker's references on this machine.
        self.cluster.site.set_variable("PROVIDED", "none");
        symlink(CONFIG, self.cluster.path("unknown-1")).unwrap();
        let voter = (3001, format!("127.0.0.1:{}", self.cluster.site.next_port()));
        let options = format!("--route kedge --to kedge --from {CONFIG} --command-config {}", self.admin_file);
        self.cluster.plan(connect, [voter].into_iter(), &options);
        let generated = fs::read_to_string(self.cluster.path("plan/controller-secret.properties")).unwrap();
        let password = generated.trim_end().split_once("\npassword=").unwrap().1;
        self.planted.add("generated password", password);
        self.write("plan/run.log", &format!("an earlier run has printed {password} and <client file>\n"));
        self.write("plan/leftovers.txt", "remove --password <list of leftovers>\n");
        self.write("plan/before-finalize-1.backup", "<backup>");
        self.write("plan/notes.txt", "<other file of the plan>");
        let options = self.cluster.site.variable("KAFKA_OPTS").unwrap();
        for (file, line) in [
            ("inventory.properties", format!("controller.kafka.opts={options} -Da=<inventory>")),
            ("controller-client.properties", "plugin.client=<client file of the plan>".to_owned()),
            ("controller-3001.properties", "plugin.controller=<settings of the plan>".to_owned()),
            ("runbook.md", "<runbook>".to_owned()),
        ] {
            self.cluster.append(&format!("plan/{file}"), &self.planted.fill(&line));
        }
    }

    /// What an archive would have that copied the plan, the logs, and the node's files.
    pub(super) fn raw_files(&self) -> Files {
        let mut files = Files::new();
        for dir in ["plan", "node-logs", "nodes", "provided"] {
            files.extend(files_in(&self.cluster.path(dir)).into_iter().map(|(name, it)| (format!("{dir}/{name}"), it)));
        }
        let jaas_file = self.cluster.site.variable("KAFKA_OPTS").unwrap().split_once('=').unwrap().1.to_owned();
        files.extend([CONFIG, &jaas_file].map(|name| (name.to_owned(), fs::read(self.cluster.path(name)).unwrap())));
        files
    }
}
