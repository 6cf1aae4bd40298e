/**
 * DROP FIELD and RENAME TAG … VALUE rewrite the points of a measurement. The statement records the
 * change in the catalog. The work follows in bounded, idempotent steps, and resumes after a restart
 * (retention-enforcer.ts).
 *
 *   drop field     hidden at once ─▶ blocks are rewritten ─▶ empty series are removed
 *   rename value   writes go to the new series ─▶ points are copied ─▶ old series are dropped
 */
import { CronosError } from "../../../base/errors.ts";
import { getOrCreate } from "../../../base/maps.ts";
import type { MeasurementChange } from "../../../influxql/ast.ts";
import { createPacingContext } from "../../../influxql/select/plan/pacer.ts";
import type { Measurement, TagValueRename } from "../../../models/series/catalog/measurement.ts";
import type { RetentionPolicy } from "../../../models/series/catalog/retention-policy.ts";
import { seriesError } from "../../../models/series/catalog/series-error.ts";
import {
  POINT_TIME_NS_MAX,
  POINT_TIME_NS_MIN,
} from "../../../models/series/catalog/series-time.ts";
import { applyTagValueRename } from "../../../models/series/index/series-tags.ts";
import type { WriteBatch } from "../../../models/series/lines/write-batch.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import { readTipInSlices } from "../state/read-tip-in-slices.ts";
import type { SeriesModels } from "../state/series-models.ts";
import { removeEmptySeries } from "./empty-series.ts";
import { splitBatchByShard } from "../../../models/series/lines/split-batch.ts";
import { nextSlice } from "../../../ports/scheduler.ts";

/** The number of series that are copied and then dropped together. */
const SERIES_PER_ROUND = 1024;

export interface MeasurementRewriteDependencies {
  readonly shard: Shard;
  readonly clock: Clock;
  readonly models: SeriesModels;
}

type LongChange = Extract<MeasurementChange, { kind: "drop field" | "rename value" }>;

/**
 * Records a change as pending, within the statement's operation. No other change of the measurement
 * may be pending.
 */
export function beginMeasurementRewrite(
  tx: Transaction,
  { measurement, change }: { readonly measurement: Measurement; readonly change: LongChange },
  { catalog, index }: SeriesModels,
): void {
  if (change.kind === "drop field") {
    const fieldIds = catalog.dropField(tx, measurement, change.field);
    if (fieldIds.length === 0) throw seriesError("NOT_FOUND", `field not found: ${change.field}`);
    tx.useReserve();
    return catalog.setPending(tx, measurement, { kind: "drop field", fieldIds });
  }
  const { tag: key, from: value, to } = change;
  const stored = index.storedTag(measurement.id, { key, value });
  if (key === "" || !index.hasTagValue(tx, measurement.id, stored)) {
    throw seriesError("NOT_FOUND", `tag value not found: ${key}=${value}`);
  }
  if (value !== to) catalog.setPending(tx, measurement, change);
}

const running = new WeakMap<Measurement, Promise<void>>();

/**
 * Performs the pending change, or waits for it if it is already running. Resolves when it is
 * durable.
 */
export function finishMeasurementRewrite(
  measurement: Measurement,
  deps: MeasurementRewriteDependencies,
): Promise<void> {
  return getOrCreate(running, measurement, () => {
    return new MeasurementRewriter(measurement, deps)
      .run()
      .finally(() => running.delete(measurement));
  });
}

class MeasurementRewriter {
  readonly #measurement: Measurement;
  readonly #deps: MeasurementRewriteDependencies;

  constructor(measurement: Measurement, deps: MeasurementRewriteDependencies) {
    this.#measurement = measurement;
    this.#deps = deps;
  }

