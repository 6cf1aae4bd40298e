import assert from "node:assert/strict";
import { test } from "node:test";
import { DefaultSerializer } from "node:v8";
import { createNamespaces, treeOn } from "../../../test/support/many-namespaces.ts";
import { SimulatedShards } from "../../../test/support/simulated-shards.ts";
import { must } from "../../base/assert.ts";
import { CronosError } from "../../base/errors.ts";
import type { Log } from "../../log/log.ts";
import { STAGED_WRITES_MIN } from "../../shard/staged-commits.ts";
import { NamespacePreload, PART_NAMESPACES_MAX } from "./namespace-preload.ts";

async function swap(all: SimulatedShards, a: string, b: string): Promise<void> {
  const moves = [`${a} swapping`, `${b} ${a}`, `swapping ${b}`].map((it) => `NAMESPACE MOVE ${it}`);
  await all.until(all.connect(0).pipeline("MULTI", ...moves, "EXEC"), 1);
}

async function advanceUntil(all: SimulatedShards, isReached: () => boolean): Promise<void> {
  for (let ms = 0; !isReached(); ms++) {
    assert.ok(ms < 10_000, "It hangs");
    await all.time.advance(1);
  }
}

for (const preloads of [true, false]) {
  const sent = preloads ? "in parts" : "in one message, as between releases";
  test(`namespaces that are sent ${sent} are stored only if they differ`, async (t) => {
    const all = await SimulatedShards.start(t, { count: 2 });
    const count = PART_NAMESPACES_MAX + 500;
    await createNamespaces(all, count);
    await all.time.advance(100);
    const { links } = all.shards(1);
    if (!preloads) links.preparation = undefined;
    const { shard } = all.engine(1).shardParts;
    const { written } = shard;
    const serializer = t.mock.method(DefaultSerializer.prototype, "releaseBuffer");
    links.drop(0);
    await all.time.advance(1_000);
    const largest = Math.max(...serializer.mock.calls.map((call) => call.result?.length ?? 0));
    assert.deepEqual([links.others, shard.written], [[0], written]);
    // A row takes 25 bytes in a message.
    assert.equal(largest > count * 23, !preloads, `${largest} bytes`);
    links.drop(0);
    await swap(all, "n1", "n2");
    await all.time.advance(1_000);
    assert.ok(treeOn(all, 1) === treeOn(all, 0));
  });
}

test("changes during a preload arrive with the link, and no mix of two trees is visible", async (t) => {
  const all = await SimulatedShards.start(t, { count: 2, delayMsMax: 5 });
  const count = 2 * PART_NAMESPACES_MAX + 100;
  await createNamespaces(all, count);
  await all.time.advance(100);
  const [, key] = all.keys();
  const client = all.connect(0);
  await all.until(client.pipeline("NAMESPACE USE n5", `SET ${key} 1`, "NAMESPACE USE global"));
  const trees = new Set([treeOn(all, 0)]);
  const parts = t.mock.method(NamespacePreload.prototype, "add");
  const { links } = all.shards(1);
  links.drop(0);
  await advanceUntil(all, () => parts.mock.callCount() > 0);
  await all.until(client.call("NAMESPACE REMOVE n5"), 1);
  trees.add(treeOn(all, 0));
  await all.until(client.call("NAMESPACE PURGE n5"), 1);
  let swaps = 0;
  for (; links.others.length === 0; swaps++) {
    trees.add(treeOn(all, 0));
    assert.ok(trees.has(treeOn(all, 1)));
    await swap(all, `n${10 + swaps}`, `n${count - 1 - swaps}`);
  }
  assert.ok(swaps > 1, `${swaps} swaps`);
  await all.time.advance(100);
  assert.ok(treeOn(all, 1) === treeOn(all, 0));
  assert.deepEqual(all.keyCounts(), [0, 0]);
});

