/** Compares queries on a collection divided into three parts with queries on an undivided copy. */
import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import { documentsDatabase, numberedDocuments } from "./documents-database.ts";
import { bson, documentOf, encodeObject, toPlain } from "./documents-fixture.ts";
import { must } from "../../src/base/assert.ts";
import { readDocument } from "../../src/bson/read.ts";
import type { BsonArray } from "../../src/bson/types.ts";
import { compiledRulesOfBucket } from "../../src/models/documents/bucket-rules.ts";
import { BucketCatalog } from "../../src/models/documents/catalog.ts";
import { toGenericIndexDefinition } from "../../src/models/documents/vector/vector-index.ts";
import { skipYieldPoints } from "../../src/mql/steps.ts";
import type { PausableIterable } from "../../src/mql/steps.ts";
import { planShardedFind } from "../../src/mql/divided/split-find.ts";
import type { CrossShardFindRequest } from "../../src/mql/divided/split-find.ts";
import { planShardedPipeline } from "../../src/mql/divided/split-pipeline.ts";

const rows = numberedDocuments(40, (id) => ({
  a: id % 4,
  ...(id % 5 > 0 && { n: [id, BigInt(id), id / 4, null, "text"][(id % 7) % 5] }),
  tags: ["x", "y", "z"].slice(id % 4),
  words: `${"red ".repeat(id % 2 === 0 ? 1 : 0)}${"blue ".repeat(1 + ((id * 7) % 40))}`,
  place: [(id * 11) % 40, 0],
}));
const parts = ["p0", "p1", "p2"];
const indexes = [{ words: "text" }, { place: "2d" }].map((key) => ({ key: documentOf(key) }));
const vector = { name: "v", field: "place", dimensions: 2, distance: "euclidean" } as const;

function shown(steps: PausableIterable<Buffer>): unknown[] {
  return Array.from(skipYieldPoints(steps), (row) => toPlain(readDocument(row)));
}

export async function dividedQueryChecker(t: TestContext) {
  const { documents, session, engine } = await documentsDatabase();
  t.after(() => engine.close());
  for (const bucket of ["whole", ...parts]) {
    const own = rows.filter((_, at) => bucket === "whole" || bucket === parts[at % 3]);
    await documents.createIndexes(session.context, bucket, [
      ...indexes,
      toGenericIndexDefinition(vector),
    ]);
    await documents.insert(session.context, { bucket, documents: own.map(encodeObject) });
  }
  await session.settled();
  const ask = async (bucket: string, request: CrossShardFindRequest | { pipeline: BsonArray }) => {
    const cursor = await ("pipeline" in request
      ? documents.aggregate(session.context, { bucket, ...request })
      : documents.find(session.context, { bucket, ...request }));
    const found: (Buffer | undefined)[] = [];
    while (!cursor.isExhausted) found.push(undefined, ...(await cursor.next(5, Infinity)));
    cursor.close();
    return found;
  };
  const whole = must(new BucketCatalog().find(engine.shardParts.shard.tip, 0, "whole"));
  const context = { now: 0, searchIndexes: compiledRulesOfBucket(whole).searchIndexes };
  /** Checks one query and returns the number of documents that the parts sent for merging. */
  return async (given: object): Promise<number> => {
    const request = Array.isArray(given)
      ? { pipeline: bson(given) as BsonArray }
      : (Object.fromEntries(documentOf({ ...given })) as CrossShardFindRequest);
    const split =
      "pipeline" in request
        ? must(planShardedPipeline(request.pipeline, context))
        : planShardedFind(request, context);
    const sent = await Promise.all(parts.map((bucket) => ask(bucket, split.part)));
    const merged = shown(split.merge(sent, { find: () => [] }));
    assert.deepEqual(merged, shown(await ask("whole", request)), JSON.stringify(given));
    return shown(sent.flat()).length;
  };
}
