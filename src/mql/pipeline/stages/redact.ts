/**
 * Implements $redact, which keeps or removes documents and subdocuments according to an expression.
 */
import { isArray, isDocument, typeNameOfValue } from "../../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import { compileExpression } from "../../expression/compile-expression.ts";
import type { Expression } from "../../expression/expression.ts";
import { mapElementsInterruptibly, decodeDocumentInSteps } from "../../large-values.ts";
import type { MqlDocument } from "../../mql-document.ts";
import { mqlError } from "../../mql-error.ts";
import { computeYieldingIfSlow } from "../../pauses.ts";
import type { PausableIterable } from "../../steps.ts";
import type { Stage, StageContext } from "../stage.ts";
import { shouldYieldAfterDocument, variablesOf } from "../stage.ts";

/** The values of $$KEEP, $$PRUNE and $$DESCEND. */
const decisions: ReadonlyMap<string, BsonValue> = new Map([
  ["KEEP", "keep"],
  ["PRUNE", "prune"],
  ["DESCEND", "descend"],
]);

export function compileRedact(argument: BsonValue, context: StageContext): Stage {
  const variables = new Map([...(context.variables ?? []), ...decisions]);
  // $$ROOT stays the top-level document, even while the expression is evaluated on a subdocument.
  const laterVariables = new Set([...(context.laterVariables ?? []), "ROOT"]);
  const expression = compileExpression(argument, { ...context, variables, laterVariables });
  return {
    fields: undefined,
    run: (documents) => {
      return redacted(documents, {
        expression,
        variables: [...variablesOf(context), ...decisions],
      });
    },
  };
}

interface Redaction {
  readonly expression: Expression;
  readonly variables: readonly (readonly [string, BsonValue | undefined])[];
}

function* redacted(
  documents: PausableIterable<MqlDocument>,
  redaction: Redaction,
): PausableIterable<MqlDocument> {
  const redact = (root: BsonDocument) => redactOne(root, redaction);
  for (const document of documents) {
    if (document === undefined || shouldYieldAfterDocument(document)) yield undefined;
    if (document === undefined) continue;
    const result = yield* computeYieldingIfSlow(redact, yield* decodeDocumentInSteps(document));
    if (result !== undefined) yield result;
  }
}

function redactOne(root: BsonDocument, redaction: Redaction): BsonDocument | undefined {
  const { expression } = redaction;
  const variables = new Map<string, BsonValue | undefined>([
    ...redaction.variables,
    ["ROOT", root],
  ]);
  const redact = (document: BsonDocument): BsonDocument | undefined => {
    const decision = expression.evaluate(document, variables);
    if (decision === "keep") return document;
    if (decision === "prune") return undefined;
    if (decision === "descend") return withRedacted(document, redact);
    const text = "$redact's expression should not return anything aside from the variables";
    throw mqlError(
      17053,
      `${text} $$KEEP, $$DESCEND, and $$PRUNE, but returned ${typeNameOfValue(decision)}`,
    );
  };
  return redact(root);
}

type Redact = (document: BsonDocument) => BsonDocument | undefined;

function withRedacted(document: BsonDocument, redact: Redact): BsonDocument {
  const result = new Map<string, BsonValue>();
  for (const [name, value] of document) {
    const own = redactedValue(value, redact);
    if (own !== undefined) result.set(name, own);
  }
  return result;
}

function redactedValue(value: BsonValue, redact: Redact): BsonValue | undefined {
  if (isDocument(value)) return redact(value);
  if (!isArray(value)) return value;
  return mapElementsInterruptibly(value, (each) => redactedValue(each, redact));
}
