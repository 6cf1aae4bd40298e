/**
 * Builds the library's calls on keys that run in steps (stepped-call.ts). Arguments are converted
 * and copied at once, because the caller may reuse them while the steps run.
 */
import { keyFromBytes, keyToBytes } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import { mapInSteps } from "../../base/steps.ts";
import {
  addManyToSet,
  addManyToSortedSet,
  FEW_FIELDS_MAX,
  FEW_ITEMS_MAX,
  pushManyElements,
  setManyHashFields,
} from "../../models/keys/bulk-adds.ts";
import { removeManyFromSet, removeManyFromSortedSet } from "../../models/keys/bulk-removals.ts";
import { readHashFields } from "../../models/keys/hashes.ts";
import { getElements, removeElements } from "../../models/keys/lists/lists.ts";
import type { ListEnd } from "../../models/keys/lists/lists.ts";
import { collectInSteps } from "../../models/keys/result-limit.ts";
import { readSet } from "../../models/keys/sets/sets.ts";
import type { ScoreOrLexRange, SortedSetRange } from "../../models/keys/sorted/ranges.ts";
import type { ScoredMember } from "../../models/keys/sorted/sorted-set.ts";
import {
  readSortedSet,
  readSortedSetRange,
  removeSortedRange,
} from "../../models/keys/sorted/sorted-sets.ts";
import type {
  ScoreBounds,
  SetPageOptions,
  SortedAddOptions,
  SortedEntry,
  SortedRangeOptions,
} from "./collections-api.ts";
import type { HashEntry } from "./keys-api.ts";
import type { SteppedKeyCall } from "./stepped-call.ts";
import type { Bytes, Value } from "./zmap-api.ts";
import { toBinaryKey, valueToBytes } from "./zmap-scope.ts";

/** A function returns undefined if the call has too few items to need steps. */
const calls: Readonly<Record<string, (...args: never[]) => SteppedKeyCall<unknown> | undefined>> = {
  "hash.getAll": hashGetAllCall,
  "hash.set": hashSetCall,
  "list.push": (key: Bytes, ...values: Value[]) => listPushCall(key, "right", values),
  "list.unshift": (key: Bytes, ...values: Value[]) => listPushCall(key, "left", values),
  "list.range": listRangeCall,
  "list.remove": listRemoveCall,
  "sets.add": membersCall(addManyToSet),
  "sets.delete": membersCall(removeManyFromSet),
  "sets.members": setMembersCall,
  "sorted.addMany": sortedAddCall,
  "sorted.delete": membersCall(removeManyFromSortedSet),
  "sorted.range": sortedRangeCall,
  "sorted.deleteByScore": sortedDeleteByScoreCall,
  "sorted.deleteByRank": sortedDeleteByRankCall,
};

/** Returns the steps of an operation such as "hash.getAll", or undefined if it needs none. */
export function findSteppedKeyCall(
  name: string,
  args: readonly unknown[],
): SteppedKeyCall<unknown> | undefined {
  // The cast is safe because the arguments were checked against the table of operations.
  return calls[name]?.(...(args as never[]));
}

export function hashGetAllCall(key: Bytes): SteppedKeyCall<HashEntry[]> {
  const name = toBinaryKey(key);
  return {
    key,
    *read(view, keys) {
      return yield* mapInSteps(yield* readHashFields(view, keys, name), ([field, value]) => {
        return { field: keyToBytes(field), value: Buffer.from(value) };
      });
    },
  };
}

function hashSetCall(
  key: Bytes,
  given: Readonly<Record<string, Value>>,
): SteppedKeyCall<number> | undefined {
  const names = Object.keys(given);
  if (names.length <= FEW_FIELDS_MAX) return undefined;
  const fields = names.map((name) => [toBinaryKey(name), copyOf(given[name] as Value)] as const);
  const request = { key: toBinaryKey(key), fields };
  return { key, name: request.key, write: (tx, keys) => setManyHashFields(tx, keys, request) };
}

function listPushCall(
  key: Bytes,
  end: ListEnd,
  given: readonly Value[],
): SteppedKeyCall<number> | undefined {
  if (given.length <= FEW_ITEMS_MAX) return undefined;
  const values = given.map(copyOf);
  const push = {
    key: toBinaryKey(key),
    end,
    values: end === "left" ? values.toReversed() : values,
  };
  return { key, name: push.key, write: (tx, keys) => pushManyElements(tx, keys, push) };
}

