/**
 * Translates BUCKET updates. As in MongoDB, an update is a set of operators, a replacement or a
 * pipeline. It may have two additional fields:
 *
 *   array_filters   the conditions for $[name] in paths
 *   upsert          if true, a document is inserted when none matches
 *
 * $unset also accepts a list of names. Unlike in MongoDB, $set and $unset skip an index past the
 * end of an array, "$[]" on a non-array, and a field name inside an array. $unset also removes the
 * elements selected by "$[]" and "$[name]" instead of setting them to null. The translation
 * therefore depends on the document, and toMongoUpdates() produces one update per group of
 * documents with the same shape.
 */
import { pushToMapList } from "../../../base/maps.ts";
import { mapInSteps, StepMeter } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import { readField } from "../../../bson/read.ts";
import { BsonRegex, isArray, isDocument } from "../../../bson/types.ts";
import type { BsonArray, BsonDocument, BsonValue } from "../../../bson/types.ts";
import type { Collation } from "../../../mql/collation.ts";
import { decodeDocumentInSteps } from "../../../mql/large-values.ts";
import { mqlError } from "../../../mql/mql-error.ts";
import { isReplacement } from "../../../mql/update/compile-update.ts";
import { ReplyError } from "../reply-error.ts";
import { isQueryOperatorName } from "./bucket-filter.ts";
import { parseDocumentOrArray } from "./document-forms.ts";
import { compileMatchingElementFinder } from "./matched-element.ts";
import type { MatchingElementFinder } from "./matched-element.ts";

export interface BucketUpdate {
  readonly update: BsonDocument | BsonArray;
  readonly arrayFilters: BsonArray;
  readonly isUpsert: boolean;
}

/** An update in MongoDB's format, and the ids of the documents to apply it to. */
export interface UpdateWithDocumentIds {
  readonly update: BsonDocument | BsonArray;
  readonly arrayFilters: BsonArray | undefined;
  readonly ids: readonly BsonValue[];
}

/** The operators that skip paths which do not exist. */
const operatorsSkippingMissingPaths: ReadonlySet<string> = new Set(["$set", "$unset"]);

export function parseBucketUpdate(argument: Buffer): BucketUpdate {
  if (argument.length === 0) throw new ReplyError("ERR update parameter cannot be empty");
  const given = parseDocumentOrArray(argument, "Update");
  if (!isDocument(given)) return { update: given, arrayFilters: [], isUpsert: false };
  const update = new Map(given);
  const filters = update.get("array_filters") ?? [];
  const isUpsert = update.get("upsert") ?? false;
  if (!isArray(filters)) throw new ReplyError("ERR array_filters must be an array of filters");
  if (typeof isUpsert !== "boolean") throw new ReplyError("ERR upsert must be true or false");
  update.delete("array_filters");
  update.delete("upsert");
  if (update.size === 0) throw new ReplyError("ERR update document cannot be an empty document");
  const unset = update.get("$unset");
  if (isArray(unset)) update.set("$unset", namesOf(unset));
  checkId(update);
  if (isUpsert && pathsOf(update).some(isPositional)) {
    throw new ReplyError("ERR Positional operators cannot be used with upsert");
  }
  // A large replacement has been encoded in advance, and is recognized by its identity.
  const isUnchanged = update.size === given.size && !isArray(unset);
  return { update: isUnchanged ? given : update, arrayFilters: filters, isUpsert };
}

/**
 * Throws if a replacement could overwrite several documents, which would lose their data.
 * `countMax` is the maximum number of documents to change.
 */
export function rejectMultiDocumentReplace(
  { update }: Pick<BucketUpdate, "update">,
  { filter, countMax }: { readonly filter: BsonDocument; readonly countMax: number },
): void {
  if (countMax === 1 || !isReplacement(update) || hasOneId(filter)) return;
  const [name = ""] = update.keys();
  throw new ReplyError(
    `ERR Update must have operators, such as {"$set": {"${name}": …}}: a whole document can only ` +
      "replace one (LIMIT 1, or a query for one _id)",
  );
}

/** Whether at most one document can match. */
function hasOneId(filter: BsonDocument): boolean {
  const id = filter.get("_id");
  if (!isDocument(id)) return id !== undefined && !(id instanceof BsonRegex);
  const [first = ""] = id.keys();
  return !isQueryOperatorName(first) || id.has("$eq");
}

