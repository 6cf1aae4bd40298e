import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import {
  cursorBatchOf,
  BucketShards,
  retryableWriteFields,
} from "../../../test/support/sharded-buckets.ts";
import type { PlainDocument } from "../../../test/support/sharded-buckets.ts";
import { seeds } from "../../../test/support/torture.ts";
import { sleep } from "../../ports/sleep.ts";

const buckets = ["b0", "b1", "b2"];
const increment = (update: string) => ({ update, updates: [{ q: {}, u: { $inc: { n: 1 } } }] });

/** Each shard has a bucket with one counter. */
async function start(t: TestContext, plan = {}) {
  const db = await BucketShards.start(t, { ...plan, balancer: "off" });
  for (const [shard, insert] of buckets.entries()) {
    await db.run({ insert, documents: [{ _id: 0, n: 0 }] });
    await db.move(insert, shard);
  }
  return db;
}

/** The commands are sent at once, as Promise.all() in a program does. All must succeed. */
async function transact(
  db: BucketShards,
  session: PlainDocument,
  commands: readonly PlainDocument[],
) {
  const inside = { ...session, autocommit: false };
  const sent = commands.map((command, at) => {
    return db.send({ ...command, ...inside, ...(at === 0 && { startTransaction: true }) });
  });
  const answers = await Promise.all(sent);
  const end = await db.send({ commitTransaction: 1, ...inside, $db: "admin" });
  for (const answer of [...answers, end]) assert.equal(answer["errmsg"], undefined);
  return answers;
}

/** Returns the counter values that three readers see while `write` runs repeatedly. */
async function seenDuring(db: BucketShards, write: (number: number) => Promise<unknown>) {
  const seen: number[][] = [];
  const { time, random } = db.all;
  const goesOn = () => seen.length < 40;
  const read = async (reader: number) => {
    for (let number = 0; goesOn(); number++) {
      const finds = buckets.map((find) => ({ find }));
      const answers = await transact(db, retryableWriteFields(reader, number), finds);
      seen.push(answers.map((answer) => cursorBatchOf(answer)[0]?.["n"] as number));
      await sleep(time, random.below(10));
    }
  };
  const writeAll = async () => {
    for (let number = 0; goesOn(); number++) await write(number);
  };
  await db.all.until(Promise.all([read(1), read(2), read(3), writeAll()]));
  assert.ok(new Set(seen.map(String)).size > 1);
  return seen;
}

for (const seed of seeds(1, 20)) {
  test(`readers see whole transactions, and never conflict, seed ${seed}`, async (t) => {
    const db = await start(t, { seed, delayMsMax: 10 });
    const write = (number: number) =>
      transact(db, retryableWriteFields(9, number), buckets.map(increment));
    for (const counts of await seenDuring(db, write)) assert.equal(new Set(counts).size, 1);
  });

  test(`readers see the writes of a client in their order, seed ${seed}`, async (t) => {
    const db = await start(t, { seed, delayMsMax: 10 });
    const write = async (number: number) => {
      await db.send(increment(`b${number % 3}`), number % 3);
      await sleep(db.all.time, 1);
    };
    for (const [a = 0, b = 0, c = 0] of await seenDuring(db, write)) {
      assert.ok(a >= b && b >= c && c >= a - 1, String([a, b, c]));
    }
  });
}

test("a process that hangs during a round delays the writes of others only briefly", async (t) => {
  const db = await start(t);
  const { all } = db;
  const { links } = all.shards(0);
  const link = links.linkToken(2) as { call(name: string, args: unknown[]): unknown };
  const call = link.call.bind(link);
  const pausing = t.mock.method(link, "call", (name: string, args: unknown[]) => {
    if (name === "snapshots.take") all.processes[2]?.clock.pause();
    return call(name, args);
  });
  const reading = transact(db, retryableWriteFields(1, 0), [{ find: "b1" }, { find: "b2" }]);
  await all.settle();
  pausing.mock.restore();
  const since = all.time.monotonic();
  await db.run(increment("b1"), 1);
  assert.ok(all.time.monotonic() - since <= 110);
  all.processes[2]?.clock.resume();
  const [first = {}] = await all.until(reading);
  assert.deepEqual(cursorBatchOf(first), [{ _id: 0, n: 1 }], "the round is repeated");
});
