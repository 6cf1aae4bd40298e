import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeObject } from "../../../test/support/documents-fixture.ts";
import { memoryEngine } from "../../../test/support/memory-engine.ts";
import { readField } from "../../bson/read.ts";
import { toGenericIndexDefinition } from "../../models/documents/vector/vector-index.ts";
import { RealClock } from "../../ports/real-clock.ts";
import { SeededRandom } from "../../ports/seeded-random.ts";

const index = toGenericIndexDefinition({
  name: "v",
  field: "e",
  dimensions: 4,
  distance: "cosine",
});

/**
 * A transaction searches the rows, and other searches use the in-memory copy. The results must be
 * equal.
 */
test("the vectors in memory match the rows after any writes", async () => {
  const { engine } = await memoryEngine(new RealClock());
  const { documents } = engine;
  const writer = engine.openSession();
  const reader = engine.openSession();
  const random = new SeededRandom(7);
  const vector = () => Array.from({ length: 4 }, () => random.below(2_000) / 1_000 - 1.0001);
  const bucket = "b";
  const some = Array.from({ length: 2_000 }, (_, n) => encodeObject({ n, e: vector() }));
  await documents.createIndexes(writer.context, bucket, [index]);
  for (let round = 0; round < 60; round++) {
    const n = random.below(2_500);
    const filter = new Map([["n", n]]);
    if (round === 0) await documents.insert(writer.context, { bucket, documents: some });
    else if (round % 3 === 0)
      await documents.delete(writer.context, { bucket, filter, isMulti: true });
    else {
      const update = new Map([["$set", new Map([["e", vector()]])]]);
      await documents.update(writer.context, {
        bucket,
        filter,
        update,
        isMulti: false,
        isUpsert: true,
      });
    }
    const request = { bucket, field: "e", vector: Float32Array.from(vector()), count: 20 };
    await writer.settled();
    const inImage = await documents.searchVectors(reader.context, request);
    reader.begin();
    const inRows = await documents.searchVectors(reader.context, request);
    reader.rollback(reader.transaction ?? assert.fail());
    const shown = (found: typeof inRows) => {
      return found.map(({ score, document }) => [score, readField(document, "n")]);
    };
    assert.deepEqual(shown(inImage), shown(inRows), `round ${round}`);
  }
  await engine.close();
});
