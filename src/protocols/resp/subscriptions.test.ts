import assert from "node:assert/strict";
import { test } from "node:test";
import { PubSub } from "../../engine/keys/pubsub.ts";
import type { PubSubMessage } from "../../engine/keys/pubsub.ts";
import { PubSubMessageEncoder, ClientPubSubSubscriptions } from "./subscriptions.ts";

test("ClientPubSubSubscriptions counts shard channels separately, and each name once", () => {
  const subscriptions = new ClientPubSubSubscriptions(new PubSub(), () => {});
  assert.equal(subscriptions.isEmpty, true);
  subscriptions.add("channel", "a");
  subscriptions.add("channel", "a");
  subscriptions.add("pattern", "a");
  subscriptions.add("shard", "a");
  assert.equal(subscriptions.count("channel"), 2);
  assert.equal(subscriptions.count("shard"), 1);
  subscriptions.remove("channel", "b");
  assert.equal(subscriptions.isEmpty, false);
});

test("ClientPubSubSubscriptions.clear() ends all of them", () => {
  const pubsub = new PubSub();
  const heard: PubSubMessage[] = [];
  const subscriptions = new ClientPubSubSubscriptions(pubsub, (message) => heard.push(message));
  for (const kind of ["channel", "pattern", "shard"] as const) subscriptions.add(kind, "a");
  assert.equal(pubsub.publish("a", Buffer.from("1")), 2);
  subscriptions.clear();
  assert.equal(pubsub.publish("a", Buffer.from("2")), 0);
  assert.equal(subscriptions.isEmpty, true);
  assert.equal(heard.length, 2);
});

test("PubSubMessageEncoder encodes a message once per protocol version", () => {
  const encoder = new PubSubMessageEncoder();
  const payload = Buffer.from("x");
  const message = { kind: "pattern", pattern: "n*", channel: "n\xff", payload } as const;
  const resp2 = encoder.encode(message, 2);
  const body = "$8\r\npmessage\r\n$2\r\nn*\r\n$2\r\nn\xff\r\n$1\r\nx\r\n";
  assert.equal(resp2.toString("latin1"), `*4\r\n${body}`);
  assert.equal(encoder.encode(message, 3).toString("latin1"), `>4\r\n${body}`);
  assert.equal(encoder.encode(message, 2), resp2);
  assert.notEqual(encoder.encode({ ...message }, 2), resp2);
});
