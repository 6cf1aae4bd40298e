/** Describes an insert that has run out of space as a result with failed documents. */
import { isCronosError } from "../../base/errors.ts";
import type { CronosError } from "../../base/errors.ts";
import type { InsertRequest, InsertResult } from "./documents-api.ts";

/** Returns true for a full disk or an exhausted storage quota. */
export function isOutOfSpace(error: unknown): error is CronosError {
  if (!isCronosError(error)) return false;
  const isQuota = error.code === "LIMIT_EXCEEDED" && error.details["limit"] === "storageBytes";
  return isQuota || error.code === "DISK_FULL";
}

/**
 * Moves `stoppedAt` into `failed`. An unordered insert lists every remaining document, because
 * clients take a document without an error as inserted.
 */
export function listStoppedAsFailed(result: InsertResult, request: InsertRequest): InsertResult {
  if (result.stoppedAt === undefined) return result;
  const { index, error } = result.stoppedAt;
  const length = request.isOrdered === false ? request.documents.length - index : 1;
  const rest = Array.from({ length }, (_, at) => ({ index: index + at, error }));
  return { ...result, failed: [...result.failed, ...rest], stoppedAt: undefined };
}
