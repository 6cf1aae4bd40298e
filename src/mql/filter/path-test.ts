/**
 * Applies a condition to a dotted path, which may pass through arrays. These are MongoDB's rules:
 *
 *   - At the end of a path, an array matches if one of its elements or the whole array matches.
 *     $size and $elemMatch test only the whole array.
 *   - In the middle of a path, the remaining path is looked up in each element that is a document.
 *     An absent field counts as missing. Other elements and empty arrays are ignored.
 *   - A numeric component is a field name or an array index. If the path ends with an index, that
 *     element is tested as it is, and is not traversed even if it is an array.
 */
import { countCpuWork } from "../../base/work-meter.ts";
import { endOfValue } from "../../bson/read.ts";
import { bsonTypes } from "../../bson/types.ts";
import { compileFieldsTest } from "./field-test.ts";
import { offsetAfterName, MISSING_TYPE } from "./value-test.ts";
import type { DocumentTest, ValueTest } from "./value-test.ts";

/**
 * Records the array position of the last match, for the positional operator "$" in updates and
 * projections.
 */
export interface MatchPosition {
  /** The index in the outermost array that was traversed, or -1 if there was no array. */
  position: number;
}

export interface LeafCondition {
  readonly test: ValueTest;
  /** Whether an array at the end of the path matches if one of its elements does. */
  readonly opensArrays: boolean;
  readonly place: MatchPosition;
}

const index = /^(?:0|[1-9]\d{0,9})$/;

/** The tests for the remaining path, one for documents and one for arrays. */
interface RemainingPathTests {
  /** The test for a document, or undefined if the path ends here. */
  readonly inDocument: DocumentTest | undefined;
  readonly inArray: DocumentTest;
}

/**
 * Returns the test for the value of a path's first component. `rest` holds the remaining
 * components.
 */
export function compilePathTest(rest: readonly string[], end: LeafCondition): ValueTest {
  // The tests are built from the last component backwards, so that each is compiled only once, even
  // in long paths.
  let below: RemainingPathTests = { inDocument: undefined, inArray: () => false };
  let test = end.opensArrays ? elementsTest(end) : end.test;
  for (const name of rest.toReversed()) {
    const inDocument = compileFieldsTest([{ name, test }]);
    below = { inDocument, inArray: arrayTest(name, { inDocument, below, end }) };
    test = nestedTest(below, end.test);
  }
  return test;
}

/** Tests a value in the middle of a path. Below a scalar, the remaining path counts as missing. */
function nestedTest({ inDocument, inArray }: RemainingPathTests, test: ValueTest): ValueTest {
  return (bytes, type, at) => {
    if (type === bsonTypes.document) return inDocument?.(bytes, at) === true;
    return type === bsonTypes.array ? inArray(bytes, at) : test(bytes, MISSING_TYPE, at);
  };
}

/**
 * Counts the work on an array, which each condition reads again, and returns `result`. Counting
 * inside the loop would double its time.
 */
export function afterElements<T>(count: number, result: T): T {
  countCpuWork(count / 2);
  return result;
}

/** Tests each element of an array, and then the array as a whole. */
function elementsTest({ test, place }: LeafCondition): ValueTest {
  return (bytes, type, at) => {
    if (type !== bsonTypes.array) return test(bytes, type, at);
    let next = at + 4;
    for (let each = 0; ; each++) {
      const element = bytes[next] as number;
      if (element === 0) return afterElements(each, test(bytes, type, at));
      const valueAt = offsetAfterName(bytes, next + 1);
      if (test(bytes, element, valueAt)) {
        place.position = each;
        return afterElements(each, true);
      }
      next = endOfValue(bytes, element, valueAt);
    }
  };
}

interface ArrayStep {
  /** Tests the current component and the remaining path in an element that is a document. */
  readonly inDocument: DocumentTest;
  /** The tests for the path after the current component. */
  readonly below: RemainingPathTests;
  readonly end: LeafCondition;
}

/** Applies a path component and the remaining path to an array. */
function arrayTest(name: string, { inDocument, below, end }: ArrayStep): DocumentTest {
  const wanted = index.test(name) ? Number(name) : -1;
  const atIndex = indexTest(below, end.test);
  const { place } = end;
  return (bytes, at) => {
    let next = at + 4;
    for (let each = 0; ; each++) {
      const type = bytes[next] as number;
      if (type === 0) return afterElements(each, false);
      const valueAt = offsetAfterName(bytes, next + 1);
      if (type === bsonTypes.document && inDocument(bytes, valueAt)) {
        place.position = each;
        return afterElements(each, true);
      }
      if (each === wanted && atIndex(bytes, type, valueAt)) return afterElements(each, true);
      next = endOfValue(bytes, type, valueAt);
    }
  };
}

/**
 * Tests the element that a numeric path component selects. Its index is not recorded as the match
 * position.
 */
function indexTest({ inDocument, inArray }: RemainingPathTests, test: ValueTest): ValueTest {
  if (inDocument === undefined) return test;
  return (bytes, type, at) => {
    if (type === bsonTypes.document) return inDocument(bytes, at);
    return type === bsonTypes.array && inArray(bytes, at);
  };
}
