/**
 * Builds the library's calls on keys that run in steps (stepped-call.ts). The caller may reuse its
 * arguments while the steps run, so whatever can change is copied at once. Text is encoded in steps.
 */
import { keyFromBytes, keyToBytes } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import { forEachInSteps, mapInSteps } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import {
  addManyToSet,
  addManyToSortedSet,
  FEW_FIELDS_MAX,
  FEW_ITEMS_MAX,
  pushManyElements,
  setManyHashFields,
} from "../../models/keys/bulk-adds.ts";
import { removeManyFromSet, removeManyFromSortedSet } from "../../models/keys/bulk-removals.ts";
import { deleteKeys, typeOfKey } from "../../models/keys/generic.ts";
import { deleteHashFieldsInSteps, readHashFields } from "../../models/keys/hashes.ts";
import type { SteppedTransaction } from "../../models/keys/hidden-collections.ts";
import type { KeyOperationContext } from "../../models/keys/keys.ts";
import { getElements, removeElements, trimListInSteps } from "../../models/keys/lists/lists.ts";
import type { ListEnd } from "../../models/keys/lists/lists.ts";
import { collectInSteps } from "../../models/keys/result-limit.ts";
import { readSet } from "../../models/keys/sets/sets.ts";
import { countSortedRange } from "../../models/keys/sorted/ranges.ts";
import type { ScoreOrLexRange, SortedSetRange } from "../../models/keys/sorted/ranges.ts";
import type { ScoredMember } from "../../models/keys/sorted/sorted-set.ts";
import {
  popFromSortedSetInSteps,
  readSortedSet,
  readSortedSetRange,
  removeSortedRange,
} from "../../models/keys/sorted/sorted-sets.ts";
import type { SortedSetPopRequest } from "../../models/keys/sorted/sorted-sets.ts";
import type { ReadView } from "../../store/base-tree.ts";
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
import { bytesOf, toBinaryKey, valueToBytes } from "./zmap-scope.ts";

type CallBuilder = (...args: never[]) => SteppedKeyCall<unknown> | undefined;

type CallWithMany = (args: Value[]) => SteppedKeyCall<number>;

/** A function returns undefined if the call has too few items to need steps. */
const calls: Readonly<Record<string, CallBuilder>> = {
  "hash.getAll": hashGetAllCall,
  "hash.set": hashSetCall,
  "list.range": listRangeCall,
  "list.remove": listRemoveCall,
  "list.trim": listTrimCall,
  "sets.members": setMembersCall,
  "sorted.addMany": sortedAddCall,
  "sorted.rank": sortedRankCall,
  "sorted.count": sortedCountCall,
  "sorted.popMin": (key: Bytes) => sortedPopCall(key, "min"),
  "sorted.popMax": (key: Bytes) => sortedPopCall(key, "max"),
  "sorted.take": (key: Bytes) => sortedPopCall(key, "min"),
  "sorted.range": sortedRangeCall,
  "sorted.deleteByScore": sortedDeleteByScoreCall,
  "sorted.deleteByRank": sortedDeleteByRankCall,
};

/**
 * The calls with a rest parameter, which get their arguments as an array. Each spread would copy
 * them to the stack again, which limits their number.
 */
export const callsWithMany = {
  delete: (keys) => deleteCall(keys as Bytes[]),
  exists: (keys) => existsCall(keys as Bytes[]),
  "hash.delete": removalCall((tx, keys, { key, members }) => {
    return deleteHashFieldsInSteps(tx, keys, { key, names: members });
  }),
  "list.push": ([key, ...values]) => listPushCall(key as Bytes, "right", values),
  "list.unshift": ([key, ...values]) => listPushCall(key as Bytes, "left", values.toReversed()),
  "sets.add": membersCall(addManyToSet),
  "sets.delete": removalCall(removeManyFromSet),
  "sorted.delete": removalCall(removeManyFromSortedSet),
} satisfies Record<string, CallWithMany>;
const callsWithManyByName: Readonly<Record<string, CallWithMany>> = callsWithMany;

/** Returns the steps of an operation such as "hash.getAll", or undefined if it needs none. */
export function findSteppedKeyCall(
  name: string,
  args: readonly unknown[],
): SteppedKeyCall<unknown> | undefined {
  // The casts are safe because the arguments were checked against the table of operations.
  const withMany = args.length > FEW_ITEMS_MAX + 1 ? callsWithManyByName[name] : undefined;
  if (withMany !== undefined) return withMany((args as Value[]).map(detached));
  return calls[name]?.(...(args as never[]));
}

function deleteCall(given: readonly Bytes[]): SteppedKeyCall<number> {
  const names = given.map(toBinaryKey);
  return { key: given[0] ?? "", names, write: (tx, keys) => deleteKeys(tx, keys, names) };
}

