/**
 * Lists the readable keys under a prefix. With a separator, deeper keys are grouped into "levels",
 * like the subdirectories in a directory listing.
 */
import { isUtf8 } from "node:buffer";
import { globPrefix } from "../../base/glob.ts";
import { keyToBytes } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import { checkWellFormedUnicode } from "../../base/well-formed.ts";
import { PageByteBudget } from "../../models/events/topics/page-size.ts";
import {
  prefixThroughSeparator,
  findKeyNearestToPrefix,
  scanCursorForPrefix,
  scanKeyBatchByPrefix,
} from "../../models/keys/list-keys-by-prefix.ts";
import type {
  KeyPrefixScanOptions,
  KeyScanProgress,
  ListedKey,
  KeyScanDecision,
} from "../../models/keys/list-keys-by-prefix.ts";
import { Keyspace, SHORTENED_NAME_BYTES } from "../../models/keys/rows.ts";
import { ruleSetsOf } from "../auth/access.ts";
import { toBinaryString } from "../auth/binary.ts";
import { listKeysAccessRequest } from "../operations/key-requests.ts";
import { resolvePageLimit } from "../common/page.ts";
import { TimeBudget } from "./budget.ts";
import type { MonitorDependencies } from "./budget.ts";
import { decodePageToken, encodePageToken } from "./page-token.ts";
import type { MonitorAccessFilter } from "./access-filter.ts";

export interface KeysQuery {
  readonly prefix?: string | undefined;
  /** The separator between levels. If omitted, the listing is flat. */
  readonly separator?: string | undefined;
  readonly after?: string | undefined;
  /** The maximum number of levels and keys combined. */
  readonly limit?: number | undefined;
}

export interface KeysPage {
  readonly levels: readonly Key[];
  readonly items: readonly ListedKey[];
  readonly next?: string | undefined;
  /** The nearest keys before and after the prefix. They are set only if no key has the prefix. */
  readonly before?: Key | undefined;
  readonly behind?: Key | undefined;
}

export async function listKeys(
  deps: MonitorDependencies,
  viewer: MonitorAccessFilter,
  query: KeysQuery,
): Promise<KeysPage> {
  const request = listKeysAccessRequest(viewer.namespace);
  viewer.requireAccess(request);
  for (const name of ["prefix", "separator"] as const)
    checkWellFormedUnicode(`Key ${name}`, query[name]);
  const prefix = toBinaryString(query.prefix ?? "");
  const scan: KeyPrefixScanOptions = {
    space: new Keyspace(viewer.namespaceId),
    now: deps.clock.now(),
    prefix,
  };
  const isWanted = (key: Key): boolean => viewer.access?.mayShow(key, request) !== false;
  const page = new KeysPageBuilder({ ...query, prefix }, isWanted);
  const starts = readableStarts(viewer);
  const budget = new TimeBudget(deps);
  const all = deps.allKeys?.();
  const location = { namespace: viewer.namespace, prefix };
  const first =
    query.after === undefined
      ? scanCursorForPrefix(prefix)
      : decodePageToken(query.after, isPosition);
  for (let from = readableFrom(first, starts); from !== undefined;) {
    const taking = { from, take: (key: ListedKey) => page.take(key) };
    const slice =
      all?.slice(location, taking) ?? scanKeyBatchByPrefix(deps.shard.tip, scan, taking);
    const { next }: KeyScanProgress = await slice;
    from = next === undefined ? undefined : readableFrom(next, starts);
    if (from !== undefined && (page.isFull || !(await budget.mayContinue()))) {
      return { levels: page.levels, items: page.items, next: encodePageToken(from) };
    }
  }
  const { levels, items } = page;
  if (levels.length + items.length > 0 || query.after !== undefined) return { levels, items };
  const neighbour = async (reverse: boolean): Promise<Key | undefined> => {
    const isShown = (key: Key): boolean =>
      key.length < SHORTENED_NAME_BYTES && isText(key) && isWanted(key);
    const searchOptions = { reverse, isWanted: isShown };
    return all === undefined
      ? findKeyNearestToPrefix(deps.shard.tip, scan, searchOptions)
      : all.neighbour(location, searchOptions);
  };
  const [before, behind] = await Promise.all([neighbour(true), neighbour(false)]);
  return { levels, items, before, behind };
}

class KeysPageBuilder {
  readonly levels: Key[] = [];
  readonly items: ListedKey[] = [];
  isFull = false;
  readonly #byteBudget = new PageByteBudget();
  readonly #prefix: Key;
  readonly #separator: Key;
  readonly #limit: number;
  readonly #isWanted: (key: Key) => boolean;

  constructor(query: KeysQuery & { readonly prefix: Key }, isWanted: (key: Key) => boolean) {
    this.#prefix = query.prefix;
    this.#separator = toBinaryString(query.separator ?? "");
    this.#limit = resolvePageLimit(query.limit);
    this.#isWanted = isWanted;
  }

  take(listed: ListedKey): KeyScanDecision {
    if (!this.#isWanted(listed.key)) return "taken";
    const found = prefixThroughSeparator(listed.key, this.#prefix, this.#separator);
    // A level that is not valid UTF-8 cannot be used as a query prefix, so its keys are listed
    // instead.
    const level = found !== undefined && isText(found) ? found : undefined;
    const hasRoom = this.levels.length + this.items.length < this.#limit;
    this.isFull = !hasRoom || !this.#byteBudget.take((level ?? listed.key).length + 64);
    if (this.isFull) return "stop";
    if (level === undefined) this.items.push(listed);
    else this.levels.push(level);
    return level === undefined ? "taken" : { level };
  }
}

/** Returns the sorted literal prefixes of the key patterns that the viewer may read. */
function readableStarts({ access }: MonitorAccessFilter): readonly Key[] {
  if (access === undefined) return [""];
  const rules = ruleSetsOf(access.state).flatMap(({ keys }) => keys.filter(({ read }) => read));
  return rules.map(({ pattern }) => scanCursorForPrefix(globPrefix(pattern))).sort();
}

/**
 * Skips ahead to the next position that the viewer may read. Returns undefined if there is none.
 */
function readableFrom(location: Key, starts: readonly Key[]): Key | undefined {
  if (starts.some((start) => location.startsWith(start))) return location;
  return starts.find((start) => start > location);
}

function isText(key: Key): boolean {
  return isUtf8(keyToBytes(key));
}

function isPosition(value: unknown): value is Key {
  return (
    typeof value === "string" &&
    value.length <= SHORTENED_NAME_BYTES &&
    !/[\u0100-\uffff]/.test(value)
  );
}
