/** Parses the arguments of GEOSEARCH and of the older commands that search by radius. */
import type { Key } from "../../../../base/key.ts";
import type { GeoShape } from "../../../../models/keys/geo/geo-search.ts";
import { positionOfScore } from "../../../../models/keys/geo/geohash.ts";
import type { Position } from "../../../../models/keys/geo/geohash.ts";
import type { SortedSet } from "../../../../models/keys/sorted/sorted-set.ts";
import { ReplyError, syntaxError } from "../../reply-error.ts";
import { keyArgumentAt, parseIntegerAt, upperCaseArgumentAt } from "../arguments.ts";
import { parseFloatAt, parsePositionAt, parseUnitAt } from "./geo-values.ts";

export interface GeoSearchForm {
  readonly name: string;
  /** What follows the key: a position and a radius, a member and a radius, or only options. */
  readonly starts: "position" | "member" | "options";
  readonly stores: "never" | "by option" | "always";
}

export interface GeoSearch {
  /** It is undefined if the centre is a member, and the key does not exist. */
  centre?: Position | undefined;
  shape?: GeoShape;
  /** The length of the request's unit in metres. */
  unit: number;
  order?: 1 | -1;
  count?: number;
  /** The options without a value, such as WITHDIST and ANY. */
  readonly flags: Set<string>;
  /** The position of the key of the option STORE or STOREDIST. */
  storeAt?: number;
}

const plainFlags = new Set(["WITHDIST", "WITHHASH", "WITHCOORD", "ANY"]);
const valuesByOption: ReadonlyMap<string, number> = new Map(
  Object.entries({ COUNT: 1, FROMMEMBER: 1, FROMLONLAT: 2, BYRADIUS: 2, BYBOX: 3 }),
);
/** The other option of each pair, which it excludes. */
const excluded: ReadonlyMap<string, string> = new Map([
  ["FROMMEMBER", "FROMLONLAT"],
  ["FROMLONLAT", "FROMMEMBER"],
  ["BYRADIUS", "BYBOX"],
  ["BYBOX", "BYRADIUS"],
]);

export function firstOptionOf({ starts, stores }: GeoSearchForm): number {
  if (starts === "options") return stores === "always" ? 2 : 1;
  return starts === "position" ? 5 : 4;
}

/** Returns the position of the key after the last STORE or STOREDIST of a search by radius. */
export function findStoreKey(form: GeoSearchForm, args: readonly Buffer[]): number | undefined {
  let found: number | undefined;
  for (let at = firstOptionOf(form); at + 1 < args.length; at++)
    if (isStoreOption(upperCaseArgumentAt(args, at))) found = ++at;
  return found;
}

export function parseGeoSearch(
  form: GeoSearchForm,
  args: readonly Buffer[],
  set: SortedSet | undefined,
): GeoSearch {
  const search: GeoSearch = { unit: 1, flags: new Set() };
  const first = firstOptionOf(form);
  if (form.starts === "position") search.centre = parsePositionAt(args, 1);
  else if (form.starts === "member") search.centre = positionOf(set, keyArgumentAt(args, 1));
  if (search.centre !== undefined) Object.assign(search, parseCircle(args, first - 2));
  const parser = new OptionParser(form, args, { set, search });
  for (let at = first; at < args.length; at++) at += parser.parseAt(at);
  checkOptions(form, search);
  return search;
}

class OptionParser {
  readonly #form: GeoSearchForm;
  readonly #args: readonly Buffer[];
  readonly #set: SortedSet | undefined;
  readonly #search: GeoSearch;

  constructor(
    form: GeoSearchForm,
    args: readonly Buffer[],
    { set, search }: { readonly set: SortedSet | undefined; readonly search: GeoSearch },
  ) {
    this.#form = form;
    this.#args = args;
    this.#set = set;
    this.#search = search;
  }

