import assert from "node:assert/strict";
import { test } from "node:test";
import { openTestShard } from "../../../test/support/test-shard.ts";
import {
  checkCommitToken,
  findCommitOutcome,
  recordTokenCommitted,
  findOutcomeOrAbortToken,
  TOKEN_RETENTION_MS,
} from "./commit-tokens.ts";

const hasCode = (code: string) => (error: unknown) => (error as { code?: string }).code === code;

test("findOutcomeOrAbortToken() returns the outcome from recordTokenCommitted() for an hour", async () => {
  const { shard, clock } = await openTestShard();
  const stamp = await shard.execute((tx) => recordTokenCommitted(tx, "a"));
  assert.equal(stamp.length, 10);
  await clock.advance(TOKEN_RETENTION_MS - 1);
  const outcome = await shard.execute((tx) => findOutcomeOrAbortToken(tx, "a"));
  assert.deepEqual(Buffer.from(outcome.stamp ?? []), Buffer.from(stamp));
  await assert.rejects(
    shard.execute((tx) => recordTokenCommitted(tx, "a")),
    hasCode("ALREADY_EXISTS"),
  );
  await clock.advance(1);
  assert.equal(findCommitOutcome(shard.tip, "a", shard.now), undefined);
  await shard.close();
});

test("findOutcomeOrAbortToken() prevents an uncommitted transaction from committing later", async () => {
  const { shard } = await openTestShard();
  assert.deepEqual(await shard.execute((tx) => findOutcomeOrAbortToken(tx, "a")), {
    stamp: undefined,
  });
  await assert.rejects(
    shard.execute((tx) => recordTokenCommitted(tx, "a")),
    hasCode("CONFLICT"),
  );
  await shard.execute((tx) => recordTokenCommitted(tx, "b"));
  await shard.close();
});

test("each new outcome removes a few expired ones", async () => {
  const { shard, clock } = await openTestShard();
  const rowCount = (): number => [...shard.tip.range("T", "U")].length;
  for (let n = 0; n < 20; n++) await shard.execute((tx) => recordTokenCommitted(tx, `old-${n}`));
  assert.equal(rowCount(), 40);
  await clock.advance(TOKEN_RETENTION_MS);
  // An expired token can be reused even if its row still exists, and then counts as new.
  await shard.execute((tx) => recordTokenCommitted(tx, "old-19"));
  assert.equal(rowCount(), 32);
  for (let n = 0; n < 5; n++) await shard.execute((tx) => recordTokenCommitted(tx, `new-${n}`));
  assert.equal(rowCount(), 12);
  assert.notEqual(findCommitOutcome(shard.tip, "old-19", shard.now), undefined);
  await shard.close();
});

test("checkCommitToken() takes 1 to 64 bytes", () => {
  checkCommitToken("a");
  checkCommitToken("a".repeat(64));
  for (const token of ["", "a".repeat(65)]) {
    assert.throws(() => checkCommitToken(token), hasCode("INVALID_ARGUMENT"));
  }
});

test("expired outcomes that an undone operation has skipped are removed later", async () => {
  const { shard, clock } = await openTestShard();
  const record = (token: string) => shard.execute((tx) => recordTokenCommitted(tx, token));
  for (let n = 0; n < 4; n++) await record(`old-${n}`);
  await clock.advance(TOKEN_RETENTION_MS);
  const undone = shard.execute((tx) => assert.fail(String(recordTokenCommitted(tx, "undone"))));
  await assert.rejects(undone);
  await record("first");
  await clock.advance(1000);
  await record("second");
  assert.equal([...shard.tip.range("T", "U")].length, 4);
  await shard.close();
});
