import assert from "node:assert/strict";
import { test } from "node:test";
import { serveDatabase } from "../../../../test/support/grpc-database.ts";

const names = { isCommand: () => true, isCategory: () => true };
const far = 9e12;

test("events of a transaction are changed by ids, prefix and tags at commit", async (t) => {
  const { remote, events } = await serveDatabase(t);
  const event = { topic: "mail", at: far, payload: "p" };
  await remote.transact(async (tx) => {
    for (const id of ["a1", "a2", "b1"]) await tx.events.publish({ ...event, id, priority: 2 });
    await tx.events.publish({ ...event, id: "c1", meta: { to: "ann" } });
    assert.equal(await events.get("mail", "a1"), undefined);
  });
  assert.equal((await events.get("mail", "a1"))?.priority, 2);
  await remote.transact(async (tx) => {
    await tx.events.cancel({ topic: "mail", prefix: "a" });
    await tx.events.reschedule({ topic: "mail", ids: ["b1"] }, far + 1);
    await tx.events.cancel({ topic: "mail", meta: { to: "ann" } });
  });
  const { items } = await events.listPending({ topic: "mail" });
  assert.deepEqual(
    items.map(({ id, at }) => [id, at]),
    [["b1", far + 1]],
  );
});

test("event operations in a transaction follow the ACL rules of the equivalent commands", async (t) => {
  const { database, remote } = await serveDatabase(t);
  await database.users.change("default", ["resetkeys", "~mail"], names);
  const publish = (topic: string): Promise<void> => {
    const event = { topic, id: "1", at: far, payload: "p" };
    return remote.transact((tx) => tx.events.publish(event));
  };
  await publish("mail");
  await assert.rejects(publish("other"), { code: "PERMISSION_DENIED" });
  await assert.rejects(
    remote.transact((tx) => tx.events.cancel({ topic: "other", prefix: "a" })),
    { code: "PERMISSION_DENIED" },
  );
});

test("settling a delivery in a transaction requires permission for its topic", async (t) => {
  const { database, connectAs } = await serveDatabase(t);
  await database.users.change("ann", ["on", ">s", "~mail", "+@all"], names);
  const ann = await connectAs("ann", "s");
  await database.events.publish({ topic: "secret", id: "1", at: 1, payload: "p" });
  const wanted = { topic: "secret", group: "g", count: 1, waitMs: Infinity };
  const [delivery] = await database.eventsOf("global").takeEncoded(wanted).taken;
  const { deliveryId = "" } = delivery ?? {};
  const denied = { code: "PERMISSION_DENIED" };
  await assert.rejects(
    ann.transact((tx) => tx.events.ack(deliveryId)),
    denied,
  );
  await assert.rejects(
    ann.transact((tx) => tx.events.nack(deliveryId, "no")),
    denied,
  );
  await assert.rejects(
    ann.transact((tx) => tx.events.postpone(deliveryId, 1)),
    denied,
  );
  await database.users.change("ann", ["~secret"], names);
  await ann.transact((tx) => tx.events.ack(deliveryId));
});
