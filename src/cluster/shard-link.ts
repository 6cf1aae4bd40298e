/**
 * An ordered RPC connection between two processes, with calls and one-way notices. All messages of
 * one tick of the event loop are sent as one frame, because a write costs as much as dozens of
 * messages.
 *
 *   frame    0  4  length of the rest, little-endian
 *            4  n  [time of the sender's shard, messages], in V8's serialization format
 *
 * Nodes of a cluster may run different releases. Changing this format or the meaning of a call
 * requires a new LINK_PROTOCOL_VERSION, which rules out a rolling upgrade. Adding a call does not,
 * because an unknown call simply fails. Calls are never resent: if the link closes before the
 * response, the outcome is unknown.
 */
import { DefaultDeserializer, DefaultSerializer } from "node:v8";
import { isBytes } from "../base/any-realm.ts";
import { CronosError } from "../base/errors.ts";
import type { ErrorCode } from "../base/errors.ts";
import { unknownOutcomeError } from "../base/outcome.ts";
import type { Clock } from "../ports/clock.ts";
import type { Channel } from "../ports/network.ts";
import { schedulerOf } from "../ports/scheduler.ts";
import type { Scheduler } from "../ports/scheduler.ts";

export const LINK_PROTOCOL_VERSION = 4;

/** The link is closed when this many sent bytes are waiting for the other process to read them. */
const WAITING_BYTES_MAX = 512 * 1024 * 1024;
const LENGTH_BYTES = 4;

const NOTICE = 0;
const CALL = 1;
const RESULT = 2;
const FAILURE = 3;

type Call = [typeof CALL, name: string, args: readonly unknown[], id: number, origin?: string];
type Message =
  | readonly [typeof NOTICE, name: string, args: readonly unknown[]]
  | Call
  | readonly [typeof RESULT, id: number, result: unknown]
  | readonly [typeof FAILURE, id: number, ErrorCode, text: string, CronosError["details"]];

/**
 * The local shard's clock. Each frame advances it to the sender's time, so that an effect never
 * appears older than its cause.
 */
export interface CausalClock {
  readonly now: number;
  notBefore(time: number): void;
}

export interface ShardLinkDependencies {
  readonly clock: Clock;
  readonly time: CausalClock;
  /** Handles a call or a notice from the other process. */
  serve(name: string, args: readonly unknown[]): unknown;
  /**
   * Converts an error for the remote caller, which receives its code, its message and its primitive
   * details.
   */
  describe(error: unknown): CronosError;
  /** Called with the error if the handler of a one-way message (notice) throws. */
  failed(error: unknown): void;
  /** Called once, before the calls in progress fail. */
  closed(): void;
}

interface Caller {
  resolve(result: unknown): void;
  reject(error: CronosError): void;
}

export class ShardLink {
  readonly #channel: Channel;
  readonly #deps: ShardLinkDependencies;
  readonly #scheduler: Scheduler;
  readonly #callers = new Map<number, Caller>();
  #lastId = 0;
  #outgoing: Message[] = [];
  /** The received chunks of an incomplete frame. */
  #pieces: Buffer[] = [];
  #piecesBytes = 0;
  #neededBytes = 0;
  #isClosed = false;

  constructor(channel: Channel, host: ShardLinkDependencies) {
    this.#channel = channel;
    this.#deps = host;
    this.#scheduler = schedulerOf(host.clock);
    channel.read({ data: (bytes) => this.#receive(bytes), closed: () => this.close() });
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /**
   * Calls the other process, and rejects with a CronosError on failure. The arguments are
   * serialized at the end of the tick, and must not change before that.
   */
  call(name: string, args: readonly unknown[]): Promise<unknown> {
    if (this.#isClosed) return Promise.reject(lostResponseError());
    return new Promise((resolve, reject) => {
      this.#callers.set(++this.#lastId, { resolve, reject });
      // The request's origin names the call if it holds the other thread. Earlier releases ignore it.
      const origin = this.#scheduler.requestOrigin;
      if (origin === undefined) this.#send([CALL, name, args, this.#lastId]);
      else this.#send([CALL, name, args, this.#lastId, origin]);
    });
  }

  notify(name: string, args: readonly unknown[]): void {
    this.#send([NOTICE, name, args]);
  }

  /** Closes the link and fails the calls in progress. It is safe to call more than once. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#channel.close();
    this.#deps.closed();
    for (const caller of this.#callers.values()) caller.reject(lostResponseError());
    this.#callers.clear();
  }

  #send(message: Message): void {
    if (this.#isClosed) return;
    if (this.#outgoing.push(message) === 1) this.#deps.clock.soon(() => this.#write());
  }

  #write(): void {
    const messages = this.#outgoing;
    this.#outgoing = [];
    if (this.#isClosed) return;
    const serializer = new DefaultSerializer();
    serializer.writeRawBytes(noLength);
    serializer.writeHeader();
    serializer.writeValue([this.#deps.time.now, messages]);
    const frame = serializer.releaseBuffer();
    frame.writeUInt32LE(frame.length - LENGTH_BYTES);
    this.#channel.write(frame);
    if (this.#channel.waitingBytes > WAITING_BYTES_MAX) this.close();
  }

  #receive(piece: Buffer): void {
    this.#pieces.push(piece);
    this.#piecesBytes += piece.length;
    if (this.#piecesBytes < this.#neededBytes) return;
    let bytes = this.#pieces.length === 1 ? piece : Buffer.concat(this.#pieces);
    for (;;) {
      const end = LENGTH_BYTES + (bytes.length < LENGTH_BYTES ? 0 : bytes.readUInt32LE());
      this.#neededBytes = end;
      if (bytes.length < end) break;
      this.#handleFrame(bytes.subarray(LENGTH_BYTES, end));
      bytes = bytes.subarray(end);
    }
    this.#pieces = bytes.length === 0 ? [] : [bytes];
    this.#piecesBytes = bytes.length;
  }

  #handleFrame(frame: Buffer): void {
    const deserializer = new DefaultDeserializer(frame);
    deserializer.readHeader();
    const [time, messages] = deserializer.readValue() as [number, Message[]];
    this.#deps.time.notBefore(time);
    for (const message of messages) {
      if (this.#isClosed) return;
      if (message[0] === NOTICE) this.#handleNotice(message[1], message[2]);
      else if (message[0] === CALL) void this.#handleCall(message);
      else {
        const caller = this.#callers.get(message[1]);
        this.#callers.delete(message[1]);
        if (message[0] === RESULT) caller?.resolve(message[2]);
        else caller?.reject(new CronosError(message[2], message[3], { details: message[4] }));
      }
    }
  }

  #handleNotice(name: string, args: readonly unknown[]): void {
    try {
      this.#deps.serve(name, args);
    } catch (error) {
      this.#deps.failed(error);
    }
  }

  async #handleCall([, name, args, id, origin]: Call): Promise<void> {
    this.#scheduler.nameIfUnnamed(name, origin);
    try {
      this.#send([RESULT, id, await this.#deps.serve(name, args)]);
    } catch (error) {
      const { code, message, details } = this.#deps.describe(error);
      const plain = Object.entries(details).filter(([, value]) => isPlain(value));
      this.#send([FAILURE, id, code, message, Object.fromEntries(plain)]);
    }
  }
}

const noLength = Buffer.alloc(LENGTH_BYTES);

function isPlain(value: unknown): boolean {
  return isBytes(value) || (typeof value !== "object" && typeof value !== "function");
}

export function lostResponseError(): CronosError {
  const text = "A database process does not respond: the request may or may not have been applied";
  return unknownOutcomeError(text);
}
