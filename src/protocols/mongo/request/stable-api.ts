/**
 * Enforces MongoDB's Stable API. A client declares the API version, and with apiStrict anything
 * outside that version is rejected.
 */
import { isArray, isDocument, typeNameOfValue } from "../../../bson/types.ts";
import type { BsonValue } from "../../../bson/types.ts";
import { mqlError } from "../../../mql/mql-error.ts";
import type { CommandArguments } from "./arguments.ts";

const stableCommands: ReadonlySet<string> = new Set(
  (
    "abortTransaction aggregate bulkWrite collMod commitTransaction count create createIndexes " +
    "delete drop dropDatabase dropIndexes endSessions explain find findAndModify getMore hello " +
    "insert killCursors listCollections listDatabases listIndexes ping refreshSessions " +
    "renameCollection saslContinue saslStart update"
  ).split(" "),
);

/** The arguments of stable commands that are not part of the Stable API. */
const unstableArguments: Readonly<Record<string, readonly string[]>> = {
  aggregate: ["explain"],
  create: "autoIndexId capped size max indexOptionDefaults storageEngine".split(" "),
  find: "awaitData max min noCursorTimeout oplogReplay returnKey showRecordId tailable".split(" "),
};

const unstableStages: ReadonlySet<string> = new Set(
  "$currentOp $indexStats $listLocalSessions $listSessions $planCacheStats".split(" "),
);

/**
 * Throws if a command violates its Stable API options. `command` is the canonical name, not an
 * alias.
 */
export function checkStableApi(args: CommandArguments, command: string): void {
  const version = args.text("apiVersion");
  const isStrict = booleanIn(args, "apiStrict");
  // The option is only validated, because nothing in version 1 is deprecated.
  const refusesDeprecated = booleanIn(args, "apiDeprecationErrors");
  if (version === undefined) {
    if (isStrict === undefined && refusesDeprecated === undefined) return;
    const text = "Provided apiStrict and/or apiDeprecationErrors without passing apiVersion";
    throw mqlError(4886600, text);
  }
  if (version !== "1") {
    const text = `Cannot accept API version ${version.slice(0, 100)}: it must be "1"`;
    throw mqlError("APIVersionError", text);
  }
  if (isStrict === true) checkStrictly(args, command);
}

function booleanIn(args: CommandArguments, name: string): boolean | undefined {
  const value = args.value(name) ?? undefined;
  if (value === undefined || typeof value === "boolean") return value;
  const wrong = `BSON field '${args.name}.${name}' is the wrong type '${typeNameOfValue(value)}'`;
  throw mqlError("TypeMismatch", `${wrong}, expected type 'bool'`);
}

function checkStrictly(args: CommandArguments, command: string): void {
  if (!stableCommands.has(command)) {
    throw apiStrictError(
      `Provided apiStrict:true, but the command ${args.name} is not in API Version 1`,
    );
  }
  const argument = unstableArguments[command]?.find((name) => args.has(name));
  if (argument !== undefined) {
    throw apiStrictError(`BSON field '${argument}' is not allowed with apiStrict:true.`);
  }
  if (command === "aggregate") checkStages(args.value("pipeline"));
  if (command === "createIndexes" && args.array("indexes")?.some(isTextIndex) === true) {
    throw apiStrictError("text indexes cannot be created with apiStrict: true");
  }
}

function checkStages(pipeline: BsonValue | undefined): void {
  if (!isArray(pipeline)) return;
  for (const [name, argument] of pipeline.filter(isDocument).flatMap((stage) => [...stage])) {
    if (unstableStages.has(name)) {
      throw apiStrictError(`${name} is not allowed with 'apiStrict: true' in API Version 1`);
    }
    if (!isDocument(argument)) continue;
    if (name === "$collStats" && [...argument.keys()].some((option) => option !== "count")) {
      throw apiStrictError("only the 'count' option to $collStats is supported in API Version 1");
    }
    if (name === "$lookup" || name === "$unionWith") checkStages(argument.get("pipeline"));
    if (name === "$facet") for (const inner of argument.values()) checkStages(inner);
  }
}

function isTextIndex(spec: BsonValue): boolean {
  const key = isDocument(spec) ? spec.get("key") : undefined;
  return isDocument(key) && [...key.values()].includes("text");
}

function apiStrictError(text: string): Error {
  return mqlError("APIStrictError", text);
}
