/** The errors with which a shard rejects an operation. */
import { CronosError } from "../base/errors.ts";

export function notLeaderError(details = {}): CronosError {
  const text = "This node is not the leader: try another node";
  return new CronosError("UNAVAILABLE", text, { details: { ...details, isNotLeader: true } });
}

export function closedError(): CronosError {
  return new CronosError("CLOSED", "Database is closed");
}

export function notWritableError(cause: CronosError): CronosError {
  if (cause.code === "DISK_FULL") return new CronosError(cause.code, cause.message, { cause });
  return new CronosError("READ_ONLY", `Shard is read-only: ${cause.message}`, { cause });
}

export function memoryFullError(bytes: number, bytesMax: number): CronosError {
  const state = `${bytes} bytes are in memory, at most ${bytesMax}`;
  return new CronosError("OVERLOADED", `Writes must wait for the base tree: ${state} may be`);
}

export function nestedCallError(): CronosError {
  return new CronosError(
    "INVALID_ARGUMENT",
    "Transaction function must not call the database: use what the function is given, " +
      "as in tx.keys().set(…), or call the database before or after the transaction",
  );
}