export function listRangeCall(key: Bytes, start = 0, stop = -1): SteppedKeyCall<Buffer[]> {
  const range = { key: toBinaryKey(key), start, stop };
  return {
    key,
    *read(view, keys) {
      return yield* mapInSteps(yield* getElements(view, keys, range), (each) => Buffer.from(each));
    },
  };
}

export function listRemoveCall(key: Bytes, value: Value, count = 0): SteppedKeyCall<number> {
  const removal = { key: toBinaryKey(key), value: copyOf(value), count };
  return { key, name: removal.key, write: (tx, keys) => removeElements(tx, keys, removal) };
}

function membersCall(change: typeof addManyToSet) {
  return (key: Bytes, ...members: Value[]): SteppedKeyCall<number> | undefined => {
    if (members.length <= FEW_ITEMS_MAX) return undefined;
    const request = { key: toBinaryKey(key), members: members.map(memberOf) };
    return { key, name: request.key, write: (tx, keys) => change(tx, keys, request) };
  };
}

export function setMembersCall(
  key: Bytes,
  { after, limit }: SetPageOptions = {},
): SteppedKeyCall<Buffer[]> {
  const name = toBinaryKey(key);
  const last = after === undefined ? after : memberOf(after);
  return {
    key,
    *read(view, keys) {
      const set = readSet(view, keys, name);
      if (set === undefined || limit === 0) return [];
      const members = yield* collectInSteps(set.members(last, limit), ({ length }) => length);
      return yield* mapInSteps(members, keyToBytes);
    },
  };
}

function sortedAddCall(
  key: Bytes,
  given: readonly SortedEntry<Value>[],
  { only, onlyIf }: SortedAddOptions = {},
): SteppedKeyCall<number> | undefined {
  if (given.length <= FEW_ITEMS_MAX) return undefined;
  const entries = given.map(({ member, score }) => ({ member: memberOf(member), score }));
  const add = { key: toBinaryKey(key), entries, only, onlyIf };
  return {
    key,
    name: add.key,
    *write(tx, keys) {
      return (yield* addManyToSortedSet(tx, keys, add)).added;
    },
  };
}

export function sortedRangeCall(
  key: Bytes,
  options: SortedRangeOptions = {},
): SteppedKeyCall<SortedEntry[]> {
  const name = toBinaryKey(key);
  const { offset = 0, limit: count = -1 } = options;
  const query = { range: scoreRange(options), reverse: options.reverse === true, offset, count };
  return {
    key,
    *read(view, keys) {
      const entries = yield* readSortedSetRange(readSortedSet(view, keys, name), query);
      return yield* mapInSteps(entries, entryOf);
    },
  };
}

export function sortedDeleteByScoreCall(key: Bytes, bounds: ScoreBounds): SteppedKeyCall<number> {
  return sortedDeleteCall(key, scoreRange(bounds));
}

export function sortedDeleteByRankCall(
  key: Bytes,
  min: number,
  max: number,
): SteppedKeyCall<number> {
  return sortedDeleteCall(key, { by: "rank", min, max });
}

function sortedDeleteCall(key: Bytes, range: SortedSetRange): SteppedKeyCall<number> {
  const removal = { key: toBinaryKey(key), range };
  return { key, name: removal.key, write: (tx, keys) => removeSortedRange(tx, keys, removal) };
}

function copyOf(value: Value): Uint8Array {
  const bytes = valueToBytes(value);
  return bytes === value ? Buffer.from(bytes) : bytes;
}

export function memberOf(member: Value): Key {
  return keyFromBytes(valueToBytes(member));
}

export function entryOf({ member, score }: ScoredMember): SortedEntry {
  return { member: keyToBytes(member), score };
}

export function scoreRange({
  gt,
  gte = -Infinity,
  lt,
  lte = Infinity,
}: ScoreBounds): ScoreOrLexRange {
  return {
    by: "score",
    min: { value: Math.max(gt ?? gte, gte), isExclusive: gt !== undefined && gt >= gte },
    max: { value: Math.min(lt ?? lte, lte), isExclusive: lt !== undefined && lt <= lte },
  };
}
