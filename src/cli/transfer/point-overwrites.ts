/**
 * Finds the rows of an import that share their time and tags, and so become one point. The points
 * are sorted on disk, so the input may have any size and order.
 */
import type { Point } from "./point-format.ts";
import { sortable, SortedLines } from "./sorted-lines.ts";

/** The line number of a point that the server has already. */
export const STORED = 0;
const SAMPLE_ROWS_MAX = 2000;
const SAMPLE_CHARACTERS_MAX = 1024 * 1024;
const DISTINCT_MAX = 10_000;

type Fields = Point["fields"];

export interface Overwrites {
  /** Rows that lose a value to a later row. */
  readonly lost: number;
  /** Rows that are part of an earlier row's point. */
  readonly merged: number;
  /** Points of the server in which a value changes. */
  readonly replaced: number;
  /** Fields that would keep such rows apart as tags, if they look like identifiers. */
  readonly tags: readonly string[];
}

export class PointOverwrites {
  readonly #lines = new SortedLines();
  /** The values of each field that could be a tag, up to DISTINCT_MAX. */
  readonly #distinct: ReadonlyMap<string, Set<string>>;

  constructor(candidates: readonly string[]) {
    this.#distinct = new Map(candidates.map((name) => [name, new Set()]));
  }

  add({ tags, time, fields }: Point, line: number): void {
    const key = JSON.stringify(`${tags} ${time}`);
    this.#lines.add([key, sortable(line), JSON.stringify(fields)].join("\t"));
    for (const [name, value] of line === STORED ? [] : fields) {
      const values = this.#distinct.get(name);
      if (values !== undefined && values.size <= DISTINCT_MAX) values.add(value.slice(0, 64));
    }
  }

  /** `onLost` receives the line of each row that loses a value, and the line that replaces it. */
  find(onLost: (line: number, by: number) => void): Overwrites {
    const found = { lost: 0, merged: 0, replaced: 0 };
    const sample = new Map<string, Fields[]>();
    let [rows, characters] = [0, 0];
    let latest = new Map<string, { value: string; row: { line: number; isLost: boolean } }>();
    for (const { key, place, line, json, previous } of this.#shared()) {
      if (place === 0) latest = new Map();
      const fields = JSON.parse(json) as Fields;
      const row = { line, isLost: false };
      if (place > 0 && previous !== STORED) found.merged++;
      for (const [name, value] of fields) {
        const before = latest.get(name);
        latest.set(name, { value, row });
        if (before === undefined || before.value === value || before.row.isLost) continue;
        before.row.isLost = true;
        found[before.row.line === STORED ? "replaced" : "lost"]++;
        if (before.row.line !== STORED) onLost(before.row.line, line);
      }
      const hasRoom = rows < SAMPLE_ROWS_MAX && characters < SAMPLE_CHARACTERS_MAX;
      if (line === STORED || !hasRoom) continue;
      sample.set(key, [...(sample.get(key) ?? []), fields]);
      [rows, characters] = [rows + 1, characters + json.length];
    }
    return { ...found, tags: found.lost === 0 ? [] : this.#separating([...sample.values()]) };
  }

  close(): void {
    this.#lines.close();
  }

  /** The rows that share their key with another one, each with its place among them. */
  *#shared() {
    let last: { key: string; line: number; json: string; place: number } | undefined;
    for (const text of this.#lines.sorted()) {
      const [key = "", line, json = ""] = text.split("\t");
      const place = last?.key === key ? last.place + 1 : 0;
      const row = { key, line: Number(line), json, place };
      if (last !== undefined && place === 1) yield { ...last, previous: STORED };
      if (last !== undefined && place > 0) yield { ...row, previous: last.line };
      last = row;
    }
  }

  /** An identifier has most of its values at each time; a measured value has many more. */
  #separating(groups: readonly (readonly Fields[])[]): string[] {
    const largest = Math.max(0, ...groups.map((rows) => rows.length));
    const names = new Set(groups.flatMap((rows) => rows.flat().map(([name]) => name)));
    const sizeMax = largest === SAMPLE_ROWS_MAX ? DISTINCT_MAX : 2 * largest;
    const candidates = [...this.#distinct]
      .filter(([, values]) => values.size > 1 && values.size <= sizeMax)
      .map(([name]) => name);
    const keyCount = (tags: readonly string[]): number => {
      const keyOf = (row: Fields) => JSON.stringify(row.filter(([name]) => tags.includes(name)));
      return groups.reduce((sum, rows) => sum + new Set(rows.map(keyOf)).size, 0);
    };
    const tags: string[] = [];
    // A point needs one field.
    for (const name of candidates.slice(0, 20)) {
      if (tags.length + 1 >= names.size) break;
      if (keyCount([...tags, name]) > keyCount(tags)) tags.push(name);
    }
    return tags;
  }
}
