/**
 * Executes $group. Groups are kept in a hash table until it reaches the stage's memory budget.
 * After that, the accumulator inputs of new groups go to an external sort, and accumulators that
 * grow, such as $push, are periodically emptied into the same sort.
 *
 * The sort is stable and ordered by group key. At the end, each group therefore receives its values
 * in their original order, and no partial results have to be merged.
 */
import { countCpuWork } from "../../base/work-meter.ts";
import type { BsonArray, BsonDocument, BsonValue } from "../../bson/types.ts";
import type { Expression } from "../expression/expression.ts";
import type { ValueOrMissing } from "../expression/scope.ts";
import type { ValueAccumulator } from "../expression/value-accumulators.ts";
import { LargeMap } from "../../base/large-map.ts";
import { decodeDocumentInSteps } from "../large-values.ts";
import type { MqlDocument } from "../mql-document.ts";
import {
  tryWithoutYielding,
  shouldYieldToEventLoop,
  computeInSlices,
  workBudgetExceeded,
} from "../pauses.ts";
import type { SpillSettings } from "../query-context.ts";
import { ExternalSort } from "../spill/external-sort.ts";
import { byteKeyOrder } from "../spill/key-order.ts";
import type { PausableIterable, Pausable } from "../steps.ts";
import { measureValueMemory } from "../value-memory.ts";
import { BytesMap } from "./bytes-map.ts";
import { GroupAccumulatorFields } from "./group-accumulator-fields.ts";
import type { GroupAccumulators, AccumulatorInputs } from "./group-accumulator-fields.ts";
import { encodeGroupKeyInterruptibly, isSlowToCompare } from "./group-key.ts";
import { StageMemoryTracker, spillSettingsOf } from "./stage-memory.ts";
import { shouldYieldAfterDocument, variablesOf } from "./stage.ts";
import type { StageContext } from "./stage.ts";

export interface GroupPlan {
  readonly id: Expression;
  /** The name of the field, if the group key is a plain top-level field. */
  readonly keyField: string | undefined;
  readonly fields: GroupAccumulatorFields;
  readonly context: StageContext;
}

interface Group {
  readonly key: string;
  /** The group's `_id`, taken from its first document. */
  readonly id: BsonValue;
  readonly values: GroupAccumulators;
  /** Whether some of the group's values were spilled to the external sort. */
  isSplit: boolean;
}

/** The memory overhead of a group and its map entry, excluding its values. */
const GROUP_BYTES = 160;
/** The maximum number of groups that are also indexed by the encoded bytes of their key. */
const RAW_KEYS_MAX = 20_000;
/** The maximum size of a key that is indexed by its encoded bytes. */
const RAW_KEY_BYTES_MAX = 64;
/** The maximum number of accumulator values in one record of the external sort. */
const RECORD_VALUES = 256;
/**
 * The fraction of the budget that the hash table may use. The heap grows to several times its live
 * size between collections.
 */
const TABLE_PART = 1 / 2;
/** The fraction of its budget that the stage may use even when memory is scarce. */
const SCARCE_PART = 1 / 16;
const VALUE_WORK = 8;

export function* groupDocuments(
  documents: PausableIterable<MqlDocument>,
  plan: GroupPlan,
): PausableIterable<MqlDocument> {
  const groups = new GroupTable(plan);
  const { read } = groups;
  try {
    for (const document of documents) {
      if (document === undefined || shouldYieldAfterDocument(document)) yield undefined;
      if (document === undefined) continue;
      if (tryWithoutYielding(read, document) === workBudgetExceeded)
        yield* computeInSlices(read, document);
      const rest = groups.add();
      if (rest !== undefined) yield* rest;
    }
    yield* groups.results();
  } finally {
    groups.close();
  }
}

