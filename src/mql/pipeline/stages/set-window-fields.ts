/** $setWindowFields: fields that are computed from the documents around each one. */
import { compareValues } from "../../../bson/compare.ts";
import { isArray } from "../../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import { compileSort } from "../../compile-sort.ts";
import { compileExpression } from "../../expression/compile-expression.ts";
import type { Expression } from "../../expression/expression.ts";
import type { Partition } from "../../expression/window-function.ts";
import type { MqlDocument } from "../../mql-document.ts";
import { mqlError } from "../../mql-error.ts";
import type { SortKey, SortOrder } from "../../sort-order.ts";
import { sortedInSteps } from "../../sorted-runs.ts";
import type { Steps } from "../../steps.ts";
import { fieldPath } from "../field-path.ts";
import { topOf } from "../filter-fields.ts";
import { groupKey } from "../group-key.ts";
import { bytesOfDocument, bytesOfValue, holding } from "../held-bytes.ts";
import type { HeldBytes } from "../held-bytes.ts";
import { newNode, projector } from "../projection-tree.ts";
import { StageOptions } from "../stage-options.ts";
import type { Stage, StageContext } from "../stage.ts";
import { documentArgument, joinFields, TURN_DOCUMENTS, variablesOf } from "../stage.ts";
import { windowOutput } from "../window-output.ts";
import type { WindowOutput } from "../window-output.ts";
import { placeOfAddition } from "./add-fields.ts";

interface WindowStage {
  readonly partitionBy: Expression | undefined;
  readonly order: SortOrder | undefined;
  /** The first field of the order. */
  readonly sortValue: Expression | undefined;
  readonly outputs: readonly WindowOutput[];
  /** Puts values into a document, in the order of the outputs. */
  withValues(document: MqlDocument, values: readonly (BsonValue | undefined)[]): MqlDocument;
  readonly context: StageContext;
}

export function compileSetWindowFields(argument: BsonValue, context: StageContext): Stage {
  const spec = documentArgument(argument, "$setWindowFields");
  const options = new StageOptions("$setWindowFields", spec, ["partitionBy", "sortBy", "output"]);
  const output = options.document("output");
  const [partitionBy, sortBy] = [options.get("partitionBy"), options.get("sortBy")];
  const order = sortBy === undefined ? undefined : compileSort(options.document("sortBy"), context);
  const place = { sortBy: order?.fields ?? [], context };
  const [first] = place.sortBy;
  const stage: WindowStage = {
    partitionBy: partitionBy === undefined ? undefined : compileExpression(partitionBy, context),
    order,
    sortValue: first === undefined ? undefined : compileExpression(`$${first.path}`, context),
    outputs: [...output].map(([name, each]) => windowOutput(name, each, place)),
    withValues: additionOf(output),
    context,
  };
  const sorted = new Set(place.sortBy.map(({ path }) => topOf(path)));
  const reads = stage.outputs.map(({ fields }) => fields);
  return {
    fields: joinFields([stage.partitionBy?.fields ?? new Set(), sorted, ...reads]),
    run: (documents) => {
      return holding("$setWindowFields", context, (held) => withWindows(documents, stage, held));
    },
  };
}

function additionOf(output: BsonDocument): WindowStage["withValues"] {
  let current: readonly (BsonValue | undefined)[] = [];
  const root = newNode();
  [...output.keys()].forEach((name, at) => {
    const path = fieldPath(name);
    const place = placeOfAddition(root, path);
    if (place === undefined) {
      const text = "$setWindowFields 'output' specification contains two conflicting paths";
      throw mqlError(6307900, text);
    }
    place.parent.order.push(place.name);
    place.parent.computed.set(place.name, {
      isConstant: false,
      fields: new Set(),
      evaluate: () => current[at],
    });
  });
  const project = projector("addition", root, new Map());
  return (document, values) => {
    current = values;
    return project(document);
  };
}

interface Entry {
  readonly document: MqlDocument;
  readonly key: SortKey;
}

interface Group {
  readonly value: BsonValue;
  readonly entries: Entry[];
}

function* withWindows(
  documents: Steps<MqlDocument>,
  stage: WindowStage,
  held: HeldBytes,
): Steps<MqlDocument> {
  const groups = new Map<string, Group>();
  const { context, order } = stage;
  let count = 0;
  for (const document of documents) {
    if (document === undefined || ++count % TURN_DOCUMENTS === 0) yield undefined;
    if (document === undefined) continue;
    const value = partitionOf(document, stage);
    const key = groupKey(value, context.collation);
    let group = groups.get(key);
    if (group === undefined) {
      group = { value, entries: [] };
      groups.set(key, group);
      held.add(key.length + bytesOfValue(value));
    }
    group.entries.push({ document, key: order?.keyOf(document) ?? "" });
    held.add(ENTRY_BYTES + bytesOfDocument(document));
  }
  const compareText = context.collation?.compareText;
  const byValue = (a: Group, b: Group) => compareValues(a.value, b.value, compareText);
  const byKey = order && ((a: Entry, b: Entry) => order.compare(a.key, b.key));
  for (const { entries } of yield* sortedInSteps([...groups.values()], byValue)) {
    yield undefined;
    yield* withValues(byKey === undefined ? entries : yield* sortedInSteps(entries, byKey), stage);
    // Its documents are with others now.
    entries.length = 0;
  }
}

/** About what a document costs besides itself: its key, and its place in the partition. */
const ENTRY_BYTES = 100;

function partitionOf(document: MqlDocument, { partitionBy, context }: WindowStage): BsonValue {
  const value = partitionBy?.evaluate(document, variablesOf(context)) ?? null;
  if (!isArray(value)) return value;
  const text = "An expression used to partition cannot evaluate to value of type array";
  throw mqlError("TypeMismatch", text);
}

function* withValues(entries: readonly Entry[], stage: WindowStage): Steps<MqlDocument> {
  const { order, sortValue, outputs, context } = stage;
  const variables = variablesOf(context);
  const documents: MqlDocument[] = [];
  const sortValues: (BsonValue | undefined)[] = [];
  for (const { document } of entries) {
    if (sortValue !== undefined) sortValues.push(sortValue.evaluate(document, variables));
    if (documents.push(document) % TURN_DOCUMENTS === 0) yield undefined;
  }
  const isTied = (index: number) => {
    const [before, own] = [entries[index - 1], entries[index]];
    if (order === undefined || before === undefined || own === undefined) return false;
    return order.compare(before.key, own.key) === 0;
  };
  const runs = outputs.map((output) => {
    const windowOf = output.rule(sortValues, documents.length);
    const partition: Partition = { documents, sortValues, isTied, windowOf, variables };
    return output.run(partition);
  });
  let work = 0;
  for (let at = 0; at < documents.length; at++) {
    const values = runs.map((run) => run.valueAt(at));
    for (const run of runs) work += run.takeWork();
    if (work >= TURN_DOCUMENTS) {
      yield undefined;
      work = 0;
    }
    yield stage.withValues(documents[at] as MqlDocument, values);
  }
}
