/**
 * Multiplexes byte streams over the messages between nodes. A follower uses them to forward its
 * clients' connections to the leader.
 *
 *   frame: kind u8 | side u8 | stream id, 12 random bytes | sequence u32 | payload
 *
 *   kind        meaning and payload
 *   open        opens a stream; JSON with the node, the requested port and the client's addresses
 *   taken       a server has accepted the stream
 *   data        carries bytes
 *   end         half-closes the stream
 *   credit      allows more data; u32 number of bytes that were read
 *   reset       aborts the stream
 *   alive       a keep-alive, sent every few seconds
 *   returnable  the opening node can take the client back
 *   return      the following data is a line with the client's state, and then its unread bytes
 *
 * The side identifies the receiving end, and is 0 for the end that opened the stream. It is needed
 * because a node may open a stream to itself. The sequence counts the earlier data, end, credit and
 * return frames. Messages can be lost when a node reconnects. A stream that loses one breaks at
 * both ends, like a connection.
 *
 * A new leader opens streams to itself for the requests that waited for its takeover. They must end
 * before its former server has drained, so their frames do not cross the link to NATS.
 *
 * The streams to a node share two windows (send-window.ts). A window's probe is an open frame for
 * the port "", and the answer is the reset that rejects it. So every release answers probes.
 *
 *   stream id of a probe: window id, 6 random bytes | bytes sent u48
 */
import type { Clock, Timer } from "../ports/clock.ts";
import type { Random } from "../ports/random.ts";
import { AheadPlaces } from "./ahead-places.ts";
import {
  interNodeFrameKinds,
  InterNodeStream,
  serializableEndpoints,
} from "./inter-node-stream.ts";
import type {
  ConnectionEndpoints,
  InterNodeFrame,
  InterNodeStreamOptions,
} from "./inter-node-stream.ts";
import type { PeerMessaging } from "./peers.ts";
import { SendWindow } from "./send-window.ts";

const ID_BYTES = 12;
const ID_AT = 2;
const SEQUENCE_AT = ID_AT + ID_BYTES;
const HEADER_BYTES = SEQUENCE_AT + 4;
const WINDOW_ID_BYTES = 6;
const PROBED_BYTES = ID_BYTES - WINDOW_ID_BYTES;
const PROBE_PORT = "";
/**
 * Frames up to this size have a window of their own. Otherwise a short call or a worker's delivery
 * would wait for one frame of each large transfer.
 */
const SMALL_FRAME_BYTES = 16 * 1024;
const ALIVE_MS = 4_000;
/**
 * A stream is closed if its other end has sent nothing for this long. The time during which either
 * node is blocked, for example by a script, does not count.
 */
const SILENT_MS = 3 * ALIVE_MS;

const FINISH_MS = 5_000;
/** One failure breaks many streams, and some notice it only with their next keep-alive. */
const WARN_AGAIN_MS = 2 * ALIVE_MS;

/** The parameters for opening a stream. */
export interface OpenStreamRequest {
  /** The name of the port on the other node, such as "http". */
  readonly port: string;
  readonly ends: ConnectionEndpoints;
}

export interface InterNodeMultiplexerOptions {
  readonly clock: Clock;
  readonly random: Random;
  readonly peers: Pick<PeerMessaging, "send" | "onMessage" | "onBlocked">;
  readonly node: string;
  /** Called with each stream that another node opens. It returns false to reject the stream. */
  readonly onStream: (port: string, stream: InterNodeStream) => boolean;
  /** Reports why streams are closed, once for all that have the same node and reason. */
  readonly warn?: ((message: string) => void) | undefined;
}

type StreamFacts = Pick<InterNodeStreamOptions, "node" | "ends" | "isOurs">;

interface OpenStream {
  readonly stream: InterNodeStream;
  heardAt: number;
}

/** What the open streams to one node share. */
interface Peer {
  readonly small: NamedWindow;
  readonly large: NamedWindow;
  readonly places: AheadPlaces;
  streamCount: number;
}

interface NamedWindow {
  readonly id: string;
  readonly window: SendWindow;
}

