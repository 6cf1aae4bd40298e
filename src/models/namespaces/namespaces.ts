/**
 * Creates, moves, removes and looks up namespaces, which form a tree.
 *
 *   (absent) ──create──▶ live ──remove──▶ removed ──purge──▶ (absent)
 *                        move: stays live under another path, with its data and descendants
 *
 * The descendants of a removed namespace also count as removed. namespace-error.ts defines the
 * errors; every function throws INVALID_ARGUMENT for an invalid path.
 */
import { CronosError } from "../../base/errors.ts";
import type { Key } from "../../base/key.ts";
import { finishSteps, forEachInSteps, StepMeter } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import { deleteUnlessEmpty } from "../../shard/delete-unless-empty.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { rangeWithStops } from "../../store/tombstone-limited-scan.ts";
import {
  BASE_NAMESPACE_IDS_END,
  baseNamespacePath,
  numberedDatabaseId,
  databaseNumberFromPath,
  namespaceAndDatabaseIds,
} from "./databases.ts";
import {
  namespaceBeingRemovedError,
  invalidNamespaceError,
  noSuchNamespaceErrorWithHint,
  namespaceExistsError,
  noSuchNamespaceError,
} from "./namespace-error.ts";
import {
  NAMESPACE_DEPTH_MAX,
  parseNamespacePath,
  namespaceTooDeepError,
} from "./namespace-path.ts";
import {
  childNamespaceKey,
  namespaceNameFromKey,
  childNamespacesRange,
  decodeNamespace,
  encodeNamespace,
  globalNamespaceId,
  globalNamespaceName,
  nextNamespaceIdKey,
  ROOT_PARENT_ID,
} from "./rows.ts";
import type { NamespaceRow } from "./rows.ts";

const FIRST_ID = 1;

const globalRow: NamespaceRow = { id: globalNamespaceId, isRemoved: false };

/** A range of row keys that includes `start` and excludes `end`. */
export interface RowRange {
  readonly start: Key;
  readonly end: Key;
}

/** Returns the row ranges in which one model stores a namespace's data. */
export type NamespaceRowRanges = (namespaceId: number) => readonly RowRange[];

/**
 * Returns the id of a live namespace. Throws NOT_FOUND if it does not exist or is being removed.
 */
export function requireNamespaceId(view: ReadView, path: string): number {
  const base = baseNamespacePath(path);
  const found = lookup(view, base, parseNamespacePath(base));
  if (found === undefined) throw noSuchNamespaceErrorWithHint(base);
  return numberedDatabaseId(found.id, databaseNumberFromPath(path));
}

/** The id of a live namespace, or why there is none. */
export type NamespaceLookupResult = number | "missing" | "removed";

export function lookUpNamespace(view: ReadView, path: string): NamespaceLookupResult {
  const { row, isRemoved } = walk(view, parseNamespacePath(baseNamespacePath(path)));
  if (isRemoved) return "removed";
  return row === undefined ? "missing" : numberedDatabaseId(row.id, databaseNumberFromPath(path));
}

/** Returns whether the namespace exists. Throws NOT_FOUND if it is being removed. */
export function namespaceExistsInView(view: ReadView, path: string): boolean {
  return lookup(view, path, parseNamespacePath(baseNamespacePath(path))) !== undefined;
}

/** Creates a namespace and any missing ancestors. Returns its id. */
export function createNamespace(tx: Transaction, path: string): number {
  const names = parseNamespacePath(path);
  if (lookup(tx, path, names) !== undefined) throw namespaceExistsError(path);
  return ensure(tx, names);
}

/**
 * Returns the names of the live children of `path`, or of the top-level namespaces, in byte order.
 */
export function listNamespaces(view: ReadView, path?: string): string[] {
  return finishSteps(listNamespacesInSteps(view, path));
}

