/**
 * Prevents the NATS servers from filling up. The log is normally retained for absent nodes, but the
 * lease and new writes matter more, and an absent node can copy the rows instead.
 *
 * The leader trims its log when the log is larger than the remaining free space. So a single log
 * stays below half of a limit, and among several logs the largest is trimmed first. Free space is
 * derived from the known limits (broker-storage-monitor.ts). An unknown limit is discovered when
 * the servers first reject a message: the combined size of all logs at that moment then becomes
 * another limit.
 *
 * If writes outpace trimming, records are rejected locally shortly before a limit. That leaves
 * space for the lease, and clustered NATS servers would not recover from being full.
 */
import { CronosError } from "../base/errors.ts";
import { logIndex } from "../base/ids.ts";
import { loadRecordSequenceMapFromTail } from "../log/jetstream/record-sequence-map.ts";
import { appendRefusedError } from "../log/jetstream/publish-outcome.ts";
import type { PublishOutcome, ShardStream } from "../log/jetstream/shard-stream.ts";
import { readStreamTail } from "../log/jetstream/stream-tail.ts";
import type { Log } from "../log/log.ts";
import type { Clock } from "../ports/clock.ts";
import type { BrokerStorageMonitor } from "./broker-storage-monitor.ts";

/**
 * After writes have been rejected for lack of NATS storage for this long, the log is trimmed even
 * if slow nodes or their backups still need it.
 */
const URGENT_AFTER_MS = 10_000;
/** A log below this size is not considered the reason why the NATS servers are out of storage. */
const BYTES_MIN = 1024 * 1024;
/**
 * Free space is measured every MEASURE_MS, and whenever an eighth of it (at least SENT_BYTES_MIN)
 * has been sent.
 */
const MEASURE_MS = 5_000;
const SENT_BYTES_MIN = BYTES_MIN / 8;
/**
 * An eighth of a storage limit, up to this many bytes, is a reserve that log records must not use.
 */
const RESERVE_BYTES_MAX = 64 * 1024 * 1024;

export interface LogSpaceGuardDependencies {
  readonly stream: ShardStream;
  readonly clock: Clock;
  readonly brokerSpace?: BrokerStorageMonitor | undefined;
  /** Returns the writable log while this node is the leader. */
  readonly log: () => Pick<Log, "trim"> | undefined;
  /** Returns the newest flushed record of this node and of each other running node. */
  readonly applied: () => { readonly own: number; readonly others: readonly number[] };
  /** Returns `index`, or an older position from which a backup on this node reads the log. */
  readonly held: (index: number) => number;
  readonly onError?: ((error: CronosError) => void) | undefined;
}

export class LogSpaceGuard {
  readonly #deps: LogSpaceGuardDependencies;
  /**
   * The combined size of all shards' logs when the NATS servers first rejected a message for lack
   * of space.
   */
  #fullAtBytes: number | undefined;
  /** The monotonic time of the next measurement. */
  #dueAtMs = -Infinity;
  #sentBytesMax = SENT_BYTES_MIN;
  /** The bytes sent since the last measurement began. */
  #sentBytes = 0;
  /**
   * How many more bytes of log records may be sent before only the reserved part of the NATS
   * storage is left.
   */
  #allowedBytes = Infinity;
  #unansweredBytes = 0;
  /**
   * Who rejected a message for lack of space since the last attempt to free some: the NATS servers,
   * or this class ("here") to keep the reserved storage free.
   */
  #refusedBy: "servers" | "here" | undefined;
  /**
   * The monotonic times of the first and the last out-of-storage rejection in the current burst of
   * them.
   */
  #refusals = { first: 0, last: -Infinity };
  #isBusy = false;
  #hasWarned = false;

