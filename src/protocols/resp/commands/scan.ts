/**
 * Implements the SCAN family, KEYS and RANDOMKEY. Keys are stored in byte order, so a pattern with
 * a literal prefix scans only the keys with that prefix.
 */
import { compileGlob, globMatches, globPrefix } from "../../../base/glob.ts";
import type { Key } from "../../../base/key.ts";
import { StepMeter } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import { findMatchingKeys, listKeys, typeOfKey } from "../../../models/keys/generic.ts";
import { countHashFields, iterateHashFields, scanHashFields } from "../../../models/keys/hashes.ts";
import type { HashField } from "../../../models/keys/hashes.ts";
import { keyTypeCodes } from "../../../models/keys/header.ts";
import type { KeyOperationContext } from "../../../models/keys/keys.ts";
import type { MemberPage } from "../../../models/keys/members.ts";
import { randomKey } from "../../../models/keys/random-key.ts";
import { shortenLongName } from "../../../models/keys/rows.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { CommandHandler, RespClient } from "../command.ts";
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
import type { SteppedReply } from "../sliced-commands.ts";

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
  /** Returns the elements of the reply that describe an item. */
  readonly textsOf: (item: T) => readonly (Key | Uint8Array)[];
  /** Reads all items, if the key is small enough to be returned in one call. */
  readonly whole: () => Steps<readonly T[] | undefined> | undefined;
  /** Returns the page that starts at `from`. The empty string selects the first page. */
  readonly page: (from: Key, limit: number) => MemberPage<T>;
}

/** Returns the handler of HSCAN, SSCAN or ZSCAN. `open` returns undefined if the key does not exist. */
export function elementScanHandler<T>(
  open: (view: ReadView, keys: KeyOperationContext, key: Key) => ScanSource<T> | undefined,
): CommandHandler {
  return (client, args, reply) => {
    const { cursors } = client.session.keys().watcher;
    return readInSlices(client, reply, (view, at) => {
      const cursor = cursorOf(argumentAt(args, 1));
      const key = keyArgumentAt(args, 0);
      const of = at.space.hashFields(key);
      return scanElements(open(view, at, key), args, {
        from: () => cursors.find(cursor, of),
        cursorAt: (next) => cursors.add(of, next),
      });
    });
  };
}

function* scanElements<T>(
  source: ScanSource<T> | undefined,
  args: readonly Buffer[],
  cursors: { readonly from: () => Key; readonly cursorAt: (next: Key) => number },
): Steps<SteppedReply> {
  if (source === undefined) return scanReply(0, []);
  const { match, count } = scanOptions(args, { from: 2, withType: false });
  const from = cursors.from();
  const reading = from === "" ? source.whole() : undefined;
  const all = reading && (yield* reading);
  const { items, next } = all ? { items: all, next: undefined } : source.page(from, count);
  const found = items.filter(
    (item) => match === undefined || globMatches(match, source.nameOf(item)),
  );
  return scanReply(next === undefined ? 0 : cursors.cursorAt(next), found.flatMap(source.textsOf));
}

function scanReply(cursor: number, texts: readonly (Key | Uint8Array)[]): SteppedReply {
  return (reply) => {
    reply.array(2);
    reply.text(String(cursor));
    reply.array(texts.length);
    for (const text of texts) {
      if (typeof text === "string") reply.binary(text);
      else reply.bulk(text);
    }
  };
}

/**
 * Returns all elements, or undefined if any is long. Redis honours COUNT in that case, and programs
 * rely on it for paging.
 */
export function* collectElementsIfAllSmall<T>(
  elements: Iterable<T | undefined>,
  bytesOf: (item: T) => number,
): Steps<T[] | undefined> {
  const meter = new StepMeter();
  const items: T[] = [];
  for (const item of elements) {
    if (item === undefined) {
      if (meter.add(0)) yield;
    } else if (bytesOf(item) > SHORT_BYTES_MAX) return undefined;
    else items.push(item);
  }
  return items;
}

export const handleHscanCommand = elementScanHandler<HashField>((view, at, key) => {
  const length = countHashFields(view, at, key);
  if (length === 0) return undefined;
  return {
    nameOf: ([name]) => name,
    textsOf: (field) => field,
    whole: () =>
      length > UNPAGED_SCAN_ELEMENTS_MAX
        ? undefined
        : collectElementsIfAllSmall(iterateHashFields(view, at, key), ([name, value]) =>
            Math.max(name.length, value.length),
          ),
    page: (from, limit) => scanHashFields(view, at, { key, from, limit }),
  };
});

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
