import assert from "node:assert/strict";
import { test } from "node:test";
import { finishSteps } from "../base/steps.ts";
import { GrowableInt32Array } from "../store/memtable/growable-int32-array.ts";
import { stageWrites } from "./staged-writes.ts";
import { WriteOverlay } from "./write-overlay.ts";

test("stageWrites() does not copy the arrays of its memtable to enlarge them", (t) => {
  const list = new WriteOverlay();
  const count = 5_000;
  for (let at = 0; at < count; at++) list.delete(`${(at * 7_919) % count}`.padEnd(at % 200, "x"));
  const { append } = GrowableInt32Array.prototype;
  let copiedWords = 0;
  t.mock.method(
    GrowableInt32Array.prototype,
    "append",
    function (this: GrowableInt32Array, added: number) {
      const { words } = this;
      const at = append.call(this, added);
      if (this.words !== words) copiedWords += words.length;
      return at;
    },
  );
  const { memtable } = finishSteps(stageWrites(list));
  assert.equal(memtable.image().entryCount, count);
  assert.ok(copiedWords < 100, `${copiedWords} words were copied`);
});
