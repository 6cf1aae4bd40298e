/** With the disk of one shard stalled, nobody may be notified before a write there is visible. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import type { PipeClient } from "../../../test/support/pipe-client.ts";
import { SimulatedShards } from "../../../test/support/simulated-shards.ts";
import { must } from "../../base/assert.ts";

type Commands = readonly (string | readonly string[])[];

/** Stalls the disk until the returned function is called. */
function stall(t: TestContext, all: SimulatedShards, shard: number): () => void {
  let resume = (): void => {};
  const resumed = new Promise<void>((resolve) => (resume = resolve));
  const { mock } = t.mock.method(must(all.storages[shard]).disk, "yieldMicrotasks", () => resumed);
  return () => {
    mock.restore();
    resume();
  };
}

interface Notification {
  /**
   * The commands that the listener sends. If `blocks` is set, the notification is the last reply;
   * otherwise it is a push message.
   */
  readonly listen: Commands;
  readonly blocks?: boolean;
  readonly cause: string;
}

/** `key` is a new name. `other` is a key on another shard. */
const notifications: Readonly<Record<string, (key: string, other: string) => Notification>> = {
  PUBLISH: (key) => ({ listen: [`SUBSCRIBE ${key}`], cause: `PUBLISH ${key} x` }),
  SPUBLISH: (key) => ({ listen: [`SSUBSCRIBE ${key}`], cause: `SPUBLISH ${key} x` }),
  "a keyspace notification": (key) => ({
    listen: ["CONFIG SET notify-keyspace-events KA", `SUBSCRIBE __keyspace@0__:${key}`],
    cause: `SET ${key} x`,
  }),
  "an invalidation": (key) => ({
    listen: ["HELLO 3", "CLIENT TRACKING ON", `GET ${key}`],
    cause: `SET ${key} x`,
  }),
  BLPOP: (key) => ({ listen: [`BLPOP ${key} 0`], blocks: true, cause: `RPUSH ${key} x` }),
  "XREAD on two shards": (key, other) => ({
    listen: [`XREAD BLOCK 0 STREAMS ${other} ${key} 0 0`],
    blocks: true,
    cause: `XADD ${key} * a b`,
  }),
  "MAP.WATCH": (key) => ({ listen: [`MAP.WATCH ${key}`], blocks: true, cause: `MAP.SET ${key} x` }),
  "an event": (key) => ({
    listen: [`EVENT.SUBSCRIBE ${key} GROUP workers`],
    cause: `EVENT.PUBLISH ${key} id IN 0 x`,
  }),
};

function script(key: string, ...commands: string[]): readonly string[] {
  const argument = (word: string): string => (word === key ? "KEYS[1]" : `'${word}'`);
  const calls = commands.map((command) => `redis.call(${command.split(" ").map(argument)})`);
  return ["EVAL", calls.join(" "), "1", key];
}

const forms: readonly ((write: string, cause: string, key: string) => Commands)[] = [
  (write, cause) => [write, cause],
  (write, cause) => ["MULTI", write, cause, "EXEC"],
  (write, cause) => [write, "MULTI", cause, "EXEC"],
  (write, cause) => ["EVENT.CANCEL none id", "MULTI", write, "EXEC", cause],
  (write, cause) => ["BEGIN", write, cause, "COMMIT"],
  (write, cause) => [write, "BEGIN", cause, "COMMIT"],
  (write, cause, key) => [script(key, write, cause)],
  (write, cause, key) => [write, script(key, cause)],
];

/** The shards of the writer's connection, of its first write, and of the notification's key. */
const layouts = [
  [0, 0, 0],
  [1, 1, 2],
  [0, 1, 0],
  [0, 1, 2],
  [2, 1, 1],
] as const;

/** Returns a function that says whether the notification has arrived. */
async function listenFor(client: PipeClient, { listen, blocks }: Notification) {
  let isWoken = false;
  const replies = client.pipeline(...listen);
  if (blocks) void replies.then(() => (isWoken = true));
  else await replies;
  return () => isWoken || client.pushes.length > 0;
}

