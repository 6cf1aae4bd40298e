/** Implements `compact`. All collections share the store's files, so it compacts the whole database. */
import { bsonDocumentFromFields } from "../../../bson/types.ts";
import type { BsonDocument } from "../../../bson/types.ts";
import { runCompaction } from "../../../engine/common/compaction.ts";
import { mqlError } from "../../../mql/mql-error.ts";
import type { CommandCall } from "../command.ts";
import { requireCollectionName } from "../request/names.ts";

export async function compact({ args, client, context }: CommandCall): Promise<BsonDocument> {
  const info = client.server.documents.findBucket(context, requireCollectionName(args));
  if (info === undefined) throw mqlError("NamespaceNotFound", "collection does not exist");
  const control = client.server.engine.admin?.compaction;
  if (control === undefined) return bsonDocumentFromFields({ bytesFreed: 0 });
  if (args.flag("dryRun") === true)
    return bsonDocumentFromFields({ estimatedBytesFreed: (await control({})).bytesFreeable });
  const { bytesBefore, bytesAfter } = await runCompaction(control);
  return bsonDocumentFromFields({ bytesFreed: Math.max(0, bytesBefore - bytesAfter) });
}
