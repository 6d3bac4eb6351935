// Runs the cases of ../security with KafkaJS.

import { readFileSync } from "node:fs";

import kafkajs from "kafkajs";

/** @typedef {(kafka: kafkajs.Kafka, topic: string, groupId: string) => Promise<unknown>} Action */

/** @type {Record<string, Action>} */
const actions = {
  async produce(kafka, topic) {
    const producer = kafka.producer();
    try {
      await producer.connect();
      await producer.send({ topic, messages: [{ value: "book" }] });
    } finally {
      await producer.disconnect();
    }
  },
  async consume(kafka, topic, groupId) {
    // The first group waits for the topic of the offsets.
    const consumer = kafka.consumer({ groupId, maxWaitTimeInMs: 100, retry: { retries: 10 } });
    try {
      await consumer.connect();
      await consumer.subscribe({ topic, fromBeginning: true });
      await new Promise((resolve, reject) => {
        consumer.on(consumer.events.CRASH, ({ payload }) => payload.restart || reject(payload.error));
        consumer.run({ eachMessage: async (message) => resolve(message) }).catch(reject);
      });
    } finally {
      await consumer.disconnect();
    }
  },
  async create(kafka, topic) {
    const admin = kafka.admin();
    try {
      await admin.connect();
      await admin.createTopics({ topics: [{ topic }] });
    } finally {
      await admin.disconnect();
    }
  },
};

for (const line of readFileSync(0, "utf8").trimEnd().split("\n")) {
  const [action, address, mechanism, username, password, authority, key, topic, group] = line.split("\t");
  const own = key ? { key: readFileSync(key), cert: readFileSync(key) } : {};
  const kafka = new kafkajs.Kafka({
    brokers: [address],
    sasl: mechanism ? /** @type {kafkajs.SASLOptions} */ ({ mechanism, username, password }) : undefined,
    ssl: authority ? { ca: readFileSync(authority), ...own } : false,
    connectionTimeout: 30_000,
    retry: { retries: 1 },
    logLevel: kafkajs.logLevel.NOTHING,
  });
  const result = await actions[action](kafka, topic, group).then(
    () => "ok",
    (error) => `error ${[error, ...(error.errors ?? [])].join(": ")}`,
  );
  console.log(result.replaceAll("\n", " "));
}
