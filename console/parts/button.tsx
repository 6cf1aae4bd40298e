/** Buttons with optional keyboard shortcuts, and controls for choosing an option. */
import type { ComponentChildren } from "preact";
import { useShortcuts } from "../state/shortcuts.ts";

interface ButtonProps {
  readonly children: ComponentChildren;
  readonly onClick: () => unknown;
  readonly kind?: "primary" | "danger" | "link" | undefined;
  /** The shortcut key and its description in the footer. */
  readonly shortcut?: readonly [key: string, label: string] | undefined;
  readonly isPressed?: boolean;
  /** The accessible name, for a button that shows only a symbol or is repeated in each row. */
  readonly label?: string;
}

export function Button({ children, onClick, kind, shortcut, isPressed, label }: ButtonProps) {
  useShortcuts(shortcut ? [{ key: shortcut[0], label: shortcut[1], run: onClick }] : []);
  return (
    <button
      type="button"
      class={kind}
      aria-pressed={isPressed}
      aria-label={label}
      onClick={() => onClick()}
    >
      {children}
    </button>
  );
}

interface ChoiceProps<Value> {
  readonly label: string;
  readonly options: readonly (readonly [Value, string])[];
  readonly value: Value;
  readonly onChange: (value: Value) => void;
}

/** A group of toggle buttons for choosing among a few options. */
export function ToggleGroup<Value>({ label, options, value, onChange }: ChoiceProps<Value>) {
  return (
    <div class="choice" role="group" aria-label={label}>
      {options.map(([each, text]) => (
        <Button isPressed={each === value} onClick={() => onChange(each)}>
          {text}
        </Button>
      ))}
    </div>
  );
}

/** A drop-down list for choosing among many options. */
export function Select({ label, options, value, onChange }: ChoiceProps<string>) {
  return (
    <select
      aria-label={label}
      value={value}
      onChange={(event) => onChange(event.currentTarget.value)}
    >
      {options.map(([each, text]) => (
        <option value={each}>{text}</option>
      ))}
    </select>
  );
}
