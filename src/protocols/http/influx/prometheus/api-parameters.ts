/** Reads the parameters of Prometheus' HTTP API from the URL and from a form. */
import type { CancelSignal } from "../../../../base/cancellation.ts";
import { CronosError, isCronosError } from "../../../../base/errors.ts";
import { parseTime } from "../../../../influxql/select/compile/time-condition.ts";
import { tryParsePromqlDuration } from "../../../../promql/duration.ts";
import type { LabelMatcher } from "../../../../promql/labels.ts";
import { parseSelector } from "../../../../promql/parse.ts";
import { forEachTimeSliced } from "../convert-lines.ts";
import type { InfluxRequest } from "../influx-route.ts";

/** A form is parsed without a pause. */
const FORM_BYTES_MAX = 1_000_000;
const SELECTORS_MAX = 100;
/** The range of a Date. */
const TIME_MS_MAX = 8.64e15;
const decimalNumber = /^[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?$/i;
/** Go clients send these times for a range without a start or an end. */
const extremeTimes: ReadonlyMap<string, number> = new Map([
  ["-292273086-05-16T16:47:06Z", -TIME_MS_MAX],
  ["292277025-08-18T07:12:54.999999999Z", TIME_MS_MAX],
]);

/** A fault of the request, which Prometheus distinguishes from a failed evaluation. */
export class BadParameterError extends CronosError {
  constructor(name: string, reason: string) {
    super("INVALID_ARGUMENT", `invalid parameter "${name}": ${reason}`);
  }
}

/** An empty parameter counts as missing. All methods throw BadParameterError. */
export class ApiParameters {
  readonly #values: URLSearchParams;

  constructor({ url, headers, body }: InfluxRequest) {
    const isForm = /^application\/x-www-form-urlencoded\b/i.test(String(headers["content-type"]));
    if (isForm && body.length > FORM_BYTES_MAX) {
      throw new BadParameterError(
        "form",
        `it has ${body.length} bytes, expected at most ${FORM_BYTES_MAX}`,
      );
    }
    const query = url.includes("?") ? url.slice(url.indexOf("?") + 1) : "";
    this.#values = new URLSearchParams(isForm ? `${body.toString()}&${query}` : query);
  }

  text(name: string): string {
    return this.#values.get(name) ?? "";
  }

  all(name: string): string[] {
    return this.#values.getAll(name);
  }

  /** Parses each `match[]`. */
  async selectors(signal: CancelSignal | undefined): Promise<LabelMatcher[][]> {
    const texts = this.all("match[]");
    if (texts.length > SELECTORS_MAX) {
      const reason = `got ${texts.length} selectors, expected at most ${SELECTORS_MAX}`;
      throw new BadParameterError("match[]", reason);
    }
    const all: LabelMatcher[][] = [];
    const parse = (text: string) => all.push(parseParameter("match[]", () => parseSelector(text)));
    await forEachTimeSliced(texts, parse, signal);
    return all;
  }

  /** Returns Unix ms. */
  time(name: string): number | undefined {
    return this.#number(name, "timestamp: expected Unix seconds or RFC 3339", (text) => {
      if (decimalNumber.test(text)) {
        return Math.max(-TIME_MS_MAX, Math.min(Math.round(Number(text) * 1000), TIME_MS_MAX));
      }
      const ns = text.includes("T") ? parseTime(text, undefined) : undefined;
      return ns === undefined ? extremeTimes.get(text) : Number(ns / 1_000_000n);
    });
  }

  /** Returns ms. */
  duration(name: string): number | undefined {
    return this.#number(name, "duration: expected seconds, or text such as 5m", (text) => {
      if (decimalNumber.test(text)) return Math.round(Number(text) * 1000);
      return tryParsePromqlDuration(text);
    });
  }

  /** Returns the maximum number of items in the result, where the parameter 0 means no limit. */
  limit(): number {
    const limit = this.#number("limit", "limit: expected an integer, 0 or more", (text) => {
      return /^\d+$/.test(text) ? Math.min(Number(text), Number.MAX_SAFE_INTEGER) : undefined;
    });
    return limit || Infinity;
  }

  #number(
    name: string,
    kind: string,
    parse: (text: string) => number | undefined,
  ): number | undefined {
    const text = this.text(name);
    if (text === "") return undefined;
    const value = parse(text);
    if (Number.isSafeInteger(value)) return value;
    throw new BadParameterError(
      name,
      `cannot parse ${JSON.stringify(text.slice(0, 100))} to a valid ${kind}`,
    );
  }
}

/** Runs a parser, and reports its error as one of the parameter. */
export function parseParameter<T>(name: string, parse: () => T): T {
  try {
    return parse();
  } catch (error) {
    const isRefusal = isCronosError(error) && error.kind !== "internal";
    throw isRefusal ? new BadParameterError(name, error.message) : error;
  }
}
