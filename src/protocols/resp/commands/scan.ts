/**
 * Implements the SCAN family, KEYS and RANDOMKEY. Keys are stored in byte order, so a pattern with
 * a literal prefix scans only the keys with that prefix.
 */
import { compileGlob, globMatches, globPrefix } from "../../../base/glob.ts";
import type { Key } from "../../../base/key.ts";
import { findMatchingKeys, listKeys, typeOfKey } from "../../../models/keys/generic.ts";
import { countHashFields, iterateHashFields, scanHashFields } from "../../../models/keys/hashes.ts";
import type { HashField } from "../../../models/keys/hashes.ts";
import { keyTypeCodes } from "../../../models/keys/header.ts";
import type { MemberPage } from "../../../models/keys/members.ts";
import { randomKey } from "../../../models/keys/random-key.ts";
import { shortenLongName } from "../../../models/keys/rows.ts";
import type { RespClient } from "../command.ts";
import { ReplyError, syntaxError } from "../reply-error.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import {
  argumentAt,
  defineCommands,
  parseIntegerAt,
  keyArgumentAt,
  slowReadFlags,
  upperCaseArgumentAt,
} from "./arguments.ts";
import { readInSlices, writeBinaries } from "../sliced-commands.ts";

export const scanCommands = defineCommands(
  { group: "generic", flags: slowReadFlags },
  {
    keys: {
      route: "keyspace",
      arity: 2,
      since: "1.0.0",
      summary: "Returns all keys that match a pattern",
      run: keys,
    },
    scan: {
      route: "keyspace",
      arity: -2,
      since: "2.8.0",
      summary: "Iterates over the keys; returns some of them and a cursor",
      run: scan,
    },
    randomkey: {
      route: "keyspace",
      arity: 1,
      since: "1.0.0",
      summary: "Returns a random key",
      run: randomkey,
    },
  },
);

/** The default and maximum number of elements that one scan call examines. */
const COUNT_DEFAULT = 10;
const COUNT_MAX = 10_000;
/**
 * A hash or sorted set with at most this many short elements is returned in one call, as in Redis.
 */
export const UNPAGED_SCAN_ELEMENTS_MAX = 128;
const SHORT_BYTES_MAX = 64;

interface ScanOptions {
  match: string | undefined;
  count: number;
  type: string | undefined;
}

const typeNames: ReadonlyMap<string, number> = new Map(Object.entries(keyTypeCodes));

function keys(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): void | Promise<void> {
  const pattern = keyArgumentAt(args, 0);
  const search = { prefix: shortenedPrefix(globPrefix(pattern)), matches: compileGlob(pattern) };
  return readInSlices(client, reply, function* (view, at) {
    const found = yield* findMatchingKeys(view, at, search);
    return (out) => {
      out.array(found.length);
      return writeBinaries(out, found);
    };
  });
}

function scan({ session }: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  const { cursor, options } = parseScanRequest(args);
  const { cursors } = session.keys().watcher;
  const of = session.keys().space.headers;
  const prefix = options.match === undefined ? "" : globPrefix(options.match);
  const from = cursors.find(cursor, of) || shortenedPrefix(prefix);
  const page = listKeys(session.view(), session.keys(), { from, limit: options.count });
  const found = page.keys.filter(({ key, type }) => matchesScanOptions(options, key, type));
  const isEnd = page.next === undefined || isPastPrefix(page.next, prefix);
  reply.array(2);
  reply.text(isEnd ? "0" : String(cursors.add(of, page.next as Key)));
  reply.array(found.length);
  for (const { key } of found) reply.binary(key);
}

export function parseScanRequest(args: readonly Buffer[]): {
  cursor: number;
  options: ScanOptions;
} {
  const cursor = cursorOf(argumentAt(args, 0));
  return { cursor, options: scanOptions(args, { from: 1, withType: true }) };
}

export function matchesScanOptions(
  { match, type: name }: ScanOptions,
  key: Key,
  type: number,
): boolean {
  if (name !== undefined && typeNames.get(name) !== type) return false;
  return match === undefined || globMatches(match, key);
}

/** Returns the scan position at which the keys with this prefix start. */
function shortenedPrefix(prefix: Key): Key {
  return shortenLongName(prefix).slice(0, VERBATIM_BYTES_MAX);
}

/** The number of leading key bytes that are stored verbatim, even when a long key is shortened. */
const VERBATIM_BYTES_MAX = 800;

/** Whether the scan position `next` is past all keys with this prefix. */
function isPastPrefix(next: Key, prefix: Key): boolean {
  const start = prefix.slice(0, VERBATIM_BYTES_MAX);
  return next.slice(0, start.length) > start;
}