export class InterNodeMultiplexer {
  readonly #options: InterNodeMultiplexerOptions;
  readonly #open = new Map<string, OpenStream>();
  readonly #peers = new Map<string, Peer>();
  readonly #windows = new Map<string, SendWindow>();
  /** The time of the last warning with each text. There are a few texts for each node. */
  readonly #warnedAt = new Map<string, number>();
  #timer: Timer | undefined;

  constructor(options: InterNodeMultiplexerOptions) {
    this.#options = options;
    options.peers.onMessage((message) => this.#receive(message));
    options.peers.onBlocked?.((node) => {
      for (const open of this.#open.values())
        if (open.stream.node === node) open.heardAt = options.clock.monotonic();
    });
  }

  get size(): number {
    return this.#open.size;
  }

  /**
   * Opens a stream to a node. It is writable at once, and breaks later if the node does not
   * respond.
   */
  open(node: string, request: OpenStreamRequest): InterNodeStream {
    const id = this.#randomId(ID_BYTES);
    const stream = this.#add(id, { node, ends: request.ends, isOurs: true });
    this.#sendOpen(node, id, request);
    return stream;
  }

  /**
   * Destroys the streams that match, such as all streams to a former leader. The reason, if given,
   * is reported as a warning.
   */
  destroyMatching(isMeant: (stream: InterNodeStream) => boolean, reason?: string): void {
    for (const { stream } of this.#open.values()) {
      if (!isMeant(stream)) continue;
      if (reason !== undefined) this.#warnOnce(stream.node, reason);
      stream.destroy();
    }
  }

  /**
   * Gracefully ends the streams that this node opened, and waits up to FINISH_MS for the remaining
   * replies.
   */
  async finish(): Promise<void> {
    const ours = [...this.#open.values()].filter(({ stream }) => stream.isOurs);
    const finishing = ours.map(({ stream }) => {
      const closed = new Promise((resolve) => stream.once("close", resolve));
      stream.finish();
      return closed;
    });
    const giveUp = (): void => this.destroyMatching(({ isOurs }) => isOurs);
    const finishTimer = this.#options.clock.after(FINISH_MS, giveUp);
    await Promise.all(finishing);
    finishTimer.cancel();
  }

  close(): void {
    this.destroyMatching(() => true);
    this.#timer?.cancel();
  }

  #add(id: string, about: StreamFacts): InterNodeStream {
    const { node, isOurs } = about;
    const key = keyOf(isOurs, id);
    const peer = this.#joinPeer(node);
    const stream = new InterNodeStream({
      ...about,
      send: (frame) => this.#send(node, keyOf(!isOurs, id), frame),
      windowFor: (bytes) => (bytes <= SMALL_FRAME_BYTES ? peer.small : peer.large).window,
      places: peer.places,
      onFrameLost: () => this.#warnOnce(node, "the NATS servers did not deliver all messages"),
      onClose: () => {
        this.#open.delete(key);
        this.#leavePeer(node, peer);
      },
    });
    // Errors need no handling here, because a "close" event always follows.
    stream.on("error", () => {});
    this.#open.set(key, { stream, heardAt: this.#options.clock.monotonic() });
    this.#timer ??= this.#checkLater();
    return stream;
  }

  #joinPeer(node: string): Peer {
    const peer = this.#peers.get(node) ?? {
      small: this.#addWindow(node),
      large: this.#addWindow(node),
      places: new AheadPlaces(this.#options.clock),
      streamCount: 0,
    };
    peer.streamCount++;
    this.#peers.set(node, peer);
    return peer;
  }

  #leavePeer(node: string, peer: Peer): void {
    if (--peer.streamCount > 0) return;
    this.#peers.delete(node);
    for (const { id } of [peer.small, peer.large]) this.#windows.delete(id);
  }