export function* listNamespacesInSteps(view: ReadView, path?: string): Steps<string[]> {
  const { start, end } = childNamespacesRange(
    path === undefined ? ROOT_PARENT_ID : requireNamespaceId(view, path),
  );
  const names: string[] = [];
  yield* forEachInSteps(rangeWithStops(view, { start, end }), (row) => {
    if (row === undefined) return 0;
    const [key, bytes] = row;
    if (!decodeNamespace(bytes).isRemoved) names.push(namespaceNameFromKey(key));
    return key.length;
  });
  if (path === undefined) {
    // "global" has no row, so it is inserted in order.
    const insertIndex = names.findIndex((name) => name > globalNamespaceName);
    names.splice(insertIndex < 0 ? names.length : insertIndex, 0, globalNamespaceName);
  }
  return names;
}

/** Yields the paths of all descendants of a namespace, including those being removed. */
export function* descendantNamespacePaths(view: ReadView, path: string): Iterable<string> {
  const { row } = walk(view, parseNamespacePath(path));
  if (row !== undefined) yield* pathsBelow(view, path, row.id);
}

function* pathsBelow(view: ReadView, path: string, id: number): Iterable<string> {
  const { start, end } = childNamespacesRange(id);
  for (const [key, bytes] of view.range(start, end)) {
    const below = `${path}.${namespaceNameFromKey(key)}`;
    yield below;
    yield* pathsBelow(view, below, decodeNamespace(bytes).id);
  }
}

/**
 * Returns the ids of a namespace and all its descendants, including those being removed. It stops
 * once it has more than `countMax`.
 */
export function* subtreeNamespaceIds(
  view: ReadView,
  path: string,
  countMax = Infinity,
): Steps<number[]> {
  const { row } = walk(view, parseNamespacePath(baseNamespacePath(path)));
  const ids = row === undefined ? [] : [numberedDatabaseId(row.id, databaseNumberFromPath(path))];
  const meter = new StepMeter();
  for (const id of ids) {
    const { start, end } = childNamespacesRange(id);
    for (const [, bytes] of view.range(start, end)) {
      if (ids.push(decodeNamespace(bytes).id) > countMax) return ids;
      if (meter.add(0)) yield;
    }
    if (meter.add(0)) yield;
  }
  return ids;
}

/** Yields the paths of all live namespaces, parents before their children. */
export function* liveNamespacePaths(
  view: ReadView,
  parent = { id: ROOT_PARENT_ID, path: "" },
): Iterable<string> {
  if (parent.id === ROOT_PARENT_ID) {
    yield globalNamespaceName;
    yield* liveNamespacePaths(view, { id: globalNamespaceId, path: `${globalNamespaceName}.` });
  }
  const { start, end } = childNamespacesRange(parent.id);
  for (const [key, bytes] of view.range(start, end)) {
    const { id, isRemoved } = decodeNamespace(bytes);
    if (isRemoved) continue;
    const path = parent.path + namespaceNameFromKey(key);
    yield path;
    yield* liveNamespacePaths(view, { id, path: `${path}.` });
  }
}

/** Yields the ids and row keys of the namespaces along a path, as far as they exist. */
export function* rowsAlongPath(view: ReadView, path: string): Iterable<readonly [number, Key]> {
  let parentId = ROOT_PARENT_ID;
  for (const name of parseNamespacePath(path)) {
    const row = child(view, parentId, name);
    if (row === undefined) return;
    yield [row.id, childNamespaceKey(parentId, name)];
    parentId = row.id;
  }
}

export interface NamespaceMove {
  readonly from: string;
  readonly to: string;
  /** The result of fitsAfterMove(), if the caller knows that it still holds. */
  readonly fits?: boolean | undefined;
}

/**
 * Returns whether no descendant would be nested too deeply after the move. This is the only part of
 * a move that grows with the number of namespaces.
 */
export function* fitsAfterMove(view: ReadView, { from, to }: NamespaceMove): Steps<boolean> {
  const source = parseNamespacePath(from);
  const { length } = parseNamespacePath(to);
  const { row } = walk(view, source);
  if (row === undefined || length <= source.length) return true;
  return yield* fitsInto(
    view,
    { id: row.id, levels: NAMESPACE_DEPTH_MAX - length },
    new StepMeter(),
  );
}

