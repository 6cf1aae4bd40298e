/** Reads the session id (lsid) and the transaction number of a command. */
import { sha256 } from "../../../base/sha256.ts";
import { Binary, bsonDocumentFromFields, isDocument } from "../../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import { mqlError } from "../../../mql/mql-error.ts";
import type { FieldReader } from "../request/fields.ts";

const UUID_BYTES = 16;
const UUID_SUBTYPE = 4;

export interface SessionTransaction {
  readonly session: string;
  readonly number: bigint;
}

/** Selects sessions by their ids, or by prefixes of their ids. */
export interface SessionSelection {
  readonly ids?: readonly string[];
  readonly prefixes?: readonly string[];
}

interface SessionOwner {
  readonly account: { readonly name: string };
}

/**
 * Returns the prefix of a user's session ids, which keeps users from using each other's sessions.
 */
export function sessionIdPrefix({ account }: SessionOwner): string {
  return `${account.name}\0`;
}

export function userOfSessionId(id: string): string {
  return id.slice(0, id.indexOf("\0"));
}

/** Returns the command's session id, or undefined if it has no lsid. */
export function sessionIdOf(client: SessionOwner, args: FieldReader): string | undefined {
  const lsid = args.document("lsid");
  return lsid && parseSessionId(client, lsid);
}

export function parseSessionId(client: SessionOwner, lsid: BsonValue): string {
  const id = isDocument(lsid) ? lsid.get("id") : undefined;
  if (!(id instanceof Binary) || id.bytes.length !== UUID_BYTES) {
    throw mqlError("TypeMismatch", "Session must be {id: a UUID}");
  }
  return sessionIdPrefix(client) + id.bytes.toString("latin1");
}

/** Converts a session id to MongoDB's format, which includes a hash of the user name. */
export function describeSession(id: string): BsonDocument {
  const end = id.length - UUID_BYTES;
  return bsonDocumentFromFields({
    id: new Binary(UUID_SUBTYPE, Buffer.from(id.slice(end), "latin1")),
    uid: new Binary(0, Buffer.from(sha256(id.slice(0, end - 1)), "latin1")),
  });
}

/**
 * Returns the command's txnNumber, which identifies a retryable write or a transaction within its
 * session.
 */
export function readTransactionNumber(args: FieldReader): bigint {
  const number = args.value("txnNumber");
  const isWhole = typeof number === "bigint" || Number.isInteger(number);
  if (isWhole && (number as bigint | number) >= 0) return BigInt(number as bigint | number);
  throw mqlError("TypeMismatch", "Field txnNumber must be a long, 0 or more");
}
