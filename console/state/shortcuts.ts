/** Keyboard shortcuts. Each component registers its shortcuts for as long as it is mounted. */
import { signal } from "@preact/signals";
import { useEffect, useRef } from "preact/hooks";

export interface Shortcut {
  /** A KeyboardEvent.key value, or a two-key sequence such as "g d". */
  readonly key: string;
  readonly label: string;
  readonly run: () => void;
  /** Whether the shortcut is omitted from the footer. */
  readonly isQuiet?: boolean;
}

export const shortcuts = signal<readonly Shortcut[]>([]);

/**
 * Registers shortcuts. With "over" they override others on the same key; with "under" they yield.
 */
export function useShortcuts(given: readonly Shortcut[], layer: "over" | "under" = "over"): void {
  const latest = useRef(given);
  latest.current = given;
  useEffect(() => {
    const own = given.map((each, at) => ({ ...each, run: () => latest.current[at]?.run() }));
    if (own.length === 0) return undefined;
    const others = shortcuts.peek();
    shortcuts.value = layer === "over" ? [...others, ...own] : [...own, ...others];
    return () => {
      shortcuts.value = shortcuts.peek().filter((each) => !own.includes(each));
    };
  }, [given.map(({ key, label }) => key + label).join()]);
}

export function listenForShortcuts(): void {
  let before = "";
  addEventListener("keydown", (event) => {
    if (event.ctrlKey || event.metaKey || event.altKey || event.defaultPrevented) return;
    if (document.querySelector("dialog[open]") !== null) return;
    const [target] = event.composedPath();
    const typing = "input:not([type=checkbox]), textarea, select, [contenteditable]";
    if (target instanceof HTMLElement && target.matches(typing)) {
      if (event.key === "Escape") target.blur();
      return;
    }
    const key = before === "g" ? `g ${event.key}` : event.key;
    before = key;
    const found = shortcuts.peek().findLast((each) => each.key === key);
    if (found === undefined) return;
    event.preventDefault();
    found.run();
  });
}
