import assert from "node:assert/strict";
import { test } from "node:test";
import { documentsDatabase, numberedDocuments } from "../../../test/support/documents-database.ts";
import { encodeObject } from "../../../test/support/documents-fixture.ts";
import { RealClock } from "../../ports/real-clock.ts";
import { isDocumentWriteCall } from "../operations/document-operations.ts";
import { BucketCallGuard } from "./library/bucket-call-guard.ts";
import { LocalBucketCallExecutor } from "./library/local-bucket-call-executor.ts";
import { YieldingCursor } from "./yielding-cursor.ts";
import { TIME_SLICE_MS } from "../../ports/scheduler.ts";

/** Time advances only when the test advances it. */
class WorkClock extends RealClock {
  workedMs = 0;

  override monotonic(): number {
    return this.workedMs;
  }
}

test("the cursor yields after each time slice, and no sooner", async () => {
  const clock = new WorkClock();
  const next = () => [encodeObject({})];
  const cursor = new YieldingCursor({ isExhausted: false, next, close: () => {} }, clock);
  const waits: boolean[] = [];
  for (let batches = 0; batches < 6; batches++) {
    const batch = cursor.next(1, 1);
    waits.push(batch instanceof Promise);
    assert.equal((await batch).length, 1);
    clock.workedMs += 0.6 * TIME_SLICE_MS;
  }
  assert.deepEqual(waits, [false, false, true, false, true, false]);
});

test("a loop over the library's cursor yields to the event loop", async () => {
  const clock = new WorkClock();
  const { engine, documents, session, insert } = await documentsDatabase(clock);
  await insert(...numberedDocuments(2_500, () => ({})));
  await session.settled();
  const use = new BucketCallGuard();
  const source = new LocalBucketCallExecutor({
    documents,
    context: session.context,
    use,
    writes: isDocumentWriteCall,
  });
  const args = encodeObject({ filter: {}, options: {} });
  const happened: (number | string)[] = [];
  for await (const batch of source.read({ bucket: "b", operation: "find", args })) {
    happened.push(batch.documents.length);
    clock.soon(() => happened.push("other"));
    clock.workedMs += 2 * TIME_SLICE_MS;
  }
  assert.deepEqual(happened.slice(0, 5), [1_000, "other", 1_000, "other", 500]);
  await engine.close();
});