function namesOf(list: BsonArray): BsonDocument {
  return new Map(
    list.map((name): [string, BsonValue] => {
      if (typeof name === "string") return [name, ""];
      throw new ReplyError("ERR $unset expects names of fields");
    }),
  );
}

function checkId(update: BsonDocument): void {
  for (const name of operatorsSkippingMissingPaths) {
    const fields = update.get(name);
    if (!isDocument(fields) || !fields.has("_id")) continue;
    throw new ReplyError(`ERR _id field is immutable and cannot be modified with ${name}`);
  }
}

/** Returns all field paths that the update's operators modify. */
function pathsOf(update: BsonDocument): readonly string[] {
  return Array.from(update).flatMap(([name, fields]) => {
    return name.startsWith("$") && isDocument(fields) ? [...fields.keys()] : [];
  });
}

/** Whether toMongoUpdates() uses more of a document than its _id. */
export function dependsOnDocument(update: BucketUpdate["update"]): boolean {
  return isDocument(update) && pathsOf(update).some((path) => path.includes("."));
}

function isPositional(path: string): boolean {
  return path.includes("$");
}

export interface UpdateQueryContext {
  /** The query's filter, in MongoDB's format. */
  readonly filter: BsonDocument;
  readonly collation?: Collation | undefined;
}

/**
 * Translates an update for the matched documents, grouping those that need the same translation.
 */
export function* toMongoUpdates(
  documents: readonly Buffer[],
  { update, arrayFilters }: BucketUpdate,
  query: UpdateQueryContext,
): Steps<readonly UpdateWithDocumentIds[]> {
  const ids = yield* mapInSteps(documents, (document) => readField(document, "_id") ?? null);
  if (!isDocument(update) || !dependsOnDocument(update)) {
    const filters = arrayFilters.length === 0 ? undefined : arrayFilters;
    return [{ update, arrayFilters: filters, ids }];
  }
  const translator = new UpdatePathTranslator(update, arrayFilters, query);
  const groups = new Map<string, BsonValue[]>();
  const meter = new StepMeter();
  for (const [at, document] of documents.entries()) {
    const resolvedPaths = translator.resolvePaths(yield* decodeDocumentInSteps(document));
    pushToMapList(groups, JSON.stringify(resolvedPaths), ids[at] as BsonValue);
    if (meter.add(document.length)) yield;
  }
  return Array.from(groups, ([key, own]) => {
    return { ...translator.updateWith(JSON.parse(key) as readonly ResolvedPath[]), ids: own };
  }).filter((group) => group.update.size > 0);
}

/** An update path resolved for one document, or null if the path must be skipped. */
type ResolvedPath = string | null;

class UpdatePathTranslator {
  readonly #update: BsonDocument;
  readonly #arrayFilters: BsonArray;
  readonly #query: UpdateQueryContext;
  readonly #finders = new Map<string, MatchingElementFinder | undefined>();

  constructor(update: BsonDocument, arrayFilters: BsonArray, query: UpdateQueryContext) {
    this.#update = update;
    this.#arrayFilters = arrayFilters;
    this.#query = query;
  }

