/**
 * The links of one process to the others of its database. A process has the number of its shard,
 * and dials those with lower numbers, again whenever a link has ended.
 *
 * All processes offer the same services, each a few calls with plain arguments. What one keeps for
 * another belongs to their link: see onDown().
 */
import { must } from "../base/assert.ts";
import { CronosError, toCronosError } from "../base/errors.ts";
import { notRunError } from "../base/outcome.ts";
import type { Clock, Timer } from "../ports/clock.ts";
import type { Channel, Listening, Network } from "../ports/network.ts";
import { within } from "../ports/sleep.ts";
import { Link } from "./link.ts";
import type { SharedTime } from "./link.ts";
import { SHARDS_MAX } from "./slot-map.ts";

const REDIAL_MS = 50;
/** At first, because requests wait for the link during a handover. */
const FAST_REDIAL = { failures: 40, ms: 10 };
/** With `mayBeAbsent`, after so many failures in a row. */
const SLOW_REDIAL = { failures: 130, ms: 1_000 };
const HEARD_MS_MAX = 2_000;
/** How long after a process has ended requests wait for the next one. */
export const RESTART_MS_MAX = 10_000;

export interface LinksParts {
  /** The number of this process. */
  readonly own: number;
  readonly network: Network;
  readonly addressOf: (shard: number) => string;
  readonly clock: Clock;
  readonly time: SharedTime;
  readonly onFault: (error: unknown) => void;
  readonly olderNode?: () => string | undefined;
  /** Some shards may have no process for good. */
  readonly mayBeAbsent?: boolean;
  /** Why this process must not make a call, if so. A notice is dropped then. */
  readonly refusal?: (name: string, args: readonly unknown[]) => CronosError | undefined;
}

type Arguments<Call> = Call extends (...args: infer Args) => unknown ? Args : never;
type Result<Call> = Call extends (...args: never) => infer Value ? Awaited<Value> : never;

/** The calls of a service, each with the number of the caller before its arguments. */
export type Handlers<Calls> = {
  readonly [Name in keyof Calls]: (
    from: number,
    ...args: Arguments<Calls[Name]>
  ) => Result<Calls[Name]> | Promise<Result<Calls[Name]>>;
};

export interface Service<Calls> {
  /** The own number is served at once. Rejects with UNAVAILABLE if there is no link. */
  call<Name extends keyof Calls & string>(
    shard: number,
    name: Name,
    ...args: Arguments<Calls[Name]>
  ): Promise<Result<Calls[Name]>>;
  /** Without an answer; nothing happens if there is no link. */
  tell<Name extends keyof Calls & string>(
    shard: number,
    name: Name,
    ...args: Arguments<Calls[Name]>
  ): void;
}

type Handler = (from: number, ...args: readonly unknown[]) => unknown;

/** Decides whether a link comes up. Both ends must come to the same result. */
export interface Doorman {
  /** Plain; what the other end gets. */
  greeting(other: number): unknown;
  admits(other: number, greeting: unknown): boolean;
}

/** The time without a link. */
interface Gap {
  /** Resolves when it is over, or requests have waited long enough; then it is undefined. */
  over: Promise<void> | undefined;
  end(): void;
}

export class Links {
  readonly own: number;
  /** See LinkHost. */
  describe: (error: unknown) => CronosError = toCronosError;
  doorman: Doorman | undefined;
  readonly #parts: LinksParts;
  readonly #links: (Link | undefined)[] = [];
  /** Those that are not up yet. */
  readonly #waiting = new Set<Link>();
  readonly #gaps: (Gap | undefined)[] = [];
  readonly #handlers = new Map<string, Handler>([["ping", () => {}]]);
  readonly #services: string[] = [];
  /** The services that the other end of each link has announced. */
  readonly #announced: ReadonlySet<string>[] = [];
  readonly #ups: ((shard: number) => void)[] = [];
  readonly #downs: ((shard: number) => void)[] = [];
  readonly #redials: Timer[] = [];
  #listening: Listening | undefined;
  #isClosed = false;

