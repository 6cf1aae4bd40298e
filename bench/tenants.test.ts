import assert from "node:assert/strict";
import { test } from "node:test";
import { tenantLoadNames } from "./support/tenant-loads.ts";
import { benchTenants } from "./tenants.ts";

test("benchTenants() measures each load, and finds each order and run exactly once", async () => {
  const sizes = { tenants: 2, share: 0, warmUp: 50, seconds: 0.5 };
  const table = await benchTenants({ ...sizes, processes: [2], only: tenantLoadNames });
  assert.equal(table.match(/^\| (?:orders|workflows) +\| +2 \|/gm)?.length, 2);
});
