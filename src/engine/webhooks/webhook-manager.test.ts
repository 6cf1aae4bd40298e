import assert from "node:assert/strict";
import { test } from "node:test";
import { memoryEngine } from "../../../test/support/memory-engine.ts";
import {
  exampleTraceContext,
  spanErrorType,
  RecordedSpans,
  traceparentOf,
} from "../../../test/support/recorded-spans.ts";
import {
  unrestrictedCaller,
  webhookName,
  FakeWebhookReceiver,
  startWebhookFixture,
  url,
} from "../../../test/support/webhook-fixture.ts";
import { CronosError } from "../../base/errors.ts";
import { buildSignatureHeaders } from "./signature.ts";
import { schedulerOf } from "../../ports/scheduler.ts";
import { STARTS_PER_SLICE } from "./webhook-manager.ts";

const names = { isCommand: () => true, isCategory: () => true };

test("signatures are those of the example of Standard Webhooks", () => {
  const body = Buffer.from('{"test": 2432232314}');
  const message = { id: "msg_p5jXN8AQM9LWM0D4loKWxJek", now: 1_614_265_330_999, body };
  assert.deepEqual(buildSignatureHeaders(message, ["whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw"]), {
    "webhook-id": message.id,
    "webhook-timestamp": "1614265330",
    "webhook-signature": "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE=",
  });
});

test("an event is posted when it is due, signed, and once", async (t) => {
  const { db, receiver, put } = await startWebhookFixture(t);
  const { secret = "" } = await put();
  const createdAt = db.now;
  const at = db.now + 5000;
  await db.publish("a", at, { payload: new Uint8Array([255]), meta: { k: "v" } });
  await db.advance(4999);
  assert.deepEqual(receiver.take(), []);
  await db.advance(1);
  const [{ body, headers } = assert.fail("Not posted")] = receiver.posts;
  const event = { id: "a", at, payloadBase64: "/w==", meta: { k: "v" }, createdAt, attempt: 1 };
  assert.deepEqual(JSON.parse(body.toString()), { namespace: "global", ...webhookName, ...event });
  const id = String(headers["webhook-id"]);
  assert.deepEqual(headers, buildSignatureHeaders({ id, now: at, body }, [secret]));
  await db.advance(3_600_000);
  assert.deepEqual(receiver.take(), ["a/1"]);
  assert.equal((await put()).secret, undefined);
});

test("failed posts are repeated with one id, and end as a dead letter", async (t) => {
  const { db, receiver, put, publish } = await startWebhookFixture(t);
  await put();
  receiver.answers.push(
    { status: 429, retryAfter: "600" },
    new CronosError("UNAVAILABLE", "No answer"),
    { status: 302 },
    { status: 500, text: "Out of\r\n ink\n" },
  );
  await publish("a");
  await db.advance(599_000);
  assert.equal(receiver.posts.length, 1);
  for (let turn = 0; turn < 4; turn++) await db.advance(60_000);
  assert.equal(new Set(receiver.posts.map(({ headers }) => headers["webhook-id"])).size, 1);
  assert.deepEqual(receiver.take(), ["a/1", "a/2", "a/3", "a/4"]);
  const { errors } = await db.engine.monitors.of("global").deadErrors({});
  assert.deepEqual(
    errors.map(({ pattern }) => pattern),
    ["HTTP 500: Out of ink"],
  );
});

test("after a kill, a webhook resends the post that had no response", async (t) => {
  const { db, receiver, put, publish } = await startWebhookFixture(t);
  await put({ concurrency: 1 });
  await publish("a");
  receiver.answers.push("none");
  await publish("b");
  await publish("c");
  assert.deepEqual(receiver.take(), ["a/1", "b/1"]);
  await db.kill();
  db.engine.webhooks.start(receiver);
  await db.advance(100);
  assert.deepEqual(receiver.take(), ["b/1", "c/1"]);
});

test("an old secret signs for a day more", async (t) => {
  const { db, receiver, put, publish } = await startWebhookFixture(t);
  await put();
  await put({ secret: `whsec_${"A".repeat(32)}` });
  await publish("a");
  await db.advance(86_400_000);
  await publish("b");
  const signatures = receiver.posts.map(({ headers }) => String(headers["webhook-signature"]));
  assert.deepEqual(
    signatures.map((each) => each.split(" ").length),
    [2, 1],
  );
});

test("events wait while the host or the user is not allowed", async (t) => {
  const { db, receiver, publish } = await startWebhookFixture(t);
  const { users, webhooks } = db.engine;
  const rules = (user: string, text: string) => users.change(user, text.split(" "), names);
  await rules("ann", "on >x +@all ~*");
  await webhooks.put({ ...unrestrictedCaller, account: users.find("ann") }, webhookName, { url });
  const status = async (): Promise<unknown> => (await webhooks.list(unrestrictedCaller))[0]?.status;
  await rules("ann", "resetkeys");
  await db.advance(100);
  await publish("a");
  assert.match(String(await status()), /^stopped: .*ann.* may not use topic t$/);
  await rules("ann", "~t");
  webhooks.start(Object.assign(receiver, { host: "b.example" }));
  await publish("b");
  assert.deepEqual([await status(), receiver.take()], ["stopped: a.example is not allowed", []]);
  webhooks.start(Object.assign(receiver, { host: "a.example" }));
  await db.advance(100);
  assert.deepEqual([await status(), receiver.take()], ["running", ["a/1", "b/1"]]);

  await rules("bob", "on >x +@all %R~*");
  const [seen] = await webhooks.list({ ...unrestrictedCaller, account: users.find("bob") });
  assert.equal(seen?.url, "https://a.example/…");
  const [whole] = await webhooks.list(unrestrictedCaller);
  assert.equal(whole?.url, "https://a.example/hook/7?token=[REDACTED]");
});

