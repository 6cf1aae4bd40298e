/**
 * Serves one RESP connection: reads requests, runs commands one at a time, and sends the replies in
 * order.
 *
 * All commands of a received chunk run back to back. Their replies go out in one write, once
 * everything that they read or wrote is durable. So a chunk waits at most once, and reads of
 * durable state do not wait. If a write is lost, the first reply that depends on it and all later
 * replies become errors.
 *
 *   idle <── input arrives or runs out ──> working <──> waiting, for one of:
 *            its turn, a handler, capacity in the log, the client reading its replies
 *   any ── QUIT, protocol error, shutdown ──> closing (replies are sent) ──> closed, or suspended
 *
 * A client is unregistered as soon as its connection is closing and no command is running.
 *
 * Memory is bounded for one request (limits.queryBytes), for pending requests and unread replies
 * (connection-allowance.ts), and for unread pushes (PUSH_BYTES_MAX).
 */
import { nextSlice } from "../../ports/scheduler.ts";
import { isTracing } from "../../ports/tracing.ts";
import { ConnectionAllowance, INPUT_WAITING_BYTES } from "../connection-allowance.ts";
import { SMALL_MESSAGE_BYTES } from "../message-allowance.ts";
import type { SuspendedConnectionStore, ClientSocket } from "../open-port.ts";
import { sentBytesOf } from "../sent-bytes.ts";
import { paceCleanup } from "../paced-close.ts";
import { SuspendableSocket } from "../suspendable-socket.ts";
import { useSharedReadBuffer } from "../shared-read-buffer.ts";
import { checkManyKeysInSlices } from "./access.ts";
import { restoreClientState, saveClientState } from "./client-state.ts";
import { ConnectedClient } from "./client.ts";
import { CommandTracer } from "./command-spans.ts";
import { CommandTimer } from "./command-timer.ts";
import { waitUntilCommandMayStart as admissionOf } from "./command-writes.ts";
import type { ClientConnection, CommandSpec, ReplyPlaceholder } from "./command.ts";
import { dispatchRespCommand, willCommandBeRejected } from "./dispatch.ts";
import type { RespRequest } from "./dispatch.ts";
import { looksLikeHttp } from "./http-request.ts";
import { LeaderForwarder } from "./leader-forwarder.ts";
import { LingeringClose } from "./lingering-close.ts";
import { OutputQueue } from "./output-queue.ts";
import type { OutputFlushScheduler } from "./output-queue.ts";
import {
  ARGUMENTS_AT_ONCE_MAX,
  ProtocolError,
  RequestParser,
  defaultRequestLimits,
  unauthenticatedRequestLimits,
} from "./parser.ts";
import { isRepeatableRead } from "./repeatable-read.ts";
import { errorReplyText } from "./reply-error.ts";
import { ReplyWriter } from "./reply-writer.ts";
import type { SharedReplyBuffer } from "./reply-writer.ts";
import type { RespServerState } from "./resp-server.ts";
import { CommandTurns } from "./command-turns.ts";

/** The limit on pending requests for a client whose password is still being verified. */
const UNAUTHENTICATED_INPUT_BYTES = 64 * 1024;
/** A push closes the connection if the client has more than this many unread bytes. */
const PUSH_BYTES_MAX = 32 * 1024 * 1024;

/** The reply after a larger one goes into another buffer, because enlarging a buffer copies it. */
const LARGE_REPLY_BYTES = 64 * 1024;

/** The output resources that all connections of a listener share. */
export interface SharedOutputResources {
  readonly slab: SharedReplyBuffer;
  readonly turn: OutputFlushScheduler;
  readonly handover?: SuspendedConnectionStore | undefined;
}

