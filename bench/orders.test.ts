import assert from "node:assert/strict";
import { test } from "node:test";
import { benchOrders, rowNames } from "./orders.ts";

test("benchOrders() measures every row, and finds each order exactly once", async () => {
  const table = await benchOrders({ only: rowNames, count: 40, warmUp: 8, runs: 1 });
  assert.equal(
    table.match(/^\| [^|]*(?:caller|worker)[^|]* \| [\d.,]+ \|/gm)?.length,
    rowNames.length,
  );
});
