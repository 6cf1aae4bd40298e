/**
 * Describes each key type for the code that deletes, copies, moves, lists and checks keys, so that
 * this code needs no cases for individual types.
 */
import { CronosError } from "../../base/errors.ts";
import type { Key } from "../../base/key.ts";
import {
  headerBodyOffset,
  elementCountFromHeader,
  collectionIdFromHeader,
  hashFieldCountFromHeader,
  isHashWithId,
  keyTypeFromHeader,
  keyTypeCodes,
} from "./header.ts";
import type { KeyTypeName } from "./header.ts";
import type { Keyspace } from "./rows.ts";

export interface KeyTypeInfo {
  /** The name that TYPE returns, which is also the type's class of keyspace notifications. */
  readonly name: KeyTypeName;
  /**
   * Whether element rows are stored under the key's name or under an id. Undefined if there are
   * none.
   */
  readonly rowsBy: "name" | "id" | undefined;
  /** Returns the length of a string in bytes, or the number of elements for other types. */
  readonly size: (header: Uint8Array) => number;
  /** The prefixes of the rows that exist once per element, for types that also have other rows. */
  readonly elementRows?: readonly Key[];
  /** The type's keyspace notification events, separated by white space. */
  readonly events: string;
  /** What OBJECT ENCODING returns for a small and for a large collection. */
  readonly encodings?: readonly [string, string];
  /** The key stays when its last element is removed. */
  readonly mayBeEmpty?: true;
}

const collection = { rowsBy: "id", size: elementCountFromHeader } as const;

const table: { readonly [Name in KeyTypeName]: KeyTypeInfo & { readonly name: Name } } = {
  string: {
    name: "string",
    rowsBy: undefined,
    size: (header) => header.length - headerBodyOffset(header),
    events: "set setrange setbit append incrby incrbyfloat pfadd",
    mayBeEmpty: true,
  },
  hash: {
    name: "hash",
    rowsBy: "name",
    size: hashFieldCountFromHeader,
    events: "hset hdel hincrby hincrbyfloat",
  },
  list: {
    name: "list",
    ...collection,
    events: "lpush rpush lpop rpop linsert lset lrem ltrim sortstore",
    encodings: ["quicklist", "quicklist"],
  },
  set: {
    name: "set",
    ...collection,
    events: "sadd srem spop sinterstore sunionstore sdiffstore",
    encodings: ["hashtable", "hashtable"],
  },
  zset: {
    name: "zset",
    ...collection,
    elementRows: ["m", "s"],
    events: `zadd zincr zrem zremrangebyscore zremrangebyrank zremrangebylex zpopmin zpopmax
      zinterstore zunionstore zdiffstore zrangestore geosearchstore georadiusstore`,
    encodings: ["listpack", "skiplist"],
  },
  stream: {
    name: "stream",
    ...collection,
    elementRows: ["e"],
    events: `xadd xdel xtrim xsetid xgroup-create xgroup-setid xgroup-destroy
      xgroup-createconsumer xgroup-delconsumer`,
    encodings: ["stream", "stream"],
    mayBeEmpty: true,
  },
};

const hashWithId: KeyTypeInfo = { ...table.hash, rowsBy: "id" };

export const keyTypeNames = Object.values(table).map(({ name }) => name);

const byNumber: KeyTypeInfo[] = [];
const byEvent = new Map<string, KeyTypeName>();
for (const row of Object.values(table)) {
  byNumber[keyTypeCodes[row.name]] = row;
  for (const event of row.events.split(/\s+/)) byEvent.set(event, row.name);
}

export function keyTypeInfo(type: number): KeyTypeInfo {
  const row = byNumber[type];
  if (row !== undefined) return row;
  throw new CronosError("CORRUPTION", `Cannot read a key of type ${type}: the type is unknown`);
}

export function keyTypeInfoOfHeader(header: Uint8Array): KeyTypeInfo {
  const info = keyTypeInfo(keyTypeFromHeader(header));
  return info === table.hash && isHashWithId(header) ? hashWithId : info;
}

/**
 * Returns the key type of a keyspace notification, or undefined for a generic event such as "del".
 */
export function keyTypeOfNotification(event: string): KeyTypeName | undefined {
  return byEvent.get(event);
}

/** Returns the prefix of all of a key's rows other than its header, or undefined for a string. */
export function elementsPrefix(space: Keyspace, key: Key, header: Uint8Array): Key | undefined {
  const { rowsBy } = keyTypeInfoOfHeader(header);
  if (rowsBy === undefined) return undefined;
  return rowsBy === "name"
    ? space.hashFields(key)
    : space.elements + collectionIdFromHeader(header);
}
