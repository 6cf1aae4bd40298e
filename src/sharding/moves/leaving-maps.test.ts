import assert from "node:assert/strict";
import { test } from "node:test";
import { memoryEngine } from "../../../test/support/memory-engine.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { LeavingMaps } from "./leaving-maps.ts";
import { rowsOf } from "../../engine/layout/rows.ts";

test("the pieces of LeavingMaps add up to a map that is changed meanwhile", async (t) => {
  const { engine } = await memoryEngine(new SimulatedClock());
  t.after(() => engine.close());
  const { shard } = engine.shardParts;
  await engine.namespaces.create("leaves");
  const fill = (value: string) =>
    engine.transact((tx) => {
      for (let n = 1_000; n < 4_000; n++) {
        for (const name of ["global", "leaves"]) tx.zmap(name).set(String(n), value);
      }
    });
  await fill("x".repeat(1_000));
  const leaving = new LeavingMaps(shard, (id) => id === 1);
  const copy = new Map<string, Uint8Array>();
  for (let [round, isLast] = [0, false]; !isLast; round++) {
    const piece = await leaving.next(shard.durableIndex);
    assert.ok(piece.changes.length <= 2_048);
    for (const [row, what] of piece.changes) {
      if (typeof what === "object") copy.set(row, what);
      else
        for (const key of copy.keys())
          if (key >= row && key < (what ?? `${row}\0`)) copy.delete(key);
    }
    if (round === 0) await fill("new");
    if (round === 1) await engine.zmap("leaves").deleteRange({ begin: "1100", end: "3900" });
    if (round === 2) await engine.zmap("leaves").delete("1000");
    isLast = piece.isLast;
  }
  leaving.close();
  const expected = rowsOf(shard.tip, "Z\0\0\0\x01").map(([key]) => [key, "new"]);
  const copied = Array.from(copy, ([row, value]) => [row.slice(5), String(value)]);
  assert.deepEqual([copied.length, copied.sort()], [199, expected]);
});
