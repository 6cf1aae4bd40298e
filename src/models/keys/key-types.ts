/**
 * The table of key types: what deleting, copying, moving, listing and checking a key must know
 * about its type. Code that treats all types alike reads it here, and names no type itself.
 */
import { CronosError } from "../../base/errors.ts";
import type { Key } from "../../base/key.ts";
import {
  bodyAt,
  collectionCount,
  collectionId,
  hashCount,
  headerType,
  keyTypes,
} from "./header.ts";
import type { KeyTypeName } from "./header.ts";
import type { Keyspace } from "./rows.ts";

export interface KeyTypeRow {
  /** As TYPE returns it; also its class of keyspace notifications. */
  readonly name: KeyTypeName;
  /** Its rows beside the header are found by the key's name, or by an id in the header. */
  readonly rowsBy: "name" | "id" | undefined;
  /** Bytes of a string; otherwise the number of elements. */
  readonly size: (header: Uint8Array) => number;
  /** If it also has other rows: the prefixes of the rows that each element has. */
  readonly elementRows?: readonly Key[];
  /** Its keyspace notifications. */
  readonly events: string;
  /** What OBJECT ENCODING returns for a small and for a large collection. */
  readonly encodings?: readonly [string, string];
  /** The key stays when its last element is removed. */
  readonly mayBeEmpty?: true;
}

const collection = { rowsBy: "id", size: collectionCount } as const;

const table: { readonly [Name in KeyTypeName]: KeyTypeRow & { readonly name: Name } } = {
  string: {
    name: "string",
    rowsBy: undefined,
    size: (header) => header.length - bodyAt(header),
    events: "set setrange setbit append incrby incrbyfloat pfadd",
    mayBeEmpty: true,
  },
  hash: { name: "hash", rowsBy: "name", size: hashCount, events: "hset hdel hincrby hincrbyfloat" },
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
      zinterstore zunionstore zdiffstore zrangestore`,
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

export const keyTypeNames = Object.values(table).map(({ name }) => name);

const byNumber: KeyTypeRow[] = [];
const byEvent = new Map<string, KeyTypeName>();
for (const row of Object.values(table)) {
  byNumber[keyTypes[row.name]] = row;
  for (const event of row.events.split(/\s+/)) byEvent.set(event, row.name);
}

export function keyTypeRow(type: number): KeyTypeRow {
  const row = byNumber[type];
  if (row !== undefined) return row;
  throw new CronosError("CORRUPTION", `Cannot read a key of type ${type}: the type is unknown`);
}

export function typeRowOf(header: Uint8Array): KeyTypeRow {
  return keyTypeRow(headerType(header));
}

/** The type that a keyspace notification is about; undefined: any. */
export function typeOfEvent(event: string): KeyTypeName | undefined {
  return byEvent.get(event);
}

/** The prefix of all rows of a key beside its header; undefined if it has none. */
export function elementsPrefix(space: Keyspace, key: Key, header: Uint8Array): Key | undefined {
  const { rowsBy } = typeRowOf(header);
  if (rowsBy === undefined) return undefined;
  return rowsBy === "name" ? space.hashFields(key) : space.elements + collectionId(header);
}
