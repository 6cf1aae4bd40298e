/** Tests that plain writes cannot starve a transaction, embedded and over the network. */
import assert from "node:assert/strict";
import { AsyncResource } from "node:async_hooks";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import type { Database, RemoteTransaction } from "../../src/index.ts";
import { createLibraryDatabase } from "../../src/jobs/with-jobs.ts";
import { serveDatabase } from "../support/grpc-database.ts";

interface Counter {
  add(db: Database, name: string): Promise<unknown>;
  read(source: Database | RemoteTransaction): Promise<unknown>;
  /** The write does not declare its rows, so it waits only from the fifth attempt on. */
  readonly isUndeclared?: boolean;
}

const keysOf = (source: Database | RemoteTransaction) =>
  typeof source.keys === "function" ? source.keys() : source.keys;

const counters: Record<string, Counter> = {
  "a document": {
    add: (db, _id) => db.bucket("b").updateOne({ _id }, { $inc: { n: 1 } }, { upsert: true }),
    read: async (source) => (await source.bucket("b").findOne({ _id: "hot" }))?.["n"],
  },
  "a key": {
    add: (db, name) => db.keys.increment(name),
    read: (source) => keysOf(source).get("hot"),
  },
  "a field of a hash": {
    add: (db, name) => db.keys.hash.increment(name, "n"),
    read: (source) => keysOf(source).hash.get("hot", "n"),
  },
  "an entry of an ordered map": {
    add: (db, name) => db.zmap().mutate(name, "ADD", Buffer.of(1)),
    read: async (source) => (await source.zmap().get("hot"))?.[0],
    isUndeclared: true,
  },
  "a key of synchronous transactions": {
    add: async (db, name) => {
      let runs = 0;
      await db.transact((tx) => void tx.keys().increment(name, ++runs));
    },
    read: (source) => keysOf(source).get("hot"),
    isUndeclared: true,
  },
};

for (const [kind, { add, read, isUndeclared = false }] of Object.entries(counters)) {
  for (const access of ["open()", "connect()"]) {
    test(`${access}: a transaction gets its turn on ${kind} that is written all the time`, async (t) => {
      const { database, remote } = await serveDatabase(t);
      const db: Database = access === "open()" ? createLibraryDatabase(database) : remote;
      const [hot, other] = [createLibraryDatabase(database), createLibraryDatabase(database)];
      await Promise.all([add(hot, "hot"), add(hot, "cold")]);
      const writes: Promise<unknown>[] = [];
      const readsAfterWrites: Promise<unknown>[] = [];
      await db.transact(async (tx: RemoteTransaction) => {
        await tx.keys().set("copy", String(await read(tx)));
        writes.push(add(hot, "hot"));
        readsAfterWrites.push(read(hot));
        await (isUndeclared ? other.keys.increment("cold") : add(other, "cold"));
        await setImmediate();
      });
      await Promise.all(writes);
      assert.equal(String(await db.keys.get("copy")), isUndeclared ? "5" : "4");
      // The write that has waited was not lost, and no later call of its client has overtaken it.
      assert.deepEqual(
        (await Promise.all(readsAfterWrites)).map(Number),
        isUndeclared ? [2, 3, 4, 5, 6] : [2, 3, 4, 5],
      );
    });

    if (kind === "a key of synchronous transactions" && access === "connect()") continue;
    test(`${access}: also if its function uses the client that writes ${kind}`, async (t) => {
      const { database, remote } = await serveDatabase(t);
      const db: Database = access === "open()" ? createLibraryDatabase(database) : remote;
      await add(db, "hot");
      const writes: Promise<unknown>[] = [];
      const writeElsewhere = AsyncResource.bind(() => writes.push(add(db, "hot")));
      await db.transact(async (tx: RemoteTransaction) => {
        await tx.keys().set("copy", String(await read(tx)));
        writeElsewhere();
        await setImmediate();
        const [, attempts] = await Promise.all([db.keys.increment("n"), db.keys.get("n")]);
        assert.equal(Number(attempts), writes.length);
        await db.bucket("settings").find({}).toArray();
      });
      await Promise.all(writes);
      assert.equal(writes.length, isUndeclared ? 5 : 4);
      assert.equal(Number(await read(db)), writes.length + 1);
    });
  }
}

test("a function that awaits a write outside of its tx still fails, on a simulated clock", async (t) => {
  const { remote } = await serveDatabase(t);
  const own = remote.transact(
    async (tx) => {
      await tx.keys().increment("n");
      await remote.keys.increment("n");
    },
    { tries: 5 },
  );
  await assert.rejects(own, /its own function writes outside of its tx/);
});
