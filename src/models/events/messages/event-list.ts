/**
 * Holds the events of a publish request as one buffer of protobuf bytes, with the positions of each
 * event and its fields in parallel typed arrays. The list is filled from protobuf (gRPC) or from
 * objects (library, HTTP), so all protocols share one publish path, which creates no objects per
 * event.
 *
 *   Event: 1 message_id · 2 schedule_ts · 3 payload · 4 topic · 5 meta (map entry: 1 key · 2 value)
 *          11 priority
 *   PublishBatchRequest: 1 events · 2 allow_duplicate · 4 replace
 *
 * A client may send fields that the server sets (6 and up); the values that the server appends
 * later override them. A list is refilled for every request, so use it within one tick of the event
 * loop and keep no references into it.
 */
import { CronosError, isCronosError } from "../../../base/errors.ts";
import { KEY_U48_MAX } from "../../../base/key.ts";
import { withoutStackTraces } from "../../../base/stack-traces.ts";
import { EventEncoder, withAbsoluteDueTime } from "./event-encoder.ts";
import type { DelayedEventFields, EventFields } from "./event-encoder.ts";
import {
  EVENT_ID_CHARACTERS_MAX,
  META_BYTES_MAX,
  PAYLOAD_BYTES_MAX,
  PRIORITY_MAX,
  TOPIC_CHARACTERS_MAX,
  eventErrorNumber,
  eventErrorCode,
  eventErrorMessage,
} from "./event-error.ts";
import { invalidEventError } from "./event-refusal.ts";
import { ProtobufFieldReader } from "./field-reader.ts";
import { looksLikeSeconds } from "./time-in-seconds.ts";

/** The maximum number of events in one request. */
export const BATCH_EVENTS_MAX = 100_000;

const PRIORITY = 11;
const FNV_OFFSET = 0x811c9dc5;
const FNV_PRIME = 0x01000193;
const partitionKeyBytes = Buffer.from("partition_key", "latin1");

/** V8 keeps typed arrays of up to 64 bytes in its heap, where they cost a twentieth to create. */
const FIRST_CAPACITY = 8;
const GROWN_CAPACITY_MIN = 128;

/**
 * Returns the 32-bit FNV-1a hash of bytes[start … end), which also selects an event's partition.
 */
export function primaryIdHash(bytes: Uint8Array, start: number, end: number): number {
  let hash = FNV_OFFSET;
  for (let at = start; at < end; at++) hash = Math.imul(hash ^ (bytes[at] as number), FNV_PRIME);
  return hash >>> 0;
}

/**
 * Returns a second hash that is independent of primaryIdHash(): one multiply and one shift per
 * byte.
 */
export function secondaryIdHash(bytes: Uint8Array, start: number, end: number): number {
  let hash = 0x9747b28c ^ (end - start);
  for (let at = start; at < end; at++) {
    hash = Math.imul(hash ^ (bytes[at] as number), 0x5bd1e995);
    hash ^= hash >>> 13;
  }
  return hash >>> 0;
}

/** An event of a list that is not refilled. */
export interface ListedEvent {
  readonly list: EventList;
  readonly index: number;
}

export class EventList {
  bytes: Buffer = Buffer.alloc(0);
  count = 0;
  allowDuplicate = false;
  replace = false;
  /** For each event, the positions in `bytes` of the whole message, its id and its topic. */
  start = new Int32Array(FIRST_CAPACITY);
  end = new Int32Array(FIRST_CAPACITY);
  idStart = new Int32Array(FIRST_CAPACITY);
  idEnd = new Int32Array(FIRST_CAPACITY);
  topicStart = new Int32Array(FIRST_CAPACITY);
  topicEnd = new Int32Array(FIRST_CAPACITY);
  /**
   * For each event, the schedule time, the id hashes, the partitioning hash and the error number.
   */
  at = new Float64Array(FIRST_CAPACITY);
  hash1 = new Uint32Array(FIRST_CAPACITY);
  hash2 = new Uint32Array(FIRST_CAPACITY);
  placement = new Uint32Array(FIRST_CAPACITY);
  hasPartitionKey = new Uint8Array(FIRST_CAPACITY);
  priority = new Int8Array(FIRST_CAPACITY);
  error = new Uint8Array(FIRST_CAPACITY);

  readonly #encoder = new EventEncoder();
  readonly #reader = new ProtobufFieldReader();
  readonly #metaReader = new ProtobufFieldReader();
  /**
   * Whether the bytes came from a client and need UTF-8 validation, unlike those of encodeAll().
   */
  #isForeign = false;
  /** The errors of malformed events, by position. */
  readonly #malformed = new Map<number, CronosError>();
  /** The current time, used to detect schedule times given in seconds. 0 disables that check. */
  #now = 0;
  #payloadBytes = 0;
  #priority = 0;
  #isText = true;
  #partitionKeyStart = -1;
  #partitionKeyEnd = -1;

