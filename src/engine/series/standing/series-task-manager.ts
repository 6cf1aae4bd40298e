/**
 * Owns the background tasks of time series: continuous queries, streams, subscriptions, rules and
 * bindings. All except streams are started and stopped when their definitions change.
 */
import { getOrCreate, pushToMapList } from "../../../base/maps.ts";
import { tryOrUndefined } from "../../../base/or-undefined.ts";
import type { Statement, StatementOf } from "../../../influxql/ast.ts";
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
import { dependsOnOrder } from "./query-cycles.ts";
import { findIntoTargetPoints, deleteIntoTargetPoints } from "./remove-points.ts";
import { StandingSelectRunner } from "./select-runner.ts";
import { SeriesWriteFeed } from "../results/series-feed.ts";
import type { MeasurementInPolicy } from "../results/readers-by-measurement.ts";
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
import type { SeriesModels } from "../state/series-models.ts";
import type { DefinedQuery } from "../state/task-statements.ts";
import { SeriesTaskOwnerChecker } from "../results/task-owners.ts";
import type { SeriesWriteService } from "../results/write-service.ts";
import { WriteFeedBypassSwitch } from "./feed-bypass.ts";
import type { RuleQueryServices } from "../rules/rule-query.ts";
import { RuleService } from "../rules/rule-service.ts";
import { mapInSlices } from "../../../ports/map-in-slices.ts";
import { backgroundPacerOf } from "../../../ports/background-pacer.ts";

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
  readonly #queryDependencies: ContinuousQueryDependencies;
  readonly #plans = new WeakMap<Statement, ContinuousQueryPlan>();
  #unwatchPermissions: (() => void) | undefined;

  constructor(options: SeriesTaskManagerOptions) {
    this.#options = options;
    const { shard, clock, models, warn } = options;
    const isSharded = (): boolean => models.points.isSpread;
    const names = {
      generation: () => models.catalog.namesVersion,
      nameOf: (id: number) => models.catalog.measurementById(id)?.name,
    };
    const feed = new SeriesWriteFeed(shard, { clock, isSharded, names });
    const runner = new StandingSelectRunner(options);
    this.users = new SeriesTaskOwnerChecker(options);
    this.#feed = feed;
    this.#runner = runner;
    this.#queryDependencies = this.#createQueryDependencies();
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
      plan: (text) => this.#continuousPlan(text),
      dependsOnOrder: (a, b) => this.#dependsOnOrder(a, b),
      readersOf: (places) => this.#readersOf(places),
    });
    this.#copier = new PointCopyQueryRunner({
      ...this.#optionsOf("continuous query", models.continuousQueries),
      plan: (text) => planPointCopyQuery(models.statements.parse(text), this.#queryDependencies),
    });
    this.#subscriptions = this.#openSubscriptions();
    options.writes.watch((lines, at) => this.#subscriptions?.written(lines, at));
    this.#bindings = this.#openBindings();
    this.rules = new RuleService(options);
  }

  /** Starts all defined tasks. */
  start(): void {
    const { continuousQueries, subscriptions } = this.#options.models;
    const positions = [
      ...continuousQueries.list().flatMap(({ content }) => (content.copies ? [content.seen] : [])),
      ...subscriptions.list().flatMap(({ content }) => Object.values(content.positions ?? {})),
    ];
    this.#feed.resumeTogether(positions, () => {
      const started = this.#copier.start();
      this.definitionsChanged();
      return started;
    });
    this.rules.runner.start();
    this.#unwatchPermissions = this.#options.rights.onChange(() => this.#reconcile());
  }

  /** Must be called when definitions have changed. */
  definitionsChanged(): void {
    this.streams.definitionsChanged();
    this.rules.runner.changed();
    this.#reconcile();
  }

  /** Works like definitionsChanged() after this statement, but usually visits no other task. */
  taskCreated(statement: StatementOf<"create continuous query" | "create binding">): void {
    const { catalog, continuousQueries, bindings } = this.#options.models;
    const databaseId = catalog.database(statement.database)?.id;
    // Repeating a statement changes the task's owner, and a task that resumes must be logged.
    if (databaseId === undefined || this.users.hasStoppedTasks) return this.definitionsChanged();
    const { name } = statement;
    const id = { databaseId, name };
    if (statement.kind === "create binding") {
      const content = bindings.get(databaseId, name);
      if (content !== undefined && this.users.refusal("binding", id) === undefined)
        return this.#bindings.added({ ...id, content });
    } else {
      const content = continuousQueries.get(databaseId, name);
      const isScheduled = content !== undefined && content.copies !== true;
      if (isScheduled && this.users.refusal("continuous query", id) === undefined)
        return this.#continuous.added(id);
    }
    this.definitionsChanged();
  }

  /** Makes all tasks recheck their definitions and permissions. */
  #reconcile(): void {
    this.users.recheck();
    this.#continuous.changed();
    this.#copier.changed();
    this.#subscriptions?.changed();
    this.#bindings.changed();
  }

  /** Returns the status of all tasks in one step. */
  reports(): readonly SeriesTaskReport[] {
    return [...this.eachReport()];
  }

  /** Yields the status of all tasks. The caller may pause between two of them. */
  *eachReport(): Iterable<SeriesTaskReport> {
    const { continuousQueries, subscriptions, bindings } = this.#options.models;
    yield* this.#reportsOf("continuous query", continuousQueries, (each) => {
      return (each.content.copies === true ? this.#copier : this.#continuous).stateOf(each);
    });
    yield* this.#reportsOf("subscription", subscriptions, this.#subscriptions?.states());
    const problemOf = this.#bindings.problems();
    yield* this.#reportsOf("binding", bindings, (each) => ({ lagMs: 0, error: problemOf(each) }));
    yield* this.rules.runner.reports();
    yield* this.streams.reports;
  }

  *#reportsOf<T extends object>(
    kind: SeriesTaskKind,
    definitions: CatalogObjectStore<T>,
    stateOf: ((each: NamedCatalogObject<T>) => SeriesTaskStatus) | undefined,
  ): Iterable<SeriesTaskReport> {
    for (const each of definitions.list()) {
      const database = this.#options.models.catalog.databaseById(each.databaseId)?.name;
      // The database may have been dropped during a pause.
      if (database === undefined) continue;
      const state = stateOf?.(each);
      const refusal = this.users.refusal(kind, each);
      const error = refusal === undefined ? state?.error : `stopped: ${refusal}`;
      yield {
        kind,
        database,
        name: each.name,
        lastRun: state?.lastRun,
        lagMs: state?.lagMs ?? 0,
        error,
      };
    }
  }

  /** Summarizes the task reports as metrics. */
  async statistics(): Promise<
    Pick<EngineStats, "seriesStreams" | "standingQueryLagMsMax" | "standingQueriesFailing">
  > {
    const reports = await mapInSlices(this.#options, this.eachReport(), (report) => report);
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
    await Promise.all([
      this.#bindings.close(),
      this.#continuous.close(),
      this.rules.runner.close(),
    ]);
    await this.#copier.close();
    // The queries that wait for their turn must begin while the shard is open.
    await backgroundPacerOf(this.#options.clock).admit();
    this.#feed.close();
  }

  /** Returns true if any task reads the feed for the database that this policy belongs to. */
  #hasFeedReader(policyId: number): boolean {
    if (this.streams.needFeed) return true;
    const { catalog, continuousQueries, subscriptions, statements } = this.#options.models;
    const database = catalog.databaseOfPolicy(policyId);
    if (database === undefined) return false;
    const { id, name } = database;
    if (subscriptions.hasAnyIn(id) || continuousQueries.hasAnyIn(id)) return true;
    return statements.queries().isRead(name);
  }

  /** Returns the continuous queries that may read any of these measurements. */
  #readersOf(places: readonly MeasurementInPolicy[]): Set<DefinedQuery> {
    const { catalog, statements } = this.#options.models;
    const namesByDatabase = new Map<string, string[]>();
    for (const { policyId, measurementId } of places) {
      const database = catalog.databaseOfPolicy(policyId);
      const measurement = catalog.measurementById(measurementId);
      if (database && measurement) pushToMapList(namesByDatabase, database.name, measurement.name);
    }
    const readers = new Set<DefinedQuery>();
    for (const [database, names] of namesByDatabase) {
      for (const query of statements.queries().ofMeasurements(database, names)) readers.add(query);
    }
    return readers;
  }

  #dependsOnOrder(a: string, b: string): boolean {
    const { statements } = this.#options.models;
    // A statement that cannot be parsed is reported when it runs.
    const first = tryOrUndefined(() => statements.parse(a));
    const second = tryOrUndefined(() => statements.parse(b));
    if (first?.kind !== "create continuous query" || second?.kind !== first.kind) return false;
    return dependsOnOrder(first.select, second.select);
  }

  #now(): bigint {
    return this.#options.models.pointClock.now();
  }

  #continuousPlan(text: string): ContinuousQueryPlan {
    const statement = this.#options.models.statements.parse(text);
    const plan = (): ContinuousQueryPlan => planContinuousQuery(statement, this.#queryDependencies);
    return statement === undefined ? plan() : getOrCreate(this.#plans, statement, plan);
  }

  #createQueryDependencies(): ContinuousQueryDependencies {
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
      queries: () => models.statements.queries(),
    };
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
      reads: (databaseId, policyId) => catalog.databaseOfPolicy(policyId)?.id === databaseId,
      policyIdOf: ({ databaseId, content }) => {
        const database = catalog.databaseById(databaseId);
        return database && catalog.policy(database, content.policy)?.id;
      },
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
      plan: (binding) => bindingPlan(binding, models),
      write: (tx, binding, lines) => this.#writeBound(tx, binding, lines),
      checkRoom: ({ databaseId }) => {
        const database = models.catalog.databaseById(databaseId);
        if (database !== undefined) checkRoom(database.name);
      },
      check: (binding) => {
        const database = models.catalog.databaseById(binding.databaseId);
        const { policy } = bindingPlan(binding, models);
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
    const { writes, warn, models } = this.#options;
    const { name: database } = this.#databaseOf(binding.databaseId);
    const { policy } = bindingPlan(binding, models);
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

function bindingPlan(
  { content }: NamedCatalogObject<StoredSeriesBinding>,
  { statements }: SeriesModels,
): TopicToSeriesBinding & { policy: string } {
  const statement = statements.parse(content.text);
  if (statement?.kind !== "create binding") {
    throw new QueryError("row of a binding has no such statement");
  }
  const { topic, into, tags, fields } = statement;
  return { topic, measurement: into.name, policy: into.policy, tags, fields };
}
