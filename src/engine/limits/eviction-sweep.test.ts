import assert from "node:assert/strict";
import { test } from "node:test";
import { openLimitsTestEngine } from "../../../test/support/limited-engine.ts";
import { until } from "../../../test/support/until.ts";
import { EvictionSweep } from "./eviction-sweep.ts";
import type { SweepVisitor } from "./eviction-sweep.ts";
import type { ReadView } from "../../store/base-tree.ts";

test("among small old keys and large new ones, eviction reads about five bytes for each", async (t) => {
  const { engine } = await openLimitsTestEngine({ ignoresQuotas: true });
  t.after(() => engine.close());
  await engine.namespaces.setCache("global", { maxBytes: 10_000_000, policy: "allkeys-lru" });
  await engine.transact((tx) => {
    for (let n = 0; n < 900; n++) tx.keys().set(`s${n}`, "s".repeat(100));
  });
  await engine.transact((tx) => {
    for (let n = 0; n < 20; n++) tx.keys().set(`l${n}`, "x".repeat(50_000));
  });
  let readBytes = 0;
  const { step } = EvictionSweep.prototype;
  t.mock.method(
    EvictionSweep.prototype,
    "step",
    function (this: EvictionSweep, view: ReadView, visitor: SweepVisitor) {
      const rank: SweepVisitor["rank"] = (key) => {
        readBytes += key.row.length;
        return visitor.rank(key);
      };
      step.call(this, view, { ...visitor, rank });
    },
  );
  await engine.namespaces.setCache("global", { maxBytes: 900_000 });
  await until(async () => (await engine.namespaces.getCache("global")).usedBytes <= 900_000);
  // One round samples the ranks, and about one more frees a fifth.
  assert.ok(readBytes <= 3_500_000, `${readBytes} bytes`);
});
