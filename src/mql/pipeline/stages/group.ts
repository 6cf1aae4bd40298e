/** Compiles $group, which outputs one document for each distinct key. */
import { isDocument, isNumeric } from "../../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import { compileExpression } from "../../expression/compile-expression.ts";
import type { Expression } from "../../expression/expression.ts";
import { mqlError } from "../../mql-error.ts";
import { GroupAccumulatorFields, referencedTopLevelField } from "../group-accumulator-fields.ts";
import { groupDocuments } from "../groups.ts";
import type { Stage, StageContext } from "../stage.ts";
import { unionOfFields } from "../stage.ts";

export function compileGroup(argument: BsonValue, context: StageContext): Stage {
  if (!isDocument(argument)) {
    throw mqlError(15947, "a group's fields must be specified in an object");
  }
  const id = argument.get("_id");
  if (id === undefined) throw mqlError(15955, "a group specification must include an _id");
  checkId(id);
  const others = new Map([...argument].filter(([name]) => name !== "_id"));
  return createGroupStage(
    { id: compileExpression(id, context), field: referencedTopLevelField(id) },
    others,
    context,
  );
}

/** The expression for the group key. `field` is set if the key is a plain top-level field. */
interface GroupId {
  readonly id: Expression;
  readonly field?: string | undefined;
}

export function createGroupStage(
  { id, field }: GroupId,
  spec: BsonDocument,
  context: StageContext,
): Stage {
  const keyField = context.collation === undefined ? field : undefined;
  const fields = new GroupAccumulatorFields(spec, context, keyField);
  const plan = { id, keyField, fields, context };
  return {
    fields: unionOfFields([plan.id.fields, fields.reads]),
    isBound: true,
    run: (documents) => groupDocuments(documents, plan),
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
