/**
 * Copies the definitions of buckets that are assigned to shards, the scopes that change streams
 * watch, and the placements of change histories from the meta shard to all other shards.
 *
 * Unlike the rows of meta-row-replicator.ts, a definition can be locked by a prepared transaction
 * that is waiting for the meta shard. So a process replies before it has stored the definition, and
 * delays its document calls until it has. For the same reason, a large catalog can be sent and stored
 * in slices: no call sees it half updated.
 */
import type { Key } from "../../base/key.ts";
import { SHARD_RESTART_WAIT_MS_MAX, shardDownError } from "../../cluster/shard-link-manager.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import { decodeBucket, mergeMultikeyAndLongKeyFlags } from "../../models/documents/bucket.ts";
import type { Bucket } from "../../models/documents/bucket.ts";
import { dropIndexEntries, dropRemovedBucketAndIndexRows } from "../../models/documents/catalog.ts";
import { readWatchedScopes } from "../../models/documents/watched-scopes.ts";
import { readHistoryPlacements } from "../../models/documents/namespace-histories.ts";
import type { HistoryPlacement } from "../../models/documents/namespace-histories.ts";
import { namespaceOfScope } from "../../models/documents/change-scope.ts";
import type { WatchedScope } from "../../models/documents/change-scope.ts";
import { isBlockedByMove, isOnlyOnShard, placementOf } from "../../models/documents/placement.ts";
import type { BucketPlacement } from "../../models/documents/placement.ts";
import { isSameBucketDefinition } from "../../models/documents/query-views.ts";
import {
  bucketDefinitionRange,
  parseBucketDefinitionKey,
  historyPlacementsKey,
  watchedScopesKey,
} from "../../models/documents/rows.ts";
import { runInSlices } from "../../ports/run-slice.ts";
import { nextUpkeepSlice } from "../../ports/scheduler.ts";
import { sleep } from "../../ports/sleep.ts";
import type { OperationTransaction } from "../../shard/operation.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { WriteObserver } from "../../shard/write-overlay.ts";
import { executeWithoutQuotas, withoutQuotas } from "../links/local-shard.ts";
import { BucketLayoutIndex } from "./bucket-layout-index.ts";
import type { BucketLayout } from "./bucket-layout-index.ts";
import { DefinitionInbox } from "./definition-inbox.ts";
import type { DocumentShardDependencies } from "./document-shard-dependencies.ts";
import { PlacedDefinitions } from "./placed-definitions.ts";
import { readStoredPlacement } from "./stored-placement.ts";
import { isWorkflowBucketKey, WorkflowBucketList } from "./workflow-bucket-list.ts";
import type { WorkflowBucketChanges } from "./workflow-bucket-list.ts";
import type { BucketTrafficTracker } from "./bucket-traffic.ts";
import type { CatalogCopy } from "../links/catalog-copy.ts";

const POLL_MS = 5;
/** The number of definitions in one message of a snapshot. */
export const PART_DEFINITIONS_MAX = 500;

type Host = DocumentShardDependencies & { readonly traffic: BucketTrafficTracker };
type Rows = Map<Key, Uint8Array | undefined>;

interface Update {
  readonly rows: Rows;
  readonly scopes: readonly WatchedScope[];
  /** Release 0.2.0 sends none. */
  readonly histories?: readonly HistoryPlacement[];
  /** Whether `rows` is the full catalog, so that the receiver deletes all other definitions. */
  readonly isAll: boolean;
  /** The updates from the first part to the last are together the full catalog. */
  readonly part?: "first" | "last";
  /** The id of a namespace whose definitions are all deleted before `rows` is applied. */
  readonly dropped?: number;
}

/** The shards that a change concerns in addition to those of its rows. */
interface FurtherAudience {
  /** The shards that have a bucket which the change starts to watch. */
  readonly watchedOn: readonly number[];
  readonly droppedLayouts: readonly BucketLayout[];
}

interface Messages {
  update(update: Update): void;
}

const definitions = bucketDefinitionRange();
const catalogRows = () => [watchedScopesKey, historyPlacementsKey, definitions];
const noLayouts: readonly BucketLayout[] = [];
const storing = "Storing definitions of buckets";

