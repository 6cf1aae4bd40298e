import assert from "node:assert/strict";
import { test } from "node:test";
import { KeyspaceEventPublisher } from "./keyspace-events.ts";
import { PubSub } from "./pubsub.ts";

const global = { id: 0, name: "global" };

test("KeyspaceEventPublisher.notify() publishes enabled classes to both kinds of channels", () => {
  const pubsub = new PubSub();
  const events = new KeyspaceEventPublisher(pubsub);
  const heard: string[] = [];
  pubsub.subscribe("pattern", "__key*", {
    receive: ({ channel, payload }) => heard.push(`${channel} ${Buffer.from(payload)}`),
  });
  events.notify({ class: "string", event: "set", key: "k", namespace: global });
  assert.equal(events.enabled, false);
  events.setting = "KE$";
  assert.equal(events.enabled, true);
  events.notify({ class: "string", event: "set", key: "k", namespace: global });
  events.notify({ class: "generic", event: "del", key: "k", namespace: global });
  events.setting = "Kg";
  events.notify({ class: "generic", event: "del", key: "k", namespace: { id: 7, name: "a.b" } });
  assert.deepEqual(heard, [
    "__keyspace@0__:k set",
    "__keyevent@0__:set k",
    "__keyspace@a.b__:k del",
  ]);
});

const settings: readonly (readonly [given: string, shown: string, enabled: boolean])[] = [
  ["", "", false],
  ["KEA", "AKE", true],
  ["Ex", "xE", true],
  ["A", "A", false],
  ["g$lshzxetdK", "AK", true],
  ["KEAmn", "AKEmn", true],
];

for (const [given, shown, enabled] of settings) {
  test(`KeyspaceEventPublisher.setting: ${JSON.stringify(given)} is shown as "${shown}"`, () => {
    const events = new KeyspaceEventPublisher(new PubSub());
    events.setting = given;
    assert.equal(events.setting, shown);
    assert.equal(events.enabled, enabled);
  });
}

test("KeyspaceEventPublisher.setting rejects an unknown class", () => {
  const events = new KeyspaceEventPublisher(new PubSub());
  assert.throws(() => (events.setting = "KEq"), /Invalid event class character: q/);
  assert.equal(events.setting, "");
});

test("KeyspaceEventPublisher.notify() attaches the key independently of the channel name", () => {
  const pubsub = new PubSub();
  const events = new KeyspaceEventPublisher(pubsub);
  events.setting = "KEA";
  const heard: unknown[] = [];
  pubsub.subscribe("pattern", "*", { receive: ({ about }) => heard.push(about) });
  const namespaces = ["0", "a__:b", "\u00fc"];
  for (const [id, name] of namespaces.entries()) {
    events.notify({ class: "string", event: "set", key: "k", namespace: { id: id + 1, name } });
  }
  const names = ["0", "0", "a__:b", "a__:b", "\u00c3\u00bc", "\u00c3\u00bc"];
  assert.deepEqual(
    heard,
    names.map((namespace) => ({ key: "k", namespace })),
  );
});