  constructor(deps: LogSpaceGuardDependencies) {
    this.#deps = deps;
    deps.brokerSpace?.onFull((logsBytes) => this.#onFullReport(logsBytes));
  }

  /**
   * Wraps a stream in order to count the bytes sent, reject log records that would use the reserved
   * storage, and notice when NATS is out of storage.
   */
  watch(stream: ShardStream): ShardStream {
    return {
      name: stream.name,
      dataBytesMax: stream.dataBytesMax,
      isClosed: () => stream.isClosed(),
      publish: (sequence, fence, data) => {
        // Reject only log records, which are the messages with `fence > 0`. Lease updates and a new
        // leader's takeover marker (fence message) may use the reserved storage.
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
    const error = appendRefusedError("DISK_FULL", name, { text: "too little room is left" });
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

  /** Measures the free space and trims the log if that is due. Call this frequently. */
  tick(): void {
    if (this.#isBusy || (this.#refusedBy === undefined && !this.#isDue)) return;
    this.#isBusy = true;
    this.#sentBytes = 0;
    this.#dueAtMs = this.#deps.clock.monotonic() + MEASURE_MS;
    // Ignore a failure: the next rejected message or scheduled measurement causes another attempt.
    const ended = (): void => void (this.#isBusy = false);
    this.#freeSpace().then(ended, ended);
  }

  get #isDue(): boolean {
    const { brokerSpace, clock, log } = this.#deps;
    const mayHaveLimit = brokerSpace !== undefined || this.#fullAtBytes !== undefined;
    if (!mayHaveLimit || log() === undefined) return false;
    return this.#sentBytes > this.#sentBytesMax || clock.monotonic() >= this.#dueAtMs;
  }

  #refused(by: "servers" | "here"): void {
    const now = this.#deps.clock.monotonic();
    const { first, last } = this.#refusals;
    this.#refusals = { first: now - last > URGENT_AFTER_MS / 2 ? now : first, last: now };
    if (this.#refusedBy !== "servers") this.#refusedBy = by;
    this.tick();
  }

  async #freeSpace(): Promise<void> {
    const { stream, applied, held } = this.#deps;
    const isRefused = this.#refusedBy !== undefined;
    const isFull = this.#refusedBy === "servers";
    this.#refusedBy = undefined;
    if (isFull) await this.#learnLimit((await stream.state()).bytes);
    const { bytes, freeBytes } = await this.#measure();
    if (!isRefused && bytes <= freeBytes) return;
    const state = `have ${inMb(freeBytes)} left, with ${inMb(bytes)} in stream ${stream.name}`;
    if (!isFull) this.#warn(state);
    const { own, others } = applied();
    const isUrgent = isRefused && this.#refusals.last - this.#refusals.first >= URGENT_AFTER_MS;
    const needed = Math.min(own, ...(isUrgent ? [] : others));
    // Keep the records that a backup on this node needs, unless writes are already being rejected
    // for lack of storage.
    await this.#trim((isRefused ? needed : held(needed)) + 1);
    await this.#measure();
  }

  async #measure(): Promise<{ readonly bytes: number; readonly freeBytes: number }> {
    // Count only the messages that NATS has already answered as included in the stream size
    // requested below. That size may lack messages that are in flight or are sent during the
    // request.
    const countedBytes = this.#sentBytes - this.#unansweredBytes;
    const { bytes } = await this.#deps.stream.state();
    const freeBytes = await this.#freeBytes(bytes);
    const reserveBytes = Math.min((bytes + freeBytes) / 8, RESERVE_BYTES_MAX);
    this.#allowedBytes = freeBytes - reserveBytes - (this.#sentBytes - countedBytes);
    // Measure again after this many bytes are sent, because under load a small limit can be used up
    // between two timed measurements.
    this.#sentBytesMax = Math.max(bytes < BYTES_MIN ? 0 : freeBytes / 8, SENT_BYTES_MIN);
    return { bytes, freeBytes };
  }

  async #freeBytes(bytes: number): Promise<number> {
    if (bytes < BYTES_MIN) return Infinity;
    const known = (await this.#deps.brokerSpace?.freeBytes()) ?? Infinity;
    if (this.#fullAtBytes === undefined) return known;
    return Math.min(known, this.#fullAtBytes - (await this.#logsBytes(bytes)));
  }

  async #learnLimit(bytes: number): Promise<void> {
    const logsBytes = await this.#logsBytes(bytes);
    if (logsBytes < BYTES_MIN) return;
    this.#fullAtBytes ??= logsBytes;
    // Tell the other shards that NATS is out of storage, so that they trim their logs too. The
    // shard whose log occupies the space may not notice by itself, because its small lease renewals
    // still fit.
    this.#deps.brokerSpace?.reportFull(logsBytes);
    this.#warn(`are full, with ${inMb(logsBytes)} in the logs`);
  }

  #onFullReport(logsBytes: number): void {
    if (logsBytes < BYTES_MIN) return;
    this.#fullAtBytes ??= logsBytes;
    this.#dueAtMs = -Infinity;
  }

  async #logsBytes(ownBytes: number): Promise<number> {
    return ownBytes + ((await this.#deps.brokerSpace?.otherLogsBytes()) ?? 0);
  }

  #warn(state: string): void {
    if (this.#hasWarned) return;
    this.#hasWarned = true;
    const effect = "Logs are now trimmed early, so nodes that are down will have to copy the rows";
    this.#deps.onError?.(new CronosError("DISK_FULL", `The NATS servers ${state}. ${effect}`));
  }

  async #trim(before: number): Promise<void> {
    const { stream, clock } = this.#deps;
    const log = this.#deps.log();
    if (log !== undefined) return log.trim(logIndex(before));
    // This node is not the leader, which normally trims the log. There may be none, because NATS
    // servers that are out of storage also reject lease writes, so purge the stream directly.
    const tail = await readStreamTail(stream, clock);
    const runs = await loadRecordSequenceMapFromTail(stream, clock, tail);
    if (runs === undefined || tail.head === undefined) return undefined;
    const first = logIndex(Math.min(before, tail.head.record.index));
    return first > runs.first ? stream.purgeBefore(runs.sequenceOf(first)) : undefined;
  }
}

function inMb(bytes: number): string {
  return `${(Math.max(0, bytes) / 2 ** 20).toFixed(0)} MB`;
}
