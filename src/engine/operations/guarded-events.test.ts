import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { memoryEngine } from "../../../test/support/memory-engine.ts";
import { encodeBytesField, encodeVarintField } from "../../base/protobuf.ts";
import { open } from "../open/open.ts";
import { authenticateHeader } from "../auth/request-auth.ts";
import { withEventPermissionChecks } from "./guarded-events.ts";

const names = { isCommand: () => true, isCategory: () => true };
const denied = { code: "PERMISSION_DENIED" };
const silent = { deliver: () => true, ended: () => {} };

function basic(name: string, password: string): string {
  return `Basic ${Buffer.from(`${name}:${password}`).toString("base64")}`;
}

test("authenticateHeader: no header means the default user, initially without a password", async () => {
  const db = await open(":memory:");
  const { users } = db;
  assert.equal(authenticateHeader(users, undefined), users.default);
  await users.change("ann", ["on", ">secret"], names);
  assert.equal(authenticateHeader(users, basic("ann", "secret")).name, "ann");
  const refused = { code: "UNAUTHENTICATED" };
  assert.throws(() => authenticateHeader(users, basic("ann", "other")), refused);
  assert.throws(() => authenticateHeader(users, basic("nobody", "secret")), refused);
  assert.throws(() => authenticateHeader(users, "Bearer abc"), refused);
  users.requirePassword("p:w");
  assert.throws(() => authenticateHeader(users, undefined), refused);
  assert.equal(authenticateHeader(users, basic("default", "p:w")), users.default);
  await db.close();
});

/** An Event message. */
function encoded(topic: string): Buffer {
  const id = encodeBytesField(1, "2");
  const at = encodeVarintField(2, 1);
  return Buffer.concat([id, at, encodeBytesField(3, "x"), encodeBytesField(4, topic)]);
}

test("withEventPermissionChecks: topics are keys, operations are commands, at each call", async () => {
  const db = await open(":memory:");
  await db.users.change("ann", ["on", "nopass", "~mail*", "+event.publish", "+@read"], names);
  const account = db.users.find("ann");
  assert.ok(account !== undefined);
  const events = withEventPermissionChecks(db.events, { account, namespace: "global" });
  const event = { topic: "mail", id: "1", at: 1, payload: "x" };
  await events.publish(event);
  await assert.rejects(events.publish({ ...event, topic: "other" }), denied);
  await assert.rejects(events.publishBatch([event, { ...event, topic: "other" }]), denied);
  const batch = Buffer.concat(
    ["mail", "other"].map((topic) => encodeBytesField(1, encoded(topic))),
  );
  await assert.rejects(events.publishBatchEncoded(batch), denied);
  assert.equal((await events.get("mail", "1"))?.id, "1");
  await assert.rejects(events.get("other", "1"), denied);
  await assert.rejects(events.cancel({ topic: "mail", ids: ["1"] }), denied);
  assert.throws(() => events.subscribe({ topic: "mail" }), denied);
  await assert.rejects(events.deleteTopic("mail"), denied);
  await assert.rejects(events.settleEncoded("d", { ok: true }), denied);
  const elsewhere = withEventPermissionChecks(db.events, { account, namespace: "shop" });
  await assert.rejects(elsewhere.publish(event), denied);
  await db.users.change("ann", ["+@all"], names);
  assert.equal(await events.deleteTopic("mail"), true);
  await db.close();
});

/** Returns the events of "mail" and "secret" in "global", guarded for user ann with these rules. */
async function eventsOfAnn(t: TestContext, rules: string) {
  const { engine } = await memoryEngine();
  t.after(() => engine.close());
  for (const topic of ["mail", "secret"]) {
    await engine.events.publish({ topic, id: "due", at: 1, payload: "x" });
    await engine.events.publish({ topic, id: "later", at: 9e12, payload: "x" });
    await engine.events.schedule({ topic, name: "s", cron: "0 0 1 1 *", payload: "hidden" });
    await engine.events.createGroup("g", topic);
  }
  await engine.users.change("ann", ["on", "nopass", ...rules.split(" ")], names);
  const account = engine.users.find("ann");
  assert.ok(account !== undefined);
  return {
    engine,
    events: withEventPermissionChecks(engine.events, { account, namespace: "global" }),
  };
}

test("withEventPermissionChecks: listings and statistics cover only readable topics", async (t) => {
  const { engine, events } = await eventsOfAnn(t, "~mail* %W~secret +@all");
  const topicsOf = (items: readonly { readonly topic: string }[]): readonly string[] => {
    return [...new Set(items.map(({ topic }) => topic))];
  };
  const lists = {
    listTopics: await events.listTopics(),
    listSchedules: await events.listSchedules(),
    listGroups: await events.listGroups(),
    getGroup: await events.getGroup("g"),
    listPartitions: await events.listPartitions(),
  };
  for (const [name, items] of Object.entries(lists)) {
    assert.deepEqual(topicsOf(items), ["mail"], name);
  }
  const { pending, ready } = await events.schedulerStatus();
  assert.deepEqual({ pending, ready }, { pending: 1, ready: 1 });
  const counts = await events.countsOfTopics();
  assert.deepEqual([counts.topics, counts.schedules, counts.eventsPending], [1, 1, 1]);
  assert.equal((await engine.events.listTopics()).length, 2);
  const isTold = await events.subscribeEncoded({ topic: "secrets" }, silent).catch(String);
  assert.match(String(isTold), /PERMISSION_DENIED|may not use/);
  const near = await events.subscribeEncoded({ topic: "mail2" }, silent);
  assert.match(near.warning ?? "", /did you mean mail\?/);
  await engine.users.change("ann", ["%R~secre"], names);
  assert.equal((await events.subscribeEncoded({ topic: "secre" }, silent)).warning, undefined);
});

