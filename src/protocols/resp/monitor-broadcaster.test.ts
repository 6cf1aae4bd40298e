import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedShards } from "../../../test/support/simulated-shards.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { MonitorBroadcaster } from "./monitor-broadcaster.ts";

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

test("MONITOR escapes bytes as Redis does, and shortens long arguments", () => {
  const lines: string[] = [];
  const monitors = new MonitorBroadcaster(new SimulatedClock());
  const push = (line: Buffer) => void lines.push(line.toString("latin1").replace(/^\S+ /, ""));
  monitors.add({ connection: { push }, onReset: () => {} });
  const texts = ["", 'a "b" \\', "\n\r\t\x07\b\0\x7f\xe9~", "\x01".repeat(65_536 + 12)];
  const args = texts.map((text) => Buffer.from(text, "latin1"));
  monitors.reportCommand("lua", { name: Buffer.from("mset"), spec: { flags: [] }, args }, "global");
  const short = String.raw`"mset" "" "a \"b\" \\" "\n\r\t\a\b\x00\x7f\xe9~"`;
  const long = `"${String.raw`\x01`.repeat(65_536)}... (12 more bytes)"`;
  assert.deepEqual(lines, [`[0 lua] ${short} ${long}\r\n`]);
});
