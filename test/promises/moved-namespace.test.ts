/** The library never creates a namespace by writing to it, even if a move overtakes the write. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { toCronosError } from "../../src/base/errors.ts";
import type { Engine } from "../../src/engine/engine.ts";
import { startTenants } from "../support/sharded-tenants.ts";

const upsert = { upsert: true };

/** Bucket "x" is on the namespace's home, and bucket "new" does not exist. */
const writes = {
  "a first insert": (db, name) => db.namespace(name).bucket("new").insertOne({}),
  "an insert": (db, name) => db.namespace(name).bucket("x").insertOne({}),
  "an upsert": (db, name) =>
    db
      .namespace(name)
      .bucket("x")
      .updateOne({ _id: 1 }, { $set: { a: 1 } }, upsert),
  "a transaction": (db, name) => db.transactAsync((tx) => tx.bucket("new", name).insertOne({})),
} satisfies Record<string, (db: Engine, name: string) => Promise<unknown>>;

for (const [what, write] of Object.entries(writes)) {
  test(`several shards: ${what} does not bring back the old name`, async (t) => {
    const { all, names, settled } = await startTenants(t, 18, { delayMsMax: 3 });
    await settled();
    const { namespaces } = all.engine(0);
    for (const [at, name] of names.entries()) {
      const move = () => namespaces.move(name, `former-${name}`);
      const early = at % 2 === 0 ? move() : undefined;
      const written = write(all.engine(at % 3), name).then(
        () => "OK",
        (error: unknown) => toCronosError(error).code,
      );
      await all.time.advance(Math.floor(at / 6));
      await all.until(early ?? move(), 1);
      assert.match(await all.until(written, 1), /^(OK|NOT_FOUND)$/);
      assert.equal(await all.until(namespaces.exists(name)), false, name);
    }
  });
}

test("several shards: a MongoDB write creates its namespace from any process", async (t) => {
  const { db, all } = await startTenants(t, 0);
  await all.until(db.send({ insert: "x", documents: [{}], $db: "fresh" }, 1));
  assert.equal(await all.until(all.engine(0).namespaces.exists("fresh")), true);
});
