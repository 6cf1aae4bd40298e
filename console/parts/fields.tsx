/** Form fields, parsers for their values, and the filter input of lists. */
import { useSignal } from "@preact/signals";
import type { Signal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { useEffect, useId, useRef } from "preact/hooks";
import { currentUrlWith, urlParam, replaceUrl } from "../state/address.ts";
import type { Params } from "../state/address.ts";
import { now } from "../state/clock.ts";
import { useShortcuts } from "../state/shortcuts.ts";
import { formatRelativeTime, formatTime } from "../text/times.ts";
import { parseDuration, parseTime, timeInputExamples } from "../text/parse-time.ts";

const TYPING_MS = 250;

interface FieldProps {
  readonly label: string;
  readonly name: string;
  readonly initial?: string | undefined;
  /** A signal bound to the field's value, for forms that react while the user types. */
  readonly text?: Signal<string>;
  readonly hint?: ComponentChildren;
  readonly isRequired?: boolean;
  readonly rows?: number;
  /** Makes this a password field with the given autocomplete hint. */
  readonly password?: "current-password" | "new-password";
  readonly suggestions?: readonly string[] | undefined;
  /** Makes this a drop-down list with the given [value, label] options. */
  readonly options?: readonly (readonly [string, string])[];
}

export function Field(props: FieldProps) {
  const { label, name, initial, hint, isRequired, rows, password, suggestions, options } = props;
  const id = useId();
  const own = useSignal(initial ?? options?.[0]?.[0] ?? "");
  const text = props.text ?? own;
  const common = {
    id,
    name,
    value: text.value,
    required: isRequired,
    "aria-describedby": hint === undefined ? undefined : `${id}-hint`,
    onInput: (event: { currentTarget: { value: string } }) =>
      (text.value = event.currentTarget.value),
  };
  const typed = { ...common, spellcheck: false, autocapitalize: "off" } as const;
  return (
    <div class="field">
      <label for={id}>{label}</label>
      {options ? (
        <select {...common}>
          {options.map(([value, words]) => (
            <option value={value}>{words}</option>
          ))}
        </select>
      ) : rows ? (
        <textarea {...typed} rows={rows} />
      ) : password ? (
        <input {...typed} type="password" autocomplete={password} />
      ) : suggestions ? (
        <input {...typed} autocomplete="off" list={`${id}-list`} />
      ) : (
        <input {...typed} autocomplete={name === "user" ? "username" : "off"} />
      )}
      {suggestions && (
        <datalist id={`${id}-list`}>
          {suggestions.map((each) => (
            <option value={each} />
          ))}
        </datalist>
      )}
      {hint !== undefined && (
        <div id={`${id}-hint`} class="hint">
          {hint}
        </div>
      )}
    </div>
  );
}

/** A time input whose hint shows how the text was interpreted. */
export function TimeField(props: FieldProps & { readonly side?: "last" }) {
  const own = useSignal(props.initial ?? "");
  const text = props.text ?? own;
  const time = parseTime(text.value, now(), props.side);
  const hint =
    time === undefined
      ? (props.hint ?? `Such as ${timeInputExamples}`)
      : `${formatTime(time, "full")}, ${formatRelativeTime(time, now())}`;
  return <Field {...props} text={text} hint={hint} />;
}

/** Parses the value of a `TimeField`. Throws a user-facing error if it is invalid. */
export function parseTimeField(text: string, side?: "last"): number {
  const time = parseTime(text, now(), side);
  if (time === undefined)
    throw new Error(`"${text}" is not a valid time: expected ${timeInputExamples}`);
  return time;
}

export function parseDurationField(label: string, text: string): number {
  const ms = parseDuration(text);
  if (ms === undefined)
    throw new Error(`${label} is "${text}": expected a duration such as 30 s or 2 h`);
  return ms;
}

/** Parses a number field. Returns undefined if it is empty, and throws if it is invalid. */
export function parseNumberField(label: string, text: string): number | undefined {
  const digits = text.replaceAll(/\s/g, "");
  if (digits === "") return undefined;
  if (!/^-?\d+(?:\.\d+)?$/.test(digits))
    throw new Error(`${label} is "${text}": expected a number`);
  return Number(digits);
}

interface FilterProps {
  readonly label: string;
  /** The URL parameter that stores the filter text. */
  readonly name: string;
  readonly example?: string;
  /** Other URL parameters to reset when the filter changes. */
  readonly resets?: Params;
  /** Whether this is a secondary filter, which does not get the "f" shortcut. */
  readonly isSecond?: boolean;
}

export function FilterInput({ label, name, example, resets, isSecond }: FilterProps) {
  const input = useRef<HTMLInputElement>(null);
  const timer = useRef<number>(undefined);
  const value = urlParam(name) ?? "";
  useEffect(() => {
    if (input.current !== null && timer.current === undefined) input.current.value = value;
  }, [value]);
  useEffect(() => () => clearTimeout(timer.current), []);
  useShortcuts(isSecond ? [] : [{ key: "f", label: "filter", run: () => input.current?.select() }]);
  const onInput = (): void => {
    clearTimeout(timer.current);
    timer.current = setTimeout(() => {
      timer.current = undefined;
      replaceUrl(currentUrlWith({ ...resets, [name]: input.current?.value }));
    }, TYPING_MS);
  };
  return (
    <input
      ref={input}
      class="filter"
      type="search"
      aria-label={label}
      placeholder={example ?? label}
      spellcheck={false}
      onInput={onInput}
    />
  );
}

/** Returns whether any of the names contains the filter text, ignoring case. */
export function matchesFilterText(typed: string | undefined, ...names: readonly string[]): boolean {
  return names.some((name) => name.toLowerCase().includes(typed?.trim().toLowerCase() ?? ""));
}
