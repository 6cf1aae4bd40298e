/**
 * Owns the background tasks of time series: continuous queries, streams, subscriptions, rules and
 * bindings. All except streams are started and stopped when their definitions change.
 */
import { getOrCreate } from "../../../base/maps.ts";
import type { SelectStatement, StatementOf } from "../../../influxql/ast.ts";
import { parseQuery } from "../../../influxql/parse.ts";
import { QueryError } from "../../../influxql/select/compile/query-error.ts";
import { extractTimeRange } from "../../../influxql/select/compile/time-condition.ts";
import type { EventsModel } from "../../../models/events/events-model.ts";
import type {
  NamedCatalogObject,
  CatalogObjectStore,
} from "../../../models/series/catalog/catalog-objects.ts";
import { seriesError } from "../../../models/series/catalog/series-error.ts";
import type { SeriesDatabase } from "../../../models/series/catalog/catalog.ts";
import type { EngineStats } from "../../common/metrics.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { SeriesTaskKind, SeriesTaskPermissions } from "../results/task-owners.ts";
import type { WriteFeedTaskOptions } from "./feed-consumer.ts";
import type { StandingSelectRunnerOptions } from "./select-runner.ts";
import { IntoTargetLock } from "./target-lock.ts";
import { SeriesBindingManager } from "./series-binding-manager.ts";
import type { TopicToSeriesBinding } from "./series-binding-manager.ts";
import { PointCopyQueryRunner } from "./point-copy-query-runner.ts";
import { planContinuousQuery } from "./continuous-plan.ts";
import type { ContinuousQueryPlan } from "./continuous-plan.ts";
import type { ContinuousQueryDependencies } from "./continuous-dependencies.ts";
import { ContinuousQueryRunner } from "./continuous-runner.ts";
import type { TimeSpan } from "./continuous-schedule.ts";
import { planPointCopyQuery } from "./copy-plan.ts";
import { findIntoTargetPoints, deleteIntoTargetPoints } from "./remove-points.ts";
import { StandingSelectRunner } from "./select-runner.ts";
import { SeriesWriteFeed } from "../results/series-feed.ts";
import type { StoredSeriesBinding } from "../state/definition-contents.ts";
import { QueryStreamManager } from "./query-stream-manager.ts";
import { createSubscriptionFilter } from "./subscription-filter.ts";
import { SubscriptionSender } from "./subscription-sender.ts";
import type { PointSender } from "./subscription-sender.ts";
import type {
  SeriesTaskNameFormatter,
  SeriesTaskReport,
  SeriesTaskStatus,
} from "../results/task-report.ts";
import { ParsedDefinitions } from "../results/parsed-definitions.ts";
import { measurementsInSources } from "../results/statement-sources.ts";
import { SeriesTaskOwnerChecker } from "../results/task-owners.ts";
import type { SeriesWriteService } from "../results/write-service.ts";
import { WriteFeedBypassSwitch } from "./feed-bypass.ts";
import type { RuleQueryServices } from "../rules/rule-query.ts";
import { RuleService } from "../rules/rule-service.ts";

export interface SeriesTaskManagerOptions extends StandingSelectRunnerOptions, RuleQueryServices {
  readonly writes: SeriesWriteService;
  /** Throws LIMIT_EXCEEDED if the database has used up its storage quota. */
  readonly checkRoom: (database: string) => void;
  readonly events: EventsModel;
  /**
   * Sends the points of subscriptions. If it is undefined, subscriptions wait until the database is
   * opened with a sender.
   */
  readonly sendPoints: PointSender | undefined;
  readonly rights: SeriesTaskPermissions;
  readonly warn: (message: string) => void;
}

export class SeriesTaskManager {
  readonly streams: QueryStreamManager;
  readonly rules: RuleService;
  readonly users: SeriesTaskOwnerChecker;
  readonly bypass: WriteFeedBypassSwitch;
  readonly #options: SeriesTaskManagerOptions;
  readonly #feed: SeriesWriteFeed;
  readonly #runner: StandingSelectRunner;
  readonly #targetLock = new IntoTargetLock();
  readonly #continuous: ContinuousQueryRunner;
  readonly #copier: PointCopyQueryRunner;
  readonly #subscriptions: SubscriptionSender | undefined;
  readonly #bindings: SeriesBindingManager;
  readonly #parsed = new ParsedDefinitions();
  /** The cached plans of continuous queries, by database and statement text. */
  readonly #plans = new Map<string, ContinuousQueryPlan>();
  /** The cached SELECT statements of all continuous queries. */
  #selects: readonly SelectStatement[] | undefined;
  #unwatchPermissions: (() => void) | undefined;

