import assert from "node:assert/strict";
import { EventEmitter } from "node:events";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { Metadata } from "@grpc/grpc-js";
import { FakeEncodedEvents, fakeDelivery } from "../../test/support/fake-encoded-events.ts";
import type { FakeEncodedSubscription } from "../../test/support/fake-events.ts";
import { listenFake, serveFakeEvents } from "../../test/support/grpc-fixture.ts";
import { TcpRelay } from "../../test/support/tcp-relay.ts";
import { until } from "../../test/support/until.ts";
import { must } from "../base/assert.ts";
import { CronosError, isCronosError } from "../base/errors.ts";
import { EventEncoder } from "../models/events/messages/event-encoder.ts";
import { recallReasons } from "../models/events/groups/unanswered.ts";
import { SimulatedClock } from "../ports/simulated-clock.ts";
import { encodeDelivery } from "../protocols/grpc/messages/encode-delivery.ts";
import { connect } from "./connect.ts";
import type { ConnectOptions } from "./connect.ts";
import { AckStream } from "./remote-acks.ts";
import type { AckMessage } from "./remote-acks.ts";
import type { RpcClient } from "./rpc-client.ts";
import { RemoteSubscription } from "./remote-subscription.ts";

async function remote(t: TestContext, options: ConnectOptions = {}) {
  const fake = new FakeEncodedEvents();
  let listener = await listenFake(fake, "127.0.0.1:0");
  const { address } = listener;
  const database = await connect(address, options);
  t.after(async () => {
    await database.close();
    await listener.close();
  });
  /** Waits for the subscription with this number to reach the engine. */
  const held = (index: number): Promise<FakeEncodedSubscription> => {
    return until(() => fake.encodedSubscriptions[index]);
  };
  const restart = async (): Promise<void> => {
    await listener.close();
    listener = await listenFake(fake, address);
  };
  return { fake, events: database.events, held, restart, drain: () => listener.drain() };
}

test("RemoteSubscription yields events that are acknowledged individually", async (t) => {
  const { fake, events, held } = await remote(t);
  const subscription = events.subscribe({ topic: "t", group: "g", credits: 7, partition: 2 });
  const { options, subscriber } = await held(0);
  assert.deepEqual(
    { ...options, subscriptionId: "" },
    {
      topic: "t",
      group: "g",
      credits: 7,
      partition: 2,
      from: "earliest",
      replay: false,
      batchSize: 1,
      subscriptionId: "",
      handlers: 1,
      heldIds: [],
      takesByPriority: true,
    },
  );
  for (const id of ["a", "b", "gone"]) subscriber.deliver(fakeDelivery(id, [id]));
  const seen: string[] = [];
  for await (const delivery of subscription) {
    seen.push(delivery.id);
    assert.equal(delivery.attempt, 1);
    assert.equal(delivery.partition, 3);
    if (delivery.id === "gone") {
      await assert.rejects(delivery.ack(), (error) => isCronosError(error, "NOT_FOUND"));
      break;
    }
    if (delivery.id === "a") await delivery.ack();
    else await delivery.nack("boom");
  }
  assert.deepEqual(seen, ["a", "b", "gone"]);
  assert.deepEqual(fake.settled, ["a", "b"]);
  await until(async () => (await held(0)).closed);
});

test("RemoteSubscription of a group reconnects after a server outage", async (t) => {
  const { events, held, restart } = await remote(t);
  const options = { topic: "t", group: "g", replay: true, from: 5 };
  const subscription = events.subscribe(options);
  const iterator = subscription[Symbol.asyncIterator]();
  const first = await held(0);
  assert.deepEqual([first.options.replay, first.options.from], [true, 5]);
  first.subscriber.deliver(fakeDelivery("a", ["a"]));
  assert.equal((await iterator.next()).value?.id, "a");
  // The event was buffered but not started, so the server redelivers it.
  first.subscriber.deliver(fakeDelivery("b", ["b"]));
  await restart();
  const second = await held(1);
  assert.equal(second.options.replay, false);
  assert.equal(second.options.subscriptionId, first.options.subscriptionId);
  second.subscriber.deliver(fakeDelivery("c", ["c"]));
  const next = await iterator.next();
  assert.ok(["b", "c"].includes(next.value?.id));
  await next.value?.ack();
  await subscription.close();
});

