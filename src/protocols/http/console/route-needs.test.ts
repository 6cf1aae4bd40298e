/** That the needs are those of the real routes is tested in test/rights. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { routes } from "../routes.ts";
import { routeNeeds } from "./route-needs.ts";

test("every route without an operation has its needs, and all needs have a route", () => {
  const named = [...routeNeeds.keys()].filter((name) => !/^payloads$|:/.test(name));
  const others = routes.filter(({ operation }) => operation === undefined);
  assert.deepEqual(named.toSorted(), others.map(({ name }) => name).toSorted());
});
