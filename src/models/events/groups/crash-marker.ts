/**
 * Encodes crash markers. Each records an event that an in-process handler has started or finished.
 * A marker takes 64 bytes of the file `in-work` (docs/design/formats/in-work.md). Numbers use the
 * machine's byte order, which is assumed to be little-endian.
 *
 *   0   4   checksum of the remaining bytes; an empty slot is all zeros
 *   4   4   topic id
 *   8   4   group id
 *   12  2   number of seeks of the group, modulo 65536; a seek invalidates earlier markers
 *   14  2   partition
 *   16  6   sequence number in the fired log, or NO_SEQUENCE for a retry
 *   22  6   offset
 *   28  4   attempt
 *   32  6   serial number of the marker, starting at 1
 *   38  1   state (`fate`): 0 in progress, 1 acknowledged, 2 postponed
 *   39  1   0
 *   40  6   index of the log record that the acknowledgement depends on; 0: none
 *   46  6   serial number of the marker whose event the same handler acknowledged just before
 *   52  6   index of the log record that this earlier acknowledgement depends on
 *   58  6   0
 */
import type { DeliveryIdFields } from "./delivery-id.ts";

export const BYTES_PER_CRASH_MARKER = 64;

export const crashMarkerState = { inWork: 0, acknowledged: 1, postponed: 2 } as const;
export type CrashMarkerState = (typeof crashMarkerState)[keyof typeof crashMarkerState];

export interface CrashMarker extends DeliveryIdFields {
  readonly attempt: number;
  fate: CrashMarkerState;
  needs: number;
  /**
   * The serial number of the crash marker whose event the same handler acknowledged just before, or
   * 0.
   */
  readonly before: number;
  readonly beforeNeeds: number;
}

/**
 * A crash marker (the record of an event that a handler has started) that this process wrote, with
 * its in-memory state. See crash-marker-file.ts.
 */
export interface TrackedCrashMarker extends CrashMarker {
  /** The marker's index among the fixed-size records of the file. */
  readonly place: number;
  /**
   * The value of Shard.written when the handler started the event, to detect whether anything was
   * written since.
   */
  readonly written: number;
  /**
   * Whether the crash marker of the handler's next event already records this event's
   * acknowledgement.
   */
  isReported: boolean;
}

/** A shared scratch buffer. Writing words takes 20 ns per marker; Buffer's methods take 400 ns. */
const words = new Int32Array(BYTES_PER_CRASH_MARKER / 4);
const bytes = Buffer.from(words.buffer);
const U32 = 2 ** 32;
const U16 = 2 ** 16;

/** Encodes a crash marker. The returned buffer is valid until the next call. */
export function encodeCrashMarker(mark: CrashMarker): Buffer {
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
  words[0] = checksumOfWords();
  return bytes;
}

/**
 * Decodes the crash marker at the start of `from`. Returns undefined if it is absent or damaged.
 */
export function decodeCrashMarker(from: Uint8Array): CrashMarker | undefined {
  if (from.length < BYTES_PER_CRASH_MARKER) return undefined;
  bytes.set(from.subarray(0, BYTES_PER_CRASH_MARKER));
  if (words[0] !== checksumOfWords()) return undefined;
  return {
    topicId: word(1),
    groupId: word(2),
    moves: word(3) % U16,
    partition: word(3) >>> 16,
    sequence: word(4) + (word(5) % U16) * U32,
    offset: (word(5) >>> 16) + word(6) * U16,
    attempt: word(7),
    serial: word(8) + (word(9) % U16) * U32,
    fate: (word(9) >>> 16) as CrashMarkerState,
    needs: word(10) + (word(11) % U16) * U32,
    before: (word(11) >>> 16) + word(12) * U16,
    beforeNeeds: word(13) + word(14) * U32,
  };
}

/** Reads a word of the scratch buffer as an unsigned number. */
function word(at: number): number {
  return (words[at] as number) >>> 0;
}

/**
 * Computes the checksum: FNV-1a over words instead of bytes. Each step is one-to-one, so damage
 * within a single word is always detected. An all-zero slot does not have the checksum 0.
 */
function checksumOfWords(): number {
  let hash = 0x811c9dc5 | 0;
  for (let at = 1; at < words.length; at++) {
    hash = Math.imul(hash ^ (words[at] as number), 0x01000193);
    hash ^= hash >>> 15;
  }
  return hash;
}
