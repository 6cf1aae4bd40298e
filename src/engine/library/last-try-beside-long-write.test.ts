/** A last try delays a long write of points or events while it pauses. Beside any other, it must not pause. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { longWrites } from "../../../test/support/long-writes.ts";
import { sliceCommits } from "../../../test/support/sliced-commits.ts";
import { STAGED_WRITES_MIN } from "../../shard/staged-commits.ts";
import { open } from "../open/open.ts";
import type { AsyncTransactionWithoutJobs } from "./async-transaction-api.ts";

const list = <T>(length: number, at: (n: number) => T) => Array.from({ length }, (_, n) => at(n));
const eventOf = (topic: string, n: number) => ({ topic, id: `e${n}`, payload: "1", in: 60_000 });

type Work = (tx: AsyncTransactionWithoutJobs, name: string) => Promise<unknown>;

const works: Readonly<Record<string, Work>> = {
  "a staged commit": async (tx, name) => {
    for (let n = 0; n < STAGED_WRITES_MIN; n++) await tx.keys().set(name + n, "1");
  },
  "prepared publishes": async (tx, name) => {
    for (let n = 0; n < 3_000; n++) await tx.events.publish(eventOf(name, n));
  },
  "a sliced commit": async (tx, name) => {
    for (let n = 0; n < 5; n++) {
      await tx.events.publish(eventOf(name, n));
      await tx.events.cancel({ topic: name, prefix: "other" });
    }
  },
  "a large insert": (tx, name) => tx.bucket(name).insertMany(list(10_000, (_id) => ({ _id }))),
  "a large set": (tx, name) => tx.keys().sets.add(`set ${name}`, ...list(20_000, String)),
};

const cases = Object.entries(longWrites).flatMap(([data, prepare]) => {
  return Object.entries(works).map(([title, work]) => ({ data, prepare, title, work }));
});

for (const { data, prepare, title, work } of cases) {
  test(`last tries beside a long write of ${data} do not conflict with later writes: ${title}`, async (t) => {
    const db = await open(":memory:");
    t.after(() => db.close());
    if (title === "a sliced commit") sliceCommits(t);
    const long = (await prepare(db))();
    // It runs in the first pause.
    const write = new Promise((resolve) => setImmediate(() => resolve(db.keys.set("k", "later"))));
    const copy = (name: string) =>
      db.transactAsync(
        async (tx) => {
          await tx.keys().set(name, (await tx.keys().get("k")) ?? "nothing");
          await work(tx, name);
        },
        { tries: 1 },
      );
    await Promise.all([copy("a"), copy("b"), long, write]);
    const values = await Promise.all(["a", "b", "k"].map((key) => db.keys.get(key)));
    assert.deepEqual(values.map(String), ["nothing", "nothing", "later"]);
  });
}
