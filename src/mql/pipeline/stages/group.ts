/** $group: one document for all that have the same key. */
import type { RawValue } from "../../../bson/read.ts";
import { isDocument, isNumeric } from "../../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import { compileExpression } from "../../expression/compile-expression.ts";
import type { Expression } from "../../expression/expression.ts";
import { LargeMap } from "../../large-map.ts";
import type { MqlDocument } from "../../mql-document.ts";
import { mqlError } from "../../mql-error.ts";
import type { Steps } from "../../steps.ts";
import { BytesMap } from "../bytes-map.ts";
import type { FieldSlots } from "../field-slots.ts";
import { GroupFields, plainField } from "../group-fields.ts";
import type { GroupValues } from "../group-fields.ts";
import { groupKey } from "../group-key.ts";
import { bytesOfValue, holding } from "../held-bytes.ts";
import type { HeldBytes } from "../held-bytes.ts";
import type { Stage, StageContext } from "../stage.ts";
import { joinFields, TURN_DOCUMENTS, variablesOf } from "../stage.ts";

export function compileGroup(argument: BsonValue, context: StageContext): Stage {
  if (!isDocument(argument)) {
    throw mqlError(15947, "a group's fields must be specified in an object");
  }
  const id = argument.get("_id");
  if (id === undefined) throw mqlError(15955, "a group specification must include an _id");
  checkId(id);
  const others = new Map([...argument].filter(([name]) => name !== "_id"));
  return groupStage({ id: compileExpression(id, context), field: plainField(id) }, others, context);
}

/** The key of a group; `field` is its name if it is a field at the top. */
interface GroupId {
  readonly id: Expression;
  readonly field?: string | undefined;
}

export function groupStage(
  { id, field }: GroupId,
  spec: BsonDocument,
  context: StageContext,
): Stage {
  const keyField = context.collation === undefined ? field : undefined;
  const fields = new GroupFields(spec, context, keyField);
  const plan = { id, keyField, fields, context };
  return {
    fields: joinFields([plan.id.fields, fields.reads]),
    isBound: true,
    run: (documents) => {
      return holding("$group", context, (held) => grouped(documents, new Groups(plan, held)));
    },
  };
}

function checkId(id: BsonValue): void {
  if (!isDocument(id)) return;
  const [first = ""] = id.keys();
  if (first.startsWith("$")) return;
  for (const value of id.values()) {
    if (isNumeric(value) || typeof value === "boolean") {
      throw mqlError(17390, "$group does not support inclusion-style expressions");
    }
  }
}

interface GroupPlan {
  readonly id: Expression;
  /** The key is a field at the top. */
  readonly keyField: string | undefined;
  readonly fields: GroupFields;
  readonly context: StageContext;
}

interface Group {
  /** The first one that was seen. */
  readonly id: BsonValue | undefined;
  readonly values: GroupValues;
}

/** What a group costs besides its values: it is in a map under its key. */
const GROUP_BYTES = 200;

function* grouped(documents: Steps<MqlDocument>, groups: Groups): Steps<MqlDocument> {
  let count = 0;
  for (const document of documents) {
    if (document === undefined) {
      yield undefined;
      continue;
    }
    groups.add(document);
    if (++count % TURN_DOCUMENTS === 0) yield undefined;
  }
  for (const { id, values } of groups.all()) {
    const result = new Map<string, BsonValue>([["_id", id ?? null]]);
    groups.fields.results(values, result);
    yield result;
  }
}

/** Keys are remembered by their bytes only while there are not too many different ones. */
const RAW_KEYS_MAX = 20_000;
/** Longer ones are not remembered. */
const RAW_KEY_BYTES_MAX = 64;

class Groups {
  readonly #plan: GroupPlan;
  readonly #held: HeldBytes;
  readonly #slots: FieldSlots;
  readonly #groups = new LargeMap<Group>();
  /** Groups by the bytes of their key: for most documents no key has to be decoded. */
  readonly #byBytes = new BytesMap<Group>();

  constructor(plan: GroupPlan, held: HeldBytes) {
    this.#plan = plan;
    this.#held = held;
    this.#slots = plan.fields.slots();
  }

  get fields(): GroupFields {
    return this.#plan.fields;
  }

  all(): Iterable<Group> {
    return this.#groups.values();
  }

  add(document: MqlDocument): void {
    const { keyField, fields } = this.#plan;
    this.#slots.look(document);
    const key = keyField === undefined ? undefined : this.#slots.raw(0);
    const isShort = key !== undefined && key.end - key.at <= RAW_KEY_BYTES_MAX;
    const group = isShort ? this.#ofBytes(document, key) : this.#ofValue(document);
    const more = fields.add(group.values, document, this.#slots);
    if (more !== 0) this.#held.add(more);
  }

  #ofBytes(document: MqlDocument, key: RawValue): Group {
    const known = this.#byBytes.get(key);
    if (known !== undefined) return known;
    const group = this.#ofValue(document);
    if (this.#byBytes.size < RAW_KEYS_MAX) this.#byBytes.add(key, group);
    return group;
  }

  #ofValue(document: MqlDocument): Group {
    const { id: expression, fields, context } = this.#plan;
    const id = expression.evaluate(document, variablesOf(context));
    const key = groupKey(id, context.collation);
    const known = this.#groups.get(key);
    if (known !== undefined) return known;
    const group = { id, values: fields.create(id ?? null) };
    this.#groups.add(key, group);
    const bytes = group.values.reduce((sum, { heldBytes }) => sum + heldBytes, GROUP_BYTES);
    this.#held.add(bytes + key.length + bytesOfValue(id));
    return group;
  }
}
