#!/usr/bin/env bash
# install_kafka.sh HOST DIRECTORY VERSION: installs Apache Kafka from its cached class path, with stand-ins for its scripts.
set -euo pipefail
home="${KEDGE_HOSTS_DIR:?}/$1$2"
mkdir -p "$home"/{bin,config,libs}
cd "$home"
tr : '\n' <"$KEDGE_CACHE/cp/kafka-$3.txt" | sed 's|.*/m2/|/opt/maven/|' | xargs ln -sf -t libs

cat >config/log4j.properties <<'END'
log4j.rootLogger=INFO, out
log4j.appender.out=org.apache.log4j.ConsoleAppender
log4j.appender.out.layout=org.apache.log4j.PatternLayout
log4j.appender.out.layout.ConversionPattern=[%d] %p %m (%c)%n
END
# This stands for Java 8, which accepts options for the GC log that Java 17 refuses.
ignore_old_options=
[[ $3 = 4.* ]] || ignore_old_options='set -- -XX:+IgnoreUnrecognizedVMOptions "$@"'
# As in the real script, the JVM does not start if it cannot write its GC log. The old versions have no writable default.
gc_log=
if [[ $3 = 4.* ]]; then
    # shellcheck disable=SC2016
    gc_log='[ "$1" != kafka.Kafka ] || { mkdir -p "$LOG_DIR"; set -- "-Xlog:gc:file=$LOG_DIR/kafkaServer-gc.log" "$@"; }'
    cat >config/log4j2.yaml <<'END'
Configuration:
  Appenders:
    Console: [{name: STDOUT}, {name: AuthorizerAppender}]
  Loggers:
    Root: {level: INFO, AppenderRef: {ref: STDOUT}}
    Logger:
      - {name: kafka, level: INFO}
      - {name: kafka.authorizer.logger, level: INFO, additivity: false, AppenderRef: {ref: AuthorizerAppender}}
END
fi
cat >bin/kafka-run-class.sh <<END
#!/bin/sh
LOG_DIR=\${LOG_DIR:-$2/bin/../logs}
$ignore_old_options
$gc_log
CLASSPATH="\${CLASSPATH:+\$CLASSPATH:}$2/bin/../libs/*"
exec java \${KAFKA_HEAP_OPTS:--Xmx256m} -XX:TieredStopAtLevel=1 -XX:+UseSerialGC \$KAFKA_GC_LOG_OPTS -Dkafka.logs.dir="\$LOG_DIR" \\
    \$KAFKA_LOG4J_OPTS -cp "\$CLASSPATH" \$KAFKA_OPTS "\$@"
END
cat >bin/kafka-server-start.sh <<'END'
#!/bin/sh
export KAFKA_LOG4J_OPTS="${KAFKA_LOG4J_OPTS:--Dlog4j.configuration=file:${0%/*}/../config/log4j.properties}"
[ "$1" = -daemon ] || exec "${0%/*}/kafka-run-class.sh" kafka.Kafka "$@"
shift
nohup "${0%/*}/kafka-run-class.sh" kafka.Kafka "$@" </dev/null &
END
cat >bin/kafka-server-stop.sh <<'END'
#!/bin/sh
pids=$(pgrep -f 'java .* kafka\.Kafka ') || { echo "No kafka server to stop"; exit 1; }
kill $pids
END
cat >bin/kafka-storage.sh <<'END'
#!/bin/sh
exec "${0%/*}/kafka-run-class.sh" kafka.tools.StorageTool "$@"
END
chmod +x bin/*
