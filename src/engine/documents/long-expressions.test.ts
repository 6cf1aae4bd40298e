import assert from "node:assert/strict";
import { test } from "node:test";
import { documentsDatabase, isCode } from "../../../test/support/documents-database.ts";
import { bson, documentOf } from "../../../test/support/documents-fixture.ts";
import { workMeter } from "../../base/work-meter.ts";
import type { BsonArray } from "../../bson/types.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";

/** Its time is the work that was done. */
class WorkClock extends SimulatedClock {
  readonly #start = workMeter.done;

  override monotonic(): number {
    return super.monotonic() + (workMeter.done - this.#start) / 20_000;
  }
}

/** Takes `rounds` times as many steps as the field n says. */
function long(rounds: number): unknown {
  const last = { $max: { $range: [0, "$n"] } };
  return { $sum: { $map: { input: { $range: [0, rounds] }, in: last } } };
}

test("maxTimeMS ends an expression wherever it stands", async () => {
  const { engine, documents, session, insert } = await documentsDatabase(new WorkClock());
  await insert({ _id: 1, n: 100_000 });
  const endless = long(100_000);
  const request = { bucket: "b", maxTimeMs: 20 };
  const pipeline = bson([{ $set: { endless } }]) as BsonArray;
  const first = async (cursor: ReturnType<typeof documents.find>) => (await cursor).next(9, 999);
  const runs = [
    () => first(documents.aggregate(session, { ...request, pipeline })),
    () => first(documents.find(session, { ...request, projection: documentOf({ endless }) })),
  ];
  for (const run of runs) await assert.rejects(async () => run(), isCode(50), String(run));
  await engine.close();
});