export class RespServerConnection implements ClientConnection {
  readonly client: ConnectedClient;
  /**
   * Resolves when the connection has been closed or handed over, and the client is unregistered.
   */
  readonly closed: Promise<void>;
  #resolveClosed: () => void = () => {};
  readonly #server: RespServerState;
  readonly #socket: ClientSocket;
  readonly #served: SuspendableSocket;
  /** The client state to pass to the next listener in a handover. */
  #handoverState: object | undefined;
  readonly #parser = new RequestParser();
  readonly #reply: ReplyWriter;
  readonly #output: OutputQueue;
  readonly #allowance: ConnectionAllowance;
  readonly #timer: CommandTimer;
  readonly #turns: CommandTurns;
  readonly #linger: LingeringClose;
  /** Forwards requests to the leader. It is set only on a follower. */
  readonly #forwarder: LeaderForwarder | undefined;
  /** The trace spans of the commands. It is set only if tracing is enabled. */
  readonly #spans: CommandTracer | undefined;
  /** Whether the connection is waiting for an asynchronous command or for admission. */
  #waiting = false;
  /** Whether the running command is a blocking command, which may wait for another client. */
  #blocked = false;
  /** Whether the rest of a command with very many arguments is parsed in a later time slice. */
  #isParserPaused = false;
  /** Whether pushes wait for the running command, whose reply they may invalidate. */
  #delaysPushes = false;
  /** Whether the next command is delayed by a pause, an exclusive transaction or backpressure. */
  #held = false;
  /** Resolves when the command that has just dropped its reply may run again. */
  #postponed: Promise<void> | undefined;
  /** The last command name, cached together with the result of its lookup. */
  #lastName: Buffer | undefined;
  #lastSpec: CommandSpec | undefined;
  /** Whether execution is paused because the client has too many unread replies. */
  #stalled = false;
  /** Whether the client has closed its sending side. */
  #inputEnded = false;
  #executing = false;
  #closing = false;
  /** Whether the client has been unregistered, after which it receives no more pushes. */
  #isUnregistered = false;
  /** Whether the server has removed the client, which may follow `#isUnregistered` in a later turn. */
  #isRemoved = false;
  #isClosed = false;
  /** The offset of the first reply that depends on an in-flight write, or -1 if there is none. */
  #dependentFrom = -1;
  #dependents = 0;
  /**
   * Counts flushes in the middle of a command, which invalidate saved offsets in the reply writer.
   */
  #flushes = 0;
  /** The pushes that arrived while a command was running. They are sent after its reply. */
  #pushes: Buffer[] = [];

