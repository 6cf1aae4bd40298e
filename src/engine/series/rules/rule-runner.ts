/**
 * Evaluates rule groups on the leader, with the alarm and the instants of "@every" schedules. Only
 * wake-up times and the outcomes of the last evaluations are in memory. The rows decide what is
 * published, so a repeated or missed evaluation is harmless.
 */
import { CancellationSource } from "../../../base/cancellation.ts";
import { CronosError, toCronosError } from "../../../base/errors.ts";
import type { Key } from "../../../base/key.ts";
import { nextPeriodicInstant } from "../../../models/events/schedules/interval-rule.ts";
import type { AlarmTarget } from "../../../models/events/timing/alarm.ts";
import type { NamedCatalogObject } from "../../../models/series/catalog/catalog-objects.ts";
import type { Timer } from "../../../ports/clock.ts";
import type { SeriesTaskPermissions } from "../results/task-owners.ts";
import type { SeriesTaskReport } from "../results/task-report.ts";
import type { StoredRule, StoredRuleFile, StoredRuleGroup } from "../state/definition-contents.ts";
import { liveRuleFiles, RemovedRuleSweeper } from "./removed-rule-sweeper.ts";
import { ruleChangedError } from "./rule-change-writer.ts";
import type { RuleWriterDependencies } from "./rule-change-writer.ts";
import { RuleEvaluation } from "./rule-evaluation.ts";
import { createRulePacer } from "./rule-pacer.ts";
import { runRuleQuery } from "./rule-query.ts";
import type { RuleQueryServices } from "./rule-query.ts";
import { backgroundPacerOf } from "../../../ports/background-pacer.ts";

const RUNNING_GROUPS_MAX = 4;
/** After a start, a group waits for one interval, up to this long, so that writers can reconnect. */
const START_DELAY_MS_MAX = 60_000;
const TEMPLATE_SERIES_MAX = 10_000;

export interface RuleRunnerDependencies extends RuleWriterDependencies, RuleQueryServices {
  readonly rights: SeriesTaskPermissions;
  /** Throws LIMIT_EXCEEDED if the database has used up its storage quota. */
  readonly checkRoom: (database: string) => void;
  readonly warn: (message: string) => void;
}

export interface RuleOutcome {
  readonly evaluatedAt: number;
  readonly evaluationMs: number;
  readonly error?: string;
  /** The values of the alerts, by row key. Storing them would make every evaluation a write. */
  readonly values?: ReadonlyMap<Key, number>;
}

type RuleFile = NamedCatalogObject<StoredRuleFile>;

interface ScheduledGroup extends AlarmTarget {
  readonly file: RuleFile;
  readonly group: StoredRuleGroup;
  /** Aborted when the file is replaced or removed, or the database closes. */
  readonly signal: CancellationSource;
  readonly outcomes: Map<string, RuleOutcome>;
  dueAt: number;
}

export class RuleRunner {
  readonly #deps: RuleRunnerDependencies;
  readonly #sweeper: RemovedRuleSweeper;
  readonly #groups = new Map<string, ScheduledGroup>();
  readonly #waiting = new Set<ScheduledGroup>();
  readonly #running = new Map<ScheduledGroup, Promise<void>>();
  #clockWatch: Timer | undefined;
  #isStarted = false;
  /** The version of the rule files that the groups reflect. */
  #version: number | undefined;

  constructor(deps: RuleRunnerDependencies) {
    this.#deps = deps;
    this.#sweeper = new RemovedRuleSweeper(deps);
  }

  start(): void {
    const { shard, clock } = this.#deps;
    this.#isStarted = true;
    shard.attach({ rebuild: () => clock.afterPromises(() => this.changed()) });
    this.changed(START_DELAY_MS_MAX);
  }

