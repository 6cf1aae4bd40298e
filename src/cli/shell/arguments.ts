/** Holds the parsed arguments of a built-in command. */
import { assert } from "../../base/assert.ts";
import type { ParameterName } from "./parameters.ts";
import type { CommandContext } from "./session.ts";
import type { Token } from "./tokens.ts";

export type BuiltinAction = (run: CommandContext, given: ParsedArguments) => Promise<void>;

/**
 * A parsed argument. Times are in Unix milliseconds, durations in milliseconds, and rates per
 * second.
 */
export type ArgumentValue = Token | number | true;

export class ParsedArguments {
  readonly values = new Map<ParameterName, ArgumentValue>();
  readonly tags = new Map<string, string>();
  /** The InfluxQL statement, if the command was given one instead of arguments. */
  query: string | undefined;

  has(name: ParameterName): boolean {
    return this.values.has(name);
  }

  text(name: ParameterName): string | undefined {
    const value = this.values.get(name);
    return typeof value === "object" ? value.text : undefined;
  }

  bytes(name: ParameterName): Buffer | undefined {
    const value = this.values.get(name);
    return typeof value === "object" ? value.bytes : undefined;
  }

  number(name: ParameterName): number | undefined {
    const value = this.values.get(name);
    return typeof value === "number" ? value : undefined;
  }

  /** Returns the text of a required positional argument. */
  required(name: ParameterName): string {
    const text = this.text(name);
    assert(text !== undefined, `The word must have ${name} as a place`);
    return text;
  }
}
