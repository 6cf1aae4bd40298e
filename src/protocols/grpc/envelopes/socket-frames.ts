/**
 * The bytes of an exchange on a plain socket (docs/design/envelopes.md).
 *
 *   client: greeting, frame*
 *   server: an `accepted` frame, frame*
 *   frame = kind u8, length of the payload u32 (big endian), payload
 */
import { CronosError } from "../../../base/errors.ts";
import { Fifo } from "../../../base/fifo.ts";

/**
 * A valid start of an HTTP/2 connection: the preface, and a SETTINGS frame with one setting that
 * HTTP/2 peers must ignore. So a proxy or an older server neither waits for more bytes nor reports
 * an error. It answers with its own SETTINGS, whose first byte is not a frame kind.
 */
export const socketGreeting = Buffer.concat([
  Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"),
  Buffer.from([0, 0, 6, 4, 0, 0, 0, 0, 0]),
  // The setting 0xfcdb has the version of this protocol as its value.
  Buffer.from([0xfc, 0xdb, 0, 0, 0, 1]),
]);

export const frameKinds = {
  /** The server's headers, as lines of metadata. */
  accepted: 0xc1,
  /** An Envelopes message. */
  message: 0xc2,
  /** An Envelopes message with the status of the exchange. It is the server's last frame. */
  status: 0xc3,
  ping: 0xc4,
  pong: 0xc5,
} as const;

export const FRAME_HEADER_BYTES = 5;

/** Chunks are joined in runs of this many, so that a frame in tiny chunks takes bounded memory. */
const LOOSE_CHUNKS_MAX = 1024;

export interface Frame {
  readonly kind: number;
  readonly payload: Buffer;
}

/** Returns a buffer that begins with a frame's header, and has `spareBytes` more. */
export function allocateFrame(kind: number, payloadBytes: number, spareBytes: number): Buffer {
  const bytes = Buffer.allocUnsafe(FRAME_HEADER_BYTES + spareBytes);
  bytes[0] = kind;
  bytes.writeUInt32BE(payloadBytes, 1);
  return bytes;
}

export function encodeFrame(kind: number, payload: Buffer): Buffer {
  const bytes = allocateFrame(kind, payload.length, payload.length);
  bytes.set(payload, FRAME_HEADER_BYTES);
  return bytes;
}

/** Splits a byte stream into frames. It holds only received bytes: a header reserves nothing. */
export class FrameParser {
  readonly #payloadBytesMax: number;
  /** The unparsed bytes are `#joined` followed by `#loose`, without the first `#offset`. */
  readonly #joined = new Fifo<Buffer>();
  readonly #loose = new Fifo<Buffer>();
  #offset = 0;
  #bufferedBytes = 0;
  /** The header of the frame whose payload is incomplete. */
  #kind: number | undefined;
  #payloadBytes = 0;

  constructor(payloadBytesMax: number) {
    this.#payloadBytesMax = payloadBytesMax;
  }

  /** The number of received bytes that next() has not consumed. */
  get bufferedBytes(): number {
    return this.#bufferedBytes;
  }

  push(chunk: Buffer): void {
    if (chunk.length === 0) return;
    this.#bufferedBytes += chunk.length;
    this.#loose.push(chunk);
    if (this.#loose.size < LOOSE_CHUNKS_MAX) return;
    const run = Array.from({ length: LOOSE_CHUNKS_MAX }, () => this.#loose.shift() as Buffer);
    this.#joined.push(Buffer.concat(run));
  }

  /** Returns the next complete frame, if any. Throws INVALID_ARGUMENT or TOO_LARGE. */
  next(): Frame | undefined {
    const kind = this.#kind ?? this.#readHeader();
    if (kind === undefined || this.#bufferedBytes < this.#payloadBytes) return undefined;
    this.#kind = undefined;
    return { kind, payload: this.#take(this.#payloadBytes) };
  }

  #readHeader(): number | undefined {
    const kind = this.#first.peek()?.[this.#offset];
    if (kind === undefined) return undefined;
    if (kind < frameKinds.accepted || kind > frameKinds.pong) {
      throw new CronosError("INVALID_ARGUMENT", `Read a frame: ${kind} is not a kind of frame`);
    }
    if (this.#bufferedBytes < FRAME_HEADER_BYTES) return undefined;
    let length = 0;
    this.#nextByte();
    for (let at = 1; at < FRAME_HEADER_BYTES; at++) length = 256 * length + this.#nextByte();
    const isEmptyKind = kind === frameKinds.ping || kind === frameKinds.pong;
    const max = isEmptyKind ? 0 : this.#payloadBytesMax;
    if (length > max) {
      throw new CronosError("TOO_LARGE", `Frame must have at most ${max} bytes, not ${length}`);
    }
    this.#payloadBytes = length;
    return (this.#kind = kind);
  }

  get #first(): Fifo<Buffer> {
    return this.#joined.size > 0 ? this.#joined : this.#loose;
  }

  #nextByte(): number {
    const chunk = this.#first.peek() as Buffer;
    const byte = chunk[this.#offset] as number;
    this.#advance(chunk, 1);
    return byte;
  }

  /** Copies a small part of a chunk, so that a retained payload does not pin the whole chunk. */
  #take(length: number): Buffer {
    const first = this.#first.peek();
    const start = this.#offset;
    if (first !== undefined && start + length <= first.length && 2 * length >= first.length) {
      this.#advance(first, length);
      return first.subarray(start, start + length);
    }
    const bytes = Buffer.allocUnsafe(length);
    for (let at = 0; at < length;) {
      const chunk = this.#first.peek() as Buffer;
      const count = chunk.copy(bytes, at, this.#offset);
      this.#advance(chunk, count);
      at += count;
    }
    return bytes;
  }

  #advance(chunk: Buffer, count: number): void {
    this.#bufferedBytes -= count;
    this.#offset += count;
    if (this.#offset < chunk.length) return;
    this.#offset = 0;
    this.#first.shift();
  }
}
