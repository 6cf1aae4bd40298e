/**
 * Has several processes read line protocol, which is most of the work of a write.
 *
 *   meta shard ── body ──▶ any process: known series only ── points ──▶ their owners
 *        └─ anything else: reads it itself, with the outbox, and teaches the others its series
 *
 * A body that a client has sent to another process is read there, and is *held* meanwhile.
 *
 * A process stores all of a body or nothing, so errors and new series are always the meta shard's.
 */
import { isUtf8 } from "node:buffer";
import { must } from "../../base/assert.ts";
import { allApplied } from "../../base/outcome.ts";
import type { Links, Service } from "../../cluster/links.ts";
import { META, SlotMap } from "../../cluster/slot-map.ts";
import type { StoredMap } from "../../cluster/slot-map.ts";
import { paceOn, Pacer } from "../../influxql/select/plan/pacer.ts";
import { BatchBuilder } from "../../models/series/lines/batch-builder.ts";
import { KnownLines } from "../../models/series/lines/known-lines.ts";
import type { Lesson } from "../../models/series/lines/known-lines.ts";
import type { LineSource } from "../../models/series/lines/line-source.ts";
import type { LineWriter } from "../../models/series/lines/line-writer.ts";
import { plainLines } from "../../models/series/lines/plain-lines.ts";
import { splitBatch } from "../../models/series/lines/split-batch.ts";
import type { WriteBatch } from "../../models/series/lines/write-batch.ts";
import { WriteReport } from "../../models/series/lines/write-report.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Shard } from "../../shard/shard.ts";
import type { FeedBypass } from "../../engine/series/standing/feed-bypass.ts";
import { seriesSlot } from "../../engine/series/points/point-calls.ts";
import type { PointCalls } from "../../engine/series/points/point-calls.ts";
import type { SpreadPoints } from "../../engine/series/points/spread-points.ts";

/** Smaller bodies cost less to read than to pass on. */
export const DIRECT_BYTES_MIN = 8 * 1024;
const SLICE_LINES = 2_500;
/** Shard groups of measurements that a process remembers; then it forgets all. */
const GROUPS_MAX = 100_000;

interface Body extends Omit<LineSource, "report"> {
  /** See LineWriter.generation. */
  readonly generation: string;
  readonly map: StoredMap;
}

interface Calls {
  /** Undefined: it has a line that is not known, and nothing was stored. */
  read(body: Body, heldId?: number): Pick<WriteReport, "read" | "stored"> | undefined;
  learn(generation: string, lesson: Lesson): void;
}

export interface HeldBody {
  readonly process: number;
  readonly id: number;
}

export interface DirectParts {
  readonly links: Links;
  readonly shard: Shard;
  readonly clock: Clock;
  readonly points: Service<PointCalls>;
  readonly spread: SpreadPoints;
  readonly writer: LineWriter;
  readonly bypass: FeedBypass;
}

export class DirectWrites {
  readonly #parts: DirectParts;
  readonly #service: Service<Calls>;
  /** Ids of the databases whose last body here had nothing new or unusual. */
  readonly #calm = new Set<number>();
  /** By process: bodies that it is reading. */
  readonly #load: number[] = [];
  readonly #held = new Map<number, Uint8Array>();
  #lastHeld = 0;

  constructor(parts: DirectParts) {
    const reader = new BodyReader(parts);
    this.#parts = parts;
    this.#service = parts.links.offer<Calls>("lines", {
      read: (_from, body, heldId) => {
        if (heldId === undefined) return reader.read(body);
        const bytes = plainLines(must(this.#held.get(heldId)));
        return reader.read({ ...body, bytes, isForeign: !isUtf8(bytes) });
      },
      learn: (_from, generation, lesson) => reader.knownIn(generation).learn(lesson),
    });
  }