  constructor(parts: LinksParts) {
    this.#parts = parts;
    this.own = parts.own;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** The other processes that there is a link to. */
  get others(): readonly number[] {
    return this.#links.flatMap((link, shard) => (link === undefined ? [] : [shard]));
  }

  /**
   * During a rolling upgrade: a node that runs an earlier release. It may become the leader of any
   * shard, so nothing may be stored that it would misread.
   */
  get olderNode(): string | undefined {
    return this.#parts.olderNode?.();
  }

  /** Throws during a rolling upgrade. `action` completes "Cannot …". */
  requireUpgraded(action: string): void {
    const node = this.olderNode;
    if (node === undefined) return;
    const text = `Cannot ${action}: node ${node} runs an earlier release. Upgrade all nodes first`;
    throw new CronosError("INVALID_ARGUMENT", text);
  }

  /**
   * Whether the linked process does not announce a service, and so must not be called. It is only
   * for services that are newer than release 0.2.0, which announces none.
   */
  lacks(shard: number, service: string): boolean {
    return this.#links[shard] !== undefined && this.#announced[shard]?.has(service) !== true;
  }

  /** To be called for all services before there are links. */
  offer<Calls>(service: string, handlers: Handlers<Calls>): Service<Calls> {
    this.#services.push(service);
    const names = new Map<string, string>();
    for (const [name, handler] of Object.entries(handlers)) {
      names.set(name, `${service}.${name}`);
      this.#handlers.set(`${service}.${name}`, handler as Handler);
    }
    return {
      call: (shard, name, ...args) => this.#call(shard, must(names.get(name)), args) as never,
      tell: (shard, name, ...args) => {
        const full = must(names.get(name));
        if (this.#parts.refusal?.(full, args) !== undefined) return;
        if (shard === this.own) this.#serve(shard, full, args);
        else this.#links[shard]?.tell(full, args);
      },
    };
  }

  onUp(listener: (shard: number) => void): void {
    this.#ups.push(listener);
  }

  /** The other process forgets what it kept for this one, or has ended. */
  onDown(listener: (shard: number) => void): void {
    this.#downs.push(listener);
  }

  /** The same object for as long as nothing was lost on the way; undefined: there is none. */
  to(shard: number): object | undefined {
    return shard === this.own ? this : this.#links[shard];
  }

  /** What to wait for before a request, because the process is starting. It may still be down. */
  whenUp(shard: number): Promise<void> | undefined {
    const isNew = this.#gaps[shard] === undefined && this.to(shard) === undefined;
    if (isNew) this.awaitNext(shard);
    return this.#gaps[shard]?.over;
  }

  /** Requests wait for the next link from now on, also while the last one is still there. */
  awaitNext(shard: number): void {
    if (this.#isClosed || this.#gaps[shard]?.over !== undefined) return;
    this.#beginGap(shard);
  }

  /** Resolves when the other processes have received all earlier messages, or do not respond. */
  async heard(): Promise<void> {
    const pings = this.others.map((shard) => this.#call(shard, "ping", []));
    await within(this.#parts.clock, HEARD_MS_MAX, Promise.allSettled(pings));
  }

  async listen(): Promise<void> {
    const { network, addressOf } = this.#parts;
    this.#listening = await network.listen(addressOf(this.own), (channel) => this.#open(channel));
    if (this.#isClosed) this.#listening.close();
  }

  /** Keeps a link to a process with a lower number from now on. */
  dial(shard: number, failures = 0): void {
    const { network, addressOf } = this.#parts;
    network.connect(addressOf(shard)).then(
      (channel) => this.#open(channel, shard),
      () => this.#dialLater(shard, failures + 1),
    );
  }

  /** Ends the link to a process that does not answer. */
  drop(shard: number): void {
    this.#links[shard]?.close();
  }

  close(): void {
    this.#isClosed = true;
    this.#listening?.close();
    for (const timer of this.#redials) timer?.cancel();
    for (const link of [...this.#links, ...this.#waiting]) link?.close();
    for (const gap of this.#gaps) gap?.end();
  }

  async #call(shard: number, name: string, args: readonly unknown[]): Promise<unknown> {
    const refusal = this.#parts.refusal?.(name, args);
    if (refusal !== undefined) throw refusal;
    if (shard === this.own) return this.#serve(shard, name, args);
    const link = this.#links[shard];
    if (link === undefined) throw shardDown(shard);
    return link.call(name, args);
  }

  #serve(from: number, name: string, args: readonly unknown[]): unknown {
    return must(this.#handlers.get(name))(from, ...args);
  }

  /** Who has dialled says its number first, and the other answers. Nothing else comes before. */
  #open(channel: Channel, dialled?: number): void {
    if (this.#isClosed) return channel.close();
    let shard = dialled ?? -1;
    const hello = (): void => {
      link.tell("hello", [this.own, this.doorman?.greeting(shard), this.#services]);
    };
    const link: Link = new Link(channel, {
      ...this.#parts,
      describe: (error) => withShard(this.describe(error), this.own),
      failed: this.#parts.onFault,
      serve: (name, args) => {
        if (this.#links[shard] === link) return this.#serve(shard, name, args);
        shard = args[0] as number;
        if (dialled === undefined) hello();
        if (this.doorman?.admits(shard, args[1]) !== false) {
          this.#announced[shard] = new Set(args[2] as readonly string[] | undefined);
          return this.#up(shard, link);
        }
        // Who has dialled must hear the answer, and ends the link then.
        return dialled === undefined ? undefined : link.close();
      },
      closed: () => {
        const wasWaiting = this.#waiting.delete(link);
        if (this.#links[shard] === link) this.#down(shard);
        else if (wasWaiting && dialled !== undefined) this.#dialLater(dialled);
      },
    });
    this.#waiting.add(link);
    if (dialled !== undefined) hello();
  }

  #up(shard: number, link: Link): void {
    if (this.#isClosed) return link.close();
    this.#waiting.delete(link);
    this.drop(shard);
    this.#links[shard] = link;
    for (const listener of this.#ups) listener(shard);
    this.#gaps[shard]?.end();
  }

  #down(shard: number): void {
    this.#links[shard] = undefined;
    this.awaitNext(shard);
    for (const listener of this.#downs) listener(shard);
    if (shard < this.own) this.#dialLater(shard);
  }

  #dialLater(shard: number, failures = 0): void {
    if (this.#isClosed) return;
    const { clock, mayBeAbsent = false } = this.#parts;
    const isFast = failures > 0 && failures < FAST_REDIAL.failures;
    const usualMs = isFast ? FAST_REDIAL.ms : REDIAL_MS;
    const ms = mayBeAbsent && failures >= SLOW_REDIAL.failures ? SLOW_REDIAL.ms : usualMs;
    this.#redials[shard] = clock.after(ms, () => this.dial(shard, failures));
  }

  #beginGap(shard: number): void {
    const gap: Gap = { over: undefined, end: () => {} };
    const timer = this.#parts.clock.after(RESTART_MS_MAX, () => gap.end());
    gap.over = new Promise((resolve) => {
      gap.end = () => {
        timer.cancel();
        gap.over = undefined;
        resolve();
      };
    });
    this.#gaps[shard] = gap;
  }
}

/** Shards can be on several disks. */
function withShard(error: CronosError, shard: number): CronosError {
  const { code, message, details } = error;
  if (code !== "DISK_FULL" || /shard \d/i.test(message)) return error;
  return new CronosError(code, `${message} (shard ${shard})`, { details });
}

/** One for each process that there may be. */
export function byProcess<T>(make: () => T): T[] {
  return Array.from({ length: SHARDS_MAX }, make);
}

export function shardDown(shard: number): CronosError {
  const text = `Shard ${shard} is not running: it is still starting, or see the server's log`;
  return notRunError(text, { shard });
}
