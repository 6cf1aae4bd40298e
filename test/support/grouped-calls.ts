/** Transactions with many calls, which alternate between two topics. */
import type { TestContext } from "node:test";
import type { NamespaceEventsApi } from "../../src/engine/events/events-service.ts";
import type { RemoteTransactionEvents } from "../../src/engine/library/async-transaction-api.ts";
import { CallGroup } from "../../src/engine/library/call-group.ts";
import { ChangePreparer } from "../../src/models/events/changes/prepared-change.ts";
import { suspendRuns } from "./suspended-runs.ts";

export const groupedTopics = ["workflow.a", "workflow.b"];
const ids = Array.from({ length: 50 }, (_, n) => `r${n}`);
const FAR_TIME = Date.UTC(2100, 0);

type Call = (tx: RemoteTransactionEvents, topic: string, id: string) => Promise<unknown>;

/** Each call, and what summaryOfRuns() returns after the commit. */
export const groupedCalls = {
  start: [
    "150 pending, 0 moved, 0 running",
    (tx, topic, id) => {
      return tx.changeRun({
        operation: "startRun",
        request: { topic, id: topic === "workflow.a" ? `new-${id}` : id, input: "1", in: 1e9 },
      });
    },
  ],
  signal: [
    "0 pending, 0 moved, 100 running",
    (tx, topic, id) =>
      tx.changeRun({
        operation: "signalRun",
        request: { topic, id, name: "go", data: "1" },
        expected: true,
      }),
  ],
  cancelRun: [
    "0 pending, 0 moved, 0 running",
    (tx, topic, id) =>
      tx.changeRun({ operation: "cancelRun", request: { topic, id }, expected: true }),
  ],
  cancel: ["0 pending, 0 moved, 0 running", (tx, topic, id) => tx.cancel({ topic, ids: [id] })],
  "cancel of several ids": [
    "0 pending, 0 moved, 0 running",
    (tx, topic, id) => tx.cancel({ topic, ids: [`unknown-${id}`, id] }),
  ],
  reschedule: [
    "100 pending, 100 moved, 0 running",
    (tx, topic, id) => tx.reschedule({ topic, ids: [id] }, FAR_TIME + ids.indexOf(id)),
  ],
  interleaved: [
    "300 pending, 0 moved, 0 running",
    async (tx, topic, id) => {
      const fields = { id: `${topic}-${id}`, in: 1e9 };
      await tx.changeRun({
        operation: "startRun",
        request: { ...fields, topic: "workflow.a", input: "1" },
      });
      await tx.publish({ ...fields, topic: "workflow.b", payload: "1" });
    },
  ],
} satisfies Record<string, [after: string, call: Call]>;
export const unchangedRuns = "100 pending, 0 moved, 0 running";

export async function createRuns(events: NamespaceEventsApi): Promise<void> {
  for (const topic of groupedTopics) await suspendRuns(events, { topic, ids });
}

export async function callOnEachRun(tx: RemoteTransactionEvents, call: Call): Promise<void> {
  for (const id of ids) for (const topic of groupedTopics) await call(tx, topic, id);
}

export async function summaryOfRuns(events: NamespaceEventsApi): Promise<string> {
  const times: number[] = [];
  let running = 0;
  for (const topic of groupedTopics) {
    const { items } = await events.listPending({ topic, limit: 200 });
    times.push(...items.map(({ at }) => at));
    running += (await events.countRuns({ topic })).running ?? 0;
  }
  return `${times.length} pending, ${times.filter((at) => Math.abs(at - FAR_TIME) < ids.length).length} moved, ${running} running`;
}

/** Drafts even small cancels. The result lists for each attempt whether its group was applied. */
export function watchGroups(t: TestContext): boolean[] {
  const applied: boolean[] = [];
  const { apply } = CallGroup.prototype;
  t.mock.method(ChangePreparer.prototype, "isLarge", () => true);
  t.mock.method(
    CallGroup.prototype,
    "apply",
    function* (this: CallGroup, ...args: Parameters<typeof apply>) {
      yield* apply.apply(this, args);
      applied.push(this.isApplied);
    },
  );
  return applied;
}