test("a large difference is stored in one operation before the link, also across a crash", async (t) => {
  const all = await SimulatedShards.start(t, { count: 2, delayMsMax: 2 });
  const [, key] = all.keys();
  const setUp = ["a", "z"].flatMap((name) => [
    `NAMESPACE CREATE ${name}`,
    `NAMESPACE USE ${name}`,
    `SET ${key} ${name}`,
  ]);
  await all.until(all.connect(0).pipeline(...setUp));
  const before = treeOn(all, 1);
  all.kill(1);
  await createNamespaces(all);
  await swap(all, "a", "z");
  const { prototype } = NamespacePreload;
  const { finish } = prototype;
  const found: boolean[] = [];
  t.mock.method(prototype, "finish", async function (this: NamespacePreload) {
    await finish.call(this);
    found.push([...must(this.differences)].length === 0);
    if (found.length === 1) all.kill(1, "power loss");
  });
  void all.open(1).catch(() => {});
  await advanceUntil(all, () => all.processes[1] === undefined);
  await all.restart(1);
  assert.deepEqual(found, [true, true]);
  assert.ok(treeOn(all, 1) === treeOn(all, 0) && treeOn(all, 1) !== before);
  const replies = await all.until(all.connect(1).pipeline("NAMESPACE USE a", `GET ${key}`));
  assert.deepEqual(replies, ["OK", "z"]);
  const { namespaces, shard } = all.engine(1).shardParts;
  assert.equal(namespaces.pathOf(namespaces.find(shard.tip, "n8999").id), "n8999");
});

test("a preload begins again if its write is lost", async (t) => {
  const all = await SimulatedShards.start(t, { count: 2, delayMsMax: 2 });
  const { links } = all.shards(1);
  const log = all.engine(1).shardParts.log as Log;
  links.drop(0);
  await createNamespaces(all);
  const append = t.mock.method(log, "append");
  append.mock.mockImplementationOnce(() => Promise.reject(new CronosError("IO", "Disk broke")));
  await all.time.advance(5_000);
  assert.ok(append.mock.callCount() > 1);
  assert.deepEqual([links.others, all.shards(1).outdatedError], [[0], undefined]);
  assert.ok(treeOn(all, 1) === treeOn(all, 0));
});

test("a preload does not change a foreign directory", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  all.kill(1);
  all.kill(2);
  await createNamespaces(all);
  all.storages[2] = must(all.storages[1]);
  const finish = t.mock.method(NamespacePreload.prototype, "finish");
  await assert.rejects(all.until(all.open(2)), /shards\/2 does not belong/);
  assert.equal(finish.mock.callCount(), 0);
});

test("a preloaded tree is not served under the rules for the old tree", async (t) => {
  const all = await SimulatedShards.start(t, { count: 2, delayMsMax: 2 });
  const key = all.keys()[1];
  const setUp = ["NAMESPACE CREATE shop", "NAMESPACE CREATE secret", "NAMESPACE USE secret"];
  const user = "ACL SETUSER ann on nopass +@all ~* resetnamespaces ns:shop home:shop";
  await all.until(all.connect(0).pipeline(...setUp, `SET ${key} classified`, user));
  await all.time.advance(500);
  const { links } = all.shards(1);
  const dial = t.mock.method(links, "dial", () => {});
  links.drop(0);
  await all.until(all.connect(0).call("ACL DELUSER ann"));
  await createNamespaces(all, STAGED_WRITES_MIN);
  await swap(all, "shop", "secret");
  const { finish } = NamespacePreload.prototype;
  t.mock.method(NamespacePreload.prototype, "finish", async function (this: NamespacePreload) {
    await finish.call(this);
    all.kill(0);
  });
  dial.mock.restore();
  links.dial(0);
  await all.time.advance(1_000);
  const read = all.connect(1, "own").pipeline("AUTH ann x", "NAMESPACE USE shop", `GET ${key}`);
  assert.match(String((await all.until(read)).at(-1)), /has not received the newest users/);
});

test("a shard that loses the move of a namespace keeps its keys", async (t) => {
  const all = await SimulatedShards.start(t, { count: 2 });
  const key = all.keys()[1];
  await all.until(all.connect(0).pipeline("NAMESPACE CREATE z", "NAMESPACE USE z", `SET ${key} v`));
  await all.time.advance(500);
  must(all.storages[1]).disk.failNext("write", "EIO");
  await all.until(all.connect(0).call("NAMESPACE MOVE z b"), 1);
  await all.time.advance(400);
  await all.until(all.connect(0).call("NAMESPACE MOVE b c"), 1);
  await all.time.advance(50);
  await all.restart(1);
  await all.time.advance(3_000);
  const replies = await all.until(all.connect(0).pipeline("NAMESPACE USE c", `GET ${key}`));
  assert.equal(String(replies[1]), "v");
});
