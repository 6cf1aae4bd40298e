/**
 * Displays a payload or stored value. It is always shown as plain text, never as links or markup.
 */
import { useSignal } from "@preact/signals";
import { download } from "../state/copy-and-download.ts";
import { bytesOf, hexDump } from "../text/bytes.ts";
import type { Bytes } from "../text/bytes.ts";
import { formatBytes } from "../text/numbers.ts";
import { indentJson, isJson } from "../text/json-text.ts";
import { Button, ToggleGroup } from "./button.tsx";
import { Code, Section } from "./layout.tsx";

export const DISPLAY_BYTES_MAX = 64 * 1024;

type View = "JSON" | "Text" | "Hex";

interface ValueProps {
  readonly title: string;
  readonly value: Bytes;
  /** The file name for downloading the value. */
  readonly name: string;
  /** The full size and a loader for the full value, if `value` is only a prefix. */
  readonly whole?: { readonly bytes: number; readonly load: () => Promise<Bytes> } | undefined;
}

export function ValueViewer({ title, value, name, whole }: ValueProps) {
  const chosen = useSignal<View>();
  const bytes = bytesOf(value);
  const length = whole?.bytes ?? bytes.length;
  const isCut = length > DISPLAY_BYTES_MAX;
  const text = new TextDecoder().decode(bytes.subarray(0, DISPLAY_BYTES_MAX));
  const views: View[] =
    typeof value !== "string" && !isCut
      ? ["Hex", "Text"]
      : /^\s*[[{]/.test(text) && isJson(text)
        ? ["JSON", "Text", "Hex"]
        : ["Text", "Hex"];
  const view = views.find((each) => each === chosen.value) ?? views[0];
  const save = async (): Promise<void> =>
    download(name, [whole ? bytesOf(await whole.load()) : bytes]);
  const aside = (
    <>
      <ToggleGroup
        label="Show as"
        options={views.map((each) => [each, each] as const)}
        value={view}
        onChange={(each) => (chosen.value = each)}
      />
      <Button onClick={save}>Download</Button>
    </>
  );
  return (
    <Section
      title={
        <>
          {title} <span class="dim">{formatBytes(length)}</span>
        </>
      }
      aside={aside}
    >
      <Code>
        {view === "Hex"
          ? hexDump(bytes.subarray(0, DISPLAY_BYTES_MAX))
          : view === "JSON"
            ? indentJson(text)
            : text}
      </Code>
      {isCut && (
        <p class="dim">
          These are the first {formatBytes(DISPLAY_BYTES_MAX)}. Download for the rest.
        </p>
      )}
    </Section>
  );
}
