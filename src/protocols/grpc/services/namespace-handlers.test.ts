import assert from "node:assert/strict";
import { test } from "node:test";
import { GrpcCaller } from "../../../../test/support/grpc-caller.ts";
import { serveDatabase } from "../../../../test/support/grpc-database.ts";

const names = { isCommand: () => true, isCategory: () => true };

test("dispatchByNamespace applies the user's current rules to each call", async (t) => {
  const { database, remote, events, caller } = await serveDatabase(t);
  await database.namespaces.create("shop");
  const shop = remote.namespace("shop").events;
  const event = { topic: "t", id: "1", at: 1, payload: "x" };
  await shop.publish(event);
  const denied = { code: "PERMISSION_DENIED" };
  await database.users.change("default", ["-event.publish", "-@admin"], names);
  await assert.rejects(shop.publish(event), denied);
  await assert.rejects(events.publish(event), denied);
  const compact = caller.call("PartitionService", "Compact", { force: true });
  await assert.rejects(compact, /may not use command config/);
  assert.equal((await shop.listTopics()).length, 1);
  await database.users.change("default", ["resetnamespaces", "ns:global"], names);
  await assert.rejects(shop.listTopics(), denied);
  assert.deepEqual(await events.listTopics(), []);
  await database.users.change("default", ["allnamespaces", "+@all"], names);
  assert.equal((await shop.publish(event)).duplicate, true);
});

test("dispatchByNamespace lists only the topics that the user may read", async (t) => {
  const { database, connectAs, address } = await serveDatabase(t);
  for (const topic of ["mail", "secret"]) {
    await database.events.publish({ topic, id: "1", at: 1, payload: "x" });
    for (const name of ["a", "b"]) {
      await database.events.schedule({ topic, name, cron: "0 0 1 1 *", payload: "hidden" });
    }
  }
  await database.users.change("ann", ["on", ">s", "~mail", "+@all", "-@admin"], names);
  const { events } = await connectAs("ann", "s");
  assert.deepEqual(
    (await events.listTopics()).map(({ topic }) => topic),
    ["mail"],
  );
  const partitions = await events.listPartitions();
  assert.deepEqual([...new Set(partitions.map(({ topic }) => topic))], ["mail"]);
  assert.equal((await events.schedulerStatus()).ready, 1);
  const authorization = `Basic ${Buffer.from("ann:s").toString("base64")}`;
  const caller = new GrpcCaller(address, { authorization });
  t.after(() => caller.close());
  const found: unknown[] = [];
  let token: unknown = "";
  do {
    const page = { limit: 1, page_token: token };
    const answer = await caller.call("ScheduleService", "ListSchedules", page);
    found.push(...(answer["schedules"] as readonly { readonly name: string }[]));
    token = answer["next_page_token"];
  } while (token !== "");
  assert.deepEqual(
    found.map((each) => Object(each).topic + Object(each).name),
    ["maila", "mailb"],
  );
});
