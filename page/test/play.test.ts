import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { gunzipSync } from "node:zlib";
import { decodeBase85 } from "../src/film/embedded.ts";
import { readFilmText } from "../src/film/read.ts";
import { readSavedRun, writeSavedRun } from "../src/lesson/homework.ts";
import { SessionConnection, SessionError } from "../src/play/connection.ts";
import type { Run } from "../src/run/run.ts";
import { STOPPED } from "../src/runner/runner.ts";
import { scenarioUntil } from "../src/scenario/branch.ts";
import { branchRequest, describeChanges, labelOf, requestOf, withChanges } from "../src/scenario/changes.ts";
import { firstDifference } from "../src/scenario/difference.ts";
import { type Scenario, scenarioOf } from "../src/scenario/scenario.ts";
import { switchChanges, switchesOf } from "../src/scenario/switches.ts";

const loadRun = (lab: string) => readFilmText(gunzipSync(readFileSync(`test/films/${lab}.film.json.gz`)).toString());
const [killed, torn] = ["kill-broker-1", "transaction-torn"].map(loadRun);

const ACKS = "/clients/shop/producer/config/acks";
/** Returns a run as the simulator describes one with these changes. */
const changed = (run: Run, changes: string[]): Run => ({
  ...run,
  lab: { ...run.lab, settings: [...run.lab.settings, ...changes, "/what_if=true"] },
  film: { ...run.film, what_if: { changes, headline: "", original_digest: run.digest, rows: [] } },
  reproduce: `${run.reproduce}${changes.map((change) => ` --what-if ${change}`).join("")}`,
});
const values = (scenario: Scenario) => switchesOf(scenario).map(({ value }) => value);
const verbs = ({ steps }: Scenario) => steps.map((step) => Object.entries(step)[0].join(" "));

test("a switch is a change for the simulator, which replaces an earlier one of the same setting", () => {
  const changes = switchChanges(scenarioOf(killed.lab), "acks", "1");
  assert.deepEqual(changes, [`${ACKS}=1`]);

  const once = changed(killed, changes);
  assert.deepEqual(values(scenarioOf(once.lab)), ["1", "2", "false", "false", "read_uncommitted"]);
  assert.deepEqual(describeChanges(once), ["acks=1"]);
  assert.equal(labelOf(once, killed), "acks=1, enable.idempotence=false");
  assert.deepEqual(withChanges(once, [`${ACKS}=0`]), { ...requestOf(killed), what_if: [`${ACKS}=0`] });
});

test("a switch sets clients that differed alike", () => {
  const scenario = scenarioOf(torn.lab);
  assert.equal(values(scenario).at(-1), null);
  const alike = changed(torn, switchChanges(scenario, "isolation.level", "read_committed"));
  assert.equal(values(scenarioOf(alike.lab)).at(-1), "read_committed");
});

test("a switch includes the settings that must change with it", () => {
  const changes = (config: object, key: string, value: string) =>
    switchChanges({ clients: { shop: { producer: { config } } }, steps: [] } as Scenario, key, value).map((change) =>
      change.split("/").at(-1),
    );
  assert.deepEqual(changes({ "enable.idempotence": true }, "acks", "0"), ["acks=0", "enable.idempotence=false"]);
  assert.deepEqual(changes({ acks: 1, retries: 0 }, "enable.idempotence", "true"), [
    "enable.idempotence=true",
    "acks=all",
    "retries=2147483647",
  ]);
});

test("a branch with chaos is a what-if, and keeps the earlier changes", () => {
  const once = changed(killed, [`${ACKS}=1`]);
  const branch = { steps: [{ chaos: { for: "1s" } }], finally: {}, what_if: true };
  assert.deepEqual(branchRequest(once, branch).what_if, [
    `${ACKS}=1`,
    '/steps=[{"chaos":{"for":"1s"}}]',
    "/finally={}",
    "/what_if=true",
  ]);
  assert.equal(branchRequest(once, { ...branch, steps: [] }).what_if, undefined);
});

test("a saved what-if is the original scenario with its options", () => {
  const { file, text } = writeSavedRun(changed(killed, [`${ACKS}=1`]));
  assert.ok(text.startsWith(`// highwater run ${file} --seed 7 --what-if ${ACKS}=1\n`));
  assert.ok(text.endsWith(killed.lab.text));
  assert.deepEqual(readSavedRun(file, text).options, { variant: undefined, set: [], what_if: [`${ACKS}=1`] });
});

test("topics inherit the value of their own cluster", () => {
  const cluster = (config: object) => ({ config: { "min.insync.replicas": 4 }, topics: [{ name: "t", config }] });
  const of = (config: object) => values({ clusters: { a: cluster({}), b: cluster(config) }, steps: [] } as Scenario);
  assert.deepEqual(of({}), ["4", "false"]);
  assert.deepEqual(of({ "min.insync.replicas": 1 }), [null, "false"]);
});

test("a session begins with the steps up to the playhead, and with all of a command that runs there", () => {
  assert.deepEqual(verbs(scenarioUntil(killed, 5e6)), ["wait 5000001us"]);
  assert.match(verbs(scenarioUntil(killed, 10_001_000)).join(), /command kafka-topics[^,]*$/);
  assert.deepEqual(verbs(scenarioUntil(killed, 12e6)).slice(3), ["kill broker-1", "wait 1990425us"]);
  assert.equal(scenarioUntil(killed, killed.end).finally, undefined);
});

test("two runs part where a message waits longer, although their timelines are the same", () => {
  const { answered } = killed.messages;
  const slower = {
    ...killed,
    messages: { ...killed.messages, answered: answered.map((at, i) => (i === 500 ? at + 1e5 : at)) },
  };
  assert.equal(firstDifference(killed, slower), answered[500]);
  assert.equal(firstDifference(killed, killed), null);
});

test("a session that is gone is rebuilt from its inputs, without one that was stopped", async () => {
  const sessions = new Map<string, string[]>();
  const play = async (request: object) => {
    const { session, start, after = 0, inputs = [] } = request as Record<string, never>;
    const texts = (inputs as { text: string }[]).map(({ text }) => text);
    if (start !== undefined) sessions.set(session, []);
    const had = sessions.get(session);
    if (had?.length !== after) return '{"gone":true}';
    if (texts.includes("endless")) return sessions.delete(session) ? STOPPED : "";
    assert.ok(JSON.stringify(request).length < 300_000);
    had.push(...texts);
    return `${JSON.stringify({ output: had.map((text) => text[0]).join("") })}\n`;
  };
  const connection = new SessionConnection({ play }, { seed: "7" });
  const type = async (text: string) => (await connection.apply([{ kind: "lines", text }])).output;
  for (const letter of "abc") await type(letter.repeat(150_000));
  await assert.rejects(type("endless"), SessionError);
  assert.equal(await type("d"), "abcd");
});

test("the embedded simulator is decoded from base 85", () => {
  assert.deepEqual([...decodeBase85("####~u:Y/#B~D")], [0, 0, 0, 25, 255, 255, 255, 255, 97, 98]);
});
