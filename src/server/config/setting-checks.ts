/** The validators that setting declarations share. Each error message says what was expected. */
import * as z from "zod";
import { parseSize } from "../../base/parse-size.ts";
import { formatDuration, formatSize, parseDuration } from "./units.ts";

export const pathValidator = z.string().min(1, { error: "a path" });

export const booleanValidator = z
  .preprocess(
    plainWord,
    z.union([z.boolean(), z.literal(["true", "false", "1", "0"])], { error: "true or false" }),
  )
  .transform((value) => value === true || value === "true" || value === "1");

/** Returns a validator that runs `parse` on a string or a JSON number. */
export function validatorFromParser<T>(parse: (text: string) => T | undefined, expected: string) {
  return z.union([z.string(), z.number()], { error: expected }).transform((value, context): T => {
    const result = parse(String(value));
    if (result !== undefined) return result;
    context.addIssue({ code: "custom", message: expected });
    return z.NEVER;
  });
}

function bounded(
  parse: (text: string) => number | undefined,
  { min, max, expected }: { min: number; max: number; expected: string },
) {
  const inBounds = (text: string): number | undefined => {
    const value = parse(text);
    return value === undefined || value < min || value > max ? undefined : value;
  };
  return validatorFromParser(inBounds, expected);
}

export function integerValidator(min: number, max: number) {
  const parse = (text: string) => (/^\d+$/.test(text) ? Number(text) : undefined);
  return bounded(parse, { min, max, expected: `a whole number from ${min} to ${max}` });
}

export function sizeValidator(min: number, max: number) {
  const expected = `a size such as 64MB, from ${formatSize(min)} to ${formatSize(max)}`;
  return bounded(parseSize, { min, max, expected });
}

export function durationValidator(min: number, max: number) {
  const expected = `a duration such as 30s, from ${formatDuration(min)} to ${formatDuration(max)}`;
  return bounded(parseDuration, { min, max, expected });
}

/** Returns a validator that also accepts the word "auto", as 0. */
export function orAuto(validator: z.ZodType<number>) {
  return z.unknown().transform((value, context): number => {
    if (plainWord(value) === "auto") return 0;
    const result = validator.safeParse(value);
    if (result.success) return result.data;
    context.addIssue({ code: "custom", message: `${result.error.issues[0]?.message}, or auto` });
    return z.NEVER;
  });
}

/** Returns a validator that accepts one of the given words, ignoring case. */
export function enumValidator<const T extends readonly string[]>(values: T) {
  return z.preprocess(plainWord, z.enum(values, { error: values.join(", ") }));
}

function plainWord(value: unknown): unknown {
  return typeof value === "string" ? value.trim().toLowerCase() : value;
}
