/** Creates workflow runs that wait for the signal "go", without a worker. */
import assert from "node:assert/strict";
import type { NamespaceEventsApi } from "../../src/engine/events/events-service.ts";
import type { StepChange } from "../../src/models/events/run-data/run-requests.ts";

const wait = { name: "wait", kind: "signal", state: "waiting", signals: ["go"] } as const;

/** The topic must have no other run that is due. Each run reports progress, and saves `steps`. */
export async function suspendRuns(
  events: NamespaceEventsApi,
  { topic, ids, steps = [] }: { topic: string; ids: readonly string[]; steps?: StepChange[] },
): Promise<void> {
  await Promise.all(ids.map((id) => events.startRun({ topic, id, input: "1" })));
  const taken = await events.takeEncoded({ topic, group: "workers", count: ids.length, waitMs: 0 })
    .taken;
  assert.equal(taken.length, ids.length);
  const saves = taken.map(async ({ deliveryId }) => {
    const claimed = await events.claimRun({ topic, deliveryId });
    assert.ok(claimed.status === "claimed");
    await events.reportProgress(deliveryId, "half");
    const { revision } = claimed;
    await events.saveRun({
      topic,
      deliveryId,
      revision,
      steps: [...steps, wait],
      waits: ["wait"],
      wait: {},
    });
  });
  await Promise.all(saves);
}
