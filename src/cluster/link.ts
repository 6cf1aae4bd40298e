/**
 * Calls and notices between two processes, in order. All that one of them says in a turn of the
 * event loop is one frame: a write costs as much as dozens of messages.
 *
 *   frame    0  4  bytes of the rest, little-endian
 *            4  n  [time of the sender's shard, message …] as V8 serializes it
 *
 * Nodes of a cluster may run different releases: a change of this, or of a call's meaning, needs
 * another LINK_VERSION, which rules out a rolling upgrade. A call that the other side does not know
 * only fails. A call is never sent again: when the link ends before its answer, nobody knows
 * whether it has run.
 */
import { DefaultDeserializer, DefaultSerializer } from "node:v8";
import { isBytes } from "../base/any-realm.ts";
import { CronosError } from "../base/errors.ts";
import type { ErrorCode } from "../base/errors.ts";
import { unknownOutcomeError } from "../base/outcome.ts";
import type { Clock } from "../ports/clock.ts";
import type { Channel } from "../ports/network.ts";

export const LINK_VERSION = 4;

/** Not taken by the other process, above which it counts as gone. */
const WAITING_BYTES_MAX = 512 * 1024 * 1024;
const LENGTH_BYTES = 4;

const NOTICE = 0;
const CALL = 1;
const RESULT = 2;
const FAILURE = 3;

type Message =
  | readonly [typeof NOTICE, name: string, args: readonly unknown[]]
  | readonly [typeof CALL, name: string, args: readonly unknown[], id: number]
  | readonly [typeof RESULT, id: number, result: unknown]
  | readonly [typeof FAILURE, id: number, ErrorCode, text: string, CronosError["details"]];

/** The time of the shard at this end. An effect must not seem older than its cause. */
export interface SharedTime {
  readonly now: number;
  notBefore(time: number): void;
}

export interface LinkHost {
  readonly clock: Clock;
  readonly time: SharedTime;
  /** Does what the other end has asked or told. */
  serve(name: string, args: readonly unknown[]): unknown;
  /** What the caller gets of an error: its code, its message, and details that are plain. */
  describe(error: unknown): CronosError;
  /** Called with what a notice has thrown. */
  failed(error: unknown): void;
  /** Called once, before the calls in progress fail. */
  closed(): void;
}

interface Caller {
  resolve(result: unknown): void;
  reject(error: CronosError): void;
}

export class Link {
  readonly #channel: Channel;
  readonly #host: LinkHost;
  readonly #callers = new Map<number, Caller>();
  #lastId = 0;
  #outgoing: Message[] = [];
  /** Of a frame that has not arrived as a whole. */
  #pieces: Buffer[] = [];
  #piecesBytes = 0;
  #neededBytes = 0;
  #isClosed = false;

  constructor(channel: Channel, host: LinkHost) {
    this.#channel = channel;
    this.#host = host;
    channel.read({ data: (bytes) => this.#arrived(bytes), closed: () => this.close() });
  }

  /** Arguments must not change until the turn ends. Rejects with a CronosError. */
  call(name: string, args: readonly unknown[]): Promise<unknown> {
    if (this.#isClosed) return Promise.reject(lostAnswer());
    return new Promise((resolve, reject) => {
      this.#callers.set(++this.#lastId, { resolve, reject });
      this.#send([CALL, name, args, this.#lastId]);
    });
  }

  tell(name: string, args: readonly unknown[]): void {
    this.#send([NOTICE, name, args]);
  }

  /** Harmless when repeated. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#channel.close();
    this.#host.closed();
    for (const caller of this.#callers.values()) caller.reject(lostAnswer());
    this.#callers.clear();
  }

  #send(message: Message): void {
    if (this.#isClosed) return;
    if (this.#outgoing.push(message) === 1) this.#host.clock.soon(() => this.#write());
  }

  #write(): void {
    const messages = this.#outgoing;
    this.#outgoing = [];
    if (this.#isClosed) return;
    const serializer = new DefaultSerializer();
    serializer.writeRawBytes(noLength);
    serializer.writeHeader();
    serializer.writeValue([this.#host.time.now, messages]);
    const frame = serializer.releaseBuffer();
    frame.writeUInt32LE(frame.length - LENGTH_BYTES);
    this.#channel.write(frame);
    if (this.#channel.waitingBytes > WAITING_BYTES_MAX) this.close();
  }

  #arrived(piece: Buffer): void {
    this.#pieces.push(piece);
    this.#piecesBytes += piece.length;
    if (this.#piecesBytes < this.#neededBytes) return;
    let bytes = this.#pieces.length === 1 ? piece : Buffer.concat(this.#pieces);
    for (;;) {
      const end = LENGTH_BYTES + (bytes.length < LENGTH_BYTES ? 0 : bytes.readUInt32LE());
      this.#neededBytes = end;
      if (bytes.length < end) break;
      this.#take(bytes.subarray(LENGTH_BYTES, end));
      bytes = bytes.subarray(end);
    }
    this.#pieces = bytes.length === 0 ? [] : [bytes];
    this.#piecesBytes = bytes.length;
  }

  #take(frame: Buffer): void {
    const deserializer = new DefaultDeserializer(frame);
    deserializer.readHeader();
    const [time, messages] = deserializer.readValue() as [number, Message[]];
    this.#host.time.notBefore(time);
    for (const message of messages) {
      if (this.#isClosed) return;
      if (message[0] === NOTICE) this.#hear(message[1], message[2]);
      else if (message[0] === CALL) void this.#answer(message[1], message[2], message[3]);
      else {
        const caller = this.#callers.get(message[1]);
        this.#callers.delete(message[1]);
        if (message[0] === RESULT) caller?.resolve(message[2]);
        else caller?.reject(new CronosError(message[2], message[3], { details: message[4] }));
      }
    }
  }

  #hear(name: string, args: readonly unknown[]): void {
    try {
      this.#host.serve(name, args);
    } catch (error) {
      this.#host.failed(error);
    }
  }

  async #answer(name: string, args: readonly unknown[], id: number): Promise<void> {
    try {
      this.#send([RESULT, id, await this.#host.serve(name, args)]);
    } catch (error) {
      const { code, message, details } = this.#host.describe(error);
      const plain = Object.entries(details).filter(([, value]) => isPlain(value));
      this.#send([FAILURE, id, code, message, Object.fromEntries(plain)]);
    }
  }
}

const noLength = Buffer.alloc(LENGTH_BYTES);

function isPlain(value: unknown): boolean {
  return isBytes(value) || (typeof value !== "object" && typeof value !== "function");
}

export function lostAnswer(): CronosError {
  const text = "A database process does not respond: the request may or may not have been applied";
  return unknownOutcomeError(text);
}
