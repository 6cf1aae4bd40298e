/**
 * Keeps the statements of stored definitions. Every change of a definition or a user makes all tasks
 * plan again, and parsing their text would be most of that work.
 */
import type { Statement } from "../../../influxql/ast.ts";
import { parseQuery } from "../../../influxql/parse.ts";

export class ParsedDefinitions {
  #used = new Map<string, Statement | undefined>();
  #older = new Map<string, Statement | undefined>();

  /** The statement is shared, so it must not be changed. */
  readonly parse = (text: string): Statement | undefined => {
    const statement = this.#used.get(text) ?? this.#older.get(text) ?? parseQuery(text)[0];
    this.#used.set(text, statement);
    return statement;
  };

  /** Forgets the statements that were not used since the previous call. */
  forgetUnused(): void {
    this.#older = this.#used;
    this.#used = new Map();
  }
}
