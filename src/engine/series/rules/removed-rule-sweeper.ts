/**
 * Ends the series of rules that no longer exist: firing alerts resolve, and recorded series get a
 * staleness marker. The remaining rows are the work to do, so it continues after a restart.
 */
import { CancellationSource } from "../../../base/cancellation.ts";
import { toCronosError } from "../../../base/errors.ts";
import type { Key } from "../../../base/key.ts";
import { SerialQueue } from "../../../base/serial-queue.ts";
import type { AlarmTarget } from "../../../models/events/timing/alarm.ts";
import type { NamedCatalogObject } from "../../../models/series/catalog/catalog-objects.ts";
import type { StoredRuleFile } from "../state/definition-contents.ts";
import type { SeriesModels } from "../state/series-models.ts";
import { ruleChangedError, RuleChangeWriter } from "./rule-change-writer.ts";
import type { RuleWriterDependencies } from "./rule-change-writer.ts";
import { createRulePacer } from "./rule-pacer.ts";
import {
  databaseIdOfRule,
  keysOfRule,
  readRuleRow,
  rulePrefix,
  storedRulePrefixes,
} from "./rule-rows.ts";

const RETRY_MS = 1000;

interface Dependencies extends RuleWriterDependencies {
  readonly warn: (message: string) => void;
}

/** An earlier release leaves the rule files of a database that it drops, so these are skipped. */
export function liveRuleFiles(models: SeriesModels): NamedCatalogObject<StoredRuleFile>[] {
  return models.ruleFiles.list().filter((file) => models.catalog.databaseById(file.databaseId));
}

export class RemovedRuleSweeper implements AlarmTarget {
  readonly #deps: Dependencies;
  readonly #queue = new SerialQueue();
  readonly #signal = new CancellationSource();
  #defined: { readonly version: number; readonly prefixes: ReadonlySet<Key> } | undefined;
  #isQueued = false;
  #lastWarning = "";

  constructor(deps: Dependencies) {
    this.#deps = deps;
  }

  wake(): void {
    if (this.#isQueued) return;
    this.#isQueued = true;
    void this.#queue.run(() => this.#sweep().catch((error: unknown) => this.#failed(error)));
  }

  idle(): Promise<void> {
    return this.#queue.idle();
  }

  close(): Promise<void> {
    this.#signal.abort(ruleChangedError());
    this.#deps.events.alarm.cancel(this);
    return this.idle();
  }

  async #sweep(): Promise<void> {
    this.#isQueued = false;
    const { shard, clock } = this.#deps;
    const pace = createRulePacer(clock, this.#signal);
    for (const prefix of storedRulePrefixes(() => shard.tip)) {
      await pace();
      if (this.#isDefined(prefix)) continue;
      await this.#endSeries(prefix, pace).catch((error: unknown) => this.#failed(error));
    }
  }

  async #endSeries(prefix: Key, pace: () => Promise<void> | undefined): Promise<void> {
    const { shard, clock } = this.#deps;
    const writer = new RuleChangeWriter(this.#deps, {
      databaseId: databaseIdOfRule(prefix),
      time: clock.now(),
      isRemoved: true,
      check: () => {
        if (this.#isDefined(prefix)) throw ruleChangedError();
      },
    });
    for (const key of keysOfRule(() => shard.tip, prefix)) {
      await pace();
      await writer.add({ key, before: readRuleRow(shard.tip, key), after: undefined });
    }
    await writer.flush();
  }

  #isDefined(prefix: Key): boolean {
    const { models } = this.#deps;
    const { version } = models.ruleFiles;
    if (this.#defined?.version !== version) {
      const prefixes = liveRuleFiles(models).flatMap(({ databaseId, content }) =>
        content.groups.flatMap(({ rules }) => rules.map(({ id }) => rulePrefix(databaseId, id))),
      );
      this.#defined = { version, prefixes: new Set(prefixes) };
    }
    return this.#defined.prefixes.has(prefix);
  }

  #failed(error: unknown): void {
    const { kind, message } = toCronosError(error);
    if (this.#signal.aborted) return;
    this.#deps.events.alarm.setAfter(this, RETRY_MS);
    if (kind === "retry" || kind === "closed" || message === this.#lastWarning) return;
    this.#lastWarning = message;
    this.#deps.warn(`Cannot resolve the alerts of a removed rule, retrying: ${message}`);
  }
}