  constructor(options: SeriesTaskManagerOptions) {
    this.#options = options;
    const { shard, clock, models, warn } = options;
    const isSharded = (): boolean => models.points.isSpread;
    const feed = new SeriesWriteFeed(shard, isSharded);
    const runner = new StandingSelectRunner(options);
    this.users = new SeriesTaskOwnerChecker(options);
    this.#feed = feed;
    this.#runner = runner;
    const { catalog } = models;
    this.bypass = new WriteFeedBypassSwitch({
      shard,
      clock,
      isSpread: isSharded,
      isRead: (id) => this.#hasFeedReader(id),
    });
    const onOpen = (): number => this.bypass.streamOpens();
    this.streams = new QueryStreamManager({ shard, clock, catalog, feed, runner, onOpen, warn });
    this.#continuous = new ContinuousQueryRunner({
      ...this.#optionsOf("continuous query", models.continuousQueries),
      plan: (databaseId, text) => this.#continuousPlan(databaseId, text),
    });
    this.#copier = new PointCopyQueryRunner({
      ...this.#optionsOf("continuous query", models.continuousQueries),
      plan: (text) => planPointCopyQuery(text, this.#queryDependencies()),
    });
    this.#subscriptions = this.#openSubscriptions();
    options.writes.watch((lines, at) => this.#subscriptions?.written(lines, at));
    this.#bindings = this.#openBindings();
    this.rules = new RuleService(options);
  }

  /** Starts all defined tasks. */
  start(): void {
    this.definitionsChanged();
    this.rules.runner.start();
    this.#unwatchPermissions = this.#options.rights.onChange(() => this.#reconcile());
  }

  /** Must be called when definitions have changed. */
  definitionsChanged(): void {
    this.#parsed.forgetUnused();
    this.#plans.clear();
    this.#selects = undefined;
    this.streams.definitionsChanged();
    this.rules.runner.changed();
    this.#reconcile();
  }

  /** Makes all tasks recheck their definitions and permissions. */
  #reconcile(): void {
    this.users.recheck();
    this.#continuous.changed();
    this.#copier.changed();
    this.#subscriptions?.changed();
    this.#bindings.changed();
  }

  /** Returns the status of all tasks, for SHOW STANDING QUERIES and the metrics. */
  reports(): readonly SeriesTaskReport[] {
    const { continuousQueries, subscriptions, bindings } = this.#options.models;
    const report = (
      kind: SeriesTaskKind,
      each: Pick<NamedCatalogObject<unknown>, "databaseId" | "name">,
      state: SeriesTaskStatus | undefined,
    ): SeriesTaskReport => {
      const { name: database } = this.#databaseOf(each.databaseId);
      const refusal = this.users.refusal(kind, each);
      const error = refusal === undefined ? state?.error : `stopped: ${refusal}`;
      return { kind, database, name: each.name, lagMs: 0, ...state, error };
    };
    return [
      ...continuousQueries.list().map((each) => {
        const runner = each.content.copies === true ? this.#copier : this.#continuous;
        return report("continuous query", each, runner.stateOf(each));
      }),
      ...subscriptions.list().map((each) => {
        return report("subscription", each, this.#subscriptions?.stateOf(each));
      }),
      ...bindings.list().map((each) => {
        return report("binding", each, { lagMs: 0, error: this.#bindings.problemOf(each) });
      }),
      ...this.rules.runner.reports(),
      ...this.streams.reports,
    ];
  }

  /** Summarizes the task reports as metrics. */
  statistics(): Pick<
    EngineStats,
    "seriesStreams" | "standingQueryLagMsMax" | "standingQueriesFailing"
  > {
    const reports = this.reports();
    return {
      seriesStreams: this.streams.count,
      standingQueryLagMsMax: Math.max(0, ...reports.map(({ lagMs }) => lagMs)),
      standingQueriesFailing: reports.filter(({ error }) => error !== undefined).length,
    };
  }

  /** Executes RUN CONTINUOUS QUERY, and resolves when its results are durable. */
  async runContinuous(statement: StatementOf<"run continuous query">): Promise<void> {
    const { catalog, continuousQueries } = this.#options.models;
    const { name, condition } = statement;
    const { id: databaseId } = catalog.requireDatabase(statement.database);
    const content = continuousQueries.get(databaseId, name);
    if (content === undefined) {
      throw seriesError("NOT_FOUND", `continuous query not found: ${name}`);
    }
    const now = this.#now();
    const { range, rest } = extractTimeRange(condition, { now, zone: undefined });
    if (rest !== undefined) throw new QueryError("RUN CONTINUOUS QUERY takes only time conditions");
    let span: TimeSpan | undefined;
    if (condition !== undefined) {
      if (range.from === undefined) {
        throw new QueryError("RUN CONTINUOUS QUERY needs a start time: WHERE time >= ...");
      }
      span = { from: range.from, to: range.to === undefined ? now : range.to + 1n };
    }
    if (content.copies !== true) return this.#continuous.runNow({ databaseId, name }, span);
    if (span === undefined) {
      throw new QueryError("RUN CONTINUOUS QUERY needs WHERE time >= ...: all else is copied");
    }
    await this.#copier.runNow({ databaseId, name }, span);
  }

  /** Stops all tasks. Must be called before the shard is closed. */
  async close(): Promise<void> {
    this.#unwatchPermissions?.();
    this.streams.close();
    this.#subscriptions?.close();
    this.#bindings.close();
    await Promise.all([this.#continuous.close(), this.rules.runner.close()]);
    await this.#copier.close();
    this.#feed.close();
  }

  /** Returns true if any task reads the feed for the database that this policy belongs to. */
  #hasFeedReader(policyId: number): boolean {
    if (this.streams.needFeed) return true;
    const { catalog, continuousQueries, subscriptions } = this.#options.models;
    const database = catalog.databaseOfPolicy(policyId);
    if (database === undefined) return false;
    const { id, name } = database;
    if (subscriptions.list(id).length + continuousQueries.list(id).length > 0) return true;
    return this.#continuousSelects().some(({ sources }) => {
      return measurementsInSources(sources).some((source) => source.database === name);
    });
  }

  #now(): bigint {
    return this.#options.models.pointClock.now();
  }

  #continuousPlan(databaseId: number, text: string): ContinuousQueryPlan {
    const key = `${databaseId} ${text}`;
    return getOrCreate(this.#plans, key, () =>
      planContinuousQuery(this.#parsed.parse(text), this.#queryDependencies()),
    );
  }

  #queryDependencies(): ContinuousQueryDependencies {
    const { models, writes, checkRoom } = this.#options;
    return {
      catalog: models.catalog,
      runner: this.#runner,
      write: async (request) => {
        checkRoom(request.database);
        return writes.write(request);
      },
      lock: this.#targetLock,
      find: (points) => findIntoTargetPoints(points, this.#options),
      remove: (points) => deleteIntoTargetPoints(points, this.#options),
      now: () => this.#now(),
      queries: () => this.#continuousSelects(),
    };
  }

  #continuousSelects(): readonly SelectStatement[] {
    this.#selects ??= this.#options.models.continuousQueries.list().flatMap(({ content }) => {
      const statement = this.#parsed.parse(content.text);
      return statement?.kind === "create continuous query" ? [statement.select] : [];
    });
    return this.#selects;
  }

  #optionsOf<T extends object>(
    kind: SeriesTaskKind,
    definitions: CatalogObjectStore<T>,
  ): WriteFeedTaskOptions<T> {
    return {
      ...this.#options,
      feed: this.#feed,
      definitions,
      refusal: (work) => this.users.refusal(kind, work),
      shown: (work) => this.#displayName(work),
    };
  }

  #openSubscriptions(): SubscriptionSender | undefined {
    const { random, models, sendPoints } = this.#options;
    if (sendPoints === undefined) return undefined;
    const { catalog } = models;
    return new SubscriptionSender({
      ...this.#optionsOf("subscription", models.subscriptions),
      random,
      filter: (subscription) => {
        return createSubscriptionFilter(subscription, { catalog, runner: this.#runner });
      },
      send: (destination, lines, { databaseId, content }) => {
        const { name: database } = this.#databaseOf(databaseId);
        return sendPoints(destination, { database, policy: content.policy, lines });
      },
    });
  }

  #openBindings(): SeriesBindingManager {
    const { events, models, checkRoom } = this.#options;
    return new SeriesBindingManager({
      ...this.#optionsOf("binding", models.bindings),
      model: events,
      plan: bindingPlan,
      write: (tx, binding, lines) => this.#writeBound(tx, binding, lines),
      checkRoom: ({ databaseId }) => {
        const database = models.catalog.databaseById(databaseId);
        if (database !== undefined) checkRoom(database.name);
      },
      check: (binding) => {
        const database = models.catalog.databaseById(binding.databaseId);
        const { policy } = bindingPlan(binding);
        if (database === undefined) return "database not found";
        const found = models.catalog.policy(database, policy);
        return found === undefined ? `retention policy not found: ${policy}` : undefined;
      },
    });
  }

  #writeBound(
    tx: Transaction,
    binding: NamedCatalogObject<StoredSeriesBinding>,
    text: string,
  ): void {
    const { writes, warn } = this.#options;
    const { name: database } = this.#databaseOf(binding.databaseId);
    const { policy } = bindingPlan(binding);
    const lines = Buffer.from(text);
    const { message } = writes.writeIn(tx, { database, policy, lines });
    if (message !== undefined) warn(`Binding ${this.#displayName(binding)}: ${message}`);
  }

  #displayName({ databaseId, name }: Parameters<SeriesTaskNameFormatter>[0]): string {
    // Allow for a missing database: it may be dropped while one of its tasks is still stopping.
    const database = this.#options.models.catalog.databaseById(databaseId)?.name;
    return database === undefined ? `"${name}"` : `"${name}" on ${database}`;
  }

  #databaseOf(databaseId: number): SeriesDatabase {
    const found = this.#options.models.catalog.databaseById(databaseId);
    if (found === undefined) throw seriesError("NOT_FOUND", "database not found");
    return found;
  }
}

function bindingPlan({
  content,
}: NamedCatalogObject<StoredSeriesBinding>): TopicToSeriesBinding & { policy: string } {
  const [statement] = parseQuery(content.text);
  if (statement?.kind !== "create binding") {
    throw new QueryError("row of a binding has no such statement");
  }
  const { topic, into, tags, fields } = statement;
  return { topic, measurement: into.name, policy: into.policy, tags, fields };
}
