/**
 * Sends written points to the destinations of CREATE SUBSCRIPTION, as line protocol. With ALL, each
 * destination has its own sender. With ANY, one sender fails over from one destination to the next.
 *
 *   feed ──▶ filter, lines ──▶ destination, retried until it accepts ──▶ position
 *
 * The position, the last record that was sent, is saved in the subscription's row once a second,
 * and sending resumes there after a restart. The log is retained from the saved position, so each
 * point is sent at least once. If a destination stays unreachable for more than
 * LOG_RETAINED_BYTES_MAX of log, points are missed and a warning is logged. A destination that
 * loops points back (loop-probes.ts) counts as unreachable.
 */
import { toCronosError } from "../../../base/errors.ts";
import { redactUrlSecrets } from "../../../base/redact-url.ts";
import type { SeriesChunk } from "../../../influxql/result.ts";
import type { NamedCatalogObject } from "../../../models/series/catalog/catalog-objects.ts";
import type { WriteBatch } from "../../../models/series/lines/write-batch.ts";
import { backgroundPacerOf } from "../../../ports/background-pacer.ts";
import { backoffMs } from "../../../ports/backoff.ts";
import type { Random } from "../../../ports/random.ts";
import { BindingRunner } from "../../events/binding-runner.ts";
import type { SeriesTaskStatus } from "../results/task-report.ts";
import { chunkToLineProtocol } from "../results/line-format.ts";
import type { StoredSubscription } from "../state/definition-contents.ts";
import type { WriteFeedTaskOptions } from "./feed-consumer.ts";
import { WriteFeedConsumer } from "./feed-consumer.ts";
import {
  EchoedWriteDetector,
  SUBSCRIPTION_LOOP_EXPIRY_MS,
  SubscriptionLoopDetector,
  SUBSCRIPTION_LOOP_PROBE_MS,
} from "./loop-probes.ts";
import type { LoopProbeLocation } from "./loop-probes.ts";
import { seriesTaskKey } from "../results/task-owners.ts";
import type { SeriesTaskId } from "../results/task-owners.ts";

const BACKOFF = { firstMs: 100, maxMs: 30_000 };
/** The maximum number of foreign loop probes that a sender forwards concurrently. */
const FORWARDED_PROBES_MAX = 16;
const LOOP = "stopped, because the points loop back to this server";

/** Returns the rows of a write that a subscription sends. */
export type SubscriptionFilter = (batches: readonly WriteBatch[]) => AsyncIterable<SeriesChunk>;

/**
 * Sends points to a "udp://…" or "http://…" destination. Rejects if the destination does not accept
 * them.
 */
export type PointSender = (
  destination: string,
  points: { readonly database: string; readonly policy: string; readonly lines: string },
) => Promise<void>;

export interface SubscriptionOptions extends WriteFeedTaskOptions<StoredSubscription> {
  readonly random: Random;
  /** Returns true if a retention policy belongs to a database. */
  readonly reads: (databaseId: number, policyId: number) => boolean;
  /** Returns the id of the retention policy that a subscription names, if that exists. */
  readonly policyIdOf: (subscription: NamedCatalogObject<StoredSubscription>) => number | undefined;
  /** Creates the filter that selects a subscription's points and groups them by all tags. */
  readonly filter: (subscription: NamedCatalogObject<StoredSubscription>) => SubscriptionFilter;
  /** Sends lines of a subscription. Rejects if the destination does not accept them. */
  readonly send: (
    destination: string,
    lines: string,
    subscription: NamedCatalogObject<StoredSubscription>,
  ) => Promise<void>;
}

export class SubscriptionSender {
  readonly #options: SubscriptionOptions;
  readonly #senders = new BindingRunner<DestinationSender>();
  readonly #probes: SubscriptionLoopDetector;
  #isClosed = false;
  /** The version of the definitions that the senders reflect. */
  #version: number | undefined;

  constructor(options: SubscriptionOptions) {
    this.#options = options;
    this.#probes = new SubscriptionLoopDetector(options.random);
  }

