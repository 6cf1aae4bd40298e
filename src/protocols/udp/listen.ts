/**
 * Receives InfluxDB line protocol over UDP. Datagrams are collected in a batch, which is written
 * when it is full or old enough. UDP has no replies, so points that cannot be stored are only
 * counted.
 *
 *   datagram ─▶ batch ──full, or BATCH_MS old──▶ write (one at a time) ─▶ durable
 *      └─ the buffer is full, or a limit is reached: dropped
 */
import type { Socket } from "node:dgram";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { isIPv6 } from "node:net";
import { isError } from "../../base/any-realm.ts";
import { isCronosError } from "../../base/errors.ts";
import type { LimitEnforcer } from "../../engine/limits/limits.ts";
import { joinRequests } from "../../engine/series/results/write-service.ts";
import type { SeriesWriteService } from "../../engine/series/results/write-service.ts";
import { normalizeEncodingAndNewlines } from "../../models/series/lines/normalize-lines.ts";
import type { Clock, Timer } from "../../ports/clock.ts";

/** The size at which a batch is written. */
const BATCH_BYTES = 1024 * 1024;
/** The maximum time that the first datagram of a batch waits. */
const BATCH_MS = 1000;
/**
 * The maximum number of bytes buffered while a batch is being written. Further datagrams are
 * dropped.
 */
const WAITING_BYTES_MAX = 16 * 1024 * 1024;
/** The size of the operating system's receive buffer. */
const RECEIVE_BUFFER_BYTES = 4 * 1024 * 1024;

export interface UdpListenerOptions {
  readonly host: string;
  /** The port to bind. 0 selects a free port. */
  readonly port: number;
  /** The database whose default retention policy receives the points. */
  readonly database: string;
  /** The unit of timestamps. An empty string means nanoseconds. */
  readonly precision: string;
  readonly writes: Pick<SeriesWriteService, "write">;
  /** The limits to enforce. Only the database's limits apply, because a datagram has no user. */
  readonly limits?: Pick<LimitEnforcer, "admitPoints"> | undefined;
  readonly clock: Clock;
  /** Called with the reason when points were dropped, at most once per BATCH_MS. */
  onDropped(reason: string): void;
}

/** Counts of received datagrams and points. */
export interface UdpListenerStatistics {
  readonly datagrams: number;
  readonly points: number;
  /** The number of datagrams dropped because of a full buffer, a limit or an error. */
  readonly datagramsDropped: number;
  /** The number of rejected points plus the number of lines that could not be parsed. */
  readonly pointsDropped: number;
}

export class UdpListener {
  readonly #options: UdpListenerOptions;
  readonly #socket: Socket;
  #batch: Buffer[] = [];
  #batchBytes = 0;
  #timer: Timer | undefined;
  /** The time at which an exceeded limit was last reported, in monotonic milliseconds. */
  #reportedAt = -Infinity;
  #writing: Promise<void> | undefined;
  #counts = { datagrams: 0, points: 0, datagramsDropped: 0, pointsDropped: 0 };