for (const [name, describe] of Object.entries(notifications)) {
  test(`${name} does not overtake an earlier write`, async (t) => {
    const all = await SimulatedShards.start(t, { count: 3 });
    let count = 0;
    for (const [gateway, stalled, notifying] of layouts) {
      for (const form of forms) {
        const written = all.keyOn(stalled, `w${++count}-`);
        const key = all.keyOn(notifying, `n${count}-`);
        const notification = describe(key, all.keyOn(notifying === 0 ? 2 : 0));
        const hasArrived = await all.until(listenFor(all.connect(2), notification));
        await all.settle();
        const commands = form(`SET ${written} 1`, notification.cause, key);
        const about = `${commands.join("; ")} on ${[gateway, stalled, notifying]}`;
        const resume = stall(t, all, stalled);
        const replies = all.connect(gateway).pipeline(...commands);
        await all.time.advance(5);
        await all.settle();
        assert.equal(hasArrived(), false, about);
        resume();
        for (let turns = 0; !hasArrived() && turns < 200; turns++) await all.time.advance(1);
        assert.equal(hasArrived(), true, about);
        assert.equal(await all.connect(stalled).call(`GET ${written}`), "1", about);
        await all.until(replies);
      }
    }
  });
}

test("pipelined writes and messages share records", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const listener = all.connect(2);
  await listener.call("SUBSCRIBE news");
  const numbers = Array.from({ length: 100 }, (_, n) => String(n));
  const records = (): number => {
    return [0, 1, 2].reduce((sum, n) => sum + all.engine(n).shardParts.shard.durableIndex, 0);
  };
  const before = records();
  const commands = numbers.flatMap((n) => [`SET k${n} 1`, `RPUSH q${n} 1`, `PUBLISH news ${n}`]);
  await all.connect(0).pipeline(...commands);
  await all.settle();
  assert.deepEqual(
    listener.pushes.map((push) => push?.[2]),
    numbers,
  );
  assert.ok(records() - before <= 6, `${records() - before} records`);
});

test("messages keep their order, whichever shards run their commands", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3, delayMsMax: 20 });
  const listener = all.connect(2);
  await all.until(listener.call("SUBSCRIBE news"));
  const numbers = Array.from({ length: 120 }, (_, n) => String(n));
  const commands = numbers.flatMap((n) => {
    const form = must(forms[all.random.below(forms.length)]);
    const own = form(`SET k${n} 1`, `PUBLISH news ${n}`, `k${n}`);
    return Number(n) % 2 === 0 ? own : [`PUBLISH news ${n}`];
  });
  await all.until(all.connect(0).pipeline(...commands));
  await all.time.advance(100);
  assert.deepEqual(
    listener.pushes.map((push) => push?.[2]),
    numbers,
  );
});

test("a message waits only for its own connection, and is dropped with a lost write", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const [a, b] = all.keys();
  const listener = all.connect(0);
  await listener.call("SUBSCRIBE news");
  const resume = stall(t, all, 0);
  stall(t, all, 1);
  all.storages[0]?.disk.failNext("write", "EIO");
  const lost = [a, b].map((key) => all.connect(0).pipeline(`SET ${key} 1`, "PUBLISH news lost"));
  await all.settle();
  assert.equal(await all.connect(0).call("PUBLISH news alone"), "1");
  resume();
  all.kill(1);
  for (const [, reply] of await all.until(Promise.all(lost))) assert.match(String(reply), /^-/);
  assert.deepEqual(listener.pushes, [["message", "news", "alone"]]);
});

for (const ending of ["its release", "its time limit", "its process"]) {
  test(`a hold keeps the notifications of a key in order, and ends with ${ending}`, async (t) => {
    const all = await SimulatedShards.start(t, { count: 3 });
    const [a, b] = all.keys();
    const listener = all.connect(0);
    await listener.pipeline("CONFIG SET notify-keyspace-events KA", `PSUBSCRIBE *:${a}`);
    const resume = stall(t, all, 1);
    void all.connect(2).pipeline(`SET ${b} 1`, `SET ${a} 1`);
    await all.settle();
    assert.equal(await all.connect(0).call(`DEL ${a}`), "1");
    assert.equal(listener.pushes.length, 0);
    if (ending === "its release") resume();
    if (ending === "its process") all.kill(2);
    await all.time.advance(ending === "its time limit" ? 10_000 : 10);
    await all.settle();
    assert.deepEqual(
      listener.pushes.map((push) => push?.[3]),
      ["set", "del"],
    );
  });
}

test("a writer's own cache is invalidated with the reply, even if the key is held", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const [, b, c] = all.keys();
  const client = all.connect(0);
  await client.pipeline("HELLO 3", "CLIENT TRACKING ON", `GET ${c}`);
  await client.pipeline(`SET ${b} 1`, `SET ${c} 1`);
  assert.deepEqual(client.pushes[0], ["invalidate", [c]]);
});
