/**
 * Keeps the NATS servers from getting full. The log is kept for missing nodes, but the lease and
 * new writes matter more: such a node can copy the rows instead.
 *
 * The leader trims the log when it is larger than the room that is left, so a single log stays
 * below half of a limit, and of several the largest is trimmed first. The room is what the known
 * limits leave (broker-space.ts). An unknown limit shows in the first refusal: from then on, the
 * size that the logs of all shards had at that moment counts as one more limit.
 */
import { CronosError } from "../base/errors.ts";
import { logIndex } from "../base/ids.ts";
import { runsOfTail } from "../log/jetstream/fenced-runs.ts";
import type { ShardStream } from "../log/jetstream/shard-stream.ts";
import { readTail } from "../log/jetstream/stream-tail.ts";
import type { Log } from "../log/log.ts";
import type { Clock } from "../ports/clock.ts";
import type { BrokerSpace } from "./broker-space.ts";

/** After refusals for so long, the log is not kept for slow nodes and backups either. */
const PATIENCE_MS = 10_000;
/** A log that is smaller than this is not what fills the servers. */
const BYTES_MIN = 1024 * 1024;
/** The room is measured this often, and when an eighth of it, but at least this, has been sent. */
const MEASURE_MS = 5_000;
const SENT_BYTES_MIN = BYTES_MIN / 8;

export interface LogRoomParts {
  readonly stream: ShardStream;
  readonly clock: Clock;
  readonly brokerSpace?: BrokerSpace | undefined;
  /** While the node leads. */
  readonly log: () => Pick<Log, "trim"> | undefined;
  /** The newest record that is on the node's own disk, and on those of the others that run. */
  readonly applied: () => { readonly own: number; readonly others: readonly number[] };
  /** `index`, or an older record behind which a backup of this node reads the log. */
  readonly held: (index: number) => number;
  readonly onError?: ((error: CronosError) => void) | undefined;
}

export class LogRoom {
  readonly #parts: LogRoomParts;
  /** The size of the logs of all shards at the first refusal. */
  #fullAtBytes: number | undefined;
  /** Monotonic ms of the next measurement. */
  #dueAtMs = -Infinity;
  #sentBytesMax = SENT_BYTES_MIN;
  /** Since the size of the log was last asked for. */
  #sentBytes = 0;
  #isRefused = false;
  /** Monotonic ms of the first and the last of the refusals that follow each other closely. */
  #refusals = { first: 0, last: -Infinity };
  #isBusy = false;
  #hasWarned = false;