function existsCall(given: readonly Bytes[]): SteppedKeyCall<number> {
  return {
    key: given[0] ?? "",
    *read(view, keys) {
      let count = 0;
      yield* forEachInSteps(given, (key) => {
        if (typeOfKey(view, keys, toBinaryKey(key)) !== undefined) count++;
        return key.length;
      });
      return count;
    },
  };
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
  const values = names.map((name) => detached(given[name] as Value));
  const name = toBinaryKey(key);
  return {
    key,
    names: [name],
    *write(tx, keys) {
      const fields = yield* mapInSteps(names.entries(), ([at, field]) => {
        return [toBinaryKey(field), valueToBytes(values[at] as Value)] as const;
      });
      return yield* setManyHashFields(tx, keys, { key: name, fields });
    },
  };
}

function listPushCall(key: Bytes, end: ListEnd, given: readonly Value[]): SteppedKeyCall<number> {
  const name = toBinaryKey(key);
  return {
    key,
    names: [name],
    *write(tx, keys) {
      const values = yield* mapInSteps(given, valueToBytes);
      return yield* pushManyElements(tx, keys, { key: name, end, values });
    },
  };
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
  const removal = { key: toBinaryKey(key), value: valueToBytes(detached(value)), count };
  return { key, names: [removal.key], write: (tx, keys) => removeElements(tx, keys, removal) };
}

function listTrimCall(key: Bytes, start: number, stop: number): SteppedKeyCall<void> {
  const range = { key: toBinaryKey(key), start, stop };
  return { key, names: [range.key], write: (tx, keys) => trimListInSteps(tx, keys, range) };
}

function removalCall(remove: typeof addManyToSet): CallWithMany {
  return membersCall(remove, { isRemoval: true });
}

function membersCall(change: typeof addManyToSet, { isRemoval = false } = {}) {
  return ([key, ...given]: readonly Value[]): SteppedKeyCall<number> => {
    const name = toBinaryKey(key as Bytes);
    return {
      key: key as Bytes,
      names: [name],
      isRemoval,
      *write(tx, keys) {
        return yield* change(tx, keys, { key: name, members: yield* mapInSteps(given, memberOf) });
      },
    };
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
  const copied = given.map(({ member, score }) => ({ member: detached(member), score }));
  const name = toBinaryKey(key);
  return {
    key,
    names: [name],
    *write(tx, keys) {
      const entries = yield* mapInSteps(copied, ({ member, score }) => {
        return { member: memberOf(member), score };
      });
      return (yield* addManyToSortedSet(tx, keys, { key: name, entries, only, onlyIf })).added;
    },
  };
}

export function sortedRankCall(
  key: Bytes,
  member: Value,
  options?: { readonly reverse?: boolean },
): SteppedKeyCall<number | undefined> {
  const request = {
    key: toBinaryKey(key),
    member: memberOf(member),
    reverse: options?.reverse === true,
  };
  return { key, read: (view, keys) => readRank(view, keys, request) };
}

function* readRank(
  view: ReadView,
  keys: KeyOperationContext,
  { key, member, reverse }: { readonly key: Key; readonly member: Key; readonly reverse: boolean },
): Steps<number | undefined> {
  const set = readSortedSet(view, keys, key);
  return set && (yield* set.findRank(member, reverse))?.rank;
}

export function sortedCountCall(key: Bytes, bounds: ScoreBounds): SteppedKeyCall<number> {
  const name = toBinaryKey(key);
  const range = scoreRange(bounds);
  return { key, read: (view, keys) => readCount(view, keys, { key: name, range }) };
}

function* readCount(
  view: ReadView,
  keys: KeyOperationContext,
  { key, range }: { readonly key: Key; readonly range: ScoreOrLexRange },
): Steps<number> {
  return yield* countSortedRange(readSortedSet(view, keys, key), range);
}

export function sortedPopCall(
  key: Bytes,
  end: SortedSetPopRequest["end"],
): SteppedKeyCall<SortedEntry | undefined> {
  const request = { key: toBinaryKey(key), end, count: 1 };
  return {
    key,
    names: [request.key],
    isShort: true,
    write: (tx, keys) => popEntry(tx, keys, request),
  };
}

function* popEntry(
  tx: SteppedTransaction,
  keys: KeyOperationContext,
  request: SortedSetPopRequest,
): Steps<SortedEntry | undefined> {
  const popped = (yield* popFromSortedSetInSteps(tx, keys, request))[0];
  return popped && entryOf(popped);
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
  return { key, names: [removal.key], write: (tx, keys) => removeSortedRange(tx, keys, removal) };
}

/** Returns a value that the caller cannot change. */
function detached(value: Value): Value {
  return typeof value === "object" ? Buffer.from(bytesOf(value)) : value;
}

export function memberOf(member: Value): Key {
  return keyFromBytes(valueToBytes(member));
}

function entryOf({ member, score }: ScoredMember): SortedEntry {
  return { member: keyToBytes(member), score };
}

function scoreRange({ gt, gte = -Infinity, lt, lte = Infinity }: ScoreBounds): ScoreOrLexRange {
  return {
    by: "score",
    min: { value: Math.max(gt ?? gte, gte), isExclusive: gt !== undefined && gt >= gte },
    max: { value: Math.min(lt ?? lte, lte), isExclusive: lt !== undefined && lt <= lte },
  };
}
