import assert from "node:assert/strict";
import { test } from "node:test";
import { serveDatabase } from "../../test/support/grpc-database.ts";
import { serveFakeEvents } from "../../test/support/grpc-fixture.ts";
import type { EventsApi } from "../engine/events/events-api.ts";
import type { ResultsApi } from "../engine/events/results-api.ts";
import { connect } from "./connect.ts";
import { createEventRpcOperations } from "./event-calls.ts";
import type { EventRpcOperations } from "./event-calls.ts";
import { RpcClient } from "./rpc-client.ts";
import type { RunsApi } from "../engine/events/runs-api.ts";

const hello = { topic: "t", id: "a", at: 5, payload: Buffer.from("Hello"), meta: { k: "v" } };
const minutely = { topic: "t", name: "n", cron: "* * * * *", payload: "x" };

type Ask = (events: EventsApi) => Promise<unknown>;

/** One case for each rpc. The results over the network must equal the engine's results. */
const calls: Readonly<
  Record<Exclude<keyof EventRpcOperations, keyof ResultsApi | keyof RunsApi>, Ask>
> = {
  cancel: (events) => events.cancel({ topic: "t", ids: ["a"] }),
  cancelEvents: (events) => events.cancelEvents({ topic: "t", ids: ["a"] }),
  reschedule: (events) => events.reschedule({ topic: "t", prefix: "" }, 9),
  rescheduleEvents: (events) => events.rescheduleEvents({ topic: "t", prefix: "" }, 9),
  eventState: (events) => events.eventState("t", "a"),
  listPending: (events) => events.listPending({ topic: "t", from: 1, to: 9, limit: 5, after: "x" }),
  get: (events) => events.get("t", "a"),
  schedule: (events) => events.schedule(minutely),
  listSchedules: (events) => events.listSchedules("t"),
  pauseSchedule: async (events) => {
    await events.schedule(minutely);
    return events.pauseSchedule("t", "n", true);
  },
  runSchedule: async (events) => {
    await events.schedule(minutely);
    return events.runSchedule("t", "n");
  },
  deleteSchedule: (events) => events.deleteSchedule("t", "n"),
  previewSchedule: (events) => events.previewSchedule({ cron: "* * * * *" }, { count: 2, from: 1 }),
  listDeadLetters: (events) => events.listDeadLetters({ topic: "t" }),
  redriveDeadLetters: (events) => events.redriveDeadLetters({ topic: "t", group: "g" }),
  purgeDeadLetters: (events) => events.purgeDeadLetters({ topic: "t", ids: ["a"] }),
  configureTopic: (events) => events.configureTopic("t", { retentionMs: 0, maxAttempts: 3 }),
  pauseTopic: (events) => events.pauseTopic("t", true),
  listTopics: (events) => events.listTopics(),
  deleteTopic: (events) => events.deleteTopic("t"),
  getGroup: (events) => events.getGroup("g"),
  listGroups: (events) => events.listGroups("orders"),
  deleteGroup: (events) => events.deleteGroup("g", "orders"),
  pauseGroup: (events) => events.pauseGroup("g", "orders", true),
  limitGroup: (events) => events.limitGroup("g", "orders", { concurrency: 2 }),
  listBlockedKeys: (events) => events.listBlockedKeys({ topic: "orders", group: "g" }),
  seekGroup: (events) => events.seekGroup("g", "orders", { partition: 0, position: { time: 5 } }),
  listPartitions: (events) => events.listPartitions("orders"),
  schedulerStatus: async (events) => {
    const { delayMsAverage, ...status } = await events.schedulerStatus();
    // The wire format has only whole milliseconds.
    return { ...status, delayMsAverage: Math.round(delayMsAverage) };
  },
  runRetention: (events) => events.runRetention({ topic: "t", maxAgeMs: 5 }),
};

const furtherCalls: Readonly<Record<string, Ask>> = {
  "get of nothing": (events) => events.get("t", "none"),
  "eventState of nothing": (events) => events.eventState("t", "none"),
  "getGroup of nothing": (events) => events.getGroup("unknown"),
  "seekGroup to the end": (events) => events.seekGroup("g", "orders", { position: "latest" }),
};

for (const [name, call] of Object.entries({ ...calls, ...furtherCalls })) {
  test(`createEventRpcOperations() return the same results as the engine: ${name}`, async (t) => {
    const { events: fake, listener } = await serveFakeEvents(t);
    const database = await connect(listener.address);
    t.after(() => database.close());
    await fake.publish(hello);
    const { lastOptions: asked } = fake;
    const overTheNetwork = await call(database.events);
    const askedOverTheNetwork = { ...asked };
    await fake.publish(hello);
    const directly = await call(fake);
    assert.deepEqual(overTheNetwork, directly);
    if (!name.endsWith("chedule")) assert.deepEqual(askedOverTheNetwork, asked);
  });
}

test("createEventRpcOperations() without rpcs use DataService, with the same results and checks", async (t) => {
  const { database, address } = await serveDatabase(t);
  const names = { isCommand: () => true, isCategory: () => true };
  await database.users.change("ann", ["on", ">p", "+@all", "~orders", "ns:shop"], names);
  await database.namespaces.create("shop");
  const connection = RpcClient.to(address, { username: "ann", password: "p" });
  t.after(() => connection.close());
  const remote = createEventRpcOperations(connection.inNamespace("shop"), {});
  const local = database.namespace("shop").events;
  await local.publishBatch([{ ...hello, topic: "orders" }, hello]);
  await remote.pauseGroup("g", "orders", true);
  assert.equal((await local.getGroup("g"))[0]?.paused, true);
  assert.deepEqual(await remote.get("orders", "a"), await local.get("orders", "a"));
  assert.deepEqual(
    (await remote.listTopics()).map(({ topic }) => topic),
    ["orders"],
  );
  await assert.rejects(remote.deleteTopic("t"), { code: "PERMISSION_DENIED" });
  await assert.rejects(remote.listPending({ topic: "orders", limit: 0 }), /query.limit 0/);
  const changes = await database.users.changes.list(() => true, { limit: 5 });
  assert.deepEqual(
    changes.map(({ operation }) => operation),
    ["paused the group"],
  );
});

test("createEventRpcOperations() reject with the engine's NOT_FOUND errors", async (t) => {
  const { listener } = await serveFakeEvents(t);
  const { events, close } = await connect(listener.address);
  t.after(close);
  await assert.rejects(events.pauseSchedule("t", "none", true), { code: "NOT_FOUND" });
});
