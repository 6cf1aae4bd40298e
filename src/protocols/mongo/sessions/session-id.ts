/** Which session of a client a command belongs to. */
import { sha256 } from "../../../base/sha256.ts";
import { Binary, documentOf, isDocument } from "../../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import { mqlError } from "../../../mql/mql-error.ts";
import type { MongoClient } from "../client.ts";
import type { Fields } from "../request/fields.ts";

const UUID_BYTES = 16;
const UUID_SUBTYPE = 4;

/** What all sessions of a client's user begin with: nobody can use those of others. */
export function sessionsOf({ account }: MongoClient): string {
  return `${account.name}\0`;
}

/** Undefined: the command names none. */
export function sessionIdOf(client: MongoClient, args: Fields): string | undefined {
  const lsid = args.document("lsid");
  return lsid && sessionIdIn(client, lsid);
}

export function sessionIdIn(client: MongoClient, lsid: BsonValue): string {
  const id = isDocument(lsid) ? lsid.get("id") : undefined;
  if (!(id instanceof Binary) || id.bytes.length !== UUID_BYTES) {
    throw mqlError("TypeMismatch", "Session must be {id: a UUID}");
  }
  return sessionsOf(client) + id.bytes.toString("latin1");
}

/** The id as MongoDB shows it, with the user's digest. */
export function describeSession(id: string): BsonDocument {
  const end = id.length - UUID_BYTES;
  return documentOf({
    id: new Binary(UUID_SUBTYPE, Buffer.from(id.slice(end), "latin1")),
    uid: new Binary(0, Buffer.from(sha256(id.slice(0, end - 1)), "latin1")),
  });
}

/** The number of a write or a transaction in its session. */
export function transactionNumber(args: Fields): bigint {
  const number = args.value("txnNumber");
  const isWhole = typeof number === "bigint" || Number.isInteger(number);
  if (isWhole && (number as bigint | number) >= 0) return BigInt(number as bigint | number);
  throw mqlError("TypeMismatch", "Field txnNumber must be a long, 0 or more");
}
