/**
 * The operation table for keys, ordered maps and namespaces. ACL rules use their RESP command
 * names.
 */
import { isBytes } from "../../base/any-realm.ts";
import { keyTypeNames } from "../../models/keys/key-types.ts";
import { keySelectors } from "../../models/zmap/scan.ts";
import { mutationKinds } from "../../models/zmap/mutations.ts";
import type { AccessRequest } from "../auth/access-request.ts";
import { binary } from "../auth/binary.ts";
import { keyUses } from "../auth/key-use.ts";
import { namespaceNeeds } from "../auth/namespace-access.ts";
import {
  bytes,
  fields,
  flag,
  int64,
  integer,
  listOf,
  number,
  oneOf,
  onOff,
  optional,
  ordinal,
  recordOf,
  refusalOf,
  signal,
  text,
  textOrNumber,
  value,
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
import { atOnce, checkedBy, takes, takesMany, withItems } from "./check-calls.ts";
import type { Row } from "./check-calls.ts";
import { fieldOf, requestIn, ruleOf } from "./operation.ts";
import type { Arguments, Operation } from "./operation.ts";

/**
 * The keys that an operation uses, which determine its permissions, its shard and its locks.
 *
 *   key     the first argument
 *   keys    all arguments
 *   near    the neighbours of the first argument
 *   range   the keys between the bounds in the first argument
 *   any     keys that are not known in advance
 */
export type Reach = "key" | "keys" | "near" | "range" | "any";

export interface KeyOperation extends Operation {
  readonly reach: Reach;
}

function on(command: string, row: Row, reach: Reach = "key"): KeyOperation {
  const rule = ruleOf(command);
  const writes = rule.categories.includes("write");
  const needs: Operation["needs"] = (args, { namespace }) => {
    const getsOld = command === "set" && fieldOf(args[2], "get") === true;
    const uses = keyUses({ name: rule.command, writes, getsOld }, keysIn(args, reach));
    const ranges = reach === "range" ? [rangeIn(args[0])] : [];
    return [{ ...requestIn(namespace, rule), uses, ranges }];
  };
  return { ...row, rule, reach, writes: () => writes, needs };
}

function keysIn(args: Arguments, reach: Reach): readonly string[] {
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
  return isBytes(key) ? Buffer.from(key).toString("latin1") : binary(String(key ?? ""));
}

const ofKey = takes({ key: bytes });
const ofKeys = takesMany(takes(), "keys", bytes);
const setOptions = fields<KeySetOptions>({
  ex: optional(number),
  px: optional(number),
  keepTtl: optional(flag),
  nx: optional(flag),
  xx: optional(flag),
  get: optional(flag),
});
const scanOptions = fields<KeyScanOptions>({
  match: optional(text),
  type: optional(oneOf(keyTypeNames)),
  after: optional(bytes),
});

const duration: Shape = {
  expected: "a number, 0 or more",
  accepts: (given) => typeof given === "number" && given >= 0,
};
const waiting = fields<KeyWaitOptions>({ waitMs: optional(duration), signal: optional(signal) });
const ofWait = takes({ key: bytes, options: optional(waiting) });
const ofSpan = takes({ key: bytes, start: integer, stop: integer });
const ofMember = takes({ key: bytes, member: value });
const ofMembers = takesMany(ofKey, "members", value);

const list = {
  push: on("rpush", takesMany(ofKey, "values", value)),
  unshift: on("lpush", takesMany(ofKey, "values", value)),
  pop: on("rpop", ofKey),
  shift: on("lpop", ofKey),
  take: on("blpop", ofWait),
  wait: on("blpop", ofWait),
  length: on("llen", ofKey),
  at: on("lindex", takes({ key: bytes, index: integer })),
  set: on("lset", takes({ key: bytes, index: integer, value })),
  range: on("lrange", takes({ key: bytes, start: optional(integer), stop: optional(integer) })),
  trim: on("ltrim", ofSpan),
  remove: on("lrem", takes({ key: bytes, value, count: optional(integer) })),
};

const setPage = fields<SetPageOptions>({ after: optional(value), limit: optional(ordinal) });

const sets = {
  add: on("sadd", ofMembers),
  delete: on("srem", ofMembers),
  has: on("sismember", ofMember),
  size: on("scard", ofKey),
  members: on("smembers", takes({ key: bytes, options: optional(setPage) })),
};

const score: Shape = {
  expected: "a number other than NaN",
  accepts: (given) => typeof given === "number" && !Number.isNaN(given),
};
const entry = fields<SortedEntry>({ member: value, score });
const conditions = fields<SortedAddOptions>({
  only: optional(oneOf(["absent", "present"])),
  onlyIf: optional(oneOf(["greater", "less"])),
});
const someScore = optional(score);
const scores = { gt: someScore, gte: someScore, lt: someScore, lte: someScore };
const scoreBounds = fields<ScoreBounds>(scores);
const ofScores = takes({ key: bytes, bounds: scoreBounds });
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
    return refusalOf(score, undefined, `${field}.${name}`);
  },
};
const order = { reverse: optional(flag) };
const sortedPage = { ...scores, ...order, offset: optional(ordinal), limit: optional(ordinal) };
const sortedRange = fields<SortedRangeOptions>(sortedPage);
const ofEntries = takes({ key: bytes, entries: listOf(entry), options: optional(conditions) });

