import assert from "node:assert/strict";
import { test } from "node:test";
import { keysFixture } from "../../../test/support/keys-fixture.ts";
import { deleteKey, setKeyExpiry } from "../../models/keys/generic.ts";
import { setHashFields } from "../../models/keys/hashes.ts";
import { setString } from "../../models/keys/strings.ts";
import { SessionWatchedKeys, WATCHED_KEYS_PER_SLICE } from "./session-watches.ts";

const value = Buffer.from("1");

async function opened() {
  const fixture = await keysFixture();
  const { context, run, shard } = fixture;
  const set = (key: string) => run((tx, keys) => setString(tx, keys, { key, value }));
  const expire = (key: string) => {
    const condition = {};
    run((tx, keys) => setKeyExpiry(tx, keys, { key, expiresAt: keys.now + 50, condition }));
  };
  const watch = (...names: string[]) => {
    const watches = new SessionWatchedKeys(shard);
    watches.add(context(), names);
    return { watches, changed: () => watches.haveChanged(context()) };
  };
  return { ...fixture, set, expire, watch };
}

test("SessionWatchedKeys notices every write to its keys and none to others", async () => {
  const { run, set, watch } = await opened();
  set("a");
  run((tx, keys) => setHashFields(tx, keys, { key: "h", fields: [["f", value]] }));
  const a = watch("a", "a");
  const h = watch("h");
  const absent = watch("b");
  assert.equal(a.watches.size, 1);
  set("c");
  assert.deepEqual([a.changed(), h.changed(), absent.changed()], [false, false, false]);
  run((tx, keys) => setHashFields(tx, keys, { key: "h", fields: [["f", value]] }));
  assert.deepEqual([a.changed(), h.changed(), absent.changed()], [false, true, false]);
  run((tx, keys) => deleteKey(tx, keys, "a"));
  set("b");
  assert.deepEqual([a.changed(), absent.changed()], [true, true]);
  a.watches.clear();
  assert.equal(a.changed(), false);
});

test("SessionWatchedKeys: expiry counts as a change, but the later removal does not", async () => {
  const { clock, set, expire, watch, pass } = await opened();
  set("a");
  expire("a");
  const before = watch("a");
  assert.equal(before.changed(), false);
  clock.step(60);
  assert.equal(before.changed(), true);
  const after = watch("a");
  await pass(100);
  assert.equal(after.changed(), false);
  set("a");
  assert.equal(after.changed(), true);
});

test("SessionWatchedKeys.isInFlight() detects writes that reads do not show yet", async () => {
  const { context, log, pass, run, set, shard } = await opened();
  const watches = new SessionWatchedKeys(shard);
  const inFlight = (key: string) => watches.isInFlight(context(), [key]);
  run((tx, keys) => setHashFields(tx, keys, { key: "h", fields: [["f", value]] }));
  set("b");
  await pass(0);
  log.hold();
  assert.equal(inFlight("h"), false);
  set("a");
  assert.deepEqual(["a", "b", "c", "h"].map(inFlight), [true, false, false, true]);
  log.release();
  await pass(0);
  assert.equal(inFlight("a"), false);
});

test("SessionWatchedKeys.addInSlices() detects a write in a pause, and stops when the client leaves", async () => {
  const { context, set, shard } = await opened();
  const watches = new SessionWatchedKeys(shard);
  const watch = (some: readonly string[]) => watches.add(context(), some);
  const session = { context: { isAbandoned: false }, keys: context, watch };
  const names = Array.from({ length: 2 * WATCHED_KEYS_PER_SLICE }, (_, n) => `k${n}`);
  await watches.addInSlices(session, names, async () => void (watches.size > 0 && set("k0")));
  assert.deepEqual([watches.size, watches.haveChanged(context())], [names.length, true]);
  watches.clear();

  await watches.addInSlices(session, names, async () => {
    session.context.isAbandoned = watches.size > 0;
    if (session.context.isAbandoned) watches.reset();
  });
  assert.deepEqual([watches.size, shard.watched.active], [0, false]);
});

test("SessionWatchedKeys.addInSlices() waits for the disk no more often than a small WATCH", async (t) => {
  const { context, log, run, shard } = await opened();
  const names = Array.from({ length: 3 * WATCHED_KEYS_PER_SLICE }, (_, n) => `k${n}`);
  log.hold();
  run((tx, keys) => names.forEach((key) => setString(tx, keys, { key, value })));
  const waits = t.mock.method(shard, "tipDurable", async () => {}).mock;
  const watches = new SessionWatchedKeys(shard);
  const watch = (some: readonly string[]) => watches.add(context(), some);
  const session = { context: { isAbandoned: false }, keys: context, watch };
  await watches.prepare(session, ["k0"]);
  const ofSmallWatch = waits.callCount();
  await watches.addInSlices(session, names, async () => {});
  assert.deepEqual([watches.size, waits.callCount()], [names.length, 2 * ofSmallWatch]);
  log.release();
});
