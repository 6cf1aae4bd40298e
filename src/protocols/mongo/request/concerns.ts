/**
 * Validates read and write concerns. Replies only ever report durable data, which satisfies every
 * valid concern. As in MongoDB, a write with an unsatisfiable concern is still applied, and its
 * reply has a writeConcernError.
 */
import { bsonDocumentFromFields, isDocument } from "../../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import { invalidEnumValueError, mongoErrorCodes, mqlError } from "../../../mql/mql-error.ts";
import type { CommandArguments } from "./arguments.ts";
import { FieldReader, bsonToNumber } from "./fields.ts";

const levels: ReadonlySet<BsonValue> = new Set([
  "local",
  "available",
  "majority",
  "linearizable",
  "snapshot",
]);
const writeFields = ["w", "j", "wtimeout", "fsync", "provenance", "getLastError"] as const;
/** The maximum number of members in a MongoDB replica set. */
const NODES_MAX = 50;

/** Throws if the read concern or the write concern is malformed. */
export function checkReadAndWriteConcerns(args: CommandArguments): void {
  if (args.has("readConcern")) {
    const level = args.document("readConcern")?.get("level");
    if (level !== undefined && !levels.has(level)) {
      throw invalidEnumValueError("readConcern.level", String(level));
    }
  }
  if (!args.has("writeConcern")) return;
  const concern = args.document("writeConcern") ?? new Map<string, BsonValue>();
  const fields = FieldReader.of("WriteConcernOptions", concern);
  for (const name of concern.keys()) fields.checkName(name, writeFields);
  const nodes = bsonToNumber(concern.get("w")) ?? 0;
  if (nodes >= 0 && nodes <= NODES_MAX) return;
  const text = `w has to be a non-negative number and not greater than ${NODES_MAX}`;
  throw mqlError("FailedToParse", `${text}; found: ${nodes}`);
}

/** Returns the error for a write concern that cannot be satisfied, or undefined if it can. */
export function writeConcernError(args: CommandArguments, nodes: number): BsonDocument | undefined {
  const writeConcern = args.value("writeConcern");
  const w = isDocument(writeConcern) ? writeConcern.get("w") : undefined;
  const errInfo = bsonDocumentFromFields({ writeConcern });
  if (typeof w === "string" && w !== "majority") {
    const errmsg = `No write concern mode named '${w}' found in replica set configuration`;
    return bsonDocumentFromFields({
      code: 79,
      codeName: "UnknownReplWriteConcern",
      errmsg,
      errInfo,
    });
  }
  if ((bsonToNumber(w) ?? 0) <= nodes) return undefined;
  return bsonDocumentFromFields({
    code: mongoErrorCodes.UnsatisfiableWriteConcern,
    codeName: "UnsatisfiableWriteConcern",
    errmsg: "Not enough data-bearing nodes",
    errInfo,
  });
}