  /** The id is random, so that a late answer to an earlier window or process confirms nothing. */
  #addWindow(node: string): NamedWindow {
    const id = this.#randomId(WINDOW_ID_BYTES);
    const window = new SendWindow(this.#options.clock, (sentBytes) => {
      const probed = Buffer.alloc(PROBED_BYTES);
      probed.writeUIntLE(sentBytes, 0, PROBED_BYTES);
      this.#sendOpen(node, id + probed.toString("latin1"), { port: PROBE_PORT, ends: {} });
    });
    this.#windows.set(id, window);
    return { id, window };
  }

  #randomId(bytes: number): string {
    return Buffer.from(this.#options.random.bytes(bytes)).toString("latin1");
  }

  #receive(message: Buffer): void {
    const kind = interNodeFrameKinds[message[0] ?? interNodeFrameKinds.length];
    if (kind === undefined || message.length < HEADER_BYTES) return;
    const key = message.toString("latin1", 1, SEQUENCE_AT);
    const payload = message.subarray(HEADER_BYTES);
    const known = this.#open.get(key);
    if (known !== undefined) {
      known.heardAt = this.#options.clock.monotonic();
      known.stream.receive({ kind, place: message.readUInt32LE(SEQUENCE_AT), payload });
    } else if (kind === "open") {
      this.#opened(key.slice(1), payload);
    } else if (kind === "reset") {
      const probedAt = ID_AT + WINDOW_ID_BYTES;
      const window = this.#windows.get(message.toString("latin1", ID_AT, probedAt));
      window?.confirm(message.readUIntLE(probedAt, PROBED_BYTES));
    }
  }

  #opened(id: string, payload: Buffer): void {
    const request = requestOf(payload);
    if (request === undefined) return;
    if (request.port === PROBE_PORT) {
      // This is the frame that a rejected stream sends, without the cost of creating one.
      this.#send(request.node, keyOf(true, id), {
        kind: "reset",
        place: 0,
        payload: Buffer.alloc(0),
      });
      return;
    }
    const stream = this.#add(id, { ...request, isOurs: false });
    if (!this.#options.onStream(request.port, stream)) stream.destroy();
  }

  #checkLater(): Timer {
    const { clock } = this.#options;
    const dueAt = clock.monotonic() + ALIVE_MS;
    return clock.after(ALIVE_MS, () => this.#checkLiveness(dueAt));
  }

  /**
   * Measures silence up to the time at which the check was due. A check is late if this thread was
   * blocked, and the frames of that time are then still unread.
   */
  #checkLiveness(dueAt: number): void {
    this.#timer = undefined;
    for (const { stream, heardAt } of this.#open.values()) {
      if (heardAt < dueAt - SILENT_MS) {
        this.#warnOnce(stream.node, `nothing has arrived on them for ${SILENT_MS / 1000} s`);
        stream.destroy();
      } else {
        stream.sendKeepAlive();
      }
    }
    if (this.#open.size > 0) this.#timer = this.#checkLater();
  }

  #warnOnce(node: string, reason: string): void {
    const message = `Connections with node ${node} are closed: ${reason}`;
    const now = this.#options.clock.monotonic();
    if (now - (this.#warnedAt.get(message) ?? -Infinity) < WARN_AGAIN_MS) return;
    this.#warnedAt.set(message, now);
    this.#options.warn?.(message);
  }

  #sendOpen(node: string, id: string, { port, ends }: OpenStreamRequest): void {
    const payload = JSON.stringify({
      node: this.#options.node,
      port,
      ends: serializableEndpoints(ends),
    });
    this.#send(node, keyOf(false, id), { kind: "open", place: 0, payload: Buffer.from(payload) });
  }

  #send(node: string, key: string, { kind, place, payload }: InterNodeFrame): void {
    // Copy the payload, because the caller may reuse it while the message is in flight.
    const message = Buffer.allocUnsafe(HEADER_BYTES + payload.length);
    message[0] = interNodeFrameKinds.indexOf(kind);
    message.write(key, 1, "latin1");
    message.writeUInt32LE(place, SEQUENCE_AT);
    message.set(payload, HEADER_BYTES);
    const { clock, peers, node: ownNode } = this.#options;
    if (node === ownNode) clock.soon(() => this.#receive(message));
    else peers.send(node, message);
  }
}

/** Returns the key of one end of a stream: the side byte followed by the stream id. */
function keyOf(isOurs: boolean, id: string): string {
  return `${isOurs ? "\0" : "\u0001"}${id}`;
}

function requestOf(payload: Buffer): (OpenStreamRequest & { readonly node: string }) | undefined {
  try {
    const { node, port, ends } = JSON.parse(payload.toString()) as Record<string, unknown>;
    if (typeof node !== "string" || typeof port !== "string") return undefined;
    return { node, port, ends: typeof ends === "object" && ends !== null ? ends : {} };
  } catch {
    return undefined;
  }
}
