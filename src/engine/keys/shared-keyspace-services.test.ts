import assert from "node:assert/strict";
import { test } from "node:test";
import { keysFixture } from "../../../test/support/keys-fixture.ts";
import { setKeyExpiry } from "../../models/keys/generic.ts";
import { countKeys } from "../../models/keys/keys.ts";
import { setString } from "../../models/keys/strings.ts";
import { SeededRandom } from "../../ports/seeded-random.ts";
import { SharedKeyspaceServices } from "./shared-keyspace-services.ts";
import { KeyspaceEventPublisher } from "./keyspace-events.ts";
import { PubSub } from "./pubsub.ts";
import { SessionKeyContext } from "./session-keys.ts";
import { globalNamespace } from "../common/session-namespace.ts";

const value = Buffer.from("v");

async function fixture() {
  const { shard, clock, pass } = await keysFixture();
  const events = new KeyspaceEventPublisher(new PubSub());
  const warnings: string[] = [];
  const service = new SharedKeyspaceServices({
    shard,
    clock,
    events,
    random: new SeededRandom(1),
    warn: (message) => warnings.push(message),
  });
  return { shard, clock, pass, events, service, warnings };
}

test("KeysService: keys expire in every namespace, including keys from before a restart", async () => {
  const { shard, clock, pass, events, service, warnings } = await fixture();
  const keys = new SessionKeyContext(service, globalNamespace);
  keys.move({ id: 5, name: "a.b" }, clock.now());
  shard.run((tx) => {
    setString(tx, keys, { key: "k", value });
    setKeyExpiry(tx, keys, { key: "k", expiresAt: keys.now + 50, condition: {} });
  });
  const { space } = keys;
  service.close();
  const random = new SeededRandom(2);
  const warn = (message: string): unknown => warnings.push(message);
  const next = new SharedKeyspaceServices({ shard, clock, events, random, warn });
  assert.equal(next.nextExpiry, clock.now() + 50);
  await pass(50);
  assert.equal(countKeys(shard.durable, space), 0);
  assert.equal(next.nextExpiry, Number.POSITIVE_INFINITY);
  assert.deepEqual(warnings, []);
});

test("SessionKeyContext: works in the namespace it was moved to", async () => {
  const { shard, clock, service } = await fixture();
  const keys = new SessionKeyContext(service, globalNamespace);
  keys.move(globalNamespace, clock.now());
  const first = keys.space;
  keys.move({ id: 3, name: "other" }, clock.now());
  shard.run((tx) => setString(tx, keys, { key: "k", value }));
  assert.equal(countKeys(shard.tip, keys.space), 1);
  keys.move(globalNamespace, clock.now());
  assert.equal(keys.space, first);
  assert.equal(countKeys(shard.tip, keys.space), 0);
});

test("SharedKeyspaceServices: expired keys are not removed during a client pause", async () => {
  const { shard, clock, pass, events, service } = await fixture();
  const keys = new SessionKeyContext(service, globalNamespace);
  keys.move(globalNamespace, clock.now());
  shard.run((tx) => {
    setString(tx, keys, { key: "k", value });
    setKeyExpiry(tx, keys, { key: "k", expiresAt: keys.now + 50, condition: {} });
  });
  let resume = (): void => {};
  events.pause = { over: new Promise((resolve) => void (resume = resolve)) };
  await pass(100);
  assert.deepEqual([countKeys(shard.tip, keys.space), events.expiredKeys], [1, 0]);
  events.pause = undefined;
  resume();
  await pass(0);
  assert.deepEqual([countKeys(shard.tip, keys.space), events.expiredKeys], [0, 1]);
  service.close();
});
