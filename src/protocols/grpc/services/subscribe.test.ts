import assert from "node:assert/strict";
import { once } from "node:events";
import { PassThrough } from "node:stream";
import { test } from "node:test";
import { status } from "@grpc/grpc-js";
import { fakeDelivery, FakeEncodedEvents } from "../../../../test/support/fake-encoded-events.ts";
import { GrpcCaller, nextStreamMessage } from "../../../../test/support/grpc-caller.ts";
import { serveFakeEvents } from "../../../../test/support/grpc-fixture.ts";
import { until } from "../../../../test/support/until.ts";
import { must } from "../../../base/assert.ts";
import { SimulatedClock } from "../../../ports/simulated-clock.ts";
import { listenGrpc } from "../listen.ts";
import { END_DELAY_MS_MAX } from "./long-lived-call-registry.ts";
import { limitRequestsPerTurn, REQUESTS_PER_TURN_MAX } from "./subscribe.ts";

test("Subscribe continues after the client half-closes, until it cancels", async (t) => {
  const { caller, events } = await serveFakeEvents(t);
  const stream = caller.stream("EventService", "Subscribe");
  stream.on("error", () => undefined);
  stream.write({ topic: "t", partition_id: -1, start_offset: -1, consumer_group: "g" });
  stream.end();
  await until(() => events.encodedSubscriptions.length > 0);
  const held = must(events.encodedSubscriptions[0]);
  assert.deepEqual(held.options, {
    topic: "t",
    from: "latest",
    replay: false,
    group: "g",
  });
  await caller.roundTrip();
  const first = nextStreamMessage(stream);
  assert.equal(held.subscriber.deliver(fakeDelivery("d1", ["a"])), true);
  const single = await first;
  assert.equal(single["delivery_id"], "d1");
  assert.equal(Reflect.get(Object(single["event"]), "message_id"), "a");
  const second = nextStreamMessage(stream);
  held.subscriber.deliver(fakeDelivery("d2", ["a", "b"]));
  assert.equal(Reflect.get(Object((await second)["batch"]), "length"), 2);
  stream.cancel();
  await until(() => held.closed);
});

test("Subscribe returns a status when the engine rejects or ends the subscription", async (t) => {
  const { caller, events } = await serveFakeEvents(t);
  const refused = caller.stream("EventService", "Subscribe");
  refused.write({});
  const [refusal] = await once(refused, "error");
  assert.equal(refusal.code, status.INVALID_ARGUMENT);
  assert.equal(refusal.details, "topic is required");

  const replaced = caller.stream("EventService", "Subscribe");
  replaced.write({ topic: "t", start_offset: 7, max_buffer_size: 3, subscription_id: "me" });
  await until(() => events.encodedSubscriptions.length > 0);
  assert.deepEqual(events.encodedSubscriptions[0]?.options, {
    topic: "t",
    from: 7,
    replay: false,
    partition: 0,
    credits: 3,
    subscriptionId: "me",
  });
  events.encodedSubscriptions[0]?.subscriber.ended("replaced by another");
  const [end] = await once(replaced, "error");
  assert.deepEqual([end.code, end.details], [status.ABORTED, "replaced by another"]);
});

test("Subscribe holds the engine back while the client does not read", async (t) => {
  const { caller, events } = await serveFakeEvents(t);
  const stream = caller.stream("EventService", "Subscribe");
  stream.on("error", () => undefined);
  stream.write({ topic: "t" });
  await until(() => events.encodedSubscriptions.length > 0);
  const held = must(events.encodedSubscriptions[0]);
  const small = fakeDelivery("d", ["x"]);
  const [event] = small.events;
  const large = { ...small, events: [{ ...must(event), bytes: Buffer.alloc(1 << 20) }] };
  let taken = 0;
  while (held.subscriber.deliver(large)) assert.ok(++taken < 10);
  assert.equal(held.resumes, 0);
  stream.on("data", () => undefined);
  await until(() => held.resumes > 0);
  assert.equal(held.subscriber.deliver(fakeDelivery("d2", ["x"])), true);
  stream.cancel();
});

test("Subscribe refuses a stream that ends without a request", async (t) => {
  const { caller } = await serveFakeEvents(t);
  const stream = caller.stream("EventService", "Subscribe");
  stream.resume();
  stream.end();
  const [error] = await once(stream, "error");
  assert.equal(error.code, status.INVALID_ARGUMENT);
});

test("limitRequestsPerTurn() spreads a burst of requests over turns", async () => {
  const requests = new PassThrough({ objectMode: true });
  let count = 0;
  const pausedAt: number[] = [];
  requests.on("data", () => count++).on("pause", () => pausedAt.push(count));
  limitRequestsPerTurn(requests);
  for (let sent = 0; sent <= 2 * REQUESTS_PER_TURN_MAX; sent++) requests.write({});
  await once(requests.end(), "end");
  assert.deepEqual(pausedAt, [REQUESTS_PER_TURN_MAX, 2 * REQUESTS_PER_TURN_MAX]);
  assert.equal(count, 2 * REQUESTS_PER_TURN_MAX + 1);
});

test("at a shutdown, a worker's call ends only after its shard has stopped the subscription", async (t) => {
  const { caller, events, listener } = await serveFakeEvents(t);
  let confirm: (() => void) | undefined;
  const subscribe = events.subscribeEncoded.bind(events);
  t.mock.method(events, "subscribeEncoded", async (...args: Parameters<typeof subscribe>) => ({
    ...(await subscribe(...args)),
    release: () => new Promise<void>((resolve) => (confirm = resolve)),
  }));
  const stream = caller.stream("EventService", "Subscribe");
  stream.write({ topic: "t", consumer_group: "g", returns: true });
  await once(stream, "metadata");
  const ended = once(stream, "error");
  const drained = listener.drain();
  const last = nextStreamMessage(stream);
  const { subscriber } = must(events.encodedSubscriptions[0]);
  assert.equal(subscriber.deliver(fakeDelivery("in flight", ["a"])), true);
  assert.equal((await last)["delivery_id"], "in flight");
  must(confirm)();
  assert.equal((await ended)[0].code, status.UNAVAILABLE);
  caller.close();
  await drained;
});

test("at a shutdown, a worker's call ends soon even if its shard does not respond", async (t) => {
  const events = new FakeEncodedEvents();
  const clock = new SimulatedClock();
  const engine = { events, encoded: events };
  const listener = await listenGrpc({ engine, address: "127.0.0.1:0", clock });
  const caller = new GrpcCaller(listener.address);
  t.after(() => (caller.close(), listener.close()));
  const subscribe = events.subscribeEncoded.bind(events);
  const close = t.mock.fn(async () => {});
  t.mock.method(events, "subscribeEncoded", async (...args: Parameters<typeof subscribe>) => ({
    ...(await subscribe(...args)),
    release: () => new Promise<void>(() => {}),
    close,
  }));
  const stream = caller.stream("EventService", "Subscribe");
  stream.write({ topic: "t", consumer_group: "g", returns: true });
  await once(stream, "metadata");
  const ended = once(stream, "error");
  void listener.drain();
  await clock.advance(END_DELAY_MS_MAX);
  assert.equal((await ended)[0].details, "Server is shutting down");
  assert.equal(close.mock.callCount(), 0);
});
