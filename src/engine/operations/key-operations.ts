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
import { cacheChangeAccessRequest } from "../auth/cache-request.ts";
import { keyAccessesOfCommand } from "../auth/key-use.ts";
import { namespaceCommandPermissions } from "../auth/namespace-access.ts";
import {
  textOrBytesShape,
  objectWithFields,
  booleanOrNullShape,
  int64Shape,
  integerShape,
  listOf,
  numberShape,
  oneOf,
  booleanOrBitShape,
  optional,
  nonNegativeInt32Shape,
  recordOf,
  shapeError,
  abortSignalShape,
  textShape,
  textOrNumberShape,
  storableValueShape,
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
import { cachePolicies } from "../keys/cache-policies.ts";
import type { CacheSettings, NamespacesApi } from "../keys/namespaces-api.ts";
import type { ZMapApi, ZMapBounds, ZMapRange } from "../keys/zmap-api.ts";
import {
  markSignatureSynchronous,
  createArgumentCheckWrapper,
  defineCallSignature,
  withRestParameter,
  withArgumentItemLimit,
} from "./check-calls.ts";
import type { CallSignature } from "./check-calls.ts";
import { readUnvalidatedField, namespaceAccessRequest, parseCommandRule } from "./operation.ts";
import type { OperationArguments, OperationDefinition } from "./operation.ts";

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

export interface KeyOperation extends OperationDefinition {
  readonly reach: KeyAccessPattern;
}

function defineKeyOperation(
  command: string,
  row: CallSignature,
  reach: KeyAccessPattern = "key",
): KeyOperation {
  const rule = parseCommandRule(command);
  const writes = rule.categories.includes("write");
  const needs: OperationDefinition["needs"] = (args, { namespace }) => {
    const getsOld = command === "set" && readUnvalidatedField(args[2], "get") === true;
    const uses = keyAccessesOfCommand({ name: rule.command, writes, getsOld }, keysIn(args, reach));
    const ranges = reach === "range" ? [rangeIn(args[0])] : [];
    return [{ ...namespaceAccessRequest(namespace, rule), uses, ranges }];
  };
  const owner = rule.categories.includes("zmap") ? "map" : "key";
  return { ...row, rule, reach, owner, writes: () => writes, needs };
}

function keysIn(args: OperationArguments, reach: KeyAccessPattern): readonly string[] {
  if (reach === "keys") return args.map(binaryOf);
  return reach === "key" || reach === "near" ? [binaryOf(args[0])] : [];
}

function rangeIn(options: unknown): NonNullable<AccessRequest["ranges"]>[number] {
  const boundOf = (name: string): string | undefined => {
    const bound = readUnvalidatedField(options, name);
    return bound === undefined ? undefined : binaryOf(bound);
  };
  return { begin: boundOf("begin"), end: boundOf("end") };
}

function binaryOf(key: unknown): string {
  return isBytes(key) ? Buffer.from(key).toString("latin1") : toBinaryString(String(key ?? ""));
}

const ofKey = defineCallSignature({ key: textOrBytesShape });
const ofKeys = withRestParameter(defineCallSignature(), "keys", textOrBytesShape);
const setOptions = objectWithFields<KeySetOptions>({
  ex: optional(numberShape),
  px: optional(numberShape),
  keepTtl: optional(booleanOrNullShape),
  nx: optional(booleanOrNullShape),
  xx: optional(booleanOrNullShape),
  get: optional(booleanOrNullShape),
});
const scanOptions = objectWithFields<KeyScanOptions>({
  match: optional(textShape),
  type: optional(oneOf(keyTypeNames)),
  after: optional(textOrBytesShape),
});

const duration: Shape = {
  expected: "a number, 0 or more",
  accepts: (given) => typeof given === "number" && given >= 0,
};
const waiting = objectWithFields<KeyWaitOptions>({
  waitMs: optional(duration),
  signal: optional(abortSignalShape),
});
const ofWait = defineCallSignature({ key: textOrBytesShape, options: optional(waiting) });
const ofSpan = defineCallSignature({
  key: textOrBytesShape,
  start: integerShape,
  stop: integerShape,
});
const ofMember = defineCallSignature({ key: textOrBytesShape, member: storableValueShape });
const ofMembers = withRestParameter(ofKey, "members", storableValueShape);

const list = {
  push: defineKeyOperation("rpush", withRestParameter(ofKey, "values", storableValueShape)),
  unshift: defineKeyOperation("lpush", withRestParameter(ofKey, "values", storableValueShape)),
  pop: defineKeyOperation("rpop", ofKey),
  shift: defineKeyOperation("lpop", ofKey),
  take: defineKeyOperation("blpop", ofWait),
  wait: defineKeyOperation("blpop", ofWait),
  length: defineKeyOperation("llen", ofKey),
  at: defineKeyOperation(
    "lindex",
    defineCallSignature({ key: textOrBytesShape, index: integerShape }),
  ),
  set: defineKeyOperation(
    "lset",
    defineCallSignature({ key: textOrBytesShape, index: integerShape, value: storableValueShape }),
  ),
  range: defineKeyOperation(
    "lrange",
    defineCallSignature({
      key: textOrBytesShape,
      start: optional(integerShape),
      stop: optional(integerShape),
    }),
  ),
  trim: defineKeyOperation("ltrim", ofSpan),
  remove: defineKeyOperation(
    "lrem",
    defineCallSignature({
      key: textOrBytesShape,
      value: storableValueShape,
      count: optional(integerShape),
    }),
  ),
};

const setPage = objectWithFields<SetPageOptions>({
  after: optional(storableValueShape),
  limit: optional(nonNegativeInt32Shape),
});

const sets = {
  add: defineKeyOperation("sadd", ofMembers),
  delete: defineKeyOperation("srem", ofMembers),
  has: defineKeyOperation("sismember", ofMember),
  size: defineKeyOperation("scard", ofKey),
  members: defineKeyOperation(
    "smembers",
    defineCallSignature({ key: textOrBytesShape, options: optional(setPage) }),
  ),
};

const score: Shape = {
  expected: "a number other than NaN",
  accepts: (given) => typeof given === "number" && !Number.isNaN(given),
};
const entry = objectWithFields<SortedEntry>({ member: storableValueShape, score });
const conditions = objectWithFields<SortedAddOptions>({
  only: optional(oneOf(["absent", "present"])),
  onlyIf: optional(oneOf(["greater", "less"])),
});
const someScore = optional(score);
const scores = { gt: someScore, gte: someScore, lt: someScore, lte: someScore };
const scoreBounds = objectWithFields<ScoreBounds>(scores);
const ofScores = defineCallSignature({ key: textOrBytesShape, bounds: scoreBounds });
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
const order = { reverse: optional(booleanOrNullShape) };
const sortedPage = {
  ...scores,
  ...order,
  offset: optional(nonNegativeInt32Shape),
  limit: optional(nonNegativeInt32Shape),
};
const sortedRange = objectWithFields<SortedRangeOptions>(sortedPage);
const ofEntries = defineCallSignature({
  key: textOrBytesShape,
  entries: listOf(entry),
  options: optional(conditions),
});

const sorted = {
  add: defineKeyOperation(
    "zadd",
    defineCallSignature({ key: textOrBytesShape, entry, options: optional(conditions) }),
  ),
  addMany: defineKeyOperation("zadd", withArgumentItemLimit(ofEntries, 1)),
  increment: defineKeyOperation(
    "zincrby",
    defineCallSignature({ key: textOrBytesShape, member: storableValueShape, by: someScore }),
  ),
  score: defineKeyOperation("zscore", ofMember),
  rank: defineKeyOperation(
    "zrank",
    defineCallSignature({
      key: textOrBytesShape,
      member: storableValueShape,
      options: optional(objectWithFields(order)),
    }),
  ),
  size: defineKeyOperation("zcard", ofKey),
  count: defineKeyOperation("zcount", ofScores),
  range: defineKeyOperation(
    "zrange",
    defineCallSignature({ key: textOrBytesShape, options: optional(sortedRange) }),
  ),
  delete: defineKeyOperation("zrem", ofMembers),
  deleteByScore: defineKeyOperation(
    "zremrangebyscore",
    defineCallSignature({ key: textOrBytesShape, bounds: definedBounds }),
  ),
  deleteByRank: defineKeyOperation("zremrangebyrank", ofSpan),
  popMin: defineKeyOperation("zpopmin", ofKey),
  popMax: defineKeyOperation("zpopmax", ofKey),
  take: defineKeyOperation("bzpopmin", ofWait),
  wait: defineKeyOperation("bzpopmin", ofWait),
};

export const keyOperations = {
  get: defineKeyOperation("get", ofKey),
  set: defineKeyOperation(
    "set",
    defineCallSignature({
      key: textOrBytesShape,
      value: storableValueShape,
      options: optional(setOptions),
    }),
  ),
  delete: defineKeyOperation("del", ofKeys, "keys"),
  exists: defineKeyOperation("exists", ofKeys, "keys"),
  expire: defineKeyOperation(
    "pexpire",
    defineCallSignature({ key: textOrBytesShape, ms: numberShape }),
  ),
  ttl: defineKeyOperation("pttl", ofKey),
  persist: defineKeyOperation("persist", ofKey),
  increment: defineKeyOperation(
    "incrby",
    defineCallSignature({ key: textOrBytesShape, by: optional(int64Shape) }),
  ),
  type: defineKeyOperation("type", ofKey),
  hash: {
    get: defineKeyOperation(
      "hget",
      defineCallSignature({ key: textOrBytesShape, field: textOrBytesShape }),
    ),
    set: defineKeyOperation(
      "hset",
      withArgumentItemLimit(
        defineCallSignature({ key: textOrBytesShape, fields: recordOf(storableValueShape) }),
      ),
    ),
    delete: defineKeyOperation("hdel", withRestParameter(ofKey, "fields", textOrBytesShape)),
    getAll: defineKeyOperation("hgetall", ofKey),
    increment: defineKeyOperation(
      "hincrby",
      defineCallSignature({
        key: textOrBytesShape,
        field: textOrBytesShape,
        by: optional(int64Shape),
      }),
    ),
  },
  list,
  sets,
  sorted,
  scan: defineKeyOperation(
    "scan",
    markSignatureSynchronous(defineCallSignature({ options: optional(scanOptions) })),
    "any",
  ),
};

const bounds = { begin: optional(textOrBytesShape), end: optional(textOrBytesShape) };
const range = objectWithFields<ZMapRange>({
  ...bounds,
  limit: optional(numberShape),
  reverse: optional(booleanOrBitShape),
});
const watchOptions = objectWithFields<{ readonly signal?: AbortSignal }>({
  signal: optional(abortSignalShape),
});

function numbers(type: string, shape: Shape) {
  return {
    get: defineKeyOperation(`zget.${type} read zmap fast`, ofKey),
    set: defineKeyOperation(
      `zset.${type} write zmap fast`,
      defineCallSignature({ key: textOrBytesShape, value: shape }),
    ),
    increment: defineKeyOperation(
      `zinc.${type} write zmap fast`,
      defineCallSignature({ key: textOrBytesShape, delta: shape }),
    ),
  };
}

export const orderedMapTxOperations = {
  get: defineKeyOperation("zget read zmap fast", ofKey),
  set: defineKeyOperation(
    "zset write zmap fast",
    defineCallSignature({ key: textOrBytesShape, value: storableValueShape }),
  ),
  delete: defineKeyOperation("zdel write zmap fast", ofKey),
  deleteRange: defineKeyOperation(
    "zdelrange write zmap slow",
    defineCallSignature({ bounds: objectWithFields<ZMapBounds>(bounds) }),
    "range",
  ),
  range: defineKeyOperation("zgetrange read zmap slow", defineCallSignature({ range }), "range"),
  key: defineKeyOperation(
    "zgetkey read zmap fast",
    defineCallSignature({ key: textOrBytesShape, selector: oneOf(keySelectors) }),
    "near",
  ),
  // `param` must be bytes: it is used bit by bit, so a number's decimal text would be wrong.
  mutate: defineKeyOperation(
    "zmutate write zmap fast",
    defineCallSignature({
      key: textOrBytesShape,
      kind: oneOf(mutationKinds),
      param: textOrBytesShape,
    }),
  ),
  i64: numbers("i64", int64Shape),
  f64: numbers("f64", numberShape),
  d128: numbers("d128", textOrNumberShape),
};

export const orderedMapOperations = {
  ...orderedMapTxOperations,
  watch: defineKeyOperation(
    "zwatch read zmap blocking slow",
    defineCallSignature({ key: textOrBytesShape, options: optional(watchOptions) }),
  ),
};

function defineNamespaceOperation(
  word: string,
  kind: "read" | "write",
  row: CallSignature,
): OperationDefinition {
  const rule = parseCommandRule(`namespace|${word} ${kind} namespace slow`);
  const needs: OperationDefinition["needs"] = (args, { namespace, namesBelow = () => [] }) => {
    const paths = args.filter((each) => typeof each === "string");
    return [
      {
        ...namespaceAccessRequest(namespace, rule),
        ...namespaceCommandPermissions(word, paths, namesBelow),
      },
    ];
  };
  return { ...row, rule, writes: () => kind === "write", needs };
}

const ofPath = defineCallSignature({ path: textShape });

const byteCount: Shape = {
  expected: "a whole number of bytes, or 0 for no limit",
  accepts: (given) => typeof given === "number" && Number.isSafeInteger(given) && given >= 0,
};
const cacheSettings = objectWithFields<Partial<CacheSettings>>({
  maxBytes: optional(byteCount),
  policy: optional(oneOf(cachePolicies)),
});

function defineCacheChange(row: CallSignature): OperationDefinition {
  const { command, categories } = cacheChangeAccessRequest("");
  const needs: OperationDefinition["needs"] = ([path]) => [
    cacheChangeAccessRequest(typeof path === "string" ? path : ""),
  ];
  return { ...row, rule: { command, categories }, writes: () => true, needs };
}

export const namespaceOperations = {
  create: defineNamespaceOperation("create", "write", ofPath),
  exists: defineNamespaceOperation("exists", "read", ofPath),
  list: defineNamespaceOperation(
    "list",
    "read",
    defineCallSignature({ path: optional(textShape) }),
  ),
  move: defineNamespaceOperation(
    "move",
    "write",
    defineCallSignature({ from: textShape, to: textShape }),
  ),
  remove: defineNamespaceOperation("remove", "write", ofPath),
  purge: defineNamespaceOperation("purge", "write", ofPath),
  setCache: defineCacheChange(defineCallSignature({ path: textShape, settings: cacheSettings })),
  getCache: defineNamespaceOperation("exists", "read", ofPath),
};

export const withKeysArgumentChecks = createArgumentCheckWrapper<KeysApi>("keys", keyOperations);
export const withZMapArgumentChecks = createArgumentCheckWrapper<ZMapApi>(
  "zmap()",
  orderedMapOperations,
);
export const withNamespacesArgumentChecks = createArgumentCheckWrapper<NamespacesApi>(
  "namespaces",
  namespaceOperations,
);
