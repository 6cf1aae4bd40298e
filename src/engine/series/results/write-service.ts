/**
 * Writes line protocol. A body is parsed in slices, each a separate operation, so that a large body
 * does not block other requests. The write resolves when all slices are durable.
 *
 *   body ─▶ slice ─▶ series, fields (made if new), points ─▶ record ─┐
 *     └───▶ slice ─▶ …                                      record ─▶┴─ durable ─▶ report
 *
 * Valid points are stored even if other points are rejected, and the report describes both.
 */
import { isUtf8 } from "node:buffer";
import { asBuffer } from "../../../base/as-buffer.ts";
import { CronosError } from "../../../base/errors.ts";
import { awaitAllWrites, partlyAppliedError } from "../../../base/outcome.ts";
import { WriteBatchBuilder } from "../../../models/series/lines/batch-builder.ts";
import type { LineIngestInput } from "../../../models/series/lines/line-ingest-input.ts";
import { LineProtocolIngester } from "../../../models/series/lines/line-protocol-ingester.ts";
import { normalizeEncodingAndNewlines } from "../../../models/series/lines/normalize-lines.ts";
import { parsePrecisionName } from "../../../models/series/catalog/precision.ts";
import { databaseNotFoundError } from "../../../models/series/catalog/series-error.ts";
import { ensureShardGroup } from "../../../models/series/catalog/shard-groups.ts";
import type {
  CardinalityLimits,
  SeriesQuota,
} from "../../../models/series/index/cardinality-limiter.ts";
import { noCardinalityLimits } from "../../../models/series/index/cardinality-limiter.ts";
import { WriteReport } from "../../../models/series/lines/write-report.ts";
import type { Clock } from "../../../ports/clock.ts";
import { writerKindOfRequest } from "../../../shard/shard-storage.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { SeriesModels } from "../state/series-models.ts";
import { nextSlice, TIME_SLICE_MS } from "../../../ports/scheduler.ts";
import { DraftedWrites } from "./drafted-writes.ts";
import { retentionCutoff } from "./retention-cutoff.ts";

/** The most line protocol that one shard operation writes: a few milliseconds of work. */
const slice = { lines: 5000, bytes: 1024 * 1024 };
/**
 * The number of times that each slice of a request body waits under backpressure before it risks an
 * OVERLOADED error.
 */
const WAITS_MAX = 64;

const eol = Buffer.from("\n");
const rollBack = new CronosError("INVALID_ARGUMENT", "The lines were only tried");

export interface LineWriteRequest {
  readonly database: string;
  /** The name of the retention policy. If it is empty or omitted, the default policy is used. */
  readonly policy?: string;
  /** The unit of timestamps: n, u, ms, s, m, h or auto. Default: n. */
  readonly precision?: string;
  /** The points in line protocol. */
  readonly lines: Uint8Array;
  /** Set by joinRequests(): where each request ends in `lines`. Not for `isUnordered` writes. */
  readonly requestEnds?: readonly number[];
  /**
   * If true, the write fails if it gives a field several types in a new shard group, as in InfluxDB
   * 1.x. The group is still created, so a retry stores all points except those with the later
   * types.
   */
  readonly isStrict?: boolean;
  /** Whether this write may be reordered with the client's other writes in flight. */
  readonly isUnordered?: boolean;
  /** If true, nothing is stored if any line is rejected. */
  readonly isAllOrNothing?: boolean;
  /** If true, a float for an integer field is stored, and sets the field's type to float. */
  readonly widensIntegers?: boolean;
  /**
   * If true, each point replaces all fields of a stored point with the same series and time. By
   * default their fields are merged, as in InfluxDB.
   */
  readonly replacesPoints?: boolean;
}

/**
 * Passes a body to another process for parsing, or falls back to `writeHere`. See
 * points/line-protocol-distributor.ts.
 */