/** Moves a namespace, with everything in and below it, to another path. */
export function moveNamespace(tx: Transaction, move: NamespaceMove): void {
  const { from, to } = move;
  const source = parseNamespacePath(from);
  const target = parseNamespacePath(to);
  refuseDefault(from, "move");
  const row = lookup(tx, from, source);
  if (row === undefined) throw noSuchNamespaceError(from);
  if (lookup(tx, to, target) !== undefined) throw namespaceExistsError(to);
  if (source.every((name, at) => name === target[at])) {
    throw invalidNamespaceError(to, `Cannot move namespace '${from}' into itself: '${to}'`);
  }
  if (!(move.fits ?? finishSteps(fitsAfterMove(tx, move)))) throw namespaceTooDeepError(to);
  const parentId = ensure(tx, target.slice(0, -1));
  tx.delete(rowKey(tx, source));
  tx.put(childNamespaceKey(parentId, target.at(-1) as string), encodeNamespace(row));
}

/**
 * Marks a namespace, and thereby its descendants, as removed. purgeNamespace() deletes the data.
 */
export function removeNamespace(tx: Transaction, path: string): void {
  const names = parseNamespacePath(path);
  refuseDefault(path, "remove");
  const row = lookup(tx, path, names);
  if (row === undefined) throw noSuchNamespaceError(path);
  const key = rowKey(tx, names);
  const removed = encodeNamespace({ id: row.id, isRemoved: true });
  tx.put(key, removed);
  tx.useReserve(key.length + removed.length);
}

export interface PurgeOptions {
  /** One function per model, which returns the row ranges to delete. */
  readonly models: readonly NamespaceRowRanges[];
  /** The maximum number of namespaces to delete in one call. */
  readonly limit: number;
  /**
   * Called for each namespace, for cleanup that goes beyond deleting row ranges. Returns false if it
   * must be called again in another operation.
   */
  readonly onPurge?: undefined | ((tx: Transaction, namespaceId: number) => boolean);
}

/**
 * Deletes the namespaces of a removed subtree with their data, deepest first. Returns false if the
 * limit was reached, in which case the caller must call it again.
 */
export function purgeNamespace(tx: Transaction, path: string, options: PurgeOptions): boolean {
  const names = parseNamespacePath(path);
  refuseDefault(path, "purge");
  const { row, isRemoved } = walk(tx, names);
  if (row === undefined) throw noSuchNamespaceError(path);
  if (!isRemoved) {
    throw invalidNamespaceError(path, `Namespace '${path}' must be logically removed before purge`);
  }
  if (purgeBelow(tx, row.id, options) === 0) return false;
  for (const each of namespaceAndDatabaseIds(row.id))
    if (!purgeData(tx, each, options)) return false;
  tx.delete(rowKey(tx, names));
  return true;
}

/**
 * Purges the descendants of a namespace. Returns the unused limit; 0 means that some may remain.
 */
function purgeBelow(tx: Transaction, parentId: number, options: PurgeOptions): number {
  const { limit } = options;
  const { start, end } = childNamespacesRange(parentId);
  let left = limit;
  for (const [key, bytes] of tx.range(start, end, { limit })) {
    const { id } = decodeNamespace(bytes);
    left = purgeBelow(tx, id, { ...options, limit: left });
    if (left === 0) return 0;
    for (const each of namespaceAndDatabaseIds(id)) if (!purgeData(tx, each, options)) return 0;
    tx.delete(key);
    if (--left === 0) return 0;
  }
  return left;
}

/** Deletes a namespace's data. Returns false if some data remains. */
function purgeData(tx: Transaction, id: number, { models, onPurge }: PurgeOptions): boolean {
  if (onPurge?.(tx, id) === false) return false;
  for (const rangesOf of models) {
    for (const range of rangesOf(id)) deleteUnlessEmpty(tx, range);
  }
  return true;
}

