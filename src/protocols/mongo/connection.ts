/**
 * Handles one MongoDB connection: reads messages, runs their commands one at a time, and replies in
 * order. A reply is sent once the data it reports is durable; meanwhile the next command runs.
 *
 *   idle <── message ──> working ── blocked by a slow command, or by a client that does not read
 *   any ── a handover ──> closing ──> suspended (suspendable-socket.ts)
 *   any ── the node stops, or loses its lease ──> refusing (commands fail) ──> closed
 *   any ── protocol error, shutdown ──> closing (pending replies are sent) ──> closed
 *
 * A follower answers hello itself. From the first other command on, it proxies the connection to
 * the leader. A hello that waits for topology changes (topology-tracker.ts) gets repeated replies
 * if the client sets exhaustAllowed.
 *
 * Memory is limited for one message (`MESSAGE_BYTES_MAX`, less before login), and for queued input
 * and unread replies (connection-allowance.ts).
 */
import type { Timer } from "../../ports/clock.ts";
import { isTracing } from "../../ports/tracing.ts";
import { ConnectionAllowance, INPUT_WAITING_BYTES } from "../connection-allowance.ts";
import { SMALL_MESSAGE_BYTES } from "../message-allowance.ts";
import type { SuspendedConnectionStore, ClientSocket } from "../open-port.ts";
import { OutputQueue } from "../resp/output-queue.ts";
import type { OutputFlushScheduler } from "../resp/output-queue.ts";
import { sentBytesOf } from "../sent-bytes.ts";
import { SuspendableSocket } from "../suspendable-socket.ts";
import { restoreClientState, saveClientState } from "./client-state.ts";
import type { SavedClientState } from "./client-state.ts";
import { MongoClient } from "./client.ts";
import type { ClientConnection } from "./client.ts";
import { dispatchCommandInSpan } from "./command-spans.ts";
import type { CommandLookup } from "./command.ts";
import { dispatchMongoCommand } from "./dispatch.ts";
import type { PendingReply } from "./dispatch.ts";
import type { MongoServer } from "./mongo-server.ts";
import { closeCursorOfReply } from "./repeatable-read.ts";
import { encodeReply } from "./request/reply.ts";
import { asNodeUnavailable, errorReply } from "./request/failure.ts";
import {
  compressMessage,
  compressedOpcode,
  decompressMessage,
  shouldCompressReply,
} from "./wire/compression.ts";
import {
  setMoreToComeFlag,
  encodeReplyMessage,
  validateDocumentSequences,
  commandNameOf,
  opcodeOf,
  parseRequestMessage,
  requestIdOf,
  SYNC_VALIDATION_BYTES_MAX,
} from "./wire/message.ts";
import type { RequestMessage } from "./wire/message.ts";
import {
  MESSAGE_BYTES_MAX,
  MessageReader,
  PRE_AUTH_MESSAGE_BYTES_MAX,
} from "./wire/message-reader.ts";
import { ProtocolError } from "./wire/protocol-error.ts";
import { nextSlice, schedulerOf } from "../../ports/scheduler.ts";
import { ClientWork } from "../client-work.ts";

/**
 * How long a closing connection stays open after its last reply, so that a client that is still
 * sending can read it.
 */
const LINGER_MS = 5_000;
/**
 * How long a connection keeps rejecting commands before it closes, so that the driver learns that
 * this node is no longer the leader.
 */
const REFUSING_MS = 1_000;

/** The dependencies that all connections of a listener share. */
export interface MongoConnectionDependencies {
  readonly turn: OutputFlushScheduler;
  readonly commands: CommandLookup;
  readonly handover?: SuspendedConnectionStore | undefined;
}

export class MongoConnection implements ClientConnection {
  readonly client: MongoClient;
  /** Resolves when the connection has closed, has been handed over, or only rejects commands. */
  readonly closed: Promise<void>;
  #resolveClosed: () => void = () => {};
  readonly #server: MongoServer;
  readonly #commands: CommandLookup;
  readonly #socket: ClientSocket;
  readonly #served: SuspendableSocket;
  readonly #resumed: SavedClientState | undefined;
  readonly #reader = new MessageReader();
  readonly #output: OutputQueue;
  readonly #allowance: ConnectionAllowance;
  /** Whether an asynchronous command is in progress. */
  #isBusy = false;
  #isWorking = false;
  #isClosing = false;
  #inputEnded = false;
  #isDisconnected = false;
  #isProxied = false;
  #linger: Timer | undefined;
  /** The streaming hello to answer again, if its last reply had the moreToCome flag. */
  #repeated: RequestMessage | undefined;
  /** The last request with exhaustAllowed, which the next listener replays after a handover. */
  #repeatable: Buffer = Buffer.alloc(0);

