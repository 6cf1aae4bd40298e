/**
 * One connection: reads requests, runs commands sequentially, and sends replies in order.
 *
 * All commands of a chunk run in one go; their replies go out as one write once everything they
 * saw or wrote is durable: one wait for a chunk, none for reads of durable state. If it is lost,
 * every reply from the first that depends on it becomes an error.
 *
 *   idle <── bytes, nothing left ──> working <── done ── waiting, for one of:
 *            a handler, room in the log, a client that takes its replies
 *   any ── QUIT, protocol error, shutdown ──> closing (replies are sent) ──> closed, or suspended
 *
 * For others a client is gone as soon as it is closing and no command of it is running.
 *
 * Bounds: requests that wait (limits.queryBytes, and reading stops above INPUT_WAITING_BYTES),
 * replies that the client does not read (no command is done above OUTPUT_WAITING_BYTES), and such
 * pushes (above PUSH_BYTES_MAX the connection ends).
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

/** Waiting requests above which no more are read while a command waits. */
const INPUT_WAITING_BYTES = 1024 * 1024;
/** The same for a client whose password is being checked. */
const STRANGER_WAITING_BYTES = 64 * 1024;
/** Replies not taken by the client above which its next command waits. */
const OUTPUT_WAITING_BYTES = 4 * 1024 * 1024;
/** Bytes not taken by the client above which a push ends the connection. */
const PUSH_BYTES_MAX = 32 * 1024 * 1024;
/**
 * After the last reply the connection is closed when the client has sent nothing for so long, and
 * what it sends until then is dropped: closing on unread data would reset the connection, and the
 * client would lose the reply. After QUIT nothing more is expected.
 */
const QUIET_MS = 50;
/** The longest that this takes. */
const LINGER_MS = 5_000;

/** What the connections of a listener write with. */
export interface SharedOutput {
  readonly slab: ReplySlab;
  readonly turn: WriteTurn;
  readonly keeper?: ClientKeeper | undefined;
}

export class Connection implements ClientConnection {
  readonly client: ConnectedClient;
  /** Resolves when the client is forgotten: the connection is closed, or passed on. */
  readonly closed: Promise<void>;
  #isOver: () => void = () => {};
  readonly #server: ListeningServer;
  readonly #socket: ClientSocket;
  readonly #served: ServedSocket;
  /** For the next listener, after a handover. */
  #state: object | undefined;
  readonly #parser = new RequestParser();
  readonly #reply: ReplyWriter;
  readonly #output: OutputQueue;
  /** On a node that follows. */
  readonly #relay: Relay | undefined;
  /** While the server traces. */
  readonly #spans: CommandSpans | undefined;
  /** It is passed on to the leader, or will be, so it no longer belongs to this server. */
  #isPassedOn = false;
  /** It waits for a running command, or for capacity. */
  #waiting = false;
  /** The running command may wait for another client. */
  #blocked = false;
  /** It waits before it begins: a pause, an exclusive transaction, or no capacity in the log. */
  #held = false;
  /** The newest name of a command, and what it is the name of. */
  #knownName: Buffer | undefined;
  #known: CommandSpec | undefined;
  /** Monotonic ms: when the oldest request came that is not answered; and commands done since. */
  #askedAt = 0;
  #answered = 0;
  /** Monotonic ms, if the clock was looked at and no command was done since; else -1. */
  #timeSeen = -1;
  /** Fast commands since one was timed. */
  #untimed = 0;
  /** The client takes too few of its replies. */
  #stalled = false;
  /** The client sends nothing more. */
  #inputEnded = false;
  #executing = false;
  #closing = false;
  /** Others do not see the client any more, and it receives nothing. */
  #hasLeft = false;
  #linger: Timer | undefined;
  #quiet: Timer | undefined;
  #quietMs: number;
  #gone = false;
  /** Place of the first reply that depends on what is in flight, and how many follow it. */
  #dependentFrom = -1;
  #dependents = 0;
  /** How often earlier replies have left the writer while a command ran. */
  #flushes = 0;
  /** Pushes that came while a command was done: they follow its reply. */
  #pushes: Buffer[] = [];