function refuseDefault(path: string, verb: "move" | "remove" | "purge"): void {
  if (path !== globalNamespaceName) return;
  throw invalidNamespaceError(path, `Cannot ${verb} the default namespace: '${path}'`);
}

/**
 * Returns the row for a path, or undefined if it is missing. Throws if it or an ancestor is being
 * removed.
 */
function lookup(view: ReadView, path: string, names: readonly string[]): NamespaceRow | undefined {
  const { row, isRemoved } = walk(view, names);
  if (isRemoved) throw namespaceBeingRemovedError(path);
  return row;
}

/**
 * Resolves a path. `isRemoved` is true if any namespace along it is removed, even if the rest is
 * missing.
 */
function walk(
  view: ReadView,
  names: readonly string[],
): { readonly row: NamespaceRow | undefined; readonly isRemoved: boolean } {
  let row: NamespaceRow | undefined;
  let parentId = ROOT_PARENT_ID;
  let isRemoved = false;
  for (const name of names) {
    row = child(view, parentId, name);
    if (row === undefined) break;
    isRemoved ||= row.isRemoved;
    parentId = row.id;
  }
  return { row, isRemoved };
}

function child(view: ReadView, parentId: number, name: string): NamespaceRow | undefined {
  if (parentId === ROOT_PARENT_ID && name === globalNamespaceName) return globalRow;
  const bytes = view.get(childNamespaceKey(parentId, name));
  return bytes === undefined ? undefined : decodeNamespace(bytes);
}

/**
 * Creates the missing namespaces along a path. Returns the last one's id, or ROOT_PARENT_ID if the
 * path is empty.
 */
function ensure(tx: Transaction, names: readonly string[]): number {
  let parentId = ROOT_PARENT_ID;
  for (const name of names) {
    let row = child(tx, parentId, name);
    if (row === undefined) {
      row = { id: allocateId(tx), isRemoved: false };
      tx.put(childNamespaceKey(parentId, name), encodeNamespace(row));
    }
    parentId = row.id;
  }
  return parentId;
}

/** Returns the row key of a namespace that exists. */
function rowKey(tx: Transaction, names: readonly string[]): Key {
  const parentId = ensure(tx, names.slice(0, -1));
  return childNamespaceKey(parentId, names.at(-1) as string);
}

function allocateId(tx: Transaction): number {
  const id = nextNamespaceId(tx);
  if (id >= BASE_NAMESPACE_IDS_END) {
    throw new CronosError(
      "OUT_OF_RANGE",
      `Cannot create more than ${BASE_NAMESPACE_IDS_END} namespaces`,
    );
  }
  tx.reserve(nextNamespaceIdKey, 4).writeUInt32LE(id + 1, 0);
  return id;
}

/** Makes new namespaces get ids above `lastId`. */
export function skipNamespaceIds(tx: Transaction, lastId: number): void {
  if (nextNamespaceId(tx) <= lastId) tx.reserve(nextNamespaceIdKey, 4).writeUInt32LE(lastId + 1, 0);
}

/** Returns the id that the next namespace will get. All lower ids have been assigned. */
export function nextNamespaceId(view: ReadView): number {
  const bytes = view.get(nextNamespaceIdKey);
  if (bytes === undefined) return FIRST_ID;
  return Buffer.from(bytes.buffer, bytes.byteOffset, 4).readUInt32LE(0);
}

/** Returns whether the namespace `id` has at most `levels` levels of descendants. */
function* fitsInto(
  view: ReadView,
  { id, levels }: { readonly id: number; readonly levels: number },
  meter: StepMeter,
): Steps<boolean> {
  const { start, end } = childNamespacesRange(id);
  for (const [, bytes] of view.range(start, end)) {
    const below = { id: decodeNamespace(bytes).id, levels: levels - 1 };
    if (levels === 0 || !(yield* fitsInto(view, below, meter))) return false;
    if (meter.add(0)) yield;
  }
  return true;
}
