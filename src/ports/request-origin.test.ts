import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedShards } from "../../test/support/simulated-shards.ts";
import { requestOrigin, stepOfRequest } from "./request-origin.ts";
import { Scheduler } from "./scheduler.ts";

test("a step is described with as much of its request as is known", () => {
  const origins = [requestOrigin("host:1", "a\tb"), "host:1", undefined];
  assert.deepEqual(
    origins.map((origin) => stepOfRequest("commit", origin).describe()),
    [
      { operation: "commit, started by a\tb", client: "host:1" },
      { operation: "commit", client: "host:1" },
      { operation: "commit" },
    ],
  );
});

test("the steps of a cross-shard MSET are named with their command", async (t) => {
  const all = await SimulatedShards.start(t, { count: 2, spread: 2 });
  const name = t.mock.method(Scheduler.prototype, "nameIfUnnamed");
  const pairs = Array.from({ length: 20 }, (_, at) => [`k${at}`, "v"]);
  assert.equal(await all.until(all.connect(0).call(["MSET", ...pairs.flat()])), "OK");
  const steps = name.mock.calls.map(({ arguments: [step, origin] }) => {
    return stepOfRequest(step, origin).describe().operation;
  });
  for (const step of ["branch.operate", "branch.prepare", "commit"])
    assert.ok(steps.includes(`${step}, started by mset`), `${step} in ${steps.join("; ")}`);
});
