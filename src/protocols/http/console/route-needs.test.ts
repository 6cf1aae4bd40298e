/** That the needs are those of the real routes is tested in test/rights. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { routes } from "../routes.ts";
import { routeNeeds } from "./route-needs.ts";

test("every route has its needs, and all needs have a route", () => {
  const named = [...routeNeeds.keys()].filter((name) => !/^payloads$|:/.test(name));
  assert.deepEqual(named.toSorted(), routes.map(({ name }) => name).toSorted());
});
