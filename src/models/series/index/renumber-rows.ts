/** Renumbers the series and segments in the rows of one index, so that another can adopt them. */
import { encodeKeyU32, joinKey, readKeyU32 } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import type { Row } from "../../../store/base-tree.ts";
import { segmentBlockPrefix, segmentPrefix, tagsPrefix } from "./index-rows.ts";
import { readTagSegment } from "./tag-segment.ts";
import { shiftIdsInEntries } from "./tag-value-block.ts";

/** Adds `shift` to each series id. Returns undefined for rows that the adopting index writes itself. */
export function shiftIdsInRow(key: Key, value: Uint8Array, shift: number): Row | undefined {
  if (key.startsWith(tagsPrefix)) return [addAt(key, key.length - 4, shift), value];
  if (key.startsWith(segmentBlockPrefix)) return [key, shiftIdsInEntries(value, 0, shift)];
  if (!key.startsWith(segmentPrefix)) return undefined;
  const { isInline, at } = readTagSegment(key, value);
  return [key, isInline ? shiftIdsInEntries(value, at, shift) : value];
}

/** Adds `shift` to the key's segment number, if it has one. */
export function shiftSegmentInKey(key: Key, shift: number): Key {
  if (key.startsWith(segmentPrefix)) return addAt(key, key.length - 4, shift);
  return key.startsWith(segmentBlockPrefix) ? addAt(key, key.length - 8, shift) : key;
}

function addAt(key: Key, at: number, shift: number): Key {
  return joinKey(key.slice(0, at), encodeKeyU32(readKeyU32(key, at) + shift) + key.slice(at + 4));
}
