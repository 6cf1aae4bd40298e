/**
 * Makes room when the NATS servers refuse messages because they are full. The log is kept for
 * missing nodes, but the lease and new writes matter more: such a node can copy the rows instead.
 *
 * The servers do not tell clients their limit. So the first refusal shows it, and from then on the
 * leader trims the log at half of that size, which leaves room for the lease.
 */
import { CronosError } from "../base/errors.ts";
import { logIndex } from "../base/ids.ts";
import { runsOfTail } from "../log/jetstream/fenced-runs.ts";
import type { ShardStream } from "../log/jetstream/shard-stream.ts";
import { readTail } from "../log/jetstream/stream-tail.ts";
import type { Log } from "../log/log.ts";
import type { Clock } from "../ports/clock.ts";

/** After refusals for so long, the log is not kept for slow nodes and backups either. */
const PATIENCE_MS = 10_000;
/** A refusal while the log is smaller than this was not its fault. */
const BYTES_MIN = 1024 * 1024;

export interface LogRoomParts {
  readonly stream: ShardStream;
  readonly clock: Clock;
  /** While the node leads. */
  readonly log: () => Pick<Log, "trim"> | undefined;
  /** The newest record that is on the node's own disk, and on those of the others that run. */
  readonly applied: () => { readonly own: number; readonly others: readonly number[] };
  readonly onError?: ((error: CronosError) => void) | undefined;
}

export class LogRoom {
  readonly #parts: LogRoomParts;
  #bytesMax: number | undefined;
  /** Since the size of the log was last asked for. */
  #sentBytes = 0;
  #isRefused = false;
  /** Monotonic ms of the first and the last of the refusals that follow each other closely. */
  #refusals = { first: 0, last: -Infinity };
  #isBusy = false;

  constructor(parts: LogRoomParts) {
    this.#parts = parts;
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
        // Under load, half of a small limit is written between two ticks.
        if (this.#sentBytes > (this.#bytesMax ?? Infinity) / 8) this.tick();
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

  /** To be called often. It asks the servers nothing until they have been full once. */
  tick(): void {
    const isWatching = this.#bytesMax !== undefined && this.#parts.log() !== undefined;
    if (this.#isBusy || !(this.#isRefused || isWatching)) return;
    this.#isBusy = true;
    this.#sentBytes = 0;
    // After a failure, the next refusal or tick tries again.
    const ended = (): void => void (this.#isBusy = false);
    this.#makeRoom().then(ended, ended);
  }

  #refused(): void {
    const now = this.#parts.clock.monotonic();
    const { first, last } = this.#refusals;
    this.#refusals = { first: now - last > PATIENCE_MS / 2 ? now : first, last: now };
    this.#isRefused = true;
    this.tick();
  }

  async #makeRoom(): Promise<void> {
    const { stream, applied } = this.#parts;
    const isRefused = this.#isRefused;
    this.#isRefused = false;
    const { bytes } = await stream.state();
    if (isRefused) this.#learnLimit(bytes);
    else if (bytes <= (this.#bytesMax ?? Infinity)) return;
    const { own, others } = applied();
    const isUrgent = isRefused && this.#refusals.last - this.#refusals.first >= PATIENCE_MS;
    await this.#trim(Math.min(own, ...(isUrgent ? [] : others)) + 1);
  }

  #learnLimit(bytes: number): void {
    if (this.#bytesMax !== undefined || bytes < BYTES_MIN) return;
    this.#bytesMax = bytes / 2;
    const size = `${(bytes / 2 ** 20).toFixed(0)} MB`;
    const state = `The NATS servers are full, with ${size} in stream ${this.#parts.stream.name}`;
    const effect = "It is trimmed at half of that from now on, and missing nodes copy the rows";
    this.#parts.onError?.(new CronosError("DISK_FULL", `${state}. ${effect}`));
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
