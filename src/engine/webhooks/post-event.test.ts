import assert from "node:assert/strict";
import { test } from "node:test";
import { orderedLimits, publishKeyed } from "../../../test/support/ordered-group.ts";
import {
  unrestrictedCaller,
  startWebhookFixture,
  webhookName,
} from "../../../test/support/webhook-fixture.ts";
import { backgroundPacerOf } from "../../ports/background-pacer.ts";

test("an ordered webhook keeps its order, and 429 postpones only the key", async (t) => {
  const { db, receiver, put } = await startWebhookFixture(t);
  await db.events.limitGroup("g", "t", orderedLimits);
  await put();
  receiver.answers.push({ status: 429, retryAfter: "60" }, { status: 500 });
  await publishKeyed(db, "a1 a2 b1 b2");
  await db.advance(59_000);
  assert.deepEqual(receiver.take(), ["a1/1", "b1/1", "b1/2", "b2/1"]);
  await db.advance(2000);
  assert.deepEqual(receiver.take(), ["a1/1", "a2/1"]);
});

test("410 stops a webhook until it is set again, and loses no event", async (t) => {
  const { db, receiver, put, publish } = await startWebhookFixture(t);
  await put();
  receiver.answers.push({ status: 410 });
  await publish("a");
  await db.kill();
  db.engine.webhooks.start(receiver);
  await publish("b");
  assert.deepEqual(receiver.take(), ["a/1"]);
  assert.match(
    (await db.engine.webhooks.list(unrestrictedCaller))[0]?.status ?? "",
    /^stopped: .*410/,
  );
  await put();
  await db.advance(100);
  assert.deepEqual(receiver.take(), ["a/1", "b/1"]);
});

test("custom headers are validated and sent, and their values are not shown", async (t) => {
  const { db, receiver, put, publish } = await startWebhookFixture(t);
  const info = await put({ headers: { Authorization: "Bearer hush" } });
  await publish("a");
  assert.equal(receiver.posts[0]?.headers["authorization"], "Bearer hush");
  assert.deepEqual(info.headerNames, ["authorization"]);
  assert.doesNotMatch(
    JSON.stringify([info, await db.engine.webhooks.list(unrestrictedCaller)]),
    /hush/,
  );
  const wrong: Record<string, string>[] = [
    { Host: "hush" },
    { "Webhook-Id": "hush" },
    { "a: hush": "" },
    { a: "hush\r\nb: c" },
    { a: "hush", A: "hush" },
    { a: "hush".repeat(3000) },
  ];
  for (const headers of wrong) {
    await assert.rejects(put({ headers }), { code: "INVALID_ARGUMENT", message: /^(?!.*hush)/s });
  }
  assert.equal((await put()).headerNames, undefined);
});

test("a request waits for the pacer, and is not sent if its webhook is deleted meanwhile", async (t) => {
  const { db, receiver, put } = await startWebhookFixture(t);
  await put();
  const turns: (() => void)[] = [];
  // This pacer belongs to the fixture's simulated clock.
  const { mock } = t.mock.method(backgroundPacerOf(db.clock), "admit", () => {
    return new Promise<void>((resolve) => turns.push(resolve));
  });
  await db.publishRange(0, 2);
  await db.waitForIdle();
  assert.deepEqual([turns.length, receiver.take()], [2, []]);
  turns[0]?.();
  await db.engine.webhooks.delete(unrestrictedCaller, webhookName);
  await db.waitForIdle();
  turns[1]?.();
  await db.waitForIdle();
  assert.deepEqual(receiver.take(), ["e0/1"]);
  mock.restore();
  await put();
  await db.advance(100);
  assert.deepEqual(receiver.take(), ["e1/1"]);
});
