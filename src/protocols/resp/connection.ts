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
 *            a handler, capacity in the log, the client reading its replies
 *   any ── QUIT, protocol error, shutdown ──> closing (replies are sent) ──> closed, or suspended
 *
 * A client is unregistered as soon as its connection is closing and no command is running.
 *
 * Memory is bounded for pending requests (limits.queryBytes and INPUT_WAITING_BYTES), unread
 * replies (OUTPUT_WAITING_BYTES) and unread pushes (PUSH_BYTES_MAX).
 */
import type { Timer } from "../../ports/clock.ts";
import { isTracing } from "../../ports/tracing.ts";
import type { ClientKeeper, ClientSocket } from "../open-port.ts";
import { ServedSocket } from "../served-socket.ts";
import { useSharedReadBuffer } from "../shared-read-buffer.ts";
import { restoreState, stateOf } from "./client-state.ts";
import { ConnectedClient } from "./client.ts";
import { CommandSpans } from "./command-spans.ts";
import { admission as admissionOf } from "./command-writes.ts";
import type { ClientConnection, CommandSpec, ExpectedReplies, SentCommand } from "./command.ts";
import { dispatch, isRefused } from "./dispatch.ts";
import type { Request } from "./dispatch.ts";
import { isHttp } from "./http-request.ts";
import { OutputQueue } from "./output-queue.ts";
import type { WriteTurn } from "./output-queue.ts";
import { ProtocolError, RequestParser, requestLimits, strangerLimits } from "./parser.ts";
import { errorText } from "./reply-error.ts";
import { ReplyWriter } from "./reply-writer.ts";
import type { ReplySlab } from "./reply-writer.ts";
import { Relay, requestOf } from "./relay.ts";
import type { ListeningServer } from "./resp-server.ts";
import { noteTime, TIMED_EVERY } from "./run-command.ts";

/** While a command waits, the socket is paused above this many bytes of pending requests. */
const INPUT_WAITING_BYTES = 1024 * 1024;
/** The limit on pending requests for a client whose password is still being verified. */
const STRANGER_WAITING_BYTES = 64 * 1024;
/** No further command runs while the client has more than this many bytes of unread replies. */
const OUTPUT_WAITING_BYTES = 4 * 1024 * 1024;
/** A push closes the connection if the client has more than this many unread bytes. */
const PUSH_BYTES_MAX = 32 * 1024 * 1024;
/**
 * After the last reply, input is discarded until the client has been silent for this long. Closing
 * a socket with unread input would reset the connection, and the client would lose the reply. QUIT
 * skips this wait, because no further input is expected.
 */
const QUIET_MS = 50;
/** The maximum time that a socket stays open after its last reply. */
const LINGER_MS = 5_000;

/** The output resources that all connections of a listener share. */
export interface SharedOutput {
  readonly slab: ReplySlab;
  readonly turn: WriteTurn;
  readonly keeper?: ClientKeeper | undefined;
}

