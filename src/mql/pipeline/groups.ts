/**
 * One run of $group. Groups are in a hash table until it reaches the stage's budget. From then on:
 *
 * - documents of groups that are not in the table go to an external sort, as their inputs;
 * - accumulators that grow, such as $push, are emptied into the same sort from time to time.
 *
 * The sort is by the key of the group, and stable. So at the end one group after the other gets its
 * values in their original order, and no partial results have to be merged.
 */
import { countWork } from "../../base/work-meter.ts";
import type { BsonArray, BsonDocument, BsonValue } from "../../bson/types.ts";
import type { Expression } from "../expression/expression.ts";
import type { Value } from "../expression/scope.ts";
import type { ValueAccumulator } from "../expression/value-accumulators.ts";
import { LargeMap } from "../large-map.ts";
import { valuesInSteps } from "../large-values.ts";
import type { MqlDocument } from "../mql-document.ts";
import { attempt, isTurnDue, resumed, unfinished } from "../pauses.ts";
import type { Spilling } from "../query-context.ts";
import { ExternalSort } from "../spill/external-sort.ts";
import { byteOrder } from "../spill/key-order.ts";
import type { Steps, Working } from "../steps.ts";
import { bytesOfValue } from "../value-memory.ts";
import { BytesMap } from "./bytes-map.ts";
import { GroupFields } from "./group-fields.ts";
import type { GroupValues, InputPlaces } from "./group-fields.ts";
import { interruptibleKey, needsSteps } from "./group-key.ts";
import { HeldBytes, spillingOf } from "./held-bytes.ts";
import { isTurnAfter, variablesOf } from "./stage.ts";
import type { StageContext } from "./stage.ts";

export interface GroupPlan {
  readonly id: Expression;
  /** The key is a field at the top. */
  readonly keyField: string | undefined;
  readonly fields: GroupFields;
  readonly context: StageContext;
}

interface Group {
  readonly key: string;
  /** The first one that was seen. */
  readonly id: BsonValue;
  readonly values: GroupValues;
  /** Some of its values are in the sort. */
  isSplit: boolean;
}

/** What a group costs besides its values: it is in a map under its key. */
const GROUP_BYTES = 160;
/** Keys are remembered by their bytes only while there are not too many different ones. */
const RAW_KEYS_MAX = 20_000;
/** Longer ones are not remembered. */
const RAW_KEY_BYTES_MAX = 64;
/** Values of an accumulator in one record of the sort. */
const RECORD_VALUES = 256;
/** The heap grows to several times its live objects before they are collected. */
const TABLE_PART = 1 / 2;
/** The part of its budget that a stage may hold also when memory is scarce. */
const SCARCE_PART = 1 / 16;
const VALUE_WORK = 8;

export function* grouped(documents: Steps<MqlDocument>, plan: GroupPlan): Steps<MqlDocument> {
  const groups = new Groups(plan);
  const { read } = groups;
  try {
    for (const document of documents) {
      if (document === undefined || isTurnAfter(document)) yield undefined;
      if (document === undefined) continue;
      if (attempt(read, document) === unfinished) yield* resumed(read, document);
      const rest = groups.add();
      if (rest !== undefined) yield* rest;
    }
    yield* groups.results();
  } finally {
    groups.close();
  }
}

class Groups {
  readonly #plan: GroupPlan;
  readonly #held: HeldBytes;
  readonly #spilling: Spilling | undefined;
  readonly #groups = new LargeMap<Group>();
  /** Groups by the bytes of their key: for most documents no key has to be decoded. */
  readonly #byBytes = new BytesMap<Group>();
  /** Defined once the table takes no new groups. */
  #sort: ExternalSort<string> | undefined;
  /** What was left in the table when its accumulators were last emptied. */
  #keptBytes = 0;
  /** What read() has found. */
  readonly #inputs: InputPlaces;
  #group: Group | undefined;
  #id: Value;
  #key = "";

  constructor(plan: GroupPlan) {
    this.#plan = plan;
    this.#held = new HeldBytes("$group", plan.context.memory, true);
    this.#spilling = spillingOf(plan.context.memory);
    this.#inputs = { slots: plan.fields.slots(), values: undefined, into: [] };
  }

  /** Finds the group and the inputs of a document. It changes no group, so it can be repeated. */
  readonly read = (document: MqlDocument): void => {
    const inputs = this.#inputs;
    inputs.slots.look(document);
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
    this.#key = interruptibleKey(this.#id ?? null, context.collation);
    const group = this.#groups.get(this.#key);
    const isRemembered = isShort && group !== undefined && this.#byBytes.size < RAW_KEYS_MAX;
    if (isRemembered) this.#byBytes.add(raw, group);
    return group;
  }

