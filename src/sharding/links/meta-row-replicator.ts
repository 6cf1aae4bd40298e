/**
 * Copies the meta shard's users, limits, scripts, namespaces and slot map to all other shards. Each
 * shard stores these rows locally, and reads them as if it were the only shard. A large
 * namespace tree is transferred before the link comes up (namespace-preload.ts).
 */
import { must } from "../../base/assert.ts";
import { CronosError, toCronosError } from "../../base/errors.ts";
import type { Key } from "../../base/key.ts";
import { notRunError } from "../../base/outcome.ts";
import type { PreparingLink } from "../../cluster/link-preparation.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import { encodeJsonRowValue } from "../../models/events/topics/rows.ts";
import {
  namespaceModelPrefix,
  namespaceRowPrefix,
  nextNamespaceIdKey,
} from "../../models/namespaces/rows.ts";
import { runInSlices } from "../../ports/run-slice.ts";
import type { OperationTransaction } from "../../shard/operation.ts";
import type { AccessDenialEntry } from "../../engine/auth/access-log.ts";
import { usersPrefix } from "../../engine/auth/user-store.ts";
import type { ConfiguredUserState, UserStore } from "../../engine/auth/user-store.ts";
import { databaseId } from "../../engine/common/database-id.ts";
import type { LimitEnforcer } from "../../engine/limits/limits.ts";
import { limitsPrefix } from "../../engine/limits/limit-subject-store.ts";
import { loadedScriptsPrefix } from "../../engine/scripts/script-rows.ts";
import { withoutQuotas } from "./local-shard.ts";
import type { LocalShardServices } from "./local-shard.ts";
import {
  shardIdentityKey,
  slotMapKey,
  decodePlacement,
  readShardIdentity,
} from "../../engine/layout/rows.ts";
import { countAllKeys } from "../../models/keys/keys.ts";
import { dropPurgedKeys, dropPurgedOrderedMaps } from "./drop-purged-data.ts";
import type { PurgedDataDependencies } from "./drop-purged-data.ts";
import { isMetaRow, metaRows, metaPrefixes, otherPrefixes, rowsIn } from "./meta-rows.ts";
import type { MetaRowChange as Change } from "./meta-rows.ts";
import { NamespacePreload, PART_NAMESPACES_MAX, sendNamespaces } from "./namespace-preload.ts";
import type { PreloadPart, PreloadSource } from "./namespace-preload.ts";
import { SentMetaRows } from "./sent-meta-rows.ts";
import type { CatalogCopy, CatalogMessage } from "./catalog-copy.ts";

/** An upper bound for the bytes that a mutation adds to its key and value. */
const ROW_OVERHEAD_BYTES = 32;

interface Messages {
  all(database: string, rows: readonly Change[], given: ConfiguredUserState | undefined): void;
  /** Replaces all() after a preload. Of the namespaces, it has only the changes since then. */
  rest(database: string, rows: readonly Change[], given: ConfiguredUserState | undefined): void;
  changed(changes: readonly Change[]): void;
  given(state: ConfiguredUserState | undefined): void;
}

interface MetaSnapshot {
  readonly database: string;
  readonly rows: readonly Change[];
  readonly given: ConfiguredUserState | undefined;
}

export interface MetaRowReplicatorDependencies {
  readonly users: UserStore;
  readonly limits: LimitEnforcer;
}

export class MetaRowReplicator {
  /**
   * Resolves when this process has its copy of the meta shard's shared rows, such as users and
   * namespaces. Rejects if its directory is empty or belongs to another shard or database.
   */
  readonly ready: Promise<void>;
  /**
   * The error with which this process refuses all clients while its copy of the meta shard's users,
   * namespaces and other shared rows may be out of date.
   */
  outdatedError: CronosError | undefined;
  readonly #own: LocalShardServices;
  readonly #deps: MetaRowReplicatorDependencies;
  readonly #copy: CatalogCopy<Messages>;
  readonly #sent = new SentMetaRows();
  readonly #purging: PurgedDataDependencies;
  /** On the meta shard, the link that is coming up after a preload. */
  #preloaded: { readonly shard: number; readonly changes: readonly Change[] } | undefined;
  /** On other shards, the latest preload, until the link is up. */
  #preload: NamespacePreload | undefined;
  #settle: (error?: unknown) => void = () => {};

