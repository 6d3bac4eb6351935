/** Tests the groups of the menu of labs. */

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { groupLabs, LAB_GROUPS, menuLabel } from "../src/view/lab-groups.ts";

test("the menu has the groups and the order of docs/reference/labs.md", () => {
  const [labs] = readFileSync("../docs/reference/labs.md", "utf8").split("\n## Incidents\n");
  const sections = labs.split(/^## /m).slice(1);
  const documented = sections.map((section) => ({
    heading: section.split("\n")[0],
    labs: [...section.matchAll(/^\| `(.+?)` /gm)].map((found) => found[1]),
  }));
  assert.deepEqual(
    LAB_GROUPS,
    documented,
    "Change LAB_GROUPS in src/view/lab-groups.ts to match docs/reference/labs.md.",
  );
});

test("empty groups are left out, and scenarios of no group come last", () => {
  const names = ["mine", "unclean-election", "min-isr", "another", "kill-broker-1"];
  const groups = groupLabs(names.map((name) => ({ name })));
  assert.deepEqual(
    groups.map(({ heading, entries }) => `${heading}: ${entries.map(({ name }) => name).join(" ")}`),
    ["Brokers and replicas: kill-broker-1 min-isr", "Lost messages: unclean-election", "Other scenarios: mine another"],
  );
});

test("an entry shows its file's name once", () => {
  const labels = ["A title", "mine", ""].map((title) => menuLabel({ name: "mine", title }));
  assert.deepEqual(labels, ["mine: A title", "mine", "mine"]);
});
