/**
 * The fast path of line-precheck.ts. Most lines repeat the series, fields and types of an earlier
 * line in the same shard group, so they are accepted too. One regular expression recognizes such
 * lines, and all others are fully parsed.
 */
import { parsePrecisionName } from "../../models/series/catalog/precision.ts";
import { SECOND_NS } from "../../models/series/catalog/series-time.ts";
import { binaryStringAt } from "../../models/series/lines/line-scan.ts";
import type { LineProtocolBlock, PointLineByteRange } from "./line-blocks.ts";
import type { LineProtocolPoint } from "./line-points.ts";
import type { PointWriteDestination } from "./point-batch-writer.ts";
import type { FieldKind } from "./series-schema.ts";
import type { PointTimeRange } from "./stored-points.ts";

const SHAPES_MAX = 100_000;
const PATTERNS_MAX = 1000;
const FIELDS_MAX = 200;
/**
 * Shard groups that end after this time may contain out-of-range timestamps, so they use the slow
 * path.
 */
const SECONDS_MAX = 9_000_000_000;

/** Patterns for values that are always valid and are stored without rounding. */
const values: Readonly<Record<FieldKind, string>> = {
  float: String.raw`-?\d{1,30}(?:\.\d{1,30})?`,
  integer: String.raw`-?\d{1,15}i`,
  unsigned: String.raw`\d{1,15}u`,
  boolean: "(?:true|false|t|f)",
  string: String.raw`"[ !#-[\]-~]*"`,
};

/** The state to remember for an accepted line, so that similar lines can skip parsing. */
export interface ValidLineCacheEntry {
  /** The half-open range of Unix seconds in which the same rules apply. */
  readonly seconds: { readonly from: number; readonly to: number };
  /** The range of timestamps seen in the measurement. */
  readonly all: PointTimeRange;
  /** The range of timestamps seen in each field of the series. */
  readonly fields: readonly PointTimeRange[];
}

interface Shape extends Omit<ValidLineCacheEntry, "seconds"> {
  readonly pattern: RegExp;
  readonly from: bigint;
  readonly to: bigint;
}

export class ValidLinePatternCache {
  /** The known shapes, keyed by the raw text of the measurement and tags. */
  readonly #shapes = new Map<string, Shape>();
  readonly #patterns = new Map<string, RegExp>();
  #target: PointWriteDestination | undefined;
  #unitNs = 1n;
  #bytes: Buffer = Buffer.alloc(0);
  #text = "";

  begin({ target, bytes }: LineProtocolBlock): void {
    const isSame = target.database === this.#target?.database;
    if (!isSame || target.policy !== this.#target?.policy) this.#shapes.clear();
    if (bytes !== this.#bytes) this.#text = bytes.toString("latin1");
    this.#target = target;
    this.#bytes = bytes;
    this.#unitNs = parsePrecisionName(target.precision ?? "").ns;
  }

  /**
   * Returns true, and records the timestamp, if the line matches a known shape and cannot overwrite
   * an earlier point.
   */
  accepts({ start, end }: PointLineByteRange): boolean {
    const keyEnd = this.#text.slice(start, end).indexOf(" ") + start;
    const shape = this.#shapes.get(this.#text.slice(start, keyEnd));
    if (shape === undefined) return false;
    shape.pattern.lastIndex = keyEnd;
    const digits = shape.pattern.exec(this.#text)?.[1];
    if (digits === undefined || shape.pattern.lastIndex !== end) return false;
    const time = BigInt(digits) * this.#unitNs;
    if (time < shape.from || time >= shape.to) return false;
    if (shape.fields.some((span) => span.contains(time))) return false;
    for (const span of shape.fields) span.add(time);
    shape.all.add(time);
    return true;
  }

  remember({ parts, fields }: LineProtocolPoint, { seconds, ...spans }: ValidLineCacheEntry): void {
    const key = binaryStringAt(this.#bytes, parts.key.start, parts.key.end);
    const hasCapacity = this.#shapes.size < SHAPES_MAX || this.#shapes.has(key);
    if (!hasCapacity || fields.length > FIELDS_MAX || seconds.to > SECONDS_MAX) return;
    if (key.includes("\\") || !fields.every(({ name }) => /^\w+$/.test(name))) return;
    // Shorter timestamps may be in the wrong unit, so they go to the slow path, which counts them.
    const digits = this.#target?.precision === undefined ? 17 : 1;
    const pairs = fields.map(({ name, kind }) => `${name}=${values[kind]}`);
    const source = ` ${pairs.join(",")} (\\d{${digits},19})`;
    if (!this.#patterns.has(source) && this.#patterns.size < PATTERNS_MAX) {
      this.#patterns.set(source, new RegExp(source, "y"));
    }
    const pattern = this.#patterns.get(source);
    const from = BigInt(seconds.from) * SECOND_NS;
    const to = BigInt(seconds.to) * SECOND_NS;
    if (pattern !== undefined) this.#shapes.set(key, { ...spans, pattern, from, to });
  }
}
