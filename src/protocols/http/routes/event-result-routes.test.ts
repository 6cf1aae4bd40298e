import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { serveHttpJobs } from "../../../../test/support/http-jobs.ts";
import { until } from "../../../../test/support/until.ts";
import { EventsService } from "../../../engine/events/events-service.ts";

const result = "GET topics/t/events/a/result";
const longPoll = `${result}?waitMs=600000`;

/** A server whose event "a" is in progress. */
async function running(t: TestContext, closeReason?: () => string) {
  const server = await serveHttpJobs(t, { closeReason });
  const { events } = server.engine;
  await events.publish({ topic: "t", id: "a", payload: "x" });
  const deliveries = events.subscribe({ topic: "t", group: "workers" })[Symbol.asyncIterator]();
  const { deliveryId } = (await deliveries.next()).value as { deliveryId: string };
  const { mock } = t.mock.method(EventsService.prototype, "result");
  const waitingSignal = async (): Promise<AbortSignal> => {
    await until(() => mock.callCount() > 0);
    return mock.calls[0]?.arguments[2]?.signal ?? assert.fail();
  };
  const delivery = `POST deliveries/${encodeURIComponent(deliveryId)}`;
  return { ...server, delivery, waitingSignal };
}

test("a long poll returns progress, and then the result of the ack", async (t) => {
  const { ask, delivery, waitingSignal } = await running(t);
  const progressed = ask(`${longPoll}&knownUpdates=0`);
  await waitingSignal();
  assert.deepEqual(await ask(`${result}?waitMs=1`), [200, { state: "running", updates: 0 }]);
  await ask(`${delivery}/progress`, { progress: { percent: 50 } });
  const progress = { updates: 1, progress: '{"percent":50}' };
  assert.deepEqual(await progressed, [200, { state: "running", ...progress }]);
  const finished = ask(longPoll);
  const largest = '"'.repeat(1024 * 1024);
  assert.equal((await ask(`${delivery}/ack`, { result: `${largest}x` }))[0], 413);
  assert.equal((await ask(`${delivery}/ack`, { result: largest }))[0], 200);
  assert.deepEqual(await finished, [200, { state: "acknowledged", result: largest, ...progress }]);
});

test("a final nack makes a dead letter, which the failure policy forwards", async (t) => {
  const { ask, delivery } = await running(t);
  await ask("PUT topics/t/failure-policy", { retry: { attempts: 9 }, deadLetterTopic: "failed" });
  const failure = { error: "No user", stack: "at work" };
  await ask(`${delivery}/nack`, { ...failure, final: true });
  assert.deepEqual(await ask(result), [200, { state: "dead", updates: 0, ...failure }]);
  assert.match(JSON.stringify(await ask("GET topics/failed/replay")), /No user/);
});

test("a long poll ends when its client disconnects", async (t) => {
  const { origin, waitingSignal } = await running(t);
  const client = new AbortController();
  const sent = fetch(longPoll.replace("GET ", `${origin}/api/v1/`), { signal: client.signal });
  const signal = await waitingSignal();
  client.abort();
  await assert.rejects(sent);
  await until(() => signal.aborted);
});

test("a long poll gets 503 when the server closes", async (t) => {
  const { ask, listener, waitingSignal } = await running(t);
  const sent = ask(longPoll);
  await waitingSignal();
  await listener.close();
  assert.equal((await sent)[0], 503);
});

test("a long poll's 503 names the reason why the server closes", async (t) => {
  const { ask, listener, waitingSignal } = await running(t, () => "The role has changed");
  const sent = ask(longPoll);
  await waitingSignal();
  await listener.close();
  assert.match(JSON.stringify(await sent), /503.*The role has changed: repeat the request/);
});

test("a long poll ends when its user loses the permission", async (t) => {
  const { user, waitingSignal } = await running(t);
  const ask = await user("ann", "+@read ~t");
  const ended = assert.rejects(ask(longPoll));
  await waitingSignal();
  await user("ann", "resetkeys");
  await ended;
});

test("both publish routes take the options of a debounce", async (t) => {
  const { ask, engine, delivery } = await running(t);
  const event = { id: "a", delayMs: 3_600_000, payload: "y" };
  const dueAt = async () => (await engine.events.get("u", "a"))?.at ?? assert.fail();
  assert.equal((await ask("POST topics/t/events?replace=unless-running", event))[0], 201);
  assert.equal((await ask(`${delivery}/progress`, { progress: "still running" }))[0], 200);
  await ask("POST topics/u/events?replace=true&maxWaitMs=600000", event);
  const first = await dueAt();
  assert.ok(first <= Date.now() + 600_000);
  const options = { replace: "unless-running", keepTime: true };
  assert.equal((await ask("POST topics/u/events/batch", { events: [event], ...options }))[0], 200);
  assert.equal(await dueAt(), first);
  assert.equal((await ask("POST topics/u/events?keepTime=true", event))[0], 400);
});

test("a batch has counts, and children in pages", async (t) => {
  const { ask, engine, user } = await serveHttpJobs(t);
  const event = (id: string) => ({ topic: "t", id, payload: "x" });
  const batch = { id: "b/1", children: [event("a"), event("b")], join: event("j") };
  await engine.transact((tx) => tx.events.startBatch(batch));
  await ask("DELETE topics/t/events/a");
  const counts = { total: 2, done: 0, dead: 0, cancelled: 1, join: { topic: "t", id: "j" } };
  assert.deepEqual(await ask("GET batches/b%2F1"), [200, counts]);
  const items = [{ topic: "t", id: "b", state: "unfinished" }];
  assert.deepEqual(await ask("GET batches/b%2F1/children?after=1"), [200, { items }]);
  const stranger = await user("ann", "+@read ~other");
  assert.equal((await stranger("GET batches/b%2F1"))[0], 404);
  assert.equal((await stranger("GET batches/b%2F1/children"))[0], 404);
  for (const line of ["GET batches/c", "GET batches/c/children", longPoll]) {
    assert.equal((await ask(line))[0], 404, line);
  }
});
