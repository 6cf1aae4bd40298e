/** The tests in test/rights compare these requirements with the behaviour of the real routes. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { routes } from "../routes.ts";
import { permissionChecksByRoute } from "./permission-checks-by-route.ts";

test("every route without an operation has a requirement, and every requirement has a route", () => {
  const named = [...permissionChecksByRoute.keys()].filter((name) => !/^payloads$|:/.test(name));
  const others = routes.filter(({ operation }) => operation === undefined);
  assert.deepEqual(named.toSorted(), others.map(({ name }) => name).toSorted());
});
