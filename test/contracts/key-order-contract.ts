/** A scenario for strict per-key ordering that runs in real time on every kind of deployment. */
import assert from "node:assert/strict";
import type { Database, EventDelivery } from "../../src/index.ts";
import { dayMs, ignoreFailures } from "../support/library-database.ts";
import { until } from "../support/until.ts";

const topic = "ordered";
const group = "senders";
const idsOf = (key: string): string[] => Array.from("12345", (n) => key + n);

/** Blocks one key and postpones another. Returns a check to run after a restart or failover. */
export async function keyOrderScenario({ events }: Database): Promise<() => Promise<void>> {
  await refusesWithoutKeys(events);
  const limits = { perKey: { tag: "customer", ordered: true, onDead: "block" } } as const;
  assert.deepEqual((await events.limitGroup(group, topic, limits)).limits, limits);
  const at = Date.now();
  await events.publishBatch(
    Array.from("abc").flatMap((customer) => {
      return idsOf(customer).map((id) => ({ topic, id, at, payload: id, meta: { customer } }));
    }),
  );
  const started: string[] = [];
  const startsOf = (key: string): string => started.filter((id) => id.startsWith(key)).join(" ");
  const handle = async (event: EventDelivery): Promise<void> => {
    const isRepeated = started.includes(event.id);
    started.push(event.id);
    if (isRepeated) return;
    if (event.id === "a2") await event.nack("Flaky", { delayMs: 20 });
    if (event.id === "a4") await event.postponeKey(20);
    if (event.id === "b2") await event.nack("Broken", { final: true });
    if (event.id === "c1") await event.postponeKey(dayMs);
  };
  const workUntil = async (...ids: string[]): Promise<void> => {
    const worker = events.work({ topic, group, concurrency: 8, ...ignoreFailures }, handle);
    await until(() => ids.every((id) => started.includes(id)));
    await worker.close();
  };
  await workUntil("a5", "b2", "c1");
  await events.cancel({ topic, ids: ["c1"] });

  return async () => {
    const { items } = await events.listBlockedKeys({ topic, group });
    assert.deepEqual(items, [{ key: "b", id: "b2", waiting: 3 }]);
    await events.redriveDeadLetters({ topic, ids: ["b2"] });
    await workUntil("b5");
    const expected = ["a1 a2 a2 a3 a4 a4 a5", "b1 b2 b2 b3 b4 b5", "c1"];
    assert.deepEqual(Array.from("abc", startsOf), expected);
    assert.deepEqual((await events.listBlockedKeys({ topic, group })).items, []);
  };
}

/** Checks that postponeKey() in a group without keys throws and fails the attempt immediately. */
async function refusesWithoutKeys(events: Database["events"]): Promise<void> {
  const plain = { topic: "without-keys" };
  await events.configureTopic(plain.topic, { maxAttempts: 1 });
  await events.publish({ ...plain, id: "a", at: Date.now(), payload: "a" });
  const worker = events.work({ ...plain, ...ignoreFailures }, (event) => event.postponeKey(1));
  const result = await events.result(plain.topic, "a", { waitMs: Infinity });
  assert.match(JSON.stringify(result), /has no perKey limit/);
  await worker.close();
}
