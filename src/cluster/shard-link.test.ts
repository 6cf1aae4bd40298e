import assert from "node:assert/strict";
import { test } from "node:test";
import { CronosError, toCronosError } from "../base/errors.ts";
import { requestOrigin } from "../ports/request-origin.ts";
import { schedulerOf } from "../ports/scheduler.ts";
import { SeededRandom } from "../ports/seeded-random.ts";
import { SimulatedClock } from "../ports/simulated-clock.ts";
import { SimulatedNetwork } from "../ports/simulated-network.ts";
import { ShardLink } from "./shard-link.ts";
import type { ShardLinkDependencies } from "./shard-link.ts";

async function linked(serve: ShardLinkDependencies["serve"]) {
  const clock = new SimulatedClock();
  const host = new SimulatedNetwork({ clock, random: new SeededRandom(1), delayMsMax: 0 }).host();
  const heard: number[] = [];
  const parts = { clock, serve, describe: toCronosError, failed: assert.ifError, closed: () => {} };
  const time = { now: 7, notBefore: (ms: number) => void heard.push(ms) };
  await host.listen("a", (channel) => new ShardLink(channel, { ...parts, time }));
  return { clock, host, heard, link: new ShardLink(await host.connect("a"), { ...parts, time }) };
}

test("ShardLink sends all messages of a tick in one frame, in order, with its time", async () => {
  const served: unknown[] = [];
  const { link, heard } = await linked((name, args) => served.push(name) && args);
  const values = [Buffer.alloc(100_000, 1), 5n, "\xff", undefined];
  link.notify("first", []);
  const answers = await Promise.all([link.call("second", values), link.call("third", [])]);
  assert.deepEqual(answers, [values, []]);
  assert.deepEqual(served, ["first", "second", "third"]);
  assert.deepEqual(heard, [7, 7]);
});

test("a call that holds the other thread is reported with the address of its client", async (t) => {
  let held = 0;
  const { link, clock } = await linked((name) => (held += name === "slow" ? 200 : 0));
  const monotonic = clock.monotonic.bind(clock);
  t.mock.method(clock, "monotonic", () => monotonic() + held);
  const scheduler = schedulerOf(clock);
  const stalls: string[] = [];
  scheduler.stalls.onStall(({ operation, client }) => stalls.push(`${operation} of ${client}`));
  const calls = ["fast", "slow", "last"].map((name, port) => {
    const client = `host:${port}`;
    const origin = requestOrigin(client, "mset");
    scheduler.enter({ client, origin, describe: () => ({ operation: "request" }) });
    return link.call(name, []);
  });
  await Promise.all(calls);
  assert.deepEqual(stalls, ["slow, started by mset of host:1"]);
});

test("an error keeps its code, its message and plain details", async () => {
  const details = { key: "k", cannotGo: () => {} };
  const { link } = await linked(() =>
    Promise.reject(new CronosError("CONFLICT", "No", { details })),
  );
  await assert.rejects(link.call("any", []), {
    code: "CONFLICT",
    message: "No",
    details: { key: "k" },
  });
});

test("a call whose link closes fails with an unknown outcome", async () => {
  const { link, host } = await linked(() => new Promise(() => {}));
  const call = link.call("any", []);
  host.cut();
  await assert.rejects(call, { code: "UNAVAILABLE", details: { isAnswerLost: true } });
});