  constructor(parts: LogRoomParts) {
    this.#parts = parts;
    parts.brokerSpace?.onFull((logsBytes) => this.#heardFull(logsBytes));
  }

  /** The same stream; its refusals are noticed. */
  watch(stream: ShardStream): ShardStream {
    return {
      name: stream.name,
      dataBytesMax: stream.dataBytesMax,
      isClosed: () => stream.isClosed(),
      publish: (sequence, fence, data) => {
        const publishing = stream.publish(sequence, fence, data);
        this.#sentBytes += data.length;
        if (this.#sentBytes > this.#sentBytesMax) this.tick();
        void publishing.then((outcome) => {
          if (outcome.kind === "refused" && outcome.error.code === "DISK_FULL") this.#refused();
          return undefined;
        });
        return publishing;
      },
      get: (sequence, from) => stream.get(sequence, from),
      follow: (sequence) => stream.follow(sequence),
      state: () => stream.state(),
      purgeBefore: (sequence) => stream.purgeBefore(sequence),
    };
  }

  /** To be called often. */
  tick(): void {
    if (this.#isBusy || !(this.#isRefused || this.#isDue)) return;
    this.#isBusy = true;
    this.#sentBytes = 0;
    this.#dueAtMs = this.#parts.clock.monotonic() + MEASURE_MS;
    // After a failure, the next refusal or measurement tries again.
    const ended = (): void => void (this.#isBusy = false);
    this.#makeRoom().then(ended, ended);
  }

  get #isDue(): boolean {
    const { brokerSpace, clock, log } = this.#parts;
    const mayHaveLimit = brokerSpace !== undefined || this.#fullAtBytes !== undefined;
    if (!mayHaveLimit || log() === undefined) return false;
    return this.#sentBytes > this.#sentBytesMax || clock.monotonic() >= this.#dueAtMs;
  }

  #refused(): void {
    const now = this.#parts.clock.monotonic();
    const { first, last } = this.#refusals;
    this.#refusals = { first: now - last > PATIENCE_MS / 2 ? now : first, last: now };
    this.#isRefused = true;
    this.tick();
  }

  async #makeRoom(): Promise<void> {
    const { stream, applied, held } = this.#parts;
    const isRefused = this.#isRefused;
    this.#isRefused = false;
    const { bytes } = await stream.state();
    if (isRefused) await this.#learnLimit(bytes);
    const freeBytes = isRefused ? 0 : await this.#freeBytes(bytes);
    // Under load, all the room of a small limit is used up between two ticks.
    this.#sentBytesMax = Math.max(bytes < BYTES_MIN ? 0 : freeBytes / 8, SENT_BYTES_MIN);
    if (!isRefused && bytes <= freeBytes) return;
    const state = `have ${inMb(freeBytes)} left, with ${inMb(bytes)} in stream ${stream.name}`;
    if (!isRefused) this.#warn(state);
    const { own, others } = applied();
    const isUrgent = isRefused && this.#refusals.last - this.#refusals.first >= PATIENCE_MS;
    const needed = Math.min(own, ...(isUrgent ? [] : others));
    // As long as nothing is refused, there is no reason to break a backup of this node.
    await this.#trim((isRefused ? needed : held(needed)) + 1);
  }

  async #freeBytes(bytes: number): Promise<number> {
    if (bytes < BYTES_MIN) return Infinity;
    const known = (await this.#parts.brokerSpace?.freeBytes()) ?? Infinity;
    if (this.#fullAtBytes === undefined) return known;
    return Math.min(known, this.#fullAtBytes - (await this.#logsBytes(bytes)));
  }

  async #learnLimit(bytes: number): Promise<void> {
    const logsBytes = await this.#logsBytes(bytes);
    if (logsBytes < BYTES_MIN) return;
    this.#fullAtBytes ??= logsBytes;
    // Another shard's log may have the space, and its small claims of the lease may still fit.
    this.#parts.brokerSpace?.reportFull(logsBytes);
    this.#warn(`are full, with ${inMb(logsBytes)} in the logs`);
  }

  #heardFull(logsBytes: number): void {
    if (logsBytes < BYTES_MIN) return;
    this.#fullAtBytes ??= logsBytes;
    this.#dueAtMs = -Infinity;
  }

  async #logsBytes(ownBytes: number): Promise<number> {
    return ownBytes + ((await this.#parts.brokerSpace?.otherLogsBytes()) ?? 0);
  }

  #warn(state: string): void {
    if (this.#hasWarned) return;
    this.#hasWarned = true;
    const effect = "Logs are trimmed early from now on, and missing nodes copy the rows";
    this.#parts.onError?.(new CronosError("DISK_FULL", `The NATS servers ${state}. ${effect}`));
  }

  async #trim(before: number): Promise<void> {
    const { stream, clock } = this.#parts;
    const log = this.#parts.log();
    if (log !== undefined) return log.trim(logIndex(before));
    // Nobody can take the lease, so nobody leads who could trim.
    const tail = await readTail(stream, clock);
    const runs = await runsOfTail(stream, clock, tail);
    if (runs === undefined || tail.head === undefined) return undefined;
    const first = logIndex(Math.min(before, tail.head.record.index));
    return first > runs.first ? stream.purgeBefore(runs.sequenceOf(first)) : undefined;
  }
}

function inMb(bytes: number): string {
  return `${(Math.max(0, bytes) / 2 ** 20).toFixed(0)} MB`;
}
