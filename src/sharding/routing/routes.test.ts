import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { ShardPlacement } from "../../engine/layout/placement.ts";
import { SlotRoutingTable } from "./routes.ts";

test("hold() waits for commands in flight, and holds new commands until the new map", async () => {
  const routes = new SlotRoutingTable(new ShardPlacement(), new SimulatedClock());
  routes.enter();
  const held = routes.hold();
  const next = routes.runRouted(async () => routes.map.version);
  routes.leave();
  await held;
  routes.adopt(routes.map.towards(routes.map.evenlyOver([0, 1])));
  assert.equal(await next, 1);
  assert.throws(() => routes.check(0), {
    code: "UNAVAILABLE",
    details: { isMapOutdated: true, wasRun: false },
  });
});

test("a hold times out if a command is slow or the new map never arrives", async () => {
  const clock = new SimulatedClock();
  const routes = new SlotRoutingTable(new ShardPlacement(), clock);
  routes.enter();
  const all = Promise.all([routes.hold(), routes.runRouted(async () => "ran")]);
  await clock.advance(2_000);
  assert.deepEqual(await all, [undefined, "ran"]);
});
