import assert from "node:assert/strict";
import { test } from "node:test";
import { openLibrary } from "../../../test/support/library-database.ts";
import type { RemoteTransaction } from "./async-transaction-api.ts";

test("an embedded async transaction checks its arguments and gives up after tries", async (t) => {
  const db = await openLibrary(t);
  await assert.rejects(
    db.transact(async (tx) => tx.bucket(5 as never)),
    /tx.bucket\(\) name 5/,
  );
  let runs = 0;
  const disturbed = async (tx: RemoteTransaction): Promise<void> => {
    await tx.keys().get("k");
    await db.keys.set("k", ++runs);
    await tx.keys().set("other", 1);
  };
  await assert.rejects(db.transact(disturbed, { tries: 1 }), { code: "CONFLICT" });
  assert.deepEqual([runs, await db.keys.get("other")], [1, undefined]);
});
