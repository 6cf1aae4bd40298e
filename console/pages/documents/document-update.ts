/**
 * Converts an edit of a document's text into an update. The update sets only the changed values, so
 * all other values keep their exact bytes and any concurrent changes by other clients.
 *
 * An array is replaced as a whole, and so is an object whose edit cannot be expressed with paths
 * (reordered fields, or a name with a dot). Such a replacement applies only if the stored value
 * still equals the original text.
 */
import { isJson, splitJsonMembers, buildJsonObject } from "../../text/json-text.ts";

type Entry = readonly [path: string, json: string];
type Members = ReadonlyMap<string, string>;

export interface DocumentUpdate {
  /** The JSON text of the update operators or of a replacement document. */
  readonly update: string;
  /** The conditions to add to the filter besides _id. */
  readonly conditions: readonly Entry[];
}

interface Changes {
  readonly $set: Entry[];
  readonly $unset: Entry[];
  readonly conditions: Entry[];
}

/** Returns the update between two texts in typedText() format, or undefined if nothing changed. */
export function updateFromEdit(old: string, edited: string): DocumentUpdate | undefined {
  if (!isJson(edited) || !edited.trimStart().startsWith("{"))
    throw new Error("The document is not a JSON object");
  const before = splitJsonMembers(old);
  const id = before.get("_id") ?? "";
  const after = new Map([["_id", id], ...withOldTypes(before, splitJsonMembers(edited))]);
  if (after.get("_id") !== id)
    throw new Error(`The _id is ${after.get("_id")}: expected ${id}, since it cannot be changed`);
  if (!hasPaths(before, after)) {
    const isSame = `{"$eq":["$$ROOT",{"$literal":${old}}]}`;
    return { update: buildJsonObject(after), conditions: [["$expr", isSame]] };
  }
  const changes: Changes = { $set: [], $unset: [], conditions: [] };
  collect({ before, after, prefix: "" }, changes);
  const used = (["$set", "$unset"] as const).filter((name) => changes[name].length > 0);
  if (used.length === 0) return undefined;
  const update = buildJsonObject(used.map((name) => [name, buildJsonObject(changes[name])]));
  return { update, conditions: changes.conditions };
}

function collect(
  { before, after, prefix }: { before: Members; after: Members; prefix: string },
  changes: Changes,
): void {
  for (const name of before.keys()) if (!after.has(name)) changes.$unset.push([prefix + name, "1"]);
  for (const [name, json] of after) {
    const [path, old = ""] = [prefix + name, before.get(name)];
    if (old === json) continue;
    if (isObject(old) && isObject(json)) {
      const inner = {
        before: splitJsonMembers(old),
        after: splitJsonMembers(json),
        prefix: `${path}.`,
      };
      if (hasPaths(inner.before, inner.after)) {
        collect(inner, changes);
        continue;
      }
    }
    changes.$set.push([path, json]);
    if (isObject(old) || isArray(old)) changes.conditions.push([path, `{"$eq":${old}}`]);
  }
}

/**
 * Returns whether $set and $unset can produce the fields of `after` in the same order. $set appends
 * new fields in sorted order.
 */
function hasPaths(before: Members, after: Members): boolean {
  const names = [...after.keys()];
  const kept = [...before.keys()].filter((name) => after.has(name));
  const changed = [...names, ...before.keys()].filter((at) => before.get(at) !== after.get(at));
  return (
    names.length <= kept.length + 1 &&
    kept.every((name, at) => names[at] === name) &&
    changed.every((name) => /^[^$.][^.]*$/.test(name))
  );
}

/** Returns whether the JSON is an object (or DBRef) and not a type wrapper such as {"$oid": …}. */
function isObject(json: string): boolean {
  return /^\{(?!"\$(?!ref"))/.test(json);
}

function isArray(json: string): boolean {
  return json.startsWith("[");
}

function withOldTypes(before: Members, after: Members): Entry[] {
  return [...after].map(([name, json]) => [name, withOldType(before.get(name) ?? "", json)]);
}

/** A plain number takes the type of the number that it replaces, if that type can hold it. */
function withOldType(old: string, json: string): string {
  if (old === json) return json;
  if (isObject(old) && isObject(json))
    return buildJsonObject(withOldTypes(splitJsonMembers(old), splitJsonMembers(json)));
  if (isArray(old) && isArray(json)) {
    const [before, after] = [old, json].map((each) => [...splitJsonMembers(each).values()]);
    // If items were added, removed or moved, the position does not identify the replaced item.
    if (before === undefined || after?.length !== before.length) return json;
    const known = new Set(before);
    const items = after.map((item, at) =>
      known.has(item) ? item : withOldType(before[at] ?? "", item),
    );
    return `[${items.join(",")}]`;
  }
  if (!/^-?\d/.test(json)) return json;
  if (old.startsWith('{"$numberDecimal"')) return `{"$numberDecimal":"${json}"}`;
  if (!/^-?\d+$/.test(json)) return json;
  if (old.startsWith('{"$numberLong"')) return `{"$numberLong":"${json}"}`;
  const wasDouble = /^-?\d+[.e]|^\{"\$numberDouble"/.test(old);
  return wasDouble && Number.isSafeInteger(Number(json)) ? `${json}.0` : json;
}
