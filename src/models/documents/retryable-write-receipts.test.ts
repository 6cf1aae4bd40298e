import assert from "node:assert/strict";
import { test } from "node:test";
import { hasMongoCode } from "../../../test/support/documents-database.ts";
import { encodeObject } from "../../../test/support/documents-fixture.ts";
import { openTestShard } from "../../../test/support/test-shard.ts";
import {
  dropSessionReceipts,
  findInsertReceipts,
  findWriteReceipt,
  hasRetryableWriteReceipts,
  pruneExpiredReceipts,
  putReceiptReplyDocument,
  putInsertReceipt,
  putWriteReceipt,
  RECEIPT_RETENTION_MS,
  receiptSessionKey,
} from "./retryable-write-receipts.ts";

const session = receiptSessionKey("s");
const name = { session, number: 5n, statement: 0 };
const of = encodeObject({ _id: "ann", a: 1 });

test("a receipt returns the outcome to a retry with the same command number", async () => {
  const { shard } = await openTestShard();
  const answer = encodeObject({ a: 1 });
  for (const given of [undefined, null, answer]) {
    shard.run((tx) => putWriteReceipt(tx, name, { kind: "update", of, answer: given }));
    const found = findWriteReceipt(shard.tip, name);
    assert.deepEqual(found, { kind: "update", count: 1, id: "ann", answer: given });
  }
  assert.equal(findWriteReceipt(shard.tip, { ...name, number: 6n }), undefined);
  assert.equal(findWriteReceipt(shard.tip, { ...name, statement: 1 }), undefined);
  assert.throws(() => findWriteReceipt(shard.tip, { ...name, number: 4n }), hasMongoCode(225));
  await shard.close();
});

test("a reply document that does not fit in the operation is stored in a separate row", async () => {
  const { shard } = await openTestShard({ memtableBytesMax: 64 * 1024 * 1024 });
  const answer = encodeObject({ _id: "ann", text: "x".repeat(16_000_000) });
  const isWhole = shard.run((tx) => {
    tx.put("other", Buffer.alloc(20_000_000));
    return putWriteReceipt(tx, name, { kind: "delete", of, answer });
  });
  assert.equal(isWhole, false);
  assert.throws(() => findWriteReceipt(shard.tip, name), hasMongoCode(217));
  shard.run((tx) => putReceiptReplyDocument(tx, name, answer));
  assert.ok(findWriteReceipt(shard.tip, name)?.answer?.equals(answer));
  await shard.close();
});

test("findInsertReceipts() returns the inserts of one command from a given statement onwards", async () => {
  const { shard } = await openTestShard();
  shard.run((tx) => {
    putInsertReceipt(tx, { ...name, number: 4n, statement: 9 }, 1);
    putInsertReceipt(tx, { ...name, statement: 1 }, 1);
    putInsertReceipt(tx, { ...name, statement: 3 }, 4);
    putInsertReceipt(tx, { ...name, statement: 20 }, 1);
  });
  const found = findInsertReceipts(shard.tip, { ...name, statement: 2 }, 10);
  assert.deepEqual([...found], [[1, 4]]);
  await shard.close();
});

test("receipts are deleted with their session or after half an hour", async () => {
  const { shard, clock } = await openTestShard();
  const put = (each: string, count: number): void =>
    shard.run((tx) => {
      for (let statement = 0; statement < count; statement++) {
        putWriteReceipt(
          tx,
          { session: receiptSessionKey(each), number: 1n, statement },
          {
            kind: "update",
            of,
          },
        );
      }
    });
  put("s", 3);
  shard.run((tx) => dropSessionReceipts(tx, session));
  assert.equal(hasRetryableWriteReceipts(shard.tip), false);
  put("s", 1_500);
  await clock.advance(RECEIPT_RETENTION_MS + 1);
  put("t", 1);
  const next = shard.run((tx) => pruneExpiredReceipts(tx));
  assert.ok(next !== undefined);
  assert.equal(
    shard.run((tx) => pruneExpiredReceipts(tx, next)),
    undefined,
  );
  assert.equal([...shard.tip.range("", undefined)].length, 1);
  await shard.close();
});
