/**
 * Distributes the parsing of line protocol, which is most of the work of a write, over the
 * processes.
 *
 *   meta shard ── body ──▶ any process: known series only ── points ──▶ their owners
 *        └─ other bodies: parses them, queues the points, and sends the series ids to all processes
 *
 * A request body that a client has sent to another process is kept (*held*) and parsed there.
 *
 * A process stores nothing unless it can parse the whole body, so errors and new series are always
 * handled by the meta shard.
 */
import { isUtf8 } from "node:buffer";
import { must } from "../../base/assert.ts";
import { awaitAllWrites } from "../../base/outcome.ts";
import type { ShardLinkManager, ShardRpcClient } from "../../cluster/shard-link-manager.ts";
import { META_SHARD, SlotMap } from "../../cluster/slot-map.ts";
import type { StoredSlotMap } from "../../cluster/slot-map.ts";
import { createPacingContext, EventLoopPacer } from "../../influxql/select/plan/pacer.ts";
import type { PointTime } from "../../models/series/catalog/precision.ts";
import { WriteBatchBuilder } from "../../models/series/lines/batch-builder.ts";
import { CachedLineParser } from "../../models/series/lines/cached-line-parser.ts";
import type { LineParserMetadata } from "../../models/series/lines/cached-line-parser.ts";
import type { LineIngestInput } from "../../models/series/lines/line-ingest-input.ts";
import type { LineProtocolIngester } from "../../models/series/lines/line-protocol-ingester.ts";
import { normalizeEncodingAndNewlines } from "../../models/series/lines/normalize-lines.ts";
import { splitBatchByShard } from "../../models/series/lines/split-batch.ts";
import type { WriteBatch } from "../../models/series/lines/write-batch.ts";
import { WriteReport } from "../../models/series/lines/write-report.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Shard } from "../../shard/shard.ts";
import type { WriteFeedBypassSwitch } from "../../engine/series/standing/feed-bypass.ts";
import { seriesHashSlot } from "../../engine/series/points/point-calls.ts";
import type { PointShardRpcMethods } from "../../engine/series/points/point-calls.ts";
import type { ShardedPointStore } from "../../engine/series/points/sharded-point-store.ts";

/** Line protocol bodies below this size cost less to parse than to send to another process. */
export const OFFLOADED_BODY_BYTES_MIN = 8 * 1024;
const SLICE_LINES = 2_500;
/**
 * The number of cached pairs of measurement and shard group above which a process clears its cache.
 */
const GROUPS_MAX = 100_000;

interface Body extends Omit<LineIngestInput, "report" | "defaultTime"> {
  /** The time of lines without a timestamp. */
  readonly now: PointTime;
  /**
   * Identifies the state of the catalog for which cached series ids are valid. See
   * LineProtocolIngester.generation.
   */
  readonly generation: string;
  readonly map: StoredSlotMap;
}

interface Calls {
  /**
   * Parses and stores the line protocol of one write request, and returns the numbers of points
   * read and stored. Returns undefined, without storing anything, if a line cannot be parsed with
   * this process's cached series.
   */
  read(body: Body, heldId?: number): Pick<WriteReport, "read" | "stored"> | undefined;
  learn(generation: string, lesson: LineParserMetadata): void;
}

export interface RemoteWriteBodyRef {
  readonly process: number;
  readonly id: number;
}

export interface LineDistributorDependencies {
  readonly links: ShardLinkManager;
  readonly shard: Shard;
  readonly clock: Clock;
  readonly points: ShardRpcClient<PointShardRpcMethods>;
  readonly spread: ShardedPointStore;
  readonly writer: LineProtocolIngester;
  readonly bypass: WriteFeedBypassSwitch;
}

export class LineProtocolDistributor {
  readonly #deps: LineDistributorDependencies;
  readonly #service: ShardRpcClient<Calls>;
  /**
   * The ids of the databases whose writes may be parsed in other processes, because the last
   * request parsed here had no new series and no lines that needed the full parser.
   */
  readonly #stableDatabases = new Set<number>();
  /** The number of write requests that each process is parsing. */
  readonly #load: number[] = [];
  readonly #held = new Map<number, Uint8Array>();
  #lastHeld = 0;

  constructor(deps: LineDistributorDependencies) {
    const reader = new BodyReader(deps);
    this.#deps = deps;
    this.#service = deps.links.offer<Calls>("lines", {
      read: (_from, body, heldId) => {
        if (heldId === undefined) return reader.read(body);
        const bytes = normalizeEncodingAndNewlines(must(this.#held.get(heldId)));
        return reader.read({ ...body, bytes, isForeign: !isUtf8(bytes) });
      },
      learn: (_from, generation, lesson) => reader.knownIn(generation).loadMetadata(lesson),
    });
  }

