import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeKeyU32 } from "../../base/key.ts";
import { finishSteps } from "../../base/steps.ts";
import { WriteOverlay } from "../../shard/write-overlay.ts";
import { indexEntryPrefix } from "./rows.ts";
import { findTakenKeys } from "./taken-keys.ts";

test("findTakenKeys() finds keys among few, many and deleted entries", (t) => {
  const isLive = (n: number) => n % 3 !== 0 && (n < 2_000 || n > 5_000) && n < 8_000;
  const rows = new WriteOverlay();
  for (let n = 0; n < 8_000; n++) {
    const row = `${indexEntryPrefix(1)}${encodeKeyU32(n)}id`;
    if (isLive(n)) rows.put(row, Buffer.alloc(0));
    else rows.delete(row);
  }
  const view = rows.over({ get: () => undefined, range: () => [] });
  const { mock } = t.mock.method(view, "range");
  for (const [from, gap] of [
    [0, 1],
    [0, 7],
    [0, 50],
    [1_999, 20],
    [8_000, 1],
  ] as const) {
    const numbers = Array.from({ length: 1_000 }, (_, at) => from + at * gap);
    mock.resetCalls();
    const taken = finishSteps(findTakenKeys(view, 1, numbers.map(encodeKeyU32)));
    assert.deepEqual(taken, numbers.filter(isLive).map(encodeKeyU32));
    if (gap === 1) assert.equal(mock.callCount(), 4);
  }
});
