import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { numbers, SIZE, startLargeKeyWorld } from "../../../test/support/large-keys.ts";
import { Stream } from "../../models/keys/streams/stream.ts";

const ids = numbers.map((number) => `1-${number}`);
const entries = numbers.map((number) => [`1-${number}`, ["f", number]]);

/** Starts with a long stream "s", which has the group "g". */
async function start(t: TestContext) {
  const world = await startLargeKeyWorld(t);
  const fill = `for n = 0, ${SIZE - 1} do redis.call('XADD', KEYS[1], '1-' .. n, 'f', n) end`;
  await world.call(["EVAL", fill, "1", "s"]);
  await world.call("XGROUP CREATE s g 0");
  return world;
}

test("a sliced XREAD returns the state in which it began, also after waiting", async (t) => {
  const { all, client, other, call } = await start(t);
  const read = client.call("XREAD STREAMS none s 0 0");
  await all.until(other.call(`XDEL s ${ids.at(-1)}`));
  assert.deepEqual(await all.until(read), [["s", entries]]);
  const waiting = client.call("XREAD COUNT 9000 BLOCK 0 STREAMS to $");
  await all.time.advance(10);
  await call("RENAME s to");
  assert.deepEqual(await all.until(waiting), [["to", entries.slice(0, 9000)]]);
});

test("an XREAD of many streams misses no entry that is added while it looks", async (t) => {
  const { all, client, other } = await startLargeKeyWorld(t);
  const { clock } = all.engine(0).shardParts;
  const looks = t.mock.method(Stream, "read").mock;
  const read = client.call(["XREAD", "BLOCK", "0", "STREAMS", ...numbers, ...ids.map(() => "$")]);
  // The command is parsed in slices before it looks at its first stream.
  while (looks.callCount() === 0) await new Promise<void>((done) => clock.soon(done));
  assert.ok(looks.callCount() < SIZE);
  looks.restore();
  await all.until(other.call("XADD 0 1-1 f v"));
  assert.deepEqual(await all.until(read), [["0", [["1-1", ["f", "v"]]]]]);
});

test("a long stream is described as in one step", async (t) => {
  const { all, client, call } = await start(t);
  await call("XREADGROUP GROUP g c STREAMS s >");
  for (const command of [
    "XINFO STREAM s FULL COUNT 0",
    "XPENDING s g",
    "MEMORY USAGE s SAMPLES 0",
  ]) {
    const whole = await all.until(client.pipeline("MULTI", command, "EXEC"));
    assert.deepEqual([await call(command)], whole.at(-1), command);
  }
  const pending = (await call("XPENDING s g - + 20000 c")) as string[][];
  assert.deepEqual(
    pending.map(([id]) => id),
    ids,
  );
});

test("a long stream with its groups is restored at once", async (t) => {
  const { all, client, other, call, untilHidden, assertClean } = await start(t);
  await call("XREADGROUP GROUP g c COUNT 3000 STREAMS s >");
  await call("XGROUP CREATECONSUMER s g idle");
  await call("SET to old");
  const dump = (await call("DUMP s")) as string;
  const restored = client.call(["RESTORE", "to", "0", dump, "REPLACE"]);
  assert.equal(await all.until(untilHidden().then(() => other.call("GET to"))), "old");
  assert.equal(await all.until(restored), "OK");
  assert.deepEqual(
    await call("XINFO STREAM to FULL COUNT 0"),
    await call("XINFO STREAM s FULL COUNT 0"),
  );
  assertClean();
});
