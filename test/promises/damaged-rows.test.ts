/**
 * Reading a corrupt row fails with an error that names the row and file, and is reported in the log
 * and metrics. Other rows stay usable, and commands that ignore the old value can overwrite it.
 */
import assert from "node:assert/strict";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { TestContext } from "node:test";
import type { Engine } from "../../src/engine/engine.ts";
import { open } from "../../src/engine/open/open.ts";

interface Damaged {
  readonly db: Engine;
  readonly directory: string;
  readonly warnings: string[];
  readonly counted: string[];
}

/** Creates keys with the values "value of …" and corrupts the keys in `names`. */
async function damaged(context: TestContext, ...names: string[]): Promise<Damaged> {
  const directory = await mkdtemp(join(tmpdir(), "cronosdb-damage-"));
  const first = await open(directory);
  for (const key of ["a", "b", "c", "d"]) await first.keys.set(key, `value of ${key}`);
  await first.keys.set("timed", "value of timed");
  await first.keys.expire("timed", 3_600_000);
  await first.keys.hash.set("hash", { f: "value of f", g: "value of g" });
  await first.zmap().set("z", "value of z");
  await first.admin.compact();
  await first.close();
  const file = `${directory}/store/base.mdb`;
  const bytes = await readFile(file);
  for (const name of names) {
    const text = `value of ${name}`;
    for (let at = bytes.indexOf(text); at >= 0; at = bytes.indexOf(text, at + 1)) bytes[at] = 0x56;
  }
  await writeFile(file, bytes);
  const warnings: string[] = [];
  const counted: string[] = [];
  const metrics = { count: (counter: string) => void counted.push(counter), observe: () => {} };
  const db = await open(directory, { warn: (message) => warnings.push(message), metrics });
  context.after(async () => {
    await db.close();
    await rm(directory, { recursive: true });
  });
  return { db, directory, warnings, counted };
}

async function keysOf(db: Engine): Promise<string> {
  const keys: string[] = [];
  for await (const key of db.keys.scan()) keys.push(String(key));
  return keys.join(" ");
}

test("a corrupt row is reported to its reader, the log and the metrics", async (context) => {
  const { db, directory, warnings, counted } = await damaged(context, "b", "c", "z");
  const expected = (name: string) => ({
    code: "CORRUPTION",
    message: `Cannot read ${name} in ${directory}/store/base.mdb: its checksum does not match`,
  });
  await assert.rejects(db.keys.get("b"), expected("key b"));
  await assert.rejects(db.keys.get("c"), expected("key c"));
  await assert.rejects(db.zmap().get("z"), expected("key z of the ordered map"));
  await assert.rejects(keysOf(db), expected("key b"));
  assert.equal(String(await db.keys.get("a")), "value of a");
  assert.equal(warnings.length, 1);
  assert.match(warnings[0] ?? "", /^Cannot read key b in .*base\.mdb.*`cronosdb repair`/);
  assert.equal(counted.filter((counter) => counter === "damagedReads").length, 4);
});

test("a corrupt key can be overwritten or deleted without reading its old value", async (context) => {
  const { db } = await damaged(context, "a", "b", "c", "timed", "f", "g", "z");
  await db.keys.set("a", "new");
  assert.equal(String(await db.keys.get("a")), "new");
  assert.equal(await db.keys.delete("b"), 1);
  assert.equal(await db.keys.delete("b"), 0);
  await db.transact((tx) => void tx.keys().set("c", "new"));
  await db.keys.set("timed", "stays");
  assert.equal(await db.keys.ttl("timed"), Number.POSITIVE_INFINITY);
  assert.equal(await db.keys.hash.set("hash", { f: "new" }), 0);
  assert.equal(await db.keys.hash.delete("hash", "g"), 1);
  assert.equal((await db.keys.hash.getAll("hash")).length, 1);
  await db.zmap().set("z", "new");
  assert.equal(await keysOf(db), "a c d hash timed");
});

test("a corrupt key is left unchanged by commands that need its old value", async (context) => {
  const { db } = await damaged(context, "a");
  const needing = [
    () => db.keys.increment("a"),
    () => db.keys.set("a", "new", { nx: true }),
    () => db.keys.persist("a"),
    () => db.keys.hash.set("a", { f: "1" }),
  ];
  for (const command of needing) await assert.rejects(command(), { code: "CORRUPTION" });
  await assert.rejects(db.keys.get("a"), { code: "CORRUPTION" });
});

test("a corrupt key can be overwritten in a multi-command transaction", async (context) => {
  const { db } = await damaged(context, "a", "b");
  const conversation = db.converse();
  await conversation.begin();
  const { keys } = conversation.namespace("global");
  await keys.set("a", "new");
  await keys.delete("b");
  await conversation.commit("token");
  assert.equal(await keysOf(db), "a c d hash timed");
});
