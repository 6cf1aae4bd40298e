/**
 * The rows of the catalog of time series. Every key starts with "Sc" and the number of its kind;
 * numbers never change. Kinds 4 and 5 are in shard-groups.ts, and those from 16 up are definitions
 * (catalog-objects.ts).
 *
 *   kind            key after "Sc" + kind               value
 *   0  counters     —                                   JSON: the next ids
 *   1  database     name                                JSON: id, default policy, policies
 *   2  measurement  database id u32, name               JSON: id, unit, description, pending
 *   3  field        measurement id u32, field id u16    JSON: name, type, isGrouped, isSet, unit,
 *                                                       description, isDropped
 *
 * Integers big-endian; names are UTF-8. A name longer than NAME_KEY_BYTES_MAX is cut there in the
 * key and a SHA-256 of the whole follows: the whole is in the value as well.
 */
import type { Key } from "../../../base/key.ts";
import {
  keyAfterPrefix,
  keyFromBytes,
  keyToBytes,
  readKeyU32,
  encodeKeyU16,
  encodeKeyU32,
  encodeKeyU8,
} from "../../../base/key.ts";
import { sha256 } from "../../../base/sha256.ts";
import type { PendingMeasurementChange } from "./measurement.ts";

/** The key prefix of every catalog row. */
export const catalogPrefix: Key = "Sc";

const NAME_KEY_BYTES_MAX = 1024;

export const catalogIdCountersKey: Key = catalogPrefix + encodeKeyU8(0);
export const databasePrefix: Key = catalogPrefix + encodeKeyU8(1);
export const measurementPrefix: Key = catalogPrefix + encodeKeyU8(2);
export const fieldPrefix: Key = catalogPrefix + encodeKeyU8(3);
/** The rows of alerts and recorded series. See engine/series/rules/rule-rows.ts. */
export const ruleSeriesPrefix: Key = catalogPrefix + encodeKeyU8(6);

export interface CatalogIdCounters {
  readonly database: number;
  readonly policy: number;
  readonly measurement: number;
  /**
   * Whether shard groups are recorded. The first write by a CronosDB version that supports them
   * sets this.
   */
  readonly hasGroups?: boolean;
}

export interface RetentionPolicyRow {
  readonly id: number;
  readonly name: string;
  /** The duration in nanoseconds, as decimal text. */
  readonly duration: string;
  readonly shardDuration: string;
  readonly replication: number;
  readonly windowHours: number;
  /** The grace period during which a shortened policy still applies its previous duration. */
  readonly grace?: { readonly duration: string; readonly until: string };
  /**
   * The end of the newest removed window, in nanoseconds. Rows written by older CronosDB versions
   * lack it.
   */
  readonly cutBefore?: string;
}

export interface DatabaseRow {
  readonly id: number;
  readonly name: string;
  readonly defaultPolicy: string;
  readonly policies: readonly RetentionPolicyRow[];
}

export interface MeasurementRow {
  readonly id: number;
  readonly name: string;
  readonly pending?: PendingMeasurementChange | undefined;
  readonly unit?: string;
  readonly description?: string;
}

export interface FieldRow {
  readonly name: string;
  readonly type: number;
  readonly isGrouped?: boolean;
  readonly isSet?: boolean;
  readonly isDropped?: boolean;
  readonly unit?: string;
  readonly description?: string;
}

export function databaseKey(name: string): Key {
  return databasePrefix + encodeNameKeyPart(name);
}

export function measurementKey(databaseId: number, name: string): Key {
  return measurementPrefix + encodeKeyU32(databaseId) + encodeNameKeyPart(name);
}

/** Reverses measurementKey(). Returns undefined if the name was cut. */
export function parseMeasurementKey(key: Key): { databaseId: number; name: string } | undefined {
  const name = key.slice(measurementPrefix.length + 4);
  if (name.length > NAME_KEY_BYTES_MAX) return undefined;
  const databaseId = readKeyU32(key, measurementPrefix.length);
  return { databaseId, name: keyToBytes(name).toString("utf8") };
}

export function fieldKey(measurementId: number, fieldId: number): Key {
  return measurementFieldsPrefix(measurementId) + encodeKeyU16(fieldId);
}

/** Returns the key prefix of a measurement's field rows. */
export function measurementFieldsPrefix(measurementId: number): Key {
  return fieldPrefix + encodeKeyU32(measurementId);
}

/** Returns the exclusive upper bound of the keys that start with `prefix`. */
export function prefixUpperBound(prefix: Key): Key {
  return keyAfterPrefix(prefix) as Key;
}

export function encodeJsonBytes(content: object): Buffer {
  return Buffer.from(JSON.stringify(content));
}

/** Parses a value that encodeJsonBytes() encoded. */
export function decodeJsonBytes<T>(value: Uint8Array): T {
  const text = Buffer.from(value.buffer, value.byteOffset, value.byteLength).toString("utf8");
  return JSON.parse(text) as T;
}

/** Encodes a name as the last part of a key. A long name is truncated and its hash appended. */
export function encodeNameKeyPart(name: string): Key {
  const bytes = keyFromBytes(Buffer.from(name, "utf8"));
  if (bytes.length <= NAME_KEY_BYTES_MAX) return bytes;
  return bytes.slice(0, NAME_KEY_BYTES_MAX) + sha256(bytes);
}
