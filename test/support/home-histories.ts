/** Helpers for change streams on simulated shards whose namespaces change their homes. */
import type { TestContext } from "node:test";
import { BucketShards, cursorBatchOf, cursorIdOf } from "./sharded-buckets.ts";
import type { PlainDocument } from "./sharded-buckets.ts";

/** Starts three shards with the empty bucket "b" at the given home of "global". */
export async function startAtHome(t: TestContext, home: number): Promise<BucketShards> {
  const db = await BucketShards.start(t, {
    scattersGlobal: false,
    delayMsMax: 2,
    changeHistory: "home",
  });
  await moveHome(db, home);
  await db.run({ create: "b" });
  return db;
}

export async function moveHome(db: BucketShards, shard: number, path = "global"): Promise<void> {
  await db.all.until(db.all.shards(0).balancer.moveNamespace(path, shard));
  await settleMoves(db);
}

export async function settleMoves(db: BucketShards): Promise<void> {
  for (let step = 0; step < 40; step++) await db.all.time.advance(50);
}

export function historyShardOf(db: BucketShards, namespace = "global"): number | undefined {
  return db.all.engine(0).documents.shardParts.parts.changes.histories.of(namespace)?.shard;
}

export function streamCommand(
  $changeStream: PlainDocument = {},
  scope: PlainDocument = {},
): PlainDocument {
  return { aggregate: "b", pipeline: [{ $changeStream }], cursor: {}, ...scope };
}

/** Opens a change stream, by default of "b", through the process of shard 1. */
export async function openStream(db: BucketShards, options?: PlainDocument, scope?: PlainDocument) {
  const command = streamCommand(options, scope);
  const opened = await db.run(command, 1);
  const { aggregate, $db } = command;
  const collection = aggregate === 1 ? "$cmd.aggregate" : aggregate;
  const more = { getMore: cursorIdOf(opened), collection, maxTimeMS: 1, $db };
  const events = cursorBatchOf(opened);
  let last = opened;
  return {
    start: (opened["cursor"] as PlainDocument)["postBatchResumeToken"],
    events,
    /** Reads to the end, and returns the ids of all documents so far, or the kinds of events. */
    async read(): Promise<unknown[]> {
      while (cursorIdOf(last) !== 0n) {
        last = await db.run(more, 1);
        if (cursorBatchOf(last).length === 0) break;
        events.push(...cursorBatchOf(last));
      }
      return events.map(
        (it) => (it["documentKey"] as PlainDocument | undefined)?.["_id"] ?? it["operationType"],
      );
    },
  };
}
