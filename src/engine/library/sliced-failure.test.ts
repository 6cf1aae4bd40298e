import assert from "node:assert/strict";
import { test } from "node:test";
import { CronosError } from "../../base/errors.ts";
import { shardTimeMs } from "../../base/ids.ts";
import { MutationArena } from "../../log/mutation-arena.ts";
import { eventsPrefix } from "../../models/events/topics/rows.ts";
import { namespaceRowPrefix } from "../../models/namespaces/rows.ts";
import { RowsLockedError } from "../../shard/cross-shard-hooks.ts";
import { OperationTransaction } from "../../shard/operation.ts";
import { invalidWriteSizeError } from "../../shard/removal-allowance.ts";
import { isFinalFailure } from "./sliced-failure.ts";

function commitThatWrote(key: string, bytesMax = 1000): OperationTransaction {
  const empty = { get: () => undefined, range: () => [] };
  const tx = new OperationTransaction(empty, bytesMax, () => new Uint8Array());
  tx.begin(new MutationArena(), shardTimeMs(0));
  tx.delete(key);
  return tx;
}

test("a quota's refusal is not final if the commit has changed topics or namespaces before", () => {
  const error = new CronosError("LIMIT_EXCEEDED", "Full");
  const keys = ["k", `${eventsPrefix}x`, `${namespaceRowPrefix}x`];
  assert.deepEqual(
    keys.map((key) => isFinalFailure(commitThatWrote(key), error)),
    [true, false, false],
  );
});

test("a call that is too large for the slices may fit into a dry run", () => {
  const error = invalidWriteSizeError(1001, 1000);
  assert.ok(isFinalFailure(commitThatWrote("k"), error));
  assert.ok(!isFinalFailure(commitThatWrote("k", Infinity), error));
});

test("a lock or a full disk is never final", () => {
  for (const error of [new RowsLockedError((run) => run()), new CronosError("DISK_FULL", "Full")])
    assert.ok(!isFinalFailure(commitThatWrote("k"), error));
});