  /**
   * Checks a line protocol body for loop probes and forwards them. Must be called for every write.
   */
  written(lines: Uint8Array, at: LoopProbeLocation): void {
    if (this.#senders.running.size === 0) return;
    for (const probe of this.#probes.arrived(lines, at)) {
      for (const sender of this.#senders.running.values()) sender.forwardProbe(probe, at);
    }
  }

  /** Starts newly defined subscriptions and stops dropped ones. */
  changed(): void {
    if (this.#isClosed) return;
    if (this.#version !== this.#options.definitions.version) this.#update();
    for (const sender of this.#senders.running.values()) {
      sender.checkPolicy();
      sender.wake();
    }
  }

  #update(): void {
    this.#version = this.#options.definitions.version;
    const options = { ...this.#options, probes: this.#probes };
    const wanted = new Map<string, () => DestinationSender>();
    for (const each of this.#options.definitions.list()) {
      const { mode, destinations } = each.content;
      const groups = mode === "ANY" ? [destinations] : destinations.map((one) => [one]);
      for (const to of groups) {
        const key = JSON.stringify([each.databaseId, each.name, ...to]);
        wanted.set(key, () => new DestinationSender(options, each, to));
      }
    }
    this.#senders.update(wanted);
  }

  /** Returns a lookup of the largest lag and the first error among a subscription's destinations. */
  states(): (subscription: SeriesTaskId) => SeriesTaskStatus {
    const states = new Map<string, SeriesTaskStatus>();
    for (const { definition, state } of this.#senders.running.values()) {
      const { lagMs = 0, error = state.error } = states.get(seriesTaskKey(definition)) ?? {};
      states.set(seriesTaskKey(definition), { lagMs: Math.max(lagMs, state.lagMs), error });
    }
    return (subscription) => states.get(seriesTaskKey(subscription)) ?? { lagMs: 0 };
  }

  close(): void {
    this.#isClosed = true;
    void this.#senders.stopAll();
  }
}

interface SenderOptions extends SubscriptionOptions {
  readonly probes: SubscriptionLoopDetector;
}

/**
 * The monotonic times at which a probe was last sent to a destination, and last returned from it.
 */
interface ProbeTimes {
  sent: number;
  back: number;
}

class DestinationSender extends WriteFeedConsumer<StoredSubscription> {
  readonly #options: SenderOptions;
  readonly #destinations: readonly string[];
  /** A counter that selects the next destination to try. */
  #next = 0;
  /** The probe times of each destination. */
  readonly #probed = new Map<string, ProbeTimes>();
  #forwarding = 0;
  #policyId: number | undefined;

  constructor(
    options: SenderOptions,
    subscription: NamedCatalogObject<StoredSubscription>,
    destinations: readonly string[],
  ) {
    const saved = subscription.content.positions?.[destinations.join(" ")];
    super(options, subscription, {
      saved: saved ?? options.shard.durableIndex,
      reads: (policyId) => options.reads(subscription.databaseId, policyId),
    });
    this.#options = options;
    this.#destinations = destinations;
    if (saved === undefined) void this.savePosition();
    void this.#run();
  }

  /** Warns if the policy was dropped while writes were waiting, because they cannot be read then. */
  checkPolicy(): void {
    const { policyIdOf, shown, warn } = this.#options;
    const before = this.#policyId;
    this.#policyId = policyIdOf(this.definition);
    if (before === undefined || before === this.#policyId || this.reader.isUpToDate) return;
    const lost = `discards the points that were not sent to ${this.#displayName} yet`;
    const cause = `retention policy "${this.definition.content.policy}" was dropped`;
    warn(`Subscription ${shown(this.definition)} ${lost}: ${cause}`);
  }

  /**
   * Forwards a probe if this subscription sends all points of the policy that the probe was written
   * to.
   */
  forwardProbe(probe: string, { databaseId, policy }: LoopProbeLocation): void {
    const { content } = this.definition;
    if (databaseId !== this.definition.databaseId || policy !== content.policy) return;
    if (content.condition !== undefined || this.#forwarding >= FORWARDED_PROBES_MAX) return;
    this.#forwarding++;
    void this.#sendProbe(this.#destination, probe).then(() => this.#forwarding--);
  }

  get #destination(): string {
    return this.#destinations[this.#next % this.#destinations.length] ?? "";
  }

  /** The destinations for use in messages, with passwords masked. */
  get #displayName(): string {
    return this.#destinations.map(redactUrlSecrets).join(" ");
  }

  async #run(): Promise<void> {
    const { filter, shown, warn, shard, clock } = this.#options;
    const echoes = new EchoedWriteDetector(clock);
    const title = `Subscription ${shown(this.definition)}`;
    try {
      const select = filter(this.definition);
      for await (const fed of this.reader) {
        if (fed.kind === "gap") {
          warn(`${title} missed points: ${this.#displayName} was unreachable for too long`);
        } else {
          let lines = "";
          for await (const chunk of select(fed.batches)) lines += chunkToLineProtocol(chunk);
          const records = { index: fed.index, newest: shard.durableIndex };
          if (lines !== "") await this.#deliver(lines, echoes.hasEcho(lines, records));
        }
        if (this.isStopped) return;
        this.saveSoon();
      }
    } catch (error) {
      this.problem = `ended: ${toCronosError(error).message}`;
      warn(`${title} ${this.problem}`);
    }
  }

  /** Retries until a destination has accepted the lines. */
  async #deliver(lines: string, hasEcho: boolean): Promise<void> {
    const { send, shown, warn } = this.#options;
    let rounds = 0;
    while (await this.mayRun()) {
      const destination = this.#destination;
      try {
        if (hasEcho || this.#isLoop(destination)) await this.#probe(destination);
        if (this.#isLoop(destination)) throw new Error(LOOP);
        await send(destination, lines, this.definition);
        this.problem = undefined;
        return;
      } catch (error) {
        const problem = `cannot send to ${redactUrlSecrets(destination)}: ${toCronosError(error).message}`;
        this.problem = problem;
        if (rounds === 0) warn(`Subscription ${shown(this.definition)} ${problem}`);
        this.#next++;
        if (this.#next % this.#destinations.length === 0) {
          await this.pause(backoffMs(BACKOFF, rounds++));
        }
        // The subscriptions to an unreachable host retry together. First tries follow a paced query.
        await backgroundPacerOf(this.#options.clock).admit();
      }
    }
  }

  #isLoop(destination: string): boolean {
    const back = this.#probed.get(destination)?.back ?? -Infinity;
    return this.#options.clock.monotonic() - back < SUBSCRIPTION_LOOP_EXPIRY_MS;
  }

  async #probe(destination: string): Promise<void> {
    const { clock, probes } = this.#options;
    const times = this.#probed.get(destination) ?? { sent: -Infinity, back: -Infinity };
    this.#probed.set(destination, times);
    if (clock.monotonic() - times.sent < SUBSCRIPTION_LOOP_PROBE_MS) return;
    times.sent = clock.monotonic();
    const { databaseId, content } = this.definition;
    const location = { databaseId, policy: content.policy };
    await this.#sendProbe(
      destination,
      probes.make(location, () => (times.back = clock.monotonic())),
    );
  }

  async #sendProbe(destination: string, probe: string): Promise<void> {
    const { send, refusal } = this.#options;
    try {
      if (refusal?.(this.definition) === undefined) {
        await send(destination, probe, this.definition);
      }
    } catch {
      // Ignore a failed probe, because some receivers reject a write without points. Real failures
      // are reported when points are sent.
    }
  }

  protected async savePosition(): Promise<void> {
    const { shard, definitions, shown, warn } = this.#options;
    const { databaseId, name } = this.definition;
    const { position } = this.reader;
    try {
      await shard.execute((tx) => {
        const content = definitions.get(databaseId, name);
        if (content === undefined) return;
        const positions = { ...content.positions, [this.#destinations.join(" ")]: position };
        definitions.saveProgress(tx, { databaseId, name, content: { ...content, positions } });
      });
      this.saved = position;
    } catch (error) {
      const title = `Position of subscription ${shown(this.definition)}`;
      warn(`${title} is not saved: ${toCronosError(error).message}`);
    }
  }
}
