/** Client calls that access each kind of data on shard 1 of a two-shard database. */
import assert from "node:assert/strict";
import type { Redis } from "ioredis";
import { encodeDocument } from "../../src/bson/write.ts";
import type { connect } from "../../src/client/connect.ts";
import { hashedKeyPattern, shardOfDocument } from "../../src/models/documents/placement.ts";
import { runCommand } from "./server-process.ts";

/** A string contained in every request, so that tests can recognize these calls on the wire. */
export const REQUEST_MARKER = "for-the-owner";

type Database = Awaited<ReturnType<typeof connect>>;

/**
 * Moves test data to shard 1 and returns a function that makes the calls. `args` is appended to
 * each `cluster move` command.
 */
export async function prepareOwnerShardCalls(
  db: Database,
  { redis, args, env = {} }: { redis: Redis; args: string[]; env?: Record<string, string> },
): Promise<() => Promise<void>> {
  const move = async (...flags: string[]): Promise<void> => {
    const command = ["cluster", "move", "--shard", "1", ...flags, ...args];
    const { code, stdout, stderr } = await runCommand(command, env);
    assert.equal(code, 0, stdout + stderr);
  };
  const whole = db.bucket("whole");
  const divided = db.bucket("divided");
  for (const bucket of [whole, divided]) await bucket.insert({});
  await redis.call("BUCKET.DIVIDE", "divided");
  await db.events.configureTopic("jobs", { partitions: 1 });
  await move("--topic", "jobs");
  await move("--bucket", "whole");
  await move("--slots", "0-0");
  const layout = { shards: [0, 1], key: hashedKeyPattern(["_id"]) };
  let count = 0;
  const nextId = (): string => {
    const id = `${REQUEST_MARKER}${count++}`;
    return shardOfDocument(layout, encodeDocument(new Map([["_id", id]]))) === 1 ? id : nextId();
  };
  return async () => {
    const _id = nextId();
    await Promise.all([
      db.keys.set("{a}", _id),
      db.zmap().set("entry", _id),
      db.events.publish({ topic: "jobs", id: _id, payload: "x" }),
      whole.insert({ _id }),
      divided.insert({ _id }),
    ]);
    await divided.updateOne({ _id }, { $set: { n: 1 } });
    assert.deepEqual(await divided.findOne({ _id }), { _id, n: 1 });
  };
}
