/** Implements $setWindowFields, which computes fields from a window of neighbouring documents. */
import { encodeKeyU32, readKeyU32 } from "../../../base/key.ts";
import { compareValues } from "../../../bson/compare.ts";
import { isArray } from "../../../bson/types.ts";
import type { BsonArray, BsonDocument, BsonValue } from "../../../bson/types.ts";
import { compileSort } from "../../compile-sort.ts";
import { compileExpression } from "../../expression/compile-expression.ts";
import type { Expression } from "../../expression/expression.ts";
import type { MqlDocument } from "../../mql-document.ts";
import { mqlError } from "../../mql-error.ts";
import type { SortOrder } from "../../sort-order.ts";
import { ExternalSort } from "../../spill/external-sort.ts";
import type { SortEntry } from "../../spill/external-sort.ts";
import { byteKeyOrder, valueKeyOrder } from "../../spill/key-order.ts";
import type { KeyOrder } from "../../spill/key-order.ts";
import type { PausableIterable } from "../../steps.ts";
import { mapDocuments } from "../each-document.ts";
import { encodeGroupKeyInterruptibly } from "../group-key.ts";
import { parseFieldPath } from "../field-path.ts";
import { topLevelFieldName } from "../filter-fields.ts";
import { newProjectionNode, createProjector } from "../projection-tree.ts";
import { StageOptionReader } from "../stage-option-reader.ts";
import type { Stage, StageContext } from "../stage.ts";
import { requireDocumentArgument, unionOfFields, variablesOf } from "../stage.ts";
import { compileWindowOutputField } from "../window-output-field.ts";
import { WindowPartition } from "../window-partition.ts";
import type { WindowPlan } from "../window-partition.ts";
import { tryReserveProjectionSlot } from "./add-fields.ts";

interface WindowStage extends WindowPlan {
  readonly partitionBy: Expression | undefined;
  readonly order: SortOrder | undefined;
}

export function compileSetWindowFields(argument: BsonValue, context: StageContext): Stage {
  const spec = requireDocumentArgument(argument, "$setWindowFields");
  const options = new StageOptionReader("$setWindowFields", spec, [
    "partitionBy",
    "sortBy",
    "output",
  ]);
  const output = options.document("output");
  const partitionBy = options.get("partitionBy");
  const sortBy = options.get("sortBy");
  const order = sortBy === undefined ? undefined : compileSort(options.document("sortBy"), context);
  const target = { sortBy: order?.fields ?? [], context };
  const [first] = target.sortBy;
  const stage: WindowStage = {
    partitionBy: partitionBy === undefined ? undefined : compileExpression(partitionBy, context),
    order,
    sortValue: first === undefined ? undefined : compileExpression(`$${first.path}`, context),
    outputs: [...output].map(([name, each]) => compileWindowOutputField(name, each, target)),
    withValues: additionOf(output),
    context,
  };
  const sorted = new Set(target.sortBy.map(({ path }) => topLevelFieldName(path)));
  const reads = stage.outputs.flatMap(({ inputs }) => inputs.map(({ fields }) => fields));
  return {
    fields: unionOfFields([stage.partitionBy?.fields ?? new Set(), sorted, ...reads]),
    run: (documents) => {
      const keys = byteKeys(stage);
      return keys === undefined
        ? withWindows(documents, stage, valueKeys(stage))
        : withWindows(documents, stage, keys);
    },
  };
}

function additionOf(output: BsonDocument): WindowStage["withValues"] {
  let current: readonly BsonValue[] = [];
  const root = newProjectionNode();
  [...output.keys()].forEach((name, at) => {
    const path = parseFieldPath(name);
    const target = tryReserveProjectionSlot(root, path);
    if (target === undefined) {
      const text = "$setWindowFields 'output' specification contains two conflicting paths";
      throw mqlError(6307900, text);
    }
    target.parent.order.push(target.name);
    target.parent.computed.set(target.name, {
      isConstant: false,
      fields: new Set(),
      evaluate: () => current[at],
    });
  });
  const project = createProjector("addition", root, new Map());
  return (document, values) => {
    current = values;
    return project(document);
  };
}

/** Builds and compares the keys that sort documents by partition and then by sortBy. */
interface Keys<K> {
  readonly order: KeyOrder<K>;
  keyOf(partition: BsonValue, document: MqlDocument): K;
  isSamePartition(a: K, b: K): boolean;
}

/** The size of the key suffix that stores the length of the key's partition prefix. */
const LENGTH_BYTES = 4;

/**
 * Returns keys that compare as byte strings, or undefined if the collation or sort order does not
 * allow that.
 */
function byteKeys({ order, context }: WindowStage): Keys<string> | undefined {
  if (context.collation !== undefined || (order && !order.bytesOf)) return undefined;
  return {
    order: byteKeyOrder,
    keyOf(partition, document) {
      const start = encodeGroupKeyInterruptibly(partition);
      return start + (order?.bytesOf?.(order.keyOf(document)) ?? "") + encodeKeyU32(start.length);
    },
    isSamePartition: (a, b) => b.startsWith(a.slice(0, readKeyU32(a, a.length - LENGTH_BYTES))),
  };
}

function valueKeys({ order, context }: WindowStage): Keys<readonly [BsonValue, BsonArray]> {
  const compareText = context.collation?.compareText;
  return {
    order: valueKeyOrder((a, b) => {
      return compareValues(a[0], b[0], compareText) || (order?.compare(a[1], b[1]) ?? 0);
    }),
    keyOf: (partition, document) => [partition, (order?.keyOf(document) ?? []) as BsonArray],
    isSamePartition: (a, b) => compareValues(a[0], b[0], compareText) === 0,
  };
}

function* withWindows<K>(
  documents: PausableIterable<MqlDocument>,
  stage: WindowStage,
  keys: Keys<K>,
): PausableIterable<MqlDocument> {
  const sort = new ExternalSort("$setWindowFields", keys.order, stage.context.memory);
  const entryOf = (document: MqlDocument): SortEntry<K> => {
    return { key: keys.keyOf(partitionOf(document, stage), document), document };
  };
  let partition: WindowPartition | undefined;
  try {
    for (const entry of mapDocuments(documents, entryOf)) {
      if (entry === undefined) yield undefined;
      else if (sort.add(entry.key, entry.document)) yield* sort.flush();
    }
    let last: K | undefined;
    for (const entry of sort.sorted()) {
      if (entry === undefined) {
        yield undefined;
        continue;
      }
      if (partition === undefined || !keys.isSamePartition(last as K, entry.key)) {
        if (partition !== undefined) yield* partition.results();
        partition?.close();
        partition = new WindowPartition(stage);
      }
      const isTied = last !== undefined && keys.order.compare(last, entry.key) === 0;
      yield* partition.add(entry.document, isTied);
      last = entry.key;
    }
    if (partition !== undefined) yield* partition.results();
  } finally {
    partition?.close();
    sort.close();
  }
}

function partitionOf(document: MqlDocument, { partitionBy, context }: WindowStage): BsonValue {
  const value = partitionBy?.evaluate(document, variablesOf(context)) ?? null;
  if (!isArray(value)) return value;
  const text = "An expression used to partition cannot evaluate to value of type array";
  throw mqlError("TypeMismatch", text);
}
