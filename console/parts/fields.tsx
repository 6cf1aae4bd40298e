/** Fields of forms, and the line that filters a list. */
import { useSignal } from "@preact/signals";
import type { Signal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { useEffect, useId, useRef } from "preact/hooks";
import { here, param, replace } from "../state/address.ts";
import type { Params } from "../state/address.ts";
import { now } from "../state/clock.ts";
import { useShortcuts } from "../state/shortcuts.ts";
import { distance, written } from "../text/times.ts";
import { parseDuration, parseTime, timeForms } from "../text/typed-times.ts";

const TYPING_MS = 250;

interface FieldProps {
  readonly label: string;
  readonly name: string;
  readonly initial?: string | undefined;
  /** For a form that follows what is typed. */
  readonly text?: Signal<string>;
  readonly hint?: ComponentChildren;
  readonly isRequired?: boolean;
  readonly rows?: number;
  /** The one of the user, or a new one for anybody. */
  readonly password?: "current-password" | "new-password";
  readonly suggestions?: readonly string[] | undefined;
  /** Nothing else can be chosen. */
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

/** Says how it has understood what is typed. */
export function TimeField(props: FieldProps & { readonly side?: "last" }) {
  const own = useSignal(props.initial ?? "");
  const text = props.text ?? own;
  const time = parseTime(text.value, now(), props.side);
  const hint =
    time === undefined
      ? (props.hint ?? `Such as ${timeForms}`)
      : `${written(time, "full")}, ${distance(time, now())}`;
  return <Field {...props} text={text} hint={hint} />;
}

/** Of a TimeField. Throws what is wrong with it. */
export function typedTime(text: string, side?: "last"): number {
  const time = parseTime(text, now(), side);
  if (time === undefined) throw new Error(`"${text}" is not a valid time: expected ${timeForms}`);
  return time;
}

export function typedDuration(label: string, text: string): number {
  const ms = parseDuration(text);
  if (ms === undefined)
    throw new Error(`${label} is "${text}": expected a duration such as 30 s or 2 h`);
  return ms;
}

/** Undefined if the field is empty. */
export function typedNumber(label: string, text: string): number | undefined {
  const digits = text.replaceAll(/\s/g, "");
  if (digits === "") return undefined;
  if (!/^-?\d+(?:\.\d+)?$/.test(digits))
    throw new Error(`${label} is "${text}": expected a number`);
  return Number(digits);
}

interface FilterProps {
  readonly label: string;
  /** The parameter of the address that it sets. */
  readonly name: string;
  readonly example?: string;
  /** Others that it changes. */
  readonly resets?: Params;
  /** The key f leads to another one. */
  readonly isSecond?: boolean;
}

export function Filter({ label, name, example, resets, isSecond }: FilterProps) {
  const input = useRef<HTMLInputElement>(null);
  const timer = useRef<number>(undefined);
  const value = param(name) ?? "";
  useEffect(() => {
    if (input.current !== null && timer.current === undefined) input.current.value = value;
  }, [value]);
  useEffect(() => () => clearTimeout(timer.current), []);
  useShortcuts(isSecond ? [] : [{ key: "f", label: "filter", run: () => input.current?.select() }]);
  const onInput = (): void => {
    clearTimeout(timer.current);
    timer.current = setTimeout(() => {
      timer.current = undefined;
      replace(here({ ...resets, [name]: input.current?.value }));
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

/** Whether one of the names has what is typed into the filter. */
export function isFound(typed: string | undefined, ...names: readonly string[]): boolean {
  return names.some((name) => name.toLowerCase().includes(typed?.trim().toLowerCase() ?? ""));
}
