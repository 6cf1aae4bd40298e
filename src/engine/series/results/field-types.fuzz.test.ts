/**
 * Checks field types against a simple model. In each week a field has the type of its first value,
 * only values of another type are rejected, and a SELECT returns the type with the highest
 * precedence in its range.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { openQueryFixture } from "../../../../test/support/query-fixture.ts";
import type { QueryFixture } from "../../../../test/support/query-fixture.ts";
import { convertFieldValue } from "../../../models/series/columns/convert-column.ts";
import { fieldTypeCodes, fieldTypeNames } from "../../../models/series/columns/field-type.ts";
import type { FieldTypeName } from "../../../models/series/columns/field-type.ts";

/** This is a Monday, the day on which InfluxDB's weekly shard groups begin. */
const MONDAY_S = Date.parse("2026-01-05T00:00:00Z") / 1000;
const WEEK_S = 7 * 86_400;
const WEEKS = 4;

type Value = number | string | boolean;

interface Typed {
  readonly type: FieldTypeName;
  readonly value: Value;
}

const values: readonly (readonly [text: string, Typed])[] = [
  ["1i", { type: "integer", value: 1 }],
  ["-7i", { type: "integer", value: -7 }],
  ["2.5", { type: "float", value: 2.5 }],
  ["-1", { type: "float", value: -1 }],
  ['"a"', { type: "string", value: "a" }],
  ['"8"', { type: "string", value: "8" }],
  ["t", { type: "boolean", value: true }],
  ["F", { type: "boolean", value: false }],
];

class Model {
  readonly #points = new Map<number, Map<string, Typed>>();
  /** The expected types, by week and field. */
  readonly #types = new Map<string, FieldTypeName>();
  readonly #set = new Map<string, FieldTypeName>();

  /** Whether the point is stored. */
  write(time: number, field: string, given: Typed): boolean {
    const place = `${weekOf(time)} ${field}`;
    const type = this.#set.get(field) ?? this.#types.get(place) ?? given.type;
    if (type !== given.type && !(type === "float" && given.type === "integer")) return false;
    this.#types.set(place, type);
    const point = this.#points.get(time) ?? new Map<string, Typed>();
    this.#points.set(time, point.set(field, { type, value: given.value }));
    return true;
  }

  setType(field: string, type: FieldTypeName): boolean {
    const isKnown = this.typesOf(field, 0).length > 0;
    if (isKnown) this.#set.set(field, type);
    return isKnown;
  }

  typesOf(field: string, fromWeek: number): readonly FieldTypeName[] {
    const set = this.#set.get(field);
    if (set !== undefined) return [set];
    return fieldTypeNames.filter((type) => {
      return [...this.#types].some(([place, each]) => {
        const [week, name] = place.split(" ");
        return each === type && name === field && Number(week) >= fromWeek;
      });
    });
  }

  rows(fields: readonly string[], fromWeek: number): (Value | null)[][] {
    const rows: (Value | null)[][] = [];
    for (const [time, point] of [...this.#points].sort(([a], [b]) => a - b)) {
      if (weekOf(time) < fromWeek) continue;
      const row = fields.map((field) => this.#shown(field, point.get(field), fromWeek));
      if (row.some((value) => value !== null)) rows.push([time, ...row]);
    }
    return rows;
  }

  #shown(field: string, stored: Typed | undefined, fromWeek: number): Value | null {
    const [strongest] = this.typesOf(field, fromWeek);
    if (stored === undefined || strongest === undefined) return null;
    if (this.#set.has(field)) {
      const converted = convertFieldValue(stored.value, fieldTypeCodes[strongest]);
      return typeof converted === "bigint" ? null : (converted ?? null);
    }
    const isFit = strongest === stored.type || (strongest === "float" && stored.type === "integer");
    return isFit ? stored.value : null;
  }
}

function weekOf(time: number): number {
  return Math.floor((time - MONDAY_S) / WEEK_S);
}

const field = fc.constantFrom("v", "w");
const line = fc.record({
  // Each week has two times, one on each side of the boundary between storage windows.
  time: fc.nat(WEEKS * 2 - 1).map((half) => MONDAY_S + half * (WEEK_S / 2) + 3600),
  field,
  value: fc.constantFrom(...values),
});
const step = fc.oneof(
  { weight: 8, arbitrary: fc.array(line, { minLength: 1, maxLength: 6 }) },
  fc.record({ field, type: fc.constantFrom(...fieldTypeNames) }),
  fc.constantFrom("seal" as const, "merge" as const, "read anew" as const),
);

async function check({ ask }: QueryFixture, model: Model): Promise<void> {
  const names = ["v", "w"].filter((name) => model.typesOf(name, 0).length > 0);
  if (names.length === 0) return;
  const keys = names.flatMap((name) => {
    return model
      .typesOf(name, 0)
      .toSorted()
      .map((type) => [name, type]);
  });
  assert.deepEqual(rowsOf(await ask("SHOW FIELD KEYS")), keys);
  for (const week of [0, 2]) {
    const from = MONDAY_S + week * WEEK_S;
    const found = rowsOf(await ask(`SELECT v, w FROM m WHERE time >= ${from}s`));
    const rows = found.map(([time, ...row]) => [Number(time) / 1e9, ...row]);
    assert.deepEqual(rows, model.rows(["v", "w"], week), `from week ${week}`);
  }
}

function rowsOf(answer: string): readonly (readonly unknown[])[] {
  if (answer === "") return [];
  const { series } = JSON.parse(`{${answer}}`) as { series?: { values: unknown[][] }[] };
  return series?.[0]?.values ?? [];
}

test("fields have the types of a plain model, whatever is written, set and merged", async () => {
  await fc.assert(
    fc.asyncProperty(fc.array(step, { minLength: 1, maxLength: 8 }), async (steps) => {
      const fixture = await openQueryFixture();
      const { models, shard, writes, ask } = fixture;
      const model = new Model();
      for (const each of steps) {
        if (each === "read anew") models.catalog.load(shard.tip);
        else if (typeof each === "string") await models.storage[each]();
        else if (Array.isArray(each)) {
          const stored = each.filter(({ time, field: name, value: [, typed] }) => {
            return model.write(time, name, typed);
          });
          const lines = each.map(({ time, field: name, value: [text] }) => {
            return `m ${name}=${text} ${time}`;
          });
          const request = { database: "db", precision: "s", lines: Buffer.from(lines.join("\n")) };
          const report = await writes.write(request);
          assert.deepEqual(
            [report.stored, report.dropped],
            [stored.length, each.length - stored.length],
          );
        } else {
          const text = `ALTER MEASUREMENT m FIELD ${each.field} SET TYPE ${each.type}`;
          const isSet = model.setType(each.field, each.type);
          assert.equal((await ask(text)) === "", isSet, text);
        }
      }
      await check(fixture, model);
      await models.storage.close();
    }),
    { numRuns: 60 },
  );
});