export type LineWriteOffloader = (
  source: LineIngestInput,
  writeHere: () => Promise<void>,
) => Promise<void>;

export type LineWriteWatcher = (
  lines: Uint8Array,
  at: { readonly databaseId: number; readonly policy: string },
) => void;

export type LineWriteBody = Pick<LineWriteRequest, "lines" | "requestEnds">;

export interface PreparedLineWrite {
  writeIn(tx: Transaction, body: LineWriteBody): WriteReport;
  sourceOf(body: LineWriteBody): LineIngestInput;
}

/**
 * Joins the bodies of several requests into one write, in which each keeps its own time for points
 * without a timestamp. The bodies must be results of normalizeEncodingAndNewlines().
 */
export function joinRequests(bodies: readonly Buffer[]): LineWriteBody {
  let end = -eol.length;
  const requestEnds = bodies.map((body) => (end += eol.length + body.length));
  return { lines: Buffer.concat(bodies.flatMap((body) => [body, eol])), requestEnds };
}

export class SeriesWriteService {
  /** Offloads bodies to other processes. It is set only if there are several shards. */
  offload: LineWriteOffloader | undefined;
  readonly writer: LineProtocolIngester;
  readonly #shard: Shard;
  readonly #clock: Clock;
  readonly #models: SeriesModels;
  readonly #batch = new WriteBatchBuilder();
  #watcher: LineWriteWatcher | undefined;

  constructor(options: {
    readonly shard: Shard;
    readonly clock: Clock;
    readonly models: SeriesModels;
    /** The cardinality limits. By default there are none. */
    readonly max?: CardinalityLimits;
  }) {
    this.#shard = options.shard;
    this.#clock = options.clock;
    this.#models = options.models;
    this.writer = new LineProtocolIngester({
      ...options.models,
      max: options.max ?? noCardinalityLimits,
    });
  }

  limitSeries(quota: SeriesQuota): void {
    this.writer.limits.quota = quota;
  }

  changeMaxima(max: CardinalityLimits): void {
    this.writer.limits.changeMaxima(max);
  }

