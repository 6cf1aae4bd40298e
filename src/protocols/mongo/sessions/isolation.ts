/** The isolation levels for transactions on the MongoDB port. */
import { CronosError, isCronosError } from "../../../base/errors.ts";

/** "snapshot" matches MongoDB's behaviour; see engine/documents/document-locks.ts. */
export const mongoIsolationLevels = ["serializable", "snapshot"] as const;
export type MongoIsolation = (typeof mongoIsolationLevels)[number];

/**
 * Adds advice about --mongo-isolation to a conflict on data that was only read, because MongoDB
 * would not report such a conflict.
 */
export function addIsolationHintToError(error: unknown, isolation: MongoIsolation): unknown {
  const isReadConflict = isCronosError(error, "CONFLICT") && error.details["isOnlyRead"] === true;
  if (!isReadConflict || isolation === "snapshot") return error;
  const advice =
    "This transaction had read it, and transactions are serializable. Retry it, or " +
    "start the server with --mongo-isolation snapshot, where only writes conflict, as in MongoDB";
  return new CronosError("CONFLICT", `${error.message}. ${advice}`, {
    cause: error,
    details: error.details,
  });
}
