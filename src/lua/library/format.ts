/** string.format(), with the results of C's printf(). */
import { chargeSteps, chargeStepsForBytes } from "../runtime/meter.ts";
import {
  truncateAtNul,
  formatExponential,
  formatFixed,
  formatSignificantDigits,
  printsMinusSign,
  toInteger,
  toUint64,
  withoutTrailingZeros,
} from "../runtime/numbers.ts";
import { libraryCallError } from "../runtime/state.ts";
import { badArgumentError, numberArgument, stringArgument } from "./arguments.ts";
import type { Arguments } from "./arguments.ts";
import { TextBuilder } from "./text-builder.ts";

const DIRECTIVE_STEPS = 40;
const directiveSyntax = /([-+ #0]{0,6})(\d{0,2})(?:\.(\d{0,2}))?(.?)/sy;
/** Lua copies strings of this length without printf(), so they may contain zero bytes. */
const LONG_STRING_BYTES = 100;
const quotedForms = new Map([
  ['"', '\\"'],
  ["\\", "\\\\"],
  ["\n", "\\\n"],
  ["\r", "\\r"],
  ["\0", "\\000"],
]);

interface Directive {
  readonly flags: string;
  readonly width: number;
  readonly precision: number | undefined;
  readonly type: string;
  readonly end: number;
}

export function luaStringFormat(args: Arguments): string {
  const template = stringArgument(args, 0);
  const result = new TextBuilder();
  let from = 0;
  let argument = 0;
  for (let at = template.indexOf("%"); at >= 0; at = template.indexOf("%", from)) {
    result.add(template.slice(from, at));
    if (template[at + 1] === "%") {
      result.add("%");
      from = at + 2;
      continue;
    }
    if (++argument >= args.length) throw badArgumentError(argument, "no value");
    const directive = readDirective(template, at + 1);
    const text = convert(directive, args, argument);
    const width = directive.type === "q" ? 0 : directive.width;
    const padded = directive.flags.includes("-") ? text.padEnd(width) : text.padStart(width);
    result.add(directive.type === "c" ? truncateAtNul(padded) : padded);
    from = directive.end;
  }
  result.add(template.slice(from));
  return result.finish();
}

function readDirective(template: string, at: number): Directive {
  chargeSteps(DIRECTIVE_STEPS);
  directiveSyntax.lastIndex = at;
  const [, flags = "", width, places, type = ""] = directiveSyntax.exec(template) ?? [];
  if (flags.length > 5) throw libraryCallError("invalid format (repeated flags)");
  if (/\d/.test(type)) throw libraryCallError("invalid format (width or precision too long)");
  const precision = places === undefined ? undefined : Number(places);
  return { flags, width: Number(width), precision, type, end: directiveSyntax.lastIndex };
}

function convert(directive: Directive, args: Arguments, at: number): string {
  const { type, precision } = directive;
  if (type === "s") {
    const text = stringArgument(args, at);
    chargeStepsForBytes(text.length);
    const isWhole = precision === undefined && text.length >= LONG_STRING_BYTES;
    return isWhole ? text : truncateAtNul(text.slice(0, precision));
  }
  if (/[diouxX]/.test(type)) return formatInteger(numberArgument(args, at), directive);
  if (/[eEfgG]/.test(type)) return formatFloat(numberArgument(args, at), directive);
  if (type === "q") return quote(stringArgument(args, at));
  if (type !== "c") throw libraryCallError(`invalid option '%${truncateAtNul(type)}' to 'format'`);
  const code = numberArgument(args, at);
  return String.fromCharCode(Math.abs(code) < 2 ** 31 ? code & 0xff : 0);
}

function quote(text: string): string {
  const result = new TextBuilder();
  for (const character of text) result.add(quotedForms.get(character) ?? character);
  return `"${result.finish()}"`;
}

function signOf(isNegative: boolean, { flags }: Directive): string {
  if (isNegative) return "-";
  return ["+", " "].find((flag) => flags.includes(flag)) ?? "";
}

function withZeros(prefix: string, digits: string, { flags, width }: Directive): string {
  const isFilled = flags.includes("0") && !flags.includes("-");
  return prefix + (isFilled ? digits.padStart(width - prefix.length, "0") : digits);
}

function formatInteger(value: number, directive: Directive): string {
  const { type, flags, precision } = directive;
  const isSigned = type === "d" || type === "i";
  const isHex = type === "x" || type === "X";
  const size = isSigned ? BigInt(Math.abs(toInteger(value))) : toUint64(value);
  const radix = isHex ? 16 : type === "o" ? 8 : 10;
  const digits = (size === 0n ? "" : size.toString(radix)).padStart(precision ?? 1, "0");
  let prefix = isSigned ? signOf(toInteger(value) < 0, directive) : "";
  if (flags.includes("#") && isHex && size !== 0n) prefix = "0x";
  if (flags.includes("#") && type === "o" && !digits.startsWith("0")) prefix = "0";
  const text = precision === undefined ? withZeros(prefix, digits, directive) : prefix + digits;
  return type === "X" ? text.toUpperCase() : text;
}

function formatFloat(value: number, directive: Directive): string {
  const sign = signOf(printsMinusSign(value), directive);
  const text = Number.isFinite(value)
    ? withZeros(sign, floatDigits(Math.abs(value), directive), directive)
    : sign + (Number.isNaN(value) ? "nan" : "inf");
  return directive.type === "E" || directive.type === "G" ? text.toUpperCase() : text;
}

function floatDigits(size: number, { type, flags, precision = 6 }: Directive): string {
  const isGeneral = type === "g" || type === "G";
  const form = type === "f" ? formatFixed : formatExponential;
  const digits = isGeneral
    ? formatSignificantDigits(size, Math.max(precision, 1))
    : form(size, precision);
  if (flags.includes("#")) return digits.includes(".") ? digits : digits.replace(/e|$/, ".$&");
  return isGeneral ? withoutTrailingZeros(digits) : digits;
}
