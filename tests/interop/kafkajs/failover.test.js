import assert from "node:assert";
import test from "node:test";
import kafkajs from "kafkajs";
import { up } from "./highwater.js";

test("survives a failover", async (t) => {
  const cluster = await up(t);
  await cluster.post("topics", { name: "orders", partitions: 1, replication_factor: 3 });
  const kafka = new kafkajs.Kafka({ brokers: cluster.brokers, logLevel: kafkajs.logLevel.NOTHING });
  const producer = kafka.producer({ retry: { retries: 10 } });
  await producer.connect();
  try {
    await producer.send({ topic: "orders", messages: [{ value: "before" }] });
    await cluster.post("steps", { kill: { leader_of: "orders-0" } });
    const [sent] = await producer.send({ topic: "orders", messages: [{ value: "after" }] });
    assert.equal(sent.baseOffset, "1");
  } finally {
    await producer.disconnect();
  }
  await cluster.post("check");
});

test("a refused step fails the test", async (t) => {
  const cluster = await up(t);
  await assert.rejects(cluster.post("steps", { kill: { leader_of: "absent-0" } }), /absent/);
});
