// @ts-check
// kafkajs, with the one codec plug-in that needs no compiler. The orders: README.md.
const readline = require('node:readline')
const { setTimeout: sleep } = require('node:timers/promises')
const { Kafka, CompressionCodecs, CompressionTypes, ConfigResourceTypes, logLevel } = require('kafkajs')

CompressionCodecs[CompressionTypes.Snappy] = require('kafkajs-snappy')
const kafka = new Kafka({ brokers: process.argv[2].split(','), logLevel: logLevel.NOTHING, retry: { retries: 30, maxRetryTime: 1000 } })
const CODECS = new Map([['gzip', CompressionTypes.GZIP], ['snappy', CompressionTypes.Snappy]])
const TOPIC = ConfigResourceTypes.TOPIC
/** @type {Set<string>} */
const stopped = new Set()

/** @type {Record<string, (id: string, ...args: string[]) => Promise<void>>} */
const verbs = {
  async produce(id, topic, acks, codec, count, pauseMs) {
    const producer = kafka.producer()
    await producer.connect()
    for (let number = 0; number < Number(count) && !stopped.has(id); number++) {
      const messages = [{ partition: number % 2, value: `${id}:${number} ${'x'.repeat(200)}` }]
      const [place] = await producer.send({ topic, messages, acks: acks === 'all' ? -1 : Number(acks), compression: CODECS.get(codec) })
      console.log(`${id} acked ${number} ${place?.baseOffset ?? -1}`)
      await sleep(Number(pauseMs))
    }
    await producer.disconnect()
  },

  async consume(id, topic, groupId) {
    const consumer = kafka.consumer({ groupId, heartbeatInterval: 300, maxWaitTimeInMs: 300 })
    await consumer.subscribe({ topic, fromBeginning: true })
    await consumer.run({
      eachMessage: async ({ partition, message }) => console.log(`${id} read ${String(message.value).split(' ')[0]} ${partition} ${message.offset}`),
    })
    while (!stopped.has(id)) await sleep(100)
    await consumer.disconnect()
  },
}

/** @type {Record<string, (admin: import('kafkajs').Admin, name: string, topic: string) => Promise<unknown>>} */
const calls = {
  create: async (admin, topic) => void (await admin.createTopics({ waitForLeaders: false, topics: [{ topic, numPartitions: 2, replicationFactor: 1 }] })),
  delete: (admin, topic) => admin.deleteTopics({ topics: [topic] }),
  widen: (admin, topic) => admin.createPartitions({ topicPartitions: [{ topic, count: 3 }] }).then(() => ''),
  describe: async (admin, topic) => (await admin.fetchTopicMetadata({ topics: [topic] })).topics[0].partitions.length,
  alter: async (admin, name) =>
    void (await admin.alterConfigs({ validateOnly: false, resources: [{ type: TOPIC, name, configEntries: [{ name: 'retention.ms', value: '3600000' }] }] })),
  config: async (admin, name) =>
    (await admin.describeConfigs({ includeSynonyms: false, resources: [{ type: TOPIC, name, configNames: ['retention.ms'] }] })).resources[0].configEntries[0].configValue,
  groups: async (admin, group) => (await admin.listGroups()).groups.filter((it) => it.groupId === group).length,
  members: async (admin, group) => (await admin.describeGroups([group])).groups[0].members.length,
  offsets: async (admin, groupId, topic) => (await admin.fetchOffsets({ groupId, topics: [topic] }))[0].partitions.reduce((sum, it) => sum + Number(it.offset), 0),
}

/** @type {(id: string, verb: string, args: string[]) => Promise<unknown>} */
async function carryOut(id, verb, args) {
  if (verb in verbs) return verbs[verb](id, ...args)
  const admin = kafka.admin()
  await admin.connect()
  return calls[verb](admin, args[0], args[1]).finally(() => admin.disconnect())
}

readline
  .createInterface({ input: process.stdin })
  .on('close', () => process.exit())
  .on('line', (line) => {
    const [id, verb, ...args] = line.split(' ')
    if (verb === 'stop') stopped.add(id)
    else carryOut(id, verb, args).then((answer) => console.log(`${id} done ${answer ?? ''}`), (error) => console.log(`${id} failed ${error}`))
  })
