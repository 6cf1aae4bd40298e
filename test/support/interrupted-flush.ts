/** Stops a flush between two commits of LMDB, which leaves the store as a kill would. */
import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import { FlushSliceWriter } from "../../src/store/lmdb/slice-writer.ts";

/** Calls `flush`, which must fail. Its run files and its first `commits` commits are stored. */
export async function interruptFlushAfter(
  t: TestContext,
  commits: number,
  flush: () => Promise<unknown>,
): Promise<void> {
  const { putSlice } = FlushSliceWriter.prototype;
  let slices = 0;
  const failing = t.mock.method(
    FlushSliceWriter.prototype,
    "putSlice",
    function (this: FlushSliceWriter, ...args: Parameters<typeof putSlice>) {
      if (++slices > commits) throw new Error("Killed");
      putSlice.apply(this, args);
    },
  );
  await assert.rejects(flush(), /Killed/);
  failing.mock.restore();
}
