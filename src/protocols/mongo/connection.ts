/**
 * One connection: reads messages, does their commands one after the other, and answers in order.
 * An answer goes out when all that it tells is durable; the next command is done meanwhile.
 *
 *   idle <── message ──> working ── a command that takes its time, or a client that does not read
 *   any ── a handover ──> closing ──> suspended (served-socket.ts)
 *   any ── the node stops, or loses its lease ──> refusing (commands fail) ──> closed
 *   any ── protocol error, shutdown ──> closing (answers are sent) ──> closed
 *
 * On a node that follows, hello is answered here. With the first other command the connection goes
 * on at the node that leads. A hello that waits for changes (topology.ts) is answered repeatedly
 * if the client allows that.
 *
 * Bounds: a message (MESSAGE_BYTES_MAX, less before the login), all that are being received
 * (InputRoom), what waits behind a command (INPUT_WAITING_BYTES), and answers that the client does
 * not read (OUTPUT_WAITING_BYTES).
 */
import type { Timer } from "../../ports/clock.ts";
import { isTracing } from "../../ports/tracing.ts";
import type { ClientKeeper, ClientSocket } from "../open-port.ts";
import { OutputQueue } from "../resp/output-queue.ts";
import type { WriteTurn } from "../resp/output-queue.ts";
import { ServedSocket } from "../served-socket.ts";
import { restoreState, stateOf } from "./client-state.ts";
import type { ClientState } from "./client-state.ts";
import { MongoClient } from "./client.ts";
import type { ClientConnection } from "./client.ts";
import { dispatchInSpan } from "./command-spans.ts";
import type { CommandLookup } from "./command.ts";
import { dispatch } from "./dispatch.ts";
import type { Reply } from "./dispatch.ts";
import type { MongoServer } from "./mongo-server.ts";
import { encodeAnswer } from "./request/answer.ts";
import { failureAnswer } from "./request/failure.ts";
import { compress, compressedOpcode, decompress, wantsCompressed } from "./wire/compression.ts";
import { LARGE_BYTES } from "./wire/input-room.ts";
import {
  announceMore,
  answerMessage,
  checkSequences,
  commandNameOf,
  opcodeOf,
  readMessage,
  requestIdOf,
  SMALL_BYTES,
} from "./wire/message.ts";
import type { Message } from "./wire/message.ts";
import { MESSAGE_BYTES_MAX, MessageReader, STRANGER_BYTES_MAX } from "./wire/message-reader.ts";
import { ProtocolError } from "./wire/protocol-error.ts";

/** Bytes that wait behind a command above which no more are read. */
const INPUT_WAITING_BYTES = 1024 * 1024;
/** Answers not taken by the client above which its next command waits. */
const OUTPUT_WAITING_BYTES = 4 * 1024 * 1024;
/** How long a client may go on sending after the last answer; see resp/connection.ts. */
const LINGER_MS = 5_000;
/** Enough for a driver to learn that this node does not lead any more. */
const REFUSING_MS = 1_000;

/** What the connections of a listener have in common. */
export interface SharedParts {
  readonly turn: WriteTurn;
  readonly commands: CommandLookup;
  readonly keeper?: ClientKeeper | undefined;
}

export class MongoConnection implements ClientConnection {
  readonly client: MongoClient;
  /** Resolves when the connection is closed, passed on, or only refuses. */
  readonly closed: Promise<void>;
  #isOver: () => void = () => {};
  readonly #server: MongoServer;
  readonly #commands: CommandLookup;
  readonly #socket: ClientSocket;
  readonly #served: ServedSocket;
  readonly #resumed: ClientState | undefined;
  readonly #reader = new MessageReader();
  readonly #output: OutputQueue;
  /** A command is being done that takes its time. */
  #isBusy = false;
  #isWorking = false;
  #isClosing = false;
  #inputEnded = false;
  #isGone = false;
  #isPassedOn = false;
  /** Gives back the room that a large message has, or waits for. */
  #leaveRoom: (() => void) | undefined;
  #waitsForRoom = false;
  #linger: Timer | undefined;
  /** A hello whose last answer has announced another one. */
  #repeated: Message | undefined;
  /** The last request that allowed that, for the next listener. */
  #repeatable: Buffer = Buffer.alloc(0);

