import assert from "node:assert/strict";
import { test } from "node:test";
import { keysFixture } from "../../../test/support/keys-fixture.ts";
import { finishSteps } from "../../base/steps.ts";
import { SCAN_TOMBSTONES_MAX } from "../../store/tombstone-limited-scan.ts";
import { listKeys } from "./generic.ts";
import { scanKeyBatchByPrefix } from "./list-keys-by-prefix.ts";
import {
  addToSetInSteps,
  collectMembersWithinLimit,
  combineSets,
  readSet,
  removeFromSetInSteps,
} from "./sets/sets.ts";
import { setString } from "./strings.ts";

test("pages of keys end after many deleted rows, and the next page continues there", async () => {
  const db = await keysFixture();
  db.run((tx, keys) => {
    for (let at = 0; at < 2.5 * SCAN_TOMBSTONES_MAX; at++) tx.delete(keys.space.header(`k${at}`));
    setString(tx, keys, { key: "z", value: Buffer.from("v") });
  });
  const { tip } = db.shard;
  const first = listKeys(tip, db.context(), { from: "", limit: 10 });
  assert.ok(first.keys.length === 0 && first.next !== undefined);
  const scan = { ...db.context(), prefix: "" };
  const second = scanKeyBatchByPrefix(tip, scan, { from: first.next, take: () => "taken" });
  assert.ok(second.scanned === 0 && second.next !== undefined);
  const last = listKeys(tip, db.context(), { from: second.next, limit: 10 });
  assert.deepEqual([last.keys[0]?.key, last.next], ["z", undefined]);
});

test("reading a set pauses among many deleted rows", async () => {
  const db = await keysFixture();
  const members = Array.from({ length: 2 * SCAN_TOMBSTONES_MAX }, (_, at) => String(at));
  db.run((tx, keys) => finishSteps(addToSetInSteps(tx, keys, { key: "s", members })));
  const kept = members.splice(0, 20);
  db.run((tx, keys) => finishSteps(removeFromSetInSteps(tx, keys, { key: "s", members })));
  const set = readSet(db.shard.tip, db.context(), "s");
  const steps = collectMembersWithinLimit(combineSets("inter", [set]));
  assert.equal(steps.next().done, false);
  assert.deepEqual(finishSteps(steps), kept);
});
