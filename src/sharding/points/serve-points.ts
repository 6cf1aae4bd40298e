/**
 * Serves the calls with which other processes read and write this shard's points. See
 * PointShardRpcMethods.
 */
import { CronosError } from "../../base/errors.ts";
import { keyFromBytes, keyToBytes } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import type { ShardLinkManager, ShardRpcClient } from "../../cluster/shard-link-manager.ts";
import { META_SHARD, SlotMap } from "../../cluster/slot-map.ts";
import { SerialQueue } from "../../base/serial-queue.ts";
import { ScopedMemoryAccount } from "../../influxql/memory-account.ts";
import type { MemoryAccount } from "../../influxql/memory-account.ts";
import { createPacingContext, EventLoopPacer } from "../../influxql/select/plan/pacer.ts";
import { lastAppliedOutboxEntryKey } from "../../models/series/catalog/rows.ts";
import { filterIdsInSteps } from "../../models/series/index/series-id-steps.ts";
import { unionIdsInSteps } from "../../models/series/index/series-id-union.ts";
import { emptySeriesIds } from "../../models/series/index/series-ids.ts";
import type { SeriesIds } from "../../models/series/index/series-ids.ts";
import type { WriteBatch } from "../../models/series/lines/write-batch.ts";
import { exportPoints } from "../../models/series/points/export-points.ts";
import type { ExportedBatch, ExportRequest } from "../../models/series/points/export-points.ts";
import { markForwardedChunk } from "../../models/series/points/outbox-entry.ts";
import type { PointRemoval } from "../../models/series/points/point-removal-log.ts";
import type { SeriesStorageReadView } from "../../models/series/points/view.ts";
import type { Clock } from "../../ports/clock.ts";
import { runInSlices } from "../../ports/run-slice.ts";
import type { Shard } from "../../shard/shard.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadSpooler } from "../../engine/common/read-spooler.ts";
import { PointStorageMeter } from "../../engine/limits/point-bytes.ts";
import { handlePointReadRequest } from "../../engine/series/points/point-views.ts";
import type {
  PointsBySeriesAndTime,
  PointReadMethod,
} from "../../engine/series/points/point-views.ts";
import type { SeriesModels } from "../../engine/series/state/series-models.ts";
import type {
  KeyedOutboxEntry,
  PointShardRpcMethods,
} from "../../engine/series/points/point-calls.ts";
import { seriesHashSlot } from "../../engine/series/points/point-calls.ts";

/**
 * The number of times that a write waits for backpressure to clear. It then runs anyway, and may be
 * refused.
 */
const WAITS_MAX = 64;
const COST_SERVICE = "view costs";

export interface PointServiceDependencies {
  readonly links: ShardLinkManager;
  readonly shard: Shard;
  readonly clock: Clock;
  readonly models: SeriesModels;
  /** The memory budget, which is shared with this process's own queries. */
  readonly memory: MemoryAccount;
  readonly spooler?: Pick<ReadSpooler, "reviewRemote"> | undefined;
  /** Whether `links` connects the replicas of one node, for stale reads. */
  readonly isCopy?: boolean;
}

interface OpenView {
  readonly view: SeriesStorageReadView;
  readonly abort: AbortController;
}

export function servePointShardCalls(
  deps: PointServiceDependencies,
): ShardRpcClient<PointShardRpcMethods> {
  const { links, shard, models } = deps;
  const { own } = models;
  const views = new OpenViews(deps);
  const bytes = new PointStorageMeter(deps);
  // These queues run calls in order of arrival. A call keeps running after its link has closed, so
  // one that is sent after a reconnect could otherwise overtake it.
  const changes = new SerialQueue();
  const cleanings = new SerialQueue();
  return links.offer<PointShardRpcMethods>("points", {
    apply: async (_from, deliveries, end) => {
      await Promise.all(await changes.run(() => apply(deliveries, end, deps)));
      return shard.cause?.message;
    },
    store: async (_from, batches) => {
      await Promise.all(await changes.run(() => store(batches, deps)));
    },
    delete: async (_from, what) => {
      await Promise.all(await changes.run(() => [own.delete(what)]));
    },
    seal: () => own.seal(),
    windows: (_from, policyId) => own.windows(policyId),
    seriesIn: (_from, at) => own.seriesIn(at),
    empty: (_from, { but, ...what }) => own.findEmptySeries({ ...what, ignored: but ? [but] : [] }),
    deleteBatch: async (_from, deletes) => {
      await Promise.all(await changes.run(() => [own.delete(...deletes)]));
    },
    emptyBatch: (_from, what) => own.findEmptySeries(what),
    export: (_from, request) => exported(request, models),
    keepOnly: (_from, map) => cleanings.run(() => keepOnly(new SlotMap(map), deps)),
    bytes: () => bytes.measure(createPacingContext(deps.clock).pause),
    open: (_from, view) => views.open(view),
    ask: (...[, view, name, asked]) => views.ask(view, name, asked),
    release: (_from, view) => views.release(view),
  });
}

/**
 * Applies, in order, the writes and removals of points that the meta shard has queued for this
 * shard in its outbox. Like store(), it returns promises that resolve when the writes are durable.
 */
