// Copies orders to invoices with KafkaJS: `plain` at least once, `txn` exactly once.
//
// KafkaJS sends no generation with a transaction's offsets (KIP-447), so the group cannot fence a partition's former
// owner. Each partition therefore has its own transactional id, as the library's documentation advises.

const { Kafka, Partitioners, logLevel } = require("kafkajs");

const [GROUP, FROM, TO] = ["copier", "orders", "invoices"];
const TRANSACTIONAL = process.argv[2] === "txn";
const IDEMPOTENT = { idempotent: true, maxInFlightRequests: 1, createPartitioner: Partitioners.DefaultPartitioner };

const kafka = new Kafka({ brokers: String(process.env.KAFKA_BOOTSTRAP_SERVERS).split(","), logLevel: logLevel.ERROR });
const consumer = kafka.consumer({ groupId: GROUP, sessionTimeout: 10_000 });

/**
 * @typedef {import("kafkajs").Batch} Batch
 * @typedef {{ copy: (batch: Batch) => Promise<unknown>, close: () => Promise<unknown> }} Copier
 * @typedef {{ producer: import("kafkajs").Producer, committed: number }} Writer The producer for one partition of the
 *   input, and the group's offset, which nobody else can change without fencing that producer.
 */

/** @param {import("kafkajs").KafkaMessage[]} orders */
function invoices(orders) {
  return { topic: TO, messages: orders.map(({ key, value }) => ({ key, value })) };
}

/** @returns {Promise<Copier>} */
async function plain() {
  const producer = kafka.producer(IDEMPOTENT);
  await producer.connect();
  // KafkaJS commits a batch only after its handler has finished.
  return { copy: (batch) => producer.send(invoices(batch.messages)), close: () => producer.disconnect() };
}

/** @returns {Promise<Copier>} */
async function transactional() {
  const admin = kafka.admin();
  await admin.connect();
  /** @type {Map<number, Writer>} */
  const writers = new Map();
  let hasRebalanced = false;
  consumer.on(consumer.events.GROUP_JOIN, () => {
    hasRebalanced = true;
  });

  async function closeWriters() {
    await Promise.all([...writers.values()].map(({ producer }) => producer.disconnect()));
    writers.clear();
  }

  /** @param {Batch} batch */
  async function copy({ partition, messages }) {
    if (hasRebalanced) {
      hasRebalanced = false;
      await closeWriters();
    }
    const writer = writers.get(partition) ?? (await takeOver(admin, partition));
    writers.set(partition, writer);
    await write(writer, partition, messages);
  }

  return { copy, close: () => Promise.all([closeWriters(), admin.disconnect()]) };
}

/**
 * @param {import("kafkajs").Admin} admin
 * @param {number} partition
 * @returns {Promise<Writer>}
 */
async function takeOver(admin, partition) {
  const producer = kafka.producer({ ...IDEMPOTENT, transactionalId: `${GROUP}-${partition}` });
  await producer.connect();
  // The first transaction gets the epoch, which ends the former owner's transaction. Only then is the offset final.
  await (await producer.transaction()).abort();
  const [{ partitions }] = await admin.fetchOffsets({ groupId: GROUP, topics: [FROM] });
  return { producer, committed: Number(partitions.find((each) => each.partition === partition)?.offset ?? -1) };
}

/**
 * @param {Writer} writer
 * @param {number} partition
 * @param {import("kafkajs").KafkaMessage[]} messages
 */
async function write(writer, partition, messages) {
  // The consumer may have read its offset while a commit was under way.
  const orders = messages.filter(({ offset }) => Number(offset) >= writer.committed);
  if (orders.length === 0) return;
  const end = Number(orders[orders.length - 1].offset) + 1;
  const transaction = await writer.producer.transaction();
  await transaction.send(invoices(orders));
  const topics = [{ topic: FROM, partitions: [{ partition, offset: String(end) }] }];
  await transaction.sendOffsets({ consumerGroupId: GROUP, topics });
  await transaction.commit();
  writer.committed = end;
}

/** @param {unknown} error */
function exit(error) {
  // A report quotes the last lines, so the message is repeated after the stack.
  console.error(error, `\n${error}`);
  process.exit(1);
}

async function main() {
  // After an error that is not retriable, KafkaJS stops the consumer and leaves the process running.
  consumer.on(consumer.events.CRASH, ({ payload }) => payload.restart || exit(payload.error));
  const stopped = new Promise((resolve) => process.once("SIGTERM", resolve));
  const copier = await (TRANSACTIONAL ? transactional() : plain());
  await consumer.connect();
  await consumer.subscribe({ topic: FROM, fromBeginning: true });
  await consumer.run({
    autoCommit: !TRANSACTIONAL,
    eachBatch: async ({ batch }) => {
      await copier.copy(batch).catch(exit);
    },
  });
  await stopped;
  await consumer.disconnect();
  await copier.close();
  process.exit(0);
}

main().catch(exit);