test("withEventPermissionChecks: changing all topics requires access to all, unless one is named", async (t) => {
  const { engine, events } = await eventsOfAnn(t, "~mail* %R~* +@all");
  await assert.rejects(events.runRetention({ maxAgeMs: 0 }), {
    code: "PERMISSION_DENIED",
    message: "User ann may not use topic *: name a topic",
  });
  await assert.rejects(events.runRetention({ topic: "secret" }), denied);
  assert.equal((await events.runRetention({ topic: "mail" })).eventsRemoved, 0);
  await engine.users.change("ann", ["allkeys"], names);
  assert.equal((await events.runRetention()).eventsRemoved, 0);
});

test("withEventPermissionChecks: no operation does what was denied by name", async (t) => {
  const event = { topic: "mail", id: "later", at: 9e12, payload: "y" };
  const runs = { topic: "mail", name: "new", cron: "0 0 1 1 *", payload: "x" };
  const moved = { topic: "mail", group: "g", replay: true };
  type Events = Awaited<ReturnType<typeof eventsOfAnn>>["events"];
  const rows: readonly (readonly [denied: string, run: (events: Events) => Promise<unknown>])[] = [
    ["event.cancel", (events) => events.publish(event, { replace: true })],
    ["event.cancel", (events) => events.publishBatch([event], { replace: true })],
    ["event.publish", (events) => events.schedule(runs)],
    ["event.publish", (events) => events.runSchedule("mail", "s")],
    ["seekgroup", (events) => events.subscribeEncoded(moved, silent)],
  ];
  const { engine, events } = await eventsOfAnn(t, "~mail +@all");
  for (const [command, run] of rows) {
    await engine.users.change("ann", ["+@all", `-${command}`], names);
    await assert.rejects(run(events), { message: `User ann may not use command ${command}` });
    await engine.users.change("ann", ["+@all"], names);
    await run(events);
  }
});

test("withEventPermissionChecks: a write-only user does not see a schedule's payload", async (t) => {
  const { engine, events } = await eventsOfAnn(t, "%W~mail +@all");
  assert.equal((await events.pauseSchedule("mail", "s", true)).payload.length, 0);
  await engine.users.change("ann", ["~mail"], names);
  const { payload } = await events.pauseSchedule("mail", "s", false);
  assert.equal(Buffer.from(payload).toString(), "hidden");
});

test("withEventPermissionChecks: settling a delivery requires access to its topic", async (t) => {
  const { engine, events } = await eventsOfAnn(t, "~mail +@all");
  await engine.namespaces.create("shop.eu");
  const shop = engine.eventsOf("shop.eu");
  await shop.publish({ topic: "mail", id: "1", at: 1, payload: "x" });
  const idOf = async (from: typeof shop, topic: string): Promise<string> => {
    const take = from.takeEncoded({ topic, group: "g", count: 1, waitMs: Infinity });
    return (await take.taken)[0]?.deliveryId ?? "";
  };
  const rows: readonly (readonly [from: typeof shop, topic: string, rule: string])[] = [
    [engine.events, "secret", "%R~secret"],
    [shop, "mail", "ns:shop.*"],
  ];
  const outcome = { ok: false, error: "", delayMs: 1e6, isPostponed: true } as const;
  for (const [from, topic, rule] of rows) {
    const id = await idOf(from, topic);
    await assert.rejects(events.extendEncoded(id), denied, topic);
    await assert.rejects(events.settleEncoded(id, outcome), denied, topic);
    await assert.rejects(events.settleEncoded(id, { ok: true }), denied, topic);
    await engine.users.change("ann", [rule], names);
    await events.extendEncoded(id);
    await events.settleEncoded(id, { ok: true });
  }
  await assert.rejects(events.settleEncoded("unknown", { ok: true }), { code: "NOT_FOUND" });
});

test("withEventPermissionChecks: a selector shows topics only to the operations that it allows", async (t) => {
  const { events } = await eventsOfAnn(t, "+@all ~mail %W~secret (+listtopics ~*)");
  assert.deepEqual(
    (await events.listTopics()).map(({ topic }) => topic),
    ["mail", "secret"],
  );
  assert.deepEqual(
    (await events.listSchedules()).map(({ topic }) => topic),
    ["mail"],
  );
  assert.equal((await events.countsOfTopics()).topics, 1);
  assert.equal((await events.pauseSchedule("secret", "s", true)).payload.length, 0);
  await assert.rejects(events.runRetention(), denied);
});

test("withEventPermissionChecks: a selector gives nothing that it does not name", async (t) => {
  const { engine, events } = await eventsOfAnn(t, "+@all -event.cancel ~mail (+@all ~other)");
  const replacing = (topic: string) => {
    return events.publish({ topic, id: "later", at: 9e12, payload: "y" }, { replace: true });
  };
  await assert.rejects(replacing("mail"), /may not use command event.cancel/);
  await replacing("other");
  await engine.users.change("ann", ["(+get ~*)"], names);
  const wait = engine.events.takeEncoded({ topic: "secret", group: "g", count: 1, waitMs: 1e6 });
  const id = (await wait.taken)[0]?.deliveryId ?? "";
  await assert.rejects(events.settleEncoded(id, { ok: true }), /may not use topic secret/);
  await engine.users.change("ann", ["(+event.ack %R~secret)"], names);
  await events.settleEncoded(id, { ok: true });
});