  private constructor(options: UdpListenerOptions, socket: Socket) {
    this.#options = options;
    this.#socket = socket;
    socket.on("message", (datagram) => this.#receive(datagram));
  }

  /** Starts listening. Rejects with the system's error, such as EADDRINUSE. */
  static async listen(options: UdpListenerOptions): Promise<UdpListener> {
    const type = isIPv6(options.host) ? "udp6" : "udp4";
    const socket = createSocket({ type, recvBufferSize: RECEIVE_BUFFER_BYTES });
    const listener = new UdpListener(options, socket);
    socket.bind(options.port, options.host);
    try {
      await once(socket, "listening");
    } catch (error) {
      socket.close();
      throw error;
    }
    socket.on("error", (error) => options.onDropped(error.message));
    return listener;
  }

  get port(): number {
    return this.#socket.address().port;
  }

  get counts(): UdpListenerStatistics {
    return this.#counts;
  }

  /** Stops accepting datagrams, and resolves when the buffered datagrams have been written. */
  async close(): Promise<void> {
    const closed = once(this.#socket, "close");
    this.#socket.close();
    await closed;
    this.#timer?.cancel();
    while (this.#batch.length > 0 || this.#writing !== undefined) {
      this.#flush();
      await this.#writing;
    }
  }

  #receive(received: Buffer): void {
    this.#counts.datagrams++;
    const datagram = this.#normalize(received);
    if (datagram === undefined) return;
    if (this.#batchBytes + datagram.length > WAITING_BYTES_MAX) {
      this.#counts.datagramsDropped++;
      return;
    }
    if (!this.#isAdmitted(datagram)) return;
    this.#batch.push(datagram);
    this.#batchBytes += datagram.length + 1;
    if (this.#batchBytes >= BATCH_BYTES) this.#flush();
    else this.#timer ??= this.#options.clock.after(BATCH_MS, () => this.#flush());
  }

  #isAdmitted(datagram: Buffer): boolean {
    const { limits, database, clock, onDropped } = this.#options;
    try {
      limits?.admitPoints({}, database, datagram);
      return true;
    } catch (error) {
      if (!isCronosError(error, "LIMIT_EXCEEDED")) throw error;
      this.#counts.datagramsDropped++;
      if (clock.monotonic() - this.#reportedAt >= BATCH_MS) {
        this.#reportedAt = clock.monotonic();
        onDropped(error.message);
      }
      return false;
    }
  }

  /**
   * Normalizes the text encoding of a datagram, which must happen before datagrams are
   * concatenated.
   */
  #normalize(datagram: Buffer): Buffer | undefined {
    try {
      return normalizeEncodingAndNewlines(datagram);
    } catch (error) {
      this.#counts.datagramsDropped++;
      this.#options.onDropped(isError(error) ? error.message : String(error));
      return undefined;
    }
  }

  /**
   * Writes the current batch. If a write is in progress, the batch is scheduled when that write
   * ends.
   */
  #flush(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    if (this.#writing !== undefined || this.#batch.length === 0) return;
    const datagrams = this.#batch;
    this.#batch = [];
    this.#batchBytes = 0;
    this.#writing = this.#write(datagrams).finally(() => {
      this.#writing = undefined;
      if (this.#batchBytes >= BATCH_BYTES) this.#flush();
      else if (this.#batch.length > 0) {
        this.#timer ??= this.#options.clock.after(BATCH_MS, () => this.#flush());
      }
    });
  }

  async #write(datagrams: readonly Buffer[]): Promise<void> {
    const whole = datagrams.filter(endsItsLines);
    if (whole.length > 0) await this.#writeTogether(whole);
    for (const each of datagrams) if (!endsItsLines(each)) await this.#writeTogether([each]);
  }

  async #writeTogether(datagrams: readonly Buffer[]): Promise<void> {
    const { writes, database, precision, onDropped } = this.#options;
    try {
      const report = await writes.write({ database, precision, ...joinRequests(datagrams) });
      this.#counts.points += report.stored;
      this.#counts.pointsDropped += report.dropped + report.unreadable;
      if (report.message !== undefined) onDropped(report.message);
    } catch (error) {
      this.#counts.datagramsDropped += datagrams.length;
      onDropped(isError(error) ? error.message : String(error));
    }
  }
}

/** Whether a datagram has no open quote or escape that would swallow the next datagram's lines. */
function endsItsLines(datagram: Buffer): boolean {
  let quotes = 0;
  for (let at = datagram.indexOf(QUOTE); at >= 0; at = datagram.indexOf(QUOTE, at + 1)) quotes++;
  return quotes % 2 === 0 && datagram.at(-1) !== BACKSLASH;
}

const QUOTE = 34;
const BACKSLASH = 92;
