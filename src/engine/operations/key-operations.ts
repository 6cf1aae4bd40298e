/**
 * The operation table for keys, ordered maps and namespaces. ACL rules use their RESP command
 * names.
 */
import { isBytes } from "../../base/any-realm.ts";
import { keyTypeNames } from "../../models/keys/key-types.ts";
import { keySelectors } from "../../models/zmap/scan.ts";
import { mutationKinds } from "../../models/zmap/mutations.ts";
import type { AccessRequest } from "../auth/access-request.ts";
import { toBinaryString } from "../auth/binary.ts";
import { keyAccessesOfCommand } from "../auth/key-use.ts";
import { namespacePermissions } from "../auth/namespace-access.ts";
import {
  bytes,
  objectWithFields,
  flag,
  int64,
  integer,
  listOf,
  number,
  oneOf,
  booleanOrBit,
  optional,
  nonNegativeInt32,
  recordOf,
  shapeError,
  abortSignalShape,
  text,
  textOrNumber,
  storableValue,
} from "../common/shape.ts";
import type { Shape } from "../common/shape.ts";
import type {
  KeyWaitOptions,
  ScoreBounds,
  SetPageOptions,
  SortedAddOptions,
  SortedEntry,
  SortedRangeOptions,
} from "../keys/collections-api.ts";
import type { KeyScanOptions, KeysApi, KeySetOptions } from "../keys/keys-api.ts";
import type { NamespacesApi } from "../keys/namespaces-api.ts";
import type { ZMapApi, ZMapBounds, ZMapRange } from "../keys/zmap-api.ts";
import {
  withSynchronousResult,
  withArgumentChecks,
  defineCallSignature,
  withRestParameter,
  withItemLimit,
} from "./check-calls.ts";
import type { CallSignature } from "./check-calls.ts";
import { fieldOf, namespaceAccessRequest, parseCommandRule } from "./operation.ts";
import type { OperationArguments, Operation } from "./operation.ts";

/**
 * The keys that an operation uses, which determine its permissions, its shard and its locks.
 *
 *   key     the first argument
 *   keys    all arguments
 *   near    the neighbours of the first argument
 *   range   the keys between the bounds in the first argument
 *   any     keys that are not known in advance
 */
export type KeyAccessPattern = "key" | "keys" | "near" | "range" | "any";

export interface KeyOperation extends Operation {
  readonly reach: KeyAccessPattern;
}

function on(command: string, row: CallSignature, reach: KeyAccessPattern = "key"): KeyOperation {
  const rule = parseCommandRule(command);
  const writes = rule.categories.includes("write");
  const needs: Operation["needs"] = (args, { namespace }) => {
    const getsOld = command === "set" && fieldOf(args[2], "get") === true;
    const uses = keyAccessesOfCommand({ name: rule.command, writes, getsOld }, keysIn(args, reach));
    const ranges = reach === "range" ? [rangeIn(args[0])] : [];
    return [{ ...namespaceAccessRequest(namespace, rule), uses, ranges }];
  };
  return { ...row, rule, reach, writes: () => writes, needs };
}

function keysIn(args: OperationArguments, reach: KeyAccessPattern): readonly string[] {
  if (reach === "keys") return args.map(binaryOf);
  return reach === "key" || reach === "near" ? [binaryOf(args[0])] : [];
}

function rangeIn(options: unknown): NonNullable<AccessRequest["ranges"]>[number] {
  const boundOf = (name: string): string | undefined => {
    const bound = fieldOf(options, name);
    return bound === undefined ? undefined : binaryOf(bound);
  };
  return { begin: boundOf("begin"), end: boundOf("end") };
}

function binaryOf(key: unknown): string {
  return isBytes(key) ? Buffer.from(key).toString("latin1") : toBinaryString(String(key ?? ""));
}

const ofKey = defineCallSignature({ key: bytes });
const ofKeys = withRestParameter(defineCallSignature(), "keys", bytes);
const setOptions = objectWithFields<KeySetOptions>({
  ex: optional(number),
  px: optional(number),
  keepTtl: optional(flag),
  nx: optional(flag),
  xx: optional(flag),
  get: optional(flag),
});
const scanOptions = objectWithFields<KeyScanOptions>({
  match: optional(text),
  type: optional(oneOf(keyTypeNames)),
  after: optional(bytes),
});

