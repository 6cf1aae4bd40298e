/**
 * Streams of bytes between nodes, over the messages that they exchange anyway: a node that follows
 * passes its clients' connections on to the one that leads, wherever that is.
 *
 *   frame: kind u8 | end u8 | id of the stream, 12 random bytes | place u32 | payload
 *
 *   kind    payload
 *   open    JSON: the node that opens it, the port that is asked for, the client's ends
 *   taken   nothing: a server at the other node has taken it
 *   data    bytes
 *   end     nothing follows, as a half-closed connection
 *   credit  u32: so many bytes were read, and may be sent again
 *   reset   the stream is useless
 *   alive   nothing: sent every few seconds
 *   returnable   nothing: the node that opened it can take the client back
 *   return  nothing: the data that follows is a line with the client's state, and its unread bytes
 *
 * `end` is that of the receiver, 0 for who opened the stream: a node may open one to itself.
 * `place` counts the frames of data, end, credit and return before this one. A message may be lost
 * when a node reconnects: a stream that misses one breaks at both ends, as a connection would.
 */
import type { Clock, Timer } from "../ports/clock.ts";
import type { Random } from "../ports/random.ts";
import { frameKinds, NodeStream, plainEnds } from "./node-stream.ts";
import type { ConnectionEnds, Frame, NodeStreamOptions } from "./node-stream.ts";
import type { Peers } from "./peers.ts";

const ID_BYTES = 12;
const ID_AT = 2;
const PLACE_AT = ID_AT + ID_BYTES;
const HEADER_BYTES = PLACE_AT + 4;
const ALIVE_MS = 4_000;
/** A stream whose other end was silent for so long is gone. */
const SILENT_MS = 3 * ALIVE_MS;

const FINISH_MS = 5_000;

/** What a stream is opened for. */
export interface StreamRequest {
  /** Name of the port of the other node: "http". */
  readonly port: string;
  readonly ends: ConnectionEnds;
}

export interface NodeStreamsOptions {
  readonly clock: Clock;
  readonly random: Random;
  readonly peers: Pick<Peers, "send" | "onMessage">;
  readonly node: string;
  /** Takes a stream that another node has opened; false: nobody takes it. */
  readonly onStream: (port: string, stream: NodeStream) => boolean;
}

type StreamFacts = Pick<NodeStreamOptions, "node" | "ends" | "isOurs">;

interface Open {
  readonly stream: NodeStream;
  heardAt: number;
}

export class NodeStreams {
  readonly #options: NodeStreamsOptions;
  readonly #open = new Map<string, Open>();
  #timer: Timer | undefined;

  constructor(options: NodeStreamsOptions) {
    this.#options = options;
    options.peers.onMessage((message) => this.#take(message));
  }

  get size(): number {
    return this.#open.size;
  }

  /** Opens a stream to a node. It can be written to at once; it breaks if nobody is there. */
  open(node: string, { port, ends }: StreamRequest): NodeStream {
    const id = Buffer.from(this.#options.random.bytes(ID_BYTES)).toString("latin1");
    const stream = this.#add(id, { node, ends, isOurs: true });
    const payload = JSON.stringify({ node: this.#options.node, port, ends: plainEnds(ends) });
    this.#send(node, keyOf(false, id), { kind: "open", place: 0, payload: Buffer.from(payload) });
    return stream;
  }

  /** Breaks streams, for instance those to a node that does not lead any more. */
  breakThose(isMeant: (stream: NodeStream) => boolean): void {
    for (const { stream } of this.#open.values()) if (isMeant(stream)) stream.destroy();
  }

  /** Ends those that this node has opened, with the answers to what was sent. */
  async finish(): Promise<void> {
    const ours = [...this.#open.values()].filter(({ stream }) => stream.isOurs);
    const finishing = ours.map(({ stream }) => {
      const closed = new Promise((resolve) => stream.once("close", resolve));
      stream.finish();
      return closed;
    });
    const giveUp = (): void => this.breakThose(({ isOurs }) => isOurs);
    const patience = this.#options.clock.after(FINISH_MS, giveUp);
    await Promise.all(finishing);
    patience.cancel();
  }

  close(): void {
    this.breakThose(() => true);
    this.#timer?.cancel();
  }

  #add(id: string, about: StreamFacts): NodeStream {
    const { node, isOurs } = about;
    const key = keyOf(isOurs, id);
    const stream = new NodeStream({
      ...about,
      send: (frame) => this.#send(node, keyOf(!isOurs, id), frame),
      onClose: () => this.#open.delete(key),
    });
    // "close" follows.
    stream.on("error", () => {});
    this.#open.set(key, { stream, heardAt: this.#options.clock.monotonic() });
    this.#timer ??= this.#options.clock.after(ALIVE_MS, () => this.#look());
    return stream;
  }

  #take(message: Buffer): void {
    const kind = frameKinds[message[0] ?? frameKinds.length];
    if (kind === undefined || message.length < HEADER_BYTES) return;
    const key = message.toString("latin1", 1, PLACE_AT);
    const payload = message.subarray(HEADER_BYTES);
    const known = this.#open.get(key);
    if (known !== undefined) {
      known.heardAt = this.#options.clock.monotonic();
      known.stream.receive({ kind, place: message.readUInt32LE(PLACE_AT), payload });
    } else if (kind === "open") {
      this.#opened(key.slice(1), payload);
    }
  }

  #opened(id: string, payload: Buffer): void {
    const request = requestOf(payload);
    if (request === undefined) return;
    const stream = this.#add(id, { ...request, isOurs: false });
    if (!this.#options.onStream(request.port, stream)) stream.destroy();
  }

  #look(): void {
    this.#timer = undefined;
    const since = this.#options.clock.monotonic() - SILENT_MS;
    for (const { stream, heardAt } of this.#open.values()) {
      if (heardAt < since) stream.destroy();
      else stream.tellAlive();
    }
    if (this.#open.size === 0) return;
    this.#timer = this.#options.clock.after(ALIVE_MS, () => this.#look());
  }

  #send(node: string, key: string, { kind, place, payload }: Frame): void {
    // A copy: the payload may be used again while the message is on its way.
    const message = Buffer.allocUnsafe(HEADER_BYTES + payload.length);
    message[0] = frameKinds.indexOf(kind);
    message.write(key, 1, "latin1");
    message.writeUInt32LE(place, PLACE_AT);
    message.set(payload, HEADER_BYTES);
    this.#options.peers.send(node, message);
  }
}

/** One end of a stream: the byte that tells which, and the stream's id. */
function keyOf(isOurs: boolean, id: string): string {
  return `${isOurs ? "\0" : "\u0001"}${id}`;
}

function requestOf(payload: Buffer): (StreamRequest & { readonly node: string }) | undefined {
  try {
    const { node, port, ends } = JSON.parse(payload.toString()) as Record<string, unknown>;
    if (typeof node !== "string" || typeof port !== "string") return undefined;
    return { node, port, ends: typeof ends === "object" && ends !== null ? ends : {} };
  } catch {
    return undefined;
  }
}
