/** Finds several fields of an encoded document in one pass and tests their values. */
import { endOfValue } from "../../bson/read.ts";
import { combineConditions } from "./condition-list.ts";
import { offsetAfterName, hasBytesAt, MISSING_TYPE } from "./value-test.ts";
import type { DocumentTest, ValueTest } from "./value-test.ts";

export interface FieldTest {
  readonly name: string;
  readonly test: ValueTest;
}

/** The maximum number of fields per pass, limited by the bit mask that tracks them. */
const FIELDS_MAX = 30;
/** Selects the low five bits of a byte, which distinguish the letters of the alphabet. */
const LETTER_MASK = 31;
const NO_CANDIDATES: readonly number[] = Array.from({ length: LETTER_MASK + 1 }, () => 0);

/**
 * Returns a test that passes if every field passes its test. The names must be distinct. If a
 * document repeats a name, the first occurrence counts.
 */
export function compileFieldsTest(fields: readonly FieldTest[]): DocumentTest {
  const [first, ...others] = fields;
  if (first === undefined) return () => true;
  if (others.length === 0) return oneField(first);
  if (fields.length <= FIELDS_MAX) return severalFields(fields);
  const parts: DocumentTest[] = [];
  for (let at = 0; at < fields.length; at += FIELDS_MAX) {
    parts.push(severalFields(fields.slice(at, at + FIELDS_MAX)));
  }
  return combineConditions(parts, false);
}

/**
 * Tests a single field. Each stored name is compared while it is scanned, so it is read only once.
 */
function oneField({ name: text, test }: FieldTest): DocumentTest {
  const name = Buffer.from(`${text}\0`, "utf8");
  const { length } = name;
  return (bytes, at) => {
    let next = at + 4;
    for (;;) {
      const type = bytes[next++] as number;
      if (type === 0) return test(bytes, MISSING_TYPE, next);
      let same = 0;
      while (same < length && bytes[next] === name[same]) {
        next++;
        same++;
      }
      if (same === length) return test(bytes, type, next);
      next = endOfValue(bytes, type, offsetAfterName(bytes, next));
    }
  };
}

/** Tests several fields. The scan stops when a test fails or all fields have been found. */
function severalFields(fields: readonly FieldTest[]): DocumentTest {
  const names = fields.map(({ name }) => Buffer.from(`${name}\0`, "utf8"));
  const tests = fields.map(({ test }) => test);
  const all = 2 ** fields.length - 1;
  // Maps the first byte of a name to a bit mask of candidate fields, which nearly always has at
  // most one bit set. It is not a typed array, because allocating one costs more than testing the
  // single document that most requests read.
  const candidates = NO_CANDIDATES.slice();
  for (const [at, name] of names.entries()) {
    const first = (name[0] as number) & LETTER_MASK;
    candidates[first] = (candidates[first] as number) | (1 << at);
  }
  return (bytes, at) => {
    let wanted = all;
    let next = at + 4;
    for (;;) {
      const type = bytes[next++] as number;
      if (type === 0) break;
      let open = (candidates[(bytes[next] as number) & LETTER_MASK] as number) & wanted;
      const valueAt = offsetAfterName(bytes, next);
      while (open !== 0) {
        const each = 31 - Math.clz32(open);
        if (hasBytesAt(bytes, next, names[each] as Buffer)) {
          if (!(tests[each] as ValueTest)(bytes, type, valueAt)) return false;
          wanted &= ~(1 << each);
          if (wanted === 0) return true;
          break;
        }
        open &= ~(1 << each);
      }
      next = endOfValue(bytes, type, valueAt);
    }
    while (wanted !== 0) {
      const each = 31 - Math.clz32(wanted);
      if (!(tests[each] as ValueTest)(bytes, MISSING_TYPE, next)) return false;
      wanted &= ~(1 << each);
    }
    return true;
  };
}
