/** A call may have as many arguments as the caller's own spread can put on the stack. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { connect, open } from "../../src/index.ts";
import { openLibrary } from "../support/library-database.ts";

/** Two copies of these do not fit on the stack. */
const many = Array.from({ length: 70_000 }, () => "k");

test("calls with very many arguments work embedded, and in both kinds of transaction", async (t) => {
  const db = await openLibrary(t);
  await db.keys.set("k", "1");
  assert.equal(await db.keys.exists(...many), many.length);
  assert.equal(await db.transact(async (tx) => tx.keys().exists(...many)), many.length);
  const counts = await db.transact((tx) => {
    const keys = tx.keys();
    return [
      keys.exists(...many),
      keys.delete(...many),
      keys.hash.delete("hash", ...many),
      keys.sets.add("set", ...many),
      keys.sets.delete("set", ...many),
      keys.sorted.delete("sorted", ...many),
      keys.list.push("list", ...many),
    ];
  });
  assert.deepEqual(counts, [many.length, 1, 0, 1, 1, 0, many.length]);
});

test("calls with very many arguments work over connect(), also in a transaction", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "cronosdb-arguments-"));
  const db = await open(folder, { listen: { grpc: "127.0.0.1:0" } });
  const remote = await connect(must(db.addresses.grpc));
  t.after(async () => {
    await remote.close();
    await db.close();
    rmSync(folder, { recursive: true });
  });
  await db.keys.set("k", "1");
  assert.equal(await db.keys.exists(...many), many.length);
  assert.equal(await remote.keys.exists(...many), many.length);
  assert.equal(await remote.transact(async (tx) => tx.keys().exists(...many)), many.length);
});
