/** Arguments that several commands have in common. */
import type { BaseBucketRequest } from "../../../engine/documents/documents-api.ts";
import type { CommandCall } from "../command.ts";
import type { FieldReader } from "./fields.ts";

/** Reads the options that all queries accept. */
export function readQueryOptions(fields: FieldReader): Omit<BaseBucketRequest, "bucket"> {
  return {
    collation: fields.document("collation"),
    let: fields.document("let"),
    hint: fields.hint(),
    maxTimeMs: readMaxTimeMs(fields),
  };
}

/** Returns the maxTimeMS argument, or undefined if it is absent or 0 (no limit). */
export function readMaxTimeMs(fields: FieldReader): number | undefined {
  const ms = fields.count("maxTimeMS");
  return ms === 0 ? undefined : ms;
}

/**
 * Returns the time limit of a write that starts now. The command's wait for the thread
 * and its earlier statements count toward maxTimeMS.
 */
export function timeLeftOfCommand({ client, args }: CommandCall): number | undefined {
  const ms = readMaxTimeMs(args);
  if (ms === undefined || client.requestedAt === undefined) return ms;
  // A limit of 0 would mean no limit.
  return Math.max(1, Math.ceil(client.requestedAt + ms - client.server.clock.monotonic()));
}