export interface ScanSource<T> {
  readonly nameOf: (item: T) => Key;
  /** Returns the page that starts at `from`. The empty string selects the first page. */
  readonly page: (from: Key, limit: number) => MemberPage<T>;
}

/** Scans one page of a key's elements. `open` returns undefined if the key does not exist. */
export function scanKeyElementsPage<T>(
  { session }: RespClient,
  args: readonly Buffer[],
  open: () => ScanSource<T> | undefined,
): { readonly cursor: string; readonly items: readonly T[] } {
  const cursor = cursorOf(argumentAt(args, 1));
  const scanned = open();
  if (scanned === undefined) return { cursor: "0", items: [] };
  const { match, count } = scanOptions(args, { from: 2, withType: false });
  const {
    space,
    watcher: { cursors },
  } = session.keys();
  const of = space.hashFields(keyArgumentAt(args, 0));
  const { items, next } = scanned.page(cursors.find(cursor, of), count);
  return {
    cursor: next === undefined ? "0" : String(cursors.add(of, next)),
    items: items.filter((item) => match === undefined || globMatches(match, scanned.nameOf(item))),
  };
}

/**
 * Returns all elements, or undefined if any is long. Redis honours COUNT in that case, and programs
 * rely on it for paging.
 */
export function collectElementsIfAllSmall<T>(
  elements: Iterable<T | undefined>,
  bytesOf: (item: T) => number,
) {
  const items: T[] = [];
  for (const item of elements) {
    if (item === undefined) continue;
    if (bytesOf(item) > SHORT_BYTES_MAX) return undefined;
    items.push(item);
  }
  return items;
}

export function handleHscanCommand(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): void {
  const { session } = client;
  const key = keyArgumentAt(args, 0);
  const { cursor, items } = scanKeyElementsPage<HashField>(client, args, () => {
    const length = countHashFields(session.view(), session.keys(), key);
    const whole = (): HashField[] | undefined => {
      const fields = iterateHashFields(session.view(), session.keys(), { key, limit: length });
      return collectElementsIfAllSmall(fields, ([name, value]) =>
        Math.max(name.length, value.length),
      );
    };
    const page = (from: Key, limit: number): MemberPage<HashField> => {
      const all = from === "" && length <= UNPAGED_SCAN_ELEMENTS_MAX && whole();
      if (all) return { items: all, next: undefined };
      return scanHashFields(session.view(), session.keys(), { key, from, limit });
    };
    return length === 0 ? undefined : { nameOf: ([name]) => name, page };
  });
  reply.array(2);
  reply.text(cursor);
  reply.array(2 * items.length);
  for (const [name, value] of items) {
    reply.binary(name);
    reply.bulk(value);
  }
}

/** Parses MATCH, COUNT and TYPE, starting at `args[from]`. */
function scanOptions(
  args: readonly Buffer[],
  { from, withType }: { readonly from: number; readonly withType: boolean },
): ScanOptions {
  const options: ScanOptions = {
    match: undefined,
    count: COUNT_DEFAULT,
    type: undefined,
  };
  for (let at = from; at < args.length; at += 2) {
    if (at + 1 >= args.length) throw syntaxError();
    const word = upperCaseArgumentAt(args, at);
    if (word === "MATCH") options.match = keyArgumentAt(args, at + 1);
    else if (word === "TYPE" && withType) options.type = keyArgumentAt(args, at + 1).toLowerCase();
    else if (word === "COUNT") {
      const count = parseIntegerAt(args, at + 1);
      if (count < 1) throw syntaxError();
      options.count = Math.min(count, COUNT_MAX);
    } else throw syntaxError();
  }
  return options;
}

/**
 * Parses a cursor like strtoul. Returns -1 for a negative cursor, which the server never issues.
 */
function cursorOf(text: Buffer): number {
  const word = text.toString("latin1");
  if (word === "") return 0;
  const [, sign, digits = ""] = /^([+-]?)(\d{1,40})$/.exec(word) ?? [];
  if (digits === "" || BigInt(digits) >= 2n ** 64n) throw new ReplyError("ERR invalid cursor");
  return sign === "-" ? -1 : Number(digits);
}

function randomkey(
  client: RespClient,
  _args: readonly Buffer[],
  reply: ReplyWriter,
): void | Promise<void> {
  const { random } = client.session.keys().watcher;
  return readInSlices(client, reply, function* (view, at) {
    const key = yield* randomKey(view, at, random);
    const exists = key !== undefined && typeOfKey(view, at, key) !== undefined;
    return (out) => (exists ? out.binary(key) : out.null());
  });
}
