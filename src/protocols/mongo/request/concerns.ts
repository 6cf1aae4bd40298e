/**
 * Read and write concerns. Answers here only tell what is durable, which is all that a concern can
 * ask for. What cannot be had is told as MongoDB does: the write is done all the same.
 */
import { documentOf, isDocument } from "../../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import { invalidChoice, mongoCodes, mqlError } from "../../../mql/mql-error.ts";
import type { CommandArguments } from "./arguments.ts";
import { Fields, numberOf } from "./fields.ts";

const levels: ReadonlySet<BsonValue> = new Set([
  "local",
  "available",
  "majority",
  "linearizable",
  "snapshot",
]);
const writeFields = ["w", "j", "wtimeout", "fsync", "provenance", "getLastError"] as const;
/** Of a replica set of MongoDB. */
const NODES_MAX = 50;

/** Throws for a concern that means nothing. */
export function checkConcerns(args: CommandArguments): void {
  if (args.has("readConcern")) {
    const level = args.document("readConcern")?.get("level");
    if (level !== undefined && !levels.has(level)) {
      throw invalidChoice("readConcern.level", String(level));
    }
  }
  if (!args.has("writeConcern")) return;
  const concern = args.document("writeConcern") ?? new Map<string, BsonValue>();
  const fields = Fields.of("WriteConcernOptions", concern);
  for (const name of concern.keys()) fields.checkName(name, writeFields);
  const nodes = numberOf(concern.get("w")) ?? 0;
  if (nodes >= 0 && nodes <= NODES_MAX) return;
  const text = `w has to be a non-negative number and not greater than ${NODES_MAX}`;
  throw mqlError("FailedToParse", `${text}; found: ${nodes}`);
}

/** What keeps a write from being acknowledged as its client wants; undefined: nothing. */
export function writeConcernError(args: CommandArguments, nodes: number): BsonDocument | undefined {
  const writeConcern = args.value("writeConcern");
  const w = isDocument(writeConcern) ? writeConcern.get("w") : undefined;
  const errInfo = documentOf({ writeConcern });
  if (typeof w === "string" && w !== "majority") {
    const errmsg = `No write concern mode named '${w}' found in replica set configuration`;
    return documentOf({ code: 79, codeName: "UnknownReplWriteConcern", errmsg, errInfo });
  }
  if ((numberOf(w) ?? 0) <= nodes) return undefined;
  return documentOf({
    code: mongoCodes.UnsatisfiableWriteConcern,
    codeName: "UnsatisfiableWriteConcern",
    errmsg: "Not enough data-bearing nodes",
    errInfo,
  });
}