const duration: Shape = {
  expected: "a number, 0 or more",
  accepts: (given) => typeof given === "number" && given >= 0,
};
const waiting = objectWithFields<KeyWaitOptions>({
  waitMs: optional(duration),
  signal: optional(abortSignalShape),
});
const ofWait = defineCallSignature({ key: bytes, options: optional(waiting) });
const ofSpan = defineCallSignature({ key: bytes, start: integer, stop: integer });
const ofMember = defineCallSignature({ key: bytes, member: storableValue });
const ofMembers = withRestParameter(ofKey, "members", storableValue);

const list = {
  push: on("rpush", withRestParameter(ofKey, "values", storableValue)),
  unshift: on("lpush", withRestParameter(ofKey, "values", storableValue)),
  pop: on("rpop", ofKey),
  shift: on("lpop", ofKey),
  take: on("blpop", ofWait),
  wait: on("blpop", ofWait),
  length: on("llen", ofKey),
  at: on("lindex", defineCallSignature({ key: bytes, index: integer })),
  set: on("lset", defineCallSignature({ key: bytes, index: integer, value: storableValue })),
  range: on(
    "lrange",
    defineCallSignature({ key: bytes, start: optional(integer), stop: optional(integer) }),
  ),
  trim: on("ltrim", ofSpan),
  remove: on(
    "lrem",
    defineCallSignature({ key: bytes, value: storableValue, count: optional(integer) }),
  ),
};

const setPage = objectWithFields<SetPageOptions>({
  after: optional(storableValue),
  limit: optional(nonNegativeInt32),
});

const sets = {
  add: on("sadd", ofMembers),
  delete: on("srem", ofMembers),
  has: on("sismember", ofMember),
  size: on("scard", ofKey),
  members: on("smembers", defineCallSignature({ key: bytes, options: optional(setPage) })),
};

const score: Shape = {
  expected: "a number other than NaN",
  accepts: (given) => typeof given === "number" && !Number.isNaN(given),
};
const entry = objectWithFields<SortedEntry>({ member: storableValue, score });
const conditions = objectWithFields<SortedAddOptions>({
  only: optional(oneOf(["absent", "present"])),
  onlyIf: optional(oneOf(["greater", "less"])),
});
const someScore = optional(score);
const scores = { gt: someScore, gte: someScore, lt: someScore, lte: someScore };
const scoreBounds = objectWithFields<ScoreBounds>(scores);
const ofScores = defineCallSignature({ key: bytes, bounds: scoreBounds });
/** Requires explicit bounds, so that an accidentally undefined bound cannot widen a deletion. */
const definedBounds: Shape = {
  expected: "an object with gt, gte, lt or lte",
  accepts: (given) => {
    const values: unknown[] = scoreBounds.accepts(given) ? Object.values(given as object) : [];
    return values.length > 0 && !values.includes(undefined);
  },
  refusal: (given, field) => {
    const [name] = Object.entries(given as object).find(([, bound]) => bound === undefined) ?? [];
    if (name === undefined) return scoreBounds.refusal?.(given, field);
    return shapeError(score, undefined, `${field}.${name}`);
  },
};
const order = { reverse: optional(flag) };
const sortedPage = {
  ...scores,
  ...order,
  offset: optional(nonNegativeInt32),
  limit: optional(nonNegativeInt32),
};
const sortedRange = objectWithFields<SortedRangeOptions>(sortedPage);
const ofEntries = defineCallSignature({
  key: bytes,
  entries: listOf(entry),
  options: optional(conditions),
});

const sorted = {
  add: on("zadd", defineCallSignature({ key: bytes, entry, options: optional(conditions) })),
  addMany: on("zadd", withItemLimit(ofEntries, 1)),
  increment: on(
    "zincrby",
    defineCallSignature({ key: bytes, member: storableValue, by: someScore }),
  ),
  score: on("zscore", ofMember),
  rank: on(
    "zrank",
    defineCallSignature({
      key: bytes,
      member: storableValue,
      options: optional(objectWithFields(order)),
    }),
  ),
  size: on("zcard", ofKey),
  count: on("zcount", ofScores),
  range: on("zrange", defineCallSignature({ key: bytes, options: optional(sortedRange) })),
  delete: on("zrem", ofMembers),
  deleteByScore: on("zremrangebyscore", defineCallSignature({ key: bytes, bounds: definedBounds })),
  deleteByRank: on("zremrangebyrank", ofSpan),
  popMin: on("zpopmin", ofKey),
  popMax: on("zpopmax", ofKey),
  take: on("bzpopmin", ofWait),
  wait: on("bzpopmin", ofWait),
};

