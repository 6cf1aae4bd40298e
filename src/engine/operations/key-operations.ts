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
  push: on("rpush", withRestParameter(ofKey, "values", storableValueShape)),
  unshift: on("lpush", withRestParameter(ofKey, "values", storableValueShape)),
  pop: on("rpop", ofKey),
  shift: on("lpop", ofKey),
  take: on("blpop", ofWait),
  wait: on("blpop", ofWait),
  length: on("llen", ofKey),
  at: on("lindex", defineCallSignature({ key: textOrBytesShape, index: integerShape })),
  set: on(
    "lset",
    defineCallSignature({ key: textOrBytesShape, index: integerShape, value: storableValueShape }),
  ),
  range: on(
    "lrange",
    defineCallSignature({
      key: textOrBytesShape,
      start: optional(integerShape),
      stop: optional(integerShape),
    }),
  ),
  trim: on("ltrim", ofSpan),
  remove: on(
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
  add: on("sadd", ofMembers),
  delete: on("srem", ofMembers),
  has: on("sismember", ofMember),
  size: on("scard", ofKey),
  members: on(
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
  add: on(
    "zadd",
    defineCallSignature({ key: textOrBytesShape, entry, options: optional(conditions) }),
  ),
  addMany: on("zadd", withItemLimit(ofEntries, 1)),
  increment: on(
    "zincrby",
    defineCallSignature({ key: textOrBytesShape, member: storableValueShape, by: someScore }),
  ),
  score: on("zscore", ofMember),
  rank: on(
    "zrank",
    defineCallSignature({
      key: textOrBytesShape,
      member: storableValueShape,
      options: optional(objectWithFields(order)),
    }),
  ),
  size: on("zcard", ofKey),
  count: on("zcount", ofScores),
  range: on(
    "zrange",
    defineCallSignature({ key: textOrBytesShape, options: optional(sortedRange) }),
  ),
  delete: on("zrem", ofMembers),
  deleteByScore: on(
    "zremrangebyscore",
    defineCallSignature({ key: textOrBytesShape, bounds: definedBounds }),
  ),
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
    defineCallSignature({
      key: textOrBytesShape,
      value: storableValueShape,
      options: optional(setOptions),
    }),
  ),
  delete: on("del", ofKeys, "keys"),
  exists: on("exists", ofKeys, "keys"),
  expire: on("pexpire", defineCallSignature({ key: textOrBytesShape, ms: numberShape })),
  ttl: on("pttl", ofKey),
  persist: on("persist", ofKey),
  increment: on("incrby", defineCallSignature({ key: textOrBytesShape, by: optional(int64Shape) })),
  type: on("type", ofKey),
  hash: {
    get: on("hget", defineCallSignature({ key: textOrBytesShape, field: textOrBytesShape })),
    set: on(
      "hset",
      withItemLimit(
        defineCallSignature({ key: textOrBytesShape, fields: recordOf(storableValueShape) }),
      ),
    ),
    delete: on("hdel", withRestParameter(ofKey, "fields", textOrBytesShape)),
    getAll: on("hgetall", ofKey),
    increment: on(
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
  scan: on(
    "scan",
    withSynchronousResult(defineCallSignature({ options: optional(scanOptions) })),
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
    get: on(`zget.${type} read zmap fast`, ofKey),
    set: on(
      `zset.${type} write zmap fast`,
      defineCallSignature({ key: textOrBytesShape, value: shape }),
    ),
    increment: on(
      `zinc.${type} write zmap fast`,
      defineCallSignature({ key: textOrBytesShape, delta: shape }),
    ),
  };
}

export const orderedMapScopeOperations = {
  get: on("zget read zmap fast", ofKey),
  set: on(
    "zset write zmap fast",
    defineCallSignature({ key: textOrBytesShape, value: storableValueShape }),
  ),
  delete: on("zdel write zmap fast", ofKey),
  deleteRange: on(
    "zdelrange write zmap slow",
    defineCallSignature({ bounds: objectWithFields<ZMapBounds>(bounds) }),
    "range",
  ),
  range: on("zgetrange read zmap slow", defineCallSignature({ range }), "range"),
  key: on(
    "zgetkey read zmap fast",
    defineCallSignature({ key: textOrBytesShape, selector: oneOf(keySelectors) }),
    "near",
  ),
  // `param` must be bytes: it is used bit by bit, so a number's decimal text would be wrong.
  mutate: on(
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
  ...orderedMapScopeOperations,
  watch: on(
    "zwatch read zmap blocking slow",
    defineCallSignature({ key: textOrBytesShape, options: optional(watchOptions) }),
  ),
};

function onTree(word: string, kind: "read" | "write", row: CallSignature): Operation {
  const rule = parseCommandRule(`namespace|${word} ${kind} namespace slow`);
  const needs: Operation["needs"] = (args, { namespace, namesBelow = () => [] }) => {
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

export const namespaceOperations = {
  create: onTree("create", "write", ofPath),
  exists: onTree("exists", "read", ofPath),
  list: onTree("list", "read", defineCallSignature({ path: optional(textShape) })),
  move: onTree("move", "write", defineCallSignature({ from: textShape, to: textShape })),
  remove: onTree("remove", "write", ofPath),
  purge: onTree("purge", "write", ofPath),
};

export const withKeysArgumentChecks = withArgumentChecks<KeysApi>("keys", keyOperations);
export const withZMapArgumentChecks = withArgumentChecks<ZMapApi>("zmap()", orderedMapOperations);
export const withNamespacesArgumentChecks = withArgumentChecks<NamespacesApi>(
  "namespaces",
  namespaceOperations,
);
