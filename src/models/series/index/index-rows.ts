/**
 * The keys of the rows of the series index. Every key starts with "Si" and the number of its kind.
 * These numbers never change.
 *
 *   kind              key after "Si" + kind                           value
 *   0  counters       —                                               u32 next series, next segment
 *   1  hash bucket    lowest hash u32                                 hash-index.ts
 *   2  tags           measurement u32, first series u32               tag-block.ts
 *   3  segment        measurement u32, tag key, segment u32           tag-segment.ts
 *   4  segment block  measurement u32, tag key, segment u32, block u32  tag-value-block.ts
 *   5  count          measurement u32                                 u32 series, u32 tombstones
 *   6  new hashes     sequence u32                                    hash-index.ts
 *   7  hash layout    —                                               hash-index.ts
 *   8  tombstones     measurement u32, first series u32               series-tombstones.ts
 *   9  renamed tags   measurement u32                                 tag-rename-map.ts
 *
 * Integers are big-endian in keys and little-endian in values. A tag key is escaped and terminated
 * by encodeKeyBytes(). If it is longer than PART_BYTES_MAX, it is truncated and followed by 00 02
 * and its SHA-256.
 */
import { assert } from "../../../base/assert.ts";
import type { Key } from "../../../base/key.ts";
import {
  joinKey,
  keyAfterPrefix,
  encodeKeyBytes,
  encodeKeyU32,
  encodeKeyU8,
  readKeyBytes,
  readKeyU32,
} from "../../../base/key.ts";
import { sha256 } from "../../../base/sha256.ts";

/** The key prefix of every index row. */
export const indexPrefix: Key = "Si";

/** The maximum length of an escaped tag key that is stored in a row key without truncation. */
const PART_BYTES_MAX = 800;

export const indexCountersKey: Key = indexPrefix + encodeKeyU8(0);
const bucketPrefix = indexPrefix + encodeKeyU8(1);
export const tagsPrefix: Key = indexPrefix + encodeKeyU8(2);
export const segmentPrefix: Key = indexPrefix + encodeKeyU8(3);
export const segmentBlockPrefix: Key = indexPrefix + encodeKeyU8(4);
export const seriesCountPrefix: Key = indexPrefix + encodeKeyU8(5);
export const unmergedHashesPrefix: Key = indexPrefix + encodeKeyU8(6);
export const hashIndexLayoutKey: Key = indexPrefix + encodeKeyU8(7);
const tombstonePrefix = indexPrefix + encodeKeyU8(8);
export const renamedTagsPrefix: Key = indexPrefix + encodeKeyU8(9);

export function hashBucketKey(lowestHash: number): Key {
  return joinKey(bucketPrefix, encodeKeyU32(lowestHash));
}

export function unmergedHashesKey(sequence: number): Key {
  return unmergedHashesPrefix + encodeKeyU32(sequence);
}

/** Returns the key of the tag block that starts with the given series. */
export function tagBlockKey(measurementId: number, seriesId: number): Key {
  return joinKey(tagsPrefix, encodeKeyU32(measurementId) + encodeKeyU32(seriesId));
}

/** Returns the key prefix of all segments of a measurement. */
export function measurementSegmentsPrefix(measurementId: number): Key {
  return segmentPrefix + encodeKeyU32(measurementId);
}

/** Returns the key prefix of all segments of a tag. `key` is a binary string. */
export function tagSegmentsPrefix(measurementId: number, key: string): Key {
  return measurementSegmentsPrefix(measurementId) + encodeTagKeyPart(key);
}

/** Extracts the measurement id from a segment key prefix. */
export function readSegmentMeasurementId(prefix: Key): number {
  return readKeyU32(prefix, segmentPrefix.length);
}

/** Returns the key prefix of a segment's blocks. */
export function segmentBlocksPrefix(segmentKey: Key): Key {
  return segmentBlockPrefix + segmentKey.slice(segmentPrefix.length);
}

export function seriesCountKey(measurementId: number): Key {
  return seriesCountPrefix + encodeKeyU32(measurementId);
}

export function measurementTombstonesPrefix(measurementId: number): Key {
  return tombstonePrefix + encodeKeyU32(measurementId);
}

export function renamedTagsKey(measurementId: number): Key {
  return renamedTagsPrefix + encodeKeyU32(measurementId);
}

/** Returns the key prefixes of a measurement's rows, one for each kind of row. */
export function measurementIndexPrefixes(measurementId: number): readonly Key[] {
  const lists = [tagsPrefix, segmentPrefix, segmentBlockPrefix, tombstonePrefix];
  const kinds = [...lists, seriesCountPrefix, renamedTagsPrefix];
  return kinds.map((kind) => kind + encodeKeyU32(measurementId));
}

/** Returns the exclusive upper bound of the keys that start with `prefix`. */
export function prefixUpperBound(prefix: Key): Key {
  return keyAfterPrefix(prefix) as Key;
}

/** Encodes a tag key, given as a binary string, for use in a row key. */
export function encodeTagKeyPart(binary: string): Key {
  const whole = encodeKeyBytes(binary);
  if (whole.length <= PART_BYTES_MAX) return whole;
  // Do not truncate inside an escape sequence, because its 00 byte would terminate the part.
  const isInEscape = whole.charCodeAt(PART_BYTES_MAX - 1) === 0;
  const cut = whole.slice(0, isInEscape ? PART_BYTES_MAX - 1 : PART_BYTES_MAX);
  return `${cut}\x00\x02${sha256(binary)}`;
}

/** Returns the tag key if encodeTagKeyPart() would truncate it, and "" otherwise. */
export function overlongTagKeyOrEmpty(binary: string): string {
  const isCut =
    binary.length * 2 > PART_BYTES_MAX && encodeKeyBytes(binary).length > PART_BYTES_MAX;
  return isCut ? binary : "";
}

const SHA_BYTES = 32;

/**
 * Decodes the tag key at `at` and returns where it ends. `bytes` is undefined if it was truncated.
 */
export function readTagKeyPart(key: Key, at: number): { bytes: string | undefined; next: number } {
  let end = at;
  for (;;) {
    end = key.indexOf("\x00", end);
    assert(end >= 0 && end + 1 < key.length, "Part of a key must be ended");
    const code = key.charCodeAt(end + 1);
    if (code === 2) return { bytes: undefined, next: end + 2 + SHA_BYTES };
    if (code === 1) return readKeyBytes(key, at);
    end += 2;
  }
}
