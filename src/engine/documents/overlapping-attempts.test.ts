import assert from "node:assert/strict";
import { test } from "node:test";
import { documentsDatabase, numberedDocuments } from "../../../test/support/documents-database.ts";
import { documentOf, encodeObject } from "../../../test/support/documents-fixture.ts";
import { receiptSessionKey } from "../../models/documents/retryable-write-receipts.ts";
import { RealClock } from "../../ports/real-clock.ts";
import type { SessionCallContext } from "../sessions/call-context.ts";

test("overlapping attempts of a retryable write apply it once and get the same reply", async (t) => {
  const clock = new RealClock();
  const { engine, documents, find } = await documentsDatabase(clock);
  t.after(() => engine.close());
  // Every time slice ends at once, so the two attempts take turns.
  let now = clock.monotonic();
  t.mock.method(clock, "monotonic", () => (now += 20));
  const twice = <T>(write: (context: SessionCallContext) => T) =>
    Promise.all([1, 2].map(() => write(engine.openSession().context)));
  const request = (number: bigint) => ({
    bucket: "b",
    once: { session: receiptSessionKey("s"), number, statement: 0, mayBeDone: true },
  });

  const rows = numberedDocuments(1_500, (id) => ({ a: id })).map(encodeObject);
  for (const result of await twice((context) =>
    documents.insert(context, { ...request(1n), documents: rows }),
  )) {
    assert.deepEqual([result.inserted, result.failed], [1_500, []]);
  }
  const last = { filter: documentOf({ a: 1_499 }), isMulti: false };
  const update = documentOf({ $inc: { n: 1 } });
  for (const result of await twice((context) =>
    documents.update(context, { ...request(2n), ...last, update }),
  ))
    assert.equal(result.modified, 1);
  assert.deepEqual(await find({ _id: 1_499 }), [{ _id: 1_499, a: 1_499, n: 1 }]);
  for (const result of await twice((context) =>
    documents.delete(context, { ...request(3n), ...last }),
  ))
    assert.deepEqual(result.deletedIds, [1_499]);
});
