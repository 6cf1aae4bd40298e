/**
 * Reads a namespace's batches from the shards that have its tables (batch-rows.ts). Permissions
 * cannot be sent to another process, so the caller's process applies them to the replies.
 */
import type { Key } from "../../../base/key.ts";
import type { ShardRpcClient } from "../../../cluster/shard-link-manager.ts";
import { resolvePageLimit } from "../../../engine/common/page.ts";
import {
  checkChildVisible,
  readBatchChildrenPage,
  readBatchesPage,
  readBatchInfo,
  unknownBatchError,
} from "../../../engine/events/batch-queries.ts";
import type { BatchReadContext } from "../../../engine/events/batch-queries.ts";
import type { Page } from "../../../engine/events/page.ts";
import type {
  BatchChild,
  BatchChildrenQuery,
  BatchInfo,
  BatchQuery,
  BatchSummary,
} from "../../../engine/events/results-api.ts";
import {
  allChildrenEnded,
  FIRST_HOME_BATCH_NUMBER,
} from "../../../models/events/results/batch-rows.ts";
import type { TopicRoutingDependencies } from "../routing/topic-dependencies.ts";

export type BatchViewer = Pick<BatchReadContext, "namespaceId" | "isVisible">;

/** The batches of a namespace in one table. */
export interface BatchTableRef {
  readonly namespaceId: number;
  readonly table: Key;
}

export interface RoutedBatchTable extends BatchTableRef {
  /** The version of the slot map that chose the shard. */
  readonly version: number;
}

/** Finds tables among the leaders, or among the replicas of a node. */
export interface BatchSource {
  /** Returns the tables that may have batches of the namespace, with the newer batches first. */
  tablesOf(namespaceId: number): readonly Key[];
  route<T>(
    ref: BatchTableRef,
    call: (shard: number, routed: RoutedBatchTable) => Promise<T>,
  ): Promise<T>;
  /** Runs `read` if this shard has the table, and rejects otherwise. */
  serve<T>(routed: RoutedBatchTable, read: () => T): Promise<T>;
  /** Delivers queued messages, so that a job that the client has seen finish is counted. */
  catchUp?(ref: BatchTableRef): Promise<void>;
}

interface Calls {
  get(routed: RoutedBatchTable, id: string): BatchInfo | undefined;
  list(routed: RoutedBatchTable, query: BatchQuery): Page<BatchSummary>;
  children(routed: RoutedBatchTable, query: BatchChildrenQuery): Page<BatchChild>;
}

export class BatchReader {
  readonly #source: BatchSource;
  readonly #service: ShardRpcClient<Calls>;

  constructor({ links, shard }: TopicRoutingDependencies, source: BatchSource) {
    const serving = <Query, Result>(read: (view: BatchReadContext, query: Query) => Result) => {
      return (_from: number, routed: RoutedBatchTable, query: Query): Promise<Result> => {
        const view = { ...routed, tables: [routed.table], isVisible: undefined };
        return source.serve(routed, () => read({ ...view, rows: shard.current }, query));
      };
    };
    this.#source = source;
    this.#service = links.offer<Calls>("batch reads", {
      get: serving(readBatchInfo),
      list: serving(readBatchesPage),
      children: serving(readBatchChildrenPage),
    });
  }

  async get(viewer: BatchViewer, id: string): Promise<BatchInfo | undefined> {
    return (await this.#find(viewer, id, true))?.batch;
  }

  async list(
    { namespaceId, isVisible }: BatchViewer,
    query: BatchQuery,
  ): Promise<Page<BatchSummary>> {
    let items: BatchSummary[] = [];
    for (const table of this.#source.tablesOf(namespaceId)) {
      const ref = { namespaceId, table };
      const limit = resolvePageLimit(query.limit) - items.length;
      await this.#source.catchUp?.(ref);
      const { items: found, next } = await this.#source.route(ref, (shard, routed) =>
        this.#service.call(shard, "list", routed, { ...query, limit: Math.max(limit, 1) }),
      );
      // The home table has filled the page, and the shared table has more.
      if (limit === 0 && found.length > 0) return { items, next: String(FIRST_HOME_BATCH_NUMBER) };
      items = items.concat(found.filter(({ join }) => isVisible?.(join.topic) !== false));
      if (next !== undefined) return { items, next };
    }
    return { items };
  }

  async listChildren(viewer: BatchViewer, query: BatchChildrenQuery): Promise<Page<BatchChild>> {
    const found = await this.#find(viewer, query.id, false);
    if (found === undefined) throw unknownBatchError(query.id);
    if (!allChildrenEnded(found.batch)) await this.#source.catchUp?.(found.ref);
    const page = await this.#source.route(found.ref, (shard, routed) =>
      this.#service.call(shard, "children", routed, query),
    );
    for (const child of page.items) checkChildVisible(query.id, child, viewer.isVisible);
    return page;
  }

  async #find({ namespaceId, isVisible }: BatchViewer, id: string, catchesUp: boolean) {
    for (const table of this.#source.tablesOf(namespaceId)) {
      const ref = { namespaceId, table };
      if (catchesUp) await this.#source.catchUp?.(ref);
      const batch = await this.#source.route(ref, (shard, routed) =>
        this.#service.call(shard, "get", routed, id),
      );
      if (batch !== undefined)
        return isVisible?.(batch.join.topic) === false ? undefined : { ref, batch };
    }
    return undefined;
  }
}