  /** Parses one option, and returns the number of its values. */
  parseAt(at: number): number {
    const search = this.#search;
    const { starts, stores } = this.#form;
    const word = upperCaseArgumentAt(this.#args, at);
    const isStore = stores === "by option" && isStoreOption(word);
    const values = isStore ? 1 : (valuesByOption.get(word) ?? 0);
    const rival = excluded.get(word);
    const isMisplaced = rival !== undefined && (starts !== "options" || search.flags.has(rival));
    if (isMisplaced || at + values >= this.#args.length) throw syntaxError();
    if (isStore) {
      search.storeAt = at + 1;
      search.flags.delete("STOREDIST");
    } else if (word === "ASC" || word === "DESC") search.order = word === "ASC" ? 1 : -1;
    else if (values > 0) this.#parseValues(word, at + 1);
    else if (!plainFlags.has(word) && !(stores === "always" && word === "STOREDIST"))
      throw syntaxError();
    search.flags.add(word);
    return values;
  }

  #parseValues(word: string, at: number): void {
    const args = this.#args;
    const search = this.#search;
    if (word === "FROMMEMBER") search.centre = positionOf(this.#set, keyArgumentAt(args, at));
    else if (word === "FROMLONLAT") search.centre = parsePositionAt(args, at);
    else if (word === "BYRADIUS") Object.assign(search, parseCircle(args, at));
    else if (word === "BYBOX") Object.assign(search, parseBox(args, at));
    else if ((search.count = parseIntegerAt(args, at)) <= 0)
      throw new ReplyError("ERR COUNT must be > 0");
  }
}

function isStoreOption(word: string): boolean {
  return word === "STORE" || word === "STOREDIST";
}

function positionOf(set: SortedSet | undefined, member: Key): Position | undefined {
  if (set === undefined) return undefined;
  const score = set.scoreOf(member);
  if (score === undefined) throw new ReplyError("ERR could not decode requested zset member");
  return positionOfScore(score);
}

function parseCircle(args: readonly Buffer[], at: number): Pick<GeoSearch, "shape" | "unit"> {
  const radius = parseFloatAt(args, at, "ERR need numeric radius");
  if (radius < 0) throw new ReplyError("ERR radius cannot be negative");
  const unit = parseUnitAt(args, at + 1);
  return { shape: { radius: radius * unit }, unit };
}

function parseBox(args: readonly Buffer[], at: number): Pick<GeoSearch, "shape" | "unit"> {
  const width = parseFloatAt(args, at, "ERR need numeric width");
  const height = parseFloatAt(args, at + 1, "ERR need numeric height");
  if (width < 0 || height < 0) throw new ReplyError("ERR height or width cannot be negative");
  const unit = parseUnitAt(args, at + 2);
  return { shape: { width: width * unit, height: height * unit }, unit };
}

function checkOptions({ name, starts, stores }: GeoSearchForm, search: GeoSearch): void {
  const hasAny = (...words: readonly string[]) => words.some((word) => search.flags.has(word));
  const isStored = stores === "always" || search.storeAt !== undefined;
  if (isStored && hasAny("WITHDIST", "WITHHASH", "WITHCOORD")) {
    const subject = stores === "always" ? "GEOSEARCHSTORE" : "STORE option in GEORADIUS";
    const options = "WITHDIST, WITHHASH and WITHCOORD options";
    throw new ReplyError(`ERR ${subject} is not compatible with ${options}`);
  }
  const refuse = (options: string): never => {
    throw new ReplyError(
      `ERR exactly one of ${options} can be specified for ${name.toUpperCase()}`,
    );
  };
  if (starts === "options") {
    if (!hasAny("FROMMEMBER", "FROMLONLAT")) refuse("FROMMEMBER or FROMLONLAT");
    if (!hasAny("BYRADIUS", "BYBOX")) refuse("BYRADIUS and BYBOX");
  }
  if (hasAny("ANY") && search.count === undefined)
    throw new ReplyError("ERR the ANY argument requires COUNT argument");
}
