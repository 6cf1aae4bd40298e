/**
 * Sends what is written to subscribers, as line protocol: CREATE SUBSCRIPTION. One sender for each
 * destination (ALL), or one for all of them, which goes to the next when one fails (ANY).
 *
 *   feed ──▶ filter, lines ──▶ destination: again and again until it takes them ──▶ position
 *
 * The position, the last record that was sent, is saved in the row of the subscription once a
 * second: after a restart it continues from there. The log is held from the saved position on, so
 * each point is sent at least once, unless the destination was unreachable for more than
 * LOG_HELD_BYTES_MAX of log: then a warning is logged. A destination from which the points come
 * back (loop-probes.ts) counts as unreachable.
 */
import { toCronosError } from "../../../base/errors.ts";
import { logIndex } from "../../../base/ids.ts";
import type { LogIndex } from "../../../base/ids.ts";
import { maskedUrl } from "../../../base/masked-url.ts";
import type { SeriesChunk } from "../../../influxql/result.ts";
import type { Defined, Definitions } from "../../../models/series/catalog/definitions.ts";
import type { WriteBatch } from "../../../models/series/lines/write-batch.ts";
import { backoffMs } from "../../../ports/backoff.ts";
import type { Clock, Timer } from "../../../ports/clock.ts";
import type { Random } from "../../../ports/random.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { ShowDefined, StandingState } from "../results/standing-report.ts";
import { linesOf } from "../results/line-format.ts";
import { GatheredFeed } from "../results/gathered-feed.ts";
import type { SeriesFeed } from "../results/series-feed.ts";
import type { SubscriptionContent } from "../state/definition-contents.ts";
import { EchoWatch, LOOP_OVER_MS, LoopProbes, PROBE_MS } from "./loop-probes.ts";
import type { ProbePlace } from "./loop-probes.ts";

const POSITION_MS = 1000;
const BACKOFF = { firstMs: 100, maxMs: 30_000 };
/** Probes of others that a sender passes on at the same time. */
const PASSED_ON_MAX = 16;
const LOOP = "stopped, because the points loop back to this server";

/** What a subscription's filter makes of a write. */
export type SubscriptionFilter = (batches: readonly WriteBatch[]) => AsyncIterable<SeriesChunk>;

/** Sends points to a destination, "udp://…" or "http://…"; rejects if it did not take them. */
export type SendPoints = (
  destination: string,
  points: { readonly database: string; readonly policy: string; readonly lines: string },
) => Promise<void>;

export interface SubscriptionOptions {
  readonly shard: Shard;
  readonly clock: Clock;
  readonly random: Random;
  readonly feed: SeriesFeed;
  readonly definitions: Definitions<SubscriptionContent>;
  /** Points of the subscription's policy that pass its condition, grouped by all tags. */
  readonly filter: (subscription: Defined<SubscriptionContent>) => SubscriptionFilter;
  /** Why nothing may be sent now; undefined: it may. Call changed() when that changes. */
  readonly refusal?: (subscription: Defined<SubscriptionContent>) => string | undefined;
  /** Sends lines of a subscription; rejects if the destination did not take them. */
  readonly send: (
    destination: string,
    lines: string,
    subscription: Defined<SubscriptionContent>,
  ) => Promise<void>;
  /** As messages name it. */
  readonly shown: ShowDefined;
  readonly warn: (message: string) => void;
}

export class SubscriptionSender {
  readonly #options: SubscriptionOptions;
  readonly #running = new Map<string, DestinationSender>();
  readonly #probes: LoopProbes;
  #isClosed = false;

  constructor(options: SubscriptionOptions) {
    this.#options = options;
    this.#probes = new LoopProbes(options.random);
  }

