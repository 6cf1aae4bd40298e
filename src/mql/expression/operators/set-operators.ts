/** Implements the operators that treat arrays as sets, ignoring order and duplicates. */
import { countCpuWork } from "../../../base/work-meter.ts";
import { isArray, typeNameOfValue } from "../../../bson/types.ts";
import type { BsonArray, BsonValue } from "../../../bson/types.ts";
import { LargeMap } from "../../../base/large-map.ts";
import { mqlError } from "../../mql-error.ts";
import {
  interruptibleLoop,
  finishOperatorInterruptibly,
  shouldYieldToEventLoop,
  trackRetainedBytes,
} from "../../pauses.ts";
import { encodeGroupKeyIfSmall, encodeGroupKeyInSteps } from "../../pipeline/group-key.ts";
import { mergeSortInSteps } from "../../sorted-runs.ts";
import type { Pausable } from "../../steps.ts";
import { defineBinaryOperator, defineUnaryOperator, defineVariadicOperator } from "../operator.ts";
import type { OperatorCallContext, OperatorCompiler, OperatorTable } from "../operator.ts";
import { isNullish } from "../scope.ts";
import type { ValueOrMissing } from "../scope.ts";
import { isTruthy } from "./condition-operators.ts";

export const setOperators: OperatorTable = {
  $setEquals: defineVariadicOperator((values, call) =>
    finishOperatorInterruptibly(areEqual(values, counted(values, call))),
  ),
  $setUnion: defineVariadicOperator((values, call) =>
    finishOperatorInterruptibly(union(values, counted(values, call))),
  ),
  $setIntersection: defineVariadicOperator((values, call) => {
    return finishOperatorInterruptibly(intersection(values, counted(values, call)));
  }),
  $setDifference: defineBinaryOperator((a, b, call) => {
    if (isNullish(a) || isNullish(b)) return null;
    const arrays = bothOf([a, b], "$setDifference", [17048, 17049]);
    return finishOperatorInterruptibly(difference(arrays, counted(arrays, call)));
  }),
  $setIsSubset: defineBinaryOperator((a, b, call) => {
    const arrays = bothOf([a, b], "$setIsSubset", [17046, 17042]);
    return finishOperatorInterruptibly(isSubset(arrays, counted(arrays, call)));
  }),
  $allElementsTrue: elements(17040, false),
  $anyElementTrue: elements(17041, true),
};

interface Member {
  /** An order-preserving key that equal values share. */
  readonly key: string;
  readonly value: BsonValue;
}

type ValueSet = LargeMap<Member>;

/** The CPU cost, in `cpuWorkMeter` units, of building a key and looking it up. */
const MEMBER_WORK = 8;
/** The estimated memory use of a set member, excluding the characters of its key. */
const MEMBER_BYTES = 100;

function counted(
  values: readonly ValueOrMissing[],
  call: OperatorCallContext,
): OperatorCallContext {
  for (const value of values) if (isArray(value)) call.scope.work.count(value.length);
  return call;
}

interface Adding {
  readonly into?: ValueSet;
  readonly isWanted?: ((key: string) => boolean) | undefined;
}

function* setOf(
  array: BsonArray,
  { scope }: OperatorCallContext,
  adding: Adding = {},
): Pausable<ValueSet> {
  const { into = new LargeMap<Member>(), isWanted } = adding;
  const { collation } = scope.query;
  for (const value of array) {
    const key =
      encodeGroupKeyIfSmall(value, collation) ?? (yield* encodeGroupKeyInSteps(value, collation));
    if (into.get(key) === undefined && isWanted?.(key) !== false) {
      into.add(key, { key, value });
      trackRetainedBytes(MEMBER_BYTES + key.length);
    }
    countCpuWork(MEMBER_WORK);
    if (shouldYieldToEventLoop()) yield undefined;
  }
  return into;
}

