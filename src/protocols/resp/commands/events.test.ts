import assert from "node:assert/strict";
import { test } from "node:test";
import { respDatabase } from "../../../../test/support/resp-database.ts";

const ok = "+OK\r\n";

test("EVENT.PUBLISH, GET, PENDING, RESCHEDULE and CANCEL", async () => {
  const database = await respDatabase();
  const client = await database.connect();
  try {
    client.ask("EVENT.PUBLISH t a IN 600000 hello META k v");
    assert.equal(await client.line(), "*8");
    await client.lines(12);
    client.ask("EVENT.GET t a");
    assert.equal(await client.line(), "*16");
    const event = (await client.lines(31)).join(" ");
    assert.match(event, /hello/);
    client.ask("EVENT.PENDING t LIMIT 10");
    assert.deepEqual(await client.lines(3), ["*2", "$-1", "*1"]);
    assert.equal(await client.line(), "*16");
    await client.lines(31);
    const moved = Date.now() + 900_000;
    await client.check(`EVENT.RESCHEDULE t AT ${moved} a`, ":1\r\n");
    client.ask("EVENT.PUBLISH t a IN 5 again");
    const receipt = (await client.lines(13)).join(" ");
    assert.match(receipt, new RegExp(`at :${moved} .*duplicate :1$`));
    await client.check("EVENT.CANCEL t a", ":1\r\n");
    await client.check("EVENT.CANCEL t a", ":0\r\n");
    await client.check("EVENT.GET t a", "$-1\r\n");
    await client.check("EVENT.PUBLISH t a SOON hello x", "-ERR syntax error\r\n");
    const negative = "-ERR IN must be an integer of 0 or more\r\n";
    await client.check("EVENT.PUBLISH t x IN -5 a", negative);
    await client.check("EVENT.RESCHEDULE t IN -5 x", negative);
    await client.check("EVENT.GET t x", "$-1\r\n");
    const notInteger = "-ERR value is not an integer or out of range\r\n";
    await client.check("EVENT.PENDING t LIMIT x", notInteger);
  } finally {
    await database.close();
  }
});

test("events join BEGIN and MULTI: all or nothing with keys", async () => {
  const database = await respDatabase();
  const client = await database.connect();
  try {
    await client.check("BEGIN", ok);
    await client.check("EVENT.PUBLISH t a IN 600000 x", "+QUEUED\r\n");
    await client.check("SET k 1", ok);
    await client.check("ROLLBACK", ok);
    await client.check("EVENT.GET t a", "$-1\r\n");
    await client.check("BEGIN", ok);
    await client.check("EVENT.PUBLISH t a IN 600000 x", "+QUEUED\r\n");
    const empty = ["EVENT.PUBLISH", "t", "b", "IN", "600000", ""];
    await client.check(empty, "-ERR Event payload must have 1 byte or more: got 0\r\n");
    await client.check("SET k 1", ok);
    await client.check("COMMIT", ok);
    await client.check("EVENT.CANCEL t a", ":1\r\n");
    await client.check("MULTI", ok);
    await client.check("EVENT.CANCEL t nothing", "+QUEUED\r\n");
    await client.check("SET k 2", "+QUEUED\r\n");
    await client.check("EXEC", `*2\r\n:0\r\n${ok}`);
  } finally {
    await database.close();
  }
});

test("EVENT.* work in the session's namespace", async () => {
  const database = await respDatabase();
  const client = await database.connect();
  try {
    await client.check("NAMESPACE CREATE shop", ok);
    await client.check("NAMESPACE USE shop", ok);
    client.ask("EVENT.PUBLISH t a IN 600000 x");
    await client.lines(13);
    await client.check("BEGIN", ok);
    await client.check("EVENT.PUBLISH t b IN 600000 x", "+QUEUED\r\n");
    await client.check("NAMESPACE USE global", ok);
    await client.check("COMMIT", ok);
    await client.check("EVENT.GET t a", "$-1\r\n");
    await client.check("EVENT.PENDING t", "-ERR Topic t does not exist\r\n");
    await client.check("NAMESPACE USE shop", ok);
    await client.check("EVENT.CANCEL t a b", ":2\r\n");
  } finally {
    await database.close();
  }
});

test("a large EVENT.CANCEL or EVENT.RESCHEDULE keeps its place in a pipeline and a transaction", async (t) => {
  const database = await respDatabase();
  t.after(() => database.close());
  const ids = Array.from({ length: 2000 }, (_, n) => `e${n}`);
  await database.engine.events.publishBatch(
    ids.map((id) => ({ topic: "t", id, payload: "x", in: 600_000 })),
  );
  const client = await database.connect();
  client.ask("EVENT.RESCHEDULE t IN 900000 PREFIX e");
  client.ask("EVENT.PUBLISH t e-later IN 600000 x");
  assert.equal(await client.line(), ":2000");
  await client.lines(13);
  await client.check("BEGIN", ok);
  await client.check("EVENT.CANCEL t PREFIX e", "+QUEUED\r\n");
  await client.check("ROLLBACK", ok);
  await client.check("BEGIN", ok);
  await client.check("EVENT.CANCEL t PREFIX e19", "+QUEUED\r\n");
  await client.check("COMMIT", ok);
  await client.check(`EVENT.CANCEL t ${ids.join(" ")}`, ":1889\r\n");
  await client.check("EVENT.CANCEL t PREFIX e", ":1\r\n");
});

test("many publishes after BEGIN keep their place among other changes, and their replies", async (t) => {
  const database = await respDatabase();
  t.after(() => database.close());
  const client = await database.connect();
  const { events } = database.engine;
  const queue = async (): Promise<void> => {
    await client.check("BEGIN", ok);
    for (let n = 0; n < 600; n++) client.ask(`EVENT.PUBLISH t e${n} IN 600000 x`);
    await client.lines(600);
    await client.check("EVENT.PUBLISH t e1 IN 600000 x", "+DUPLICATE\r\n");
    await client.check("EVENT.CANCEL t PREFIX e1", "+QUEUED\r\n");
    await client.check("EVENT.PUBLISH t e1-later IN 600000 x", "+QUEUED\r\n");
  };
  await queue();
  await events.publish({ topic: "t", id: "e300", payload: "x", in: 600_000 });
  client.ask("COMMIT");
  assert.match(await client.line(), /^-NOT_COMMITTED .*: event e300 of topic t$/);
  assert.equal(await events.get("t", "e0"), undefined);
  await queue();
  await client.check("COMMIT", ok);
  await client.check("EVENT.CANCEL t PREFIX e1", ":1\r\n");
  await client.check("EVENT.CANCEL t PREFIX e", ":489\r\n");
});
