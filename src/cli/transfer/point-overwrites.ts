/**
 * Finds the rows of an import that share their time and tags, and so become one point. The points
 * are sorted on disk, so the input may have any size and order.
 */
import { pluralize } from "./pluralize.ts";
import { zeroPadForSorting, ExternalLineSorter } from "./external-line-sorter.ts";
import type { TransferProgressTracker } from "./transfer-progress-tracker.ts";

/** The placeholder line number for a point that is already on the server. */
export const LINE_NUMBER_FOR_STORED_POINTS = 0;
const SAMPLE_ROWS_MAX = 2000;
const SAMPLE_CHARACTERS_MAX = 1024 * 1024;
const DISTINCT_MAX = 10_000;
const LOST_SHOWN_MAX = 10;

type Fields = readonly (readonly [name: string, value: string])[];

export interface PointForOverwriteCheck {
  /** The key of the point's series. */
  readonly tags: string;
  readonly time: bigint;
  readonly fields: Fields;
}

interface Row {
  readonly line: number;
  /** The number of the row's fields that no later row repeats. */
  own: number;
  isLost: boolean;
}

export interface OverwriteCounts {
  /** The number of rows that lose a value to a later row. */
  readonly lost: number;
  /** The number of rows that merge into an earlier row's point. */
  readonly merged: number;
  /** The number of rows whose values are all repeated by later rows. */
  readonly repeated: number;
  /** The number of existing points in which a value changes. */
  readonly replaced: number;
  /** The identifier-like fields that would separate the colliding rows if they were tags. */
  readonly tags: readonly string[];
}

export class PointOverwriteDetector {
  readonly #lines = new ExternalLineSorter();
  /** The values of each field that could be a tag, up to DISTINCT_MAX. */
  readonly #distinct: ReadonlyMap<string, Set<string>>;

  constructor(candidates: readonly string[]) {
    this.#distinct = new Map(candidates.map((name) => [name, new Set()]));
  }

  add({ tags, time, fields }: PointForOverwriteCheck, line: number): void {
    const key = JSON.stringify(`${tags} ${time}`);
    this.#lines.add([key, zeroPadForSorting(line), JSON.stringify(fields)].join("\t"));
    for (const [name, value] of line === LINE_NUMBER_FOR_STORED_POINTS ? [] : fields) {
      const values = this.#distinct.get(name);
      if (values !== undefined && values.size <= DISTINCT_MAX) values.add(value.slice(0, 64));
    }
  }

  /** `onLost` receives the line of each row that loses a value, and the line that replaces it. */
  find(onLost: (line: number, by: number) => void): OverwriteCounts {
    const found = { lost: 0, merged: 0, repeated: 0, replaced: 0 };
    const sample = new Map<string, Fields[]>();
    let rows = 0;
    let characters = 0;
    let latest = new Map<string, { readonly value: string; readonly row: Row }>();
    let stored: Fields = [];
    const endPoint = (): void => {
      const isKept = stored.every(([name, value]) => (latest.get(name)?.value ?? value) === value);
      if (!isKept) found.replaced++;
      latest = new Map();
      stored = [];
    };
    for (const { key, place, line, json, previous } of this.#shared()) {
      if (place === 0) endPoint();
      const fields = JSON.parse(json) as Fields;
      if (line === LINE_NUMBER_FOR_STORED_POINTS) {
        stored = fields;
        continue;
      }
      const row = { line, own: fields.length, isLost: false };
      if (previous !== LINE_NUMBER_FOR_STORED_POINTS) found.merged++;
      for (const [name, value] of fields) {
        const before = latest.get(name);
        latest.set(name, { value, row });
        if (before === undefined || before.row.isLost) continue;
        if (before.value !== value) {
          before.row.isLost = true;
          found.lost++;
          onLost(before.row.line, line);
        } else if (--before.row.own === 0) found.repeated++;
      }
      const hasCapacity = rows < SAMPLE_ROWS_MAX && characters < SAMPLE_CHARACTERS_MAX;
      if (!hasCapacity) continue;
      sample.set(key, [...(sample.get(key) ?? []), fields]);
      rows = rows + 1;
      characters = characters + json.length;
    }
    endPoint();
    return { ...found, tags: found.lost === 0 ? [] : this.#separating([...sample.values()]) };
  }

  /**
   * Works like find(), and also returns a `report` function, which counts the overwritten rows as
   * rejected and shows `advice`.
   */
  examine(advice: string): OverwriteCounts & { report(tally: TransferProgressTracker): void } {
    const shown: (readonly [number, number])[] = [];
    const found = this.find((line, by) => {
      if (shown.length < LOST_SHOWN_MAX) shown.push([line, by]);
    });
    const report = (tally: TransferProgressTracker): void => {
      for (const [line, by] of shown) {
        tally.refuse(`Line ${line}`, `line ${by} replaces it: same time and tags; ${advice}`);
      }
      tally.refuseMany(found.lost - shown.length);
      if (found.replaced === 0) return;
      const verb = found.replaced === 1 ? "gets" : "get";
      tally.note(`${pluralize(found.replaced, "existing points")} ${verb} different values`);
    };
    return { ...found, report };
  }

  close(): void {
    this.#lines.close();
  }

  /**
   * Yields the rows that share their series and time with another row, each with its index in that
   * group.
   */
  *#shared() {
    let last: { key: string; line: number; json: string; place: number } | undefined;
    for (const text of this.#lines.sorted()) {
      const [key = "", line, json = ""] = text.split("\t");
      const position = last?.key === key ? last.place + 1 : 0;
      const row = { key, line: Number(line), json, place: position };
      if (last !== undefined && position === 1)
        yield { ...last, previous: LINE_NUMBER_FOR_STORED_POINTS };
      if (last !== undefined && position > 0) yield { ...row, previous: last.line };
      last = row;
    }
  }

  /**
   * Chooses fields that would separate the colliding rows as tags. An identifier has about as many
   * distinct values as there are rows per timestamp, while a measured value has many more.
   */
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
    // Leave at least one field, which every point needs.
    for (const name of candidates.slice(0, 20)) {
      if (tags.length + 1 >= names.size) break;
      if (keyCount([...tags, name]) > keyCount(tags)) tags.push(name);
    }
    return tags;
  }
}