test("a webhook stops when it, its group or its topic is deleted", async (t) => {
  const { db, receiver, put, publish } = await startWebhookFixture(t);
  const { webhooks } = db.engine;
  const ends = [
    () => webhooks.delete(unrestrictedCaller, webhookName),
    () => db.events.deleteGroup("g", "t"),
    () => db.events.deleteTopic("t"),
  ];
  for (const [at, end] of ends.entries()) {
    await put();
    await db.advance(100);
    receiver.take();
    await end();
    await db.advance(100);
    await db.events.createGroup("g", "t");
    await publish(`e${at}`);
    assert.deepEqual([await webhooks.list(unrestrictedCaller), receiver.take()], [[], []]);
  }
  assert.equal(await webhooks.delete(unrestrictedCaller, webhookName), false);
});

test("an invalid request is rejected before a group is created", async (t) => {
  const { db, put } = await startWebhookFixture(t);
  await assert.rejects(put({ url: "a.example/x" }), /url.*begins with https:\/\//);
  await assert.rejects(put({ url: "ftp://a.example/x" }), { code: "INVALID_ARGUMENT" });
  await assert.rejects(put({ url: "https://b.example" }), { code: "PERMISSION_DENIED" });
  await assert.rejects(put({ secret: "hunter2" }), /^(?!.*hunter2).*whsec_ and 24 to 64/);
  assert.deepEqual(await db.events.listGroups("t"), []);
});

test("a post carries its event's trace context if that is valid", async (t) => {
  const { db, receiver, put } = await startWebhookFixture(t);
  await put({ concurrency: 1 });
  const { traceparent, tracestate } = exampleTraceContext;
  await db.publish("a", db.now + 1, { meta: { traceparent, tracestate } });
  await db.publish("b", db.now + 2, { meta: { traceparent: "x\r\ny: z", tracestate } });
  await db.advance(100);
  assert.deepEqual(
    receiver.posts.map(({ headers }) => [headers["traceparent"], headers["tracestate"]]),
    [
      [traceparent, tracestate],
      [undefined, undefined],
    ],
  );
});

test("where the server traces, a post is a span of that trace", async (t) => {
  const spans = new RecordedSpans(t);
  const { receiver, put, publish } = await startWebhookFixture(t);
  await put();
  receiver.answers.push({ status: 503 });
  await publish("a");
  const post = await spans.ended("POST");
  assert.match(spans.tree(await spans.ended("send t")), /process t\(.*POST/);
  assert.equal(receiver.posts[0]?.headers["traceparent"], traceparentOf(post));
  assert.equal(spanErrorType(post), "503");
  assert.doesNotMatch(spans.text, /token|hook/);
});

test("the log names each webhook that is stopped, once", async (t) => {
  const lines: string[] = [];
  const { engine } = await memoryEngine(undefined, (line) => lines.push(line));
  t.after(() => engine.close());
  const allow = (host: string) =>
    engine.webhooks.start(Object.assign(new FakeWebhookReceiver(), { host }));
  allow("a.example");
  for (const group of ["g", "h"])
    await engine.webhooks.put(unrestrictedCaller, { ...webhookName, group }, { url });
  const stopped = ["g", "h"].map((group) => {
    const title = `Webhook of group ${group} of t in namespace global`;
    return `${title} is stopped: a.example is not allowed`;
  });
  for (const host of ["b.example", "c.example"]) allow(host);
  assert.deepEqual(lines.splice(0), stopped);
  for (const host of ["a.example", "b.example"]) allow(host);
  assert.deepEqual(lines, stopped);
});

test("a webhook follows its namespace to a new path, and stops when it is removed", async (t) => {
  const { db, receiver } = await startWebhookFixture(t);
  const { engine } = db;
  await engine.namespaces.create("a");
  await engine.webhooks.put({ ...unrestrictedCaller, namespace: "a" }, webhookName, { url });
  await engine.namespaces.move("a", "b");
  for (const delay of [10, 1000])
    await engine.eventsOf("b").publish({ topic: "t", id: `${delay}`, in: delay, payload: "x" });
  await db.advance(100);
  await engine.namespaces.remove("b");
  await db.advance(2000);
  const posted = receiver.posts.map(({ body }) => JSON.parse(body.toString()).namespace);
  assert.deepEqual(posted, ["b"]);
});

test("many webhooks start in slices, except those that are stopped meanwhile", async (t) => {
  const { db, receiver } = await startWebhookFixture(t);
  const { webhooks, users } = db.engine;
  const catalog = { isCommand: () => true, isCategory: () => true };
  await users.change("bob", ["on", "+@all", "~*", "&*"], catalog);
  const groups = Array.from({ length: 2 * STARTS_PER_SLICE }, (_, n) => `g${n}`);
  for (const group of [...groups, "x"])
    await webhooks.put(unrestrictedCaller, { topic: "t", group }, { url });
  const bob = { namespace: "global", account: users.find("bob") };
  await webhooks.put(bob, { topic: "t", group: "y" }, { url });
  await db.waitForIdle();
  const resumes: (() => void)[] = [];
  const slices = t.mock.method(schedulerOf(db.clock), "nextUpkeepSlice", () => {
    return new Promise<void>((resolve) => resumes.push(resolve));
  });

  webhooks.start(receiver);
  await webhooks.delete(unrestrictedCaller, { topic: "t", group: "x" });
  await users.delete(["bob"]);
  await db.publish("a");
  await db.advance(100);
  assert.equal(receiver.take().length, STARTS_PER_SLICE);
  slices.mock.restore();
  for (const resume of resumes) resume();
  await db.advance(100);
  assert.equal(receiver.take().length, STARTS_PER_SLICE);
});