  constructor(own: LocalShardServices, deps: MetaRowReplicatorDependencies) {
    this.#own = own;
    this.#deps = deps;
    const { links, shard, feed } = own;
    const { users } = deps;
    this.#purging = { ...own, isOutdated: () => this.outdatedError !== undefined };
    this.ready = new Promise((resolve, reject) => {
      this.#settle = (error) => (error === undefined ? resolve() : reject(error));
    });
    // The start of the process reports a failure, but may await this only later.
    this.ready.catch(() => {});
    this.#copy = feed.add<Messages>({
      name: "meta",
      snapshot: (other) => [this.#snapshotFor(other)],
      isSnapshot: ([name]) => name === "all" || name === "rest",
      apply: {
        all: (database, rows, given) => this.#receiveAll({ database, rows, given }),
        rest: (database, rows, given) => this.#receiveRest({ database, rows, given }),
        changed: (changes) => this.#receive(changes),
        given: (state) => users.follow(state),
      },
    });
    links.preparation = {
      isNeeded: () => this.#sent.namespaces.size > PART_NAMESPACES_MAX,
      send: (other, link) => this.#sendPreload(other, link),
      receive: (part) => this.#receivePreload(part as PreloadPart),
    };
    const service = links.offer<{ denied(entry: AccessDenialEntry): void }>("meta", {
      denied: (_from, entry) => users.denials.add(entry),
    });
    // When hash slots have finished moving, drop the ordered maps of purged namespaces. One may
    // have moved here after the purge.
    own.routes.onChange(() => void (own.routes.map.isMoving || this.#purgeMapsSoon()));
    if (feed.isSource) this.#lead();
    else {
      users.denials.onEntry((entry) => service.notify(META_SHARD, "denied", entry));
      // After a rollback, treat the rows copied from the meta shard as outdated, because some may
      // have been undone.
      shard.attach({ rebuild: () => this.#fallBehind(shard.cause) });
      shard.attach({ rowPrefix: namespaceModelPrefix, rebuild: () => this.#endPreload() });
    }
  }

  /**
   * If the operation changes rows that all shards keep a copy of, returns a function that sends
   * those changes to them. See CrossShardHooks.copying().
   */
  copying(operation: OperationTransaction): (() => Promise<void>) | undefined {
    if (!this.#own.feed.isSource) return undefined;
    let keys: Set<Key> | undefined;
    const note = (key: Key): void => void (isMetaRow(key) && (keys ??= new Set()).add(key));
    const deleteRange = (start: Key, end: Key | undefined): void => {
      if (!isMetaRow(start)) return;
      for (const [key] of this.#own.shard.tip.range(start, end)) note(key);
    };
    operation.showTo({ wantedRows: metaRows, put: note, delete: note, deleteRange });
    if (keys === undefined) return undefined;
    const changes = [...keys].map((key): Change => [key, copied(operation.get(key))]);
    return () => this.#send(changes);
  }

  #lead(): void {
    const { shard, clock, links } = this.#own;
    const { users } = this.#deps;
    users.onChange(({ account }) => {
      if (account === users.default) this.#copy.announce(["given", users.givenDefault]);
    });
    this.#purgeMapsSoon();
    // No link opens before `ready` has resolved.
    const snapshot = shard.tipSnapshot();
    void runInSlices(
      this.#sent.load(snapshot, () => links.isClosed),
      clock,
    )
      .then(() => this.#settle(), this.#settle)
      .finally(() => snapshot.release());
  }

  #snapshotFor(other: number | undefined): CatalogMessage<Messages> {
    const database = must(databaseId(this.#own.shard.tip));
    const { givenDefault } = this.#deps.users;
    const { others, namespaces } = this.#sent;
    const preloaded = this.#preloaded;
    return preloaded !== undefined && preloaded.shard === other
      ? ["rest", database, [...others, ...preloaded.changes], givenDefault]
      : ["all", database, [...others, ...namespaces], givenDefault];
  }

  #sendPreload(shard: number, link: PreparingLink): Promise<void> {
    return sendNamespaces(link, {
      sent: this.#sent,
      source: () => ({
        database: must(databaseId(this.#own.shard.tip)),
        slotMap: this.#sent.others.get(slotMapKey),
      }),
      finish: (changes) => {
        this.#preloaded = { shard, changes };
        try {
          link.up();
        } finally {
          this.#preloaded = undefined;
        }
      },
    });
  }

  async #send(changes: readonly Change[]): Promise<void> {
    const { routes } = this.#own;
    const concerned = changes.every(this.#onlyAddsName) ? new Set<number>() : undefined;
    for (const [key, value] of changes) {
      this.#sent.apply([key, value]);
      if (key === slotMapKey) routes.adopt(decodePlacement(value));
    }
    await this.#copy.publish(["changed", changes], { concerned });
  }

  /** A new row of a user or a limit does not qualify, because it can revoke a default. */
  readonly #onlyAddsName = ([key]: Change): boolean => {
    const isName = key.startsWith(namespaceRowPrefix) || key.startsWith(loadedScriptsPrefix);
    return key === nextNamespaceIdKey || (isName && !this.#sent.has(key));
  };

  async #receivePreload({ rows, isFirst, source }: PreloadPart): Promise<void> {
    if (isFirst) {
      this.#endPreload();
      this.#preload = new NamespacePreload({ ...this.#own, onStored: () => this.#awaitUsers() });
    }
    this.#preload?.add(rows);
    // A foreign directory must stay as it is. The link's first message refuses it.
    if (source !== undefined && this.#mismatchWith(source) === undefined)
      await this.#preload?.finish();
  }

  #awaitUsers(): void {
    const text = `Shard ${this.#own.links.own} has not received the newest users yet`;
    this.outdatedError ??= notRunError(text);
  }

  #endPreload(): void {
    this.#preload?.cancel();
    this.#preload = undefined;
  }

  /** Returns what is wrong with this shard's directory, if it is not a part of the database. */
  #mismatchWith({ database, slotMap }: PreloadSource): string | undefined {
    const { shard, links } = this.#own;
    const identity = { database, shard: links.own };
    const known = readShardIdentity(shard.tip);
    const isInMap = decodePlacement(slotMap).shards.includes(links.own);
    const isOther = known !== undefined && JSON.stringify(known) !== JSON.stringify(identity);
    if (isOther || (!isInMap && countAllKeys(shard.tip) > 0))
      return "does not belong to the shard 0 in the directory above";
    return known === undefined && isInMap ? "is empty, but should have keys" : undefined;
  }

  #receiveAll(snapshot: MetaSnapshot): void {
    this.#endPreload();
    if (this.#admits(snapshot)) this.#replace(snapshot, metaPrefixes);
  }

  #receiveRest(snapshot: MetaSnapshot): void {
    const differences = this.#preload?.differences;
    this.#endPreload();
    if (!this.#admits(snapshot)) return;
    // Lost writes have changed the compared rows, so the next link must begin again.
    if (differences === undefined) return this.#own.links.drop(META_SHARD);
    this.#replace({ ...snapshot, rows: [...differences, ...snapshot.rows] }, otherPrefixes);
  }

  #admits({ database, rows }: MetaSnapshot): boolean {
    const slotMap = rows.find(([key]) => key === slotMapKey)?.[1];
    const mismatch = this.#mismatchWith({ database, slotMap });
    if (mismatch !== undefined) this.#refuse(mismatch);
    return mismatch === undefined;
  }

  /** Stores the rows of a snapshot, and deletes all other rows that have one of the prefixes. */
  #replace({ database, rows, given }: MetaSnapshot, prefixes: readonly Key[]): void {
    const { shard, links } = this.#own;
    const changes = new Map<Key, Uint8Array | undefined>(rows);
    for (const [key, value] of rowsIn(shard.tip, prefixes)) {
      const wanted = changes.get(key);
      if (wanted === undefined) changes.set(key, undefined);
      else if (key !== slotMapKey && Buffer.compare(wanted, value) === 0) changes.delete(key);
    }
    if (readShardIdentity(shard.tip) === undefined)
      changes.set(shardIdentityKey, encodeJsonRowValue({ database, shard: links.own }));
    this.#deps.users.follow(given);
    this.outdatedError = undefined;
    this.#receive([...changes]);
    // An earlier message may have failed after some of its rows were stored.
    this.#deps.users.reload(shard.tip);
    this.#deps.limits.reload();
    this.#purgeSoon();
    this.#settle(this.outdatedError);
  }

  #receive(changes: readonly Change[]): void {
    const { shard, routes, namespaces } = this.#own;
    // Note whether an existing namespace row changes, so that the namespaces are reloaded
    // afterwards. Its path may now mean another namespace, because one transaction can remove a
    // path and reassign it.
    const isReplaced = changes.some(
      ([key]) => key.startsWith(namespaceRowPrefix) && shard.tip.get(key),
    );
    // Each snapshot includes the slot map, so that it is adopted. An unchanged one needs no write.
    const writes = changes.filter(([key, value]) => {
      const stored = key === slotMapKey ? shard.tip.get(key) : undefined;
      return stored === undefined || value === undefined || Buffer.compare(stored, value) !== 0;
    });
    try {
      for (const step of inSteps(writes, shard.operationBytesMax)) {
        withoutQuotas(shard, () =>
          shard.run((tx) => {
            tx.useReserve();
            for (const [key, value] of step) {
              if (value === undefined) tx.delete(key);
              else tx.put(key, value);
            }
          }),
        );
      }
    } catch (error) {
      return this.#fallBehind(error);
    }
    const of = (prefix: Key): Change[] => changes.filter(([key]) => key.startsWith(prefix));
    const userKeys = of(usersPrefix).map(([key]) => key);
    this.#deps.users.reloadRows(shard.tip, userKeys);
    const limitKeys = of(limitsPrefix).map(([key]) => key);
    if (limitKeys.length > 0) this.#deps.limits.reload(limitKeys);
    for (const [, value] of of(slotMapKey)) routes.adopt(decodePlacement(value));
    if (isReplaced) namespaces.reload();
    if (of(namespaceRowPrefix).some(([, value]) => value === undefined)) this.#purgeSoon();
  }

  #refuse(state: string): void {
    const text = `Directory shards/${this.#own.links.own} ${state}`;
    const advice = "use directories of the same database, or restore a backup";
    this.outdatedError = new CronosError("CORRUPTION", `${text}: ${advice}`);
    this.#settle(this.outdatedError);
  }

  #fallBehind(cause: unknown): void {
    const { links, clock } = this.#own;
    const reason = cause === undefined ? "" : `: ${toCronosError(cause).message}`;
    const text = `Shard ${links.own} cannot store the newest users and namespaces${reason}`;
    const isNew = this.outdatedError === undefined;
    this.outdatedError = notRunError(text);
    if (isNew) clock.after(1_000, () => links.drop(META_SHARD));
  }

  #purgeMapsSoon(): void {
    const { tasks } = this.#own;
    void tasks.retryUntilDone("Purging ordered maps", () => dropPurgedOrderedMaps(this.#purging));
  }

  #purgeSoon(): void {
    this.#purgeMapsSoon();
    void this.#own.tasks.retryUntilDone("Purging keys", () => dropPurgedKeys(this.#purging));
  }
}

/** Divides changes into operations. A single row fits, because the meta shard has written it. */
function* inSteps(changes: readonly Change[], bytesMax: number): Generator<readonly Change[]> {
  let start = 0;
  let total = 0;
  for (const [at, [key, value]] of changes.entries()) {
    const bytes = key.length + (value?.length ?? 0) + ROW_OVERHEAD_BYTES;
    total += bytes;
    if (total <= bytesMax || at === start) continue;
    yield changes.slice(start, at);
    start = at;
    total = bytes;
  }
  if (start < changes.length) yield changes.slice(start);
}

function copied(value: Uint8Array | undefined): Uint8Array | undefined {
  return value && Buffer.from(value);
}
