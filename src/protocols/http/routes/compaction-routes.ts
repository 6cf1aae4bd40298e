/** The routes that give unused space in the store's files back to the file system. */
import { CronosError } from "../../../base/errors.ts";
import type { CompactionControl } from "../../../engine/common/compaction.ts";
import { defineRoute, defineRouteGroup, jsonResponseSpec, okResponse } from "../route.ts";
import {
  booleanSchema,
  integerSchema,
  objectSchema,
  optionalSchema,
  stringSchema,
} from "../schema.ts";

const responses = {
  200: jsonResponseSpec(
    "The running compaction, or else the last one since the start",
    objectSchema({
      state: stringSchema({ description: "none, running, done or failed" }),
      rowsCopied: integerSchema(),
      rows: integerSchema(),
      bytesBefore: integerSchema({ description: "Size of the store's files" }),
      bytesAfter: integerSchema(),
      bytesFreeable: integerSchema({ description: "What a compaction would free at least" }),
      error: optionalSchema(stringSchema()),
      errorCode: optionalSchema(stringSchema()),
    }),
  ),
};

const throwUnsupported: CompactionControl = () => {
  throw new CronosError("NOT_FOUND", "The database is not stored on disk");
};

const getCompaction = defineRoute({
  method: "GET",
  path: "/api/v1/compaction",
  summary: "The progress of a compaction, and what one would free",
  query: objectSchema({
    wait: optionalSchema(booleanSchema({ description: "Wait up to 0.5 s for its end" })),
  }),
  responses,
  async handle({ query }, { compaction = throwUnsupported }) {
    return okResponse(await compaction({ wait: query.wait === true }));
  },
});

const startCompaction = defineRoute({
  method: "POST",
  path: "/api/v1/compaction",
  summary: "Start to shrink the store's files, while the database keeps serving",
  responses,
  async handle(_request, { compaction = throwUnsupported }) {
    return okResponse(await compaction({ start: true, wait: true }));
  },
});

export const compactionRoutes = defineRouteGroup("Operation", { getCompaction, startCompaction });
