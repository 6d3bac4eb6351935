import assert from "node:assert";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";

/**
 * Starts a cluster for one test. It ends when its standard input closes, so also if Node is killed.
 * @param {import("node:test").TestContext} t
 */
export async function up(t) {
  const args = ["up", "--port", "0", "--json", "--fast", "--exit-on-stdin-close"];
  const child = spawn("highwater", args, { stdio: ["pipe", "pipe", "inherit"] });
  await once(child, "spawn");
  const exited = once(child, "exit");
  t.after(async () => {
    child.stdin.end();
    await exited;
  });
  const line = await createInterface(child.stdout)[Symbol.asyncIterator]().next();
  assert(!line.done, "highwater did not start");
  const { bootstrap, control, token } = JSON.parse(line.value);

  /** Posts to "topics", "steps" or "check". Fails the test with Highwater's explanation. */
  async function post(/** @type {string} */ path, body = {}) {
    const request = { method: "POST", headers: { Authorization: `Bearer ${token}` }, body: JSON.stringify(body) };
    const reply = JSON.parse(await (await fetch(`${control}/v1/${path}`, request)).text());
    assert(reply.ok, reply.text ?? reply.error?.message);
    return reply;
  }
  return { brokers: bootstrap.split(","), post };
}
