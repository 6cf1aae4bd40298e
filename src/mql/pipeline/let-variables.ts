/**
 * Implements the `let` variables of a sub-pipeline. The sub-pipeline is compiled once with their
 * names, and their values are set before it runs for each document.
 */
import type { BsonDocument, BsonValue } from "../../bson/types.ts";
import { compileExpression } from "../expression/compile-expression.ts";
import type { Expression } from "../expression/expression.ts";
import { checkUserVariableName } from "../expression/references.ts";
import type { MqlDocument } from "../mql-document.ts";
import { computeYieldingIfSlow } from "../pauses.ts";
import { subPipelineContext } from "../query-context.ts";
import type { QueryContext } from "../query-context.ts";
import type { Pausable } from "../steps.ts";
import { unionOfFields, variablesOf } from "./stage.ts";

export class LetVariables {
  readonly spec: BsonDocument;
  /** The context with which the sub-pipeline must be compiled. */
  readonly context: QueryContext;
  /** The top-level fields that the expressions read, or undefined if they may read any field. */
  readonly fields: ReadonlySet<string> | undefined;
  readonly #outer: QueryContext;
  readonly #expressions: readonly (readonly [string, Expression])[];
  readonly #values: Map<string, BsonValue | undefined>;

  /** `from` is the collection that the inner pipeline reads. */
  constructor(spec: BsonDocument, outer: QueryContext, from?: string) {
    this.spec = spec;
    this.#outer = outer;
    this.#expressions = [...spec].map(([name, value]) => {
      checkUserVariableName(name);
      return [name, compileExpression(value, outer)];
    });
    this.fields = unionOfFields(this.#expressions.map(([, { fields }]) => fields));
    this.#values = new Map(outer.variables);
    for (const name of spec.keys()) this.#values.delete(name);
    const laterVariables = new Set([...(outer.laterVariables ?? []), ...spec.keys()]);
    this.context = { ...subPipelineContext(outer, from), variables: this.#values, laterVariables };
  }

  /** Sets the values for a document of the outer pipeline. */
  *set(document: MqlDocument): Pausable<void> {
    const outer = variablesOf(this.#outer);
    const values = yield* computeYieldingIfSlow(this.#evaluate, document);
    this.#values.clear();
    for (const [name, value] of outer) if (value !== undefined) this.#values.set(name, value);
    for (const [at, [name]] of this.#expressions.entries()) {
      if (values[at] === undefined) this.#values.delete(name);
      else this.#values.set(name, values[at]);
    }
  }

  readonly #evaluate = (document: MqlDocument): readonly (BsonValue | undefined)[] => {
    const outer = variablesOf(this.#outer);
    return this.#expressions.map(([, expression]) => expression.evaluate(document, outer));
  };
}
