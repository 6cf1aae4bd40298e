import assert from "node:assert/strict";
import { test } from "node:test";
import type { Key } from "../../base/key.ts";
import { ClientCacheTracker } from "./key-tracking.ts";
import type { CachingClient } from "./key-tracking.ts";

const others = {};

function tracker(tracking: ClientCacheTracker, options: Partial<CachingClient> = {}) {
  const heard: string[] = [];
  const forget = (keys: readonly Key[] | undefined): void => void heard.push(keys?.join() ?? "all");
  const id = tracking.newId();
  return { id, ignored: undefined, mayKnow: () => true, forget, heard, ...options };
}

function change(
  tracking: ClientCacheTracker,
  key: Key,
  by: object = others,
  namespaceId = 0,
): void {
  tracking.changed({ key, by, namespaceId, namespace: "global" });
}

test("ClientCacheTracker notifies a key's readers once, within its namespace", () => {
  const tracking = new ClientCacheTracker();
  const own = {};
  const a = tracker(tracking);
  const b = tracker(tracking, { ignored: own });
  for (const each of [a, b]) {
    tracking.add(each, []);
    tracking.remember(each, 0, ["k", "l", "k"]);
  }
  assert.deepEqual([tracking.keyCount, tracking.itemCount], [2, 4]);
  change(tracking, "k", others, 1);
  change(tracking, "k", own);
  change(tracking, "k");
  change(tracking, "l");
  assert.deepEqual([a.heard, b.heard], [["k", "l"], ["l"]]);
  assert.deepEqual([tracking.keyCount, tracking.itemCount], [0, 0]);
  tracking.remember(a, 0, ["m"]);
  tracking.remove(a);
  change(tracking, "m");
  tracking.allChanged();
  assert.deepEqual(
    [a.heard, b.heard],
    [
      ["k", "l"],
      ["l", "all"],
    ],
  );
});

test("ClientCacheTracker batches the notifications for a prefix", async () => {
  const tracking = new ClientCacheTracker();
  const own = {};
  const all = tracker(tracking);
  const some = tracker(tracking, { ignored: own, mayKnow: ({ key }) => key !== "a:secret" });
  tracking.add(all, ["a:", "b"]);
  tracking.add(some, ["a:"]);
  change(tracking, "a:1", own);
  for (const key of ["a:2", "a:secret", "b1", "c", "a:2"]) change(tracking, key);
  await Promise.resolve();
  assert.deepEqual([all.heard, some.heard], [["a:1,a:2,a:secret", "b1"], ["a:2"]]);
  tracking.remove(all);
  assert.equal(tracking.prefixCount, 1);
});

test("ClientCacheTracker evicts the oldest keys above its limits and notifies their readers", () => {
  const tracking = new ClientCacheTracker();
  const one = tracker(tracking);
  tracking.add(one, []);
  tracking.keysMax = 3;
  tracking.remember(one, 0, ["a", "b", "c", "d"]);
  change(tracking, "b");
  tracking.remember(one, 0, ["b", "e"]);
  assert.deepEqual(one.heard, ["a", "b", "c"]);
  tracking.keysMax = 1;
  assert.deepEqual(one.heard.slice(3), ["d", "b"]);
  tracking.keysMax = 0;
  const long = "x".repeat(1024 * 1024);
  for (let n = 0; n < 200; n++) tracking.remember(one, 0, [`${n}${long}`]);
  assert.ok(tracking.keyCount < 128, `${tracking.keyCount} keys of 1 MB are remembered`);
  tracking.keysMax = 0;
  tracking.remember(
    one,
    0,
    Array.from({ length: 20_000 }, (_, n) => `k${n}`),
  );
  one.heard.length = 0;
  tracking.keysMax = 10;
  assert.deepEqual([one.heard, tracking.keyCount], [["all"], 0]);
});
