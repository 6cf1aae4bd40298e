import assert from "node:assert/strict";
import { cpSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { runShards } from "../../../test/support/linked-shards.ts";
import type { Engine } from "../../engine/engine.ts";
import { open } from "../../engine/open/open.ts";
import { repairDirectory } from "../repair-command.ts";
import { repairDatabaseFiles } from "./repair-data.ts";
import { createRepairDependencies } from "./repair-dependencies.ts";

const six = [0, 1, 2, 3, 4, 5];
const write = (meta: Engine, line: (n: number) => string) =>
  meta.series("db").write(six.map(line).join("\n"));

async function count(meta: Engine, query: string): Promise<number> {
  return (await meta.series("db").query(query)).flatMap(({ rows }) => rows).length;
}

async function repairAtOnce(path: string): Promise<void> {
  await repairDirectory(path, true);
}

async function repairAfterInterruption(path: string): Promise<void> {
  await repairDatabaseFiles(path, createRepairDependencies(), { acceptLoss: true });
  await assert.rejects(open(path, { isShard: true }), /repair of .* was interrupted/);
  await repairDirectory(path, false);
}

/** Returns a repaired database of three shards, whose shard 0 has lost the writes of `work`. */
async function loseOnMetaShard(
  t: TestContext,
  work: Parameters<typeof runShards>[1],
  repair = repairAtOnce,
) {
  const folder = mkdtempSync(join(tmpdir(), "cronosdb-ids-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const path = join(folder, "data");
  const copyMetaShard = (from: string, to: string): void => {
    for (const name of ["records", "store"]) {
      rmSync(join(to, name), { recursive: true, force: true });
      cpSync(join(from, name), join(to, name), { recursive: true });
    }
  };
  await runShards(path, async (meta, shards) => {
    await shards.spreadOver(3);
    await meta.series("db").query("CREATE DATABASE db");
    await write(meta, (n) => `p,host=${n} v=0 0`);
    await count(meta, "SELECT * FROM p");
  });
  copyMetaShard(path, folder);
  await runShards(path, work);
  copyMetaShard(folder, path);
  await repair(path);
  return path;
}

async function checkNewIds(t: TestContext, repair: typeof repairAtOnce): Promise<void> {
  const keys = six.map((n) => `key:${n}`);
  const path = await loseOnMetaShard(
    t,
    async (meta) => {
      await write(meta, (n) => `p,host=${n} unsealed=1,sealed=1 1\nq,host=${n} v=1 1`);
      await meta.seriesModels.points.seal();
      await write(meta, (n) => `p,host=${n} unsealed=2 2\np,host=lost${n} v=2 2`);
      await count(meta, "SELECT * FROM p");
      await meta.namespaces.create("lost");
      for (const key of keys) await meta.namespace("lost").keys.set(key, "lost");
    },
    repair,
  );
  await runShards(path, async (meta) => {
    await write(meta, (n) => `p,host=${n} a=3,b=3 3\nr,host=${n} v=3 3\np,host=new${n} v=3 3`);
    await meta.namespaces.create("new");
    const values = await Promise.all(keys.map((key) => meta.namespace("new").keys.get(key)));
    const found = {
      fields: await count(meta, "SELECT a, b FROM p"),
      measurement: await count(meta, "SELECT * FROM r"),
      series: await count(meta, "SELECT v FROM p WHERE host =~ /new/"),
      keys: values.filter((value) => value !== undefined).length,
    };
    assert.deepEqual(found, { fields: 6, measurement: 6, series: 6, keys: 0 });
  });
}

test("after a loss on shard 0, new fields, series and namespaces show no lost data", (t) =>
  checkNewIds(t, repairAtOnce));

test("a repair that stops before it has reserved the ids must be run again", (t) =>
  checkNewIds(t, repairAfterInterruption));

test("after a loss on shard 0, the shards store points that reuse a record's index", async (t) => {
  let index = 0;
  const writeAtIndex = async (meta: Engine, time: number): Promise<void> => {
    const { shard } = meta.shardParts.series;
    index ||= shard.nextIndex + 30;
    while (shard.nextIndex < index) await shard.execute((tx) => tx.delete("\xff"));
    await write(meta, (n) => `p,host=${n} v=1 ${time}`);
    assert.equal(await count(meta, `SELECT v FROM p WHERE time = ${time}`), 6);
  };
  const path = await loseOnMetaShard(t, (meta) => writeAtIndex(meta, 1));
  await runShards(path, (meta) => writeAtIndex(meta, 2));
});

test("a repair of shard 0 names a shard whose ids it cannot read", async (t) => {
  const path = await loseOnMetaShard(t, async () => {});
  writeFileSync(join(path, "shards/1/store/runs/manifest"), "damaged");
  const { lost } = await repairDirectory(path, true);
  assert.match(lost.join(), /Shard 1 cannot be read/);
});