  async run(): Promise<void> {
    const { shard, models } = this.#deps;
    const measurement = this.#measurement;
    const { pending } = measurement;
    if (pending === undefined) return;
    // Wait for writes that began before the change, because they do not take it into account.
    await Promise.all([shard.tipDurable(), models.spread.directWritesDone()]);
    if (pending.kind === "drop field") await this.#dropValues(pending.fieldIds);
    else await this.#renameValue(pending);
    await this.#execute((tx) => {
      tx.useReserve();
      models.catalog.setPending(tx, measurement, undefined);
    });
  }

  /**
   * Returns false if the measurement was dropped. Throws after a rollback, which may have undone
   * any step.
   */
  #measurementExists(): boolean {
    const now = this.#deps.models.catalog.measurementById(this.#id);
    if (now === undefined || now === this.#measurement) return now !== undefined;
    throw new CronosError("UNAVAILABLE", "The change was interrupted, and is continued later");
  }

  get #policies(): readonly RetentionPolicy[] {
    if (!this.#measurementExists()) return [];
    return this.#deps.models.catalog.databaseById(this.#measurement.databaseId)?.policies ?? [];
  }

  #execute(operation: (tx: Transaction) => void): Promise<void> {
    return this.#deps.shard.execute((tx) => {
      if (this.#measurementExists()) operation(tx);
    });
  }

  get #id(): number {
    return this.#measurement.id;
  }

  async #dropValues(fieldIds: readonly number[]): Promise<void> {
    const { shard, models, clock } = this.#deps;
    const seriesIds = await readTipInSlices(shard, clock, (view) => {
      return models.index.seriesOf(view, this.#id);
    });
    for (const { id: policyId } of this.#policies) {
      await models.points.delete({
        policyId,
        seriesIds,
        from: POINT_TIME_NS_MIN,
        to: POINT_TIME_NS_MAX,
        fieldIds,
      });
    }
    await removeEmptySeries([{ measurement: this.#measurement, seriesIds }], { shard, models });
  }

  async #renameValue(names: TagValueRename): Promise<void> {
    const { shard, models, clock } = this.#deps;
    const old = { key: names.tag, value: names.from };
    const all = await readTipInSlices(shard, clock, (view) => {
      return models.index.seriesWithTag(view, this.#id, old);
    });
    for (let at = 0; at < all.length; at += SERIES_PER_ROUND) {
      const seriesIds = all.slice(at, at + SERIES_PER_ROUND);
      for (const policy of this.#policies) await this.#copy(seriesIds, policy, names);
      await this.#execute((tx) => {
        models.points.drop(tx, { seriesIds, policyIds: this.#policies.map(({ id }) => id) });
        models.index.removeSeries(tx, this.#id, seriesIds);
      });
    }
  }

  async #copy(
    seriesIds: Uint32Array,
    policy: RetentionPolicy,
    names: TagValueRename,
  ): Promise<void> {
    const { shard, models, clock } = this.#deps;
    const isKept = (): boolean => this.#policies.some(({ id }) => id === policy.id);
    let left = seriesIds;
    let from = POINT_TIME_NS_MIN;
    while (left.length > 0 && isKept()) {
      // Open new snapshots for each batch of points, because a long-lived snapshot retains disk
      // space and hash slots may move.
      const views = await models.points.views(createPacingContext(clock));
      const owner = views.shardOf(left[0] as number);
      const own = left.filter((id) => views.shardOf(id) === owner);
      const of = { policy, measurementId: this.#id, fields: this.#measurement.fields.length };
      const asking = views.ask(owner, "export", { ...of, seriesIds: own, from });
      const piece = await asking.finally(views.release);
      await (shard.backpressure() ?? models.points.room());
      await this.#execute((tx) => {
        if (isKept()) this.#store(tx, piece.batch, names);
      });
      // The partly copied series must stay first, because `from` is a position within that series.
      const done = new Set(own.subarray(0, piece.done));
      const next = own[piece.done];
      const others = left.filter((id) => !done.has(id) && id !== next);
      left = next === undefined ? others : Uint32Array.of(next, ...others);
      from = piece.from;
      await nextSlice(clock);
    }
  }

  /** Writes the points to the series with the new value. */
  #store(tx: Transaction, batch: WriteBatch, names: TagValueRename): void {
    const { index, points } = this.#deps.models;
    const targets = new Map<number, number>();
    for (const id of new Set(batch.seriesIds.subarray(0, batch.rows))) {
      const tags = index.binaryTagsOf(tx, this.#id, id);
      // Skip a series that was dropped after its points were read.
      if (tags === undefined) continue;
      const found = index.lookUp(tx, this.#id, applyTagValueRename(tags, names));
      targets.set(id, typeof found === "number" ? found : index.create(tx, found));
    }
    index.flush(tx);
    for (const kept of splitBatchByShard(batch, (id) =>
      targets.has(id) ? 0 : undefined,
    ).values()) {
      points.write(tx, { ...kept, seriesIds: kept.seriesIds.map((id) => targets.get(id) ?? id) });
    }
  }
}