  /**
   * Writes lines, and resolves with a report when the stored points are durable. Rejects with
   * NOT_FOUND for an unknown database or policy. If the shard fails, some lines may have been
   * stored.
   */
  write(request: LineWriteRequest | Promise<LineWriteRequest>): Promise<WriteReport> {
    return this.#shard.longWrites.run(() => {
      // Start at once unless the request is still a promise, so that writes run in the order in
      // which they were requested.
      if (!(request instanceof Promise)) return this.#write(request);
      return request.then((made) => this.#write(made));
    }, "append");
  }

  /**
   * Handles a write whose lines are in another process. Looks up the database and policy, and calls
   * `write`, which returns whether it stored the lines. Resolves with undefined if it did not.
   */
  writeRemoteBody(
    request: LineWriteRequest,
    write: (source: LineIngestInput) => Promise<boolean>,
  ): Promise<WriteReport | undefined> {
    return this.#shard.longWrites.run(async () => {
      const source = this.#source(request);
      return (await write(source)) ? source.report : undefined;
    });
  }

  /**
   * Sets the function that receives every body passed to write(), including its comments. It
   * replaces any earlier watcher.
   */
  watch(watcher: LineWriteWatcher): void {
    this.#watcher = watcher;
  }

  async #write(request: LineWriteRequest): Promise<WriteReport> {
    const source = this.#source(request);
    this.#watcher?.(source.bytes, { databaseId: source.database.id, policy: source.policy.name });
    if (request.isAllOrNothing === true) return this.#writeAll(source);
    const writeHere = (): Promise<void> => this.#writeLocally(source, request.isStrict === true);
    const elsewhere = request.isUnordered === true ? this.offload : undefined;
    await (elsewhere === undefined ? writeHere() : elsewhere(source, writeHere));
    return source.report;
  }

  /**
   * Writes all lines or none. A body of one slice is one operation. A longer body is first
   * validated in operations that are rolled back; each of them replays the earlier lines that
   * determined the types of new fields.
   */
  async #writeAll(source: LineIngestInput): Promise<WriteReport> {
    const { bytes, report } = source;
    const defining: Buffer[] = (report.definingLines = []);
    for (let at = 0; at < bytes.length && report.message === undefined;) {
      if (defining.length > slice.lines) {
        const expected = `expected at most ${slice.lines}, or a write that may be partial`;
        throw new CronosError("TOO_LARGE", `Body has too many lines with new fields: ${expected}`);
      }
      await this.#roomFor(source);
      const next = this.#validateSlice(source, at);
      if (next === "stored") return this.#shard.tipDurable().then(() => report);
      at = next;
      await nextSlice(this.#clock);
    }
    report.stored = 0;
    if (report.message !== undefined) return report;
    const checked = { ...source, report: new WriteReport() };
    await this.#writeLocally(checked, false);
    return checked.report;
  }

  /**
   * Validates one slice and returns the start of the next. If the slice is the whole body and is
   * valid, stores it and returns "stored".
   */
  #validateSlice(source: LineIngestInput, from: number): number | "stored" {
    const { catalog, storage, points } = this.#models;
    const batch = this.#batch;
    const isOver = (): boolean => false;
    const bytes = Buffer.concat((source.report.definingLines ?? []).flatMap((line) => [line, eol]));
    let next = from;
    try {
      return this.#shard.run((tx) => {
        this.#checkStillExists(source);
        catalog.initializeShardGroups(tx, () => storage.windows());
        const earlier = { tx, batch, source: { ...source, bytes, report: new WriteReport() } };
        this.writer.readSlice(earlier, 0, { lines: Infinity, bytes: Infinity, isOver });
        next = this.writer.readSlice({ tx, source, batch }, from, { ...slice, isOver });
        const isWhole = from === 0 && next >= source.bytes.length;
        if (!isWhole || source.report.message !== undefined) throw rollBack;
        points.write(tx, batch);
        return "stored" as const;
      });
    } catch (error) {
      if (error !== rollBack) throw error;
      return next;
    }
  }

  /** A small write queues with other requests, so that its client's later calls follow it. */
  #roomFor({ bytes }: LineIngestInput): Promise<void> | undefined {
    const writer = writerKindOfRequest(bytes.length);
    return this.#shard.backpressure(writer) ?? this.#models.points.room();
  }

  async #writeLocally(source: LineIngestInput, isStrict: boolean): Promise<void> {
    const { length } = source.bytes;
    const durable: Promise<void>[] = [];
    for (let at = 0; at < length;) {
      for (let waits = 0; waits < WAITS_MAX; waits++) {
        const backpressure = this.#roomFor(source);
        // Check again after every wait, because free capacity is guaranteed only within the current
        // tick.
        if (backpressure === undefined) break;
        await backpressure;
      }
      const started = this.#clock.monotonic();
      const isOver = (): boolean => this.#clock.monotonic() - started > TIME_SLICE_MS;
      try {
        at = this.#shard.run((tx) => {
          this.#checkStillExists(source);
          return this.#writeSlice(tx, { source, batch: this.#batch, isOver, isStrict }, at);
        });
      } catch (error) {
        if (isStrict) this.#recreateShardGroups(source);
        throw at > 0 ? partlyAppliedError(error) : error;
      }
      durable.push(this.#shard.tipDurable());
      if (at < length) await nextSlice(this.#clock);
    }
    await awaitAllWrites(durable);
  }

  /** Writes lines in a running operation. Throws NOT_FOUND for an unknown database or policy. */
  writeIn(tx: Transaction, request: LineWriteRequest): WriteReport {
    const source = this.#source(request);
    for (let at = 0; at < source.bytes.length;) {
      // Each slice needs its own batch, because none is committed until the operation ends.
      const batch = new WriteBatchBuilder(source.bytes.length - at);
      const body = { source, batch, isOver: () => false, isStrict: false };
      at = this.#writeSlice(tx, body, at);
    }
    return source.report;
  }

  /**
   * Like writeIn(), for a later operation. The database is looked up now, so the lines cannot reach
   * one that was created after the caller's permissions were checked.
   */
  prepare(request: LineWriteRequest): PreparedLineWrite {
    const target = this.#source({ ...request, lines: eol });
    const checked = (body: LineWriteBody): LineWriteRequest => {
      this.#checkStillExists(target);
      return { ...request, ...body };
    };
    return {
      writeIn: (tx, body) => this.writeIn(tx, checked(body)),
      sourceOf: (body) => this.#source(checked(body)),
    };
  }

  /**
   * A transaction that has written points awaits this between its commit and its reply. Before the
   * commit, the wait would cause conflicts, and the transaction may itself be delaying the sealing.
   */
  catchUp(): Promise<void> {
    return this.#models.points.catchUp();
  }

  /** Returns an empty draft for the sources of prepared writes. */
  newDraft(): DraftedWrites {
    return new DraftedWrites({ shard: this.#shard, models: this.#models, writer: this.writer });
  }

  #writeSlice(
    tx: Transaction,
    { source, batch, isOver, isStrict }: OpenBody,
    from: number,
  ): number {
    const { catalog, storage } = this.#models;
    catalog.initializeShardGroups(tx, () => storage.windows());
    const next = this.writer.readSlice({ tx, source, batch }, from, { ...slice, isOver });
    const { torn } = source.report;
    if (isStrict && torn !== undefined) {
      const { detail } = torn;
      throw new CronosError("INVALID_ARGUMENT", "field type conflict", { details: { detail } });
    }
    this.#models.points.write(tx, batch);
    return next;
  }

  /** Recreates the shard groups that were rolled back because of a field type conflict. */
  #recreateShardGroups({ policy, report: { torn } }: LineIngestInput): void {
    if (torn === undefined) return;
    const { catalog, storage } = this.#models;
    this.#shard.run((tx) => {
      catalog.initializeShardGroups(tx, () => storage.windows());
      for (const second of torn.newGroups) ensureShardGroup(tx, policy, second);
    });
  }

  #source({
    database: name,
    policy: policyName,
    precision: unit,
    lines,
    requestEnds,
    widensIntegers = false,
    replacesPoints = false,
  }: LineWriteRequest): LineIngestInput {
    const { catalog, pointClock } = this.#models;
    const database = catalog.requireDatabase(name);
    const policy = catalog.requirePolicy(database, policyName);
    const precision = parsePrecisionName(unit ?? "");
    // Use the wall clock. The shard's time may be ahead, which would expire points early.
    const now = this.#clock.now();
    // A second normalization could move the ends of joined requests.
    const bytes = requestEnds ? asBuffer(lines) : normalizeEncodingAndNewlines(lines);
    return {
      bytes,
      isForeign: !isUtf8(bytes),
      widensIntegers,
      replacesPoints,
      database,
      policy,
      precision,
      defaultTime: pointClock.defaultTimes(precision, requestEnds),
      oldest: retentionCutoff(policy, now),
      report: new WriteReport(),
    };
  }

  /**
   * Throws if the database or policy no longer exists, because it can be dropped between two slices
   * of a write.
   */
  #checkStillExists({ database, policy }: LineIngestInput): void {
    const now = this.#models.catalog.database(database.name);
    const isThere = now?.id === database.id && now.policies.some(({ id }) => id === policy.id);
    if (!isThere) throw databaseNotFoundError(database.name);
  }
}

interface OpenBody {
  readonly source: LineIngestInput;
  readonly batch: WriteBatchBuilder;
  /** Returns true when the slice has used up its time. */
  readonly isOver: () => boolean;
  readonly isStrict: boolean;
}
