/**
 * The mark of an event that a handler in the process of the database has, or had: 64 bytes of the
 * file in-work (docs/design/formats/in-work.md). All numbers are little-endian, on a machine that
 * is.
 *
 *   0   4   check: a hash of the rest; a place without a mark is zeros
 *   4   4   topic id
 *   8   4   group id
 *   12  2   moves of the group, modulo 65536: a seek voids what was handed out before
 *   14  2   partition
 *   16  6   sequence in the fired log; the largest number there is: a retry
 *   22  6   offset
 *   28  4   attempt
 *   32  6   serial number of the mark, from 1 on
 *   38  1   fate: 0 a handler has the event, 1 acknowledged, 2 postponed
 *   39  1   0
 *   40  6   if acknowledged: index of the log record without which that does not count; 0: none
 *   46  6   serial number of the mark whose event the same handler acknowledged before this one
 *   52  6   what the acknowledgement of that needs, as at 40
 *   58  6   0
 */
import type { DeliveryPlace } from "./delivery-id.ts";

export const MARK_BYTES = 64;

export const workFate = { inWork: 0, acknowledged: 1, postponed: 2 } as const;
export type WorkFate = (typeof workFate)[keyof typeof workFate];

export interface WorkMark extends DeliveryPlace {
  readonly attempt: number;
  fate: WorkFate;
  needs: number;
  /** 0: none. */
  readonly before: number;
  readonly beforeNeeds: number;
}

/** A mark of this process; see in-work.ts. */
export interface PlacedMark extends WorkMark {
  /** Its place in the file. */
  readonly place: number;
  /** Shard.written when the handler got the event. */
  readonly written: number;
  /** The mark of its handler's next event says that it is acknowledged. */
  isTold: boolean;
}

/** Used by one call at a time. Words instead of a Buffer's methods: 20 ns a mark, not 400. */
const words = new Int32Array(MARK_BYTES / 4);
const bytes = Buffer.from(words.buffer);
const U32 = 2 ** 32;
const U16 = 2 ** 16;

/** The bytes of the mark, valid until the next call. */
export function encodeMark(mark: WorkMark): Buffer {
  words[1] = mark.topicId;
  words[2] = mark.groupId;
  words[3] = (mark.moves & 0xffff) | (mark.partition << 16);
  words[4] = mark.sequence;
  words[5] = Math.floor(mark.sequence / U32) | (mark.offset << 16);
  words[6] = Math.floor(mark.offset / U16);
  words[7] = mark.attempt;
  words[8] = mark.serial;
  words[9] = Math.floor(mark.serial / U32) | (mark.fate << 16);
  words[10] = mark.needs;
  words[11] = Math.floor(mark.needs / U32) | (mark.before << 16);
  words[12] = Math.floor(mark.before / U16);
  words[13] = mark.beforeNeeds;
  words[14] = Math.floor(mark.beforeNeeds / U32);
  words[15] = 0;
  words[0] = checkOfWords();
  return bytes;
}

/** The mark in the first bytes of `from`; undefined when there is none, or a damaged one. */
export function decodeMark(from: Uint8Array): WorkMark | undefined {
  if (from.length < MARK_BYTES) return undefined;
  bytes.set(from.subarray(0, MARK_BYTES));
  if (words[0] !== checkOfWords()) return undefined;
  return {
    topicId: word(1),
    groupId: word(2),
    moves: word(3) % U16,
    partition: word(3) >>> 16,
    sequence: word(4) + (word(5) % U16) * U32,
    offset: (word(5) >>> 16) + word(6) * U16,
    attempt: word(7),
    serial: word(8) + (word(9) % U16) * U32,
    fate: (word(9) >>> 16) as WorkFate,
    needs: word(10) + (word(11) % U16) * U32,
    before: (word(11) >>> 16) + word(12) * U16,
    beforeNeeds: word(13) + word(14) * U32,
  };
}

/** A word without its sign. */
function word(at: number): number {
  return (words[at] as number) >>> 0;
}

/**
 * FNV-1a over words instead of bytes. Each step maps one to one, so damage inside of one word is
 * always found. Zeros do not have the check 0.
 */
function checkOfWords(): number {
  let hash = 0x811c9dc5 | 0;
  for (let at = 1; at < words.length; at++) {
    hash = Math.imul(hash ^ (words[at] as number), 0x01000193);
    hash ^= hash >>> 15;
  }
  return hash;
}