  constructor(
    server: MongoServer,
    socket: ClientSocket,
    { turn, commands, handover }: MongoConnectionDependencies,
  ) {
    this.#server = server;
    this.#commands = commands;
    this.#socket = socket;
    this.#allowance = new ConnectionAllowance(server.clients.allowance, {
      resume: () => this.#work(),
      disconnect: () => this.destroy(),
      sentBytes: () => sentBytesOf(socket),
      isBackedUp: () => socket.isPaused() || this.#reader.waitingBytes > INPUT_WAITING_BYTES,
    });
    this.#output = new OutputQueue(socket, turn, {
      onRoom: () => this.#work(),
      onEmpty: () => this.#closeOrLingerIfDone(),
    });
    this.client = new MongoClient(server, this);
    server.clients.add(this.client);
    this.closed = new Promise((resolve) => {
      this.#resolveClosed = resolve;
    });
    const events = { data: this.#onData, end: this.#onEnd, close: () => this.#closed() };
    this.#served = new SuspendableSocket(socket, events, handover);
    this.#resumed = socket.clientState as SavedClientState | undefined;
    if (this.#resumed !== undefined) restoreClientState(this.client, this.#resumed);
  }

  readonly #onData = (chunk: Buffer): void => {
    if (this.#isClosing) return;
    this.#server.traffic.network.bytesIn += chunk.length;
    this.#reader.push(chunk);
    this.#work();
    const isFull = this.#reader.waitingBytes > INPUT_WAITING_BYTES;
    if (isFull && !this.#canProcess) this.#socket.pause();
  };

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
    // Prefer the TLS server name, because the certificate is valid for the name that the client
    // used.
    const name = "servername" in this.#socket ? this.#socket.servername : undefined;
    const host = typeof name === "string" ? name : localAddress.replace(/^::ffff:/, "");
    return `${host.includes(":") ? `[${host}]` : host}:${localPort}`;
  }

  get isWaiting(): boolean {
    return this.#isBusy;
  }

  closeSoon(): void {
    if (this.#isClosing || this.#isProxied) return;
    this.#isClosing = true;
    this.client.cancelWait?.("timeout");
    if (!this.#isWorking) this.#endIfDone();
  }

  /**
   * Drains the connection when a cluster node's listener closes. Unless another listener takes it
   * over, commands in flight get an error instead of a disconnect: the Node.js driver retries only
   * the first write that loses its connection, but every write that gets a retryable error.
   */
  leaveSoon(): void {
    if (this.#isClosing || this.#isProxied) return;
    if (this.#served.beginHandover()) return this.closeSoon();
    this.client.isRefused = true;
    this.client.cancelWait?.("timeout");
    if (!this.#isWorking) this.#closeOrLingerIfDone();
  }

  moveTo(process: number): void {
    if (this.#isClosing || this.client.login !== undefined) return;
    if (this.#served.beginMove(process)) this.closeSoon();
  }

  destroy(): void {
    this.#isClosing = true;
    this.#socket.destroy();
  }

  get #shouldProxy(): boolean {
    return this.#server.leader !== undefined && !this.client.isRefused;
  }

  get #canProcess(): boolean {
    if (this.#isBusy || this.#isClosing) return false;
    return !this.#allowance.mustRead(this.#output.bytes);
  }

  /** Runs the buffered commands until the input is exhausted or the connection has to wait. */
  #work(): void {
    if (this.#isWorking) return;
    this.#isWorking = true;
    this.#allowance.setUnread(this.#output.bytes);
    try {
      while (this.#canProcess) {
        if (this.#repeated !== undefined && !this.#inputEnded) {
          this.#repeat(this.#repeated);
          continue;
        }
        this.#reader.bytesMax = this.client.isLoggedIn
          ? MESSAGE_BYTES_MAX
          : PRE_AUTH_MESSAGE_BYTES_MAX;
        const message = this.#reader.next();
        if (message === undefined) {
          this.#isClosing = this.#inputEnded;
          if (!this.#allowance.receive(this.#reader.waitingBytes)) this.#socket.pause();
          break;
        }
        this.#allowance.start();
        if (opcodeOf(message) !== compressedOpcode) this.#handle(message, false);
        else
          this.#wait(
            this.#shouldProxy ? this.#proxyToLeader(message) : this.#handleCompressed(message),
          );
      }
    } catch (error) {
      this.#closeAfterError(error);
    }
    this.#isWorking = false;
    const isRead = this.#canProcess && !this.#allowance.isWaiting;
    if (isRead && this.#socket.isPaused()) this.#socket.resume();
    this.#closeOrLingerIfDone();
  }

  #repeat(message: RequestMessage): void {
    const answered = this.#answer(message, false);
    if (answered !== undefined) this.#wait(answered);
  }

  async #handleCompressed(message: Buffer): Promise<void> {
    try {
      const plain = await decompressMessage(message, this.#reader.bytesMax);
      if (this.#isDisconnected) return;
      const read = parseRequestMessage(plain);
      const isCompressed = shouldCompressReply(message);
      if (plain.length > SYNC_VALIDATION_BYTES_MAX) await this.#handleLarge(read, isCompressed);
      else await this.#answer(read, isCompressed);
    } catch (error) {
      this.#closeAfterError(error);
    }
  }

  async #handleLarge(message: RequestMessage, isCompressed: boolean): Promise<void> {
    try {
      for (const _ of validateDocumentSequences(message)) {
        await nextSlice(this.#server.clock);
      }
      if (!this.#isDisconnected) await this.#answer(message, isCompressed);
    } catch (error) {
      this.#closeAfterError(error);
    }
  }

  #handle(bytes: Buffer, isCompressed: boolean): void {
    const message = parseRequestMessage(bytes);
    if (message.allowsMore === true) this.#repeatable = bytes;
    if (this.#shouldProxy && !isHello(message)) {
      this.#wait(this.#proxyToLeader(bytes));
      return;
    }
    const isLarge = bytes.length > SYNC_VALIDATION_BYTES_MAX;
    const answered = isLarge
      ? this.#handleLarge(message, isCompressed)
      : this.#answer(message, isCompressed);
    if (answered !== undefined) this.#wait(answered);
  }

  #answer(message: RequestMessage, isCompressed: boolean): Promise<void> | undefined {
    const { clock } = this.#server;
    const requestedAt = clock.monotonic();
    const run = () => this.#run(message, isCompressed, requestedAt);
    // Drivers give up on a server that answers their heartbeats late.
    if (isHello(message)) return run();
    const turn = schedulerOf(clock).admit(new ClientWork(this.client), requestedAt);
    return turn === undefined ? run() : turn.then(() => (this.#isDisconnected ? undefined : run()));
  }

  #run(
    message: RequestMessage,
    isCompressed: boolean,
    requestedAt: number,
  ): Promise<void> | undefined {
    this.client.hasWaited = false;
    this.client.requestedAt = requestedAt;
    const reply = (isTracing() ? dispatchCommandInSpan : dispatchMongoCommand)(
      this.client,
      message,
      this.#commands,
    );
    const send = (made: PendingReply): Promise<void> | undefined => {
      this.client.running = undefined;
      const postponed = this.#dropIfNoRoom(made);
      if (postponed !== undefined) return this.#repeatRead(message, isCompressed, postponed);
      if (!this.client.hasWaited) this.#reportLatency(requestedAt, made.settled);
      return this.#send(message, made, isCompressed);
    };
    return reply instanceof Promise ? reply.then(send) : send(reply);
  }

  /** Returns a promise if the reply was dropped. It resolves when the read may run again. */
  #dropIfNoRoom({ document, isRepeatable, isCut }: PendingReply): Promise<void> | undefined {
    if (document.length <= SMALL_MESSAGE_BYTES || this.client.isRepeating) return undefined;
    if (isRepeatable !== true || isCut === true) return undefined;
    const postponed = this.#allowance.postponeReply(document.length);
    if (postponed !== undefined) closeCursorOfReply(this.#server, document);
    return postponed;
  }

  async #repeatRead(
    message: RequestMessage,
    isCompressed: boolean,
    postponed: Promise<void>,
  ): Promise<void> {
    await postponed;
    this.client.isRepeating = true;
    try {
      if (!this.#isDisconnected) await this.#answer(message, isCompressed);
    } finally {
      this.client.isRepeating = false;
      this.#allowance.endRepeat(this.#output.bytes);
    }
  }

  #reportLatency(requestedAt: number, settled: Promise<void> | undefined): void {
    const { onAnswered, clock } = this.#server;
    if (onAnswered === undefined) return;
    const reportLatency = (): void => onAnswered(clock.monotonic() - requestedAt);
    if (settled === undefined) reportLatency();
    else settled.then(reportLatency, reportLatency);
  }

  #send(
    message: RequestMessage,
    reply: PendingReply,
    isCompressed: boolean,
  ): Promise<void> | undefined {
    if (this.#isDisconnected) return undefined;
    if (reply.isCut === true) {
      this.destroy();
      return undefined;
    }
    const hasMore = this.#recordStreamingHello(message);
    if (!message.wantsAnswer) return undefined;
    const bytes = encodeReplyMessage(message, reply.document);
    if (hasMore) setMoreToComeFlag(bytes);
    if (isCompressed) {
      return compressMessage(bytes).then((compressed) => this.#add(message, reply, compressed));
    }
    this.#add(message, reply, bytes);
    return undefined;
  }

  /** Records and returns whether the message is a streaming hello that will get another reply. */
  #recordStreamingHello(message: RequestMessage): boolean {
    const { client } = this;
    const isAllowed = message.allowsMore === true && message.wantsAnswer;
    const hasMore = isAllowed && client.awaitedVersion !== undefined;
    this.#repeated = hasMore ? message : undefined;
    client.sentVersion = hasMore ? client.awaitedVersion : undefined;
    client.awaitedVersion = undefined;
    return hasMore;
  }

  #add(message: RequestMessage, { settled, instead }: PendingReply, bytes: Buffer): void {
    this.#server.traffic.network.bytesOut += bytes.length;
    if (settled === undefined) this.#output.add(bytes);
    else
      this.#output.addWhen(settled, bytes, (error) => encodeReplyMessage(message, instead(error)));
    this.#allowance.setUnread(this.#output.bytes);
  }

  /** Suspends command processing until `promise` settles. */
  #wait(promise: Promise<void>): void {
    this.#isBusy = true;
    const { stalls } = schedulerOf(this.#server.clock);
    const work = new ClientWork(this.client);
    stalls.openRequest(work);
    const goOn = (): void => {
      stalls.closeRequest(work);
      this.#isBusy = false;
      if (!this.#isDisconnected) this.#work();
    };
    promise.then(goOn, goOn);
  }

  /**
   * Proxies this message and the rest of the connection to the leader. Resolves only if that fails,
   * after queuing an error reply.
   */
  async #proxyToLeader(bytes: Buffer): Promise<void> {
    const { leader } = this.#server;
    if (leader === undefined) return;
    this.#isProxied = true;
    try {
      const connection = await leader.connect(this.#socket);
      if (this.#isDisconnected) {
        connection.destroy();
        return;
      }
      this.#allowance.forward(connection, Buffer.concat([bytes, this.#reader.takeRest()]));
      this.#served.pipeTo(connection, this.#server.clock);
    } catch (error) {
      this.#isProxied = false;
      const answer = encodeReply(errorReply(asNodeUnavailable(error)), this.#server.time.fields());
      this.#output.add(encodeReplyMessage({ requestId: requestIdOf(bytes), isOld: false }, answer));
      if (this.#server.isClosing) this.closeSoon();
      return;
    }
    // Never resolve, so that this connection processes no more commands locally.
    await new Promise(() => {});
  }

  /**
   * Closes the connection after a message could not be read, because the following input cannot be
   * parsed either.
   */
  #closeAfterError(error: unknown): void {
    if (error instanceof ProtocolError) this.#isClosing = true;
    else this.#server.onFault(error, "");
    if (!this.#isClosing || this.#isBusy) this.destroy();
  }

  #closeOrLingerIfDone(): void {
    if (this.#isClosing) return this.#endIfDone();
    const isDone = this.client.isRefused && !this.#isBusy && this.#output.empty;
    if (!isDone || this.#linger !== undefined) return;
    // Keep rejecting commands for a while, but unregister the client now. Rejecting needs no
    // database, so the handover need not wait for it.
    this.#linger = this.#server.clock.after(REFUSING_MS, () => this.destroy());
    this.#leaveServer();
  }

  #leaveServer(): void {
    this.#server.clients.remove(this.client);
    this.client.reset();
    this.#resolveClosed();
  }

  #endIfDone(): void {
    if (!this.#isClosing || this.#isBusy || !this.#output.empty) return;
    if (this.#linger !== undefined) return;
    this.#linger = this.#server.clock.after(LINGER_MS, () => this.destroy());
    if (this.#served.isHandingOver && this.client.login === undefined) {
      const hello = this.#repeated === undefined ? [] : [this.#repeatable];
      const unread = Buffer.concat([...hello, this.#reader.takeRest()]);
      this.#served.suspend({ state: saveClientState(this.client), unread });
      return;
    }
    this.#socket.end();
    this.#socket.resume();
  }

  #closed(): void {
    if (this.#isDisconnected) return;
    this.#isDisconnected = true;
    this.#isClosing = true;
    this.#linger?.cancel();
    this.#allowance.close();
    this.#output.ended();
    this.#leaveServer();
  }
}

function isHello({ body }: RequestMessage): boolean {
  return /^(?:hello|ismaster)$/i.test(commandNameOf(body));
}