  /** Is shown every write of line protocol, for the probes in it. */
  written(lines: Uint8Array, at: ProbePlace): void {
    if (this.#running.size === 0) return;
    for (const probe of this.#probes.arrived(lines, at)) {
      for (const sender of this.#running.values()) sender.passOn(probe, at);
    }
  }

  /** Starts what is defined and does not run, stops what is no longer defined. */
  changed(): void {
    if (this.#isClosed) return;
    const wanted = new Map<string, { each: Defined<SubscriptionContent>; to: readonly string[] }>();
    for (const each of this.#options.definitions.list()) {
      const { mode, destinations } = each.content;
      const groups = mode === "ANY" ? [destinations] : destinations.map((one) => [one]);
      for (const to of groups) {
        wanted.set(JSON.stringify([each.databaseId, each.name, ...to]), { each, to });
      }
    }
    for (const [key, sender] of this.#running) {
      if (wanted.has(key)) continue;
      this.#running.delete(key);
      sender.stop();
    }
    for (const sender of this.#running.values()) sender.look();
    for (const [key, { each, to }] of wanted) {
      if (!this.#running.has(key)) {
        const options = { ...this.#options, probes: this.#probes };
        this.#running.set(key, new DestinationSender(options, each, to));
      }
    }
  }

  /** Of the destination that is furthest behind. */
  stateOf({ databaseId, name }: Pick<Defined<unknown>, "databaseId" | "name">): StandingState {
    const states = [...this.#running.values()]
      .filter((sender) => sender.databaseId === databaseId && sender.name === name)
      .map(({ state }) => state);
    const lagMs = Math.max(0, ...states.map((state) => state.lagMs));
    return { lagMs, error: states.find(({ error }) => error !== undefined)?.error };
  }

  close(): void {
    this.#isClosed = true;
    for (const sender of this.#running.values()) sender.stop();
    this.#running.clear();
  }
}

interface SenderOptions extends SubscriptionOptions {
  readonly probes: LoopProbes;
}

/** Of the monotonic clock: when a probe was last sent to a destination, and when one came back. */
interface ProbeTimes {
  sent: number;
  back: number;
}

class DestinationSender {
  readonly #options: SenderOptions;
  readonly #subscription: Defined<SubscriptionContent>;
  readonly #destinations: readonly string[];
  readonly #reader: GatheredFeed;
  /** Which destination is tried next. */
  #next = 0;
  /** The position that is in the row. */
  #kept: number;
  readonly #release: () => void;
  #timer: Timer | undefined;
  #wake: (() => void) | undefined;
  #isStopped = false;
  /** Why the last lines were not sent yet. */
  #problem: string | undefined;
  /** By destination. */
  readonly #probed = new Map<string, ProbeTimes>();
  #passingOn = 0;

  constructor(
    options: SenderOptions,
    subscription: Defined<SubscriptionContent>,
    destinations: readonly string[],
  ) {
    this.#options = options;
    this.#subscription = subscription;
    this.#destinations = destinations;
    const kept = subscription.content.positions?.[this.#key];
    this.#kept = kept ?? options.shard.durableIndex;
    this.#reader = new GatheredFeed(options.feed.read(logIndex(this.#kept + 1)), options.clock);
    this.#release = options.shard.holdLog(() => this.#firstNeeded());
    if (kept === undefined) void this.#keep();
    void this.#run();
  }

  get databaseId(): number {
    return this.#subscription.databaseId;
  }

  get name(): string {
    return this.#subscription.name;
  }

  get state(): StandingState {
    return { lagMs: this.#reader.lagMs, error: this.#problem };
  }

  /** It may be allowed what it was not. */
  look(): void {
    this.#wake?.();
  }

  /** Sends a probe on if all points of the place take this way. */
  passOn(probe: string, { databaseId, policy }: ProbePlace): void {
    const { content } = this.#subscription;
    if (databaseId !== this.databaseId || policy !== content.policy) return;
    if (content.condition !== undefined || this.#passingOn >= PASSED_ON_MAX) return;
    this.#passingOn++;
    void this.#sendProbe(this.#destination, probe).then(() => this.#passingOn--);
  }

  stop(): void {
    this.#isStopped = true;
    this.#release();
    this.#timer?.cancel();
    this.#wake?.();
    void this.#reader.return?.();
  }

  get #destination(): string {
    return this.#destinations[this.#next % this.#destinations.length] ?? "";
  }

  get #key(): string {
    return this.#destinations.join(" ");
  }

  /** As messages name it. */
  get #shown(): string {
    return this.#destinations.map(maskedUrl).join(" ");
  }

  async #run(): Promise<void> {
    const { filter, shown, warn, shard, clock } = this.#options;
    const echoes = new EchoWatch(clock);
    const title = `Subscription ${shown(this.#subscription)}`;
    try {
      const select = filter(this.#subscription);
      for await (const fed of this.#reader) {
        if (fed.kind === "gap") {
          warn(`${title} missed points: ${this.#shown} was unreachable for too long`);
        } else {
          let lines = "";
          for await (const chunk of select(fed.batches)) lines += linesOf(chunk);
          const records = { index: fed.index, newest: shard.durableIndex };
          if (lines !== "") await this.#deliver(lines, echoes.hasEcho(lines, records));
        }
        if (this.#isStopped) return;
        this.#keepSoon();
      }
    } catch (error) {
      warn(`${title} ended: ${toCronosError(error).message}`);
    }
  }

  /** Retries until a destination has accepted the lines. */
  async #deliver(lines: string, hasEcho: boolean): Promise<void> {
    const { send, shown, warn } = this.#options;
    let rounds = 0;
    while (!this.#isStopped) {
      await this.#allowed();
      if (this.#isStopped) return;
      const destination = this.#destination;
      try {
        if (hasEcho || this.#isLoop(destination)) await this.#probe(destination);
        if (this.#isLoop(destination)) throw new Error(LOOP);
        await send(destination, lines, this.#subscription);
        this.#problem = undefined;
        return;
      } catch (error) {
        const problem = `cannot send to ${maskedUrl(destination)}: ${toCronosError(error).message}`;
        this.#problem = problem;
        if (rounds === 0) warn(`Subscription ${shown(this.#subscription)} ${problem}`);
        this.#next++;
        if (this.#next % this.#destinations.length === 0) {
          await this.#sleep(backoffMs(BACKOFF, rounds++));
        }
      }
    }
  }

  #isLoop(destination: string): boolean {
    const back = this.#probed.get(destination)?.back ?? -Infinity;
    return this.#options.clock.monotonic() - back < LOOP_OVER_MS;
  }

  async #probe(destination: string): Promise<void> {
    const { clock, probes } = this.#options;
    const times = this.#probed.get(destination) ?? { sent: -Infinity, back: -Infinity };
    this.#probed.set(destination, times);
    if (clock.monotonic() - times.sent < PROBE_MS) return;
    times.sent = clock.monotonic();
    const place = { databaseId: this.databaseId, policy: this.#subscription.content.policy };
    await this.#sendProbe(destination, probes.make(place, () => (times.back = clock.monotonic())));
  }

  async #sendProbe(destination: string, probe: string): Promise<void> {
    const { send, refusal } = this.#options;
    try {
      if (refusal?.(this.#subscription) === undefined) {
        await send(destination, probe, this.#subscription);
      }
    } catch {
      // Some receivers refuse a write without points. Other failures show when points are sent.
    }
  }

  /** Waits for as long as nothing may be sent; the log is held for it meanwhile. */
  async #allowed(): Promise<void> {
    while (!this.#isStopped && this.#options.refusal?.(this.#subscription) !== undefined) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
  }

  #sleep(ms: number): Promise<void> {
    return new Promise((resolve) => {
      const timer = this.#options.clock.after(ms, resolve);
      this.#wake = () => {
        timer.cancel();
        resolve();
      };
    });
  }

  #firstNeeded(): LogIndex {
    // Records without points move the position too: the row is written before the log calls this
    // again.
    if (this.#reader.position > this.#kept) this.#keepSoon();
    return logIndex(this.#kept + 1);
  }

  #keepSoon(): void {
    if (this.#isStopped) return;
    this.#timer ??= this.#options.clock.after(POSITION_MS, () => void this.#keep());
  }

  async #keep(): Promise<void> {
    this.#timer = undefined;
    const { shard, definitions, shown, warn } = this.#options;
    const { databaseId, name } = this.#subscription;
    const { position } = this.#reader;
    try {
      await shard.execute((tx) => {
        const content = definitions.get(databaseId, name);
        if (content === undefined) return;
        const positions = { ...content.positions, [this.#key]: position };
        definitions.put(tx, { databaseId, name, content: { ...content, positions } });
      });
      this.#kept = position;
    } catch (error) {
      const title = `Position of subscription ${shown(this.#subscription)}`;
      warn(`${title} is not saved: ${toCronosError(error).message}`);
    }
  }
}
