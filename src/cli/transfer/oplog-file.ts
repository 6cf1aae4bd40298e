/**
 * Reads the oplog.bson file of `mongodump --oplog`, which holds the writes made during the dump.
 * The import does not apply these writes, so it reports them as rejected.
 */
import { readField } from "../../bson/read.ts";
import { isArray, isDocument } from "../../bson/types.ts";
import type { BsonValue } from "../../bson/types.ts";
import { counted } from "./counted.ts";
import { documentsIn, oplogOf } from "./mongo-collections.ts";
import { isLeftOut } from "./mongo-internals.ts";
import { sourceBytes } from "./source-bytes.ts";
import type { TransferTally } from "./transfer-tally.ts";

const REASON =
  "oplog.bson, with the writes made during the dump, is not applied. Restore the dump " +
  "with mongorestore --oplogReplay, and import from that server";

/** Counts the oplog's writes as rejected. If `wanted` is set, other databases are ignored. */
export async function refuseOplog(
  folder: string,
  wanted: string | undefined,
  tally: TransferTally,
): Promise<void> {
  const path = await oplogOf(folder);
  if (path === undefined) return;
  const counts = new Map<string, number>();
  for await (const entry of documentsIn(sourceBytes(path), "oplog.bson")) {
    for (const place of writtenPlaces((name) => readField(entry, name))) {
      const [database = "", ...parts] = place.split(".");
      // Writes to a time series collection name its buckets.
      const name = parts.join(".").replace(/^system\.buckets\./, "");
      if (!isLeftOut(database, name, wanted)) counts.set(place, (counts.get(place) ?? 0) + 1);
    }
  }
  for (const [place, count] of counts) {
    tally.refuse(`${counted(count, "writes")} to ${place}`, REASON);
    tally.refuseMany(count - 1);
  }
  if (counts.size === 0) tally.note("oplog.bson has no writes to the imported databases");
}

/**
 * Returns "database.collection" for each write in an oplog entry. A transaction's entry has several
 * writes.
 */
function writtenPlaces(field: (name: string) => BsonValue | undefined): string[] {
  if (field("op") === "n") return [];
  const command = field("op") === "c" ? field("o") : undefined;
  const inner = command !== undefined && isDocument(command) ? command.get("applyOps") : undefined;
  if (inner === undefined || !isArray(inner)) return [String(field("ns"))];
  return inner.flatMap((each) => (isDocument(each) ? writtenPlaces((name) => each.get(name)) : []));
}
