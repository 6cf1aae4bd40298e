import assert from "node:assert/strict";
import { bucketScenario } from "../../../../test/support/bucket-client.ts";

const places = [
  { name: "alpha", at: [0.1, 0.2, 0.3] },
  { name: "beta", at: [0.4, 0.5, 0.6] },
  { name: "gamma", at: [0.7, 0.8, 0.9] },
];

bucketScenario("BUCKET.VECTOR finds the most similar documents", async (client) => {
  const $vector = { field: "at", dimensions: 3, distance: "cosine" };
  await client.ask("BUCKET.CREATE", "b", "INDEXES", { $vector });
  await client.ask("BUCKET.INSERT", "b", "DOCS", ...places, { name: "nowhere" });
  const search = async (vector: unknown, ...options: readonly unknown[]) => {
    const shape = ["PROJECTION", { name: 1, _id: 0 }];
    return client.ask("BUCKET.VECTOR", "b", "at", vector, ...options, ...shape);
  };
  const beta = { score: 1, entry: { name: "beta" } };
  const gamma = { score: 0.9990954399108887, entry: { name: "gamma" } };
  const alpha = { score: 0.9873158931732178, entry: { name: "alpha" } };
  const vector = [0.4, 0.5, 0.6];
  assert.deepEqual(await search(vector), [beta, gamma, alpha]);
  assert.deepEqual(await search(Buffer.from(Float32Array.from(vector).buffer), "TOP", 1), [beta]);
  assert.deepEqual(await search(vector, "THRESHOLD", 0.99), [beta, gamma]);
  assert.deepEqual(await search(vector, "FILTER", { name: "alpha" }), [alpha]);
  const few = ["FILTER", { name: "alpha" }, "MAX-SCAN-CANDIDATES", 2];
  assert.deepEqual(await search(vector, ...few), []);
  await client.ask("BUCKET.UPDATE", "b", { name: "alpha" }, { $set: { at: [4, 5, 6] } });
  await client.ask("BUCKET.DELETE", "b", { name: "beta" });
  assert.deepEqual(await search(vector), [{ ...alpha, score: 1 }, gamma]);
});

bucketScenario("BUCKET.VECTOR checks its arguments", async (client) => {
  const $vector = { field: "at", dimensions: 3, distance: "cosine", name: "v" };
  await client.ask("BUCKET.CREATE", "b", "INDEXES", { $vector });
  const search = (...args: readonly unknown[]) => client.ask("BUCKET.VECTOR", "b", ...args);
  const cases: readonly (readonly [args: readonly unknown[], message: string])[] = [
    [["x", [1]], "No vector index exists for the field 'x'"],
    [["at", [1]], "Vector must have the 3 dimensions of the index 'v': it has 1"],
    [["at", "abc"], "Vector must be an array of numbers, or little-endian 32-bit floats"],
    [["at", [1, 2, 3], "TOP", -1], "TOP argument must be a non-negative integer"],
    [["at", [1, 2, 3], "OVERQUERY", 0.5], "OVERQUERY argument must be >= 1.0"],
    [
      ["at", [1, 2, 3], "MAX-SCAN-CANDIDATES", 0],
      "MAX-SCAN-CANDIDATES argument must be a positive integer",
    ],
    [["at", [1, 2, 3], "NEAR", 0], "Unknown 'NEAR' argument"],
  ];
  for (const [args, message] of cases) assert.equal(await search(...args), `-ERR ${message}`);
});
