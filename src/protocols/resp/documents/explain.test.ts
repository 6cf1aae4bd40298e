import assert from "node:assert/strict";
import { mock } from "node:test";
import { bucketScenario } from "../../../../test/support/bucket-client.ts";
import { ReplyWriter } from "../reply-writer.ts";

/** Lists the type and index of each plan node, in execution order. */
function nodesOf(plan: unknown): readonly string[] {
  const { nodeType, index, next } = plan as Readonly<Record<string, unknown>>;
  const own = index === undefined ? String(nodeType) : `${String(nodeType)} ${String(index)}`;
  return next === undefined ? [own] : [own, ...nodesOf(next)];
}

bucketScenario("BUCKET.EXPLAIN tells how documents are found", async (client) => {
  const fields = ["a", "b"].map((selector) => ({ selector, bson_type: "int32" }));
  const schema = { age: { bson_type: "int32", name: "age" }, $compound: [{ name: "ab", fields }] };
  await client.ask("BUCKET.CREATE", "b", "INDEXES", schema);
  await client.ask("BUCKET.INSERT", "b", "DOCS", { age: 1, a: 1, b: 1 }, { age: 2, a: 1, b: 2 });
  const cases: readonly (readonly [query: object, nodes: readonly string[]])[] = [
    [{}, ["FullScan primary-index"]],
    [{ x: 1 }, ["FullScan primary-index"]],
    [{ age: 1 }, ["IndexScan age"]],
    [{ age: { $gt: 1, $lt: 5 } }, ["RangeScan age"]],
    [{ age: { $in: [1, 2] } }, ["Union"]],
    [{ age: 1, x: 1 }, ["IndexScan age", "TransformWithResidualPredicate"]],
    [{ a: 1, b: { $gt: 1 } }, ["CompoundIndexScan ab"]],
    [{ $or: [{ age: 1 }, { a: 1 }] }, ["Union"]],
    [{ _id: "65f0a1b2c3d4e5f601234567" }, ["IndexScan primary-index"]],
  ];
  for (const [query, nodes] of cases) {
    const said = (await client.ask("BUCKET.EXPLAIN", "b", query)) as { readonly plan: unknown };
    assert.deepEqual(nodesOf(said.plan), nodes, JSON.stringify(query));
  }
});

bucketScenario("BUCKET.EXPLAIN ANALYZE runs the query", async (client) => {
  await client.ask("BUCKET.INSERT", "b", "DOCS", { n: 1 }, { n: 2 });
  const query = { n: { $ne: 1 }, $or: [{ x: { $exists: false } }, { t: { $size: 2 } }] };
  const said = (await client.ask("BUCKET.EXPLAIN", "b", query, "ANALYZE")) as {
    readonly plan: { readonly predicate: unknown };
    readonly analysis: Readonly<Record<string, number>>;
  };
  const predicate = (selector: string, operator: string, operand: string) => {
    return { type: "PREDICATE", selector, operator, operand };
  };
  const either = [predicate("x", "EXISTS", "false"), predicate("t", "SIZE", "2")];
  assert.deepEqual(said.plan.predicate, {
    type: "AND",
    children: [predicate("n", "NE", "1"), { type: "OR", children: either }],
  });
  assert.equal(said.analysis["documents_examined"], 2);
  assert.equal(said.analysis["documents_returned"], 1);
});

bucketScenario("BUCKET.EXPLAIN COUNT tells that a count reads only the index", async (client) => {
  await client.ask("BUCKET.CREATE", "b", "INDEXES", { n: { bson_type: "int32", name: "n" } });
  await client.ask("BUCKET.INSERT", "b", "DOCS", { n: 1 }, { n: 2 }, { n: 3, x: 1 });
  const cases = [
    [{}, ["StoredCount", 0, 3]],
    [{ n: { $gt: 1 } }, ["CountScan n", 0, 2]],
    [{ x: 1 }, ["FullScan primary-index", 3, 1]],
  ] as const;
  for (const [query, expected] of cases) {
    const said = await client.ask("BUCKET.EXPLAIN", "b", query, "COUNT", "ANALYZE");
    const { plan, analysis } = said as {
      readonly plan: unknown;
      readonly analysis: Readonly<Record<string, number>>;
    };
    const read = [analysis["documents_examined"], analysis["documents_returned"]];
    assert.deepEqual([...nodesOf(plan), ...read], expected);
  }
});

bucketScenario(
  "BUCKET.EXPLAIN writes a large plan in steps, and the same plan in MULTI",
  async (client) => {
    await client.ask("BUCKET.INSERT", "b", "DOCS", { a: 1 });
    const query = { $or: Array.from({ length: 500 }, (_, n) => ({ a: n, b: n })) };
    const written = mock.method(ReplyWriter.prototype, "value").mock;
    try {
      const said = await client.ask("BUCKET.EXPLAIN", "b", query);
      assert.ok(written.calls.every(({ arguments: [value] }) => !Array.isArray(value)));
      client.connection.ask(["MULTI"], ["BUCKET.EXPLAIN", "b", JSON.stringify(query)]);
      await client.connection.match(/QUEUED\r\n$/);
      assert.deepEqual(await client.ask("EXEC"), [said]);
    } finally {
      written.restore();
    }
  },
);