  /** See WriteElsewhere. */
  async write(source: LineSource, writeHere: () => Promise<void>): Promise<void> {
    const { database, report } = source;
    const isPlain = source.bytes.length >= DIRECT_BYTES_MIN && source.isForeign !== true;
    if (!isPlain || !this.#mayBypass(source)) return writeHere();
    if (this.#calm.has(database.id) && (await this.#writeElsewhere(source))) return;
    this.#calm.delete(database.id);
    await writeHere();
    if (report.linesSeen + report.newSeries > 0) return;
    this.#calm.add(database.id);
    await this.#teach(source);
  }

  /** For a source without its bytes. False: nothing was stored. */
  async writeHeld(source: LineSource, held: HeldBody): Promise<boolean> {
    const isCalm = this.#mayBypass(source) && this.#calm.has(source.database.id);
    if (isCalm && (await this.#writeElsewhere(source, held))) return true;
    if (isCalm) this.#calm.delete(source.database.id);
    return false;
  }

  /** In another process: the meta shard may have the lines read until `work` has ended. */
  async holding<T>(lines: Uint8Array, work: (heldId: number) => Promise<T>): Promise<T> {
    const id = ++this.#lastHeld;
    this.#held.set(id, lines);
    return work(id).finally(() => this.#held.delete(id));
  }

  #mayBypass({ policy }: LineSource): boolean {
    const { spread, bypass, links, shard } = this.#parts;
    if (!spread.takesDirect) return false;
    const areUp = spread.map.shards.every((each) => {
      // One that is being handed over still has its link.
      return links.to(each) !== undefined && links.whenUp(each) === undefined;
    });
    return areUp && shard.isCurrent && shard.cause === undefined && bypass.allows(policy.id);
  }

  async #writeElsewhere(source: LineSource, held?: HeldBody): Promise<boolean> {
    const { spread, writer } = this.#parts;
    const { generation } = writer;
    // It must overwrite what was acknowledged before it, and not the other way round.
    const isDrained = await spread.outbox.drained()?.catch(() => false);
    if (isDrained === false || generation !== writer.generation) return false;
    if (!this.#mayBypass(source)) return false;
    const { report, ...rest } = source;
    const body = { ...rest, generation, map: spread.map.toJSON() };
    const process = held?.process ?? this.#leastBusy();
    this.#load[process] = (this.#load[process] ?? 0) + 1;
    const read = this.#service.call(process, "read", body, held?.id);
    const counts = await spread.direct(read).finally(() => {
      this.#load[process] = (this.#load[process] ?? 0) - 1;
    });
    if (counts === undefined) return false;
    Object.assign(report, counts).dropBeyondRetention(counts.read - counts.stored);
    return true;
  }

  #leastBusy(): number {
    const loadOf = (process: number): number => this.#load[process] ?? 0;
    // To pass it on costs a copy.
    return this.#parts.spread.map.shards.reduce((best, each) => {
      return loadOf(each) < loadOf(best) ? each : best;
    }, META);
  }

  async #teach(source: LineSource): Promise<void> {
    const { writer, shard, spread } = this.#parts;
    const lesson = writer.lessonOf(source);
    const { generation } = writer;
    // Ids that are not durable could be given again after a crash.
    await shard.tipDurable().catch(() => {});
    if (generation !== writer.generation) return;
    for (const each of spread.map.shards) this.#service.tell(each, "learn", generation, lesson);
  }
}

/** The part of each process. */
class BodyReader {
  readonly #parts: DirectParts;
  readonly #batch = new BatchBuilder();
  #known: { readonly generation: string; readonly lines: KnownLines } | undefined;
  #map = new SlotMap();

  constructor(parts: DirectParts) {
    this.#parts = parts;
    parts.links.onDown((shard) => {
      // The next process of the meta shard counts its generations anew.
      if (shard === META) this.#known = undefined;
    });
  }

  knownIn(generation: string): KnownLines {
    if (this.#known?.generation !== generation || this.#known.lines.groupCount > GROUPS_MAX) {
      this.#known = { generation, lines: new KnownLines() };
    }
    return this.#known.lines;
  }

  async read(body: Body): Promise<ReturnType<Calls["read"]>> {
    const { clock, points, links } = this.#parts;
    const link = links.to(META);
    if (body.isForeign === true) return undefined;
    const lines = this.knownIn(body.generation);
    if (this.#map.version !== body.map.version) this.#map = new SlotMap(body.map);
    const map = this.#map;
    const pacer = new Pacer(paceOn(clock));
    const source = { ...body, report: new WriteReport() };
    const parts: (readonly [number, WriteBatch])[] = [];
    for (let from = 0; from < body.bytes.length;) {
      if (pacer.isDue()) await pacer.pause();
      from = lines.read(source, this.#batch, { from, lines: SLICE_LINES });
      if (from < 0) return undefined;
      parts.push(...splitBatch(this.#batch, (id) => map.ownerOf(seriesSlot(id))));
    }
    // The meta shard waits for it no longer: the series may be dropped or moved by now.
    if (links.to(META) !== link) return undefined;
    const stores = map.shards.map((shard) => {
      const own = parts.flatMap(([owner, batch]) => (owner === shard ? [batch] : []));
      return own.length === 0 ? undefined : points.call(shard, "store", own);
    });
    await allApplied(stores.filter((store) => store !== undefined));
    return { read: source.report.read, stored: source.report.stored };
  }
}
