import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedShards } from "../../../test/support/simulated-shards.ts";

test("MONITOR shows the commands of all processes, each once", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const monitor = all.connect(0);
  const client = all.connect(1);
  const [, b, c] = all.keys();
  await monitor.call("MONITOR");
  for (const command of [`SET ${c} \xff`, `MGET ${b} ${c}`, `GET ${b}`]) await client.call(command);
  await all.settle();
  const lines = monitor.pushes.map((line) => String(line).replace(/^\S+ /, ""));
  const words = [`"SET" "${c}" "\\xff"`, `"MGET" "${b}" "${c}"`, `"GET" "${b}"`];
  assert.deepEqual(
    lines,
    words.map((each) => `[0 127.0.0.1:1] ${each}`),
  );
});
