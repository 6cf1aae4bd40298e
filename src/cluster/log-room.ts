/**
 * Keeps the NATS servers from getting full. The log is kept for missing nodes, but the lease and
 * new writes matter more: such a node can copy the rows instead.
 *
 * The leader trims the log when it is larger than the room that is left, so a single log stays
 * below half of a limit, and of several the largest is trimmed first. The room is what the known
 * limits leave (broker-space.ts). An unknown limit shows in the first refusal: from then on, the
 * size that the logs of all shards had at that moment counts as one more limit.
 *
 * If writes are faster than the trimming, records are refused here shortly before a limit. That
 * keeps room for the lease, and servers of a cluster would not recover from being full.
 */
import { CronosError } from "../base/errors.ts";
import { logIndex } from "../base/ids.ts";
import { runsOfTail } from "../log/jetstream/fenced-runs.ts";
import { appendRefusal } from "../log/jetstream/publish-outcome.ts";
import type { PublishOutcome, ShardStream } from "../log/jetstream/shard-stream.ts";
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
/** Records leave an eighth of a limit free, but no more than this. */
const RESERVE_BYTES_MAX = 64 * 1024 * 1024;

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
  /** What records may still take. */
  #allowedBytes = Infinity;
  #unansweredBytes = 0;
  /** "here": to keep the reserve. */
  #refusedBy: "servers" | "here" | undefined;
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
        // Claims of the lease and fences are not written under a fence.
        if (fence > 0 && data.length > this.#allowedBytes) return this.#refuse(stream);
        return this.#count(data.length, stream.publish(sequence, fence, data));
      },
      get: (sequence, from) => stream.get(sequence, from),
      follow: (sequence) => stream.follow(sequence),
      state: () => stream.state(),
      purgeBefore: (sequence) => stream.purgeBefore(sequence),
    };
  }

  async #refuse({ name }: ShardStream): Promise<PublishOutcome> {
    this.#refused("here");
    const error = appendRefusal("DISK_FULL", name, { text: "too little room is left" });
    return { kind: "refused", error };
  }

  #count(bytes: number, publishing: Promise<PublishOutcome>): Promise<PublishOutcome> {
    this.#sentBytes += bytes;
    this.#allowedBytes -= bytes;
    this.#unansweredBytes += bytes;
    if (this.#sentBytes > this.#sentBytesMax) this.tick();
    void publishing.then((outcome) => {
      this.#unansweredBytes -= bytes;
      const isFull = outcome.kind === "refused" && outcome.error.code === "DISK_FULL";
      if (isFull) this.#refused("servers");
      return undefined;
    });
    return publishing;
  }

  /** To be called often. */
  tick(): void {
    if (this.#isBusy || (this.#refusedBy === undefined && !this.#isDue)) return;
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

  #refused(by: "servers" | "here"): void {
    const now = this.#parts.clock.monotonic();
    const { first, last } = this.#refusals;
    this.#refusals = { first: now - last > PATIENCE_MS / 2 ? now : first, last: now };
    if (this.#refusedBy !== "servers") this.#refusedBy = by;
    this.tick();
  }

  async #makeRoom(): Promise<void> {
    const { stream, applied, held } = this.#parts;
    const isRefused = this.#refusedBy !== undefined;
    const isFull = this.#refusedBy === "servers";
    this.#refusedBy = undefined;
    if (isFull) await this.#learnLimit((await stream.state()).bytes);
    const { bytes, freeBytes } = await this.#measure();
    if (!isRefused && bytes <= freeBytes) return;
    const state = `have ${inMb(freeBytes)} left, with ${inMb(bytes)} in stream ${stream.name}`;
    if (!isFull) this.#warn(state);
    const { own, others } = applied();
    const isUrgent = isRefused && this.#refusals.last - this.#refusals.first >= PATIENCE_MS;
    const needed = Math.min(own, ...(isUrgent ? [] : others));
    // As long as nothing is refused, there is no reason to break a backup of this node.
    await this.#trim((isRefused ? needed : held(needed)) + 1);
    await this.#measure();
  }

  async #measure(): Promise<{ readonly bytes: number; readonly freeBytes: number }> {
    // The answer may lack what is on its way now, and what is sent meanwhile.
    const countedBytes = this.#sentBytes - this.#unansweredBytes;
    const { bytes } = await this.#parts.stream.state();
    const freeBytes = await this.#freeBytes(bytes);
    const reserveBytes = Math.min((bytes + freeBytes) / 8, RESERVE_BYTES_MAX);
    this.#allowedBytes = freeBytes - reserveBytes - (this.#sentBytes - countedBytes);
    // Under load, all the room of a small limit is used up between two ticks.
    this.#sentBytesMax = Math.max(bytes < BYTES_MIN ? 0 : freeBytes / 8, SENT_BYTES_MIN);
    return { bytes, freeBytes };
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
    const effect = "Logs are now trimmed early, so nodes that are down will have to copy the rows";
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
