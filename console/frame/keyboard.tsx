/** Registers the global keyboard shortcuts and renders the footer with the page's shortcuts. */
import { Button } from "../parts/button.tsx";
import { Dialog, openDialog } from "../parts/dialog.tsx";
import { moveFocus, toggleFocusedRow } from "../parts/table.tsx";
import { navigate, goBack, pageUrl } from "../state/address.ts";
import { shortcuts, useShortcuts } from "../state/shortcuts.ts";
import type { Shortcut } from "../state/shortcuts.ts";
import { allowedScreens } from "./screens.ts";

export function KeyboardShortcuts() {
  const help = (): void =>
    openDialog(
      <Dialog title="Keyboard shortcuts">
        <ul class="all-keys">{named(shortcuts.value)}</ul>
      </Dialog>,
    );
  const everywhere: Shortcut[] = [
    { key: "j", label: "next row", run: () => moveFocus(1) },
    { key: "k", label: "previous row", run: () => moveFocus(-1) },
    { key: "x", label: "select the row", run: toggleFocusedRow },
    { key: "Escape", label: "back", run: goBack },
    { key: "?", label: "shortcuts", run: help },
    ...allowedScreens().map(([name, { key, title }]) => ({
      key: `g ${key}`,
      label: title,
      run: () => navigate(pageUrl(name)),
    })),
  ];
  useShortcuts(
    everywhere.map((each) => ({ ...each, isQuiet: true })),
    "under",
  );
  return (
    <footer>
      <ul>{named(shortcuts.value.filter(({ isQuiet }) => !isQuiet))}</ul>
      <Button kind="link" onClick={help}>
        <kbd>?</kbd> shortcuts
      </Button>
    </footer>
  );
}

/** Renders shortcuts as list items. If two use the same key, the later one wins. */
function named(list: readonly Shortcut[]) {
  return [...new Map(list.map((each) => [each.key, each])).values()].map(({ key, label }) => (
    <li>
      {key.split(" ").map((each) => (
        <kbd>{each}</kbd>
      ))}{" "}
      {label}
    </li>
  ));
}
