import assert from "node:assert/strict";
import { test } from "node:test";
import { mongoCommandRunner } from "../../../../test/support/mongo-fixture.ts";

test("commands are checked against the version of the API that they name", async (t) => {
  const ask = await mongoCommandRunner(t);
  const strict = { apiVersion: "1", apiStrict: true };
  const aggregate = (stage: object) => {
    return { aggregate: "c", pipeline: [stage], cursor: {}, ...strict };
  };
  const cases = [
    [{ find: "c", ...strict, apiDeprecationErrors: true }, undefined],
    [{ distinct: "c", key: "a", apiVersion: "1" }, undefined],
    [aggregate({ $project: { a: { $literal: { $indexStats: {} } } } }), undefined],
    [{ ping: 1, apiVersion: "2" }, 322],
    [{ ping: 1, apiVersion: 1 }, 14],
    [{ ping: 1, apiVersion: "1", apiStrict: 1 }, 14],
    [{ ping: 1, apiStrict: false }, 4886600],
    [{ distinct: "c", key: "a", ...strict }, 323],
    [{ find: "c", tailable: false, ...strict }, 323],
    [aggregate({ $collStats: { storageStats: {} } }), 323],
    [aggregate({ $unionWith: { coll: "c", pipeline: [{ $indexStats: {} }] } }), 323],
    [{ createIndexes: "c", indexes: [{ key: { a: "text" }, name: "a" }], ...strict }, 323],
  ] as const;
  for (const [command, code] of cases) {
    assert.equal((await ask(command))["code"], code, JSON.stringify(command));
  }
});
