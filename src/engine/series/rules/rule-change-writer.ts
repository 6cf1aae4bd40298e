/**
 * Commits the changes of one rule in small transactions. A series' row always commits together with
 * its event or sample, so an interrupted evaluation is completed by the next one.
 */
import { must } from "../../../base/assert.ts";
import type { Key } from "../../../base/key.ts";
import { CronosError } from "../../../base/errors.ts";
import type { EventsModel } from "../../../models/events/events-model.ts";
import { GLOBAL_TOPIC_NAMESPACE_ID } from "../../../models/events/messages/topic-ref.ts";
import { encodeJsonBytes } from "../../../models/series/catalog/catalog-rows.ts";
import {
  formatSampleField,
  labelNameToTagKey,
  staleField,
} from "../../../models/series/catalog/metric-mapping.ts";
import { formatSeriesKey } from "../../../models/series/lines/series-key.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Labels } from "../../../promql/labels.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { SeriesWriteService } from "../results/write-service.ts";
import type { SeriesModels } from "../state/series-models.ts";
import { hashOf, readRuleRow } from "./rule-rows.ts";
import type { RuleSeriesRow, StoredAlert } from "./rule-rows.ts";
import type { AlertEvent } from "./rules-api.ts";

const BATCH = { changes: 100, chars: 128 * 1024 } as const;

export interface RuleWriterDependencies {
  readonly shard: Shard;
  readonly clock: Clock;
  readonly models: SeriesModels;
  readonly events: EventsModel;
  readonly writes: SeriesWriteService;
}

export interface RuleSeriesChange {
  readonly key: Key;
  readonly before: RuleSeriesRow | undefined;
  readonly after: RuleSeriesRow | undefined;
  /** The sample of a recording rule. */
  readonly value?: number | undefined;
}

export interface RuleWriteTarget {
  readonly databaseId: number;
  /** The time of samples, staleness markers and resolutions. */
  readonly time: number;
  readonly isRemoved?: boolean;
  /** Runs in each transaction, and throws if the changes no longer apply. */
  check(): void;
}

export function ruleChangedError(): CronosError {
  return new CronosError("CONFLICT", "The rule was changed during its evaluation");
}

export class RuleChangeWriter {
  /** Why the database rejected some samples. The other changes are still stored. */
  rejection: string | undefined;
  readonly #deps: RuleWriterDependencies;
  readonly #target: RuleWriteTarget;
  readonly #changes: RuleSeriesChange[] = [];
  #chars = 0;

  constructor(deps: RuleWriterDependencies, target: RuleWriteTarget) {
    this.#deps = deps;
    this.#target = target;
  }

  async add(change: RuleSeriesChange): Promise<void> {
    if (change.before === change.after && change.value === undefined) return;
    this.#changes.push(change);
    this.#chars += JSON.stringify(change.after ?? change.before).length;
    if (this.#changes.length >= BATCH.changes || this.#chars >= BATCH.chars) await this.flush();
  }

  async flush(): Promise<void> {
    const changes = this.#changes.splice(0);
    this.#chars = 0;
    if (changes.length === 0) return;
    const { shard, models } = this.#deps;
    const lines = changes.map((change) => this.#lineOf(change)).join("");
    if (lines !== "") await models.points.room();
    const commit = (tx: Transaction): void => {
      this.#target.check();
      for (const change of changes) this.#apply(tx, change);
      if (lines !== "") this.#writeLines(tx, Buffer.from(lines));
    };
    await shard.execute(commit, lines === "" ? "due" : "bulk");
  }

  #apply(tx: Transaction, { key, before, after }: RuleSeriesChange): void {
    // The row was read before this transaction, and a failed append may have rolled it back.
    if (JSON.stringify(readRuleRow(tx, key)) !== JSON.stringify(before)) throw ruleChangedError();
    if (after === undefined) tx.delete(key);
    else if (after !== before) tx.put(key, encodeJsonBytes(after));
    const isFiring = after?.alert?.firedAt !== undefined;
    if (isFiring === (before?.alert?.firedAt !== undefined)) return;
    const { labels, alert } = must(after ?? before);
    const data = this.#eventOf(must(alert), labels, isFiring);
    const payload = JSON.stringify(data);
    const { events, clock } = this.#deps;
    const namespaceId = GLOBAL_TOPIC_NAMESPACE_ID;
    events.results.publishOnAnyShard(tx, namespaceId, {
      topic: must(alert).topic,
      id: `${data.alertId}-${data.status}`,
      at: clock.now(),
      meta: { partition_key: hashOf(labels) },
      payload,
    });
    // A quota refuses new work, but never the end of work.
    if (isFiring)
      events.onStored?.({ view: tx, namespaceId, pending: 0, bytes: Buffer.byteLength(payload) });
  }

  #eventOf(alert: StoredAlert, labels: Labels, isFiring: boolean): AlertEvent {
    const { databaseId, time, isRemoved } = this.#target;
    return {
      status: isFiring ? "firing" : "resolved",
      alertId: alert.id,
      database: this.#deps.models.catalog.databaseById(databaseId)?.name ?? alert.database,
      rule: alert.rule,
      labels: Object.fromEntries(labels),
      annotations: alert.annotations,
      value: Number(alert.value),
      activeAt: alert.activeAt,
      firedAt: must(alert.firedAt),
      ...(!isFiring && { resolvedAt: time }),
      ...(isRemoved === true && { removed: true }),
    };
  }

  /** Returns the sample or staleness marker of a recorded series, as remote write stores it. */
  #lineOf({ before, after, value }: RuleSeriesChange): string {
    const { labels, alert } = must(after ?? before);
    if (alert !== undefined) return "";
    const [, metric] = must(labels.find(([name]) => name === "__name__"));
    const tags = labels.map(([name, text]) => [labelNameToTagKey(name), text] as const);
    const field = value === undefined ? `${staleField}=true` : formatSampleField("value", value);
    return `${formatSeriesKey(metric, tags)} ${field} ${this.#target.time}\n`;
  }

  #writeLines(tx: Transaction, lines: Buffer): void {
    const { models, writes } = this.#deps;
    const database = models.catalog.databaseById(this.#target.databaseId);
    if (database === undefined || models.catalog.policy(database, "") === undefined) {
      this.rejection = "The database has no default retention policy";
      return;
    }
    const request = { database: database.name, precision: "ms", replacesPoints: true, lines };
    const { message } = writes.writeIn(tx, request);
    this.rejection ??= message;
  }
}