export const keyOperations = {
  get: on("get", ofKey),
  set: on(
    "set",
    defineCallSignature({ key: bytes, value: storableValue, options: optional(setOptions) }),
  ),
  delete: on("del", ofKeys, "keys"),
  exists: on("exists", ofKeys, "keys"),
  expire: on("pexpire", defineCallSignature({ key: bytes, ms: number })),
  ttl: on("pttl", ofKey),
  persist: on("persist", ofKey),
  increment: on("incrby", defineCallSignature({ key: bytes, by: optional(int64) })),
  type: on("type", ofKey),
  hash: {
    get: on("hget", defineCallSignature({ key: bytes, field: bytes })),
    set: on(
      "hset",
      withItemLimit(defineCallSignature({ key: bytes, fields: recordOf(storableValue) })),
    ),
    delete: on("hdel", withRestParameter(ofKey, "fields", bytes)),
    getAll: on("hgetall", ofKey),
    increment: on(
      "hincrby",
      defineCallSignature({ key: bytes, field: bytes, by: optional(int64) }),
    ),
  },
  list,
  sets,
  sorted,
  scan: on(
    "scan",
    withSynchronousResult(defineCallSignature({ options: optional(scanOptions) })),
    "any",
  ),
};

const bounds = { begin: optional(bytes), end: optional(bytes) };
const range = objectWithFields<ZMapRange>({
  ...bounds,
  limit: optional(number),
  reverse: optional(booleanOrBit),
});
const watchOptions = objectWithFields<{ readonly signal?: AbortSignal }>({
  signal: optional(abortSignalShape),
});

function numbers(type: string, shape: Shape) {
  return {
    get: on(`zget.${type} read zmap fast`, ofKey),
    set: on(`zset.${type} write zmap fast`, defineCallSignature({ key: bytes, value: shape })),
    increment: on(
      `zinc.${type} write zmap fast`,
      defineCallSignature({ key: bytes, delta: shape }),
    ),
  };
}

export const orderedMapScopeOperations = {
  get: on("zget read zmap fast", ofKey),
  set: on("zset write zmap fast", defineCallSignature({ key: bytes, value: storableValue })),
  delete: on("zdel write zmap fast", ofKey),
  deleteRange: on(
    "zdelrange write zmap slow",
    defineCallSignature({ bounds: objectWithFields<ZMapBounds>(bounds) }),
    "range",
  ),
  range: on("zgetrange read zmap slow", defineCallSignature({ range }), "range"),
  key: on(
    "zgetkey read zmap fast",
    defineCallSignature({ key: bytes, selector: oneOf(keySelectors) }),
    "near",
  ),
  // `param` must be bytes: it is used bit by bit, so a number's decimal text would be wrong.
  mutate: on(
    "zmutate write zmap fast",
    defineCallSignature({ key: bytes, kind: oneOf(mutationKinds), param: bytes }),
  ),
  i64: numbers("i64", int64),
  f64: numbers("f64", number),
  d128: numbers("d128", textOrNumber),
};

export const orderedMapOperations = {
  ...orderedMapScopeOperations,
  watch: on(
    "zwatch read zmap blocking slow",
    defineCallSignature({ key: bytes, options: optional(watchOptions) }),
  ),
};

function onTree(word: string, kind: "read" | "write", row: CallSignature): Operation {
  const rule = parseCommandRule(`namespace|${word} ${kind} namespace slow`);
  const needs: Operation["needs"] = (args, { namespace, namesBelow = () => [] }) => {
    const paths = args.filter((each) => typeof each === "string");
    return [
      {
        ...namespaceAccessRequest(namespace, rule),
        ...namespacePermissions(word, paths, namesBelow),
      },
    ];
  };
  return { ...row, rule, writes: () => kind === "write", needs };
}

const ofPath = defineCallSignature({ path: text });

export const namespaceOperations = {
  create: onTree("create", "write", ofPath),
  exists: onTree("exists", "read", ofPath),
  list: onTree("list", "read", defineCallSignature({ path: optional(text) })),
  move: onTree("move", "write", defineCallSignature({ from: text, to: text })),
  remove: onTree("remove", "write", ofPath),
  purge: onTree("purge", "write", ofPath),
};

export const withKeysArgumentChecks = withArgumentChecks<KeysApi>("keys", keyOperations);
export const withZMapArgumentChecks = withArgumentChecks<ZMapApi>("zmap()", orderedMapOperations);
export const withNamespacesArgumentChecks = withArgumentChecks<NamespacesApi>(
  "namespaces",
  namespaceOperations,
);