test("connect() does not warn if a server takes over after a graceful shutdown", async (t) => {
  const { events, held, restart, drain } = await remote(t);
  const emitted = t.mock.method(process, "emitWarning", () => {});
  const subscription = events.subscribe({ topic: "t", group: "g" });
  await held(0);
  await drain();
  await restart();
  await held(1);
  await subscription.close();
  assert.equal(emitted.mock.callCount(), 0);
});

test("connect() warns once when the connection is lost, and once when it is restored", async (t) => {
  const warnings: string[] = [];
  const note = ({ message }: Error): void => void warnings.push(message);
  process.on("warning", note);
  t.after(() => process.off("warning", note));
  const { events, held, restart } = await remote(t);
  const subscriptions = ["g", "h"].map((group) => events.subscribe({ topic: "t", group }));
  await held(1);
  for (let time = 1; time <= 2; time++) {
    await restart();
    await held(2 * time + 1);
    await until(() => warnings.length >= 2 * time);
  }
  const kinds = warnings.map((text) => text.replace(/127\.0\.0\.1:\d+/, "A").replace(/,.*$/, ""));
  const once = ["Connection to A lost", "Connected to A again"];
  assert.deepEqual(kinds, [...once, ...once]);
  await Promise.all(subscriptions.map((each) => each.close()));
});

test("RemoteSubscription notifies a handler whose delivery was revoked meanwhile", async (t) => {
  const { events, held, restart } = await remote(t);
  const iterator = events.subscribe({ topic: "t", group: "g" })[Symbol.asyncIterator]();
  (await held(0)).subscriber.deliver(fakeDelivery("gone", ["gone"]));
  const { value } = await iterator.next();
  const { signal } = must(value ?? undefined);
  await restart();
  await until(() => signal.aborted);
  assert.match(String(signal.reason), /Delivery was revoked: Its lease ran out .* will run again/);
  assert.match(String(signal.reason), /or it was cancelled, replaced or moved/);
});

test("RemoteSubscription without a group ends when the connection is lost", async (t) => {
  const { events, held, drain } = await remote(t);
  const iterator = events.subscribe({ topic: "t" })[Symbol.asyncIterator]();
  const next = iterator.next();
  await held(0);
  void drain();
  await assert.rejects(next, (error) => isCronosError(error, "UNAVAILABLE"));
});

test("RemoteSubscription without a group resumes if retries are enabled", async (t) => {
  const { fake, events, held, restart } = await remote(t, { retryMs: 600_000 });
  const iterator = events.subscribe({ topic: "t", from: "latest" })[Symbol.asyncIterator]();
  const next = iterator.next();
  const first = await held(0);
  await restart();
  const second = await held(1);
  assert.equal(first.options.resumeId, undefined);
  assert.equal(second.options.resumeId, "behind nothing");
  for (const id of ["a", "b"]) second.subscriber.deliver(fakeDelivery(id, [id]));
  const { value: taken } = await next;
  assert.equal(taken?.id, "a");
  await restart();
  // The event's group has ended, so the event is not redelivered and needs no acknowledgement.
  const third = await held(2);
  assert.equal(third.options.resumeId, "behind a");
  await taken?.ack();
  assert.equal(taken?.signal.aborted, false);
  assert.deepEqual(fake.settled, []);
  third.subscriber.deliver(fakeDelivery("b", ["b"]));
  assert.equal((await iterator.next()).value?.id, "b");
});

test("an acknowledgement goes to another server when its server is no longer the leader", async (t) => {
  const { fake, events, held } = await remote(t);
  const iterator = events.subscribe({ topic: "t", group: "g" })[Symbol.asyncIterator]();
  (await held(0)).subscriber.deliver(fakeDelivery("a", ["a"]));
  const { value } = await iterator.next();
  const { settleEncoded } = fake;
  fake.settleEncoded = async () => {
    fake.settleEncoded = settleEncoded;
    throw new CronosError("FENCED", "Another process leads");
  };
  await value?.ack();
  assert.deepEqual(fake.settled, ["a"]);
});