  /** Resolves each path of the update for a document, in the order of #fields(). */
  resolvePaths(document: BsonDocument): readonly ResolvedPath[] {
    return this.#fields().map(({ operator, path }) => {
      const resolvedPath = this.#resolvePath(path, document);
      if (resolvedPath === undefined || !operatorsSkippingMissingPaths.has(operator))
        return resolvedPath ?? null;
      return isUpdatablePath(resolvedPath.split("."), document, operator === "$set")
        ? resolvedPath
        : null;
    });
  }

  updateWith(resolvedPaths: readonly ResolvedPath[]): Pick<
    UpdateWithDocumentIds,
    "arrayFilters"
  > & {
    readonly update: BsonDocument;
  } {
    const update = new Map<string, Map<string, BsonValue>>();
    const add = (operator: string, path: string, value: BsonValue): void => {
      const fields = update.get(operator) ?? new Map<string, BsonValue>();
      update.set(operator, fields.set(path, value));
    };
    this.#fields().forEach(({ operator, path, value }, at) => {
      const resolvedPath = resolvedPaths[at];
      if (resolvedPath === null || resolvedPath === undefined) return;
      const removed = operator === "$unset" ? /^(.+)\.\$\[(\w*)\]$/.exec(path) : null;
      if (removed === null) add(operator, resolvedPath, value);
      else
        add(
          "$pull",
          resolvedPath.slice(0, resolvedPath.lastIndexOf(".")),
          this.#removed(removed[2] ?? ""),
        );
    });
    const paths = [...update.values()].flatMap((fields) => [...fields.keys()]);
    const used = this.#arrayFilters.filter((filter) => {
      return paths.some((path) => path.includes(`$[${identifierOf(filter)}]`));
    });
    // Malformed entries are passed through, so that the engine rejects them.
    const others = Array.from(this.#update).filter(([, fields]) => !isDocument(fields));
    return {
      update: new Map<string, BsonValue>([...update, ...others]),
      arrayFilters: used.length === 0 ? undefined : used,
    };
  }

  #fields(): readonly { operator: string; path: string; value: BsonValue }[] {
    return Array.from(this.#update).flatMap(([operator, fields]) => {
      if (!isDocument(fields)) return [];
      return Array.from(fields, ([path, value]) => ({ operator, path, value }));
    });
  }

  /**
   * Replaces "$" with the index of the matching element. Returns undefined if no element matches.
   */
  #resolvePath(path: string, document: BsonDocument): string | undefined {
    const names = path.split(".");
    const at = names.indexOf("$");
    if (at < 0) return path;
    const array = names.slice(0, at);
    const key = array.join(".");
    if (!this.#finders.has(key)) {
      const { filter, collation } = this.#query;
      this.#finders.set(key, compileMatchingElementFinder(filter, key, collation));
    }
    const findElement = this.#finders.get(key);
    if (findElement === undefined || names.includes("$", at + 1)) {
      throw mqlError(
        "BadValue",
        "The positional operator did not find the match needed from the query.",
      );
    }
    const elements = valueAt(array, document);
    const index = isArray(elements) ? findElement(elements) : undefined;
    return index === undefined ? undefined : names.with(at, String(index)).join(".");
  }

  /** Converts an array filter to a $pull condition. An empty identifier selects all elements. */
  #removed(identifier: string): BsonValue {
    if (identifier === "") return new Map([["$nin", []]]);
    const filter = this.#arrayFilters.find((each) => identifierOf(each) === identifier);
    if (!isDocument(filter)) {
      throw mqlError("BadValue", `No array filter found for identifier '${identifier}' in path`);
    }
    const condition = new Map<string, BsonValue>();
    for (const [name, value] of filter) {
      if (name !== identifier) condition.set(name.slice(identifier.length + 1), value);
      else if (isDocument(value)) for (const [each, operand] of value) condition.set(each, operand);
      else condition.set("$eq", value);
    }
    return condition;
  }
}

/** Returns the identifier of an array filter, which paths refer to as $[identifier]. */
function identifierOf(filter: BsonValue): string {
  const [name = ""] = isDocument(filter) ? filter.keys() : [];
  return name.split(".")[0] ?? "";
}

function valueAt(names: readonly string[], document: BsonDocument): BsonValue | undefined {
  let value: BsonValue | undefined = document;
  for (const name of names) {
    if (isDocument(value)) value = value.get(name);
    else if (isArray(value) && /^\d+$/.test(name)) value = value[Number(name)];
    else return undefined;
  }
  return value;
}

/** Whether the update applies to a path in this document. `creates` allows missing fields. */
function isUpdatablePath(
  names: readonly string[],
  document: BsonDocument,
  creates: boolean,
): boolean {
  let value: BsonValue | undefined = document;
  for (const name of names) {
    if (name.startsWith("$[")) return isArray(value);
    if (isArray(value)) {
      if (!/^\d+$/.test(name) || Number(name) >= value.length) return false;
      value = value[Number(name)];
    } else if (isDocument(value)) {
      value = value.get(name);
    } else {
      // A missing field can be created, unless the path selects array elements. A scalar is left
      // for the engine to reject.
      return value !== undefined || (creates && !names.some((each) => each.startsWith("$[")));
    }
  }
  return true;
}
