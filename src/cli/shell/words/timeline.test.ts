import assert from "node:assert/strict";
import { test } from "node:test";
import { shellFixture } from "../../../../test/support/shell-fixture.ts";

test("timeline counts the events of all topics in each span", async (t) => {
  const { output, json } = await shellFixture(t);
  for (const line of [
    "a 1 at 2100-01-01T01:00:00Z",
    "b 1 at 2100-01-01T02:00:00Z",
    "b 2 at 2100-01-02T01:00:00Z",
  ]) {
    await output(`publish ${line} x`);
  }
  const range = "from 2100-01-01 to 2100-01-03 bins 2 --tz UTC";
  assert.deepEqual(
    (await json(`timeline ${range}`)).map(({ due }) => due),
    [2, 1],
  );
  assert.match(
    await output(`timeline ${range} --output table`),
    / 2 +0 {2}█{20}\n.* 1 +0 {2}█{10}\n$/,
  );
  assert.match(await output("timeline a --output table"), / now, /);
});
