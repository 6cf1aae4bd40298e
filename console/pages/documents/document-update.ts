/**
 * The update that an edit of a document's text means. It names only the values that were changed,
 * so all others keep their bytes, and what other clients have written meanwhile.
 *
 * An array, and an object that paths cannot bring into the edited form (fields in another order, a
 * name with a dot), is written whole, on the condition that the stored one still equals its text.
 */
import { isJson, membersOf, objectOf } from "../../text/json-text.ts";

type Entry = readonly [path: string, json: string];
type Members = ReadonlyMap<string, string>;

export interface DocumentUpdate {
  /** Update operators, or the whole document. */
  readonly update: string;
  /** Fields for the filter, beside _id. */
  readonly conditions: readonly Entry[];
}

interface Changes {
  readonly $set: Entry[];
  readonly $unset: Entry[];
  readonly conditions: Entry[];
}

/** Both are typedText(). Undefined: nothing has changed. */
export function updateOf(old: string, edited: string): DocumentUpdate | undefined {
  if (!isJson(edited) || !edited.trimStart().startsWith("{"))
    throw new Error("The document is not a JSON object");
  const before = membersOf(old);
  const id = before.get("_id") ?? "";
  const after = new Map([["_id", id], ...withOldTypes(before, membersOf(edited))]);
  if (after.get("_id") !== id)
    throw new Error(`The _id is ${after.get("_id")}: expected ${id}, since it cannot be changed`);
  if (!hasPaths(before, after)) {
    const isSame = `{"$eq":["$$ROOT",{"$literal":${old}}]}`;
    return { update: objectOf(after), conditions: [["$expr", isSame]] };
  }
  const changes: Changes = { $set: [], $unset: [], conditions: [] };
  collect({ before, after, prefix: "" }, changes);
  const used = (["$set", "$unset"] as const).filter((name) => changes[name].length > 0);
  if (used.length === 0) return undefined;
  const update = objectOf(used.map((name) => [name, objectOf(changes[name])]));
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
      const inner = { before: membersOf(old), after: membersOf(json), prefix: `${path}.` };
      if (hasPaths(inner.before, inner.after)) {
        collect(inner, changes);
        continue;
      }
    }
    changes.$set.push([path, json]);
    if (isObject(old) || isArray(old)) changes.conditions.push([path, `{"$eq":${old}}`]);
  }
}

/** Whether $set and $unset give these fields in this order. $set appends, and sorts new fields. */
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

/** Not one that stands for a value, such as {"$oid": …}. A DBRef is an object. */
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
    return objectOf(withOldTypes(membersOf(old), membersOf(json)));
  if (isArray(old) && isArray(json)) {
    const [before, after] = [old, json].map((each) => [...membersOf(each).values()]);
    // If items were added, removed or moved, a position does not tell which was replaced.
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
