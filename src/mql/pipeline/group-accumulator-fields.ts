/** Compiles and evaluates the accumulator fields of $group, $bucket and $bucketAuto. */
import { isArray, isDocument } from "../../bson/types.ts";
import type { BsonArray, BsonDocument, BsonValue } from "../../bson/types.ts";
import type { CompiledAccumulator } from "../expression/accumulator.ts";
import { accumulatorNeedsInput } from "../expression/accumulator.ts";
import { compileAccumulator } from "../expression/accumulators.ts";
import type { Variables } from "../expression/expression.ts";
import type { ValueOrMissing } from "../expression/scope.ts";
import type { ValueAccumulator } from "../expression/value-accumulators.ts";
import { LARGE_VALUE_BYTES } from "../large-values.ts";
import type { MqlDocument } from "../mql-document.ts";
import { isDecoded } from "../mql-document.ts";
import { mqlError } from "../mql-error.ts";
import { shouldYieldToEventLoop } from "../pauses.ts";
import type { Pausable } from "../steps.ts";
import { TopLevelFieldReader } from "./top-level-field-reader.ts";
import { isSlowToCompare } from "./group-key.ts";
import type { StageContext } from "./stage.ts";
import { unionOfFields, variablesOf } from "./stage.ts";

interface GroupField {
  readonly name: string;
  readonly operator: string;
  readonly rule: CompiledAccumulator;
  /** Whether the accumulator uses constant memory. */
  readonly isSmall: boolean;
  /** The input's field index in `TopLevelFieldReader`, if the input is a plain top-level field. */
  readonly slot: number | undefined;
}

/** The accumulators of one group, in field order. */
export type GroupAccumulators = ValueAccumulator[];

export interface AccumulatorInputs {
  readonly slots: TopLevelFieldReader;
  /**
   * The group's accumulators, or undefined if the group is not known yet, in which case all inputs
   * are evaluated.
   */
  values: GroupAccumulators | undefined;
  readonly into: ValueOrMissing[];
}

export class GroupAccumulatorFields {
  /** The top-level fields that the accumulators read, or undefined if they may read any field. */
  readonly reads: ReadonlySet<string> | undefined;
  /** Whether any accumulator grows with its input and can be emptied by drain(). */
  readonly canDrain: boolean;
  /** The fixed memory overhead of one group's accumulators, in addition to their `heldBytes`. */
  readonly emptyBytes: number;
  readonly #fields: readonly GroupField[];
  readonly #slotNames: string[];
  readonly #variables: Variables;

  /** If `keyField` is given, it gets field index 0 in `TopLevelFieldReader`. */
  constructor(spec: BsonDocument, context: StageContext, keyField?: string) {
    this.#slotNames = keyField === undefined ? [] : [keyField];
    this.#variables = variablesOf(context);
    this.#fields = [...spec].map(([name, value]) => this.#compile(name, value, context));
    this.reads = unionOfFields(this.#fields.map(({ rule }) => rule.input.fields));
    this.emptyBytes = this.#fields.reduce((sum, { operator }) => sum + emptyBytesOf(operator), 0);
    this.canDrain = this.#fields.some(({ operator }) => collecting.has(operator));
  }

  #compile(name: string, value: BsonValue, context: StageContext): GroupField {
    const [operator, argument] = accumulatorOf(name, value);
    const rule = compileAccumulator(operator, argument, context);
    const field = referencedTopLevelField(argument);
    const slot = field === undefined ? undefined : this.#slotOf(field);
    return { name, operator, rule, slot, isSmall: smallAccumulators.has(operator) };
  }

