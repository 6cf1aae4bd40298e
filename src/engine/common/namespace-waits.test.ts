import assert from "node:assert/strict";
import { test } from "node:test";
import { until } from "../../../test/support/until.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { NamespaceWaits } from "./namespace-waits.ts";

/** Starts a wait for each path. All paths lead to another namespace once `state.id` is changed. */
function startWaits(paths: readonly string[]) {
  const clock = new SimulatedClock();
  const waits = new NamespaceWaits(clock);
  const state = { id: 1, resolved: 0, ended: 0 };
  const namespaceId = () => (state.resolved++, state.id);
  for (const path of paths) {
    void waits.wait({ path, namespaceId }, { waitMs: Infinity }, ({ signal }) => {
      return new Promise((resolve) =>
        signal?.addEventListener("abort", () => resolve(state.ended++)),
      );
    });
  }
  state.resolved = 0;
  return { clock, waits, state };
}

test("NamespaceWaits resolves each path once for changes that are made together", async () => {
  const { waits, state } = startWaits(["a", "a", "b"]);
  state.id++;
  for (let count = 0; count < 20; count++) waits.endDisplaced(async () => {});
  await until(() => state.ended === 3);
  assert.equal(state.resolved, 2);
});

test("NamespaceWaits ends many waits in slices", async () => {
  const { clock, waits, state } = startWaits(Array.from({ length: 500 }, (_, n) => `t${n}`));
  state.id++;
  waits.endDisplaced(async () => {});
  while (state.ended < 500) {
    const before = state.ended;
    await new Promise<void>((resolve) => clock.soon(resolve));
    assert.ok(state.ended - before <= 100);
  }
});

test("NamespaceWaits ends no wait if the change is lost", async () => {
  const { clock, waits, state } = startWaits(["a"]);
  state.id++;
  waits.endDisplaced(() => Promise.reject(new Error("Lost")));
  await clock.advance(100);
  assert.deepEqual([state.resolved, state.ended], [1, 0]);
});
