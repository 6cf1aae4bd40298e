/** Tests the invalidations and keyspace notifications of a write with very many keys. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedShards } from "../../../test/support/simulated-shards.ts";
import { DROPPED_SINGLY_MAX } from "../../engine/keys/key-tracking.ts";
import { UNPAUSED_MESSAGES_MAX } from "../../engine/keys/message-backlog.ts";
import { PubSub } from "../../engine/keys/pubsub.ts";

const keysLike = (key: string, count: number): string[] =>
  Array.from({ length: count }, (_, at) => `{${key}}${at}`);
const mset = (keys: readonly string[]): string[] => ["MSET", ...keys.flatMap((key) => [key, "1"])];

test("a write of very many keys flushes the client caches of all processes", async (t) => {
  const all = await SimulatedShards.start(t, { count: 2 });
  const keys = keysLike(all.keyOn(1), DROPPED_SINGLY_MAX + 1);
  const last = `${keys.at(-1)}`;
  const caches = [all.connect(0), all.connect(1)];
  for (const cache of caches) await cache.pipeline("HELLO 3", "CLIENT TRACKING ON", `GET ${last}`);
  const writer = all.connect(1);
  await writer.call(mset(keys));
  await all.settle();
  for (const cache of caches) {
    assert.deepEqual(cache.pushes.splice(0), [["invalidate", undefined]]);
    assert.equal(await cache.call(`GET ${last}`), "1");
  }
  await writer.call(`SET ${last} 2`);
  await all.settle();
  for (const cache of caches) assert.deepEqual(cache.pushes, [["invalidate", [last]]]);
});

test("many notifications are sent in slices, and later messages do not overtake them", async (t) => {
  const all = await SimulatedShards.start(t, { count: 2 });
  const keys = keysLike(all.keyOn(1), 3 * UNPAUSED_MESSAGES_MAX);
  const listener = all.connect(0);
  await listener.pipeline("CONFIG SET notify-keyspace-events EA", "PSUBSCRIBE *");
  let unpaused = 0;
  let most = 0;
  const { publish } = PubSub.prototype;
  t.mock.method(
    PubSub.prototype,
    "publish",
    function (this: PubSub, ...args: Parameters<PubSub["publish"]>) {
      if (unpaused++ === 0) queueMicrotask(() => (unpaused = 0));
      if (this === all.engine(1).pubsub) most = Math.max(most, unpaused);
      return publish.apply(this, args);
    },
  );
  const replies = await all.connect(1).pipeline(mset(keys), `DEL ${keys[0]}`, "PUBLISH news done");
  assert.deepEqual(replies, ["OK", "1", "1"]);
  await all.settle();
  assert.deepEqual(
    listener.pushes.map((push) => push?.[3]),
    [...keys, keys[0], "done"],
  );
  assert.ok(most <= UNPAUSED_MESSAGES_MAX + 1, `${most} messages without a pause`);
});

test("waiting notifications keep the namespace and the setting that they were made with", async (t) => {
  const all = await SimulatedShards.start(t, { count: 2 });
  const keys = keysLike(all.keyOn(0), 3 * UNPAUSED_MESSAGES_MAX);
  const listener = all.connect(0);
  await listener.pipeline("CONFIG SET notify-keyspace-events EA", "SUBSCRIBE __keyevent@a__:set");
  const writer = all.connect(0);
  await writer.pipeline("NAMESPACE CREATE a", "NAMESPACE USE a", mset(keys));
  assert.ok(listener.pushes.length < keys.length, "Some notifications must still wait");
  await all
    .connect(0)
    .pipeline(["CONFIG", "SET", "notify-keyspace-events", ""], "NAMESPACE MOVE a b");
  await all.settle();
  assert.equal(listener.pushes.length, keys.length);
});
