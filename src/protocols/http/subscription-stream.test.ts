import assert from "node:assert/strict";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { fakeDelivery } from "../../../test/support/fake-encoded-events.ts";
import { FakeEvents } from "../../../test/support/fake-events.ts";
import type { FakeEncodedSubscription } from "../../../test/support/fake-events.ts";
import { must } from "../../base/assert.ts";
import type { EncodedSubscribeOptions } from "../../engine/events/encoded-events.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { SubscriptionStream } from "./subscription-stream.ts";

async function subscribe(more: Partial<EncodedSubscribeOptions> = { group: "g" }) {
  const events = new FakeEvents();
  const clock = new SimulatedClock(0);
  const stream = await SubscriptionStream.open(events, { topic: "t", ...more }, clock);
  const held: FakeEncodedSubscription = must(events.encodedSubscriptions[0]);
  return { stream, held, clock, subscriber: held.subscriber };
}

test("each delivery is a message with its delivery id, and an end message comes last", async () => {
  const { stream, held, subscriber } = await subscribe({ group: "g", handlers: 2 });
  assert.deepEqual(held.options, { topic: "t", group: "g", handlers: 2, batchSize: 1 });
  assert.equal(subscriber.deliver(fakeDelivery("d/7", ["line\nbreak"])), true);
  subscriber.revoked?.(fakeDelivery("d/7", ["line\nbreak"]), "It was cancelled");
  stream.finish();
  const messages = (await text(stream.body)).split("\n\n");
  assert.equal(messages[0], ": subscribed");
  const [kind, id, data] = (messages[1] ?? "").split("\n");
  assert.deepEqual([kind, id], ["event: delivery", "id: d/7"]);
  const delivery = JSON.parse((data ?? "").replace(/^data: /, ""));
  assert.equal(delivery.payload, "line\nbreak");
  assert.deepEqual([delivery.deliveryId, delivery.attempt], ["d/7", 1]);
  assert.deepEqual(messages.slice(2), [
    'event: revoked\ndata: {"deliveryId":"d/7","reason":"It was cancelled"}',
    "event: end\ndata: {}",
    "",
  ]);
  assert.ok(held.released);
});

test("without a group, message ids are resume positions, even before the first delivery", async () => {
  const { stream, subscriber } = await subscribe({});
  subscriber.deliver(fakeDelivery("d/7", ["a"]));
  stream.finish();
  const messages = (await text(stream.body)).split("\n\n");
  assert.deepEqual(messages.slice(0, 2), [": subscribed", "id: behind nothing"]);
  assert.match(messages[2] ?? "", /^event: delivery\nid: behind d\/7\ndata: .*"deliveryId":"d\/7"/);
});

test("open() rejects with the engine's error", async () => {
  await assert.rejects(subscribe({ topic: "" }), { code: "INVALID_ARGUMENT" });
});

test("the last message says why the engine ended the subscription", async () => {
  const { stream, subscriber } = await subscribe();
  subscriber.ended("Subscription x was opened again");
  subscriber.revoked?.(fakeDelivery("d", ["a"]), "too late to tell");
  assert.match(await text(stream.body), /event: end\ndata: \{"error":\{.*opened again"\}\}\n\n$/);
});

test("deliveries pause while the client does not read", async () => {
  const { stream, subscriber, held } = await subscribe();
  const delivery = fakeDelivery("d", ["x".repeat(1_000)]);
  let taken = 1;
  while (subscriber.deliver(delivery)) taken++;
  assert.ok(taken > 50 && taken < 200, `${taken} deliveries of 1 KB were taken`);
  await turn();
  assert.equal(held.resumes, 0);
  const reading = text(stream.body);
  for (let turns = 0; turns < 20; turns++) await turn();
  assert.equal(held.resumes, 1);
  assert.equal(subscriber.deliver(delivery), true);
  stream.finish();
  assert.equal((await reading).match(/event: delivery/g)?.length, taken + 1);
});

test("an early delivery is held until the subscription is open", async () => {
  const events = new FakeEvents();
  const open = events.subscribeEncoded.bind(events);
  events.subscribeEncoded = async (options, subscriber) => {
    const subscription = await open(options, subscriber);
    assert.equal(subscriber.deliver(fakeDelivery("early", ["a"])), false);
    return subscription;
  };
  const options = { topic: "t", group: "g" };
  const stream = await SubscriptionStream.open(events, options, new SimulatedClock(0));
  assert.equal(events.encodedSubscriptions[0]?.resumes, 1);
  stream.finish();
  assert.match(await text(stream.body), /^: subscribed\n\nevent: delivery\nid: early\n/);
});

test("the subscription is closed when the client disconnects", async () => {
  const { stream, held, clock } = await subscribe();
  stream.body.destroy();
  await turn();
  assert.deepEqual([held.closed, held.released], [true, false]);
  // No heartbeat is written to a closed stream.
  await clock.advance(60_000);
});

test("an idle stream sends heartbeat comments", async () => {
  const { stream, clock } = await subscribe();
  for (let passed = 0; passed < 35_000; passed += 1_000) await clock.advance(1_000);
  const sent = String(stream.body.read());
  assert.equal(sent.match(/: still here\n\n/g)?.length, 2);
  stream.body.destroy();
});
