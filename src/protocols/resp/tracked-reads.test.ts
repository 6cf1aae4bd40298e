/** Tests the reads of a client with CLIENT TRACKING that take several time slices. */
import assert from "node:assert/strict";
import { EventEmitter, once } from "node:events";
import { test } from "node:test";
import { respDatabase } from "../../../test/support/resp-database.ts";
import { until } from "../../../test/support/until.ts";
import { ClientCacheTracker } from "../../engine/keys/key-tracking.ts";
import { Scheduler } from "../../ports/scheduler.ts";

/** These take more steps than one slice has. */
const elements = Array.from({ length: 50 }, (_, at) => String(at).padEnd(64 * 1024));

for (const mode of ["ON", "ON BCAST", "ON OPTIN"]) {
  test(`with CLIENT TRACKING ${mode}, a write during a read invalidates after the reply`, async (t) => {
    const database = await respDatabase();
    t.after(() => database.close());
    const [client, other] = [database.pipe(), database.pipe()];
    await other.call(["RPUSH", "list", ...elements]);
    await client.pipeline("HELLO 3", `CLIENT TRACKING ${mode}`);
    if (mode === "ON OPTIN") await client.call("CLIENT CACHING YES");
    const { join } = Scheduler.prototype;
    let pushesBeforeReply: number | undefined;
    t.mock.method(Scheduler.prototype, "join").mock.mockImplementationOnce(function (
      this: Scheduler,
    ) {
      const resume = join.call(this);
      return async () => {
        await other.pipeline("LSET list -1 new", "PING");
        pushesBeforeReply = client.pushes.length;
        await resume();
      };
    });
    const read = (await client.call("LRANGE list 0 -1")) as string[];
    assert.deepEqual([read.at(-1) === elements.at(-1), pushesBeforeReply], [true, 0]);
    await client.call("PING");
    assert.deepEqual(client.pushes[0], ["invalidate", ["list"]]);
  });
}

for (const [mode, command] of [
  ["REDIRECT", "LRANGE key 0 -1"],
  ["BCAST REDIRECT", "LRANGE key 0 -1"],
  ["REDIRECT", "XREAD STREAMS key 0"],
  ["", "XREAD STREAMS key 0"],
  ["BCAST", "XREAD BLOCK 0 STREAMS key 0"],
] as const) {
  test(`with CLIENT TRACKING ON ${mode}, ${command} pauses and invalidates after its reply`, async (t) => {
    const database = await respDatabase();
    t.after(() => database.close());
    const [client, other, receiver] = [database.pipe(), database.pipe(), database.pipe()];
    const add = command.startsWith("XREAD") ? ["XADD", "key", "*", "field"] : ["RPUSH", "key"];
    await other.pipeline(...elements.map((element) => [...add, element]));
    const [, id] = await receiver.pipeline("HELLO 3", "CLIENT ID");
    const isRedirected = mode.endsWith("REDIRECT");
    const { pushes } = isRedirected ? receiver : client;
    await client.pipeline(
      "HELLO 3",
      `CLIENT TRACKING ON ${mode} ${isRedirected ? String(id) : ""}`.trim(),
    );
    const { join } = Scheduler.prototype;
    let pushesBeforeReply: number | undefined;
    t.mock.method(Scheduler.prototype, "join").mock.mockImplementationOnce(function (
      this: Scheduler,
    ) {
      const resume = join.call(this);
      return async () => {
        if (pushesBeforeReply === undefined) await other.pipeline([...add, "new"], "PING");
        await receiver.call("PING");
        pushesBeforeReply = pushes.length;
        await resume();
      };
    });
    const read = [await client.call(command)].flat(5);
    assert.deepEqual([read.at(-1) === elements.at(-1), pushesBeforeReply], [true, 1]);
    for (const each of [client, receiver]) await each.call("PING");
    assert.deepEqual(pushes.slice(1), [["invalidate", ["key"]]]);
  });
}

test("the keys of a very large read are recorded in slices, and no change is missed", async (t) => {
  const database = await respDatabase();
  t.after(() => database.close());
  const [client, other] = [database.pipe(), database.pipe()];
  const keys = Array.from({ length: 30_000 }, (_, at) => `k${at}`);
  await client.pipeline("HELLO 3", "CLIENT TRACKING ON");
  const tracked = async () =>
    Number(/total_keys:(\d+)/.exec(String(await other.call("INFO")))?.[1]);
  const { join } = Scheduler.prototype;
  const signals = new EventEmitter();
  const [isPaused, isChanged] = [once(signals, "paused"), once(signals, "changed")];
  const steps = t.mock.method(ClientCacheTracker.prototype, "rememberInSteps");
  t.mock.method(Scheduler.prototype, "join", function (this: Scheduler) {
    const resume = join.call(this);
    if (steps.mock.callCount() === 0) return resume;
    steps.mock.resetCalls();
    return () => {
      signals.emit("paused");
      return isChanged.then(resume);
    };
  });
  const read = client.call(["MGET", ...keys]);
  await isPaused;
  assert.ok((await tracked()) < keys.length);
  await other.call("SET k29999 new");
  signals.emit("changed");
  await read;
  await until(async () => (await tracked()) === keys.length);
  await other.pipeline("SET unread new", "SET k29998 new");
  await client.call("PING");
  assert.deepEqual(client.pushes, [
    ["invalidate", ["k29999"]],
    ["invalidate", ["k29998"]],
  ]);
});
