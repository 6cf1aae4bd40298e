/** Compares the query planner with mongod's on the same random documents, indexes and queries. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { inspect } from "node:util";
import type { Collection, Hint } from "mongodb";
import { MongoDatabase } from "../support/mongo-database.ts";
import { withMongod } from "../support/mongod.ts";
import { RandomQueries } from "../support/random-queries.ts";
import type { RandomQuery } from "../support/random-queries.ts";
import { requireServer } from "../support/real-server.ts";
import { reportSeedOnFailure, seeds } from "../support/torture.ts";

async function costOf(
  collection: Collection,
  { filter, ...options }: RandomQuery & { hint?: Hint },
) {
  const { executionStats } = await collection.find(filter, options).explain("executionStats");
  const { nReturned: returned, totalDocsExamined: examined } = executionStats;
  return { returned, examined } as Record<"returned" | "examined", number>;
}

async function compare(seed: number, ours: Collection, theirs: Collection): Promise<void> {
  const random = new RandomQueries(seed);
  const documents = random.documents(2_000);
  const indexes = random.indexes();
  for (const collection of [ours, theirs]) {
    await collection.createIndexes(indexes);
    await collection.insertMany(documents);
  }
  for (let count = 0; count < 100; count++) {
    const query = random.query();
    const [own, other] = await Promise.all([costOf(ours, query), costOf(theirs, query)]);
    const shown = inspect({ own, other, query, indexes }, { depth: null, breakLength: Infinity });
    if (other.returned < own.returned && JSON.stringify(query).includes("$expr")) {
      // For an $expr with $lte in an $or, mongod 8 may use a sparse index and miss the documents
      // without the field. Its collection scan has the right result, but no comparable cost.
      const scan = await costOf(theirs, { ...query, hint: { $natural: 1 } });
      assert.equal(own.returned, scan.returned, shown);
      continue;
    }
    assert.equal(own.returned, other.returned, shown);
    // Treat zero as one, because the planner only tries other indexes after a non-matching
    // document.
    assert.ok(own.examined <= 3 * Math.max(other.examined, 1), shown);
  }
}

test("a query examines at most 3 times as many documents as in mongod", async (t) => {
  const program = requireServer(t, "mongod");
  if (program === undefined) return;
  const ours = await (await MongoDatabase.start([], t)).connect();
  await withMongod(program, async ({ client: theirs }) => {
    for (const seed of seeds(5, 200)) {
      const of = (client: typeof ours): Collection => client.db("random").collection(`c${seed}`);
      await reportSeedOnFailure(seed, () => compare(seed, of(ours), of(theirs)));
    }
  });
});