class GroupTable {
  readonly #plan: GroupPlan;
  readonly #memoryTracker: StageMemoryTracker;
  readonly #spilling: SpillSettings | undefined;
  readonly #groups = new LargeMap<Group>();
  /** Groups indexed by the encoded bytes of their key, so that most keys need not be decoded. */
  readonly #byBytes = new BytesMap<Group>();
  /**
   * The external sort. It is created at the first spill, after which the table accepts no new
   * groups.
   */
  #sort: ExternalSort<string> | undefined;
  /** The memory that remained in use after the last spill. */
  #keptBytes = 0;
  /** The results of the last read() call. */
  readonly #inputs: AccumulatorInputs;
  #group: Group | undefined;
  #id: ValueOrMissing;
  #key = "";

  constructor(plan: GroupPlan) {
    this.#plan = plan;
    this.#memoryTracker = new StageMemoryTracker("$group", plan.context.memory, true);
    this.#spilling = spillSettingsOf(plan.context.memory);
    this.#inputs = { slots: plan.fields.slots(), values: undefined, into: [] };
  }

  /** Finds the group and the inputs of a document. It changes no group, so it can be repeated. */
  readonly read = (document: MqlDocument): void => {
    const inputs = this.#inputs;
    inputs.slots.load(document);
    this.#group = this.#find(document);
    inputs.values = this.#group?.values;
    this.#plan.fields.readInputs(document, inputs);
  };

