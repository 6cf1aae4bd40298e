/**
 * Writes and checks administrative state: histories, tasks, webhooks, past runs, limits, sessions
 * and the audit log. The written data must never change; see contents.ts.
 */
import assert from "node:assert/strict";
import type { Engine } from "../../src/engine/engine.ts";
import { until } from "../support/until.ts";

const topic = "hooks";
const caller = { namespace: "global", account: undefined };
const url = "https://shop.example/hook";
const FAR = Date.UTC(2090, 0, 1);
const DAY_MS = 86_400_000;

export async function writeAdminState(engine: Engine): Promise<void> {
  const { events, webhooks, limits, users } = engine;
  const monitor = engine.monitors.of("global");
  await events.configureTopic(topic, { maxAttempts: 1 });
  const post = async () => ({ status: 500, text: "broken", retryAfter: undefined });
  webhooks.start({ refusalOf: () => undefined, post });
  await webhooks.put(caller, { topic, group: "shop" }, { url });
  await events.publish({ topic, id: "dead", at: 1, payload: "x" });
  await until(async () => (await monitor.deadLetters({})).items.length > 0);
  // The engine may be that of an earlier build, in which startTask() is called startJob().
  const startTask: typeof monitor.startTask = Reflect.get(monitor, "startJob") ?? monitor.startTask;
  await startTask.call(monitor, { action: "retry", filter: { topic }, at: FAR });
  await events.schedule({ topic: "leap", name: "day", cron: "0 3 29 2 *", payload: "x" });
  await events.runSchedule("leap", "day");
  await limits.set({ kind: "namespaces", name: "global" }, { pendingEvents: 7000 });
  await users.changes.record({ name: "ann" }, { operation: "paused the topic" });
  await engine.keys.set("token", (await users.logins.begin("default", undefined)).token);
}

/** Checks the state. The clock must be at the time of writing, as much of it expires in days. */
export async function checkAdminState(engine: Engine): Promise<void> {
  const { webhooks, limits, users, clock } = engine;
  const monitor = engine.monitors.of("global");
  assert.deepEqual(
    (await webhooks.list(caller)).map((each) => each.url),
    [url],
  );
  const life = await monitor.eventDetails(topic, "dead");
  assert.match(JSON.stringify(life?.history), /broken/);
  assert.deepEqual(
    (await monitor.deadErrors({})).errors.map(({ count }) => count),
    [1],
  );
  assert.deepEqual(
    (await monitor.tasks()).map(({ action, at }) => [action, at]),
    [["retry", FAR]],
  );
  const { schedules } = await monitor.runs({ from: clock.now() - DAY_MS, to: clock.now() });
  assert.deepEqual(
    schedules[0]?.runs.map(({ outcome }) => outcome),
    ["ran"],
  );
  assert.match(JSON.stringify(limits.list()), /"pendingEvents".*\b7000\b/);
  const changes = await users.changes.list(() => true, { limit: 10 });
  assert.equal(changes.find(({ user }) => user === "ann")?.operation, "paused the topic");
  assert.equal(users.logins.find(String(await engine.keys.get("token")))?.user, "default");
}