export class Connection implements ClientConnection {
  readonly client: ConnectedClient;
  /**
   * Resolves when the connection has been closed or handed over, and the client is unregistered.
   */
  readonly closed: Promise<void>;
  #isOver: () => void = () => {};
  readonly #server: ListeningServer;
  readonly #socket: ClientSocket;
  readonly #served: ServedSocket;
  /** The client state to pass to the next listener in a handover. */
  #state: object | undefined;
  readonly #parser = new RequestParser();
  readonly #reply: ReplyWriter;
  readonly #output: OutputQueue;
  /** Forwards requests to the leader. It is set only on a follower. */
  readonly #relay: Relay | undefined;
  /** The trace spans of the commands. It is set only if tracing is enabled. */
  readonly #spans: CommandSpans | undefined;
  /**
   * Whether the connection is being forwarded to the leader, so that this server must not close it.
   */
  #isPassedOn = false;
  /** Whether the connection is waiting for an asynchronous command or for admission. */
  #waiting = false;
  /** Whether the running command is a blocking command, which may wait for another client. */
  #blocked = false;
  /** Whether the next command is delayed by a pause, an exclusive transaction or backpressure. */
  #held = false;
  /** The last command name, cached together with the result of its lookup. */
  #knownName: Buffer | undefined;
  #known: CommandSpec | undefined;
  /** The arrival time of the oldest unanswered request, in monotonic milliseconds. */
  #askedAt = 0;
  #answered = 0;
  /** The last reading of the monotonic clock, or -1 if a command has run since then. */
  #timeSeen = -1;
  /** The number of fast commands since the last timed command. */
  #untimed = 0;
  /** Whether execution is paused because the client has too many unread replies. */
  #stalled = false;
  /** Whether the client has closed its sending side. */
  #inputEnded = false;
  #executing = false;
  #closing = false;
  /** Whether the client has been unregistered, after which it receives no more pushes. */
  #hasLeft = false;
  #linger: Timer | undefined;
  #quiet: Timer | undefined;
  #quietMs: number;
  #gone = false;
  /** The offset of the first reply that depends on an in-flight write, or -1 if there is none. */
  #dependentFrom = -1;
  #dependents = 0;
  /**
   * Counts flushes in the middle of a command, which invalidate saved offsets in the reply writer.
   */
  #flushes = 0;
  /** The pushes that arrived while a command was running. They are sent after its reply. */
  #pushes: Buffer[] = [];