  constructor(server: ListeningServer, socket: ClientSocket, { slab, turn, keeper }: SharedOutput) {
    this.#server = server;
    this.#socket = socket;
    // Through another node the last reply may still be on its way when the stream is closed.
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
    // What comes from another process may overtake the reply that it belongs behind.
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

  /** The listener closes. */
  drain(): void {
    if (!this.isEnding && !this.#isPassedOn) this.#served.beginLeaving();
    this.closeSoon();
  }

  closeSoon(): void {
    if (this.#closing || this.#isPassedOn) return;
    this.#closing = true;
    if (this.#executing && this.#quietMs === QUIET_MS) this.#quietMs = 0;
    // A client that waits for other clients, maybe forever, gets an empty reply.
    if (this.#blocked) this.client.cancelWait?.("timeout");
    if (!this.#executing) this.#endIfDone();
  }

  get isEnding(): boolean {
    return this.#closing || this.#inputEnded;
  }

  destroy(): void {
    this.#closing = true;
    // The socket reports its end later; until then the client must not be served.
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

  /** Answers pending commands. A command that may wait forever is aborted. */
  #ended(): void {
    this.#inputEnded = true;
    if (this.#blocked) this.destroy();
    else this.#work();
  }

  /** Runs the commands that have arrived, as far as possible now. */
  #work(): void {
    if (this.#executing) return;
    // The socket may have sent the pending replies at once: then no "drain" event will follow.
    do this.#workUntilStalled();
    while (this.#stalled && this.#mayGoOn());
    // As in Redis: who has no password may not make the server keep replies.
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

  /** Does the command that the parser holds. */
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

  /** Whether the command is done here; else it is passed on, or has its error. */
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
   * The node that leads answers this request, and all that the client sends from now on. Resolves
   * only if that failed: with the error as the reply.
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
    // Nothing is done here any more.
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

  /** Of fast commands only some are timed: reading the clock would take as long as the command. */
  #isTimed(spec: CommandSpec | undefined): boolean {
    // When the first one came is known.
    if (this.#timeSeen === this.#askedAt || spec?.flags.includes("fast") !== true) return true;
    this.#untimed = (this.#untimed + 1) % TIMED_EVERY;
    return this.#untimed === 0 || this.#server.clients.timesAll;
  }

  /**
   * Does a command that came to its turn at `since`, and notes how long that took. Undefined: only
   * what it waits for counts.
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
    // What is no command did nothing, and may be a mistyped password.
    if (isKnown(request)) noteTime(this.client, request, this.#timeSeen - begunAt);
  }

  /** One command and what belongs to its reply. */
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
    // While the command waits, earlier replies are sent, so its own begins at 0.
    return done.then(() => {
      const passed = this.#relay && this.#orPassOn(this.#relay, request, { before: 0, errors });
      if (passed !== undefined) return passed;
      this.#replied(0);
      return undefined;
    });
  }

  /** Notes what was answered here; what only this node refuses goes on to the node that leads. */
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
   * A reply is complete: counts it, or takes it back if the client wants none. What confirms a
   * subscription is a push.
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

  /** Does nothing more until `promise` settles; then `next`, and what has arrived. */
  #wait(promise: Promise<void>, next?: () => void | Promise<void>): void {
    this.#waiting = true;
    const goOn = (): void => {
      this.#waiting = false;
      // Time spent waiting for other clients does not count for the commands behind it.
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

  /** The input is not RESP: sends an error and ends the connection. */
  #breakOff(error: unknown): void {
    if (!(error instanceof ProtocolError)) this.#server.onFault(error, "");
    // The reply of a command that waits is not there yet: an error now would take its place.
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