  #find(document: MqlDocument): Group | undefined {
    const { id, keyField, context } = this.#plan;
    const { slots } = this.#inputs;
    const raw = keyField === undefined ? undefined : slots.raw(0);
    const isShort = raw !== undefined && raw.end - raw.at <= RAW_KEY_BYTES_MAX;
    const known = isShort ? this.#byBytes.get(raw) : undefined;
    if (known !== undefined) return known;
    this.#id = isShort ? slots.value(0) : id.evaluate(document, variablesOf(context));
    this.#key = encodeGroupKeyInterruptibly(this.#id ?? null, context.collation);
    const group = this.#groups.get(this.#key);
    const isRemembered = isShort && group !== undefined && this.#byBytes.size < RAW_KEYS_MAX;
    if (isRemembered) this.#byBytes.add(raw, group);
    return group;
  }

  /**
   * Adds the document that was read last to its group. If a generator is returned, the caller must
   * run it before reading the next document.
   */
  add(): Pausable<void> | undefined {
    const { into: inputs } = this.#inputs;
    let group = this.#group;
    if (group === undefined) {
      const id = this.#id ?? null;
      if (this.#sort !== undefined) {
        const isFull = this.#sort.add(this.#key, GroupAccumulatorFields.pack(inputs).set("id", id));
        return isFull ? this.#sort.flush() : undefined;
      }
      group = this.#create(this.#key, id);
      this.#groups.add(this.#key, group);
    }
    if (this.#plan.fields.hasLarge(group.values, inputs)) return this.#addLarge(group, inputs);
    const more = this.#plan.fields.add(group.values, inputs);
    if (more === 0 && group === this.#group) return undefined;
    this.#memoryTracker.add(more);
    return this.#isOverBudget() ? this.#spill() : undefined;
  }

  *#addLarge({ values }: Group, inputs: readonly ValueOrMissing[]): Pausable<void> {
    this.#memoryTracker.add(yield* this.#plan.fields.addInSteps(values, inputs));
    if (this.#isOverBudget()) yield* this.#spill();
  }

  #create(key: string, id: BsonValue): Group {
    const { fields } = this.#plan;
    const values = fields.create(id);
    const bytes = GROUP_BYTES + fields.emptyBytes + bytesIn(values);
    this.#memoryTracker.add(bytes + key.length + measureValueMemory(id));
    return { key, id, values, isSplit: false };
  }

  #isOverBudget(): boolean {
    const spilling = this.#spilling;
    // Never spill a single group to disk, because it must fit in memory at the end anyway.
    if (spilling === undefined || this.#groups.size === 1) return false;
    const more = this.#memoryTracker.bytes - this.#keptBytes;
    if (more <= spilling.afterBytes * SCARCE_PART) return false;
    return more > spilling.afterBytes * TABLE_PART || spilling.isMemoryScarce();
  }

  *#spill(): Pausable<void> {
    this.#sort ??= new ExternalSort("$group", byteKeyOrder, this.#plan.context.memory);
    if (this.#plan.fields.canDrain) {
      for (const group of this.#groups.values()) yield* this.#drain(group, this.#sort);
    }
    this.#keptBytes = this.#memoryTracker.bytes;
  }

  *#drain(group: Group, sort: ExternalSort<string>): Pausable<void> {
    const before = bytesIn(group.values);
    for (const [field, values] of this.#plan.fields.drain(group.values, group.id)) {
      group.isSplit = true;
      for (let at = 0; at < values.length; at += RECORD_VALUES) {
        const part = values.slice(at, at + RECORD_VALUES);
        const record = new Map<string, BsonValue>().set("field", field).set("values", part);
        if (sort.add(group.key, record)) yield* sort.flush();
        if (shouldYieldAfterDocument(record)) yield undefined;
      }
    }
    this.#memoryTracker.add(bytesIn(group.values) - before);
    countCpuWork(VALUE_WORK);
    if (shouldYieldToEventLoop()) yield undefined;
  }

  *results(): PausableIterable<MqlDocument> {
    const sort = this.#sort;
    for (const group of this.#groups.values()) {
      if (sort !== undefined && group.isSplit) yield* this.#drain(group, sort);
      else {
        const result = this.#resultOf(group);
        yield result;
        if (shouldYieldAfterDocument(result)) yield undefined;
      }
    }
    if (sort !== undefined) yield* this.#sortedResults(sort);
  }

  *#sortedResults(sort: ExternalSort<string>): PausableIterable<MqlDocument> {
    let group: Group | undefined;
    const tableBytes = this.#memoryTracker.bytes;
    for (const entry of sort.sorted()) {
      if (entry === undefined) {
        yield undefined;
        continue;
      }
      if (group !== undefined && group.key !== entry.key) {
        yield this.#resultOf(group);
        this.#memoryTracker.add(tableBytes - this.#memoryTracker.bytes);
        group = undefined;
      }
      const record = yield* decodeDocumentInSteps(entry.document);
      const id = record.get("id");
      group ??= id === undefined ? this.#groups.get(entry.key) : this.#create(entry.key, id);
      this.#memoryTracker.add(yield* this.#addRecord(group as Group, record));
    }
    if (group !== undefined) yield this.#resultOf(group);
  }

  /** Adds a spilled record to its group, and returns the group's growth in bytes. */
  *#addRecord({ values }: Group, record: BsonDocument): Pausable<number> {
    const { fields } = this.#plan;
    if (record.has("id")) {
      const inputs = fields.unpack(record);
      if (fields.hasLarge(values, inputs)) return yield* fields.addInSteps(values, inputs);
      return fields.add(values, inputs);
    }
    const accumulator = values[record.get("field") as number] as ValueAccumulator;
    const before = accumulator.heldBytes;
    for (const value of record.get("values") as BsonArray) {
      if (accumulator.addInSteps && isSlowToCompare(value)) yield* accumulator.addInSteps(value);
      else accumulator.add(value);
      countCpuWork(VALUE_WORK);
      if (shouldYieldToEventLoop()) yield undefined;
    }
    return accumulator.heldBytes - before;
  }

  /**
   * Builds a group's output document. After a spill, it also frees the accumulators, because the
   * table may still refer to the group.
   */
  #resultOf({ id, values }: Group): BsonDocument {
    const result = new Map<string, BsonValue>().set("_id", id);
    this.#plan.fields.results(values, result);
    if (this.#sort !== undefined) values.length = 0;
    return result;
  }

  close(): void {
    this.#memoryTracker.end();
    this.#sort?.close();
  }
}

function bytesIn(values: GroupAccumulators): number {
  let bytes = 0;
  for (const { heldBytes } of values) bytes += heldBytes;
  return bytes;
}