  /** Adds the document that was read last. Returns steps that must run before the next one. */
  add(): Working<void> | undefined {
    const { into: inputs } = this.#inputs;
    let group = this.#group;
    if (group === undefined) {
      const id = this.#id ?? null;
      if (this.#sort !== undefined) {
        const isFull = this.#sort.add(this.#key, GroupFields.pack(inputs).set("id", id));
        return isFull ? this.#sort.flush() : undefined;
      }
      group = this.#create(this.#key, id);
      this.#groups.add(this.#key, group);
    }
    if (this.#plan.fields.hasLarge(group.values, inputs)) return this.#addLarge(group, inputs);
    const more = this.#plan.fields.add(group.values, inputs);
    if (more === 0 && group === this.#group) return undefined;
    this.#held.add(more);
    return this.#isOverBudget() ? this.#spill() : undefined;
  }

  *#addLarge({ values }: Group, inputs: readonly Value[]): Working<void> {
    this.#held.add(yield* this.#plan.fields.addInSteps(values, inputs));
    if (this.#isOverBudget()) yield* this.#spill();
  }

  #create(key: string, id: BsonValue): Group {
    const { fields } = this.#plan;
    const values = fields.create(id);
    const bytes = GROUP_BYTES + fields.emptyBytes + bytesIn(values);
    this.#held.add(bytes + key.length + bytesOfValue(id));
    return { key, id, values, isSplit: false };
  }

  #isOverBudget(): boolean {
    const spilling = this.#spilling;
    // A single group must be in memory at the end anyway.
    if (spilling === undefined || this.#groups.size === 1) return false;
    const more = this.#held.bytes - this.#keptBytes;
    if (more <= spilling.afterBytes * SCARCE_PART) return false;
    return more > spilling.afterBytes * TABLE_PART || spilling.isMemoryScarce();
  }

  *#spill(): Working<void> {
    this.#sort ??= new ExternalSort("$group", byteOrder, this.#plan.context.memory);
    if (this.#plan.fields.canTakeOut) {
      for (const group of this.#groups.values()) yield* this.#takeOut(group, this.#sort);
    }
    this.#keptBytes = this.#held.bytes;
  }

  *#takeOut(group: Group, sort: ExternalSort<string>): Working<void> {
    const before = bytesIn(group.values);
    for (const [field, values] of this.#plan.fields.takeOut(group.values, group.id)) {
      group.isSplit = true;
      for (let at = 0; at < values.length; at += RECORD_VALUES) {
        const part = values.slice(at, at + RECORD_VALUES);
        const record = new Map<string, BsonValue>().set("field", field).set("values", part);
        if (sort.add(group.key, record)) yield* sort.flush();
        if (isTurnAfter(record)) yield undefined;
      }
    }
    this.#held.add(bytesIn(group.values) - before);
    countWork(VALUE_WORK);
    if (isTurnDue()) yield undefined;
  }

  *results(): Steps<MqlDocument> {
    const sort = this.#sort;
    for (const group of this.#groups.values()) {
      if (sort !== undefined && group.isSplit) yield* this.#takeOut(group, sort);
      else {
        const result = this.#resultOf(group);
        yield result;
        if (isTurnAfter(result)) yield undefined;
      }
    }
    if (sort !== undefined) yield* this.#sortedResults(sort);
  }

  *#sortedResults(sort: ExternalSort<string>): Steps<MqlDocument> {
    let group: Group | undefined;
    const tableBytes = this.#held.bytes;
    for (const entry of sort.sorted()) {
      if (entry === undefined) {
        yield undefined;
        continue;
      }
      if (group !== undefined && group.key !== entry.key) {
        yield this.#resultOf(group);
        this.#held.add(tableBytes - this.#held.bytes);
        group = undefined;
      }
      const record = yield* valuesInSteps(entry.document);
      const id = record.get("id");
      group ??= id === undefined ? this.#groups.get(entry.key) : this.#create(entry.key, id);
      this.#held.add(yield* this.#addRecord(group as Group, record));
    }
    if (group !== undefined) yield this.#resultOf(group);
  }

  /** Returns how many bytes more the group holds. */
  *#addRecord({ values }: Group, record: BsonDocument): Working<number> {
    const { fields } = this.#plan;
    if (record.has("id")) {
      const inputs = fields.unpack(record);
      if (fields.hasLarge(values, inputs)) return yield* fields.addInSteps(values, inputs);
      return fields.add(values, inputs);
    }
    const accumulator = values[record.get("field") as number] as ValueAccumulator;
    const before = accumulator.heldBytes;
    for (const value of record.get("values") as BsonArray) {
      if (accumulator.addInSteps && needsSteps(value)) yield* accumulator.addInSteps(value);
      else accumulator.add(value);
      countWork(VALUE_WORK);
      if (isTurnDue()) yield undefined;
    }
    return accumulator.heldBytes - before;
  }

  /** The group's accumulators are freed: it may still be in the table. */
  #resultOf({ id, values }: Group): BsonDocument {
    const result = new Map<string, BsonValue>().set("_id", id);
    this.#plan.fields.results(values, result);
    if (this.#sort !== undefined) values.length = 0;
    return result;
  }

  close(): void {
    this.#held.end();
    this.#sort?.close();
  }
}

function bytesIn(values: GroupValues): number {
  let bytes = 0;
  for (const { heldBytes } of values) bytes += heldBytes;
  return bytes;
}