  /** Must be called when rule files or databases have changed. */
  changed(delayMsMax = 0): void {
    if (!this.#isStarted) return;
    const { models, clock } = this.#deps;
    this.#sweeper.wake();
    if (this.#version === models.ruleFiles.version) return;
    this.#version = models.ruleFiles.version;
    const obsolete = new Map(this.#groups);
    for (const file of liveRuleFiles(models)) {
      for (const group of file.content.groups) {
        const key = groupKey(file, group);
        const old = obsolete.get(key);
        obsolete.delete(key);
        if (old?.file.content.revision === file.content.revision) continue;
        if (old !== undefined) this.#remove(old);
        // A group that is replaced soon after a start still waits for the writers.
        const delayMs = old?.outcomes.size === 0 ? old.dueAt - clock.now() : delayMsMax;
        this.#sleep(this.#add(file, group), clock.now() + Math.min(group.intervalMs, delayMs));
      }
    }
    for (const entry of obsolete.values()) this.#remove(entry);
  }

  outcomesOf(file: RuleFile, group: StoredRuleGroup): ReadonlyMap<string, RuleOutcome> | undefined {
    return this.#groups.get(groupKey(file, group))?.outcomes;
  }

  reports(): SeriesTaskReport[] {
    return Array.from(this.#groups.values(), ({ file, group, outcomes, dueAt }) => {
      const all = [...outcomes.values()];
      return {
        kind: "rule group",
        database: this.#databaseName(file),
        name: `${file.name}/${group.name}`,
        lastRun: all[0]?.evaluatedAt,
        lagMs: Math.max(0, this.#deps.clock.now() - dueAt),
        error: all.find(({ error }) => error !== undefined)?.error,
      };
    });
  }

  async close(): Promise<void> {
    this.#isStarted = false;
    for (const entry of this.#groups.values()) this.#remove(entry);
    await Promise.all([this.#sweeper.close(), ...this.#running.values()]);
  }

  #add(file: RuleFile, group: StoredRuleGroup): ScheduledGroup {
    const wake = (): void => {
      this.#waiting.add(entry);
      this.#runWaiting();
    };
    const signal = new CancellationSource();
    const entry: ScheduledGroup = { file, group, signal, outcomes: new Map(), dueAt: 0, wake };
    this.#groups.set(groupKey(file, group), entry);
    this.#clockWatch ??= this.#deps.clock.onSetBack(() => {
      for (const each of this.#groups.values())
        if (!this.#running.has(each) && !this.#waiting.has(each)) this.#sleepUntilNext(each);
    });
    return entry;
  }

  #remove(entry: ScheduledGroup): void {
    entry.signal.abort(ruleChangedError());
    this.#deps.events.alarm.cancel(entry);
    this.#waiting.delete(entry);
    this.#groups.delete(groupKey(entry.file, entry.group));
    if (this.#groups.size > 0) return;
    this.#clockWatch?.cancel();
    this.#clockWatch = undefined;
  }

  #sleep(entry: ScheduledGroup, until: number): void {
    entry.dueAt = until;
    if (!entry.signal.aborted) this.#deps.events.alarm.set(entry, until);
  }

  #sleepUntilNext(entry: ScheduledGroup): void {
    this.#sleep(entry, nextPeriodicInstant(entry.group.intervalMs, 0, this.#deps.clock.now()));
  }

  #runWaiting(): void {
    for (const entry of this.#waiting) {
      if (this.#running.size >= RUNNING_GROUPS_MAX) return;
      this.#waiting.delete(entry);
      const done = this.#deps.clock.handle(async () => {
        await this.#runGroup(entry);
        this.#running.delete(entry);
        this.#sleepUntilNext(entry);
        this.#runWaiting();
      });
      this.#running.set(entry, done);
    }
  }

  async #runGroup(entry: ScheduledGroup): Promise<void> {
    const { clock, warn } = this.#deps;
    const { file, group, outcomes, signal } = entry;
    const isFirst = outcomes.size === 0;
    // The series of a removed rule end before its successor returns the same series.
    if (isFirst) await this.#sweeper.idle();
    await backgroundPacerOf(clock).admit();
    const now = clock.now();
    // The scheduled time keeps a late timer from delaying `for` by a whole interval.
    const time = isFirst ? now : now - (now % group.intervalMs);
    const pace = createRulePacer(clock, signal);
    for (const rule of group.rules) {
      const started = clock.monotonic();
      const result = await this.#evaluate(entry, { rule, time, pace }).then(
        (values) => ({ values }),
        (error: unknown) => ({ error: toCronosError(error).message }),
      );
      // The signal is aborted only when the change of the file is durable.
      if (signal.aborted || !this.#isCurrent(file)) return;
      if ("error" in result && outcomes.get(rule.id)?.error === undefined)
        warn(`Rule "${rule.name}" on ${this.#databaseName(file)} failed: ${result.error}`);
      const evaluationMs = Math.round(clock.monotonic() - started);
      outcomes.set(rule.id, { ...result, evaluatedAt: time, evaluationMs });
    }
  }

  async #evaluate(
    { file, group, signal }: ScheduledGroup,
    run: { rule: StoredRule; time: number; pace: () => Promise<void> | undefined },
  ): Promise<Map<Key, number>> {
    const { databaseId, content } = file;
    const database = this.#databaseName(file);
    const check = (): void => {
      signal.throwIfAborted();
      this.#checkMayRun(file, database);
    };
    const query = (text: string, seriesMax = TEMPLATE_SERIES_MAX) => {
      check();
      const time = run.time - group.offsetMs;
      return runRuleQuery(this.#deps, { text, database, time, seriesMax, signal });
    };
    await run.pace();
    if (run.rule.kind === "record") this.#deps.checkRoom(database);
    const request = { ...run, databaseId, database, topic: content.topic, group, check, query };
    return new RuleEvaluation(this.#deps, request).run();
  }

  #checkMayRun(file: RuleFile, database: string): void {
    const { rights } = this.#deps;
    const { user, topic } = file.content;
    // Queries find the database by its name, so a result is unreliable after a rename.
    if (!this.#isCurrent(file) || this.#databaseName(file) !== database) throw ruleChangedError();
    if (user === undefined) return;
    const privileges = (["READ", "WRITE"] as const).map((privilege) => ({ privilege, database }));
    const refusal = rights.refusal(user, { privileges, publishesTo: topic });
    if (refusal !== undefined) throw new CronosError("PERMISSION_DENIED", `stopped: ${refusal}`);
  }

  #isCurrent({ databaseId, name, content }: RuleFile): boolean {
    return this.#deps.models.ruleFiles.get(databaseId, name)?.revision === content.revision;
  }

  #databaseName({ databaseId }: RuleFile): string {
    return this.#deps.models.catalog.databaseById(databaseId)?.name ?? "";
  }
}

function groupKey({ databaseId, name }: RuleFile, group: StoredRuleGroup): string {
  return `${databaseId} ${name.length} ${name}${group.name}`;
}
