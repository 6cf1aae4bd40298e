/**
 * Encodes the stored position of a consumer group in a partition.
 *
 *   0   6       sequence: every event that fired before it is settled, except in the gaps
 *   6   6       offset after the last event of the fully settled prefix of the fired log
 *   12  6       offsetMin: events with lower offsets are skipped (set by a start position or seek)
 *   18  6       dueMin: events that were due earlier are skipped
 *   24  4       number of gaps
 *   28  10      per gap: first sequence u48, number of events u32
 *   …   6       dueMinEnd, if dueMin is set: dueMin applies only below this offset, that is, to
 *               the events that existed at the time of the seek
 *   …   6       cancelled, if above 0. dueMinEnd then always precedes it, as 0 if dueMin is not set
 *
 * All numbers are little-endian. An event is settled if it is acknowledged or has moved to a retry,
 * parked or dead letter row. Gaps lie before `sequence`, are ascending, and do not touch.
 */
export interface UnfinishedSequenceRange {
  readonly sequence: number;
  readonly count: number;
}

export interface StoredGroupPosition {
  readonly sequence: number;
  readonly offset: number;
  readonly offsetMin: number;
  readonly dueMin: number;
  /**
   * Events due before `dueMin` are skipped only if their offset is below this one. Positions stored
   * by earlier CronosDB versions lack it, and apply `dueMin` to all offsets.
   */
  readonly dueMinEnd?: number | undefined;
  readonly gaps: readonly UnfinishedSequenceRange[];
  /** A lower bound of the number of unsettled events that were cancelled. The default is 0. */
  readonly cancelled?: number | undefined;
}

const GAPS_AT = 28;
const GAP_BYTES = 10;
const END_BYTES = 6;
const CANCELLED_BYTES = 6;

export function encodeGroupPosition(position: StoredGroupPosition): Buffer {
  const { gaps, dueMin, dueMinEnd, cancelled = 0 } = position;
  const end = GAPS_AT + GAP_BYTES * gaps.length;
  const hasEnd = dueMin > 0 && dueMinEnd !== undefined;
  // No value of dueMinEnd means that it is missing, so such a position cannot have later fields.
  const hasCancelled = cancelled > 0 && (hasEnd || dueMin === 0);
  const endBytes = hasEnd || hasCancelled ? END_BYTES : 0;
  const bytes = Buffer.allocUnsafe(end + endBytes + (hasCancelled ? CANCELLED_BYTES : 0));
  bytes.writeUIntLE(position.sequence, 0, 6);
  bytes.writeUIntLE(position.offset, 6, 6);
  bytes.writeUIntLE(position.offsetMin, 12, 6);
  bytes.writeUIntLE(dueMin, 18, 6);
  bytes.writeUInt32LE(gaps.length, 24);
  let at = GAPS_AT;
  for (const gap of gaps) {
    bytes.writeUIntLE(gap.sequence, at, 6);
    bytes.writeUInt32LE(gap.count, at + 6);
    at += GAP_BYTES;
  }
  if (endBytes > 0) bytes.writeUIntLE(hasEnd ? dueMinEnd : 0, end, END_BYTES);
  if (hasCancelled) bytes.writeUIntLE(cancelled, end + END_BYTES, CANCELLED_BYTES);
  return bytes;
}

export function decodeGroupPosition(value: Uint8Array): StoredGroupPosition {
  const bytes = Buffer.from(value.buffer, value.byteOffset, value.byteLength);
  const gaps: UnfinishedSequenceRange[] = [];
  const end = GAPS_AT + GAP_BYTES * bytes.readUInt32LE(24);
  for (let at = GAPS_AT; at < end; at += GAP_BYTES) {
    gaps.push({ sequence: bytes.readUIntLE(at, 6), count: bytes.readUInt32LE(at + 6) });
  }
  const dueMin = bytes.readUIntLE(18, 6);
  const cancelledAt = end + END_BYTES;
  return {
    sequence: bytes.readUIntLE(0, 6),
    offset: bytes.readUIntLE(6, 6),
    offsetMin: bytes.readUIntLE(12, 6),
    dueMin,
    ...(dueMin > 0 && bytes.length > end ? { dueMinEnd: bytes.readUIntLE(end, END_BYTES) } : {}),
    gaps,
    ...(bytes.length > cancelledAt
      ? { cancelled: bytes.readUIntLE(cancelledAt, CANCELLED_BYTES) }
      : {}),
  };
}