  #slotOf(field: string): number {
    const slot = this.#slotNames.indexOf(field);
    return slot < 0 ? this.#slotNames.push(field) - 1 : slot;
  }

  /** Creates the reader of top-level input fields for one run of the stage. */
  slots(): TopLevelFieldReader {
    return new TopLevelFieldReader(this.#slotNames);
  }

  /**
   * Creates the accumulators of a new group. `key` is the group key, if accumulators may refer to
   * it.
   */
  create(key?: BsonValue): GroupAccumulators {
    return this.#fields.map(({ rule }) => rule.create(key));
  }

  /**
   * Evaluates the accumulator inputs for a document, which must already be loaded into `slots`. It
   * changes only `into`, so it can be interrupted.
   */
  readInputs(document: MqlDocument, { slots, values, into }: AccumulatorInputs): void {
    const fields = this.#fields;
    // Read the fields of a large document through expressions instead of `slots`, because
    // expressions can yield to the event loop while they decode.
    const hasSlots = isDecoded(document) || document.length <= LARGE_VALUE_BYTES;
    for (let at = 0; at < fields.length; at++) {
      const { slot, rule, isSmall } = fields[at] as GroupField;
      const accumulator = isSmall ? undefined : values?.[at];
      if (accumulator !== undefined && !accumulatorNeedsInput(accumulator, document))
        into[at] = undefined;
      else if (slot !== undefined && hasSlots) into[at] = slots.value(slot);
      else into[at] = rule.input.evaluate(document, this.#variables);
    }
  }

  /** Adds the inputs of one document to a group, and returns the group's growth in bytes. */
  add(values: GroupAccumulators, inputs: readonly ValueOrMissing[]): number {
    const fields = this.#fields;
    let more = 0;
    for (let at = 0; at < fields.length; at++) {
      const { isSmall } = fields[at] as GroupField;
      const accumulator = values[at] as ValueAccumulator;
      const before = isSmall ? 0 : accumulator.heldBytes;
      accumulator.add(inputs[at]);
      if (!isSmall) more += accumulator.heldBytes - before;
    }
    return more;
  }

  /** Whether the inputs need addInSteps(). */
  hasLarge(values: GroupAccumulators, inputs: readonly ValueOrMissing[]): boolean {
    for (let at = 0; at < inputs.length; at++) {
      const input = inputs[at] ?? null;
      if (typeof input === "object" && values[at]?.addInSteps === undefined) continue;
      if (isSlowToCompare(input)) return true;
    }
    return false;
  }

  /** Works like add(), but yields to the event loop while it processes large inputs. */
  *addInSteps(values: GroupAccumulators, inputs: readonly ValueOrMissing[]): Pausable<number> {
    let more = 0;
    for (const [at, accumulator] of values.entries()) {
      const input = inputs[at];
      const before = accumulator.heldBytes;
      const isLarge = input !== undefined && isSlowToCompare(input);
      if (isLarge && accumulator.addInSteps) yield* accumulator.addInSteps(input);
      else accumulator.add(input);
      more += accumulator.heldBytes - before;
      if (shouldYieldToEventLoop()) yield undefined;
    }
    return more;
  }

  /**
   * Packs inputs into a document whose field names are their indexes. Missing inputs are omitted.
   */
  static pack(inputs: readonly ValueOrMissing[]): Map<string, BsonValue> {
    const document = new Map<string, BsonValue>();
    for (const [at, input] of inputs.entries()) {
      if (input !== undefined) document.set(String(at), input);
    }
    return document;
  }

  unpack(document: BsonDocument): readonly ValueOrMissing[] {
    return this.#fields.map((_, at) => document.get(String(at)));
  }

  /**
   * Empties the accumulators that grow. Returns the index of each, with the inputs that would
   * restore its state.
   */
  drain(values: GroupAccumulators, key: BsonValue): readonly (readonly [number, BsonArray])[] {
    const taken: (readonly [number, BsonArray])[] = [];
    for (const [at, { operator, rule }] of this.#fields.entries()) {
      const accumulator = values[at] as ValueAccumulator;
      if (!collecting.has(operator) || accumulator.heldBytes === 0) continue;
      const result = accumulator.result() ?? null;
      taken.push([at, isArray(result) ? result : [result]]);
      values[at] = rule.create(key);
    }
    return taken;
  }

  /** Writes the results of a group into a document. Missing results become null. */
  results(values: GroupAccumulators, document: Map<string, BsonValue>): void {
    this.#fields.forEach(({ name }, at) => {
      document.set(name, values[at]?.result() ?? null);
    });
  }
}

/** The accumulators whose state can be restored by adding their result to an empty accumulator. */
const collecting: ReadonlySet<string> = new Set([
  "$addToSet",
  "$firstN",
  "$lastN",
  "$maxN",
  "$mergeObjects",
  "$minN",
  "$push",
]);

const smallAccumulators: ReadonlySet<string> = new Set([
  "$avg",
  "$count",
  "$stdDevPop",
  "$stdDevSamp",
  "$sum",
]);

/**
 * Returns the memory of an empty accumulator as measured in V8: its objects, its closures and the
 * initial capacity of its arrays and maps.
 */
function emptyBytesOf(operator: string): number {
  if (/^\$(top|bottom)/.test(operator)) return 1_200;
  if (collecting.has(operator) || operator === "$median" || operator === "$percentile") return 220;
  return 50;
}

function accumulatorOf(name: string, value: BsonValue): readonly [string, BsonValue] {
  if (!isDocument(value))
    throw mqlError(40234, `The field '${name}' must be an accumulator object`);
  if (name.includes(".")) {
    throw mqlError(40235, `The field name '${name}' cannot contain '.'`);
  }
  if (name.startsWith("$")) {
    throw mqlError(40236, `The field name '${name}' cannot be an operator name`);
  }
  const [entry] = value;
  if (entry === undefined || value.size !== 1) {
    throw mqlError(40238, `The field '${name}' must specify one accumulator`);
  }
  return entry;
}

/** Returns the field name if an expression is just a reference to a top-level field. */
export function referencedTopLevelField(expression: BsonValue): string | undefined {
  const isPlain = typeof expression === "string" && /^\$[^$.][^.]*$/.test(expression);
  return isPlain ? expression.slice(1) : undefined;
}
