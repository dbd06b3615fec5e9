# Rules for the comparison with the real jmx_exporter. Together, they use each feature that changes a name, a label or a value.
lowercaseOutputName: true
lowercaseOutputLabelNames: true
includeObjectNames: ["kafka.*:*"]
excludeObjectNames: ["kafka.log:type=Log,name=LogStart?ffset,*"]
excludeObjectNameAttributes:
  "kafka.server:name=LeaderCount,type=ReplicaManager": [Value]
rules:
  - pattern: '^kafka.network<type=RequestMetrics, name=(\w+)TimeMs, (request)=(\w+)><>(\d+)thPercentile'
    name: Request-$1--seconds
    type: GAUGE
    valueFactor: 0.001
    cache: true
    labels: {"Kind of $2": $3, quantile: 0.$4, empty: ""}
  - pattern: 'name=(\w+)PerSec, topic=(?!__)(?<topic>[^,]+)\><>Count'
    name: topic_$1
    type: COUNTER
    help: All $1
    labels: {topic: "${topic}"}
  - pattern: 'name=LogEndOffset, topic=(.+), partition=(.+)><>Value: (\d+)'
    name: tenfold_end_offset_total
    type: GAUGE
    value: $30
    labels: {partition: $1-$2}
  - pattern: 'name=(BytesInPerSec|LogFlushRateAndTimeMs|RequestHandlerAvgIdlePercent)><>(\w+Unit|EventType): (.+)'
    name: text_info
    value: 1
    labels: {name: $1, $2: $3}
  - pattern: 'name=Isr(Shrinks|Expands)PerSec><>FiveMinuteRate'
    name: same_labels
  - pattern: 'type=BrokerTopicMetrics.*_minute_rate'
    attrNameSnakeCase: true
  - cache: true
