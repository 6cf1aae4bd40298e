/**
 * Encodes the rows of a group's retries, parked events and dead letters. Each row contains a copy
 * of the event, so that it does not keep retention from removing the event's block.
 *
 *   0   1   version: 1, 2 for a dead letter with a stack, or 3 for an event with a rank
 *   1   6   due time
 *   7   6   creation time
 *   13  6   dead letter: time of death, in shard time; version 3: the rank; otherwise 0
 *   19  4   number of failed attempts
 *   23  4   length e of the text
 *   27  e   text, UTF-8: the last error; in version 2 then a zero byte and the stack, which
 *           contains no zero byte
 *   …       the event: an Event message as it was published
 *
 * All numbers are little-endian. A retry's key holds the time of its next attempt.
 *
 * The stack is part of the text to support rolling upgrades: older servers ignore the version byte,
 * so they show a longer error, but still find the event.
 */
export interface FailedEvent {
  readonly due: number;
  readonly createdAt: number;
  readonly deadAt: number;
  readonly failures: number;
  readonly error: string;
  readonly stack?: string | undefined;
  /** See `EventSortKey`. It is used only while the event is parked. */
  readonly rank?: number | undefined;
  readonly event: Uint8Array;
}

/** The maximum size of a stored error message. Longer messages are truncated. */
export const ERROR_MESSAGE_BYTES_MAX = 4096;
/** The maximum size of a stored stack trace. Longer traces are truncated. */
export const STACK_TRACE_BYTES_MAX = 8192;
const ERROR_AT = 27;

export function encodeFailedEvent(failed: FailedEvent): Buffer {
  const error = cutText(Buffer.from(failed.error, "utf8"), ERROR_MESSAGE_BYTES_MAX);
  const text = failed.stack ? withStack(error, failed.stack) : error;
  const bytes = Buffer.allocUnsafe(ERROR_AT + text.length + failed.event.length);
  const rank = failed.deadAt === 0 && !failed.stack ? failed.rank : undefined;
  if (rank === undefined) bytes[0] = failed.stack ? 2 : 1;
  else bytes[0] = 3;
  bytes.writeUIntLE(failed.due, 1, 6);
  bytes.writeUIntLE(failed.createdAt, 7, 6);
  bytes.writeUIntLE(rank ?? failed.deadAt, 13, 6);
  bytes.writeUInt32LE(failed.failures, 19);
  bytes.writeUInt32LE(text.length, 23);
  bytes.set(text, ERROR_AT);
  bytes.set(failed.event, ERROR_AT + text.length);
  return bytes;
}

function withStack(error: Buffer, stack: string): Buffer {
  const start = stack.slice(0, STACK_TRACE_BYTES_MAX + 1).replaceAll("\0", "\uFFFD");
  return Buffer.concat([error, Buffer.of(0), cutText(Buffer.from(start), STACK_TRACE_BYTES_MAX)]);
}

export function decodeFailedEvent(value: Uint8Array): FailedEvent {
  const bytes = Buffer.from(value.buffer, value.byteOffset, value.byteLength);
  const eventAt = ERROR_AT + bytes.readUInt32LE(23);
  const errorEnd = bytes[0] === 2 ? bytes.lastIndexOf(0, eventAt - 1) : eventAt;
  const hasRank = bytes[0] === 3;
  return {
    due: bytes.readUIntLE(1, 6),
    createdAt: bytes.readUIntLE(7, 6),
    deadAt: hasRank ? 0 : bytes.readUIntLE(13, 6),
    failures: bytes.readUInt32LE(19),
    error: bytes.toString("utf8", ERROR_AT, errorEnd),
    ...(errorEnd < eventAt ? { stack: bytes.toString("utf8", errorEnd + 1, eventAt) } : {}),
    ...(hasRank ? { rank: bytes.readUIntLE(13, 6) } : {}),
    event: bytes.subarray(eventAt),
  };
}

/** Truncates UTF-8 text to at most `bytesMax` bytes, at a character boundary. */
function cutText(text: Buffer, bytesMax: number): Buffer {
  if (text.length <= bytesMax) return text;
  let end = bytesMax;
  // Bytes of the form 10xxxxxx are UTF-8 continuation bytes.
  while (((text[end] as number) & 0xc0) === 0x80) end--;
  return text.subarray(0, end);
}