const sorted = {
  add: on("zadd", takes({ key: bytes, entry, options: optional(conditions) })),
  addMany: on("zadd", withItems(ofEntries, 1)),
  increment: on("zincrby", takes({ key: bytes, member: value, by: someScore })),
  score: on("zscore", ofMember),
  rank: on("zrank", takes({ key: bytes, member: value, options: optional(fields(order)) })),
  size: on("zcard", ofKey),
  count: on("zcount", ofScores),
  range: on("zrange", takes({ key: bytes, options: optional(sortedRange) })),
  delete: on("zrem", ofMembers),
  deleteByScore: on("zremrangebyscore", takes({ key: bytes, bounds: definedBounds })),
  deleteByRank: on("zremrangebyrank", ofSpan),
  popMin: on("zpopmin", ofKey),
  popMax: on("zpopmax", ofKey),
  take: on("bzpopmin", ofWait),
  wait: on("bzpopmin", ofWait),
};

export const keyOperations = {
  get: on("get", ofKey),
  set: on("set", takes({ key: bytes, value, options: optional(setOptions) })),
  delete: on("del", ofKeys, "keys"),
  exists: on("exists", ofKeys, "keys"),
  expire: on("pexpire", takes({ key: bytes, ms: number })),
  ttl: on("pttl", ofKey),
  persist: on("persist", ofKey),
  increment: on("incrby", takes({ key: bytes, by: optional(int64) })),
  type: on("type", ofKey),
  hash: {
    get: on("hget", takes({ key: bytes, field: bytes })),
    set: on("hset", withItems(takes({ key: bytes, fields: recordOf(value) }))),
    delete: on("hdel", takesMany(ofKey, "fields", bytes)),
    getAll: on("hgetall", ofKey),
    increment: on("hincrby", takes({ key: bytes, field: bytes, by: optional(int64) })),
  },
  list,
  sets,
  sorted,
  scan: on("scan", atOnce(takes({ options: optional(scanOptions) })), "any"),
};

const bounds = { begin: optional(bytes), end: optional(bytes) };
const range = fields<ZMapRange>({ ...bounds, limit: optional(number), reverse: optional(onOff) });
const watchOptions = fields<{ readonly signal?: AbortSignal }>({ signal: optional(signal) });

function numbers(type: string, shape: Shape) {
  return {
    get: on(`zget.${type} read zmap fast`, ofKey),
    set: on(`zset.${type} write zmap fast`, takes({ key: bytes, value: shape })),
    increment: on(`zinc.${type} write zmap fast`, takes({ key: bytes, delta: shape })),
  };
}

export const mapScopeOperations = {
  get: on("zget read zmap fast", ofKey),
  set: on("zset write zmap fast", takes({ key: bytes, value })),
  delete: on("zdel write zmap fast", ofKey),
  deleteRange: on(
    "zdelrange write zmap slow",
    takes({ bounds: fields<ZMapBounds>(bounds) }),
    "range",
  ),
  range: on("zgetrange read zmap slow", takes({ range }), "range"),
  key: on("zgetkey read zmap fast", takes({ key: bytes, selector: oneOf(keySelectors) }), "near"),
  // `param` must be bytes: it is used bit by bit, so a number's decimal text would be wrong.
  mutate: on(
    "zmutate write zmap fast",
    takes({ key: bytes, kind: oneOf(mutationKinds), param: bytes }),
  ),
  i64: numbers("i64", int64),
  f64: numbers("f64", number),
  d128: numbers("d128", textOrNumber),
};

export const mapOperations = {
  ...mapScopeOperations,
  watch: on(
    "zwatch read zmap blocking slow",
    takes({ key: bytes, options: optional(watchOptions) }),
  ),
};

function onTree(word: string, kind: "read" | "write", row: Row): Operation {
  const rule = ruleOf(`namespace|${word} ${kind} namespace slow`);
  const needs: Operation["needs"] = (args, { namespace, namesBelow = () => [] }) => {
    const paths = args.filter((each) => typeof each === "string");
    return [{ ...requestIn(namespace, rule), ...namespaceNeeds(word, paths, namesBelow) }];
  };
  return { ...row, rule, writes: () => kind === "write", needs };
}

const ofPath = takes({ path: text });

export const namespaceOperations = {
  create: onTree("create", "write", ofPath),
  exists: onTree("exists", "read", ofPath),
  list: onTree("list", "read", takes({ path: optional(text) })),
  move: onTree("move", "write", takes({ from: text, to: text })),
  remove: onTree("remove", "write", ofPath),
  purge: onTree("purge", "write", ofPath),
};

export const checkedKeys = checkedBy<KeysApi>("keys", keyOperations);
export const checkedZMap = checkedBy<ZMapApi>("zmap()", mapOperations);
export const checkedNamespaces = checkedBy<NamespacesApi>("namespaces", namespaceOperations);
