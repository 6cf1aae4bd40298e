/**
 * Renews a leader's lease from another thread while its event loop is blocked, as by a large
 * transaction or by the start of its database. Otherwise such work would depose a healthy leader.
 *
 *   main thread   beat  beat  beat ─────── blocked ───────── beat  beat
 *   this thread                       renew  renew  renew
 *
 * A claim that directly follows the same claim extends the lease, whichever thread writes it. A
 * process that is frozen, waits for a hung disk, or loops for ever still loses the lease.
 */
import type { ShardStream } from "../log/jetstream/shard-stream.ts";
import type { Clock, Timer } from "../ports/clock.ts";
import { sleep } from "../ports/sleep.ts";
import { claimOf } from "./lease-claim.ts";
import type { Renewal } from "./lease-claim.ts";

/** Beats come every 400 ms. */
const BLOCKED_MS = 700;
const RENEW_MS = 400;
export const BLOCKED_MS_MAX = 30_000;
/** The share of a processor below which the process waits instead of working. */
const BUSY_SHARE_MIN = 0.05;

/** A connection of this thread. */
export interface StandInConnection {
  readonly leases: ShardStream;
  /** Repeats the node's last news, so that the others do not take it for gone. */
  tell(): void;
  close(): Promise<void>;
}

export interface StallWatchParts {
  readonly clock: Clock;
  /** Of the whole process. */
  readonly processorMs: () => number;
  readonly connect: () => Promise<StandInConnection>;
  readonly onRenewed: (renewal: Renewal) => void;
}

export class StallWatch {
  readonly #parts: StallWatchParts;
  #beat: Beat | undefined;
  #timer: Timer | undefined;

  constructor(parts: StallWatchParts) {
    this.#parts = parts;
  }

  /** The main thread runs, and holds this claim; undefined: it holds none. */
  beat(held: Renewal | undefined): void {
    const { clock, processorMs } = this.#parts;
    this.#timer?.cancel();
    const beat = held && { held, at: clock.monotonic(), processorMs: processorMs() };
    this.#beat = beat;
    if (beat === undefined) return;
    // Without a connection the lease runs out, which the main thread reports.
    this.#timer = clock.after(BLOCKED_MS, () => void this.#standIn(beat).catch(() => undefined));
  }

  async #standIn(beat: Beat): Promise<void> {
    const { clock, processorMs, connect } = this.#parts;
    let connection: StandInConnection | undefined;
    let last = beat;
    try {
      while (this.#beat === beat && clock.monotonic() - beat.at < BLOCKED_MS_MAX) {
        const now = { ...beat, at: clock.monotonic(), processorMs: processorMs() };
        if (now.processorMs - last.processorMs >= BUSY_SHARE_MIN * (now.at - last.at)) {
          connection ??= await connect();
          await this.#renew(connection, beat).catch(() => undefined);
        }
        // What this thread has used itself does not count.
        last = { ...now, processorMs: processorMs() };
        await sleep(clock, Math.max(RENEW_MS / 2, now.at + RENEW_MS - clock.monotonic()));
      }
    } finally {
      await connection?.close();
    }
  }

  async #renew(connection: StandInConnection, beat: Beat): Promise<void> {
    const { clock, onRenewed } = this.#parts;
    const { leases } = connection;
    const { held } = beat;
    const { lastSequence } = await leases.state();
    const newest = lastSequence < held.sequence ? null : await leases.get(lastSequence, "leader");
    if (newest === null || this.#beat !== beat) return;
    const { process, epoch } = claimOf(newest.data);
    if (process !== held.process || epoch !== held.epoch) return;
    // The threads' clocks are not compared. The beat took a while, so these times are too early.
    const passedMs = clock.monotonic() - beat.at;
    const sent = { monotonic: held.sent.monotonic + passedMs, wall: held.sent.wall + passedMs };
    const sequence = lastSequence + 1;
    connection.tell();
    const { kind } = await leases.publish(sequence, 0, newest.data);
    if (kind === "stored") onRenewed({ process, epoch, sequence, sent });
  }
}

interface Beat {
  readonly held: Renewal;
  /** By the clock of this thread. */
  readonly at: number;
  readonly processorMs: number;
}
