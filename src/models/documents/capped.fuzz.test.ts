/** Checks that a capped bucket behaves like a list, even with documents from an earlier version. */
import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { documentOf, encodeObject } from "../../../test/support/documents-fixture.ts";
import { openTestShard } from "../../../test/support/test-shard.ts";
import { rounds } from "../../../test/support/torture.ts";
import { skipYieldPoints } from "../../mql/steps.ts";
import type { Transaction } from "../../shard/transaction.ts";
import { BucketWriter, documentIdKey } from "./bucket-writer.ts";
import { EXTRA_EVICTIONS_PER_WRITE_MAX, idsInInsertionOrder } from "./capped.ts";
import { BucketCatalog, defaultBucketSettings } from "./catalog.ts";
import { readBucketTotals } from "./bucket-totals.ts";
import { cappedOrderPrefix, cappedPositionPrefix, rowRangeOfPrefix } from "./rows.ts";

/** Creates a bucket whose `old` documents have no positions, as earlier versions wrote them. */
async function fixture(limits: object, old: readonly Buffer[]) {
  const { shard } = await openTestShard();
  const catalog = new BucketCatalog();
  const place = { namespaceId: 1, name: "b", uuid: Buffer.alloc(16) };
  const plain = shard.run((tx) => catalog.create(tx, place));
  const others = documentOf({ capped: true, ...limits });
  const capped = { ...plain, settings: { ...defaultBucketSettings, others } };
  const write = (work: (writer: BucketWriter) => void, bucket = capped): void => {
    shard.run((tx: Transaction) => {
      const writer = new BucketWriter({ tx, catalog, bucket, fullName: "n.b" });
      work(writer);
      writer.finish();
    });
  };
  write((writer) => old.forEach((each) => writer.insert(each)), plain as typeof capped);
  return { shard, catalog, capped, write };
}

const documents = fc.record({ _id: fc.nat(12), text: fc.string({ maxLength: 60, size: "max" }) });
const changes = fc.record({ document: documents, isDelete: fc.boolean() });
const cases = fc.record({
  limits: fc.record({ size: fc.integer({ min: 1, max: 500 }), max: fc.nat(6) }),
  old: fc.uniqueArray(documents, { selector: ({ _id }) => _id, maxLength: 6 }),
  operations: fc.array(fc.array(changes, { maxLength: 5 }), { maxLength: 12 }),
});

test("a capped bucket has the newest documents that fit, in the order of insertion", async () => {
  const property = fc.asyncProperty(cases, async ({ limits, old, operations }) => {
    const list = old.toSorted((a, b) => a._id - b._id).map((each) => encodeObject({ ...each }));
    const { shard, catalog, capped, write } = await fixture(limits, list);
    const bytes = (): number => list.reduce((sum, { length }) => sum + length, 0);
    const isOver = (): boolean => list.length > (limits.max || Infinity) || bytes() > limits.size;
    const apply = (writer: BucketWriter, document: Buffer, isDelete: boolean): void => {
      const at = list.findIndex((each) => documentIdKey(each) === documentIdKey(document));
      if (at < 0) {
        writer.insert(document);
        list.push(document);
        while (list.length > 1 && isOver()) list.shift();
      } else if (isDelete) writer.delete(list.splice(at, 1)[0] as Buffer);
      else writer.replace(list.splice(at, 1, document)[0] as Buffer, document);
    };
    for (const operation of operations) {
      write((writer) => {
        for (const each of operation)
          apply(writer, encodeObject({ ...each.document }), each.isDelete);
      });
      const ids = (reverse: boolean) => {
        return [...skipYieldPoints(idsInInsertionOrder(shard.tip, capped.id, reverse))];
      };
      assert.deepEqual([ids(false), ids(true).toReversed()], [list.map(documentIdKey), ids(false)]);
      assert.deepEqual(readBucketTotals(shard.tip, capped.id), {
        documents: list.length,
        bytes: bytes(),
      });
    }
    shard.run((tx) => catalog.drop(tx, capped));
    const ranges = [cappedOrderPrefix(capped.id), cappedPositionPrefix(capped.id)].map(
      rowRangeOfPrefix,
    );
    assert.deepEqual(
      ranges.flatMap(({ start, end }) => [...shard.tip.range(start, end)]),
      [],
    );
    await shard.close();
  });
  await fc.assert(property, { numRuns: rounds(150, 10_000) });
});

test("a bucket far above its limit shrinks in operations of bounded size", async () => {
  const old = Array.from({ length: EXTRA_EVICTIONS_PER_WRITE_MAX + 10 }, (_, _id) =>
    encodeObject({ _id }),
  );
  const { shard, capped, write } = await fixture({ size: 1e6, max: 2 }, old);
  const counts = [-1, -2].map((_id) => {
    write((writer) => writer.insert(encodeObject({ _id })));
    return readBucketTotals(shard.tip, capped.id).documents;
  });
  assert.deepEqual(counts, [10, 2]);
  await shard.close();
});