  constructor(
    server: RespServerState,
    socket: ClientSocket,
    { slab, turn, handover }: SharedOutputResources,
  ) {
    this.#server = server;
    this.#socket = socket;
    this.#timer = new CommandTimer(server);
    this.#linger = new LingeringClose(socket, server.clock, () => this.destroy());
    this.#reply = new ReplyWriter(slab);
    this.#reply.onError = server.clients.stats.error;
    this.#spans = isTracing() ? new CommandTracer(this.#reply) : undefined;
    this.#allowance = new ConnectionAllowance(server.clients.allowance, {
      resume: () => this.#work(),
      disconnect: () => this.destroy(),
      sentBytes: () => sentBytesOf(socket),
      isBackedUp: () => socket.isPaused() || this.#parser.waitingBytes > INPUT_WAITING_BYTES,
    });
    this.#output = new OutputQueue(socket, turn, {
      onRoom: () => {
        this.#allowance.setUnread(this.#output.bytes);
        if (this.#stalled) this.#work();
      },
      onEmpty: () => this.#endIfDone(),
      counts: server.clients.counts,
    });
    this.client = new ConnectedClient(server, {
      id: server.clients.nextId(),
      session: server.engine.openSession(),
      connection: this,
      remoteAddress: `${socket.remoteAddress}:${socket.remotePort}`,
      localAddress: `${socket.localAddress}:${socket.localPort}`,
      connectedAt: server.clock.now(),
      encoder: server.encoder,
    });
    this.#turns = new CommandTurns(this.client);
    server.add(this.client);
    useSharedReadBuffer(socket);
    this.closed = new Promise((resolve) => {
      this.#resolveClosed = resolve;
    });
    const events = {
      data: (chunk: Buffer) => this.#onData(chunk),
      end: () => this.#onEnd(),
      error: () => this.client.cancelWait?.("gone"),
      close: () => this.#onClose(),
    };
    this.#served = new SuspendableSocket(socket, events, handover);
    if (server.leader !== undefined) {
      this.#forwarder = new LeaderForwarder(server.leader, {
        client: this.client,
        socket,
        served: this.#served,
        parser: this.#parser,
        allowance: this.#allowance,
        reply: this.#reply,
        wait: (promise, next) => this.#wait(promise, next),
        run: (request) => this.#runWhenAllowed(request),
        onReply: (start) => this.#replied(start),
        isClosed: () => this.#isClosed,
      });
    }
    if (socket.clientState !== undefined) restoreClientState(this.client, socket.clientState);
    this.#reply.version = this.client.version;
  }

  get waitingBytes(): { readonly input: number; readonly output: number } {
    // As in Redis, requests count as pending input until all commands that arrived with them are
    // done.
    const input = this.#executing ? this.#parser.bufferedBytes : this.#parser.waitingBytes;
    return { input, output: this.#output.bytes };
  }

  isBlocked(isHeld: boolean): boolean {
    if (!this.#waiting) return false;
    const isCommitting = this.client.lastCommand?.group === "transactions";
    return this.#held || this.#blocked || isCommitting || isHeld;
  }

  push(bytes: Buffer): void {
    if (this.#isClosed || this.#isUnregistered) return;
    // Queue pushes while a command runs on another shard, because a push from there can arrive
    // before the reply that it must follow.
    const isRouted = this.client.router !== undefined && this.#waiting;
    if (this.#executing || this.#delaysPushes || (isRouted && !this.#blocked && !this.#held)) {
      this.#pushes.push(bytes);
      return;
    }
    this.#output.add(bytes);
    if (this.#output.bytes > PUSH_BYTES_MAX) this.destroy();
  }

  whenSent(callback: (isSent: boolean) => void): void {
    this.#output.whenSent(callback);
  }

  expect(last: ReplyPlaceholder | undefined): ReplyPlaceholder {
    if (this.#reply.length > 0) {
      this.#flushes++;
      this.#flush();
    }
    return this.#output.reserveReply(last);
  }

  get socketBytes(): number {
    return this.#output.socketBytes;
  }

  /** Closes or hands over the connection, because the listener is shutting down. */
  drain(): void {
    if (!this.isEnding && this.#forwarder?.ownsConnection !== true) this.#served.beginHandover();
    this.closeAfterReplies();
  }

  closeAfterReplies(): void {
    if (this.#closing || this.#forwarder?.ownsConnection === true) return;
    this.#closing = true;
    if (this.#executing) this.#linger.skipQuietPeriod();
    // A blocked command could wait forever, so end it with an empty reply.
    if (this.#blocked) this.client.cancelWait?.("timeout");
    if (!this.#executing) this.#endIfDone();
  }

  get isEnding(): boolean {
    return this.#closing || this.#inputEnded;
  }

  destroy(): void {
    this.#closing = true;
    // Cancel now, because a blocked command must not take data before the "close" event arrives.
    this.client.cancelWait?.("gone");
    this.#socket.destroy();
  }

  #onData(chunk: Buffer): void {
    if (this.#closing) {
      this.#linger.onInput();
      return;
    }
    const now = this.#server.clock.monotonic();
    this.client.lastCommandAt = now;
    this.#server.clients.received(chunk.length, now);
    if (!this.#waiting) this.#timer.received(now);
    try {
      this.#parser.push(chunk);
    } catch (error) {
      this.#failProtocol(error);
      return;
    }
    this.#work();
    const limit = this.client.authenticated ? INPUT_WAITING_BYTES : UNAUTHENTICATED_INPUT_BYTES;
    if (this.#parser.waitingBytes > limit && !this.#canContinue()) this.#socket.pause();
  }

  /** Handles the end of input. Pending commands still run, but a blocked command is aborted. */
  #onEnd(): void {
    this.#inputEnded = true;
    if (this.#blocked && this.client.isBeingServed !== true) this.destroy();
    else this.#work();
  }

  /** Runs the received commands until none is left or the connection has to wait. */
  #work(): void {
    if (this.#executing) return;
    // Loop, because the socket may send the pending replies synchronously, and then no "drain"
    // event resumes the work.
    do this.#workUntilStalled();
    while (this.#stalled && this.#canContinue());
    // As in Redis, an unauthenticated client may not make the server buffer replies.
    if (this.#stalled && !this.client.authenticated) this.destroy();
    const mayResume = this.#socket.isPaused() && !this.#allowance.isWaiting;
    if (mayResume && this.#canContinue()) this.#socket.resume();
    if (this.#closing) this.#endIfDone();
  }

  #workUntilStalled(): void {
    this.#executing = true;
    try {
      while (this.#canContinue()) {
        this.#parser.limits = this.client.authenticated
          ? defaultRequestLimits
          : unauthenticatedRequestLimits;
        if (this.#parser.next(ARGUMENTS_AT_ONCE_MAX)) {
          const before = this.#reply.length;
          this.#startCommand();
          if (this.#waiting) break;
          if (this.#reply.length - before > LARGE_REPLY_BYTES && !this.#closing) this.#flush();
          if (!this.#admitQueue()) break;
        } else if (this.#parser.wantsPause) {
          void this.#pauseParser();
        } else {
          this.#closing = this.#inputEnded;
          this.#awaitInput();
          break;
        }
      }
    } catch (error) {
      this.#failProtocol(error);
    }
    this.#executing = false;
    this.#turns.end();
    this.#flush();
    this.#timer.pause();
    this.#allowance.setUnread(this.#output.bytes);
  }

  #awaitInput(): void {
    // Other requests may be waiting for a transaction, which has memory limits of its own.
    const { session, queue } = this.client;
    const queuedBytes = queue?.memoryBytes ?? 0;
    const bytes =
      session.transaction === undefined ? queuedBytes + this.#parser.incompleteBytes : 0;
    if (!this.#allowance.receive(bytes)) this.#socket.pause();
  }

  /** Counts a large MULTI between its commands, because a fast client's input never runs out. */
  #admitQueue(): boolean {
    const bytes = this.client.queue?.memoryBytes ?? 0;
    if (bytes <= SMALL_MESSAGE_BYTES || this.client.session.transaction !== undefined) return true;
    if (this.#allowance.receive(bytes)) return true;
    this.#socket.pause();
    return false;
  }

  async #pauseParser(): Promise<void> {
    this.#isParserPaused = true;
    const next = () => nextSlice(this.#server.clock);
    await (this.client.session.transaction?.pause(next) ?? next());
    this.#isParserPaused = false;
    if (!this.#isClosed) this.#work();
  }

  #canContinue(): boolean {
    if (this.#waiting || this.#closing || this.#isParserPaused) return false;
    this.#stalled = this.#allowance.mustRead(this.#output.bytes + this.#reply.length);
    return !this.#stalled;
  }

  /** Starts the command that the parser has just read. */
  #startCommand(): void {
    const { name, args } = this.#parser;
    if (name !== this.#lastName) {
      this.#lastName = name;
      this.#lastSpec = this.#server.table.find(name);
    }
    const spec = this.#lastSpec;
    // The commands from MULTI to EXEC count as one request.
    if (this.client.queue === undefined || spec?.name === "exec") this.#allowance.start();
    if (spec === undefined && looksLikeHttp(name)) {
      this.#server.httpWarning.closed(this.client.remoteAddress);
      this.destroy();
      return;
    }
    const request: RespRequest = { name, spec, args, counts: undefined };
    if (this.#forwarder?.intercept(request) === true) return;
    const checking = spec && checkManyKeysInSlices(this.client, { spec, args });
    if (checking === undefined) return this.#runInTurn(request);
    return this.#wait(checking, () => this.#runInTurn(request));
  }

  #runInTurn(request: RespRequest): void {
    const turn = this.#turns.admit(request.spec, this.#timer.lastReading);
    if (turn === undefined) return this.#runWhenAllowed(request);
    return this.#wait(turn, () => {
      this.#turns.resume();
      this.#runWhenAllowed(request);
    });
  }

  /** Runs a command, once no pause, exclusive transaction or backpressure delays it. */
  #runWhenAllowed(request: RespRequest): void {
    const { spec, args } = request;
    const admission = spec && admissionOf(this.client, { spec, args }, willCommandBeRejected);
    if (admission === undefined || willCommandBeRejected(this.client, request)) {
      const done = this.#runTimed(request, this.#timer.start(spec));
      if (done !== undefined) this.#wait(done);
      return;
    }
    const since = this.#server.clock.monotonic();
    this.client.lastCommand = spec;
    this.#held = true;
    this.#spans?.markWaiting();
    this.#wait(admission, () => {
      this.#held = false;
      return this.#runTimed(request, since);
    });
  }

  /**
   * Runs a command and records its duration from `since`. If `since` is undefined, only the
   * asynchronous part of the command is timed.
   */
  #runTimed(request: RespRequest, since: number | undefined): void | Promise<void> {
    const done = this.#dispatch(request);
    if (done === undefined) {
      if (since !== undefined) this.#timer.stop(this.client, request, since);
      return this.#postponed && this.#repeat(request);
    }
    if (this.#blocked) return done;
    const begunAt = since ?? this.#server.clock.monotonic();
    return done.then(() => {
      this.#timer.stop(this.client, request, begunAt);
      return this.#postponed && this.#repeat(request);
    });
  }

  /** Runs a read again, once there is memory for the reply that it has dropped. */
  async #repeat({ name, spec, args }: RespRequest): Promise<void> {
    const postponed = this.#postponed;
    this.#postponed = undefined;
    this.#writePushes();
    this.#flush();
    this.#held = true;
    await postponed;
    await (spec && admissionOf(this.client, { spec, args }, willCommandBeRejected));
    await this.#turns.admit(spec, -1);
    this.#held = false;
    if (this.#isClosed) return;
    await this.#runTimed({ name, spec, args, isRepeat: true }, this.#server.clock.monotonic());
    this.#allowance.endRepeat(this.#output.bytes + this.#reply.length);
  }

  /** Dispatches one command, and does the bookkeeping for its reply. */
  #dispatch(request: RespRequest): void | Promise<void> {
    const { client } = this;
    const reply = this.#reply;
    const before = reply.length;
    const { errors } = reply;
    const flushes = this.#flushes;
    if (client.replyMode === "skip-next") client.replyMode = "skip-this";
    const spans = this.#spans;
    const done = spans
      ? spans.dispatch(client, request)
      : dispatchRespCommand(client, request, reply);
    if (done === undefined) {
      const forwarded = this.#forwarder?.afterLocalCommand(request, before, errors);
      if (forwarded !== undefined) return forwarded;
      this.#keepOrDropReply(request, this.#flushes === flushes ? before : 0);
      return undefined;
    }
    this.#blocked = request.spec?.flags.includes("blocking") === true;
    this.#delaysPushes = client.tracking !== undefined && !this.#blocked;
    // Earlier replies are flushed while the command waits, so its reply starts at offset 0.
    return done.then(() => {
      const forwarded = this.#forwarder?.afterLocalCommand(request, 0, errors);
      if (forwarded !== undefined) return forwarded;
      this.#keepOrDropReply(request, 0);
      return undefined;
    });
  }

  #keepOrDropReply(request: RespRequest, before: number): void {
    const bytes = this.#reply.length - before;
    if (bytes > SMALL_MESSAGE_BYTES && isRepeatableRead(this.client, request)) {
      this.#postponed = this.#allowance.postponeReply(bytes);
    }
    if (this.#postponed === undefined) this.#replied(before);
    else this.#reply.truncate(before);
  }

  /**
   * Counts a completed reply, and discards it if CLIENT REPLY suppresses it. Subscription
   * confirmations are pushes, so they are never discarded.
   */
  #replied(before: number): void {
    const { client } = this;
    this.#server.clients.counts.commands++;
    if (!this.#blocked) this.#timer.countReply();
    if (client.replyMode !== "on" && this.#reply.pushedAt < before) this.#reply.rewind(before);
    if (client.replyMode === "skip-this") client.replyMode = "on";
    if (this.#dependentFrom < 0 && client.session.pending) this.#dependentFrom = before;
    if (this.#dependentFrom >= 0 && this.#reply.length > before) this.#dependents++;
    if (this.#pushes.length > 0) this.#writePushes();
  }

  #writePushes(): void {
    for (const push of this.#pushes) this.#reply.raw(push);
    this.#pushes = [];
  }

  /** Suspends execution until `promise` settles, then runs `next` and the pending commands. */
  #wait(promise: Promise<void>, next?: () => void | Promise<void>): void {
    this.#waiting = true;
    this.#turns.beginWait();
    const resume = (): void => {
      this.#turns.endWait();
      this.#waiting = false;
      this.#timer.resume(this.#blocked);
      this.#blocked = this.#delaysPushes = this.client.isBeingServed = false;
      if (this.#isClosed) {
        this.#spans?.end();
        // Return the shared buffer, or each of many departed clients would allocate another.
        this.#reply.take();
        return;
      }
      if (this.#pushes.length > 0) this.#writePushes();
      // Without this, QUIT would close the socket, and a push would be sent, before the reply.
      this.#executing = true;
      const done = next?.();
      this.#executing = false;
      if (done === undefined) this.#work();
      else this.#wait(done);
    };
    promise.then(resume, resume);
  }

  /** Sends the replies once the writes that they depend on are durable. */
  #flush(): void {
    const settled = this.client.session.settled();
    this.#timer.reportLatency(settled);
    this.#spans?.end(settled);
    const from = this.#dependentFrom;
    const count = this.#dependents;
    this.#dependentFrom = -1;
    this.#dependents = 0;
    const bytes = this.#reply.take();
    if (bytes === undefined) return;
    if (settled === undefined || from < 0) {
      this.#output.add(bytes);
      return;
    }
    this.#output.addWhen(settled, bytes, (error) => {
      const errors = `-${errorReplyText(error).replaceAll(/[\r\n]+/g, " ")}\r\n`.repeat(count);
      return Buffer.concat([bytes.subarray(0, from), Buffer.from(errors)]);
    });
  }

  /** Reports a protocol error to the client and closes the connection. */
  #failProtocol(error: unknown): void {
    if (!(error instanceof ProtocolError)) this.#server.onFault(error, "");
    // While a command is waiting, disconnect without a reply: the client would mistake the error
    // for that command's reply.
    if (!(error instanceof ProtocolError) || this.#waiting) {
      this.destroy();
      return;
    }
    this.#reply.error(`ERR Protocol error: ${error.message}`);
    this.#closing = true;
    if (!this.#executing) {
      this.#flush();
      this.#endIfDone();
    }
  }

  #endIfDone(): void {
    if (!this.#closing || this.#waiting) return;
    if (!this.#isUnregistered) {
      this.#isUnregistered = true;
      if (this.#served.isHandingOver) this.#handoverState = saveClientState(this.client);
      if (this.#inputEnded && !this.client.isResetUrgent) return this.#endInTurn();
      this.#remove();
    }
    if (!this.#output.empty || this.#linger.hasStarted) return;
    this.#linger.startDeadline();
    if (this.#handoverState !== undefined) {
      this.#served.suspend({ state: this.#handoverState, unread: this.#parser.takeRest() });
      return;
    }
    this.#linger.endOutput();
  }

  /** Thousands of clients may leave together. Only what could delay other clients ends at once. */
  #endInTurn(): void {
    this.client.slot.leave();
    this.client.router?.reset?.();
    paceCleanup(this.#socket, this.#server.clock, () => {
      this.#remove();
      if (!this.#isClosed) this.#endIfDone();
    });
  }

  #remove(): void {
    if (this.#isRemoved) return;
    this.#isRemoved = true;
    this.#server.remove(this.client);
  }

  #onClose(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#closing = true;
    this.#linger.cancel();
    this.#allowance.close();
    this.#output.ended();
    this.#remove();
    this.#resolveClosed();
  }
}
