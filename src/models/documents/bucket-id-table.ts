/** Describes the definitions of buckets for the index that finds them by a bucket or index id. */
import { asBuffer } from "../../base/as-buffer.ts";
import { readField } from "../../bson/read.ts";
import { isArray, isDocument } from "../../bson/types.ts";
import type { IdTable } from "../../shard/row-id-index.ts";
import { bucketDefinitionRange } from "./rows.ts";

export const bucketIdTable: IdTable = {
  prefix: bucketDefinitionRange().start,
  // A start reads every definition, and decodeBucket() would take several times as long.
  idsOf: (row) => {
    const bytes = asBuffer(row);
    const indexes = readField(bytes, "indexes");
    const indexIds = isArray(indexes) ? indexes.filter(isDocument).map((it) => it.get("id")) : [];
    return [readField(bytes, "id"), ...indexIds] as number[];
  },
};