test("RemoteSubscription continues when its node stops after calls have already failed over", async (t) => {
  const former = await serveFakeEvents(t);
  const leader = await serveFakeEvents(t);
  const relay = await TcpRelay.to(t, former.listener.address);
  const database = await connect([relay.address, leader.listener.address]);
  t.after(() => database.close());
  const iterator = database.events.subscribe({ topic: "t", group: "g" })[Symbol.asyncIterator]();
  const next = iterator.next();
  await until(() => former.events.encodedSubscriptions.length > 0);
  former.events.failure = new CronosError("UNAVAILABLE", "This node does not lead");
  await database.events.publish({ topic: "t", id: "a", at: 5, payload: "x" });
  assert.ok(leader.events.stored.has("t/a"));
  relay.cutWhen(() => true);
  former.events.encodedSubscriptions[0]?.subscriber.deliver(fakeDelivery("late", ["late"]));
  await until(() => leader.events.encodedSubscriptions.length > 0);
  leader.events.encodedSubscriptions[0]?.subscriber.deliver(fakeDelivery("a", ["a"]));
  assert.equal((await next).value?.id, "a");
});

test("RemoteSubscription ends with the reason when another subscription replaces it", async (t) => {
  const { events, held } = await remote(t);
  const subscription = events.subscribe({ topic: "t", group: "g", subscriptionId: "me" });
  const next = subscription[Symbol.asyncIterator]().next();
  (await held(0)).subscriber.ended("replaced by a subscription of the same name");
  await assert.rejects(next, (error) => {
    assert.ok(isCronosError(error, "CLOSED"));
    assert.equal(error.message, "replaced by a subscription of the same name");
    return true;
  });
});

test("RemoteSubscription throws the engine's error", async (t) => {
  const { events } = await remote(t);
  const next = events.subscribe({ topic: "", group: "g" })[Symbol.asyncIterator]().next();
  await assert.rejects(next, (error) => isCronosError(error, "INVALID_ARGUMENT"));
});

test("RemoteSubscription.close ends a waiting loop without an error", async (t) => {
  const { events, held } = await remote(t);
  const subscription = events.subscribe({ topic: "t", group: "g" });
  const next = subscription[Symbol.asyncIterator]().next();
  await held(0);
  await subscription.close();
  assert.equal((await next).done, true);
});

test("RemoteSubscription keeps the order of arrival for an older server", async () => {
  const stream = Object.assign(new EventEmitter(), { write() {}, cancel() {} });
  const calls = { stream: () => stream, ownerOf() {} } as unknown as RpcClient;
  const parts = { calls, acks: new AckStream(calls), clock: new SimulatedClock(), handlers: 1 };
  const options = { topic: "t", group: "g" };
  const subscription = new RemoteSubscription(options, { ...parts, warn() {}, ended() {} });
  stream.emit("metadata", new Metadata());
  for (const [id, priority] of Object.entries({ usual: 0, urgent: 9 })) {
    const encoder = new EventEncoder();
    encoder.add({ topic: "t", id, at: 1, payload: "p", priority });
    const bytes = encoder.bytes.subarray(0, encoder.length);
    const events = [{ bytes, partition: 0, offset: 0, createdAt: 1 }];
    stream.emit("data", encodeDelivery({ deliveryId: id, attempt: 1, ackTimeoutMs: 1000, events }));
  }
  const taken = [await subscription.take(), await subscription.take()];
  assert.deepEqual(
    taken.map((event) => [event?.id, event?.priority]),
    [
      ["usual", 0],
      ["urgent", 9],
    ],
  );
});

