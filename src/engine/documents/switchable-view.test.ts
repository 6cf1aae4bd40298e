import assert from "node:assert/strict";
import { test } from "node:test";
import { openWithRows } from "../../../test/support/test-shard.ts";
import { CronosError } from "../../base/errors.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { SwitchableView } from "./switchable-view.ts";

test("scans keep their position when they move to another view, in both directions", async () => {
  const { shard } = await openWithRows("a", "b", "c", "d", "e");
  for (const reverse of [false, true]) {
    const view = new SwitchableView(shard.durable);
    const rows = view.range("a", "e", { reverse, limit: 3 })[Symbol.iterator]();
    const next = (): string | undefined => rows.next().value?.[0];
    const found = [next()];
    const snapshot = shard.snapshot();
    view.moveTo(snapshot);
    found.push(next());
    view.moveTo(shard.durable);
    found.push(next(), next());
    assert.deepEqual(found, reverse ? ["d", "c", "b", undefined] : ["a", "b", "c", undefined]);
    view.moveTo(snapshot);
    assert.equal(next(), undefined);
    view.close();
    snapshot.release();
  }
  await shard.close();
});

test("scans continue in a newer view, if available, when their snapshot is revoked", async () => {
  const { shard } = await openWithRows("a", "b", "c");
  const ended = new CronosError("OVERLOADED", "Reading was ended");
  let isEnded = false;
  const old: ReadView = {
    get: () => undefined,
    *range(start, end) {
      for (const row of shard.durable.range(start, end)) {
        if (isEnded) throw ended;
        yield row;
      }
    },
  };
  for (const newer of [shard.durable, undefined]) {
    isEnded = false;
    const view = new SwitchableView(old, () => newer);
    const rows = view.range("a", undefined)[Symbol.iterator]();
    assert.equal(rows.next().value?.[0], "a");
    isEnded = true;
    if (newer === undefined) assert.throws(() => rows.next(), ended);
    else assert.equal(rows.next().value?.[0], "b");
  }
  await shard.close();
});
