// Loses orders: the handler does not await its invoices, so KafkaJS commits the batch before they are written.
//
//   highwater test --from orders --to invoices -- node no-await.js

const { Kafka, Partitioners, logLevel } = require("kafkajs");

// This must exceed the rebalance timeout, 60 s by default, and the longest time that the handler may take.
const MAX_SILENCE_MS = 65_000;

const brokers = (process.env.KAFKA_BOOTSTRAP_SERVERS ?? "localhost:9092").split(",");
const kafka = new Kafka({ brokers, logLevel: logLevel.NOTHING });
const consumer = kafka.consumer({ groupId: "billing" });
const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });

/**
 * @param {import("kafkajs").KafkaMessage} message
 * @returns {import("kafkajs").Message}
 */
function invoice({ key, value }) {
  /** @type {{ id: string, amount: number }} */
  const order = JSON.parse(String(value));
  return { key, value: JSON.stringify({ order: order.id, cents: order.amount * 120 }) };
}

/** @param {Error} error */
function exit(error) {
  console.error(error.message);
  process.exit(1);
}

function exitIfConsumerStops() {
  // After an error that is not retriable, KafkaJS stops the consumer and leaves the process running.
  consumer.on(consumer.events.CRASH, ({ payload }) => exit(payload.error));

  // After a failed commit, it can also hang without any error: see docs/kafka-bugs.md.
  const watchdog = setTimeout(() => exit(new Error("the consumer gets no responses")), MAX_SILENCE_MS);
  consumer.on(consumer.events.REQUEST, () => watchdog.refresh());
}

async function main() {
  exitIfConsumerStops();
  await producer.connect();
  await consumer.connect();
  await consumer.subscribe({ topic: "orders", fromBeginning: true });
  await consumer.run({
    eachBatch: async ({ batch }) => {
      producer.send({ topic: "invoices", messages: batch.messages.map(invoice) }).catch(exit);
    },
  });
}

main().catch(exit);
