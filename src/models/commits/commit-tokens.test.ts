import assert from "node:assert/strict";
import { test } from "node:test";
import { openTestShard } from "../../../test/support/test-shard.ts";
import {
  checkToken,
  findOutcome,
  recordCommitted,
  findOutcomeOrAbort,
  TOKEN_RETENTION_MS,
} from "./commit-tokens.ts";

const hasCode = (code: string) => (error: unknown) => (error as { code?: string }).code === code;

test("findOutcomeOrAbort() returns the outcome from recordCommitted() for an hour", async () => {
  const { shard, clock } = await openTestShard();
  const stamp = await shard.execute((tx) => recordCommitted(tx, "a"));
  assert.equal(stamp.length, 10);
  await clock.advance(TOKEN_RETENTION_MS - 1);
  const outcome = await shard.execute((tx) => findOutcomeOrAbort(tx, "a"));
  assert.deepEqual(Buffer.from(outcome.stamp ?? []), Buffer.from(stamp));
  await assert.rejects(
    shard.execute((tx) => recordCommitted(tx, "a")),
    hasCode("ALREADY_EXISTS"),
  );
  await clock.advance(1);
  assert.equal(findOutcome(shard.tip, "a", shard.now), undefined);
  await shard.close();
});

test("findOutcomeOrAbort() prevents an uncommitted transaction from committing later", async () => {
  const { shard } = await openTestShard();
  assert.deepEqual(await shard.execute((tx) => findOutcomeOrAbort(tx, "a")), { stamp: undefined });
  await assert.rejects(
    shard.execute((tx) => recordCommitted(tx, "a")),
    hasCode("CONFLICT"),
  );
  await shard.execute((tx) => recordCommitted(tx, "b"));
  await shard.close();
});

test("each new outcome removes a few expired ones", async () => {
  const { shard, clock } = await openTestShard();
  const rowCount = (): number => [...shard.tip.range("T", "U")].length;
  for (let n = 0; n < 20; n++) await shard.execute((tx) => recordCommitted(tx, `old-${n}`));
  assert.equal(rowCount(), 40);
  await clock.advance(TOKEN_RETENTION_MS);
  // An expired token can be reused even if its row still exists, and then counts as new.
  await shard.execute((tx) => recordCommitted(tx, "old-19"));
  assert.equal(rowCount(), 32);
  for (let n = 0; n < 5; n++) await shard.execute((tx) => recordCommitted(tx, `new-${n}`));
  assert.equal(rowCount(), 12);
  assert.notEqual(findOutcome(shard.tip, "old-19", shard.now), undefined);
  await shard.close();
});

test("checkToken() takes 1 to 64 bytes", () => {
  checkToken("a");
  checkToken("a".repeat(64));
  for (const token of ["", "a".repeat(65)]) {
    assert.throws(() => checkToken(token), hasCode("INVALID_ARGUMENT"));
  }
});
