// Interoperability tests with KafkaJS.

import assert from 'node:assert/strict'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'

import kafkajs from 'kafkajs'
import SnappyCodec from 'kafkajs-snappy'

const { CompressionCodecs, CompressionTypes, ConfigResourceTypes, Kafka, logLevel } = kafkajs
CompressionCodecs[CompressionTypes.Snappy] = SnappyCodec

// A failover takes up to 9 s.
const retry = { retries: 30, initialRetryTime: 100, maxRetryTime: 1000 }
const kafka = new Kafka({ brokers: process.argv[2].split(','), retry, logLevel: logLevel.WARN })
const admin = kafka.admin()
const replies = createInterface({ input: process.stdin })[Symbol.asyncIterator]()
// A timestamp in 2023, in ms. Such messages are only retained with `retention.ms=-1`.
const OLD = 1_700_000_000_000

/** Asks the parent process to kill or start a broker, or to wait until every broker knows a topic. */
async function askParent(verb, subject) {
  console.log(`! ${verb} ${subject}`)
  assert.equal((await replies.next()).value, 'done')
}

async function until(condition) {
  const end = Date.now() + 30_000
  while (!(await condition())) {
    assert(Date.now() < end, 'condition not met after 30 s')
    await sleep(10)
  }
}

async function create(name, numPartitions = 1, config = {}) {
  const topic = `kafkajs-${name}`
  const configEntries = Object.entries(config).map(([name, value]) => ({ name, value }))
  const topics = [{ topic, numPartitions, replicationFactor: 3, configEntries }]
  assert(await admin.createTopics({ topics, waitForLeaders: false }), `${topic} exists already`)
  await askParent('await', topic)
  return topic
}

async function send(topic, values, { acks = -1, compression, ...settings } = {}) {
  const producer = kafka.producer(settings)
  await producer.connect()
  const messages = values.map((value) => (typeof value === 'string' ? { value } : value))
  await producer.send({ topic, acks, compression, messages })
  await producer.disconnect()
}

/** Starts a group member that collects the messages it reads. */
async function join(topic, group, settings = {}) {
  const consumer = kafka.consumer({ groupId: `kafkajs-${group}`, heartbeatInterval: 500, ...settings })
  const member = { consumer, messages: [], partitions: 0 }
  consumer.on(consumer.events.GROUP_JOIN, ({ payload }) => {
    member.partitions = payload.memberAssignment[topic]?.length ?? 0
  })
  await consumer.connect()
  await consumer.subscribe({ topic, fromBeginning: true })
  await consumer.run({ eachMessage: async ({ message }) => void member.messages.push(message) })
  return member
}

async function read(topic, group, count, settings) {
  const member = await join(topic, group, settings)
  await until(() => member.messages.length >= count)
  await member.consumer.disconnect()
  return member.messages
}

const values = (messages) => messages.map((message) => message.value.toString())