test("an extension that overtakes the subscription after a restart is sent again", async () => {
  const streams: EventEmitter[] = [];
  const stream = () => {
    streams.push(Object.assign(new EventEmitter(), { write() {}, cancel() {} }));
    return streams.at(-1);
  };
  let isKnown = false;
  const send = async (): Promise<void> => {
    if (!isKnown) throw new CronosError("NOT_FOUND", "Delivery is unknown");
  };
  const calls = { stream, ownerOf() {} } as unknown as RpcClient;
  const clock = new SimulatedClock();
  const parts = { calls, acks: { send }, clock, handlers: 1, warn() {}, ended() {} };
  const subscription = new RemoteSubscription({ topic: "t", group: "g" }, parts);
  const encoder = new EventEncoder();
  encoder.add({ topic: "t", id: "a", at: 1, payload: "p" });
  const bytes = encoder.bytes.subarray(0, encoder.length);
  const events = [{ bytes, partition: 0, offset: 0, createdAt: 1 }];
  const delivery = { deliveryId: "a", attempt: 1, ackTimeoutMs: 1000, events };
  must(streams[0]).emit("data", encodeDelivery(delivery));
  const event = must(await subscription.take());
  must(streams[0]).emit("end");
  const extended = event.extend();
  await clock.advance(100);
  isKnown = true;
  must(streams[1]).emit("metadata", new Metadata());
  await extended;
  isKnown = false;
  await assert.rejects(event.extend(), { code: "NOT_FOUND" });
});

test("reroute() moves an idle subscription, but not before the server has accepted it", () => {
  const opened: { owner: string | undefined; stream: EventEmitter }[] = [];
  const stream = (_service: string, _name: string, owner?: string) => {
    opened.push({ owner, stream: Object.assign(new EventEmitter(), { write() {}, cancel() {} }) });
    return opened.at(-1)?.stream;
  };
  const routes: { owner?: string } = {};
  const calls = { stream, ownerOf: () => routes.owner } as unknown as RpcClient;
  const parts = { calls, acks: new AckStream(calls), clock: new SimulatedClock(), handlers: 1 };
  const options = { topic: "t", group: "g" };
  const subscription = new RemoteSubscription(options, { ...parts, warn() {}, ended() {} });
  routes.owner = "shard 0";
  subscription.reroute();
  assert.equal(opened.length, 1);
  must(opened[0]).stream.emit("metadata", new Metadata());
  subscription.reroute();
  assert.equal(opened[1]?.owner, "shard 0");
});

/** Recalls an event that a handler has taken. An extension then fails with `refusal`. */
async function recallRunning(reason: string, refusal?: "NOT_FOUND" | "UNAVAILABLE") {
  const stream = Object.assign(new EventEmitter(), { write() {}, cancel() {} });
  const sent: AckMessage[] = [];
  const send = async (_id: string, message: AckMessage): Promise<void> => {
    sent.push(message);
    if ("extendMs" in message && refusal) throw new CronosError(refusal, "Refused");
  };
  const calls = { stream: () => stream, ownerOf() {} } as unknown as RpcClient;
  const clock = new SimulatedClock();
  const parts = { calls, acks: { send }, clock, handlers: 1, warn() {}, ended() {} };
  const subscription = new RemoteSubscription({ topic: "t", group: "g" }, parts);
  const encoder = new EventEncoder();
  encoder.add({ topic: "t", id: "a", at: 1, payload: "p" });
  const bytes = encoder.bytes.subarray(0, encoder.length);
  const events = [{ bytes, partition: 0, offset: 0, createdAt: 1 }];
  stream.emit("data", encodeDelivery({ deliveryId: "a", attempt: 1, ackTimeoutMs: 1000, events }));
  const event = must(await subscription.take());
  stream.emit("data", encodeDelivery({ deliveryId: "a", revoked: reason }));
  await clock.advance(1);
  return { event, sent };
}

for (const reason of Object.values(recallReasons)) {
  test(`a handler keeps an event that is recalled as it starts: ${reason}`, async () => {
    const { event, sent } = await recallRunning(reason);
    assert.equal(event.signal.aborted, false);
    await event.nack("boom");
    assert.deepEqual(sent, [{ extendMs: 1000 }, { isAck: false, error: "boom" }]);
  });
}

for (const refusal of ["NOT_FOUND", "UNAVAILABLE"] as const) {
  test(`a handler that loses its event to a recall uses no attempt: ${refusal}`, async () => {
    const { event, sent } = await recallRunning(recallReasons.paused, refusal);
    assert.match(String(event.signal.reason), /Delivery was revoked: It was paused/);
    await event.nack("aborted");
    assert.deepEqual(sent.at(-1), { isAck: false, error: "", delayMs: 0, isPostponed: true });
  });
}