export class CatalogReplicator {
  /**
   * Whether any bucket has been assigned to shards since this process started, in which case
   * definitions are sent to the other shards. Only the meta shard sets this.
   */
  wasSent = false;
  readonly workflowBuckets: WorkflowBucketList;
  readonly layouts: BucketLayoutIndex;
  /** Resolves when the stored definitions have been read. No link may open before that. */
  readonly loaded: Promise<void>;
  readonly #host: Host;
  readonly #copy: CatalogCopy<Messages>;
  /** On the meta shard, the definitions that the other shards get, by row key. */
  readonly #rows = new PlacedDefinitions();
  readonly #inbox: DefinitionInbox;
  #scopes: readonly WatchedScope[] = [];
  #histories: readonly HistoryPlacement[] = [];
  #isStoring = false;
  /** Whether a rollback may have undone definitions since the last snapshot began. */
  #needsSnapshot = false;
  /** The id of the namespace whose buckets the running operation has all dropped. */
  #dropped: number | undefined;

  constructor(host: Host) {
    this.#host = host;
    const { feed, shard, links, clock } = host;
    this.layouts = new BucketLayoutIndex(shard.tip, (key, row) => this.#noteStored(key, row));
    shard.attach(this.layouts);
    this.#inbox = new DefinitionInbox(shard.tip);
    if (feed.isSource) {
      this.#histories = readHistoryPlacements(shard.tip);
      this.wasSent = this.#histories.length > 0;
      this.#scopes = readWatchedScopes(shard.tip);
    } else shard.attach({ rebuild: () => this.#awaitSnapshot() });
    this.workflowBuckets = new WorkflowBucketList(host);
    const loading = this.layouts.load(() => links.isClosed);
    this.loaded = runInSlices(loading, clock);
    // The start of the process reports a failure, but may await this only later.
    this.loaded.catch(() => {});
    this.#copy = feed.add<Messages>({
      name: "buckets",
      snapshot: () => [["update", { ...this.#updateOf(new Map(this.#rows)), isAll: true }]],
      snapshotInParts: () => this.#snapshotInParts(),
      isSnapshot: ([, { isAll, part }]) => isAll || part === "last",
      isEmpty: () =>
        host.parts.changes.histories.isEmpty &&
        (feed.isSource ? this.#rows.isEmpty : !this.#isBehind && !this.#hasStored()),
      apply: { update: (update) => this.#receive(update) },
    });
  }

  /** Whether this shard has stored all acknowledged definitions that concern it. */
  get isCurrent(): boolean {
    return this.#copy.isCurrent && !this.#isBehind;
  }

  get #isBehind(): boolean {
    return this.#isStoring || this.#inbox.isReceiving;
  }

  /** Returns whether the bucket may be used although the link to the meta shard is down. */
  isLeased(bucket: Bucket | undefined): boolean {
    if (bucket === undefined || this.#isBehind) return false;
    return this.#copy.isUsable && leaseHolderOf(placementOf(bucket)) !== undefined;
  }

  /** Waits until `isCurrent` is true. Rejects with UNAVAILABLE on timeout. */
  async whenCurrent(): Promise<void> {
    const { clock, links } = this.#host;
    for (let ms = 0; !this.isCurrent; ms += POLL_MS) {
      if (ms >= SHARD_RESTART_WAIT_MS_MAX || links.isClosed) throw shardDownError(META_SHARD);
      await sleep(clock, POLL_MS);
    }
  }

  /** Whether some bucket has documents outside of the meta shard, or is about to. */
  get hasRemoteBuckets(): boolean {
    return this.#isBehind || this.layouts.hasRemote;
  }

  /** Lets copying() handle the namespace as a whole, instead of each of its deleted definitions. */
  droppingAll(operation: Transaction, namespaceId: number): void {
    this.#dropped = namespaceId;
    operation.onUndone(() => (this.#dropped = undefined));
  }

  /**
   * Returns a function that sends the operation's catalog changes to the other shards, if it has
   * any. Runs on the meta shard; see CrossShardHooks.copying().
   */
  copying(operation: OperationTransaction): (() => Promise<void>) | undefined {
    const dropped = this.#dropped;
    this.#dropped = undefined;
    const droppedLayouts = dropped === undefined ? noLayouts : this.#removeLayouts(dropped);
    let rows: Rows | undefined = dropped === undefined ? undefined : new Map();
    let workflows: WorkflowBucketChanges | undefined;
    const note = (key: Key): void => {
      if (key === watchedScopesKey || key === historyPlacementsKey) rows ??= new Map();
      if (!key.startsWith(definitions.start)) return;
      const old = this.#host.shard.tip.get(key);
      const row = operation.get(key);
      this.layouts.update(key, row);
      if (!old !== !row && isWorkflowBucketKey(key)) {
        (workflows ??= new Map()).set(key, row !== undefined);
        rows ??= new Map();
      }
      const placed = row !== undefined && isPlaced(row) ? Buffer.from(row) : undefined;
      // Skip buckets that were never assigned to shards. Also skip a change that only records which
      // indexed fields contain arrays on this shard, because sending it would make transactions on
      // other shards conflict.
      if ((!placed && !isPlaced(old)) || isSameBucketDefinition(old, row)) return;
      (rows ??= new Map()).set(key, placed);
    };
    const observer = { wantedRows: catalogRows, put: note, delete: note, deleteRange: () => {} };
    operation.showTo(dropped === undefined ? observer : withoutDeletionsIn(dropped, observer));
    if (rows === undefined) return undefined;
    // `#rows` must be complete before the update is applied to it.
    this.layouts.finishLoading();
    if (rows.size > 0) this.wasSent = true;
    const histories = readHistoryPlacements(operation);
    const update = { rows, scopes: readWatchedScopes(operation), histories, isAll: false };
    const watchedOn = this.#holdersOfNewScopes(update.scopes);
    return async () => {
      const deleted = dropped === undefined ? [] : this.workflowBuckets.deletionsIn(dropped);
      const listed = new Map([...deleted, ...(workflows ?? [])]);
      await Promise.all([
        this.#send(this.#withDrop(update, dropped), { watchedOn, droppedLayouts }),
        listed.size > 0 && this.workflowBuckets.send(listed),
      ]);
    };
  }

  /** Returns the removed layouts that other shards know. */
  #removeLayouts(namespaceId: number): readonly BucketLayout[] {
    const placed = this.layouts.layoutsIn(namespaceId).filter((layout) => layout.isPlaced);
    this.layouts.removeNamespace(namespaceId);
    return placed;
  }

  /** Adds the drop of a namespace to an update. An earlier release needs each deletion as a row. */
  #withDrop(update: Update, dropped: number | undefined): Update {
    if (dropped === undefined) return update;
    const { links } = this.#host;
    if (links.others.every((shard) => links.shardSupports(shard, "namespaceDrops")))
      return this.#rows.deleteNamespace(dropped) ? { ...update, dropped } : update;
    const rows: Rows = new Map(update.rows);
    for (const key of this.#rows.keysIn(dropped)) if (!rows.has(key)) rows.set(key, undefined);
    return { ...update, rows };
  }

  /** Returns the layouts of the buckets in a scope. */
  layoutsIn(scope: WatchedScope): BucketLayout[] {
    if (scope === "") return this.layouts.allLayouts();
    const path = namespaceOfScope(scope);
    const id = this.#host.namespaces.findNewest(path)?.id;
    const name = path === scope ? undefined : scope.slice(path.length + 1);
    return id === undefined ? [] : this.layouts.layoutsIn(id, name);
  }

  /**
   * Returns the shards that have a bucket which the running operation starts to watch. The scopes
   * at the tip can differ from those that were sent, because of pending or lost writes.
   */
  #holdersOfNewScopes(scopes: readonly WatchedScope[]): number[] {
    const stored = new Set(readWatchedScopes(this.#host.shard.tip));
    const sent = new Set(this.#scopes);
    const added = scopes.filter((scope) => !stored.has(scope) || !sent.has(scope));
    const layouts = added.flatMap((scope) => this.layoutsIn(scope));
    return layouts.flatMap((layout) => leaseHolderOf(layout) ?? []);
  }

  #noteStored(key: Key, row: Uint8Array): void {
    if (!this.#host.feed.isSource) return;
    if (isWorkflowBucketKey(key)) this.workflowBuckets.addStored(key);
    if (!isPlaced(row)) return;
    this.#rows.set(key, Buffer.from(row));
    this.wasSent = true;
  }

  #updateOf(rows: Rows): Update {
    return { rows, scopes: this.#scopes, histories: this.#histories, isAll: false };
  }

  /** Each part has the rows as they are when it is sent, so it never undoes an earlier change. */
  *#snapshotInParts(): Iterable<readonly ["update", Update]> {
    let rows: Rows = new Map();
    let isFirst = true;
    for (const [key, row] of this.#rows) {
      if (rows.set(key, row).size < PART_DEFINITIONS_MAX) continue;
      yield ["update", { ...this.#updateOf(rows), ...(isFirst && { part: "first" }) }];
      rows = new Map();
      isFirst = false;
    }
    yield [
      "update",
      { ...this.#updateOf(rows), ...(isFirst ? { isAll: true } : { part: "last" }) },
    ];
  }

  async #send(update: Update, { watchedOn, droppedLayouts }: FurtherAudience): Promise<void> {
    this.#updateGate(update);
    const droppedOn = droppedLayouts.flatMap((layout) => leaseHolderOf(layout) ?? []);
    const holders = new Set([...watchedOn, ...droppedOn, ...this.#leaseHoldersOf(update.rows)]);
    const hasSameScopes = JSON.stringify(update.scopes) === JSON.stringify(this.#scopes);
    const concerned = hasSameScopes ? this.#shardsOf(update.rows, droppedLayouts) : undefined;
    this.#scopes = update.scopes;
    const isSame =
      hasSameScopes && JSON.stringify(update.histories) === JSON.stringify(this.#histories);
    this.#histories = update.histories ?? [];
    const hasDefinitions = update.rows.size > 0 || update.dropped !== undefined;
    if (!hasDefinitions && (isSame || !this.wasSent)) return;
    for (const [key, row] of update.rows) this.#rows.set(key, row);
    await this.#copy.publish(["update", update], { concerned, holders });
  }

  /**
   * Returns the shards that have the changed buckets or will have them. Other shards only route
   * calls, and the owner refuses an outdated route. Returns undefined if a bucket is divided,
   * because any process then runs parts of its calls.
   */
  #shardsOf(rows: Rows, dropped: readonly BucketLayout[]): Set<number> | undefined {
    // The index of layouts does not have the target of a move.
    if (dropped.some(({ isDivided, isMoving }) => isDivided || isMoving)) return undefined;
    const placements = new Set<BucketPlacement | undefined>();
    for (const [key, row] of rows)
      placements.add(readStoredPlacement(this.#rows.get(key))).add(readStoredPlacement(row));
    const layouts = [...placements].flatMap((placement) => [placement, placement?.move]);
    if (layouts.some((layout) => layout?.key !== undefined)) return undefined;
    return new Set([...layouts, ...dropped].flatMap((layout) => layout?.shards ?? []));
  }

  /** Returns the shards that have a bucket which `rows` changes. */
  #leaseHoldersOf(rows: Rows): Set<number> {
    const holders = new Set<number>();
    for (const [key, row] of rows) {
      const old = readStoredPlacement(this.#rows.get(key));
      const holder = old && leaseHolderOf(old);
      if (old === undefined || holder === undefined) continue;
      // A move need not wait, because its source confirms each phase.
      const isMove = row && readStoredPlacement(row)?.move?.phase !== old.move?.phase;
      if (isMove !== true) holders.add(holder);
    }
    return holders;
  }

  #updateGate({ rows, isAll, part, dropped }: Update): void {
    const { gate } = this.#host.traffic;
    if (isAll || part === "first") gate.release("bucket");
    if (dropped !== undefined)
      gate.releaseWithPrefix("bucket", bucketDefinitionRange(dropped).start);
    for (const [key, row] of rows) {
      if (isBlockedByMove({ placement: readStoredPlacement(row) })) gate.hold("bucket", key);
      else gate.release("bucket", key);
    }
  }

  /**
   * A change on top of a lost rename would store the bucket under two names, and deleting the old
   * one would drop its documents. After a rollback, meta-row-replicator.ts opens a new link.
   */
  #awaitSnapshot(): void {
    this.#needsSnapshot = true;
    this.#inbox.beginSnapshot();
  }

  #receive(update: Update): void {
    const { rows, scopes, isAll, part } = update;
    this.#updateGate(update);
    if (isAll || part === "first") this.#needsSnapshot = false;
    if (this.#needsSnapshot) return;
    const { shard } = this.#host;
    if (isAll || part === "first") this.#inbox.beginSnapshot();
    if (update.dropped !== undefined) this.#inbox.dropNamespace(update.dropped);
    for (const change of rows) this.#inbox.add(change);
    if (isAll || part === "last") this.#inbox.endSnapshot();
    this.#scopes = scopes;
    this.#histories = update.histories ?? [];
    if (this.#isStoring) return;
    try {
      if (this.#inbox.prepare()) withoutQuotas(shard, () => shard.run(this.#store));
      else this.#isStoring = true;
    } catch {
      this.#isStoring = true;
    }
    if (this.#isStoring) void this.#host.tasks.retryUntilDone(storing, () => this.#storeRest());
  }

  async #storeRest(): Promise<void> {
    const { shard, clock } = this.#host;
    for (;;) {
      if (this.#inbox.prepare()) await executeWithoutQuotas(shard, this.#store);
      if (!this.#isStoring) return;
      await nextUpkeepSlice(clock, storing);
    }
  }

  readonly #store = (tx: Transaction): void => {
    const { parts, links, namespaces } = this.#host;
    const { catalog } = parts.buckets;
    const before: Bucket[] = [];
    const after: Bucket[] = [];
    const rows = this.#inbox.next();
    for (const [key, row] of rows) {
      const { namespaceId, name } = parseBucketDefinitionKey(key);
      const own = catalog.find(tx, namespaceId, name);
      if (own !== undefined) before.push(own);
      if (row === undefined) tx.delete(key);
      else after.push(decodeBucket(Buffer.from(row), namespaceId, name));
    }
    const byId = new Map(before.map((bucket) => [bucket.id, bucket]));
    for (const bucket of after) {
      const own = placementOf(bucket).shards.includes(links.own) ? byId.get(bucket.id) : undefined;
      catalog.save(tx, own === undefined ? bucket : withLocalState(bucket, own));
      for (const { id, state } of bucket.indexes) if (state === "failed") dropIndexEntries(tx, id);
    }
    dropRemovedBucketAndIndexRows(tx, before, after);
    parts.changes.follow(tx, this.#scopes);
    parts.changes.placeHistories(tx, this.#histories, links.own);
    if (after.length < before.length) tx.onApplied(catalog.onRemoved);
    tx.useReserve();
    tx.onApplied(() => {
      // The definitions were stored without quota accounting, so have the namespaces' usage
      // measured again.
      if (rows.length > 0) namespaces.touch();
      for (const [key, row] of rows) this.layouts.update(key, row);
      this.#inbox.remove(rows);
      this.#isStoring = this.#inbox.hasWork;
    });
  };

  #hasStored(): boolean {
    const [first] = this.#host.shard.tip.range(definitions.start, definitions.end, { limit: 1 });
    return first !== undefined;
  }
}

export function isRemoteBucket(bucket: Bucket): boolean {
  return !isOnlyOnShard(bucket, META_SHARD) || bucket.placement?.move !== undefined;
}

/** Hides the deleted definitions of a namespace. A staged commit then does not visit them. */
function withoutDeletionsIn(namespaceId: number, observer: WriteObserver): WriteObserver {
  const { start, end } = bucketDefinitionRange(namespaceId);
  return {
    ...observer,
    wantedRows: () => [
      watchedScopesKey,
      historyPlacementsKey,
      { start: definitions.start, end: start },
      { start: end, end: definitions.end },
    ],
    delete: (key) => void (key.startsWith(start) || observer.delete(key)),
  };
}

/** Leases do not cover divided buckets, whose shards must agree on the definition. */
function leaseHolderOf({ shards }: Pick<BucketLayout, "shards">): number | undefined {
  const [shard, other] = shards;
  return other === undefined && shard !== META_SHARD ? shard : undefined;
}

function isPlaced(row: Uint8Array | undefined): boolean {
  return readStoredPlacement(row) !== undefined;
}

/**
 * Merges a received definition with the state that each shard keeps for itself: the progress of
 * index builds, and which indexed fields contain arrays.
 */
function withLocalState(bucket: Bucket, own: Bucket): Bucket {
  const indexes = bucket.indexes.map((index) => {
    const known = own.indexes.find(({ id }) => id === index.id);
    if (known === undefined || index.state === "failed") return index;
    const { state, error, isRebuilding = false, hasStaleEntries = false } = known;
    return { ...index, state, error, isRebuilding, hasStaleEntries };
  });
  return mergeMultikeyAndLongKeyFlags({ ...bucket, indexes }, own);
}
