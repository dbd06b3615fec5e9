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
cat >bin/kafka-run-class.sh <<END
#!/bin/sh
$ignore_old_options
CLASSPATH="\${CLASSPATH:+\$CLASSPATH:}$2/bin/../libs/*"
exec java -Xmx256m -XX:TieredStopAtLevel=1 -XX:+UseSerialGC \$KAFKA_GC_LOG_OPTS \$KAFKA_LOG4J_OPTS -cp "\$CLASSPATH" \$KAFKA_OPTS "\$@"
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
