/** Expands the template of a label or annotation for one sample. */
import { must } from "../../../base/assert.ts";
import type { Command, Operand, Template, TemplateAction } from "./parse-template.ts";
import type { RuleSample } from "./rule-query.ts";
import { templateFunctions } from "./template-functions.ts";
import { checkTextLength, isTruthy, memberOf, TemplateError, toText } from "./template-values.ts";
import type { TemplateValue } from "./template-values.ts";

const STEPS_MAX = 10_000;
const QUERIES_MAX = 100;

export interface TemplateContext {
  query(text: string): Promise<readonly RuleSample[]>;
  /** Pauses if the time slice is over. */
  pace(): Promise<void> | undefined;
}

/** Rejects with TemplateError, or with the error of a query. */
export async function expandTemplate(
  template: Template,
  sample: RuleSample,
  context: TemplateContext,
): Promise<string> {
  const [first] = template;
  if (template.length === 1 && typeof first === "string") return first;
  const expansion = new Expansion(sample, context);
  await expansion.run(template);
  return expansion.text;
}

function valueOfSample({ labels, value }: RuleSample): Map<string, TemplateValue> {
  return new Map<string, TemplateValue>().set("Labels", new Map(labels)).set("Value", value);
}

class Expansion {
  text = "";
  readonly #context: TemplateContext;
  /** A stack, in which a later variable hides an earlier one of the same name. */
  readonly #variables: [name: string, value: TemplateValue][];
  #steps = 0;
  #queries = 0;

  constructor(sample: RuleSample, context: TemplateContext) {
    this.#context = context;
    const root = valueOfSample(sample).set("ExternalLabels", new Map());
    this.#variables = [
      ["$", root],
      [".", root],
      ["$labels", memberOf(root, "Labels")],
      ["$value", sample.value],
      ["$externalLabels", new Map()],
      ["$externalURL", ""],
    ];
  }

  async run(template: Template): Promise<void> {
    for (const node of template) {
      await this.#step();
      if (typeof node === "string") this.text += node;
      else await this.#action(node);
      checkTextLength(this.text.length);
    }
  }

  async #action(action: TemplateAction): Promise<void> {
    const { kind, variables, isAssignment, body, otherwise } = action;
    const value = await this.#pipeline(action.commands);
    const outer = this.#variables.length;
    for (const name of variables) {
      if (isAssignment) this.#variable(name)[1] = value;
      else this.#variables.push([name, value]);
    }
    if (kind === "print") {
      if (variables.length === 0) this.text += toText(value);
      return;
    }
    if (!isTruthy(value)) await this.run(otherwise);
    else if (kind === "range") await this.#range(action, value);
    else {
      if (kind === "with") this.#variables.push([".", value]);
      await this.run(body);
    }
    this.#variables.length = outer;
  }

  async #range({ variables, body }: TemplateAction, items: TemplateValue): Promise<void> {
    if (typeof items !== "object") throw new TemplateError(`cannot range over ${toText(items)}`);
    const outer = this.#variables.length;
    for (const [key, item] of items.entries()) {
      this.#variables.push([".", item]);
      for (const name of variables)
        this.#variables.push([name, name === variables.at(-1) ? item : key]);
      await this.run(body);
      this.#variables.length = outer;
    }
  }

  async #pipeline(commands: readonly Command[]): Promise<TemplateValue> {
    let piped: TemplateValue | undefined;
    for (const [first, ...operands] of commands) {
      const args: TemplateValue[] = [];
      for (const operand of operands) args.push(await this.#operand(operand, []));
      piped = await this.#operand(first, piped === undefined ? args : [...args, piped]);
    }
    return must(piped);
  }

  async #operand(operand: Operand, args: readonly TemplateValue[]): Promise<TemplateValue> {
    await this.#step();
    let value: TemplateValue;
    if (operand.kind === "literal") value = operand.value;
    else if (operand.kind === "variable") value = this.#variable(operand.name)[1];
    else if (operand.kind === "pipeline") value = await this.#pipeline(operand.commands);
    else value = await must(templateFunctions.get(operand.name))(args, (text) => this.#query(text));
    if (typeof value === "string") checkTextLength(value.length);
    return operand.fields.reduce<TemplateValue>(memberOf, value);
  }

  async #query(text: string): Promise<TemplateValue> {
    if (++this.#queries > QUERIES_MAX) throw new TemplateError(`more than ${QUERIES_MAX} queries`);
    const values: TemplateValue[] = [];
    for (const sample of await this.#context.query(text)) {
      await this.#step();
      values.push(valueOfSample(sample));
    }
    return values;
  }

  #variable(name: string): [string, TemplateValue] {
    const found = this.#variables.findLast(([each]) => each === name);
    if (found === undefined) throw new TemplateError(`undefined variable ${name}`);
    return found;
  }

  #step(): Promise<void> | undefined {
    if (++this.#steps > STEPS_MAX) throw new TemplateError(`more than ${STEPS_MAX} steps`);
    return this.#context.pace();
  }
}
