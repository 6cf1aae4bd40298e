/**
 * Manages the links from one process to the other processes of a sharded database. A process is
 * identified by its shard number. It dials the processes with lower numbers, and redials whenever a
 * link closes.
 *
 * All processes offer the same services, each a set of calls with serializable arguments. State
 * that one process keeps for another lasts only as long as their link (see onDown()).
 */
import { must } from "../base/assert.ts";
import { announcedCapabilities, decodeCapabilities } from "../base/capabilities.ts";
import type { Capability, ClusterCapabilities } from "../base/capabilities.ts";
import { CronosError, toCronosError } from "../base/errors.ts";
import { notRunError } from "../base/outcome.ts";
import type { Clock, Timer } from "../ports/clock.ts";
import type { Channel, NetworkListener, Network } from "../ports/network.ts";
import { awaitWithTimeout } from "../ports/sleep.ts";
import { receivePreparation, sendPreparation } from "./link-preparation.ts";
import type { LinkPreparation } from "./link-preparation.ts";
import { ShardLink } from "./shard-link.ts";
import type { CausalClock } from "./shard-link.ts";
import { META_SHARD, SHARDS_MAX } from "./slot-map.ts";

const REDIAL_MS = 50;
/**
 * The first attempts to reconnect come quickly, because requests wait for the connection during a
 * leadership handover.
 */
const FAST_REDIAL = { failures: 40, ms: 10 };
/**
 * If some shards may never have a process (`mayBeAbsent`), reconnecting slows to one attempt per
 * `ms` after this many consecutive failures.
 */
const SLOW_REDIAL = { failures: 130, ms: 1_000 };
const DELIVERY_MS_MAX = 2_000;
/**
 * Releases 0.1.0 and 0.2.0 have the same handshake, without capabilities. The latter confirms this
 * one in its next message, but only on links to and from the meta shard.
 */
const CONFIRMED_LATER: Capability = "topicRouting";
/** How long requests wait for a process to restart after it has exited. */
export const SHARD_RESTART_WAIT_MS_MAX = 10_000;

export interface ShardLinkManagerDependencies {
  /** The shard number of this process. */
  readonly own: number;
  readonly network: Network;
  readonly addressOf: (shard: number) => string;
  readonly clock: Clock;
  readonly time: CausalClock;
  readonly onFault: (error: unknown) => void;
  readonly capabilities?: ClusterCapabilities;
  /** Whether some shards may permanently have no process. */
  readonly mayBeAbsent?: boolean;
  /**
   * Returns an error if this process must not make the given call. A one-way message that is
   * refused is dropped silently.
   */
  readonly refusal?: (name: string, args: readonly unknown[]) => CronosError | undefined;
}

type Arguments<Call> = Call extends (...args: infer Args) => unknown ? Args : never;
type Result<Call> = Call extends (...args: never) => infer Value ? Awaited<Value> : never;

/**
 * The implementations of a service's calls. Each receives the caller's shard number before the
 * arguments.
 */
export type ShardRpcHandlers<Calls> = {
  readonly [Name in keyof Calls]: (
    from: number,
    ...args: Arguments<Calls[Name]>
  ) => Result<Calls[Name]> | Promise<Result<Calls[Name]>>;
};

export interface ShardRpcClient<Calls> {
  /**
   * Calls the process of a shard, directly if it is the local shard. Rejects with UNAVAILABLE if
   * there is no link.
   */
  call<Name extends keyof Calls & string>(
    shard: number,
    name: Name,
    ...args: Arguments<Calls[Name]>
  ): Promise<Result<Calls[Name]>>;
  /** Sends a one-way notice, which is dropped if there is no link. */
  notify<Name extends keyof Calls & string>(
    shard: number,
    name: Name,
    ...args: Arguments<Calls[Name]>
  ): void;
}

type Handler = (from: number, ...args: readonly unknown[]) => unknown;