async function apply(
  deliveries: readonly KeyedOutboxEntry[],
  end: Key,
  deps: PointServiceDependencies,
) {
  const { shard, models } = deps;
  const applied = (): Key => {
    const key = keyFromBytes(shard.tip.get(lastAppliedOutboxEntryKey) ?? new Uint8Array());
    // Ignore the key of the last applied entry if it is at or beyond `end`, the end of the meta
    // shard's delivery queue. A repair has then truncated the meta shard's log, and new entries are
    // reusing old keys.
    return key < end ? key : "";
  };
  let before: Key = "";
  const durable: Promise<void>[] = [];
  for (const [key, entry] of deliveries) {
    if (entry.kind === "removals" && key > applied()) {
      await models.own.retract(pointsOf(entry.removals), true);
    }
    const operation = (tx: Transaction): void => {
      if (applied() < before) throw new CronosError("UNAVAILABLE", "A write of points was lost");
      if (key <= applied()) return;
      // Use the reserved disk space if necessary. The meta shard has already committed this entry,
      // and refusing it would block the drops queued behind it, which would free space.
      tx.useReserve();
      tx.put(lastAppliedOutboxEntryKey, keyToBytes(key));
      if (entry.kind === "points") write(tx, entry.batch, deps);
      if (entry.kind === "drop") models.own.drop(tx, entry.dropped);
    };
    durable.push((await run(operation, deps)).durable);
    before = key;
  }
  return durable;
}

async function store(batches: readonly WriteBatch[], deps: PointServiceDependencies) {
  const written = [];
  for (const batch of batches) written.push(await run((tx) => write(tx, batch, deps), deps));
  return written.map(({ durable }) => durable);
}

/** Waits for backpressure to clear, and runs the operation in that same tick. */
async function run(
  operation: (tx: Transaction) => void,
  { shard, models }: PointServiceDependencies,
) {
  for (let waits = 0; waits < WAITS_MAX; waits++) {
    const backpressure = shard.backpressure() ?? models.own.room();
    if (backpressure === undefined) break;
    await backpressure;
  }
  shard.run(operation);
  const durable = shard.tipDurable();
  // Suppress the unhandled rejection. The caller gets the error when it awaits `durable`.
  durable.catch(() => {});
  return { durable };
}

function write(
  tx: Transaction,
  batch: WriteBatch,
  { links, models }: PointServiceDependencies,
): void {
  if (links.own === META_SHARD) markForwardedChunk(tx);
  models.own.write(tx, batch);
}

function exported(request: ExportRequest, { storage }: SeriesModels): ExportedBatch {
  const view = storage.view();
  try {
    return exportPoints(view, request);
  } finally {
    view.release();
  }
}

async function keepOnly(map: SlotMap, deps: PointServiceDependencies) {
  const { links, shard, clock } = deps;
  const { own } = deps.models;
  const isForeign = (id: number): boolean => map.ownerOf(seriesHashSlot(id)) !== links.own;
  // Seal the newest points into blocks first, because seriesIn() only searches blocks.
  await own.seal();
  const others = new Map<number, SeriesIds>();
  for (const window of await own.windows()) {
    const all = await own.seriesIn(window);
    const ids = await runInSlices(filterIdsInSteps(all, isForeign), clock);
    const sets = [ids, others.get(window.policyId) ?? emptySeriesIds];
    others.set(window.policyId, await runInSlices(unionIdsInSteps(sets), clock));
  }
  for (const [policyId, seriesIds] of others) {
    await shard.execute((tx) => {
      tx.useReserve();
      own.drop(tx, { policyIds: [policyId], seriesIds });
    });
  }
  await own.seal();
}

function pointsOf(removals: readonly PointRemoval[]): PointsBySeriesAndTime {
  const times = new Map<number, Set<bigint>>();
  for (const { time, seriesIds } of removals) {
    for (const id of seriesIds) times.set(id, (times.get(id) ?? new Set<bigint>()).add(time));
  }
  const { policyId = 0, measurementId = 0 } = removals[0] ?? {};
  return { policyId, measurementId, times };
}

/** The storage views that the meta shard has opened on this shard for its queries. */
class OpenViews {
  readonly #deps: PointServiceDependencies;
  readonly #open = new Map<number, OpenView>();

  constructor(deps: PointServiceDependencies) {
    this.#deps = deps;
    deps.links.onDown((shard) => {
      if (shard === META_SHARD) for (const view of this.#open.keys()) this.release(view);
    });
    this.#reportCosts();
  }

  /** Lets the meta shard spool its idle queries, even if only this shard is written to. */
  #reportCosts(): void {
    const { links, shard, spooler } = this.#deps;
    const service = links.offer<{ grown(bytes: number): void }>(COST_SERVICE, {
      grown: (_from, bytes) => spooler?.reviewRemote(bytes),
    });
    if (links.own === META_SHARD) return;
    shard.onSnapshotCost((grownBytes) => {
      if (this.#open.size > 0 && links.shardSupports(META_SHARD, "snapshotCosts"))
        service.notify(META_SHARD, "grown", grownBytes);
    });
  }

  open(number: number): void {
    this.#open.set(number, {
      view: this.#deps.models.storage.view(this.#deps.isCopy),
      abort: new AbortController(),
    });
  }

  async ask(number: number, name: PointReadMethod, requested: unknown): Promise<unknown> {
    const open = this.#open.get(number);
    if (open === undefined) throw this.#ended();
    const pacer = new EventLoopPacer(createPacingContext(this.#deps.clock, open.abort.signal));
    const memory = new ScopedMemoryAccount(this.#deps.memory);
    return handlePointReadRequest(name, requested, { view: open.view, pacer, memory }).finally(() =>
      memory.end(),
    );
  }

  release(number: number): void {
    const open = this.#open.get(number);
    this.#open.delete(number);
    open?.abort.abort(this.#ended());
    open?.view.release();
  }

  #ended(): CronosError {
    const text = `Shard ${this.#deps.links.own} restarted during the query: send it again`;
    return new CronosError("UNAVAILABLE", text);
  }
}