  constructor(server: ListeningServer, socket: ClientSocket, { slab, turn, keeper }: SharedOutput) {
    this.#server = server;
    this.#socket = socket;
    // On a connection through another node, the last reply may still be in flight, so wait longer.
    this.#quietMs = "taken" in socket ? LINGER_MS : QUIET_MS;
    this.#reply = new ReplyWriter(slab);
    this.#reply.onError = server.clients.stats.error;
    this.#spans = isTracing() ? new CommandSpans(this.#reply) : undefined;
    this.#output = new OutputQueue(socket, turn, {
      onRoom: () => {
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
    server.add(this.client);
    this.#relay = server.leader && new Relay(server.leader);
    useSharedReadBuffer(socket);
    this.closed = new Promise((resolve) => {
      this.#isOver = resolve;
    });
    const events = {
      data: (chunk: Buffer) => this.#arrived(chunk),
      end: () => this.#ended(),
      error: () => this.client.cancelWait?.("gone"),
      close: () => this.#closed(),
    };
    this.#served = new ServedSocket(socket, events, keeper);
    if (socket.clientState !== undefined) restoreState(this.client, socket.clientState);
    this.#reply.version = this.client.version;
  }

  get waitingBytes(): { readonly input: number; readonly output: number } {
    // As in Redis, requests count until the commands that arrived together are done.
    const input = this.#executing ? this.#parser.bufferedBytes : this.#parser.waitingBytes;
    return { input, output: this.#output.bytes };
  }

  isBlocked(isHeld: boolean): boolean {
    if (!this.#waiting) return false;
    const isCommitting = this.client.lastCommand?.group === "transactions";
    return this.#held || this.#blocked || isCommitting || isHeld;
  }

  push(bytes: Buffer): void {
    if (this.#gone || this.#hasLeft) return;
    // A push from another process can arrive before the reply that it must follow.
    const isRouted = this.client.router !== undefined && this.#waiting;
    if (this.#executing || (isRouted && !this.#blocked && !this.#held)) {
      this.#pushes.push(bytes);
      return;
    }
    this.#output.add(bytes);
    if (this.#output.bytes > PUSH_BYTES_MAX) this.destroy();
  }

  whenSent(tell: (isSent: boolean) => void): void {
    this.#output.whenSent(tell);
  }

  expect(last: ExpectedReplies | undefined): ExpectedReplies {
    if (this.#reply.length > 0) {
      this.#flushes++;
      this.#flush();
    }
    return this.#output.expect(last);
  }

  get socketBytes(): number {
    return this.#output.socketBytes;
  }

  /** Closes or hands over the connection, because the listener is shutting down. */
  drain(): void {
    if (!this.isEnding && !this.#isPassedOn) this.#served.beginLeaving();
    this.closeSoon();
  }

  closeSoon(): void {
    if (this.#closing || this.#isPassedOn) return;
    this.#closing = true;
    if (this.#executing && this.#quietMs === QUIET_MS) this.#quietMs = 0;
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

  #arrived(chunk: Buffer): void {
    if (this.#closing) {
      if (this.#quiet !== undefined) this.#closeWhenQuiet();
      return;
    }
    const now = this.#server.clock.monotonic();
    this.client.lastCommandAt = now;
    this.#server.clients.received(chunk.length, now);
    if (!this.#waiting) this.#askedAt = this.#timeSeen = now;
    try {
      this.#parser.push(chunk);
    } catch (error) {
      this.#breakOff(error);
      return;
    }
    this.#work();
    const most = this.client.authenticated ? INPUT_WAITING_BYTES : STRANGER_WAITING_BYTES;
    if (this.#parser.waitingBytes > most && !this.#mayGoOn()) this.#socket.pause();
  }

  /** Handles the end of input. Pending commands still run, but a blocked command is aborted. */
  #ended(): void {
    this.#inputEnded = true;
    if (this.#blocked) this.destroy();
    else this.#work();
  }

  /** Runs the received commands until none is left or the connection has to wait. */
  #work(): void {
    if (this.#executing) return;
    // The socket may have sent the pending replies at once: then no "drain" event will follow.
    do this.#workUntilStalled();
    while (this.#stalled && this.#mayGoOn());
    // As in Redis, an unauthenticated client may not make the server buffer replies.
    if (this.#stalled && !this.client.authenticated) this.destroy();
    if (this.#socket.isPaused() && this.#mayGoOn()) this.#socket.resume();
    if (this.#closing) this.#endIfDone();
  }

  #workUntilStalled(): void {
    this.#executing = true;
    try {
      while (this.#mayGoOn()) {
        this.#parser.limits = this.client.authenticated ? requestLimits : strangerLimits;
        if (this.#parser.next()) {
          this.#do();
        } else {
          this.#closing = this.#inputEnded;
          break;
        }
      }
    } catch (error) {
      this.#breakOff(error);
    }
    this.#executing = false;
    this.#flush();
  }

  #mayGoOn(): boolean {
    if (this.#waiting || this.#closing) return false;
    this.#stalled = this.#output.bytes + this.#reply.length > OUTPUT_WAITING_BYTES;
    return !this.#stalled;
  }

  /** Starts the command that the parser has just read. */
  #do(): void {
    const { name, args } = this.#parser;
    if (name !== this.#knownName) {
      this.#knownName = name;
      this.#known = this.#server.table.find(name);
    }
    const spec = this.#known;
    if (spec === undefined && isHttp(name)) {
      this.#server.httpWarning.closed(this.client.remoteAddress);
      this.destroy();
      return;
    }
    if (this.#relay !== undefined && !this.#isHere(this.#relay, spec)) return;
    const request: Request = { name, spec, args, counts: undefined };
    const admission = spec && admissionOf(this.client, { spec, args });
    if (admission === undefined || isRefused(this.client, request)) {
      this.#run(request);
      return;
    }
    const since = this.#server.clock.monotonic();
    this.client.lastCommand = spec;
    this.#held = true;
    this.#spans?.held();
    this.#wait(admission, () => {
      this.#held = false;
      return this.#timed(request, since);
    });
  }

  /** Returns true if the command runs locally. Otherwise forwards it, or replies with an error. */
  #isHere(relay: Relay, spec: CommandSpec | undefined): boolean {
    const { name, args } = this.#parser;
    try {
      const isAsked = relay.isAsked(spec, this.client);
      if (!isAsked && relay.isHere(spec, args, this.client)) return true;
      const request = requestOf([name, ...args]);
      this.#wait(isAsked ? this.#ask(relay, request) : this.#passOn(relay, request));
    } catch (error) {
      this.#refuse(error);
    }
    return false;
  }

  async #ask(relay: Relay, request: Buffer): Promise<void> {
    try {
      const bytes = await relay.ask(this.#socket, request);
      const before = this.#reply.length;
      this.#reply.raw(bytes);
      this.#replied(before);
    } catch (error) {
      this.#refuse(error);
    }
  }

  #refuse(error: unknown): void {
    const before = this.#reply.length;
    this.#reply.error(errorText(error));
    this.#replied(before);
  }

  /**
   * Forwards this request and all further input to the leader. The promise resolves only if
   * forwarding failed, after the error has been written as the reply.
   */
  async #passOn(relay: Relay, request: Buffer): Promise<void> {
    this.#isPassedOn = true;
    try {
      const connection = await relay.connect(this.#socket);
      if (this.#gone) {
        connection.destroy();
        return;
      }
      connection.write(Buffer.concat([request, this.#parser.takeRest()]));
      this.#served.pipeTo(connection, this.#server.clock);
    } catch (error) {
      this.#isPassedOn = false;
      this.#refuse(error);
      // The rest of a transaction could reach the leader without its MULTI, BEGIN or WATCH.
      if (this.#server.isClosing || this.#known?.group === "transactions") this.closeSoon();
      return;
    }
    // Never resolve, so that this connection runs no more commands.
    await new Promise(() => {});
  }

  #run(request: Request): void {
    const { spec } = request;
    const isTimed = this.#isTimed(spec);
    const since = isTimed && this.#timeSeen < 0 ? this.#server.clock.monotonic() : this.#timeSeen;
    this.#timeSeen = -1;
    const done = this.#timed(request, isTimed ? since : undefined);
    if (done !== undefined) this.#wait(done);
  }

  /**
   * Whether to time the command. Fast commands are sampled, because reading the clock would take as
   * long as the command.
   */
  #isTimed(spec: CommandSpec | undefined): boolean {
    // The first command of a chunk is always timed, because its start time is already known.
    if (this.#timeSeen === this.#askedAt || spec?.flags.includes("fast") !== true) return true;
    this.#untimed = (this.#untimed + 1) % TIMED_EVERY;
    return this.#untimed === 0 || this.#server.clients.timesAll;
  }

  /**
   * Runs a command and records its duration from `since`. If `since` is undefined, only the
   * asynchronous part of the command is timed.
   */
  #timed(request: Request, since: number | undefined): void | Promise<void> {
    const done = this.#dispatch(request);
    if (done === undefined) {
      if (since !== undefined) this.#note(request, since);
      return undefined;
    }
    if (this.#blocked) return done;
    const begunAt = since ?? this.#server.clock.monotonic();
    return done.then(() => this.#note(request, begunAt));
  }

  #note(request: Request, begunAt: number): void {
    this.#timeSeen = this.#server.clock.monotonic();
    // Unknown commands are not logged, because they may be mistyped passwords.
    if (isKnown(request)) noteTime(this.client, request, this.#timeSeen - begunAt);
  }

  /** Dispatches one command, and does the bookkeeping for its reply. */
  #dispatch(request: Request): void | Promise<void> {
    const { client } = this;
    const reply = this.#reply;
    const before = reply.length;
    const { errors } = reply;
    const flushes = this.#flushes;
    if (client.replyMode === "skip-next") client.replyMode = "skip-this";
    const spans = this.#spans;
    const done = spans ? spans.dispatch(client, request) : dispatch(client, request, reply);
    if (done === undefined) {
      if (this.#relay !== undefined) {
        const passed = this.#orPassOn(this.#relay, request, { before, errors });
        if (passed !== undefined) return passed;
      }
      this.#replied(this.#flushes === flushes ? before : 0);
      return undefined;
    }
    this.#blocked = request.spec?.flags.includes("blocking") === true;
    // Earlier replies are flushed while the command waits, so its reply starts at offset 0.
    return done.then(() => {
      const passed = this.#relay && this.#orPassOn(this.#relay, request, { before: 0, errors });
      if (passed !== undefined) return passed;
      this.#replied(0);
      return undefined;
    });
  }

  /**
   * Records a command that succeeded on this follower, or forwards it if it failed here but could
   * succeed on the leader.
   */
  #orPassOn(
    relay: Relay,
    request: Request,
    { before, errors }: { readonly before: number; readonly errors: number },
  ): Promise<void> | undefined {
    const { name, spec, args } = request;
    if (this.#reply.errors === errors) {
      relay.done(spec, args);
      return undefined;
    }
    if (!relay.isForLeader(request)) return undefined;
    this.#reply.rewind(before);
    return this.#passOn(relay, requestOf([name, ...args]));
  }

  /**
   * Counts a completed reply, and discards it if CLIENT REPLY suppresses it. Subscription
   * confirmations are pushes, so they are never discarded.
   */
  #replied(before: number): void {
    const { client } = this;
    this.#server.clients.counts.commands++;
    if (!this.#blocked) this.#answered++;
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
    const goOn = (): void => {
      this.#waiting = false;
      // Time spent blocked does not count toward the latency of later commands.
      if (this.#blocked) this.#askedAt = this.#server.clock.monotonic();
      this.#blocked = false;
      this.#timeSeen = -1;
      if (this.#gone) return this.#spans?.end();
      if (this.#pushes.length > 0) this.#writePushes();
      const done = next?.();
      if (done === undefined) this.#work();
      else this.#wait(done);
    };
    promise.then(goOn, goOn);
  }

  /** Sends the replies once the writes that they depend on are durable. */
  #flush(): void {
    const settled = this.client.session.settled();
    this.#tellTime(settled);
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
      const errors = `-${errorText(error).replaceAll(/[\r\n]+/g, " ")}\r\n`.repeat(count);
      return Buffer.concat([bytes.subarray(0, from), Buffer.from(errors)]);
    });
  }

  /** Reports the latency of the commands whose replies are sent now, or once they are durable. */
  #tellTime(settled: Promise<void> | undefined): void {
    const { onAnswered, clock } = this.#server;
    const count = this.#answered;
    this.#answered = 0;
    if (onAnswered === undefined || count === 0) return;
    const since = this.#askedAt;
    const tell = (): void => onAnswered(clock.monotonic() - since, count);
    if (settled !== undefined) settled.then(tell, tell);
    else if (this.#timeSeen < 0) tell();
    else onAnswered(this.#timeSeen - since, count);
  }

  /** Reports a protocol error to the client and closes the connection. */
  #breakOff(error: unknown): void {
    if (!(error instanceof ProtocolError)) this.#server.onFault(error, "");
    // While a command is waiting, the client would mistake an error for that command's reply.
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
    if (!this.#hasLeft) {
      this.#hasLeft = true;
      if (this.#served.isLeaving) this.#state = stateOf(this.client);
      this.#server.remove(this.client);
    }
    if (!this.#output.empty || this.#linger !== undefined) return;
    this.#linger = this.#server.clock.after(LINGER_MS, () => this.destroy());
    if (this.#state !== undefined) {
      this.#served.suspend({ state: this.#state, unread: this.#parser.takeRest() });
      return;
    }
    this.#socket.once("finish", () => this.#closeWhenQuiet());
    this.#socket.end();
    this.#socket.resume();
  }

  #closeWhenQuiet(): void {
    this.#quiet?.cancel();
    if (this.#quietMs === 0) this.destroy();
    else if (!this.#gone) {
      this.#quiet = this.#server.clock.after(this.#quietMs, () => this.destroy());
    }
  }

  #closed(): void {
    if (this.#gone) return;
    this.#gone = true;
    this.#closing = true;
    this.#linger?.cancel();
    this.#quiet?.cancel();
    this.#output.ended();
    this.#server.remove(this.client);
    this.#isOver();
  }
}

function isKnown(request: Request): request is Request & SentCommand {
  return request.spec !== undefined;
}
