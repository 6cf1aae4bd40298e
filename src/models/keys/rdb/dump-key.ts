/**
 * Implements DUMP. A payload has the RDB type, the value, the RDB version (u16) and a CRC-64 of
 * those bytes.
 */
import { must } from "../../../base/assert.ts";
import type { Key } from "../../../base/key.ts";
import { StepMeter } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { CollectionKeyHandle } from "../collection.ts";
import { iterateHashFields } from "../hashes.ts";
import { keyTypeCodes, stringValueFromHeader } from "../header.ts";
import { keyTypeInfoOfHeader } from "../key-types.ts";
import { readHeaderAndRecordHit } from "../keys.ts";
import type { KeyOperationContext } from "../keys.ts";
import { List } from "../lists/list.ts";
import { readSet } from "../sets/sets.ts";
import { readSortedSet } from "../sorted/sorted-sets.ts";
import { Stream } from "../streams/stream.ts";
import { appendDumpFooterInSteps } from "./payload-footer.ts";
import { RdbOutput } from "./rdb-output.ts";
import { rdbTypes } from "./value-elements.ts";
import { writeRdbStreamValue } from "./write-stream.ts";

/**
 * The RDB version of dumps. Redis 5 can read version 9; only streams need a newer one (Redis 7),
 * for their counters.
 */
const VERSION = 9;
const STREAM_VERSION = 10;

export function* dumpKey(
  view: ReadView,
  keys: KeyOperationContext,
  key: Key,
): Steps<Buffer | undefined> {
  const header = readHeaderAndRecordHit(view, keys, key);
  if (header === undefined) return undefined;
  const { name, size } = keyTypeInfoOfHeader(header);
  const out = new RdbOutput().raw([rdbTypes[name]]);
  if (name === "stream") yield* writeRdbStreamValue(out, must(Stream.read(view, keys, key)));
  else out.length(size(header));
  const meter = new StepMeter();
  if (name === "string") out.raw(stringValueFromHeader(header));
  else if (name === "hash") {
    for (const field of iterateHashFields(view, keys, key)) {
      if (field !== undefined) out.text(field[0]).text(field[1]);
      if (meter.add(field?.[1].length ?? 0)) yield;
    }
  } else if (name === "list") {
    const list = new List(
      view,
      must(CollectionKeyHandle.read(view, keys, { key, type: keyTypeCodes.list })),
    );
    for (const value of list.values({ from: 0, to: list.length }, false)) {
      out.text(value);
      if (meter.add(value.length)) yield;
    }
  } else if (name === "set") {
    for (const member of must(readSet(view, keys, key)).members()) {
      if (member !== undefined) out.text(member);
      if (meter.add(member?.length ?? 0)) yield;
    }
  } else if (name === "zset") {
    for (const entry of must(readSortedSet(view, keys, key)).all()) {
      if (entry !== undefined) out.text(entry.member).reserve(8).writeDoubleLE(entry.score);
      if (meter.add(entry?.member.length ?? 0)) yield;
    }
  }
  return yield* appendDumpFooterInSteps(out, name === "stream" ? STREAM_VERSION : VERSION);
}