/** The handshake that decides whether a link is accepted. Both ends must reach the same result. */
export interface LinkHandshake {
  /** Returns the serializable value that is passed to admits() at the other end. */
  greeting(other: number): unknown;
  admits(other: number, greeting: unknown): boolean;
}

/** A period during which there is no link to a process. */
interface Outage {
  /**
   * Resolves when the link is back or the wait has timed out. The field is undefined after that.
   */
  over: Promise<void> | undefined;
  end(): void;
}

export class ShardLinkManager {
  readonly own: number;
  /** Converts an error before it is sent to a remote caller. See ShardLinkDependencies. */
  describe: (error: unknown) => CronosError = toCronosError;
  handshake: LinkHandshake | undefined;
  preparation: LinkPreparation | undefined;
  readonly #deps: ShardLinkManagerDependencies;
  readonly #links: (ShardLink | undefined)[] = [];
  /** The links whose handshake is not complete. */
  readonly #waiting = new Set<ShardLink>();
  /** The latest accepted link of each shard that has needed a preparation. */
  readonly #prepared: (ShardLink | undefined)[] = [];
  readonly #outages: (Outage | undefined)[] = [];
  readonly #handlers = new Map<string, Handler>([["ping", () => {}]]);
  /** The capabilities of the other end of each open link. */
  readonly #announced = new Map<number, Set<string>>();
  readonly #ups: ((shard: number) => void)[] = [];
  readonly #downs: ((shard: number) => void)[] = [];
  readonly #redials: Timer[] = [];
  #listening: NetworkListener | undefined;
  #isClosed = false;