function* areEqual(
  values: readonly ValueOrMissing[],
  call: OperatorCallContext,
): Pausable<boolean> {
  if (values.length < 2) {
    throw mqlError(17045, `$setEquals needs at least two arguments had: ${values.length}`);
  }
  const [first = [], ...others] = values.map((value) => operandOf(value, "$setEquals", 17044));
  const all = yield* setOf(first, call);
  for (const other of others) {
    let hasMore = false;
    const isWanted = (key: string): boolean => !(hasMore ||= all.get(key) === undefined);
    const common = yield* setOf(other, call, { isWanted });
    if (hasMore || common.size !== all.size) return false;
  }
  return true;
}

function* union(
  values: readonly ValueOrMissing[],
  call: OperatorCallContext,
): Pausable<ValueOrMissing> {
  const into: ValueSet = new LargeMap();
  for (const value of values) {
    if (isNullish(value)) return null;
    yield* setOf(operandOf(value, "$setUnion", 17043), call, { into });
  }
  return yield* sorted(into.values());
}

function* intersection(
  values: readonly ValueOrMissing[],
  call: OperatorCallContext,
): Pausable<ValueOrMissing> {
  let common: readonly Member[] | undefined;
  for (const value of values) {
    if (isNullish(value)) return null;
    const set = yield* setOf(operandOf(value, "$setIntersection", 17047), call);
    common = common === undefined ? set.values() : yield* within(common, set);
  }
  return yield* sorted(common ?? []);
}

function* within(members: readonly Member[], set: ValueSet): Pausable<readonly Member[]> {
  const found: Member[] = [];
  for (const member of members) {
    if (set.get(member.key) !== undefined) found.push(member);
    countCpuWork(MEMBER_WORK);
    if (shouldYieldToEventLoop()) yield undefined;
  }
  return found;
}

type Pair = readonly [BsonArray, BsonArray];

function* difference([from, without]: Pair, call: OperatorCallContext): Pausable<BsonArray> {
  const removed = yield* setOf(without, call);
  const rest = yield* setOf(from, call, { isWanted: (key) => removed.get(key) === undefined });
  return rest.values().map(({ value }) => value);
}

function* isSubset(arrays: Pair, call: OperatorCallContext): Pausable<boolean> {
  return (yield* difference(arrays, call)).length === 0;
}

function* sorted(members: readonly Member[]): Pausable<BsonArray> {
  const inOrder = yield* mergeSortInSteps(members, (a, b) => (a.key < b.key ? -1 : 1));
  return inOrder.map(({ value }) => value);
}

function operandOf(value: ValueOrMissing, name: string, code: number): BsonArray {
  if (isArray(value)) return value;
  const text = `All operands of ${name} must be arrays. One argument is of type`;
  throw mqlError(code, `${text}: ${typeNameOfValue(value)}`);
}

function bothOf(
  values: readonly [ValueOrMissing, ValueOrMissing],
  name: string,
  codes: readonly [number, number],
): readonly [BsonArray, BsonArray] {
  const [first, second] = values.map((value, at) => {
    if (isArray(value)) return value;
    const which = at === 0 ? "First" : "Second";
    const text = `both operands of ${name} must be arrays. ${which} argument is of type`;
    throw mqlError(codes[at] as number, `${text}: ${typeNameOfValue(value)}`);
  });
  return [first as BsonArray, second as BsonArray];
}

/**
 * Declares $allElementsTrue or $anyElementTrue. Evaluation stops at the first element whose truth
 * value is `decisive`.
 */
function elements(code: number, decisive: boolean): OperatorCompiler {
  return defineUnaryOperator((value, { name }) => {
    if (!isArray(value)) {
      throw mqlError(code, `${name}'s argument must be an array, but is ${typeNameOfValue(value)}`);
    }
    let isDecided = false;
    const visit = (at: number): boolean => (isDecided = isTruthy(value[at]) === decisive);
    return interruptibleLoop(value.length, visit, () => isDecided === decisive);
  });
}