  /**
   * Has the least busy process parse and store a request's line protocol if possible, and otherwise
   * calls `writeHere`. See LineWriteOffloader.
   */
  async write(source: LineIngestInput, writeHere: () => Promise<void>): Promise<void> {
    const { database, report } = source;
    const isPlain = source.bytes.length >= OFFLOADED_BODY_BYTES_MIN && source.isForeign !== true;
    if (!isPlain || !this.#mayBypass(source)) return writeHere();
    if (this.#stableDatabases.has(database.id) && (await this.#writeElsewhere(source))) return;
    this.#stableDatabases.delete(database.id);
    await writeHere();
    if (report.linesSeen + report.newSeries > 0) return;
    this.#stableDatabases.add(database.id);
    await this.#broadcastSeries(source);
  }

  /**
   * Has the process that received a write request, and still has its lines, parse and store them.
   * Returns false if nothing was stored.
   */
  async writeHeld(source: LineIngestInput, held: RemoteWriteBodyRef): Promise<boolean> {
    const isCalm = this.#mayBypass(source) && this.#stableDatabases.has(source.database.id);
    if (isCalm && (await this.#writeElsewhere(source, held))) return true;
    if (isCalm) this.#stableDatabases.delete(source.database.id);
    return false;
  }

  /**
   * Keeps `lines` in this process while `work` runs, so that the meta shard can have them parsed
   * here.
   */
  async holding<T>(lines: Uint8Array, work: (heldId: number) => Promise<T>): Promise<T> {
    const id = ++this.#lastHeld;
    this.#held.set(id, lines);
    return work(id).finally(() => this.#held.delete(id));
  }

  #mayBypass({ policy }: LineIngestInput): boolean {
    const { spread, bypass, links, shard } = this.#deps;
    if (!spread.allowsDirectWrites) return false;
    const areUp = spread.map.shards.every((each) => {
      // A shard that is changing its leader still has its link, so also check that whenUp() has
      // nothing to wait for.
      return links.linkToken(each) !== undefined && links.whenUp(each) === undefined;
    });
    return areUp && shard.isCurrent && shard.cause === undefined && bypass.allows(policy.id);
  }

  async #writeElsewhere(source: LineIngestInput, held?: RemoteWriteBodyRef): Promise<boolean> {
    const { spread, writer } = this.#deps;
    const { generation } = writer;
    // First wait until the points queued for their shards (the outbox) are delivered. This write
    // bypasses that queue, so those older points could otherwise overwrite it.
    const isDrained = await spread.outbox.drained()?.catch(() => false);
    if (isDrained === false || generation !== writer.generation) return false;
    if (!this.#mayBypass(source)) return false;
    const { report, defaultTime, ...rest } = source;
    const body = { ...rest, now: defaultTime(0), generation, map: spread.map.toJSON() };
    const process = held?.process ?? this.#leastBusy();
    this.#load[process] = (this.#load[process] ?? 0) + 1;
    const read = this.#service.call(process, "read", body, held?.id);
    const counts = await spread.trackDirectWrite(read).finally(() => {
      this.#load[process] = (this.#load[process] ?? 0) - 1;
    });
    if (counts === undefined) return false;
    Object.assign(report, counts).dropBeyondRetention(counts.read - counts.stored);
    return true;
  }

  #leastBusy(): number {
    const loadOf = (process: number): number => this.#load[process] ?? 0;
    // Prefer the meta shard when loads are equal, because it already has the request's body, and
    // sending that to another process costs a copy.
    return this.#deps.spread.map.shards.reduce((best, each) => {
      return loadOf(each) < loadOf(best) ? each : best;
    }, META_SHARD);
  }

  async #broadcastSeries(source: LineIngestInput): Promise<void> {
    const { writer, shard, spread } = this.#deps;
    const lesson = writer.exportMetadata(source);
    const { generation } = writer;
    // Wait until the series ids are durable before sending them to other processes, because a crash
    // could otherwise reassign them.
    await shard.tipDurable().catch(() => {});
    if (generation !== writer.generation) return;
    for (const each of spread.map.shards) this.#service.notify(each, "learn", generation, lesson);
  }
}

/**
 * Parses the line protocol of write requests with cached series ids, and sends the points to their
 * shards. Every process has one.
 */
class BodyReader {
  readonly #deps: LineDistributorDependencies;
  readonly #batch = new WriteBatchBuilder();
  #known: { readonly generation: string; readonly lines: CachedLineParser } | undefined;
  #map = new SlotMap();

  constructor(deps: LineDistributorDependencies) {
    this.#deps = deps;
    deps.links.onDown((shard) => {
      // Clear the cached series ids. A restarted meta shard reuses the generation numbers that
      // identify its catalog's state, so outdated ids could look valid.
      if (shard === META_SHARD) this.#known = undefined;
    });
  }

  knownIn(generation: string): CachedLineParser {
    if (this.#known?.generation !== generation || this.#known.lines.groupCount > GROUPS_MAX) {
      this.#known = { generation, lines: new CachedLineParser() };
    }
    return this.#known.lines;
  }

  async read(body: Body): Promise<ReturnType<Calls["read"]>> {
    const { clock, points, links } = this.#deps;
    const link = links.linkToken(META_SHARD);
    if (body.isForeign === true) return undefined;
    const lines = this.knownIn(body.generation);
    if (this.#map.version !== body.map.version) this.#map = new SlotMap(body.map);
    const map = this.#map;
    const pacer = new EventLoopPacer(createPacingContext(clock));
    const source = { ...body, defaultTime: () => body.now, report: new WriteReport() };
    const parts: (readonly [number, WriteBatch])[] = [];
    for (let from = 0; from < body.bytes.length;) {
      if (pacer.isDue()) await pacer.pause();
      from = lines.read(source, this.#batch, { from, lines: SLICE_LINES });
      if (from < 0) return undefined;
      parts.push(...splitBatchByShard(this.#batch, (id) => map.ownerOf(seriesHashSlot(id))));
    }
    // Store nothing if the link to the meta shard was lost meanwhile. The meta shard then no longer
    // waits for this write, and may have dropped or moved the series.
    if (links.linkToken(META_SHARD) !== link) return undefined;
    const stores = map.shards.map((shard) => {
      const own = parts.flatMap(([owner, batch]) => (owner === shard ? [batch] : []));
      return own.length === 0 ? undefined : points.call(shard, "store", own);
    });
    await awaitAllWrites(stores.filter((store) => store !== undefined));
    return { read: source.report.read, stored: source.report.stored };
  }
}