  constructor(deps: ShardLinkManagerDependencies) {
    this.#deps = deps;
    this.own = deps.own;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** The shard numbers of the other processes that are currently linked. */
  get others(): readonly number[] {
    return this.#links.flatMap((link, shard) => (link === undefined ? [] : [shard]));
  }

  /**
   * Returns whether all nodes have a capability. The linked processes count too, because their
   * nodes may have no replica of this shard, and then send it no heartbeats.
   */
  supports(name: Capability): boolean {
    return this.#peerWithout(name) === undefined;
  }

  /** Throws unless all nodes have a capability. `action` completes "Cannot …". */
  requireSupport(name: Capability, action: string): void {
    const peer = this.#peerWithout(name);
    if (peer === undefined) return;
    const text = `Cannot ${action}: ${peer} runs an earlier release. Upgrade all nodes first`;
    throw new CronosError("INVALID_ARGUMENT", text);
  }

  /**
   * Returns whether a shard's current process has a capability, which is enough for a call that
   * stores nothing new. Without a link the result is true, and a call reports that the shard is down.
   */
  shardSupports(shard: number, name: Capability): boolean {
    return this.#announced.get(shard)?.has(name) !== false;
  }

  /** Records a capability that a process of release 0.2.0 has shown after the handshake. */
  confirmSupport(shard: number, name: Capability): void {
    this.#announced.get(shard)?.add(name);
  }

  /**
   * Registers a service and returns its client. All services must be registered before the first
   * link opens.
   */
  offer<Calls>(service: string, handlers: ShardRpcHandlers<Calls>): ShardRpcClient<Calls> {
    const names = new Map<string, string>();
    for (const [name, handler] of Object.entries(handlers)) {
      names.set(name, `${service}.${name}`);
      this.#handlers.set(`${service}.${name}`, handler as Handler);
    }
    return {
      call: (shard, name, ...args) => this.#call(shard, must(names.get(name)), args) as never,
      notify: (shard, name, ...args) => {
        const full = must(names.get(name));
        if (this.#deps.refusal?.(full, args) !== undefined) return;
        if (shard === this.own) this.#serve(shard, full, args);
        else this.#links[shard]?.notify(full, args);
      },
    };
  }

  onUp(listener: (shard: number) => void): void {
    this.#ups.push(listener);
  }

  /**
   * Registers a listener for closed links. The other process has then exited, or discards the state
   * that it kept for this process.
   */
  onDown(listener: (shard: number) => void): void {
    this.#downs.push(listener);
  }

  /**
   * Returns an object that identifies the current connection to a shard, or undefined if there is
   * none. As long as the same object is returned, no message has been lost.
   */
  linkToken(shard: number): object | undefined {
    return shard === this.own ? this : this.#links[shard];
  }

  /**
   * If the shard's process is starting, returns a promise to await before sending it a request. The
   * promise resolves when the process connects, or on a timeout even if it is still down.
   */
  whenUp(shard: number): Promise<void> | undefined {
    const isNew = this.#outages[shard] === undefined && this.linkToken(shard) === undefined;
    if (isNew) this.awaitNext(shard);
    return this.#outages[shard]?.over;
  }

  /**
   * Makes requests wait for the next link to a shard, even while the current link is still open.
   */
  awaitNext(shard: number): void {
    if (this.#isClosed || this.#outages[shard]?.over !== undefined) return;
    this.#beginOutage(shard);
  }

  /** Resolves when the other processes have received all earlier messages, or do not respond. */
  async awaitDelivery(): Promise<void> {
    const pings = this.others.map((shard) => this.#call(shard, "ping", []));
    await awaitWithTimeout(this.#deps.clock, DELIVERY_MS_MAX, Promise.allSettled(pings));
  }

  async listen(): Promise<void> {
    const { network, addressOf } = this.#deps;
    this.#listening = await network.listen(addressOf(this.own), (channel) => this.#open(channel));
    if (this.#isClosed) this.#listening.close();
  }

  /** Connects to a process with a lower shard number, and reconnects whenever the link closes. */
  dial(shard: number, failures = 0): void {
    const { network, addressOf } = this.#deps;
    network.connect(addressOf(shard)).then(
      (channel) => this.#open(channel, shard),
      () => this.#dialLater(shard, failures + 1),
    );
  }

  /** Closes the link to an unresponsive process. */
  drop(shard: number): void {
    this.#links[shard]?.close();
  }

  close(): void {
    this.#isClosed = true;
    this.#listening?.close();
    for (const timer of this.#redials) timer?.cancel();
    for (const link of [...this.#links, ...this.#waiting]) link?.close();
    for (const gap of this.#outages) gap?.end();
  }

  #peerWithout(name: Capability): string | undefined {
    const node = this.#deps.capabilities?.nodeWithout(name);
    if (node !== undefined) return `node ${node}`;
    for (const [shard, names] of this.#announced) {
      // A confirmation that is still in flight must not make topics move to the meta shard.
      if (name === CONFIRMED_LATER && shard !== META_SHARD) continue;
      if (!names.has(name)) return `shard ${shard}`;
    }
    return undefined;
  }

  async #call(shard: number, name: string, args: readonly unknown[]): Promise<unknown> {
    const refusal = this.#deps.refusal?.(name, args);
    if (refusal !== undefined) throw refusal;
    if (shard === this.own) return this.#serve(shard, name, args);
    const link = this.#links[shard];
    if (link === undefined) throw shardDownError(shard);
    return link.call(name, args);
  }

  #serve(from: number, name: string, args: readonly unknown[]): unknown {
    return must(this.#handlers.get(name))(from, ...args);
  }

  /**
   * Starts the handshake, which precedes all other messages: the dialling side sends its shard
   * number, and the other side replies.
   */
  #open(channel: Channel, dialled?: number): void {
    if (this.#isClosed) return channel.close();
    let shard = dialled ?? -1;
    let preparing: ReturnType<typeof receivePreparation> | undefined;
    const hello = (prepares: boolean): void => {
      const greeting = this.handshake?.greeting(shard);
      link.notify("hello", [this.own, greeting, announcedCapabilities, prepares]);
    };
    const receiveHello = ([from, greeting, announced, prepares]: readonly unknown[]): void => {
      shard = from as number;
      const isWanted = dialled !== undefined || this.preparation?.isNeeded() === true;
      const preparation = prepares === true && isWanted ? this.preparation : undefined;
      if (dialled === undefined) hello(preparation !== undefined);
      // Only the dialling side closes a rejected link, so that the handshake reply reaches it first.
      if (this.handshake?.admits(shard, greeting) === false)
        return dialled === undefined ? undefined : link.close();
      // A preparation for an earlier process of the shard must not replace this link later.
      this.#prepared[shard]?.close();
      const up = (): void => this.#up(shard, link, announced);
      if (preparation === undefined) return up();
      this.drop(shard);
      if (dialled === undefined) {
        this.#prepared[shard] = link;
        void sendPreparation(preparation, { shard, link }, up);
      } else preparing = receivePreparation(preparation, { clock: this.#deps.clock, link }, up);
    };
    const link: ShardLink = new ShardLink(channel, {
      ...this.#deps,
      describe: (error) => withShard(this.describe(error), this.own),
      failed: this.#deps.onFault,
      serve: (name, args) => {
        if (this.#links[shard] === link) return this.#serve(shard, name, args);
        return preparing === undefined ? receiveHello(args) : preparing.serve(name, args);
      },
      closed: () => {
        preparing?.cancel();
        const wasWaiting = this.#waiting.delete(link);
        if (this.#links[shard] === link) this.#down(shard);
        else if (wasWaiting && dialled !== undefined) this.#dialLater(dialled);
      },
    });
    this.#waiting.add(link);
    if (dialled !== undefined) hello(this.preparation !== undefined);
  }

  #up(shard: number, link: ShardLink, announced: unknown): void {
    if (this.#isClosed) return link.close();
    this.#waiting.delete(link);
    this.drop(shard);
    this.#links[shard] = link;
    const names = decodeCapabilities(announced);
    if (announced === undefined) names.delete(CONFIRMED_LATER);
    this.#announced.set(shard, names);
    for (const listener of this.#ups) listener(shard);
    this.#outages[shard]?.end();
  }

  #down(shard: number): void {
    this.#links[shard] = undefined;
    this.#announced.delete(shard);
    this.awaitNext(shard);
    for (const listener of this.#downs) listener(shard);
    if (shard < this.own) this.#dialLater(shard);
  }

  #dialLater(shard: number, failures = 0): void {
    if (this.#isClosed) return;
    const { clock, mayBeAbsent = false } = this.#deps;
    const isFast = failures > 0 && failures < FAST_REDIAL.failures;
    const usualMs = isFast ? FAST_REDIAL.ms : REDIAL_MS;
    const ms = mayBeAbsent && failures >= SLOW_REDIAL.failures ? SLOW_REDIAL.ms : usualMs;
    this.#redials[shard] = clock.after(ms, () => this.dial(shard, failures));
  }

  #beginOutage(shard: number): void {
    const gap: Outage = { over: undefined, end: () => {} };
    const timer = this.#deps.clock.after(SHARD_RESTART_WAIT_MS_MAX, () => gap.end());
    gap.over = new Promise((resolve) => {
      gap.end = () => {
        timer.cancel();
        gap.over = undefined;
        resolve();
      };
    });
    this.#outages[shard] = gap;
  }
}

/** Adds the shard number to a DISK_FULL error, because shards can be on different disks. */
function withShard(error: CronosError, shard: number): CronosError {
  const { code, message, details } = error;
  if (code !== "DISK_FULL" || /shard \d/i.test(message)) return error;
  return new CronosError(code, `${message} (shard ${shard})`, { details });
}

/** Creates an array with one value for each possible shard process. */
export function createPerShardArray<T>(make: () => T): T[] {
  return Array.from({ length: SHARDS_MAX }, make);
}

export function shardDownError(shard: number): CronosError {
  const text = `Shard ${shard} is not running: it is still starting, or see the server's log`;
  return notRunError(text, { shard });
}
