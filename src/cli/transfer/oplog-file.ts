/**
 * Reads the oplog.bson file of `mongodump --oplog`, which holds the writes made during the dump.
 * The import does not apply these writes, so it reports them as rejected.
 */
import { readField } from "../../bson/read.ts";
import { isArray, isDocument } from "../../bson/types.ts";
import type { BsonValue } from "../../bson/types.ts";
import { pluralize } from "./pluralize.ts";
import { readBsonDocuments, findOplogFile } from "./mongo-collections.ts";
import { isSkippedCollection } from "./mongo-internals.ts";
import { readSourceBytes } from "./source-bytes.ts";
import type { TransferProgressTracker } from "./transfer-progress-tracker.ts";

const REASON =
  "oplog.bson, with the writes made during the dump, is not applied. Restore the dump " +
  "with mongorestore --oplogReplay, and import from that server";

/** Counts the oplog's writes as rejected. If `wanted` is set, other databases are ignored. */
export async function reportUnappliedOplog(
  folder: string,
  wanted: string | undefined,
  tally: TransferProgressTracker,
): Promise<void> {
  const path = await findOplogFile(folder);
  if (path === undefined) return;
  const counts = new Map<string, number>();
  for await (const entry of readBsonDocuments(readSourceBytes(path), "oplog.bson")) {
    for (const qualifiedName of writtenCollections((name) => readField(entry, name))) {
      const [database = "", ...parts] = qualifiedName.split(".");
      // Strip the "system.buckets." prefix, under which the oplog lists writes to a time series.
      const name = parts.join(".").replace(/^system\.buckets\./, "");
      if (!isSkippedCollection(database, name, wanted))
        counts.set(qualifiedName, (counts.get(qualifiedName) ?? 0) + 1);
    }
  }
  for (const [place, count] of counts) {
    tally.refuse(`${pluralize(count, "writes")} to ${place}`, REASON);
    tally.refuseMany(count - 1);
  }
  if (counts.size === 0) tally.note("oplog.bson has no writes to the imported databases");
}

/**
 * Returns "database.collection" for each write in an oplog entry. A transaction's entry has several
 * writes.
 */
function writtenCollections(field: (name: string) => BsonValue | undefined): string[] {
  if (field("op") === "n") return [];
  const command = field("op") === "c" ? field("o") : undefined;
  const inner = command !== undefined && isDocument(command) ? command.get("applyOps") : undefined;
  if (inner === undefined || !isArray(inner)) return [String(field("ns"))];
  return inner.flatMap((each) =>
    isDocument(each) ? writtenCollections((name) => each.get(name)) : [],
  );
}
