/** How transactions on MongoDB's port are isolated from each other. */
import { CronosError, isCronosError } from "../../../base/errors.ts";

/** "snapshot" is MongoDB's own: see engine/documents/document-locks.ts. */
export const mongoIsolations = ["serializable", "snapshot"] as const;
export type MongoIsolation = (typeof mongoIsolations)[number];

/** MongoDB has no conflict for what a transaction has only read: its error names the setting. */
export function withIsolationAdvice(error: unknown, isolation: MongoIsolation): unknown {
  const isOfRead = isCronosError(error, "CONFLICT") && error.details["isOnlyRead"] === true;
  if (!isOfRead || isolation === "snapshot") return error;
  const advice =
    "This transaction had read it, and transactions are serializable. Retry it, or " +
    "start the server with --mongo-isolation snapshot, where only writes conflict, as in MongoDB";
  return new CronosError("CONFLICT", `${error.message}. ${advice}`, {
    cause: error,
    details: error.details,
  });
}