  /**
   * Fills the list from a PublishBatchRequest. Throws INVALID_ARGUMENT if the request is not valid
   * protobuf. A malformed event inside the request does not throw, but is marked in the `error`
   * array.
   */
  scanBatch(bytes: Uint8Array): void {
    this.#reset(asBuffer(bytes), true);
    const reader = new ProtobufFieldReader().over(this.bytes, 0, this.bytes.length);
    while (reader.next()) {
      if (reader.field === 1 && reader.wireType === 2) this.#scanEvent(reader.start, reader.end);
      else if (reader.field === 2 && reader.wireType === 0) {
        this.allowDuplicate = reader.varint !== 0;
      } else if (reader.field === 4 && reader.wireType === 0) this.replace = reader.varint !== 0;
    }
  }

  /**
   * Fills the list from stored Event messages, and from events that other lists have scanned. They
   * are not validated: the rules may have changed, and a reschedule appends fields.
   */
  scanEach(events: readonly (Uint8Array | ListedEvent)[]): void {
    this.#reset(Buffer.alloc(0), true);
    const parts: Uint8Array[] = [];
    const positions = new Map<Uint8Array, number>();
    let length = 0;
    for (const event of events) {
      const bytes = "list" in event ? event.list.bytes : event;
      if (bytes === parts.at(-1) || positions.has(bytes)) continue;
      positions.set(bytes, length);
      parts.push(bytes);
      length += bytes.length;
    }
    this.bytes = Buffer.concat(parts, length);
    for (const event of events) {
      const at = positions.get("list" in event ? event.list.bytes : event) as number;
      if ("list" in event) this.#addListed(event, at);
      else this.#scanEvent(at, at + event.length, true);
    }
  }

  /** Fills the list from one Event message. */
  scanOne(bytes: Uint8Array): void {
    this.#reset(asBuffer(bytes), true);
    this.#scanEvent(0, this.bytes.length);
  }

  /**
   * Fills the list from objects. An invalid event does not throw, but is marked in the `error`
   * array. If `now` (Unix ms) is given, a schedule time that looks like seconds is an error too.
   */
  encodeAll(events: readonly (EventFields | DelayedEventFields)[], now = 0): void {
    if (!Array.isArray(events)) {
      const text = `Events must be an array: got ${String(events)}`;
      throw new CronosError("INVALID_ARGUMENT", text);
    }
    this.#reset(this.#encoder.reset(), false);
    this.#now = now;
    for (const event of events) {
      // Only the first error can be thrown, and thousands of stacks would hold the thread.
      if (this.#malformed.size === 0) this.#encodeEvent(event);
      else withoutStackTraces(() => this.#encodeEvent(event));
    }
  }

  /**
   * Returns the error that explains why event `i` is invalid. If the original `event` object is
   * passed, the message uses its field names instead of the protobuf names.
   */
  refusal(i: number, event?: EventFields | DelayedEventFields): CronosError {
    const malformed = this.#malformed.get(i);
    if (malformed !== undefined) return malformed;
    const error = this.error[i] as number;
    if (event !== undefined) return invalidEventError(error, event);
    return new CronosError(eventErrorCode(error), eventErrorMessage(error));
  }

  /** Returns the code and message of refusal(), avoiding a costly Error object where possible. */
  describe(
    i: number,
    event?: EventFields | DelayedEventFields,
  ): Pick<CronosError, "code" | "message"> {
    const error = this.error[i] as number;
    if (event !== undefined || this.#malformed.has(i))
      return withoutStackTraces(() => this.refusal(i, event));
    return { code: eventErrorCode(error), message: eventErrorMessage(error) };
  }

  #reset(bytes: Buffer, isForeign: boolean): void {
    this.bytes = bytes;
    this.#isForeign = isForeign;
    this.count = 0;
    this.allowDuplicate = false;
    this.replace = false;
    this.#malformed.clear();
    this.#now = 0;
  }

  #encodeEvent(event: EventFields | DelayedEventFields): void {
    const start = this.#encoder.length;
    try {
      this.#encoder.add(withAbsoluteDueTime(event, this.#now));
    } catch (thrown) {
      this.#encoder.length = start;
      return this.#setMalformed(this.#add(start, start), thrown);
    }
    this.bytes = this.#encoder.bytes;
    this.#scanEvent(start, this.#encoder.length);
  }

  #setMalformed(i: number, thrown: unknown): void {
    if (!isCronosError(thrown, "INVALID_ARGUMENT")) throw thrown;
    this.error[i] = eventErrorNumber.malformed;
    this.#malformed.set(i, thrown);
  }

