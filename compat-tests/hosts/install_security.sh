#!/usr/bin/env bash
# install_security.sh: adds SASL_SSL with SCRAM, ACLs and a ZooKeeper login to the files of install_units.sh.
# Every password ends with -s3cret, so that one search finds them all.
set -euo pipefail
cd "${KEDGE_HOSTS_DIR:?}"
scram=org.apache.kafka.common.security.scram.ScramLoginModule
digest=org.apache.zookeeper.server.auth.DigestLoginModule
keytool() { command keytool -J-XX:TieredStopAtLevel=1 -noprompt "$@"; }

mkdir tls
openssl req -x509 -newkey rsa:2048 -nodes -days 3650 -subj "/CN=Kafka CA" -keyout tls/ca.key -out tls/ca.crt
keytool -importcert -file tls/ca.crt -keystore tls/truststore.jks -storetype JKS -storepass trust-s3cret
for host in kafka1 kafka2 kafka3; do
    etc=$host/etc/kafka
    openssl req -newkey rsa:2048 -nodes -subj "/CN=$host" -keyout tls/$host.key |
        openssl x509 -req -CA tls/ca.crt -CAkey tls/ca.key -CAcreateserial -days 365 -out tls/$host.crt \
            -extfile <(echo "subjectAltName=DNS:$host")
    openssl pkcs12 -export -in tls/$host.crt -inkey tls/$host.key -certfile tls/ca.crt -passout pass:store-s3cret -out tls/$host.p12
    keytool -importkeystore -srckeystore tls/$host.p12 -srcstorepass store-s3cret -destkeystore $etc/keystore.jks \
        -deststoretype JKS -deststorepass store-s3cret
    cp $etc/keystore.jks $etc/renewed.jks
    cp tls/truststore.jks $etc/
    echo KAFKA_OPTS=-Djava.security.auth.login.config=/etc/kafka/jaas.conf >$etc/environment
    cat >$etc/jaas.conf <<END
internal.KafkaServer { $scram required username="broker" password="broker-s3cret"; };
KafkaServer { $scram required; };
Client { $digest required username="kafka" password="zk-s3cret"; };
END
    sed -i s/PLAINTEXT/SASL_SSL/g $etc/server.properties
    cat >>$etc/server.properties <<'END'
sasl.enabled.mechanisms=SCRAM-SHA-512
sasl.mechanism.inter.broker.protocol=SCRAM-SHA-512
ssl.keystore.location=/etc/kafka/keystore.jks
ssl.keystore.password=store-s3cret
ssl.key.password=store-s3cret
ssl.truststore.location=/etc/kafka/truststore.jks
ssl.truststore.password=trust-s3cret
password.encoder.secret=encoder-s3cret
authorizer.class.name=kafka.security.authorizer.AclAuthorizer
super.users=User:broker;User:admin
zookeeper.set.acl=true
END
done

echo "Server { $digest required user_kafka=\"zk-s3cret\"; };" >>kafka1/etc/kafka/jaas.conf
echo authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider >>kafka1/etc/kafka/zoo.cfg
install -m 600 -o 1000 /dev/stdin kafka1/home/ops/admin.properties <<END
security.protocol=SASL_SSL
sasl.mechanism=SCRAM-SHA-512
sasl.jaas.config=$scram required username="admin" password="admin-s3cret";
ssl.truststore.location=/etc/kafka/truststore.jks
ssl.truststore.password=trust-s3cret
END
