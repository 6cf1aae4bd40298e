/** Implements filemd5, with which older drivers verify a file that they have written to GridFS. */
import { createHash } from "node:crypto";
import { readField } from "../../../bson/read.ts";
import { Binary, bsonDocumentFromFields } from "../../../bson/types.ts";
import type { DocumentCursor } from "../../../engine/documents/documents-api.ts";
import { documentOperations } from "../../../engine/operations/document-operations.ts";
import { mqlError } from "../../../mql/mql-error.ts";
import type { CommandCall, CommandDefinitions } from "../command.ts";
import type { CommandReply } from "../request/reply.ts";

/** The maximum number of GridFS chunks read at a time. */
const CHUNKS_MAX = 16;
const BYTES_MAX = 16 * 1024 * 1024;

function chunksOf({ args }: CommandCall): string {
  return `${args.text("root") ?? "fs"}.chunks`;
}

async function fileDigest(call: CommandCall): Promise<CommandReply> {
  const { args, context, client } = call;
  const id = args.value(args.name) ?? null;
  const bucket = chunksOf(call);
  const filter = bsonDocumentFromFields({ files_id: id });
  const sort = bsonDocumentFromFields({ files_id: 1, n: 1 });
  const { documents } = client.server;
  const cursor = await documents.find(context, { bucket, filter, sort });
  try {
    return await digestOf(documents.yieldingCursor(context, cursor));
  } finally {
    cursor.close();
  }
}

async function digestOf(cursor: DocumentCursor): Promise<CommandReply> {
  const hash = createHash("md5");
  let count = 0;
  while (!cursor.isExhausted) {
    for (const chunk of await cursor.next(CHUNKS_MAX, BYTES_MAX)) {
      const n = readField(chunk, "n");
      const data = readField(chunk, "data");
      if (n !== count) throw mqlError("BadValue", `Chunk ${count} of the file is missing`);
      if (!(data instanceof Binary)) throw mqlError(50849, "The data of a chunk must be binary");
      hash.update(data.bytes);
      count++;
    }
  }
  return bsonDocumentFromFields({ numChunks: count, md5: hash.digest("hex") });
}

export const fileCommands: CommandDefinitions = {
  filemd5: {
    takes: ["root"],
    operations: (call) => {
      const operation = documentOperations.find;
      return [{ namespace: call.args.database, bucket: chunksOf(call), operation }];
    },
    run: fileDigest,
  },
};