  /** The bytes of the event's list begin at `shift` in this list. */
  #addListed({ list, index: k }: ListedEvent, shift: number): void {
    const i = this.#add((list.start[k] as number) + shift, (list.end[k] as number) + shift);
    this.idStart[i] = (list.idStart[k] as number) + shift;
    this.idEnd[i] = (list.idEnd[k] as number) + shift;
    this.topicStart[i] = (list.topicStart[k] as number) + shift;
    this.topicEnd[i] = (list.topicEnd[k] as number) + shift;
    this.at[i] = list.at[k] as number;
    this.hash1[i] = list.hash1[k] as number;
    this.hash2[i] = list.hash2[k] as number;
    this.placement[i] = list.placement[k] as number;
    this.hasPartitionKey[i] = list.hasPartitionKey[k] as number;
    this.priority[i] = list.priority[k] as number;
    this.error[i] = list.error[k] as number;
  }

  #scanEvent(start: number, end: number, isStored = false): void {
    const i = this.#add(start, end);
    try {
      this.#scanFields(i, start, end);
      this.#check(i, isStored);
    } catch (thrown) {
      this.#setMalformed(i, thrown);
    }
  }

  #scanFields(i: number, start: number, end: number): void {
    const reader = this.#reader.over(this.bytes, start, end);
    while (reader.next()) {
      const { field, wireType } = reader;
      if (wireType === 2) {
        if (field === 1) {
          this.idStart[i] = reader.start;
          this.idEnd[i] = reader.end;
        } else if (field === 3) {
          this.#payloadBytes = reader.end - reader.start;
        } else if (field === 4) {
          this.topicStart[i] = reader.start;
          this.topicEnd[i] = reader.end;
        } else if (field === 5) this.#scanMeta(reader.start, reader.end);
      } else if (wireType !== 0) continue;
      else if (field === 2) this.at[i] = reader.varint;
      else if (field === PRIORITY) this.#priority = reader.varint;
    }
  }

  #scanMeta(start: number, end: number): void {
    if (isShortEntry(this.bytes, start, end)) {
      // Validate the whole entry as UTF-8 in one call. Its protobuf tags and lengths are all bytes
      // below 0x80, which are valid ASCII.
      this.#checkText(start, end);
      // Only the key "partition_key" matters below, so skip parsing an entry whose key has another
      // length, as most do.
      if (this.bytes[start + 1] !== partitionKeyBytes.length) return;
    }
    const reader = this.#metaReader.over(this.bytes, start, end);
    let isPartitionKey = false;
    let valueStart = 0;
    let valueEnd = 0;
    while (reader.next()) {
      if (reader.wireType !== 2 || reader.field > 2) continue;
      this.#checkText(reader.start, reader.end);
      if (reader.field === 1) {
        const length = reader.end - reader.start;
        isPartitionKey =
          length === partitionKeyBytes.length &&
          partitionKeyBytes.compare(this.bytes, reader.start, reader.end) === 0;
      } else {
        valueStart = reader.start;
        valueEnd = reader.end;
      }
    }
    if (!isPartitionKey || valueEnd === valueStart) return;
    this.#partitionKeyStart = valueStart;
    this.#partitionKeyEnd = valueEnd;
  }

  #checkText(start: number, end: number): void {
    if (this.#isForeign && !isUtf8(this.bytes, start, end)) this.#isText = false;
  }

  /**
   * Validates event `i` and stores the result in `error`. For a valid event, also computes its id
   * and partitioning hashes.
   */
  #check(i: number, isStored: boolean): void {
    const idStart = this.idStart[i] as number;
    const idEnd = this.idEnd[i] as number;
    this.error[i] = isStored ? eventErrorNumber.none : this.#errorOf(i);
    if (this.error[i] !== eventErrorNumber.none) return;
    // An earlier release has stored this field without a check.
    this.priority[i] = Math.abs(this.#priority) > PRIORITY_MAX ? 0 : this.#priority;
    const hash = primaryIdHash(this.bytes, idStart, idEnd);
    this.hash1[i] = hash;
    this.hash2[i] = secondaryIdHash(this.bytes, idStart, idEnd);
    this.hasPartitionKey[i] = this.#partitionKeyStart >= 0 ? 1 : 0;
    this.placement[i] =
      this.#partitionKeyStart >= 0
        ? primaryIdHash(this.bytes, this.#partitionKeyStart, this.#partitionKeyEnd)
        : hash;
  }

  #errorOf(i: number): number {
    const idStart = this.idStart[i] as number;
    const idEnd = this.idEnd[i] as number;
    const topicStart = this.topicStart[i] as number;
    const topicEnd = this.topicEnd[i] as number;
    const at = this.at[i] as number;
    const payload = this.#payloadBytes;
    if (idEnd === idStart) return eventErrorNumber.idMissing;
    if (!(at > 0)) return eventErrorNumber.atMissing;
    if (looksLikeSeconds(at, this.#now)) return eventErrorNumber.atInSeconds;
    if (Math.abs(this.#priority) > PRIORITY_MAX) return eventErrorNumber.priorityWrong;
    if (payload === 0) return eventErrorNumber.payloadMissing;
    if (topicEnd === topicStart) return eventErrorNumber.topicMissing;
    if (payload > PAYLOAD_BYTES_MAX) return eventErrorNumber.payloadTooLarge;
    if (at > KEY_U48_MAX) return eventErrorNumber.atTooFar;
    if (this.#isLonger(idStart, idEnd, EVENT_ID_CHARACTERS_MAX)) return eventErrorNumber.idTooLong;
    if (this.#isLonger(topicStart, topicEnd, TOPIC_CHARACTERS_MAX))
      return eventErrorNumber.topicTooLong;
    const size = (this.end[i] as number) - (this.start[i] as number);
    if (size - payload > META_BYTES_MAX) return eventErrorNumber.metaTooLarge;
    this.#checkText(idStart, idEnd);
    this.#checkText(topicStart, topicEnd);
    return this.#isText ? eventErrorNumber.none : eventErrorNumber.textInvalid;
  }

  #isLonger(start: number, end: number, charactersMax: number): boolean {
    if (end - start <= charactersMax) return false;
    return this.bytes.toString("utf8", start, end).length > charactersMax;
  }

  #add(start: number, end: number): number {
    const i = this.count++;
    if (i >= BATCH_EVENTS_MAX) {
      throw new CronosError("TOO_LARGE", `Batch must have at most ${BATCH_EVENTS_MAX} events`);
    }
    if (i >= this.start.length) this.#growArrays();
    this.start[i] = start;
    this.end[i] = end;
    this.idStart[i] = this.idEnd[i] = this.topicStart[i] = this.topicEnd[i] = 0;
    this.at[i] = 0;
    this.#payloadBytes = 0;
    this.#priority = 0;
    this.#isText = true;
    this.#partitionKeyStart = -1;
    return i;
  }

  #growArrays(): void {
    const size = Math.max(this.start.length * 2, GROWN_CAPACITY_MIN);
    const grow = <T extends Int32Array | Float64Array | Uint32Array | Uint8Array | Int8Array>(
      into: T,
      from: T,
    ): T => {
      into.set(from);
      return into;
    };
    this.start = grow(new Int32Array(size), this.start);
    this.end = grow(new Int32Array(size), this.end);
    this.idStart = grow(new Int32Array(size), this.idStart);
    this.idEnd = grow(new Int32Array(size), this.idEnd);
    this.topicStart = grow(new Int32Array(size), this.topicStart);
    this.topicEnd = grow(new Int32Array(size), this.topicEnd);
    this.at = grow(new Float64Array(size), this.at);
    this.hash1 = grow(new Uint32Array(size), this.hash1);
    this.hash2 = grow(new Uint32Array(size), this.hash2);
    this.placement = grow(new Uint32Array(size), this.placement);
    this.hasPartitionKey = grow(new Uint8Array(size), this.hasPartitionKey);
    this.priority = grow(new Int8Array(size), this.priority);
    this.error = grow(new Uint8Array(size), this.error);
  }
}

/**
 * Returns whether a meta entry is just a key followed by a value, each shorter than 128 bytes, as
 * nearly all are. Its bytes are then `0x0a length key 0x12 length value`.
 */
function isShortEntry(bytes: Uint8Array, start: number, end: number): boolean {
  if (end - start < 4 || bytes[start] !== 0x0a) return false;
  const keyBytes = bytes[start + 1] as number;
  const valueAt = start + 2 + keyBytes;
  if (keyBytes >= 0x80 || valueAt + 2 > end || bytes[valueAt] !== 0x12) return false;
  const valueBytes = bytes[valueAt + 1] as number;
  return valueBytes < 0x80 && valueAt + 2 + valueBytes === end;
}

const strictDecoder = new TextDecoder("utf-8", { fatal: true });

/**
 * Returns whether the bytes are valid UTF-8. Clients could not decode an event with invalid text.
 */
function isUtf8(bytes: Uint8Array, start: number, end: number): boolean {
  let at = start;
  while (at < end && (bytes[at] as number) < 0x80) at++;
  if (at === end) return true;
  try {
    strictDecoder.decode(bytes.subarray(at, end));
    return true;
  } catch {
    return false;
  }
}

function asBuffer(bytes: Uint8Array): Buffer {
  if (Buffer.isBuffer(bytes)) return bytes;
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}