  constructor(server: MongoServer, socket: ClientSocket, { turn, commands, keeper }: SharedParts) {
    this.#server = server;
    this.#commands = commands;
    this.#socket = socket;
    this.#output = new OutputQueue(socket, turn, {
      onRoom: () => this.#work(),
      onEmpty: () => this.#settle(),
    });
    this.client = new MongoClient(server, this);
    server.clients.add(this.client);
    this.closed = new Promise((resolve) => {
      this.#isOver = resolve;
    });
    const events = { data: this.#onData, end: this.#onEnd, close: () => this.#closed() };
    this.#served = new ServedSocket(socket, events, keeper);
    this.#resumed = socket.clientState as ClientState | undefined;
    if (this.#resumed !== undefined) restoreState(this.client, this.#resumed);
  }

  readonly #onData = (chunk: Buffer): void => {
    if (this.#isClosing) return;
    this.#server.traffic.network.bytesIn += chunk.length;
    this.#reader.push(chunk);
    this.#work();
    const { expectedBytes } = this.#reader;
    const isLarge = expectedBytes > LARGE_BYTES;
    if (isLarge && this.#leaveRoom === undefined) this.#askForRoom(expectedBytes);
    const isFull = this.#reader.waitingBytes > INPUT_WAITING_BYTES;
    if (isFull && !this.#mayGoOn) this.#socket.pause();
  };

  /** For a large message, of which the rest is not read before. */
  #askForRoom(bytes: number): void {
    let hasRoom = false;
    this.#leaveRoom = this.#server.inputRoom.take(bytes, () => {
      hasRoom = true;
      this.#waitsForRoom = false;
      if (this.#socket.isPaused() && this.#mayGoOn) this.#socket.resume();
    });
    if (hasRoom) return;
    this.#waitsForRoom = true;
    this.#socket.pause();
  }

  readonly #onEnd = (): void => {
    this.#inputEnded = true;
    this.client.cancelWait?.("gone");
    this.client.abandonRead();
    this.#work();
  };

  get remoteAddress(): string {
    return `${this.#socket.remoteAddress}:${this.#socket.remotePort}`;
  }

  get localAddress(): string {
    return `${this.#socket.localAddress}:${this.#socket.localPort}`;
  }

  get reachedAt(): string {
    if (this.#resumed !== undefined) return this.#resumed.reachedAt;
    const { localAddress = "127.0.0.1", localPort } = this.#socket;
    // The certificate is for the name that the client has used.
    const name = "servername" in this.#socket ? this.#socket.servername : undefined;
    const host = typeof name === "string" ? name : localAddress.replace(/^::ffff:/, "");
    return `${host.includes(":") ? `[${host}]` : host}:${localPort}`;
  }

  get isWaiting(): boolean {
    return this.#isBusy;
  }

  closeSoon(): void {
    if (this.#isClosing || this.#isPassedOn) return;
    this.#isClosing = true;
    this.client.cancelWait?.("timeout");
    if (!this.#isWorking) this.#endIfDone();
  }

  /**
   * The listener of a node closes. Unless another one takes the connection, commands that are on
   * their way get an error: Node's driver repeats only the first write that loses its connection,
   * but all that fail with a retryable error.
   */
  leaveSoon(): void {
    if (this.#isClosing || this.#isPassedOn) return;
    if (this.#served.beginLeaving()) return this.closeSoon();
    this.client.isRefused = true;
    this.client.cancelWait?.("timeout");
    if (!this.#isWorking) this.#settle();
  }

  destroy(): void {
    this.#isClosing = true;
    this.#socket.destroy();
  }

  get #passesOn(): boolean {
    return this.#server.leader !== undefined && !this.client.isRefused;
  }

  get #mayGoOn(): boolean {
    return !this.#isBusy && !this.#isClosing && this.#output.bytes <= OUTPUT_WAITING_BYTES;
  }

  /** Does the commands that have arrived, as far as possible now. */
  #work(): void {
    if (this.#isWorking) return;
    this.#isWorking = true;
    try {
      while (this.#mayGoOn) {
        if (this.#repeated !== undefined && !this.#inputEnded) {
          this.#repeat(this.#repeated);
          continue;
        }
        this.#reader.bytesMax = this.client.isLoggedIn ? MESSAGE_BYTES_MAX : STRANGER_BYTES_MAX;
        const message = this.#reader.next();
        if (message === undefined) {
          this.#isClosing = this.#inputEnded;
          break;
        }
        this.#leaveRoom?.();
        this.#leaveRoom = undefined;
        if (opcodeOf(message) !== compressedOpcode) this.#do(message, false);
        else this.#wait(this.#passesOn ? this.#passOn(message) : this.#doCompressed(message));
      }
    } catch (error) {
      this.#breakOff(error);
    }
    this.#isWorking = false;
    const isRead = this.#mayGoOn && !this.#waitsForRoom;
    if (isRead && this.#socket.isPaused()) this.#socket.resume();
    this.#settle();
  }

  #repeat(message: Message): void {
    const answered = this.#answer(message, false);
    if (answered !== undefined) this.#wait(answered);
  }

  async #doCompressed(message: Buffer): Promise<void> {
    try {
      const plain = await decompress(message, this.#reader.bytesMax);
      if (this.#isGone) return;
      const read = readMessage(plain);
      const isCompressed = wantsCompressed(message);
      if (plain.length > SMALL_BYTES) await this.#doLarge(read, isCompressed);
      else await this.#answer(read, isCompressed);
    } catch (error) {
      this.#breakOff(error);
    }
  }

  async #doLarge(message: Message, isCompressed: boolean): Promise<void> {
    try {
      for (const _ of checkSequences(message)) {
        await new Promise<void>((resolve) => this.#server.clock.soon(resolve));
      }
      if (!this.#isGone) await this.#answer(message, isCompressed);
    } catch (error) {
      this.#breakOff(error);
    }
  }

  #do(bytes: Buffer, isCompressed: boolean): void {
    const message = readMessage(bytes);
    if (message.allowsMore === true) this.#repeatable = bytes;
    if (this.#passesOn && !isHello(message)) {
      this.#wait(this.#passOn(bytes));
      return;
    }
    const isLarge = bytes.length > SMALL_BYTES;
    const answered = isLarge
      ? this.#doLarge(message, isCompressed)
      : this.#answer(message, isCompressed);
    if (answered !== undefined) this.#wait(answered);
  }

  #answer(message: Message, isCompressed: boolean): Promise<void> | undefined {
    const askedAt = this.#server.clock.monotonic();
    this.client.hasWaited = false;
    const reply = (isTracing() ? dispatchInSpan : dispatch)(this.client, message, this.#commands);
    const send = (made: Reply): Promise<void> | undefined => {
      this.client.running = undefined;
      if (!this.client.hasWaited) this.#tellTime(askedAt, made.settled);
      return this.#send(message, made, isCompressed);
    };
    return reply instanceof Promise ? reply.then(send) : send(reply);
  }

  #tellTime(askedAt: number, settled: Promise<void> | undefined): void {
    const { onAnswered, clock } = this.#server;
    if (onAnswered === undefined) return;
    const tell = (): void => onAnswered(clock.monotonic() - askedAt);
    if (settled === undefined) tell();
    else settled.then(tell, tell);
  }

  #send(message: Message, reply: Reply, isCompressed: boolean): Promise<void> | undefined {
    if (this.#isGone) return undefined;
    if (reply.isCut === true) {
      this.destroy();
      return undefined;
    }
    const hasMore = this.#noteRepetition(message);
    if (!message.wantsAnswer) return undefined;
    const bytes = answerMessage(message, reply.document);
    if (hasMore) announceMore(bytes);
    if (isCompressed) {
      return compress(bytes).then((compressed) => this.#add(message, reply, compressed));
    }
    this.#add(message, reply, bytes);
    return undefined;
  }

  /** Returns whether the message is to be answered again. */
  #noteRepetition(message: Message): boolean {
    const { client } = this;
    const isAllowed = message.allowsMore === true && message.wantsAnswer;
    const hasMore = isAllowed && client.awaitedVersion !== undefined;
    this.#repeated = hasMore ? message : undefined;
    client.sentVersion = hasMore ? client.awaitedVersion : undefined;
    client.awaitedVersion = undefined;
    return hasMore;
  }

  #add(message: Message, { settled, instead }: Reply, bytes: Buffer): void {
    this.#server.traffic.network.bytesOut += bytes.length;
    if (settled === undefined) this.#output.add(bytes);
    else this.#output.addWhen(settled, bytes, (error) => answerMessage(message, instead(error)));
  }

  /** Does nothing more until `promise` settles. */
  #wait(promise: Promise<void>): void {
    this.#isBusy = true;
    const goOn = (): void => {
      this.#isBusy = false;
      if (!this.#isGone) this.#work();
    };
    promise.then(goOn, goOn);
  }

  /**
   * The node that leads answers this message, and all that the client sends from now on. Resolves
   * only if that failed: with the error as the answer.
   */
  async #passOn(bytes: Buffer): Promise<void> {
    const { leader } = this.#server;
    if (leader === undefined) return;
    this.#isPassedOn = true;
    try {
      const connection = await leader.connect(this.#socket);
      if (this.#isGone) {
        connection.destroy();
        return;
      }
      connection.write(Buffer.concat([bytes, this.#reader.takeRest()]));
      this.#served.pipeTo(connection, this.#server.clock);
    } catch (error) {
      this.#isPassedOn = false;
      const answer = encodeAnswer(failureAnswer(error), this.#server.time.fields());
      this.#output.add(answerMessage({ requestId: requestIdOf(bytes), isOld: false }, answer));
      if (this.#server.isClosing) this.closeSoon();
      return;
    }
    // Nothing is done here any more.
    await new Promise(() => {});
  }

  /** What comes is no message: nothing behind it can be understood. */
  #breakOff(error: unknown): void {
    if (error instanceof ProtocolError) this.#isClosing = true;
    else this.#server.onFault(error, "");
    if (!this.#isClosing || this.#isBusy) this.destroy();
  }

  #settle(): void {
    if (this.#isClosing) return this.#endIfDone();
    const isDone = this.client.isRefused && !this.#isBusy && this.#output.empty;
    if (!isDone || this.#linger !== undefined) return;
    // Refusals need no database, so a hand-over does not wait for them.
    this.#linger = this.#server.clock.after(REFUSING_MS, () => this.destroy());
    this.#leaveServer();
  }

  #leaveServer(): void {
    this.#server.clients.remove(this.client);
    this.client.reset();
    this.#isOver();
  }

  #endIfDone(): void {
    if (!this.#isClosing || this.#isBusy || !this.#output.empty) return;
    if (this.#linger !== undefined) return;
    this.#linger = this.#server.clock.after(LINGER_MS, () => this.destroy());
    if (this.#served.isLeaving && this.client.login === undefined) {
      const hello = this.#repeated === undefined ? [] : [this.#repeatable];
      const unread = Buffer.concat([...hello, this.#reader.takeRest()]);
      this.#served.suspend({ state: stateOf(this.client), unread });
      return;
    }
    this.#socket.end();
    this.#socket.resume();
  }

  #closed(): void {
    if (this.#isGone) return;
    this.#isGone = true;
    this.#isClosing = true;
    this.#linger?.cancel();
    this.#leaveRoom?.();
    this.#output.ended();
    this.#leaveServer();
  }
}

function isHello({ body }: Message): boolean {
  return /^(?:hello|ismaster)$/i.test(commandNameOf(body));
}