const tests = {
  async 'messages arrive with each acks and compression'() {
    const topic = await create('forms', 1, { 'retention.ms': '-1' })
    const sent = []
    for (const acks of [0, 1, -1]) {
      for (const compression of [CompressionTypes.None, CompressionTypes.GZIP, CompressionTypes.Snappy]) {
        const batch = Array.from({ length: 20 }, (_, number) => ({
          key: `key-${number}`,
          value: `${acks} ${compression} ${number} `.repeat(20),
          headers: { codec: `${compression}`, empty: '' },
          timestamp: `${OLD + sent.length + number}`,
        }))
        await send(topic, batch, { acks, compression })
        sent.push(...batch)
      }
    }
    const messages = await read(topic, 'forms', sent.length)
    const found = messages.map(({ key, value, headers, timestamp }) => ({
      key: key.toString(),
      value: value.toString(),
      headers: { codec: headers.codec.toString(), empty: headers.empty.toString() },
      timestamp,
    }))
    // Messages with acks=0 are not awaited, so later ones may overtake them.
    found.sort((a, b) => a.timestamp - b.timestamp)
    assert.deepEqual(found, sent)
  },

  async 'an oversized message is rejected'() {
    const topic = await create('small', 1, { 'max.message.bytes': '1000' })
    await assert.rejects(send(topic, ['x'.repeat(2000)]), { type: 'MESSAGE_TOO_LARGE' })
  },

  async 'a group shares partitions and resumes from its commit'() {
    const topic = await create('group', 4)
    const first = await join(topic, 'group')
    await until(() => first.partitions === 4)
    const second = await join(topic, 'group')
    await until(() => first.partitions === 2 && second.partitions === 2)
    const [described] = (await admin.describeGroups(['kafkajs-group'])).groups
    assert.deepEqual([described.state, described.members.length], ['Stable', 2])
    await second.consumer.disconnect()
    await until(() => first.partitions === 4)
    await send(topic, Array.from({ length: 100 }, (_, number) => `${number}`))
    await until(() => first.messages.length === 100)
    await first.consumer.disconnect()
    await send(topic, ['later'])
    assert.deepEqual(values(await read(topic, 'group', 1)), ['later'])
  },

  async 'transactions are atomic'() {
    const [source, target] = [await create('source'), await create('target')]
    await send(source, ['1', '2', '3'])
    const consumerGroupId = 'kafkajs-transactions'
    const producer = kafka.producer({ transactionalId: 'kafkajs', maxInFlightRequests: 1, idempotent: true })
    await producer.connect()
    const topics = [{ topic: source, partitions: [{ partition: 0, offset: '3' }] }]
    for (const [end, value, offset] of [['abort', 'aborted', '-1'], ['commit', 'committed', '3']]) {
      const transaction = await producer.transaction()
      await transaction.send({ topic: target, messages: [{ value }] })
      await transaction.sendOffsets({ consumerGroupId, topics })
      await transaction[end]()
      // The coordinator responds before the offsets become visible.
      await until(async () => {
        const [committed] = await admin.fetchOffsets({ groupId: consumerGroupId, topics: [source] })
        return committed.partitions[0].offset === offset
      })
    }
    await producer.disconnect()
    assert.deepEqual(values(await read(target, 'committed', 1)), ['committed'])
    const uncommitted = await read(target, 'uncommitted', 2, { readUncommitted: true })
    assert.deepEqual(values(uncommitted), ['aborted', 'committed'])
  },

  async 'topics are created, described, changed and deleted'() {
    const topic = await create('admin', 2, { 'retention.ms': '1234567' })
    await assert.rejects(create('admin'), /exists already/)
    const wrong = create('wrong', 1, { 'retention.ms': 'soon' })
    await assert.rejects(wrong, ({ errors }) => errors[0].type === 'INVALID_CONFIG')
    const resource = { type: ConfigResourceTypes.TOPIC, name: topic }
    const retention = async () => {
      const request = { ...resource, configNames: ['retention.ms'] }
      const { resources } = await admin.describeConfigs({ resources: [request], includeSynonyms: false })
      return resources[0].configEntries[0].configValue
    }
    assert.equal(await retention(), '1234567')
    const configEntries = [{ name: 'retention.ms', value: '7654321' }]
    await admin.alterConfigs({ validateOnly: false, resources: [{ ...resource, configEntries }] })
    await until(async () => (await retention()) === '7654321')
    await admin.createPartitions({ topicPartitions: [{ topic, count: 5 }] })
    const partitions = async () => (await admin.fetchTopicMetadata({ topics: [topic] })).topics[0].partitions
    await until(async () => (await partitions()).length === 5)
    await admin.deleteTopics({ topics: [topic] })
    await until(async () => !(await admin.listTopics()).includes(topic))
  },

  async 'records are deleted, and offsets found by time'() {
    const topic = await create('offsets', 1, { 'retention.ms': '-1' })
    for (let number = 0; number < 10; number++) {
      await send(topic, [{ value: 'x', timestamp: `${OLD + 1000 * number}` }])
    }
    assert.equal((await admin.fetchTopicOffsetsByTimestamp(topic, OLD + 3500))[0].offset, '4')
    await admin.deleteTopicRecords({ topic, partitions: [{ partition: 0, offset: '6' }] })
    const [{ low, high }] = await admin.fetchTopicOffsets(topic)
    assert.deepEqual([low, high], ['6', '10'])
  },

  async 'offsets of a group are changed, and deleted with it'() {
    const [topic, groupId] = [await create('commits'), 'kafkajs-commits']
    await admin.setOffsets({ groupId, topic, partitions: [{ partition: 0, offset: '7' }] })
    const [committed] = await admin.fetchOffsets({ groupId, topics: [topic] })
    assert.equal(committed.partitions[0].offset, '7')
    const exists = async () => (await admin.listGroups()).groups.some((group) => group.groupId === groupId)
    assert(await exists())
    await admin.deleteGroups([groupId])
    assert(!(await exists()))
  },

  async 'nothing acknowledged is lost or duplicated when the leader is killed'() {
    const topic = await create('killed', 1, { 'min.insync.replicas': '2' })
    const { leader } = (await admin.fetchTopicMetadata({ topics: [topic] })).topics[0].partitions[0]
    const producer = kafka.producer({ idempotent: true, maxInFlightRequests: 1 })
    await producer.connect()
    const sent = []
    for (let number = 0; number < 200; number++) {
      const messages = Array.from({ length: 10 }, (_, at) => ({ value: `${number} ${at}` }))
      const acknowledged = producer.send({ topic, messages })
      if (number === 100) await askParent('kill', leader)
      await acknowledged
      sent.push(...messages.map((message) => message.value))
    }
    await producer.disconnect()
    assert.deepEqual(values(await read(topic, 'killed', sent.length)), sent)
    await askParent('start', leader)
  },
}

await admin.connect()
let failed = false
for (const [name, test] of Object.entries(tests)) {
  const start = Date.now()
  try {
    await test()
    console.log(`ok ${name} (${((Date.now() - start) / 1000).toFixed(1)} s)`)
  } catch (error) {
    failed = true
    console.error(error)
    console.log(`FAILED ${name}: ${`${error}`.slice(0, 300).replaceAll('\n', ' ')}`)
  }
}
process.exit(failed ? 1 : 0)
